// One attempt of a transaction, which reaches its server with the first read or the commit.
/* eslint-disable prefer-rest-params -- a rest parameter would show in the declared types */
import { aborted, onAbort } from "./abort";
import { asksForLock, type Carrier } from "./carriers";
import { clear, type ClearOptions } from "./deletion";
import { addStep, Draft, type Entry } from "./drafts";
import {
  Conflict, Denied, Ended, Invalid, Refused, Standby, Unavailable, unknown, type NotDone, type Once,
  type Unknown,
} from "./errors";
import { toHoldEnd, type HoldEnd } from "./holds";
import { asFailure, type Failure } from "./link";
import { failureOf, GRACE_MS, type Silence } from "./pipe";
import type { Place } from "./places";
import { getAll, Scan, toKeys, toScanSpan, type ScanOptions } from "./reads";
import { checkGuard } from "./required";
import type { Attempts, Session } from "./session";
import { ShownPage, unreadOf } from "./unread";
import {
  checkCount, checkOptions, requestIdNear, toLeaseId, type Data, type Row, type Span,
} from "./values";
import { promised, type Outcome, type TransactRequest, type TransactResponse } from "./wire";
import {
  add, insert, isGuard, max, min, put, refused, remove, TTL_OPTIONS, ttlOptionsOf, type AddOptions,
  type OperationStep, type Repeat, type Step, type TtlOptions,
} from "./writes";

const TIMEOUT_MS_MAX = 300_000;
const OVERDUE_MS = 2500; // so long after a step is overdue, a silent server counts as frozen
const UPLOAD_BYTES_PER_MS = 250; // of a slow link; a server is silent until it has the whole step
const KEY_BYTES_MAX = 4096;
const EMPTY = Buffer.alloc(0);
const ENDED = "the transaction has ended; use it only in its function";
const NOT_DONE: Partial<Record<Outcome["state"], typeof NotDone>> = {
  CONFLICT: Conflict, UNAVAILABLE: Unavailable, ABORTED: Unavailable, DEADLINE: Unavailable,
  TOO_LARGE: Invalid, INVALID: Invalid, DENIED: Denied,
};
// A server's advice to plain stubs, which begin and repeat transactions themselves.
const STUB_ADVICE = /; (run the transaction again under the same request id|begin can set).*/;
const DEADLINE_ADVICE = "; timeoutMs sets the time for all runs, and one run can last up to 5 "
  + "minutes";

/** All attempts of a call share it. The first to send a step may give it a request id. */
export interface Begin extends Once, Repeat {
  readOnly: boolean;
  at?: string;
  contendedKeys?: Buffer[]; // as the last conflict has told
}

type Commit = Pick<Outcome, "version" | "replayed" | "result" | "stepsDiffered">;

/** At most one of these. */
export interface TransactionReadOptions {
  /** It waits for the locks of its keys, holds them to the end, and shows the newest values. */
  forUpdate?: boolean;
  /** It causes no conflict: the transaction commits even if what it showed has changed. */
  snapshot?: boolean;
}

/** At most one of `snapshot` and `lock`. */
export interface TransactionScanOptions extends ScanOptions {
  /** It causes no conflict: the transaction commits even if what it showed has changed. */
  snapshot?: boolean;
  /**
   * It keeps writers and other locked scans out of the whole span until the transaction ends, and
   * shows the newest values. That needs the permission to write the span.
   */
  lock?: boolean;
}

