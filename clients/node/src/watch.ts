// A watch that outlives its streams.
import { Compacted } from "./errors";
import { asFailure, Code, encode, within, type Link, type Stream } from "./link";
import { Attempts, type Session } from "./session";
import { checkOptions, Row, toSpan, toVersion, type Event, type Span } from "./values";
import { KEY_VALUE, type WatchRequest, type WatchResponse } from "./wire";

// A server that answers pings may be cut off from its cluster, so a silent stream is given up. But
// a long catch-up is silent too, so the time doubles until there is progress.
const SILENCE_MS = 30_000;

export interface WatchOptions {
  /** The changes after this version; by default, from now on. */
  after?: bigint;
  /** Sorts the events of all keys by version. */
  ordered?: boolean;
  /** Events have `previousValue`. */
  previousValues?: boolean;
}

/**
 * Each change of each key, once and in order. It reconnects for as long as it takes. Leaving a
 * `for await` loop closes it.
 */
export class Watch implements AsyncIterable<Event> {
  private stream?: Stream<WatchResponse>;
  private closed = false;
  private silenceMs = SILENCE_MS;
  private events: Event[] = []; // the next one is last
  private progressBefore: bigint; // those events
  private readonly newest = new Map<string, bigint>(); // above `after`, which a new stream repeats

  private constructor(
    private readonly session: Session,
    private readonly request: WatchRequest,
    private after: bigint,
  ) {
    this.progressBefore = after;
  }

  /** @internal */
  static async begin(session: Session, span: Span, options: WatchOptions): Promise<Watch> {
    checkOptions(options, "after", "ordered", "previousValues");
    const { after = 0n, ordered, previousValues } = options;
    const request = { intervals: [toSpan(span)], ordered, previousValues };
    const watch = new Watch(session, request, BigInt(toVersion(after)));
    const attempts = session.reading();
    while (watch.after === 0n) {
      await session.retry(attempts, (link) => watch.read(link, attempts.shareMs()));
    }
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
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Event> {
    try {
      while (!this.closed) {
        const event = this.events.pop();
        if (event) yield event;
        else await this.readSomewhere();
      }
    } finally {
      this.close();
    }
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
        this.session.passOver(address);
        await attempts.pause(failure.pauseMs);
      }
    }
  }

  private async read(link: Link, timeoutMs: number): Promise<void> {
    if (this.closed) return;
    try {
      if (!this.stream) {
        this.request.after = toVersion(this.after);
        this.stream = link.open(KEY_VALUE.Watch);
        this.stream.sendLast(encode(KEY_VALUE.Watch, this.request));
      }
      this.take(await within(timeoutMs, this.stream.receive(), link.address));
    } catch (error) {
      this.dropStream();
      throw error;
    }
  }

  private dropStream(): void {
    this.stream?.close();
    this.stream = undefined;
  }

  private take(answer: WatchResponse): void {
    if (answer.compacted !== "0") {
      throw new Compacted(`the history up to version ${answer.compacted} is gone; scan the keys, `
        + "and watch after the scan's version");
    }
    const events: Event[] = [];
    for (const { key, value, deleted, previousValue, ...versions } of answer.events) {
      const name = key.toString("latin1");
      const row = new Row(key, value, BigInt(versions.version));
      if (row.version <= (this.newest.get(name) ?? 0n)) continue;
      this.newest.set(name, row.version);
      const previousVersion = BigInt(versions.previousVersion);
      events.push(Object.assign(row, { deleted, previousVersion, previousValue }));
    }
    this.events = events.reverse().concat(this.events);
    this.progressBefore = this.after;
    if (BigInt(answer.progress) <= this.after) return;
    this.after = BigInt(answer.progress);
    this.silenceMs = SILENCE_MS;
    for (const [name, version] of this.newest) if (version <= this.after) this.newest.delete(name);
  }
}
