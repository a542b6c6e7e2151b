// Browses and searches the manual through file:// addresses. Arguments: the site, and a folder for screenshots.
const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { after, afterEach, before, beforeEach, test } = require('node:test');
const { pathToFileURL } = require('node:url');
const { chromium } = require('playwright-core');

const [site, shots] = process.argv.slice(2).map((folder) => path.resolve(folder));
const BASE = `${pathToFileURL(site)}/`;
const SIZES = { desktop: { width: 1280, height: 900 }, phone: { width: 390, height: 800 } };
const PAGES = fs.readdirSync(site, { recursive: true }).filter((file) => file.endsWith('.html') && file !== '404.html');
const read = (file) => fs.readFileSync(path.join(site, file), 'utf8');

let browser, page, faults;

before(async () => {
  browser = await chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ['--host-resolver-rules=MAP * ~NOTFOUND', '--no-proxy-server', '--disable-quic', '--disable-gpu'],
  });
});
after(() => browser.close());

beforeEach(async () => {
  faults = [];
  page = await browser.newPage({ viewport: SIZES.desktop, reducedMotion: 'reduce', offline: true });
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => faults.push(error.stack));
  page.on('request', (request) => request.url().startsWith(BASE) || faults.push(`outside: ${request.url()}`));
  page.on('requestfailed', (request) => {
    const { errorText } = request.failure();
    if (errorText !== 'net::ERR_ABORTED') faults.push(`${errorText}: ${request.url()}`); // leaving a page aborts its requests
  });
});
afterEach(async () => {
  await page.close();
  assert.deepEqual(faults, []);
});

/** Returns the links to the results, once the search of the text has ended. */
async function search(query, from = 'index.html') {
  await page.goto(BASE + from);
  const isPhone = page.viewportSize().width === SIZES.phone.width;
  await (isPhone ? page.locator('.md-header__button[for=__search]') : page.getByRole('textbox', { name: 'Search' })).click();
  await page.locator('.md-search-result__meta', { hasText: 'Type to start searching' }).waitFor();
  await page.keyboard.insertText(query);
  await page.keyboard.press('End');
  await page.locator('.md-search-result__meta', { hasText: 'matching document' }).waitFor({ state: 'attached' });
  return page.locator('.md-search-result__link');
}

const targetIsShown = () => page.waitForFunction(() => {
  const top = document.querySelector(':target')?.getBoundingClientRect().top;
  return top > 0 && top < innerHeight;
});

for (const [query, expected] of [
  ['open_reader', 'reference/api/log.html?h=open_reader#Log.open_reader'],
  ['varve_append', 'reference/api/c.html?h=varve_append#varve_append'],
  ['fsync', '.html'],
  ['dead letter', 'queue'],
  ['DLQ', 'broker/queues.html'],
  ['WAL', 'log/write-ahead-log.html'],
  ['Models of state machines', 'internals/testing.html'],
]) {
  test(`the search finds ${query}`, async () => {
    const results = await search(query);
    const result = results.and(page.locator(`[href*="${expected}"]:visible`)).first();
    await result.waitFor();
    await page.screenshot({ path: `${shots}/search-${query.replaceAll(' ', '-')}.png` });
    await result.click();
    await page.waitForURL(/\?h=/);
    assert.match(await page.locator('article.md-content__inner').innerText(), RegExp(query.replace(' ', '[ -]'), 'i'));
  });
}

