// JSON that keeps every digit of a record's timestamp. The server writes a time without a date as a
// number of 64 bits, which JavaScript would round. Such a number is held as a string of digits.
// The patterns cannot match inside a string, where a quote is escaped.

/** @type {(text: string) => any} */
export const parseExact = (text) => JSON.parse(text.replace(/([{,]"timestamp":)(-?\d{16,})/g,
  (field, name, digits) => (Number.isSafeInteger(Number(digits)) ? field : `${name}"${digits}"`)));

/** @param {import('./api.js').LogRecord} record */
export const stringifyExact = (record) => JSON.stringify(record).replace(/([{,]"timestamp":)"(-?\d+)"/, '$1$2');
