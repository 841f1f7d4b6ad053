// Retries and fail-over. Calls go to one server until it fails them, and then to the next. A piped
// call first tries its leader, if a pipe to that is open.
import { setTimeout as sleep } from "node:timers/promises";

import { Unavailable, unknown, type Once } from "./errors";
import type { Leaders } from "./leaders";
import { Line } from "./line";
import { asFailure, Code, Failure, type Link } from "./link";
import type { Server } from "./server";
import { toMs } from "./values";
import { KEY_VALUE, type PipeCall, type PipeReply } from "./wire";

const ATTEMPT_MS = 4000; // it doubles whenever an attempt runs out of time
const ATTEMPT_MS_MAX = 600_000;
const ATTEMPT_MS_MIN = 50; // a shorter retry would only replace the real error with a time-out

/** The time of one call, and whether one of its attempts may have written. */
export class Attempts {
  inDoubt = false;
  unimplementedAt?: Set<string>; // addresses
  private failures = 0;
  private share: number;
  private readonly deadline: number;

  constructor(timeoutMs: number, private writes = false, private once?: Once) {
    this.deadline = performance.now() + timeoutMs;
    this.share = Math.min(ATTEMPT_MS, timeoutMs / 2); // a silent server must not take all of it
  }

  leftMs(): number {
    return Math.max(Math.ceil(this.deadline - performance.now()), 1);
  }

  shareMs(): number {
    return Math.min(Math.ceil(this.share), this.leftMs());
  }

  note(failure: Failure): void {
    this.inDoubt ||= failure.inDoubt && this.writes;
    if (failure.code === Code.DEADLINE_EXCEEDED || failure.code === Code.UNKNOWN) this.lengthen();
  }

  lengthen(): void {
    this.share = Math.min(2 * this.share, ATTEMPT_MS_MAX);
  }

  /** False: no time is left for another attempt. */
  async pause(atLeastMs = 0): Promise<boolean> {
    const pauseMs = atLeastMs + Math.random() * 2 * 2 ** Math.min(++this.failures, 8);
    if (pauseMs + ATTEMPT_MS_MIN > this.leftMs()) return false;
    await sleep(pauseMs);
    return true;
  }

  error(last: Failure): Error {
    return this.inDoubt ? unknown(last.message, this.once) : last.notDone();
  }
}

export class Session {
  private closed = false;
  private hasKeys = false; // the cluster has taken an idempotency key, so all nodes know them
  private readonly line = new Line();

  constructor(
    private readonly servers: Server[], private readonly leaders: Leaders,
    readonly timeoutMs: number,
  ) {}

  reading(timeoutMs = this.timeoutMs): Attempts {
    return new Attempts(toMs(timeoutMs));
  }

  writing(timeoutMs = this.timeoutMs, once?: Once): Attempts {
    return new Attempts(toMs(timeoutMs), true, once);
  }

  address(): string {
    return this.servers[0].address;
  }

  link(attempts: Attempts): Link | Promise<Link> {
    if (this.closed) throw new Failure(Code.INVALID_ARGUMENT, "the client is closed");
    return this.servers[0].link(attempts.shareMs());
  }

  passOver(address: string): void {
    if (this.address() === address) this.servers.push(...this.servers.splice(0, 1));
  }

  /** A method that one server lacks is a final failure only when all servers lack it. */
  judge(failure: Failure, address: string, attempts: Attempts): Failure {
    if (failure.code !== Code.UNIMPLEMENTED) return failure;
    const lacking = (attempts.unimplementedAt ??= new Set()).add(address);
    if (this.servers.every((server) => lacking.has(server.address))) return failure;
    return new Failure(Code.UNAVAILABLE, failure.message);
  }

  /** A call keeps its place through all its attempts. An urgent one does not wait for it. */
  async retry<T>(
    attempts: Attempts, attempt: (link: Link, server: Server) => Promise<T>, urgent = false,
  ): Promise<T> {
    if (!this.line.tryEnter(urgent)) await this.waitInLine(attempts);
    try {
      return await this.atHome(attempts, attempt);
    } finally {
      this.line.leave();
    }
  }

  /** It takes no place, so it is also for calls that wait at the server. */
  async atHome<T>(
    attempts: Attempts, attempt: (link: Link, server: Server) => Promise<T>,
  ): Promise<T> {
    for (;;) {
      const server = this.servers[0];
      try {
        return await attempt(await this.link(attempts), server);
      } catch (error) {
        const failure = this.judge(asFailure(error), server.address, attempts);
        attempts.note(failure);
        if (failure.isFinal) throw attempts.error(failure);
        if (failure.pauseMs === 0) this.passOver(server.address);
        if (!await attempts.pause(failure.pauseMs)) throw attempts.error(failure);
      }
    }
  }

  /**
   * Without a reply the call goes home, at once. A busy leader is asked again, since the home would
   * only forward the call to it.
   */
  private async atLeader(call: PipeCall, attempts: Attempts): Promise<PipeReply | undefined> {
    for (;;) {
      const way = this.leaders.wayFor(call, this.address());
      if (!way) return undefined;
      try {
        const reply = await way.call(call, attempts.shareMs());
        if (reply.hint) this.leaders.learn(reply.hint);
        return reply;
      } catch (error) {
        const failure = asFailure(error);
        attempts.note(failure);
        const refused = way.takesCalls() && failure.isFinal;
        if (refused || attempts.leftMs() < ATTEMPT_MS_MIN) throw attempts.error(failure);
        if (failure.pauseMs === 0) return undefined;
        if (!await attempts.pause(failure.pauseMs)) throw attempts.error(failure);
      }
    }
  }

  private async waitInLine(attempts: Attempts): Promise<void> {
    if (await this.line.wait(attempts.leftMs())) {
      if (attempts.leftMs() >= ATTEMPT_MS_MIN) return;
      this.line.leave();
    }
    throw new Unavailable("the call was not sent: its time ran out behind other calls");
  }

  async piped(call: PipeCall, attempts: Attempts): Promise<PipeReply> {
    if (!this.line.tryEnter(false)) await this.waitInLine(attempts);
    try {
      const keyed = call.write?.idempotencyKey ? call.write : undefined;
      const direct = keyed && !this.hasKeys ? undefined : await this.atLeader(call, attempts);
      return direct ?? await this.atHome(attempts, async (link, server) => {
        if (keyed && !link.takesKeys) { // an older server would end the pipe of all calls
          const write = await link.call(KEY_VALUE.Write, keyed, attempts.shareMs());
          link.takesKeys = this.hasKeys = true;
          return { write } as PipeReply;
        }
        const pipe = server.pipe(link);
        const reply = await pipe.call(call, attempts.shareMs());
        this.leaders.heardAtHome(pipe, reply);
        return reply;
      });
    } finally {
      this.line.leave();
    }
  }

  close(): void {
    this.closed = true;
    this.leaders.close();
    for (const server of this.servers) server.disconnect();
  }
}
