// Uses every page of the console, on a broker without logins.
const assert = require('node:assert/strict');
const { spawn, spawnSync } = require('node:child_process');
const { MARKUP, openPage, shot, startNode, step, until } = require('./harness.cjs');

let node, base, broker;
const post = (path, body) => node.call('POST', path, body);

const order = (i) => ({
  key: `customer-${i % 17}`,
  value: JSON.stringify({ order: 1000 + i, status: ['paid', 'shipped', 'returned'][i % 3], total: 12.5 * (i % 9 + 1) }),
  headers: [{ name: 'source', value: 'checkout' }],
});
const orders = (count) => Array.from({ length: count }, (_, i) => order(i));

const steps = {
  async 'empty, loading and error states'(page) {
    await page.goto(base);
    await page.getByText('No topics yet').waitFor();
    await page.getByText('No consumer groups yet').waitFor();
    await shot(page, 'empty');
    const pending = [];
    await page.route('**/v1/topics', (route) => pending.push(route));
    await page.getByRole('link', { name: 'Topics' }).click();
    await page.getByText('Loading…').waitFor();
    await page.route('**/v1/topics', (route) => route.abort());
    await Promise.all(pending.map((route) => route.abort().catch(() => {})));
    await page.getByText('Cannot reach the server').waitFor();
    await shot(page, 'error');
    await page.unrouteAll();
    await page.getByText('No topics yet').waitFor();
    await page.goto(`${base}#/topics/missing`);
    await page.getByRole('alert').filter({ hasText: 'missing' }).waitFor();
  },

  async 'create a topic'(page) {
    await page.goto(`${base}#/topics`);
    await page.getByRole('button', { name: 'Create topic' }).click();
    await page.fill('[name=name]', 'bad name');
    await page.getByRole('button', { name: 'Create', exact: true }).click();
    await page.locator('dialog .alert').waitFor();
    await shot(page, 'create');
    await page.fill('[name=name]', 'orders');
    await page.fill('[name=partitions]', '3');
    await page.fill('[name=config]', 'retention.ms=1d');
    await page.getByRole('button', { name: 'Create', exact: true }).click();
    await page.getByText('No records', { exact: true }).waitFor();
    await page.getByRole('link', { name: 'Settings' }).click();
    await page.getByRole('row').filter({ hasText: '86400000' }).filter({ hasText: /^retention.ms/ }).waitFor();
    await shot(page, 'settings');
  },

  async 'produce a record, whose contents stay text'(page) {
    await post('v1/topics', { name: 'audit' });
    await page.goto(`${base}#/topics/audit`);
    await page.getByRole('button', { name: 'Produce record' }).click();
    await page.fill('[name=key]', MARKUP);
    await page.fill('[name=value]', `{"id":12345678901234567890,"note":${JSON.stringify(MARKUP)}}`);
    await shot(page, 'produce');
    await page.getByRole('button', { name: 'Produce', exact: true }).click();
    await page.getByText('Stored in partition 0 at offset 0').waitFor();
    await page.locator('.record').click();
    assert.equal(await page.locator('pre').first().textContent(), MARKUP);
    assert.match(await page.locator('pre').last().textContent(), /^\{\n {2}"id": 12345678901234567890,\n/);
    assert.equal(await page.locator('main img').count(), 0);
  },

  async 'seek, page and filter'(page) {
    const start = Date.UTC(2026, 0, 1);
    await post('v1/topics/audit/records',
      Array.from({ length: 120 }, (_, i) => ({ value: `entry ${i + 1}`, timestamp: start + 60_000 * (i + 1) })));
    const first = (text) => page.locator('.record').first().filter({ hasText: text }).waitFor();
    await page.getByRole('button', { name: 'Refresh' }).click();
    await first(/entry 120$/);
    await page.getByRole('button', { name: 'Load more' }).click();
    await page.getByText('Showing 100 of 100').waitFor();
    await page.fill('[name=filter]', 'ENTRY 11');
    await page.getByText('Showing 10 of 100').waitFor();
    await page.fill('[name=filter]', '');
    await page.getByText('121', { exact: true }).waitFor();
    await page.selectOption('[name=start]', 'offset');
    await page.fill('[name=offset]', '42');
    await page.press('[name=offset]', 'Enter');
    await first(/entry 42$/);

    await post('v1/topics/payments/records',
      [1, 2, 3].map((hour) => ({ value: `hour ${hour}`, timestamp: start + 3_600_000 * hour })));
    await page.goto(`${base}#/topics/payments`);
    await first(/hour 3$/);
    await page.selectOption('[name=start]', 'time');
    await page.fill('[name=time]', '2026-01-01T01:30');
    await first(/hour 2$/);

    await post('v1/topics/orders/records', orders(300));
    await page.goto(`${base}#/topics/orders`);
    await page.locator('.record').nth(1).click();
    await page.getByText('source: checkout').waitFor();
    await shot(page, 'records');
  },

  async 'an offset in partitions that start or end elsewhere'(page) {
    await post('v1/topics', { name: 'trimmed', partitions: 3 });
    await post('v1/topics/trimmed/records',
      ['0a', '0b', '0c', '1a', '1b', '1c', '2a'].map((value, i) => ({ partition: Number(value[0]), value, timestamp: i })));
    await page.goto(`${base}#/topics/trimmed`);
    await page.getByText('Showing 7 of 7').waitFor();
    node.varve('topic', 'trim', 'trimmed', '--partition', '1', '--before', '2');
    await page.selectOption('[name=start]', 'offset');
    for (const [offset, wanted] of [['0', '0a,0b,0c,1c,2a'], ['2', '0c,1c'], ['9', '']]) {
      await page.fill('[name=offset]', offset);
      await page.press('[name=offset]', 'Enter');
      await until(`the records from ${offset}`, async () => `${await page.locator('[data-label=Value]').allTextContents()}` === wanted);
      if (offset === '0') await page.getByText('Partitions whose earlier records are deleted: 1').waitFor();
    }
    await page.getByText('No records', { exact: true }).waitFor();
    assert.equal(await page.getByRole('alert').count(), 0);
    await page.goto(`${base}#/topics/orders`);
  },

  async 'live tail'(page) {
    const opened = page.waitForResponse(/\/events/);
    await page.getByRole('button', { name: 'Live tail' }).click();
    await page.getByText('Waiting for records').waitFor();
    await opened;
    spawnSync('kcat', ['-b', broker, '-P', '-t', 'orders'], { input: 'from kcat\n' });
    await post('v1/topics/orders/records', { value: { base64: '/wAB' } });
    await page.getByText('from kcat').waitFor();
    await page.getByText('ff 00 01').waitFor();
    await shot(page, 'tail');
  },

  async 'groups, lag and throughput'(page) {
    await page.goto(base);
    spawnSync('kcat', ['-b', broker, '-G', 'billing', '-X', 'auto.offset.reset=earliest', '-e', 'orders']);
    const member = spawn('kcat', ['-b', broker, '-G', 'shipping', 'orders'], { stdio: 'ignore' });
    try {
      let sent = 0;
      for (let i = 1; i <= 12; i++) {
        await post('v1/topics/orders/records', orders(10 * i));
        sent += 10 * i;
        await page.waitForTimeout(500);
      }
      await page.locator('.series-0').first().filter({ hasText: /in [1-9]/ }).waitFor();
      await shot(page, 'overview');
      await page.goto(`${base}#/groups`);
      await page.getByRole('row').filter({ hasText: 'billing' }).filter({ hasText: `${sent}` }).waitFor();
      await shot(page, 'groups');
      await page.getByRole('link', { name: 'shipping' }).click();
      await page.getByText('orders/0, orders/1, orders/2').waitFor();
      await shot(page, 'group');
    } finally {
      member.kill('SIGKILL');
    }
    await page.goto(`${base}#/topics/orders/partitions`);
    await page.getByText('online').nth(2).waitFor();
    await shot(page, 'partitions');
  },

  async 'nodes and under-replicated partitions'(page) {
    await page.goto(`${base}#/cluster`);
    await page.getByText('This broker is a single node').waitFor();
    const node = (id, more) => ({
      id, address: `10.0.0.${id}:7000`, rack: `rack-${id}`, state: 'active', alive: true, replicas: 9, leaders: 4,
      health: more?.alive === false ? 'down' : 'up', health_reason: '', version: id === 2 ? '0.3' : '0.4.0',
      endpoints: { kafka: ':9092' }, disk_bytes: id === 2 ? null : 4 << 20, disk_available_bytes: id === 2 ? null : id << 20,
      replicas_out_of_sync: 0, replicas_adding: 0, replicas_removing: 0, ...more,
    });
    await page.route('**/v1/cluster', (route) => route.fulfill({
      json: {
        clustered: true, ready: true, node: 1, controller: 1, coordinator: 2, protocol_level: 3, partition_count: 12,
        partitions_under_replicated: 2, partitions_leaderless: 1, partitions_moving: 1,
        nodes: [node(1), node(2, { rack: MARKUP, replicas_adding: 1 }),
          node(3, { alive: false, leaders: 0, replicas_out_of_sync: 2 }),
          node(4, { state: 'draining', replicas_removing: 1 })],
      },
    }));
    const partition = (index, more) => ({
      topic: 'orders', partition: index, leader: 1, replicas: [1, 2, 3], in_sync: [1, 2], adding: [], removing: [], ...more,
    });
    await page.route('**/v1/cluster/partitions', (route) => route.fulfill({
      json: {
        total: 3,
        partitions: [partition(0), partition(1, { leader: null, replicas: [3], in_sync: [] }),
          partition(2, { replicas: [1, 2, 4], in_sync: [1, 4], adding: [2], removing: [4] })],
      },
    }));
    await page.getByText('3 of 4').waitFor();
    await page.getByRole('cell', { name: '0.3', exact: true }).waitFor();
    await page.getByText('adding 2, removing 4').waitFor();
    await page.getByRole('row').filter({ hasText: 'kafka 10.0.0.1:9092' }).getByRole('cell', { name: '75% 1 MiB free' }).waitFor();
    assert.equal(await page.getByText('3: out of sync').count(), 2);
    assert.equal(await page.getByText(MARKUP).count(), 1);
    await shot(page, 'cluster');
    await page.unrouteAll();
  },

  async 'damaged records'(page) {
    const damage = ['offsets [500, 510) are damaged on disk', MARKUP];
    await page.route(/v1\/topics(\/payments)?(\?|$)/, async (route) => {
      const json = await (await route.fetch()).json();
      if (json.topics) json.topics.find((topic) => topic.name === 'payments').partitions_damaged = 1;
      else [json.partitions_damaged, json.partitions[0].damage] = [1, damage];
      await route.fulfill({ json });
    });
    await page.goto(`${base}#/topics`);
    await page.getByRole('row').filter({ hasText: 'payments' }).getByText('1 damaged').waitFor();
    await page.goto(`${base}#/topics/payments`);
    await page.locator('.stats .card').filter({ hasText: 'Damaged partitions' }).getByRole('link', { name: '1' }).click();
    await page.getByRole('row', { name: `0 damaged ${damage.join('; ')}` }).waitFor();
    await page.getByText('damaged', { exact: true }).waitFor();
    await shot(page, 'damage');
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  },

  async 'a page shows the findings of its subject'(page) {
    await post('v1/queues', { name: 'billers', topics: ['payments'] });
    const findings = Object.entries({
      Topic: { check: 'damaged', topic: 'payments' },
      Queue: { check: 'queue-full', topic: 'payments', group: 'billers' },
      Group: { check: 'dead-letter-topic', group: 'billers' },
      Neighbor: { check: 'queue-full', topic: 'payments', group: 'others' },
      Elsewhere: { check: 'damaged', topic: 'audit' },
      Node: { check: 'disk-full', node: 2 },
      Broker: { check: 'disk-full' },
    }).map(([problem, scope]) => ({ severity: 'error', problem, remedy: MARKUP, ...scope }));
    await page.route(/v1\/findings/, (route) => route.fulfill({ json: { findings } }));
    for (const [fragment, wanted] of [
      ['topics/payments', 'Topic.Queue.Neighbor.Broker.'],
      ['groups/billers', 'Topic.Queue.Group.Broker.'],
      ['topics/audit', 'Elsewhere.Broker.'],
      ['queues/billers', 'Topic.Queue.Group.Broker.'],
    ]) {
      await page.goto(`${base}#/${fragment}`);
      await until(`the findings of ${fragment}`, async () =>
        (await page.getByRole('alert').locator('strong').allInnerTexts()).join('') === wanted);
    }
    assert.equal(await page.getByText(MARKUP).count(), 4);
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    await node.call('DELETE', 'v1/queues/billers');
  },

  async 'a page has its finding, also if the overview leaves it out'(page) {
    await post('v1/topics', { name: 'dead' });
    const names = Array.from({ length: 11 }, (_, i) => `queue-${i + 10}`);
    const config = { 'errors.deadletterqueue.topic.name': 'dead' };
    for (const name of names) await post('v1/queues', { name, topics: ['audit'], config });
    await node.call('DELETE', 'v1/topics/dead');
    const { findings } = await node.call('GET', 'v1/findings');
    const [omitted, ...more] = names.filter((name) => !findings.some((one) => one.group === name));
    assert.deepEqual(more, []);
    await page.goto(`${base}#/queues/${omitted}`);
    await page.getByRole('alert').filter({ hasText: `'${omitted}' without 'dead'` }).waitFor();
    await shot(page, 'queue-finding');
    assert.equal((await node.fetch('GET', 'v1/findings?max_per_check=0')).status, 400);
  },

  async 'a long name leaves the figures in view'(page) {
    const name = 'x'.repeat(110);
    await post(`v1/topics/${name}/records`, { value: 'x'.repeat(500_000) });
    await post(`v1/groups/${name}/offsets`, { offsets: [{ topic: name, partition: 0, offset: 0 }] });
    for (const fragment of ['', 'groups', `groups/${name}`, 'topics']) {
      await page.goto(`${base}#/${fragment}`);
      await page.reload();
      await page.getByRole('cell', { name }).first().waitFor();
      assert.ok(await page.locator('.card').evaluateAll((cards) => cards.every((one) => one.scrollWidth <= one.clientWidth)), fragment);
    }
    await shot(page, 'long-name');
  },

  async 'a name that no URL can hold'(page) {
    await page.goto(`${base}#/queues`);
    await page.getByRole('button', { name: 'Create queue' }).click();
    await page.fill('[name=name]', '..');
    await page.fill('[name=topic]', 'audit');
    await page.press('[name=topic]', 'Enter');
    await page.getByText("'..' are not queue names").waitFor();
    // A Kafka client can give its group any name.
    await page.goto(`${base}#/groups/..`);
    await page.getByText('A browser cannot address').waitFor();
  },

  async 'delete a topic'(page) {
    await page.goto(`${base}#/topics/payments`);
    await page.getByRole('button', { name: 'Delete' }).click();
    await page.fill('[name=name]', 'payments');
    await page.press('[name=name]', 'Enter');
    await page.getByRole('link', { name: 'audit' }).waitFor();
    assert.equal(await page.getByRole('link', { name: 'payments' }).count(), 0);
    await page.emulateMedia({ colorScheme: 'dark' });
    await shot(page, 'topics');
  },
};

module.exports = async () => {
  node = await startNode({ secured: false });
  ({ base, kafka: broker } = node);
  const page = await openPage(node, null);
  for (const [name, action] of Object.entries(steps)) await step(name, () => action(page));
};
