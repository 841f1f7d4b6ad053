// One transfer, with its legs, its steps and its reversals.

import { get } from "./api.js";
import data from "./data.js";
import { change, decimal, facts, idLink, money, time, trail, utc, value } from "./data_widgets.js";
import { h } from "./dom.js";
import { sentence } from "./format.js";
import { linkWith } from "./route.js";
import { readable } from "./text.js";
import { badge, card, empty, table } from "./widgets.js";

/**
 * @typedef {import("./data_widgets.js").Address} Address
 * @typedef {import("./data_widgets.js").Currency & {account: string, amount: string,
 *   reversed: string}} Leg
 * @typedef {{found: boolean, id: string, kind: string, state: string, at: string,
 *   imported: boolean, data: string, of: string | null, posting: string | null,
 *   deadline_ms: number | null, ended_at?: string,
 *   decline: {cause: string, account: string | null} | null, legs: Leg[], reversals: string[],
 *   reversal_count: number, more_reversals: boolean, user?: string, redacted?: boolean,
 *   forced?: boolean, keep_open?: boolean, postings?: string[], adjustments?: string[],
 *   remaining?: {amount: string}[]}} Transfer
 */

const REVERSALS_PAGE = 10;
/** @type {Record<string, string>} */
const TONES = {
  posted: "good", pending: "info", declined: "bad", voided: "plain", expired: "warn",
};
/** @type {Record<string, string>} what a transfer of each kind does to its original */
const VERBS = { reversal: "Reverses", posting: "Posts", pending: "Adjusts" };

/** @param {{forced?: boolean}} transfer */
export const forcedMark = ({ forced }) => forced && badge("warn", "Forced");

/** @param {Transfer} transfer */
const isAdjustment = ({ kind, of }) => kind === "pending" && of !== null;

/** @param {Transfer} transfer */
export function kindOf(transfer) {
  if (isAdjustment(transfer)) return "Adjustment";
  return transfer.keep_open ? "Partial posting" : sentence(transfer.kind);
}

/** @param {Transfer} transfer @param {string | undefined} ledger */
function summary(transfer, ledger) {
  const { decline, of, posting, deadline_ms: deadline, ended_at: ended } = transfer;
  /** @param {string[] | undefined} ids */
  const links = (ids) => ids?.map((id) => h("div", idLink("transfer", ledger, id)));
  return card(h("span.id", readable(transfer.id)),
    [transfer.imported && badge("plain", "Imported"), forcedMark(transfer),
      isAdjustment(transfer) && !decline ? badge("good", "Done")
        : badge(TONES[transfer.state], sentence(transfer.state))],
    facts([
      ["Kind", kindOf(transfer)],
      ["Time (UTC)", time(transfer.at)],
      ["Declined for", decline && [sentence(decline.cause.replaceAll("_", " ")),
        decline.account && [": ", idLink("account", ledger, decline.account)]]],
      [VERBS[transfer.kind], of && idLink("transfer", ledger, of)],
      ["Deadline (UTC)", deadline && utc(Number(deadline))],
      ["Ended (UTC)", ended && time(ended)],
      ["Adjusted by", links(transfer.adjustments)],
      ["Posted by", links(transfer.postings ?? (posting ? [posting] : undefined))],
      ["User", transfer.user],
      ["Data", transfer.redacted ? h("span.faint", "redacted")
        : transfer.data && value(transfer.data)],
    ]));
}

/** What the legs mean, unless they are what has moved. @param {Transfer} transfer */
function caveat(transfer) {
  const { kind, state, postings, remaining } = transfer;
  if (isAdjustment(transfer) && state !== "declined") return "Added to the authorization.";
  if (remaining) return "As first authorized. The remaining debits are set aside.";
  if (postings) return "As first authorized. The postings have what has moved.";
  if (state === "pending") return "The debits are set aside. Nothing has moved yet.";
  if (state !== "posted") return "Nothing has moved.";
  return kind === "pending" && "As authorized. The posting has what has moved.";
}

/** @param {Transfer} transfer @param {string | undefined} ledger */
function legs(transfer, ledger) {
  /** @type {{title: string, numeric?: boolean, cell: (leg: Leg) => unknown}[]} */
  const columns = [
    { title: "Account", cell: (leg) => idLink("account", ledger, leg.account) },
    { title: "Amount", numeric: true, cell: (leg) => change(leg.amount, leg.decimals) },
    { title: "Currency", cell: (leg) => leg.currency ?? h("span.faint", "no such account") },
    {
      title: "Reversed",
      numeric: true,
      cell: (leg) => leg.reversed !== "0" && decimal(leg.reversed, leg.decimals),
    },
  ];
  const { remaining } = transfer;
  if (remaining) {
    columns.splice(2, 0, {
      title: "Remaining",
      numeric: true,
      cell: (leg) => change(remaining[transfer.legs.indexOf(leg)].amount, leg.decimals),
    });
  }
  return card("Legs", caveat(transfer),
    transfer.legs.length > 0 ? table("Legs", columns, transfer.legs) : empty("It named no legs"));
}

/** @param {Transfer} transfer @param {Transfer[]} page @param {Address} address */
function reversals({ reversal_count: count, more_reversals: more }, page, { ledger, offset: at }) {
  const offset = Number(at ?? 0);
  /** @type {{title: string, numeric?: boolean, cell: (reversal: Transfer) => unknown}[]} */
  const columns = [
    { title: "Reversal", cell: ({ id }) => idLink("transfer", ledger, id) },
    {
      title: "Moves",
      cell: (reversal) => reversal.legs.map((leg) =>
        h("div.whole", idLink("account", ledger, leg.account), ` ${money(leg.amount, leg)}`)),
    },
    { title: "Time (UTC)", numeric: true, cell: ({ at }) => time(at) },
  ];
  /** @param {string} label @param {number} to @param {boolean} exists */
  const step = (label, to, exists) => h("a.button",
    exists ? { href: linkWith({ offset: to || null }) } : { "aria-disabled": "true" }, label);
  return card("Reversals",
    more ? `More than ${count}. Only that many are listed; the entries have all.`
      : String(count || "None"),
    page.length > 0 && table("Reversals", columns, page),
    count > page.length && h("footer.pager",
      step("Previous", Math.max(offset - REVERSALS_PAGE, 0), offset > 0),
      step("Next", offset + REVERSALS_PAGE, offset + REVERSALS_PAGE < count)));
}

export default {
  path: "transfer",
  title: "Transfer",
  parent: data,
  loadsOnce: true,
  /** @param {Address} address */
  async load({ ledger, id, offset }) {
    const transfer = await get("transfer", { ledger, id, offset, limit: REVERSALS_PAGE });
    /** @type {Transfer[]} */
    const page = [];
    for (const reversal of transfer.reversals ?? []) {
      page.push(await get("transfer", { ledger, id: reversal }));
    }
    return [transfer, page.filter(({ found }) => found)];
  },
  /**
   * @param {[Transfer, Transfer[]]} answers
   * @param {import("./data_widgets.js").Context} context
   */
  render: ([transfer, page], { parameters }) => [
    trail(parameters, "Transfer"),
    transfer.found
      ? [summary(transfer, parameters.ledger), legs(transfer, parameters.ledger),
        (transfer.reversal_count > 0 || !caveat(transfer)) && reversals(transfer, page, parameters)]
      : card(h("span.id", readable(parameters.id ?? "")), null,
        empty("No such transfer", "That id has no outcome in this ledger so far.")),
  ],
};
