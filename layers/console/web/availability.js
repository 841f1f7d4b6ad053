// Whether a range serves, and which of its replicas are alive.

import { h } from "./dom.js";
import * as format from "./format.js";
import { nodeShort, nodeWord } from "./names.js";
import { linkTo } from "./route.js";
import { badge, card, key, nodeColour, rangeLink, table } from "./widgets.js";

/**
 * @typedef {{id: number, start: string, end: string, nodes: number[], roles: string[],
 *   live: boolean[], availability: string}} Range
 * @typedef {{no_majority: number, no_leader: number, unavailable: Range[]}} Availability
 */

/** @type {Record<string, [tone: string, meaning: string] | undefined>} */
const STATES = {
  "no majority": ["bad", "unavailable"],
  "no leader": ["bad", "unavailable until one is elected"],
  "under-replicated": ["warn", "still serves"],
};

/** @param {Range} range */
export const replicas = ({ nodes, roles, live }) => h("span.replicas", nodes.map((id, i) => {
  const dead = !live[i];
  const label = [`node ${nodeWord(id)}`, roles[i], dead && "dead"].filter(Boolean).join(", ");
  return h(dead ? "span.dead" : "span", {
    title: label,
    role: "img",
    "aria-label": label,
    class: roles[i] !== "voter" && "changing",
    style: { "border-color": dead ? "var(--bad)" : nodeColour(id) },
  }, nodeWord(id) === String(id) ? id : nodeShort(id));
}));

/**
 * Nothing for a range that has a leader and all its replicas.
 * @param {Range} range
 */
export function shortfall({ availability }) {
  const state = STATES[availability];
  return state && [badge(state[0], format.sentence(availability)), h("small", state[1])];
}

/** @param {Availability | null | undefined} availability */
export const unavailableCount = (availability) =>
  availability ? availability.no_majority + availability.no_leader : 0;

/** @type {{title: string, cell: (range: Range) => unknown}[]} */
const COLUMNS = [
  { title: "Range", cell: (r) => rangeLink(r.id) },
  { title: "From key", cell: (r) => key(r.start, "first key") },
  { title: "Up to", cell: (r) => key(r.end, "last key") },
  { title: "Replicas (✕ is dead)", cell: replicas },
  { title: "Why", cell: (r) => badge("bad", format.sentence(r.availability)) },
];

/** @param {Availability | null | undefined} availability */
export function unavailableData(availability) {
  const count = unavailableCount(availability);
  if (!availability || count === 0) return null;
  const more = count - availability.unavailable.length;
  return h("div.unavailable", card(`Unavailable data: ${format.counted(count, "range")}`,
    ["As far as placement knows, these keys can be neither read nor written.",
      more > 0 && h("a", { href: linkTo("ranges") }, `See ${format.count(more)} more`)],
    table("Unavailable ranges", COLUMNS, availability.unavailable)));
}
