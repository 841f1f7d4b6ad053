// One account's history: who has opened and changed it, and when.

import { get } from "./api.js";
import data from "./data.js";
import { cursorPager, idLink, money, time, trail } from "./data_widgets.js";
import { h } from "./dom.js";
import { sentence } from "./format.js";
import { accountState } from "./ledger.js";
import { readable } from "./text.js";
import { card, empty, PAGE, table } from "./widgets.js";

/**
 * @typedef {{at: string, user?: string, change_id?: string, what: string[], state: string,
 *   currency: string, decimals: number, floor: string | null, ceiling: string | null}} Change
 */

/** @param {string | null} amount @param {Change} change */
const bound = (amount, change) =>
  (amount === null ? h("span.faint", "none") : money(amount, change));

/** @type {{title: string, numeric?: boolean, cell: (change: Change) => unknown}[]} */
const COLUMNS = [
  { title: "What", cell: ({ what }) => sentence(what.join(", ")) },
  { title: "User", cell: ({ user }) => user ?? h("span.faint", "unknown") },
  { title: "Change id", cell: ({ change_id: id }) => h("span.id", readable(id ?? "")) },
  { title: "State after", cell: accountState },
  { title: "Floor after", numeric: true, cell: (change) => bound(change.floor, change) },
  { title: "Ceiling after", numeric: true, cell: (change) => bound(change.ceiling, change) },
  { title: "Time (UTC)", numeric: true, cell: ({ at }) => time(at) },
];

/** @param {boolean} found */
const nothing = (found) => (found
  ? empty("No changes on this page", "They are kept from cluster version 9 on.")
  : empty("No such account", "This ledger has no account with that id."));

export default {
  path: "changes",
  title: "Changes",
  parent: data,
  loadsOnce: true,
  /** @param {import("./data_widgets.js").Address} address */
  load: ({ ledger, id, cursor }) => get("changes", { ledger, id, cursor, limit: PAGE }),
  /**
   * @param {{found: boolean, changes?: Change[], cursor?: string | null}} page
   * @param {import("./data_widgets.js").Context} context
   */
  render: ({ found, changes = [], cursor = null }, { parameters }) => [
    trail(parameters, "Changes"),
    card(idLink("account", parameters.ledger, parameters.id ?? ""), "Oldest first",
      changes.length > 0 ? table("Changes", COLUMNS, changes) : nothing(found),
      cursorPager("cursor", cursor)),
  ],
};
