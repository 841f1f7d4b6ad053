// What is particular to the Node client. bindings_test.py provides the cluster.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import {
  add, Client, ifAbsent, ifEquals, ifExists, ifUnchanged, ifVersion, insert, Invalid, put, Refused,
  remove,
} from "../../../clients/node/dist/index.js";
import { Leaders } from "../../../clients/node/dist/leaders.js";
import { Spans, SPANS_MAX } from "../../../clients/node/dist/spans.js";
import { Way } from "../../../clients/node/dist/way.js";

const range = (count) => [...Array(count).keys()];
let tests = 0;

function withClient(name, body) {
  test(name, async () => {
    const db = new Client(undefined, { timeoutMs: 60_000 });
    await body(db, `node/${tests++}/`).finally(() => db.close());
  });
}

withClient("raw changes of a ledger need consent", async (db) => {
  const [key, consent] = ["@ledger:raw/key", { mayDamageLedgers: true }];
  const steps = [put(key, "1")];
  await db.write(steps, consent);
  await assert.rejects(db.write(steps), Invalid);
  await assert.rejects(db.clear(key), Invalid);
  await db.clear(key, consent);
  await db.put(key, "", consent);
  await assert.rejects(db.deleteSpan(key), Invalid);
  await db.deleteSpan(key, consent);
  assert.ok(!await db.get(key));
});

withClient("a bulk put keeps the last value, also across pieces", async (db, key) => {
  const rows = range(100_010).map((i) => [key + i % 2500, String(i)]);
  assert.equal(await db.putBulk(rows), rows.length);
  const stored = await db.scan(key).toArray();
  assert.deepEqual(new Map(stored.map((row) => [String(row.key), row.text])), new Map(rows));
});

withClient("a bulk put says what is written", async (db, key) => {
  for (const [bad, written, cause] of [
    [["@ledger:raw/bulk", ""], 0, Invalid], [["", ""], 1, Invalid], ["kv", 1, TypeError],
  ]) {
    const error = await db.putBulk([[key, "1"], bad, [key, "2"]]).catch((thrown) => thrown);
    assert.deepEqual([error.name, error.written], ["Incomplete", written]);
    assert.ok(error.cause instanceof cause);
    assert.equal((await db.get(key))?.text, written ? "1" : undefined);
  }
});

// The node takes loads once the writes of earlier tests lie a second back.
withClient("a bulk put writes batches that can become tables", async (db, key) => {
  for (const prefix of range(100).map((number) => `${key}${number}/`)) {
    await db.putBulk(range(2500).map((i) => [prefix + i, Buffer.alloc(100)]));
    if (new Set((await db.scan(prefix).toArray()).map((row) => row.version)).size === 1) return;
    await sleep(100);
  }
  assert.fail("the batches stay small");
});

withClient("a bulk put writes small batches among live keys", async (db, key) => {
  for (const [size, batches] of [[1, [1000, 500]], [8192, [128, 72]]]) {
    const prefix = `${key}${size}/`;
    const keys = range(batches[0] + batches[1]).map((i) => prefix + (1000 + i));
    await db.put(keys.at(-1), "the last key counts too");
    await db.putBulk(keys.map((each) => [each, Buffer.alloc(size)]));
    const counts = new Map();
    for await (const { version } of db.scan(prefix)) {
      counts.set(version, (counts.get(version) ?? 0) + 1);
    }
    assert.deepEqual([...counts.values()], batches);
  }
});

withClient("a bulk put writes rows while its source waits", async (db, key) => {
  const deadline = Date.now() + 30_000;
  async function* source() {
    for (const value of "12") {
      yield [key, value];
      while ((await db.get(key))?.text !== value) {
        assert.ok(Date.now() < deadline, "the row is not written");
        await sleep(20);
      }
    }
    yield [key, "3"];
  }
  assert.equal(await db.putBulk(source()), 3);
  assert.equal((await db.get(key)).text, "3");
});

