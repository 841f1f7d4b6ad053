// The sums of a ledger's balances at one moment, by currency and prefix.

import data from "./data.js";
import { decimal, form, trail } from "./data_widgets.js";
import { h } from "./dom.js";
import { sentence } from "./format.js";
import { asOf, badTime, pages, reportTabs, timeField, versionOf, whyNotExact } from "./reports.js";
import { linkTo } from "./route.js";
import { readable } from "./text.js";
import { badge, card, empty, table } from "./widgets.js";

/**
 * @typedef {import("./data_widgets.js").Address} Address
 * @typedef {{currency: string, decimals: number, prefix: string | null, accounts: bigint,
 *   debits: bigint, credits: bigint, held: bigint}} Line a currency's total has no prefix
 * @typedef {{lines: Line[], at: string, exact: boolean, isWhole: boolean}} Report
 */

const PAGES_MAX = 500;
const SUMS = /** @type {const} */ (["accounts", "debits", "credits", "held"]);

/** The keys put the lines in order. @param {Map<string, Line>} lines @param {Line} part */
function add(lines, part) {
  const place = part.prefix === null ? "3" : `${part.prefix ? "1" : "2"}${part.prefix}`;
  const key = `${part.currency} ${part.decimals} ${place}`;
  const line = lines.get(key) ?? { ...part, accounts: 0n, debits: 0n, credits: 0n, held: 0n };
  for (const sum of SUMS) line[sum] += BigInt(part[sum]);
  lines.set(key, line);
}

/** @param {Address} address @returns {Promise<{report?: Report}>} */
async function load(address) {
  const at = versionOf(address.at);
  if (at === null) return {};
  const prefixes = (address.prefixes ?? "").trim().replace(/ +/g, "\\x0a");
  const asked = { ledger: address.ledger, at, prefixes };
  const lines = new Map();
  let state = { at, exact: true, isWhole: false };
  for await (const page of pages("trial-balance", asked, PAGES_MAX)) {
    for (const total of page.totals) {
      if (prefixes) add(lines, total);
      add(lines, { ...total, prefix: null });
    }
    state = { at: page.at, exact: state.exact && page.exact, isWhole: !page.cursor };
  }
  return { report: { ...state, lines: [...lines.keys()].sort().map((key) => lines.get(key)) } };
}

/** @param {Report} report @param {Address} address */
function sums({ lines, at, exact, isWhole }, { ledger }) {
  if (!isWhole) {
    return empty("Too many accounts for the console", "Run `flotilla ledger trial-balance`.");
  }
  if (lines.length === 0) return empty("No such ledger", "A ledger exists once it has an account.");
  /** @param {Line} line */
  const group = ({ prefix, debits, credits }) => {
    if (prefix === "") return "Other";
    return prefix === null
      ? [h("strong", "Total "), debits !== credits && badge("bad", "Does not balance")]
      : h("a.id", { href: linkTo("ledger", { ledger, id: prefix, at }) }, `${readable(prefix)}*`);
  };
  /** @type {{title: string, numeric?: boolean, cell: (line: Line) => unknown}[]} */
  const columns = [
    { title: "Currency", cell: (line) => line.currency },
    { title: "Group", cell: group },
    { title: "Accounts", numeric: true, cell: (line) => decimal(String(line.accounts), 0) },
    ...(/** @type {const} */ (["debits", "credits", "balance", "held"])).map((field) => ({
      title: sentence(field),
      numeric: true,
      /** @param {Line} line */
      cell: (line) => decimal(
        String(field === "balance" ? line.credits - line.debits : line[field]), line.decimals),
    })),
  ];
  return [!exact && whyNotExact(), table("Trial balance", columns, lines)];
}

export default {
  path: "trial-balance",
  title: "Trial balance",
  parent: data,
  loadsOnce: true,
  load,
  /** @param {{report?: Report}} answer @param {import("./data_widgets.js").Context} context */
  render: ({ report }, { parameters }) => [
    trail(parameters),
    reportTabs("trial-balance", parameters),
    card("Trial balance",
      report?.isWhole && report.lines.length > 0 && asOf(report.at, report.exact),
      form("trial-balance", [
        { name: "prefixes", label: "Prefixes of ids", value: parameters.prefixes,
          hint: "Such as cash/ seller/" },
        timeField("at", "At", parameters),
      ], "Sum", { ledger: parameters.ledger }),
      report ? sums(report, parameters) : badTime()),
  ],
};
