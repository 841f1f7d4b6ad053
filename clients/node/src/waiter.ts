// Waiting in the server's line for a lock.
import { Refused } from "./errors";
import { Attempts, type Session } from "./session";
import { toBytes, toInt64, type Data } from "./values";
import { KEY_VALUE, promised, type LeaseResponse } from "./wire";

const ROUND_MS = 10_000; // the next call finds out whether the server still serves

/** It has a lease of its own, whose end takes it out of the line. */
export class Waiter {
  private readonly request: { lease: string; key: Buffer; value: Buffer };

  constructor(
    private readonly session: Session, lease: bigint, key: Buffer, value: Data,
    private readonly signal?: AbortSignal,
  ) {
    this.request = { lease: toInt64(lease), key, value: toBytes(value) };
  }

  /** The token, or 0 at the deadline. */
  async standInLine(deadline: number): Promise<bigint> {
    for (;;) {
      const answer = await this.round(Math.min(deadline - performance.now(), ROUND_MS));
      if (answer.result === "NOT_FOUND") {
        throw new Refused("the lease has ended, or never existed", "ended");
      }
      if (answer.result === "DONE") return BigInt(promised(answer.write).version);
      if (!(performance.now() < deadline)) return 0n;
    }
  }

  private round(leftMs: number): Promise<LeaseResponse> {
    const keepPlace = leftMs > 0;
    const waitMs = keepPlace ? Math.ceil(leftMs) : 0;
    const attempts = new Attempts(this.session.timeoutMs + waitMs, this.signal, this.session.pace);
    attempts.waitMs = waitMs;
    return attempts.abortable(this.session.atHome(attempts, (link, race) => {
      const request = { ...this.request, waitMs: attempts.waitMs, keepPlace };
      attempts.waitMs = 0; // the other attempts must fit into the time that is left
      return link.call(KEY_VALUE.Lock, request, attempts.limitMs(), race);
    }));
  }
}
