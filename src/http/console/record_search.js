// A search on the server. Each request scans a bounded part and returns a cursor for the next.
import { PREVIEW_BYTES, request, topicPath } from './api.js';
import { notice } from './dom.js';
import { count, size } from './format.js';

const PAGE = 100;
const GAPS_SHOWN = 10;

export class RecordSearch {
  /** @type {import('./api.js').LogRecord[]} */
  #records = [];
  /** @type {{partition: number, begin: number, end: number, reason: string}[]} */
  #gaps = [];
  /** @type {'Searching' | 'Paused' | 'Cancelled' | 'Stopped' | 'Finished'} */
  #state = 'Searching';
  /** @type {string | undefined} */
  #cursor;
  /** @type {unknown} */
  #error = null;
  #scanned = { records: 0, bytes: 0 };
  #progress = 0;
  #running = new AbortController();
  #scope;
  #body;
  #conditions;

  /** @param {import('./record_browser.js').Scope} scope */
  constructor(scope) {
    this.#scope = scope;
    const { query, partition, signal } = scope;
    this.#body = { ...query.body(), truncate: PREVIEW_BYTES, ...(partition && { partitions: [Number(partition)] }) };
    this.#conditions = [...query.describe(), query.order, partition ? `partition ${partition}` : 'all partitions'].join(', ');
    signal.addEventListener('abort', () => this.#running.abort());
  }

  /** Looks for another page of matches. Also continues after a cancellation or an error. */
  async run() {
    const { signal } = (this.#running = new AbortController());
    const wanted = this.#records.length + PAGE;
    this.#state = 'Searching';
    this.#error = null;
    try {
      do {
        this.#scope.changed();
        await this.#scan(wanted - this.#records.length, signal);
      } while (this.#cursor && this.#records.length < wanted);
      this.#state = this.#cursor ? 'Paused' : 'Finished';
    } catch (error) {
      this.#state = signal.aborted ? 'Cancelled' : 'Stopped';
      if (!signal.aborted) this.#error = error;
    }
    this.#scope.changed();
  }

  /** @type {(max: number, signal: AbortSignal) => Promise<void>} */
  async #scan(max, signal) {
    const reply = await request(`${topicPath(this.#scope.topic.name)}/search`,
      { method: 'POST', body: { ...this.#body, max, cursor: this.#cursor }, signal, repeatable: true });
    this.#records.push(...reply.records);
    this.#gaps.push(...reply.gaps);
    this.#scanned.records += reply.scanned_records;
    this.#scanned.bytes += reply.scanned_bytes;
    this.#progress = reply.progress;
    this.#cursor = reply.cursor;
  }

  #gapText() {
    const ranges = this.#gaps.slice(0, GAPS_SHOWN).map(({ partition, begin, end, reason }) =>
      `offsets ${begin} to ${end - 1} of partition ${partition} (${reason.replace('_', ' ')})`);
    if (this.#gaps.length > GAPS_SHOWN) ranges.push(`${count(this.#gaps.length - GAPS_SHOWN)} more ranges`);
    return ranges.length ? `Not searched: ${ranges.join(', ')}.` : '';
  }

  /** @returns {import('./record_browser.js').View} */
  view() {
    const finished = this.#state === 'Finished';
    const found = this.#records.length;
    const control = this.#state === 'Searching'
      ? { title: 'Cancel', action: () => this.#running.abort() } : { title: 'Continue', action: () => this.run() };
    return {
      records: this.#records,
      placeholder: finished ? notice('No record matches', 'Change the text or the search options.')
        : notice('No match so far', 'The search has not reached the end.'),
      summary: `${this.#state}${finished ? '' : ` at ${Math.floor(100 * this.#progress)}%`}: ` +
        `${count(found)} found in ${count(this.#scanned.records)} scanned (${size(this.#scanned.bytes)})` +
        ` · ${this.#conditions}`,
      problems: [this.#error, this.#gapText()].filter(Boolean),
      more: this.#state === 'Paused',
      ...(!finished && { control, progress: this.#progress }),
    };
  }
}
