// Search on the server, on one node and in a cluster.
const assert = require('node:assert/strict');
const { MARKUP, openPage, shot, startCluster, startNode, step } = require('./harness.cjs');

const START = Date.UTC(2026, 0, 1);

async function suite(node, where) {
  await node.call('POST', 'v1/topics', { name: 'orders', partitions: 2 });
  await node.call('POST', 'v1/topics/orders/records?partition=0', Array.from({ length: 1000 }, (_, i) => (
    { key: `customer-${i}`, value: i === 100 ? `refunded ${MARKUP}` : `paid ${i}`, timestamp: START + 60_000 * i })));
  await node.call('POST', 'v1/topics/orders/records?partition=1', [
    { key: 'REFUNDED', value: 'by key', timestamp: START },
    { value: { base64: '/wAB' }, headers: [{ name: 'state', value: 'refunded' }], timestamp: START }]);
  const page = await openPage(node, 'permitted', '#/topics/orders');
  const click = (name) => page.getByRole('button', { name, exact: true }).click();
  const status = (text) => page.getByRole('status').filter({ hasText: text }).waitFor();
  const offsets = async () => (await page.locator('[data-label=Offset]').allTextContents()).map(Number);
  const text = page.getByLabel('Contains');
  async function search(wanted) {
    await text.fill(wanted);
    await text.press('Enter');
    await status('Finished');
    return offsets();
  }

  await step(`${where}: a search finds records that are not loaded`, async () => {
    await text.fill('refunded');
    await page.getByText('No loaded record matches').waitFor();
    assert.deepEqual(await search('refunded'), [0, 1, 100]);
    await status('3 found in 1,002 scanned');
    await shot(page, 'search', page.locator('.tabs'));
    assert.deepEqual(await search(MARKUP), [100]);
    assert.deepEqual(await search('absent'), []);
    await page.getByText('No record matches').waitFor();
  });

  await step(`${where}: search options`, async () => {
    await page.getByText('Search options', { exact: true }).press('Enter');
    await page.getByLabel('Match').selectOption('exact');
    assert.deepEqual(await search('refunded'), [1, 100]);
    await page.getByLabel('Look in').selectOption('value');
    assert.deepEqual(await search('refunded'), [100]);
    await page.getByLabel('Match').selectOption('hex');
    assert.deepEqual(await search('FF00 01'), [1]);
    await text.fill('ff0');
    await click('Search');
    assert.match(await text.evaluate((field) => field.validationMessage), /pairs of hexadecimal/);
    await click('Clear');
    await status('Showing 50 of 50');
    await page.getByLabel('From').fill('2026-01-01T01:00');
    await page.getByLabel('Before').fill('2026-01-01T01:03');
    assert.deepEqual(await search(''), [60, 61, 62]);
    await shot(page, 'search-range', page.locator('.tabs'));
    await click('Clear');
    await page.selectOption('[name=partition]', '1');
    assert.deepEqual(await search('refunded'), [0, 1]);
    await click('Clear');
    await page.selectOption('[name=partition]', '');
  });

  await step(`${where}: a search continues after a pause, a cancellation and an error`, async () => {
    await text.fill('paid 2');
    await click('Search');
    await status(/Paused at [1-9]\d%: 100 found/);
    await page.route('**/search', () => {}, { times: 1 });
    await click('Continue');
    await status('Searching at');
    assert.ok(await page.getByLabel('Search progress').evaluate(({ value }) => value > 0 && value < 1));
    await shot(page, 'search-progress', page.locator('.tabs'));
    await Promise.all([page.waitForEvent('requestfailed'), click('Cancel')]);
    await status(/Cancelled at \d+%: 100 found/);
    await page.route('**/search', (route) => route.abort(), { times: 1 });
    await click('Continue');
    await page.getByText('Cannot reach the server').waitFor();
    await click('Continue');
    await status('Finished');
    assert.deepEqual(await offsets(), [...Array(1000).keys()].filter((i) => `${i}`.startsWith('2')));
  });

  await step(`${where}: a search follows its cursor, and names what it could not read`, async () => {
    await page.route('**/search', async (route) => {
      const json = await node.call('POST', 'v1/topics/orders/search', { ...route.request().postDataJSON(), max: 1 });
      json.gaps.push({ partition: 0, begin: 10, end: 50, reason: 'damaged' });
      await route.fulfill({ json });
    }, { times: 1 });
    assert.deepEqual(await search('refunded'), [0, 1, 100]);
    await page.getByText('Not searched: offsets 10 to 49 of partition 0 (damaged).').waitFor();
  });

  await step(`${where}: escaped JSON is found, from the newest records`, async () => {
    for (const [partition, minute] of [[0, 1], [1, 2], [0, 3]]) {
      await node.call('POST', 'v1/topics/orders/records',
        { partition, value: '{"name":"M\\u00fcller"}', timestamp: START + 60_000 * (1000 + minute) });
    }
    await click('Clear');
    await text.fill('müller');
    await status('Showing 3 of 50');
    await page.getByLabel('Order').selectOption('newest');
    assert.deepEqual(await search('müller'), [1001, 2, 1000]);
    await shot(page, 'search-newest', page.locator('.tabs'));
  });

  await step(`${where}: a denied user cannot search`, async () => {
    const denied = await openPage(node, 'denied', '#/topics/orders');
    await denied.getByLabel('Contains').fill('refunded');
    await denied.getByRole('button', { name: 'Search' }).click();
    await denied.getByText('Stopped at 0%: 0 found').waitFor();
    await denied.getByRole('alert').filter({ hasText: 'User:denied' }).waitFor();
    await shot(denied, 'search-denied', denied.locator('.tabs'));
  });
}

module.exports = async () => {
  const node = await startNode();
  await suite(node, 'node');
  await step('a search covers more partitions than the list merges', async () => {
    await node.call('POST', 'v1/topics', { name: 'wide', partitions: 65 });
    await node.call('POST', 'v1/topics/wide/records', Array.from({ length: 1000 }, (_, i) => ({ key: `${i}`, value: '' })));
    await node.call('POST', 'v1/topics/wide/records?partition=64', { value: 'needle' });
    const page = await openPage(node, 'permitted', '#/topics/wide');
    await page.getByText('50 loaded records. Only 64 partitions are merged').waitFor();
    await page.getByLabel('Contains').fill('needle');
    await page.getByRole('button', { name: 'Search' }).click();
    await page.locator('.record', { hasText: 'needle' }).waitFor();
  });
  await suite((await startCluster())[1], 'cluster');
};
