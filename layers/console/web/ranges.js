// The map of the key space, and the table of ranges. The server searches, sorts and pages.

import { get } from "./api.js";
import { replicas, shortfall } from "./availability.js";
import { legend } from "./chart.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { nodeLabel, nodeWord } from "./names.js";
import { linkTo, linkToRange, linkWith } from "./route.js";
import { isMeantAsTuple, keyLabel, TUPLE_ADVICE, tupleKey } from "./tuples.js";
import {
  badge, card, empty, key, nodeColour, nodeLink, PAGE, pager, rangeLink, sorting, table,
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
// `before`: how many ranges precede the segment.
const block = (segment, before, totalBytes) => h("a", {
  href: segment.ranges === 1 ? linkToRange(segment.first_range)
    : linkTo("ranges", { sort: "key", offset: before }),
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
  const widths = totalBytes > 0
    ? `Width is size: ${format.bytes(totalBytes)} in all, counting one replica of each range`
    : "No range has reported any data yet, so all are equally wide";
  const before = (i) => segments.slice(0, i).reduce((sum, segment) => sum + segment.ranges, 0);
  return card("Key space", legend(names),
    h("div.keyspace", { "aria-hidden": "true" },
      segments.map((segment, i) => block(segment, before(i), totalBytes))),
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

// A text can find ranges in three ways, so each row says which it was.
function whyFound({ id }, holder, text) {
  if (id === holder) return "holds this key";
  return String(id) === text ? "has this id" : "in its first key";
}

const columns = (holder, text) => [
  {
    title: "Range",
    sort: "id",
    cell: (r) => [h("strong", r.id), text && h("small", whyFound(r, holder, text))],
  },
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

// What the address asks for: {id}, or {search, node}, or else a {mistake} and its advice.
function question({ search: typed = "", node }) {
  const text = typed.trim();
  const id = text.match(/^(?:#|range )\s*([1-9]\d{0,18})$/i)?.[1];
  if (id) return { id };
  if (isMeantAsTuple(text)) {
    const packed = tupleKey(text);
    return packed ? { search: packed, node } : { mistake: ["Not a tuple", TUPLE_ADVICE] };
  }
  if (/\\(?!x[\da-fA-F]{2})/.test(text)) {
    return { mistake: ["Not a key", "A backslash must begin `\\xHH`. Its own code is `\\x5c`."] };
  }
  return { search: text, node };
}

function load(parameters) {
  const { mistake, ...asked } = question(parameters);
  return Promise.all([get("keyspace"), mistake ? { ranges: [], total: 0 }
    : get("ranges", { ...asked, ...sorting(parameters), offset: parameters.offset, limit: PAGE })]);
}

function nothingFound({ mistake, id, search: text, node }, mergedInto) {
  if (mistake) return empty(...mistake);
  if (mergedInto) {
    return h("div.empty", h("strong", `Range ${id} no longer exists`),
      h("p", "It was merged into ", rangeLink(mergedInto), "."));
  }
  if (id) {
    return empty(`There is no range ${id}`, "If there was one, it has been merged into another,",
      "and placement's leader does not remember which. Search for one of its keys.");
  }
  return text || node ? empty("No range matches")
    : empty("No ranges", "A cluster has none until enough nodes have registered.");
}

const filters = (parameters) => [
  h("input", {
    type: "search", value: parameters.search ?? "", oninput: search, spellcheck: "false",
    placeholder: "A key, a part of one, or #id", "aria-label": "Search ranges",
  }),
  question(parameters).node && h("a.button", { href: linkWith({ node: null, offset: null }) },
    `On node ${nodeWord(parameters.node)} ✕`),
];

export default {
  path: "ranges",
  title: "Ranges",
  icon: "M3 7h18v10H3zM9 7v10M14 7v10",
  load,
  render: ([map, { ranges, total, holder, merged_into: mergedInto }], { parameters }) => [
    keyspace(map),
    card(format.counted(total, "range"), filters(parameters),
      total > 0 ? table("Ranges", columns(holder, question(parameters).search), ranges)
        : nothingFound(question(parameters), mergedInto),
      pager(ranges.length, total)),
    h("p.footnote", "Rates are averages over about a minute. Sizes are estimates for one ",
      "replica, before compression, and include retained versions and request records. ",
      "✕ marks a dead replica."),
  ],
};
