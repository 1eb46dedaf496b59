// Polls the monitor, shows the view that the URL names, and handles the user's input.
import {MonitorError, get} from './api.js';
import {copy} from './commands.js';
import {byId, update} from './dom.js';
import {clock, counted, time} from './format.js';
import {changeQuery, currentRoute, href} from './route.js';
import {nodeView} from './view_node.js';
import {nodesView} from './view_nodes.js';
import {overviewView} from './view_overview.js';
import {poolView, poolsView} from './view_pools.js';
import {vdiView} from './view_vdi.js';
import {vdisView} from './view_vdis.js';
import {heading, state} from './widgets.js';

/** @typedef {import('./api.js').Status} Status */
/** @typedef {import('./dom.js').Content} Content */
/** @typedef {(query: import('./route.js').Query, status: Status) => Promise<Content>} View */

/** @type {{name: string, tab: string, show: View}[]} */
const views = [
  {name: '', tab: '', show: overviewView},
  {name: 'nodes', tab: 'nodes', show: nodesView},
  {name: 'node', tab: 'nodes', show: nodeView},
  {name: 'pools', tab: 'pools', show: poolsView},
  {name: 'pool', tab: 'pools', show: poolView},
  {name: 'vdis', tab: 'vdis', show: vdisView},
  {name: 'vdi', tab: 'vdis', show: vdiView},
];
const pollMs = 1000, typingMs = 150;
const main = byId('view');

/** @type {?{hash: string, time: number}} What `main` shows; null after the user has followed a link. */
let shown = null;
/** Counts refreshes, so that a late reply cannot replace a newer one. */
let generation = 0;
let timer = 0;

const currentView = () => views.find(view => view.name === currentRoute().view);

/** @param {Status} status @returns {Promise<Content> | Content} */
function contentFor(status) {
  const view = currentView();
  if (!view) return heading('No such view', 'Choose one above.');
  if (status.time === 0) return heading('Connecting', 'The monitor has not polled the cluster yet.');
  if (!status.reachable && view.show !== overviewView)
    return heading('Unknown', 'No node replies. The overview has the reason.');
  return view.show(currentRoute().query, status);
}

/** @param {?Status} status Null if the monitor does not reply. */
function healthOf(status) {
  if (!status || status.time === 0 || status.overdue) return state('note', 'Unknown');
  if (status.errors > 0) return state('error', counted(status.errors, 'error'));
  return status.warnings > 0 ? state('warning', counted(status.warnings, 'warning')) : state('good', 'Healthy');
}

/** @param {?Status} status */
function staleWarning(status) {
  const since = shown && shown.time ? ` This is the state of ${time(shown.time)}.` : '';
  if (!status) return `The monitor is not responding; retrying.${since}`;
  if (status.overdue) return `The monitor is waiting for nodes to reply.${since}`;
  if (status.reachable && !status.has_leader) return 'The cluster has no leader. This is its last known state.';
  return '';
}

/** @param {?Status} status */
function showFrame(status) {
  const health = healthOf(status), view = currentView(), title = main.querySelector('h1');
  document.title = [health.textContent, view && view.name && title && title.textContent, 'Sheepdog']
    .filter(Boolean).join(' – ');
  update(byId('health'), health);
  update(byId('stale'), staleWarning(status));
  update(byId('updated'), shown && shown.time > 0 && `Updated ${clock(shown.time)}`);
  main.classList.toggle('stale', !status || status.overdue);
  for (const link of document.querySelectorAll('nav a')) {
    if (view && link.getAttribute('href') === href(view.tab)) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
}

/** Only a visible page loads its view again, and only after the monitor has polled the cluster. */
async function refresh() {
  const own = generation, {hash} = location;
  try {
    const status = await get('status');
    if (!shown || shown.hash !== hash || (shown.time !== status.time && !document.hidden)) {
      const content = await contentFor(status);
      if (own !== generation) return;
      update(main, content);
      shown = {hash, time: status.time};
    }
    if (own === generation) showFrame(status);
  } catch (error) {
    if (own === generation) showFrame(null);
    if (!(error instanceof MonitorError)) throw error;
  } finally {
    if (own === generation) refreshIn(pollMs);
  }
}

/**
 * Replaces the pending or running refresh.
 * @param {number} ms
 */
function refreshIn(ms) {
  generation++;
  clearTimeout(timer);
  timer = setTimeout(refresh, ms);
}

addEventListener('hashchange', () => {
  shown = null;
  main.replaceChildren();
  main.focus({preventScroll: true});
  refreshIn(0);
});

document.addEventListener('visibilitychange', () => refreshIn(0));

main.addEventListener('input', event => {
  const {name, type, value, checked} = /** @type {HTMLInputElement} */ (event.target);
  changeQuery({[name]: type === 'checkbox' ? (checked ? '1' : '') : value});
  refreshIn(type === 'search' ? typingMs : 0);
});

main.addEventListener('click', ({target}) => {
  if (!(target instanceof HTMLButtonElement)) return;
  if (target.dataset.copy && target.previousElementSibling) copy(target.previousElementSibling);
  if (target.dataset.query) {
    changeQuery(JSON.parse(target.dataset.query));
    refreshIn(0);
  }
});

refreshIn(0);
