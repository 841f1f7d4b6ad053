// The calls on holds.
import { Invalid, Refused, Unknown, type HoldState } from "./errors";
import { withJson } from "./json";
import type { Attempts, Session } from "./session";
import {
  isRecord, kindOf, toBytes, toInt64, toTtlMs, type CallOptions, type Data, type Hold,
  type HoldStatus, type Written,
} from "./values";
import { KEY_VALUE, promised, type LeaseRequest, type LeaseResponse } from "./wire";
import { withId, writeRequest, written, type Step, type WriteRequest } from "./writes";

/** A delta for each key. Give pairs where a key is bytes, or has several adds. */
export type Amounts =
  | Readonly<Record<string, bigint | number>>
  | Iterable<readonly [Data, bigint | number]>;

/** To confirm a part, and give back the rest. */
export interface Part {
  /** A smaller delta for each add of the hold. */
  keep?: Amounts;
  /** The same for each add of its `onConfirm`. */
  stepAmounts?: Amounts;
}

type HoldMethod = `${"Reserve" | "Confirm" | "Release" | "Extend" | "Get"}Hold`;

const ENDS: Partial<Record<HoldState, string>> = {
  confirmed: "has ended: it was confirmed",
  released: "has ended: it was released",
  lapsed: "has ended: it lapsed",
  give_back_refused: "has ended, but its give-back was refused",
};

function toHoldId(hold: bigint | string): string {
  if (typeof hold !== "string") return toInt64(hold);
  if (/^[0-9a-f]{16}$/i.test(hold)) return toInt64(BigInt.asIntN(64, BigInt(`0x${hold}`)));
  throw new Invalid(`a hold's name has 16 hexadecimal digits, unlike ${JSON.stringify(hold)}; give `
    + "its name, or its id as a bigint: BigInt(id) for an id from JSON");
}

function toAmounts(amounts: Amounts = []): { key: Buffer; delta: string }[] {
  if (!isRecord(amounts) && !(Symbol.iterator in Object(amounts) && typeof amounts === "object")) {
    throw new TypeError(`expected amounts such as { key: -2 }, not ${kindOf(amounts)}`);
  }
  const pairs = Symbol.iterator in amounts ? [...amounts] : Object.entries(amounts);
  return pairs.map(([key, delta]) => ({ key: toBytes(key), delta: toInt64(delta) }));
}

function stateOf({ state }: LeaseResponse): HoldState | undefined {
  const name = /^HOLD_STATE_(.*)/.exec(state)?.[1].toLowerCase();
  return name === "untold" ? undefined : name as HoldState | undefined;
}

function call(
  session: Session, method: HoldMethod, request: LeaseRequest, attempts: Attempts,
): Promise<LeaseResponse> {
  return session.retry(
    attempts, (link) => link.call(KEY_VALUE[method], request, attempts.shareMs()));
}

function checkFound(answer: LeaseResponse): void {
  if (answer.result === "EXISTS") {
    throw new Refused("another hold has this request id; choose a new one", "request_id_reused");
  }
  if (answer.result !== "NOT_FOUND") return;
  const state = stateOf(answer);
  const end = ENDS[state ?? "unknown"] ?? "has ended, or never existed";
  throw Object.assign(new Refused(`the hold ${end}`, "ended"), { state });
}

function settled(write: WriteRequest, answer: LeaseResponse): Written {
  checkFound(answer);
  try {
    return written(write, promised(answer.write), answer.refusedKey);
  } catch (error) {
    if (error instanceof Refused) error.state = stateOf(answer);
    throw error;
  }
}

export async function reserve(
  session: Session, write: WriteRequest,
  options: CallOptions & { ttlMs: number; onConfirm?: readonly Step[] },
): Promise<Hold> {
  const { guards, operations } = writeRequest(options.onConfirm ?? []);
  if (guards.length > 0) throw new TypeError("onConfirm takes only operations, such as add()");
  const request = { ttlMs: toTtlMs(options.ttlMs), write, onConfirm: operations };
  const attempts = session.writing(options, write, false);
  const answer = await call(session, "ReserveHold", request, attempts);
  const done = settled(write, answer);
  const id = BigInt(promised(answer.lease).id);
  const name = BigInt.asUintN(64, id).toString(16).padStart(16, "0");
  return withJson({ ...done, id, name, state: stateOf(answer) });
}

export async function confirm(
  session: Session, hold: bigint | string, write: WriteRequest,
  options: Part & CallOptions,
): Promise<Written> {
  const keep = toAmounts(options.keep);
  if ("keep" in options && keep.length === 0) { // the server would keep everything
    throw new Invalid("keep needs an amount for each add of the hold; to keep nothing, release it");
  }
  const request = { id: toHoldId(hold), write, keep, stepAmounts: toAmounts(options.stepAmounts) };
  const attempts = session.writing(options, write, false);
  return withId(settled(write, await call(session, "ConfirmHold", request, attempts)), request.id);
}

export async function release(
  session: Session, hold: bigint | string, options: CallOptions,
): Promise<void> {
  const attempts = session.writing(options);
  const answer = await call(session, "ReleaseHold", { id: toHoldId(hold) }, attempts);
  const state = stateOf(answer);
  const mayBeOurs = attempts.inDoubt && state !== "confirmed" && state !== "lapsed";
  if (answer.result === "NOT_FOUND" && mayBeOurs) {
    throw new Unknown("the hold has ended, perhaps by this call");
  }
  settled(writeRequest([]), answer);
}

export async function extend(
  session: Session, hold: bigint | string, ttlMs: number, options: CallOptions,
): Promise<number> {
  const request = { id: toHoldId(hold), ttlMs: toTtlMs(ttlMs) };
  const answer = await call(session, "ExtendHold", request, session.writing(options));
  checkFound(answer);
  return Number(promised(answer.lease).leftMs);
}

export async function status(
  session: Session, hold: bigint | string, options: CallOptions,
): Promise<HoldStatus> {
  const answer = await call(session, "GetHold", { id: toHoldId(hold) }, session.reading(options));
  const { leftMs, giveBack } = promised(answer.lease);
  return withJson({
    state: stateOf(answer) ?? "unknown",
    leftMs: Number(leftMs),
    giveBack: giveBack.map(({ key, delta }) => ({ key, delta: BigInt(delta) })),
  });
}
