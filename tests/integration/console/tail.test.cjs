// The live tail through restarts and retention, on one node and in a cluster.
const assert = require('node:assert/strict');
const { cleanUp, openPage, shot, startCluster, step, until } = require('./harness.cjs');

async function suite(nodes, where) {
  const [node] = nodes;
  await node.call('POST', 'v1/topics', { name: 'events', config: { 'segment.bytes': '1048576' } });
  const page = await openPage(node, 'permitted', '#/topics/events');
  const alert = (text) => page.getByRole('alert').filter({ hasText: text }).waitFor();
  const values = () => page.locator('[data-label=Value]').allTextContents();
  const produce = (value) => node.call('POST', 'v1/topics/events/records', { value });
  const row = (text) => page.locator('.record', { hasText: text });
  let proxyFails = false;
  await page.route(/\/events\?.*follow=/, (route) => (proxyFails ? route.fulfill({ status: 502 }) : route.continue()));
  async function restart(signal) {
    await Promise.all(nodes.map((one) => one.stop(signal)));
    await alert('Reconnecting');
    await Promise.all(nodes.map((one) => one.start()));
  }

  await step(`${where}: the tail resumes after a restart, without a gap or a duplicate`, async () => {
    await page.getByRole('button', { name: 'Live tail' }).click();
    await page.getByText('Waiting for records').waitFor();
    await produce('one');
    await row('one').press('Enter');
    await restart('SIGTERM');
    await produce('two');
    await row('two').waitFor();
    proxyFails = true;
    await restart('SIGKILL');
    await produce('three');
    await alert('status 502');
    proxyFails = false;
    await row('three').waitFor();
    assert.deepEqual(await values(), ['three', 'two', 'one']);
    assert.equal(await page.getByText('Reconnecting').count(), 0);
    assert.match(await page.locator('.record:focus[aria-expanded=true]').textContent(), /one$/);
  });

  await step(`${where}: the tail reports that retention has passed it`, async () => {
    proxyFails = true;
    await restart('SIGKILL');
    for (let i = 0; i < 5; i++) await produce('x'.repeat(600_000));
    node.varve('topic', 'alter', 'events', '--config', 'retention.bytes=1');
    await until('retention', async () => (await node.call('GET', 'v1/topics/events')).partitions[0].start_offset > 3);
    proxyFails = false;
    await alert(/live tail stopped.*retention.*offsets \[3, /);
    assert.deepEqual(await values(), ['three', 'two', 'one']);
    await shot(page, 'tail-retention', page.locator('.tabs'));
    await page.getByRole('button', { name: 'Restart at the newest record' }).click();
    await page.getByText('Waiting for records').waitFor();
    await produce('four');
    await row('four').waitFor();
  });

  await step(`${where}: a denied user cannot tail`, async () => {
    const denied = await openPage(node, 'denied', '#/topics/events');
    await denied.getByRole('button', { name: 'Live tail' }).click();
    await denied.getByRole('alert').filter({ hasText: /live tail stopped.*User:denied/ }).waitFor();
  });

  await step(`${where}: the tail stops when its topic is deleted`, async () => {
    await node.call('DELETE', 'v1/topics/events');
    await alert('live tail stopped');
  });

  await step(`${where}: EventSource resumes after a restart, but not in a re-created topic`, async () => {
    const connection = { route: null };
    await produce('old');
    const seen = await page.evaluateHandle(() => {
      const list = [];
      const source = new globalThis.EventSource('v1/topics/events/partitions/0/events?from=start');
      source.onmessage = (event) => list.push(`${event.lastEventId} ${JSON.parse(event.data).value}`);
      source.addEventListener('failure', ({ data }) => {
        const { retry, error } = JSON.parse(data);
        if (!retry) list.push(error.code);
      });
      return list;
    });
    const received = (count) => until('an event', async () => (await seen.jsonValue()).length >= count);
    const crash = async () => {
      await Promise.all(nodes.map((one) => one.stop('SIGKILL')));
      await Promise.all(nodes.map((one) => one.start()));
    };
    await received(1);
    await crash();
    await produce('resumed');
    await received(2);
    await page.route(/\/events\?from=start/, (route) => { connection.route = route; }, { times: 1 });
    await crash();
    await node.call('DELETE', 'v1/topics/events');
    for (const value of ['first', 'second', 'third']) await produce(value);
    await until('the reconnection', () => connection.route);
    await connection.route.continue();
    await received(3);
    assert.deepEqual(await seen.jsonValue(), ['0:1 old', '0:2 resumed', 'unknown_topic']);
  });

  await step(`${where}: EventSource that was cut right after an event learns that its topic is unverified`, async () => {
    const cut = { contentType: 'text/event-stream', body: 'retry: 10\nid: 0:2\ndata: {"value":"old"}\n\nid: 0:2,21' };
    await page.route(/\/events\?from=0/, (route) => route.fulfill(cut), { times: 1 });
    const seen = await page.evaluateHandle(() => {
      const list = [];
      const source = new globalThis.EventSource('v1/topics/events/partitions/0/events?from=0');
      source.onmessage = ({ data }) => list.push(JSON.parse(data).value);
      source.addEventListener('unverified', ({ data }) => list.push(JSON.parse(data).topic_id));
      return list;
    });
    await until('the record', async () => (await seen.jsonValue()).includes('third'));
    assert.deepEqual(await seen.jsonValue(), ['old', (await node.call('GET', 'v1/topics/events')).id, 'third']);
  });
}

async function partitionSuite([node], where) {
  await node.call('POST', 'v1/topics', { name: 'wide', partitions: 6 });
  const page = await openPage(node, 'permitted', '#/topics/wide');
  const toggle = () => page.getByRole('button', { name: 'Live tail' }).click();
  const shows = (wanted) => until(`the records from ${wanted[0]}`, async () =>
    `${await page.locator('[data-label=Value]').allTextContents()}` === `${wanted}`);
  const produce = (records) => node.call('POST', 'v1/topics/wide/records', records);
  let proxyFails = false;
  await page.route(/\/events\?.*follow=/, (route) => (proxyFails ? route.fulfill({ status: 502 }) : route.continue()));
  const interrupted = () => page.getByRole('alert').filter({ hasText: 'status 502' }).waitFor();

  await step(`${where}: the tail keeps the newest records of all partitions`, async () => {
    await toggle();
    await page.getByText('Waiting for records').waitFor();
    proxyFails = true;
    await interrupted();
    await produce(Array.from({ length: 3000 }, (_, i) => ({ partition: i % 6, value: `${i}`, timestamp: 1e12 + i })));
    proxyFails = false;
    await shows(Array.from({ length: 500 }, (_, i) => 2999 - i));
    await shot(page, 'tail-partitions', page.locator('.tabs'));
  });

  await step(`${where}: a later record with an old timestamp comes first`, () => until('the record', async () => {
    await produce({ partition: 0, value: 'late', timestamp: 1 });
    await page.waitForTimeout(500);
    return await page.locator('[data-label=Value]').first().textContent() === 'late';
  }));

  for (const offline of [false, true]) {
    await step(`${where}: a tail that starts in an outage has no gap, partition offline: ${offline}`, async () => {
      await node.call('DELETE', 'v1/topics/wide');
      await node.call('POST', 'v1/topics', { name: 'wide', partitions: 2 });
      await produce({ partition: 0, value: 'before', timestamp: 1 });
      await page.route(/topics\/wide(\?|$)/, async (route) => {
        const json = await (await route.fetch()).json();
        if (offline) Object.assign(json.partitions[1], { error: 'no leader', start_offset: -1, end_offset: -1 });
        await route.fulfill({ json });
      });
      await page.reload();
      await shows(['before']);
      proxyFails = true;
      await toggle();
      await interrupted();
      await produce([0, 1].map((partition) => ({ partition, value: `during ${partition}`, timestamp: 2 + partition })));
      proxyFails = false;
      await shows(['during 1', 'during 0']);
      await page.unroute(/topics\/wide(\?|$)/);
    });
  }
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await page.close();
}

module.exports = async () => {
  for (const [where, size] of [['node', 1], ['cluster', 3]]) {
    const nodes = await startCluster({ size });
    await partitionSuite(nodes, where);
    await suite(nodes, where);
    await cleanUp();
  }
};
