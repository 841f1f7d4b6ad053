// The guards and operations of a write, and its outcome.
/* eslint-disable prefer-rest-params -- a rest parameter would show in the declared types */
import { Invalid, quoted, Refused, type Once, type Reason } from "./errors";
import { withJson } from "./json";
import {
  checkCount, checkOptions, isBytes, isInterval, toBytes, toDeadlineMs, toIdempotencyKey, toInt128,
  toInt64, toRequestId, toScope, toSpan, toTtlMs, toVersion, type Data, type Written,
} from "./values";
import type { Guard, Operation, Outcome, WriteResponse } from "./wire";

export interface GuardStep { readonly guard: Guard & { key: Buffer } }
export interface OperationStep { readonly operation: Operation & { key: Buffer } }

/** A guard or an operation, as the functions below make them. */
export type Step = GuardStep | OperationStep;

/** An operation with none of these makes its key permanent. */
export interface TtlOptions {
  /** The key is deleted so long after the write, unless it is written again. At least 1,000. */
  ttlMs?: number;
  /** In place of `ttlMs`: the time of that deletion. It may have passed. */
  expiresAt?: Date;
  /**
   * A key that has a value keeps its deadline or lease, or stays permanent. So the other two apply
   * only to a new key.
   */
  keepTtl?: boolean;
}

/** Inclusive. */
export interface Bounds {
  minimum?: bigint | number;
  maximum?: bigint | number;
}

/** An add with a journal or of a hold can have none of the TtlOptions. */
export interface AddOptions extends Bounds, TtlOptions {
  /** It returns no sum, and writes over several ranges can share the key. */
  escrow?: boolean;
  /** Leaves an entry in the key's journal, which `statement` and `balance` read. */
  journal?: boolean;
  /** Up to 1,024 bytes for that entry. It implies `journal`. */
  note?: Data;
  /** The delta, the bounds and the key's number may have 128 bits instead of 64. */
  wide?: boolean;
  /** Refuses the write if the key has no value. */
  mustExist?: boolean;
  /** A hold drops this add's give-back if the key has been deleted, and ends all the same. */
  giveBackIfExists?: boolean;
}

/** With either, another request under the same `idempotencyKey` is refused as a "mismatch". */
export interface RepeatOptions {
  /** Up to 1,024 bytes that say what is asked for, such as the payer, the payee and the amount. */
  fingerprint?: Data;
  /** In its place: a repeat must have the same steps. */
  sameSteps?: boolean;
}

export interface Repeat {
  fingerprint?: Buffer;
  sameSteps?: true;
}

export interface OnceOptions extends RepeatOptions {
  /**
   * Such as an order number, if you may repeat the call yourself. A repeat gets the first outcome
   * and `result`. A write with other operations is a mismatch, unless both have one `fingerprint`.
   */
  idempotencyKey?: Data;
  /** Up to 1,024 bytes that are stored under `idempotencyKey` if the write is done. */
  result?: Data;
  /** Cheaper than a key, but it covers only a repeat of the same steps. */
  requestId?: Data;
}

export interface ScopeOptions {
  /**
   * With `idempotencyKey`: the key of one of the write's operations, such as the payer's account.
   * The outcome is kept there, which is faster. Under another scope, or none, the idempotency key
   * is new. It excludes `result` and `holdEnds`.
   */
  scope?: Data;
}

export interface ConsentOptions {
  /** It may change a ledger's rows despite the cluster's safeguards. A hold's steps never may. */
  mayDamageLedgers?: boolean;
}

export interface WriteRequest extends Once, Repeat {
  scope?: Buffer;
  result?: Buffer;
  guards: GuardStep["guard"][];
  operations: OperationStep["operation"][];
  holdEnds?: HoldEndRequest[];
  fallbackLease?: string;
}

export interface HoldEndRequest {
  id: string;
  release: boolean;
  keepAmount?: string;
}

