// Shows the definitions of the name in the search field above Material's results.
// hooks.py puts NAMES before this script; see names.py.
/* global NAMES */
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

/** Exact matches come first. A plain word has no others, since it is more often a subject than a name. */
function definitions(query) {
  const exact = NAMES.filter(([name]) => name === query);
  if (/^[a-z]*$/.test(query)) return exact;
  const ending = `::${query.toLowerCase()}`;
  return [...exact, ...NAMES.filter(([name]) => name !== query && `::${name.toLowerCase()}`.endsWith(ending))];
}

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
}

function show() {
  const query = value.get.call(field).trim().replace(/^varve(::|\.)|\(\)$/g, '');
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
