// What calls take and return.
import { isUtf8 } from "node:buffer";
import { randomUUID } from "node:crypto";
import { types } from "node:util";

import { Invalid, quoted, type HoldState } from "./errors";
import { fieldsToJson } from "./json";

/** A key, a value, a request id or a result. Text is stored as UTF-8. */
export type Data = string | Uint8Array;

/** A prefix, or the keys from `start` up to but not including `end`. */
export type Span = Data | { start?: Data; end?: Data };

/** A version, or a time, which includes all versions of its millisecond. */
export type Moment = bigint | Date;

export interface Abortable {
  /** Ends the call with Aborted, or with Unknown if it may have written. */
  signal?: AbortSignal;
}

export interface CallOptions extends Abortable {
  /** How long a call retries; by default the client's, which is 15,000. */
  timeoutMs?: number;
}

// `insecure` needs no check, since nothing but `true` turns it on.
const FLAGS = new Set([
  "dryRun", "escrow", "everything", "forced", "forUpdate", "giveBackIfExists",
  "giveBackIgnoresBounds", "importing", "journal", "keepAlive", "keepOpen", "keepTtl", "keysOnly",
  "lock", "mayDamageLedgers", "mayExceed", "mustExist", "newestFirst", "ordered", "previousValues",
  "readOnly", "release", "reverse", "sameSteps", "snapshot", "spread", "toLastKey", "transaction",
  "wide", "withPending", "withTransfers",
]);
const FLAG_VALUES = new Set<unknown>([true, false, 0, 1, undefined, null]);
const YES = /^(1|t|true|y|yes|on|enabled?)$/i;
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const TIMER_MS_MAX = 2 ** 30;
const LOGICAL_BITS = 18n; // of a version, below its milliseconds
const VERSION_MAX = 2n ** 63n - 1n;
const DEADLINE_MS_MIN = 1e12;
const DEADLINE_MS_MAX = 2 ** 45;

/** A key, its value, and the version of the write that set it. */
export class Row {
  /** Absent if the key has no deadline, or if the transaction that reads it has written it. */
  declare readonly expiresAt?: Date;

  constructor(
    readonly key: Buffer, readonly value: Buffer, readonly version: bigint, expiresAt?: Date,
  ) {
    if (expiresAt) this.expiresAt = expiresAt;
  }

  /** The value as UTF-8. Throws for anything else. */
  get text(): string {
    return UTF8.decode(this.value);
  }

  /** The value as `add` stores it. Throws for anything else. */
  get number(): bigint {
    const digits = this.value.toString("latin1");
    if (!/^(0|-?[1-9][0-9]*)$/.test(digits)) {
      throw new TypeError(`the value of ${quoted(this.key)} is not a number in plain digits`);
    }
    return BigInt(digits);
  }

  toJSON(): Record<string, unknown> {
    return fieldsToJson(this);
  }
}

/** A change of a key. `previousVersion` is 0 if there was none. */
export type Event = Row & {
  deleted: boolean;
  previousVersion: bigint;
  previousValue: Buffer;
  /** The key was deleted because `expiresAt` had passed. */
  expired?: true;
};

/** What a call under an idempotency key tells besides. */
export interface Recorded {
  /** What the run that was done has stored. */
  result?: Buffer;
  /** That run had other steps than this one. */
  stepsDiffered?: boolean;
}

/** A write that is done. */
export interface Written extends Recorded {
  version: bigint;
  /** The result of each add without escrow, max and min. */
  numbers: bigint[];
  /** An earlier attempt had done it, in this call or in another with the same id or key. */
  replayed: boolean;
}

/** A write whose adds are undone unless `id` is confirmed in time. */
export interface Hold extends Written {
  id: bigint;
  /** The id as text, which all clients and the command line take. */
  name: string;
  /** "open", or after a repeat also "confirmed". Undefined: the server does not say. */
  state?: HoldState;
}

/** What became of a hold. */
export interface HoldStatus {
  state: HoldState;
  leftMs: number;
  /** Until its amounts are kept or back: what a lapse adds. */
  giveBack: { key: Buffer; delta: bigint }[];
  /** A step of its release or lapse was refused, so its amounts have returned without the steps. */
  stepsSkipped?: true;
}

/** A hold whose amounts are neither kept nor back. */
export interface OpenHold extends Pick<HoldStatus, "leftMs" | "giveBack"> {
  id: bigint;
  name: string;
  /** Why its give-back was refused, if it was. */
  refusal?: string;
}

export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || types.isUint8Array(value); // also from a test's sandbox
}

/** Not a promise, an array, a Map or the like, which would pass for an object without fields. */
export function isRecord(value: unknown): value is object {
  return Object.prototype.toString.call(value) === "[object Object]"
    && typeof (value as { then?: unknown }).then !== "function";
}

/** For a TypeError's message. */
export function kindOf(value: unknown): string {
  if (typeof value !== "object") return typeof value;
  if (typeof (value as { then?: unknown } | null)?.then === "function") return "a promise";
  return value === null ? "null" : value.constructor?.name ?? "object";
}

