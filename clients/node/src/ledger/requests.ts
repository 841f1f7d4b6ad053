// What a ledger's calls take, and the messages that it becomes.
//
// Protobuf's encoder also sends a zero or false, and a server refuses any field that it does not
// know. So a field that the last release lacks must be left out unless it is used.
import { types } from "node:util";

import { Invalid } from "../errors";
import type { Leg } from "../generated/flotilla/v1/Leg";
import type { NewTransfer as TransferMessage } from "../generated/flotilla/v1/NewTransfer";
import {
  checkOptions, isRecord, kindOf, toBytes, toInt128, toMoment, toMs, type Data, type Moment,
} from "../values";
import { toSteps, type Step } from "../writes";
import { KINDS, type TransferKind } from "./results";

/** Each account's amount, in the currency's smallest unit. An account with a negative one pays. */
export type Legs = Readonly<Record<string, bigint | number>> | ReadonlyMap<string, bigint | number>;

/**
 * An amount that the ledger chooses. `{ upTo: 800 }` debits as much as is available, and at most
 * 800. "all" debits all that is available above the floor. "rest" balances its currency.
 */
export type Chosen = { readonly upTo: bigint | number } | "all" | "rest";

type Amount = bigint | number | Chosen;

/** Legs, some of whose amounts the ledger may choose. It takes those debits in the order given. */
export type NewLegs = Legs | Readonly<Record<string, Amount>> | ReadonlyMap<string, Amount>;

export type Asked = TransferMessage & { id: string };

export interface AccountChange {
  /** The least available amount. "none" is for an account that stands for the outside world. */
  floor?: bigint | number | "none";
  /** The greatest posted amount. */
  ceiling?: bigint | number | "none";
  /** Up to 1,024 bytes of your own. */
  data?: Data;
}

export interface TransferExtras {
  /** Up to 1,024 bytes of your own. */
  data?: Data;
  /** Guards and operations on keys outside the ledger, which commit with the transfer. */
  also?: readonly Step[];
}

export interface Forcing {
  /** It passes floors, ceilings and freezes. That needs the permission ledger-force. */
  forced?: boolean;
}

export interface PostingFlags extends Forcing {
  /** The posting is not the last, so the rest stays held. */
  keepOpen?: boolean;
  /** The posting may debit more than is held. The excess is checked like a transfer. */
  mayExceed?: boolean;
}

/** One transfer of a batch. */
export interface NewTransfer extends TransferExtras, PostingFlags {
  id: string;
  /** By default "transfer". "pending" with `of` is an adjustment. */
  kind?: TransferKind;
  /** A posting or a reversal without legs moves all that is left of the original. */
  legs?: Legs;
  /** Of an adjustment, a posting or a reversal: the original's id. */
  of?: string;
  /** Of a pending transfer. By default it never expires. */
  expiresInMs?: number;
}

/** One transfer of a batch, some of whose amounts the ledger may choose. */
export interface BatchTransfer extends Omit<NewTransfer, "legs"> {
  legs?: NewLegs;
}

/** One transfer of an import. */
export interface PastTransfer {
  id: string;
  time: Date;
  legs: Legs;
  data?: Data;
}

/** Protobuf's encoder would take other values, and send something else in their place. */
export function toText(text: string, what: string): string {
  if (typeof text !== "string") throw new TypeError(`${what} is a string, not ${kindOf(text)}`);
  if (/\p{Surrogate}/u.test(text)) throw new Invalid(`${what} has half of a surrogate pair`);
  return text;
}

export function toTexts(texts: readonly string[], what: string): string[] {
  if (Array.isArray(texts)) return Array.from(texts, (text: string) => toText(text, what));
  throw new TypeError(`expected an array of strings, not ${kindOf(texts)}`);
}

export function toAt(moment: Moment = 0n): { at?: string } {
  const at = toMoment(moment);
  return at === "0" ? {} : { at };
}

