// puts.mjs etcd3|flotilla ADDRESS IN_FLIGHT SECONDS: prints the puts per second.
import { randomBytes } from "node:crypto";
import { createRequire } from "node:module";

import { Client } from "../../clients/node/dist/index.js";

const WARM_UP_MS = 2000;
const KEYS = 20000;
const VALUE_BYTES = 256;

/** @typedef {{ put(key: string, value: Buffer): Promise<unknown>, close(): void }} Store */

/** @type {(hosts: string) => Store} */
function etcd3(hosts) {
  const { Etcd3 } = createRequire(new URL("../../build/etcd-test/node/", import.meta.url))("etcd3");
  const etcd = new Etcd3({ hosts });
  return { put: (key, value) => etcd.put(key).value(value).exec(), close: () => etcd.close() };
}

const [client, address, inFlight, seconds] = process.argv.slice(2);
const db = client === "etcd3" ? etcd3(address) : new Client(address);
const values = Array.from({ length: KEYS }, () => randomBytes(VALUE_BYTES));
const begin = Date.now() + WARM_UP_MS;
const end = begin + 1000 * Number(seconds);
let count = 0;

await Promise.all(Array.from({ length: Number(inFlight) }, async () => {
  while (Date.now() < end) {
    const number = Math.floor(Math.random() * KEYS);
    await db.put(`kv/${number}`, values[number]);
    if (Date.now() >= begin && Date.now() < end) count++;
  }
}));
db.close();
console.log(`${count / Number(seconds)}`);
