// Reads several partitions page by page, forwards or backwards, merged by time.
import { request, topicPath } from './api.js';

/** @typedef {import('./api.js').LogRecord} LogRecord */

const PAGE = 50;

class PartitionCursor {
  /** @type {LogRecord[]} Fetched and not yet taken, in reading order. */
  buffer = [];
  done = false;

  /**
   * @param {string} topic
   * @param {number} partition
   * @param {string} from the API's `from`; "end" reads backwards
   * @param {AbortSignal} signal
   */
  constructor(topic, partition, from, signal) {
    this.path = `${topicPath(topic)}/partitions/${partition}/records`;
    this.partition = partition;
    this.from = from;
    this.signal = signal;
    this.backwards = from === 'end';
    /** @type {{start: number, end: number} | null} What is left to read backwards. */
    this.left = null;
    this.stride = PAGE;
  }

  /** @type {(from: string | number, max: number) => Promise<import('./api.js').RecordPage>} */
  async #get(from, max) {
    /** @type {import('./api.js').RecordPage} */
    const page = await request(
      `${this.path}?from=${encodeURIComponent(from)}&max=${max}`, { signal: this.signal });
    for (const record of page.records) record.partition = this.partition;
    return page;
  }

  async #forward() {
    const page = await this.#get(this.from, PAGE);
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
    const begin = Math.max(start, end - this.stride);
    const records = [];
    // A reply is limited in bytes, so a range may take several.
    for (let next = begin; next < end;) {
      const page = await this.#get(next, Math.min(end - next, 1000));
      records.push(...page.records.filter((record) => record.offset < end));
      next = page.next_offset > next ? page.next_offset : end;
    }
    // Compaction leaves gaps, which longer steps cross quickly.
    this.stride = records.length ? PAGE : Math.min(this.stride * 4, 50_000);
    this.buffer = records.reverse();
    this.left.end = begin;
    this.done = begin <= start;
  }

  async fill() {
    while (!this.buffer.length && !this.done) await (this.backwards ? this.#backward() : this.#forward());
  }
}

export class RecordCursor {
  /**
   * @param {string} topic
   * @param {number[]} partitions
   * @param {string} from the API's `from`; "end" reads backwards
   * @param {AbortSignal} signal
   */
  constructor(topic, partitions, from, signal) {
    this.cursors = partitions.map((partition) => new PartitionCursor(topic, partition, from, signal));
    this.direction = from === 'end' ? -1 : 1;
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
      this.direction * new Date(cursor.buffer[0].timestamp).getTime();
    for (let i = 0; i < PAGE; i++) {
      await Promise.all(this.cursors.map((cursor) => cursor.fill()));
      const ready = this.cursors.filter((cursor) => cursor.buffer.length);
      if (!ready.length) return;
      records.push(...ready.reduce((a, b) => order(b) < order(a) ? b : a).buffer.splice(0, 1));
    }
  }
}