withClient("a bulk put's failed batch stops a source that blocks the event loop", async (db) => {
  const deadline = Date.now() + 30_000;
  function* source() {
    while (Date.now() < deadline) {
      yield ["@ledger:raw/bulk", ""];
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    }
  }
  await assert.rejects(db.putBulk(source()), { name: "Incomplete", written: 0 });
  assert.ok(Date.now() < deadline);
});

withClient("a refusal names its reason and key", async (db, key) => {
  const other = put(`${key}other`, "");
  const { version } = await db.put(key, "7");
  const refusal = (reason, number) => ({ name: "Refused", reason, key: Buffer.from(key), number });
  for (const guard of [
    ifAbsent(key), ifEquals(key, ""), ifVersion(key, 0n), ifUnchanged(key, version - 1n),
  ]) {
    await assert.rejects(db.write([other, guard]), refusal("guard"));
  }
  await assert.rejects(db.write([other, insert(key, "")]), refusal("exists"));
  await assert.rejects(
    db.write([ifExists(key), add(key, -8, { minimum: 0 })]), refusal("bound", 7n));
  await db.write([ifEquals(key, "7"), ifVersion(key, version), remove(key), other]);
  assert.deepEqual((await db.scan(key).toArray()).map((row) => row.value), [Buffer.alloc(0)]);
  assert.equal((await db.get(key, { at: version })).number, 7n);
});

withClient("a surplus argument is not dropped in silence", async (db, key) => {
  const surplus = { name: "TypeError", message: /takes \d argument/ };
  for (const [step, ...given] of [
    [put, "x"], [insert, "x"], [remove], [add, 1, {}], [ifExists], [ifAbsent], [ifEquals, "x"],
    [ifVersion, 1n], [ifUnchanged, 1n, ""],
  ]) {
    for (const extra of [{ ttl: 1000 }, 7n]) {
      assert.throws(() => step(key, ...given, extra), surplus);
    }
  }
  assert.throws(() => put(key, "x", 1000), surplus);
  await db.transact((txn) => {
    for (const [method, ...given] of [
      ["get", key, {}], ["getMany", [key], {}], ["scan", key, {}], ["require", ifAbsent(key)],
      ["savepoint", () => {}], ["put", key, "", {}], ["insert", key, "", {}], ["delete", key],
      ["add", key, 1, {}],
    ]) {
      assert.throws(() => txn[method](...given, { lease: 1n }), surplus);
    }
    new Set([key]).forEach(txn.delete, txn);
  });
  await db.write([...[key].map(ifAbsent), ...Array.from([key], remove), put(key, "", undefined)]);
});

withClient("a mistake's message has the way out", async (db, key) => {
  assert.throws(() => ifVersion(key, "123"), /the string "123".*BigInt/);
  await assert.rejects(db.holdStatus("123"), /BigInt/);
  await assert.rejects(db.put(key, "", { ttlMs: "3000" }), /the string "3000"/);
  await assert.rejects(db.put(key, "", { ttl: 1000 }), /ttlMs/);
  await assert.rejects(db.put(key, "", { lease: { id: 1n } }), /its \.id/);
  await assert.rejects(db.deleteSpan({ start: "z", end: "a" }), /span to delete/);
  assert.equal((await db.outcome(key, { transaction: true })).committed, false);
  await assert.rejects(db.put(key, "", { requestId: key }), /uses an id up/);
});

withClient("numbers keep all 64 bits", async (db, key) => {
  const least = -(2n ** 63n);
  const { numbers } = await db.write([add(key, least + 1n), add(key, -1, { minimum: least })]);
  assert.deepEqual(numbers, [least + 1n, least]);
});

withClient("a forgotten await fails the transaction, and not the process", async (db, key) => {
  await assert.rejects(db.transact((txn) => void txn.get(key)), /await every read/);
  await db.get(key);
});

