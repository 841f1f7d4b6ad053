// The key heat map: time runs to the right, keys downwards. A pointer or the arrow keys move a
// cursor over it; dragging or Enter zooms.

import { get } from "./api.js";
import { timeAxis } from "./chart.js";
import { h, percentOf } from "./dom.js";
import * as format from "./format.js";
import { gradient, heatLabel, keyLabels, layOut, paint, rateOf } from "./heat_plot.js";
import { placeOfRow, rangeBars, rangeLines } from "./heat_ranges.js";
import { linkTo, linkWith } from "./route.js";
import { typedKey } from "./tuples.js";
import { badge, card, choices, empty, meter, nodeLink, periods, rangeLink } from "./widgets.js";

const DRAG_MIN = 0.015;
const LIVE_EDGE = 0.97; // A zoom that reaches so far to the right goes on following the present.
const ZOOM_REACH = 0.125; // Of Enter, above and below the cursor.
const ZOOM_SECONDS_MIN = 5;
const RESTRICTED = "Only keys that you may read are shown and counted. ";
const UNZOOMED = { first: null, last: null, to_ms: null, seconds: null };

// Places in the plot, {x, y}; null: there is none. The keyboard's cursor also has its row's `key`.
let cursor = null;
let dragStart = null;

const clamp = (place) => Math.min(Math.max(place, 0), 1);
const ordered = (a, b) => [Math.min(a, b), Math.max(a, b)];

function columnAt({ map, layout }, x) {
  const ms = layout.time.time(x);
  return map.columns.find((column) => column.begin_ms <= ms && ms <= column.end_ms);
}

// ---- zooming ----

function keysBetween({ map, layout }, top, bottom) {
  return { first: map.rows[layout.rowAt(top)].first, last: map.rows[layout.rowAt(bottom)].last };
}

// A drag that is only wide, or only tall, leaves the other axis as it is.
function zoomToDrag(plot, from, to) {
  const [left, right] = ordered(from.x, to.x);
  const [top, bottom] = ordered(from.y, to.y);
  const { time } = plot.layout;
  const changes = bottom - top >= DRAG_MIN ? keysBetween(plot, top, bottom) : {};
  if (right - left >= DRAG_MIN) {
    const seconds = Math.ceil((time.time(right) - time.time(left)) / 1000);
    changes.seconds = Math.max(seconds, ZOOM_SECONDS_MIN);
    if (right < LIVE_EDGE) changes.to_ms = Math.round(time.time(right));
  }
  if (Object.keys(changes).length > 0) location.hash = linkWith(changes);
}

function zoomAroundCursor(plot) {
  const y = cursor?.y ?? plot.layout.middleOf(plot.map.hottest[0].row);
  location.hash = linkWith(keysBetween(plot, y - ZOOM_REACH, y + ZOOM_REACH));
}

// ---- input ----

function placeOf({ currentTarget, clientX, clientY }) {
  const box = currentTarget.getBoundingClientRect();
  return { x: clamp((clientX - box.left) / box.width), y: clamp((clientY - box.top) / box.height) };
}

// The first key puts the cursor on the hottest key's newest cell.
function step({ map, layout }, rows, columns) {
  const middle = (column) => layout.time.place((column.begin_ms + column.end_ms) / 2);
  const within = (index, list) => Math.min(Math.max(index, 0), list.length - 1);
  const onRow = (row) => ({ y: layout.middleOf(row), key: map.rows[row].first });
  if (!cursor) return { x: middle(map.columns.at(-1)), ...onRow(map.hottest[0].row) };
  const column = map.columns.findLastIndex((c) => c.begin_ms <= layout.time.time(cursor.x));
  return {
    x: middle(map.columns[within(column + columns, map.columns)]),
    ...onRow(within(layout.rowAt(cursor.y) + rows, map.rows)),
  };
}

// An update that brings further keys moves the rows.
function keepCursorOnItsKey({ map, layout }) {
  const row = map.rows.findIndex(({ first }) => first === cursor?.key);
  if (row >= 0) cursor.y = layout.middleOf(row);
}

function onKey(plot, event) {
  const steps = { ArrowUp: [-1, 0], ArrowDown: [1, 0], ArrowLeft: [0, -1], ArrowRight: [0, 1] };
  if (event.altKey || event.ctrlKey || event.metaKey) return;
  if (event.key in steps) cursor = step(plot, ...steps[event.key]);
  else if (event.key === "Enter") zoomAroundCursor(plot);
  else if (event.key === "Escape") location.hash = linkWith(UNZOOMED);
  else return;
  event.preventDefault();
}

function handlers(plot, redraw) {
  const then = (handle) => (event) => {
    handle(event);
    redraw();
  };
  return {
    onkeydown: then((event) => onKey(plot, event)),
    onpointermove: then((event) => (cursor = placeOf(event))),
    onpointerdown: then((event) => {
      cursor = dragStart = placeOf(event);
      event.currentTarget.setPointerCapture(event.pointerId);
    }),
    onpointerup: then((event) => {
      if (dragStart) zoomToDrag(plot, dragStart, placeOf(event));
      dragStart = null;
    }),
    onpointercancel: then(() => (dragStart = null)),
    onpointerleave: then((event) => event.pointerType === "mouse" && (cursor = null)),
  };
}

// ---- showing ----

function frame(name, [left, right], [top, bottom]) {
  const style = { left, top, width: right - left, height: bottom - top };
  for (const side in style) style[side] = percentOf(style[side]);
  return h("div", { class: name, style });
}

