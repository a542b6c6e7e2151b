// A table of records. A row opens to show the whole record.
import { wholeRecord } from './api.js';
import { errorBox, h, loading, stack } from './dom.js';
import { time } from './format.js';
import { dataView, headersView, preview } from './record_views.js';

/** @typedef {import('./api.js').LogRecord} LogRecord */

/** @param {LogRecord} record */
const contents = (record) => stack(
  record.key === null ? '' : dataView('Key', record.key),
  dataView('Value', record.value),
  record.headers.length ? headersView(record.headers) : '');

/** @type {(topic: string, record: LogRecord) => HTMLElement} */
function detail(topic, record) {
  const cell = h('td', { colspan: '5' }, loading());
  wholeRecord(topic, record).then(contents, errorBox).then((content) => cell.replaceChildren(content));
  return h('tr', { class: 'detail' }, cell);
}

/** @type {WeakMap<LogRecord, HTMLElement>} Kept, so that a record stays open as others arrive. */
const bodies = new WeakMap();

/** @type {(topic: string, record: LogRecord) => HTMLElement} */
function body(topic, record) {
  const known = bodies.get(record);
  if (known) return known;
  const row = h('tr', { class: 'record', tabindex: '0', 'aria-expanded': 'false' },
    h('td', { class: 'numeric', 'data-label': 'Partition' }, `${record.partition}`),
    h('td', { class: 'numeric', 'data-label': 'Offset' }, `${record.offset}`),
    h('td', { class: 'mono', title: `${record.timestamp}` }, time(record.timestamp)),
    h('td', { class: 'mono data', 'data-label': 'Key' }, preview(record.key)),
    h('td', { class: 'mono data', 'data-label': 'Value' }, preview(record.value)));
  const toggle = () => {
    const open = row.nextElementSibling;
    if (open) open.remove();
    else row.after(detail(topic, record));
    row.setAttribute('aria-expanded', `${!open}`);
  };
  row.addEventListener('click', toggle);
  row.addEventListener('keydown', (event) => event.key === 'Enter' && toggle());
  const element = h('tbody', {}, row);
  bodies.set(record, element);
  return element;
}

export class RecordTable {
  #head = h('thead', {}, h('tr', {},
    ...['Partition', 'Offset'].map((title) => h('th', { class: 'numeric' }, title)),
    ...['Timestamp', 'Key', 'Value'].map((title) => h('th', {}, title))));
  element = h('table', { class: 'records' }, this.#head);

  /**
   * Rows that stay are not moved, so they keep their focus, selection and scroll position.
   * @param {string} topic
   * @param {LogRecord[]} records
   */
  update(topic, records) {
    const wanted = new Set(records.map((record) => body(topic, record)));
    for (const old of [...this.element.tBodies]) if (!wanted.has(old)) old.remove();
    /** @type {HTMLElement} */
    let previous = this.#head;
    for (const next of wanted) {
      if (previous.nextSibling !== next) previous.after(next);
      previous = next;
    }
    this.element.hidden = !records.length;
  }
}
