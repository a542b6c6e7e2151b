// A table of records. A row opens to show the whole record.
import { h, stack } from './dom.js';
import { dataText, jsonTokens, time } from './format.js';

/**
 * @typedef {import('./api.js').LogRecord} LogRecord
 * @typedef {import('./api.js').Data} Data
 */

/** @type {(title: string, data: Data) => HTMLElement[]} */
function block(title, data) {
  const text = dataText(data);
  const tokens = typeof data === 'string' ? jsonTokens(data) : null;
  const content = h('pre', {}, tokens ? '' : text);
  for (const token of tokens ?? []) content.append(h('span', { class: token.kind }, token.text));
  const form = data === null ? 'absent' : tokens ? 'JSON' : typeof data === 'string' ? 'text' : 'binary';
  return [h('span', { class: 'muted' }, `${title} (${form})`), content];
}

/** @param {LogRecord} record */
const headerLines = (record) =>
  record.headers.map(({ name, value }) => `${dataText(name)}: ${dataText(value)}`).join('\n');

/** @type {(record: LogRecord, filter: string) => boolean} */
export const matches = (record, filter) => !filter ||
  [dataText(record.key), dataText(record.value), headerLines(record)]
    .some((text) => text.toLowerCase().includes(filter.toLowerCase()));

/** @param {LogRecord} record */
function detail(record) {
  return h('tr', { class: 'detail' }, h('td', { colspan: '5' }, stack(
    ...(record.key === null ? [] : block('Key', record.key)),
    ...block('Value', record.value),
    ...(record.headers.length ? block('Headers', headerLines(record)) : []))));
}

/** @param {Data} data */
const preview = (data) =>
  h('td', { class: typeof data === 'string' ? 'mono' : 'mono muted' }, dataText(data, 300));

/** @type {WeakMap<LogRecord, HTMLElement>} Kept, so that a record stays open as others arrive. */
const bodies = new WeakMap();

/** @param {LogRecord} record */
function body(record) {
  const known = bodies.get(record);
  if (known) return known;
  const row = h('tr', { class: 'record', tabindex: '0', 'aria-expanded': 'false' },
    h('td', { class: 'numeric' }, `${record.partition}`),
    h('td', { class: 'numeric' }, `${record.offset}`),
    h('td', { class: 'mono', title: `${record.timestamp}` }, time(record.timestamp)),
    preview(record.key), preview(record.value));
  const toggle = () => {
    const open = row.nextElementSibling;
    if (open) open.remove();
    else row.after(detail(record));
    row.setAttribute('aria-expanded', `${!open}`);
  };
  row.addEventListener('click', toggle);
  row.addEventListener('keydown', (event) => event.key === 'Enter' && toggle());
  const element = h('tbody', {}, row);
  bodies.set(record, element);
  return element;
}

/** @param {LogRecord[]} records */
export const recordTable = (records) =>
  h('table', { class: 'records' },
    h('thead', {}, h('tr', {},
      ...['Partition', 'Offset'].map((title) => h('th', { class: 'numeric' }, title)),
      ...['Timestamp', 'Key', 'Value'].map((title) => h('th', {}, title)))),
    ...records.map(body));
