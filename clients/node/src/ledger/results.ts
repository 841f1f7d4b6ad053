// Code generated from ledger.proto by ./dev clients --generate. DO NOT EDIT.
// The enums and results of a ledger, made from its messages.
import type { Account__Output } from "../generated/flotilla/v1/Account";
import type { AccountEntry__Output } from "../generated/flotilla/v1/AccountEntry";
import type { Balances__Output } from "../generated/flotilla/v1/Balances";
import type { Decline__Output } from "../generated/flotilla/v1/Decline";
import type { LedgerTotal__Output } from "../generated/flotilla/v1/LedgerTotal";
import type { Leg__Output } from "../generated/flotilla/v1/Leg";
import type { RecordedChange__Output } from "../generated/flotilla/v1/RecordedChange";
import type { TransferRecord__Output } from "../generated/flotilla/v1/TransferRecord";
import { withJson } from "../json";
import { timeOf } from "../values";
import { wordOf } from "../wire";

/** The cause of a decline. "other" stands for those of later servers. */
export type DeclineCause =
  | "no_account"
  // The available amount would fall below the floor.
  | "insufficient_funds"
  // The posted amount would rise above the ceiling.
  | "over_ceiling"
  | "frozen"
  | "closed"
  | "importing"
  // A balance would reach 2^126.
  | "overflow"
  // `of` names no transfer that was done.
  | "no_transfer"
  // A posting or a void names a transfer of another kind.
  | "not_pending"
  // A reversal names a pending transfer that has not been posted.
  | "not_posted"
  | "already_posted"
  | "already_voided"
  | "expired"
  // A posting debits more than is held, a reversal moves more than is left, or either names an
  // account that the original does not.
  | "exceeds_original"
  // One of the transfer's guards does not hold.
  | "guard"
  // One of the transfer's operations was refused.
  | "operation"
  // An account cannot close while it has a balance or a held amount.
  | "not_empty"
  // Of an import: the account is not importing.
  | "not_importing"
  // Of an import: the account already has an entry with a later date.
  | "out_of_order"
  // A repair has left it out. Of an import: this transfer is fine, but another was refused.
  | "withheld"
  | "other";

/** The kinds of a new transfer. */
export const KINDS = {
  transfer: "TRANSFER_KIND_TRANSFER",
  /**
   * It sets its debits aside, until it is posted, voided or expires. With `of`, it is an
   * *adjustment* of that pending transfer: its legs are added to what remains of that, and its
   * timeout sets a new deadline.
   */
  pending: "TRANSFER_KIND_PENDING",
  /**
   * It ends the pending transfer `of`, unless it says `keep_open`. Without legs it moves what
   * remains of that. Otherwise it may debit less and credit differently, among the same accounts.
   * The rest returns.
   */
  posting: "TRANSFER_KIND_POSTING",
  /**
   * It moves back a part of the transfer `of`, or without legs all that is left. Its legs have the
   * opposite signs. `of` may also be a pending transfer, and then stands for its only posting.
   */
  reversal: "TRANSFER_KIND_REVERSAL",
} as const;

export type TransferKind = keyof typeof KINDS;

/** Why nothing has moved or changed. */
export interface Decline {
  /** Why it was declined. */
  cause: DeclineCause;
  /** The account that the cause lies with, if any. */
  account?: string;
}

export function declineOf(message: Decline__Output): Decline {
  return {
    cause: wordOf(message.cause, "") as Decline["cause"],
    account: message.account || undefined,
  };
}

/** An account's amounts at one moment. */
export interface Balances {
  /** posted = available + held. */
  posted: bigint;
  held: bigint;
  available: bigint;
  /** The moment that the amounts are of. */
  at: bigint;
  /**
   * False: the account is importing, the moment lies before its archived entries' end or is not
   * reached yet, or a raw write has left a gap.
   */
  exact: boolean;
}

export function balancesOf(message: Balances__Output): Balances {
  return withJson({
    posted: BigInt(message.posted),
    held: BigInt(message.held),
    available: BigInt(message.available),
    at: BigInt(message.at),
    exact: message.exact,
  });
}

