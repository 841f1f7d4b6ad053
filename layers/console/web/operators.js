// What placement is doing to ranges and why, and what it has done last.

import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { nodeWord } from "./names.js";
import { badge, card, empty, PAGE, pager, rangeLink, table } from "./widgets.js";

function describe({ kind, from_node: from, to_node: to }) {
  if (kind === "lead") return `Lead on node ${nodeWord(to)}`;
  if (kind !== "move") return format.sentence(kind);
  if (from && to) return `Move from node ${nodeWord(from)} to ${nodeWord(to)}`;
  return to ? `Add on node ${nodeWord(to)}` : `Remove from node ${nodeWord(from)}`;
}

function progress({ outcome, step }, index) {
  if (outcome === "finished" || index + 1 < step) return "done";
  return index + 1 === step && !outcome && "now";
}

const steps = (operator) => h("ol.steps", operator.steps.map((step, i) =>
  h("li", { class: progress(operator, i) }, describe(step))));

function outcome(operator) {
  if (!operator.outcome) return badge("info", `Step ${operator.step} of ${operator.steps.length}`);
  return [
    badge(operator.outcome === "finished" ? "good" : "warn", format.sentence(operator.outcome)),
    operator.why && h("small.reason", operator.why),
  ];
}

const COLUMNS = [
  { title: "Operator", cell: (o) => [h("strong", o.id), h("small", o.scheduler)] },
  { title: "Range", cell: (o) => rangeLink(o.range) },
  { title: "Reason", cell: (o) => h("span.reason", format.sentence(o.reason)) },
  { title: "Steps", cell: steps },
  { title: "State", cell: outcome },
  { title: "Time", cell: (o) => format.duration(o.ms), numeric: true },
];

export default {
  path: "operators",
  title: "Operators",
  icon: "M4 8h15M15 4l4 4-4 4M20 16H5M9 12l-4 4 4 4",
  load: ({ offset }) => get("operators", { offset, limit: PAGE }),
  render({ operators, under_way: underWay, total }) {
    const running = operators.filter((operator) => !operator.outcome);
    const ended = operators.filter((operator) => operator.outcome);
    return [
      card("In progress", format.counted(underWay, "operator"),
        running.length > 0 && table("Operators in progress", COLUMNS, running),
        underWay === 0 && empty("Nothing is being moved",
          "Placement begins operators to repair, drain, balance and merge ranges.")),
      ended.length > 0 &&
        card("Ended", "The newest first", table("Operators that ended", COLUMNS, ended)),
      pager(operators.length, total),
    ];
  },
};
