// Starts `$VARVE serve` on loopback, as one node or as a cluster.
const assert = require('node:assert/strict');
const { spawn, spawnSync } = require('node:child_process');
const { randomInt } = require('node:crypto');
const { once } = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const { setTimeout: sleep } = require('node:timers/promises');

const TIMEOUT_MS = Number(process.env.CONSOLE_TIMEOUT_MS ?? 60_000);
const environment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !name.startsWith('VARVE_')));
const password = (user) => `${user}-secret`;

const root = fs.mkdtempSync(`${os.tmpdir()}/varve-console-`);
const scratchFolder = () => fs.mkdtempSync(`${root}/folder-`);
const running = new Set();
process.on('exit', () => {
  for (const node of running) node.process.kill('SIGKILL');
  fs.rmSync(root, { recursive: true, force: true, maxRetries: 5 });
});

/** Returns the first true result of `condition`. */
async function until(what, condition) {
  for (const deadline = Date.now() + TIMEOUT_MS; Date.now() < deadline; await sleep(50)) {
    const result = await condition();
    if (result) return result;
  }
  throw new Error(`timed out waiting for ${what}`);
}

// Below the ports of outgoing connections, so that a port stays free during a restart.
let nextPort = randomInt(20_000, 30_000);
const freeAddress = () => until('a free port', () => new Promise((resolve) => {
  const port = nextPort++;
  const probe = net.createServer().on('error', () => resolve(null));
  probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(`127.0.0.1:${port}`)));
}));

class Broker {
  log = '';

  constructor(kafka, http, secured, flags) {
    this.kafka = kafka;
    this.base = `http://${http}/`;
    this.secured = secured;
    this.directory = scratchFolder();
    this.flags = ['--kafka', kafka, '--http', http, '--log-format', 'json', ...flags];
  }

  /** A restart keeps the ports and the data. */
  async start() {
    this.log = '';
    this.process = spawn(process.env.VARVE, ['serve', this.directory, ...this.flags],
      { env: environment, stdio: ['ignore', 'ignore', 'pipe'] });
    running.add(this);
    this.process.on('close', () => running.delete(this));
    this.process.stderr.on('data', (text) => { this.log += text; });
    await until('the broker', () => {
      assert.ok(running.has(this), this.log);
      return /"event": ?"ready"/.test(this.log);
    });
  }

  async stop(signal = 'SIGKILL') {
    if (!running.has(this)) return;
    this.process.kill(signal);
    await once(this.process, 'close');
  }

  fetch(method, path, body, user = 'admin') {
    const headers = { 'Content-Type': 'application/json', Connection: 'close' };
    if (this.secured) headers.Authorization = `Basic ${btoa(`${user}:${password(user)}`)}`;
    return fetch(this.base + path, { method, headers, body: body && JSON.stringify(body) });
  }

  /** Returns the reply to a request that must succeed. */
  async call(method, path, body, user) {
    const response = await this.fetch(method, path, body, user);
    const text = await response.text();
    assert.ok(response.ok, `${method} ${path}: ${text}`);
    return text && JSON.parse(text);
  }

  /** Runs a client command as `admin`, and returns its output. */
  varve(...words) {
    const login = this.secured && { VARVE_USER: 'admin', VARVE_PASSWORD: password('admin') };
    const result = spawnSync(process.env.VARVE, [...words, '-b', this.kafka],
      { env: { ...environment, ...login }, encoding: 'utf8', timeout: TIMEOUT_MS });
    assert.equal(result.status, 0, result.stderr);
    return result.stdout;
  }
}

/**
 * Unless `secured` is false, there are four users: the super user `admin`; `permitted`, whose ACLs
 * allow everything; `denied`, who may only describe; and `nobody`, who has no ACLs.
 */
async function startCluster({ size = 3, secured = true, settings = {}, flags = [] } = {}) {
  const all = { 'groups.initial_rebalance_delay': 0, 'groups.session_timeout_min': '1s', ...settings };
  if (secured) {
    all['auth.super_users'] = 'admin';
    for (const user of ['admin', 'permitted', 'denied']) all[`auth.users.${user}`] = password(user);
  }
  const common = [...flags, ...Object.entries(all).flatMap(([key, value]) => ['--set', `${key}=${value}`])];
  const peers = await Promise.all(Array.from({ length: size }, freeAddress));
  const nodes = await Promise.all(peers.map(async (peer) => {
    const node = new Broker(await freeAddress(), await freeAddress(), secured,
      size > 1 ? [...common, '--cluster', peer, '--peers', peers.join()] : common);
    await node.start();
    await until('a login', async () => (await node.fetch('GET', 'v1/cluster')).ok);
    node.id = (await node.call('GET', 'v1/cluster')).node;
    return node;
  }));
  if (!secured) return nodes;
  // A test deletes this one, which a configured user does not allow.
  await nodes[0].call('POST', 'v1/users', { name: 'nobody', password: password('nobody') });
  for (const [user, operations] of [['permitted', 'all'], ['denied', 'describe']]) {
    nodes[0].varve('acl', 'create', '--principal', user, '--operation', operations,
      '--topic', '*', '--group', '*', '--cluster');
  }
  nodes[0].varve('acl', 'create', '--principal', 'denied', '--operation', 'describe-configs', '--topic', '*');
  for (const node of nodes) {
    await until('the ACLs', async () => (await node.fetch('GET', 'v1/cluster', undefined, 'denied')).ok);
  }
  return nodes;
}

const startNode = async (options) => (await startCluster({ ...options, size: 1 }))[0];
const stopBrokers = () => Promise.all([...running].map((node) => node.stop()));

module.exports = { TIMEOUT_MS, freeAddress, password, scratchFolder, startCluster, startNode, stopBrokers, until };
