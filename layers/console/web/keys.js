// The keys under a prefix, with the beginnings of their values.

import { get } from "./api.js";
import data from "./data.js";
import { cursorPager, form, keyText, time, trail, value } from "./data_widgets.js";
import { h } from "./dom.js";
import { linkTo } from "./route.js";
import { isMeantAsTuple, TUPLE_ADVICE, tupleKey } from "./tuples.js";
import { card, empty, PAGE, table } from "./widgets.js";

/**
 * @typedef {{key: string, journal: boolean, value: string | null, value_bytes: number | null,
 *   version: string | null}} Row
 */

/** A journal shares the line of its counter. @param {Row[]} rows */
const withJournals = (rows) => rows
  .map((row, i) => ({ ...row, journal: row.journal || rows[i + 1]?.key === row.key }))
  .filter((row, i) => rows[i - 1]?.key !== row.key);

/** @param {Row} row @param {string} text */
const link = (row, text) => h("a", { href: linkTo("key", { key: row.key }) }, text);

/** @type {{title: string, cell: (row: Row) => unknown}[]} */
const COLUMNS = [
  { title: "Key", cell: (row) => h("code.value.name", link(row, keyText(row.key))) },
  {
    title: "Value",
    cell: (row) => [row.value !== null && value(row.value, row.value_bytes ?? 0),
      row.journal && h("small", link(row, "Statement"))],
  },
  { title: "Written (UTC)", cell: (row) => row.version && time(row.version) },
];

export default {
  path: "keys",
  title: "Keys",
  parent: data,
  loadsOnce: true,
  /** @param {import("./data_widgets.js").Address} address */
  load: ({ prefix = "", cursor }) => {
    const packed = isMeantAsTuple(prefix) ? tupleKey(prefix) : undefined;
    if (packed === null) return { rows: [], cursor: null, isMistyped: true };
    return get("keys", { prefix: packed ?? prefix, tuple: packed && "true", cursor, limit: PAGE });
  },
  /**
   * @param {{rows: Row[], cursor: string | null, isMistyped?: boolean}} page
   * @param {import("./data_widgets.js").Context} context
   */
  render: ({ rows, cursor, isMistyped }, { parameters }) => [
    trail({}, "Keys"),
    card("Keys by prefix", null,
      form("keys",
        [{ name: "prefix", label: "Prefix", value: parameters.prefix, hint: "All keys" }], "List"),
      rows.length > 0 && table("Keys", COLUMNS, withJournals(rows)),
      isMistyped && empty("Not a tuple", TUPLE_ADVICE),
      !isMistyped && rows.length === 0 &&
        (cursor ? empty("No keys so far", "More may follow on the next page.")
          : empty(parameters.cursor ? "No further keys" : "No key has this prefix")),
      cursorPager("cursor", cursor)),
    h("p.footnote", "\\xHH stands for a byte that is not printable. Keys that are tuples are ",
      "shown in parentheses. Each page is read anew."),
  ],
};
