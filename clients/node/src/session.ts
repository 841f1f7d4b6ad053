// Retries and fail-over. Calls go to one server until it fails them, and then to the next. A piped
// call first tries its leader, if a pipe to that is open. An attempt has all the time that is left.
// If it is overdue after its share of that, the next one begins beside it.
import { setTimeout as sleep } from "node:timers/promises";

import { aborted, onAbort } from "./abort";
import { PipeCarrier, StreamCarrier, type Carrier } from "./carriers";
import { Unavailable, unknown, type Once } from "./errors";
import type { Leaders } from "./leaders";
import { Line } from "./line";
import { asFailure, Code, Failure, within, type Link, type Owner } from "./link";
import { Places } from "./places";
import { Pace, Race } from "./race";
import type { Server } from "./server";
import { Switches } from "./standby";
import { toMs, type CallOptions } from "./values";
import { type Method, type PipeCall, type PipeReply } from "./wire";
import { anchorOf, type WriteRequest } from "./writes";

const CALLS_MAX = 2048;
const FIRST_ROUND_MS = 1500; // calls wait so long to hear whether the standby has taken over
const ATTEMPT_MS = 4000; // it doubles whenever an attempt runs out of time
const ATTEMPT_MS_MAX = 600_000;
const ATTEMPT_MS_MIN = 50; // a shorter retry would only replace the real error with a time-out

/**
 * The time of one call, and whether one of its attempts may have written.
 *
 * An abort releases the caller at once, and no further attempt begins. One that is under way keeps
 * its place until it ends or is overdue, so that a server that fails it is still passed over.
 */
export class Attempts {
  inDoubt = false;
  /** How long the server is asked to wait before it answers the next attempt. */
  waitMs = 0;
  private unfailed = 0; // attempts that were sent, and are under way or have succeeded
  unimplementedAt?: Set<string>; // addresses
  private failures = 0;
  private share: number;
  private deadline: number;

  constructor(
    readonly timeoutMs: number, readonly signal?: AbortSignal, private pace = new Pace(),
    private writes = false, private once?: Once, private anchor?: Buffer,
  ) {
    this.deadline = performance.now() + timeoutMs;
    this.share = Math.min(ATTEMPT_MS, timeoutMs / 2); // a silent server must not take all of it
  }

  leftMs(): number {
    return Math.max(Math.ceil(this.deadline - performance.now()), 1);
  }

  shareMs(): number {
    return Math.min(Math.ceil(Math.max(this.share, 2 * this.pace.usualMs)), this.leftMs());
  }

  /** The time of an attempt. */
  limitMs(): number {
    return Math.min(this.leftMs(), ATTEMPT_MS_MAX);
  }

  /** An attempt that will wait at its server must not spend that time on connecting. */
  connectMs(): number {
    return this.waitMs > 0 ? this.shareMs() : this.limitMs();
  }

  /** For an attempt that begins now. There is no timer if no other could follow it in time. */
  whenOverdue(act: () => void): NodeJS.Timeout | undefined {
    const dueMs = this.waitMs + this.shareMs();
    return dueMs + ATTEMPT_MS_MIN <= this.limitMs() ? setTimeout(act, dueMs) : undefined;
  }

  /** Sends an attempt, unless the call is aborted or has its answer. */
  async answerOf<T>(race: Race<T>, attempt: () => Promise<T>): Promise<T> {
    this.checkSignal();
    if (race.over) throw new Failure(Code.CANCELLED, "the call is over");
    const began = performance.now();
    const waits = this.waitMs > 0;
    this.unfailed++;
    try {
      const answer = await attempt();
      if (!waits) this.pace.note(performance.now() - began);
      return answer;
    } catch (error) {
      this.unfailed--;
      this.inDoubt ||= error instanceof Failure && error.inDoubt && this.writes;
      throw error;
    }
  }

  /** `begin` adds the first attempts. Those that are still under way at the end are in doubt. */
  race<T>(begin: (race: Race<T>) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const race = new Race<T>((answer) => {
        this.inDoubt ||= this.writes && this.unfailed > 1;
        resolve(answer);
      }, (error) => {
        this.inDoubt ||= this.writes && this.unfailed > 0;
        reject(error instanceof Failure ? this.error(error) : error as Error);
      });
      race.add(begin(race));
    });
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

  /** An attempt that has run out of time lengthens the next. */
  note(failure: Failure): void {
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
    if (!this.inDoubt && !(this.writes && this.unfailed > 0)) return error;
    return Object.assign(unknown(error.message, this.once, this.anchor), { cause: error.cause });
  }
}

/** Several may run at once. Each hands the race to its call, which that withdraws in the end. */
type Try<T> = (link: Link, race: Owner, server: Server) => Promise<T>;

