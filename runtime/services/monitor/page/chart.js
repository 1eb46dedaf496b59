// A line chart over time. All positions are percentages, so it fits any width without being redrawn.
import {html, svg} from './dom.js';
import {clock, time} from './format.js';
import {card, faint} from './widgets.js';

/** @typedef {import('./api.js').Point} Point */
/** @typedef {{label: string, value: (point: Point) => ?number}} Series Null interrupts the line. */
/** @typedef {{text: (value: number) => string, base: number, least: number}} Unit `least`: the smallest step. */
/** @typedef {{points: Point[], begin: number, end: number, gapMs: number}} Period */

const minuteMs = 60000, hourMs = 60 * minuteMs;

/**
 * The last hour, or as much of it as the history covers.
 * @param {import('./api.js').History} history @param {number} intervalMs Between polls. @returns {Period}
 */
export function periodOf(history, intervalMs) {
  const end = history.time;
  const points = history.points.filter(([at]) => at >= end - hourMs && at <= end).sort((a, b) => a[0] - b[0]);
  // Polls take longer in a large cluster, so the usual distance may exceed the interval.
  const steps = points.slice(1).map(([at], i) => at - points[i][0]).sort((a, b) => a - b);
  const usualMs = Math.max(intervalMs, steps.length > 4 ? steps[steps.length >> 1] : 0);
  return {points, begin: Math.min(end - minuteMs, ...points.map(([at]) => at)), end, gapMs: 2.5 * usualMs};
}

/**
 * Round values from 0 to at least `highest`.
 * @param {number} highest @param {Unit} unit
 */
function valueTicks(highest, {base, least}) {
  const wanted = Math.max(least, highest / 4);
  const scale = base ** Math.floor(Math.log(wanted) / Math.log(base));
  const factors = base === 2 ? [1] : [1, 2, 5];
  const step = scale * (factors.find(factor => factor * scale >= wanted) || base);
  return Array.from({length: Math.max(2, Math.ceil(highest / step)) + 1}, (_, i) => i * step);
}

/** @param {Period} period */
function timeTicks({begin, end}) {
  const step = minuteMs * ([0.5, 1, 2, 5, 10].find(minutes => 4 * minutes * minuteMs >= end - begin) || 15);
  const ticks = [];
  for (let at = Math.ceil(begin / step) * step; at <= end; at += step)
    ticks.push({at, text: time(at).slice(11, step < minuteMs ? 19 : 16)});
  return ticks;
}

/** @param {Period} period @param {number} at */
const xOf = ({begin, end}, at) => 100 * (at - begin) / (end - begin);

/** @param {Period} period @param {Series} series @param {number} top */
function pathOf(period, series, top) {
  let path = '', previous = -Infinity;
  for (const point of period.points) {
    const value = series.value(point), [at] = point;
    if (value !== null) {
      const position = `${xOf(period, at).toFixed(2)} ${(100 - 100 * value / top).toFixed(2)}`;
      path += at - previous > period.gapMs ? `M${position}h0` : `L${position}`;  // h0 makes a lone point visible
    }
    previous = value === null ? -Infinity : at;
  }
  return path;
}

/** @param {Series} series @param {Unit} unit @param {Point | undefined} point */
function reading(series, unit, point) {
  const value = point ? series.value(point) : null;
  return `${series.label} ${value === null ? '-' : unit.text(value)}`;
}

/**
 * Shows the values under the pointer.
 * @param {Period} period @param {(p: Point) => string} text
 */
function tooltips(period, text) {
  const strips = new Map(period.points.map(point => [Math.min(49, Math.floor(xOf(period, point[0]) / 2)), point]));
  return [...strips].map(([strip, point]) =>
    svg('rect', {x: `${2 * strip}%`, width: '2%', height: '100%'}, svg('title', {}, text(point))));
}

/** @param {string} title @param {Period} period @param {Unit} unit @param {Series[]} lines At most two. */
export function chart(title, period, unit, lines) {
  const highest = Math.max(0, ...lines.flatMap(series => period.points.map(point => series.value(point) || 0)));
  const ticks = valueTicks(highest, unit), top = ticks[ticks.length - 1];
  const now = period.points.find(([at]) => at === period.end);
  const label = `${title} from ${clock(period.begin)} to ${clock(period.end)}, at most ${unit.text(highest)}`;
  return card(title,
    html('p', {class: 'list legend'},
      lines.map((series, i) => html('span', {class: `state series-${i}`}, reading(series, unit, now))),
      period.points.length === 0 && faint('No data yet')),
    html('div', {class: 'chart'}, svg('svg', {role: 'img', 'aria-label': label},
      ticks.flatMap(value => {
        const y = `${100 - 100 * value / top}%`;
        return [svg('line', {x2: '100%', y1: y, y2: y}),
          svg('text', {x: -8, y, dy: 4, 'text-anchor': 'end'}, unit.text(value))];
      }),
      timeTicks(period).flatMap(({at, text}) => {
        const x = `${xOf(period, at)}%`;
        return [svg('line', {x1: x, x2: x, y2: '104%'}),
          svg('text', {x, y: '100%', dy: 19, 'text-anchor': 'middle'}, text)];
      }),
      svg('text', {x: -76, y: '100%', dy: 19}, 'UTC'),
      svg('svg', {viewBox: '0 0 100 100', preserveAspectRatio: 'none'},
        lines.map((series, i) => svg('path', {class: `series-${i}`, d: pathOf(period, series, top)}))),
      tooltips(period, point => [clock(point[0]), ...lines.map(series => reading(series, unit, point))].join('\n')))));
}
