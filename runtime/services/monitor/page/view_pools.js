// The list of pools, and one pool with its failure domains.
import {get} from './api.js';
import {ask, commandCard, dog} from './commands.js';
import {html} from './dom.js';
import {findingsCard} from './findings.js';
import {counted, size} from './format.js';
import {table} from './table.js';
import {vdiExcerpt} from './view_vdis.js';
import {
  aside, card, clipped, columns, facts, heading, known, nodeLink, notFound, poolLink, remark, share, spaceUsed, state,
} from './widgets.js';

/** @typedef {import('./api.js').PoolRow} PoolRow */
/** @typedef {import('./api.js').NodeRow} NodeRow */

/** @param {PoolRow} pool */
const provisioned = pool =>
  pool.quota ? share(pool.provisioned, pool.quota) : [size(pool.provisioned), aside('no quota')];

/** @param {PoolRow} pool */
const domains = pool => [clipped(pool.failure_domain), aside(`${pool.domains_up} of ${pool.domains} up`)];

/** @param {PoolRow} pool */
const rawUsed = pool => pool.nodes === 0 ? '-' : html('div', {}, spaceUsed(pool),
  pool.nodes_counted < pool.nodes && aside(`without ${counted(pool.nodes - pool.nodes_counted, 'node')}`));

/** @param {PoolRow[]} pools */
export const poolTable = pools => table('Pools', pools, pool => pool.name, [
  {title: 'Name', cell: p => poolLink(p.name)},
  {title: 'Health', style: 'wrap', cell: p => state(p.tone, p.health)},
  {title: 'Class', cell: p => [clipped(p.class), aside(counted(p.nodes, 'node'))]},
  {title: 'Domain', cell: domains},
  {title: 'Redundancy', cell: p => p.redundancy},
  {title: 'VDIs', style: 'right', cell: p => p.vdis},
  {title: 'Provisioned', cell: provisioned},
  {title: 'Used', style: 'right', cell: p => known(p.used, size)},
  {title: 'Writable', style: 'right', cell: p => known(p.writable, size)},
  {title: 'Space of its nodes', cell: rawUsed},
]);

export async function poolsView() {
  const pools = await get('pools');
  if (!pools) return [heading('Pools', 'Unknown: the list of pools could not be read.')];
  if (pools.length === 0)
    return [heading('Pools', 'The cluster is not formatted.'), commandCard({'Format it': dog('cluster format')})];
  return [
    heading('Pools', counted(pools.length, 'pool')),
    card('', poolTable(pools), aside('Writable estimates what clients can write before the first node is full. ',
      'Pools with the same nodes share that space.')),
    commandCard({
      'Create a pool': dog('pool create', [ask('NAME')], ['--class', ask('CLASS'), '--failure-domain', ask('DOMAIN')]),
      'Show the space': dog('cluster df'),
    }),
  ];
}

/** @param {NodeRow[]} nodes @param {'size' | 'free'} figure */
const sum = (nodes, figure) => nodes.reduce((total, node) => total + (node[figure] || 0), 0);

/** @param {import('./api.js').PoolDetails} pool @param {NodeRow[]} allNodes */
function domainsCard(pool, allNodes) {
  const rows = pool.members.map(({domain, nodes}) => ({domain, nodes: allNodes.filter(({id}) => nodes.includes(id))}));
  return card('Failure domains', table('Failure domains', rows, row => row.domain, [
    {title: 'Domain', cell: row => clipped(row.domain)},
    {title: 'Nodes', style: 'wrap', cell: row => html('ul', {class: 'list'}, row.nodes.map(node =>
      html('li', {}, state(node.tone, ''), nodeLink(node), node.tone !== 'good' && ` ${node.state}`)))},
    {title: 'Space used', cell: row => spaceUsed({size: sum(row.nodes, 'size'), free: sum(row.nodes, 'free')})},
  ]) || remark('The pool has no nodes.'));
}

/** @param {import('./route.js').Query} query */
export async function poolView({name = ''}) {
  const largest = {pool: name, sort: '-used'};
  const [pool, nodes, vdis, overview] =
    await Promise.all([get('pool', {name}), get('nodes'), get('vdis', {...largest, count: '10'}), get('overview')]);
  if (!pool) return notFound('pool', name, 'pools');
  return [
    heading(name, 'Pool'),
    findingsCard(overview.findings.filter(finding => finding.pool === name), nodes, overview.time),
    columns(
      card('Status', facts({
        Health: state(pool.tone, pool.health),
        Writable: known(pool.writable, bytes => `about ${size(bytes)} with ${pool.redundancy}`),
        Used: known(pool.used, size),
        'Its nodes': rawUsed(pool),
        Provisioned: provisioned(pool),
      })),
      card('Settings', facts({
        Class: pool.class || 'not set',
        'Failure domain': domains(pool),
        Redundancy: pool.redundancy,
        Quota: pool.quota ? size(pool.quota) : 'none',
      }))),
    domainsCard(pool, nodes),
    vdis.total > 0 && vdiExcerpt('Largest VDIs', vdis, largest),
    commandCard({
      'Show details': dog('pool info', [name]),
      'Create a VDI in it': dog('vdi create', [ask('NAME'), ask('SIZE')], ['--pool', name]),
      'Set the quota': dog('pool set', [name], ['--quota', ask('QUOTA')]),
      'Delete it': name !== 'default' && pool.provisioned === 0 && dog('pool delete', [name]),
    }),
  ];
}
