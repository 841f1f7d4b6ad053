// A snapshot whose hold outlives its streams.
import { asFailure, encode, within, type Stream } from "./link";
import { Attempts, type Session } from "./session";
import { toMoment, type CallOptions, type Moment } from "./values";
import { KEY_VALUE, type HoldSnapshotResponse } from "./wire";

const SILENCE_MS = 18_000; // a server confirms the hold every 5 s

export interface SnapshotOptions extends CallOptions {
  /** A recent version or time, or one that another snapshot holds. The default is now. */
  at?: Moment;
}

/**
 * Keeps a version readable until it is closed. Any client may read `at` its `version`. If its
 * server fails, it goes on at another.
 */
export class Snapshot {
  private stream?: Stream<HoldSnapshotResponse>;
  private readonly closing = new AbortController();
  private failure?: Error;

  private constructor(
    private readonly session: Session,
    private request: { version: string; holder?: string },
  ) {}

  /** @internal */
  static async begin(session: Session, options: SnapshotOptions): Promise<Snapshot> {
    const snapshot = new Snapshot(session, { version: toMoment(options.at ?? 0n) });
    void snapshot.keep(await snapshot.hold(session.reading(options)));
    return snapshot;
  }

  get version(): bigint {
    return BigInt(this.request.version);
  }

  /** Undefined until the hold has ended for good, and then why. Closing it is no error. */
  get error(): Error | undefined {
    return this.failure;
  }

  /** Gives up the hold. */
  close(): void {
    this.closing.abort();
    this.stream?.close();
  }

  /** Several attempts may run at once. The first that is answered stays. */
  private async hold(attempts: Attempts): Promise<Stream<HoldSnapshotResponse>> {
    const streams: Stream<HoldSnapshotResponse>[] = [];
    let isOver = false;
    try {
      const { stream, answer } = await this.session.retry(attempts, async (link) => {
        const stream = link.open(KEY_VALUE.HoldSnapshot);
        streams.push(stream);
        if (isOver) stream.close(); // its connection came late, and it must hold nothing
        else stream.sendLast(encode(KEY_VALUE.HoldSnapshot, this.request));
        return { stream, answer: await within(attempts.limitMs(), stream.receive(), link.address) };
      });
      this.request = { version: answer.version, holder: answer.holder };
      this.stream = stream;
      return stream;
    } finally {
      isOver = true;
      for (const stream of streams) if (stream !== this.stream) stream.close();
    }
  }

  private async keep(first: Stream<HoldSnapshotResponse>): Promise<void> {
    const { signal } = this.closing;
    try {
      for (let stream = first; ; stream = await this.hold(new Attempts(Infinity, signal))) {
        await this.follow(stream);
      }
    } catch (error) {
      if (!signal.aborted) this.failure = error as Error;
    }
  }

  /** Returns when the stream has failed, and another may do better. */
  private async follow(stream: Stream<HoldSnapshotResponse>): Promise<void> {
    const { signal } = this.closing;
    try {
      while (!signal.aborted) await within(SILENCE_MS, stream.receive(), stream.link.address);
    } catch (error) {
      const failure = asFailure(error);
      if (failure.isFinal) throw failure.notDone();
      if (!signal.aborted) this.session.passOver(stream.link.address, stream.link);
    } finally {
      stream.close();
    }
    signal.throwIfAborted();
  }
}