for (const [query, expected] of [
  ['--insecure', 'reference/configuration.html#row-insecure'],
  ['--tls-ca', 'reference/cli.html#row-tls-ca'],
  ['ENOSPC', 'reference/errors.html#row-ENOSPC'],
  ['Errc::no_space', 'reference/errors.html#row-no_space'],
  ['Log::append', 'reference/api/log.html#Log.append'],
  ['varve_append', 'reference/api/c.html#varve_append'],
  ['retention.ms', 'reference/stream-options.html#row-retention.ms'],
  ['Options::segment_bytes', '#Options.segment_bytes'],
  ['varve_records_appended_total', 'reference/metrics.html#row-records_appended_total'],
  ['open-timeout', 'log/command.html#row-open-timeout'],
  ['--open-timeout 5s', 'log/command.html#row-open-timeout'],
  ['varve append jobs --open-timeout=5s', 'log/command.html#row-open-timeout'],
  ['min.insync.replicas=2', '#row-min.insync.replicas'],
  ['log_bytes_max', 'log/options.html#row-log_bytes_max'],
  ['retention_age_ms=1000', 'log/options.html#row-retention.bytes'],
  ['VARVE_ERROR_NO_SPACE', 'reference/errors.html#row-no_space'],
  ['varve.Code.NO_SPACE', 'reference/errors.html#row-no_space'],
  ['varve.Error: open for writing elsewhere: /var/lib/orders', 'reference/errors.html#row-locked'],
  ['varve::Log::append()', 'reference/api/log.html#Log.append'],
  ['full disk', 'log/backup.html#full-disk'],
  ['the disk is full', 'log/backup.html#full-disk'],
  ['torn_tail', 'reference/logging.html#row-torn_tail'],
]) {
  test(`the first result for ${query} is its definition, and Enter opens it`, async () => {
    const first = (await search(query)).first();
    assert.ok((await first.getAttribute('href')).endsWith(expected), await first.getAttribute('href'));
    await page.screenshot({ path: `${shots}/name-${query.replace(/\W+/g, '-')}.png` });
    await page.keyboard.press('Enter');
    await page.waitForURL((url) => url.href.endsWith(expected));
    await targetIsShown();
  });
}

test('a definition on the open page closes the search', async () => {
  const first = (await search('--insecure', 'reference/configuration.html')).first();
  await first.click();
  await page.locator('#__search:not(:checked)').waitFor({ state: 'attached' });
});

test('on a phone, the page moves to a definition that it holds', async () => {
  await page.setViewportSize(SIZES.phone);
  const first = (await search('--tls-ca', 'reference/cli.html')).first();
  await page.locator('body[data-md-scrolllock]').waitFor({ state: 'attached' });
  await page.screenshot({ path: `${shots}/search-phone.png` });
  await first.click();
  await page.locator('body:not([data-md-scrolllock])').waitFor({ state: 'attached' });
  await targetIsShown();
  await page.screenshot({ path: `${shots}/definition-phone.png` });
});

// tests/cli compares these two pages with the command's help.
test('every flag of the command has a definition', async () => {
  const flags = new Set();
  for (const file of ['log/command.html', 'reference/cli.html']) {
    await page.goto(BASE + file);
    const texts = await page.locator('article p > code:first-child, td:first-child code').allTextContents();
    for (const text of texts.filter((code) => /^(varve |-)/.test(code))) text.match(/--[a-z][\w-]*/g)?.forEach((flag) => flags.add(flag));
  }
  assert.ok(flags.has('--yes') && flags.size > 100);
  const lacking = await page.locator('[data-md-component=search-query]').evaluate((field, all) => all.filter((flag) => {
    field.value = flag;
    field.dispatchEvent(new Event('input'));
    return document.querySelector('.names mark')?.textContent !== flag;
  }), [...flags]);
  assert.deepEqual(lacking, []);
});

test('on a phone, every page and every cell of its tables fits the screen', async () => {
  await page.setViewportSize(SIZES.phone);
  const wide = [];
  for (const file of PAGES.filter((name) => !name.startsWith('source/') && read(name).includes('<table'))) {
    await page.goto(BASE + file);
    await page.locator('.md-typeset__table').first().waitFor({ state: 'attached' });
    const cut = await page.locator('html, td').evaluateAll((parts) => parts
      .filter((part) => part.getBoundingClientRect().left + part.scrollWidth > innerWidth + 1)
      .map((part) => part.textContent.trim().slice(0, 40)));
    if (cut.length > 0) wide.push(`${file}: ${cut[0]}`);
  }
  assert.deepEqual(wide, []);
});

