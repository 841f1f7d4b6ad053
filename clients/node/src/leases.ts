// Leases that renew themselves, and locks on top of them.
import { setTimeout as sleep } from "node:timers/promises";

import { Compacted, Conflict, Invalid, quoted, Refused, Unavailable } from "./errors";
import { withJson } from "./json";
import type { Attempts, Session } from "./session";
import { checkOptions, timerMs, toInt64, toTtlMs, type CallOptions, type Written } from "./values";
import { Waiter } from "./waiter";
import { Watch } from "./watch";
import { KEY_VALUE, promised, type LeaseRequest, type LeaseResponse } from "./wire";
import { ifVersion, withId, written, type Step, type WriteRequest } from "./writes";

const RENEW_PAUSE_MS = 100;
const ABORTED_REVOKE_MS = 1000;

type LeaseMethod = `${"Grant" | "Renew" | "Revoke" | "Get" | "WriteWith"}Lease`;

export async function askLease(
  session: Session, method: LeaseMethod, request: LeaseRequest, attempts: Attempts,
): Promise<LeaseResponse> {
  const urgent = method === "RenewLease"; // a crowd of calls must not cost the client its locks
  const answer = await session.unary(KEY_VALUE[method], request, attempts, urgent);
  if (answer.result === "NOT_FOUND") {
    throw new Refused("the lease has ended, or never existed", "ended");
  }
  return answer;
}

export function checkLeased(write: WriteRequest): void {
  if (write.idempotencyKey) {
    throw new Invalid("a write with a lease takes no idempotencyKey; give a requestId");
  }
}

function toOptions(given: number | CallOptions = {}): CallOptions {
  if (typeof given !== "object") return { timeoutMs: given };
  checkOptions(given, "timeoutMs", "signal");
  return given;
}

export async function writeWithLease(
  session: Session, lease: bigint, write: WriteRequest, options: CallOptions,
): Promise<Written> {
  checkLeased(write);
  const request = { id: toInt64(lease), write };
  const attempts = session.writing(options, write, false);
  const answer = await askLease(session, "WriteWithLease", request, attempts);
  return withId(written(write, promised(answer.write)), request.id);
}

/** Keys that are written with `{ lease: lease.id }` are deleted when it ends. */
export class Lease {
  private ended = false;

  private constructor(
    private readonly session: Session, readonly id: bigint, readonly ttlMs: number,
    private until: number,
  ) {}

  /** @internal One that is granted twice does no harm: the other expires. */
  static async grant(
    session: Session, ttlMs: number, keepAlive: boolean, options: CallOptions,
  ): Promise<Lease> {
    const request = { ttlMs: toTtlMs(ttlMs) };
    const until = performance.now() + ttlMs;
    const answer = await askLease(session, "GrantLease", request, session.reading(options));
    const lease = new Lease(session, BigInt(promised(answer.lease).id), ttlMs, until);
    const failedOver = until - performance.now() < ttlMs / 2;
    if (failedOver) await lease.renew({ timeoutMs: options.timeoutMs, signal: options.signal });
    if (keepAlive) void lease.keepAlive();
    return lease;
  }

  /** False once it has ended, or while its renewal is overdue. */
  get alive(): boolean {
    return !this.ended && performance.now() < this.until;
  }

  toJSON(): Record<string, unknown> {
    return { id: String(this.id), ttlMs: this.ttlMs, alive: this.alive };
  }

  /** Restarts its time to live. Throws Refused if it has ended. */
  async renew(timeoutMs?: number | CallOptions): Promise<void> {
    const until = performance.now() + this.ttlMs;
    await this.ask("RenewLease", this.session.reading(toOptions(timeoutMs)));
    this.until = Math.max(this.until, until);
  }

  /** The milliseconds that are left. Throws Refused if it has ended. */
  async timeToLive(timeoutMs?: number | CallOptions): Promise<number> {
    const answer = await this.ask("GetLease", this.session.reading(toOptions(timeoutMs)));
    return Number(promised(answer.lease).leftMs);
  }

  /** Ends it and deletes its keys, unless that has already happened. */
  async revoke(timeoutMs?: number | CallOptions): Promise<void> {
    const attempts = this.session.writing(toOptions(timeoutMs));
    this.ended = true;
    try {
      await this.ask("RevokeLease", attempts);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
    }
  }

