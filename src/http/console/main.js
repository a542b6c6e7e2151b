// Shows the page that the URL's fragment names, such as #/topics/orders/settings.
import { request } from './api.js';
import { clusterPage } from './cluster.js';
import { card, h, notice } from './dom.js';
import { groupPage, groupsPage } from './groups.js';
import { overviewPage } from './overview.js';
import { queuePage, queuesPage } from './queues.js';
import { securityPage } from './security.js';
import { logoutButton, showLogin, watchSession } from './session.js';
import { topicPage, topicsPage } from './topics.js';
import { transactionsPage } from './transactions.js';

const main = /** @type {HTMLElement} */ (document.getElementById('page'));
let principal = '';
let current = new AbortController();

function pathOfFragment() {
  try {
    return location.hash.split('/').slice(1).filter(Boolean).map(decodeURIComponent);
  } catch {
    return ['not found'];
  }
}

/** @type {(signal: AbortSignal, path: string[]) => HTMLElement} */
function page(signal, [section, name, tab]) {
  if (!section) return overviewPage(signal);
  if (section === 'topics') return name ? topicPage(signal, name, tab) : topicsPage(signal);
  if (section === 'groups') return name ? groupPage(signal, name) : groupsPage(signal);
  if (section === 'queues') return name ? queuePage(signal, name) : queuesPage(signal);
  if (section === 'transactions') return transactionsPage(signal);
  if (section === 'cluster') return clusterPage(signal);
  if (section === 'security') return securityPage(signal, principal, name, tab);
  return card('', notice('Page not found', 'Choose a section from the menu.'));
}

function navigate() {
  current.abort();
  current = new AbortController();
  const path = pathOfFragment();
  document.title = [...path.slice(0, 2).reverse(), 'varve'].join(' · ');
  for (const item of document.querySelectorAll('[data-section]')) {
    item.ariaCurrent = item.getAttribute('data-section') === (path[0] ?? '') ? 'page' : null;
  }
  main.replaceChildren(page(current.signal, path));
}

/** @param {import('./session.js').Session} session */
function start(session) {
  if (session.principal === null) {
    showLogin(main);
    return;
  }
  principal = session.principal;
  const version = h('div');
  document.getElementById('identity')?.append(h('div', {}, principal), session.can_log_out ? logoutButton() : '', version);
  document.getElementById('sections')?.removeAttribute('hidden');
  addEventListener('hashchange', navigate);
  navigate();
  request('v1/broker').then((broker) => version.append(`varve ${broker.version}`),
    () => {}); // The page itself reports a server that cannot be reached.
}

main.replaceChildren(watchSession(start));
