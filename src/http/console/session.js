// Logging in and out. Every change of the user reloads the page, so that none of its data remains.
import { request } from './api.js';
import { button, errorBox, h, poll, stack, warning } from './dom.js';

/** @typedef {{principal: string | null, can_log_out: boolean}} Session */

const tabs = new BroadcastChannel(`varve-session:${location.pathname}`);

function reload() {
  document.body.replaceChildren();
  location.reload();
}

function reloadAllTabs() {
  tabs.postMessage('changed');
  reload();
}

/** @returns {Promise<Session>} */
async function currentSession() {
  const response = await fetch(new URL('v1/session', location.origin + location.pathname)).catch(() => null);
  // The browser may still send an outdated password with HTTP Basic.
  if (response?.status === 401) return { principal: null, can_log_out: false };
  const reply = await response?.json().catch(() => null);
  if (response?.ok && reply) return reply;
  throw new Error(reply?.error?.message ?? 'Cannot reach the server. Check that it is running.');
}

/**
 * Calls `start` once the server has said who is logged in. Until then, the result shows why not.
 * @param {(session: Session) => void} start
 */
export function watchSession(start) {
  /** @type {Session | undefined} */
  let first;
  const watching = new AbortController();
  tabs.addEventListener('message', reload);
  addEventListener('pageshow', (event) => event.persisted && reload());
  return poll(watching.signal, async () => {
    const session = await currentSession();
    if (!session.can_log_out) watching.abort();
    if (!first) start(first = session);
    else if (session.principal !== first.principal) reload();
  });
}

/** @param {HTMLElement} parent */
export function showLogin(parent) {
  const user = h('input', { name: 'user', required: '', autocomplete: 'username', autocapitalize: 'none' });
  const password = h('input', { name: 'password', type: 'password', required: '', autocomplete: 'current-password' });
  const status = stack();
  if (history.state?.revoked === false) {
    status.append(warning('Only this browser was logged out. Your other sessions, and copies of this one, '
      + 'stay valid for up to 12 hours. To end them, log in and out again while the server is healthy, '
      + 'or have your password changed.'));
    history.replaceState(null, '');
  }
  const form = h('form', { class: 'card stack login', method: 'post' }, h('h1', {}, 'Log in'),
    h('label', {}, 'User name', user), h('label', {}, 'Password', password), status,
    h('button', { class: 'primary' }, 'Log in'));
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    try {
      await request('v1/session', { method: 'POST', body: { user: user.value, password: password.value }, repeatable: true });
      if (!(await currentSession()).principal) throw new Error('Allow cookies for this site, and log in again.');
      reloadAllTabs();
    } catch (error) {
      status.replaceChildren(errorBox(error));
      password.select();
    }
  });
  parent.replaceChildren(form);
  user.focus();
}

export function logoutButton() {
  const status = stack();
  return h('div', {}, button('Log out', async () => {
    status.replaceChildren(h('span', { role: 'status' }, 'Logging out…'));
    try {
      const { revoked } = await request('v1/session', { method: 'DELETE', repeatable: true });
      history.replaceState({ revoked }, '', '#/'); // The state survives the reload.
      reloadAllTabs();
    } catch (error) {
      status.replaceChildren(errorBox(`You are still logged in. ${error instanceof Error ? error.message : ''}`));
    }
  }), status);
}
