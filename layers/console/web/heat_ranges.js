// The ranges in the heat map: a line where one begins, and beside the plot a bar in the colour of
// its leader. They are the ranges of now, whatever the period.

import { h, percentOf } from "./dom.js";
import * as format from "./format.js";
import { nodeShort, nodeWord } from "./names.js";
import { linkToRange } from "./route.js";
import { nodeColour } from "./widgets.js";

const LINES_MAX = 48; // More would hide the load, so then only the hot keys' ranges get lines.
const LABEL_GAP = 0.034;

/**
 * @typedef {{hot: boolean, begins_range?: boolean, ranges?: number, range?: number,
 *   leader_node?: number}} Row
 * @typedef {{rows: Row[], hottest: {row: number}[]}} HeatMap
 * @typedef {{edges: number[], middleOf: (row: number) => number}} Layout
 * @typedef {{first: number, end: number, ranges: number, range: number, leader: number}} Run
 */

/**
 * Neighbouring rows of one range, or neighbouring rows that each span several (`range` 0).
 * @param {HeatMap} map
 */
function runsOf({ rows }) {
  /** @type {Run[]} */
  const runs = [];
  rows.forEach(({ range = 0, ranges = 0, leader_node: leader = 0, begins_range: begins }, row) => {
    const last = runs.at(-1);
    if (last?.end === row && last.range === range) {
      last.end++;
      last.ranges += begins ? ranges : ranges - 1;
    } else if (ranges > 0) {
      runs.push({ first: row, end: row + 1, ranges, range, leader });
    }
  });
  return runs;
}

/** @param {number | undefined} leader */
const ledBy = (leader) => (leader ? `led by node ${nodeWord(leader)}` : "without a leader");

/**
 * The end of a sentence about a row.
 * @param {Row} row
 */
export function placeOfRow({ ranges = 0, range, leader_node: leader }) {
  if (ranges === 1) return `, in range ${range}, ${ledBy(leader)}`;
  return ranges > 1 && `, in ${format.count(ranges)} ranges`;
}

/**
 * @param {HeatMap} map
 * @param {Layout} layout
 */
export function rangeLines(map, { edges }) {
  const { rows } = map;
  const starts = runsOf(map).map((run) => run.first).filter((row) => rows[row].begins_range);
  return h("div.heat-lines", starts
    .filter((row) => starts.length <= LINES_MAX || rows[row].hot || rows[row - 1].hot)
    .map((row) => h("div", { style: { top: percentOf(edges[row]) } })));
}

/**
 * A range without load between two rows is not counted.
 * @param {Run} run
 */
const describe = (run) => (run.range ? `Range ${run.range}, ${ledBy(run.leader)}`
  : `At least ${format.count(run.ranges)} ranges; zoom in to see them`);

/**
 * @param {Run} run
 * @param {number} place
 */
function label(run, place) {
  const attributes = { title: describe(run), style: { top: percentOf(place) } };
  if (!run.range) return h("span", attributes, `${format.count(run.ranges)}+ ranges`);
  // The list of the hottest keys has these links too, so the keyboard passes them by.
  return h("a", { ...attributes, href: linkToRange(run.range), tabindex: -1 },
    h("span", `#${run.range} `), h("strong", run.leader ? nodeShort(run.leader) : "no leader"));
}

/**
 * The hottest keys' ranges are labelled first, then others wherever there is room.
 * @param {HeatMap} map
 * @param {Layout} layout
 */
export function rangeBars(map, { edges }) {
  const runs = runsOf(map);
  const middle = (/** @type {Run} */ run) => (edges[run.first] + edges[run.end]) / 2;
  const hot = map.hottest.flatMap(({ row }) => runs.filter((r) => r.first <= row && row < r.end));
  /** @type {Run[]} */
  const named = [];
  for (const run of [...hot, ...runs]) {
    if (named.every((other) => Math.abs(middle(other) - middle(run)) >= LABEL_GAP)) named.push(run);
  }
  return h("div.heat-ranges",
    runs.map((run) => h("div", {
      title: describe(run),
      class: !run.range && "several",
      style: {
        top: percentOf(edges[run.first]),
        height: percentOf(edges[run.end] - edges[run.first]),
        "background-color": run.range ? nodeColour(run.leader) : "transparent",
      },
    })),
    named.sort((a, b) => a.first - b.first).map((run) => label(run, middle(run))));
}
