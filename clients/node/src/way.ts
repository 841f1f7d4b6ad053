// A pipe to a node that leads ranges, beside that to the session's own server.
import { asFailure, Code, type Owner } from "./link";
import type { Pipe } from "./pipe";
import type { Server } from "./server";
import type { PipeCall, PipeReply } from "./wire";

const SILENCE_MS = 500; // a router has the same patience with a node
const SILENCE_MIN_MS = 50; // one impatient call must not condemn a healthy node
const LATE_MS = 100;
// Silence begins when slow links could have carried a large call.
const LARGE_BYTES = 65_536;
const BYTES_PER_MS = 1000;
const REST_MS_MIN = 1000;
const REST_MS_MAX = 32_000;

interface Caller {
  /** The node may be silent for so long at most. */
  shareMs: number;
  race?: Owner;
  /** The call goes on. */
  onSilent?: () => void;
}

/**
 * It is silent when it has served nothing for SILENCE_MS, although a call was sent. It then tells
 * its callers, and takes no more calls until it has rested and its server has said something.
 */
export class Way {
  /** The node whose hints have this address. */
  advertisedFor?: string;
  /** As its server said, unless it has failed since. */
  node?: string;
  /** It is being connected, or open. */
  dialled = false;
  pipe?: Pipe;
  private restMs = 0;
  private restUntil = 0;
  private readonly callers = new Set<Caller>(); // of open calls
  private silentAt = 0; // unless it serves a call before; 0: none waits for that
  private carriedAt = new Map<PipeCall, number>(); // of open large calls; the first one counts
  private silentAfter = -1; // so many messages of the pipe
  private timer?: NodeJS.Timeout;

  constructor(
    readonly server: Server, readonly given: boolean, private onSilent: (node: string) => void,
  ) {}

  mayLeadTo(node: string): boolean {
    return this.advertisedFor === node || (this.given && (this.node ?? node) === node);
  }

  isResting(): boolean {
    return performance.now() < this.restUntil;
  }

  rest(): void {
    const now = performance.now();
    const calm = this.restMs === 0 || now > this.restUntil + REST_MS_MAX;
    this.restMs = calm ? REST_MS_MIN : Math.min(2 * this.restMs, REST_MS_MAX);
    this.restUntil = now + this.restMs;
  }

  takesCalls(): boolean {
    const { pipe } = this;
    return pipe?.broken === false && pipe.messages > this.silentAfter && !this.isResting()
      && !pipe.isSentAway();
  }

  use(pipe?: Pipe): void {
    clearTimeout(this.timer);
    [this.pipe, this.timer, this.silentAt, this.silentAfter] = [pipe, undefined, 0, -1];
    if (pipe) pipe.onServing = () => this.waitOn();
  }

  /** Only while it takes calls. */
  call(
    call: PipeCall, timeoutMs: number, caller: Caller = { shareMs: timeoutMs },
  ): Promise<PipeReply> {
    const { pipe } = this;
    if (!pipe) throw new Error("the way is not open");
    return this.carry(call, caller, (onSize) => pipe.call(call, timeoutMs, onSize, caller.race));
  }

  /** Watches for silence while `send` makes the call on the way's pipe. */
  async carry(
    call: PipeCall, caller: Caller, send: (onSize: (bytes: number) => void) => Promise<PipeReply>,
  ): Promise<PipeReply> {
    const { shareMs } = caller;
    this.callers.add(caller);
    if (this.silentAt === 0) {
      this.silentAt = performance.now() + Math.min(SILENCE_MS, Math.max(shareMs, SILENCE_MIN_MS));
      this.watch();
    }
    try {
      const reply = await send((bytes) => this.allow(call, bytes, shareMs));
      this.served();
      return reply;
    } catch (error) {
      const { isFinal, code } = asFailure(error);
      if (isFinal || code === Code.RESOURCE_EXHAUSTED) this.served();
      throw error;
    } finally {
      this.callers.delete(caller);
      this.carriedAt.delete(call);
    }
  }

  private allow(call: PipeCall, bytes: number, shareMs: number): void {
    if (bytes < LARGE_BYTES) return;
    const allowanceMs = Math.min(SILENCE_MS + bytes / BYTES_PER_MS, shareMs);
    this.carriedAt.set(call, performance.now() + allowanceMs);
  }

  private served(): void {
    this.silentAt = this.callers.size > 1 && this.timer ? performance.now() + SILENCE_MS : 0;
  }

  private waitOn(): void {
    if (this.silentAt !== 0) this.silentAt = performance.now() + SILENCE_MS;
  }

  /** The timer is not moved with every reply. When it fires, it looks again. */
  private watch(): void {
    this.timer ??= setTimeout(() => this.look(), this.silentAt - performance.now()).unref();
  }

  private look(): void {
    this.timer = undefined;
    if (this.silentAt === 0 || !this.pipe) return;
    const now = performance.now();
    // This program stood still, and replies may be waiting.
    if (now > this.silentAt + LATE_MS) this.silentAt = now + LATE_MS;
    // In steps, since that call may be answered meanwhile.
    const [carriedAt = 0] = this.carriedAt.values();
    this.silentAt = Math.max(this.silentAt, Math.min(carriedAt, now + SILENCE_MS));
    if (now < this.silentAt) return this.watch();
    this.silentAt = 0;
    this.silentAfter = this.callers.size > 0 ? this.pipe.messages : -1;
    this.rest();
    this.onSilent(this.pipe.node);
    for (const caller of this.callers) caller.onSilent?.();
  }
}
