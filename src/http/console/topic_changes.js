// The dialogs that change the settings of a topic and add partitions.
import { exactTopicPath, request } from './api.js';
import { card, h, notice, table, warning } from './dom.js';
import { openForm } from './form.js';
import { count } from './format.js';
import { settingForm, valueCell } from './settings.js';

/** @typedef {import('./api.js').Topic} Topic */

/** @type {(topic: Topic, setting: import('./api.js').Setting, done: (text: string) => void) => void} */
export function editSetting(topic, setting, done) {
  settingForm('topic', setting, 'Preview', async (config) => {
    /** @type {import('./api.js').ConfigPreview} */
    const { changes, warnings, revision } = await request(exactTopicPath(topic, '/config/preview'),
      { method: 'POST', body: { config }, repeatable: true });
    return {
      content: [card('', !changes.length ? notice('No change', 'The topic already has this value.') : table(changes, [
        { title: 'Setting', cell: (row) => h('code', {}, row.name) },
        { title: 'Now', cell: (row) => valueCell(row.name, row.old_value) },
        { title: 'New', cell: (row) => valueCell(row.name, row.value) },
      ])), h('div', { class: 'muted' }, setting.help), ...warnings.map((text) => warning(`${text} This cannot be undone.`))],
      action: warnings.length ? 'Apply and delete records' : 'Apply',
      harmless: !warnings.length,
      apply: async () => {
        await request(exactTopicPath(topic, '/config'), { method: 'POST', body: { config, revision } });
        done(`Saved ${setting.name}.`);
      },
    };
  });
}

/** @type {(topic: Topic, done: (text: string) => void) => void} */
export function addPartitions(topic, done) {
  const { name, partition_count: now } = topic;
  openForm(`Add partitions to ${name}`, 'Add partitions', {
    [`New total (now ${count(now)})`]:
      h('input', { name: 'partitions', type: 'number', min: `${now + 1}`, value: `${now + 1}`, required: '' }),
  }, async (values) => {
    const partitions = Number(values.partitions);
    await request(exactTopicPath(topic, '/partitions'), { method: 'POST', body: { partitions } });
    done(`The topic now has ${count(partitions)} partitions.`);
  }, warning('Partitions cannot be removed. New records of a key may go to another partition, '
    + 'so consumers may read them before the older ones.'));
}
