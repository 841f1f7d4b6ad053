// Runs a transaction's function under a request id, until one run is committed.
//
// 1. All runs have one request id, so at most one commits. The client's own id is made before the
//    first step is sent. It begins with that run's first key, to keep the record among its keys.
// 2. The function does not run again while a commit is in doubt. It could read what that one wrote.
// 3. Under the caller's request id, an earlier call may have committed. So an error of the function
//    is passed on only when the id's record says that none has.
import { Draft } from "./drafts";
import { Aborted, Conflict, Denied, Invalid, NotDone, Unavailable, Unknown } from "./errors";
import type { Place } from "./places";
import type { Attempts, Session } from "./session";
import { Attempt, lost, type Begin, type Transaction } from "./transaction";
import {
  toMoment, toRequestId, toScope, type Abortable, type CallOptions, type Data, type Moment,
  type Recorded,
} from "./values";
import { promised } from "./wire";
import {
  ifAbsent, ifExists, toRepeat, writeRequest, type RepeatOptions, type WriteRequest,
} from "./writes";

const NEWEST_SNAPSHOT = (2n ** 64n - 1n).toString();
const CONFLICT_ADVICE = "; to get past the conflicts, keep writers out with "
  + "txn.scan(span, { lock: true }) (or { forUpdate: true } for single keys), or read with "
  + "{ snapshot: true }, which causes none";

export interface TransactOptions extends Abortable, RepeatOptions {
  /** Such as an order number, if you may repeat the call yourself. Give a `fingerprint` too. */
  idempotencyKey?: Data;
  /**
   * With `idempotencyKey`: a key that the user may read, best one that the transaction writes. The
   * outcome is kept there, which is faster, but without a result. Under another scope, or none, the
   * idempotency key is new.
   */
  scope?: Data;
  /** Cheaper than a key, but a repeat does not learn what the first run returned. */
  requestId?: Data;
  /** It writes nothing, never conflicts, and may read any amount. */
  readOnly?: boolean;
  /** It is read-only, and reads as of this moment. */
  at?: Moment;
  /** Of all runs. Settling a lost commit can take as long again. */
  timeoutMs?: number;
}

/**
 * A transaction that is done, with what the committed run of the function returned. With a request
 * id of your own or an idempotency key, that run may belong to another call: then `replayed` is
 * set. Under a key, `result` always has that run's value as bytes.
 */
export type Committed<T> =
  | { replayed: false; value: T; version: bigint } & Recorded
  | { replayed: true; value: undefined; version: bigint } & Recorded;

type Passing = Conflict | Unavailable;

export function isPassing(error: unknown): error is Passing {
  return error instanceof Conflict || error instanceof Unavailable;
}

/**
 * The conflicts of one call. If they have used up its time, its error is the last of them, although
 * its last run was cut short. Only repeated failures of another kind show that the cluster is at
 * fault.
 */
export class Conflicts {
  private text?: string; // of the last one
  private key?: Buffer; // of the last one that named a key
  private otherFailures = 0; // since a run had a conflict, or met its deadline

  note(attempt: Attempt, error: Error): void {
    this.otherFailures = error instanceof Conflict || attempt.isLate ? 0 : this.otherFailures + 1;
    if (!(error instanceof Conflict)) return;
    this.text = error.message;
    this.key = error.key ?? this.key;
  }

  /** The error of a call whose time is up. A new one has the advice in its stack too. */
  explain(last: Passing): Passing {
    if (this.text === undefined) return last;
    if (this.otherFailures > 1) return new Unavailable(last.message + CONFLICT_ADVICE);
    const ending = last instanceof Conflict ? "" : `. The last run failed: ${last.message}`;
    const conflict = new Conflict(this.text + CONFLICT_ADVICE + ending);
    return Object.assign(conflict, this.key && { key: this.key });
  }
}

/** Asks for an earlier outcome: an attempt whose guards contradict each other. */
export function question(
  attempt: Attempt, requestId: Buffer, anyKey: Buffer, scope?: Buffer,
): WriteRequest {
  const key = scope ?? attempt.readKey ?? attempt.draft.firstKey() ?? anyKey;
  const anchor = { guard: { key: requestId, anchor: NEWEST_SNAPSHOT } };
  return writeRequest([anchor, ifExists(key), ifAbsent(key)], { requestId });
}

