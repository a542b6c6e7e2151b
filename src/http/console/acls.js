// The list of ACLs by principal, and the dialogs that change it.
import { request } from './api.js';
import { badge, button, card, h, notice, select, stack } from './dom.js';
import { confirmAction, openForm } from './form.js';
import { count } from './format.js';

/**
 * @typedef {{principal: string, permission: string, operation: string, resource: string, name: string,
 *   pattern: string, host: string}} Acl
 * @typedef {import('./security.js').Changed} Changed
 */

const SHOWN_MAX = 500;

/** @type {Record<string, string[]>} The operations that have an effect on each type of resource. */
const OPERATIONS = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describe-configs', 'alter-configs'],
  group: ['read', 'delete', 'describe', 'describe-configs', 'alter-configs'],
  cluster: ['create', 'alter', 'describe', 'cluster-action', 'describe-configs', 'alter-configs', 'idempotent-write'],
  'transactional-id': ['write', 'describe'],
};

/** @param {number} acls */
const howMany = (acls) => (acls === 1 ? '1 ACL' : `${count(acls)} ACLs`);

/** @param {Acl} acl */
function resourceText({ resource, name, pattern }) {
  if (resource === 'cluster') return 'the cluster';
  if (pattern === 'prefix') return `every ${resource} that starts with “${name}”`;
  return name === '*' ? `every ${resource}` : `the ${resource} “${name}”`;
}

/** @param {Acl} acl */
const ruleText = (acl) => `${acl.operation} on ${resourceText(acl)}${acl.host === '*' ? '' : ` from ${acl.host}`}`;

/** @param {Acl} acl */
const rule = (acl) =>
  h('div', { class: 'grow' }, badge(acl.permission, acl.permission === 'allow' ? 'good' : 'bad'), ' ', ruleText(acl));

/** @param {Acl[]} acls */
const someRules = (acls) => [...acls.slice(0, 10).map(rule), ...(acls.length > 10 ? [`and ${count(acls.length - 10)} more`] : [])];

/** @type {(principal: string, changed: Changed) => void} */
export function createAcls(principal, changed) {
  const resource = select('resource',
    [['topic', 'Topic'], ['group', 'Consumer group'], ['cluster', 'Cluster'], ['transactional-id', 'Transactional id']]);
  const name = h('input', { name: 'name', required: '', autocomplete: 'off' });
  const pattern = select('pattern', [['literal', 'Exactly this name'], ['prefix', 'Prefix: names that start with it']]);
  const operations = h('fieldset', { class: 'choices' });
  const adapt = () => {
    for (const field of [name, pattern]) {
      field.disabled = resource.value === 'cluster';
      field.parentElement?.toggleAttribute('hidden', field.disabled);
    }
    operations.replaceChildren(h('legend', {}, 'Operations'), ...['all', ...OPERATIONS[resource.value]].map(
      (value) => h('label', {}, h('input', { type: 'checkbox', value }), value)));
  };
  resource.addEventListener('change', adapt);
  adapt();
  openForm('Create ACLs', 'Create', {
    'User, or * for everyone': h('input', { name: 'principal', required: '', autocomplete: 'off', value: principal }),
    Permission: select('permission', [['allow', 'Allow'], ['deny', 'Deny']]),
    'Resource type': resource,
    'Resource name, or * for all': name,
    Match: pattern,
    'Client IP address, or * for any': h('input', { name: 'host', required: '', value: '*' }),
  }, async (values) => {
    const common = Object.fromEntries(Object.entries(values).map(([key, value]) => [key, value.trim()]));
    const acls = [...operations.querySelectorAll('input')].filter((box) => box.checked)
      .map((box) => /** @type {Acl} */ ({ ...common, operation: box.value }));
    if (!acls.length) throw new Error('Choose at least one operation.');
    const apply = async () => {
      const reply = await request('v1/acls', { method: 'POST', body: { acls } });
      const existing = acls.length - reply.created;
      changed((reply.created ? `Created ${howMany(reply.created)}.` : 'Nothing was created.')
        + (existing ? ` ${howMany(existing)} existed already.` : ''), reply.warnings);
    };
    if (common.permission === 'allow') return apply();
    const warning = h('div', {}, `A deny overrides every allow. It applies to ${common.principal} at once.`);
    return { content: [warning, ...acls.map(rule)], action: 'Deny', apply };
  }, operations);
}

/** @type {(filter: Acl | {principal: string}, acls: Acl[], self: string, changed: Changed) => void} */
function deleteAcls(filter, acls, self, changed) {
  // URLSearchParams would write a space as '+', which is ambiguous in a name.
  const query = Object.entries(filter).map(([key, value]) => `${key}=${encodeURIComponent(value)}`).join('&');
  confirmAction(`Delete ${howMany(acls.length)} of ${filter.principal}`, {
    content: [...someRules(acls),
      'operation' in filter ? '' : h('div', {}, 'This includes its ACLs that were created since this list was loaded.'),
      [self, 'User:*'].includes(filter.principal) ? h('div', { class: 'alert' }, 'This can change your own access.') : ''],
    action: 'Delete',
    async apply() {
      const reply = await request(`v1/acls?${query}`, { method: 'DELETE' });
      changed(`Deleted ${howMany(reply.acls.length)}.`, reply.warnings);
    },
  });
}

/**
 * The ACLs that name a principal, as lines of a dialog.
 * @param {string} principal
 */
export async function rulesOf(principal) {
  /** @type {{acls: Acl[]}} */
  const { acls } = await request(`v1/acls?principal=${encodeURIComponent(principal)}`);
  return someRules(acls.filter((acl) => acl.principal === principal));
}

/**
 * `filter` is a whole principal, such as User:bob, or any part of an ACL.
 * @type {(acls: Acl[], filter: string, self: string, changed: Changed) => HTMLElement}
 */
export function aclList(acls, filter, self, changed) {
  if (!acls.length) return card('', notice('No ACLs yet', 'Where ACLs are enforced, only super users have access.'));
  // The ACLs for everyone apply to each user too.
  const found = acls.filter((acl) => (filter.startsWith('User:') ? [filter, 'User:*'].includes(acl.principal)
    : `${acl.principal} ${acl.permission} ${ruleText(acl)}`.toLowerCase().includes(filter.toLowerCase())));
  if (!found.length) return card('', notice('No ACL matches', 'Change the filter, or create ACLs.'));
  const shown = found.sort((a, b) => a.principal.localeCompare(b.principal)).slice(0, SHOWN_MAX);
  const cards = [...new Set(shown.map((acl) => acl.principal))].map((principal) => {
    const isOwn = (/** @type {Acl} */ acl) => acl.principal === principal;
    return h('section', { class: 'card', 'aria-label': principal },
      h('div', { class: 'row padded entries-title' },
        h('h2', { class: 'grow' }, principal === 'User:*' ? 'User:* (everyone)' : principal),
        button('Add', () => createAcls(principal, changed)),
        button('Delete all', () => deleteAcls({ principal }, acls.filter(isOwn), self, changed), 'danger')),
      h('ul', { class: 'entries' }, ...shown.filter(isOwn).map((acl) => h('li', { class: 'row' },
        rule(acl), button('Delete', () => deleteAcls(acl, [acl], self, changed), 'danger')))));
  });
  return stack(...cards, found.length > SHOWN_MAX
    ? h('div', { class: 'muted' }, `Showing ${SHOWN_MAX} of ${count(found.length)}. Use the filter.`) : '');
}