export const TTL_OPTIONS = ["ttlMs", "expiresAt", "keepTtl"] as const;
const LIFETIME = `; its options are { ${TTL_OPTIONS.join(", ")} }: give { lease } to write()`;
const WIDE = "; give the add { wide: true } for 128";
const WAYS_OUT: Partial<Record<Reason, string>> = {
  request_id_reused: "; ask for its outcome, and note that asking also uses an id up",
  missing: "; check its spelling, or create it first",
  mismatch: "; lookUp() tells what became of the other",
  hold_ended: "; holdStatus() tells what became of it",
};

type Deadline = Pick<Operation, "ttlMs" | "expiresAtMs" | "keepTtl">;

/** Only these three of the options. */
export function ttlOptionsOf(options?: TtlOptions): TtlOptions {
  return { ttlMs: options?.ttlMs, expiresAt: options?.expiresAt, keepTtl: options?.keepTtl };
}

export function namesTtlOption(options?: TtlOptions): boolean {
  return options != null && TTL_OPTIONS.some((name) => Object.hasOwn(options, name));
}

function toDeadline({ ttlMs, expiresAt, keepTtl }: TtlOptions): Deadline {
  if (ttlMs !== undefined && expiresAt !== undefined) {
    throw new Invalid("give either ttlMs or expiresAt");
  }
  const deadline: Deadline = {};
  if (ttlMs !== undefined) deadline.ttlMs = toTtlMs(ttlMs);
  if (expiresAt !== undefined) deadline.expiresAtMs = toDeadlineMs(expiresAt);
  if (keepTtl) deadline.keepTtl = true;
  return deadline;
}

/** Any other third argument is treated as a surplus one, such as that of a callback. */
function toTtl(name: string, given: IArguments, options?: TtlOptions): Deadline {
  const isNamed = namesTtlOption(options);
  checkCount(name, given, isNamed ? 3 : 2, LIFETIME);
  if (!options || !isNamed) return {};
  checkOptions(options, ...TTL_OPTIONS);
  return toDeadline(options);
}

/** Sets the key. */
export function put(key: Data, value: Data, options?: TtlOptions): OperationStep {
  const ttl = toTtl("put", arguments, options);
  return { operation: { key: toBytes(key), put: toBytes(value), ...ttl } };
}

/** Sets the key, and refuses the write if it already has a value. */
export function insert(key: Data, value: Data, options?: TtlOptions): OperationStep {
  const ttl = toTtl("insert", arguments, options);
  return { operation: { key: toBytes(key), insert: toBytes(value), ...ttl } };
}

/** Deletes the key, if it exists. */
export function remove(key: Data): OperationStep {
  checkCount("remove", arguments, 1);
  return { operation: { key: toBytes(key), remove: {} } };
}

/** Adds to a number, and refuses the write if the sum is out of bounds. No value counts as 0. */
export function add(key: Data, delta: bigint | number, options: AddOptions = {}): OperationStep {
  checkCount("add", arguments, 3);
  checkOptions(options, "minimum", "maximum", "escrow", "journal", "note", "wide", "mustExist",
    "giveBackIfExists", ...TTL_OPTIONS);
  const { escrow, journal, note, wide, mustExist, giveBackIfExists } = options;
  const toBound = (bound: bigint): { value: string } | { wideValue: string } => (
    wide ? { wideValue: toInt128(bound) } : { value: toInt64(bound, WIDE) });
  // A bound that is named but undefined, such as a missing limit, must not mean "no limit".
  const [minimum, maximum] = (["minimum", "maximum"] as const)
    .map((name) => (name in options ? toBound(options[name] as bigint) : null));
  const action = {
    ...wide ? { wideDelta: toInt128(delta) } : { delta: toInt64(delta, WIDE) },
    minimum, maximum, escrow,
    ...(journal || note !== undefined) && { journal: true, note: toBytes(note ?? "") },
    ...mustExist && { mustExist: true },
    ...giveBackIfExists && { giveBackIfExists: true },
  };
  return { operation: { key: toBytes(key), add: action, ...toDeadline(options) } };
}

