// The list of topics, and the page of one topic.
import { exactTopicPath, listTopics, request, topicPath } from './api.js';
import { leaderCell, moves, replicaBadges } from './cluster.js';
import { createTopic, deleteTopic, produceRecord } from './dialogs.js';
import { announce, badge, button, card, h, heading, link, notice, poll, show, stack, stats, table } from './dom.js';
import { count, exactDuration, exactSize, knownSum, size } from './format.js';
import { consumersTab } from './groups.js';
import { findingsOf } from './outage.js';
import { RecordBrowser } from './record_browser.js';
import { settingsList } from './settings.js';
import { Throughput } from './throughput.js';
import { addPartitions, editSetting } from './topic_changes.js';
import { heldBackBadge, heldBackColumn, heldBackStat } from './transactions.js';

/**
 * @typedef {import('./api.js').Topic} Topic
 * @typedef {import('./api.js').TopicDetail} TopicDetail
 */

/** @typedef {{archived_bytes?: number | null, partitions_offline?: number}} Archived */

/** @param {Archived} row */
const archivedSize = (row) => (row.archived_bytes ? knownSum(row.archived_bytes, row.partitions_offline, size) : '');

/** @param {Archived[]} rows */
const archivedColumn = (rows) => (rows.some(archivedSize) ? [{ title: 'Archived', numeric: true, cell: archivedSize }] : []);

/** @param {Topic} topic */
function retention({ retention_ms: age, retention_bytes: bytes }) {
  if (age === undefined) return '';
  // The API writes no limit as 0, and so a setting of 0 as 1.
  if (age === 1 || bytes === 1) return 'keeps nothing';
  return [age && exactDuration(age), bytes && `${exactSize(bytes)} per partition`].filter(Boolean).join(', ') || 'unlimited';
}

/** @param {Topic} topic */
const recordCount = (topic) => knownSum(topic.record_count, topic.partitions_offline);

/** @param {Topic} topic */
const topicSize = (topic) => knownSum(topic.size_bytes, topic.partitions_offline, size);

const settingColumns = [
  { title: 'Replicas', numeric: true, cell: (/** @type {Topic} */ topic) => count(topic.replicas) },
  { title: 'Write quorum', numeric: true, cell: (/** @type {Topic} */ topic) => count(topic.write_quorum) },
  { title: 'Retention', numeric: true, cell: retention },
];

/** @type {(topics: Topic[], withSettings?: boolean) => HTMLElement} */
export function topicTable(topics, withSettings = false) {
  if (!topics.length) return notice('No topics yet', 'Create one, or produce to it with any client.');
  return table(topics, [
    {
      title: 'Name',
      cell: (topic) => h('span', {}, link('topics', topic.name), ' ',
        topic.partitions_offline ? badge(`${topic.partitions_offline} offline`, 'bad') : '', ' ',
        topic.partitions_damaged ? badge(`${topic.partitions_damaged} damaged`, 'bad') : '', ' ',
        topic.partitions_under_replicated ? badge(`${topic.partitions_under_replicated} under-replicated`, 'warn') : '', ' ',
        topic.partitions_moving ? badge(`${topic.partitions_moving} moving`, 'muted') : '', ' ',
        topic.compacted ? badge('compacted', 'muted') : '', ' ', heldBackBadge(topic)),
    },
    { title: 'Partitions', numeric: true, cell: (topic) => count(topic.partition_count) },
    ...(withSettings ? settingColumns : []),
    { title: 'Records', numeric: true, cell: (topic) => recordCount(topic) + (topic.compacted ? ' offsets' : '') },
    { title: 'Size', numeric: true, cell: topicSize },
    ...archivedColumn(topics),
  ]);
}

/** @param {AbortSignal} signal */
export function topicsPage(signal) {
  const search = h('input', { type: 'search', placeholder: 'Filter by name', 'aria-label': 'Filter by name' });
  const list = stack();
  /** @type {Topic[]} */
  let topics = [];
  const render = () => {
    const wanted = search.value.trim().toLowerCase();
    const shown = topics.filter((topic) => topic.name.toLowerCase().includes(wanted));
    show(list, card('', topics.length && !shown.length
      ? notice('No topic matches', 'Change the filter.') : topicTable(shown, true)));
  };
  search.addEventListener('input', render);
  const status = poll(signal, async () => {
    topics = await listTopics(signal);
    render();
  });
  return stack(heading('Topics', search, button('Create topic', createTopic, 'primary')), status, list);
}