for (const file of ['configuration', 'cli', 'errors', 'metrics']) {
  test(`the tables of ${file} break no name`, async () => {
    for (const [device, size] of Object.entries(SIZES)) {
      await page.setViewportSize(size);
      await page.goto(`${BASE}reference/${file}.html`);
      await page.locator('.md-typeset__table').first().evaluate((table) => {
        table.scrollIntoView();
        scrollBy(0, -170);
      });
      await page.screenshot({ path: `${shots}/table-${file}-${device}.png` });
      const broken = await page.locator('td code').evaluateAll((codes) => codes
        .filter((code) => !code.textContent.includes(' '))
        .filter((code) => new Set([...code.getClientRects()].map((box) => box.top)).size > 1)
        .map((code) => code.textContent));
      assert.deepEqual(broken, [], device);
      if (file !== 'configuration' || device === 'phone') continue; // others may scroll on a desktop
      const overflows = await page.locator('.md-typeset__scrollwrap, table').evaluateAll((tables) => tables
        .filter((table) => table.scrollWidth > table.clientWidth + 1).map((table) => table.innerText.slice(0, 80)));
      assert.deepEqual(overflows, []);
    }
  });
}

for (const [name, file] of Object.entries({
  index: 'index.html', guide: 'log/queue.html', api: 'reference/api.html', log: 'reference/api/log.html',
  configuration: 'reference/configuration.html',
})) {
  test(`${file} fits a desktop and a phone`, async () => {
    for (const [device, size] of Object.entries(SIZES)) {
      await page.setViewportSize(size);
      await page.goto(BASE + file);
      await page.screenshot({ path: `${shots}/${name}-${device}.png` });
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), device);
    }
  });
}

test('the reference shows signatures and comments as they are written', async () => {
  await page.goto(`${BASE}reference/api/records.html`);
  const text = await page.locator('article.md-content__inner').innerText();
  assert.ok(text.includes('A Result<bool> or Result<std::optional<T>> is not tested as such'));
  assert.ok(text.includes('OwnedRecord to_owned(const RecordView& record);'));
  assert.ok(text.includes('"<meaning of the code>: <context>"'));
  await page.goto(`${BASE}reference/api/python.html`);
  assert.equal(await page.locator('.declaration', { hasText: /^Log\.__init__¶$/ }).count(), 1);
});

test('a link to a header shows the header', async () => {
  await page.goto(`${BASE}reference/api/log.html`);
  await page.getByRole('link', { name: '<varve/log.hpp>' }).click();
  await page.getByText('class VARVE_EXPORT Log {').waitFor();
});

test('every diagram is drawn', async () => {
  const files = PAGES.filter((file) => read(file).includes('class="mermaid"'));
  assert.notEqual(files.length, 0);
  for (const file of files) {
    await page.goto(BASE + file);
    // Material replaces each <pre> with a <div> whose drawing is in a closed shadow root.
    await page.locator('div.mermaid').nth(read(file).split('class="mermaid"').length - 2).waitFor();
    for (const diagram of await page.locator('div.mermaid').all()) {
      assert.ok((await diagram.boundingBox()).height > 50, file);
    }
    await page.locator('div.mermaid').first().screenshot({ path: `${shots}/diagram-${path.parse(file).name}.png` });
  }
});

test('every page loads only files of the site, and its relative links lead to such files', () => {
  assert.ok(PAGES.length > 100);
  const broken = [];
  for (const file of PAGES) {
    for (const [, tag, address] of read(file).matchAll(/<(a|img|link|script)\b[^>]*? (?:href|src)="([^"]*)"/g)) {
      const url = new URL(address, BASE + file);
      if (tag === 'a' && url.protocol !== 'file:') continue;
      if (!url.href.startsWith(BASE) || !fs.statSync(url, { throwIfNoEntry: false })?.isFile()) {
        broken.push(`${file}: ${address}`);
      }
    }
  }
  assert.deepEqual(broken, []);
});
