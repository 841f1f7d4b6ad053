// Each node: its state, disk, memory, load and leaders.

import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { nodeShort, nodeTitle } from "./names.js";
import { linkTo } from "./route.js";
import {
  badge, card, empty, fullNodeLink, meter, nodeColour, PAGE, pager, table,
} from "./widgets.js";

const DISK_SHARE_HIGH = 0.85;

function state(node) {
  const heard = node.seen_ms_ago === null
    ? "no heartbeat yet" : `seen ${format.duration(node.seen_ms_ago)} ago`;
  if (node.down) return [badge("bad", "Down"), h("small", heard)];
  if (!node.alive) return [badge("warn", "Late"), h("small", heard)];
  if (node.problem) return [badge("bad", "Does not serve"), h("small.reason", node.problem)];
  if (node.unfit && node.state === "up") {
    return [badge("warn", "Unfit"), h("small", `for ${format.duration(node.unfit_ms)}`)];
  }
  return [
    node.state === "up" ? badge("good", "Up") : badge("info", format.sentence(node.state)),
    node.activity?.insecure && h("small", "accepts plaintext"),
  ];
}

const identity = (node) => [
  h("strong", fullNodeLink(node.id)),
  h("small.wraps", node.name !== node.address && `id ${node.id} · `, node.address),
  h("small.wraps", [`version ${node.version}`, node.labels].filter(Boolean).join(" · ")),
];

function disk({ disk_bytes: total, disk_free_bytes: free }) {
  if (total === null) return format.UNKNOWN;
  const used = 1 - free / total;
  return [meter(used, used > DISK_SHARE_HIGH && "bad"),
    h("small", `${format.bytes(free)} of ${format.bytes(total)} free`)];
}

const figure = (title, cell) => ({ title, cell, numeric: true });

const COLUMNS = [
  { title: "Node", cell: identity },
  { title: "State", cell: (n) => [state(n), n.problems.map((p) => h("small.reason", p.text))] },
  figure("Leaders", (n) => [format.count(n.leaders), h("small",
    h("a", { href: linkTo("ranges", { node: n.id }) }, format.counted(n.replicas, "replica")))]),
  figure("Writes/s", (n) => format.rate(n.activity?.writes_per_s)),
  figure("Reads/s", (n) => format.rate(n.activity?.reads_per_s)),
  figure("Write p99", (n) => format.micros(n.activity?.write_p99_us)),
  figure("CPU", (n) => format.percent(n.activity?.processors)),
  figure("Memory", (n) => format.bytes(n.activity?.memory_bytes)),
  figure("Data", (n) => format.bytes(n.data_bytes)),
  { title: "Disk", cell: disk },
];

export const nodeTable = (nodes) => table("Nodes", COLUMNS, nodes);

function comparison(title, nodes, valueOf, show) {
  const most = Math.max(...nodes.map((node) => valueOf(node) ?? 0));
  return card(title, null, h("div.bars", nodes.map((node) =>
    h("div", { style: { "--accent": nodeColour(node.id) } },
      h("span.whole", { title: nodeTitle(node.id) }, nodeShort(node.id)),
      meter(valueOf(node) / most), h("span", show(valueOf(node)))))));
}

export default {
  path: "nodes",
  title: "Nodes",
  icon: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01",
  load: ({ offset }) => get("nodes", { offset, limit: PAGE }),
  render({ nodes, total }) {
    if (total === 0) return empty("No node has registered", "Start one with `flotilla node`.");
    return [
      card(format.counted(total, "node"),
        "Rates are of the last second. Data counts all of a node's replicas. " +
          "Open a node for its history",
        nodeTable(nodes), pager(nodes.length, total)),
      h("div.thirds",
        comparison("Leaders", nodes, (n) => n.leaders, format.count),
        comparison("Writes per second", nodes, (n) => n.activity?.writes_per_s, format.rate),
        comparison("Memory", nodes, (n) => n.activity?.memory_bytes, format.bytes)),
    ];
  },
};
