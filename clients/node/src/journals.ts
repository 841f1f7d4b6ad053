// Reading a counter's journal: its statement, and its balance at any moment.
import { Inexact, Invalid } from "./errors";
import { withJson } from "./json";
import type { Session } from "./session";
import { timeOf, toBytes, toMoment, type CallOptions, type Data, type Moment } from "./values";
import { KEY_VALUE, type BalanceResponse, type JournalEntry } from "./wire";

const PAGE_ENTRIES_MAX = 1000;

export interface ExactnessOptions {
  /** Figures that may be wrong come with `exact: false`. By default, the call throws Inexact. */
  allowInexact?: boolean;
}

export interface StatementOptions extends CallOptions, ExactnessOptions {
  /** The entries after this moment, and up to `until`; by default all. */
  after?: Moment;
  until?: Moment;
  newestFirst?: boolean;
  /** Entries of the page; by default 100, and at most 1,000. */
  limit?: number;
  /** That of the page before, in a call that is otherwise the same. It never expires. */
  cursor?: string;
}

/** What one journaled add has left. */
export interface Entry {
  version: bigint;
  /** Of the commit. */
  time: Date;
  /** Among the counter's entries of that version, from 0. */
  position: number;
  delta: bigint;
  /** What the counter held after this add. */
  sum: bigint;
  note: Buffer;
  /** The counter was changed otherwise since the next older entry, or entries are deleted there. */
  gap: boolean;
  /** Somebody has put this row, here or before it was imported. */
  rewritten: boolean;
  /**
   * Absent if an add in this cluster has left the entry. An imported one was made elsewhere, and
   * has kept its version. An opening one stands for the archived entries: its delta is their sum.
   */
  origin?: "imported" | "opening";
}

/** What a counter held at the version `at`. */
export interface Balance {
  /** In a gap, it may only be the sum of the newest entry up to that moment, or 0. */
  sum: bigint;
  /** The counter was changed otherwise after that entry, or entries are deleted there. */
  gap: boolean;
  /** The counter is known to have held `sum` at the moment that was asked for. */
  exact: boolean;
  /** That moment, or an earlier one if the cluster has not reached it. */
  at: bigint;
  /**
   * Only if the counter never existed, or was deleted with its journal. It is not enumerable, so
   * that the balance still equals and prints as an object of the other four.
   */
  missing?: true;
}

/** A page of a counter's journal. */
export interface Statement {
  entries: Entry[];
  /** For the next page; undefined on the last. */
  cursor?: string;
  /** As of `until`, on the page that reaches there: the first of `newestFirst`, else the last. */
  closing?: Balance;
}

export function checkExact(exact: boolean, { allowInexact }: ExactnessOptions): void {
  if (exact || allowInexact === true) return;
  throw new Inexact("the answer could be wrong: the entries of that time are archived, the moment "
    + "is not reached, an account is importing, or a repair or a raw write has changed the "
    + "entries; to get it all the same, give allowInexact: true");
}

function entryOf(told: JournalEntry): Entry {
  const { version, position, delta, sum, note, gap, rewritten, origin } = told;
  const entry: Entry = {
    version: BigInt(version), time: timeOf(BigInt(version)), position, delta: BigInt(delta),
    sum: BigInt(sum), note, gap, rewritten,
  };
  if (origin === "IMPORTED") entry.origin = "imported";
  if (origin === "OPENING") entry.origin = "opening";
  return withJson(entry);
}

function balanceOf({ sum, gap, exact, at, missing }: BalanceResponse): Balance {
  const told = withJson({ sum: BigInt(sum), gap, exact, at: BigInt(at) });
  return missing ? Object.defineProperty(told, "missing", { value: true }) : told;
}

export async function statement(
  session: Session, key: Data, options: StatementOptions,
): Promise<Statement> {
  const { after = 0n, until = 0n, newestFirst, limit = 100, cursor = "" } = options;
  if (!Number.isInteger(limit) || limit < 1 || limit > PAGE_ENTRIES_MAX) {
    throw new Invalid(`a page has 1 to 1,000 entries, not ${limit}; go on with its cursor`);
  }
  if (typeof cursor !== "string") throw new TypeError("cursor is the string of the page before");
  const request = {
    key: toBytes(key), after: toMoment(after), until: toMoment(until), newestFirst, limit, cursor,
  };
  const page = await session.unary(KEY_VALUE.Statement, request, session.reading(options));
  if (page.closing) checkExact(page.closing.exact, options);
  return withJson({
    entries: page.entries.map(entryOf),
    cursor: page.cursor || undefined,
    closing: page.closing ? balanceOf(page.closing) : undefined,
  });
}

export async function balance(
  session: Session, key: Data, options: CallOptions & ExactnessOptions & { at?: Moment },
): Promise<Balance> {
  const { at = 0n } = options;
  const request = { key: toBytes(key), at: toMoment(at) };
  const answer = await session.unary(KEY_VALUE.Balance, request, session.reading(options));
  checkExact(answer.exact, options);
  return balanceOf(answer);
}
