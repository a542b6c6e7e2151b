// The console over HTTPS, from the broker itself and behind nginx with the manual's configuration.
const assert = require('node:assert/strict');
const { execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const { freeAddress, openPage, password, scratchFolder, shot, startNode, step, until } = require('./harness.cjs');

function makeCertificate() {
  const folder = scratchFolder();
  const [certificate, key] = [`${folder}/server.pem`, `${folder}/server.key`];
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '1',
    '-subj', '/CN=127.0.0.1', '-addext', 'subjectAltName=IP:127.0.0.1', '-out', certificate, '-keyout', key], { stdio: 'pipe' });
  return { certificate, key };
}

async function startNginx(node, { certificate, key }) {
  const [folder, address] = [scratchFolder(), await freeAddress()];
  const [, documented] = /```nginx\n(.*?)```/s.exec(fs.readFileSync(`${__dirname}/../../../docs/broker/console.md`, 'utf8'));
  fs.writeFileSync(`${folder}/nginx.conf`, `
    daemon off; master_process off; user root; pid nginx.pid; events {}
    http {
      access_log off;
      ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
      server {
        listen ${address} ssl; ssl_certificate ${certificate}; ssl_certificate_key ${key};
        ${documented.replace('http://127.0.0.1:8080/', node.base)}
      }
    }`);
  const child = spawn('nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'error.log'], { stdio: 'inherit' });
  process.on('exit', () => child.kill('SIGKILL'));
  await until('nginx', async () => {
    assert.equal(child.exitCode, null);
    const socket = net.connect(Number(address.split(':')[1]), '127.0.0.1');
    return once(socket, 'connect').then(() => socket.destroy(), () => false);
  });
  return { base: `https://${address}/varve/`, stop: () => child.kill('SIGKILL') };
}

async function logIn(site) {
  const page = await openPage(site, null, '#/topics/events');
  await page.getByLabel('User name').fill('permitted');
  await page.getByLabel('Password').fill(password('permitted'));
  await page.keyboard.press('Enter');
  await page.locator('#identity').getByText('User:permitted').waitFor();
  assert.deepEqual((await page.context().cookies()).map(({ secure, httpOnly }) => [secure, httpOnly]), [[true, true]]);
  return page;
}

async function behindNginx(node, nginx) {
  const produce = (value) => node.call('POST', 'v1/topics/events/records', { value });
  let page;
  await step('a login behind nginx, below a prefix', async () => { page = await logIn(nginx); });

  await step('the live tail behind nginx resumes after a restart of the broker', async () => {
    await page.getByRole('button', { name: 'Live tail' }).click();
    await page.getByText('Waiting for records').waitFor();
    await produce('one');
    await page.locator('.record', { hasText: 'one' }).waitFor();
    await node.stop();
    await page.getByRole('alert').filter({ hasText: 'status 502. Reconnecting' }).waitFor();
    await node.start();
    await produce('two');
    await page.locator('.record', { hasText: 'two' }).waitFor();
    assert.deepEqual(await page.locator('[data-label=Value]').allTextContents(), ['two', 'one']);
    await shot(page, 'tail-nginx');
  });

  await step('nginx neither buffers an open stream nor refuses a long position', async () => {
    const first = page.evaluate(async () => {
      const { readEvents } = await import('./console/record_events.js');
      // As long as the position in 1,000 partitions.
      const position = `0:${'2'.padStart(18, '0')},`.repeat(1000).slice(0, -1);
      return new Promise((resolve) => readEvents('v1/topics/events/events', position, new AbortController().signal,
        ({ data }) => data && resolve(JSON.parse(data).value)).then(resolve));
    });
    await produce('three');
    assert.equal(await first, 'three');
  });
  await page.close();
}

module.exports = async () => {
  const tls = makeCertificate();
  const node = await startNode();
  await node.call('POST', 'v1/topics', { name: 'events' });
  const nginx = await startNginx(node, tls);
  await behindNginx(node, nginx).finally(nginx.stop);

  await step('a login, a change and a logout over HTTPS', async () => {
    await node.stop();
    node.flags.push('--tls-certificate', tls.certificate, '--tls-key', tls.key);
    await node.start();
    const page = await logIn({ base: node.base.replace('http:', 'https:') });
    await page.getByRole('button', { name: 'Produce record' }).click();
    await page.getByRole('button', { name: 'Produce', exact: true }).click();
    await page.getByText('Stored in partition 0 at offset 3').waitFor();
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByRole('heading', { name: 'Log in' }).waitFor();
    assert.equal(await page.evaluate(async () => (await fetch('v1/topics')).status), 401);
  });
};
