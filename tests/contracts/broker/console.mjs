// Runs the console's own modules without a browser.
//
//   node console.mjs MODULES URL export TOPIC     prints the file that Export saves
//   node console.mjs MODULES URL produce TOPIC    produces the form's fields, given as JSON on standard input
import { readFileSync } from 'node:fs';

const [modules, origin, action, topic] = process.argv.slice(2);
globalThis.location = { origin, pathname: '/' };
globalThis.addEventListener = () => {};
const { request, topicPath } = await import(`${modules}/api.js`);

async function exported() {
  const { exportFile } = await import(`${modules}/record_export.js`);
  const records = [];
  for (const { partition } of (await request(topicPath(topic))).partitions) {
    // A list has only the beginning of a large record, and the newest first.
    const page = await request(`${topicPath(topic)}/partitions/${partition}/records?max=1000&truncate=12`);
    records.push(...page.records.reverse());
  }
  return (await exportFile(topic, records)).text();
}

async function produce() {
  const { sendRecord } = await import(`${modules}/dialogs.js`);
  await sendRecord(await request(topicPath(topic)), JSON.parse(readFileSync(0, 'utf8')));
}

try {
  if (action === 'export') process.stdout.write(await exported());
  else await produce();
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
