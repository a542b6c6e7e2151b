// Logging in and out, users, ACLs, and the overview while nodes are down.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { MARKUP, openPage, password, shot, startCluster, startNode, step, until } = require('./harness.cjs');

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const dialog = (page) => page.getByRole('dialog');
const entry = (page, text) => page.getByRole('listitem').filter({ hasText: text });
const loginForm = (page) => page.getByRole('heading', { name: 'Log in' }).waitFor();
const notRevoked = (page) => page.getByText('Only this browser was logged out');
const statusOf = (page, path) => page.evaluate(async (url) => (await fetch(url)).status, path);

async function submitLogin(page, user, secret) {
  await page.getByLabel('User name').fill(user);
  await page.getByLabel('Password').fill(secret);
  await page.keyboard.press('Enter');
}

async function logIn(page, user, secret = password(user)) {
  await submitLogin(page, user, secret);
  await page.locator('#identity').getByText(`User:${user}`).waitFor();
}

async function typePassword(page, secret) {
  await page.getByLabel('New password').fill(secret);
  await page.getByLabel('Repeat the password').fill(secret);
}

// Each opens a dialog and returns the name of its last button.
const actions = {
  async 'create-user'(page) {
    await page.goto('#/security');
    await press(page, 'Create user');
    await page.getByLabel('Name', { exact: true }).fill(MARKUP);
    await typePassword(page, 'first');
    return 'Create';
  },
  async 'change-password'(page) {
    await press(page, 'Refresh');
    await press(entry(page, MARKUP), 'Change password');
    await typePassword(page, password(MARKUP));
    return 'Change';
  },
  async 'create-acls'(page) {
    await entry(page, MARKUP).getByRole('link', { name: 'Show ACLs' }).click();
    await press(page, 'Create ACLs');
    await page.getByLabel('Resource name').fill('ord');
    await page.getByLabel('Match').selectOption('prefix');
    for (const name of ['read', 'write']) await page.getByRole('checkbox', { name }).check();
    return 'Create';
  },
  async deny(page) {
    await press(page, 'Refresh');
    await press(page, 'Add');
    await page.getByLabel('Permission').selectOption('deny');
    await page.getByLabel('Resource type').selectOption('cluster');
    await page.getByRole('checkbox', { name: 'all' }).check();
    await press(dialog(page), 'Create');
    return 'Deny';
  },
  async 'delete-acl'(page) {
    await press(entry(page, 'write on every topic that starts with “ord”'), 'Delete');
    return 'Delete';
  },
  async 'delete-acls'(page) {
    await press(page, 'Delete all');
    await dialog(page).getByText('since this list was loaded').waitFor();
    return 'Delete';
  },
  async 'delete-user'(page) {
    await page.goto('#/security');
    await press(entry(page, MARKUP), 'Delete');
    return 'Delete';
  },
};

