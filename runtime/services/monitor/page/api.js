// The monitor's JSON routes (core/services/monitor/*_view.cpp and cluster_story.cpp).
// Sizes are bytes, rates are per second, and times are milliseconds since 1970. A figure that is null is unknown.
import {queryText} from './route.js';

/** @typedef {'good' | 'note' | 'warning' | 'error'} Tone */
/** @typedef {{read: number, written: number, requests: number}} Io */
/** @template T @typedef {{total: number, rows: T[]}} Rows The first rows of a list. */

/**
 * @typedef {object} Status
 * @property {number} time Of the last poll; 0 before the first.
 * @property {?string} effect On guests, in the words of `dog status`.
 * @property {boolean} overdue The next poll should have finished long ago.
 * @property {number} interval_ms
 * @property {boolean} reachable
 * @property {boolean} has_leader
 * @property {number} errors
 * @property {number} warnings
 */

/**
 * @typedef {{severity: Tone, code: string, node: string, pool: string, text: string, since: number, muted: boolean,
 *   in_maintenance: boolean}} Finding
 * @typedef {{index: number, time: ?number, actor: string, text: string, refusal: string}} ClusterEvent
 * @typedef {{code: string, node: string, subject: string, seconds_left: number}} Mute
 * @typedef {{id: number, name: string, deleted: boolean, size: number, seconds_left: number}} TrashRow
 * @typedef {{events: ClusterEvent[], mutes: Mute[], trash: TrashRow[], trash_has_more: boolean}} Operations
 * @typedef {{under_way: boolean, enabled: boolean, done: number, all: number, rate: number,
 *   seconds_left: ?number}} Recovery
 * @typedef {{name: string, role: string, state: string, vdis: number, remote: string, snapshot_time: ?number,
 *   lag_seconds: number, max_lag_seconds: number, lagging: boolean}} Mirror
 * @typedef {{name: string, vdi: string, group: string, kind: string, last_success: ?number, next: ?number,
 *   kept: number, missed: number, failing: boolean}} Schedule
 * @typedef {{time: number, findings: Finding[], size: number, free: number, recovery: Recovery,
 *   mirrors: Rows<Mirror>, schedules: Rows<Schedule>}} Overview
 * @typedef {[time: number, read: number, written: number, requests: number, latencyUs: number, used: number,
 *   size: number]} Point
 * @typedef {{time: number, points: Point[], events: {time: number, severity: Tone, text: string}[]}} History
 */

/** @typedef {{id: string, name: string}} NodeRef A node without a name goes by its address. */
/**
 * @typedef {object} NodeRow
 * @property {string} id
 * @property {string} name
 * @property {string} argument Identifies the node on dog's command line.
 * @property {string} address
 * @property {string} class
 * @property {string} location
 * @property {string} zone
 * @property {string} role
 * @property {number} vnodes
 * @property {?string} release
 * @property {string} state
 * @property {Tone} tone
 * @property {string} trouble
 * @property {boolean} up
 * @property {boolean} replies
 * @property {boolean} draining
 * @property {boolean} sidelined
 * @property {?{seconds_left: number, at_most: boolean}} grace Null unless the node is in its grace time.
 * @property {?number} size
 * @property {?number} free
 * @property {?number} clients
 * @property {?Io} io
 */
/**
 * @typedef {{path: string, state: string, reason: string, store: string, objects: number, size: ?number,
 *   free: ?number}} Drive
 * @typedef {NodeRow & {pools: string[], objects: ?number, drives: ?Drive[]}} NodeDetails
 */

/**
 * @typedef {object} PoolRow
 * @property {string} name
 * @property {string} class
 * @property {string} failure_domain
 * @property {string} redundancy
 * @property {number} domains
 * @property {number} domains_up
 * @property {number} nodes
 * @property {number} nodes_counted Those that reply; the space of the others is left out.
 * @property {number} quota 0: none.
 * @property {number} provisioned
 * @property {?number} size
 * @property {?number} free
 * @property {?number} used
 * @property {?number} writable
 * @property {number} vdis
 * @property {string} health
 * @property {Tone} tone
 */
/** @typedef {PoolRow & {members: {domain: string, nodes: string[]}[]}} PoolDetails `nodes` are ids. */

/**
 * @typedef {{iops: number, bandwidth: number, burst_iops: number, burst_bandwidth: number,
 *   burst_seconds: number}} Limits 0: none.
 */
/**
 * @typedef {object} VdiRow
 * @property {string} name
 * @property {boolean} snapshot
 * @property {number} size
 * @property {?number} used
 * @property {?string} pool
 * @property {string} redundancy
 * @property {string} requested
 * @property {?string} degraded Such as "2 of 3 copies"; empty if the VDI is not degraded.
 * @property {boolean} unreadable Some objects may have too few copies to read.
 * @property {?{pool: string, redundancy: string, percent: number}} changing Null unless it is moved or converted.
 * @property {?NodeRef} owner Null if no node serves it.
 * @property {number} clients
 * @property {number} snapshots
 * @property {?Io} io
 * @property {?Limits} limits
 */
/**
 * @typedef {{time: number, space_time: number, vdis: number, snapshots: number, health_known: boolean,
 *   first: number} & Rows<VdiRow>} VdiList `time` is 0 until the list has been read.
 * @typedef {{address: string, node: NodeRef, exclusive: boolean, seconds: number}} Client
 * @typedef {{name: string, listed: boolean, snapshot: boolean, depth: number, fork: boolean, used: ?number,
 *   pool: ?string, created: ?number}} TreeRow
 * @typedef {VdiRow & {time: number, space_time: number, number: string, stored: ?number, used_at_least: number,
 *   used_by_deleted: number, used_estimated: boolean, cause: string, holder: string, locked: boolean,
 *   fenced: string[], created: ?number, protected: boolean, read_only: boolean, internal: boolean,
 *   connections: Client[], silent_nodes: number, tree: Rows<TreeRow>,
 *   shared_pool: string, mirrors: Rows<Mirror>, schedules: Rows<Schedule>}} VdiDetails
 */

/**
 * @typedef {{status: Status, overview: Overview, history: History, nodes: NodeRow[], node: ?NodeDetails,
 *   pools: ?PoolRow[], pool: ?PoolDetails, vdis: VdiList, vdi: ?VdiDetails, operations: Operations}} Routes
 */

const timeoutMs = 10000;

export class MonitorError extends Error {}

/**
 * Throws MonitorError if the monitor does not reply in time.
 * @template {keyof Routes} Route
 * @param {Route} route @param {import('./route.js').Query} query @returns {Promise<Routes[Route]>}
 */
export async function get(route, query = {}) {
  const abort = new AbortController();
  const timer = setTimeout(() => abort.abort(), timeoutMs);
  try {
    const reply = await fetch(`api/${route}${queryText(query)}`, {signal: abort.signal});
    if (!reply.ok) throw new Error(`HTTP ${reply.status}`);
    return await reply.json();
  } catch (error) {
    throw new MonitorError(String(error));
  } finally {
    clearTimeout(timer);
  }
}