export class Session {
  private closed = false;
  private readonly line = new Line(CALLS_MAX);
  readonly places = new Places();
  readonly pace = new Pace();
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
    return new Attempts(toMs(timeoutMs), signal, this.pace);
  }

  /** The API names no anchor for the write of a lease or a hold, so that is not `anchored`. */
  writing(
    { timeoutMs = this.timeoutMs, signal }: CallOptions, write?: WriteRequest, anchored = true,
  ): Attempts {
    const anchor = write && anchored ? anchorOf(write) : undefined;
    return new Attempts(toMs(timeoutMs), signal, this.pace, true, write, anchor);
  }

  /** For a ledger's call. `same` is as in Once. */
  changing({ timeoutMs = this.timeoutMs, signal }: CallOptions, same: string): Attempts {
    return new Attempts(toMs(timeoutMs), signal, this.pace, true, { same });
  }

  /** Of the server that gets the next call. */
  address(): string {
    const { address } = this.servers[0];
    if (this.servers[0].sendsAway()) this.passOver(address);
    return this.servers[0].address;
  }

  link(attempts: Attempts, timeoutMs = attempts.shareMs()): Link | Promise<Link> {
    if (this.closed) throw new Failure(Code.INVALID_ARGUMENT, "the client is closed");
    attempts.checkSignal();
    const firstRound = this.firstRound(attempts);
    if (firstRound) return firstRound.then(() => this.link(attempts));
    this.switches?.check();
    return this.servers[0].link(timeoutMs);
  }

  /**
   * For one run of a transaction: a pipe to the leader of its first key if one is open, and else
   * the pipe or a stream of `link`, which is the session's own.
   */
  carrier(link: Link, firstKey: Buffer): Carrier {
    const { leaders } = this;
    const way = leaders.enter(firstKey, link.address);
    if (way?.pipe?.takesTransactions()) {
      const onReply = ({ hint }: PipeReply): void => {
        if (hint) leaders.learn(hint);
      };
      return new PipeCarrier(way.pipe, { way, onReply, onClose: () => leaders.leave() });
    }
    const joiner = this.servers.find((server) => server.address === link.address)?.joiner;
    const onClose = (): void => {
      joiner?.leave();
      leaders.leave();
    };
    try {
      const pipe = joiner?.enter(link);
      if (!pipe?.takesTransactions()) return new StreamCarrier(link, onClose);
      const onReply = (reply: PipeReply): void => leaders.heardAtHome(pipe, reply);
      return new PipeCarrier(pipe, { onReply, onClose });
    } catch (error) {
      onClose();
      throw error;
    }
  }

  /** Undefined: it is known which cluster to use. */
  private firstRound(attempts: Attempts): Promise<void> | undefined {
    if (!this.switches || this.hasAsked || this.closed) return undefined;
    const waitMs = Math.min(FIRST_ROUND_MS, attempts.shareMs());
    return within(waitMs, this.switches.start(), this.address()).catch(asFailure).then(() => {
      this.hasAsked = true;
    });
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
    method: Method<Request, Answer>, request: Request, attempts: Attempts, urgent = false,
  ): Promise<Answer> {
    const attempt: Try<Answer> = (link, race) =>
      link.call(method, request, attempts.limitMs(), race);
    return this.retry(attempts, attempt, urgent);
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
  atHome<T>(attempts: Attempts, attempt: Try<T>): Promise<T> {
    return attempts.race((race) => this.askHome(race, attempts, attempt));
  }

  /** Rejects with the last attempt's Failure. */
  private async askHome<T>(race: Race<T>, attempts: Attempts, attempt: Try<T>): Promise<T> {
    const firstRound = this.firstRound(attempts);
    if (firstRound) await firstRound;
    for (;;) {
      const [address, server] = [this.address(), this.servers[0]];
      let link: Link | undefined;
      let isOverdue = false;
      const timer = attempts.whenOverdue(() => {
        if (race.over) return;
        isOverdue = true;
        attempts.lengthen();
        this.passOver(address, link);
        race.add(this.askHome(race, attempts, attempt));
      });
      try {
        const open = link = await this.link(attempts, attempts.connectMs());
        return await attempts.answerOf(race, () => attempt(open, race, server));
      } catch (error) {
        clearTimeout(timer);
        const failure = this.judge(asFailure(error), address, attempts);
        if (failure.isFinal || isOverdue || race.over) throw failure;
        attempts.note(failure);
        if (failure.pauseMs === 0) this.passOver(address, failure.isBusy() ? undefined : link);
        if (!await attempts.pause(failure.pauseMs) || race.over) throw failure;
      } finally {
        clearTimeout(timer);
      }
    }
  }

  /**
   * After a failure the call goes home, at once. A busy leader is asked again, since the home would
   * only forward the call to it.
   */
  private async askLeader(
    race: Race<PipeReply>, call: PipeCall, attempts: Attempts, atHome: Try<PipeReply>,
  ): Promise<PipeReply> {
    for (;;) {
      const way = this.leaders.wayFor(call, this.address());
      if (!way) break;
      let isOverdue = false;
      const onSilent = (): void => {
        if (!isOverdue && !race.over) race.add(this.askHome(race, attempts, atHome));
        isOverdue = true;
      };
      const timer = attempts.whenOverdue(onSilent);
      try {
        const caller = { shareMs: attempts.shareMs(), race, onSilent };
        const reply = await attempts.answerOf(
          race, () => way.call(call, attempts.limitMs(), caller));
        if (reply.hint) this.leaders.learn(reply.hint);
        return reply;
      } catch (error) {
        clearTimeout(timer);
        let failure = asFailure(error);
        if (failure.isFinal && !way.takesCalls()) { // that is about the way
          failure = new Failure(Code.UNAVAILABLE, failure.message);
        }
        if (failure.isFinal || isOverdue || race.over) throw failure;
        attempts.note(failure);
        if (attempts.leftMs() < ATTEMPT_MS_MIN) throw failure;
        if (failure.pauseMs === 0) break;
        if (!await attempts.pause(failure.pauseMs)) throw failure;
      } finally {
        clearTimeout(timer);
      }
    }
    return this.askHome(race, attempts, atHome);
  }

  private async pipedInLine(call: PipeCall, attempts: Attempts): Promise<PipeReply> {
    if (!this.line.tryEnter(false)) await attempts.waitIn(this.line);
    try {
      const atHome: Try<PipeReply> = async (link, race, server) => {
        const pipe = server.pipe(link);
        const reply = await pipe.call(call, attempts.limitMs(), undefined, race);
        this.leaders.heardAtHome(pipe, reply);
        return reply;
      };
      return await attempts.race((race) => this.askLeader(race, call, attempts, atHome));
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
