// One node, with its drives and the VDIs that it serves.
import {get} from './api.js';
import {actionList, ask, commandCard, dog} from './commands.js';
import {html} from './dom.js';
import {findingsCard} from './findings.js';
import {rate} from './format.js';
import {table} from './table.js';
import {nodeState} from './view_nodes.js';
import {vdiExcerpt} from './view_vdis.js';
import {
  aside, card, clipped, columns, facts, heading, known, notFound, poolLink, remark, spaceUsed, state,
} from './widgets.js';

/** @typedef {import('./api.js').Drive} Drive */
/** @typedef {import('./api.js').NodeDetails} NodeDetails */

/** @param {Drive} drive */
const hasFailed = drive => drive.state === 'refused' || drive.state === 'gone';

/** @param {Drive} drive @param {NodeDetails} node @returns {[string, Element]} */
function driveAction(drive, node) {
  const operands = [drive.path, node.argument];
  if (hasFailed(drive)) return ['Continue without a drive', dog('node md dismiss', operands)];
  if (drive.state === 'emptying') return ['Use a drive again', dog('node md undrain', operands)];
  return ['Empty and remove a drive', dog('node md unplug', operands)];
}

/** @param {NodeDetails} node */
function drivesCard(node) {
  if (!node.drives) return card('Drives', remark('Unknown: the node does not reply.'));
  const removable = node.drives.slice(1).filter(drive => drive.state !== 'gone' || drive.reason);
  return card('Drives',
    table('Drives', node.drives, drive => drive.path, [
      {title: 'Drive', style: 'wrap', cell: d => d.path},
      {title: 'State', style: 'wrap', cell: d => [
        state(hasFailed(d) ? 'error' : d.state === 'used' ? 'good' : 'warning', d.state), aside(d.reason)]},
      {title: 'Store', cell: d => clipped(d.store)},
      {title: 'Used', cell: spaceUsed},
      {title: 'Objects', style: 'right', cell: d => d.objects},
    ]),
    actionList([
      ...removable.map(drive => driveAction(drive, node)),
      ['Add a drive', dog('node md plug', [ask('DRIVE'), node.argument])],
    ]));
}

/** @param {NodeDetails} node */
function nodeCommands(node) {
  const name = [node.argument];
  return commandCard({
    'Show details': node.replies && dog('node info', name),
    'Return to the write path': node.sidelined && dog('node readmit', name),
    'Wait longer for it': node.grace !== null && dog('cluster grace', [ask('SECONDS')]),
    [node.up ? 'Move all data off it' : 'Remove it, if it is lost']: !node.draining && dog('node drain', name),
    'Cancel the drain': node.draining && dog('node undrain', name),
    'Stop it': node.replies && dog('node kill', name),
  });
}

/** @param {import('./route.js').Query} query */
export async function nodeView({id = ''}) {
  const served = {node: id, sort: '-iops'};
  const [node, overview, vdis] =
    await Promise.all([get('node', {id}), get('overview'), get('vdis', {...served, count: '10'})]);
  if (!node) return notFound('node', id, 'nodes');
  return [
    heading(node.name, `Node ${node.id}`),
    findingsCard(overview.findings.filter(finding => finding.node === node.address), [node], overview.time),
    columns(
      card('Status', facts({
        State: [...nodeState(node), aside(node.trouble)],
        Used: node.vnodes > 0 && spaceUsed(node),
        Objects: node.vnodes > 0 && known(node.objects),
        Clients: known(node.clients),
        'I/O': known(node.io, io => `${io.requests} IOPS, read ${rate(io.read)}, write ${rate(io.written)}`),
        Release: known(node.release),
      })),
      card('Placement', facts({
        Address: node.address,
        Role: node.vnodes > 0 ? `${node.role}, ${node.vnodes} vnodes` : node.role,
        Class: node.class || '-',
        Location: node.location || '-',
        Zone: node.zone,
        Pools: node.pools.length > 0 ? html('span', {class: 'list'}, node.pools.map(poolLink)) : '-',
      }))),
    node.vnodes > 0 && drivesCard(node),
    vdis.total > 0 && vdiExcerpt('VDIs that it serves', vdis, served),
    nodeCommands(node),
  ];
}
