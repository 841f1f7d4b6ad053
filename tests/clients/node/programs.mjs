// What real programs ask of the Node client. node_programs_test.py provides the cluster.
import assert from "node:assert/strict";
import { AsyncResource } from "node:async_hooks";
import { getEventListeners, once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import {
  Aborted, add, Client, ifAbsent, ifEquals, ifExists, ifUnchanged, ifVersion, insert, Invalid, put,
  tuples, Unknown,
} from "../../../clients/node/dist/index.js";

const range = (count) => [...Array(count).keys()];
const keysOf = async (db, key) =>
  (await db.scan(key).toArray()).map((row) => `${row.key}`.slice(key.length));
const json = (value) => JSON.parse(JSON.stringify(value));
let tests = 0;

process.on("warning", (warning) => assert.fail(warning));

function withClient(name, body) {
  test(name, { timeout: 60_000 }, async (t) => {
    const db = new Client();
    await body(db, `programs/${tests++}/`, t).finally(() => db.close());
  });
}

/** A client behind a relay, which drops the server's answers while it is `deaf`. */
async function behindRelay(t) {
  const [host, port] = process.env.FLOTILLA_ROUTER.split(":");
  const relay = createServer((near) => {
    const far = connect(Number(port), host);
    near.pipe(far);
    far.on("data", (bytes) => relay.deaf || near.write(bytes));
    for (const end of [near, far]) {
      end.on("error", () => {}).on("close", () => [near, far].forEach((each) => each.destroy()));
    }
    t.after(() => near.destroy());
  }).listen(0, "127.0.0.1");
  await once(relay, "listening");
  const client = new Client(`127.0.0.1:${relay.address().port}`);
  t.after(() => client.close() ?? relay.close());
  return [client, relay];
}

withClient("no mistaken argument means every key, or none", async (db, key) => {
  class Tenant {}
  for (const wrong of [
    Promise.resolve(key), new ArrayBuffer(2), [], new Map(), new Date(), new Tenant(), null, 5,
  ]) {
    for (const call of [
      () => db.scan(wrong), () => db.watch(wrong), () => db.deleteSpan(wrong),
      () => db.transact((txn) => txn.scan(wrong)), () => db.write([wrong]),
    ]) {
      await assert.rejects(async () => call(), TypeError);
    }
  }
  for (const call of [
    () => db.put(key, "", Promise.resolve({})), () => db.scan(key, { reverse: "false" }),
    () => db.get(key, { signal: new AbortController() }), () => add(key, 1, new Map()),
    () => db.confirm(1n, [], { stepAmounts: Promise.resolve({}) }),
    () => db.lock(key, () => {}, { waitMs: "5 s" }), () => db.write([{ operation: { key } }]),
    () => db.deleteSpan({ start: key, end: undefined }),
    () => db.deleteSpan(key, { everything: "y" }),
  ]) {
    await assert.rejects(async () => call(), TypeError);
  }
  await db.scan({}, { limit: 1, reverse: 1 }).toArray();
});

withClient("a span is counted, estimated and divided", async (db, key) => {
  await db.put(`${key}a`, "1");
  const at = await db.currentVersion();
  await db.put(`${key}b`, "2");
  assert.deepEqual([await db.count(key), await db.count(key, { at })], [2, 1]);
  assert.deepEqual(await db.estimate(key), { bytes: 2 * (Buffer.byteLength(key) + 2), rows: 2 });
  assert.deepEqual(await db.splitKeys(key, 4), [Buffer.from(`${key}b`)]);
  await assert.rejects(db.splitKeys(key, 513), Invalid);
  await assert.rejects(db.splitKeys(key), TypeError);
});

withClient("a span is deleted, and nothing beside it", async (db, key) => {
  await db.write([...range(1100).map((at) => put(`${key}a${at}`, "")), put(`${key}b`, "")]);
  for (const span of ["", {}, { start: "" }, tuples.prefix([]), { ...tuples.prefix([]) }]) {
    await assert.rejects(db.deleteSpan(span), Invalid);
  }
  await assert.rejects(db.deleteSpan(key, { everything: true }), Invalid);
  assert.equal(await db.deleteSpan(`${key}a`), 1100);
  assert.deepEqual(await keysOf(db, key), ["b"]);
});

withClient("only a span without an end needs consent", async (db) => {
  const [start, last] = [Buffer.of(0xfe), Buffer.of(0xff)];
  await db.write([put(start, ""), put(last, "")]);
  for (const span of [{ start }, { start, end: "" }]) {
    await assert.rejects(db.deleteSpan(span), /toLastKey/);
  }
  await assert.rejects(db.deleteSpan({}, { toLastKey: true }), /everything/);
  assert.throws(() => ifUnchanged({ start, end: "" }, 1n), Invalid);
  assert.throws(() => ifUnchanged(start, 1n, ""), /empty end/);
  assert.equal(await db.deleteSpan(last), 1);
  assert.equal(await db.deleteSpan({ start }, { toLastKey: true }), 1);
});

withClient("a key with a time to live ends, and its put can be repeated", async (db, key) => {
  const events = await db.watch(key);
  assert.equal(await events.poll(20), undefined);
  const options = { ttlMs: 1500, requestId: key };
  const { version } = await db.put(key, "1", options);
  assert.deepEqual(await db.put(key, "1", options), { version, numbers: [], replayed: true });
  await assert.rejects(db.put(key, "2", options), { reason: "request_id_reused" });
  assert.equal((await db.get(key)).text, "1");
  const seen = [];
  while (!seen.includes(true)) {
    const event = await events.poll(5);
    if (event) seen.push(event.deleted);
  }
  assert.deepEqual(seen, [false, true]);
  assert.equal((await db.put(key, "1", options)).replayed, true);
  await assert.rejects(db.put(key, "", { ttlMs: 1000, lease: 1n }), Invalid);
  events.close();
  await assert.rejects(events.poll(0), Invalid);
});

withClient("an aborted write that was sent is unknown, and can be settled", async (db, key, t) => {
  const [client, relay] = await behindRelay(t);
  const events = await db.watch(key);
  await client.get(key);
  relay.deaf = true;
  const stop = new AbortController();
  const steps = [add(`${key}sum`, 1), insert(`${key}order`, "")];
  const failed = client.write(steps, { signal: stop.signal }).catch((error) => error);
  const { version } = await events.poll(30_000);
  stop.abort("enough");
  const error = await failed;
  assert.ok(error instanceof Unknown && error.cause === "enough");
  const committed = { committed: true, version, anchor: Buffer.from(`${key}order`) };
  assert.deepEqual(await db.outcome(error), committed);
  await assert.rejects(db.outcome(error.requestId), /a write may have/);
  await assert.rejects(client.outcome(error, { timeoutMs: 100 }), Unknown);
  assert.deepEqual(await db.outcome(error.requestId, { steps }), committed);
  await assert.rejects(db.outcome(error.requestId, { key: `${key}sum` }), /a write may have/);
  assert.equal((await db.outcome("never", { steps: [put(key, "")] })).committed, false);
  await assert.rejects(db.put(key, "", { requestId: "never" }), { name: "Refused" });
});

withClient("an aborted commit is unknown too", async (db, key, t) => {
  const [client, relay] = await behindRelay(t);
  const stop = new AbortController();
  const events = await db.watch(key);
  const failed = client.transact(async (txn) => {
    txn.put(key, "");
    await txn.get(`${key}other`);
    relay.deaf = true;
  }, { signal: stop.signal }).catch((error) => error);
  const { version } = await events.poll(30_000);
  stop.abort();
  assert.equal((await db.outcome(await failed)).version, version);
});

withClient("a call that is aborted in time changes nothing", async (db, key) => {
  const signal = AbortSignal.abort();
  for (const call of [
    () => db.put(key, "", { signal }), () => db.put(key, "", { signal, ttlMs: 1000 }),
    () => db.scan(key, { signal }).toArray(), () => db.watch(key, { signal }),
    () => db.hold([add(key, 1)], { ttlMs: 1000, signal }), () => db.ping({ signal }),
    () => db.transact(assert.fail, { signal }), () => db.lock(key, assert.fail, { signal }),
    () => db.transact(assert.fail, { signal, idempotencyKey: key }),
    () => db.deleteSpan(key, { signal }), () => db.lease(1000, { signal }),
  ]) {
    await assert.rejects(call, Aborted);
  }
  const stop = new AbortController();
  await assert.rejects(
    db.transact((txn) => txn.put(key, "") ?? stop.abort(), { signal: stop.signal }), Aborted);
  assert.equal(await db.get(key), undefined);
});

withClient("a signal ends waits, and many calls may share it", async (db, key) => {
  const stop = new AbortController();
  const { signal } = stop;
  await Promise.all(range(50).map(() => db.get(key, { signal })));
  const events = await db.watch(`${key}quiet`, { signal });
  await db.lock(key, async () => {
    const waits = [db.lock(key, assert.fail, { signal }), events.poll(Infinity)];
    setTimeout(() => stop.abort(), 200);
    await Promise.all(waits.map((wait) => assert.rejects(wait, Aborted)));
  });
  await db.lock(key, () => {}, { waitMs: 5000 }); // the aborted waiter has left the line
});

withClient("calls that have ended leave no listener on their signal", async (db, key) => {
  const { signal } = new AbortController();
  await Promise.all([db.put(key, "", { signal }), db.transact((txn) => txn.get(key), { signal })]);
  await db.lock(`${key}lock`, () => {}, { signal });
  (await db.watch(key, { signal })).close();
  assert.deepEqual(getEventListeners(signal, "abort"), []);
});

withClient("an aborted call under a key, or question, has the reason", async (db, key, t) => {
  const [client, relay] = await behindRelay(t);
  const stop = new AbortController();
  const [{ signal }, expected] = [stop, { name: "Unknown", cause: "enough" }];
  const events = await db.watch(key);
  const failed = assert.rejects(client.transact(async (txn) => {
    txn.put(key, "");
    await txn.get(`${key}other`);
    relay.deaf = true;
  }, { signal, idempotencyKey: key }), expected);
  await events.poll(30_000);
  stop.abort("enough");
  await failed;
  await assert.rejects(db.outcome(key, { signal }), expected);
  const late = new AbortController();
  await assert.rejects(db.transact(() => {
    queueMicrotask(() => late.abort("enough"));
    throw new RangeError();
  }, { signal: late.signal, requestId: key }), { cause: "enough" });
});

withClient("a savepoint drops its own writes, sent or not", async (db, key) => {
  await db.transact(async (txn) => {
    const drop = (body) => assert.rejects(txn.savepoint(async () => {
      await body();
      throw new RangeError();
    }), RangeError);
    await drop(() => txn.put(`${key}first`, "") ?? txn.get(key));
    txn.put(`${key}a`, "");
    await drop(() => txn.put(`${key}unsent`, ""));
    await txn.savepoint(async () => {
      txn.put(`${key}b`, "");
      await drop(async () => {
        await txn.savepoint(() => txn.delete(`${key}a`));
        assert.deepEqual(await keysOf(txn, key), ["b"]);
        txn.put(`${key}late`, "");
      });
    });
    txn.put(`${key}c`, "");
  });
  assert.deepEqual(await keysOf(db, key), ["a", "b", "c"]);
  const overlapping = (txn) => Promise.allSettled([1, 2].map(() => txn.savepoint(() => {})));
  await assert.rejects(db.transact(overlapping), /overlap/);
});

withClient("a required guard holds at the commit", async (db, key) => {
  const [gone, out] = [`${key}gone`, `${key}out`];
  const { version } = await db.put(key, "1");
  await db.put(gone, "");
  await db.delete(gone);
  for (const guard of [
    ifExists(key), ifAbsent(gone), ifEquals(key, "1"), ifVersion(key, version), ifVersion(gone, 0n),
    ifUnchanged(key, version), ifUnchanged(key, version, `${key}a`),
  ]) {
    await db.transact((txn) => txn.require(guard));
  }
  for (const guard of [
    ifAbsent(key), ifExists(gone), ifEquals(gone, ""), ifVersion(key, 0n),
    ifUnchanged(gone, version), ifUnchanged(key, version, `${key}z`),
  ]) {
    const swallow = (txn) => txn.put(out, "") ?? txn.require(guard).catch(() => {});
    await assert.rejects(db.transact(swallow), { name: "Refused", reason: "guard" });
  }
  await assert.rejects(db.lock(`${key}lock`, (lock) => db.transact(async (txn) => {
    await txn.require(lock.guard);
    await db.delete(`${key}lock`);
    txn.put(out, "");
  })), { reason: "guard" });
  assert.equal(await db.get(out), undefined);
});

withClient("a transaction's keys end with their lease", async (db, key) => {
  const lease = await db.lease(60_000);
  const body = (txn) => {
    txn.put(`${key}a`, "", { lease: lease.id });
    txn.put(`${key}b`, "");
    txn.insert(`${key}c`, "", { lease: lease.id });
  };
  await db.transact(body);
  assert.deepEqual(await keysOf(db, key), ["a", "b", "c"]);
  await lease.revoke();
  await assert.rejects(db.transact(body), { name: "Refused", reason: "ended" });
  assert.deepEqual(await keysOf(db, key), ["b"]);
});

withClient("a burst waits in line, while a lock's holder nests and commits", async (db, key) => {
  const outside = AsyncResource.bind((start) => start()); // so that it does not count as nested
  let waiters;
  await db.transact(async (holder) => {
    await holder.get(key, { forUpdate: true });
    waiters ??= Promise.all(range(100).map(() => outside(() => db.transact(async (txn) => {
      await txn.get(key, { forUpdate: true });
      txn.add(key, 1);
    }, { timeoutMs: 50_000 }))));
    await sleep(50); // it gives up its place
    let runs = 0;
    const late = (txn) => txn.put(`${key}late`, `${++runs}`);
    await assert.rejects(outside(() => db.transact(late, { timeoutMs: 200 })), /behind other/);
    assert.equal(runs, 1);
    await db.transact((inner) => inner.put(`${key}inner`, ""));
  }, { timeoutMs: 50_000 });
  await waiters;
  assert.deepEqual([(await db.get(key)).number, await keysOf(db, key)], [100n, ["", "inner"]]);
});

withClient("results, events and errors become JSON", async (db, key) => {
  const events = await db.watch(key);
  const done = json(await db.put(key, Buffer.of(0xff)));
  const row = { key, value: { base64: "/w==" }, version: done.version };
  assert.match(done.version, /^\d+$/);
  assert.deepEqual(json(await db.get(key)), row);
  assert.deepEqual(json(await events.poll(30_000)),
    { ...row, deleted: false, previousVersion: "0", previousValue: "" });
  assert.deepEqual(json(await db.transact(() => ({ sums: [1n] }))).value, { sums: ["1"] });
  const hold = await db.hold([add(`${key}n`, 2)], { ttlMs: 60_000 });
  assert.deepEqual(json(hold).numbers, ["2"]);
  assert.deepEqual(json(await db.holdStatus(hold.id)).giveBack, [{ key: `${key}n`, delta: "-2" }]);
  const error = json(await db.write([add(`${key}n`, 1, { maximum: 2 })]).catch((each) => each));
  assert.deepEqual([error.name, error.number], ["Refused", "2"]);
  assert.equal(json(await db.lease(1000)).ttlMs, 1000);
  assert.equal(await db.lock(`${key}lock`, (lock) => json(lock).held), true);
});

withClient("a ping needs an answer", async (db, _, t) => {
  const [client, relay] = await behindRelay(t);
  assert.ok(await client.ping() > 0);
  relay.deaf = true;
  await assert.rejects(client.ping({ timeoutMs: 100 }), { name: "Unavailable" });
});
