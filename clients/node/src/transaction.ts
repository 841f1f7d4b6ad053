// One attempt of a transaction, which is one stream.
/* eslint-disable prefer-rest-params -- a rest parameter would show in the declared types */
import { aborted, onAbort } from "./abort";
import { Draft, sendEntries, type Entry } from "./drafts";
import {
  Conflict, Denied, Ended, Invalid, Refused, Standby, Unavailable, unknown, type NotDone, type Once,
  type Unknown,
} from "./errors";
import { toHoldEnd, type HoldEnd } from "./holds";
import { asFailure, encode, within, type Stream } from "./link";
import { failureOf, GRACE_MS } from "./pipe";
import type { Place } from "./places";
import { getAll, Scan, toKeys, toScanSpan, type ScanOptions } from "./reads";
import { checkGuard } from "./required";
import type { Attempts, Session } from "./session";
import { checkCount, checkOptions, toLeaseId, type Data, type Row, type Span } from "./values";
import {
  KEY_VALUE, promised, type Outcome, type PipeReply, type TransactRequest, type TransactResponse,
} from "./wire";
import {
  add, insert, isGuard, max, min, put, refused, remove, type AddOptions, type OperationStep,
  type Repeat, type Step,
} from "./writes";

const TIMEOUT_MS_MAX = 300_000;
const OVERDUE_MS = 2500; // so long after a step is overdue, a silent server counts as frozen
const UPLOAD_BYTES_PER_MS = 250; // of a slow link; a server is silent until it has the whole step
const KEY_BYTES_MAX = 4096;
const NOT_DONE: Partial<Record<Outcome["state"], typeof NotDone>> = {
  CONFLICT: Conflict, UNAVAILABLE: Unavailable, ABORTED: Unavailable, DEADLINE: Unavailable,
  TOO_LARGE: Invalid, INVALID: Invalid, DENIED: Denied,
};

export interface Begin extends Once, Repeat {
  readOnly: boolean;
  at?: string;
}

/** A transaction's anchor is its request id. */
export function lost(why: string, begin: Begin): Unknown {
  return unknown(why, begin, begin.requestId);
}

/**
 * Its first error ends it, and every later step throws the same. So a function that catches one
 * cannot commit half of its work.
 */
export class Attempt {
  error?: Error;
  draft = new Draft();
  /** One that it has read. */
  readKey?: Buffer;
  private reads = 0; // that are under way
  private committing = false;
  private commitSent = false;
  private locks = false; // so a step may wait until the deadline
  private last?: TransactResponse; // answer
  private unmet?: Error; // of a guard
  private readonly stopListening?: () => void;
  private stream?: Stream<TransactResponse>;
  private turn: Promise<unknown> = Promise.resolve();

  constructor(
    private session: Session, private begin: Begin, readonly attempts: Attempts,
    private place: Place,
  ) {
    const { signal } = attempts;
    this.stopListening = signal ? onAbort(signal, () => this.abort()) : undefined;
  }

  /** A guard that does not hold counts as the function's error, even if the function caught it. */
  async run<T>(body: (txn: Transaction) => T | Promise<T>): Promise<T> {
    this.checkOpen();
    const value = await this.place.runFunction(() => body(new Transaction(this)));
    if (this.unmet) throw this.unmet;
    return value;
  }

  write({ operation }: OperationStep, options: { lease?: bigint } = {}): void {
    checkOptions(options, "lease");
    const lease = options.lease === undefined ? undefined : toLeaseId(options.lease);
    this.checkOpen();
    this.draft.entries.push({ operation, lease });
  }

  endHold(end: HoldEnd): void {
    const holdEnd = toHoldEnd(end);
    this.checkOpen();
    this.draft.entries.push({ holdEnd });
  }

  async require(txn: Transaction, guard: Step): Promise<void> {
    this.checkOpen();
    this.reads++;
    try {
      if (!isGuard(guard)) throw new TypeError("expected a guard, such as lock.guard");
      await checkGuard(this.session, this, txn, guard.guard);
      this.reads--;
    } catch (error) {
      this.unmet ??= error as Error;
      throw this.fail(error as Error);
    }
  }

  async savepoint<T>(body: () => T | Promise<T>): Promise<T> {
    this.checkOpen();
    const savepoint = this.draft.beginSavepoint();
    const end = (keep: boolean): void => {
      try {
        this.draft.endSavepoint(savepoint, keep);
      } catch (error) {
        throw this.fail(error as Error);
      }
    };
    let value: T;
    try {
      value = await body();
    } catch (error) {
      end(false);
      throw error;
    }
    end(true);
    return value;
  }

