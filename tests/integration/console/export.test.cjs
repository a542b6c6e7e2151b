// What an export saves, and what becomes of it when it is imported.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const { openPage, startNode, step } = require('./harness.cjs');

async function exported(page) {
  const [download] = await Promise.all([page.waitForEvent('download'), page.locator('.record-status button', { hasText: 'Export' }).click()]);
  return fs.readFileSync(await download.path(), 'utf8').trimEnd().split('\n');
}

module.exports = async () => {
  const node = await startNode();
  const page = await openPage(node, 'permitted');

  await step('a key that has moved to an added partition ends with its last value', async () => {
    const write = (value, timestamp) => node.call('POST', 'v1/topics/stock/records',
      Array.from({ length: 20 }, (_, key) => ({ key: `${key}`, value, timestamp })));
    await node.call('POST', 'v1/topics', { name: 'stock', partitions: 2 });
    await write('old', 1000);
    await node.call('POST', 'v1/topics/stock/partitions', { partitions: 3 });
    await write('new', 2000);
    await page.goto('#/topics/stock');
    await page.getByText('Showing 40 of 40').waitFor();
    await node.call('POST', 'v1/topics/copy/records?partition=0', (await exported(page)).map((line) => JSON.parse(line)));
    const { records } = await node.call('GET', 'v1/topics/copy/partitions/0/records');
    assert.deepEqual([...new Map(records.map(({ key, value }) => [key, value])).values()], Array(20).fill('new'));
  });

  await step('a timestamp keeps every digit', async () => {
    await node.call('POST', 'v1/topics', { name: 'nanos', config: { 'message.timestamp.after.max.ms': '9223372036854775807' } });
    // With an offset it counts as exported, so its unit is not questioned.
    const stored = await page.request.post('v1/topics/nanos/records',
      { data: Buffer.from('{"value":"a","offset":0,"timestamp":1799366400123456789}'), headers: { 'Content-Type': 'application/json' } });
    assert.ok(stored.ok(), await stored.text());
    await page.goto('#/topics/nanos');
    await page.getByText('Showing 1 of 1').waitFor();
    assert.match((await exported(page))[0], /"timestamp":1799366400123456789,/);
  });

  await step('20,000 records become one file', async () => {
    const all = Array.from({ length: 20_000 }, (_, i) => ({ partition: i % 4, key: `${i % 999}`, value: `${i}`, timestamp: 1e12 + i }));
    await node.call('POST', 'v1/topics', { name: 'many', partitions: 4 });
    await node.call('POST', 'v1/topics/many/records', all);
    // The list would need 200 pages of the usual size.
    await page.route('**/search', (route) => route.continue({ postData: { ...route.request().postDataJSON(), max: 10_000 } }));
    await page.goto('#/topics/many');
    await page.getByRole('button', { name: 'Search' }).click();
    const status = page.locator('.record-status');
    for (let listed = ''; !listed.startsWith('Finished');) {
      if (listed) await status.getByText('Continue').dispatchEvent('click');
      listed = await status.getByText(/^(Paused|Finished)/).textContent();
    }
    // Each Blob is a round trip to another process of the browser.
    const made = await page.evaluateHandle(() => {
      const counter = { blobs: 0 };
      globalThis.Blob = new Proxy(Blob, { construct: (target, parts) => (counter.blobs += 1) && new target(...parts) });
      return counter;
    });
    const began = performance.now();
    const lines = await exported(page);
    console.log(`the export took ${Math.round(performance.now() - began)} ms`);
    assert.deepEqual(lines.map((line) => JSON.parse(line).value), all.map(({ value }) => value));
    assert.deepEqual(await made.jsonValue(), { blobs: 1 });
  });
};