withClient("bad arguments change nothing", async (db, key) => {
  for (const call of [
    () => db.put(key, 5), () => add(key, 2.5), () => add(key, 2 ** 53), () => add(key, "1"),
    () => add(key, 1, { max: 5 }), () => add(key, 1, { maximum: undefined }),
    () => db.put(key, "", { request_id: "1" }), () => db.write(put(key, "")),
    () => db.scan({ prefix: key }),
  ]) {
    await assert.rejects(async () => call(), TypeError);
  }
  for (const call of [
    () => db.put(key, "", { requestId: "" }), () => add(key, 2n ** 63n), () => put(key, "\ud800"),
    () => db.put(key, Buffer.alloc(2 << 20)), () => db.put(key, Buffer.alloc(20 << 20)),
    () => db.get(key, { mode: "fast" }), () => db.get(key, { timeoutMs: 0 }),
    () => new Client("http://localhost:1"), () => new Client("db.invalid:7000", { certsDir: "" }),
  ]) {
    await assert.rejects(async () => call(), Invalid);
  }
  assert.equal(await db.get(key), undefined);
});

withClient("a prefix may end with the last byte", async (db, key) => {
  const keys = ["a\xfe", "a\xff", "a\xff\xff", "b"].map((end) => Buffer.from(key + end, "latin1"));
  await db.write(keys.map((each) => put(each, "")));
  assert.deepEqual((await db.scan(keys[1]).toArray()).map((row) => row.key), keys.slice(1, 3));
});

withClient("reads continue over full answers", async (db, key) => {
  const keys = range(7).map((number) => key + number);
  await Promise.all(keys.map((each) => db.put(each, Buffer.alloc(1 << 20))));
  const check = async (reader) => {
    const both = await Promise.all(
      [reader.getMany(keys), reader.scan(key, { reverse: true, limit: 5 }).toArray()]);
    assert.deepEqual(
      both.map((rows) => rows.map((row) => `${row.key}`)), [keys, keys.slice(2).reverse()]);
  };
  await check(db);
  await db.transact(check, { readOnly: true });
});

withClient("a watch continues a scan and another watch", async (db, key) => {
  const scan = db.scan(key);
  assert.throws(() => scan.version, Invalid);
  assert.deepEqual(await scan.toArray(), []);
  await db.write([put(`${key}a`, "1"), put(`${key}b`, "2")]);
  await db.delete(`${key}a`);
  const seen = [];
  const first = await db.watch(key, { after: scan.version });
  for await (const event of first) if (seen.push(event.text) === 1) break;
  for await (const event of await db.watch(key, { after: first.progress })) {
    if (event.deleted) break;
    seen.push(event.text);
  }
  assert.deepEqual(seen, ["1", "1", "2"]);
});

withClient("concurrent reservations stop at the limit", async (db, key) => {
  const results = await Promise.allSettled(
    range(256).map(() => db.write([add(key, 1, { maximum: 200 })])));
  const sums = results.filter(({ reason }) => !(reason instanceof Refused))
    .map(({ value }) => Number(value.numbers[0]) - 1);
  assert.deepEqual(sums.sort((a, b) => a - b), range(200));
});

withClient("each transaction gets the value of its committed run", async (db, key) => {
  const step = async (txn) => {
    const number = (await txn.get(key))?.number ?? 0n;
    txn.put(key, String(number + 1n));
    return Number(number);
  };
  const done = await Promise.all(range(10).map(() => db.transact(step)));
  assert.deepEqual(done.map(({ value }) => value).sort(), range(10));
});

withClient("a swallowed error or a forgotten await commits nothing", async (db, key) => {
  for (const slip of [
    (txn) => assert.rejects(txn.get(""), Invalid),
    (txn) => void assert.rejects(txn.get(key), Invalid),
  ]) {
    await assert.rejects(db.transact((txn) => txn.put(key, "half") ?? slip(txn)), Invalid);
  }
  assert.equal(await db.get(key), undefined);
});

