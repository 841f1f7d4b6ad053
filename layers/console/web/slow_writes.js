// Clients' writes that took long, and commands that took long at their leader, by stage.

import { get } from "./api.js";
import { legend } from "./chart.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { linkTo } from "./route.js";
import { readable } from "./text.js";
import {
  badge, card, empty, key, moment, nodeLink, PAGE, pager, rangeLink, table,
} from "./widgets.js";

const STAGES = [
  ["mailbox", "waiting for the worker", 8],
  ["gather", "waiting to share a log entry", 2],
  ["timestamp", "waiting for placement's timestamp", 4],
  ["propose", "encoding and sending the entry", 6],
  ["quorum", "waiting for a majority of the disks", 1],
  ["apply", "applying it", 3],
  ["reply", "answering", 5],
].map(([label, meaning, series]) => ({ label, meaning, colour: `var(--series-${series})` }));

function stages(write) {
  const times = write.stages_us;
  const longest = STAGES.reduce((a, b) => (times[b.label] > times[a.label] ? b : a));
  const told = STAGES.map(({ label }) => `${label} ${format.micros(times[label])}`);
  return [
    h("div.stages", { role: "img", "aria-label": told.join(", ") }, STAGES.map((stage, i) =>
      h("span", {
        title: `${told[i]}: ${stage.meaning}`,
        style: { "flex-grow": times[stage.label], background: stage.colour },
      }))),
    h("small", `${format.micros(times[longest.label])} ${longest.meaning}`,
      longest.label === "quorum" && write.fsync_us > 0 &&
        `; its own took ${format.micros(write.fsync_us)}`),
  ];
}

const OUTCOMES = {
  refused: ["plain", "Refused"], busy: ["warn", "Busy"], timeout: ["bad", "Timed out"],
  failed: ["bad", "Failed"],
};

function client({ client_name: name, user, address }) {
  const [first, ...others] = [name, user && `user ${user}`, address].filter(Boolean).map(readable);
  return [h("strong.wraps", first ?? "An unknown client"), h("small.wraps", others.join(" · "))];
}

const wholeCall = ({ method, kind }) => [
  h("code", readable(method)), ` (${readable(kind).replace("_", " ")})`,
  h("small", "from its arrival to its answer, with any ",
    h("a", { href: linkTo("contention") }, "waits for locks")),
];

function place({ node, range, call }) {
  if (call?.router) return ["router", h("small.wraps", readable(call.router))];
  return [nodeLink(node), !call && h("small", rangeLink(range))];
}

function outcome({ expired, call }) {
  const shown = expired ? ["bad", "Expired"] : OUTCOMES[call?.outcome];
  return shown && h("small", badge(...shown));
}

const columns = (nowMs) => [
  { title: "When", cell: (w) => moment(w.at_ms, nowMs) },
  { title: "Where", cell: place },
  {
    title: "Client or key",
    cell: (w) => (w.call ? client(w.call) : [key(w.key, "not known"),
      w.commands > 1 && h("small", `and ${w.commands - 1} more`)]),
  },
  {
    title: "Time",
    numeric: true,
    cell: (w) => [h("strong", format.micros(w.total_us)), outcome(w)],
  },
  { title: "Call, or stages at the leader", cell: (w) => (w.call ? wholeCall(w.call) : stages(w)) },
];

export default {
  path: "slow-writes",
  title: "Slow writes",
  icon: "M12 21a8 8 0 1 0 0-16 8 8 0 0 0 0 16zM12 9v4l2.5 2M10 2h4",
  load: ({ offset }) => get("slow-writes", { offset, limit: PAGE }),
  render: ({ slow_writes: writes, total, now_ms: nowMs }) => [
    card("The newest slow writes", legend(STAGES),
      total > 0 ? table("Slow writes", columns(nowMs), writes) : empty("No slow write is known",
        "A write is slow when it takes its server's `--slow-ms` or longer: a second by default."),
      pager(writes.length, total)),
    h("p.footnote", "A client's write is listed once more if it was slow at a leader too. ",
      "A node redacts keys here as in its log, unless it runs with ",
      h("code", "--log-user-keys"), ". Even then you see only keys that you may read."),
  ],
};
