// Leases, locks and holds: how many there are, and those that need attention first.

import { get } from "./api.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { linkTo } from "./route.js";
import { readable } from "./text.js";
import { badge, card, empty, key, nodeLink, prose, table } from "./widgets.js";

/**
 * @typedef {{id: string, owner: string, ttl_ms: number, left_ms: number,
 *   overdue_ms: number}} Timer
 * @typedef {Timer & {refusal: string | null, adds: number, steps: number,
 *   give_back: {key: string, amount: string | null}[]}} Hold
 * @typedef {{key: string | null, token: string | null, held_ms: number | null, waiters: number,
 *   waited_ms: number | null, lease: Timer | null}} Lock
 * @typedef {{total: number, partial: boolean}} Count
 * @typedef {{age_ms: number, failure: string | null,
 *   leases: Count & {overdue: number, listed: Timer[]},
 *   locks: Count & {waiters: number, listed: Lock[]},
 *   holds: Count & {overdue: number, refused: number, listed: Hold[]}}} Survey
 */

/** @typedef {"holds" | "locks" | "leases"} Kind */

const OLD_MS = 30000;

/** @param {number | null} ms */
const duration = (ms) => (ms === null ? format.UNKNOWN : format.duration(ms));

/** @param {Timer} timer */
const time = (timer) => [
  timer.overdue_ms > 0 ? badge("warn", `Overdue by ${duration(timer.overdue_ms)}`)
    : h("span.whole", `${duration(timer.left_ms)} left`),
  h("small", `lives for ${duration(timer.ttl_ms)}`),
];

/** @param {Timer} timer */
const identity = (timer) =>
  [h("code.whole", timer.id), h("small", `of ${readable(timer.owner)}`)];

/** @param {Hold} hold */
const giveBack = (hold) => [
  hold.give_back.map((add) =>
    h("div", add.amount && [h("strong", add.amount), " to "], key(add.key, ""))),
  hold.adds > hold.give_back.length && h("small", `and ${hold.adds - hold.give_back.length} more`),
  hold.steps > 0 && h("small", `${format.counted(hold.steps, "step")} on confirmation`),
];

/** @param {Hold} hold */
const holdState = (hold) => (hold.refusal === null ? time(hold) : [
  badge("bad", "Give-back refused"),
  h("small", `${duration(hold.overdue_ms)} ago: ${hold.refusal}`),
]);

const KINDS = {
  holds: {
    title: "Holds",
    order: "Refused give-backs first, then by the time that is left",
    /** @type {{title: string, cell: (hold: Hold) => unknown}[]} */
    columns: [
      { title: "State", cell: holdState },
      { title: "Gives back", cell: giveBack },
      { title: "Hold", cell: identity },
    ],
  },
  locks: {
    title: "Locks",
    order: "Overdue holders first, then the longest waits, then the longest held",
    /** @type {{title: string, numeric?: boolean, cell: (lock: Lock) => unknown}[]} */
    columns: [
      { title: "Key", cell: (l) => key(l.key, "unknown: no lease holds it") },
      { title: "Holder's time", cell: (l) => (l.lease ? time(l.lease) : format.UNKNOWN) },
      {
        title: "Waiters",
        numeric: true,
        cell: (l) =>
          [format.count(l.waiters), l.waiters > 0 && h("small", `for ${duration(l.waited_ms)}`)],
      },
      {
        title: "Held for",
        cell: (l) => [duration(l.held_ms), l.token && h("small", `token ${l.token}`)],
      },
      { title: "Holder's lease", cell: (l) => (l.lease ? identity(l.lease) : format.UNKNOWN) },
    ],
  },
  leases: {
    title: "Leases",
    order: "By the time that is left",
    columns: [{ title: "State", cell: time }, { title: "Lease", cell: identity }],
  },
};

/** @param {Count} count */
function total(count) {
  if (!count.partial) return format.count(count.total);
  return count.total > 0 ? `≥ ${format.count(count.total)}` : format.UNKNOWN;
}

/**
 * @param {Survey} survey
 * @param {Kind} chosen
 */
function tiles(survey, chosen) {
  const { holds, locks, leases } = survey;
  /** @type {(kind: Kind, note: string, tone: string | false) => unknown} */
  const tile = (kind, note, tone) =>
    h("a.tile", { href: linkTo("leases", { kind }), "aria-current": kind === chosen && "true" },
      h("span.label", KINDS[kind].title), h("strong", total(survey[kind])),
      h("span.note", { class: tone }, survey[kind].partial ? `${note}, or more` : note));
  return h("div.counts",
    tile("holds", `${format.count(holds.refused)} refused, ${format.count(holds.overdue)} overdue`,
      holds.refused > 0 ? "bad" : holds.overdue > 0 && "warn"),
    tile("locks", format.counted(locks.waiters, "waiter"), false),
    tile("leases", `${format.count(leases.overdue)} overdue`, leases.overdue > 0 && "warn"));
}

/**
 * @param {Survey} survey
 * @param {Kind} kind
 */
function list(survey, kind) {
  const { title, order, columns } = KINDS[kind];
  const { listed, total: count, partial } = survey[kind];
  return card(title, count > listed.length ? `${order}; the first ${listed.length}` : order,
    listed.length > 0 ? table(title, columns, listed)
      : empty(partial ? `The ${kind} could not be read` : `There are no ${kind}`));
}

export default {
  path: "leases",
  title: "Leases and holds",
  icon: "M7 3h10M7 21h10M8 3v4l8 10v4M16 3v4L8 17v4",
  load: () => get("leases"),
  /**
   * @param {{node: number, problem: string | null, survey: Survey | null}} answer
   * @param {{parameters: Record<string, string>}} context
   */
  render({ node, problem, survey }, { parameters }) {
    if (!survey) return problem ? empty("No data", format.sentence(problem)) : empty("Counting…");
    const kind = /** @type {Kind} */ (
      Object.hasOwn(KINDS, parameters.kind ?? "") ? parameters.kind : "holds");
    return [
      survey.failure && h("p.notice", h("strong", "Incomplete. "), format.sentence(survey.failure)),
      survey.age_ms > OLD_MS && h("p.notice",
        `These figures are up to ${duration(survey.age_ms)} old. New ones will follow.`),
      tiles(survey, kind),
      list(survey, kind),
      h("p.footnote", `As of ${duration(survey.age_ms)} ago, by `, nodeLink(node), ". ",
        prose(["After an election, expiry can be 10 s late. If a give-back was refused, correct",
          "the key and run `flotilla hold release ID`. What you may not read is redacted."])),
    ];
  },
};
