// Why a consumer is stuck: no first commit, an open transaction, or unfinished jobs.
const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { MARKUP, cleanUp, openPage, password, shot, startCluster, step, until } = require('./harness.cjs');

const ID = `checkout/${MARKUP}`;
const clients = [];

async function startClient(node, ...words) {
  const client = spawn('/usr/bin/python3', ['-B', `${__dirname}/stuck_client.py`, node.kafka, ...words],
    { env: { ...process.env, PASSWORD: password('admin') } });
  clients.push(client);
  let output = '';
  for (const stream of [client.stdout, client.stderr]) stream.on('data', (text) => { output += text; });
  await until('a stuck client', () => {
    assert.equal(client.exitCode, null, output);
    return /^stuck$/m.test(output);
  });
}

const produce = (node, count) => node.call('POST', 'v1/topics/orders/records', Array(count).fill({ value: 'paid' }));
const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const finding = (page, text) => page.getByRole('alert').filter({ hasText: text }).waitFor();
const heldBack = (page) => page.locator('.stats .card').filter({ hasText: 'Held back' }).getByRole('link', { name: '42', exact: true });

const steps = {
  async 'a consumer without a commit has lag'({ node, page, picture }) {
    await produce(node, 5000);
    await startClient(node, 'consumer', 'orders', 'billing');
    await page.goto('#/groups/billing');
    await page.getByRole('row', { name: 'orders 0 none yet 5,000 5,000' }).waitFor();
    await finding(page, "Group 'billing' has a lag of 5000 in partitions without a first commit");
    await picture(page, 'group-uncommitted');
  },

  async 'records behind an open transaction are shown'({ node, page, picture, size }) {
    await startClient(node, 'transaction', 'orders', ID);
    await produce(node, 41);
    await page.getByRole('row', { name: 'orders 0 none yet 5,042 5,042 42' }).waitFor();
    await heldBack(page).waitFor();
    // The broker reports a transaction after 30 s, so only one run waits for that.
    const reported = () => size > 1 || finding(page, "holds back consumers of partition 0 of 'orders'");
    await reported();
    const described = JSON.parse(node.varve('topic', 'describe', 'orders', '--json'));
    assert.equal(described.partitions[0].held_back, 42);
    if (size === 1) assert.deepEqual(described.findings.map((one) => one.check), ['open-transaction']);
    await picture(page, 'group-held-back');
    for (const [fragment, name] of [['groups', 'billing'], ['topics', 'orders'], ['topics/orders/consumers', 'billing']]) {
      await page.goto(`#/${fragment}`);
      await page.getByRole('row', { name: `${name} 42 held back` }).waitFor();
    }
    await page.goto('#/topics/orders/partitions');
    await page.getByRole('row', { name: /^0 online.* 42$/ }).waitFor();
    await reported();
    assert.equal(await page.getByText('without a first commit').count(), 0);
    await picture(page, 'topic-held-back');
    await heldBack(page).click();
    await page.getByRole('row', { name: /^checkout.* Ongoing orders .* 15 minutes 42/ }).waitFor();
    await picture(page, 'transactions');
  },

  async 'a user who may not read the findings sees what is held back'({ node }) {
    node.varve('acl', 'create', '--principal', 'nobody', '--operation', 'describe', '--topic', 'orders', '--group', 'billing');
    for (const fragment of ['#/groups/billing', '#/topics/orders/partitions']) {
      const page = await openPage(node, 'nobody', fragment);
      await heldBack(page).waitFor();
      await page.getByText(/The health is unknown.*needs an ACL/).waitFor();
      await until('no alert', async () => !await page.getByRole('alert').count());
      await page.close();
    }
  },

  async 'a share group has members and the lag of the command'({ node, page, picture }) {
    await node.call('POST', 'v1/topics', { name: 'jobs' });
    await startClient(node, 'worker', 'jobs', 'workers');
    const { lag, partitions: [job] } = JSON.parse(node.varve('group', 'describe', 'workers', '--json'));
    assert.ok(lag > 0 && lag < job.end_offset - job.committed_offset);
    for (const fragment of ['topics/jobs/consumers', 'groups', '']) {
      await page.goto(`#/${fragment}`);
      await page.getByRole('row', { name: `workers share group Stable 1 ${lag}`, exact: true }).waitFor();
    }
    await picture(page, 'overview-stuck');
    await page.getByRole('link', { name: 'workers' }).click();
    await page.getByRole('cell', { name: 'jobs/0' }).waitFor();
    assert.equal(await page.getByRole('link', { name: 'workers' }).getAttribute('href'), '#/queues/workers');
    await picture(page, 'share-group');
  },

  async 'a denied user cannot abort a transaction'({ node }) {
    node.varve('acl', 'create', '--principal', 'denied', '--operation', 'describe', '--transactional-id', '*');
    const page = await openPage(node, 'denied', '#/transactions');
    await press(page, `Abort ${ID}`);
    await press(page, 'Abort transaction');
    await page.getByRole('dialog').getByText('needs an ACL that allows Write').waitFor();
    await page.close();
  },

  async 'an abort spares a later transaction, and releases the records'({ node, page, picture }) {
    await page.goto('#/transactions');
    await press(page, `Abort ${ID}`);
    await page.getByRole('dialog').getByRole('row', { name: 'orders/0 5,000 42' }).waitFor();
    await picture(page, 'abort-transaction');
    await startClient(node, 'transaction', 'orders', ID);
    await press(page, 'Abort transaction');
    await page.getByText('the transaction is not open').waitFor();
    await page.reload();
    await press(page, `Abort ${ID}`);
    await press(page, 'Abort transaction');
    await page.getByText('No open transactions').waitFor();
    await page.goto('#/topics/orders');
    await page.getByRole('cell', { name: '5041', exact: true }).waitFor();
    assert.equal(await page.getByText(/holds back|Held back|uncommitted/).count(), 0);
  },
};

module.exports = async () => {
  for (const size of [1, 3]) {
    const [node] = await startCluster({ size });
    const scene = { node, size, page: await openPage(node, 'permitted'), picture: size === 1 ? shot : () => {} };
    try {
      for (const [name, run] of Object.entries(steps)) await step(`${name}, nodes: ${size}`, () => run(scene));
    } finally {
      for (const client of clients.splice(0)) client.kill('SIGKILL');
    }
    await cleanUp();
  }
};
