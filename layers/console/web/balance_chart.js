// An account's balances over time. Only here do amounts become numbers, to be plotted.

import { legend } from "./chart.js";
import { decimal, msOf, utc } from "./data_widgets.js";
import { h, percentOf } from "./dom.js";

/**
 * @typedef {{version: string, posted: string, available: string}} Point
 * @typedef {{points: Point[], sampled: boolean, exact: boolean}} Balances
 */

const SERIES = /** @type {const} */ ([
  { field: "posted", label: "Posted", colour: "var(--series-1)" },
  { field: "available", label: "Available", colour: "var(--series-3)" },
]);
const DAY_MS = 86400000;
const TICKS = 4;

export const balanceLegend = () => legend(SERIES);

/** The next round amount away from zero. @param {bigint} amount */
function roundOut(amount) {
  if (amount === 0n) return amount;
  const size = amount < 0 ? -amount : amount;
  const power = 10n ** BigInt(String(size).length - 1);
  return ((size + power - 1n) / power) * power * (amount < 0 ? -1n : 1n);
}

/** @param {bigint} amount @param {number} decimals */
function axisLabel(amount, decimals) {
  const text = decimal(String(amount), decimals).replace(/\.0+$/, "");
  return text.length <= 9 ? text : (Number(amount) / 10 ** decimals).toExponential(1);
}

/** @param {number} begin @param {number} span */
function timeAxis(begin, span) {
  const [from, to] = span < DAY_MS ? [11, 19] : [0, span < 7 * DAY_MS ? 16 : 10];
  return h("div.time-axis", Array.from({ length: TICKS + 1 }, (_, i) =>
    h("span", utc(begin + (span * i) / TICKS).slice(from, to))));
}

/** @param {Balances} balances at least one point @param {number} decimals */
export function balanceChart({ points, sampled }, decimals) {
  const amounts = points.flatMap((point) => SERIES.map(({ field }) => BigInt(point[field])));
  const bottom = roundOut(amounts.reduce((a, b) => (a < b ? a : b), 0n));
  const top = roundOut(amounts.reduce((a, b) => (a > b ? a : b), bottom < 0 ? 0n : 1n));
  const begin = msOf(points[0].version);
  const span = Math.max(msOf(points[points.length - 1].version) - begin, 1);
  /** @param {bigint} amount */
  const share = (amount) => Number(amount - bottom) / Number(top - bottom);
  // A balance stays until the next entry. What lies between two samples is not known.
  /** @param {"posted" | "available"} field */
  const line = (field) => points.map((point, i) => {
    const x = ((100 * (msOf(point.version) - begin)) / span).toFixed(2);
    const y = (100 - 100 * share(BigInt(point[field]))).toFixed(2);
    return i > 0 && !sampled ? `H${x}V${y}` : `${i > 0 ? "L" : "M"}${x},${y}`;
  }).join("");
  const middle = bottom < 0 && top > 0 ? 0n : (bottom + top) / 2n;
  const lines = [bottom, top, ...(Math.abs(share(middle) - 0.5) < 0.4 ? [middle] : [])];
  return h("div.chart.balances", { role: "img", "aria-label": "The balances over time" },
    h("div.plot",
      lines.map((amount) => h("div.grid-line", { style: { bottom: percentOf(share(amount)) } },
        h("span", axisLabel(amount, decimals)))),
      h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" },
        h("path.area", {
          d: `${line("posted")}V${100 - 100 * share(0n)}H0Z`, style: { fill: SERIES[0].colour },
        }),
        [...SERIES].reverse().map(({ field, colour }) =>
          h("path.line", { d: line(field), style: { stroke: colour } })))),
    timeAxis(begin, span));
}
