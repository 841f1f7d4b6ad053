// The deadlines of keys. deadline_clients_test.py provides the cluster.
import assert from "node:assert/strict";
import { test } from "node:test";

import {
  add, Client, insert, Invalid, max, min, put, Refused,
} from "../../../clients/node/dist/index.js";

const ttlMs = 3_600_000;
const FAR = new Date("2100-01-02T03:04:05.006Z");
const PAST = new Date("2002-01-01Z");
const OPERATIONS = { put, insert, add, max, min };
const OPERANDS = { put: "1", insert: "1", add: 1, max: 1, min: 1 };
let tests = 0;

const deadlines = async (db, prefix) =>
  (await db.scan(prefix).toArray()).map((row) => row.expiresAt);
const assertInAnHour = (deadline) => assert.ok(Math.abs(deadline - Date.now() - ttlMs) < 300_000);

function withClient(name, body) {
  test(name, { timeout: 120_000 }, async () => {
    const db = new Client(undefined, { timeoutMs: 60_000 });
    await body(db, `node/${tests++}/`).finally(() => db.close());
  });
}

withClient("every operation takes every option", async (db, prefix) => {
  const ways = {
    write: (name, key, options) => db.write([OPERATIONS[name](key, OPERANDS[name], options)]),
    txn: (name, key, options) => db.transact((txn) => txn[name](key, OPERANDS[name], options)),
    shortcut: (_, key, options) => db.put(key, "1", options),
  };
  for (const [way, write] of Object.entries(ways)) {
    for (const name of way === "shortcut" ? ["put"] : Object.keys(OPERATIONS)) {
      const key = `${prefix}${way}/${name}/`;
      await write(name, `${key}a`, { ttlMs });
      await write(name, `${key}b`, { expiresAt: FAR, keepTtl: true });
      if (name !== "insert") {
        await write(name, `${key}b`, { keepTtl: true });
        await write(name, `${key}b`, { ttlMs, keepTtl: true });
      }
      const [relative, absolute] = await deadlines(db, key);
      assertInAnHour(relative);
      assert.deepEqual(absolute, FAR, key);
      if (name === "insert") continue;
      await write(name, `${key}b`);
      assert.equal((await deadlines(db, key))[1], undefined, key);
    }
  }
});

withClient("every read tells the deadline", async (db, key) => {
  const keys = [`${key}expiring`, `${key}permanent`];
  await db.write([put(keys[0], "", { expiresAt: FAR }), put(keys[1], "")]);
  const check = async (reader) => {
    for (const rows of [
      [await reader.get(keys[0]), await reader.get(keys[1])], await reader.getMany(keys),
      await reader.scan(key).toArray(),
    ]) {
      assert.deepEqual(rows.map((row) => row.expiresAt), [FAR, undefined]);
      assert.equal(JSON.parse(JSON.stringify(rows[0])).expiresAt, FAR.toISOString());
      assert.deepEqual(Object.keys(rows[1]), ["key", "value", "version"]);
    }
  };
  await db.transact(async (txn) => {
    await check(txn);
    txn.put(keys[0], "new", { keepTtl: true });
    assert.equal((await txn.get(keys[0])).expiresAt, undefined);
  });
  await check(db);
});

withClient("a watch tells an expiry from a deletion", async (db, key) => {
  const watch = await db.watch(key);
  await db.put(key, "", { expiresAt: FAR });
  await db.delete(key);
  await db.put(key, "", { ttlMs: 1000 });
  const events = [];
  for await (const { deleted, expired, expiresAt } of watch) {
    if (events.push([deleted, expired, expiresAt]) === 4) break;
  }
  const due = events[2][2];
  assert.ok(due);
  assert.deepEqual(events, [
    [false, undefined, FAR], [true, undefined, undefined], [false, undefined, due],
    [true, true, due],
  ]);
});

withClient("a bulk put carries deadlines", async (db, key) => {
  await db.write([put(`${key}from/a`, "", { expiresAt: FAR }), put(`${key}from/b`, "")]);
  const rows = await db.scan(`${key}from/`).toArray();
  await db.putBulk([
    ...rows.map((row) => ({ ...row, key: `${row.key}`.replace("from", "to") })),
    { key: `${key}to/c`, value: "", expiresAt: PAST },
    { key: `${key}to/d`, value: "", expiresAt: FAR }, [`${key}to/d`, ""],
  ]);
  assert.deepEqual(await deadlines(db, `${key}to/`), [FAR, undefined, undefined]);
  await db.putBulk(db.scan(`${key}from/`), { ttlMs });
  await db.putBulk([[`${key}from/c`, ""]], { ttlMs });
  const [own, ofRow, ofPair] = await deadlines(db, `${key}from/`);
  assert.deepEqual(own, FAR);
  [ofRow, ofPair].forEach(assertInAnHour);
});

withClient("keepTtl makes another request", async (db, key) => {
  await db.put(key, "", { ttlMs, requestId: key });
  await assert.rejects(db.put(key, "", { ttlMs, keepTtl: true, requestId: key }), Refused);
});

withClient("mistakes write nothing", async (db, key) => {
  for (const options of [{ expiresAt: Date.now() }, { keepTtl: "false" }, { keepTTL: true }]) {
    await assert.rejects(db.put(key, "", options), TypeError);
    assert.throws(() => max(key, 1, options), TypeError);
    await assert.rejects(db.transact((txn) => txn.min(key, 1, options)), TypeError);
  }
  for (const options of [
    { expiresAt: new Date(0) }, { expiresAt: new Date(NaN) }, { ttlMs, expiresAt: FAR },
    { expiresAt: FAR, lease: 1n }, { keepTtl: true, lease: 1n },
  ]) {
    await assert.rejects(db.put(key, "", options), Invalid);
  }
  await assert.rejects(db.putBulk([[key, ""]], { ttlMs: 60 }), Invalid);
  for (const bad of [{ deleted: true }, { ttlMs }, { expiresAt: FAR.toISOString() }]) {
    await assert.rejects(db.putBulk([{ key, value: "", ...bad }]), { name: "Incomplete" });
  }
  assert.equal(await db.get(key), undefined);
});
