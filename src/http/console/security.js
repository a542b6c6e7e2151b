// The Security page: a tab for users and one for ACLs.
import { aclList, createAcls } from './acls.js';
import { request } from './api.js';
import { button, errorBox, h, heading, loading, stack } from './dom.js';
import { createUser, userList } from './users.js';

/**
 * Reports a change and loads the list again.
 * @typedef {(message: string, warnings?: string[]) => void} Changed
 */

/** @param {string} text */
const caution = (text) => h('div', { class: 'alert caution' }, text);

/**
 * The lists can be long and rarely change, so they are not polled.
 * @type {(signal: AbortSignal, self: string, tab?: string, principal?: string) => HTMLElement}
 */
export function securityPage(signal, self, tab, principal = '') {
  const section = tab === 'acls' ? 'acls' : 'users';
  const filter = h('input', { type: 'search', placeholder: 'Filter', 'aria-label': 'Filter', value: principal });
  const messages = h('div', { class: 'stack', role: 'status' });
  const content = stack(loading());
  let render = () => {};
  /** @type {Changed} */
  const changed = (message, warnings = []) => {
    messages.replaceChildren(h('div', { class: 'success' }, message), ...warnings.map(caution));
    load();
  };
  async function load() {
    try {
      const reply = await request(`v1/${section}`, { signal });
      render = () => {
        const wanted = filter.value.trim();
        content.replaceChildren(
          reply.enforced === false ? caution('ACLs are not enforced. Set auth.acls and auth.super_users.') : '',
          reply.login_required === false ? caution('This server asks for no password. Set auth.mechanisms.') : '',
          ...(reply.warnings ?? []).map(caution),
          section === 'acls' ? aclList(reply.acls, wanted, self, changed) : userList(reply.users, wanted, self, changed));
      };
    } catch (error) {
      render = () => content.replaceChildren(errorBox(error));
    }
    render();
  }
  filter.addEventListener('input', () => render());
  load();
  const create = section === 'acls' ? button('Create ACLs', () => createAcls(principal, changed), 'primary')
    : button('Create user', () => createUser(changed), 'primary');
  return stack(heading('Security', filter, button('Refresh', load), create),
    h('nav', { class: 'tabs', 'aria-label': 'Security' }, ...['Users', 'ACLs'].map((title) => h('a', {
      href: `#/security/${title.toLowerCase()}`,
      ...(title.toLowerCase() === section ? { 'aria-current': 'page' } : {}),
    }, title))), messages, content);
}
