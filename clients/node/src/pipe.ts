// Concurrent calls share one stream, and those that wait together share a message.
import { asFailure, Code, encode, Failure, type Link, type Owner, type Stream } from "./link";
import { timerMs } from "./values";
import { KEY_VALUE, promised, type PipeCall, type PipeReply, type PipeResponse } from "./wire";

// The server ends the stream at a message with over 65,536 list elements, or four times as many
// fields. Each takes at least two bytes, so a batch of this size is safe. A larger call goes alone.
const BATCH_BYTES = 128 << 10;
const PARTS_MAX = 10_000; // keys or steps of one call
/** For the server's own answer at the deadline, which says more than silence. */
export const GRACE_MS = 500;
const CHANGED_NOTHING = [Code.RESOURCE_EXHAUSTED, Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED];
/** The node and the cluster of a router. */
export const NOBODY = "0";

/** Which a pipe asks for. */
export type Hints = "all" | "advertised";

/**
 * How long the server may stay silent from now on, after a call of this size. `isHeard`: it has
 * sent a heartbeat for that call.
 */
export type Silence = (bytes: number, isHeard: boolean) => number;

interface Waiter {
  resolve: (reply: PipeReply) => void;
  reject: (failure: Failure) => void;
  timer: NodeJS.Timeout;
  /** It takes every reply, and judges the code itself. */
  judges: boolean;
  onHeartbeat?: () => void;
}

export function failureOf(
  { code, text, reason, retryAfterUs }: PipeReply, changedNothing = CHANGED_NOTHING,
): Failure {
  const unchanged = reason === "REASON_NOT_WRITTEN" || changedNothing.includes(code);
  return new Failure(
    code, text, !unchanged, Number(retryAfterUs) / 1000, String(reason).replace("REASON_", ""));
}

/** The code that ends a pipe is no answer to one of its calls. */
function withoutPipesCode(failure: Failure): Failure {
  if (failure.code === Code.DEADLINE_EXCEEDED) return failure;
  return new Failure(Code.UNAVAILABLE, failure.message, failure.inDoubt);
}

function stepsOf(write: PipeCall["write"]): number {
  const { guards = [], operations = [] } = write ?? {};
  return guards.length + operations.length;
}

function partsOf({ batchGet, write, transact }: PipeCall): number {
  if (!transact) return batchGet?.keys?.length ?? stepsOf(write);
  const { steps = [] } = transact;
  let writes = 0;
  for (const step of steps) writes += stepsOf(step.write) + (step.write?.holdEnds?.length ?? 0);
  return Math.max(writes, steps.at(-1)?.batchGet?.keys?.length ?? 0);
}

function encodeCall(call: PipeCall): Buffer {
  if (partsOf(call) > PARTS_MAX) {
    throw new Failure(Code.INVALID_ARGUMENT, "the request has over 10,000 keys or steps; split it");
  }
  return encode(KEY_VALUE.Pipe, { calls: [call] });
}

/** It holds a call only while its caller waits, so the callers bound its queue. */
export class Pipe {
  broken = false;
  /** Its server is about to stop. */
  leaving = false;
  /** As the server names itself. */
  cluster = NOBODY;
  node = NOBODY;
  /** The unary ones that its server takes; undefined until the headers have come. */
  methods?: string[];
  /** Received so far. */
  messages = 0;
  /** The server does other calls meanwhile. */
  onServing?: () => void;
  /** The server has named itself. It never does so if the pipe ends first. */
  readonly taken: Promise<void>;
  readonly ended: Promise<void>;
  private transacts = false; // its server takes the steps of transactions
  private lastId = 0;
  private sending = false;
  private draining = false;
  private isOnlyJoined = true; // it has carried only unary calls and transactions
  private transactions = 0; // that are open
  private readonly stream: Stream<PipeResponse>;
  private readonly waiting = new Map<number, Waiter>();
  private readonly unsent = new Map<number, Buffer>();

  constructor(readonly link: Link, hints: Hints) {
    const headers = { "flotilla-hints": hints, "flotilla-program": String(process.pid) };
    this.stream = link.open(KEY_VALUE.Pipe, headers);
    this.taken = new Promise((resolve) => {
      this.stream.onHeaders((given) => {
        const { "flotilla-cluster": cluster, "flotilla-node": node } = given;
        this.methods = given["flotilla-methods"]?.toString().split(",") ?? [];
        this.transacts = given["flotilla-transactions"] === "1";
        if (typeof cluster !== "string" || typeof node !== "string") return;
        [this.cluster, this.node] = [cluster, node];
        resolve();
      });
    });
    this.ended = this.receive();
  }

  call(
    call: PipeCall, timeoutMs: number, onSize?: (bytes: number) => void, owner?: Owner,
  ): Promise<PipeReply> {
    call.timeoutUs = timeoutMs * 1000;
    const judges = Boolean(call.unary);
    this.isOnlyJoined &&= judges;
    const bytes = this.post(call);
    onSize?.(bytes);
    const id = this.lastId;
    return new Promise((resolve, reject) => {
      const timer = this.expire(id, judges ? timeoutMs : timeoutMs + GRACE_MS);
      this.expect(id, { resolve, reject, timer, judges }, owner);
    });
  }

