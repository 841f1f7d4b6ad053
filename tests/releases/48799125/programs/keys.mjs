// Prints, serializes and compares results, with and without idempotency keys.
import { inspect, isDeepStrictEqual } from "node:util";

import { add, Client } from "flotilla-client";

inspect.defaultOptions.breakLength = Infinity;
const db = new Client(undefined, { timeoutMs: 60_000 });
const lease = await db.lease(60_000);
const hold = await db.hold([add("n", 1)], { ttlMs: 60_000 });
for (const each of [
  hold, await db.confirm(hold.name), await db.holdStatus(hold.id),
  await db.put("k", Buffer.of(0xff), { lease: lease.id }), await db.get("k"),
  await db.write([add("n", 2)], { idempotencyKey: "js-write", result: "paid" }),
  await db.write([add("n", 5)], { idempotencyKey: "js-write" }),
  await db.transact(() => "booked", { idempotencyKey: "js-transact" }),
  await db.transact(() => ({ sums: [1n] })), await db.outcome("js-never", { key: "n" }),
]) {
  console.log(each, JSON.stringify(each), isDeepStrictEqual(each, { ...each }));
}
const error = await db.write([add("n", 1, { maximum: 3 })]).catch((each) => each);
console.log(JSON.stringify([lease, { ...error.toJSON(), message: "" }]));
await lease.revoke();
db.close();
