// The list of nodes.
import {get} from './api.js';
import {commandCard, dog} from './commands.js';
import {age, counted} from './format.js';
import {controls, pageSize, pager, searchBox, table} from './table.js';
import {aside, card, clipped, faint, heading, known, nodeLink, spaceUsed, state} from './widgets.js';

/** @typedef {import('./api.js').NodeRow} NodeRow */

/** @param {NodeRow} node */
export const graceLeft = ({grace}) =>
  grace && aside(`${grace.at_most ? 'at most' : 'about'} ${age(grace.seconds_left)} of grace time left`);

/** @param {NodeRow} node */
export const nodeState = node => [state(node.tone, node.state), graceLeft(node)];

/** @type {import('./table.js').Column<NodeRow>[]} */
const nodeColumns = [
  {title: 'Name', sort: 'name', cell: n => [nodeLink(n), n.name !== n.address && aside(clipped(n.address))]},
  {title: 'State', sort: 'state', style: 'wrap', cell: nodeState},
  {title: 'Class', sort: 'class', cell: n => clipped(n.class)},
  {title: 'Location', sort: 'location', style: 'wide', cell: n => [clipped(n.location), aside(`zone ${n.zone}`)]},
  {title: 'Role', cell: n => n.role},
  {title: 'Release', sort: 'release', cell: n => known(n.release, clipped)},
  {title: 'Used', sort: '-used', cell: n => n.vnodes === 0 ? faint('-') : spaceUsed(n)},
  {title: 'Clients', sort: '-clients', style: 'right', cell: n => n.clients === null ? faint('-') : n.clients},
  {title: 'IOPS', sort: '-iops', style: 'right', cell: n => n.io ? n.io.requests : faint('-')},
];

/** @param {NodeRow} node @param {string} column */
function sortKey(node, column) {
  switch (column) {
  case 'name': case 'class': case 'location': case 'release': return node[column] || '';
  case 'used': return node.size ? Math.round(1e6 * (1 - (node.free || 0) / node.size)) : 0;
  case 'clients': return node.clients || 0;
  case 'iops': return node.io ? node.io.requests : 0;
  default: return ['error', 'warning', 'note', 'good'].indexOf(node.tone);
  }
}

/** @param {import('./route.js').Query} query */
export async function nodesView(query) {
  const nodes = await get('nodes');
  const search = (query.search || '').toLowerCase(), order = query.sort || 'state';
  const column = order.replace(/^-/, ''), sign = column === order ? 1 : -1;
  const {compare} = new Intl.Collator('en', {numeric: true});
  const found = nodes
    .filter(n => [n.name, n.address, n.class, n.location, n.state].some(text => text.toLowerCase().includes(search)))
    .sort((a, b) => sign * compare(String(sortKey(a, column)), String(sortKey(b, column))) || compare(a.name, b.name));
  const wanted = parseInt(query.first, 10), first = wanted > 0 && wanted < found.length ? wanted : 0;
  return [
    heading('Nodes', `${nodes.filter(node => node.replies).length} of ${counted(nodes.length, 'node')} up`),
    card('', controls(searchBox('Search nodes', query)),
      table('Nodes', found.slice(first, first + pageSize), node => node.id, nodeColumns, order),
      pager(first, found.length)),
    commandCard({
      'Show the grace time': dog('cluster grace'),
      'Weight nodes by capacity': dog('cluster reweight'),
    }),
  ];
}