  takesTransactions(): boolean {
    return this.transacts && !this.broken && !this.draining;
  }

  /** Returns its number. The pipe does not drain before `endTransaction`. */
  beginTransaction(): number {
    this.transactions++;
    return ++this.lastId;
  }

  /** Sends steps of a transaction, and gives the reply whatever its code. */
  transact(
    call: PipeCall, silence: Silence, owner: Owner, onSize?: (bytes: number) => void,
  ): Promise<PipeReply> {
    if (this.broken) {
      throw new Failure(Code.UNAVAILABLE, `${this.link.address}: the stream has ended`);
    }
    const bytes = this.post(call);
    onSize?.(bytes);
    const id = this.lastId;
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        resolve,
        reject: (failure) => reject(withoutPipesCode(failure)),
        timer: this.expire(id, silence(bytes, false) + GRACE_MS),
        judges: true,
        onHeartbeat: () => {
          clearTimeout(waiter.timer);
          waiter.timer = this.expire(id, silence(bytes, true) + GRACE_MS);
        },
      };
      this.expect(id, waiter, owner);
    });
  }

  endTransaction(transaction: number, rollsBack: boolean): void {
    if (rollsBack && !this.broken) this.post({ transact: { transaction } });
    this.transactions--;
    if (this.draining) this.drain();
  }

  takes(method: string): boolean {
    return !this.broken && !this.draining && this.methods?.includes(method) === true;
  }

  /** As Link.call, for a method that it takes. The server answers ahead of the deadline. */
  async callUnary(
    method: string, request: Buffer, timeoutMs: number, owner: Owner,
  ): Promise<Buffer> {
    let reply: PipeReply;
    try {
      reply = await this.call({ unary: { method, request } }, timeoutMs, undefined, owner);
    } catch (error) {
      throw error instanceof Failure ? withoutPipesCode(error) : error;
    }
    if (reply.code === 0) return promised(reply.unary);
    throw failureOf({ ...reply, text: `${this.link.address}: ${reply.text}` }, []);
  }

  endIfOnlyJoined(): void {
    if (!this.isOnlyJoined || this.broken) return;
    this.broken = true;
    this.drain();
  }

  /** Its server wants no more calls, and still answers those that it has. */
  isSentAway(): boolean {
    return this.leaving || (!this.broken && !this.link.isConnected());
  }

  /** Ends it when its calls have their answers, and its transactions have ended. */
  drain(): void {
    this.draining = true;
    if (this.waiting.size === 0 && this.transactions === 0) this.stream.close();
  }

  /** Queues the call under a new id, and returns its size. */
  private post(call: PipeCall): number {
    call.id = ++this.lastId;
    const encoded = encodeCall(call);
    this.unsent.set(call.id, encoded);
    if (!this.sending) setImmediate(() => this.send());
    this.sending = true;
    return encoded.length;
  }

  private expire(id: number, timeoutMs: number): NodeJS.Timeout {
    return setTimeout(() => {
      this.fail(id, this.link.failure(Code.DEADLINE_EXCEEDED, "no answer came in time"));
    }, timerMs(timeoutMs));
  }

  private expect(id: number, waiter: Waiter, owner?: Owner): void {
    this.waiting.set(id, waiter);
    owner?.onEnd(() => {
      if (this.waiting.has(id)) this.fail(id, new Failure(Code.CANCELLED, "the call is over"));
    });
  }

  private deliver(reply: PipeReply): void {
    const id = Number(reply.id);
    if (reply.transact?.heartbeat) return this.waiting.get(id)?.onHeartbeat?.();
    const waiter = this.take(id);
    if (reply.code === 0 || waiter?.judges) waiter?.resolve(reply);
    else waiter?.reject(failureOf(reply));
  }

  private take(id: number): Waiter | undefined {
    const waiter = this.waiting.get(id);
    this.waiting.delete(id);
    clearTimeout(waiter?.timer);
    if (this.draining) this.drain();
    return waiter;
  }

  private fail(id: number, cause: Failure): void {
    const failure = new Failure(cause.code, cause.message);
    // A server without this method has read no call. Any other end says nothing about them.
    failure.inDoubt = !this.unsent.delete(id) && cause.code !== Code.UNIMPLEMENTED;
    this.take(id)?.reject(failure);
  }

  private send(): void {
    const batch: Buffer[] = [];
    let bytes = 0;
    for (const [id, message] of this.unsent) {
      if (bytes > 0 && bytes + message.length > BATCH_BYTES) break;
      this.unsent.delete(id);
      batch.push(message);
      bytes += message.length;
    }
    this.sending = bytes > 0;
    if (this.sending) this.stream.send(Buffer.concat(batch), () => this.send());
  }

  private async receive(): Promise<void> {
    try {
      for (;;) {
        const { replies, serving, leaving } = await this.stream.receive();
        this.messages++;
        this.leaving ||= leaving;
        if (serving) this.onServing?.();
        for (const reply of replies) this.deliver(reply);
      }
    } catch (error) {
      this.broken = true;
      for (const id of this.waiting.keys()) this.fail(id, asFailure(error));
    }
  }
}
