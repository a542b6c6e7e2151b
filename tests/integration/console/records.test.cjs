// Producing from a topic's page, a topic that is replaced under it, and filters of the live tail.
const assert = require('node:assert/strict');
const { cleanUp, openPage, shot, startCluster, step, until } = require('./harness.cjs');

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();

async function openNewTopic({ node, page }, name, partitions = 1) {
  await node.call('POST', 'v1/topics', { name, partitions });
  await page.goto(`#/topics/${name}`);
  await page.getByRole('heading', { name, exact: true }).waitFor();
  await page.getByText('No records', { exact: true }).waitFor();
}

const onEveryCluster = {
  async 'a page changes only the topic that it has shown'(scene) {
    const { node, page, dialog, picture } = scene;
    await openNewTopic(scene, 'orders');
    await press(page, 'Produce record');
    await node.call('DELETE', 'v1/topics/orders');
    await press(dialog, 'Produce');
    await dialog.getByText("the topic 'orders' does not exist").waitFor();
    assert.equal((await node.fetch('GET', 'v1/topics/orders')).status, 404);
    await press(dialog, 'Cancel');

    const refused = async (action) => {
      await press(dialog, action);
      await dialog.getByText('deleted and created again; reload the page').waitFor();
      await press(dialog, 'Cancel');
    };
    await press(page, 'Delete');
    await dialog.getByRole('textbox').fill('orders');
    await node.call('POST', 'v1/topics', { name: 'orders' });
    await refused('Delete');
    await page.getByRole('alert').filter({ hasText: /created again.*figures below are old/ }).waitFor();
    await picture(page, 'topic-replaced');
    for (const [opener, action] of [['Produce record', 'Produce'], ['Add partitions', 'Add partitions']]) {
      await press(page, opener);
      await refused(action);
    }
    const { record_count: records, partition_count: partitions } = await node.call('GET', 'v1/topics/orders');
    assert.deepEqual([records, partitions], [0, 1]);

    await page.reload();
    await press(page, 'Produce record');
    await press(dialog, 'Produce');
    await page.getByText('Stored in partition 0 at offset 0').waitFor();
  },

  async 'a search merges the partitions by time, unless it is told not to'(scene) {
    const { node, page } = scene;
    await openNewTopic(scene, 'merged', 3);
    const all = Array.from({ length: 150 }, (_, i) => ({ partition: (2 * i) % 3, value: `${i}`, timestamp: 1e12 + i }));
    await node.call('POST', 'v1/topics/merged/records', all);
    await page.getByText('Search options').click();
    for (const [order, wanted] of [['Oldest first', all], ['By partition', [...all].sort((a, b) => a.partition - b.partition)]]) {
      await page.getByLabel('Order').selectOption(order);
      await press(page, 'Search');
      await page.getByText(new RegExp(`^Paused.* 100 found.*${order}`, 'i')).waitFor();
      await press(page, 'Continue');
      await page.getByText('Finished: 150 found in 150 scanned').waitFor();
      assert.deepEqual(await page.locator('[data-label=Value]').allTextContents(), wanted.map(({ value }) => value));
    }
  },
};

const onOneNode = {
  async 'a record in an empty partition of 100 is listed, with the colon in its header'(scene) {
    const { node, page, dialog } = scene;
    await openNewTopic(scene, 'wide', 100);
    await press(page, 'Produce record');
    await dialog.getByLabel('Partition').selectOption('77');
    await dialog.getByLabel('Value').fill('first');
    await dialog.getByLabel('Headers').fill('ce:type=order');
    await press(dialog, 'Produce');
    await page.locator('.record', { hasText: 'first' }).waitFor();
    const { records } = await node.call('GET', 'v1/topics/wide/partitions/77/records');
    assert.deepEqual(records[0].headers, [{ name: 'ce:type', value: 'order' }]);
  },

  async 'the live tail names its filter, and counts what that has left out'(scene) {
    const { node, page, picture } = scene;
    const produce = (value) => node.call('POST', 'v1/topics/events/records', { value });
    await openNewTopic(scene, 'events');
    await page.getByText('Search options').click();
    await page.getByLabel('Before').fill('2020-01-01T00:00');
    await page.getByText('Search options: before 2020-01-01 00:00').click();
    await press(page, 'Live tail');
    await page.getByText('The filter is: before 2020-01-01 00:00').waitFor();
    await produce('hidden');
    const note = page.getByText('did not match when they arrived: 1.');
    await note.waitFor();
    await picture(page, 'tail-filtered');
    await press(page, 'Clear');
    await produce('shown');
    await until('the record', async () => `${await page.locator('[data-label=Value]').allTextContents()}` === 'shown');
    await note.waitFor();
  },
};

module.exports = async () => {
  for (const size of [1, 3]) {
    const [node] = await startCluster({ size });
    const page = await openPage(node, 'permitted');
    const scene = { node, page, dialog: page.getByRole('dialog'), picture: size === 1 ? shot : () => {} };
    for (const [name, run] of Object.entries({ ...onEveryCluster, ...(size === 1 && onOneNode) })) {
      await step(`${name}, nodes: ${size}`, () => run(scene));
    }
    await cleanUp();
  }
};
