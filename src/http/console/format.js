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
 * A sum over partitions, of which some may be offline. It is then a lower bound, or unknown.
 * @type {(sum: number, offline: unknown, format?: (value: number) => string) => string}
 */
export function knownSum(sum, offline, format = count) {
  if (!offline) return format(sum);
  return sum > 0 ? `${format(sum)}+` : 'unknown';
}

/**
 * In the largest unit that fits, such as "1.5 hours".
 * @param {number} milliseconds
 */
export function duration(milliseconds) {
  const units = Object.entries({ day: 86_400_000, hour: 3_600_000, minute: 60_000 });
  const [unit, length] = units.find((entry) => milliseconds >= entry[1]) ?? ['second', 1000];
  const amount = count(milliseconds / length);
  return `${amount} ${unit}${amount === '1' ? '' : 's'}`;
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
