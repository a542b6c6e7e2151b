// The live tail. After an interruption it resumes behind the last record that it received.
// It polls, because a browser has six connections for all tabs of a host, and a stream would keep one.
import { topicPath } from './api.js';
import { loading, notice } from './dom.js';
import { readEvents } from './record_events.js';

const RECORDS_MAX = 500;
const RENDER_MS = 250;
const RETRY_MS = 1000;
const POLL_MS = 500;
// The position in more partitions may not fit into a request's headers, so their stream stays open.
const POLLED_PARTITIONS_MAX = 1000;

/** @param {number} milliseconds */
const sleep = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

export class RecordTail {
  /** @type {import('./api.js').LogRecord[]} Newest first. */
  #records = [];
  /** @type {Map<number, number>} The last offset received from each partition. */
  #offsets = new Map();
  /** @type {import('./record_events.js').Ending | null} */
  #ending = null;
  #lastId = '';
  #renderPending = false;
  #scope;

  /** @param {import('./record_browser.js').Scope} scope */
  constructor(scope) {
    this.#scope = scope;
  }

  async run() {
    const { topic, partition, signal, changed } = this.#scope;
    const path = `${topicPath(topic.name)}${partition && `/partitions/${partition}`}/events`
      + `?from=end&topic_id=${topic.id}&follow=${!partition && topic.partition_count > POLLED_PARTITIONS_MAX}`;
    changed();
    while (!signal.aborted) {
      const outcome = await readEvents(path, this.#lastId, signal, (event) => this.#receive(event));
      if ('more' in outcome) {
        if (!outcome.more) await sleep(POLL_MS);
        continue;
      }
      this.#ending = outcome;
      changed();
      if (outcome.final) return;
      await sleep(RETRY_MS);
    }
  }

  /** @param {import('./record_events.js').ServerEvent} event */
  #receive({ id, event, data }) {
    if (id === this.#lastId && !this.#ending && (event || !data)) return;
    if (data && !event) this.#add(JSON.parse(data));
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
    if (!this.#scope.query.matches(record)) return;
    this.#records.unshift(record);
    this.#records.splice(RECORDS_MAX);
  }

  #problems() {
    if (!this.#ending) return [];
    const { final, remedy } = this.#ending;
    // That remedy is for programs. Here it is a button.
    const message = this.#ending.message.slice(0, remedy ? -`; ${remedy}`.length : undefined);
    return [final ? `The live tail stopped: ${message}.` : `The live tail is interrupted: ${message}. Reconnecting…`];
  }

  /** @returns {import('./record_browser.js').View} */
  view() {
    const records = this.#records.filter((record) => this.#scope.query.matches(record));
    const problems = this.#problems();
    if (this.#ending?.final) {
      return {
        records, problems, summary: 'Stopped.', placeholder: notice('No records received', ''),
        control: { title: 'Restart at the newest record', action: this.#scope.restart },
      };
    }
    return {
      records, problems,
      summary: `${this.#ending ? 'Interrupted' : 'Live, newest first'}. The last ${RECORDS_MAX} matching records are kept.`,
      placeholder: this.#lastId ? notice('Waiting for records', 'New records appear here as they arrive.') : loading(),
    };
  }
}
