// What a ledger's calls return and throw, made from the server's messages.
import { Denied, Invalid, NotDone, Refused, type FlotillaError, type Reason } from "../errors";
import type { Account__Output as AccountMessage } from "../generated/flotilla/v1/Account";
import type { AccountEntry__Output as EntryMessage } from "../generated/flotilla/v1/AccountEntry";
import type { Balances__Output as BalancesMessage } from "../generated/flotilla/v1/Balances";
import type { Decline__Output as DeclineMessage } from "../generated/flotilla/v1/Decline";
import type { LedgerResult__Output as Result } from "../generated/flotilla/v1/LedgerResult";
import type { NewTransfer as TransferMessage } from "../generated/flotilla/v1/NewTransfer";
import type {
  TransferRecord__Output as RecordMessage,
} from "../generated/flotilla/v1/TransferRecord";
import { withJson } from "../json";
import { timeOf } from "../values";
import { promised } from "../wire";
import type { TransferKind } from "./requests";

/** ledger.proto explains them. "other" stands for those of later servers. */
export type DeclineCause =
  | "no_account" | "insufficient_funds" | "over_ceiling" | "frozen" | "closed" | "importing"
  | "overflow" | "no_transfer" | "not_pending" | "not_posted" | "already_posted" | "already_voided"
  | "expired" | "exceeds_original" | "guard" | "operation" | "not_empty" | "not_importing"
  | "out_of_order" | "withheld" | "other";

export interface Decline {
  cause: DeclineCause;
  /** Undefined if the cause lies with no account. */
  account?: string;
}

/**
 * Nothing has moved or changed. Every repeat of a transfer gets this outcome, so a new try needs a
 * new id. If a step of `also` is the cause, `reason` and `key` are that step's.
 */
export class Declined extends Refused implements Decline {
  override readonly cause: DeclineCause;
  readonly account?: string;

  constructor(text: string, decline: Decline, reason: Reason = "declined", key?: Buffer) {
    super(text, reason, key);
    this.cause = decline.cause;
    this.account = decline.account;
  }
}

/** The id belongs to another transfer, or to an account with other terms. That one stands. */
export class Mismatch extends Refused {
  declare private readonly mismatch: never;

  constructor(text: string) {
    super(text, "mismatch");
  }
}

/** The ledger has no such account. */
export class NotFound extends NotDone {
  declare private readonly notFound: never;
}

/** A raw write has changed the ledger's rows. Run `flotilla ledger check`. */
export class Damaged extends NotDone {
  declare private readonly damaged: never;
}

// Spelt out, since a bundler may rename the classes.
for (const [value, kind] of Object.entries({ Declined, Mismatch, NotFound, Damaged })) {
  Object.defineProperty(kind.prototype, "name", { value, writable: true, configurable: true });
}

/** An account's terms, and your data. */
export interface Account {
  id: string;
  currency: string;
  decimals: number;
  state: "open" | "frozen" | "closed" | "importing" | "other";
  floor: bigint | "none";
  ceiling: bigint | "none";
  data: Buffer;
}

/** posted = available + held. */
export interface Balances {
  posted: bigint;
  held: bigint;
  available: bigint;
  /** The version that they are of. */
  at: bigint;
  /** False while the account is importing, for an archived or future moment, and after damage. */
  exact: boolean;
}

export interface Leg {
  account: string;
  amount: bigint;
  /** Empty in a declined transfer. */
  currency: string;
  /** How much has been reversed, without a sign. Only `lookUp` tells it. */
  reversed?: bigint;
}

export interface Transfer {
  id: string;
  kind: TransferKind | "other";
  /** `lookUp` tells the present state. The call that makes a transfer tells its first one. */
  state: "posted" | "declined" | "pending" | "voided" | "expired" | "other";
  legs: Leg[];
  /** Of a posting or a reversal: the original's id. */
  of?: string;
  data: Buffer;
  /** Of its entries, or of its decline. */
  version: bigint;
  time: Date;
  imported: boolean;
  decline?: Decline;
  /** Of a pending transfer: when it expires, the version of its end, and its posting's id. */
  deadline?: Date;
  endedAt?: bigint;
  posting?: string;
  /** The ids of up to 1,000 reversals. Only `lookUp` tells them. */
  reversals: string[];
  moreReversals: boolean;
}

/** What became of one transfer among several. It is done unless it has an `error`. */
export interface TransferOutcome {
  id: string;
  /** Declined, Mismatch, a kind of NotDone, or Unknown. */
  error?: FlotillaError;
  /** Of the transfer that is done; otherwise 0n. */
  version: bigint;
  /** An earlier attempt had decided, in this call or in another. */
  replayed: boolean;
}

