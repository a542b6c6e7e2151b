// The bytes of a key, value or header, and their forms as text.

/** @typedef {NonNullable<import('./api.js').Data>} Content */

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** @type {(data: Content) => Uint8Array} */
export function bytesOf(data) {
  if (typeof data === 'string') return new TextEncoder().encode(data);
  const binary = atob(data.base64);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = binary.charCodeAt(i);
  return bytes;
}

/**
 * Bytes that are not UTF-8 become U+FFFD.
 * @param {Uint8Array} bytes
 */
export const utf8 = (bytes) => decoder.decode(bytes);

/** @param {Content} data */
export const textOf = (data) => (typeof data === 'string' ? data : utf8(bytesOf(data)));

/**
 * The text with each of JSON's escapes replaced by its character, as a search on the server reads it.
 * @param {string} text
 */
export const unescaped = (text) => text.replace(/\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/g, (escape) => JSON.parse(`"${escape}"`));

/**
 * Binary data is often valid UTF-8, but then it has control characters.
 * @param {string} text
 */
export const isPlainText = (text) => !/(?![\n\r\t])[\p{Cc}\ufffd]/u.test(text);

/** @param {Uint8Array} bytes */
export const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');

/** @param {Uint8Array} bytes */
const ascii = (bytes) =>
  Array.from(bytes, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');

/** @type {(bytes: Uint8Array, hexMax: number, textMax: number) => string} */
export function hexBesideText(bytes, hexMax, textMax) {
  const more = (/** @type {number} */ max) => (bytes.length > max ? '…' : '');
  return `${hex(bytes.subarray(0, hexMax))}${more(hexMax)} |${ascii(bytes.subarray(0, textMax))}${more(textMax)}|`;
}

/**
 * Lines of `width` bytes: the position, the bytes in hexadecimal, and the same as ASCII.
 * @type {(bytes: Uint8Array, width: number) => string}
 */
export function hexDump(bytes, width) {
  const digits = Math.max(4, bytes.length.toString(16).length);
  const lines = [];
  for (let position = 0; position < bytes.length; position += width) {
    const row = bytes.subarray(position, position + width);
    lines.push(`${position.toString(16).padStart(digits, '0')}  ${hex(row).padEnd(3 * width)} ${ascii(row)}`);
  }
  return lines.join('\n');
}

/**
 * Splits off a schema registry's prefix: a zero byte and a positive big-endian id of 32 bits.
 * @param {Uint8Array} bytes
 */
export function registryFrame(bytes) {
  if (bytes.length <= 5 || bytes[0] !== 0) return null;
  const schemaId = new DataView(bytes.buffer, bytes.byteOffset).getInt32(1);
  return schemaId > 0 ? { schemaId, payload: bytes.subarray(5) } : null;
}