export class Runs<T> {
  private readonly begin: Begin;
  private readonly conflicts = new Conflicts();
  private readonly mayRepeat: boolean;
  private readonly options: CallOptions;

  constructor(
    private readonly session: Session, options: TransactOptions, private attempts: Attempts,
    private readonly place: Place,
  ) {
    const { requestId, at } = options;
    const readOnly = at !== undefined || (options.readOnly ?? false);
    this.begin = { ...toScope(options.scope), ...toRepeat(options), readOnly };
    if (requestId !== undefined) this.begin.requestId = toRequestId(requestId);
    if (at !== undefined) this.begin.at = toMoment(at);
    this.mayRepeat = requestId !== undefined && !readOnly;
    this.options = { timeoutMs: options.timeoutMs, signal: options.signal };
  }

  async run(body: (txn: Transaction) => T | Promise<T>): Promise<Committed<T>> {
    for (const { attempts } = this; ;) {
      const attempt = new Attempt(this.session, this.begin, attempts, this.place);
      const result = await attempt.run(body).then(
        (value) => this.returned(attempt, value),
        (error: unknown) => this.threw(attempt, error),
      );
      if (!isPassing(result)) return result;
      this.conflicts.note(attempt, result);
      if (await attempts.pause()) continue;
      attempts.checkSignal();
      throw this.conflicts.explain(result);
    }
  }

  private async returned(attempt: Attempt, value: T): Promise<Committed<T> | Passing> {
    try {
      return await this.commit(attempt, value);
    } catch (error) {
      if (isPassing(error)) return error;
      if (!(error instanceof Unknown) || this.options.signal?.aborted) throw error;
    }
    if (!attempt.readKey) return this.commitAgain(attempt, value);
    const version = await this.earlierCommit(attempt);
    if (version) return this.committed(value, version, true);
    return new Unavailable("the commit did not arrive in time");
  }

  private async threw(attempt: Attempt, error: unknown): Promise<Committed<T> | Passing> {
    const failed = attempt.error;
    attempt.close();
    if (isPassing(failed)) return failed;
    if (failed instanceof Aborted) throw failed;
    const version = this.mayRepeat && await this.earlierCommit(attempt);
    if (version) return { replayed: true, value: undefined, version };
    throw error;
  }

  private committed(value: T, version: bigint, replayed: boolean): Committed<T> {
    if (replayed && this.mayRepeat) return { replayed, value: undefined, version };
    return { replayed: false, value, version };
  }

  private async commit(attempt: Attempt, value: T): Promise<Committed<T>> {
    try {
      const outcome = await attempt.commit({ needsRecord: this.mayRepeat });
      return this.committed(value, BigInt(outcome.version), outcome.replayed);
    } finally {
      attempt.close();
    }
  }

  /** An attempt that has read nothing is settled as a write is: by sending it again. */
  private async commitAgain(first: Attempt, value: T): Promise<Committed<T>> {
    for (const attempts = this.session.reading(this.options); ;) {
      const attempt = new Attempt(this.session, this.begin, attempts, this.place);
      attempt.draft = new Draft(first.draft.entries);
      try {
        return await this.commit(attempt, value);
      } catch (error) {
        if ((isPassing(error) || error instanceof Unknown) && await attempts.pause()) continue;
        throw error instanceof NotDone ? lost(error.message, this.begin) : error;
      }
    }
  }

  /**
   * Its version, or 0. The question's conflict keeps out all attempts that have read before it, and
   * leaves the id free.
   */
  private async earlierCommit(attempt: Attempt): Promise<bigint> {
    const requestId = promised(this.begin.requestId); // it was given, or a commit was sent
    const write = question(attempt, requestId, requestId);
    try {
      const reply = await this.session.piped({ write }, this.session.reading(this.options));
      const { refusal, version } = promised(reply.write);
      return refusal === "REFUSAL_NONE" ? BigInt(version) : 0n;
    } catch (error) {
      // It cannot ask, and no earlier write can have misled the function.
      if ((error instanceof Denied || error instanceof Invalid) && !attempt.readKey) return 0n;
      throw lost((error as Error).message, this.begin);
    }
  }
}
