// Creates elements and updates the document in place. Strings always become text nodes; nothing is parsed as HTML.

/** @typedef {Node | string | number | null | false} Child Null and false are left out. */
/** @typedef {Child | Child[]} Content */
/** @typedef {Record<string, string | number | boolean | null>} Attributes Null and false are left out. */

/** @param {Element} element @param {Attributes} attributes @param {Content[]} content */
function fill(element, attributes, content) {
  for (const [name, value] of Object.entries(attributes))
    if (value !== null && value !== false) element.setAttribute(name, String(value));
  for (const child of content.flat())
    if (child !== null && child !== false && child !== '')
      element.append(child instanceof Node ? child : String(child));
  return element;
}

/** @param {string} tag @param {Attributes} attributes @param {Content[]} content */
export function html(tag, attributes, ...content) {
  return fill(document.createElement(tag), attributes, content);
}

/** @param {string} tag @param {Attributes} attributes @param {Content[]} content */
export function svg(tag, attributes, ...content) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, content);
}

/** @param {string} id An id of index.html. */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * Identifies each child by its tag, its `data-key` and its position among equals.
 * @param {Node} parent
 */
function keyedChildren(parent) {
  /** @type {Map<string, number>} */
  const seen = new Map();
  return new Map([...parent.childNodes].map(node => {
    const kind = `${node.nodeName} ${node instanceof Element ? node.getAttribute('data-key') : ''}`;
    seen.set(kind, (seen.get(kind) || 0) + 1);
    return [`${seen.get(kind)} ${kind}`, node];
  }));
}

/** @param {Node} node */
function holdsFocusOrSelection(node) {
  const selection = getSelection();
  return node.contains(document.activeElement) ||
    (selection !== null && !selection.isCollapsed && node.contains(selection.anchorNode));
}

/** @param {Node} old @param {Node} next */
function patchNode(old, next) {
  if (!(old instanceof Element && next instanceof Element)) {
    if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
    return;
  }
  for (const name of old.getAttributeNames())
    if (!next.hasAttribute(name) && name !== 'open') old.removeAttribute(name);  // the user opens <details>
  for (const {name, value} of next.attributes)
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  patchChildren(old, next);
}

/** @param {Element} parent @param {Element} next */
function patchChildren(parent, next) {
  const old = keyedChildren(parent), wanted = keyedChildren(next);
  for (const [key, node] of old)
    if (!wanted.has(key)) node.remove();
  let cursor = parent.firstChild;
  for (const [key, fresh] of wanted) {
    const node = old.get(key) || fresh;
    if (node !== fresh) patchNode(node, fresh);
    // Moving a node drops its focus and selection, so its siblings move around it.
    if (node === cursor || holdsFocusOrSelection(node)) {
      while (cursor && cursor !== node) {
        const passed = cursor;
        cursor = cursor.nextSibling;
        passed.remove();
      }
      cursor = node.nextSibling;
    } else {
      parent.insertBefore(node, cursor);
    }
  }
}

/**
 * Gives `parent` this content. Existing nodes are reused, which preserves focus, selection and scroll positions.
 * @param {Element} parent @param {Content} content
 */
export function update(parent, content) {
  patchChildren(parent, html('div', {}, content));
}