/** Keeps the greater of the key's number and this one, which a missing key takes. */
export function max(key: Data, number: bigint | number, options?: TtlOptions): OperationStep {
  const ttl = toTtl("max", arguments, options);
  return { operation: { key: toBytes(key), max: toInt64(number), ...ttl } };
}

/** Keeps the smaller of the key's number and this one, which a missing key takes. */
export function min(key: Data, number: bigint | number, options?: TtlOptions): OperationStep {
  const ttl = toTtl("min", arguments, options);
  return { operation: { key: toBytes(key), min: toInt64(number), ...ttl } };
}

/** Requires that the key has a value. */
export function ifExists(key: Data): Step {
  checkCount("ifExists", arguments, 1);
  return { guard: { key: toBytes(key), exists: true } };
}

/** Requires that the key has no value. */
export function ifAbsent(key: Data): Step {
  checkCount("ifAbsent", arguments, 1);
  return { guard: { key: toBytes(key), exists: false } };
}

/** Requires that the key has this value. */
export function ifEquals(key: Data, value: Data): Step {
  checkCount("ifEquals", arguments, 2);
  return { guard: { key: toBytes(key), equals: toBytes(value) } };
}

/** Requires that the key's value has this version, or with 0n that there is none. */
export function ifVersion(key: Data, version: bigint): Step {
  checkCount("ifVersion", arguments, 2);
  return { guard: { key: toBytes(key), version: toVersion(version) } };
}

/**
 * Requires that nothing was written after a version: to the key, from it up to `end`, or anywhere
 * in a span, such as a tuple's prefix.
 */
export function ifUnchanged(
  key: Data | { start: Data; end: Data }, since: bigint, end?: Data,
): Step {
  checkCount("ifUnchanged", arguments, 3);
  const last = toBytes(end === undefined ? "" : end);
  if (isInterval(key)) {
    const span = toSpan(key);
    if (last.length > 0) throw new Invalid("give either a span, or a key and an end");
    if (span.end.length === 0) throw new Invalid("a span that is guarded needs an end");
    return ifUnchanged(span.start, since, span.end);
  }
  if (end !== undefined && last.length === 0) {
    throw new Invalid("an empty end would guard only the first key; give a key, or leave it out");
  }
  return { guard: { key: toBytes(key), unchanged: { version: toVersion(since), end: last } } };
}

export function toRepeat({ idempotencyKey, fingerprint, sameSteps }: OnceOptions): Repeat {
  if (fingerprint === undefined && !sameSteps) return {};
  if (idempotencyKey === undefined) {
    throw new Invalid("a fingerprint or sameSteps needs an idempotencyKey");
  }
  if (fingerprint === undefined) return { sameSteps: true };
  if (sameSteps) throw new Invalid("give either a fingerprint or sameSteps");
  const bytes = toBytes(fingerprint);
  if (bytes.length < 1 || bytes.length > 1024) { // the server would take an empty one for none
    throw new Invalid(`a fingerprint has 1 to 1,024 bytes, not ${bytes.length}`);
  }
  return { fingerprint: bytes };
}

function toOnce({ requestId, idempotencyKey, result }: OnceOptions): Once & { result?: Buffer } {
  if (idempotencyKey !== undefined) {
    const key = toIdempotencyKey(idempotencyKey, requestId);
    return { idempotencyKey: key, result: toBytes(result ?? "") };
  }
  if (result !== undefined) throw new Invalid("a result is stored only under an idempotencyKey");
  return { requestId: toRequestId(requestId) };
}

export function isGuard(step: unknown): step is GuardStep {
  return isBytes((step as Partial<GuardStep> | undefined)?.guard?.key);
}

function isOperation(step: unknown): step is OperationStep {
  return isBytes((step as Partial<OperationStep> | undefined)?.operation?.key);
}

