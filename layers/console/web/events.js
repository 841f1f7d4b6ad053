// What has happened to the cluster, the newest first.

import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { readable } from "./text.js";
import { badge, card, empty, moment, nodeLink, PAGE, pager, rangeLink, table } from "./widgets.js";

const TONES = { node_up: "good", alarm_over: "good", split: "info", merge: "info" };

const kind = (event) => badge(event.warning ? "bad" : TONES[event.kind] ?? "plain",
  format.sentence(event.kind.replace("_", " ")));

const columns = (nowMs) => [
  { title: "When", cell: (e) => moment(e.at_ms, nowMs) },
  { title: "Kind", cell: kind },
  { title: "What", cell: (e) => h("span.story", format.sentence(readable(e.text))) },
  {
    title: "Concerns",
    cell: (e) => h("span.concerns", [e.range, e.other_range].filter(Boolean).map(rangeLink),
      [e.node, e.from_node, e.to_node].filter(Boolean).map(nodeLink)),
  },
];

export const eventTable = (events, nowMs) => table("Events", columns(nowMs), events);

export default {
  path: "events",
  title: "Events",
  icon: "M9 6h11M9 12h11M9 18h11M4.5 6h.01M4.5 12h.01M4.5 18h.01",
  load: ({ offset }) => get("events", { offset, limit: PAGE }),
  render: ({ events, total, member, now_ms: nowMs }) => [
    card(format.counted(total, "event"), `As member ${member} has seen them`,
      total > 0 ? eventTable(events, nowMs) : empty("Nothing has happened yet"),
      pager(events.length, total)),
    h("p.footnote", "A member of placement sees events while it leads, and forgets them when it ",
      "stops."),
  ],
};
