// The fields that say which records are wanted: a filter in the browser, or a search on the server.
import { h, select } from './dom.js';
import { timeOf } from './format.js';
import { bytesOf, hex, textOf, unescaped } from './record_bytes.js';

/** @typedef {import('./api.js').LogRecord} LogRecord */

// The server merges no more.
const MERGED_PARTITIONS_MAX = 500;

export class RecordQuery {
  text = h('input', { name: 'filter', type: 'search', placeholder: 'Type to filter, Enter to search' });
  #part = select('in', [['', 'Everything'], ['key', 'Key'], ['value', 'Value'], ['headers', 'Headers']]);
  #form = select('match', [['any', 'Text, any case'], ['exact', 'Text, exact case'], ['hex', 'Hex bytes']]);
  #order = select('order', [['oldest', 'Oldest first'], ['newest', 'Newest first'], ['partition', 'By partition']]);
  #from = h('input', { name: 'from', type: 'datetime-local', step: '1' });
  #until = h('input', { name: 'until', type: 'datetime-local', step: '1' });
  #inForce = h('span', { class: 'warn' });
  options = h('details', {}, h('summary', {}, 'Search options', this.#inForce), h('div', { class: 'row' },
    h('label', {}, 'Look in', this.#part), h('label', {}, 'Match', this.#form), h('label', {}, 'Order', this.#order),
    h('div', { class: 'row' },
      h('label', {}, 'From (local time)', this.#from), h('label', {}, 'Before (local time)', this.#until))));

  /**
   * @param {number} partitions how many the topic has
   * @param {() => void} changed
   */
  constructor(partitions, changed) {
    this.#order.options[2].defaultSelected = partitions > MERGED_PARTITIONS_MAX;
    for (const field of this.#fields) {
      field.addEventListener('input', () => {
        this.text.setCustomValidity('');
        this.#until.setCustomValidity('');
        this.#showInForce();
        changed();
      });
    }
  }

  /** The options also filter the list and the live tail, so they stay visible when they are closed. */
  #showInForce() {
    this.#inForce.textContent = this.#conditions.length ? `: ${this.#conditions.join(', ')}` : '';
  }

  get #conditions() {
    return [
      { exact: 'exact case', hex: 'as hex' }[this.#form.value],
      this.#part.value && `in the ${this.#part.value}`,
      this.#from.value && `from ${this.#from.value.replace('T', ' ')}`,
      this.#until.value && `before ${this.#until.value.replace('T', ' ')}`,
    ].filter(Boolean);
  }

  get #fields() {
    return [this.text, this.#part, this.#form, this.#from, this.#until];
  }

  get #hexPairs() {
    return this.text.value.toLowerCase().match(/\S\S?/g) ?? [];
  }

  get #range() {
    const [from, until] = [this.#from, this.#until].map(({ value }) => (value ? Date.parse(value) : undefined));
    return { from, until };
  }

  get empty() {
    return !this.text.value && !this.#from.value && !this.#until.value;
  }

  clear() {
    this.text.value = this.#from.value = this.#until.value = '';
    this.#part.selectedIndex = this.#form.selectedIndex = 0;
    this.#order.value = this.#order.options[2].defaultSelected ? 'partition' : 'oldest';
    this.#showInForce();
  }

  /** Points the user to the first field that is wrong, if any. */
  validate() {
    const { from = -Infinity, until = Infinity } = this.#range;
    const badHex = this.#form.value === 'hex' && this.#hexPairs.some((pair) => !/[0-9a-f]{2}/.test(pair));
    this.text.setCustomValidity(badHex ? 'Enter pairs of hexadecimal digits, such as ff 00 1a.' : '');
    this.#until.setCustomValidity(from < until ? '' : 'Enter a time after the start of the range.');
    const wrong = this.#fields.find((field) => !field.validity.valid);
    if (wrong) this.options.open = true;
    return wrong?.reportValidity() ?? true;
  }

  get order() {
    return this.#order.selectedOptions[0].text.toLowerCase();
  }

  /** The body of a search request. */
  body() {
    const text = this.#form.value !== 'hex' ? this.text.value
      : { base64: btoa(this.#hexPairs.map((pair) => String.fromCharCode(parseInt(pair, 16))).join('')) };
    return {
      text, ignore_case: this.#form.value === 'any', ...this.#range,
      oldest_first: this.#order.value === 'oldest', newest_first: this.#order.value === 'newest',
      ...(this.#part.value && { in: [this.#part.value] }),
    };
  }

  /** The conditions in words, because the options may be closed or edited during a search. */
  describe() {
    return [...(this.text.value ? [`“${this.text.value}”`] : []), ...this.#conditions];
  }

  /** @param {import('./api.js').Data} data */
  #occursIn(data) {
    if (data === null) return false;
    if (this.#form.value === 'hex') return hex(bytesOf(data)).includes(this.#hexPairs.join(' '));
    const folded = (/** @type {string} */ text) => (this.#form.value === 'exact' ? text : text.toLowerCase());
    const [text, wanted] = [textOf(data), folded(this.text.value)];
    return folded(text).includes(wanted) || folded(unescaped(text)).includes(wanted);
  }

  /** @param {LogRecord} record */
  matches({ timestamp, key, value, headers }) {
    const { from = -Infinity, until = Infinity } = this.#range;
    const time = timeOf(timestamp);
    if (time < from || time >= until) return false;
    if (!this.text.value) return true;
    /** @type {Record<string, import('./api.js').Data[]>} */
    const parts = { key: [key], value: [value], headers: headers.flatMap((one) => [one.name, one.value]) };
    return (parts[this.#part.value] ?? Object.values(parts).flat()).some((data) => this.#occursIn(data));
  }
}