/** @param {import('./api.js').Partition} row */
function statusCell(row) {
  if (row.error) return h('span', { class: 'bad' }, row.error);
  return row.damage ? h('span', { class: 'bad' }, badge('damaged', 'bad'), ` ${row.damage.join('; ')}`) : badge('online', 'good');
}

/** @param {import('./api.js').Partition} row */
const replicasCell = ({ replicas, adding = [], removing = [] }) =>
  h('span', {}, replicaBadges(replicas), h('span', { class: 'muted' }, moves(adding.join(' '), removing.join(' '))));

/** @param {TopicDetail} topic */
const partitionTable = (topic) => card('', table(topic.partitions, [
  { title: 'Partition', cell: (row) => `${row.partition}` },
  { title: 'Status', cell: statusCell },
  { title: 'Leader', cell: (row) => leaderCell(row.leader) },
  { title: 'Replicas', cell: replicasCell },
  { title: 'Start offset', numeric: true, cell: (row) => (row.error ? '' : count(row.start_offset)) },
  { title: 'End offset', numeric: true, cell: (row) => (row.error ? '' : count(row.end_offset)) },
  { title: 'Size', numeric: true, cell: (row) => (row.size_bytes === null ? '' : size(row.size_bytes)) },
  ...archivedColumn(topic.partitions),
  ...heldBackColumn(topic.partitions),
]));

/** @type {(signal: AbortSignal, name: string, tab?: string) => HTMLElement} */
export function topicPage(signal, name, tab = 'records') {
  const [message, summary, content] = [stack(), stack(), stack()];
  const throughput = new Throughput();
  /** @type {TopicDetail} */
  let topic;
  /** @type {RecordBrowser | undefined} */
  let browser;
  /** @param {string} text */
  const changed = (text) => {
    announce(message, text);
    status.now();
  };
  const settings = settingsList('topic', (setting) => editSetting(topic, setting, changed));
  const remove = button('Delete', () => deleteTopic(topic), 'danger');
  const grow = button('Add partitions', () => addPartitions(topic, changed));
  const produce = button('Produce record', () => produceRecord(topic, ({ partition, offset }) => {
    announce(message, `Stored in partition ${partition} at offset ${offset}.`);
    browser?.refresh();
  }), 'primary');
  produce.disabled = grow.disabled = remove.disabled = true;
  const tabs = h('nav', { class: 'tabs', 'aria-label': 'Topic' },
    ...['Records', 'Partitions', 'Consumers', 'Settings'].map((title) => h('a', {
      href: `#/topics/${encodeURIComponent(name)}/${title.toLowerCase()}`,
      ...(title.toLowerCase() === tab ? { 'aria-current': 'page' } : {}),
    }, title)));
  const status = poll(signal, async () => {
    // The page stays with the topic that it found first, so that no button changes a successor.
    topic = await request(topic ? exactTopicPath(topic) : topicPath(name), { signal });
    produce.disabled = grow.disabled = remove.disabled = false;
    throughput.add([topic]);
    show(summary, stack(stats({
      Partitions: count(topic.partition_count),
      // Compaction removes records and keeps their offsets.
      [topic.compacted ? 'Offsets (compacted topic)' : 'Records']: recordCount(topic),
      Size: topicSize(topic),
      ...(topic.archived_bytes ? { Archived: archivedSize(topic) } : {}),
      ...(topic.partitions_damaged > 0 && {
        'Damaged partitions': h('a', { href: `#/topics/${encodeURIComponent(name)}/partitions`, class: 'bad' },
          count(topic.partitions_damaged)),
      }),
      ...heldBackStat(topic.partitions),
      ...(topic.replicas > 1 && {
        'Replicas / write / read quorum': `${topic.replicas} / ${topic.write_quorum} / ${topic.read_quorum}`,
      }),
    }), tabs.cloneNode(true)));
    if (tab === 'partitions') show(content, stack(throughput.render(), partitionTable(topic)));
    else if (tab === 'settings') {
      settings.update(topic.config);
      show(content, settings.element);
    } else if (tab === 'consumers') {
      if (!content.firstChild) content.append(consumersTab(signal, name));
    } else if (browser) browser.update(topic);
    else content.append((browser = new RecordBrowser(topic, signal)).element);
  });
  return stack(heading(name, remove, grow, produce),
    status, message, findingsOf(signal, () => [name]), summary, content);
}
