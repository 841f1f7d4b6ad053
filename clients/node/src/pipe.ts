// Concurrent calls share one stream, and those that wait together share a message.
import { asFailure, Code, encode, Failure, type Link, type Owner, type Stream } from "./link";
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

interface Waiter {
  resolve: (reply: PipeReply) => void;
  reject: (failure: Failure) => void;
  timer: NodeJS.Timeout;
  /** It takes every reply, and judges the code itself. */
  isUnary: boolean;
}

export function failureOf(
  { code, text, reason, retryAfterUs }: PipeReply, changedNothing = CHANGED_NOTHING,
): Failure {
  const unchanged = reason === "REASON_NOT_WRITTEN" || changedNothing.includes(code);
  return new Failure(
    code, text, !unchanged, Number(retryAfterUs) / 1000, String(reason).replace("REASON_", ""));
}

function encodeCall(call: PipeCall): Buffer {
  const { batchGet, write } = call;
  const steps = (write?.guards?.length ?? 0) + (write?.operations?.length ?? 0);
  if ((batchGet?.keys?.length ?? steps) > PARTS_MAX) {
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
  private lastId = 0;
  private sending = false;
  private draining = false;
  private isOnlyUnary = true; // it has carried no other call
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
    const id = call.id = ++this.lastId;
    call.timeoutUs = timeoutMs * 1000;
    const isUnary = Boolean(call.unary);
    this.isOnlyUnary &&= isUnary;
    const encoded = encodeCall(call);
    this.unsent.set(id, encoded);
    onSize?.(encoded.length);
    if (!this.sending) setImmediate(() => this.send());
    this.sending = true;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.fail(id, this.link.failure(Code.DEADLINE_EXCEEDED, "no answer came in time"));
      }, isUnary ? timeoutMs : timeoutMs + GRACE_MS);
      this.waiting.set(id, { resolve, reject, timer, isUnary });
      owner?.onEnd(() => {
        if (this.waiting.has(id)) this.fail(id, new Failure(Code.CANCELLED, "the call is over"));
      });
    });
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
      const { code, message, inDoubt } = asFailure(error);
      if (code === Code.DEADLINE_EXCEEDED) throw error;
      // The code that ends a pipe is no answer to this call.
      throw new Failure(Code.UNAVAILABLE, message, inDoubt);
    }
    if (reply.code === 0) return promised(reply.unary);
    throw failureOf({ ...reply, text: `${this.link.address}: ${reply.text}` }, []);
  }

  endIfOnlyUnary(): void {
    if (!this.isOnlyUnary || this.broken) return;
    this.broken = true;
    this.drain();
  }

  /** Its server wants no more calls, and still answers those that it has. */
  isSentAway(): boolean {
    return this.leaving || (!this.broken && !this.link.isConnected());
  }

  /** Ends it when its calls have their answers. */
  drain(): void {
    this.draining = true;
    if (this.waiting.size === 0) this.stream.close();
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
        for (const reply of replies) {
          const waiter = this.take(Number(reply.id));
          if (reply.code === 0 || waiter?.isUnary) waiter?.resolve(reply);
          else waiter?.reject(failureOf(reply));
        }
      }
    } catch (error) {
      this.broken = true;
      for (const id of this.waiting.keys()) this.fail(id, asFailure(error));
    }
  }
}
