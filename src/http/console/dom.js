// Building blocks of the pages. Strings always become text nodes, never markup.
import { time, visible } from './format.js';

/** @typedef {Node | string} Child */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, string>} attributes
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function h(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  for (const child of children) element.append(typeof child === 'string' ? visible(child) : child);
  return element;
}

/** @type {(text: string, action: () => unknown, style?: string) => HTMLButtonElement} */
export function button(text, action, style = '') {
  const element = h('button', { type: 'button', class: style }, text);
  element.addEventListener('click', action);
  return element;
}

/** @type {(name: string, options: string[][]) => HTMLSelectElement} */
export const select = (name, options) =>
  h('select', { name }, ...options.map(([value, text]) => h('option', { value }, text)));

/** @type {(section: string, name: string) => HTMLElement} */
export const link = (section, name) =>
  h('a', { href: `#/${section}/${encodeURIComponent(name)}` }, name);

/** @type {(text: string, style: string) => HTMLElement} */
export const badge = (text, style) => h('span', { class: `badge ${style}` }, text);

/** @type {(...children: Child[]) => HTMLElement} */
export const stack = (...children) => h('div', { class: 'stack' }, ...children);

/** @type {(title: string, ...actions: Child[]) => HTMLElement} */
export const heading = (title, ...actions) =>
  h('header', { class: 'row' }, h('h1', { class: 'grow' }, title), ...actions);

/** @type {(title: string, content: Child) => HTMLElement} */
export const card = (title, content) =>
  h('section', { class: 'card' }, title && h('h2', {}, title), content);

/** @type {(title: string, advice: string) => HTMLElement} */
export const notice = (title, advice) =>
  h('div', { class: 'notice' }, h('strong', {}, title), advice);

export const loading = () => h('div', { class: 'notice loading', role: 'status' }, 'Loading…');

/** @param {unknown} error */
export const errorBox = (error) =>
  h('div', { class: 'alert', role: 'alert' }, error instanceof Error ? error.message : String(error));

/** @param {string} text */
export const warning = (text) => h('div', { class: 'alert warn', role: 'alert' }, text);

/**
 * Reports a success for a few seconds.
 * @type {(parent: HTMLElement, text: string) => void}
 */
export function announce(parent, text) {
  const message = h('div', { class: 'success', role: 'status' }, text);
  parent.replaceChildren(message);
  setTimeout(() => message.remove(), 8000);
}

/** @param {Record<string, Child>} values */
export const stats = (values) =>
  h('div', { class: 'stats' }, ...Object.entries(values).map(([name, value]) =>
    h('div', { class: 'card padded' }, h('span', { class: 'muted' }, name), h('strong', {}, value))));

/**
 * @template Row
 * @param {Row[]} rows
 * @param {{title: string, cell: (row: Row) => Child, numeric?: boolean}[]} columns
 */
export function table(rows, columns) {
  const shown = rows.slice(0, 1000);
  const styles = columns.map((column) => ({ class: column.numeric ? 'numeric' : '' }));
  return h('div', {},
    h('table', {},
      h('thead', {}, h('tr', {}, ...columns.map((column, i) => h('th', styles[i], column.title)))),
      h('tbody', {}, ...shown.map((row) =>
        h('tr', {}, ...columns.map((column, i) => h('td', styles[i], column.cell(row))))))),
    shown.length < rows.length
      ? h('div', { class: 'padded muted' }, `Showing ${shown.length} of ${rows.length}.`) : '');
}

/**
 * The elements in `parent` that have the id of `element`, or else its link's target.
 * @type {(parent: HTMLElement, element: Element) => HTMLElement[]}
 */
function alike(parent, element) {
  const identity = (/** @type {Element} */ one) => one.id || one.getAttribute('href');
  return /** @type {HTMLElement[]} */ ([...parent.querySelectorAll('[id], [href]')])
    .filter((one) => identity(one) === identity(element));
}

/**
 * Replaces the content unless it is unchanged, so that a refresh keeps the focus and selection.
 * A link, or an element with an id, keeps the focus in any case.
 * @type {(parent: HTMLElement, content: Node) => void}
 */
export function show(parent, content) {
  if (content.isEqualNode(parent.firstChild)) return;
  const focused = /** @type {HTMLElement | null} */ (parent.contains(document.activeElement) ? document.activeElement : null);
  const place = focused ? alike(parent, focused).indexOf(focused) : -1;
  parent.replaceChildren(content);
  if (focused) alike(parent, focused)[place]?.focus({ preventScroll: true });
}

const LATE_MS = 4000;

/**
 * Calls `refresh` at an interval until the signal aborts. The returned element shows that the first
 * call is in progress. If a later one fails or is late, it says so and marks the elements after it as old.
 * Its `now` ends the current pause.
 * @type {(signal: AbortSignal, refresh: () => Promise<void>, intervalMs?: number) =>
 *   HTMLElement & {now: () => void}}
 */
export function poll(signal, refresh, intervalMs = 2000) {
  const status = h('div', { class: 'stack poll' }, loading());
  let pause = 0;
  let age = '';
  /** @param {HTMLElement} box */
  const report = (box) => {
    if (age) box.append(h('div', { class: 'stale' }, age));
    show(status, box);
  };
  const run = async () => {
    clearTimeout(pause);
    pause = 0;
    if (signal.aborted) return;
    const late = setTimeout(() => {
      if (age && !status.firstChild) report(h('div', { class: 'alert warn', role: 'status' }, 'Waiting for the server.'));
    }, LATE_MS);
    try {
      await refresh();
      age = `The figures below are old: they are from ${time(Date.now()).slice(0, -4)}.`;
      status.replaceChildren();
    } catch (error) {
      report(errorBox(error));
    }
    clearTimeout(late);
    pause = window.setTimeout(run, document.hidden ? 5 * intervalMs : intervalMs);
  };
  run();
  return Object.assign(status, { now: () => pause && run() });
}
