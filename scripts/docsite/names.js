// Shows the definitions of the name in the search field above Material's results.
// hooks.py puts the three lists before this script; see names.py.
/* global NAMES, HEADINGS, MESSAGES */
const SHOWN_MAX = 5;
const site = new URL('..', document.currentScript.src);
const field = document.querySelector('[data-md-component=search-query]');
const list = Object.assign(document.createElement('ol'), { className: 'names' });
document.querySelector('.md-search-result__list').before(list);

// Material takes a leading dash for "without this word", so it must not see those of a flag.
const value = Object.getOwnPropertyDescriptor(HTMLInputElement.prototype, 'value');
Object.defineProperty(field, 'value', {
  get: () => value.get.call(field).replace(/(^|\s)--/g, '$1'),
  set: value.set,
});

/** One spelling for `--open-timeout`, `open_timeout_ms` and `Options::open_timeout`'s last part. */
const spelling = (name) => name.toLowerCase().replace(/^-+/, '').replace(/::/g, ' ').replace(/[-.]/g, '_').replace(/_ms$/, '');
const SPELLINGS = NAMES.map(([name]) => ` ${spelling(name)}`);

/** Exact matches come first. A plain word has no others, since it is more often a subject than a name. */
function definitionsOf(name) {
  const exact = NAMES.filter(([defined]) => defined === name);
  if (/^[a-z]*$/.test(name)) return exact;
  const wanted = ` ${spelling(name)}`;
  const alike = NAMES.filter((_, i) => SPELLINGS[i] === wanted);
  const isFlag = ([defined]) => defined.startsWith('-');
  const sameKind = (one) => isFlag(one) === name.includes('-');
  return [...exact, ...alike.filter(sameKind), ...alike, ...NAMES.filter((_, i) => SPELLINGS[i].endsWith(wanted))];
}

/** The names in a pasted command, setting, call or message, without their values. Among several, a plain word is none. */
function namesIn(query) {
  const words = query.replace(/=\S*/g, '').match(/[\w.:-]+/g) ?? [];
  const names = words.map((word) => word.replace(/^varve(::|\.)|^[.:]+|[.:]+$/g, ''));
  if (names.length === 1) return names;
  return [query, ...names.filter((name) => /^--\w|[a-z][-_.:]+[a-z]/i.test(name) || /^E[A-Z]+$/.test(name))];
}

const FILLERS = new Set(['a', 'an', 'are', 'in', 'is', 'of', 'on', 'the', 'to', 'when']);
const subject = (text) => (text.toLowerCase().match(/\w+/g) ?? []).filter((word) => !FILLERS.has(word)).sort().join(' ');

/** "full disk" finds the heading "When the disk is full". */
function headingsOf(query) {
  const wanted = subject(query);
  return wanted.includes(' ') && query.includes(' ') ? HEADINGS.filter(([heading]) => subject(heading) === wanted) : [];
}

/** An error's message begins with the meaning of its code. A program may put its own words before that. */
const errorsIn = (query) => MESSAGES.filter(([message]) => `: ${query}:`.includes(`: ${message}:`));

/** Keeps the first result for each place. */
function definitions(query) {
  const found = [...errorsIn(query), ...headingsOf(query), ...namesIn(query).flatMap(definitionsOf)];
  return found.filter(([, address], i) => found.findIndex(([, other]) => other === address) === i);
}

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

function show() {
  const query = value.get.call(field).trim();
  list.replaceChildren(...definitions(query).slice(0, SHOWN_MAX).map(([name, address, place, text]) =>
    element('li', { className: 'md-search-result__item' },
      element('a', { className: 'md-search-result__link', href: new URL(address, site), tabIndex: -1 },
        element('article', { className: 'md-search-result__article md-typeset' },
          element('h2', {}, element('mark', {}, name), ` – ${place}`), element('p', {}, text))))));
  // On Enter, Material opens the result with the highest score.
  list.querySelectorAll('article').forEach((article) => (article.dataset.mdScore = Number.MAX_VALUE));
}

field.addEventListener('input', show);
field.addEventListener('focus', show);
field.form.addEventListener('reset', () => list.replaceChildren());

// On a phone, Material locks the page behind the search, and afterwards scrolls back to where it was.
// That would undo a jump within the page.
const LOCK = 'data-md-scrolllock';
let hasJumped = false;
document.querySelector('.md-search-result').addEventListener('click', (event) => {
  hasJumped = document.body.hasAttribute(LOCK) && event.target.closest('a') !== null;
});
new MutationObserver(() => {
  if (document.body.hasAttribute(LOCK) || !hasJumped) return;
  hasJumped = false;
  document.querySelector(':target')?.scrollIntoView();
}).observe(document.body, { attributeFilter: [LOCK] });
