// Durations and sizes in the settings of a topic.
const assert = require('node:assert/strict');
const { openPage, shot, startNode, step } = require('./harness.cjs');

module.exports = async () => {
  const node = await startNode();
  const page = await openPage(node, 'permitted', '#/topics');
  const press = (name) => page.getByRole('button', { name, exact: true }).click();
  const stored = async (wanted) => (await node.call('GET', 'v1/topics/orders')).config.find(({ name }) => name === wanted).value;
  const read = (name, text) => page.evaluate(async (words) => (await import('./console/units.js')).settingValue(...words), [name, text]);

  await step('settings take units', async () => {
    await press('Create topic');
    await page.fill('[name=name]', 'orders');
    await page.fill('[name=config]', 'retention.ms=30d\nretention.bytes = 1.5 GB');
    await shot(page, 'create-units');
    await press('Create');
    await page.getByRole('link', { name: 'Settings' }).click();
    assert.deepEqual([await stored('retention.ms'), await stored('retention.bytes')], ['2592000000', '1500000000']);
    await press('Edit retention.ms');
    await page.getByLabel('Value').fill('6 weeks');
    await page.getByText('This value is 42 days').waitFor();
    await shot(page, 'setting-units');
    await press('Preview');
    await press('Apply');
    await page.getByText('Saved retention.ms').waitFor();
    assert.equal(await stored('retention.ms'), '3628800000');
  });

  await step('a value in doubt is refused, and a form changes only its setting', async () => {
    const before = (await node.call('GET', 'v1/topics/orders')).config;
    await page.getByRole('cell', { name: '3628800000' }).waitFor();
    await press('Edit retention.ms');
    assert.equal(await page.getByLabel('Value').inputValue(), '42d');
    for (const [text, refusal] of [['7', '"7" needs a unit'], ['0', '"0" is ambiguous'], ['6M', '"6M" is ambiguous']]) {
      await page.getByLabel('Value').fill(text);
      await press('Preview');
      await page.getByRole('dialog').getByRole('alert').filter({ hasText: refusal }).waitFor();
    }
    await shot(page, 'setting-in-doubt');
    await page.getByLabel('Value').fill('50d');
    await press('Preview');
    await press('Apply');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    assert.deepEqual((await node.call('GET', 'v1/topics/orders')).config,
      before.map((one) => (one.name === 'retention.ms' ? { ...one, value: '4320000000' } : one)));
  });

  await step('the list shows the retention that applies', async () => {
    await page.goto('#/topics');
    for (const [name, config, shown] of [['hours', 'retention.ms=25h', '25 hours'], ['odd', 'retention.ms=1001ms', '1,001 ms'],
      ['decimal', 'retention.bytes=1.5GB', '1.5 GB per partition'], ['none', 'retention.bytes=0b', 'keeps nothing']]) {
      node.varve('topic', 'create', name, '--config', config);
      await page.getByRole('row', { name: `${name} 1 1 1 ${shown} 0` }).waitFor();
    }
    await shot(page, 'topics-retention');
    await page.goto('#/topics/hours/settings');
    await press('Edit retention.bytes');
    await page.getByLabel('Value').fill('0b');
    await press('Preview');
    await page.getByText('Records will be deleted as soon as possible').waitFor();
  });

  await step('a compacted topic says that retention has no effect', async () => {
    await node.call('POST', 'v1/topics', { name: 'stock', config: { 'cleanup.policy': 'compact' } });
    await page.goto('#/topics/stock/settings');
    await page.getByRole('row', { name: /^retention.ms It has no effect on this topic/ }).getByRole('button').click();
    await page.getByLabel('Value').fill('25h');
    await press('Preview');
    await page.getByRole('dialog').getByText('25 hours', { exact: true }).waitFor();
    await page.getByRole('dialog').getByText('It has no effect on this topic').waitFor();
    await shot(page, 'setting-without-effect');
  });

  await step('units mean what they mean in the command', async () => {
    for (const [name, texts] of Object.entries({
      'retention.ms': ['500ms', ' 90 s ', '1H30M', '1d 30m', '1.5h', '.5d', '6m', '6mo', '6 Months', '1y', '86,400,000ms', '-1', 'Forever', '0s'],
      'retention.bytes': ['4096', '10k', '10 kB', '64MiB', '2Gi', '1.5g', '8000P', '1_000 bytes', 'unlimited'],
    })) {
      for (const text of texts) {
        node.varve('topic', 'alter', 'orders', '--config', `${name}=${text}`);
        assert.equal(await read(name, text), await stored(name), text);
      }
    }
    for (const text of ['', 'soon', '1,5h', '-1d', '1h30', '5 GB', '1.d']) await assert.rejects(read('a.ms', text), /not a duration/);
    for (const text of ['1GB 2MB', '1.5b', '3d']) await assert.rejects(read('a.bytes', text), /not a size/);
    for (const text of ['5', '1.5', '86,400,000']) await assert.rejects(read('a.ms', text), /needs a unit/);
    for (const text of ['6M', '1y6m', '6m2d']) await assert.rejects(read('a.ms', text), /ambiguous/);
  });
};
