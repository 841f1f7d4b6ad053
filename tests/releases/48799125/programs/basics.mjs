// Prints, serializes and compares results.
import { inspect, isDeepStrictEqual } from "node:util";

import { add, Client } from "flotilla-client";

inspect.defaultOptions.breakLength = Infinity;
const db = new Client(undefined, { timeoutMs: 60_000 });
const events = await db.watch("n");
const written = await db.write([add("n", 2)]);
const committed = await db.transact(async (txn) => (await txn.get("n")).text);
for (const each of [written, committed]) {
  console.log(each, isDeepStrictEqual(each, structuredClone(each)));
  console.log(JSON.stringify(each, (_, value) => typeof value === "bigint" ? `${value}` : value));
}
for await (const event of events) {
  console.log(event, await db.get("n"));
  break;
}
const hold = await db.hold([add("n", 1)], { ttlMs: 60_000 });
const { id, numbers, replayed } = await db.confirm(hold.id);
console.log(hold.numbers, id === hold.id, numbers, replayed);
const lease = await db.lease(60_000);
console.log((await db.put("k", "", { lease: lease.id })).id === lease.id);
await lease.revoke();
const error = await db.write([add("n", 1, { maximum: 3 })]).catch((each) => each);
console.log(error.name, error.reason, error.key, error.number);
db.close();
