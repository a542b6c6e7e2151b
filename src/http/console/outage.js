// The broker's findings, and the topics that an outage affects.
import { request } from './api.js';
import { badge, card, h, link, poll, show, stack } from './dom.js';
import { count, duration } from './format.js';

/**
 * @typedef {{name: string, partition_count: number, partitions_leaderless: number,
 *   partitions_below_quorum: number, partitions_degraded: number}} AffectedTopic
 * @typedef {{affected_topics: AffectedTopic[], affected_topic_count: number}} Affected
 * @typedef {{severity: string, check: string, problem: string, remedy: string, node?: number,
 *   topic?: string, group?: string, age_ms?: number,
 *   caused_by?: {check: string, node?: number, topic?: string}}} Finding
 * @typedef {{cause: Finding, consequences: Finding[]}} Fault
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

/**
 * A consequence follows its cause. It stands alone if the page leaves that out.
 * @param {Finding[]} findings
 */
function faultsOf(findings) {
  /** @type {Fault[]} */
  const faults = [];
  for (const one of findings) {
    const [last, link] = [faults.at(-1), one.caused_by];
    if (last && link && link.check === last.cause.check && link.node === last.cause.node && link.topic === last.cause.topic) {
      last.consequences.push(one);
    } else faults.push({ cause: one, consequences: [] });
  }
  return faults;
}

/** @param {Fault} fault */
const isError = ({ cause, consequences }) => [cause, ...consequences].some((one) => one.severity === 'error');

/**
 * In whole minutes, so that a refresh rarely replaces the text.
 * @param {Finding} finding
 */
const age = ({ age_ms: ms = 0 }) => (ms < 60_000 ? '' : h('span', { class: 'muted' }, ` For ${duration(ms - (ms % 60_000))}.`));

/** @param {Fault} fault */
const faultItem = ({ cause, consequences }) => h('li', {}, h('strong', {}, sentence(cause.problem)),
  ` ${sentence(cause.remedy)}`, age(cause), consequences.length
    ? h('ul', { class: 'consequences', 'aria-label': 'Consequences' }, ...consequences.map((one) => h('li', {}, sentence(one.problem))))
    : '');

/** @type {(faults: Fault[], style: string) => HTMLElement | string} */
const faultList = (faults, style) => (faults.length
  ? h('div', { class: style, role: 'alert' }, h('ul', {}, ...faults.map(faultItem)))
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
    const faults = faultsOf(all.filter(wanted));
    if (!faults.length) panel.replaceChildren();
    else show(panel, stack(faultList(faults.filter(isError), 'alert'), faultList(faults.filter((one) => !isError(one)), 'alert caution')));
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
