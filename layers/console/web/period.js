// The transfers of a period. They arrive account by account, so only what is shown can be sorted.

import data from "./data.js";
import { form, idLink, money, time, trail, value, versionAt } from "./data_widgets.js";
import { h } from "./dom.js";
import { asOf, badTime, pages, reportTabs, timeField, versionOf, whyNotExact } from "./reports.js";
import { linkWith } from "./route.js";
import { forcedMark, kindOf } from "./transfer.js";
import { card, empty, table } from "./widgets.js";

/**
 * @typedef {import("./data_widgets.js").Address} Address
 * @typedef {import("./transfer.js").Transfer} Transfer
 * @typedef {{transfers: Transfer[], after: string, at: string, exact: boolean,
 *   cursor: string | null}} Report
 */

const PAGES_MAX = 50;
const PAGE_SIZE = 100;
const ENOUGH = 300; // transfers
const DAY = BigInt(versionAt(86_400_000));

/**
 * @param {Address} address @param {Promise<{now_ms: number}>} overview
 * @returns {Promise<{report?: Report}>}
 */
async function load(address, overview) {
  const [start, until] = [versionOf(address.after), versionOf(address.until)];
  if (start === null || until === null) return {};
  const after = start || String(BigInt(until || versionAt((await overview).now_ms)) - DAY);
  const asked = { ledger: address.ledger, after, until, cursor: address.cursor, limit: PAGE_SIZE };
  /** @type {Report} */
  const report = { transfers: [], after, at: until, exact: true, cursor: null };
  for await (const { transfers, at, exact, cursor } of pages("transfers", asked, PAGES_MAX)) {
    report.transfers.push(...transfers);
    Object.assign(report, { at, cursor, exact: report.exact && exact });
    if (report.transfers.length >= ENOUGH) break;
  }
  report.transfers.sort((a, b) => Number(BigInt(b.at) - BigInt(a.at)));
  return { report };
}

/** @param {Report} report @param {Address} address */
function list({ transfers, after, exact, cursor }, address) {
  const { ledger } = address;
  const isPart = Boolean(cursor || address.cursor);
  /** @type {{title: string, numeric?: boolean, cell: (transfer: Transfer) => unknown}[]} */
  const columns = [
    { title: "Transfer", cell: ({ id }) => idLink("transfer", ledger, id) },
    { title: "Kind", cell: (transfer) => [kindOf(transfer), " ", forcedMark(transfer)] },
    {
      title: "Moves",
      cell: ({ legs }) => legs.filter(({ amount }) => amount !== "0").map((leg) =>
        h("div.whole", idLink("account", ledger, leg.account), ` ${money(leg.amount, leg)}`)),
    },
    { title: "Description", cell: (transfer) => transfer.data && value(transfer.data) },
    { title: "Time (UTC)", numeric: true, cell: ({ at }) => time(at) },
  ];
  return [
    h("p.remark", "After ", time(after), ", newest first.", isPart
      && [" This is only a part of the period, and each part is sorted by itself. ",
        h("code", "flotilla ledger transfers"), " sorts all of it."]),
    !exact && whyNotExact(),
    transfers.length > 0 ? table("Transfers", columns, transfers)
      : empty(isPart ? "No transfers in this part" : "No transfers in this period"),
    cursor && h("footer.pager", h("a.button", { href: linkWith({ after, cursor }) }, "Next part")),
  ];
}

export default {
  path: "transfers",
  title: "Transfers",
  parent: data,
  loadsOnce: true,
  load,
  /** @param {{report?: Report}} answer @param {import("./data_widgets.js").Context} context */
  render: ({ report }, { parameters }) => [
    trail(parameters),
    reportTabs("transfers", parameters),
    card("Transfers", report && asOf(report.at, report.exact),
      form("transfers", [timeField("after", "After", parameters, "A day earlier"),
        timeField("until", "Until", parameters)], "List", { ledger: parameters.ledger }),
      report ? list(report, parameters) : badTime()),
  ],
};