withClient("no function hides an earlier commit", async (db, key) => {
  const book = async (txn) => (await txn.get(key) ? "taken" : txn.put(key, "") ?? "booked");
  const fail = () => Promise.reject(new RangeError());
  await assert.rejects(db.transact(fail, { requestId: key }), RangeError);
  const { value, version } = await db.transact(book, { requestId: key });
  assert.equal(value, "booked");
  for (const body of [book, fail]) {
    assert.deepEqual(
      await db.transact(body, { requestId: key }), { replayed: true, value: undefined, version });
  }
});

withClient("closing ends the calls that wait", async (db, key) => {
  const waiting = (await db.watch(key))[Symbol.asyncIterator]().next();
  db.close();
  await assert.rejects(waiting, /closed/);
});

withClient("a renewed lease outlives a longer one", async (db, key) => {
  const [kept, left] = [await db.lease(3000), await db.lease(4000, { keepAlive: false })];
  const events = await db.watch(key);
  await db.put(`${key}kept`, "kept", { lease: kept.id });
  await db.put(`${key}left`, "left", { lease: left.id });
  for await (const event of events) if (event.deleted) break;
  assert.deepEqual([kept.alive, left.alive, await kept.timeToLive() > 0], [true, false, true]);
  await kept.revoke();
  assert.deepEqual(await db.scan(key).toArray(), []);
});

withClient("large calls spare the shared stream", async (db, key) => {
  const many = (count, each) => Array(count).fill(each);
  await db.put(key, "1");
  const [, ...reads] = await Promise.all(
    [db.put(key, "2"), ...range(14).map(() => db.getMany(many(10_000, "k")))]);
  assert.deepEqual(reads, many(14, many(10_000, undefined)));
  const results = await Promise.allSettled([
    db.write(many(70_000, put("k", ""))), db.write(many(70_000, ifAbsent("k"))),
    db.getMany(many(70_000, "k")), db.getMany(many(40_000, "")), db.getMany(many(40_000, "")),
    db.put(key, "3"),
  ]);
  assert.deepEqual(results.map(({ reason }) => reason?.name), [...many(5, "Invalid"), undefined]);
});

withClient("a lock is lost with its key", async (db, key) => {
  for (const takeAway of [() => db.delete(key), () => db.put(key, "stolen")]) {
    await db.lock(key, async (lock) => {
      await db.put(`${key}neighbour`, "");
      await sleep(200);
      assert.equal(lock.held, true);
      await takeAway();
      for (const end = Date.now() + 60_000; lock.held && Date.now() < end;) await sleep(10);
      assert.equal(lock.held, false);
    });
  }
});

withClient("an address without the service is passed over", async (_, key) => {
  const { PLACEMENT_ADDRESS: wrong, FLOTILLA_ROUTER: right } = process.env;
  const firstEvent = async (db) =>
    (await db.watch(key, { after: 1n }))[Symbol.asyncIterator]().next();
  for (const call of [
    (db) => db.put(key, ""), (db) => db.lease(1000), firstEvent,
    (db) => db.transact((txn) => txn.get(key)),
  ]) {
    const [served, refused] = [new Client([wrong, right]), new Client([wrong, wrong])];
    await call(served).finally(() => served.close());
    await assert.rejects(call(refused).finally(() => refused.close()), Invalid);
  }
});

test("a watch outlasts a silent catch up", async (t) => {
  const real = setTimeout;
  t.mock.method(globalThis, "setTimeout", (run, ms) => real(run, ms >= 30_000 ? ms / 100 : ms));
  const db = new Client(process.env.SLOW_ADDRESS, { certsDir: "" });
  t.after(() => db.close());
  const events = await db.watch("", { after: 1n });
  real(() => events.close(), 60_000).unref();
  assert.equal(`${(await events[Symbol.asyncIterator]().next()).value?.key}`, "late");
});

test("a leader that serves others keeps the call", { timeout: 30_000 }, async (t) => {
  const db = new Client(process.env.BUSY_ADDRESS, { certsDir: "" });
  t.after(() => db.close());
  while ((await db.put("k", "")).version !== 2n) await sleep(10);
  assert.equal((await db.put("busy", "")).version, 2n);
});

