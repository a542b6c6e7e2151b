// Opens the console in Chromium. The tests import everything from this file.
const assert = require('node:assert/strict');
const path = require('node:path');
const { chromium } = require('playwright-core');
const brokers = require('./brokers.cjs');

const MARKUP = '<img src=x onerror="window.injected=1">';
const WIDE = { width: 1200, height: 760 };
const NARROW = { width: 400, height: 760 };

let browser;
const faults = [];
const openPages = () => browser?.contexts().flatMap((context) => context.pages()) ?? [];
const screenshot = (page, name) => page.screenshot({ path: `${process.env.VARVE_BUILD}/console/${name}.png` });

/**
 * Returns a page in a new profile that is logged in as `user`, unless that is null.
 * With a `fragment` such as '#/topics', the page is loaded.
 */
async function openPage(node, user, fragment) {
  browser ??= await chromium.launch({
    executablePath: process.env.CHROMIUM,
    // Chromium's own services must not reach the network either.
    args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1', '--no-proxy-server',
      '--disable-quic', '--disable-gpu'],
  });
  const context = await browser.newContext({
    viewport: WIDE, timezoneId: 'UTC', reducedMotion: 'reduce', baseURL: node.base, ignoreHTTPSErrors: true,
  });
  context.setDefaultTimeout(brokers.TIMEOUT_MS);
  if (user) await context.request.post('v1/session', { data: { user, password: brokers.password(user) } });
  if (process.env.CONSOLE_FILES) {
    await context.route('**/console/*', (route) => route.fulfill(
      { path: path.join(process.env.CONSOLE_FILES, path.basename(route.request().url())) }));
  }
  const page = await context.newPage();
  page.on('pageerror', (error) => faults.push(error.stack));
  page.on('console', (message) => /Content.Security.Policy/.test(message.text()) && faults.push(message.text()));
  page.on('request', (request) => new URL(request.url()).origin === new URL(node.base).origin || faults.push(request.url()));
  if (fragment !== undefined) await page.goto(node.base + fragment);
  return page;
}

/**
 * Saves NAME.png and NAME-narrow.png, scrolled to the locator `subject` if there is one. Fails if
 * the page is wider than the window.
 */
async function shot(page, name, subject) {
  for (const [file, size] of [[`${name}-narrow`, NARROW], [name, WIDE]]) {
    await page.setViewportSize(size);
    await subject?.evaluate((element) => element.scrollIntoView());
    await screenshot(page, file);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth),
      `${file}: the page is wider than the window`);
  }
}

/** Fails on an uncaught error, a request to another origin, or `MARKUP` that became an element. */
async function step(name, action) {
  try {
    await action();
    assert.deepEqual(faults, []);
    for (const page of openPages()) assert.equal(await page.locator('img[src=x]').count(), 0);
  } catch (error) {
    console.error(`failed: ${name}`, ...faults);
    await Promise.allSettled(openPages().map((page, i) => screenshot(page, `failure-${i}`)));
    throw error;
  }
  console.log(`ok: ${name}`);
}

/** Closes all pages and stops all brokers. */
async function cleanUp() {
  await browser?.close();
  browser = undefined;
  faults.length = 0;
  await brokers.stopBrokers();
}

module.exports = { ...brokers, MARKUP, NARROW, WIDE, cleanUp, openPage, shot, step };
