// Who waits for whose lock, and which keys have conflicts, as in `flotilla admin contention`.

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
 * @typedef {{key: string, operations: number, range: number, leader_node: number}} ConflictKey
 * @typedef {{operations: number, restricted: boolean, hottest: ConflictKey[],
 *   columns: {begin_ms: number, end_ms: number, nodes_missing: number}[]}} Conflicts
 * @typedef {{blockers: Blocker[], waits: Wait[], total: number, waiting: number,
 *   nodes_missing: number, conflicts?: Conflicts}} Contention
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

/** @param {Conflicts} conflicts */
function conflictsCard({ operations, restricted, hottest, columns }) {
  const ms = columns.reduce((sum, column) => sum + column.end_ms - column.begin_ms, 0);
  const missing = Math.max(0, ...columns.map((column) => column.nodes_missing));
  /** @type {{title: string, numeric?: boolean, cell: (one: ConflictKey) => unknown}[]} */
  const cells = [
    { title: "Key", cell: (c) => key(c.key, "first key") },
    { title: "Conflicts", numeric: true, cell: (c) => h("strong", format.count(c.operations)) },
    { title: "Share", numeric: true, cell: (c) => format.percent(c.operations / operations) },
    {
      title: "Where",
      cell: (c) => [c.leader_node > 0 && nodeLink(c.leader_node), h("small", rangeLink(c.range))],
    },
  ];
  return card(format.counted(operations, "conflict"),
    [`In the last ${Math.round(ms / 1000)} s${restricted ? ", on keys that you may read" : ""}`,
      missing > 0 && h("span.note.warn", `without ${format.counted(missing, "node")}`)],
    hottest.length > 0 ? table("Keys with the most conflicts", cells, hottest)
      : empty("No conflict was reported"));
}

export default {
  path: "contention",
  title: "Contention",
  icon: "M6 11h12v9H6zM9 11V7a3 3 0 0 1 6 0v4",
  /** @param {Record<string, string>} parameters */
  load: ({ offset }) => get("contention", { offset, limit: PAGE }),
  /** @param {Contention} answer */
  render: ({ blockers = [], waits, total, waiting, nodes_missing: missing, conflicts }) => [
    blockers.length > 0 && card("In the way", "The holder at the head of each chain of waits",
      table("Blocking transactions", BLOCKER_COLUMNS, blockers)),
    card(format.counted(waiting, "waiting request"),
      [waiting > total ? `Only the longest ${format.count(total)} are listed` : "The longest first",
        missing > 0 && h("span.note.warn", `without ${format.counted(missing, "node")}`)],
      total > 0 ? table("Waiting requests", COLUMNS, waits)
        : empty(missing > 0 ? "No wait was reported" : "No request is waiting for a lock"),
      pager(waits.length, total)),
    conflicts && conflictsCard(conflicts),
    h("p.footnote", "Nodes are asked once a second, so shorter waits may be missed. Keys that you ",
      "may not read are redacted. In a conflict, a transaction has to run again because a key was ",
      "written after it had read it."),
  ],
};
