// The record browser: its controls, and the records of one source (pages, a search or a live tail).
import { button, card, errorBox, h, select, show, stack } from './dom.js';
import { exportRecords } from './record_export.js';
import { RecordPages } from './record_pages.js';
import { RecordQuery } from './record_query.js';
import { RecordSearch } from './record_search.js';
import { RecordTable } from './record_table.js';
import { RecordTail } from './record_tail.js';

/**
 * @typedef {object} Scope What a source reads.
 * @property {import('./api.js').TopicDetail} topic
 * @property {string} partition empty for all
 * @property {RecordQuery} query
 * @property {AbortSignal} signal aborts when the source is replaced
 * @property {() => void} changed shows the source's view again
 * @property {() => void} restart replaces the source with a new one of its kind
 */

/**
 * @typedef {object} View What a source shows.
 * @property {import('./api.js').LogRecord[]} records
 * @property {HTMLElement} placeholder shown if there are no records
 * @property {string} summary
 * @property {unknown[]} problems
 * @property {boolean} [more] whether `run` loads more records
 * @property {number} [progress] from 0 to 1
 * @property {{title: string, action: () => unknown}} [control]
 */

export class RecordBrowser {
  /** @type {'pages' | 'search' | 'tail'} */
  #mode = 'pages';
  /** @type {{run: () => Promise<void>, view: () => View} | undefined} */
  #source;
  #reading = new AbortController();
  #topic;
  #query;
  #partition = select('partition', [['', 'All']]);
  #start = select('start',
    [['end', 'Newest'], ['start', 'Oldest'], ['offset', 'Offset'], ['time', 'Time']]);
  #offset = h('input', { name: 'offset', type: 'number', min: '0', value: '0' });
  #time = h('input', { name: 'time', type: 'datetime-local', step: '1' });
  #tail = button('Live tail', () => this.#open(this.#mode === 'tail' ? 'pages' : 'tail'));
  #more = button('Load more', () => this.#source?.run());
  #control = button('', () => this.#source?.view().control?.action());
  #clear = button('Clear', () => {
    this.#query.clear();
    this.#queryChanged();
    this.#query.text.focus();
  });
  #export = button('Export', () => this.#exportShown());
  /** @type {unknown} */
  #exportError = null;
  #progress = h('progress', { 'aria-label': 'Search progress' });
  #summary = h('span', { class: 'muted grow', role: 'status' });
  #problems = h('div');
  #placeholder = h('div');
  #table = new RecordTable();

  /**
   * @param {import('./api.js').TopicDetail} topic
   * @param {AbortSignal} signal
   */
  constructor(topic, signal) {
    this.#topic = topic;
    this.#query = new RecordQuery(topic.partition_count, () => this.#queryChanged());
    this.update(topic);
    this.#export.title = 'Save the listed records as JSON Lines';
    const offset = h('label', { hidden: '' }, 'Offset', this.#offset);
    const time = h('label', { hidden: '' }, 'Local time', this.#time);
    this.#start.addEventListener('change', () => {
      offset.hidden = this.#start.value !== 'offset';
      time.hidden = this.#start.value !== 'time';
    });
    for (const field of [this.#start, this.#offset, this.#time]) {
      field.addEventListener('change', () => this.#open('pages'));
    }
    this.#partition.addEventListener('change', () => this.#open(this.#mode));
    for (const field of [this.#query.text, ...this.#query.options.querySelectorAll('input')]) {
      field.addEventListener('keydown', (event) => event.key === 'Enter' && !event.isComposing && this.#open('search'));
    }
    signal.addEventListener('abort', () => this.#reading.abort());
    this.element = stack(
      h('div', { class: 'row' }, h('label', {}, 'Partition', this.#partition),
        h('label', {}, 'Start at', this.#start), offset, time,
        h('label', { class: 'grow query' }, 'Contains', this.#query.text),
        button('Search', () => this.#open('search')),
        button('Refresh', () => this.#open(this.#mode === 'search' ? 'search' : 'pages')), this.#tail),
      this.#query.options, this.#problems,
      h('div', { class: 'row record-status' }, this.#summary, this.#progress, this.#control, this.#clear, this.#export),
      card('', h('div', {}, this.#table.element, this.#placeholder)), h('div', { class: 'row' }, this.#more));
    this.#open('pages');
  }

  /** Reads again, unless a search or a live tail is shown. */
  refresh() {
    if (this.#mode === 'pages') this.#open('pages');
  }

  /** @param {import('./api.js').TopicDetail} topic */
  update(topic) {
    this.#topic = topic;
    for (let added = this.#partition.length - 1; added < topic.partition_count; added++) {
      this.#partition.append(h('option', { value: `${added}` }, `${added}`));
    }
  }

  #queryChanged() {
    if (this.#mode === 'search' && this.#query.empty) this.#open('pages');
    else this.#render();
  }

  #position() {
    if (this.#start.value === 'offset') return this.#offset.value || '0';
    if (this.#start.value !== 'time') return this.#start.value;
    return this.#time.value ? `@${new Date(this.#time.value).toISOString()}` : 'start';
  }

  /** @param {'pages' | 'search' | 'tail'} mode */
  #open(mode) {
    if (mode === 'search' && !this.#query.validate()) return;
    this.#reading.abort();
    const { signal } = (this.#reading = new AbortController());
    /** @type {Scope} */
    const scope = {
      topic: this.#topic, partition: this.#partition.value, query: this.#query, signal,
      changed: () => signal.aborted || this.#render(),
      restart: () => this.#open(mode),
    };
    this.#mode = mode;
    this.#exportError = null;
    this.#tail.setAttribute('aria-pressed', `${mode === 'tail'}`);
    for (const field of [this.#start, this.#offset, this.#time]) field.disabled = mode === 'search';
    if (mode === 'pages') this.#source = new RecordPages(scope, this.#position());
    else this.#source = mode === 'search' ? new RecordSearch(scope) : new RecordTail(scope);
    this.#source.run();
  }

  async #exportShown() {
    const { signal } = this.#reading;
    this.#export.disabled = true;
    this.#exportError = await exportRecords(this.#topic.name, this.#source?.view().records ?? [], signal)
      .catch((error) => !signal.aborted && error);
    this.#export.disabled = false;
    this.#render();
  }

  #render() {
    if (!this.#source) return;
    const view = this.#source.view();
    const problems = [...view.problems, this.#exportError].filter(Boolean);
    this.#table.update(this.#topic.name, view.records);
    show(this.#placeholder, view.records.length ? h('div') : view.placeholder);
    show(this.#summary, h('span', {}, view.summary));
    show(this.#problems, stack(...problems.map(errorBox)));
    this.#problems.hidden = !problems.length;
    this.#clear.hidden = this.#mode !== 'search' && this.#query.empty;
    this.#export.hidden = !view.records.length;
    this.#progress.value = view.progress ?? 0;
    this.#progress.hidden = view.progress === undefined;
    show(this.#control, new Text(view.control?.title));
    this.#control.hidden = !view.control;
    this.#more.hidden = !view.more;
  }
}
