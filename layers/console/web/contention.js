// Who waits for whose lock, as in `flotilla admin contention`.

import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { card, empty, key, nodeLink, PAGE, pager, rangeLink, table } from "./widgets.js";

/**
 * @typedef {{user: string | null, address: string | null, name: string | null}} Client
 * @typedef {{id: string, client: Client | null, node: number, key: string, held_ms: number | null,
 *   waiting: number, end_command: string | null}} Blocker
 * @typedef {{node: number, range: number, key: string, kind: string, waiter: string | null,
 *   holder: string, anchor: string, waited_ms: number, waiter_client: Client | null,
 *   holder_client: Client | null}} Wait
 * @typedef {{blockers: Blocker[], waits: Wait[], total: number, waiting: number,
 *   nodes_missing: number}} Contention
 */

/** @param {Client | null} who */
function client(who) {
  if (!who) return h("span.faint", "not known");
  const [first, ...rest] = [who.name, who.user && `user ${who.user}`, who.address].filter(Boolean);
  return [h("strong", first), rest.length > 0 && h("small", rest.join(", "))];
}

/** @type {{title: string, numeric?: boolean, cell: (blocker: Blocker) => unknown}[]} */
const BLOCKER_COLUMNS = [
  { title: "Client", cell: (b) => client(b.client) },
  { title: "Key", cell: (b) => key(b.key, "first key") },
  {
    title: "Held for",
    numeric: true,
    cell: (b) => (b.held_ms === null ? format.UNKNOWN : format.micros(1000 * b.held_ms)),
  },
  { title: "Waiting behind it", numeric: true, cell: (b) => h("strong", format.count(b.waiting)) },
  {
    title: "To end it",
    cell: (b) => (b.end_command ? h("code", b.end_command)
      : h("span.faint", `Transaction ${b.id} ends by itself`)),
  },
];

/** @type {{title: string, numeric?: boolean, cell: (wait: Wait) => unknown}[]} */
const COLUMNS = [
  { title: "Key", cell: (w) => key(w.key, "first key") },
  { title: "Waited", numeric: true, cell: (w) => h("strong", format.micros(1000 * w.waited_ms)) },
  {
    title: "Waiter",
    cell: (w) => [format.sentence(w.kind), w.waiter && h("small", h("code", w.waiter))],
  },
  { title: "Waiter's client", cell: (w) => client(w.waiter_client) },
  { title: "Holder", cell: (w) => ["Transaction", h("small", h("code", w.holder))] },
  { title: "Holder's anchor", cell: (w) => key(w.anchor, "none") },
  { title: "Where", cell: (w) => [nodeLink(w.node), h("small", rangeLink(w.range))] },
];

export default {
  path: "contention",
  title: "Contention",
  icon: "M6 11h12v9H6zM9 11V7a3 3 0 0 1 6 0v4",
  /** @param {Record<string, string>} parameters */
  load: ({ offset }) => get("contention", { offset, limit: PAGE }),
  /** @param {Contention} answer */
  render: ({ blockers = [], waits, total, waiting, nodes_missing: missing }) => [
    blockers.length > 0 && card("In the way", "The holder at the head of each chain of waits",
      table("Blocking transactions", BLOCKER_COLUMNS, blockers)),
    card(format.counted(waiting, "waiting request"),
      [waiting > total ? `Only the longest ${format.count(total)} are listed` : "The longest first",
        missing > 0 && h("span.note.warn", `without ${format.counted(missing, "node")}`)],
      total > 0 ? table("Waiting requests", COLUMNS, waits)
        : empty(missing > 0 ? "No wait was reported" : "No request is waiting for a lock"),
      pager(waits.length, total)),
    h("p.footnote", "Nodes are asked once a second, so shorter waits may be missed. Keys that you ",
      "may not read are redacted."),
  ],
};
