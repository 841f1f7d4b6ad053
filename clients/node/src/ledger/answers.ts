// The outcomes and errors of a ledger's calls, made from the server's messages.
import {
  Denied, Invalid, NotDone, Refused, Unknown, type FlotillaError, type Reason,
} from "../errors";
import type { Account__Output as AccountMessage } from "../generated/flotilla/v1/Account";
import type { Decline__Output as DeclineMessage } from "../generated/flotilla/v1/Decline";
import type { LedgerResult__Output as Result } from "../generated/flotilla/v1/LedgerResult";
import type { NewTransfer as TransferMessage } from "../generated/flotilla/v1/NewTransfer";
import type { TransferRecord__Output } from "../generated/flotilla/v1/TransferRecord";
import { promised, wordOf } from "../wire";
import {
  accountOf, balancesOf, declineOf, transferOf, type Account, type Balances, type Decline,
  type DeclineCause, type Transfer,
} from "./results";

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

/**
 * The id belongs to another transfer, or to an account with other terms. That one stands. If it was
 * done and this is the same payment, a new id would pay it twice.
 */
export class Mismatch extends Refused {
  declare private readonly mismatch: never;
  /** That transfer, as it was decided. An account, a batch and an import have none. */
  declare readonly first?: Transfer;

  constructor(text: string, first?: Transfer) {
    super(text, "mismatch");
    Object.defineProperty(this, "first", { value: first }); // hidden, as JSON takes no bigint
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

/** What became of one transfer among several. It is done unless it has an `error`. */
export interface TransferOutcome {
  id: string;
  /** Declined, Mismatch, a kind of NotDone, or Unknown. */
  error?: FlotillaError;
  /** Of the transfer that is done; otherwise 0n. */
  version: bigint;
  /** An earlier attempt had decided, in this call or in another. */
  replayed: boolean;
  /** If it is done and the ledger has chosen amounts: the transfer, whose legs have them. */
  transfer?: Transfer;
}

/** What all answers have that can tell of a failure. */
export interface Verdict {
  result: Result;
  text: string;
  replayed?: boolean;
  decline?: DeclineMessage | null;
  transfer?: TransferRecord__Output | null;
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
      return new Mismatch(text, answer.transfer ? transferOf(answer.transfer) : undefined);
    case "LEDGER_RESULT_NOT_FOUND":
      return new NotFound(text);
    case "LEDGER_RESULT_INVALID":
      return new Invalid(text);
    case "LEDGER_RESULT_DENIED":
      return new Denied(text);
    case "LEDGER_RESULT_DAMAGED":
      return new Damaged(text);
    case "LEDGER_RESULT_UNKNOWN":
      return new Unknown(text);
    default:
      throw new Error(`the server's answer has the unexpected result ${result}`);
  }
}

export function check(answer: Verdict, asked?: TransferMessage): void {
  const error = errorOf(answer, asked);
  if (error) throw error;
}

export function accountWithBalancesOf(message: AccountMessage): Account & Balances {
  return Object.assign(accountOf(message), balancesOf(promised(message.balances)));
}
