// What the console says when it does not know: lost replies, offline partitions and a dead server.
const assert = require('node:assert/strict');
const { openPage, shot, startCluster, startNode, step, until } = require('./harness.cjs');

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();

async function lostReplies() {
  const node = await startNode();
  await node.call('POST', 'v1/topics', { name: 'orders' });
  const page = await openPage(node, 'permitted', '#/topics/orders');
  const dialog = page.getByRole('dialog');

  await step('a change without a reply has an unknown outcome', async () => {
    await press(page, 'Produce record');
    for (const lose of [(route) => route.abort(), (route) => route.fulfill({ status: 504 })]) {
      await page.route(/orders\/records\?/, (route) => route.fetch().then(() => lose(route)), { times: 1 });
      await page.fill('[name=value]', 'paid');
      await press(dialog, 'Produce');
      await dialog.getByText('Unknown outcome').waitFor();
    }
    assert.equal((await node.call('GET', 'v1/topics/orders')).record_count, 2);
    await press(dialog, 'Cancel');
  });

  await step('a change that fails after Escape shows its error', async () => {
    const held = [];
    await page.route(/orders\/partitions\?/, (route) => held.push(route));
    await press(page, 'Add partitions');
    await press(dialog, 'Add partitions');
    await until('the request', () => held.length);
    await page.keyboard.press('Escape');
    await page.locator('dialog').waitFor({ state: 'detached' });
    await node.call('POST', 'v1/topics/orders/partitions', { partitions: 5 });
    await held[0].continue();
    await dialog.getByText('must be above 5').waitFor();
    await press(dialog, 'Cancel');
  });

  await step('the figures of a server that hangs are marked as old', async () => {
    await page.clock.install();
    await page.goto('#/topics');
    await page.getByRole('link', { name: 'orders' }).waitFor();
    await Promise.all([page.waitForRequest('**/v1/topics'), page.route('**/v1/topics', () => {})]);
    await until('the mark', async () => {
      await page.clock.fastForward(31_000);
      return page.getByText('The figures below are old').count();
    });
  });
  await page.close();
  await node.stop();
}

async function deadNodes() {
  const nodes = await startCluster();
  const [node] = nodes;
  await node.call('POST', 'v1/topics', { name: 'orders', partitions: 3 });
  await node.call('POST', 'v1/topics', { name: 'single', partitions: 3, replicas: 1 });
  for (const partition of [0, 1, 2]) {
    for (const topic of ['orders', 'single']) await node.call('POST', `v1/topics/${topic}/records?partition=${partition}`, { value: 'a' });
  }
  await node.call('POST', 'v1/groups/billing/offsets', { offsets: [{ topic: 'single', partition: 0, offset: 0 }] });
  const page = await openPage(node, 'permitted', '#/groups');
  const row = (name) => page.getByRole('row', { name }).first().waitFor();

  await step('the figures of a dead server are marked as old', async () => {
    const other = await openPage(nodes[2], 'permitted', '#/cluster');
    await other.getByText('All partitions are replicated').waitFor();
    await nodes[2].stop();
    await other.getByText(/The figures below are old: they are from \d{4}-/).waitFor();
    assert.ok(await other.getByText('3 of 3').evaluate((figure) => figure.closest('main > .stack > *').computedStyleMap().get('opacity').value < 1));
    await shot(other, 'outage-old-figures');
    await other.close();
  });

  await step('a sum without an offline partition is a lower bound', async () => {
    await row('billing Empty 0 2+');
    await page.getByRole('link', { name: 'billing' }).click();
    await row(/offline unknown$/);
    await shot(page, 'outage-lag');
    await until('the command', () => /billing +Empty +0 +2\+/.test(node.varve('group', 'list')));
    await page.goto('#/topics');
    await row(/^single 1 offline.* 2\+ [\d.]+ \w+\+$/);
  });

  await step('an offline topic has an unknown size', async () => {
    await nodes[1].stop();
    await row(/^orders 3 offline.* unknown unknown$/);
    await shot(page, 'outage-sizes');
  });
}

module.exports = async () => {
  await lostReplies();
  await deadNodes();
};
