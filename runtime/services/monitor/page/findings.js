// The findings of `dog cluster check`, each with the command to start with, and past events.
import {dog} from './commands.js';
import {html} from './dom.js';
import {age, time} from './format.js';
import {graceLeft} from './view_nodes.js';
import {aside, card, faint, nodeLink, remark, state} from './widgets.js';

/** @typedef {import('./api.js').Finding} Finding */
/** @typedef {import('./api.js').NodeRow} NodeRow */

const shownAtFirst = 10, shownAtMost = 200;

/**
 * A finding's text contains names that users chose, so commands for copying never come from that text.
 * @type {[RegExp, string][]}
 */
const commandsByCode = [
  [/^NOT_FORMATTED$/, 'cluster format'],
  [/^NOT_FINALIZED$/, 'upgrade status'],
  [/^RECOVERY_OFF$/, 'cluster recover enable'],
  [/^RECOVER|^NODE_DRAINING$/, 'node recovery'],
  [/^NO_MAJORITY$|^NO_ANSWER$|^NODE_AWAITED$/, 'cluster info'],
  [/^MIRROR_/, 'mirror status'],
  [/^SCHEDULE_|^BACKUP_/, 'schedule list'],
  [/^POOL_|^NODE_UNUSED$|^NODE_WITHOUT_DOMAIN$/, 'pool list'],
  [/_NO_SPACE$/, 'cluster df'],
];

/** @param {Finding} finding @param {NodeRow | undefined} node */
function firstCommand({code}, node) {
  const match = commandsByCode.find(([pattern]) => pattern.test(code));
  if (match) return dog(match[1]);
  if (code === 'BLOCKS_LOST') return dog('cluster check', [], ['--repair']);
  if (!node || !node.replies || !/^(DISK_|NODE_|LINK_|NOT_SERVING)/.test(code)) return null;
  return dog(code.startsWith('DISK_') ? 'drive list' : 'node info', [node.argument]);
}

/**
 * Sets commands in backticks as code, except from the first quote to the last: names there may contain both.
 * @param {string} text
 */
function prose(text) {
  return html('p', {}, text.split(/(\s'.*'|`(?:dog|sheep|--)[^`]*`)/).map((part, i) =>
    i % 2 === 1 && part.startsWith('`') ? html('code', {}, part.slice(1, -1)) : part));
}

/** @template T @param {T[]} items @param {(item: T) => Element} show */
export function foldedList(items, show) {
  const rest = items.slice(shownAtFirst, shownAtMost);
  return [
    html('ul', {class: 'rows'}, items.slice(0, shownAtFirst).map(show)),
    rest.length > 0 &&
      html('details', {}, html('summary', {}, `${rest.length} more`), html('ul', {class: 'rows'}, rest.map(show))),
    items.length > shownAtMost && remark(`Another ${items.length - shownAtMost} are not shown.`),
  ];
}

/** @param {Finding[]} findings @param {NodeRow[]} nodes @param {number} now */
export function findingsCard(findings, nodes, now) {
  return findings.length > 0 && card('Findings', foldedList(findings, finding => {
    const candidates = nodes.filter(each => each.address === finding.node);
    const node = candidates.length === 1 ? candidates[0] : undefined;
    return html('li', {'data-key': `${finding.code} ${finding.node} ${finding.pool}`},
      html('div', {}, state(finding.severity, finding.code),
        aside(`${finding.severity}, first seen ${age((now - finding.since) / 1000)} ago`),
        finding.muted && aside('muted'),
        finding.in_maintenance && aside('explained by maintenance'),
        node ? nodeLink(node) : null),
      html('div', {}, prose(finding.text), node && finding.code === 'NODE_DOWN' ? graceLeft(node) : null,
        firstCommand(finding, node)));
  }));
}

/** @param {import('./api.js').History} history */
export function eventsCard({events}) {
  return events.length > 0 && card('Events', foldedList([...events].reverse(), event =>
    html('li', {'data-key': event.time},
      html('span', {title: event.severity}, state(event.severity, ''), faint(time(event.time))), prose(event.text))));
}
