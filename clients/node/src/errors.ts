// The three ways in which a call can fail: Refused, NotDone and Unknown.
import { isUtf8 } from "node:buffer";

import { fieldsToJson } from "./json";

/** Any failure. It includes Unknown, so it does not mean that nothing was written. */
export class FlotillaError extends Error {
  declare name: string; // on the prototypes, below

  toJSON(): Record<string, unknown> {
    return { name: this.name, message: this.message, ...fieldsToJson(this) };
  }
}

/** "ended" is about the lease or hold of a call, and "hold_ended" about one that a write ends. */
export type Reason =
  | "guard" | "exists" | "bound" | "not_a_number" | "overflow" | "request_id_reused" | "work"
  | "too_old" | "ended" | "missing" | "journal_keys" | "journal_bound" | "mismatch" | "hold_ended"
  | "declined" | "other";

export type HoldState =
  | "open" | "confirmed" | "released" | "lapsed" | "give_back_refused" | "unknown";

/** The write was not applied, and never will be under its request id or idempotency key. */
export class Refused extends FlotillaError {
  /** After a call on a hold: what became of it, if that is known. */
  state?: HoldState;
  /**
   * After "hold_ended" of a write, or "ended" of a repeated reservation: the id of that hold. The
   * operations of that reservation's first attempt stay, except for its adds.
   */
  declare hold?: bigint;
  /** These two are as in Written. If the steps differed, there is no `key`. */
  replayed = false;
  stepsDiffered = false;

  constructor(
    text: string,
    readonly reason: Reason,
    readonly key?: Buffer,
    /** After "bound": what the key of a write holds. */
    readonly number?: bigint,
  ) {
    super(text);
  }
}

/**
 * The write may have been applied, or may still be. Repeat the call with `idempotencyKey` and
 * `scope` if it had them, and otherwise with `requestId`. To stop retrying, give this error to
 * `outcome`. A ledger's call is settled only by a repeat, with the same id.
 */
export class Unknown extends FlotillaError {
  constructor(
    text: string,
    readonly requestId?: Buffer,
    readonly idempotencyKey?: Buffer,
    /** The key at which the outcome is kept. */
    readonly anchor?: Buffer,
    readonly scope?: Buffer,
  ) {
    super(text);
  }
}

/**
 * A bulk put has stopped, for the reason in `cause`. Its first `written` rows are written, and
 * later ones may be. Put the rest again.
 */
export class Incomplete extends Unknown {
  constructor(text: string, readonly written: number) {
    super(text);
  }
}

/** This call changed nothing. An earlier call with the same request id or key may have. */
export class NotDone extends FlotillaError {
  declare private readonly notDone: never; // or TypeScript would take every error for one of these
}

/** The cluster did not serve the call in time. */
export class Unavailable extends NotDone {
  declare private readonly unavailable: never;
}

/** Other clients kept changing what a transaction read, or kept a lock, until time ran out. */
export class Conflict extends NotDone {
  /** Of a transaction: the key that was written or kept, if that is known. */
  declare key?: Buffer;
  declare private readonly conflict: never;
}

/** The login has failed, or a permission is missing. */
export class Denied extends NotDone {
  declare private readonly denied: never;
}

/** The call is malformed or exceeds a limit. */
export class Invalid extends NotDone {
  declare private readonly invalid: never;
}

/** The cluster is a standby, which takes no writes. Its `name` is "Invalid" too. */
export class Standby extends Invalid {
  declare private readonly standby: never;
}

/**
 * An operator has ended the transaction, the wait for a lock, the watch or the scan. With `idle`,
 * the cluster has ended a transaction that kept its locks while idle for too long.
 */
export class Ended extends Invalid {
  constructor(text: string, readonly idle = false) {
    super(text);
  }
}

/** The figures of that moment are not known for certain. `allowInexact` returns them. */
export class Inexact extends NotDone {
  declare private readonly inexact: never;
}

/** The history that a watch needs is gone. Scan the keys, and watch after the scan's version. */
export class Compacted extends NotDone {
  declare private readonly compacted: never;
}

/**
 * A restore or an unsafe recovery may have undone events that the watch has reported. Its `name`
 * is "Compacted" too, since programs tell errors apart by name.
 */
export class HistoryBroken extends Compacted {
  declare private readonly historyBroken: never;
}

/** The call's signal was aborted before anything could be written. `cause` is its reason. */
export class Aborted extends NotDone {
  readonly code = "ABORT_ERR";
}

// Spelt out, since a bundler may rename the classes.
for (const [value, kind] of Object.entries({
  FlotillaError, Refused, Unknown, NotDone, Unavailable, Conflict, Denied, Invalid, Compacted,
  Aborted, Ended, Incomplete, Inexact,
})) {
  Object.defineProperty(kind.prototype, "name", { value, writable: true, configurable: true });
}

/** Without control characters, since messages end up on terminals. */
export function quoted(bytes: Buffer): string {
  return JSON.stringify(bytes.toString())
    .replace(/[\p{Cc}\p{Cf}]/gu, (control) => `\\u{${control.codePointAt(0)?.toString(16)}}`);
}

/** As an expression that gives these very bytes. */
function literal(bytes: Buffer): string {
  return isUtf8(bytes) ? quoted(bytes) : `Buffer.from("${bytes.toString("hex")}", "hex")`;
}

/** A shell would not undo the escapes of `literal`, and so would ask about another id. */
function forTheShell(requestId: Buffer): string {
  const isPlain = literal(requestId) === `"${requestId.toString()}"`;
  return isPlain ? "" : ` (for flotilla txn: --request-id-hex ${requestId.toString("hex")})`;
}

/** What makes a write count once. */
export interface Once {
  requestId?: Buffer;
  idempotencyKey?: Buffer;
  scope?: Buffer;
  /** In place of these, for a ledger's call: words for what a repeat must have. */
  same?: string;
}

export function unknown(
  why: string, { requestId, idempotencyKey, scope, same }: Once = {}, anchor?: Buffer,
): Unknown {
  let how = requestId ? ` with requestId ${literal(requestId)}${forTheShell(requestId)}` : "";
  if (idempotencyKey) how = ` with idempotencyKey ${literal(idempotencyKey)}`;
  if (scope) how += ` and scope ${literal(scope)}`;
  if (same) how = ` with ${same}`;
  const text = `the outcome is unknown; repeat the call${how}: ${why}`;
  return new Unknown(text, requestId, idempotencyKey, requestId && anchor, scope);
}
