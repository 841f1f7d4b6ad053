// A ledger's accounts, with their balances at one moment.

import { get } from "./api.js";
import data from "./data.js";
import { cursorPager, decimal, form, idLink, trail } from "./data_widgets.js";
import { sentence } from "./format.js";
import { asOf, badTime, reportTabs, timeField, versionOf, whyNotExact } from "./reports.js";
import { badge, card, empty, PAGE, table } from "./widgets.js";

/**
 * @typedef {{id: string, currency: string, decimals: number, state: string, posted: string,
 *   held: string, available: string, at: string, exact: boolean}} Account
 */

/** @type {Record<string, string>} */
const TONES = { open: "good", frozen: "warn", importing: "info", closed: "plain" };

/** @param {{state: string}} account */
export const accountState = ({ state }) => badge(TONES[state], sentence(state));

/**
 * @param {string | undefined} ledger
 * @returns {{title: string, numeric?: boolean, cell: (account: Account) => unknown}[]}
 */
const columns = (ledger) => [
  { title: "Account", cell: (account) => idLink("account", ledger, account.id) },
  { title: "State", cell: accountState },
  { title: "Currency", cell: (account) => account.currency },
  ...(/** @type {const} */ (["posted", "held", "available"])).map((field) => ({
    title: sentence(field),
    numeric: true,
    /** @param {Account} account */
    cell: (account) => decimal(account[field], account.decimals),
  })),
];

/** @param {import("./data_widgets.js").Address} address @param {string | null} next */
function nothing({ id, cursor }, next) {
  if (next) return empty("No accounts so far", "More may follow on the next page.");
  if (cursor) return empty("No further accounts");
  return id ? empty("No account's id begins so")
    : empty("No such ledger", "A ledger exists once it has an account.");
}

/** @param {Account[]} accounts */
const areExact = (accounts) => accounts.every(({ exact }) => exact);

export default {
  path: "ledger",
  title: "Ledger",
  parent: data,
  loadsOnce: true,
  /** @param {import("./data_widgets.js").Address} address */
  async load({ ledger, id, cursor, at: typed }) {
    const at = versionOf(typed);
    return at === null ? { accounts: [], cursor: null, hasBadTime: true }
      : get("accounts", { ledger, id, at, cursor, limit: PAGE });
  },
  /**
   * @param {{accounts: Account[], cursor: string | null, hasBadTime?: boolean}} page
   * @param {import("./data_widgets.js").Context} context
   */
  render: ({ accounts, cursor, hasBadTime }, { parameters }) => [
    trail(parameters),
    reportTabs("ledger", parameters),
    card("Accounts", accounts.length > 0 && asOf(accounts[0].at, areExact(accounts)),
      form("ledger", [{ name: "id", label: "Id begins with", value: parameters.id },
        timeField("at", "At", parameters)], "List", { ledger: parameters.ledger }),
      !areExact(accounts) && whyNotExact(),
      accounts.length > 0 && table("Accounts", columns(parameters.ledger), accounts),
      accounts.length === 0 && (hasBadTime ? badTime() : nothing(parameters, cursor)),
      cursorPager("cursor", cursor)),
  ],
};