  async read(step: TransactRequest, key: Buffer): Promise<PipeReply> {
    this.checkOpen();
    this.reads++;
    const answer = await this.enqueue(step);
    this.reads--;
    this.readKey = key.length > 0 ? key.subarray(0, KEY_BYTES_MAX) : Buffer.of(0);
    return promised(answer.read);
  }

  async commit(result?: Buffer): Promise<Outcome> {
    this.checkOpen();
    if (this.reads > 0) throw new Invalid("the function returned during a read; await every read");
    if (this.draft.inSavepoint) throw new Invalid("the function returned in a savepoint; await it");
    this.committing = true;
    return promised((await this.enqueue({ commit: { result } })).outcome);
  }

  /** Rolls back what is not committed. */
  close(): void {
    this.error ??= new Invalid("the transaction has ended; use it only in its function");
    this.stream?.close();
    this.stopListening?.();
  }

  private fail(error: Error): Error {
    this.error ??= error;
    this.close();
    return this.error;
  }

  private abort(): void {
    const error = aborted(this.attempts.signal);
    const { cause, message } = error;
    this.fail(this.commitSent ? Object.assign(lost(message, this.begin), { cause }) : error);
  }

  private checkOpen(): void {
    if (this.error) throw this.error;
    if (this.committing) throw new Invalid("the transaction's function has returned already");
  }

  private enqueue(step: TransactRequest): Promise<TransactResponse> {
    const entries = this.draft.takeUnsent();
    const take = (): Promise<TransactResponse> => this.take(step, entries);
    const answer = this.turn.then(() => this.place.runStep(take)).catch((error: Error) => {
      throw this.fail(error);
    });
    this.turn = answer;
    return answer;
  }

  private async take(step: TransactRequest, entries: Entry[]): Promise<TransactResponse> {
    if (!this.stream) {
      const timeoutUs = Math.min(this.attempts.leftMs(), TIMEOUT_MS_MAX) * 1000;
      await this.exchange({ begin: { ...this.begin, timeoutUs, stepTimeoutUs: timeoutUs } });
    }
    await sendEntries(entries, promised(this.last), (each) => this.exchange(each));
    return this.exchange(step);
  }

  private async exchange(step: TransactRequest): Promise<TransactResponse> {
    if (this.error) throw this.error;
    const { session, attempts } = this;
    const address = this.stream?.link.address ?? session.address();
    let outcome: Outcome;
    try {
      if (!this.stream) {
        const link = await attempts.abortable(Promise.resolve(session.link(attempts)));
        if (this.error) throw this.error;
        this.stream = link.open(KEY_VALUE.Transact, { "flotilla-heartbeats": "2" });
      }
      const message = encode(KEY_VALUE.Transact, step);
      this.stream.send(message);
      this.commitSent = Boolean(step.commit) && !this.begin.readOnly;
      this.locks ||= Boolean(step.forUpdate);
      const overdueMs = step.begin ? 0 : OVERDUE_MS + message.length / UPLOAD_BYTES_PER_MS;
      const answer = this.last = await this.receive(this.stream, overdueMs);
      outcome = promised(answer.outcome);
      if (outcome.state === "OPEN" && answer.read?.code) throw failureOf(answer.read);
      if (outcome.state === "OPEN" || outcome.state === "COMMITTED") return answer;
    } catch (error) {
      const failure = session.judge(asFailure(error), address, attempts);
      attempts.note(failure);
      const link = failure.isBusy() ? undefined : this.stream?.link;
      if (!failure.isFinal && !this.error) session.passOver(address, link);
      if (step.commit && !this.begin.readOnly) throw lost(failure.message, this.begin);
      throw failure.notDone();
    }
    if (outcome.state === "UNAVAILABLE" || outcome.state === "UNKNOWN") {
      attempts.lengthen();
      session.passOver(address, this.stream.link);
    }
    if (outcome.ended === "REASON_ENDED" || outcome.ended === "REASON_IDLE") {
      throw new Ended(outcome.text, outcome.ended === "REASON_IDLE");
    }
    if (outcome.state === "INVALID" && step.lease) {
      throw new Invalid(`${outcome.text}; a server of release 0.2.0 takes no lease in a `
        + "transaction, so upgrade it, or use write() with { lease }");
    }
    throw this.errorOf(outcome);
  }

  /** Servers before 0.4.0 are silent while a step waits for a lock. */
  private async receive(
    stream: Stream<TransactResponse>, overdueMs: number,
  ): Promise<TransactResponse> {
    const deadline = performance.now() + this.attempts.leftMs();
    const mayBeSilent = this.locks && !this.last?.sendsHeartbeats;
    const dueMs = mayBeSilent ? Infinity : this.attempts.shareMs() + overdueMs;
    for (;;) {
      const timeoutMs = Math.min(dueMs, deadline - performance.now()) + GRACE_MS;
      const answer = await within(Math.max(timeoutMs, 0), stream.receive(), stream.link.address);
      if (!answer.heartbeat) return answer;
    }
  }