/** An account with its present terms, and your data. */
export interface Account {
  id: string;
  currency: string;
  decimals: number;
  state: "open" | "frozen" | "closed" | "importing" | "other";
  /** The least available amount. */
  floor: bigint | "none";
  /** The greatest posted amount. */
  ceiling: bigint | "none";
  data: Buffer;
}

export function accountOf(message: Account__Output): Account {
  return withJson({
    id: message.id,
    currency: message.currency,
    decimals: message.decimals,
    state: wordOf(message.state, "ACCOUNT_STATE_") as Account["state"],
    floor: message.floor === "none" ? "none" : BigInt(message.floor),
    ceiling: message.ceiling === "none" ? "none" : BigInt(message.ceiling),
    data: message.data,
  });
}

/** One account's part in a transfer. */
export interface Leg {
  account: string;
  /** Negative: the account pays. 0 moves nothing, but lets a posting credit the account. */
  amount: bigint;
  /** Only in answers. It is empty if the transfer was declined. */
  currency: string;
  /** How much of the amount has been reversed, without a sign. Only a look-up tells it. */
  reversed?: bigint;
}

export function legOf(message: Leg__Output): Leg {
  return withJson({
    account: message.account,
    amount: BigInt(message.amount),
    currency: message.currency,
    ...message.reversed && { reversed: BigInt(message.reversed) },
  });
}

/** What a ledger keeps under a transfer's id. */
export interface Transfer {
  id: string;
  kind: TransferKind | "other";
  /**
   * The call that makes a transfer tells its first state, also when repeated. A look-up tells the
   * present one.
   */
  state: "posted" | "declined" | "pending" | "voided" | "expired" | "other";
  legs: Leg[];
  /**
   * Of a posting or a reversal: the original's id. Of a reversal that was done, this is the
   * transfer that has moved the money.
   */
  of?: string;
  data: Buffer;
  /** The moment of its entries, or of its decline. */
  version: bigint;
  /** That of `version`. */
  time: Date;
  imported: boolean;
  /** Only if it was declined. */
  decline?: Decline;
  /** When a pending transfer expires, if it ever does. */
  deadline?: Date;
  /** The moment at which a pending transfer has ended, if it has. */
  endedAt?: bigint;
  /** The id of a pending transfer's posting, if it has one. */
  posting?: string;
  /** The ids of its reversals, or of 1,000 of them if there are more. Only a look-up tells them. */
  reversals: string[];
  moreReversals: boolean;
  /** Who has made it. It has none without TLS, or from before cluster version 9. */
  user?: string;
  /** Its data has been removed. A repeat must still have that data. */
  redacted?: boolean;
  /** It was allowed to pass floors, ceilings and freezes. */
  forced?: boolean;
  /** Of a posting: it has left the rest held. */
  keepOpen?: boolean;
  /**
   * Of a pending transfer that was adjusted or posted in parts: the ids of its postings, oldest
   * first. Only look-ups and lists of pending transfers tell this and the next two.
   */
  postings?: string[];
  /** The ids of its adjustments, oldest first. */
  adjustments?: string[];
  /** What remains of its legs while it is open, if that is not `legs`. */
  remaining?: Leg[];
}

export function transferOf(message: TransferRecord__Output): Transfer {
  return withJson({
    id: message.id,
    kind: wordOf(message.kind, "TRANSFER_KIND_") as Transfer["kind"],
    state: wordOf(message.state, "TRANSFER_STATE_") as Transfer["state"],
    legs: message.legs.map(legOf),
    of: message.of || undefined,
    data: message.data,
    version: BigInt(message.version),
    time: timeOf(BigInt(message.version)),
    imported: message.imported,
    decline: message.decline ? declineOf(message.decline) : undefined,
    deadline: message.deadlineMs !== "0" ? new Date(Number(message.deadlineMs)) : undefined,
    endedAt: message.endedAt !== "0" ? BigInt(message.endedAt) : undefined,
    posting: message.posting || undefined,
    reversals: message.reversals,
    moreReversals: message.moreReversals,
    ...message.user && { user: message.user },
    ...message.redacted && { redacted: message.redacted },
    ...message.forced && { forced: message.forced },
    ...message.keepOpen && { keepOpen: message.keepOpen },
    ...message.postings.length > 0 && { postings: message.postings },
    ...message.adjustments.length > 0 && { adjustments: message.adjustments },
    ...message.remaining.length > 0 && { remaining: message.remaining.map(legOf) },
  });
}

