// The first page: outages, totals, throughput, the largest topics and the slowest groups.
import { Refusal, listGroups, listTopics, request } from './api.js';
import { createTopic } from './dialogs.js';
import { button, card, errorBox, h, heading, loading, notice, poll, show, stack, stats } from './dom.js';
import { count, knownSum, size } from './format.js';
import { groupTable, hasPartialLag } from './groups.js';
import { affectedTopics, findingsPanel } from './outage.js';
import { Throughput } from './throughput.js';
import { topicTable } from './topics.js';

// Outlives the page, so that the charts keep their history.
const throughput = new Throughput();

/** @param {(number | null)[]} values */
const sum = (values) => values.reduce((/** @type {number} */ total, value) => total + (value ?? 0), 0);

/**
 * Polls one part of the page, which shows by itself that it is loading or that the server refuses it.
 * @type {<Reply>(signal: AbortSignal, read: () => Promise<Reply>, render: (reply: Reply) => void,
 *   refused: (error: Refusal) => void) => HTMLElement}
 */
function pollPart(signal, read, render, refused) {
  const status = poll(signal, () => read().then(render, (error) => {
    if (!(error instanceof Refusal)) throw error;
    refused(error);
  }));
  status.replaceChildren();
  return status;
}

/**
 * Requests for topics and groups can wait for nodes that are down, so each part is polled on its own.
 * @param {AbortSignal} signal
 */
export function overviewPage(signal) {
  const [outage, totals, charts, footnote] = [stack(), stack(), stack(), stack()];
  const [largest, slowest] = [stack(card('', loading())), stack(card('', loading()))];
  const unknownTopics = { Topics: '–', Partitions: '–', Size: '–' };
  const unknownGroups = { 'Consumer groups': '–', 'Total lag': '–' };
  const figures = { ...unknownTopics, ...unknownGroups };
  const showTotals = (/** @type {Partial<typeof figures>} */ known) => show(totals, stats(Object.assign(figures, known)));
  const groupsUnavailable = (/** @type {string} */ why) => {
    showTotals(unknownGroups);
    show(slowest, card('', notice('Groups are unavailable', why)));
  };

  const nodeStatus = pollPart(signal, () => request('v1/cluster', { signal }), (cluster) => {
    if (cluster.affected_topic_count) show(outage, affectedTopics(cluster));
    else outage.replaceChildren();
    if (cluster.coordinator === null) groupsUnavailable('The cluster has no coordinator.');
    footnote.replaceChildren();
  }, (error) => {
    outage.replaceChildren();
    show(footnote, h('div', { class: 'muted' }, `The state of the nodes is unknown: ${error.message}`));
  });

  const topicStatus = pollPart(signal, () => listTopics(signal), (topics) => {
    throughput.add(topics);
    showTotals({
      Topics: count(topics.length),
      Partitions: count(sum(topics.map((topic) => topic.partition_count))),
      Size: knownSum(sum(topics.map((topic) => topic.size_bytes)), topics.some((topic) => topic.partitions_offline), size),
    });
    show(charts, throughput.render());
    show(largest, card('Largest topics', topicTable(topics.sort((a, b) => (b.size_bytes ?? 0) - (a.size_bytes ?? 0)).slice(0, 6))));
  }, (error) => {
    showTotals(unknownTopics);
    show(charts, errorBox(error));
    largest.replaceChildren();
  });

  const groupStatus = pollPart(signal, () => listGroups(signal, 1000), ({ groups, next_cursor: more }) => {
    showTotals({
      'Consumer groups': count(groups.length) + (more ? '+' : ''),
      'Total lag': knownSum(sum(groups.map((group) => group.lag)), more || groups.some(hasPartialLag)),
    });
    // An unknown lag comes before none.
    show(slowest, card(more ? `Most lag among the first ${count(groups.length)} groups` : 'Groups with the most lag',
      groupTable(groups.sort((a, b) => (b.lag ?? 0.5) - (a.lag ?? 0.5)).slice(0, 6))));
  }, (error) => groupsUnavailable(error.message));

  return stack(heading('Overview', button('Create topic', createTopic, 'primary')),
    nodeStatus, findingsPanel(signal), outage,
    topicStatus, groupStatus, totals, charts, h('div', { class: 'charts' }, largest, slowest), footnote);
}
