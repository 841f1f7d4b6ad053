// What a ledger's calls take, and the messages that it becomes.
import { types } from "node:util";

import { Invalid } from "../errors";
import type { Leg } from "../generated/flotilla/v1/Leg";
import type { NewTransfer as TransferMessage } from "../generated/flotilla/v1/NewTransfer";
import {
  checkOptions, isRecord, kindOf, toBytes, toInt128, toMs, type Data,
} from "../values";
import { toSteps, type Step } from "../writes";
import { KINDS, type TransferKind } from "./results";

/** Each account's amount, in the currency's smallest unit. An account with a negative one pays. */
export type Legs = Readonly<Record<string, bigint | number>> | ReadonlyMap<string, bigint | number>;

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

/** One transfer of a batch. */
export interface NewTransfer extends TransferExtras {
  id: string;
  /** By default "transfer". */
  kind?: TransferKind;
  /** A posting or a reversal without legs moves all that is left of the original. */
  legs?: Legs;
  /** Of a posting or a reversal: the original's id. */
  of?: string;
  /** Of a pending transfer. By default it never expires. */
  expiresInMs?: number;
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

/** A bound that is named but undefined, such as a missing limit, must not mean "no limit". */
export function toChange(change: AccountChange): { floor: string; ceiling: string; data?: Buffer } {
  const [floor, ceiling] = (["floor", "ceiling"] as const).map((name) => {
    if (!(name in change)) return "";
    return change[name] === "none" ? "none" : toInt128(change[name] as bigint);
  });
  return { floor, ceiling, ...change.data !== undefined && { data: toBytes(change.data) } };
}

function toLegs(legs: Legs | undefined): Leg[] {
  if (!types.isMap(legs) && !isRecord(legs)) {
    throw new TypeError(`expected legs such as { ada: -100, bob: 100 }, not ${kindOf(legs)}`);
  }
  const pairs = (types.isMap(legs) ? [...legs] : Object.entries(legs)) as [string, bigint][];
  if (pairs.length === 0) { // the server would take a posting or a reversal for a whole one
    throw new Invalid("the legs are empty; to post or reverse everything, leave them out");
  }
  return pairs.map(([account, amount]) => (
    { account: toText(account, "an account's id"), amount: toInt128(amount) }));
}

export function toTransfer(transfer: NewTransfer): TransferMessage & { id: string } {
  checkOptions(transfer, "id", "kind", "legs", "of", "expiresInMs", "data", "also");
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
  };
}

export function toPastTransfer(transfer: PastTransfer): TransferMessage & { id: string } {
  checkOptions(transfer, "id", "time", "legs", "data");
  const { id, time, legs, data } = transfer;
  if (!types.isDate(time)) throw new TypeError(`time is a Date, not ${kindOf(time)}`);
  if (Number.isNaN(time.getTime())) throw new Invalid("the Date is invalid");
  return { ...toTransfer({ id, legs, data }), timeMs: Math.max(time.getTime(), 0) };
}
