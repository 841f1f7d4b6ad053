// A watch that outlives its streams.
import { aborted, onAbort } from "./abort";
import { Compacted, HistoryBroken, Invalid } from "./errors";
import { asFailure, Code, encode, within, type Link, type Stream } from "./link";
import { newRow } from "./reads";
import { Attempts, type Session } from "./session";
import {
  checkOptions, timerMs, toSpan, toVersion, toWaitMs, type Event, type Span,
} from "./values";
import { KEY_VALUE, type WatchRequest, type WatchResponse } from "./wire";

// Pings are answered by a proxy, or by a server that is cut off, so a silent stream is given up. An
// idle one hears of its progress every 10 s at least. A long catch-up is silent too, so the time
// doubles until there is progress.
const SILENCE_MS = 18_000;

export interface WatchOptions {
  /** The changes after this version; by default, from now on. */
  after?: bigint;
  /**
   * By default, events come in commit order. With `false`, no key waits for another, and only the
   * watch's `progress` is a place to resume from.
   */
  ordered?: boolean;
  /** Events have `previousValue`. */
  previousValues?: boolean;
  /** Closes the watch, whose loop or `poll` then throws Aborted. */
  signal?: AbortSignal;
}

/**
 * Each change of each key, once and in order. It reconnects for as long as it takes. Leaving a
 * `for await` loop closes it.
 */
export class Watch implements AsyncIterable<Event> {
  private stream?: Stream<WatchResponse>;
  private closed = false;
  private error?: Error; // that has ended it
  private reading = false;
  private readonly sleepers = new Set<() => void>(); // until that read ends
  private stopListening?: () => void;
  private silenceMs = SILENCE_MS;
  private events: Event[] = []; // the next one is last
  private progressBefore: bigint; // those events
  private readonly newest = new Map<string, bigint>(); // above `after`, which a new stream repeats

  private constructor(
    private readonly session: Session,
    private readonly request: WatchRequest,
    private after: bigint,
    private readonly headers: Record<string, string>,
  ) {
    this.progressBefore = after;
  }

  /** @internal `whileBeginning` aborts only this call. */
  static async begin(
    session: Session, span: Span, options: WatchOptions, whileBeginning = options.signal,
    headers: Record<string, string> = {},
  ): Promise<Watch> {
    checkOptions(options, "after", "ordered", "previousValues", "signal");
    const { after = 0n, ordered = true, previousValues, signal } = options;
    const request = { intervals: [toSpan(span)], ordered, previousValues };
    const watch = new Watch(session, request, BigInt(toVersion(after)), headers);
    const attempts = session.reading({ signal: whileBeginning });
    attempts.checkSignal();
    if (watch.after === 0n) await watch.openNow(attempts);
    if (signal) watch.stopListening = onAbort(signal, () => watch.fail(aborted(signal)));
    return watch;
  }

  /** Every event up to this version was delivered, so a later watch can go on `after` it. */
  get progress(): bigint {
    return this.events.length > 0 ? this.progressBefore : this.after;
  }

  /** Ends the iteration, also one that is waiting. */
  close(): void {
    this.closed = true;
    this.dropStream();
    this.stopListening?.();
    this.wake();
  }

