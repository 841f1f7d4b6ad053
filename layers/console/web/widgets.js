// Pieces that several views have.

import { h, percentOf } from "./dom.js";
import * as format from "./format.js";
import { nodeLabel, nodeShort, nodeTitle } from "./names.js";
import { current, linkTo, linkToRange, linkWith } from "./route.js";
import { readable } from "./text.js";
import { keyLabel } from "./tuples.js";

export const PAGE = 50;
const NODE_COLOURS = 8;
const LINK_LENGTH_MAX = 12;
const PERIODS = [[120, "2 min"], [1200, "20 min"], [7200, "2 h"], [86400, "24 h"]];

export const icon = (path) =>
  h("svg.icon", { viewBox: "0 0 24 24", "aria-hidden": "true" }, h("path", { d: path }));

// `tone`: good, warn, bad, info or plain.
export const badge = (tone, text) => h("span.badge", { class: tone }, text);

export const card = (title, aside, ...content) =>
  h("section.card", h("header", h("h2", title), aside && h("div.aside", aside)), content);

export const empty = (title, ...advice) =>
  h("div.empty", h("strong", title), h("p", prose(advice)));

// Text in which `this` is code, as the server writes it.
export const prose = (text) =>
  readable([text].flat().join(" ")).split("`")
    .map((part, i) => (i % 2 ? h("code", part) : part));

export const key = (text, otherwise) =>
  text ? h("code.key", { title: keyLabel(text) }, keyLabel(text)) : h("span.faint", otherwise);

export const nodeColour = (id) =>
  id ? `var(--series-${((Number(id) - 1) % NODE_COLOURS) + 1})` : "var(--bad)";

export const swatch = (colour) => h("span.swatch", { style: { background: colour } });

const linkToNode = (selector, id, text) =>
  h(selector, { href: linkTo("node", { node: id }), title: nodeTitle(id) },
    swatch(nodeColour(id)), text);

export const nodeLink = (id) => linkToNode("a.node", id, nodeShort(id, LINK_LENGTH_MAX));

// With all of the name, on as many lines as it takes.
export const fullNodeLink = (id) => linkToNode("a.node.wraps", id, nodeLabel(id));

export const rangeLink = (id) => h("a.whole", { href: linkToRange(id) }, `range ${id}`);

export const meter = (share, tone) =>
  h("span.meter", { class: tone, "aria-hidden": "true" },
    h("span", { style: { width: percentOf(Math.min(share || 0, 1)) } }));

export const moment = (atMs, nowMs) =>
  h("span.whole", { title: new Date(atMs).toISOString() }, format.clock(atMs),
    h("small", `${format.duration(Math.max(nowMs - atMs, 0))} ago`));

// Links of which one is chosen: [[parameters, label, chosen]].
export const choices = (label, options) =>
  h("div.choices", { role: "group", "aria-label": label }, options.map(([changes, text, chosen]) =>
    h("a", { href: linkWith(changes), "aria-current": chosen && "true" }, text)));

export function periods() {
  const { seconds = 120, to_ms: toMs } = current().parameters;
  return choices("Period", PERIODS.map(([length, label]) =>
    [{ seconds: length, to_ms: null }, label, Number(seconds) === length && !toMs]));
}

// Unless the reader has chosen an order, the worst comes first.
export const sorting = ({ sort, order }) =>
  ({ sort: sort ?? "problem", order: order ?? (sort ? "ascending" : "descending") });

function heading({ title, numeric, sort }) {
  const { sort: sorted, order } = sorting(current().parameters);
  const attributes = { scope: "col", class: numeric && "number" };
  if (!sort) return h("th", attributes, title);
  const descends = sort === sorted ? order === "ascending" : numeric;
  const href = linkWith({ sort, order: descends ? "descending" : "ascending", offset: null });
  return h("th", { ...attributes, "aria-sort": sort === sorted && order }, h("a", { href }, title));
}

// `columns`: [{title, cell(row), numeric, sort (the API's name for it)}].
export const table = (label, columns, rows) =>
  h("div.scroll", { tabindex: 0, role: "region", "aria-label": label },
    h("table",
      h("thead", h("tr", columns.map(heading))),
      h("tbody", rows.map((row) => h("tr", columns.map((column) =>
        h("td", { class: column.numeric && "number" }, column.cell(row))))))));

export function pager(shown, total) {
  const offset = Number(current().parameters.offset ?? 0);
  if (offset === 0 && shown >= total) return null;
  const step = (label, to, exists) => h("a.button",
    exists ? { href: linkWith({ offset: to || null }) } : { "aria-disabled": "true" }, label);
  return h("footer.pager",
    h("span", `${format.count(offset + Math.min(shown, 1))}–${format.count(offset + shown)}`,
      ` of ${format.count(total)}`),
    step("Previous", Math.max(offset - PAGE, 0), offset > 0),
    step("Next", offset + shown, offset + shown < total));
}
