// Reads the server's event stream. EventSource would hide why a request was refused, and would give
// up for good when a proxy answers 502 during a restart.

// The server sends a comment after 15 quiet seconds.
const SILENCE_MAX_MS = 45_000;
const LOST = { message: 'the connection was lost', final: false };

/**
 * @typedef {{id?: string, event?: string, data?: string}} ServerEvent
 * @typedef {import('./api.js').ApiError & {final: boolean}} Ending
 * @typedef {{more: boolean}} Completion The server has sent what it had, or a part if there is `more`.
 */

/**
 * The server ends lines with LF, and sends each field once.
 * @type {(text: string) => ServerEvent}
 */
const parseEvent = (text) => Object.fromEntries(
  text.split('\n').map((line) => /^(\w+): ?(.*)/s.exec(line)?.slice(1) ?? []));

/** @type {(response: Response) => Promise<Ending>} */
async function refusal(response) {
  const { status } = response;
  const reply = await response.json().catch(() => null);
  return {
    message: `unexpected reply with status ${status}`, ...reply?.error,
    final: status < 500 && status !== 408 && status !== 429,
  };
}

/**
 * Passes on the complete events of one connection, and returns why it ended.
 * @param {string} path
 * @param {string} lastId where to resume, or empty
 * @param {AbortSignal} signal
 * @param {(event: ServerEvent) => void} receive
 * @returns {Promise<Ending | Completion>}
 */
export async function readEvents(path, lastId, signal, receive) {
  const connection = new AbortController();
  const close = () => connection.abort();
  signal.addEventListener('abort', close, { signal: connection.signal });
  let watchdog = setTimeout(close, SILENCE_MAX_MS);
  try {
    const response = await fetch(new URL(path, location.origin + location.pathname),
      { signal: connection.signal, cache: 'no-store', headers: lastId ? { 'Last-Event-ID': lastId } : {} });
    if (!response.ok || !response.body) return await refusal(response);
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let pending = ''; ;) {
      const { value, done } = await reader.read();
      if (done) return LOST;
      clearTimeout(watchdog);
      watchdog = setTimeout(close, SILENCE_MAX_MS);
      const texts = (pending + value).split('\n\n');
      pending = texts.pop() ?? '';
      for (const event of texts.map(parseEvent)) {
        if (event.event === 'failure') {
          const { error, retry } = JSON.parse(event.data ?? '');
          return { ...error, final: !retry };
        }
        receive(event);
        if (event.event === 'end') return JSON.parse(event.data ?? '');
      }
    }
  } catch {
    return LOST;
  } finally {
    clearTimeout(watchdog);
    close();
  }
}