/** One line of an account's statement. */
export interface AccountEntry {
  version: bigint;
  /** That of `version`. */
  time: Date;
  /**
   * The transfer's id; of a void or an expiry, that of the pending transfer. An opening entry has
   * none.
   */
  transfer?: string;
  kind: TransferKind | "void" | "expiry" | "opening" | "other";
  /** What it adds to the posted amount. */
  amount: bigint;
  /** What it adds to the held amount. */
  heldAmount: bigint;
  /** This and the next two are the balances after it. */
  posted: bigint;
  held: bigint;
  available: bigint;
  imported: boolean;
  /** With `with_transfers`: its transfer, with the data and all legs, in its first state. */
  record?: Transfer;
}

export function accountEntryOf(message: AccountEntry__Output): AccountEntry {
  return withJson({
    version: BigInt(message.version),
    time: timeOf(BigInt(message.version)),
    transfer: message.transfer || undefined,
    kind: wordOf(message.kind, "TRANSFER_KIND_") as AccountEntry["kind"],
    amount: BigInt(message.amount),
    heldAmount: BigInt(message.heldAmount),
    posted: BigInt(message.posted),
    held: BigInt(message.held),
    available: BigInt(message.available),
    imported: message.imported,
    ...message.record && { record: transferOf(message.record) },
  });
}

/** One line of an account's history. It never has the account's data. */
export interface RecordedChange {
  /** The change id, if the request had one. */
  id?: string;
  version: bigint;
  /** That of `version`. */
  time: Date;
  /** Who has made it. A connection without TLS has no user. */
  user?: string;
  /** It has opened the account. The next five are then false. */
  opened: boolean;
  changedState: boolean;
  changedFloor: boolean;
  changedCeiling: boolean;
  changedData: boolean;
  /** It has begun to remove the data of the account and its transfers. */
  redacted: boolean;
  /** This and the next four are the terms after it. */
  currency: string;
  decimals: number;
  state: "open" | "frozen" | "closed" | "importing" | "other";
  /** The least available amount. */
  floor: bigint | "none";
  /** The greatest posted amount. */
  ceiling: bigint | "none";
}

export function recordedChangeOf(message: RecordedChange__Output): RecordedChange {
  return withJson({
    id: message.id || undefined,
    version: BigInt(message.version),
    time: timeOf(BigInt(message.version)),
    user: message.user || undefined,
    opened: message.opened,
    changedState: message.changedState,
    changedFloor: message.changedFloor,
    changedCeiling: message.changedCeiling,
    changedData: message.changedData,
    redacted: message.redacted,
    currency: message.currency,
    decimals: message.decimals,
    state: wordOf(message.state, "ACCOUNT_STATE_") as RecordedChange["state"],
    floor: message.floor === "none" ? "none" : BigInt(message.floor),
    ceiling: message.ceiling === "none" ? "none" : BigInt(message.ceiling),
  });
}

/** The sums of the accounts that have one currency and one prefix. */
export interface LedgerTotal {
  currency: string;
  decimals: number;
  prefix: string;
  /** How many accounts it covers. */
  accounts: bigint;
  /** The sum of the negative posted balances, without a sign. */
  debits: bigint;
  /** The sum of the positive ones. */
  credits: bigint;
  held: bigint;
}

export function ledgerTotalOf(message: LedgerTotal__Output): LedgerTotal {
  return withJson({
    currency: message.currency,
    decimals: message.decimals,
    prefix: message.prefix,
    accounts: BigInt(message.accounts),
    debits: BigInt(message.debits),
    credits: BigInt(message.credits),
    held: BigInt(message.held),
  });
}
