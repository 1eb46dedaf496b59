// The fragment of the URL selects a view and holds its parameters: #/vdis?search=web&sort=size.

/** @typedef {Record<string, string>} Query */

/** @param {Query} query Empty values are left out. */
export function queryText(query) {
  const text = new URLSearchParams(Object.entries(query).filter(([, value]) => value !== '')).toString();
  return text && `?${text}`;
}

/** @param {string} view @param {Query} query */
export const href = (view, query = {}) => `#/${view}${queryText(query)}`;

/** @returns {{view: string, query: Query}} */
export function currentRoute() {
  const [view, ...rest] = location.hash.replace(/^#\/?/, '').split('?');
  return {view, query: Object.fromEntries(new URLSearchParams(rest.join('?')))};
}

/**
 * Adds no history entry. Lists return to their first page.
 * @param {Query} changes
 */
export function changeQuery(changes) {
  const {view, query} = currentRoute();
  history.replaceState(null, '', href(view, {...query, first: '', ...changes}));
}
