// Sends concurrent unary calls and transactions through the pipe, if its server takes them there.
//
// The pipe is asked for when two calls meet, so a lone caller neither opens one nor waits for one.
// A transaction always asks for it, and never waits: until the headers have come, it has a stream.
import { asFailure, Code, encode, Failure, within, type Link, type Owner } from "./link";
import type { Pipe } from "./pipe";
import type { Method } from "./wire";

const REQUEST_BYTES_MAX = 16 << 10; // a larger one gains little, and would delay those behind it
const HEADERS_MS = 250; // calls wait for a new pipe until it is this old; a proxy may hold headers
const REOPEN_MS = 1000; // a server that refuses or ends pipes is not asked more often
/** An open pipe keeps Node running, which unary calls and transactions must not do. */
export const IDLE_MS = 1000;

/** Of one server. */
export class Joiner {
  private pipe?: Pipe;
  private askedAt = 0;
  private calls = 0; // under way
  private idleTimer?: NodeJS.Timeout;

  /** `pipeOf` has none for a link that was given up. */
  constructor(private readonly pipeOf: (link: Link) => Pipe | undefined) {}

  /** As Link.call. */
  async call<Request, Answer>(
    link: Link, method: Method<Request, Answer>, request: Request, timeoutMs: number, owner: Owner,
  ): Promise<Answer> {
    const message = encode(method, request);
    const alone = (): Promise<Answer> =>
      link.call({ ...method, requestSerialize: () => message }, request, timeoutMs, owner);
    if (message.length > REQUEST_BYTES_MAX) return alone();
    this.calls++;
    try {
      const pipe = this.pipeFor(link, this.calls > 1);
      if (pipe && !pipe.methods && this.calls > 1) {
        timeoutMs = await this.awaitHeaders(pipe, timeoutMs);
        if (owner.over) throw new Failure(Code.CANCELLED, "the call is over");
      }
      if (!pipe?.takes(method.path)) return await alone();
      const answer = await pipe.callUnary(method.path, message, timeoutMs, owner);
      return method.responseDeserialize(answer);
    } finally {
      this.leave();
    }
  }

  /** For a transaction, which counts as a call until `leave`, even if this throws. */
  enter(link: Link): Pipe | undefined {
    this.calls++;
    return this.pipeFor(link, true);
  }

  leave(): void {
    if (--this.calls === 0 && this.pipe) this.releaseWhenIdle();
  }

  private pipeFor(link: Link, mayOpen: boolean): Pipe | undefined {
    const { pipe } = this;
    if (pipe?.link === link && (!pipe.broken || performance.now() < this.askedAt + REOPEN_MS)) {
      return pipe;
    }
    const opened = mayOpen ? this.pipeOf(link) : undefined;
    if (opened) [this.pipe, this.askedAt] = [opened, performance.now()];
    return opened;
  }

  /** Returns the time that is left. */
  private async awaitHeaders(pipe: Pipe, timeoutMs: number): Promise<number> {
    const began = performance.now();
    const waitMs = Math.min(this.askedAt + HEADERS_MS - began, timeoutMs / 4);
    if (waitMs <= 0) return timeoutMs;
    const answered = Promise.race([pipe.taken, pipe.ended]);
    await within(waitMs, answered, pipe.link.address).catch(asFailure); // else the call goes alone
    return Math.max(Math.ceil(timeoutMs - (performance.now() - began)), 1);
  }

  private releaseWhenIdle(): void {
    this.idleTimer ??= setTimeout(() => {
      if (this.calls === 0) this.pipe?.endIfOnlyJoined();
    }, IDLE_MS).unref();
    this.idleTimer.refresh();
  }
}
