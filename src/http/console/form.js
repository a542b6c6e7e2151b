// Modal dialogs: a form, a confirmation, and a form that leads to a confirmation.
import { Refusal } from './api.js';
import { button, errorBox, h, stack } from './dom.js';

/**
 * What is about to happen. `apply` does it, and `action` names its button.
 * @typedef {{content: import('./dom.js').Child[], action: string, harmless?: boolean,
 *   apply: () => Promise<unknown>}} Review
 */

/** @param {HTMLDialogElement} dialog */
function present(dialog) {
  document.body.append(dialog);
  dialog.showModal();
}

addEventListener('hashchange', () => document.querySelectorAll('dialog').forEach((dialog) => dialog.close()));

/** @param {string} title */
function openDialog(title) {
  const dialog = h('dialog', { 'aria-label': title });
  dialog.addEventListener('close', () => dialog.open || dialog.remove());
  present(dialog);
  return dialog;
}

/**
 * The server calls an invalid field by its name in the API, but the user knows it by its label.
 * @type {(error: unknown, form: HTMLFormElement) => unknown}
 */
function withLabel(error, form) {
  if (!(error instanceof Refusal) || error.code !== 'invalid_request') return error;
  const field = form.elements.namedItem(error.field?.split('.').at(-1) ?? '');
  const label = field instanceof Element && field.closest('label')?.firstChild?.textContent?.split(/,| \(/)[0];
  return label ? error.message.replace(`'${error.field}'`, `“${label}”`) : error;
}

/**
 * One step of a dialog, which shows what `submit` throws. If it was closed meanwhile, it opens again.
 * @type {(dialog: HTMLDialogElement, content: import('./dom.js').Child[], buttons: HTMLButtonElement[],
 *   submit: () => Promise<void>) => HTMLFormElement}
 */
function step(dialog, content, buttons, submit) {
  const status = stack();
  const form = h('form', { class: 'stack' }, h('h2', {}, dialog.getAttribute('aria-label') ?? ''),
    ...content, status, h('div', { class: 'row' }, ...buttons));
  form.addEventListener('input', () => status.replaceChildren());
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    const focused = buttons.find((one) => one === document.activeElement);
    for (const one of buttons) one.disabled = true;
    status.replaceChildren();
    try {
      await submit();
    } catch (error) {
      status.replaceChildren(errorBox(withLabel(error, form)));
      if (!dialog.open) present(dialog);
    }
    for (const one of buttons) one.disabled = false;
    focused?.focus();
  });
  return form;
}

/** @type {(dialog: HTMLDialogElement, review: Review, ...others: HTMLButtonElement[]) => void} */
function showReview(dialog, { content, action, harmless, apply }, ...others) {
  const cancel = button('Cancel', () => dialog.close());
  const confirm = h('button', { class: harmless ? 'primary' : 'danger' }, action);
  // Neither a double click nor a second Enter on the previous step may confirm this one.
  confirm.addEventListener('click', (event) => event.detail > 1 && event.preventDefault());
  dialog.replaceChildren(step(dialog, content, [...others, cancel, confirm], async () => {
    await apply();
    dialog.close();
  }));
  cancel.focus({ preventScroll: true });
}

/**
 * Asks before a destructive action. It closes when `apply` succeeds, and shows the error otherwise.
 * @type {(title: string, review: Review) => void}
 */
export const confirmAction = (title, review) => showReview(openDialog(title), review);

/**
 * Shows a form. It closes when `submit` succeeds, and shows the error otherwise. If `submit` returns
 * a review, the user confirms that or goes back to the form.
 * @param {string} title
 * @param {string} action
 * @param {Record<string, HTMLElement>} fields by label
 * @param {(values: Record<string, string>) => Promise<Review | void>} submit
 * @param {...import('./dom.js').Child} notes shown below the fields
 */
export function openForm(title, action, fields, submit, ...notes) {
  const dialog = openDialog(title);
  const labels = Object.entries(fields).map(([label, field]) => h('label', {}, label, field));
  const buttons = [button('Cancel', () => dialog.close()), h('button', { class: 'primary' }, action)];
  const showForm = () => {
    dialog.replaceChildren(form);
    (Object.values(fields)[0] ?? buttons[0]).focus();
  };
  const form = step(dialog, [...labels, ...notes], buttons, async () => {
    const review = await submit(
      Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)])));
    if (review) showReview(dialog, review, button('Back', showForm));
    else dialog.close();
  });
  showForm();
}