function marks(plot) {
  if (!cursor) return null;
  const { edges, rowAt, time } = plot.layout;
  const [row, column] = [rowAt(cursor.y), columnAt(plot, cursor.x)];
  if (dragStart) {
    return frame("selection", ordered(dragStart.x, cursor.x), ordered(dragStart.y, cursor.y));
  }
  return column && frame("cursor", [time.place(column.begin_ms), time.place(column.end_ms)],
    [edges[row], edges[row + 1]]);
}

function readout(plot, kind) {
  if (!cursor) return "Drag to zoom. With the keyboard: arrows move, Enter zooms, Escape resets.";
  const row = plot.layout.rowAt(cursor.y);
  const column = columnAt(plot, cursor.x);
  const { first, last, keys } = plot.map.rows[row];
  if (!column) return "Nothing is known of this time: this member did not lead placement then.";
  return [
    h("strong", `${format.rate(rateOf(column, row))} ${kind}/s`),
    ` at ${format.clock(column.end_ms)} on `, h("code", heatLabel(first)),
    keys > 1 && [" to ", h("code", heatLabel(last))],
    placeOfRow(plot.map.rows[row]),
    column.nodes_missing > 0 && `, without ${format.counted(column.nodes_missing, "node")}`,
  ];
}

function picture(plot, kind, redraw) {
  const { map, layout } = plot;
  const label = `Heat map of ${kind}. The hottest key is ${heatLabel(map.hottest[0].key)}.`;
  const isRead = cursor && document.activeElement.matches(".heat-plot");
  keepCursorOnItsKey(plot);
  return [
    h("div.heat",
      keyLabels(map, layout),
      h("div.heat-plot",
        { tabindex: 0, role: "application", "aria-label": label, ...handlers(plot, redraw) },
        h("canvas", { paint: (canvas) => paint(canvas, map, layout) }),
        rangeLines(map, layout), marks(plot)),
      rangeBars(map, layout),
      timeAxis(layout.time)),
    h("p.readout", { "aria-live": isRead && "polite" }, readout(plot, kind)),
  ];
}

const scale = ({ most }) => h("div.ramp", "0", h("span", { style: { background: gradient } }),
  `${format.rate(most)}/s`);

const isolation = ({ isolated, dedicated }) => isolated && (dedicated ? ", isolated"
  : [" ", h("a", { href: linkTo("overview"), title: "To be isolated; the overview says why" },
    badge("warn", "No dedicated node now"))]);

const whereabouts = ({ range, ranges, leader_node: leader, ...place }) => range > 0 && h("small",
  rangeLink(range), ", ", leader ? ["led by ", nodeLink(leader)] : badge("bad", "No leader"),
  ranges > 1 && ` (the busiest of ${format.count(ranges)})`, isolation(place));

const hottest = (map) => h("ol.hottest", map.hottest.map(({ key, operations, rest, ...place }) =>
  h("li",
    h("a", { href: linkTo("ranges", { search: typedKey(key) }), title: "Find its range" },
      h("code.key", heatLabel(key) || "first key"), rest && " (its other keys)"),
    h("span", format.percent(operations / map.operations)),
    meter(operations / map.hottest[0].operations),
    whereabouts(place))));

function toolbar(plot, kind, parameters) {
  const zoomed = parameters.first || parameters.last || parameters.to_ms;
  return h("div.toolbar",
    h("div.group",
      choices("Operations", ["writes", "reads"].map((one) =>
        [{ kind: one }, format.sentence(one), one === kind])),
      h("button.button",
        { disabled: plot.map.rows.length < 2 && "", onclick: () => zoomAroundCursor(plot) },
        "Zoom in"),
      zoomed && h("a.button", { href: linkWith(UNZOOMED) }, "Reset zoom")),
    periods());
}

export default {
  path: "heat-map",
  title: "Heat map",
  icon: "M12 3c1 4 6 6 6 11a6 6 0 0 1-12 0c0-2 1-3.5 2.5-5 .3 1.5 1 2.2 1.8 2.5C10 8 10.5 5 12 3z",
  load: (parameters) => get("heat-map", parameters),
  render(map, { parameters, redraw }) {
    const kind = parameters.kind ?? "writes";
    const plot = { map, layout: layOut(map) };
    const workload = kind === "writes" ? "hot-issuer" : "get";
    if (map.rows.length === 0 && map.restricted) {
      return [toolbar(plot, kind, parameters), h("section.card",
        empty(`No ${kind} were seen on keys that you may read`,
          "To see others, ask an administrator for the permission `read` on them."))];
    }
    if (map.rows.length === 0) {
      const untold = map.columns.length === 0 || map.columns.some((c) => c.nodes_missing > 0);
      return [toolbar(plot, kind, parameters), h("section.card",
        empty(`No ${kind} were seen in this period`,
          untold ? "There may have been some: not every node has reported for this time."
            : `They show here within seconds. Try \`flotilla bench ${workload}\`.`))];
    }
    return [
      toolbar(plot, kind, parameters),
      h("div.heat-page",
        card(`${format.sentence(kind)} by key`, scale(plot.layout), picture(plot, kind, redraw)),
        card("Hottest keys", `of ${format.rate(map.operations)} ${kind}`, hottest(map))),
      h("p.footnote", map.restricted && RESTRICTED,
        "Keys are sampled. They count under their group, unless a key or a prefix stands out. ",
        "A line marks where a range begins; on the right are its id and its leader, as of now. ",
        "Hatched: nothing is known. Blue at the top: a node did not report."),
    ];
  },
};
