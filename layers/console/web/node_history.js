// One node: its state now, its load and resources over time, and its events.

import { get } from "./api.js";
import { legend, lineChart, RATES } from "./chart.js";
import { h } from "./dom.js";
import { eventTable } from "./events.js";
import * as format from "./format.js";
import { nodeWord } from "./names.js";
import nodesView, { nodeTable } from "./nodes.js";
import { linkTo } from "./route.js";
import { card, empty, PAGE, pager, periods } from "./widgets.js";

/**
 * @typedef {{columns: {processors: number}[]}} History
 * @typedef {{events: object[], total: number, now_ms: number}} Events
 */

const LATENCY = [{ field: "write_p99_us", label: "p99", colour: "var(--series-3)" }];
const CPU = [{ field: "percent", label: "Share of one core", colour: "var(--series-4)" }];
const MEMORY = [{ field: "memory_bytes", label: "Resident", colour: "var(--series-7)" }];

/** @param {History} history */
function charts(history) {
  const columns = history.columns.map((one) => ({ ...one, percent: 100 * one.processors }));
  /** @type {(title: string, series: object[], show: (value: number) => string) => Element} */
  const chart = (title, series, show) =>
    card(title, legend(series), lineChart({ ...history, columns }, series, show));
  return [
    h("div.halves", chart("Operations per second", RATES, format.rate),
      chart("Time of a write that it leads", LATENCY, format.micros)),
    h("div.halves", chart("CPU", CPU, (percent) => `${Math.round(percent)}%`),
      chart("Memory", MEMORY, format.bytes)),
    h("p.footnote", "A gap is a time in which the node did not answer, or this member did not ",
      "lead placement."),
  ];
}

export default {
  path: "node",
  title: "Node history",
  parent: nodesView,
  /** @param {Record<string, string>} parameters */
  load: ({ node, seconds, offset }) => Promise.all([get("nodes", { node }),
    get("node-history", { node, seconds }), get("events", { node, offset, limit: PAGE })]),
  /**
   * @param {[{nodes: object[]}, History, Events]} answers
   * @param {{parameters: Record<string, string>}} context
   */
  render: ([{ nodes }, history, { events, total, now_ms: nowMs }], { parameters }) => [
    card(`Node ${nodeWord(parameters.node)}`, h("a", { href: linkTo("nodes") }, "All nodes"),
      nodes.length > 0 ? nodeTable(nodes) : empty("This node is not part of the cluster")),
    h("div.toolbar", h("h2", "History"), periods()),
    history.columns.length > 0 ? charts(history) : empty("It has reported nothing in this period"),
    total > 0 && card(format.counted(total, "event"), null, eventTable(events, nowMs),
      pager(events.length, total)),
  ],
};
