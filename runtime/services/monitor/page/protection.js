// The tables of mirrors and schedules.
import {age, duration, time} from './format.js';
import {table} from './table.js';
import {card, clipped, remark, state, vdiLink} from './widgets.js';

/** @type {Record<string, import('./api.js').Tone>} */
const mirrorTones = {'split-brain': 'error', error: 'error', paused: 'warning', 'no-remote': 'warning'};

/** @param {import('./api.js').Rows<unknown>} list */
const truncation = ({rows, total}) => rows.length < total && remark(`${rows.length} of ${total}, problems first`);

/** @param {import('./api.js').Rows<import('./api.js').Mirror>} mirrors */
export const mirrorsCard = mirrors => mirrors.total > 0 && card('Mirrors',
  table('Mirrors', mirrors.rows, m => m.name, [
    {title: 'Name', cell: m => clipped(m.name)},
    {title: 'Role', cell: m => m.role},
    {title: 'State', cell: m => state(mirrorTones[m.state] || 'good', m.state)},
    {title: 'Remote', cell: m => clipped(m.remote)},
    {title: 'Last snapshot', cell: m => m.snapshot_time ? time(m.snapshot_time) : 'none'},
    {title: 'VDIs', style: 'right', cell: m => m.vdis},
    {title: 'Lag', style: 'right', cell: m => m.lagging ? state('warning', age(m.lag_seconds)) : age(m.lag_seconds)},
    {title: 'Lag limit', style: 'right', cell: m => duration(m.max_lag_seconds)},
  ]), truncation(mirrors));

/** @param {import('./api.js').Rows<import('./api.js').Schedule>} schedules */
export const schedulesCard = schedules => schedules.total > 0 && card('Schedules',
  table('Schedules', schedules.rows, s => s.name, [
    {title: 'Name', cell: s => clipped(s.name)},
    {title: 'VDI or group', cell: s => s.vdi ? vdiLink(s.vdi) : clipped(`group ${s.group}`)},
    {title: 'Kind', cell: s => s.failing ? state('error', `${s.kind}, failing`) : s.kind},
    {title: 'Last success', cell: s => s.last_success ? time(s.last_success) : 'none'},
    {title: 'Next run', cell: s => s.next ? time(s.next) : 'paused'},
    {title: 'Kept', style: 'right', cell: s => s.kept},
    {title: 'Missed', style: 'right', cell: s => s.missed && state('warning', String(s.missed))},
  ]), truncation(schedules));