/** The key at which the write's outcome is kept. The API names none for one that ends holds. */
export function anchorOf({ guards, operations, holdEnds }: WriteRequest): Buffer | undefined {
  if (holdEnds?.length) return undefined;
  const inserted = operations.find((operation) => operation.insert !== undefined);
  return (inserted ?? operations.at(0) ?? guards.at(0))?.key;
}

export function toSteps(steps: readonly Step[]): Pick<WriteRequest, "guards" | "operations"> {
  const sorted: ReturnType<typeof toSteps> = { guards: [], operations: [] };
  const mistake = "expected an array of steps, such as [put(key, value)]";
  if (!Array.isArray(steps)) throw new TypeError(mistake);
  for (const step of steps) {
    if (isOperation(step)) sorted.operations.push(step.operation);
    else if (isGuard(step)) sorted.guards.push(step.guard);
    else throw new TypeError(mistake);
  }
  return sorted;
}

export function writeRequest(
  steps: readonly Step[], options: OnceOptions & ScopeOptions & ConsentOptions = {},
): WriteRequest {
  const write: WriteRequest = {
    ...toOnce(options), ...toRepeat(options), ...toScope(options.scope, options.idempotencyKey),
    ...toSteps(steps),
  };
  if (options.mayDamageLedgers) {
    write.operations = write.operations.map((each) => ({ ...each, mayDamageLedgers: true }));
  }
  return write;
}

export function refused(answer: WriteResponse | Outcome, key?: Buffer, number?: bigint): Refused {
  const { refusal, replayed, stepsDiffered } = answer;
  const reason = (/^REFUSAL_(.*)/.exec(refusal)?.[1].toLowerCase() ?? "other") as Reason;
  const text = answer.text + (WAYS_OUT[reason] ?? "");
  const error = key?.length
    ? new Refused(`${quoted(key)}: ${text}`, reason, key, number)
    : new Refused(text, reason, undefined, number);
  return Object.assign(error, { replayed, stepsDiffered });
}

/** Adds the id of its lease or hold, which programs can read, but do not print or compare. */
export function withId(done: Written, id: string): Written {
  return Object.defineProperty(
    done, "id", { value: BigInt(id), writable: true, configurable: true });
}

/** `otherKey` is that of a refused step which the server has added. */
export function written(request: WriteRequest, answer: WriteResponse, otherKey?: Buffer): Written {
  const { refusal, replayed, result, stepsDiffered } = answer;
  if (refusal === "REFUSAL_NONE") {
    const numbers = answer.wideNumbers.length > 0 ? answer.wideNumbers : answer.numbers;
    const done = { version: BigInt(answer.version), numbers: numbers.map(BigInt), replayed };
    return withJson(request.idempotencyKey ? { ...done, result, stepsDiffered } : done);
  }
  if (refusal === "REFUSAL_MISMATCH") {
    if (request.scope) answer.text += ` (scope ${quoted(request.scope)})`;
    throw refused(answer);
  }
  if (refusal === "REFUSAL_HOLD_ENDED") {
    const end = stepsDiffered ? undefined : request.holdEnds?.at(answer.index);
    throw Object.assign(refused(answer), end && { hold: BigInt(end.id) });
  }
  const counted = [
    ...["REFUSAL_GUARD", "REFUSAL_TOO_OLD", "REFUSAL_WORK"].includes(refusal) ? request.guards : [],
    ...refusal === "REFUSAL_REQUEST_ID_REUSED" ? [] : request.operations,
  ];
  const key = stepsDiffered ? undefined : counted.at(answer.index)?.key ?? otherKey;
  const number = BigInt(answer.wideNumber || answer.number);
  if (request.holdEnds?.length && !key && !stepsDiffered &&
      refusal !== "REFUSAL_REQUEST_ID_REUSED") {
    answer.text = `a step or give-back of a hold: ${answer.text}`;
  }
  throw refused(answer, key, refusal === "REFUSAL_BOUND" ? number : undefined);
}
