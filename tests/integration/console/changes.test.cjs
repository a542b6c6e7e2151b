// Settings, partitions and consumers of a topic; the reset, deletion and paging of groups.
const assert = require('node:assert/strict');
const { MARKUP, cleanUp, openPage, shot, startCluster, step, until } = require('./harness.cjs');

const GROUP = `billing/${MARKUP}`;
const GROUP_PATH = `groups/${encodeURIComponent(GROUP)}`;

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const commit = (node, offset, path = GROUP_PATH) =>
  node.call('POST', `v1/${path}/offsets`, { offsets: [{ topic: 'orders', partition: 0, offset }] });
const committed = async (node) => (await node.call('GET', `v1/${GROUP_PATH}`)).offsets[0].offset;
const retention = async (node) =>
  (await node.call('GET', 'v1/topics/orders')).config.find(({ name }) => name === 'retention.ms');

const steps = {
  async 'a denied user changes nothing'({ node, picture }) {
    const page = await openPage(node, 'denied', '#/topics/orders/settings');
    const dialog = page.getByRole('dialog');
    const refused = async (permission, opener, ...buttons) => {
      await press(page, opener);
      for (const name of buttons) await press(dialog, name);
      await dialog.getByText(`needs an ACL that allows ${permission}`).waitFor();
      if (permission === 'Read') await picture(page, 'reset-denied');
      await press(dialog, 'Cancel');
    };
    await refused('AlterConfigs', 'Edit retention.ms', 'Preview');
    await refused('Alter on', 'Add partitions', 'Add partitions');
    await page.goto(`#/${GROUP_PATH}`);
    await refused('Read', 'Reset offsets', 'Preview', 'Reset offsets');
    await refused('Delete', 'Delete', 'Delete group');
    assert.equal(await committed(node), 4);
    await page.close();
    const blind = await openPage(node, 'nobody', '#/topics/orders/consumers');
    await blind.getByRole('alert').getByText('needs an ACL that allows Describe').waitFor();
    await blind.close();
  },

  async 'edit a setting'({ node, page, dialog, picture }) {
    await page.getByLabel('Filter settings').fill('retention');
    await press(page, 'Edit retention.ms');
    await dialog.getByLabel('Value').fill(MARKUP);
    await page.keyboard.press('Enter');
    await dialog.getByText('is not a duration such as').waitFor();
    await dialog.getByLabel('Value').fill('86400000ms');
    await picture(page, 'setting-form');
    await page.keyboard.press('Enter');
    await dialog.getByText('more than 1 day ago will be deleted').waitFor();
    await picture(page, 'setting-warning');
    assert.equal((await retention(node)).value, '-1');
    assert.equal(await page.locator(':focus').innerText(), 'Cancel');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.getByRole('cell', { name: 'topic', exact: true }).waitFor();
    assert.equal((await retention(node)).value, '86400000');
    await picture(page, 'setting-list', page.getByLabel('Filter settings'));
    await page.keyboard.press('Enter');
    await dialog.getByLabel('Source').selectOption('default');
    await press(dialog, 'Preview');
    await press(dialog, 'Apply');
    await dialog.waitFor({ state: 'detached' });
    assert.ok((await retention(node)).is_default);
  },

  async 'add partitions'({ node, page, dialog, picture }) {
    await press(page, 'Add partitions');
    await dialog.getByLabel('New total').fill('3');
    await picture(page, 'add-partitions');
    await press(dialog, 'Add partitions');
    await page.getByText('now has 3 partitions').waitFor();
    for (const partition of [1, 2]) await node.call('POST', `v1/topics/orders/records?partition=${partition}`, { value: 'a' });
  },

  async 'the consumers of a topic'({ page, picture }) {
    await page.getByRole('link', { name: 'Consumers', exact: true }).click();
    await page.getByRole('row', { name: /billing.* 0 8$/ }).waitFor();
    await picture(page, 'consumers');
    await page.getByRole('link', { name: GROUP }).click();
  },

  async 'reset to each kind of target'({ node, page, dialog, picture }) {
    for (const [to, value, expected] of [['latest', '', 10], ['shift', '-3', 7], ['earliest', '', 0],
      ['time', '2024-02-29T12:05', 5], ['offset', '2', 2]]) {
      await press(page, 'Reset offsets');
      await dialog.getByLabel('Reset to').selectOption(to);
      if (value) await dialog.getByLabel(new RegExp(`^${to}`, 'i')).fill(value);
      if (to === 'time') {
        await dialog.getByLabel('Topic').selectOption('orders');
        await dialog.getByLabel('Partitions').fill('0, 2');
        await picture(page, 'reset-form');
      }
      await press(dialog, 'Preview');
      await dialog.getByRole('row', { name: `orders/0 ${await committed(node)} ${expected} ` }).waitFor();
      assert.equal(await dialog.locator('tbody tr').count(), to === 'time' ? 2 : 3);
      await node.call('POST', 'v1/topics/orders/records?partition=0', { value: 'after the preview' });
      await press(dialog, 'Reset offsets');
      await dialog.waitFor({ state: 'detached' });
      assert.equal(await committed(node), expected);
    }
    await picture(page, 'reset-done');
  },

  async 'a stale preview is refused'({ node, page, dialog }) {
    await press(page, 'Reset offsets');
    await press(dialog, 'Preview');
    await dialog.getByText('read again: 4.').waitFor();
    await commit(node, 3);
    await press(dialog, 'Reset offsets');
    await dialog.getByText('since the preview').waitFor();
    await press(dialog, 'Back');
    await press(dialog, 'Preview');
    await dialog.getByText('read again: 5.').waitFor();
    await page.keyboard.press('Escape');
    assert.equal(await committed(node), 3);
  },

  async 'delete a group'({ node, page, dialog, picture }) {
    await press(page, 'Delete');
    await commit(node, 8);
    await press(dialog, 'Delete group');
    await dialog.getByText('since the preview').waitFor();
    await page.reload();
    await press(page, 'Delete');
    await dialog.getByRole('row', { name: 'orders/0 8 7' }).waitFor();
    await picture(page, 'delete-group');
    await press(dialog, 'Delete group');
    await page.getByText('No consumer groups yet').waitFor();
  },

  async 'page through the groups'({ node, page, picture }) {
    const names = Array.from({ length: 203 }, (_, i) => `group-${100 + i}`);
    for (const name of names) await commit(node, 0, `groups/${name}`);
    await page.reload();
    const shows = (first) => until(`the page from ${first}`, async () =>
      `${await page.locator('tbody a').allInnerTexts()}` === `${names.slice(first, first + 100)}`);
    await shows(0);
    assert.ok(await page.getByRole('button', { name: 'Previous' }).isDisabled());
    await press(page, 'Next');
    await shows(100);
    await page.keyboard.press('Enter');
    await shows(200);
    assert.ok(await page.getByRole('button', { name: 'Next' }).isDisabled());
    await picture(page, 'group-pages');
    await press(page, 'Previous');
    await shows(100);
  },
};

module.exports = async () => {
  for (const size of [1, 3]) {
    const [node] = await startCluster({ size });
    await node.call('POST', 'v1/topics', { name: 'orders', partitions: 1 });
    await node.call('POST', 'v1/topics/orders/records',
      Array.from({ length: 10 }, (_, i) => ({ value: `${i}`, timestamp: `2024-02-29T12:0${i}:00Z` })));
    await commit(node, 4);
    const page = await openPage(node, 'permitted', '#/topics/orders/settings');
    const scene = { node, page, dialog: page.getByRole('dialog'), picture: size === 1 ? shot : () => {} };
    for (const [name, run] of Object.entries(steps)) await step(`${name}, nodes: ${size}`, () => run(scene));
    await cleanUp();
  }
};
