// The forms that change something: create a topic, delete one, and produce a record.
import { exactTopicPath, listQueues, request } from './api.js';
import { h, select, stack, warning } from './dom.js';
import { openForm } from './form.js';
import { settingValue } from './units.js';

/** @typedef {import('./api.js').Topic} Topic */

/**
 * Lines of name=value or name: value. A name such as ce:type may have a colon too.
 * @type {(text: string, what: string) => {name: string, value: string}[]}
 */
function parsePairs(text, what) {
  return text.split(/\r?\n/).filter((line) => line.trim()).map((line) => {
    // An = at the end of the line may be the padding of base64.
    const match = /^(\s*\w[\w.:-]*\s*)=(?!=*\s*$)(.*)$/.exec(line) ?? /^([^=:]+)[=:](.*)$/.exec(line);
    if (!match) throw new Error(`${what}: write "${line}" as name=value.`);
    return { name: match[1].trim(), value: match[2].trim() };
  });
}

export function createTopic() {
  openForm('Create a topic', 'Create', {
    Name: h('input', { name: 'name', required: '', autocomplete: 'off', placeholder: 'orders' }),
    Partitions: h('input', { name: 'partitions', type: 'number', min: '1', value: '1', required: '' }),
    'Settings, one per line (optional)': h('textarea',
      { name: 'config', rows: '3', placeholder: 'retention.ms=30d\nretention.bytes=10GB\ncleanup.policy=compact' }),
  }, async (values) => {
    const name = values.name.trim();
    const config = Object.fromEntries(
      parsePairs(values.config, 'Settings').map((pair) => [pair.name, settingValue(pair.name, pair.value)]));
    await request('v1/topics',
      { method: 'POST', body: { name, partitions: Number(values.partitions), config } });
    location.hash = `#/topics/${encodeURIComponent(name)}`;
  });
}

/** @type {(topic: string, queues: import('./api.js').Queue[]) => HTMLElement[]} */
const queueWarnings = (topic, queues) => queues.flatMap(({ name, topics, dead_letter_topic: letters }) => [
  ...(topics.includes(topic) ? [warning(`The queue ${name} reads this topic. Its unfinished jobs there are deleted too.`)] : []),
  ...(letters === topic ? [warning(`The queue ${name} keeps its dead letters here. They are deleted too.`)] : []),
]);

/** @param {Topic} doomed */
export async function deleteTopic(doomed) {
  const topic = doomed.name;
  // It can be confirmed once the queues that use the topic are shown.
  const name = h('input', { name: 'name', required: '', autocomplete: 'off', disabled: '' });
  const users = stack(h('div', { class: 'muted' }, 'Looking for queues that use this topic…'));
  openForm(`Delete ${topic}`, 'Delete', { 'This deletes all of its records. Type the name of the topic to confirm.': name }, async (values) => {
    if (values.name?.trim() !== topic) throw new Error(`Type ${topic} to confirm.`);
    await request(exactTopicPath(doomed), { method: 'DELETE' });
    location.hash = '#/topics';
  }, users);
  users.replaceChildren(...await listQueues(Infinity).then(({ queues }) => queueWarnings(topic, queues),
    (error) => [warning(`It is unknown whether a queue uses this topic: ${error.message}`)]));
  name.disabled = false;
  name.focus();
}

/**
 * Produces what was typed into the form, and returns where it is stored.
 * @type {(topic: Topic, values: Record<string, string>) => Promise<{partition: number, offset: number}>}
 */
export async function sendRecord(topic, { partition, key, value, headers }) {
  const body = {
    key: key || null,
    value: value.replaceAll('\r\n', '\n'),
    headers: parsePairs(headers, 'Headers'),
  };
  return (await request(`${exactTopicPath(topic, '/records')}&partition=${partition}`, { method: 'POST', body })).records[0];
}

/**
 * @param {import('./api.js').TopicDetail} topic
 * @param {(place: {partition: number, offset: number}) => void} produced
 */
export function produceRecord(topic, produced) {
  openForm(`Produce to ${topic.name}`, 'Produce', {
    Partition: select('partition', [['', 'Automatic (by key)'],
      ...topic.partitions.map(({ partition }) => [`${partition}`, `${partition}`])]),
    'Key (optional)': h('input', { name: 'key', autocomplete: 'off' }),
    Value: h('textarea', { name: 'value', rows: '7', placeholder: '{"status": "paid"}' }),
    'Headers, one per line (optional)':
      h('textarea', { name: 'headers', rows: '2', placeholder: 'source=console' }),
  }, async (values) => produced(await sendRecord(topic, values)));
}
