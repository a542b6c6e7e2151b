// The list of users, and the dialogs that change it.
import { rulesOf } from './acls.js';
import { request } from './api.js';
import { badge, button, card, h, notice, stack, warning } from './dom.js';
import { confirmAction, openForm } from './form.js';
import { count } from './format.js';

/**
 * @typedef {{name: string, credentials: {mechanism: string, iterations: number}[]}} User
 * @typedef {import('./security.js').Changed} Changed
 */

const SHOWN_MAX = 500;

/** @param {User} user */
const userPath = (user) => `v1/users/${encodeURIComponent(user.name)}`;

function passwordFields() {
  const attributes = { type: 'password', required: '', autocomplete: 'new-password' };
  return {
    'New password': h('input', { name: 'password', ...attributes }),
    'Repeat the password': h('input', { name: 'repeated', ...attributes }),
  };
}

/** @param {Record<string, string>} values */
function passwordIn({ password, repeated }) {
  if (password !== repeated) throw new Error('The passwords differ. Type them again.');
  return password;
}

/** @param {Changed} changed */
export function createUser(changed) {
  openForm('Create a user', 'Create', {
    Name: h('input', { name: 'name', required: '', autocomplete: 'off', autocapitalize: 'none' }),
    ...passwordFields(),
  }, async (values) => {
    const name = values.name.trim();
    const body = { name, password: passwordIn(values) };
    const apply = async () => {
      await request('v1/users', { method: 'POST', body });
      changed(`Created the user ${name}. Its ACLs decide what it may do.`);
    };
    const rules = await rulesOf(`User:${name}`);
    if (!rules.length) return apply();
    return {
      content: [warning(`ACLs for ${name} exist already, perhaps from a deleted user. They apply to the new one.`), ...rules],
      action: 'Create with these ACLs',
      apply,
    };
  });
}

/** @type {(user: User, isSelf: boolean, changed: Changed) => void} */
function changePassword(user, isSelf, changed) {
  openForm(`Change the password of ${user.name}`, 'Change', passwordFields(), async (values) => {
    const iterations = Math.max(...user.credentials.map((credential) => credential.iterations));
    await request(`${userPath(user)}/password`, { method: 'POST', body: { password: passwordIn(values), iterations } });
    changed(`Changed the password of ${user.name}.`);
  }, h('div', { class: 'muted' }, 'Clients need the new password for their next login.',
    isSelf ? ' You will be logged out.' : ''));
}

/** @type {(user: User, isSelf: boolean, changed: Changed) => void} */
function deleteUser(user, isSelf, changed) {
  confirmAction(`Delete the user ${user.name}`, {
    content: [h('div', {}, 'Its clients are disconnected. Its ACLs stay, and apply to a new user of the same name.'),
      isSelf ? h('div', { class: 'alert' }, 'This is your own user. You will lose access.') : ''],
    action: 'Delete',
    async apply() {
      await request(userPath(user), { method: 'DELETE' });
      changed(`Deleted the user ${user.name}.`);
    },
  });
}

/** @type {(users: User[], wanted: string, self: string, changed: Changed) => HTMLElement} */
export function userList(users, wanted, self, changed) {
  if (!users.length) return card('', notice('No users yet', 'A user logs in with a password, over any protocol.'));
  const found = users.filter((user) => user.name.toLowerCase().includes(wanted.toLowerCase()));
  if (!found.length) return card('', notice('No user matches', 'Change the filter.'));
  const rows = found.slice(0, SHOWN_MAX).map((user) => {
    const principal = `User:${user.name}`;
    const isSelf = principal === self;
    return h('li', { class: 'row' },
      h('div', { class: 'grow' }, h('strong', {}, user.name), ' ', isSelf ? badge('you', 'good') : '',
        h('div', { class: 'muted' }, user.credentials.map((credential) => credential.mechanism).join(', '))),
      h('div', { class: 'row entries-title', role: 'group', 'aria-label': user.name },
        h('a', { href: `#/security/acls/${encodeURIComponent(principal)}` }, 'Show ACLs'),
        button('Change password', () => changePassword(user, isSelf, changed)),
        button('Delete', () => deleteUser(user, isSelf, changed), 'danger')));
  });
  return stack(card('', h('ul', { class: 'entries' }, ...rows)), found.length > SHOWN_MAX
    ? h('div', { class: 'muted' }, `Showing ${SHOWN_MAX} of ${count(found.length)}. Use the filter.`) : '');
}
