// For each number that it reads, begins so many writes across ranges at once, and prints `ok`.
// Their anchors begin with each of the given letters in turn.
import { createInterface } from "node:readline";

import { add, Client } from "../../../clients/node/dist/index.js";

const [addresses, letters] = process.argv.slice(2);
const db = new Client(addresses, { timeoutMs: 60_000 });
for await (const line of createInterface({ input: process.stdin })) {
  await Promise.all(Array.from({ length: Number(line) }, (_, number) => db.write(
    [number, number + 1].map(
      (at) => add(`${letters[at % letters.length]}-crowd`, 1, { escrow: true })))));
  console.log("ok");
}
db.close();
