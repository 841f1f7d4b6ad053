// What a ledger's reports share: their moments, their tabs, and the reading of many pages.

import { get } from "./api.js";
import { time, versionAt } from "./data_widgets.js";
import { h } from "./dom.js";
import { linkTo } from "./route.js";
import { badge } from "./widgets.js";

/** @typedef {import("./data_widgets.js").Address} Address */

const VERSION = /^\d{16,20}$/; // from 1971 on
const TIME = /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d)(:\d\d(?:\.\d{3})?)?)?Z?$/;

/** The version of a typed time, which is in UTC; null if it is none. @param {string} [typed] */
export function versionOf(typed = "") {
  const text = typed.trim();
  if (text === "" || VERSION.test(text)) return text;
  const [, day, minute = "00:00", second = ":00"] = text.match(TIME) ?? [];
  const ms = Date.parse(`${day}T${minute}${second}Z`);
  // Date.parse takes 30 February for a day in March.
  return ms > 0 && new Date(ms).toISOString().startsWith(day) ? versionAt(ms) : null;
}

export const badTime = () => h("p.remark", badge("bad", "Not a time"),
  " Write it in UTC, like 2026-12-01 or 2026-12-01 14:05, or give a version.");

/** @param {string} name @param {string} label @param {Address} address @param {string} unset */
export const timeField = (name, label, address, unset = "Now") =>
  ({ name, label: `${label} (UTC)`, value: address[name], hint: `${unset}, or 2026-12-01 14:05` });

/** @param {import("./data_widgets.js").Version} at @param {boolean} exact */
export const asOf = (at, exact) =>
  [h("span", "As of ", time(at), " UTC"),
    exact ? badge("good", "Exact") : badge("warn", "Not exact")];

export const whyNotExact = () => h("p.remark", "An account is importing, or that time is ",
  "archived or not reached yet, or a raw write has changed an account.");

/** @param {string} shown the path of this page @param {Address} address */
export const reportTabs = (shown, { ledger, at }) => h("p.reports",
  [["ledger", "Accounts"], ["trial-balance", "Trial balance"], ["transfers", "Transfers"]]
    .map(([path, title]) => (path === shown ? h("strong", title)
      : h("a", { href: linkTo(path, { ledger, at }) }, title))));

/**
 * Yields pages until the list ends, `most` are read, or the viewer goes elsewhere.
 * @param {string} view @param {Record<string, unknown>} parameters @param {number} most
 */
export async function* pages(view, parameters, most) {
  const asked = location.hash;
  let { cursor } = parameters;
  for (let read = 0; read < most && location.hash === asked; read += 1) {
    const page = await get(view, { ...parameters, cursor }).catch((error) => {
      // An automatic retry would read all earlier pages again, from a cluster that is struggling.
      throw read > 0 ? Object.assign(error, { final: true }) : error;
    });
    yield page;
    ({ cursor } = page);
    if (!cursor) return;
  }
}
