// Numbers, times and record contents as text.

/** @param {number} value */
export const count = (value) => value.toLocaleString('en', { maximumFractionDigits: 1 });

/** @param {number} bytes */
export function size(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  return `${count(power ? bytes / 1024 ** power : Math.round(bytes))} ${units[power]}`;
}

/**
 * A sum that may lack some of its parts. It is then a lower bound, or unknown.
 * @type {(sum: number | null, partial?: unknown, format?: (value: number) => string) => string}
 */
export function knownSum(sum, partial, format = count) {
  if (sum === null || (partial && !sum)) return 'unknown';
  return format(sum) + (partial ? '+' : '');
}

const TIME_UNITS = Object.entries({ day: 86_400_000, hour: 3_600_000, minute: 60_000, second: 1000 });
const SIZE_UNITS = Object.entries(
  { TiB: 2 ** 40, TB: 1e12, GiB: 2 ** 30, GB: 1e9, MiB: 2 ** 20, MB: 1e6, KiB: 2 ** 10, kB: 1e3 });

/** @type {(amount: string, unit: string) => string} */
const plural = (amount, unit) => `${amount} ${unit}${amount === '1' ? '' : 's'}`;

/**
 * The largest unit in which `count` need not round the value.
 * @type {(value: number, units: [string, number][]) => [string, number] | undefined}
 */
const exactUnit = (value, units) => units.find(([, length]) => value >= length && (10 * value) % length === 0);

/**
 * For settings, which must not be rounded: "25 hours", not "1 day".
 * @param {number} milliseconds
 */
export function exactDuration(milliseconds) {
  const unit = exactUnit(milliseconds, TIME_UNITS);
  return unit ? plural(count(milliseconds / unit[1]), unit[0]) : `${count(milliseconds)} ms`;
}

/** @param {number} bytes */
export function exactSize(bytes) {
  const [unit, length] = exactUnit(bytes, SIZE_UNITS) ?? ['B', 1];
  return `${count(bytes / length)} ${unit}`;
}

/**
 * In the largest unit that fits, such as "1.5 hours".
 * @param {number} milliseconds
 */
export function duration(milliseconds) {
  const [unit, length] = TIME_UNITS.find((entry) => milliseconds >= entry[1]) ?? ['second', 1000];
  return plural(count(milliseconds / length), unit);
}

/**
 * The server writes a time as a number if it has no date.
 * @param {string | number} timestamp
 */
export const timeOf = (timestamp) => (/^-?\d+$/.test(`${timestamp}`) ? Number(timestamp) : Date.parse(`${timestamp}`));

/**
 * Local time, with milliseconds.
 * @param {string | number} timestamp
 */
export function time(timestamp) {
  const utc = new Date(timeOf(timestamp));
  const local = new Date(utc.getTime() - utc.getTimezoneOffset() * 60_000);
  if (Number.isNaN(local.getTime())) return `${timestamp} ms`;
  return local.toISOString().replace('T', ' ').replace('Z', '');
}

/** @param {string} character */
const escaped = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

/**
 * Shows control, direction and zero-width characters, which could disguise a text, as escapes.
 * @param {string} text
 */
export const visible = (text) =>
  text.replace(/(?!\r?\n|\t)[\p{Cc}\p{Bidi_Control}\u200b\u2028\u2029\u2060\ufeff]/gu, escaped);

/** @param {string} text */
export const oneLine = (text) => text.replace(/[\r\n]/g, escaped);

/**
 * Indents a JSON object or array token by token, because parsing would round large numbers.
 * @param {string} text
 * @returns {{text: string, kind: string}[] | null} null if it is not one, or too large to format
 */
export function jsonTokens(text) {
  try {
    if (text.length > 200_000 || !/^\s*[[{]/.test(text) || !JSON.parse(text)) return null;
  } catch {
    return null;
  }
  const tokens = text.match(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g) ?? [];
  let depth = 0;
  const newline = () => '\n' + '  '.repeat(Math.min(depth, 20));
  return tokens.map((token, i) => {
    if (token === '{' || token === '[') depth += 1;
    if (token === '}' || token === ']') {
      depth -= 1;
      return { text: newline() + token, kind: '' };
    }
    if (token === '{' || token === '[' || token === ',') return { text: token + newline(), kind: '' };
    if (token === ':') return { text: ': ', kind: '' };
    if (token[0] !== '"') return { text: token, kind: 'json-literal' };
    return { text: token, kind: tokens[i + 1] === ':' ? 'json-name' : 'json-string' };
  });
}
