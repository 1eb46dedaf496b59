// The list of VDIs. The monitor searches and sorts, and sends one page.
import {get} from './api.js';
import {ask, commandCard, dog} from './commands.js';
import {html} from './dom.js';
import {clock, counted, rate, size} from './format.js';
import {trashCard} from './operations.js';
import {href} from './route.js';
import {checkBox, choice, controls, pageSize, pager, searchBox, table} from './table.js';
import {aside, card, clipped, faint, heading, known, nodeLink, poolLink, remark, state, vdiLink} from './widgets.js';

/** @typedef {import('./api.js').VdiRow} VdiRow */
/** @typedef {import('./route.js').Query} Query */

/** @param {VdiRow} vdi */
export function redundancyNow({redundancy, requested, changing, degraded, unreadable}) {
  return [
    degraded ? state(unreadable ? 'error' : 'warning', `degraded: ${degraded}`) : redundancy,
    unreadable && aside('reads may fail'),
    degraded === null && aside('health unknown'),
    changing ? changing.redundancy !== redundancy && aside(`→ ${changing.redundancy} (${changing.percent} %)`) :
      requested !== redundancy && aside(state('warning', `requested: ${requested}`)),
  ];
}

/** @param {VdiRow} vdi */
export function poolNow({pool, changing}) {
  return html('div', {}, known(pool, poolLink), changing && changing.pool &&
    aside('→ ', clipped(changing.pool), ` (${changing.percent} %)`));
}

/** @param {{time: number, space_time: number}} reply */
export const freshness = reply =>
  `Listed at ${clock(reply.time)}; space ${reply.space_time ? `measured at ${clock(reply.space_time)}` : 'unknown'}.`;

/** @type {import('./table.js').Column<VdiRow>[]} */
const vdiColumns = [
  {title: 'Name', sort: 'name', cell: v => [vdiLink(v.name),
    v.snapshot ? aside('snapshot') : v.snapshots > 0 && aside(counted(v.snapshots, 'snapshot'))]},
  {title: 'Redundancy', sort: 'health', cell: redundancyNow},
  {title: 'Pool', cell: poolNow},
  {title: 'Size', sort: '-size', style: 'right', cell: v => size(v.size)},
  {title: 'Used', sort: '-used', style: 'right', cell: v => known(v.used, size)},
  {title: 'Served by', cell: v => v.owner ? nodeLink(v.owner) : faint('-')},
  {title: 'Clients', sort: '-clients', style: 'right', cell: v => v.clients},
  {title: 'IOPS', sort: '-iops', style: 'right', cell: ({io, limits}) =>
    [io ? io.requests : faint('-'), limits && limits.iops > 0 && aside(`limit ${limits.iops}`)]},
  {title: 'Bandwidth', sort: '-bandwidth', style: 'right', cell: ({io, limits}) => [
    io ? rate(io.read + io.written) : faint('-'),
    limits && limits.bandwidth > 0 && aside(`limit ${rate(limits.bandwidth)}`)]},
];

/**
 * The first rows of a list, with a link to all of it.
 * @param {string} title @param {import('./api.js').VdiList} list @param {Query} query
 */
export const vdiExcerpt = (title, list, query) => card(title,
  table(title, list.rows, vdi => vdi.name, vdiColumns),
  list.rows.length < list.total && remark(html('a', {href: href('vdis', query)}, `Show all ${list.total}`)));

/** @param {Query} query */
export async function vdisView(query) {
  const [list, pools, operations, node] = await Promise.all([
    get('vdis', {...query, count: String(pageSize)}), get('pools'), get('operations'),
    query.node ? get('node', {id: query.node}) : null]);
  if (!list.time) return [heading('VDIs', 'Unknown: the list of VDIs could not be read.')];
  return [
    heading('VDIs', `${counted(list.vdis, 'VDI')} and ${counted(list.snapshots, 'snapshot')}. ${freshness(list)}`),
    card('',
      controls(
        searchBox('Search VDIs', query),
        choice('All pools', 'pool', (pools || []).map(pool => pool.name), query),
        checkBox('Only degraded', 'degraded', query),
        checkBox('With snapshots and hidden VDIs', 'all', query),
        node && html('span', {}, 'Served by ', nodeLink(node))),
      !list.health_known && remark('The cluster cannot tell at present which VDIs are degraded.'),
      table('VDIs', list.rows, vdi => vdi.name, vdiColumns, query.sort || 'name'),
      pager(list.first, list.total)),
    trashCard(operations),
    commandCard({'Create a VDI': dog('vdi create', [ask('NAME'), ask('SIZE')])}),
  ];
}
