// The calls on holds.
import { Invalid, Refused, Unknown, type HoldState } from "./errors";
import { withJson } from "./json";
import type { Attempts, Session } from "./session";
import {
  checkOptions, fits, isRecord, kindOf, toBytes, toInt128, toInt64, toTtlMs, toWhole,
  type CallOptions, type Data, type Hold, type HoldStatus, type OpenHold, type Written,
} from "./values";
import { KEY_VALUE, promised, type Lease, type LeaseRequest, type LeaseResponse } from "./wire";
import {
  withId, writeRequest, written, type HoldEndRequest, type Step, type WriteRequest,
} from "./writes";

/** A delta for each key. Give pairs where a key is bytes, or has several adds. */
export type Amounts =
  | Readonly<Record<string, bigint | number>>
  | Iterable<readonly [Data, bigint | number]>;

/** To confirm a part, and give back the rest. */
export interface Part {
  /** From 0 to the hold's amount. All its adds, with those of `onConfirm`, must be of that one. */
  keepAmount?: bigint | number;
  /** In its place, where the adds differ: a smaller delta for each add of the hold. */
  keep?: Amounts;
  /** The same for each add of its `onConfirm`. */
  stepAmounts?: Amounts;
}

/** What a hold does at its ends. Each list takes only operations. */
export interface Ends {
  /** What only the confirmation does, such as crediting a payee. */
  onConfirm?: readonly Step[];
  /** Atomic with the give-back. If one is refused, the amounts return without any of them. */
  onRelease?: readonly Step[];
  onLapse?: readonly Step[];
  /** No bound refuses the give-back. Set it wherever an add has a cap. */
  giveBackIgnoresBounds?: boolean;
}

/** An open hold that a write confirms, or with `release` releases. */
export interface HoldEnd extends Pick<Part, "keepAmount"> {
  /** Its id or name. */
  hold: bigint | string;
  release?: boolean;
}

export interface HoldsOptions extends CallOptions {
  /** Only the holds that give back to this key, or have a step on it. It must be readable. */
  key?: Data;
}

export interface OpenHolds extends AsyncIterable<OpenHold> {
  /** Read it after the loop: other users have such holds too, which the caller may not see. */
  readonly othersLeftOut: boolean;
}

type HoldMethod = `${"Reserve" | "Confirm" | "Release" | "Extend" | "Get"}Hold` | "ListHolds";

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

function nameOf(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}

/** One that is named but undefined must not mean "all of it". */
function toKeepAmount(part: Part): string | undefined {
  return "keepAmount" in part ? toInt128(part.keepAmount as bigint) : undefined;
}

export function toHoldEnd(end: HoldEnd): HoldEndRequest {
  checkOptions(end, "hold", "release", "keepAmount");
  return { id: toHoldId(end.hold), release: Boolean(end.release), keepAmount: toKeepAmount(end) };
}

export function toHoldEnds(ends: readonly HoldEnd[] = []): HoldEndRequest[] {
  if (!Array.isArray(ends)) throw new TypeError("holdEnds is an array, such as [{ hold: id }]");
  return Array.from(ends, (end: HoldEnd) => toHoldEnd(end));
}

function toOperations(
  ends: Ends, name: "onConfirm" | "onRelease" | "onLapse",
): WriteRequest["operations"] {
  const { guards, operations } = writeRequest(ends[name] ?? []);
  if (guards.length > 0) throw new TypeError(`${name} takes only operations, such as add()`);
  return operations;
}

function toAmounts(amounts: Amounts = []): NonNullable<LeaseRequest["keep"]> {
  if (!isRecord(amounts) && !(Symbol.iterator in Object(amounts) && typeof amounts === "object")) {
    throw new TypeError(`expected amounts such as { key: -2 }, not ${kindOf(amounts)}`);
  }
  const pairs = Symbol.iterator in amounts ? [...amounts] : Object.entries(amounts);
  return pairs.map(([key, delta]) => ({
    key: toBytes(key), [fits(64, toWhole(delta)) ? "delta" : "wideDelta"]: toInt128(delta),
  }));
}

