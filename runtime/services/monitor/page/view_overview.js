// The first view: what is wrong, how much space is left, and what the clients do.
import {get} from './api.js';
import {chart, periodOf} from './chart.js';
import {html} from './dom.js';
import {eventsCard, findingsCard} from './findings.js';
import {age, counted, latency, percent, rate, size} from './format.js';
import {changesCard, mutesCard} from './operations.js';
import {mirrorsCard, schedulesCard} from './protection.js';
import {poolTable} from './view_pools.js';
import {vdiExcerpt} from './view_vdis.js';
import {card, columns, fillBar, heading, known, poolLink, progress, remark, state, tile, tiles} from './widgets.js';

/** @typedef {import('./api.js').Status} Status */

/** @param {Status} status */
function verdict(status) {
  if (!status.reachable) return state('error', 'The cluster is unreachable');
  if (status.errors > 0) return state('error', 'The cluster has errors');
  return status.warnings > 0 ? state('warning', 'The cluster has warnings') : state('good', 'The cluster is healthy');
}

/**
 * Pools may share nodes, so their figures cannot be added.
 * @param {import('./api.js').PoolRow[]} pools
 */
function writableTile(pools) {
  const inUse = pools.filter(pool => pool.provisioned > 0);
  const candidates = inUse.length > 0 ? inUse : pools.filter(pool => pool.nodes > 0);
  const [least] = candidates.sort((a, b) => (a.writable || 0) - (b.writable || 0));
  if (!least) return tile('Clients can write', known(null));
  return tile('Clients can write', known(least.writable, size),
    pools.length > 1 && ['in ', poolLink(least.name), ' '], `with ${least.redundancy}`,
    candidates.length > 1 && ' (lowest pool)');
}

/**
 * @param {import('./api.js').Overview} overview @param {import('./api.js').NodeRow[]} nodes
 * @param {import('./api.js').PoolRow[]} pools @param {import('./api.js').VdiList} vdis
 */
function summary(overview, nodes, pools, vdis) {
  const used = overview.size - overview.free;
  const unwell = nodes.filter(node => node.tone !== 'good').length;
  const uncounted = nodes.filter(node => node.vnodes > 0 && !node.replies).length;
  return tiles(
    tile('Nodes', `${nodes.filter(node => node.replies).length} of ${nodes.length} up`,
      unwell === 0 ? 'no problems' :
        html('a', {href: '#/nodes'}, `${unwell} ${unwell === 1 ? 'needs' : 'need'} attention`)),
    vdis.time ? tile('VDIs', vdis.vdis, `and ${counted(vdis.snapshots, 'snapshot')}`) : tile('VDIs', known(null)),
    writableTile(pools),
    tile('Raw space used', overview.size ? percent(used, overview.size) : known(null),
      overview.size > 0 && [fillBar(used, overview.size), `${size(used)} of ${size(overview.size)}`],
      uncounted > 0 && `, without ${counted(uncounted, 'node')}`));
}

/** @param {import('./api.js').Recovery} recovery */
function recoveryCard(recovery) {
  if (!recovery.under_way) return null;
  if (!recovery.enabled) return card('Recovery', remark('Recovery is disabled: missing copies are not rebuilt.'));
  return card('Recovery', progress('Recovery', recovery.done, recovery.all),
    remark(`${recovery.done} of ${recovery.all} objects recovered, ${rate(recovery.rate)}`,
      recovery.seconds_left !== null && `, about ${age(recovery.seconds_left)} left`));
}

/** @param {import('./chart.js').Period} period */
const charts = period => [
  columns(
    chart('Throughput', period, {text: rate, base: 2, least: 1024}, [
      {label: 'Read', value: ([, read]) => read},
      {label: 'Write', value: ([, , written]) => written},
    ]),
    chart('Requests', period, {text: value => `${value} IOPS`, base: 10, least: 1}, [
      {label: 'Reads and writes', value: ([, , , requests]) => requests},
    ])),
  columns(
    chart('Latency', period, {text: latency, base: 10, least: 10}, [
      {label: 'Average', value: ([, , , , latencyUs]) => latencyUs || null},
    ]),
    chart('Raw space', period, {text: size, base: 2, least: 1024}, [
      {label: 'Used', value: ([, , , , , used]) => used},
      {label: 'Size', value: ([, , , , , , total]) => total},
    ])),
];

/** @param {import('./route.js').Query} _query @param {Status} status */
export async function overviewView(_query, status) {
  const degradedQuery = {degraded: '1', all: '1', sort: 'health'}, busiestQuery = {sort: '-iops', all: '1'};
  const [overview, history, nodes, pools, operations, degraded, busiest] = await Promise.all([
    get('overview'), get('history'), get('nodes'), get('pools'), get('operations'),
    get('vdis', {...degradedQuery, count: '5'}), get('vdis', {...busiestQuery, count: '5'})]);
  busiest.rows = busiest.rows.filter(vdi => vdi.io && vdi.io.requests > 0);
  return [
    heading(verdict(status), status.effect),
    findingsCard(overview.findings, nodes, overview.time),
    status.reachable && summary(overview, nodes, pools || [], degraded),
    recoveryCard(overview.recovery),
    degraded.total > 0 ? vdiExcerpt('Degraded VDIs', degraded, degradedQuery) :
      status.reachable && !degraded.health_known &&
        card('Degraded VDIs', remark('Unknown: the cluster has no leader, or its release does not report them.')),
    pools !== null && pools.length > 1 && card('Pools', poolTable(pools)),
    ...charts(periodOf(history, status.interval_ms)),
    busiest.rows.length > 0 && vdiExcerpt('Busiest VDIs', busiest, busiestQuery),
    mirrorsCard(overview.mirrors),
    schedulesCard(overview.schedules),
    mutesCard(operations),
    changesCard(operations),
    eventsCard(history),
  ];
}
