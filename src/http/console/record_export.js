// Saves records as JSON Lines, in the form that the API and `varve produce --json` take.
import { wholeRecord } from './api.js';
import { size } from './format.js';

const BYTES_MAX = 256 * 1024 * 1024;
// The browser reads the content after the click, and does not say when it is done.
const DOWNLOAD_MS = 60_000;

/**
 * Writes them by partition and offset, so that a copy keeps their order. Throws an Error whose
 * message can be shown, and then saves nothing.
 * @type {(topic: string, records: import('./api.js').LogRecord[], signal: AbortSignal) => Promise<void>}
 */
export async function exportRecords(topic, records, signal) {
  const lines = [];
  let bytes = 0;
  for (const record of [...records].sort((a, b) => a.partition - b.partition || a.offset - b.offset)) {
    const line = new Blob([JSON.stringify(await wholeRecord(topic, record, signal)), '\n']);
    bytes += line.size;
    if (bytes > BYTES_MAX) throw new Error(`An export is limited to ${size(BYTES_MAX)}. Use varve consume --json for more.`);
    lines.push(line);
  }
  const href = URL.createObjectURL(new Blob(lines, { type: 'application/jsonl' }));
  Object.assign(document.createElement('a'), { href, download: `${topic}.jsonl` }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
}
