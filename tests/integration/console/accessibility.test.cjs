// The keyboard's focus, and the contrast of coloured text.
const assert = require('node:assert/strict');
const { openPage, startNode, step } = require('./harness.cjs');

/** Runs in the page. Returns WCAG's contrast of each style, on each background that it can have. */
function contrasts() {
  const canvas = document.createElement('canvas').getContext('2d', { willReadFrequently: true });
  const luminance = (...layers) => {
    for (const colour of layers) {
      canvas.fillStyle = colour;
      canvas.fillRect(0, 0, 1, 1);
    }
    const [red, green, blue] = [...canvas.getImageData(0, 0, 1, 1).data].map((byte) => byte / 255)
      .map((part) => (part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4));
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue + 0.05;
  };
  const styles = ['warn', 'good', 'bad', 'muted'].flatMap((colour) => [colour, `badge ${colour}`])
    .concat('alert', 'alert warn', 'alert caution', 'success', 'json-name', 'json-string', 'json-literal');
  return styles.flatMap((className) => ['--page', '--card', '--hover'].map((ground) => {
    const style = globalThis.getComputedStyle(document.body.appendChild(Object.assign(document.createElement('div'), { className })));
    const [text, behind] = [luminance(style.color), luminance(style.getPropertyValue(ground), style.backgroundColor)];
    return { className, ground, ratio: Math.max(text / behind, behind / text) };
  }));
}

module.exports = async () => {
  const node = await startNode();
  await node.call('POST', 'v1/topics', { name: 'orders', partitions: 3 });
  await node.call('POST', 'v1/groups/billing/offsets', { offsets: [{ topic: 'orders', partition: 0, offset: 0 }] });
  const page = await openPage(node, 'permitted');

  await step('a link keeps the focus when a figure changes', async () => {
    for (const [fragment, links] of [['', 'tbody a'], ['topics', 'tbody a'], ['groups', 'tbody a'],
      ['groups/billing', 'tbody tr:nth-child(2) a'], ['topics/orders', '.tabs a:nth-child(2)']]) {
      await page.goto(`#/${fragment}`);
      await page.reload();
      const link = page.locator(links).last();
      await link.focus();
      const before = await link.elementHandle();
      await node.call('POST', 'v1/topics/orders/records?partition=0', { value: 'a' });
      await page.waitForFunction((old) => !old.isConnected, before);
      assert.ok(await link.evaluate((now) => now === document.activeElement), fragment);
    }
  });

  await step('coloured text has a contrast of 4.5', async () => {
    for (const colorScheme of ['light', 'dark']) {
      await page.emulateMedia({ colorScheme });
      assert.deepEqual((await page.evaluate(contrasts)).filter(({ ratio }) => ratio < 4.5), [], colorScheme);
    }
  });
};
