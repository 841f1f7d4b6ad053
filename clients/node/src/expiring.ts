// A lone put with a time to live.
import { createHash } from "node:crypto";

import { promised } from "./wire";
import type { WriteRequest } from "./writes";

function isLoneExpiringPut(write: WriteRequest): boolean {
  const { operations, guards, holdEnds, idempotencyKey } = write;
  return operations.length === 1 && Boolean(operations[0].ttlMs) && operations[0].put !== undefined
    && !operations[0].keepTtl && guards.length === 0 && !holdEnds?.length && !idempotencyKey;
}

/**
 * The request's record includes that field, so a repeat must have the same, also one of a put that
 * an earlier release has sent.
 */
export function withFallbackLease(write: WriteRequest): WriteRequest {
  if (!isLoneExpiringPut(write)) return write;
  const [{ key, ttlMs }] = write.operations;
  const parts = [Number(ttlMs), promised(write.requestId).toString("hex"), key.toString("hex")];
  const digest = createHash("sha256").update(parts.join()).digest();
  return { ...write, fallbackLease: String(digest.readBigUInt64BE() >> 1n | 1n) };
}
