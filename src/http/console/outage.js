// The broker's findings, and the topics that an outage affects.
import { request } from './api.js';
import { badge, card, h, link, poll, show, stack } from './dom.js';
import { count } from './format.js';

/**
 * @typedef {{name: string, partition_count: number, partitions_leaderless: number,
 *   partitions_below_quorum: number, partitions_degraded: number}} AffectedTopic
 * @typedef {{affected_topics: AffectedTopic[], affected_topic_count: number}} Affected
 * @typedef {{severity: string, check: string, problem: string, remedy: string}} Finding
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
 * Polls the diagnosis, and shows it in the result.
 * @param {AbortSignal} signal
 */
export function findingsPanel(signal) {
  const panel = stack();
  poll(signal, () => request('v1/findings', { signal }).then((/** @type {{findings: Finding[]}} */ { findings }) => {
    if (!findings.length) panel.replaceChildren();
    else {
      show(panel, stack(findingList(findings.filter((one) => one.severity === 'error'), 'alert'),
        findingList(findings.filter((one) => one.severity !== 'error'), 'alert caution')));
    }
  }, (error) => show(panel, h('div', { class: 'muted' }, `The health is unknown: ${error.message}`))));
  return panel;
}