test("a crowd waits and what was never sent is not done", async (t) => {
  const db = new Client(process.env.SLOW_ADDRESS, { certsDir: "" });
  t.after(() => db.close());
  const start = async (count, timeoutMs) => new Set(await Promise.all(
    range(count).map(() => db.put("k", "", { timeoutMs }).catch((error) => error.name))));
  const lease = await db.lease(60_000);
  const [sent, late, patient] = [start(2048, 60_000), start(100, 2000), start(3000, 60_000)];
  assert.deepEqual(await late, new Set(["Unavailable"]));
  await lease.renew(30_000);
  db.close();
  assert.deepEqual([await sent, await patient], [new Set(["Unknown"]), new Set(["Invalid"])]);
});

withClient("a crowd is served in order", async (db, key) => {
  const done = await Promise.all(range(4500).map(() => db.write([add(key, 1)])));
  assert.ok(done.every(({ numbers }, index) => index - Number(numbers[0]) < 2048));
});

test("the spans of hints agree with a plain list", () => {
  const keys = [Buffer.alloc(0), ...range(32).map((at) => Buffer.from([8 * at]))];
  const spans = new Spans();
  let [plain, seed] = [[], 1];
  const below = (count) => (seed = seed * 48271 % 2147483647) % count;
  for (const step of range(2000)) {
    const [first, node] = [below(keys.length), `${1 + below(5)}`];
    const behind = Math.min(first + 1 + below(6), keys.length);
    spans.put(keys[first], keys[behind % keys.length], node);
    plain = plain.filter((old) => old.behind <= first || old.first >= behind);
    plain.push({ first, behind, node });
    if (step % 20 === 0) {
      spans.forget(node);
      plain = plain.filter((old) => old.node !== node);
    }
    assert.deepEqual(keys.map((key) => spans.find(key)),
      keys.map((_, at) => plain.find((old) => old.first <= at && at < old.behind)?.node));
  }
});

test("a late hint of the former cluster is ignored", () => {
  const leaders = new Leaders([], assert.fail);
  const hint = { clusterId: "7", nodeId: "2", start: Buffer.from("k"), end: Buffer.from("l") };
  leaders.heardAtHome({ cluster: "7" }, { hint });
  assert.equal(leaders.spans.size, 1);
  leaders.heardAtHome({ cluster: "8" }, {});
  leaders.learn(hint);
  assert.equal(leaders.spans.size, 0);
});

test("the spans of hints are bounded", () => {
  for (const [width, most] of [[8, SPANS_MAX], [4096, 512]]) {
    const [spans, key] = [new Spans(), (at) => Buffer.from(`${at}`.padStart(width, "0"))];
    for (const at of range(most + 100)) spans.put(key(at), key(at + 1), "1");
    assert.equal(spans.size, most);
  }
});

test("a way is not silent while a slow link may carry a large call", async () => {
  const began = performance.now();
  const silent = new Promise((resolve) => {
    const way = new Way({}, true, () => resolve(performance.now() - began));
    const call = (_call, _timeoutMs, onSize) => new Promise(() => onSize(600_000));
    way.use({ call, failAll() {}, link: { failure() {} } });
    void way.call({}, 10_000);
  });
  const alive = setTimeout(() => {}, 10_000); // the way's own timer keeps no process running
  assert.ok(await silent > 1000);
  clearTimeout(alive);
});

test("large calls hide no dead node when answered, or when more follow", async () => {
  let silent = false;
  const way = new Way({}, true, () => { silent = true; });
  const pipe = { failAll() {}, link: { failure() {} } };
  pipe.call = async (_call, _timeoutMs, onSize) => onSize(8_000_000);
  way.use(pipe);
  await way.call({}, 60_000);
  pipe.call = (_call, _timeoutMs, onSize) => new Promise(() => onSize(70_000));
  for (let i = 0; i < 50 && !silent; i++) {
    void way.call({}, 60_000);
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  assert.ok(silent);
});