/** For a message. It shows that "3000" is a string, and never throws. */
function described(value: unknown): string {
  if (typeof value === "string") return `the string ${quoted(Buffer.from(value))}`;
  const isPlain = ["number", "bigint", "boolean"].includes(typeof value);
  return isPlain ? `the ${typeof value} ${String(value)}` : kindOf(value);
}

/** For what was given in place of an id, a version or a number. */
function wayOut(value: unknown): string {
  if (typeof value === "string") return "; turn decimal text, as from JSON, into BigInt(text)";
  return isRecord(value) && "id" in value ? "; give its .id" : "";
}

/** A copy, so that a retry sends the same. Protobuf's encoder would read a string as base64. */
export function toBytes(data: Data): Buffer {
  if (typeof data !== "string") {
    if (isBytes(data)) return Buffer.from(data);
    throw new TypeError(
      `expected a string or a Uint8Array, not ${kindOf(data)}; await or encode it first`);
  }
  if (/\p{Surrogate}/u.test(data)) throw new Invalid("the text has half of a surrogate pair");
  return Buffer.from(data);
}

export function toWhole(number: bigint | number): bigint {
  if (typeof number !== "bigint" && !Number.isSafeInteger(number)) {
    throw new TypeError(
      `expected a bigint or a whole number below 2^53, not ${described(number)}${wayOut(number)}`);
  }
  return BigInt(number);
}

export function fits(bits: number, whole: bigint): boolean {
  return BigInt.asIntN(bits, whole) === whole;
}

/** Protobuf's encoder takes 64 bits without loss only as decimal text. */
export function toInt64(number: bigint | number, advice = ""): string {
  const whole = toWhole(number);
  if (!fits(64, whole)) throw new Invalid(`${whole} does not fit into 64 bits${advice}`);
  return whole.toString();
}

export function toInt128(number: bigint | number): string {
  const whole = toWhole(number);
  if (!fits(128, whole)) throw new Invalid(`${whole} does not fit into 128 bits`);
  return whole.toString();
}

export function toVersion(version: bigint): string {
  if (version < 0n) throw new Invalid(`${version} is not a version`);
  return toInt64(version);
}

export function toMoment(moment: Moment): string {
  if (Number.isSafeInteger(moment) && Number(moment) > 0) {
    throw new Invalid(`the number ${moment} is no moment; give a Date, or a version as a bigint`);
  }
  if (!types.isDate(moment)) return toVersion(moment);
  if (Number.isNaN(moment.getTime())) throw new Invalid("the Date is invalid");
  const version = (BigInt(moment.getTime() + 1) << LOGICAL_BITS) - 1n;
  if (version < 1n) return "1"; // 0 would mean now
  return String(version < VERSION_MAX ? version : VERSION_MAX);
}

export function timeOf(version: bigint): Date {
  return new Date(Number(version >> LOGICAL_BITS));
}

export function toLeaseId(lease: bigint): string {
  const id = toInt64(lease);
  if (id === "0") throw new Invalid("0 is not the id of a lease");
  return id;
}

export function toMs(ms: number): number {
  if (typeof ms !== "number" || !(ms > 0 && ms < Infinity)) {
    const given = typeof ms === "number" ? ms : described(ms);
    throw new Invalid(`a time must be a finite number of milliseconds above 0, not ${given}`);
  }
  return Math.ceil(ms);
}

export function toTtlMs(ms: number): number {
  if (toMs(ms) < 1000) throw new Invalid(`a time to live is at least 1000 milliseconds, not ${ms}`);
  return toMs(ms);
}

export function toDeadlineMs(expiresAt: Date): number {
  if (!types.isDate(expiresAt)) {
    throw new TypeError(
      `expiresAt is a Date, not ${described(expiresAt)}; give a time from now as ttlMs`);
  }
  const ms = expiresAt.getTime();
  if (Number.isNaN(ms)) throw new Invalid("the Date is invalid");
  if (ms < DEADLINE_MS_MIN || ms > DEADLINE_MS_MAX) {
    throw new Invalid(
      `a key can expire from October 2001 to 3083, not at ${expiresAt.toISOString()}`);
  }
  return ms;
}

export function toWaitMs(given: number | string): number {
  const ms = typeof given === "string" && given.trim() ? Number(given) : given;
  if (typeof ms === "number" && !Number.isNaN(ms)) return ms;
  throw new TypeError(`expected a number of milliseconds, not ${described(given)}`);
}

/** Node fires a timer at once if its time is too long. */
export function timerMs(ms: number): number {
  return Math.min(Math.max(ms, 0), TIMER_MS_MAX);
}

export function toRequestId(given: Data | undefined): Buffer {
  const id = given === undefined ? Buffer.from(randomUUID()) : toBytes(given);
  if (id.length < 1 || id.length > 64) {
    throw new Invalid(`a request id has 1 to 64 bytes, not ${id.length}`);
  }
  return id;
}

