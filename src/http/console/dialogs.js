// The forms that change something: create a topic, delete one, and produce a record.
import { request, topicPath } from './api.js';
import { h, select } from './dom.js';
import { openForm } from './form.js';
import { settingValue } from './units.js';

/** @type {(text: string, what: string) => {name: string, value: string}[]} */
function parsePairs(text, what) {
  return text.split(/\r?\n/).filter((line) => line.trim()).map((line) => {
    const match = /^([^=:]+)[=:](.*)$/.exec(line);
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

/** @param {string} topic */
export function deleteTopic(topic) {
  openForm(`Delete ${topic}`, 'Delete', {
    'This deletes all of its records. Type the name of the topic to confirm.':
      h('input', { name: 'name', required: '', autocomplete: 'off' }),
  }, async (values) => {
    if (values.name.trim() !== topic) throw new Error(`Type ${topic} to confirm.`);
    await request(topicPath(topic), { method: 'DELETE' });
    location.hash = '#/topics';
  });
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
  }, async ({ partition, key, value, headers }) => {
    const body = {
      key: key || null,
      value: value.replaceAll('\r\n', '\n'),
      headers: parsePairs(headers, 'Headers'),
    };
    const query = partition && `?partition=${partition}`;
    const reply = await request(`${topicPath(topic.name)}/records${query}`, { method: 'POST', body });
    produced(reply.records[0]);
  });
}