async function usersAndAcls(node) {
  const pages = {};
  for (const user of ['denied', 'permitted']) await logIn(pages[user] = await openPage(node, null, '#/security'), user);
  const state = async () => [
    (await node.call('GET', 'v1/users')).users.length,
    (await node.fetch('GET', 'v1/topics/orders', undefined, MARKUP)).status,
    (await node.call('GET', `v1/acls?principal=${encodeURIComponent(MARKUP)}`)).acls.length];
  const states = [[4, 401, 0], [5, 401, 0], [5, 403, 0], [5, 200, 2], [5, 200, 3], [5, 200, 2], [5, 403, 0], [4, 401, 0]];
  for (const [i, [name, prepare]] of Object.entries(actions).entries()) {
    await step(`${name}, denied and permitted`, async () => {
      await press(dialog(pages.denied), await prepare(pages.denied));
      await dialog(pages.denied).getByText('needs an ACL that allows Alter on the cluster').waitFor();
      await pages.denied.keyboard.press('Escape');
      const last = await prepare(pages.permitted);
      await shot(pages.permitted, `access-${name}`);
      assert.deepEqual(await state(), states[i]);
      await press(dialog(pages.permitted), last);
      await dialog(pages.permitted).waitFor({ state: 'detached' });
      assert.deepEqual(await state(), states[i + 1]);
    });
  }
  await step('the lists of users and ACLs', async () => {
    await entry(pages.permitted, MARKUP).waitFor({ state: 'detached' });
    await shot(pages.permitted, 'access-users');
    await pages.permitted.getByRole('link', { name: 'ACLs', exact: true }).click();
    await entry(pages.permitted, 'all on the cluster').waitFor();
    await shot(pages.permitted, 'access-acls');
  });
  await step('a user has only its own ACLs, and a new one is told of old ACLs', async () => {
    const page = pages.permitted;
    for (const name of ['bob', 'bobby']) {
      await node.call('POST', 'v1/acls', { acls: [{ principal: `User:${name}`, operation: 'read', resource: 'topic', name }] });
    }
    await page.goto('#/security');
    await press(page, 'Create user');
    await page.getByLabel('Name', { exact: true }).fill('bob');
    await typePassword(page, 'secret');
    await press(dialog(page), 'Create');
    await dialog(page).getByText('ACLs for bob exist already').waitFor();
    assert.deepEqual(await dialog(page).locator('.grow').allTextContents(), ['allow read on the topic “bob”']);
    await shot(page, 'access-old-acls');
    await press(dialog(page), 'Create with these ACLs');
    await entry(page, 'bob').getByRole('link', { name: 'Show ACLs' }).click();
    await entry(page, 'read on the topic').first().waitFor();
    assert.deepEqual(await page.locator('main h2').allTextContents(), ['User:bob']);
    await node.call('DELETE', 'v1/users/bob');
    assert.equal((await node.fetch('POST', 'v1/users', { name: '..', password: 'secret' })).status, 400);
  });
  await step('an ACL for an unknown user, a duplicate and a refusal say what happened', async () => {
    const page = pages.permitted;
    const create = async (name, ...operations) => {
      await press(page, 'Create ACLs');
      await page.getByLabel('User, or').fill('alcie');
      await page.getByLabel('Resource name').fill(name);
      for (const operation of operations) await page.getByRole('checkbox', { name: operation }).check();
      await press(dialog(page), 'Create');
    };
    await create('orders', 'read');
    await page.getByText("there is no user 'alcie'").waitFor();
    await create('orders', 'read');
    await page.getByText('Nothing was created. 1 ACL existed already.').waitFor();
    await shot(page, 'access-duplicate');
    await create('orders', 'read', 'write');
    await page.getByText('Created 1 ACL. 1 ACL existed already.').waitFor();
    await create('orders*', 'read');
    await dialog(page).getByText("“Resource name” has a '*'").waitFor();
  });
  for (const page of Object.values(pages)) await page.close();
}

