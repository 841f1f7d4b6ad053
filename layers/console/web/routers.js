// Each router that reports to placement: its state and its load.

import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { readable } from "./text.js";
import { badge, card, empty, PAGE, pager, table } from "./widgets.js";

/**
 * @typedef {{serves: boolean, insecure: boolean, uptime_ms: number, streams: number,
 *   memory_bytes: number | null, processors: number, calls_per_s: number, writes_per_s: number,
 *   write_p99_us: number | null, client_write_p99_us: number | null}} Activity
 * @typedef {{host: string, address: string, version: string, seen_ms_ago: number,
 *   activity: Activity | null}} Router
 */

/** @param {Router} router */
const identity = ({ host, address, version }) =>
  [h("strong.wraps", address), h("small.wraps", `${readable(host)} · version ${version}`)];

/** @param {Router} router */
function state({ activity, seen_ms_ago: agoMs }) {
  if (!activity) return [badge("bad", "Silent"), h("small", `seen ${format.duration(agoMs)} ago`)];
  return [
    activity.serves ? badge("good", "Up") : badge("warn", "Not ready"),
    h("small", `started ${format.duration(activity.uptime_ms)} ago`),
    activity.insecure && h("small", "accepts plaintext"),
  ];
}

/** @type {{title: string, numeric?: boolean, cell: (router: Router) => unknown}[]} */
const COLUMNS = [
  { title: "Router", cell: identity },
  { title: "State", cell: state },
  { title: "Writes/s", numeric: true, cell: (r) => format.rate(r.activity?.writes_per_s) },
  {
    title: "Write p99",
    numeric: true,
    cell: (r) => format.micros(r.activity?.client_write_p99_us ?? r.activity?.write_p99_us),
  },
  { title: "Unary calls/s", numeric: true, cell: (r) => format.rate(r.activity?.calls_per_s) },
  { title: "Streams", numeric: true, cell: (r) => format.count(r.activity?.streams) },
  { title: "CPU", numeric: true, cell: (r) => format.percent(r.activity?.processors) },
  { title: "Memory", numeric: true, cell: (r) => format.bytes(r.activity?.memory_bytes) },
];

export default {
  path: "routers",
  title: "Routers",
  icon: "M3 12h6l5-6h7M9 12l5 6h7M18 3l3 3-3 3M18 15l3 3-3 3",
  /** @param {Record<string, string>} parameters */
  load: ({ offset }) => get("routers", { offset, limit: PAGE }),
  /** @param {{routers: Router[], total: number}} answer */
  render: ({ routers, total }) => [
    card(format.counted(total, "router"), "Rates are of the last second",
      total > 0 ? table("Routers", COLUMNS, routers)
        : empty("No router has reported", "Start one with `flotilla router`."),
      pager(routers.length, total)),
    h("p.footnote", "Nodes serve clients too, and are not listed here. A silent router ",
      "is forgotten after ten minutes, and does not affect the cluster's health."),
  ],
};