  /** The next event, or undefined after this time or if it is closed meanwhile. None is lost. */
  async poll(timeoutMs: number): Promise<Event | undefined> {
    const deadline = performance.now() + toWaitMs(timeoutMs);
    if (this.closed) throw this.error ?? new Invalid("the watch is closed");
    while (this.events.length === 0 && !this.closed) {
      await this.sleep(deadline - performance.now());
      if (performance.now() >= deadline) break;
    }
    if (this.error) throw this.error;
    return this.closed ? undefined : this.events.pop();
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Event> {
    try {
      while (!this.closed) {
        const event = this.events.pop();
        if (event) yield event;
        else await this.sleep(Infinity);
      }
      if (this.error) throw this.error;
    } finally {
      this.close();
    }
  }

  /** Several attempts may run at once. The first that learns the present version stays. */
  private async openNow(attempts: Attempts): Promise<void> {
    const streams: Stream<WatchResponse>[] = [];
    try {
      const { stream, answers } = await this.session.retry(attempts, async (link) => {
        const stream = link.open(KEY_VALUE.Watch, this.headers);
        streams.push(stream);
        stream.sendLast(encode(KEY_VALUE.Watch, this.request));
        for (const answers: WatchResponse[] = []; ;) {
          const answer = await within(attempts.limitMs(), stream.receive(), link.address);
          answers.push(answer);
          const hasEnded = answer.historyBroken || answer.compacted !== "0";
          if (hasEnded || answer.progress !== "0") return { stream, answers };
        }
      });
      for (const answer of answers) this.take(answer);
      this.stream = stream;
    } finally {
      for (const stream of streams) if (stream !== this.stream) stream.close();
    }
  }

  private fail(error: Error): void {
    if (!this.closed) this.error = error;
    this.close();
  }

  private wake(): void {
    for (const wake of this.sleepers) wake();
  }

  /** Until the next answer. The read outlasts a sleeper whose time is up. */
  private sleep(timeoutMs: number): Promise<void> {
    if (!this.reading) {
      this.reading = true;
      void this.readSomewhere().catch((error: Error) => this.fail(error)).then(() => {
        this.reading = false;
        this.wake();
      });
    }
    return new Promise((resolve) => {
      const wake = (): void => {
        this.sleepers.delete(wake);
        clearTimeout(timer);
        resolve();
      };
      const timer = timeoutMs < Infinity ? setTimeout(wake, timerMs(timeoutMs)) : undefined;
      this.sleepers.add(wake);
    });
  }

  private async readSomewhere(): Promise<void> {
    for (const attempts = new Attempts(Infinity); !this.closed;) {
      const address = this.stream?.link.address ?? this.session.address();
      let link: Link | undefined;
      try {
        link = this.stream?.link ?? await this.session.link(attempts);
        return await this.read(link, this.silenceMs);
      } catch (error) {
        const failure = this.session.judge(asFailure(error), address, attempts);
        if (this.closed) return;
        if (failure.isFinal) throw failure.notDone();
        if (failure.code === Code.DEADLINE_EXCEEDED && link) this.silenceMs *= 2;
        this.session.passOver(address, failure.isBusy() ? undefined : link);
        await attempts.pause(failure.pauseMs);
      }
    }
  }

  private async read(link: Link, timeoutMs: number): Promise<void> {
    if (this.closed) return;
    try {
      if (!this.stream) {
        this.request.after = toVersion(this.after);
        this.stream = link.open(KEY_VALUE.Watch, this.headers);
        this.stream.sendLast(encode(KEY_VALUE.Watch, this.request));
      }
      this.take(await within(timeoutMs, this.stream.receive(), link.address));
    } catch (error) {
      this.dropStream();
      if (!this.closed) throw error;
    }
  }

  private dropStream(): void {
    this.stream?.close();
    this.stream = undefined;
  }

  private take(answer: WatchResponse): void {
    if (answer.historyBroken) {
      throw new HistoryBroken("a restore or an unsafe recovery may have undone reported events; "
        + "scan the keys, and watch after the scan's version");
    }
    if (answer.compacted !== "0") {
      throw new Compacted(`the history up to version ${answer.compacted} is gone; scan the keys, `
        + "and watch after the scan's version");
    }
    const events: Event[] = [];
    for (const told of answer.events) {
      const { key, deleted, previousValue } = told;
      const name = key.toString("latin1");
      const row = newRow(key, told);
      if (row.version <= (this.newest.get(name) ?? 0n)) continue;
      this.newest.set(name, row.version);
      const previousVersion = BigInt(told.previousVersion);
      const event: Event = Object.assign(row, { deleted, previousVersion, previousValue });
      if (told.expired) event.expired = true;
      events.push(event);
    }
    this.events = events.reverse().concat(this.events);
    this.progressBefore = this.after;
    if (BigInt(answer.progress) <= this.after) return;
    this.after = BigInt(answer.progress);
    this.silenceMs = SILENCE_MS;
    for (const [name, version] of this.newest) if (version <= this.after) this.newest.delete(name);
  }
}
