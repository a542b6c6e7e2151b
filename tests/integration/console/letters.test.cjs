// The dialogs of a queue name the dead letters that a change drops or leaves behind.
const assert = require('node:assert/strict');
const { spawnSync } = require('node:child_process');
const { TIMEOUT_MS, openPage, password, shot, startNode, step, until } = require('./harness.cjs');

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();

module.exports = async () => {
  const node = await startNode();
  const page = await openPage(node, 'permitted');
  const dialog = page.getByRole('dialog');
  const edit = async (name, value) => {
    await press(page, `Edit errors.deadletterqueue.${name}`);
    await dialog.getByLabel('Value').fill(value);
    await press(dialog, 'Save');
  };
  /** Adds a job, which a worker of `user` rejects. */
  const reject = async (user, dead, uncopied) => {
    await node.call('POST', 'v1/topics/mail/records', { value: 'job' });
    const { status, stderr } = spawnSync(process.env.VARVE, ['queue', 'work', 'mail', '--max', '1', '-b', node.kafka, '--', 'sh', '-c', 'exit 65'],
      { env: { ...process.env, VARVE_USER: user, VARVE_PASSWORD: password(user) }, timeout: TIMEOUT_MS });
    assert.equal(status, 0, `${stderr}`);
    await until('the dead letter', async () => {
      const queue = await node.call('GET', 'v1/queues/mail');
      return queue.dead === dead && queue.uncopied === uncopied;
    });
    await page.locator('.stats').getByText(`Dead${dead}`, { exact: true }).waitFor();
  };
  await node.call('POST', 'v1/queues', { name: 'mail' });
  await page.goto('#/queues/mail');

  await step('letters without their jobs', async () => {
    await edit('copy.record.enable', 'false');
    await dialog.getByText('so they cannot be resent').waitFor();
    await press(dialog, 'Save anyway');
    await dialog.waitFor({ state: 'detached' });
    await reject('admin', 1, 0);
    await edit('copy.record.enable', 'true');
    await dialog.waitFor({ state: 'detached' });
    await press(page, 'Resend dead letters');
    await dialog.getByText('is skipped. It no longer counts as dead, and mail-dead may then delete it').waitFor();
    await shot(page, 'letters-resend');
    await press(dialog, 'Resend');
    await dialog.waitFor({ state: 'detached' });
    await page.getByText('Resent: 0. Skipped, because they hold no job of this queue or were refused: 1.').waitFor();
  });

  await step('another dead-letter topic leaves the letters in the old one', async () => {
    await reject('admin', 1, 0);
    await edit('topic.name', 'failed');
    await dialog.getByText('Dead letters in mail-dead: 1.').waitFor();
    await shot(page, 'letters-left');
    await press(dialog, 'Cancel');
    assert.equal((await node.call('GET', 'v1/queues/mail')).dead_letter_topic, 'mail-dead');
  });

  await step('a reset drops uncopied letters', async () => {
    // This worker may not write to the dead-letter topic.
    await node.call('POST', 'v1/acls', { acls: ['topic', 'group'].map((resource) => ({ principal: 'nobody', operation: 'read', resource, name: 'mail' })) });
    await reject('nobody', 2, 1);
    await page.goto('#/groups/mail');
    await press(page, 'Reset offsets');
    await dialog.getByLabel('Reset to').selectOption('latest');
    await press(dialog, 'Preview');
    await dialog.getByText('not copied yet: 1. The reset drops').waitFor();
    await shot(page, 'letters-reset');
    await press(dialog, 'Reset offsets');
    await dialog.waitFor({ state: 'detached' });
    assert.equal((await node.call('GET', 'v1/queues/mail')).uncopied, 0);
  });

  await step('the limits of a time have units', async () => {
    await page.goto('#/queues/mail');
    await press(page, 'Edit share.record.lock.duration.ms');
    await dialog.getByLabel('Value').fill('2h');
    await press(dialog, 'Save');
    await dialog.getByRole('alert').getByText('from 10 ms to 1 hour').waitFor();
  });
};