function remainsOf({ leftMs, giveBack }: Lease): Pick<HoldStatus, "leftMs" | "giveBack"> {
  return {
    leftMs: Number(leftMs),
    giveBack: giveBack.map(({ key, delta, wideDelta }) => (
      { key, delta: BigInt(wideDelta || delta) })),
  };
}

function stateOf({ state }: LeaseResponse): HoldState | undefined {
  const name = /^HOLD_STATE_(.*)/.exec(state)?.[1].toLowerCase();
  return name === "untold" ? undefined : name as HoldState | undefined;
}

function call(
  session: Session, method: HoldMethod, request: LeaseRequest, attempts: Attempts,
): Promise<LeaseResponse> {
  return session.unary(KEY_VALUE[method], request, attempts);
}

function checkFound(answer: LeaseResponse): void {
  if (answer.result === "EXISTS") {
    throw new Refused("another hold has this request id", "request_id_reused");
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
  session: Session, write: WriteRequest, options: CallOptions & Ends & { ttlMs: number },
): Promise<Hold> {
  const request = {
    onConfirm: toOperations(options, "onConfirm"),
    onRelease: toOperations(options, "onRelease"),
    onLapse: toOperations(options, "onLapse"),
    ...options.giveBackIgnoresBounds && { giveBackIgnoresBounds: true },
    ttlMs: toTtlMs(options.ttlMs),
    write,
  };
  const attempts = session.writing(options, write, false);
  const answer = await call(session, "ReserveHold", request, attempts);
  const done = settled(write, answer);
  const id = BigInt(promised(answer.lease).id);
  const state = stateOf(answer);
  if (state !== undefined && state !== "open" && state !== "confirmed") {
    const end = ENDS[state] ?? "has ended, perhaps by its confirmation";
    const text = `nothing is reserved: an earlier attempt has made this hold, which ${end}`;
    throw Object.assign(new Refused(text, "ended"), {
      hold: id, state, replayed: done.replayed, stepsDiffered: Boolean(done.stepsDiffered),
    });
  }
  return withJson({ ...done, id, name: nameOf(id), state });
}

export async function confirm(
  session: Session, hold: bigint | string, write: WriteRequest,
  options: Part & CallOptions,
): Promise<Written> {
  const keep = toAmounts(options.keep);
  if ("keep" in options && keep.length === 0) { // the server would keep everything
    throw new Invalid("keep needs an amount for each add of the hold; to keep nothing, release it");
  }
  const request = {
    id: toHoldId(hold), write, keep, stepAmounts: toAmounts(options.stepAmounts),
    keepAmount: toKeepAmount(options),
  };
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
  return withJson({
    state: stateOf(answer) ?? "unknown",
    ...remainsOf(promised(answer.lease)),
    ...answer.stepsSkipped && { stepsSkipped: true },
  });
}

export function list(session: Session, options: HoldsOptions): OpenHolds {
  const key = options.key === undefined ? undefined : toBytes(options.key);
  if (key?.length === 0) throw new Invalid("the key is empty; give a key, or leave it out");
  async function* read(): AsyncIterable<OpenHold> {
    for (let id = "0", more = true; more;) {
      const page = await call(session, "ListHolds", { id, key }, session.reading(options));
      found.othersLeftOut ||= page.othersLeftOut;
      for (const hold of page.list) {
        id = hold.id;
        const refusal = hold.refusal || undefined;
        yield withJson({ id: BigInt(id), name: nameOf(BigInt(id)), ...remainsOf(hold), refusal });
      }
      if (page.resumeId !== "0") id = page.resumeId;
      more = page.more;
    }
  }
  const found = Object.assign(read(), { othersLeftOut: false as boolean });
  return found;
}
