// Retries and fail-over. Calls go to one server until it fails them, and then to the next. A piped
// call first tries its leader, if a pipe to that is open.
import { setTimeout as sleep } from "node:timers/promises";

import { aborted, onAbort } from "./abort";
import { Unavailable, unknown, type Once } from "./errors";
import type { Leaders } from "./leaders";
import { Line } from "./line";
import { asFailure, Code, Failure, within, type Link } from "./link";
import { Places } from "./places";
import type { Server } from "./server";
import { Switches } from "./standby";
import { toMs, type CallOptions } from "./values";
import { KEY_VALUE, promised, type Method, type PipeCall, type PipeReply } from "./wire";
import { anchorOf, versionNeeded, type WriteRequest } from "./writes";

const CALLS_MAX = 2048;
const FIRST_ROUND_MS = 1500; // calls wait so long to hear whether the standby has taken over
const ATTEMPT_MS = 4000; // it doubles whenever an attempt runs out of time
const ATTEMPT_MS_MAX = 600_000;
const ATTEMPT_MS_MIN = 50; // a shorter retry would only replace the real error with a time-out

/**
 * The time of one call, and whether one of its attempts may have written.
 *
 * An abort releases the caller at once, and no further attempt begins. One that is under way keeps
 * its place and runs to its end, so that a server that fails it is still passed over.
 */
export class Attempts {
  inDoubt = false;
  private underWay = false; // an attempt is
  unimplementedAt?: Set<string>; // addresses
  private failures = 0;
  private share: number;
  private deadline: number;

  constructor(
    readonly timeoutMs: number, readonly signal?: AbortSignal, private writes = false,
    private once?: Once, private anchor?: Buffer,
  ) {
    this.deadline = performance.now() + timeoutMs;
    this.share = Math.min(ATTEMPT_MS, timeoutMs / 2); // a silent server must not take all of it
  }

  leftMs(): number {
    return Math.max(Math.ceil(this.deadline - performance.now()), 1);
  }

  shareMs(): number {
    return Math.min(Math.ceil(this.share), this.leftMs());
  }

  /** Right before an attempt is sent. */
  begin(): void {
    this.checkSignal();
    this.underWay = true;
  }

  checkSignal(): void {
    if (this.signal?.aborted) throw this.abortError();
  }

  abortable<T>(work: Promise<T>): Promise<T> {
    const { signal } = this;
    if (!signal) return work;
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(signal, () => reject(this.abortError()));
      work.then(resolve, reject).finally(stopListening);
    });
  }

  /** It has entered unless it throws. */
  async waitIn(line: Line, neededMs = (): number => 0): Promise<void> {
    if (await line.wait(this.leftMs(), this.signal)) {
      if (this.leftMs() >= Math.max(neededMs(), ATTEMPT_MS_MIN)) return;
      line.leave();
    }
    this.checkSignal();
    this.deadline = 0; // another attempt would only wait again
    throw new Unavailable("the call was not sent: its time ran out behind other calls");
  }

  note(failure: Failure): void {
    this.underWay = false;
    this.inDoubt ||= failure.inDoubt && this.writes;
    if (failure.code === Code.DEADLINE_EXCEEDED || failure.code === Code.UNKNOWN) this.lengthen();
  }

  lengthen(): void {
    this.share = Math.min(2 * this.share, ATTEMPT_MS_MAX);
  }

  /** False: no time is left for another attempt, or the call is aborted. */
  async pause(atLeastMs = 0): Promise<boolean> {
    const pauseMs = atLeastMs + Math.random() * 2 * 2 ** Math.min(++this.failures, 8);
    if (pauseMs + ATTEMPT_MS_MIN > this.leftMs() || this.signal?.aborted) return false;
    await sleep(pauseMs);
    return !this.signal?.aborted;
  }

  error(last: Failure): Error {
    return this.inDoubt ? unknown(last.message, this.once, this.anchor) : last.notDone();
  }

  private abortError(): Error {
    const error = aborted(this.signal);
    if (!this.inDoubt && !(this.writes && this.underWay)) return error;
    return Object.assign(unknown(error.message, this.once, this.anchor), { cause: error.cause });
  }
}

type Try<T> = (link: Link, server: Server) => Promise<T>;

export class Session {
  private closed = false;
  private provenVersion = 0; // the cluster has taken a write that needs it, so all nodes have it
  private readonly line = new Line(CALLS_MAX);
  readonly places = new Places();
  private servers: Server[];
  private leaders: Leaders;
  private readonly switches?: Switches;
  private hasAsked = false; // the standby, or has waited long enough for it

  /** `serversOf` gets a cluster's index. With a standby, `askers` has servers of both. */
  constructor(
    serversOf: (cluster: number) => [Server[], Leaders], askers: Server[][] | undefined,
    readonly timeoutMs: number,
  ) {
    [this.servers, this.leaders] = serversOf(0);
    this.switches = askers && new Switches(askers, (cluster) => {
      this.disconnect();
      [this.servers, this.leaders] = serversOf(cluster);
    });
  }