  private async ask(method: LeaseMethod, attempts: Attempts): Promise<LeaseResponse> {
    try {
      return await askLease(this.session, method, { id: toInt64(this.id) }, attempts);
    } catch (error) {
      this.ended ||= error instanceof Refused;
      throw error;
    }
  }

  private async keepAlive(): Promise<void> {
    const aheadMs = this.ttlMs * 2 / 3;
    for (;;) {
      const pauseMs = Math.max(this.until - performance.now() - aheadMs, RENEW_PAUSE_MS);
      await sleep(timerMs(pauseMs), undefined, { ref: false });
      if (this.ended) return;
      try {
        await this.renew(aheadMs);
      } catch (error) {
        if (!(error instanceof Unavailable)) return; // `alive` tells the owner
      }
    }
  }
}

/** A holder that pauses can lose its lock unawares, so add `guard` to its writes. */
export interface Lock {
  /** For fencing in other systems: each holder has a greater one. */
  readonly token: bigint;
  /** Refuses a write once the lock is lost. */
  readonly guard: Step;
  /** Whether its lease is alive, and its watch has seen no change of the key. */
  readonly held: boolean;
}

interface Wish {
  key: Buffer;
  value: Buffer;
  signal?: AbortSignal;
}

function only(key: Buffer): { start: Buffer; end: Buffer } {
  return { start: key, end: Buffer.concat([key, Buffer.of(0)]) };
}

async function holderOf(session: Session, wish: Wish) {
  const get = { key: wish.key, mode: "READ_MODE_SNAPSHOT" } as const;
  return promised((await session.piped({ get }, session.reading(wish))).get);
}

/** The token, or 0 to begin again with a new lease, as when an outage has ended this one. */
async function acquire(
  session: Session, lease: Lease, wish: Wish, deadline: number,
): Promise<bigint> {
  try {
    const waiter = new Waiter(session, lease.id, wish.key, wish.value, wish.signal);
    const token = await waiter.standInLine(deadline);
    if (token === 0n) throw new Conflict(`${quoted(wish.key)} is still locked after waitMs`);
    if (!lease.alive) await lease.renew({ signal: wish.signal }); // after a late replay
    return token;
  } catch (error) {
    if (error instanceof Refused && error.reason === "ended") return 0n;
    throw error;
  }
}

async function runHolding<T>(
  session: Session, lease: Lease, wish: Wish, token: bigint,
  body: (lock: Lock) => T | Promise<T>,
): Promise<T> {
  const { key, signal } = wish;
  const watchKey = (after: bigint): Promise<Watch> =>
    Watch.begin(session, only(key), { after, ordered: false }, signal,
      { "flotilla-holds-lock": "1" });
  let events = await watchKey(token);
  let lost = false;
  const lose = (): boolean => (lost = true);
  // Without its watch, a holder cannot tell whether it still has the key.
  const awaitLoss = (): Promise<unknown> => events[Symbol.asyncIterator]().next().catch(
    async (error) => {
      if (!(error instanceof Compacted)) return; // which a switch to a standby causes too
      const { version, asOf } = await holderOf(session, wish);
      events = await watchKey(BigInt(asOf));
      if (BigInt(version) === token && !lost) await awaitLoss();
    });
  void awaitLoss().then(lose, lose).finally(() => events.close());
  const guard = ifVersion(key, token);
  try {
    return await body(withJson({ token, guard, get held() { return !lost && lease.alive; } }));
  } finally {
    lose();
    events.close();
  }
}

export async function withLock<T>(
  session: Session, wish: Wish, body: (lock: Lock) => T | Promise<T>,
  { ttlMs, waitMs }: { ttlMs: number; waitMs: number },
): Promise<T> {
  for (const deadline = performance.now() + waitMs; ;) {
    const lease = await Lease.grant(session, ttlMs, true, wish);
    try {
      const token = await acquire(session, lease, wish, deadline);
      if (token > 0n) return await runHolding(session, lease, wish, token, body);
    } finally {
      const patienceMs = wish.signal?.aborted ? ABORTED_REVOKE_MS : ttlMs;
      // An error from here would pass for the outcome of the body's last write.
      await lease.revoke(Math.min(patienceMs, session.timeoutMs)).catch((error: Error) => {
        process.emitWarning(`the lock ${quoted(wish.key)} is left to expire: ${error.message}`);
      });
    }
  }
}
