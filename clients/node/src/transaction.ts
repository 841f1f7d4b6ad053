// One attempt of a transaction, which is one stream.
import { Conflict, Denied, Invalid, Unavailable, unknown, type NotDone, type Once } from "./errors";
import { asFailure, encode, within, type Stream } from "./link";
import { failureOf, GRACE_MS } from "./pipe";
import { getAll, Scan, toKeys, type ScanOptions } from "./reads";
import type { Attempts, Session } from "./session";
import { checkOptions, toSpan, type Data, type Row, type Span } from "./values";
import {
  KEY_VALUE, promised, type Operation, type Outcome, type PipeReply, type TransactRequest,
  type TransactResponse,
} from "./wire";
import { add, insert, put, refused, remove, type Bounds, type OperationStep } from "./writes";

const TIMEOUT_MS_MAX = 300_000;
const KEY_BYTES_MAX = 4096;
const NOT_DONE: Partial<Record<Outcome["state"], typeof NotDone>> = {
  CONFLICT: Conflict, UNAVAILABLE: Unavailable, ABORTED: Unavailable, DEADLINE: Unavailable,
  TOO_LARGE: Invalid, INVALID: Invalid, DENIED: Denied,
};

export interface Begin extends Once {
  readOnly: boolean;
}

/**
 * Its first error ends it, and every later step throws the same. So a function that catches one
 * cannot commit half of its work.
 */
export class Attempt {
  error?: Error;
  operations: OperationStep["operation"][] = [];
  /** One that it has read. */
  readKey?: Buffer;
  private sent = 0; // of the operations
  private reads = 0; // that are under way
  private committing = false;
  private stream?: Stream<TransactResponse>;
  private turn: Promise<unknown> = Promise.resolve();

  constructor(private session: Session, private begin: Begin, private attempts: Attempts) {}

  write({ operation }: OperationStep): void {
    this.checkOpen();
    this.operations.push(operation);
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
    this.committing = true;
    return promised((await this.enqueue({ commit: { result } })).outcome);
  }

  /** Rolls back what is not committed. */
  close(): void {
    this.error ??= new Invalid("the transaction has ended; use it only in its function");
    this.stream?.close();
  }

  private checkOpen(): void {
    if (this.error) throw this.error;
    if (this.committing) throw new Invalid("the transaction's function has returned already");
  }

  private enqueue(step: TransactRequest): Promise<TransactResponse> {
    const operations = this.operations.slice(this.sent);
    this.sent += operations.length;
    const answer = this.turn.then(() => this.take(step, operations)).catch((error: Error) => {
      this.error ??= error;
      this.close();
      throw this.error;
    });
    this.turn = answer;
    return answer;
  }

  private async take(step: TransactRequest, operations: Operation[]): Promise<TransactResponse> {
    if (!this.stream) {
      const timeoutUs = Math.min(this.attempts.leftMs(), TIMEOUT_MS_MAX) * 1000;
      const stepTimeoutUs = this.attempts.shareMs() * 1000;
      await this.exchange({ begin: { ...this.begin, timeoutUs, stepTimeoutUs } });
    }
    if (operations.length > 0) await this.exchange({ write: { operations } });
    return this.exchange(step);
  }

  private async exchange(step: TransactRequest): Promise<TransactResponse> {
    if (this.error) throw this.error;
    const { session, attempts } = this;
    const address = this.stream?.link.address ?? session.address();
    let outcome: Outcome;
    try {
      this.stream ??= (await session.link(attempts)).open(KEY_VALUE.Transact);
      this.stream.send(encode(KEY_VALUE.Transact, step));
      const timeoutMs = (step.begin ? attempts.shareMs() : attempts.leftMs()) + GRACE_MS;
      const answer = await within(timeoutMs, this.stream.receive(), address);
      outcome = promised(answer.outcome);
      if (outcome.state === "OPEN" && answer.read?.code) throw failureOf(answer.read);
      if (outcome.state === "OPEN" || outcome.state === "COMMITTED") return answer;
    } catch (error) {
      const failure = session.judge(asFailure(error), address, attempts);
      attempts.note(failure);
      if (!failure.isFinal && !this.error) session.passOver(address);
      if (step.commit && !this.begin.readOnly) throw unknown(failure.message, this.begin);
      throw failure.notDone();
    }
    if (outcome.state === "UNAVAILABLE" || outcome.state === "UNKNOWN") {
      attempts.lengthen();
      session.passOver(address);
    }
    throw this.errorOf(outcome);
  }

  private errorOf(outcome: Outcome): Error {
    const { state, text, key } = outcome;
    if (state === "REFUSED") return refused(outcome, key);
    const kind = NOT_DONE[state];
    return kind ? new kind(text) : unknown(text, this.begin);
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
    return reportedAnyway(this.getMany([key], options).then(([row]) => row));
  }

  /** The row of each key, or undefined. */
  getMany(
    keys: readonly Data[], options: { forUpdate?: boolean } = {},
  ): Promise<(Row | undefined)[]> {
    checkOptions(options, "forUpdate");
    return reportedAnyway(getAll(toKeys(keys), (rest) =>
      this.attempt.read({ batchGet: { keys: rest }, forUpdate: options.forUpdate }, rest[0])));
  }

  /** The rows of a prefix or an interval. */
  scan(span: Span, options: ScanOptions = {}): Scan {
    checkOptions(options, "limit", "reverse");
    const request = { ...toSpan(span), reverse: options.reverse };
    return new Scan(request, (scan) => this.attempt.read({ scan }, request.start), options.limit);
  }

  /** Sets the key. */
  put(key: Data, value: Data): void {
    this.attempt.write(put(key, value));
  }

  /** Sets the key. The commit is refused if it already has a value. */
  insert(key: Data, value: Data): void {
    this.attempt.write(insert(key, value));
  }

  /** Deletes the key, if it exists. */
  delete(key: Data): void {
    this.attempt.write(remove(key));
  }

  /** Adds to a number. The commit is refused if the sum is out of bounds. */
  add(key: Data, delta: bigint | number, bounds: Bounds = {}): void {
    this.attempt.write(add(key, delta, bounds));
  }
}