  reading({ timeoutMs = this.timeoutMs, signal }: CallOptions = {}): Attempts {
    return new Attempts(toMs(timeoutMs), signal);
  }

  /** The API names no anchor for the write of a lease or a hold, so that is not `anchored`. */
  writing(
    { timeoutMs = this.timeoutMs, signal }: CallOptions, write?: WriteRequest, anchored = true,
  ): Attempts {
    const anchor = write && anchored ? anchorOf(write) : undefined;
    return new Attempts(toMs(timeoutMs), signal, true, write, anchor);
  }

  /** Of the server that gets the next call. */
  address(): string {
    const { address } = this.servers[0];
    if (this.servers[0].sendsAway()) this.passOver(address);
    return this.servers[0].address;
  }

  link(attempts: Attempts): Link | Promise<Link> {
    if (this.closed) throw new Failure(Code.INVALID_ARGUMENT, "the client is closed");
    attempts.checkSignal();
    if (this.switches && !this.hasAsked) return this.firstLink(this.switches, attempts);
    return this.servers[0].link(attempts.shareMs());
  }

  private async firstLink(switches: Switches, attempts: Attempts): Promise<Link> {
    const waitMs = Math.min(FIRST_ROUND_MS, attempts.shareMs());
    await within(waitMs, switches.start(), this.address()).catch(asFailure);
    this.hasAsked = true;
    return this.link(attempts);
  }

  /** With the link that has failed, it also gives up that connection. */
  passOver(address: string, link?: Link): void {
    if (link) for (const server of this.servers) server.passOver(link);
    if (this.servers[0].address === address) this.servers.push(...this.servers.splice(0, 1));
  }

  /** A method that one server lacks is a final failure only when all servers lack it. */
  judge(failure: Failure, address: string, attempts: Attempts): Failure {
    if (failure.code !== Code.UNIMPLEMENTED) return failure;
    const lacking = (attempts.unimplementedAt ??= new Set()).add(address);
    if (this.servers.every((server) => lacking.has(server.address))) return failure;
    return new Failure(Code.UNAVAILABLE, failure.message);
  }

  /** A call keeps its place through all its attempts. An urgent one does not wait for it. */
  retry<T>(attempts: Attempts, attempt: Try<T>, urgent = false): Promise<T> {
    return attempts.abortable(this.inLine(attempts, attempt, urgent));
  }

  unary<Request, Answer>(
    method: Method<Request, Answer>, request: Request, attempts: Attempts,
  ): Promise<Answer> {
    return this.retry(attempts, (link) => link.call(method, request, attempts.shareMs()));
  }

  piped(call: PipeCall, attempts: Attempts): Promise<PipeReply> {
    return attempts.abortable(this.pipedInLine(call, attempts));
  }

  private async inLine<T>(attempts: Attempts, attempt: Try<T>, urgent: boolean): Promise<T> {
    if (!this.line.tryEnter(urgent)) await attempts.waitIn(this.line);
    try {
      return await this.atHome(attempts, attempt);
    } finally {
      this.line.leave();
    }
  }

  /** It takes no place, so it is also for calls that wait at the server. */
  async atHome<T>(attempts: Attempts, attempt: Try<T>): Promise<T> {
    for (;;) {
      const [address, server] = [this.address(), this.servers[0]];
      let link: Link | undefined;
      try {
        link = await this.link(attempts);
        attempts.begin();
        return await attempt(link, server);
      } catch (error) {
        const failure = this.judge(asFailure(error), address, attempts);
        attempts.note(failure);
        if (failure.isFinal) throw attempts.error(failure);
        if (failure.pauseMs === 0) this.passOver(address, failure.isBusy() ? undefined : link);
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
      attempts.begin();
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

  private async pipedInLine(call: PipeCall, attempts: Attempts): Promise<PipeReply> {
    if (!this.line.tryEnter(false)) await attempts.waitIn(this.line);
    try {
      const needed = call.write ? versionNeeded(call.write) : 0;
      const direct = needed > this.provenVersion ? undefined : await this.atLeader(call, attempts);
      return direct ?? await this.atHome(attempts, async (link, server) => {
        if (needed > link.provenVersion) { // an older server would end the pipe of all calls
          const write = await link.call(KEY_VALUE.Write, promised(call.write), attempts.shareMs());
          link.provenVersion = Math.max(link.provenVersion, needed);
          this.provenVersion = Math.max(this.provenVersion, needed);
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
    this.switches?.close();
    this.disconnect();
  }

  private disconnect(): void {
    this.leaders.close();
    for (const server of this.servers) server.disconnect();
  }
}
