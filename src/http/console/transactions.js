// The open transactions, and the records that they hold back from consumers.
import { request } from './api.js';
import { announce, badge, button, card, h, heading, link, notice, poll, show, stack, table, warning } from './dom.js';
import { confirmAction } from './form.js';
import { count, duration, time } from './format.js';

/**
 * @typedef {{topic: string, partition: number, first_offset: number | null, held_back: number}} TransactionPartition
 * @typedef {{transactional_id: string, state: string, start_time_ms: number, age_ms: number, timeout_ms: number,
 *   held_back: number, partitions: TransactionPartition[]}} Transaction
 * @typedef {{held_back?: number}} Holder
 */

const TOPICS_SHOWN = 5;

/** @param {Holder} row */
const heldBackCell = ({ held_back: held = 0 }) => h('span', { class: held ? 'warn' : '' }, count(held));

/**
 * A table's column, if any row has records behind an open transaction.
 * @param {Holder[]} rows
 */
export const heldBackColumn = (rows) =>
  (rows.some((row) => row.held_back) ? [{ title: 'Held back', numeric: true, cell: heldBackCell }] : []);

/** @param {Holder} row */
export const heldBackBadge = ({ held_back: held }) => (held ? badge(`${count(held)} held back`, 'warn') : '');

/**
 * An entry for `stats`, if any row has records behind an open transaction.
 * @type {(rows: Holder[]) => Record<string, HTMLElement>}
 */
export function heldBackStat(rows) {
  const held = rows.reduce((sum, row) => sum + (row.held_back ?? 0), 0);
  return held ? { 'Held back by transactions': h('a', { href: '#/transactions' }, count(held)) } : {};
}

/** @param {Transaction} transaction */
function topicLinks({ partitions }) {
  const topics = [...new Set(partitions.map((one) => one.topic))];
  return h('div', {}, ...topics.slice(0, TOPICS_SHOWN).map((topic) => h('div', {}, link('topics', topic))),
    topics.length > TOPICS_SHOWN ? `and ${count(topics.length - TOPICS_SHOWN)} more` : '');
}

/** @type {(transaction: Transaction, done: (text: string) => void) => void} */
function abortTransaction({ transactional_id: id, start_time_ms: start, partitions }, done) {
  confirmAction(`Abort the transaction of ${id}`, {
    content: [
      h('div', {}, `It began at ${time(start)}.`),
      !partitions.length ? '' : card('', table(partitions, [
        { title: 'Partition', cell: (row) => `${row.topic}/${row.partition}` },
        { title: 'First offset', numeric: true, cell: (row) => (row.first_offset === null ? '–' : count(row.first_offset)) },
        { title: 'Held back', numeric: true, cell: heldBackCell },
      ])),
      warning('Its records and offset commits are discarded, and its producer gets an error. '
        + 'Records of other producers stay. This cannot be undone.'),
    ],
    action: 'Abort transaction',
    apply: async () => {
      // The start time protects a later transaction of the same producer.
      await request(`v1/transactions/${encodeURIComponent(id)}/abort?start_time_ms=${start}`, { method: 'POST' });
      done(`Aborted the transaction of ${id}.`);
    },
  });
}

/** @param {AbortSignal} signal */
export function transactionsPage(signal) {
  const [message, list] = [stack(), stack()];
  /** @param {Transaction} row */
  const abortButton = (row) => {
    if (row.state !== 'Ongoing') return '';
    const abort = button('Abort', () => abortTransaction(row, (text) => {
      announce(message, text);
      status.now();
    }), 'danger');
    abort.id = `abort-${row.start_time_ms}-${encodeURIComponent(row.transactional_id)}`;
    abort.setAttribute('aria-label', `Abort ${row.transactional_id}`);
    return abort;
  };
  const status = poll(signal, async () => {
    /** @type {{transactions: Transaction[]}} */
    const { transactions } = await request('v1/transactions', { signal });
    show(list, card('', !transactions.length
      ? notice('No open transactions', 'No producer that you may see is in a transaction.')
      : h('div', { class: 'transactions' }, table(transactions.sort((a, b) => a.start_time_ms - b.start_time_ms), [
        { title: 'Transactional ID', cell: (row) => row.transactional_id },
        { title: 'State', cell: (row) => badge(row.state, row.state === 'Ongoing' ? 'warn' : 'muted') },
        { title: 'Topics', cell: topicLinks },
        { title: 'Open for', numeric: true, cell: (row) => duration(row.age_ms) },
        { title: 'Timeout', numeric: true, cell: (row) => duration(row.timeout_ms) },
        { title: 'Held back', numeric: true, cell: heldBackCell },
        { title: '', numeric: true, cell: abortButton },
      ]))));
  });
  return stack(heading('Transactions'), status, message, list);
}
