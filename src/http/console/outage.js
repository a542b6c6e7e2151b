// The broker's findings, and the topics that an outage affects.
import { request } from './api.js';
import { badge, card, h, link, poll, show, stack } from './dom.js';
import { count } from './format.js';

/**
 * @typedef {{name: string, partition_count: number, partitions_leaderless: number,
 *   partitions_below_quorum: number, partitions_degraded: number}} AffectedTopic
 * @typedef {{affected_topics: AffectedTopic[], affected_topic_count: number}} Affected
 * @typedef {{severity: string, check: string, problem: string, remedy: string, node?: number,
 *   topic?: string, group?: string}} Finding
 */

const SHOWN_MAX = 10;

/** @param {AffectedTopic} topic */
function topicRow(topic) {
  /** @type {(partitions: number, fault: string, style: string) => HTMLElement | string} */
  const part = (partitions, fault, style) =>
    (partitions ? badge(`${count(partitions)} of ${count(topic.partition_count)} ${fault}`, style) : '');
  return h('li', { class: 'row' }, h('div', { class: 'grow' }, link('topics', topic.name)),
    part(topic.partitions_leaderless, 'without a leader', 'bad'),
    part(topic.partitions_below_quorum, 'not writable', 'bad'),
    part(topic.partitions_degraded, 'under-replicated', 'warn'));
}

/** @param {Affected} cluster */
export function affectedTopics({ affected_topics: topics, affected_topic_count: total }) {
  return card('Affected partitions by topic', h('ul', { class: 'entries' }, ...topics.slice(0, SHOWN_MAX).map(topicRow),
    total > SHOWN_MAX ? h('li', {}, h('a', { href: '#/cluster' }, `and ${count(total - SHOWN_MAX)} more`)) : ''));
}

/** @param {string} text */
const sentence = (text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;

/** @type {(findings: Finding[], style: string) => HTMLElement | string} */
const findingList = (findings, style) => (findings.length
  ? h('div', { class: style, role: 'alert' }, h('ul', {}, ...findings.map((one) =>
    h('li', {}, h('strong', {}, sentence(one.problem)), ` ${sentence(one.remedy)}`))))
  : '');

/**
 * Polls the diagnosis, and shows the findings that are `wanted` in the result. Its `update` filters
 * them again.
 * @type {(signal: AbortSignal, path: string, wanted: (one: Finding) => boolean, intervalMs?: number) =>
 *   HTMLElement & {update: () => void}}
 */
function pollFindings(signal, path, wanted, intervalMs) {
  const panel = stack();
  /** @type {Finding[] | undefined} */
  let all;
  const update = () => {
    if (!all) return;
    const findings = all.filter(wanted);
    if (!findings.length) panel.replaceChildren();
    else {
      show(panel, stack(findingList(findings.filter((one) => one.severity === 'error'), 'alert'),
        findingList(findings.filter((one) => one.severity !== 'error'), 'alert caution')));
    }
  };
  poll(signal, () => request(path, { signal }).then((reply) => {
    all = reply.findings;
    update();
  }, (error) => {
    all = undefined;
    show(panel, h('div', { class: 'muted' }, `The health is unknown: ${error.message}`));
  }), intervalMs);
  return Object.assign(panel, { update });
}

/** @param {AbortSignal} signal */
export const findingsPanel = (signal) => pollFindings(signal, 'v1/findings', () => true);

/**
 * The findings of a page's topics, and of its group instead of other groups. It refreshes rarely,
 * because the broker examines every topic and group. Call `update` when `topics` has a new result.
 * @param {AbortSignal} signal
 * @param {() => string[]} topics
 * @param {string} [group]
 */
export const findingsOf = (signal, topics, group) => pollFindings(signal, 'v1/findings?max_per_check=10000', (one) => {
  if (group !== undefined && one.group !== undefined) return one.group === group;
  if (one.topic !== undefined) return topics().includes(one.topic);
  // The full disk of a single broker stops every topic.
  return one.check === 'disk-full' && one.node === undefined;
}, 5000);
