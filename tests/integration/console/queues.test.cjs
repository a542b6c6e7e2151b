// A queue from its creation to resent dead letters, a reset and its deletion.
const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { MARKUP, TIMEOUT_MS, cleanUp, openPage, password, shot, startCluster, step, until } = require('./harness.cjs');

const NAME = `mail/${MARKUP}`;
const PATH = `queues/${encodeURIComponent(NAME)}`;

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const shows = (page, wanted) => until(`the counts ${wanted}`, async () =>
  `${await page.locator('.stats strong').allInnerTexts()}` === `${wanted}`);

/** The value of each job is its exit code. */
function work(node, jobs) {
  const { status, stderr } = spawnSync(process.env.VARVE,
    ['queue', 'work', NAME, '--max', `${jobs}`, '-b', node.kafka, '--', 'sh', '-c', 'exit "$(cat)"'],
    { env: { ...process.env, VARVE_USER: 'admin', VARVE_PASSWORD: password('admin') }, timeout: TIMEOUT_MS });
  assert.equal(status, 0, `${stderr}`);
}

const steps = {
  async 'create a queue'({ page, dialog, picture }) {
    await page.getByText('No queues yet').waitFor();
    await press(page, 'Create queue');
    await dialog.getByLabel('Name').fill('mail');
    assert.equal(await dialog.getByLabel('Dead-letter topic').getAttribute('placeholder'), 'mail-dead');
    await dialog.getByLabel('Back-off').fill('5');
    await press(dialog, 'Create');
    await dialog.getByText('"5" needs a unit').waitFor();
    await dialog.getByLabel('Back-off').fill('1h');
    await picture(page, 'queue-create');
    await dialog.getByLabel('Name').fill(NAME);
    await press(dialog, 'Create');
    await dialog.getByRole('alert').waitFor();
    await dialog.getByLabel('Topic', { exact: true }).fill('mail');
    await dialog.getByLabel('Dead-letter topic').fill('mail-dead');
    await press(dialog, 'Create');
    await shows(page, [0, 0, 0, 0, 0]);
    assert.ok(await page.getByRole('button', { name: 'Resend dead letters' }).isDisabled());
  },

  async 'see its jobs'({ node, page, picture }) {
    await node.call('POST', 'v1/topics/mail/records', [0, 1, 65, 65, 0, 0, 0].map((code) => ({ value: `${code}` })));
    work(node, 4);
    await shows(page, [0, 3, 0, 1, 2]);
    await picture(page, 'queue');
    await page.getByRole('link', { name: 'Queues' }).click();
    await page.getByRole('row', { name: `${NAME} mail 0 3 0 1 2`, exact: true }).waitFor();
    await picture(page, 'queues');
    await page.getByRole('link', { name: NAME }).click();
  },

  async 'a denied user changes nothing'({ node }) {
    const page = await openPage(node, 'denied', `#/${PATH}`);
    const dialog = page.getByRole('dialog');
    await page.getByText('Settings are hidden').waitFor();
    for (const [opener, action] of [['Resend dead letters', 'Resend'], ['Delete', 'Delete queue']]) {
      await press(page, opener);
      await press(dialog, action);
      await dialog.getByText('needs an ACL that allows').waitFor();
      await press(dialog, 'Cancel');
    }
    await page.close();
  },

  async 'resend the dead letters'({ page, dialog, picture }) {
    await press(page, 'Resend dead letters');
    await picture(page, 'queue-resend');
    await press(dialog, 'Resend');
    await dialog.waitFor({ state: 'detached' });
    await page.getByText('Resent: 2.').waitFor();
    await shows(page, [0, 5, 0, 1, 0]);
  },

  async 'the record of resent letters is not listed, and neither group can be deleted'({ page, dialog }) {
    await page.goto('#/groups');
    await page.getByRole('link', { name: NAME, exact: true }).waitFor();
    assert.equal(await page.getByText('__resend').count(), 0);
    for (const [group, note] of [[NAME, 'This is a share group'], [`__resend.${NAME}`, 'records which dead letters were resent']]) {
      await page.goto(`#/groups/${encodeURIComponent(group)}`);
      await page.getByText(note).waitFor();
      await press(page, 'Delete');
      await press(dialog, 'Delete group');
      await dialog.getByText('delete the queue first').waitFor();
    }
    await page.goto(`#/${PATH}`);
    await shows(page, [0, 5, 0, 1, 0]);
  },

  async 'the deletion of a topic names its queue'({ page, dialog, picture }) {
    for (const [topic, use] of [['mail', 'reads this topic'], ['mail-dead', 'keeps its dead letters here']]) {
      await page.goto(`#/topics/${topic}`);
      await page.getByRole('heading', { name: topic, exact: true }).waitFor();
      await press(page, 'Delete');
      await dialog.getByText(`The queue ${NAME} ${use}`).waitFor();
    }
    await picture(page, 'delete-queue-topic');
    await page.goto(`#/${PATH}`);
  },

  async 'change settings'({ node, page, dialog, picture }) {
    await press(page, 'Edit share.redelivery.backoff.ms');
    await dialog.getByLabel('Value').fill('90s');
    await press(dialog, 'Save');
    await page.getByText('1.5 minutes').waitFor();
    await picture(page, 'queue-settings', page.getByLabel('Filter settings'));
    await press(page, 'Edit errors.deadletterqueue.topic.name');
    await dialog.getByLabel('Value').fill('');
    await press(dialog, 'Save');
    await press(dialog, 'Stop keeping dead letters');
    await page.getByText('has no dead-letter topic').waitFor();
    assert.equal((await node.call('GET', `v1/${PATH}`)).dead_letter_topic, null);
  },

  async 'reset and delete it'({ page, dialog, picture }) {
    await page.locator('.stats a').click();
    await press(page, 'Reset offsets');
    await press(dialog, 'Preview');
    await dialog.getByText('run again, also finished ones').waitFor();
    await picture(page, 'queue-reset');
    await press(dialog, 'Reset offsets');
    await page.getByRole('link', { name: NAME }).click();
    await shows(page, [0, 9, 0, 0, 0]);
    await press(page, 'Delete');
    await press(dialog, 'Delete queue');
    await page.getByText('No queues yet').waitFor();
  },

  async 'a long resend shows its progress, and can be stopped'({ node, page, dialog, picture }) {
    await node.call('POST', 'v1/queues', { name: 'bulk' });
    const headers = ['group', 'topic'].map((part) => ({ name: `__dlq.errors.${part}`, value: 'bulk' }));
    await node.call('POST', 'v1/topics/bulk-dead/records', Array.from({ length: 25 }, () => ({ value: 'job', headers })));
    const held = [];
    await page.route('**/resend', (route) => held.push(route));
    const release = async () => {
      const route = await until('a step', () => held.shift());
      await route.continue({ postData: { ...route.request().postDataJSON(), max: 10 } });
    };
    await page.goto('#/queues/bulk');
    await press(page, 'Resend dead letters');
    await press(dialog, 'Resend');
    await release();
    await dialog.getByText('Resent: 10. Left: 15.').waitFor();
    await picture(page, 'queue-resend-progress');
    await press(dialog, 'Stop');
    await release();
    await dialog.waitFor({ state: 'detached' });
    await page.getByText('Resent: 20. Left: 5.').waitFor();
    await shows(page, [0, 20, 0, 0, 5]);
  },
};

module.exports = async () => {
  for (const size of [1, 3]) {
    const [node] = await startCluster({ size });
    const page = await openPage(node, 'permitted', '#/queues');
    const scene = { node, page, dialog: page.getByRole('dialog'), picture: size === 1 ? shot : () => {} };
    for (const [name, run] of Object.entries(steps)) await step(`${name}, nodes: ${size}`, () => run(scene));
    await cleanUp();
  }
};