async function sessions(node) {
  const page = await openPage(node, null, '#/security');
  await step('log in', async () => {
    await submitLogin(page, 'admin', 'wrong');
    await page.getByText('the password is wrong').waitFor();
    await shot(page, 'access-login');
    await logIn(page, 'admin');
    await entry(page, 'nobody').waitFor();
    assert.equal(await page.evaluate(() => document.cookie), '');
  });
  await step('a page on another port cannot use the session', async () => {
    const site = http.createServer((_, response) => response.end('another site')).listen(0, '127.0.0.1').unref();
    await once(site, 'listening');
    const other = await page.context().newPage();
    await other.goto(`http://127.0.0.1:${site.address().port}/`);
    await other.evaluate((url) => fetch(url,
      { method: 'POST', mode: 'no-cors', credentials: 'include', body: '{"name":"eve","password":"p"}' }), `${node.base}v1/users`);
    assert.equal((await node.call('GET', 'v1/users')).users.length, 4);
    await other.close();
    site.close();
  });
  await step('log out of every tab, and in as someone else', async () => {
    const tab = await page.context().newPage();
    await tab.goto('#/topics');
    await tab.getByRole('link', { name: 'orders' }).waitFor();
    await press(page, 'Log out');
    await loginForm(tab);
    await tab.close();
    await loginForm(page);
    assert.equal(await notRevoked(page).count(), 0);
    assert.equal(await statusOf(page, 'v1/topics'), 401);
    await logIn(page, 'nobody');
    await page.getByText('The state of the nodes is unknown').waitFor();
    await page.getByRole('link', { name: 'Security' }).click();
    await page.getByText('needs an ACL that allows Describe on the cluster').first().waitFor();
    await node.call('DELETE', 'v1/users/nobody');
    await loginForm(page);
  });
  await step('log out of a browser that remembers a password for HTTP Basic', async () => {
    await page.context().clearCookies();
    await page.goto(`${node.base.replace('//', `//admin:${password('admin')}@`)}v1/broker`);
    await page.goto(node.base);
    await press(page, 'Log out');
    await loginForm(page);
    await notRevoked(page).waitFor();
    assert.equal(await statusOf(page, 'v1/topics'), 401);
    await logIn(page, 'denied');
  });
  await page.close();
}

async function outages() {
  const [node, second, third] = await startCluster();
  await node.call('POST', 'v1/topics', { name: 'orders', partitions: 3 });
  await until('healthy topics', async () => !(await node.call('GET', 'v1/cluster')).affected_topic_count);
  const page = await openPage(node, null, '');
  const alert = (text) => page.getByRole('alert').filter({ hasText: text }).first().waitFor();
  await step('one node is down', async () => {
    await logIn(page, 'permitted');
    await third.stop();
    await alert(`Node ${third.id} at 127.0.0.1:`);
    await entry(page, 'orders').getByText('3 of 3 under-replicated').waitFor();
    await alert("Replicas are missing or behind in 3 partitions of 'orders'");
    await until('one cause', async () => await page.getByRole('alert').locator('strong').count() === 1);
    await page.getByRole('list', { name: 'Consequences' }).getByText("partitions of 'orders'").waitFor();
    await shot(page, 'outage-one');
    await page.getByRole('link', { name: 'Cluster', exact: true }).click();
    await page.getByRole('row').filter({ hasText: 'this node' }).filter({ hasText: node.kafka }).getByText(/ free$/).waitFor();
    await alert(`Node ${third.id} at 127.0.0.1:`);
    await shot(page, 'outage-one-cluster');
    await page.getByRole('link', { name: 'Topics', exact: true }).click();
    await page.getByRole('row').filter({ hasText: 'orders' }).getByRole('cell', { name: /days$|^unlimited$/ }).waitFor();
    await shot(page, 'outage-one-topics');
    await page.getByRole('link', { name: 'Overview', exact: true }).click();
  });
  await step('a majority is down', async () => {
    await second.stop();
    await alert('The cluster has no working majority');
    await press(page, 'Log out');
    await notRevoked(page).waitFor();
    await shot(page, 'access-not-revoked');
    await logIn(page, 'denied');
    for (const text of [`Node ${second.id} at`, `Node ${third.id} at`, "no leader for partition 0 of '(coordinator)'"]) await alert(text);
    await entry(page, 'orders').getByText('3 of 3 without a leader').waitFor();
    await shot(page, 'outage-majority');
  });
  await step('the nodes return', async () => {
    await Promise.all([second.start(), third.start()]);
    await page.getByText('No consumer groups yet').waitFor();
    await until('no alert', async () => !await page.getByRole('alert').count());
  });
}

module.exports = async () => {
  const node = await startNode();
  await node.call('POST', 'v1/topics', { name: 'orders' });
  await usersAndAcls(node);
  await sessions(node);
  await node.stop();
  await outages();
};
