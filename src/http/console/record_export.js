// Saves records as JSON Lines, in the form that the API and `varve produce --json` take.
import { wholeRecord } from './api.js';
import { size, timeOf } from './format.js';
import { stringifyExact } from './record_json.js';

const BYTES_MAX = 256 * 1024 * 1024;
// The browser reads the content after the click, and does not say when it is done.
const DOWNLOAD_MS = 60_000;

/** @typedef {{partition: number, offset: number, time: number, key: string | null, text: string}} Line */

/**
 * Merges the partitions by timestamp, and keeps the order within each.
 * @type {(lines: Line[]) => Line[]}
 */
function merged(lines) {
  /** @type {Map<number, number>} */
  const newest = new Map();
  return [...lines].sort((a, b) => a.partition - b.partition || a.offset - b.offset).map((line) => {
    const time = Math.max(line.time, newest.get(line.partition) ?? -Infinity);
    newest.set(line.partition, time);
    return { line, time };
  }).sort((a, b) => a.time - b.time).map(({ line }) => line);
}

/**
 * A key moves when partitions are added. Its records are merged on their own too, because another
 * key's timestamp from the future would hold back those in its old partition.
 * @type {(lines: Line[]) => Line[]}
 */
function inOrderOfKeys(lines) {
  const all = merged(lines);
  /** @type {Map<string, number[]>} */
  const places = new Map();
  all.forEach(({ key }, place) => {
    if (key !== null && !places.get(key)?.push(place)) places.set(key, [place]);
  });
  for (const own of places.values()) {
    merged(own.map((place) => all[place])).forEach((line, index) => { all[own[index]] = line; });
  }
  return all;
}

/**
 * The content of the file. Throws an Error whose message can be shown.
 * @type {(topic: string, records: import('./api.js').LogRecord[], signal?: AbortSignal) => Promise<Blob>}
 */
export async function exportFile(topic, records, signal) {
  const encoder = new TextEncoder();
  const lines = [];
  let bytes = 0;
  for (const listed of [...records]) {
    const record = await wholeRecord(topic, listed, signal);
    const text = `${stringifyExact(record)}\n`;
    bytes += encoder.encode(text).length;
    if (bytes > BYTES_MAX) throw new Error(`An export is limited to ${size(BYTES_MAX)}. Use varve consume --json for more.`);
    const { partition, offset, timestamp, key } = record;
    lines.push({ partition, offset, time: timeOf(timestamp), key: key === null ? null : JSON.stringify(key), text });
  }
  return new Blob(inOrderOfKeys(lines).map(({ text }) => text), { type: 'application/jsonl' });
}

/**
 * Saves nothing if exportFile throws.
 * @type {(topic: string, records: import('./api.js').LogRecord[], signal: AbortSignal) => Promise<void>}
 */
export async function exportRecords(topic, records, signal) {
  const href = URL.createObjectURL(await exportFile(topic, records, signal));
  Object.assign(document.createElement('a'), { href, download: `${topic}.jsonl` }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
}
