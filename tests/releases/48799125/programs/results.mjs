// Prints the answers about a span, and the results of bulk puts, of writes with a ttl, and of long
// and scoped transactions.
import { inspect } from "node:util";

import { Client, Incomplete, insert, put } from "flotilla-client";

inspect.defaultOptions.breakLength = Infinity;
const HOUR = { ttlMs: 3_600_000 };

async function storeTotal(txn) {
  const seats = await txn.scan("seat/", { lock: true }).toArray();
  txn.put("taken", `${seats.length} ${(await txn.get("session", { snapshot: true })).text}`, HOUR);
}

const db = new Client(undefined, { timeoutMs: 60_000 });
console.log(await db.putBulk([0, 1, 2, 3].map((number) => [`seat/${number}`, "free"])));
console.log(await db.count("seat/", { at: await db.currentVersion() }),
  await db.splitKeys("seat/", 2), await db.estimate("seat/"));
await db.putBulk([["row/1", "v"], [`row/${"2".repeat(5000)}`, "v"]]).catch(
  (error) => console.log(error instanceof Incomplete, error.written, error.cause.name));

for (let run = 0; run < 2; run++) {
  console.log(await db.write([put("session", "ada", HOUR), insert("token", "t", HOUR)],
    { idempotencyKey: "js-0.7.0 login" }));
}
for (let run = 0; run < 2; run++) {
  const done = await db.transact(storeTotal, { idempotencyKey: "js-0.7.0 total", scope: "taken" });
  console.log(done.value, done.replayed, (await db.get("taken")).text);
}
db.close();
