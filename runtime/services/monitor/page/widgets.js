// Small parts that all views use.
import {html} from './dom.js';
import {percent, size} from './format.js';
import {href} from './route.js';

/** @typedef {import('./dom.js').Content} Content */

/** @param {Content} content */
export const faint = content => html('span', {class: 'faint'}, content);

/**
 * A second, smaller line.
 * @param {Content[]} content
 */
export const aside = (...content) => html('small', {}, ...content);

/** @param {Content[]} content */
export const remark = (...content) => html('p', {class: 'faint'}, ...content);

/** @template T @param {T | null} value @param {(value: T) => Content} show */
export const known = (value, show = String) => value === null ? faint('unknown') : show(value);

/** @param {import('./api.js').Tone} tone @param {string} text */
export const state = (tone, text) => html('span', {class: `state ${tone}`}, text);

/**
 * Text of any length on one line. The tooltip has all of it.
 * @param {string} text
 */
export const clipped = text => text ? html('span', {class: 'name', title: text}, text) : faint('-');

/** @param {string} text @param {string} target */
const nameLink = (text, target) => html('a', {class: 'name', title: text, href: target}, text);

/** @param {string} name */
export const vdiLink = name => nameLink(name, href('vdi', {name}));

/** @param {string} name */
export const poolLink = name => nameLink(name, href('pool', {name}));

/** @param {import('./api.js').NodeRef} node */
export const nodeLink = ({id, name}) => nameLink(name, href('node', {id}));

/** @param {Content} title @param {Content[]} subtitle */
export const heading = (title, ...subtitle) => html('div', {}, html('h1', {}, title), remark(...subtitle));

/** @param {string} title @param {Content[]} content */
export const card = (title, ...content) =>
  html('section', {class: 'card', 'data-key': title}, title && html('h2', {}, title), ...content);

/** @param {Content[]} cards */
export const columns = (...cards) => html('div', {class: 'columns', 'data-key': 'columns'}, ...cards);

/** @param {string} title @param {Content} figure @param {Content[]} details */
export const tile = (title, figure, ...details) =>
  html('section', {class: 'card tile'}, html('h2', {}, title), html('p', {class: 'figure'}, figure), aside(...details));

/** @param {Content[]} four */
export const tiles = (...four) => html('div', {class: 'tiles', 'data-key': 'tiles'}, ...four);

/** @param {Record<string, Content>} values A value of null or false omits its line. */
export function facts(values) {
  return html('dl', {}, Object.entries(values).map(([title, value]) => value !== null && value !== false &&
    html('div', {'data-key': title}, html('dt', {}, title), html('dd', {}, value))));
}

/** @param {string} label @param {number} value @param {number} max */
export const progress = (label, value, max, tone = 'plain') =>
  html('progress', {class: tone, 'aria-label': label, value, max: Math.max(1, max)});

/**
 * The colour changes where that of `dog cluster df` does.
 * @param {number} used @param {number} total
 */
export function fillBar(used, total) {
  const tone = used >= 0.95 * total ? 'error' : used >= 0.8 * total ? 'warning' : 'plain';
  return progress(`${percent(used, total)} used`, used, total, tone);
}

/** @param {number} used @param {number} total */
export const share = (used, total) =>
  [size(used), html('span', {class: 'of'}, ` of ${size(total)}`), fillBar(used, total)];

/** @param {{size: ?number, free: ?number}} space */
export const spaceUsed = ({size: total, free}) => total && free !== null ? share(total - free, total) : known(null);

/** @param {string} kind @param {string} name @param {string} list The view that lists such things. */
export function notFound(kind, name, list) {
  return [heading(`No such ${kind}`, `The monitor knows no ${kind} '${name}'. `,
    html('a', {href: href(list)}, `Show all ${kind}s`))];
}
