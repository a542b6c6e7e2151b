// Large records, many partitions, compacted topics and many tabs.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { openPage, shot, startNode, step, until } = require('./harness.cjs');

const LARGE = `${'x'.repeat(40_000)} the end`;

/** Returns the page, once it shows 50 records, and the bytes of the records that it has downloaded. */
async function openTopic(node, name) {
  const page = await openPage(node, 'permitted');
  const bodies = [];
  page.on('response', (response) => response.url().includes('/records?') && bodies.push(response.body()));
  await page.goto(`#/topics/${name}`);
  await page.getByText('Showing 50 of 50').waitFor();
  page.removeAllListeners('response');
  const bytes = (await Promise.all(bodies)).reduce((sum, body) => sum + body.length, 0);
  console.log(`${name}: ${bytes} bytes in ${bodies.length} requests`);
  return [page, bytes];
}

const column = async (page, label) => (await page.locator(`[data-label=${label}]`).allTextContents()).map(Number);
const descending = (first, length) => Array.from({ length }, (_, i) => first - i);

module.exports = async () => {
  const node = await startNode();

  await step('a page of large records in many partitions downloads little', async () => {
    await node.call('POST', 'v1/topics', { name: 'large', partitions: 64 });
    for (let round = 0; round < 50; round++) {
      await node.call('POST', 'v1/topics/large/records?ack=os', Array.from({ length: 64 }, (_, partition) => (
        { partition, key: `${64 * round + partition}`, value: LARGE, timestamp: 64 * round + partition })));
    }
    const [page, bytes] = await openTopic(node, 'large');
    assert.deepEqual(await column(page, 'Key'), descending(3199, 50));
    assert.ok(bytes < 2_000_000, `${bytes} bytes`);
    await page.locator('.record').first().click();
    assert.equal(await page.getByRole('group', { name: 'Value' }).locator('pre').textContent(), LARGE);

    const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Export' }).click()]);
    assert.equal(download.suggestedFilename(), 'large.jsonl');
    const lines = fs.readFileSync(await download.path(), 'utf8').trimEnd().split('\n').map((line) => JSON.parse(line));
    assert.deepEqual(lines.map(({ key, value }) => [Number(key), value]), descending(3199, 50).reverse().map((key) => [key, LARGE]));
    assert.deepEqual(lines.map(({ partition }) => partition), lines.map(({ key }) => key % 64));
    assert.deepEqual(Object.keys(lines[0]), ['partition', 'offset', 'epoch', 'timestamp', 'key', 'value', 'headers']);
    await node.call('POST', 'v1/topics/copy/records', lines);
    assert.equal((await node.call('GET', 'v1/topics/copy')).record_count, 50);

    await page.getByLabel('Contains').fill('the end');
    await page.getByText('The filter sees the first 8 KiB').waitFor();
    await page.getByLabel('Contains').fill('');
    await node.call('DELETE', 'v1/topics/large');
    await node.call('POST', 'v1/topics', { name: 'large', partitions: 64 });
    await page.getByRole('button', { name: 'Export' }).click();
    await page.getByRole('alert').filter({ hasText: 'is no longer available' }).waitFor();
    await page.close();
  });

  await step('a compacted topic has offsets, and its gaps are crossed', async () => {
    await node.call('POST', 'v1/topics',
      { name: 'stock', config: { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': 1000 } });
    for (let first = 0; first < 4999; first += 100) {
      await node.call('POST', 'v1/topics/stock/records', Array.from({ length: Math.min(100, 4999 - first) }, (_, i) => (
        { key: first < 2000 ? `item-${first + i}` : 'total', value: 'x'.repeat(400) })));
    }
    await node.call('POST', 'v1/topics/stock/records', { key: 'last', value: '' });
    const read = async (from) => (await node.call('GET', `v1/topics/stock/partitions/0/records?from=${from}`)).records;
    await until('compaction', async () => (await read(2000)).length === 2);
    const [page, bytes] = await openTopic(node, 'stock');
    assert.deepEqual(await column(page, 'Offset'), [4999, 4998, ...descending(1999, 48)]);
    assert.ok(bytes < 250_000, `${bytes} bytes`);
    await page.locator('.stats .card', { hasText: 'Offsets (compacted topic)5,000' }).waitFor();
    await shot(page, 'compacted');
    await page.goto('#/topics');
    await page.getByRole('row', { name: 'stock compacted 1 1 1 5,000 offsets' }).waitFor();
    await shot(page, 'topics-compacted');
    await page.close();
  });

  await step('eight tabs tail at once, and a ninth works', async () => {
    await node.call('POST', 'v1/topics', { name: 'events' });
    const first = await openPage(node, 'permitted');
    const tabs = [];
    while (tabs.length < 8) {
      const tab = await first.context().newPage();
      await tab.goto('#/topics/events');
      await tab.getByRole('button', { name: 'Live tail' }).click();
      await tab.getByText('Waiting for records').waitFor();
      tabs.push(tab);
    }
    await first.goto('#/topics/events');
    await first.getByRole('button', { name: 'Produce record' }).click();
    await first.fill('[name=value]', 'for all tabs');
    await first.getByRole('button', { name: 'Produce', exact: true }).click();
    for (const tab of tabs) await tab.locator('.record', { hasText: 'for all tabs' }).waitFor();
  });
};
