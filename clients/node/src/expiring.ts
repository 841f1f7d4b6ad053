// A put with a time to live: a lease for that one key.
import { createHash } from "node:crypto";

import { Denied, FlotillaError, Invalid, Refused } from "./errors";
import { askLease, checkLeased, writeWithLease } from "./leases";
import type { Session } from "./session";
import { toTtlMs, type CallOptions, type Written } from "./values";
import { promised } from "./wire";
import type { WriteRequest } from "./writes";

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

export async function putExpiring(
  session: Session, write: WriteRequest, ttlMs: number, options: CallOptions,
): Promise<Written> {
  checkLeased(write);
  const lease = leaseIdOf(write, toTtlMs(ttlMs));
  await grant(session, String(lease), toTtlMs(ttlMs), options);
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
