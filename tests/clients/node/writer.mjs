// The Node client as tests/clients/README.md describes a writer.
import { setTimeout as sleep } from "node:timers/promises";

import { add, Client, insert } from "../../../clients/node/dist/index.js";

const PREFIX = "TypeScript/";
const COUNT = "TypeScript-count";
const db = new Client();

async function report(events) {
  try {
    for await (const { key } of events) console.log(`event ${key.subarray(PREFIX.length)}`);
  } catch (error) {
    console.log(`watch-ended ${error.name} ${error.message}`);
  }
}

function book(number) {
  const key = PREFIX + number;
  if (number % 3 > 0) return db.write([insert(key, "x"), add(COUNT, 1)]);
  return db.transact(async (txn) => {
    await txn.get(COUNT);
    txn.insert(key, "x");
    txn.add(COUNT, 1);
  });
}

await db.put("TypeScript-lease", "x", { lease: (await db.lease(12_000)).id });
void report(await db.watch(PREFIX));
for (let number = 0; ; number++) {
  try {
    await book(number);
    console.log(`done ${number}`);
  } catch (error) {
    console.log(`${error.name} ${number} ${error.message}`);
  }
  await sleep(Number(process.argv[2]) * 1000);
}
