// Tables, and the controls that search, sort and page them. main.js copies the controls' values into the URL.
import {html} from './dom.js';

/** @typedef {import('./route.js').Query} Query */
/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => import('./dom.js').Content} cell
 * @property {'right' | 'wrap' | 'wide'} [style]
 * @property {string} [sort] The order after the first click; a leading "-" means descending.
 */

export const pageSize = 50;

/** @param {string} text @param {Query} changes */
const queryButton = (text, changes, disabled = false) =>
  html('button', {'data-query': !disabled && JSON.stringify(changes), 'aria-disabled': disabled}, text);

/** @param {string} order */
const reversed = order => order.startsWith('-') ? order.slice(1) : `-${order}`;

/** @template Row @param {Column<Row>} column @param {?string} order */
function header({title, style, sort}, order) {
  const attributes = {scope: 'col', class: style || null};
  if (!sort || order === null) return html('th', attributes, title);
  const active = order === sort || order === reversed(sort);
  return html('th', {...attributes, 'aria-sort': active && (order.startsWith('-') ? 'descending' : 'ascending')},
    queryButton(title, {sort: active ? reversed(order) : sort}));
}

/**
 * @template Row
 * @param {string} label @param {Row[]} rows @param {(row: Row) => string} key @param {Column<Row>[]} columns
 * @param {?string} order The current order, if the user may change it.
 */
export function table(label, rows, key, columns, order = null) {
  return rows.length > 0 &&
    html('div', {class: 'scroll', tabindex: 0, role: 'region', 'aria-label': label, 'data-key': label},
      html('table', {},
        html('thead', {}, html('tr', {}, columns.map(column => header(column, order)))),
        html('tbody', {}, rows.map(row => html('tr', {'data-key': key(row)},
          columns.map(({cell, style}) => html('td', {class: style || null}, cell(row))))))));
}

/** @param {import('./dom.js').Content[]} content */
export const controls = (...content) => html('div', {class: 'controls'}, ...content);

/** @param {string} label @param {Query} query */
export const searchBox = (label, query) => html('input', {
  id: 'search', name: 'search', type: 'search', maxlength: 512, autocomplete: 'off',
  placeholder: label, 'aria-label': label, value: query.search || '',
});

/** @param {string} label @param {string} name @param {Query} query */
export const checkBox = (label, name, query) =>
  html('label', {}, html('input', {type: 'checkbox', name, checked: Boolean(query[name])}), ` ${label}`);

/** @param {string} all The text for no choice. @param {string} name @param {string[]} values @param {Query} query */
export function choice(all, name, values, query) {
  const chosen = query[name] || '';
  return html('select', {name, 'aria-label': name}, [...new Set(['', ...values, chosen])].map(value =>
    html('option', {value, 'data-key': value, selected: value === chosen}, value || all)));
}

/** @param {number} first @param {number} total */
export function pager(first, total) {
  const end = Math.min(first + pageSize, total);
  return controls(
    html('span', {class: 'faint', role: 'status'}, total === 0 ? 'No matches' : `${first + 1} to ${end} of ${total}`),
    end - first < total && [
      queryButton('Previous', {first: String(Math.max(0, first - pageSize))}, first === 0),
      queryButton('Next', {first: String(end)}, end === total),
    ]);
}
