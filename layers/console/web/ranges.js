// The map of the key space, and the table of ranges. The server searches, sorts and pages.

import { get } from "./api.js";
import { replicas, shortfall } from "./availability.js";
import { legend } from "./chart.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { nodeLabel, nodeWord } from "./names.js";
import { linkWith } from "./route.js";
import { keyLabel, tupleKey } from "./tuples.js";
import {
  badge, card, empty, key, nodeColour, nodeLink, PAGE, pager, sorting, table,
} from "./widgets.js";

const TYPING_MS = 200;
const LEADERS_NAMED_MAX = 12;

// ---- the map ----

function describe(segment) {
  const what = segment.ranges === 1 ? `range ${segment.first_range}` : `${segment.ranges} ranges`;
  const led = segment.ranges_without_leader > 0
    ? `${segment.ranges_without_leader} without a leader`
    : `led by node ${nodeWord(segment.leader_node)}`;
  const start = keyLabel(segment.start) || "the first key";
  return `${what} from ${start}: ${format.bytes(segment.bytes)}, ${led}`;
}

// The table has all that the map has, so the keyboard passes the map by.
const block = (segment, totalBytes) => h("a", {
  href: linkWith({ search: segment.first_range, offset: null }),
  title: describe(segment),
  tabindex: -1,
  class: segment.ranges_without_leader > 0 && "unled",
  style: {
    "flex-grow": totalBytes > 0 ? (1000 * segment.bytes) / totalBytes : segment.ranges,
    "background-color": nodeColour(segment.leader_node),
  },
}, h("span", segment.ranges === 1 ? segment.first_range : ""));

function keyspace({ segments }) {
  const totalBytes = segments.reduce((sum, segment) => sum + Number(segment.bytes), 0);
  const leaders = [...new Set(segments.map((s) => s.leader_node))].sort((a, b) => a - b);
  const names = leaders.slice(0, LEADERS_NAMED_MAX)
    .map((id) => ({ label: id ? nodeLabel(id) : "no leader", colour: nodeColour(id) }));
  const widths = totalBytes > 0 ? `Width is size, ${format.bytes(totalBytes)} in all`
    : "No range has reported any data yet, so all are equally wide";
  return card("Key space", legend(names),
    h("div.keyspace", { "aria-hidden": "true" }, segments.map((s) => block(s, totalBytes))),
    h("div.keyspace-axis", h("span", "first key"), h("span", `${widths}. Colour is the leader.`),
      h("span", "last key")));
}

// ---- the table ----

function condition(range) {
  const lack = shortfall(range);
  const problem = range.problem && h("span.problem", format.sentence(range.problem));
  if (lack) return [lack, range.damaged && problem];
  if (problem) return problem;
  if (range.kept_whole) return badge("good", "Kept whole");
  return range.hot_key ? badge("warn", "One hot key") : badge("good", "OK");
}

const figure = (title, sort, cell) => ({ title, sort, cell, numeric: true });

const COLUMNS = [
  { title: "Range", sort: "id", cell: (r) => h("strong", r.id) },
  { title: "From key", sort: "key", cell: (r) => key(r.start, "first key") },
  { title: "Up to", cell: (r) => key(r.end, "last key") },
  {
    title: "Leader",
    sort: "leader",
    cell: (r) => (r.leader_node ? nodeLink(r.leader_node) : badge("bad", "None")),
  },
  { title: "Replicas", cell: replicas },
  figure("Size", "size", (r) => format.bytes(r.bytes)),
  figure("Writes/s", "writes", (r) => format.rate(r.writes_per_s)),
  figure("Reads/s", "reads", (r) => format.rate(r.reads_per_s)),
  figure("Condition", "problem", condition),
];

let typing;

function search({ target }) {
  clearTimeout(typing);
  typing = setTimeout(() => {
    if (target.isConnected) location.replace(linkWith({ search: target.value, offset: null }));
  }, TYPING_MS);
}

const searched = ({ search: typed }) => typed && { search: tupleKey(typed) ?? typed };

const filters = (parameters) => [
  h("input", {
    type: "search", value: parameters.search ?? "", oninput: search, spellcheck: "false",
    placeholder: "A key, a part of one, or an id", "aria-label": "Search ranges",
  }),
  parameters.node && h("a.button", { href: linkWith({ node: null, offset: null }) },
    `On node ${nodeWord(parameters.node)} ✕`),
];

export default {
  path: "ranges",
  title: "Ranges",
  icon: "M3 7h18v10H3zM9 7v10M14 7v10",
  load: (parameters) => Promise.all([get("keyspace"),
    get("ranges",
      { ...parameters, ...searched(parameters), ...sorting(parameters), limit: PAGE })]),
  render: ([map, { ranges, total }], { parameters }) => [
    keyspace(map),
    card(format.counted(total, "range"), filters(parameters),
      total > 0 ? table("Ranges", COLUMNS, ranges)
        : empty("No ranges", "A cluster has none until enough nodes have registered."),
      pager(ranges.length, total)),
    h("p.footnote", "Rates are averages over about a minute. Sizes are estimates, before ",
      "compression, and include retained versions and request records. ✕ marks a dead replica."),
  ],
};
