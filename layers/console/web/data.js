// The way into the data: find an account or a transfer by its id, or keys by their prefix.

import { get } from "./api.js";
import { cursorPager, form, idLink } from "./data_widgets.js";
import { h } from "./dom.js";
import { sentence } from "./format.js";
import { current, linkTo } from "./route.js";
import { readable } from "./text.js";
import { card, empty } from "./widgets.js";

/**
 * @typedef {import("./data_widgets.js").Address} Address
 * @typedef {{path: "account" | "transfer", ledger: string}} Match
 * @typedef {Error & {denied?: boolean, final?: boolean}} Failure
 * @typedef {{ledgers: string[], cursor: string | null, error?: Failure}} Ledgers
 */

const LEDGERS_MAX = 20;

/**
 * The rest of the page works without this list, which a viewer may not be allowed to read.
 * @param {string | undefined} cursor
 * @returns {Promise<Ledgers>}
 */
async function listLedgers(cursor) {
  try {
    return await get("ledgers", { cursor, limit: LEDGERS_MAX });
  } catch (error) {
    return { ledgers: [], cursor: null, error: /** @type {Failure} */ (error) };
  }
}

/** @param {string[]} ledgers @param {string} id */
async function find(ledgers, id) {
  /** @type {Match[]} */
  const matches = [];
  for (const ledger of ledgers) {
    for (const path of /** @type {const} */ (["account", "transfer"])) {
      if ((await get(path, { ledger, id })).found) matches.push({ path, ledger });
    }
  }
  return matches;
}

/** @param {Address} address */
async function load({ ledger, id, cursor }) {
  const asked = location.hash;
  const searchesOne = Boolean(id && ledger);
  const listed = searchesOne ? null : await listLedgers(cursor);
  const searched = ledger ? [ledger] : listed?.ledgers ?? [];
  const matches = id ? await find(searched, id) : [];
  if (matches.length === 1 && location.hash === asked) {
    location.replace(linkTo(matches[0].path, { ledger: matches[0].ledger, id }));
  }
  return { listed, searched, matches, retry: listed?.error && !listed.error.final };
}

/** @param {Awaited<ReturnType<typeof load>>} answer @param {string} id */
function results({ listed, searched, matches }, id) {
  if (listed?.error && searched.length === 0) {
    return empty("Name the ledger", "The ledgers could not be listed, so none was searched.");
  }
  const isPartial = listed && (listed.cursor || current().parameters.cursor);
  return [
    matches.length === 0
      ? h("div.empty", h("strong", "No account or transfer has this id"),
        h("p", `Ledgers searched: ${searched.map(readable).join(", ") || "there are none"}.`),
        searched.length === 1 && h("p", h("a",
          { href: linkTo("ledger", { ledger: searched[0], id }) }, "Accounts that begin with it")))
      : h("ul.links", matches.map(({ path, ledger }) => h("li", idLink(path, ledger, id),
        h("small", `${path} in ledger ${readable(ledger)}`)))),
    isPartial && h("p.remark", "Only the ledgers on this page were searched. Name the ledger."),
  ];
}

/** @param {Ledgers} listed */
function ledgers(listed) {
  if (listed.error) {
    const { denied, message } = listed.error;
    return empty(denied ? "You may not list the ledgers" : "The ledgers cannot be listed now",
      sentence(message));
  }
  return [
    listed.ledgers.length === 0 && !listed.cursor
      ? empty("No ledgers", "A ledger exists once it has an account.")
      : h("ul.links", listed.ledgers.map((ledger) =>
        h("li", h("a.id", { href: linkTo("ledger", { ledger }) }, ledger)))),
    cursorPager("cursor", listed.cursor),
  ];
}

export default {
  path: "data",
  title: "Data",
  icon: "M4 6c0-4 16-4 16 0s-16 4-16 0v12c0 4 16 4 16 0V6M4 12c0 4 16 4 16 0",
  loadsOnce: true,
  load,
  /**
   * @param {Awaited<ReturnType<typeof load>>} answer
   * @param {import("./data_widgets.js").Context} context
   */
  render: (answer, { parameters: { ledger, id } }) => [
    card("Find an account or a transfer", null,
      form("data", [
        { name: "id", label: "Id", value: id, hint: "An account's or a transfer's id" },
        { name: "ledger", label: "Ledger", value: ledger,
          hint: answer.listed?.error ? "Its name" : "Any" },
      ], "Find"),
      id && results(answer, id),
      !id && ledger && h("ul.links", h("li", h("a", { href: linkTo("ledger", { ledger }) },
        `All accounts of ledger ${readable(ledger)}`)))),
    card("Keys and counters", null, form("keys",
      [{ name: "prefix", label: "Prefix", hint: 'Such as order/ or ("order", 17)' }], "List")),
    answer.listed && card("Ledgers", null, ledgers(answer.listed)),
    h("p.footnote", "These pages only read, with your own permissions. Send a page's address to ",
      "share it; the reader needs permissions too."),
  ],
};
