// Throughput charts. The server reports totals; rates are the differences between two polls.
import { h } from './dom.js';
import { count, knownSum, size } from './format.js';

/**
 * @typedef {import('./api.js').Topic} Topic
 * @typedef {'records_in' | 'bytes_in' | 'bytes_out'} Counter
 * @typedef {{at: number, partial: boolean} & Record<Counter, number>} Sample `partial`: topics are left out.
 */

const WINDOW_MS = 120_000;

/** @type {(tag: string, attributes: Record<string, string>, ...children: Node[]) => Element} */
function svg(tag, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

/**
 * @param {string} title
 * @param {Sample[]} samples
 * @param {[string, Counter][]} series
 * @param {(value: number) => string} format
 * @param {number} base the top of the scale is a power of this, times 2, 4, 8, ...
 */
function chart(title, samples, series, format, base) {
  const last = samples.at(-1);
  const peak = Math.max(1, ...series.flatMap(([, name]) => samples.map((sample) => sample[name])));
  let top = 2 * base ** Math.floor(Math.log(peak) / Math.log(base));
  while (top < peak) top *= 2;
  const x = (/** @type {Sample} */ sample) => 100 - 100 * ((last?.at ?? 0) - sample.at) / WINDOW_MS;
  const lines = !last ? [] : series.map(([, name], i) => {
    const points = samples.map((sample) => `${x(sample)},${100 - 100 * sample[name] / top}`).join(' ');
    return svg('g', { class: `series-${i}` },
      svg('polygon', { points: `${x(samples[0])},100 ${points} 100,100` }),
      svg('polyline', { points }));
  });
  return h('section', { class: 'card padded' },
    h('div', { class: 'row' }, h('h2', { class: 'grow' }, title), ...series.map(([label, name], i) =>
      h('span', { class: `series-${i}` }, `● ${label} ${last ? knownSum(last[name], last.partial, format) : '…'}`))),
    h('div', { class: 'plot' },
      h('div', { class: 'scale' }, ...[top, top / 2, 0].map((value) => h('span', {}, format(value)))),
      svg('svg', { viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true' },
        ...['0', '50', '100'].map((y) => svg('line', { x1: '0', x2: '100', y1: y, y2: y })), ...lines),
      h('div', { class: 'times' }, h('span', {}, '2 min ago'), h('span', {}, 'now'))));
}

export class Throughput {
  /** @type {Sample[]} */
  #samples = [];
  /** @type {{at: number, topics: Map<string, Topic>} | null} */
  #before = null;

  /** @param {Topic[]} topics */
  add(topics) {
    const at = performance.now();
    const before = this.#before;
    if (before && at - before.at < 500) return;
    this.#before = { at, topics: new Map(topics.map((topic) => [topic.name, topic])) };
    if (!before) return;
    // Each leader has totals of its own, which also fall when it restarts.
    const comparable = topics.filter(({ name, traffic_id: id }) => id !== null && id === before.topics.get(name)?.traffic_id);
    const rate = (/** @type {Counter} */ name) => 1000 / (at - before.at) * comparable.reduce(
      (sum, topic) => sum + Math.max(0, (topic[name] ?? 0) - (before.topics.get(topic.name)?.[name] ?? 0)), 0);
    this.#samples = this.#samples.filter((sample) => at - sample.at <= WINDOW_MS);
    this.#samples.push({
      at, partial: comparable.length < topics.length,
      records_in: rate('records_in'), bytes_in: rate('bytes_in'), bytes_out: rate('bytes_out'),
    });
  }

  render() {
    return h('div', { class: 'charts' },
      chart('Records per second', this.#samples, [['in', 'records_in']], count, 10),
      chart('Bytes per second', this.#samples, [['in', 'bytes_in'], ['out', 'bytes_out']], size, 1024));
  }
}