/**
 * A new id that sorts beside the key, so that both are likely to lie in one range. It is valid
 * UTF-8, since programs store ids as text, and has at most 64 bytes.
 */
export function requestIdNear(key: Buffer): Buffer {
  let prefix = key.subarray(0, 40);
  while (!isUtf8(prefix)) prefix = prefix.subarray(0, -1);
  const uuid = randomUUID(); // it is drawn from a cache; its version and variant are not random
  const digits = uuid.slice(0, 8) + uuid.slice(9, 13) + uuid.slice(24);
  return Buffer.concat([prefix, Buffer.from(digits)]);
}

export function toScope(given: Data | undefined, idempotencyKey?: Data): { scope?: Buffer } {
  if (given === undefined) return {};
  if (idempotencyKey === undefined) throw new Invalid("a scope needs an idempotencyKey");
  const scope = toBytes(given);
  if (scope.length === 0) { // the server would take it for none
    throw new Invalid("the scope is empty; give the key of one of the write's operations");
  }
  return { scope };
}

export function toIdempotencyKey(given: Data, requestId?: Data): Buffer {
  if (requestId !== undefined) throw new Invalid("give either a requestId or an idempotencyKey");
  const key = toBytes(given);
  if (key.length < 1 || key.length > 256) {
    throw new Invalid(`an idempotency key has 1 to 256 bytes, not ${key.length}`);
  }
  return key;
}

/** Whether its truth is what was meant, unlike that of "false" or of a promise. */
function isClear(flag: unknown): boolean {
  if (typeof flag === "string") return flag === "" || YES.test(flag.trim());
  return typeof flag !== "function" && !types.isPromise(flag);
}

function checkOption(name: string, value: unknown): void {
  const isStrict = name === "everything" || name === "toLastKey";
  if (FLAGS.has(name) && !FLAG_VALUES.has(value) && (isStrict || !isClear(value))) {
    throw new TypeError(`${name} is true or false, not ${described(value)}`);
  }
  if (name !== "signal" || value === undefined || value === null) return;
  const { aborted, addEventListener } = value as AbortSignal;
  if (typeof aborted !== "boolean" || typeof addEventListener !== "function") {
    throw new TypeError(`signal is an AbortSignal, not ${kindOf(value)}`);
  }
}

/** In JavaScript, a misspelt bound or request id would otherwise be dropped in silence. */
export function checkOptions<T extends object>(options: T, ...known: (keyof T & string)[]): void {
  if (!isRecord(options) && !types.isModuleNamespaceObject(options)) {
    throw new TypeError(`expected { ${known.join(", ")} }, not ${kindOf(options)}`);
  }
  for (const name of Object.keys(options) as (keyof T & string)[]) {
    if (!known.includes(name)) {
      throw new TypeError(`${name} is not an option here; expected { ${known.join(", ")} }`);
    }
    checkOption(name, options[name]);
  }
}

/** As `map`, `forEach` and `Array.from` call it: with an index, and maybe the collection. */
function isCallback(given: IArguments, count: number): boolean {
  const [, index, collection] = given as Iterable<unknown>;
  if (given.length === 2) return typeof index === "number";
  if (given.length !== 3 || isBytes(collection)) return false;
  if (isRecord(collection)) return count === 1 && !isRecord(index);
  return typeof collection === "object" && Symbol.iterator in Object(collection);
}

/** In JavaScript, an option for a call that takes none would otherwise be dropped in silence. */
export function checkCount(name: string, given: IArguments, count: number, advice = ""): void {
  if (given.length <= count || isCallback(given, count)) return;
  const surplus = [...given as Iterable<unknown>].slice(count);
  if (surplus.every((one) => one == null || (isRecord(one) && !Object.keys(one).length))) return;
  throw new TypeError(`${name} takes ${count === 1 ? "1 argument" : `${count} arguments`}, `
    + `not ${given.length}${advice}`);
}

/** An instance of a class needs a bound, or it would mean every key. */
export function isInterval(span: Span): span is Exclude<Span, Data> {
  if (!isRecord(span)) return false;
  const prototype: unknown = Object.getPrototypeOf(span);
  return !prototype || !Object.getPrototypeOf(prototype) || "start" in span || "end" in span;
}

/** The ends of the empty tuple's prefix. A deletion takes them for the end of all keys. */
export const BEHIND_ALL_TUPLES = new WeakSet<object>();

/** An empty end lies behind the last key. */
export function toSpan(span: Span): { start: Buffer; end: Buffer } {
  if (isInterval(span)) {
    checkOptions(span, "start", "end");
    return { start: toBytes(span.start ?? ""), end: toBytes(span.end ?? "") };
  }
  const start = toBytes(span);
  let length = start.length;
  while (start[length - 1] === 0xff) length--;
  const end = Buffer.from(start.subarray(0, length));
  if (length > 0) end[length - 1]++;
  return { start, end };
}
