// What operators have done: the cluster's events, the mutes and the trash.
import {dog} from './commands.js';
import {html} from './dom.js';
import {foldedList} from './findings.js';
import {age, size, time} from './format.js';
import {table} from './table.js';
import {aside, card, clipped, faint, known, remark, state} from './widgets.js';

/** @typedef {import('./api.js').Operations} Operations */

/** @param {Operations} operations */
export const changesCard = ({events}) => events.length > 0 && card('Changes',
  foldedList([...events].reverse(), event => html('li', {'data-key': event.index},
    html('div', {}, faint(known(event.time, time)), aside(event.actor || 'the cluster')),
    html('div', {}, html('p', {}, event.text), event.refusal && state('warning', `refused: ${event.refusal}`)))));

/** @param {Operations} operations */
export const mutesCard = ({mutes}) => mutes.length > 0 && card('Mutes',
  table('Mutes', mutes, m => `${m.code} ${m.node} ${m.subject}`, [
    {title: 'Code', cell: m => clipped(m.code)},
    {title: 'Node', cell: m => clipped(m.node)},
    {title: 'Subject', cell: m => clipped(m.subject)},
    {title: 'Ends in', style: 'right', cell: m => age(m.seconds_left)},
  ]));

/** @param {Operations} operations */
export const trashCard = ({trash, trash_has_more: hasMore}) => trash.length > 0 && card('Trash',
  table('Trash', trash, t => String(t.id), [
    {title: 'Name', cell: t => clipped(t.name)},
    {title: 'Cause', cell: t => t.deleted ? 'deleted' : 'rolled back'},
    {title: 'Size', style: 'right', cell: t => size(t.size)},
    {title: 'Kept for', style: 'right', cell: t => age(t.seconds_left)},
    {title: 'To restore it', cell: t => dog('trash restore', [], ['--id', String(t.id)])},
  ]), hasMore && [remark('There are more.'), dog('trash list')]);