function toReadKind(
  options: TransactionReadOptions & TransactionScanOptions, locking: "forUpdate" | "lock",
): TransactRequest {
  if (!options.snapshot) return options[locking] ? { [locking]: true } : {};
  if (options[locking]) throw new Invalid(`give either snapshot or ${locking}, not both`);
  return { snapshot: true };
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
  isLate = false; // its error is that of its deadline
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
  private carrier?: Carrier;
  private isClosed = false;
  private readonly pages: ShownPage[] = []; // that are guarded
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

  write({ operation }: OperationStep, options: { lease?: bigint } & TtlOptions = {}): void {
    checkOptions(options, "lease", ...TTL_OPTIONS); // the operation has the latter already
    const lease = options.lease === undefined ? undefined : toLeaseId(options.lease);
    this.checkOpen();
    this.draft.write(operation, lease);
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

  async read(step: TransactRequest, key: Buffer): Promise<TransactResponse> {
    this.checkOpen();
    this.reads++;
    const answer = await this.enqueue(step, key);
    this.reads--;
    this.readKey = key.length > 0 ? key.subarray(0, KEY_BYTES_MAX) : Buffer.of(0);
    return answer;
  }

  /** For the answer to a scan. */
  show({ guarded }: TransactResponse, reverse: boolean): ShownPage {
    const page = new ShownPage(this.draft, guarded, reverse);
    if (guarded) this.pages.push(page);
    return page;
  }

  /**
   * Unless the cluster has to keep a record, an attempt that has only read needs no commit: it has
   * taken effect at its snapshot.
   */
  async commit(
    { needsRecord, result }: { needsRecord: boolean; result?: Buffer },
  ): Promise<Commit> {
    this.checkOpen();
    if (this.reads > 0) throw new Invalid("the function returned during a read; await every read");
    if (this.draft.inSavepoint) throw new Invalid("the function returned in a savepoint; await it");
    this.committing = true;
    const version = this.last?.snapshot ?? "0";
    if (version !== "0" && !needsRecord && !this.locks && !this.draft.hasWritten()) {
      return { version, replayed: false, result: EMPTY, stepsDiffered: false };
    }
    const commit = { result, unread: unreadOf(this.pages) };
    return promised((await this.enqueue({ commit }, this.draft.firstKey() ?? EMPTY)).outcome);
  }

  /** Rolls back what is not committed. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.carrier?.close();
    this.stopListening?.();
  }

  private fail(error: Error): Error {
    this.error ??= this.isClosed ? new Invalid(ENDED) : error;
    this.close();
    return this.error;
  }

  private abort(): void {
    const error = aborted(this.attempts.signal);
    const { cause, message } = error;
    this.fail(this.commitSent ? Object.assign(lost(message, this.begin), { cause }) : error);
  }

  /** The error of a closed attempt is made only here, since its stack is costly. */
  private checkNotEnded(): void {
    if (this.isClosed) throw this.error ??= new Invalid(ENDED);
  }

  private checkOpen(): void {
    this.checkNotEnded();
    if (this.committing) throw new Invalid("the transaction's function has returned already");
  }

  /** `key` is the first of the step, or else of the writes. */
  private enqueue(step: TransactRequest, key: Buffer): Promise<TransactResponse> {
    const entries = this.draft.takeUnsent();
    const take = (): Promise<TransactResponse> => this.take(step, entries, key);
    const answer = this.turn.then(() => this.place.runStep(take)).catch((error: Error) => {
      throw this.fail(error);
    });
    this.turn = answer;
    return answer;
  }

  private async take(
    step: TransactRequest, entries: Entry[], key: Buffer,
  ): Promise<TransactResponse> {
    this.checkNotEnded();
    const carrier = this.carrier ?? await this.connect(key, step);
    let steps: TransactRequest[] = [];
    for (const entry of entries) {
      if ("begins" in entry) { // only an answer tells the name of a savepoint
        if (steps.length > 0) await this.send(carrier, steps);
        entry.begins.name = this.last?.savepoint ?? "0";
        steps = [];
      } else {
        addStep(steps, entry);
      }
    }
    steps.push(step);
    this.locks ||= asksForLock(step);
    return this.send(carrier, steps);
  }

  private async connect(firstKey: Buffer, step: TransactRequest): Promise<Carrier> {
    const { session, attempts, begin } = this;
    const address = session.address();
    try {
      const link = await attempts.abortable(Promise.resolve(session.link(attempts)));
      this.checkNotEnded();
      const carrier = this.carrier = session.carrier(link, firstKey);
      // A server that makes the id knows that no attempt came before, and so reads faster.
      const leavesId = carrier.stepsMax > 1 && !step.commit;
      if (!begin.idempotencyKey && !leavesId) begin.requestId ??= requestIdNear(firstKey);
      return carrier;
    } catch (error) {
      throw this.blame(asFailure(error), address).notDone();
    }
  }

  /** The first steps go behind `begin`. It gives the answer to the last. */
  private async send(carrier: Carrier, steps: TransactRequest[]): Promise<TransactResponse> {
    if (!this.last) {
      const timeoutUs = Math.min(this.attempts.leftMs(), TIMEOUT_MS_MAX) * 1000;
      steps.unshift({ begin: { ...this.begin, timeoutUs, stepTimeoutUs: timeoutUs } });
    }
    for (;;) {
      const answer = await this.exchange(carrier, steps.splice(0, carrier.stepsMax));
      if (steps.length === 0) return answer;
    }
  }

  private async exchange(carrier: Carrier, steps: TransactRequest[]): Promise<TransactResponse> {
    this.checkNotEnded();
    const { link } = carrier;
    const step = steps[steps.length - 1];
    let outcome: Outcome;
    try {
      this.commitSent = Boolean(step.commit) && !this.begin.readOnly;
      const answer = this.last = await carrier.exchange(steps, this.silence());
      outcome = promised(answer.outcome);
      if (answer.requestId.length > 0) this.begin.requestId ??= answer.requestId;
      if (outcome.state === "CONFLICT") this.begin.contendedKeys = outcome.contendedKeys;
      if (outcome.state === "OPEN" && answer.read?.code) throw failureOf(answer.read);
      if (outcome.state === "OPEN" || outcome.state === "COMMITTED") return answer;
    } catch (error) {
      const failure = this.blame(asFailure(error), link.address);
      if (this.commitSent && asFailure(error).inDoubt) throw lost(failure.message, this.begin);
      throw failure.notDone();
    }
    if (outcome.state === "UNAVAILABLE" || outcome.state === "UNKNOWN") {
      this.attempts.lengthen();
      this.session.passOver(link.address, link);
    }
    if (outcome.ended === "REASON_ENDED" || outcome.ended === "REASON_IDLE") {
      throw new Ended(outcome.text, outcome.ended === "REASON_IDLE");
    }
    throw this.errorOf(outcome);
  }

  /** Passes over the server unless the failure is final. Gives it as it counts for the call. */
  private blame(cause: Failure, address: string): Failure {
    const failure = this.session.judge(cause, address, this.attempts);
    this.attempts.note(failure);
    const link = failure.isBusy() ? undefined : this.carrier?.link;
    if (!failure.isFinal && !this.isClosed) this.session.passOver(address, link);
    return failure;
  }

  /** For the next exchange. A server that has said nothing yet is left soonest. */
  private silence(): Silence {
    const { last } = this;
    const deadline = performance.now() + this.attempts.leftMs();
    const shareMs = this.attempts.shareMs();
    return (bytes, isHeard) => {
      const dueMs = shareMs + (last || isHeard ? OVERDUE_MS : 0) + bytes / UPLOAD_BYTES_PER_MS;
      return Math.max(Math.min(dueMs, deadline - performance.now()), -GRACE_MS);
    };
  }

  private errorOf(outcome: Outcome): Error {
    const { state, key } = outcome;
    this.isLate = state === "DEADLINE";
    const text = outcome.text.replace(STUB_ADVICE, "") + (this.isLate ? DEADLINE_ADVICE : "");
    if (state === "REFUSED") return refused(outcome, key);
    if (outcome.leaseEnded) return new Refused("the lease has ended, or never existed", "ended");
    if (state === "CONFLICT" && key.length > 0) return Object.assign(new Conflict(text), { key });
    const kind = outcome.standby ? Standby : NOT_DONE[state];
    return kind ? new kind(text) : lost(outcome.text, this.begin);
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

  /** The key's row, or undefined. */
  get(key: Data, options: TransactionReadOptions = {}): Promise<Row | undefined> {
    checkCount("txn.get", arguments, 2);
    return reportedAnyway(this.getMany([key], options).then(([row]) => row));
  }

  /** The row of each key, or undefined. */
  getMany(
    keys: readonly Data[], options: TransactionReadOptions = {},
  ): Promise<(Row | undefined)[]> {
    checkCount("txn.getMany", arguments, 2);
    checkOptions(options, "forUpdate", "snapshot");
    const kind = toReadKind(options, "forUpdate");
    return reportedAnyway(getAll(toKeys(keys), async (rest) =>
      promised((await this.attempt.read({ batchGet: { keys: rest }, ...kind }, rest[0])).read)));
  }

  /**
   * The rows of a prefix or an interval, without those that the transaction deletes meanwhile. It
   * shows nothing that the transaction puts after the first row. A scan that is left early
   * conflicts only up to the last row that was taken.
   */
  scan(span: Span, options: TransactionScanOptions = {}): Scan {
    checkCount("txn.scan", arguments, 2);
    checkOptions(options, "limit", "reverse", "after", "keysOnly", "snapshot", "lock");
    const kind = toReadKind(options, "lock");
    const { reverse, keysOnly } = options;
    const request = { ...toScanSpan(span, options), reverse, keysOnly };
    return new Scan(request, async (scan) => {
      const answer = await this.attempt.read({ scan, ...kind }, request.start);
      const shown = this.attempt.show(answer, Boolean(reverse));
      return { scan: promised(answer.read).scan, shown };
    }, options);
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
  put(key: Data, value: Data, options?: { lease?: bigint } & TtlOptions): void {
    checkCount("txn.put", arguments, 3);
    this.attempt.write(put(key, value, ttlOptionsOf(options)), options);
  }

  /** Like `put`, but the commit is refused if the key already has a value. */
  insert(key: Data, value: Data, options?: { lease?: bigint } & TtlOptions): void {
    checkCount("txn.insert", arguments, 3);
    this.attempt.write(insert(key, value, ttlOptionsOf(options)), options);
  }

  /** Deletes the key, if it exists. */
  delete(key: Data): void {
    checkCount("txn.delete", arguments, 1);
    this.attempt.write(remove(key));
  }

  /** Deletes all keys of a prefix or an interval. Later writes in the span stay. */
  clear(span: Span, options: ClearOptions = {}): void {
    checkCount("txn.clear", arguments, 2);
    this.attempt.write(clear(span, options));
  }

  /** Adds to a number. The commit is refused if the sum is out of bounds. */
  add(key: Data, delta: bigint | number, options: AddOptions = {}): void {
    checkCount("txn.add", arguments, 3);
    this.attempt.write(add(key, delta, options));
  }

  /** Keeps the greater of the key's number and this one, which a missing key takes. */
  max(key: Data, number: bigint | number, options?: TtlOptions): void {
    checkCount("txn.max", arguments, 3);
    this.attempt.write(max(key, number, options));
  }

  /** Keeps the smaller of the key's number and this one, which a missing key takes. */
  min(key: Data, number: bigint | number, options?: TtlOptions): void {
    checkCount("txn.min", arguments, 3);
    this.attempt.write(min(key, number, options));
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
