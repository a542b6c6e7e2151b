// The dialogs that reset and delete a consumer group. Each applies only what it has shown.
import { Refusal, groupPath, queuePath, request } from './api.js';
import { card, h, select, table, warning } from './dom.js';
import { confirmAction, openForm } from './form.js';
import { count, knownSum } from './format.js';

/**
 * @typedef {import('./api.js').GroupDetail} GroupDetail
 * @typedef {import('./api.js').PartitionReset} PartitionReset
 */

/** @param {GroupDetail} group */
const memberWarning = (group) => (group.member_count
  ? warning('The group has members. Stop its consumers first, or the change is refused.') : '');

const partitionColumn = {
  title: 'Partition',
  cell: (/** @type {{topic: string, partition: number}} */ row) => `${row.topic}/${row.partition}`,
};

/**
 * How far the group moves among the records that exist.
 * @param {PartitionReset} row
 */
const distance = (row) =>
  row.offset - Math.min(Math.max(row.old_offset ?? 0, row.start_offset), row.end_offset);

/** @param {PartitionReset[]} rows */
function resetSummary(rows) {
  /** @param {number} sign */
  const total = (sign) => count(rows.reduce((sum, row) => sum + Math.max(sign * distance(row), 0), 0));
  return [h('div', {}, `Records to skip: ${total(1)}. Records to read again: ${total(-1)}.`), card('', table(rows, [
    partitionColumn,
    { title: 'Now', numeric: true, cell: (row) => (row.old_offset === null ? 'none' : count(row.old_offset)) },
    { title: 'New', numeric: true, cell: (row) => h('strong', {}, count(row.offset)) },
    { title: 'New lag', numeric: true, cell: (row) => count(row.end_offset - row.offset) },
  ]))];
}

/** @type {(name: string, rows: PartitionReset[]) => Promise<import('./dom.js').Child[]>} */
async function queueWarnings(name, rows) {
  /** @type {import('./api.js').QueueDetail['partitions']} */
  const partitions = await request(queuePath(name)).then((queue) => queue.partitions, (error) => {
    // The group that records a queue's resent letters is no queue.
    if (error instanceof Refusal && error.code === 'unknown_queue') return [];
    throw error;
  });
  const reset = partitions.filter((one) => rows.some((row) => row.topic === one.topic && row.partition === one.partition));
  const uncopied = knownSum(reset.reduce((sum, one) => sum + (one.uncopied ?? 0), 0), reset.some((one) => one.uncopied === null));
  return [warning('All jobs from the new offsets on run again, also finished ones. Delays and delivery counts are cleared.'),
    uncopied === '0' ? '' : warning(`Dead letters that are not copied yet: ${uncopied}. `
      + 'The reset drops those before the new offsets, and the others run again.')];
}

/** @param {Record<string, string>} values */
function resetRequest({ to, topic, partitions = '', ...values }) {
  if (/[^\d\s,]/.test(partitions)) throw new Error('Partitions: write numbers with commas, such as 0, 2.');
  return {
    to,
    topic: topic || undefined,
    partitions: partitions.match(/\d+/g)?.map(Number),
    ...(to in values && { [to]: to === 'time' ? new Date(values.time).toISOString() : Number(values[to]) }),
  };
}

/** @type {(group: GroupDetail, done: (text: string) => void) => void} */
export function resetGroup(group, done) {
  const path = groupPath(group.name);
  const to = select('to', [['earliest', 'Earliest'], ['latest', 'Latest'], ['time', 'A time'],
    ['offset', 'An offset'], ['shift', 'Shift by a number']]);
  const time = h('input', { name: 'time', type: 'datetime-local', step: '1', required: '' });
  const offset = h('input', { name: 'offset', type: 'number', min: '0', required: '' });
  const shift = h('input', { name: 'shift', type: 'number', required: '', placeholder: '-100' });
  const topics = [...new Set(group.offsets.map((row) => row.topic))];
  const topic = topics.length
    ? select('topic', [['', 'All topics of the group'], ...topics.map((name) => [name, name])])
    : h('input', { name: 'topic', required: '', autocomplete: 'off' });
  const partitions = h('input', { name: 'partitions', autocomplete: 'off', placeholder: 'All, or a list such as 0, 2' });
  openForm(`Reset ${group.name}`, 'Preview', {
    'Reset to': to,
    [`Time (${Intl.DateTimeFormat().resolvedOptions().timeZone})`]: time,
    Offset: offset,
    'Shift (negative moves back)': shift,
    Topic: topic,
    Partitions: partitions,
  }, async (values) => {
    /** @type {{offsets: PartitionReset[], revision: string}} */
    const preview = await request(`${path}/reset/preview`, { method: 'POST', body: resetRequest(values), repeatable: true });
    return {
      content: [...resetSummary(preview.offsets), memberWarning(await request(path)),
        ...(group.type === 'share' ? await queueWarnings(group.name, preview.offsets) : [])],
      action: 'Reset offsets',
      apply: async () => {
        await request(`${path}/reset`, { method: 'POST', body: preview });
        done('The offsets were reset.');
      },
    };
  }, memberWarning(group));
  const update = () => {
    for (const field of [time, offset, shift, partitions]) {
      field.disabled = field === partitions ? !topic.value : field.name !== to.value;
      field.parentElement?.toggleAttribute('hidden', field.disabled);
    }
  };
  for (const field of [to, topic]) field.addEventListener('input', update);
  update();
}

/** @param {GroupDetail} group */
export function deleteGroup(group) {
  const committed = group.offsets.filter((row) => row.offset >= 0);
  confirmAction(`Delete ${group.name}`, {
    content: [
      h('div', {}, 'This deletes all offsets of the group, also in topics that you may not see. '
        + 'Its consumers then start where their auto.offset.reset says. No records are deleted.'),
      !committed.length ? '' : card('', table(committed, [
        partitionColumn,
        { title: 'Offset', numeric: true, cell: (row) => count(row.offset) },
        { title: 'Lag', numeric: true, cell: (row) => knownSum(row.lag) },
      ])),
      memberWarning(group),
    ],
    action: 'Delete group',
    apply: async () => {
      await request(`${groupPath(group.name)}?revision=${group.revision}`, { method: 'DELETE' });
      location.hash = '#/groups';
    },
  });
}