  private errorOf(outcome: Outcome): Error {
    const { state, text, key } = outcome;
    if (state === "REFUSED") return refused(outcome, key);
    if (outcome.leaseEnded) return new Refused("the lease has ended, or never existed", "ended");
    const kind = outcome.standby ? Standby : NOT_DONE[state];
    return kind ? new kind(text) : lost(text, this.begin);
  }
}

/** A failed read fails its transaction. If nobody awaits it, Node must not end the process too. */
function reportedAnyway<T>(read: Promise<T>): Promise<T> {
  read.catch(() => undefined);
  return read;
}

/** Reads see one snapshot, and the transaction's own writes. Writes wait for the commit. */
export class Transaction {
  /** @internal */
  constructor(private readonly attempt: Attempt) {}

  /** With `forUpdate`, it waits for the key's lock and holds that to the end. */
  get(key: Data, options: { forUpdate?: boolean } = {}): Promise<Row | undefined> {
    checkCount("txn.get", arguments, 2);
    return reportedAnyway(this.getMany([key], options).then(([row]) => row));
  }

  /** The row of each key, or undefined. */
  getMany(
    keys: readonly Data[], options: { forUpdate?: boolean } = {},
  ): Promise<(Row | undefined)[]> {
    checkCount("txn.getMany", arguments, 2);
    checkOptions(options, "forUpdate");
    return reportedAnyway(getAll(toKeys(keys), (rest) =>
      this.attempt.read({ batchGet: { keys: rest }, forUpdate: options.forUpdate }, rest[0])));
  }

  /** The rows of a prefix or an interval. */
  scan(span: Span, options: ScanOptions = {}): Scan {
    checkCount("txn.scan", arguments, 2);
    checkOptions(options, "limit", "reverse", "after");
    const request = { ...toScanSpan(span, options), reverse: options.reverse };
    return new Scan(request, (scan) => this.attempt.read({ scan }, request.start), options);
  }

  /**
   * Reads the guard's keys, so the transaction commits only while it holds. Otherwise it throws
   * Refused, which ends the transaction even if the function catches it.
   */
  require(guard: Step): Promise<void> {
    checkCount("txn.require", arguments, 1);
    return reportedAnyway(this.attempt.require(this, guard));
  }

  /** If the function throws, its writes are dropped and its error is passed on. It nests. */
  savepoint<T>(body: () => T | Promise<T>): Promise<T> {
    checkCount("txn.savepoint", arguments, 1);
    if (typeof body !== "function") throw new TypeError("the argument must be a function");
    return reportedAnyway(this.attempt.savepoint(body));
  }

  /** Sets the key. It ends with `lease`; if that ends first, the commit is refused. */
  put(key: Data, value: Data, options?: { lease?: bigint }): void {
    checkCount("txn.put", arguments, 3);
    this.attempt.write(put(key, value), options);
  }

  /** Like `put`, but the commit is refused if the key already has a value. */
  insert(key: Data, value: Data, options?: { lease?: bigint }): void {
    checkCount("txn.insert", arguments, 3);
    this.attempt.write(insert(key, value), options);
  }

  /** Deletes the key, if it exists. */
  delete(key: Data): void {
    checkCount("txn.delete", arguments, 1);
    this.attempt.write(remove(key));
  }

  /** Adds to a number. The commit is refused if the sum is out of bounds. */
  add(key: Data, delta: bigint | number, options: AddOptions = {}): void {
    checkCount("txn.add", arguments, 3);
    this.attempt.write(add(key, delta, options));
  }

  /** Keeps the greater of the key's number and this one, which a missing key takes. */
  max(key: Data, number: bigint | number): void {
    checkCount("txn.max", arguments, 2);
    this.attempt.write(max(key, number));
  }

  /** Keeps the smaller of the key's number and this one, which a missing key takes. */
  min(key: Data, number: bigint | number): void {
    checkCount("txn.min", arguments, 2);
    this.attempt.write(min(key, number));
  }

  /** Confirms the hold, or a part of it, at the commit. That is refused unless the hold is open. */
  confirm(hold: bigint | string, options: Pick<HoldEnd, "keepAmount"> = {}): void {
    checkCount("txn.confirm", arguments, 2);
    checkOptions(options, "keepAmount");
    this.attempt.endHold({ ...options, hold });
  }

  /** Releases the hold at the commit. That is refused unless the hold is open. */
  release(hold: bigint | string): void {
    checkCount("txn.release", arguments, 1);
    this.attempt.endHold({ hold, release: true });
  }
}