/** A bound that is named but undefined, such as a missing limit, must not mean "no limit". */
export function toChange(change: AccountChange): { floor: string; ceiling: string; data?: Buffer } {
  const [floor, ceiling] = (["floor", "ceiling"] as const).map((name) => {
    if (!(name in change)) return "";
    return change[name] === "none" ? "none" : toInt128(change[name] as bigint);
  });
  return { floor, ceiling, ...change.data !== undefined && { data: toBytes(change.data) } };
}

function toLeg([id, amount]: [string, Amount]): Leg {
  const account = toText(id, "an account's id");
  if (amount === "all") return { account, choice: "LEG_CHOICE_ALL" };
  if (amount === "rest") return { account, choice: "LEG_CHOICE_REST" };
  if (typeof amount !== "object" || !isRecord(amount)) {
    return { account, amount: toInt128(amount as bigint) };
  }
  checkOptions(amount, "upTo");
  const limit = BigInt(toInt128(amount.upTo));
  if (limit < 0n) {
    throw new Invalid(`upTo always debits, so give its limit without a sign: ${-limit}`);
  }
  return { account, amount: String(-limit), choice: "LEG_CHOICE_UP_TO" };
}

/** An object lists keys such as "4000" first, wherever the program has put them. */
function checkOrder(legs: Leg[]): void {
  const debits = legs.filter(({ choice }) => choice && choice !== "LEG_CHOICE_REST");
  if (debits.length > 1 && debits.some(({ account = "" }) => /^(0|[1-9]\d*)$/.test(account))) {
    throw new Invalid("an object loses the order of ids that are numbers; give the legs as a Map");
  }
}

function toLegs(legs: NewLegs | undefined): Leg[] {
  if (!types.isMap(legs) && !isRecord(legs)) {
    throw new TypeError(`expected legs such as { ada: -100, bob: 100 }, not ${kindOf(legs)}`);
  }
  const pairs = (types.isMap(legs) ? [...legs] : Object.entries(legs)) as [string, Amount][];
  if (pairs.length === 0) { // the server would take a posting or a reversal for a whole one
    throw new Invalid("the legs are empty; to post or reverse everything, leave them out");
  }
  const messages = pairs.map(toLeg);
  if (!types.isMap(legs)) checkOrder(messages);
  return messages;
}

export function toTransfer(transfer: BatchTransfer): Asked {
  checkOptions(transfer, "id", "kind", "legs", "of", "expiresInMs", "data", "also", "forced",
    "keepOpen", "mayExceed");
  const { id, kind = "transfer", of = "", expiresInMs, data = "", also = [] } = transfer;
  if (!Object.hasOwn(KINDS, kind)) {
    throw new Invalid(`the kind ${kind} is not one of ${Object.keys(KINDS).join(", ")}`);
  }
  return {
    id: toText(id, "a transfer's id"),
    kind: KINDS[kind],
    legs: "legs" in transfer ? toLegs(transfer.legs) : [], // undefined must not mean "all"
    of: toText(of, "the original's id"),
    timeoutMs: expiresInMs === undefined ? 0 : Math.min(toMs(expiresInMs), Number.MAX_SAFE_INTEGER),
    data: toBytes(data),
    ...toSteps(also),
    ...transfer.forced && { forced: true },
    ...transfer.keepOpen && { keepOpen: true },
    ...transfer.mayExceed && { mayExceed: true },
  };
}

export function toPastTransfer(transfer: PastTransfer): Asked {
  checkOptions(transfer, "id", "time", "legs", "data");
  const { id, time, legs, data } = transfer;
  if (!types.isDate(time)) throw new TypeError(`time is a Date, not ${kindOf(time)}`);
  if (Number.isNaN(time.getTime())) throw new Invalid("the Date is invalid");
  return { ...toTransfer({ id, legs, data }), timeMs: Math.max(time.getTime(), 0) };
}
