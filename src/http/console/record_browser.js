// The record browser: seek, filter, paging and live tail.
import { topicPath } from './api.js';
import { button, card, errorBox, h, loading, notice, select, stack } from './dom.js';
import { count } from './format.js';
import { RecordCursor } from './record_cursor.js';
import { matches, recordTable } from './record_table.js';

const TAIL_MAX = 500;
const MERGED_MAX = 64;

export class RecordBrowser {
  /** @type {import('./api.js').LogRecord[]} */
  #records = [];
  /** @type {RecordCursor | null} Null during a live tail. */
  #cursor = null;
  #query = new AbortController();
  #topic;
  #partition;
  #start = select('start',
    [['end', 'Newest'], ['start', 'Oldest'], ['offset', 'Offset'], ['time', 'Time']]);
  #offset = h('input', { name: 'offset', type: 'number', min: '0', value: '0' });
  #time = h('input', { name: 'time', type: 'datetime-local', step: '1' });
  #filter = h('input', { name: 'filter', type: 'search', placeholder: 'Text in key, value or headers' });
  #tail = button('Live tail', () => (this.#cursor ? this.#follow() : this.#seek()));
  #more = button('Load more', () => this.#load());
  #status = stack();
  #results = h('div');
  #summary = h('span', { class: 'muted grow', role: 'status' });

  /**
   * @param {import('./api.js').TopicDetail} topic
   * @param {AbortSignal} signal
   */
  constructor(topic, signal) {
    this.#topic = topic;
    this.#partition = select('partition', [
      ...(topic.partition_count > MERGED_MAX ? [] : [['', 'All']]),
      ...topic.partitions.map(({ partition }) => [`${partition}`, `${partition}`])]);
    const offset = h('label', { hidden: '' }, 'Offset', this.#offset);
    const time = h('label', { hidden: '' }, 'Local time', this.#time);
    this.#start.addEventListener('change', () => {
      offset.hidden = this.#start.value !== 'offset';
      time.hidden = this.#start.value !== 'time';
    });
    for (const field of [this.#start, this.#offset, this.#time]) {
      field.addEventListener('change', () => this.#seek());
    }
    this.#partition.addEventListener('change', () => (this.#cursor ? this.#seek() : this.#follow()));
    this.#filter.addEventListener('input', () => this.#render());
    signal.addEventListener('abort', () => this.#query.abort());
    this.element = stack(
      h('div', { class: 'row' }, h('label', {}, 'Partition', this.#partition),
        h('label', {}, 'Start at', this.#start), offset, time,
        h('label', { class: 'grow' }, 'Filter', this.#filter),
        button('Refresh', () => this.#seek()), this.#tail),
      this.#status, card('', this.#results), h('div', { class: 'row' }, this.#summary, this.#more));
    this.#seek();
  }

  /** Reads again, unless a live tail is running. */
  refresh() {
    if (this.#cursor) this.#seek();
  }

  /** @param {boolean} live */
  #reset(live) {
    this.#query.abort();
    this.#query = new AbortController();
    this.#records = [];
    this.#cursor = null;
    this.#status.replaceChildren();
    this.#tail.setAttribute('aria-pressed', `${live}`);
    return this.#query.signal;
  }

  #seek() {
    const signal = this.#reset(false);
    const chosen = this.#partition.value;
    let partitions = this.#topic.partitions.filter(
      ({ partition, error }) => (chosen ? `${partition}` === chosen : !error));
    let from = this.#start.value;
    if (from === 'time') from = this.#time.value ? `@${new Date(this.#time.value).toISOString()}` : 'start';
    if (from === 'offset') {
      from = this.#offset.value || '0';
      // An offset need not exist in every partition.
      const holders = partitions.filter(
        (partition) => partition.start_offset <= Number(from) && Number(from) <= partition.end_offset);
      if (holders.length) partitions = holders;
    }
    this.#cursor = new RecordCursor(
      this.#topic.name, partitions.map(({ partition }) => partition), from, signal);
    this.#results.replaceChildren(loading());
    this.#load();
  }

  async #load() {
    const { signal } = this.#query;
    this.#more.disabled = true;
    const failure = await this.#cursor?.readInto(this.#records).then(() => null, errorBox);
    if (signal.aborted) return;
    this.#more.disabled = false;
    this.#status.replaceChildren(...(failure ? [failure] : []));
    this.#render();
    if (failure && !this.#records.length) {
      this.#results.replaceChildren(notice('Cannot read the records', 'Change the position, or refresh.'));
    }
  }

  #follow() {
    const signal = this.#reset(true);
    const partition = this.#partition.value && `/partitions/${this.#partition.value}`;
    const events = new EventSource(new URL(
      `${topicPath(this.#topic.name)}${partition}/events?from=end`, location.origin + location.pathname));
    let changed = false;
    const timer = setInterval(() => {
      if (changed) this.#render();
      changed = false;
    }, 250);
    signal.addEventListener('abort', () => {
      events.close();
      clearInterval(timer);
    });
    events.addEventListener('open', () => this.#status.replaceChildren());
    events.addEventListener('message', (event) => {
      const record = JSON.parse(event.data);
      if (!matches(record, this.#filter.value)) return;
      this.#records.unshift(record);
      this.#records.splice(TAIL_MAX);
      changed = true;
    });
    events.addEventListener('failure', (event) => {
      events.close();
      this.#status.replaceChildren(errorBox(JSON.parse(event.data).error.message));
    });
    events.addEventListener('error', () => this.#status.replaceChildren(errorBox(
      events.readyState === EventSource.CLOSED
        ? 'The server refused the live tail. Check that the topic exists and that you may read it.'
        : 'The connection was lost. Reconnecting…')));
    this.#render();
  }

  /** @param {import('./api.js').TopicDetail} topic */
  update(topic) {
    this.#topic = topic;
  }

  #render() {
    const shown = this.#records.filter((record) => matches(record, this.#filter.value));
    let content;
    if (shown.length) content = recordTable(shown);
    else if (!this.#cursor) content = notice('Waiting for records', 'New records appear here as they arrive.');
    else if (this.#records.length) content = notice('No record matches', 'Change the filter, or load more records.');
    else content = notice('No records', 'Produce a record, or start at another position.');
    this.#results.replaceChildren(content);
    this.#more.hidden = !this.#cursor || this.#cursor.done;
    this.#summary.textContent = this.#cursor
      ? `Showing ${count(shown.length)} of ${count(this.#records.length)} loaded records`
      : `Live, newest first. The last ${TAIL_MAX} matching records are kept.`;
  }
}
