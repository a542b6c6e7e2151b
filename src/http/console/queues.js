// The list of queues, and the page of one queue.
import { listQueues, queuePath, request } from './api.js';
import { announce, button, card, h, heading, link, notice, poll, show, stack, stats, table, warning } from './dom.js';
import { count } from './format.js';
import { findingsOf } from './outage.js';
import { createQueue, deleteQueue, editQueueSetting, resendDeadLetters } from './queue_changes.js';
import { settingsList } from './settings.js';

/**
 * @typedef {import('./api.js').Queue} Queue
 * @typedef {import('./api.js').QueueDetail} QueueDetail
 */

/** @type {(number: number | null, style?: string) => HTMLElement} */
const jobs = (number, style = '') => (number === null
  ? h('span', { class: 'absent' }, 'unknown') : h('span', { class: number > 0 ? style : '' }, count(number)));

/** @typedef {{ready: number | null, running: number | null, delayed: number | null}} LiveJobs */
const liveColumns = [
  { title: 'Ready', numeric: true, cell: (/** @type {LiveJobs} */ row) => jobs(row.ready) },
  { title: 'Running', numeric: true, cell: (/** @type {LiveJobs} */ row) => jobs(row.running) },
  { title: 'Delayed', numeric: true, cell: (/** @type {LiveJobs} */ row) => jobs(row.delayed) },
];

/** @param {Queue[]} queues */
const queueTable = (queues) => !queues.length
  ? notice('No queues yet', 'A queue gives each job to one worker, retries it, and keeps it if it fails for good.')
  : table(queues, [
    { title: 'Name', cell: (row) => link('queues', row.name) },
    { title: 'Topics', cell: (row) => h('span', {}, ...row.topics.flatMap((one) => [link('topics', one), ' '])) },
    { title: 'Workers', numeric: true, cell: (row) => count(row.workers) },
    ...liveColumns,
    { title: 'Dead', numeric: true, cell: (row) => jobs(row.dead, 'warn') },
  ]);

/** @param {AbortSignal} signal */
export function queuesPage(signal) {
  const list = stack();
  let pages = 1;
  const more = button('Show more', () => {
    pages += 1;
    status.now();
  });
  more.hidden = true;
  const status = poll(signal, async () => {
    const listed = await listQueues(pages, signal);
    more.hidden = !listed.more;
    show(list, card('', queueTable(listed.queues)));
  });
  return stack(heading('Queues', more, button('Create queue', createQueue, 'primary')), status, list);
}

/** @param {QueueDetail} queue */
function deadLetterNote({ dead, uncopied, dead_letter_topic: topic }) {
  if (!topic) {
    return dead === null ? '' : warning('This queue has no dead-letter topic, so it skips jobs that fail for good. '
      + 'Set errors.deadletterqueue.topic.name to keep them.');
  }
  return h('div', { class: 'muted' }, 'Dead jobs are kept in ', link('topics', topic), '.',
    uncopied ? ` Not copied there yet: ${count(uncopied)}. That needs a worker that may write to it.` : '');
}

/** @param {QueueDetail} queue */
const partitionTable = ({ partitions }) => !partitions.length
  ? notice('No partitions', 'The queue has no topic that you may see.')
  : table(partitions, [
    { title: 'Topic', cell: (row) => link('topics', row.topic) },
    { title: 'Partition', numeric: true, cell: (row) => `${row.partition}` },
    { title: 'First unfinished', numeric: true, cell: (row) => jobs(row.offset) },
    ...liveColumns,
    { title: 'Not copied', numeric: true, cell: (row) => jobs(row.uncopied, 'warn') },
  ]);

/** @type {(signal: AbortSignal, name: string) => HTMLElement} */
export function queuePage(signal, name) {
  const [message, content] = [stack(), stack()];
  /** @type {QueueDetail} */
  let queue;
  const findings = findingsOf(signal,
    () => (queue ? queue.topics.concat(queue.dead_letter_topic ?? []) : []), name);
  /** @param {string} text */
  const changed = (text) => {
    announce(message, text);
    status.now();
  };
  const settings = settingsList('queue', (setting) => editQueueSetting(name, setting, changed));
  const remove = button('Delete', () => deleteQueue(queue), 'danger');
  const resend = button('Resend dead letters', () => resendDeadLetters(queue, changed), 'primary');
  remove.disabled = resend.disabled = settings.element.hidden = true;
  const status = poll(signal, async () => {
    queue = await request(queuePath(name), { signal });
    remove.disabled = settings.element.hidden = false;
    resend.disabled = !queue.dead_letter_topic || queue.dead === 0;
    settings.update(queue.config);
    findings.update();
    show(content, stack(stats({
      Workers: h('a', { href: `#/groups/${encodeURIComponent(name)}` }, count(queue.workers)),
      Ready: jobs(queue.ready),
      Running: jobs(queue.running),
      Delayed: jobs(queue.delayed),
      Dead: jobs(queue.dead, 'warn'),
    }), deadLetterNote(queue), card('Partitions', partitionTable(queue))));
  });
  return stack(heading(name, remove, resend), status, message, findings, content, settings.element);
}
