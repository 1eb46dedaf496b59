// One VDI or snapshot.
import {get} from './api.js';
import {ask, commandCard, dog} from './commands.js';
import {html} from './dom.js';
import {age, counted, rate, size, time} from './format.js';
import {mirrorsCard, schedulesCard} from './protection.js';
import {table} from './table.js';
import {freshness, poolNow, redundancyNow} from './view_vdis.js';
import {
  aside, card, clipped, columns, facts, faint, heading, known, nodeLink, notFound, progress, remark, vdiLink,
} from './widgets.js';

/** @typedef {import('./api.js').VdiDetails} VdiDetails */

const maxIndent = 8;

/** @param {VdiDetails} vdi */
function usedSpace(vdi) {
  if (vdi.used === null || vdi.stored === null) return `unknown, at least ${size(vdi.used_at_least)}`;
  return [
    `${size(vdi.used)}, ${size(vdi.stored)} on the nodes`,
    vdi.used_estimated && faint(' (estimated)'),
    vdi.used_by_deleted > 0 && aside(`includes ${size(vdi.used_by_deleted)} of deleted or implicit snapshots`),
  ];
}

/** @param {VdiDetails} vdi */
const storageCard = vdi => card('Storage', facts({
  Redundancy: [...redundancyNow(vdi), vdi.cause && aside(`Cause: ${vdi.cause}`)],
  Pool: [poolNow(vdi), !vdi.changing && vdi.shared_pool && aside(`shares data in pool ${vdi.shared_pool}`)],
  Moved: vdi.changing && [`${vdi.changing.percent} %`, progress('Moved', vdi.changing.percent, 100)],
  Size: size(vdi.size),
  Used: usedSpace(vdi),
  Created: known(vdi.created, time),
  Protected: vdi.protected && 'from deletion',
  'Read-only': vdi.read_only && 'yes',
}));

/** @param {number} iops @param {number} bytes */
const limitText = (iops, bytes) => [iops && `${iops} IOPS`, bytes && rate(bytes)].filter(Boolean).join(', ');

/** @param {VdiDetails} vdi */
const accessCard = vdi => card('Access', facts({
  'Served by': vdi.owner ? nodeLink(vdi.owner) : 'no node yet',
  'Locked by': vdi.holder,
  Fenced: vdi.fenced.length > 0 && vdi.fenced.join(', '),
  IOPS: known(vdi.io, io => io.requests),
  Bandwidth: known(vdi.io, io => `read ${rate(io.read)}, write ${rate(io.written)}`),
  Limits: known(vdi.limits, limits => [
    limitText(limits.iops, limits.bandwidth) || 'none',
    limits.burst_seconds > 0 &&
      aside(`bursts of ${limitText(limits.burst_iops, limits.burst_bandwidth)} for ${limits.burst_seconds} s`),
  ]),
}));

/** @param {VdiDetails} vdi */
const clientsCard = vdi => card('Clients',
  table('Clients', vdi.connections, client => `${client.node.id} ${client.address}`, [
    {title: 'Client', cell: c => clipped(c.address || 'a local client')},
    {title: 'Node', cell: c => nodeLink(c.node)},
    {title: 'Exclusive', cell: c => c.exclusive ? 'yes' : 'no'},
    {title: 'Connected for', style: 'right', cell: c => age(c.seconds)},
  ]) || remark('None.'),
  vdi.clients > vdi.connections.length && remark(`${vdi.connections.length} of ${vdi.clients} are shown.`),
  vdi.silent_nodes > 0 && remark(`Clients of ${counted(vdi.silent_nodes, 'node')} without a reply are unknown.`));

/** @param {import('./api.js').TreeRow} row @param {string} current */
function branch(row, current) {
  const depth = Math.min(row.depth, maxIndent);
  return html('div', {class: 'branch'},
    Array.from({length: depth}, (_, i) => html('span', {class: row.fork && i === depth - 1 ? 'rail fork' : 'rail'})),
    html('span', {class: row.listed && !row.snapshot ? 'rail entry live' : 'rail entry'}),
    row.name === current ? html('strong', {}, clipped(row.name)) :
      row.listed ? vdiLink(row.name) : faint(clipped(row.name)));
}

/** @param {VdiDetails} vdi */
const treeCard = ({name, tree}) => tree.total > 1 && card('Snapshots and clones',
  html('div', {class: 'tree'}, table('Snapshots and clones', tree.rows, row => row.name, [
    {title: 'Name', cell: row => branch(row, name)},
    {title: 'Pool', cell: row => clipped(row.pool || '')},
    {title: 'Created', cell: row => row.created ? time(row.created) : faint('-')},
    {title: 'Used', style: 'right', cell: row => row.listed ? known(row.used, size) : faint('-')},
  ])),
  tree.rows.length < tree.total && [remark(`${tree.rows.length} of ${tree.total} are shown.`), dog('vdi tree')]);

/** @param {VdiDetails} vdi */
function vdiCommands(vdi) {
  const {name} = vdi, [base, tag] = name.split('@');
  const live = !vdi.snapshot, own = !vdi.internal;
  const limited = vdi.limits !== null && vdi.limits.iops + vdi.limits.bandwidth > 0;
  return commandCard({
    'Show details': dog('vdi info', [name]),
    'Verify and repair copies': dog('vdi check', [name]),
    'Take a snapshot': live && own && dog('vdi snapshot', [name], ['-s', ask('TAG')]),
    'Clone it': own && dog('vdi clone', [name, ask('NAME')]),
    'Roll back, losing later writes': vdi.snapshot && own && dog('vdi rollback', [base], [`--snapshot=${tag}`]),
    'Resize it': live && own && dog('vdi resize', [name, ask('SIZE')]),
    'Limit its I/O': live && dog('vdi limit', [name], ['--iops', ask('IOPS'), '--bandwidth', ask('SIZE')]),
    'Remove the limits': live && limited && dog('vdi limit', [name], ['--clear']),
    'Move it to another pool': live && dog('vdi move', [name], ['--pool', ask('POOL')]),
    'Change the redundancy': live && dog('vdi alter-copy', [name], ['--copies', ask('COPIES')]),
    'Break the lock': vdi.locked && own && dog('vdi lock unlock', [name]),
    'Allow deletion': vdi.protected && dog('vdi unprotect', [name]),
    'Delete it': own && !vdi.protected && dog('vdi delete', [name]),
  });
}

/** @param {import('./route.js').Query} query */
export async function vdiView({name = ''}) {
  const vdi = await get('vdi', {name});
  if (!vdi) return notFound('VDI', name, 'vdis');
  return [
    heading(name, `${vdi.snapshot ? 'Snapshot' : 'VDI'} number ${vdi.number}. ${freshness(vdi)}`),
    columns(storageCard(vdi), accessCard(vdi)),
    clientsCard(vdi),
    treeCard(vdi),
    mirrorsCard(vdi.mirrors),
    schedulesCard(vdi.schedules),
    vdiCommands(vdi),
  ];
}
