// The dialogs that change the settings of a topic and add partitions.
import { request, topicPath } from './api.js';
import { card, h, notice, table, warning } from './dom.js';
import { openForm } from './form.js';
import { count } from './format.js';
import { settingForm, settingsList, valueCell } from './settings.js';

/** @type {(topic: string, setting: import('./api.js').Setting, done: (text: string) => void) => void} */
function editSetting(topic, setting, done) {
  settingForm('topic', setting, 'Preview', async (config) => {
    const path = `${topicPath(topic)}/config`;
    /** @type {import('./api.js').ConfigPreview} */
    const { changes, warnings, revision } = await request(`${path}/preview`, { method: 'POST', body: { config }, repeatable: true });
    return {
      content: [card('', !changes.length ? notice('No change', 'The topic already has this value.') : table(changes, [
        { title: 'Setting', cell: (row) => h('code', {}, row.name) },
        { title: 'Now', cell: (row) => valueCell(row.name, row.old_value) },
        { title: 'New', cell: (row) => valueCell(row.name, row.value) },
      ])), ...warnings.map((text) => warning(`${text} This cannot be undone.`))],
      action: warnings.length ? 'Apply and delete records' : 'Apply',
      harmless: !warnings.length,
      apply: async () => {
        await request(path, { method: 'POST', body: { config, revision } });
        done(`Saved ${setting.name}.`);
      },
    };
  });
}

/** @type {(topic: string, done: (text: string) => void) => ReturnType<typeof settingsList>} */
export const settingsTab = (topic, done) => settingsList('topic', (setting) => editSetting(topic, setting, done));

/** @type {(topic: import('./api.js').Topic, done: (text: string) => void) => void} */
export function addPartitions({ name, partition_count: now }, done) {
  openForm(`Add partitions to ${name}`, 'Add partitions', {
    [`New total (now ${count(now)})`]:
      h('input', { name: 'total', type: 'number', min: `${now + 1}`, value: `${now + 1}`, required: '' }),
  }, async (values) => {
    const partitions = Number(values.total);
    await request(`${topicPath(name)}/partitions`, { method: 'POST', body: { partitions } });
    done(`The topic now has ${count(partitions)} partitions.`);
  }, warning('Partitions cannot be removed. New records of a key may go to another partition, '
    + 'so consumers may read them before the older ones.'));
}
