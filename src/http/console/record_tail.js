// The live tail. After an interruption it resumes behind the last record that it received.
// It polls, because a browser has six connections for all tabs of a host, and a stream would keep one.
import { exactTopicPath, messageOf } from './api.js';
import { loading, notice } from './dom.js';
import { count, timeOf } from './format.js';
import { readEvents } from './record_events.js';
import { parseExact } from './record_json.js';

const RECORDS_MAX = 500;
const RENDER_MS = 250;
const RETRY_MS = 1000;
const POLL_MS = 500;
// Records of different partitions arrive in no order, so those of one burst are merged by time.
const BURST_MS = 2000;
// The position in more partitions may not fit into a request's headers, so their stream stays open.
const POLLED_PARTITIONS_MAX = 1000;

/** @param {number} milliseconds */
const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/**
 * A record with what orders it: the burst in which it arrived, its time, and its place in its
 * partition's part of the burst. The time never falls within that part.
 * @typedef {{record: import('./api.js').LogRecord, burst: number, time: number, rank: number}} Arrival
 */

/** @type {(a: Arrival, b: Arrival) => number} */
const newestFirst = (a, b) => b.burst - a.burst || b.time - a.time || b.rank - a.rank;

export class RecordTail {
  /** @type {Arrival[]} */
  #arrivals = [];
  /** @type {Map<number, {time: number, rank: number}>} The last of each partition in this burst. */
  #latest = new Map();
  /** When the burst began. It lasts until the tail has caught up. */
  #burst = -Infinity;
  #caughtUp = true;
  /** Whether it began without knowing where some partitions ended. */
  #looksBack = false;
  /** @type {Map<number, number>} The last offset received from each partition. */
  #offsets = new Map();
  /** @type {import('./record_events.js').Ending | null} */
  #ending = null;
  #lastId = '';
  /** How many records did not match when they arrived. They are not kept. */
  #discarded = 0;
  #renderPending = false;
  #scope;

  /** @param {import('./record_browser.js').Scope} scope */
  constructor(scope) {
    this.#scope = scope;
  }

  async run() {
    const { topic, partition, signal, changed } = this.#scope;
    const follows = !partition && topic.partition_count > POLLED_PARTITIONS_MAX;
    const path = `${exactTopicPath(topic, `${partition && `/partitions/${partition}`}/events`)}&follow=${follows}`;
    changed();
    while (!signal.aborted) {
      const outcome = await readEvents(`${path}&from=${this.#looksBack ? -RECORDS_MAX : 'end'}`, this.#lastId, signal, (event) => {
        this.#receive(event);
        if (!follows && event.data && !event.event) this.#caughtUp = false;
      });
      if ('more' in outcome) {
        this.#caughtUp = !outcome.more;
        if (!outcome.more) await sleep(POLL_MS);
        continue;
      }
      if (!this.#lastId) this.#startAtKnownEnds(follows);
      this.#ending = outcome;
      changed();
      if (outcome.final) return;
      await sleep(RETRY_MS);
    }
  }

  /**
   * A later attempt must not begin at the later end, which would skip the records in between.
   * @param {boolean} tooMany whether the position may not fit into a header
   */
  #startAtKnownEnds(tooMany) {
    const { topic, partition: chosen } = this.#scope;
    const partitions = topic.partitions.filter(({ partition }) => !chosen || `${partition}` === chosen);
    const ends = partitions.filter(({ error }) => !error).map((one) => [one.partition, one.end_offset - (one.held_back ?? 0)]);
    for (const [partition, end] of ends) this.#offsets.set(partition, end - 1);
    this.#looksBack = tooMany || ends.length < partitions.length;
    if (!this.#looksBack) this.#lastId = ends.map((end) => end.join(':')).join();
  }

  /** @param {import('./record_events.js').ServerEvent} event */
  #receive({ id, event, data }) {
    if (id === this.#lastId && !this.#ending && (event || !data)) return;
    if (data && !event) this.#add(parseExact(data));
    this.#lastId = id ?? this.#lastId;
    this.#ending = null;
    if (this.#renderPending) return;
    this.#renderPending = true;
    setTimeout(() => {
      this.#renderPending = false;
      this.#scope.changed();
    }, RENDER_MS);
  }

  /** @param {import('./api.js').LogRecord} record */
  #add(record) {
    // With many partitions not every event has an id, so a resumed stream can repeat records.
    if (record.offset <= (this.#offsets.get(record.partition) ?? -1)) return;
    this.#offsets.set(record.partition, record.offset);
    if (this.#caughtUp && performance.now() > this.#burst + BURST_MS) {
      this.#burst = performance.now();
      this.#latest.clear();
    }
    if (!this.#scope.query.matches(record)) {
      this.#discarded += 1;
      return;
    }
    const { time, rank } = this.#latest.get(record.partition) ?? { time: -Infinity, rank: 0 };
    const place = { time: Math.max(time, timeOf(record.timestamp)), rank: rank + 1 };
    this.#latest.set(record.partition, place);
    this.#arrivals.push({ record, burst: this.#burst, ...place });
    if (this.#arrivals.length > 2 * RECORDS_MAX) this.#keepNewest();
  }

  #keepNewest() {
    this.#arrivals.sort(newestFirst).splice(RECORDS_MAX);
  }

  #problems() {
    if (!this.#ending) return [];
    const message = messageOf(this.#ending);
    return [this.#ending.final ? `The live tail stopped: ${message}.` : `The live tail is interrupted: ${message}. Reconnecting…`];
  }

  #placeholder() {
    const { query } = this.#scope;
    if (!this.#lastId) return loading();
    return query.empty ? notice('Waiting for records', 'New records appear here as they arrive.')
      : notice('Waiting for matching records', `The filter is: ${query.describe().join(', ')}.`);
  }

  /** @returns {import('./record_browser.js').View} */
  view() {
    this.#keepNewest();
    const records = this.#arrivals.map(({ record }) => record).filter((record) => this.#scope.query.matches(record));
    const problems = this.#problems();
    const discarded = this.#discarded ? ` Left out, because they did not match when they arrived: ${count(this.#discarded)}.` : '';
    if (this.#ending?.final) {
      return {
        records, problems, summary: `Stopped.${discarded}`, placeholder: notice('No records received', ''),
        control: { title: 'Restart at the newest record', action: this.#scope.restart },
      };
    }
    return {
      records, problems,
      summary: `${this.#ending ? 'Interrupted' : 'Live, newest first'}. The last ${RECORDS_MAX} matching records are kept.${discarded}`
        + (this.#looksBack ? ` It began during an outage, so it read only the last ${RECORDS_MAX} records of each partition from before it connected.` : ''),
      placeholder: this.#placeholder(),
    };
  }
}
