// The overview while a node is frozen: another one, and the one that serves it.
const assert = require('node:assert/strict');
const { openPage, shot, startCluster, step, until } = require('./harness.cjs');

module.exports = async () => {
  const nodes = await startCluster();
  const [node] = nodes;
  await node.call('POST', 'v1/topics', { name: 'orders', partitions: 3 });
  const leaders = async () => (await node.call('GET', 'v1/topics/orders')).partitions.map(({ leader }) => leader);
  const other = await until('another leader', async () => (await leaders()).map((id) => nodes.slice(1).find((one) => one.id === id)).find(Boolean));
  await node.call('POST', 'v1/topics/orders/records', Array.from({ length: 3000 }, (_, i) => ({ partition: i % 3, value: 'a' })));
  const page = await openPage(node, 'permitted', '');

  await step('a change of leaders is no traffic', async () => {
    const idle = page.locator('section', { hasText: 'Records per second' }).getByText('● in 0', { exact: true });
    await idle.waitFor();
    const seen = await page.evaluateHandle(() => {
      const texts = new Set();
      new globalThis.MutationObserver(() => document.querySelectorAll('span.series-0').forEach((one) => texts.add(one.textContent)))
        .observe(document.body, { childList: true, subtree: true });
      return texts;
    });
    const settles = async (what, condition) => {
      await until(what, async () => condition(await leaders()));
      for (let polls = 0; polls < 2; polls++) await page.waitForResponse('**/v1/topics');
      await idle.waitFor();
    };
    other.process.kill('SIGSTOP');
    await settles('new leaders', (ids) => ids.every((id) => id !== other.id && id !== null));
    other.process.kill('SIGCONT');
    await settles('the old leader', async (ids) => {
      await node.fetch('POST', 'v1/cluster/rebalance');
      return ids.includes(other.id);
    });
    assert.deepEqual(await seen.evaluate((texts) => [...texts].sort()), ['● in 0', '● in 0 B', '● in unknown']);
  });

  await step('the figures of a frozen server turn grey before its requests time out', async () => {
    const isGrey = () => page.locator('main > .stack > :has(.stats)').evaluate((totals) => totals.computedStyleMap().get('opacity').value < 1);
    node.process.kill('SIGSTOP');
    const reports = page.getByText(/Waiting for the server.*old: they are from \d{4}-/).filter({ visible: true });
    await reports.first().waitFor();
    assert.equal(await reports.count(), 1);
    assert.ok(await isGrey());
    await shot(page, 'overview-frozen');
    node.process.kill('SIGCONT');
    await until('current figures', async () => !await isGrey());
  });
};
