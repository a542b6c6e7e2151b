// The list of settings and the form for one of them, for topics and queues.
import { badge, button, card, h, notice, select, show, stack, table } from './dom.js';
import { openForm } from './form.js';
import { exactDuration, exactSize } from './format.js';
import { settingValue, typedValue } from './units.js';

/** @typedef {import('./api.js').Setting} Setting */

/**
 * A number of milliseconds or bytes in a larger unit; empty for other values.
 * @type {(name: string, value: string) => string}
 */
function inUnits(name, value) {
  const number = Number(value);
  if (!Number.isSafeInteger(number)) return '';
  if (name.endsWith('.bytes')) return number >= 1024 ? exactSize(number) : '';
  return name.endsWith('.ms') && number >= 1000 ? exactDuration(number) : '';
}

/**
 * What a typed value amounts to, and which units the setting takes.
 * @type {(name: string, typed: string) => string}
 */
function unitsHint(name, typed) {
  const hint = {
    ms: 'Give a unit, as in 500ms, 90s, 12h or 30d.', bytes: 'You can use units, as in 64MiB or 1.5GB.',
  }[name.slice(name.lastIndexOf('.') + 1)] ?? '';
  try {
    const amount = inUnits(name, settingValue(name, typed));
    return amount ? `This value is ${amount}. ${hint}` : hint;
  } catch {
    return hint; // The preview says what is wrong.
  }
}

/** @type {(name: string, value: string) => HTMLElement} */
export const valueCell = (name, value) =>
  h('div', {}, h('code', {}, value), h('div', { class: 'muted' }, inUnits(name, value)));

/**
 * `submit` gets the change, in which null restores the default.
 * @type {(owner: 'topic' | 'queue', setting: Setting, action: string,
 *   submit: (config: Record<string, string | null>) => Promise<import('./form.js').Review | void>) => void}
 */
export function settingForm(owner, { name, value, default_value: fallback, help }, action, submit) {
  const input = h('input', { name: 'value', value: typedValue(name, value), autocomplete: 'off' });
  const source = select('source', [[owner, `This ${owner}`], ['default', `The default: ${typedValue(name, fallback) || 'empty'}`]]);
  const meaning = h('div', { class: 'muted' });
  const update = () => {
    input.disabled = source.value === 'default';
    if (input.disabled) input.value = typedValue(name, fallback);
    meaning.textContent = `${help} ${unitsHint(name, input.value)}`;
  };
  for (const field of [input, source]) field.addEventListener('input', update);
  update();
  openForm(`Edit ${name}`, action, { Value: input, Source: source },
    async (values) => submit({ [name]: input.disabled ? null : settingValue(name, values.value) }), meaning);
}

/**
 * @type {(owner: 'topic' | 'queue', editSetting: (setting: Setting) => void) =>
 *   {element: HTMLElement, update: (all: Setting[]) => void}}
 */
export function settingsList(owner, editSetting) {
  const search = h('input', { type: 'search', placeholder: 'Filter settings', 'aria-label': 'Filter settings' });
  const list = stack();
  /** @type {Setting[]} */
  let settings = [];
  /** @param {Setting} row */
  const editButton = (row) => {
    const edit = button('Edit', () => editSetting(row));
    edit.id = `edit-${row.name}`;
    edit.setAttribute('aria-label', `Edit ${row.name}`);
    return edit;
  };
  const content = () => {
    if (!settings.length) return notice('Settings are hidden', `You need the DescribeConfigs permission on this ${owner}.`);
    const shown = settings.filter((row) => row.name.includes(search.value.trim().toLowerCase()));
    if (!shown.length) return notice('No setting matches', 'Change the filter.');
    return h('div', { class: 'settings' }, table(shown, [
      { title: 'Setting', cell: (row) => h('div', {}, h('code', {}, row.name), h('div', { class: 'muted' }, row.help)) },
      { title: 'Value', cell: (row) => valueCell(row.name, row.value) },
      { title: 'Source', cell: (row) => (row.is_default ? badge('default', 'muted') : badge(owner, 'good')) },
      { title: '', numeric: true, cell: editButton },
    ]));
  };
  const render = () => show(list, card('', content()));
  search.addEventListener('input', render);
  return {
    element: stack(search, list),
    update(all) {
      settings = all;
      render();
    },
  };
}
