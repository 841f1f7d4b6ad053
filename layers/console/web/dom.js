// Building elements, and bringing those on the page up to date with new ones. Text only ever
// becomes text nodes, so nothing that the cluster says can be read as markup.

const SVG_TAGS = new Set(["svg", "path"]);
const HANDLERS = ["onclick", "oninput", "onchange", "onkeydown", "onblur", "onpointerdown",
  "onpointermove", "onpointerup", "onpointerleave", "onpointercancel"];

const present = (children) => children.flat(Infinity).filter((c) => c || c === 0);

function setStyle(element, properties) {
  for (const [name, value] of Object.entries(properties)) element.style.setProperty(name, value);
}

// h("a.badge", { href }, "text", child, [more]). Attributes and children that are false, null or
// undefined are left out. `style` is an object. `paint` is called with the element on the page.
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = SVG_TAGS.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (value === false || value == null) continue;
    if (name === "class") classes.push(value);
    else if (name === "paint" || HANDLERS.includes(name)) element[name] = value;
    else if (name === "style") setStyle(element, value);
    else element.setAttribute(name, value);
  }
  if (classes.length > 0) element.setAttribute("class", classes.join(" "));
  element.append(...present(children));
  return element;
}

function copyAttributes(old, next) {
  for (const name of old.getAttributeNames()) {
    if (!next.hasAttribute(name) && !next.paint) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) === value) continue;
    if (name === "style") old.style.cssText = value; // The policy forbids the attribute.
    else old.setAttribute(name, value);
  }
  for (const name of [...HANDLERS, "paint"]) old[name] = next[name] ?? null;
}

function patchChildren(parent, children) {
  children.forEach((next, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(next);
    else if (old.nodeName !== next.nodeName) old.replaceWith(next);
    else if (old.nodeType !== Node.TEXT_NODE) patchElement(old, next);
    else if (old.data !== next.data) old.data = next.data;
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

function patchElement(old, next) {
  const value = next.matches("input, select") ? next.value : null;
  copyAttributes(old, next);
  patchChildren(old, [...next.childNodes]);
  if (value !== null && old !== document.activeElement) old.value = value;
}

// Elements that stay keep their focus, their scroll position and what is selected in them.
export function patch(parent, ...children) {
  patchChildren(parent, [...h("div", children).childNodes]);
  for (const canvas of parent.querySelectorAll("canvas")) canvas.paint(canvas);
}

export const percentOf = (share) => `${(100 * share).toFixed(3)}%`;
