// Shows dog commands, quoted for a POSIX shell, and copies them. The page itself changes nothing.
import {byId, html} from './dom.js';
import {aside, card} from './widgets.js';

/** @typedef {string | {placeholder: string}} Word */

/**
 * A word that the user replaces.
 * @param {string} placeholder
 */
export const ask = placeholder => ({placeholder});

/** @param {Word} word */
function quoted(word) {
  if (typeof word !== 'string') return html('var', {}, word.placeholder);
  return /^[\w@%+:,./-][\w@%+:,./=-]*$/.test(word) ? word : `'${word.replace(/'/g, '\'\\\'\'')}'`;
}

/** @param {string} command Such as "vdi resize". @param {Word[]} operands @param {Word[]} options */
export function dog(command, operands = [], options = []) {
  const ambiguous = operands.some(word => typeof word === 'string' && /^[-+]/.test(word));
  const words = ambiguous ? [...options, '--', ...operands] : [...operands, ...options];
  return html('div', {class: 'command', 'data-key': command},
    html('code', {}, `dog ${command}`, words.flatMap(word => [' ', quoted(word)])),
    html('button', {'data-copy': true, 'aria-label': `Copy dog ${command}`}, 'Copy'));
}

/** @param {[import('./dom.js').Content, Element | false][]} actions False omits the action. */
export const actionList = actions => html('ul', {class: 'rows'}, actions.map(([purpose, command]) =>
  command && html('li', {'data-key': command.textContent}, html('span', {}, purpose), command)));

/** @param {Record<string, Element | false>} actions By purpose. */
export function commandCard(actions) {
  const list = actionList(Object.entries(actions));
  return card('Commands', list.querySelector('var') && aside('Replace the words in italics.'), list);
}

let noticeTimer = 0;

/** @param {Element} code */
export async function copy(code) {
  let copied = true;
  try {
    await navigator.clipboard.writeText(code.textContent || '');
  } catch (_) {
    // Browsers offer navigator.clipboard only on HTTPS and localhost.
    /** @type {Selection} */ (getSelection()).selectAllChildren(code);
    copied = document.execCommand('copy');
  }
  byId('notice').textContent = copied ? 'Copied' : 'Press Ctrl+C to copy';
  clearTimeout(noticeTimer);
  noticeTimer = setTimeout(() => byId('notice').replaceChildren(), 3000);
}
