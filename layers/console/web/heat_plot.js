// The picture of a heat map: where rows and columns lie, their colours, and the keys beside them.
// Places are shares of the plot, from 0 to 1.

import { timeScale } from "./chart.js";
import { h, percentOf } from "./dom.js";
import { keyLabel } from "./tuples.js";

// The cluster's own rows all count as this one key (range/activity.h).
const ALL_RESERVED = "\\xff".repeat(63);
// From no load to the most. Each is brighter than the one before, so it reads without colour too.
const RAMP = [[13, 16, 38], [62, 26, 112], [148, 40, 116], [226, 84, 66], [250, 166, 44],
  [255, 247, 190]];
const INCOMPLETE = "#38bdf8";
const HOT_ROW_SHARE_MIN = 0.035; // So that a label fits beside it.
const LABEL_GAP = 0.034;
const PLAIN_LABEL_GAP = 0.07;

// The root lets cold keys be seen beside one that is a hundred times hotter.
function colourOf(share) {
  const position = Math.sqrt(share) * (RAMP.length - 1);
  const low = Math.min(Math.floor(position), RAMP.length - 2);
  const mixed = RAMP[low].map((from, i) => from + (RAMP[low + 1][i] - from) * (position - low));
  return `rgb(${mixed.map(Math.round)})`;
}

export const gradient = `linear-gradient(90deg, ${RAMP.map((colour) => `rgb(${colour})`)})`;

export const rateOf = (column, row) =>
  (1000 * column.operations[row]) / (column.end_ms - column.begin_ms);

// `edges`: the top of each row, and the bottom of the last.
export function layOut(map) {
  const hotWeight = Math.max(1, map.rows.length * HOT_ROW_SHARE_MIN * 1.3);
  const sums = [0];
  for (const row of map.rows) sums.push(sums.at(-1) + (row.hot ? hotWeight : 1));
  const edges = sums.map((sum) => sum / sums.at(-1));
  const rates = map.columns.flatMap((column) => map.rows.map((_, row) => rateOf(column, row)));
  return {
    edges,
    time: timeScale(map),
    most: rates.reduce((a, b) => Math.max(a, b), 0),
    rowAt: (place) => Math.max(edges.slice(0, -1).findLastIndex((edge) => edge <= place), 0),
    middleOf: (row) => (edges[row] + edges[row + 1]) / 2,
  };
}

// Time of which nothing is known stays transparent: the hatching shows through.
export function paint(canvas, map, { edges, time, most }) {
  canvas.width = Math.round(canvas.clientWidth * devicePixelRatio);
  canvas.height = Math.round(canvas.clientHeight * devicePixelRatio);
  const context = canvas.getContext("2d");
  const ys = edges.map((edge) => Math.round(edge * canvas.height));
  for (const column of map.columns) {
    const left = Math.round(time.place(column.begin_ms) * canvas.width);
    const width = Math.round(time.place(column.end_ms) * canvas.width) - left;
    map.rows.forEach((_, row) => {
      context.fillStyle = colourOf(most > 0 ? rateOf(column, row) / most : 0);
      context.fillRect(left, ys[row], width, ys[row + 1] - ys[row]);
    });
    context.fillStyle = INCOMPLETE;
    if (column.nodes_missing > 0) context.fillRect(left, 0, width, 4 * devicePixelRatio);
  }
}

export const heatLabel = (escaped) =>
  escaped === ALL_RESERVED ? "(idempotency keys, leases and holds)" : keyLabel(escaped);

// The hottest keys first, then others wherever there is room.
export function keyLabels(map, { middleOf }) {
  const named = [];
  const name = (row, gap) => {
    if (named.every((other) => Math.abs(middleOf(other) - middleOf(row)) >= gap)) named.push(row);
  };
  map.hottest.forEach(({ row }) => map.rows[row].hot && name(row, LABEL_GAP));
  map.rows.forEach((_, row) => name(row, PLAIN_LABEL_GAP));
  return h("div.heat-keys", named.sort((a, b) => a - b).map((row) => {
    const { hot } = map.rows[row];
    const first = heatLabel(map.rows[row].first);
    const tone = hot && (row === map.hottest[0].row ? "hottest" : "hot");
    return h("code", { class: tone, title: first, style: { top: percentOf(middleOf(row)) } },
      h("bdi", { dir: "ltr" }, first || "first key"));
  }));
}