/** One line of an account's statement. */
export interface AccountEntry {
  version: bigint;
  time: Date;
  /** Its id; of a void or an expiry, the pending transfer's. An opening entry has none. */
  transfer?: string;
  kind: TransferKind | "void" | "expiry" | "opening" | "other";
  /** What it adds to the posted amount, and to the held one. */
  amount: bigint;
  heldAmount: bigint;
  /** The balances after it. */
  posted: bigint;
  held: bigint;
  available: bigint;
  imported: boolean;
}

/** What all answers have that can tell of a failure. */
export interface Verdict {
  result: Result;
  text: string;
  replayed?: boolean;
  decline?: DeclineMessage | null;
}

/** An enumerator that this client does not know arrives as a number. */
function wordOf(name: string | number, prefix = ""): string {
  return typeof name === "string" ? name.slice(prefix.length).toLowerCase() : "other";
}

function declineOf({ cause, account }: DeclineMessage): Decline {
  return { cause: wordOf(cause) as DeclineCause, account: account || undefined };
}

function declinedOf(text: string, message: DeclineMessage, asked?: TransferMessage): Declined {
  const decline = declineOf(message);
  if (!["guard", "operation"].includes(decline.cause)) return new Declined(text, decline);
  const steps = decline.cause === "guard" ? asked?.guards : asked?.operations;
  const reason = wordOf(message.refusal, "REFUSAL_") as Reason;
  return new Declined(text, decline, reason, steps?.at(message.index)?.key as Buffer | undefined);
}

/** Undefined: it is done. `asked` is the transfer that the answer is about. */
export function errorOf(answer: Verdict, asked?: TransferMessage): FlotillaError | undefined {
  const { result, text, replayed = false } = answer;
  switch (result) {
    case "LEDGER_RESULT_DONE":
      return undefined;
    case "LEDGER_RESULT_DECLINED":
      return Object.assign(declinedOf(text, promised(answer.decline), asked), { replayed });
    case "LEDGER_RESULT_MISMATCH":
      return new Mismatch(text);
    case "LEDGER_RESULT_NOT_FOUND":
      return new NotFound(text);
    case "LEDGER_RESULT_INVALID":
      return new Invalid(text);
    case "LEDGER_RESULT_DENIED":
      return new Denied(text);
    case "LEDGER_RESULT_DAMAGED":
      return new Damaged(text);
    default:
      throw new Error(`the server's answer has the unexpected result ${result}`);
  }
}

export function check(answer: Verdict, asked?: TransferMessage): void {
  const error = errorOf(answer, asked);
  if (error) throw error;
}

function boundOf(text: string): bigint | "none" {
  return text === "none" ? text : BigInt(text);
}

export function accountOf(message: AccountMessage): Account {
  const { id, currency, decimals, data } = message;
  const state = wordOf(message.state, "ACCOUNT_STATE_") as Account["state"];
  const [floor, ceiling] = [message.floor, message.ceiling].map(boundOf);
  return withJson({ id, currency, decimals, state, floor, ceiling, data });
}

export function balancesOf({ posted, held, available, at, exact }: BalancesMessage): Balances {
  return withJson({
    posted: BigInt(posted), held: BigInt(held), available: BigInt(available), at: BigInt(at), exact,
  });
}

export function accountWithBalancesOf(message: AccountMessage): Account & Balances {
  return Object.assign(accountOf(message), balancesOf(promised(message.balances)));
}

export function transferOf(record: RecordMessage): Transfer {
  const { id, data, imported, decline, reversals, moreReversals } = record;
  const version = BigInt(record.version);
  const legs = record.legs.map(({ account, amount, currency, reversed }) => withJson({
    account, amount: BigInt(amount), currency, ...reversed && { reversed: BigInt(reversed) },
  }));
  return withJson({
    id,
    kind: wordOf(record.kind, "TRANSFER_KIND_") as Transfer["kind"],
    state: wordOf(record.state, "TRANSFER_STATE_") as Transfer["state"],
    legs,
    of: record.of || undefined,
    data,
    version,
    time: timeOf(version),
    imported,
    decline: decline ? declineOf(decline) : undefined,
    deadline: record.deadlineMs === "0" ? undefined : new Date(Number(record.deadlineMs)),
    endedAt: BigInt(record.endedAt) || undefined,
    posting: record.posting || undefined,
    reversals,
    moreReversals,
  });
}

export function entryOf(entry: EntryMessage): AccountEntry {
  const version = BigInt(entry.version);
  return withJson({
    version,
    time: timeOf(version),
    transfer: entry.transfer || undefined,
    kind: wordOf(entry.kind, "TRANSFER_KIND_") as AccountEntry["kind"],
    amount: BigInt(entry.amount),
    heldAmount: BigInt(entry.heldAmount),
    posted: BigInt(entry.posted),
    held: BigInt(entry.held),
    available: BigInt(entry.available),
    imported: entry.imported,
  });
}
