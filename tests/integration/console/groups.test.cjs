// A group with a member and no commit, seen by users who may describe some of its topics or none.
const assert = require('node:assert/strict');
const { spawn } = require('node:child_process');
const { cleanUp, openPage, password, shot, startCluster, step, until } = require('./harness.cjs');

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const figure = (page, text) => page.locator('.stats').getByText(text, { exact: true }).waitFor();

async function allow(node, resource, name) {
  await node.call('POST', 'v1/acls', { acls: [{ principal: 'nobody', operation: 'describe', resource, name }] });
}

const steps = {
  async 'the lag in hidden topics is unknown'({ node, picture }) {
    await allow(node, 'group', 'billing');
    const page = await openPage(node, 'nobody', '');
    await figure(page, 'Total lagunknown');
    await page.getByRole('row', { name: /^billing .* unknown$/ }).getByRole('link').click();
    await figure(page, 'Lagunknown');
    await page.getByText('None is in a topic that you may see').waitFor();
    assert.doesNotMatch(await page.locator('main').innerText(), /orders|salaries/);
    await picture(page, 'group-hidden');
    await page.close();
  },

  async 'only the visible topic is named, and its lag is a lower bound'({ node, picture }) {
    await allow(node, 'topic', 'orders');
    const page = await openPage(node, 'nobody', '#/groups/billing');
    await figure(page, 'Lag2+');
    await page.getByRole('cell', { name: 'orders/0', exact: true }).waitFor();
    assert.doesNotMatch(await page.locator('main').innerText(), /salaries/);
    await picture(page, 'group-partly-hidden');
    await page.close();
  },

  async 'a reset of all topics covers those of the members'({ node, member }) {
    const page = await openPage(node, 'permitted', '#/groups/billing');
    const dialog = page.getByRole('dialog');
    await press(page, 'Reset offsets');
    await dialog.getByLabel('Reset to').selectOption('latest');
    await press(dialog, 'Preview');
    for (const topic of ['orders', 'salaries']) await dialog.getByRole('row', { name: `${topic}/0 none 2 0` }).waitFor();
    await dialog.getByText('The group has members').waitFor();
    member.kill('SIGTERM');
    await until('an empty group', async () => !(await (await node.fetch('GET', 'v1/groups/billing')).json()).member_count);
    await press(dialog, 'Reset offsets');
    await figure(page, 'Lag0');
  },
};

module.exports = async () => {
  for (const size of [1, 3]) {
    const [node] = await startCluster({ size });
    for (const topic of ['orders', 'salaries']) await node.call('POST', `v1/topics/${topic}/records`, [{ value: 'a' }, { value: 'b' }]);
    const settings = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN', 'sasl.username=admin',
      `sasl.password=${password('admin')}`, 'enable.auto.commit=false', 'enable.auto.offset.store=false'];
    const member = spawn('kcat', ['-b', node.kafka, ...settings.flatMap((one) => ['-X', one]), '-G', 'billing', 'orders', 'salaries'], { stdio: 'ignore' });
    try {
      await until('the member', async () => (await (await node.fetch('GET', 'v1/groups/billing')).json()).members?.[0]?.assignment.length === 2);
      const scene = { node, member, picture: size === 1 ? shot : () => {} };
      for (const [name, run] of Object.entries(steps)) await step(`${name}, nodes: ${size}`, () => run(scene));
    } finally {
      member.kill('SIGKILL');
    }
    await cleanUp();
  }
};
