// Pieces that the views of data have. Amounts have up to 128 bits, and versions 64, so both stay
// text or BigInt.

import { h } from "./dom.js";
import { count } from "./format.js";
import { current, linkTo, linkWith } from "./route.js";
import { readable } from "./text.js";
import { tupleText } from "./tuples.js";

/**
 * @typedef {Record<string, string | undefined>} Address the parameters of the page
 * @typedef {{parameters: Address}} Context
 * @typedef {string | number} Version
 * @typedef {{currency: string | null, decimals: number | null}} Currency
 */

const COUNTER_BITS = 18n;

/** @param {Version} version */
export const msOf = (version) => Number(BigInt(version) >> COUNTER_BITS);

/** @param {number} ms */
export const versionAt = (ms) => String(BigInt(ms) << COUNTER_BITS);

/** In UTC, so that everybody on a ticket reads the same. @param {number} ms */
export function utc(ms) {
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? "the far future"
    : date.toISOString().replace("T", " ").slice(0, -5);
}

/** @param {Version} version */
export const time = (version) =>
  h("span.whole", { title: `version ${version}` }, utc(msOf(version)));

/** @param {string} amount in the smallest unit @param {number | null} decimals */
export function decimal(amount, decimals) {
  const places = decimals ?? 0;
  const digits = amount.replace("-", "").padStart(places + 1, "0");
  const whole = digits.slice(0, digits.length - places).replace(/\B(?=(\d{3})+$)/g, ",");
  return `${amount.startsWith("-") ? "-" : ""}${whole}${places ? `.${digits.slice(-places)}` : ""}`;
}

/** @param {string} amount @param {Currency} of */
export const money = (amount, of) => `${decimal(amount, of.decimals)} ${of.currency ?? "units"}`;

/** What was added or taken. @param {string} amount @param {number | null} decimals */
export function change(amount, decimals) {
  if (amount === "0") return h("span.faint", decimal(amount, decimals));
  return amount.startsWith("-") ? h("span.debit", decimal(amount, decimals))
    : h("span.credit", `+${decimal(amount, decimals)}`);
}

/** @param {string} key */
export const keyText = (key) => tupleText(key) ?? readable(key);

/** Users' bytes. @param {string} escaped @param {number} [bytes] their length before any cut */
export function value(escaped, bytes) {
  const shown = escaped.replace(/\\x../g, ".").length;
  if (shown === 0) return h("span.faint", "empty");
  const text = readable(escaped).replaceAll("\\x22", '"').replace(/\\x5c(?!x)/g, "\\");
  return [h("code.value", text), bytes !== undefined && bytes > shown
    && h("small", `The beginning of ${count(bytes)} bytes`)];
}

/** @param {"account" | "transfer"} path @param {string | undefined} ledger @param {string} id */
export const idLink = (path, ledger, id) =>
  h("a.id", { href: linkTo(path, { ledger, id }) }, readable(id));

/** The way back. @param {Address} address @param {...unknown} rest */
export const trail = ({ ledger }, ...rest) => h("p.trail",
  [h("a", { href: linkTo("data") }, "Data"),
    ledger && h("a", { href: linkTo("ledger", { ledger }) }, `Ledger ${readable(ledger)}`), ...rest]
    .filter(Boolean).map((step) => h("span", step)));

/** @param {[string, unknown][]} pairs those without a value are left out */
export const facts = (pairs) => h("dl.facts", pairs.filter(([, fact]) => fact)
  .map(([name, fact]) => h("div", h("dt", name), h("dd", fact))));

/**
 * For a list that goes on at a cursor. The browser's back button leads to the page before.
 * @param {string} name the cursor's in the address
 * @param {string | null} cursor of the next page
 * @param {string[]} labels of the first page, and of the next
 */
export function cursorPager(name, cursor, labels = ["First", "Next"]) {
  const isFirst = !current().parameters[name];
  /** @param {string} label @param {string | null} to @param {boolean} exists */
  const step = (label, to, exists) =>
    h("a.button", exists ? { href: linkWith({ [name]: to }) } : { "aria-disabled": "true" }, label);
  return (!isFirst || cursor) && h("footer.pager",
    step(labels[0], null, !isFirst), step(labels[1], cursor, cursor !== null));
}

/** A backslash that begins no \xHH stands for itself. @param {string} typed */
export const escapeTyped = (typed) => typed.replace(/\\(?!x[\da-f]{2})/gi, "\\x5c");

/** @type {Map<string, string>} what was typed since the last change of the address */
const drafts = new Map();
addEventListener("hashchange", () => drafts.clear());

/**
 * Fields with a button. Enter or the button opens the page with what was typed.
 * @param {string} path
 * @param {{name: string, label: string, value?: string, hint?: string}[]} fields
 * @param {string} action
 * @param {Address} [fixed] further parameters of that page
 */
export function form(path, fields, action, fixed = {}) {
  /** @param {{name: string, value?: string}} field */
  const typed = (field) => drafts.get(field.name) ?? readable(field.value ?? "");
  const open = () => {
    const entries = fields.map((field) => [field.name, escapeTyped(typed(field))]);
    location.hash = linkTo(path, { ...fixed, ...Object.fromEntries(entries) });
  };
  return h("div.form", fields.map((field) => h("label", { class: field.name }, field.label,
    h("input", {
      value: typed(field), placeholder: field.hint, spellcheck: "false", autocapitalize: "off",
      name: field.name,
      /** @param {{target: HTMLInputElement}} event */
      oninput: ({ target }) => drafts.set(field.name, target.value),
      /** @param {KeyboardEvent} event */
      onkeydown: (event) => (event.key === "Enter" ? open() : undefined),
    }))), h("button.button", { onclick: open }, action));
}
