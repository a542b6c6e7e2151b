// Records from a position, loaded page by page and filtered in the browser.
import { PREVIEW_BYTES, exactTopicPath, request } from './api.js';
import { loading, notice } from './dom.js';
import { count, size } from './format.js';
import { RecordCursor } from './record_cursor.js';

const MERGED_MAX = 64;

export class RecordPages {
  /** @type {import('./api.js').LogRecord[]} */
  #records = [];
  /** @type {string[]} */
  #omissions = [];
  /** @type {unknown} */
  #error = null;
  #loading = false;
  /** @type {RecordCursor | undefined} */
  #cursor;
  #scope;
  #from;

  /**
   * @param {import('./record_browser.js').Scope} scope
   * @param {string} from the API's `from`; "end" reads backwards
   */
  constructor(scope, from) {
    this.#scope = scope;
    this.#from = from;
  }

  async #openCursor() {
    const { topic: polled, partition: chosen, signal } = this.#scope;
    // Empty partitions may be left out below, and the last poll can be older than their first record.
    /** @type {import('./api.js').TopicDetail} */
    const topic = !chosen && polled.partition_count > MERGED_MAX ? await request(exactTopicPath(polled), { signal }) : polled;
    let partitions = topic.partitions.filter(({ partition, error }) => (chosen ? `${partition}` === chosen : !error));
    const offline = chosen ? 0 : topic.partitions.length - partitions.length;
    if (offline) this.#omissions.push(`Offline partitions left out: ${count(offline)}`);
    if (partitions.length > MERGED_MAX) {
      partitions = partitions.filter((one) => Math.max(one.start_offset, Number(this.#from) || 0) < one.end_offset);
    }
    if (partitions.length > MERGED_MAX) {
      this.#omissions.push(`Only ${MERGED_MAX} partitions are merged: choose one, or search them all`);
    }
    return new RecordCursor(topic, partitions.slice(0, MERGED_MAX).map(({ partition }) => partition), this.#from, signal);
  }

  async #load() {
    this.#cursor ??= await this.#openCursor();
    await this.#cursor.readInto(this.#records);
  }

  async run() {
    if (this.#loading) return;
    this.#loading = true;
    this.#scope.changed();
    this.#error = await this.#load().catch((error) => error);
    this.#loading = false;
    this.#scope.changed();
  }

  #placeholder() {
    if (this.#loading) return loading();
    if (this.#records.length) return notice('No loaded record matches', 'Press Enter to search all records on the server.');
    if (this.#error) return notice('Cannot read the records', 'Change the position, or refresh.');
    return notice('No records', 'Produce a record, or start at another position.');
  }

  /** @returns {import('./record_browser.js').View} */
  view() {
    const records = this.#records.filter((record) => this.#scope.query.matches(record));
    const isPartial = this.#scope.query.text.value && this.#records.some((record) => record.truncated);
    return {
      records,
      placeholder: this.#placeholder(),
      summary: [`Showing ${count(records.length)} of ${count(this.#records.length)} loaded records`,
        ...(isPartial ? [`The filter sees the first ${size(PREVIEW_BYTES)} of long records: search to cover all`] : []),
        ...(this.#cursor?.skipped ? [`Partitions whose earlier records are deleted: ${count(this.#cursor.skipped)}`] : []),
        ...this.#omissions].join('. '),
      problems: this.#error ? [this.#error] : [],
      more: !this.#cursor?.done,
    };
  }
}
