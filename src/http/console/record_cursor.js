// Reads several partitions page by page, forwards or backwards, merged by time.
import { PREVIEW_BYTES, exactTopicPath, isOutOfRange, request } from './api.js';
import { timeOf } from './format.js';

/** @typedef {import('./api.js').LogRecord} LogRecord */

const PAGE = 50;

class PartitionCursor {
  /** @type {LogRecord[]} Fetched and not yet taken, in reading order. */
  buffer = [];
  done = false;
  /** Whether records that it was to read forwards have been deleted. */
  skipped = false;

  /**
   * @param {import('./api.js').Topic} topic
   * @param {number} partition
   * @param {string} from the API's `from`; "end" reads backwards
   * @param {number} share how many records to fetch first
   * @param {AbortSignal} signal
   */
  constructor(topic, partition, from, share, signal) {
    this.path = exactTopicPath(topic, `/partitions/${partition}/records`);
    this.from = from;
    this.signal = signal;
    this.backwards = from === 'end';
    /** @type {{start: number, end: number} | null} What is left to read backwards. */
    this.left = null;
    this.share = this.stride = share;
    /** A step back to below this offset had too many records, so the next ones bisect. */
    this.crowded = Infinity;
  }

  /**
   * An offset before the partition's start reads from that start, and one after its end reads nothing.
   * @type {(from: string | number, max: number, until?: number) => Promise<import('./api.js').RecordPage>}
   */
  async #get(from, max, until) {
    /** @type {(at: string | number) => Promise<import('./api.js').RecordPage>} */
    const read = (at) => request(
      `${this.path}&from=${encodeURIComponent(at)}&max=${max}&until=${until ?? ''}&truncate=${PREVIEW_BYTES}`,
      { signal: this.signal });
    return read(from).catch(async (error) => {
      if (!isOutOfRange(error)) throw error;
      const first = await read('start');
      return first.start_offset > Number(from) ? first : { ...first, records: [], next_offset: first.end_offset };
    });
  }

  async #forward() {
    const page = await this.#get(this.from, this.share);
    this.skipped ||= page.start_offset > Number(this.from);
    this.buffer = page.records;
    this.done = page.next_offset >= page.end_offset || `${page.next_offset}` === this.from;
    this.from = `${page.next_offset}`;
  }

  async #backward() {
    if (!this.left) {
      const page = await this.#get('end', 1);
      this.left = { start: page.start_offset, end: page.next_offset };
    }
    const { start, end } = this.left;
    const stride = this.crowded < end ? Math.min(this.stride, Math.ceil((end - this.crowded) / 2)) : this.stride;
    const begin = Math.max(start, end - Math.max(stride, this.share));
    const records = [];
    let next = begin;
    // A reply is limited in bytes, so a range may take several.
    while (next < end && records.length < this.share) {
      const page = await this.#get(next, this.share - records.length, end);
      records.push(...page.records);
      this.left.start = page.start_offset;
      next = page.next_offset > next ? page.next_offset : end;
    }
    if (next < end) {
      this.crowded = next;
      return;
    }
    // Compaction leaves gaps, which longer steps cross quickly.
    this.stride = (end - begin) * (2 * records.length < this.share ? 4 : 1);
    this.buffer = records.reverse();
    this.left.end = begin;
    this.done = begin <= this.left.start;
  }

  async fill() {
    if (this.buffer.length) return;
    while (!this.buffer.length && !this.done) await (this.backwards ? this.#backward() : this.#forward());
    // The records may come mostly from this partition.
    this.share = Math.min(2 * this.share, PAGE);
  }
}

export class RecordCursor {
  /**
   * @param {import('./api.js').Topic} topic
   * @param {number[]} partitions
   * @param {string} from the API's `from`; "end" reads backwards
   * @param {AbortSignal} signal
   */
  constructor(topic, partitions, from, signal) {
    const share = Math.ceil(PAGE / partitions.length);
    this.cursors = partitions.map((partition) => new PartitionCursor(topic, partition, from, share, signal));
    this.direction = from === 'end' ? -1 : 1;
  }

  /** How many partitions have lost records that were asked for. */
  get skipped() {
    return this.cursors.filter((cursor) => cursor.skipped).length;
  }

  get done() {
    return this.cursors.every((cursor) => cursor.done && !cursor.buffer.length);
  }

  /**
   * Appends up to a page to `records`. After an error it can be called again.
   * @param {LogRecord[]} records
   */
  async readInto(records) {
    const order = (/** @type {PartitionCursor} */ cursor) =>
      this.direction * timeOf(cursor.buffer[0].timestamp);
    for (let i = 0; i < PAGE; i++) {
      await Promise.all(this.cursors.map((cursor) => cursor.fill()));
      const ready = this.cursors.filter((cursor) => cursor.buffer.length);
      if (!ready.length) return;
      records.push(...ready.reduce((a, b) => order(b) < order(a) ? b : a).buffer.splice(0, 1));
    }
  }
}
