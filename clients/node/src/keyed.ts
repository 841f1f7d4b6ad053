// Runs a transaction's function under an idempotency key, until one run gets an outcome.
//
// The key's record overrules whatever a later run reads or writes, so a lost commit is settled by
// running the function again. Until a run gets an outcome, that commit may still be done.
import { Aborted, Denied, Invalid, NotDone, Refused, Unknown, unknown } from "./errors";
import { lookUp } from "./outcome";
import type { Place } from "./places";
import { Conflicts, isPassing, question, type Committed, type TransactOptions } from "./runs";
import type { Attempts, Session } from "./session";
import { Attempt, type Begin, type Transaction } from "./transaction";
import {
  isBytes, toBytes, toIdempotencyKey, toRequestId, toScope, type CallOptions, type Data,
} from "./values";
import { promised, type WriteResponse } from "./wire";
import { refused, toRepeat } from "./writes";

const NOT_COMPARABLE = "an earlier run has used the idempotency key, and this one has thrown, so "
  + "their steps cannot be compared; lookUp() tells that run's outcome";
const PERHAPS_OURS = "the outcome is unknown: the run that has used the idempotency key may be "
  + "this call's own, whose answer was lost; ask lookUp()";

function toResult(value: unknown, scope?: Buffer): Buffer {
  if (scope && value !== undefined) {
    throw new Invalid("a transaction with a scope stores no result; let the function return "
      + "nothing, or leave the scope out");
  }
  if (typeof value === "string" || isBytes(value)) return toBytes(value);
  if (value === undefined) return Buffer.alloc(0);
  throw new TypeError("under an idempotency key the function returns a string, bytes or nothing, "
    + `not ${typeof value}`);
}

export class KeyedRuns<T> {
  private readonly begin: Begin & { idempotencyKey: Buffer };
  private readonly options: CallOptions;
  private readonly conflicts = new Conflicts();
  private inDoubt = false;

  constructor(
    private readonly session: Session, key: Data, options: TransactOptions,
    private attempts: Attempts, private readonly place: Place,
  ) {
    if (options.readOnly || options.at !== undefined) {
      throw new Invalid("a read-only transaction takes no idempotencyKey");
    }
    const idempotencyKey = toIdempotencyKey(key, options.requestId);
    this.begin = {
      idempotencyKey, ...toScope(options.scope, key), ...toRepeat(options), readOnly: false,
    };
    this.options = { timeoutMs: options.timeoutMs, signal: options.signal };
  }

  async run(body: (txn: Transaction) => T | Promise<T>): Promise<Committed<T>> {
    for (;;) {
      const attempt = new Attempt(this.session, this.begin, this.attempts, this.place);
      const end = await attempt.run(body)
        .then((value) => ({ value, result: toResult(value, this.begin.scope) }))
        .then(
          ({ value, result }) => this.returned(attempt, value, result),
          (error: unknown) => this.threw(attempt, error),
        )
        .catch((error: unknown) => this.rethrow(error));
      if (!(end instanceof Error)) return end;
      await this.pauseOrThrow(attempt, end);
    }
  }

  /** After a lost commit, the steps may differ only because this run has read what that wrote. */
  private rethrow(error: unknown): never {
    const isMismatch = error instanceof Refused && error.reason === "mismatch";
    if (!isMismatch || !this.inDoubt || !this.begin.sameSteps) throw error;
    throw new Unknown(PERHAPS_OURS, undefined, this.begin.idempotencyKey, undefined,
      this.begin.scope);
  }

  private async returned(attempt: Attempt, value: T, own: Buffer): Promise<Committed<T> | Error> {
    try {
      const outcome = await attempt.commit({ needsRecord: true, result: own });
      const { version, replayed, result, stepsDiffered } = outcome;
      const done = { version: BigInt(version), result, stepsDiffered };
      return replayed ? { replayed, value: undefined, ...done } : { replayed, value, ...done };
    } catch (error) {
      if (error instanceof Unknown || error instanceof NotDone) return error;
      throw error;
    } finally {
      attempt.close();
    }
  }

  private async threw(attempt: Attempt, error: unknown): Promise<Committed<T> | Error> {
    const failed = attempt.error;
    attempt.close();
    if (isPassing(failed) || failed instanceof Aborted) return failed;
    const first = await this.firstOutcome(attempt);
    if (!first) throw this.inDoubt ? unknown(String(error), this.begin) : error;
    if (this.begin.sameSteps) {
      throw Object.assign(new Refused(NOT_COMPARABLE, "mismatch"), { cause: error });
    }
    if (first.refusal === "REFUSAL_MISMATCH") throw refused(first);
    const stepsDiffered = true; // that run did not throw
    if (first.refusal !== "REFUSAL_NONE") throw refused({ ...first, stepsDiffered });
    const { version, result } = first;
    return { replayed: true, value: undefined, version: BigInt(version), result, stepsDiffered };
  }

  private async firstOutcome(attempt: Attempt): Promise<WriteResponse | undefined> {
    const { idempotencyKey, fingerprint, sameSteps, scope } = this.begin;
    const attempts = this.session.reading(this.options);
    try {
      if (sameSteps) return await lookUp(this.session, idempotencyKey, attempts, { scope });
      const asked = question(attempt, toRequestId(undefined), idempotencyKey, scope);
      const write = { ...asked, idempotencyKey, fingerprint, scope };
      const answer = promised((await this.session.piped({ write }, attempts)).write);
      return answer.refusal === "REFUSAL_GUARD" && !answer.replayed ? undefined : answer;
    } catch (error) {
      // It cannot ask, and no earlier write can have misled the function.
      const cannotAsk = error instanceof Denied || error instanceof Invalid;
      if (cannotAsk && !attempt.readKey) return undefined;
      throw unknown((error as Error).message, this.begin);
    }
  }

  private async pauseOrThrow(attempt: Attempt, error: Error): Promise<void> {
    const isLost = error instanceof Unknown;
    if (isLost && !this.inDoubt) {
      this.inDoubt = true;
      this.attempts = this.session.reading(this.options);
    }
    this.conflicts.note(attempt, error);
    if ((isLost || isPassing(error)) && await this.attempts.pause()) return;
    if (!this.inDoubt) this.attempts.checkSignal();
    const last = isPassing(error) ? this.conflicts.explain(error) : error;
    throw isLost || !this.inDoubt ? last : unknown(last.message, this.begin);
  }
}
