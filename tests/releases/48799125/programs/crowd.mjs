// A thousand transactions are inside their functions at once.
import { Client } from "flotilla-client";

const COUNT = 1000;
const db = new Client(undefined, { timeoutMs: 90_000 });
const inside = new Set();
let release;
const everyone = new Promise((resolve) => (release = resolve));
await Promise.all(Array.from({ length: COUNT }, (_, n) => db.transact(async (txn) => {
  await txn.get(`seat/${n}`);
  if (inside.add(n).size === COUNT) release();
  await everyone;
  txn.add(`seat/${n}`, 1);
})));
console.log((await db.scan("seat/").toArray()).reduce((sum, row) => sum + row.number, 0n));
db.close();
