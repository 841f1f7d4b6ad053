// One key: its value, and its statement if it is a counter with a journal.

import { get } from "./api.js";
import data from "./data.js";
import {
  change, cursorPager, decimal, facts, keyText, time, trail, utc, value,
} from "./data_widgets.js";
import { h } from "./dom.js";
import { linkTo } from "./route.js";
import { readable } from "./text.js";
import { tupleText, typedKey } from "./tuples.js";
import { badge, card, empty, PAGE, table } from "./widgets.js";

/**
 * @typedef {{version: string, delta: string, sum: string, note: string, note_bytes: number,
 *   origin: string, gap: boolean, rewritten: boolean}} Entry
 * @typedef {{exists: boolean, value: string | null, value_bytes: number | null,
 *   version: string | null, expires_at_ms: number | null, entries: Entry[], gap: boolean,
 *   cursor: string | null}} Key
 */

const LEDGER_ROW = /^@ledger:([\w.@-]+)\/(?:a:([^/]+)\/)?/;

/** @type {{title: string, numeric?: boolean, cell: (entry: Entry) => unknown}[]} */
const COLUMNS = [
  { title: "Time (UTC)", cell: (entry) => time(entry.version) },
  {
    title: "Note",
    cell: (entry) => h("div.badges", entry.note && h("span", value(entry.note, entry.note_bytes)),
      entry.origin === "imported" && badge("plain", "Imported"),
      entry.origin === "opening" && badge("plain", "Stands for archived entries"),
      entry.gap && badge("warn", "Gap before it"), entry.rewritten && badge("bad", "Rewritten")),
  },
  { title: "Change", numeric: true, cell: (entry) => change(entry.delta, 0) },
  { title: "Sum", numeric: true, cell: (entry) => decimal(entry.sum, 0) },
];

/** The account or the ledger that a key is a row of. @param {string} key */
function owner(key) {
  const [, ledger, account] = key.match(LEDGER_ROW) ?? [];
  if (!ledger) return null;
  if (!account) return h("a", { href: linkTo("ledger", { ledger }) }, `Ledger ${ledger}`);
  const id = account.replace(/%2F|%25/g, decodeURIComponent);
  return h("a", { href: linkTo("account", { ledger, id }) }, `Account ${readable(id)}`);
}

/** The keys beside it: those up to its last slash. @param {string} key */
function neighbours(key) {
  const prefix = tupleText(key) ? "" : key.slice(0, key.lastIndexOf("/") + 1);
  return prefix && h("a", { href: linkTo("keys", { prefix: typedKey(prefix) }) }, readable(prefix));
}

/** @param {Key} answer */
const statement = ({ entries, gap, cursor }) => card("Statement", "Newest first",
  gap && h("p.remark", badge("warn", "Gap"),
    " The counter has changed without an entry since the newest one."),
  entries.length > 0 ? table("Statement", COLUMNS, entries) : empty("No further entries"),
  cursorPager("cursor", cursor, ["Newest", "Older"]));

export default {
  path: "key",
  title: "Key",
  parent: data,
  loadsOnce: true,
  /** @param {import("./data_widgets.js").Address} address */
  load: ({ key, cursor }) => get("key", { key, cursor, limit: PAGE }),
  /** @param {Key} answer @param {import("./data_widgets.js").Context} context */
  render(answer, { parameters: { key = "", cursor } }) {
    const hasJournal = answer.entries.length > 0 || Boolean(cursor);
    const isNumber = /^-?\d+$/.test(answer.value ?? "");
    return [
      trail({}, neighbours(key), "Key"),
      card(h("span.id", keyText(key)), null,
        answer.exists && facts([
          ["Value", value(answer.value ?? "", answer.value_bytes ?? 0)],
          ["Written (UTC)", time(answer.version ?? 0)],
          ["Expires (UTC)", answer.expires_at_ms && utc(answer.expires_at_ms)],
          ["Version", String(answer.version)],
          ["Bytes of the key", tupleText(key) && value(key)],
          ["Belongs to", owner(key)],
        ]),
        !answer.exists && (hasJournal ? empty("This counter was deleted", "Its journal remains.")
          : empty("No such key or counter", "It has no value, and no journal."))),
      hasJournal ? statement(answer) : isNumber && card("Statement", null,
        empty("This counter has no entries", "Only an add with a note or `journal` leaves one.")),
    ];
  },
};
