// The settings of a topic, and the dialogs that change them and add partitions.
import { request, topicPath } from './api.js';
import { badge, button, card, h, notice, select, show, stack, table, warning } from './dom.js';
import { openForm } from './form.js';
import { count, duration, size } from './format.js';
import { settingValue } from './units.js';

/** @typedef {import('./api.js').Setting} Setting */

/**
 * A number of milliseconds or bytes in a larger unit; empty for other values.
 * @type {(name: string, value: string) => string}
 */
function inUnits(name, value) {
  const number = Number(value);
  if (!Number.isSafeInteger(number)) return '';
  if (name.endsWith('.bytes')) return number >= 1024 ? size(number) : '';
  return name.endsWith('.ms') && number >= 1000 ? duration(number) : '';
}

/**
 * What a typed value amounts to, and which units the setting takes.
 * @type {(name: string, typed: string) => string}
 */
function unitsHint(name, typed) {
  const examples = { ms: '90s, 12h or 30d', bytes: '64MiB or 1.5GB' }[name.slice(name.lastIndexOf('.') + 1)];
  const hint = examples ? `You can use units, as in ${examples}.` : '';
  try {
    const amount = inUnits(name, settingValue(name, typed));
    return amount ? `This value is ${amount}. ${hint}` : hint;
  } catch {
    return hint; // The preview says what is wrong.
  }
}

/** @type {(name: string, value: string) => HTMLElement} */
const valueCell = (name, value) =>
  h('div', {}, h('code', {}, value), h('div', { class: 'muted' }, inUnits(name, value)));

/** @type {(topic: string, setting: Setting, done: (text: string) => void) => void} */
function editSetting(topic, { name, value, default_value: fallback, help }, done) {
  const input = h('input', { name: 'value', value, autocomplete: 'off' });
  const source = select('source', [['topic', 'This topic'], ['default', `The default: ${fallback || 'empty'}`]]);
  const meaning = h('div', { class: 'muted' });
  const update = () => {
    input.disabled = source.value === 'default';
    if (input.disabled) input.value = fallback;
    meaning.textContent = `${help} ${unitsHint(name, input.value)}`;
  };
  for (const field of [input, source]) field.addEventListener('input', update);
  update();
  openForm(`Edit ${name}`, 'Preview', { Value: input, Source: source }, async (values) => {
    const path = `${topicPath(topic)}/config`;
    const config = { [name]: input.disabled ? null : settingValue(name, values.value) };
    /** @type {import('./api.js').ConfigPreview} */
    const { changes, warnings, revision } = await request(`${path}/preview`, { method: 'POST', body: { config } });
    return {
      content: [card('', !changes.length ? notice('No change', 'The topic already has this value.') : table(changes, [
        { title: 'Setting', cell: (row) => h('code', {}, row.name) },
        { title: 'Now', cell: (row) => valueCell(row.name, row.old_value) },
        { title: 'New', cell: (row) => valueCell(row.name, row.value) },
      ])), ...warnings.map((text) => warning(`${text} This cannot be undone.`))],
      action: warnings.length ? 'Apply and delete records' : 'Apply',
      harmless: !warnings.length,
      apply: async () => {
        await request(path, { method: 'POST', body: { config, revision } });
        done(`Saved ${name}.`);
      },
    };
  }, meaning);
}

/** @type {(topic: string, done: (text: string) => void) => {element: HTMLElement, update: (all: Setting[]) => void}} */
export function settingsTab(topic, done) {
  const search = h('input', { type: 'search', placeholder: 'Filter settings', 'aria-label': 'Filter settings' });
  const list = stack();
  /** @type {Setting[]} */
  let settings = [];
  /** @param {Setting} row */
  const editButton = (row) => {
    const edit = button('Edit', () => editSetting(topic, row, done));
    edit.id = `edit-${row.name}`;
    edit.setAttribute('aria-label', `Edit ${row.name}`);
    return edit;
  };
  const content = () => {
    if (!settings.length) return notice('Settings are hidden', 'You need the DescribeConfigs permission on this topic.');
    const shown = settings.filter((row) => row.name.includes(search.value.trim().toLowerCase()));
    if (!shown.length) return notice('No setting matches', 'Change the filter.');
    return h('div', { class: 'settings' }, table(shown, [
      { title: 'Setting', cell: (row) => h('div', {}, h('code', {}, row.name), h('div', { class: 'muted' }, row.help)) },
      { title: 'Value', cell: (row) => valueCell(row.name, row.value) },
      { title: 'Source', cell: (row) => (row.is_default ? badge('default', 'muted') : badge('topic', 'good')) },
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

/** @type {(topic: import('./api.js').Topic, done: (text: string) => void) => void} */
export function addPartitions({ name, partition_count: now }, done) {
  openForm(`Add partitions to ${name}`, 'Add partitions', {
    [`New total (now ${count(now)})`]:
      h('input', { name: 'total', type: 'number', min: `${now + 1}`, value: `${now + 1}`, required: '' }),
  }, async (values) => {
    const partitions = Number(values.total);
    await request(`${topicPath(name)}/partitions`, { method: 'POST', body: { partitions } });
    done(`The topic now has ${count(partitions)} partitions.`);
  }, warning('Partitions cannot be removed. New records of a key may go to another partition, '
    + 'so consumers may read them before the older ones.'));
}
