// Durations and sizes as people type them. The units are those of the `varve` command.

const DAY = 86_400_000n;

/** @type {[RegExp, bigint][]} */
const DURATION_UNITS = [
  [/^(ms|msec|millis|milliseconds?)$/, 1n],
  [/^(s|secs?|seconds?)$/, 1000n],
  [/^(m|mins?|minutes?)$/, 60_000n],
  [/^(h|hrs?|hours?)$/, 3_600_000n],
  [/^(d|days?)$/, DAY],
  [/^(w|weeks?)$/, 7n * DAY],
  [/^(mos?|mon|months?)$/, 30n * DAY],
  [/^(y|years?)$/, 365n * DAY],
];

// Separators count only between groups of three, so that the decimal comma of 1,5 is refused.
const AMOUNT = /([1-9]\d{0,2}(?:[,_]\d{3})+|\d+|(?=\.\d))(?:\.(\d+))? *([a-z]*) */gy;

/**
 * The sum of amounts such as "1h 30m", or null if the text is something else.
 * @type {(text: string, unitOf: (name: string) => bigint | undefined, partsMax: number) => bigint | null}
 */
function sumOf(text, unitOf, partsMax) {
  const parts = [...text.matchAll(AMOUNT)];
  if (!parts.length || parts.length > partsMax || parts.map(([part]) => part).join('') !== text) return null;
  let sum = 0n;
  for (const [, whole, fraction = '', name] of parts) {
    const unit = unitOf(name);
    if (!unit || (unit === 1n && fraction)) return null;
    sum += BigInt(whole.replace(/[,_]/g, '') + fraction) * unit / 10n ** BigInt(fraction.length);
  }
  return sum;
}

/** @param {string} name */
const durationUnit = (name) => DURATION_UNITS.find(([names]) => names.test(name))?.[1];

/** @param {string} name */
function sizeUnit(name) {
  if (/^(b|bytes?|)$/.test(name)) return 1n;
  if (!/^[kmgtp](i|ib|b)?$/.test(name)) return undefined;
  return (name[1] === 'b' ? 1000n : 1024n) ** BigInt('kmgtp'.indexOf(name[0]) + 1);
}

/**
 * Months that are taken for minutes would delete records, so "6M" and "1y6m" are not guessed.
 * @param {string} text
 */
const mayMeanMonths = (text) => !/\d *[hs]/i.test(text) && (/\d *M(?![a-zA-Z])/.test(text)
  || /\d *m(?![a-z]).*\d *[ywd]|\d *y.*\d *m(?![a-z])/i.test(text));

/**
 * A stored setting as people type it: a duration has the largest unit that divides it.
 * @type {(name: string, value: string) => string}
 */
export function typedValue(name, value) {
  if (!name.endsWith('.ms') || !/^[1-9]\d*$/.test(value)) return value;
  const [unit, length] = Object.entries({ d: DAY, h: 3_600_000n, min: 60_000n, s: 1000n })
    .find((entry) => BigInt(value) % entry[1] === 0n) ?? ['ms', 1n];
  return `${BigInt(value) / length}${unit}`;
}

/**
 * A setting as the broker takes it. Throws an Error whose message can be shown.
 * @type {(name: string, typed: string) => string}
 */
export function settingValue(name, typed) {
  const text = typed.trim();
  const isDuration = name.endsWith('.ms');
  // Zero means "no limit" in many other settings.
  if (/^retention\.(ms|bytes)$/.test(name) && /^-?0+$/.test(text)) {
    throw new Error(`${name}: "${text}" is ambiguous. Write forever to keep all records, or ${isDuration ? '0s' : '0b'} to keep none.`);
  }
  if ((!isDuration && !name.endsWith('.bytes')) || /^(0|-\d+)$/.test(text)) return text;
  if (isDuration && /^[\d,_.]*\d$/.test(text)) {
    throw new Error(`${name}: "${text}" needs a unit. Write ${text}ms, ${text}s, ${text}min, ${text}h or ${text}d.`);
  }
  const lower = text.toLowerCase();
  if (lower === 'forever' || lower === 'unlimited') return '-1';
  const value = isDuration ? sumOf(lower, durationUnit, Infinity) : sumOf(lower, sizeUnit, 1);
  if (value === null) {
    throw new Error(`${name}: "${text}" is not ${isDuration
      ? 'a duration such as 500ms, 90s, 1h30m, 30d or 6mo' : 'a size such as 4096, 64MiB or 1.5GB'}.`);
  }
  if (isDuration && mayMeanMonths(text)) throw new Error(`${name}: "${text}" is ambiguous. Write mo for months or min for minutes.`);
  return `${value}`;
}
