// Lines over time, and the time axis that the heat map shares.

import { h, percentOf } from "./dom.js";
import * as format from "./format.js";
import { swatch } from "./widgets.js";

const SPAN_MS_MIN = 30000;
const ROUND_MS = 3000; // The newest column may be so old although nothing is missing.
const TICKS = 4;

export const RATES = [
  { field: "writes_per_s", label: "Writes", colour: "var(--series-1)" },
  { field: "reads_per_s", label: "Reads", colour: "var(--series-2)" },
];

// The part of the asked period that is worth drawing. `place` is 0 at its start and 1 at its end.
export function timeScale({ from_ms: fromMs, to_ms: toMs, columns }) {
  const newest = columns.at(-1)?.end_ms ?? toMs;
  const end = toMs - newest < ROUND_MS ? Math.min(newest, toMs) : toMs;
  const begin = Math.max(fromMs, Math.min(columns[0]?.begin_ms ?? fromMs, end - SPAN_MS_MIN));
  const span = Math.max(end - begin, 1);
  return {
    place: (ms) => Math.min(Math.max((ms - begin) / span, 0), 1),
    time: (place) => begin + place * span,
  };
}

export const timeAxis = (scale) =>
  h("div.time-axis", Array.from({ length: TICKS + 1 }, (_, i) =>
    h("span", format.clock(scale.time(i / TICKS)))));

function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 4, 6, 8, 10].find((step) => step * power >= value) * power;
}

// Runs of points without a gap: a line never bridges what is not known.
function runsOf(columns, field) {
  const runs = [];
  columns.forEach((column, i) => {
    if (column[field] == null) return;
    const before = columns[i - 1];
    if (before?.[field] == null || before.end_ms !== column.begin_ms) {
      runs.push([[column.begin_ms, column[field]]]);
    }
    runs.at(-1).push([column.end_ms, column[field]]);
  });
  return runs;
}

function paths(answer, { field, colour }, scale, top) {
  const x = (ms) => (100 * scale.place(ms)).toFixed(2);
  const line = (run) =>
    `M${run.map(([ms, value]) => `${x(ms)},${(100 - (100 * value) / top).toFixed(2)}`).join("L")}`;
  const runs = runsOf(answer.columns, field);
  return [
    h("path.area", {
      d: runs.map((run) => `${line(run)}V100H${x(run[0][0])}Z`).join(""), style: { fill: colour },
    }),
    h("path.line", { d: runs.map(line).join(""), style: { stroke: colour } }),
  ];
}

export const legend = (series) =>
  h("div.legend", series.map(({ label, colour }) => h("span", swatch(colour), label)));

// `answer` is the API's `load`; `series`: [{field, label, colour}]; `show` formats a value.
export function lineChart(answer, series, show) {
  const scale = timeScale(answer);
  const most = Math.max(0, ...answer.columns.flatMap((c) => series.map((s) => c[s.field] ?? 0)));
  const top = roundUp(Math.max(most, 4));
  const label = `${series.map((s) => s.label).join(" and ")} over time, at most ${show(most)}`;
  return h("div.chart", { role: "img", "aria-label": label },
    h("div.plot",
      [0, 0.5, 1].map((share) => h("div.grid-line", { style: { bottom: percentOf(share) } },
        h("span", show(share * top)))),
      h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" },
        series.map((one) => paths(answer, one, scale, top)))),
    timeAxis(scale));
}
