// The dialogs that create, change and delete a queue, and resend its dead letters.
import { queuePath, request } from './api.js';
import { button, h, select, warning } from './dom.js';
import { confirmAction, openForm } from './form.js';
import { count, knownSum } from './format.js';
import { settingForm } from './settings.js';
import { settingValue } from './units.js';

/** @typedef {import('./api.js').Queue} Queue */

const BACKOFF = 'share.redelivery.backoff.ms';
const DEAD_LETTERS = 'errors.deadletterqueue.topic.name';
const COPIES = 'errors.deadletterqueue.copy.record.enable';

export function createQueue() {
  const name = h('input', { name: 'name', required: '', autocomplete: 'off', placeholder: 'mail' });
  const topic = h('input', { name: 'topic', required: '', autocomplete: 'off' });
  const letters = h('input', { name: 'letters', autocomplete: 'off' });
  const start = select('start', [['earliest', 'The first record'], ['latest', 'New records'], ['time', 'A time']]);
  const time = h('input', { name: 'time', type: 'datetime-local', step: '1', required: '' });
  openForm('Create a queue', 'Create', {
    Name: name,
    Topic: topic,
    'Start at': start,
    [`Time (${Intl.DateTimeFormat().resolvedOptions().timeZone})`]: time,
    'Back-off, which doubles with each retry': h('input', { name: 'backoff', placeholder: '1s', autocomplete: 'off' }),
    Deliveries: h('input', { name: 'deliveries', type: 'number', min: '2', max: '32767', placeholder: '5' }),
    'Dead-letter topic': letters,
  }, async (values) => {
    const queue = values.name.trim();
    await request('v1/queues', {
      method: 'POST',
      body: {
        name: queue,
        topics: [values.topic.trim()],
        start: values.start,
        time: values.time && new Date(values.time).toISOString(),
        config: Object.fromEntries(Object.entries({
          [BACKOFF]: values.backoff.trim() && settingValue(BACKOFF, values.backoff),
          'share.delivery.count.limit': values.deliveries,
          [DEAD_LETTERS]: values.letters.trim(),
        }).filter(([, value]) => value)),
      },
    });
    location.hash = `#/queues/${encodeURIComponent(queue)}`;
  }, h('div', { class: 'muted' }, 'Empty fields get their defaults. Missing topics are created.'));
  // The name suggests the topic, until the user types there.
  name.addEventListener('input', () => {
    topic.defaultValue = name.value.trim();
    letters.placeholder = topic.defaultValue && `${topic.defaultValue}-dead`;
  });
  const update = () => {
    time.disabled = start.value !== 'time';
    time.parentElement?.toggleAttribute('hidden', time.disabled);
  };
  start.addEventListener('input', update);
  update();
}

/**
 * What a change of the dead-letter topic leaves behind. null selects the default, and '' no topic.
 * @type {(queue: Queue, topic: string | null) => string[]}
 */
function leftBehind({ dead, uncopied, dead_letter_topic: old }, topic) {
  if (!old || topic === old) return [];
  const copied = dead === null || uncopied === null ? null : dead - uncopied;
  return [
    copied === 0 ? '' : `Dead letters in ${old}: ${knownSum(copied)}. With another topic or none, the queue no longer `
      + 'counts or resends them, nor keeps them from retention. Resend them first to keep their jobs.',
    topic === '' ? `Jobs that fail for good will be skipped, and so will those that are not copied yet: ${knownSum(uncopied)}.` : '',
  ].filter(Boolean);
}

/** @type {(queue: string, config: Record<string, string | null>) => Promise<string[]>} */
async function lossesOf(queue, config) {
  if (config[COPIES] === 'false') return ['New dead letters will not contain their jobs, so they cannot be resent.'];
  return DEAD_LETTERS in config ? leftBehind(await request(queuePath(queue)), config[DEAD_LETTERS]) : [];
}

/** @type {(queue: string, setting: import('./api.js').Setting, done: (text: string) => void) => void} */
export function editQueueSetting(queue, setting, done) {
  settingForm('queue', setting, 'Save', async (config) => {
    const apply = async () => {
      await request(`${queuePath(queue)}/config`, { method: 'POST', body: { config } });
      done(`Saved ${setting.name}.`);
    };
    const losses = await lossesOf(queue, config);
    if (!losses.length) return apply();
    return { content: losses.map(warning), action: config[DEAD_LETTERS] === '' ? 'Stop keeping dead letters' : 'Save anyway', apply };
  });
}

/** @param {{resent: number, skipped: number, remaining: number}} total */
const resendText = ({ resent, skipped, remaining }) => `Resent: ${count(resent)}.`
  + (skipped ? ` Skipped, because they hold no job of this queue or were refused: ${count(skipped)}.` : '')
  + (remaining ? ` Left: ${count(remaining)}.` : '');

/** @type {(queue: Queue, done: (text: string) => void) => void} */
export function resendDeadLetters(queue, done) {
  const refused = select('refused', [['stop', 'Stop'], ['skip', 'Skip it']]);
  const bar = h('progress', { 'aria-label': 'Resend progress' });
  const text = h('span', { class: 'grow', role: 'status' });
  const stop = button('Stop', () => (stop.disabled = true));
  const progress = h('div', { class: 'row record-status', hidden: '' }, text, bar, stop);
  openForm(`Resend the dead letters of ${queue.name}`, 'Resend', { 'If a topic refuses a job': refused }, async (values) => {
    const total = { resent: 0, skipped: 0, remaining: Infinity };
    progress.hidden = stop.hidden = stop.disabled = false;
    try {
      /** @type {number[] | undefined} */
      let ends;
      // Closing the dialog stops it too.
      while (total.remaining > 0 && !stop.disabled && progress.isConnected) {
        const step = await request(`${queuePath(queue.name)}/resend`,
          { method: 'POST', body: { ends, skip_refused: values.refused === 'skip' } });
        if (!step.resent && !step.skipped && step.remaining >= total.remaining) {
          throw new Error(`Another resend holds the last ${count(step.remaining)}. Try again in 30 seconds.`);
        }
        ({ ends, remaining: total.remaining } = step);
        total.resent += step.resent;
        total.skipped += step.skipped;
        text.textContent = resendText(total);
        bar.value = 1 - total.remaining / (total.resent + total.skipped + total.remaining || 1);
      }
    } finally {
      stop.hidden = true;
    }
    done(resendText(total));
  }, h('div', {}, 'Each dead letter becomes a new job at the end of its topic. Only this queue gets it.'),
  h('div', {}, `A letter without its job, or of another queue, is skipped. It no longer counts as dead, and ${queue.dead_letter_topic} may then delete it.`),
  progress);
}

/** @param {Queue} queue */
export function deleteQueue({ name, workers }) {
  confirmAction(`Delete ${name}`, {
    content: [
      h('div', {}, 'This deletes the settings of the queue, and forgets which jobs are finished. No topic is deleted.'),
      workers ? warning('The queue has workers. Stop them first, or the change is refused.') : '',
    ],
    action: 'Delete queue',
    apply: async () => {
      await request(queuePath(name), { method: 'DELETE' });
      location.hash = '#/queues';
    },
  });
}
