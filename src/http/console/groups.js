// The list of consumer groups, and the page of one group.
import { groupPath, listGroups, request, topicPath } from './api.js';
import { announce, badge, button, card, h, heading, link, notice, poll, show, stack, stats, table } from './dom.js';
import { count, knownSum } from './format.js';
import { deleteGroup, resetGroup } from './group_changes.js';
import { findingsOf } from './outage.js';
import { heldBackBadge, heldBackColumn, heldBackStat } from './transactions.js';

/** @typedef {import('./api.js').GroupDetail} GroupDetail */

/** @param {string} state */
const stateBadge = (state) =>
  badge(state, /stable/i.test(state) ? 'good' : /empty|dead/i.test(state) ? 'muted' : 'warn');

const RESEND_PREFIX = '__resend.';

/** @param {import('./api.js').Group} group */
export const hasPartialLag = (group) => Boolean(group.partitions_offline || group.has_hidden_topics);

/** @type {(records: number | null, partial?: boolean) => HTMLElement} */
const lag = (records, partial) => h('span', { class: records === 0 ? '' : 'warn' }, knownSum(records, partial));

/** @param {import('./api.js').Group[]} groups */
export function groupTable(groups) {
  if (!groups.length) {
    return notice('No consumer groups yet', 'A group appears when a consumer joins it or commits an offset.');
  }
  return table(groups, [
    { title: 'Name', cell: (group) => h('span', {}, link('groups', group.name), ' ',
      group.type === 'share' ? badge('share group', 'muted') : '', ' ', heldBackBadge(group)) },
    { title: 'State', cell: (group) => stateBadge(group.state) },
    { title: 'Members', numeric: true, cell: (group) => count(group.member_count) },
    { title: 'Lag', numeric: true, cell: (group) => lag(group.lag, hasPartialLag(group)) },
  ]);
}

/** @param {AbortSignal} signal */
export function groupsPage(signal) {
  const content = stack();
  let shown = new AbortController();
  signal.addEventListener('abort', () => shown.abort());
  /** @type {string[]} Of this page and the earlier ones, except the first. */
  let cursors = [];
  let following = '';
  const previous = button('Previous', () => turnTo(cursors.slice(0, -1)));
  const next = button('Next', () => following && turnTo([...cursors, following]));
  const pager = h('div', { class: 'row', hidden: '' }, previous, next);
  /** @param {string[]} wanted */
  const turnTo = (wanted) => {
    shown.abort();
    shown = new AbortController();
    [cursors, following] = [wanted, ''];
    previous.disabled = !cursors.length;
    const [page, list] = [shown.signal, stack()];
    const status = poll(page, async () => {
      const reply = await listGroups(page, 100, cursors[cursors.length - 1]);
      following = reply.next_cursor ?? '';
      next.disabled = !following;
      pager.hidden = previous.disabled && next.disabled;
      show(list, card(pager.hidden ? '' : `Page ${cursors.length + 1}`, groupTable(reply.groups)));
    });
    content.replaceChildren(status, list);
  };
  turnTo([]);
  return stack(heading('Consumer groups', pager), content);
}

/**
 * It refreshes rarely, because the broker examines every group.
 * @type {(signal: AbortSignal, topic: string) => HTMLElement}
 */
export function consumersTab(signal, topic) {
  const list = stack();
  return stack(poll(signal, async () => {
    const { groups } = await request(`${topicPath(topic)}/groups`, { signal });
    show(list, card('', groups.length ? groupTable(groups)
      : notice('No consumers', 'No group that you may see has members or offsets in this topic.')));
  }, 10_000), list);
}

/** @param {GroupDetail} group */
const offsetTable = ({ offsets, type, has_hidden_topics: hidden }) => !offsets.length
  ? notice('No offsets', hidden ? 'None is in a topic that you may see.' : `Lag is shown once a member ${type === 'share' ? 'fetches records' : 'has a partition'}.`)
  : table(offsets, [
    { title: 'Topic', cell: (row) => link('topics', row.topic) },
    { title: 'Partition', numeric: true, cell: (row) => `${row.partition}` },
    {
      title: type === 'share' ? 'First unfinished' : 'Committed',
      numeric: true,
      cell: (row) => (row.offset < 0 ? h('span', { class: 'absent' }, 'none yet') : count(row.offset)),
    },
    { title: 'End', numeric: true, cell: (row) => (row.end_offset < 0 ? 'offline' : count(row.end_offset)) },
    { title: 'Lag', numeric: true, cell: (row) => lag(row.lag) },
    ...heldBackColumn(offsets),
  ]);

/** @param {import('./api.js').Member[]} members */
const memberTable = (members) => !members.length
  ? notice('No members', 'No consumer of this group is connected.')
  : table(members, [
    { title: 'Client', cell: (row) => row.client_id },
    { title: 'Host', cell: (row) => row.host },
    { title: 'Member ID', cell: (row) => h('code', {}, row.id) },
    { title: 'Partitions', cell: (row) => h('span', { class: 'name' }, row.assignment.map((to) => `${to.topic}/${to.partition}`).join(', ')) },
  ]);

/** @param {string} name */
const shareNote = (name) => h('div', { class: 'muted' }, ...(name.startsWith(RESEND_PREFIX)
  ? ['This group records which dead letters were resent to the queue ', link('queues', name.slice(RESEND_PREFIX.length)),
    '. It cannot be deleted while that queue exists.']
  : ['This is a share group. Its lag counts the records that are not finished. See the jobs of the queue ', link('queues', name), '.']));

/** @type {(signal: AbortSignal, name: string) => HTMLElement} */
export function groupPage(signal, name) {
  const [message, content] = [stack(), stack()];
  /** @type {GroupDetail} */
  let group;
  const findings = findingsOf(signal, () => group?.offsets.map((row) => row.topic) ?? [], name);
  const reset = button('Reset offsets', () => resetGroup(group, (text) => {
    announce(message, text);
    status.now();
  }), 'primary');
  const actions = [button('Delete', () => deleteGroup(group), 'danger'), reset];
  for (const action of actions) action.disabled = true;
  const status = poll(signal, async () => {
    group = await request(groupPath(name), { signal });
    for (const action of actions) action.disabled = false;
    findings.update();
    show(content, stack(
      stats({ State: group.state, Members: count(group.member_count), Lag: knownSum(group.lag, hasPartialLag(group)), ...heldBackStat(group.offsets) }),
      group.has_hidden_topics ? h('div', { class: 'muted' }, 'This group also reads topics that you may not see. Its lag leaves them out.') : '',
      card('Offsets', offsetTable(group)), card('Members', memberTable(group.members)),
      group.type === 'share' ? shareNote(name) : ''));
  });
  return stack(heading(name, ...actions), status, message, findings, content);
}
