// One account: its balances now and over time, its pending transfers, and its entries.

import { get } from "./api.js";
import { balanceChart, balanceLegend } from "./balance_chart.js";
import data from "./data.js";
import {
  change, cursorPager, decimal, facts, idLink, money, time, trail, utc, value,
} from "./data_widgets.js";
import { h } from "./dom.js";
import { sentence } from "./format.js";
import { accountState } from "./ledger.js";
import { linkTo } from "./route.js";
import { readable } from "./text.js";
import { forcedMark } from "./transfer.js";
import { badge, card, choices, empty, PAGE, table } from "./widgets.js";

/**
 * @typedef {import("./data_widgets.js").Address} Address
 * @typedef {import("./ledger.js").Account & {found: boolean, floor: string | null,
 *   ceiling: string | null, data: string, at: string, exact: boolean}} Account
 * @typedef {{at: string, transfer: string | null, kind: string, amount: string,
 *   held_amount: string, posted: string, available: string, imported: boolean,
 *   summary?: Summary | null}} Entry
 * @typedef {{data: string, forced: boolean, others: string[], other_count: number}} Summary
 * @typedef {{id: string, amount: string, at: string, deadline_ms: number | null}} Pending
 * @typedef {[Account, import("./balance_chart.js").Balances,
 *   {transfers: Pending[], cursor: string | null},
 *   {entries: Entry[], exact: boolean, cursor: string | null}]} Answers
 */

const PENDING_PAGE = 10;
const LARGE_TYPE_MAX = 20; // characters of an amount
const PERIODS = [["3600", "1 h"], ["86400", "24 h"], ["2592000", "30 d"], [undefined, "All"]];

/** @param {Account} account @param {Address} address */
function summary(account, { ledger }) {
  const prefix = `@ledger:${ledger}/a:${account.id.replace(/[%/]/g, encodeURIComponent)}/`;
  /** @param {string | null} amount */
  const bound = (amount) => (amount === null ? h("span.faint", "none") : money(amount, account));
  return card(h("span.id", readable(account.id)),
    [accountState(account), !account.exact && badge("warn", "Not exact")],
    h("div.amounts", { class: money(account.posted, account).length > LARGE_TYPE_MAX && "long" },
      /** @type {const} */ (["posted", "held", "available"]).map((field) =>
        h("div", h("span.label", sentence(field)), h("strong", money(account[field], account))))),
    facts([
      ["Floor", bound(account.floor)],
      ["Ceiling", bound(account.ceiling)],
      ["Data", account.data && value(account.data)],
      ["As of (UTC)", time(account.at)],
      ["History", h("a", { href: linkTo("changes", { ledger, id: account.id }) }, "Changes")],
      ["Stored as", h("a", { href: linkTo("keys", { prefix }) }, "Keys")],
    ]));
}

/** @param {Answers} answers @param {Address} address */
const history = ([account, balances], { seconds }) => card("Balance over time (UTC)",
  [balanceLegend(), choices("Period", PERIODS.map(([length, label]) =>
    [{ seconds: length }, label, length === seconds]))],
  balanceChart(balances, account.decimals),
  balances.sampled && h("p.remark",
    "There are too many entries to draw each. These are the balances at evenly spaced moments."),
  !balances.exact && h("p.remark", badge("warn", "Not exact"),
    " Part of this period is archived, still being imported, or was changed by a raw write."));

/** @param {Answers} answers @param {Address} address */
function pending([{ decimals }, , { transfers, cursor }], address) {
  /** @type {{title: string, numeric?: boolean, cell: (transfer: Pending) => unknown}[]} */
  const columns = [
    { title: "Transfer", cell: ({ id }) => idLink("transfer", address.ledger, id) },
    { title: "Amount", numeric: true, cell: ({ amount }) => change(amount, decimals) },
    { title: "Since (UTC)", numeric: true, cell: ({ at }) => time(at) },
    {
      title: "Expires (UTC)",
      numeric: true,
      cell: ({ deadline_ms: ms }) => (ms === null ? "never" : utc(Number(ms))),
    },
  ];
  const isWhole = !cursor && !address.pending;
  return card("Pending transfers",
    transfers.length === 0 && (isWhole ? "None" : "None on this page"),
    transfers.length > 0 && table("Pending transfers", columns, transfers),
    cursorPager("pending", cursor));
}

/** @param {Summary} about @param {Address} address */
const description = (about, { ledger }) => [
  about.data && value(about.data),
  h("small", about.others.map((id, index) => [index > 0 && ", ", idLink("account", ledger, id)]),
    about.other_count > about.others.length
      && ` and ${about.other_count - about.others.length} more`),
  forcedMark(about),
];

/** @param {Answers} answers @param {Address} address */
function statement([{ decimals }, , , { entries, exact, cursor }], address) {
  /** @type {{title: string, numeric?: boolean, cell: (entry: Entry) => unknown}[]} */
  const columns = [
    {
      title: "Transfer",
      cell: ({ transfer }) => (transfer === null ? h("span.faint", "archived entries")
        : idLink("transfer", address.ledger, transfer)),
    },
    { title: "Description", cell: (entry) => entry.summary && description(entry.summary, address) },
    { title: "Amount", numeric: true, cell: ({ amount }) => change(amount, decimals) },
    {
      title: "Held",
      numeric: true,
      cell: ({ held_amount: held }) =>
        held !== "0" && `${held.startsWith("-") ? "" : "+"}${decimal(held, decimals)}`,
    },
    { title: "Posted after", numeric: true, cell: ({ posted }) => decimal(posted, decimals) },
    { title: "Available after", numeric: true, cell: (e) => decimal(e.available, decimals) },
    {
      title: "Kind",
      numeric: true,
      cell: ({ kind, imported }) => `${sentence(kind)}${imported ? ", imported" : ""}`,
    },
    { title: "Time (UTC)", numeric: true, cell: ({ at }) => time(at) },
  ];
  return card("Entries", [!exact && badge("warn", "Not exact"), "Newest first"],
    entries.length > 0 ? table("Entries", columns, entries)
      : empty(cursor || address.cursor ? "No entries on this page" : "No entries yet"),
    cursorPager("cursor", cursor, ["Newest", "Older"]));
}

export default {
  path: "account",
  title: "Account",
  parent: data,
  loadsOnce: true,
  /** One denial is enough for the audit log, so the rest waits. @param {Address} address */
  async load({ ledger, id, seconds, cursor, pending: pendingCursor }) {
    const account = await get("account", { ledger, id });
    return !account.found ? [account] : Promise.all([account,
      get("balances", { ledger, id, seconds }),
      get("pending", { ledger, id, cursor: pendingCursor, limit: PENDING_PAGE }),
      get("entries", { ledger, id, cursor, limit: PAGE })]);
  },
  /** @param {Answers} answers @param {import("./data_widgets.js").Context} context */
  render: (answers, { parameters }) => [
    trail(parameters, "Account"),
    answers.every((/** @type {object} */ answer) => "found" in answer && answer.found)
      ? [summary(answers[0], parameters), history(answers, parameters),
        pending(answers, parameters), statement(answers, parameters)]
      : card(h("span.id", readable(parameters.id ?? "")), null,
        empty("No such account", "This ledger has no account with that id.")),
  ],
};
