// A lone put with a time to live. Before cluster version 10, its key gets a lease of its own.
import { createHash } from "node:crypto";

import { Denied, FlotillaError, Invalid, Refused } from "./errors";
import { askLease, writeWithLease } from "./leases";
import type { Session } from "./session";
import type { CallOptions, Written } from "./values";
import { promised } from "./wire";
import { written, type WriteRequest } from "./writes";

const TIDY_MS = 1000;

/** A repeated put must be the same write, so its lease's id follows from the request. */
function leaseIdOf({ requestId, operations }: WriteRequest, ttlMs: number): bigint {
  const parts = [ttlMs, promised(requestId).toString("hex"), operations[0].key.toString("hex")];
  return createHash("sha256").update(parts.join()).digest().readBigUInt64BE() >> 1n | 1n;
}

async function grant(
  session: Session, id: string, ttlMs: number, options: CallOptions,
): Promise<void> {
  for (const attempts = session.reading(options); ;) {
    const { result } = await askLease(session, "GrantLease", { id, ttlMs }, attempts);
    if (result !== "EXISTS") return;
    try { // or the key would get only what is left
      await askLease(session, "RenewLease", { id }, attempts);
      return;
    } catch (error) {
      if (!(error instanceof Refused) || !await attempts.pause()) throw error;
    }
  }
}

/** Only once the put is decided. An earlier attempt may have attached the key to the same lease. */
async function revokeIfUnused(session: Session, id: string): Promise<void> {
  const attempts = session.reading({ timeoutMs: TIDY_MS });
  try {
    const { keys, more } = await askLease(session, "GetLease", { id, withKeys: true }, attempts);
    if (keys.length === 0 && !more) await askLease(session, "RevokeLease", { id }, attempts);
  } catch (error) {
    if (!(error instanceof FlotillaError)) throw error; // otherwise the lease is left to expire
  }
}

async function putWithOwnLease(
  session: Session, write: WriteRequest, ttlMs: number, options: CallOptions,
): Promise<Written> {
  const lease = leaseIdOf(write, ttlMs);
  await grant(session, String(lease), ttlMs, options);
  try {
    const done = await writeWithLease(session, lease, write, options);
    if (done.replayed) await revokeIfUnused(session, String(lease));
    return done;
  } catch (error) {
    if (error instanceof Refused || error instanceof Invalid || error instanceof Denied) {
      await revokeIfUnused(session, String(lease));
    }
    throw error;
  }
}

export function isLoneExpiringPut(write: WriteRequest): boolean {
  const { operations, guards, holdEnds, idempotencyKey } = write;
  return operations.length === 1 && Boolean(operations[0].ttlMs) && operations[0].put !== undefined
    && guards.length === 0 && !holdEnds?.length && !idempotencyKey;
}

export async function putExpiring(
  session: Session, lone: WriteRequest, options: CallOptions,
): Promise<Written> {
  const { ttlMs, ...operation } = lone.operations[0];
  const write = { ...lone, fallbackLease: String(leaseIdOf(lone, Number(ttlMs))) };
  try {
    const reply = await session.piped({ write }, session.writing(options, write));
    return written(write, promised(reply.write));
  } catch (error) { // if the put itself is at fault, that is said again below
    if (!(error instanceof Invalid)) throw error;
  }
  return putWithOwnLease(session, { ...lone, operations: [operation] }, Number(ttlMs), options);
}
