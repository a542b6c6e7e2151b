// The lag of a group is the same in the console, over HTTP, in the command and in the metrics.
const { cleanUp, openPage, shot, startCluster, step, until } = require('./harness.cjs');

const fill = (node, topic, partition, length) => node.call('POST', `v1/topics/${topic}/records?partition=${partition}`,
  Array.from({ length }, (_, i) => ({ value: `${i}` })));

async function showsLag({ nodes, page }, group, lag) {
  await page.goto(`#/groups/${group}`);
  await page.locator('.stats .card', { hasText: new RegExp(`^Lag${lag}$`) }).waitFor();
  await page.goto('#/groups');
  await page.getByRole('row', { name: new RegExp(`^${group} .* ${lag}$`) }).waitFor();
  for (const node of nodes) {
    await until(`a lag of ${lag} at node ${node.id}`, async () => [
      (await node.call('GET', `v1/groups/${group}`)).lag,
      JSON.parse(node.varve('group', 'describe', group, '--json')).lag,
      node.varve('group', 'list', '--json').trim().split('\n').map((line) => JSON.parse(line)).find((one) => one.group === group).lag,
    ].every((one) => one === lag));
  }
  await until('the metric', async () => {
    const pages = await Promise.all(nodes.map(async (node) => (await node.fetch('GET', 'metrics')).text()));
    return pages.join('').includes(`varve_group_lag_records{group="${group}",topic="${group}"} ${lag}\n`);
  });
}

const steps = {
  async 'partitions without a commit count'(scene) {
    const { nodes: [node], page, picture } = scene;
    await node.call('POST', 'v1/topics', { name: 'orders', partitions: 3 });
    for (const partition of [0, 1, 2]) await fill(node, 'orders', partition, 100);
    await node.call('POST', 'v1/groups/orders/offsets', { offsets: [{ topic: 'orders', partition: 1, offset: 100 }] });
    await showsLag(scene, 'orders', 200);
    await page.goto('#/groups/orders');
    await page.getByRole('row', { name: 'orders 2 none yet 100 100', exact: true }).waitFor();
    await picture(page, 'lag');
    await page.goto('#/topics/orders/consumers');
    await page.getByRole('row', { name: 'orders Empty 0 200', exact: true }).waitFor();
  },

  async 'so do those of a consumer that has stopped, and added ones'(scene) {
    const [node] = scene.nodes;
    node.varve('consume', 'orders', '-g', 'orders', '--max', '50');
    await showsLag(scene, 'orders', 150);
    await node.call('POST', 'v1/topics/orders/partitions', { partitions: 4 });
    await fill(node, 'orders', 3, 7);
    await showsLag(scene, 'orders', 157);
  },

  async 'a queue has the lag of its jobs'(scene) {
    const [node] = scene.nodes;
    await node.call('POST', 'v1/queues', { name: 'mail' });
    await node.call('POST', 'v1/topics/mail/partitions', { partitions: 2 });
    for (const partition of [0, 1]) await fill(node, 'mail', partition, 4);
    await showsLag(scene, 'mail', 8);
  },
};

module.exports = async () => {
  for (const size of [1, 3]) {
    const nodes = await startCluster({ size });
    const scene = { nodes, page: await openPage(nodes[0], 'permitted'), picture: size === 1 ? shot : () => {} };
    for (const [name, run] of Object.entries(steps)) await step(`${name}, nodes: ${size}`, () => run(scene));
    await cleanUp();
  }
};
