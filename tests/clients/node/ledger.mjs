// Journals, wide amounts, fingerprints and the ends of holds in the Node client.
// node_ledger_test.py provides the cluster.
import assert from "node:assert/strict";
import { test } from "node:test";

import { add, Client, insert, Invalid, put, Unknown } from "../../../clients/node/dist/index.js";
import { Attempt } from "../../../clients/node/dist/transaction.js";

const WIDE = 10n ** 30n;
const ttlMs = 600_000;
const MISMATCH = { name: "Refused", reason: "mismatch", key: undefined, message: /lookUp/ };
const giveUp = () => { throw new RangeError("no money"); };
let tests = 0;

/** The two keys lie in different ranges, and have no values. */
function withKeys(name, body) {
  test(name, async () => {
    const db = new Client(undefined, { timeoutMs: 60_000 });
    const [key, payee] = [`a/${++tests}/`, `z/${tests}/`];
    const numbers = async () => (await db.getMany([key, payee])).map((row) => row?.number);
    await body({ db, key, payee, numbers }).finally(() => db.close());
  });
}

function loseNextAnswer() {
  const { commit } = Attempt.prototype;
  Attempt.prototype.commit = async function (result) {
    Attempt.prototype.commit = commit;
    await Promise.allSettled([this.commit(result)]);
    throw new Unknown("lost");
  };
}

withKeys("wide amounts keep all their bits", async ({ db, key, payee, numbers }) => {
  const steps = [add(key, WIDE, { wide: true }), add(payee, 1)];
  for (const idempotencyKey of [undefined, key, key]) {
    assert.equal((await db.write(steps, { idempotencyKey })).numbers[0] % WIDE, 0n);
  }
  await assert.rejects(db.write([add(key, 1, { wide: true, maximum: 2n * WIDE })]),
    { reason: "bound", number: 2n * WIDE });
  await assert.rejects(db.write([add(key, 1)]), { reason: "overflow" });
  await db.transact((txn) => txn.add(key, WIDE, { wide: true }));
  assert.deepEqual((await db.write(steps)).numbers, [4n * WIDE, 3n]);
  assert.deepEqual(await numbers(), [4n * WIDE, 3n]);
  for (const given of [[WIDE], [1, { minimum: -WIDE }]]) {
    assert.throws(() => add(key, ...given), { name: "Invalid", message: /wide: true/ });
  }
  assert.throws(() => add(key, 2n ** 127n, { wide: true }), Invalid);
});

withKeys("an add can need its key, or room for its journal", async ({ db, key, payee }) => {
  const missing = { reason: "missing", key: Buffer.from(key) };
  await assert.rejects(db.write([add(payee, 1), add(key, 1, { mustExist: true })]), missing);
  await assert.rejects(db.transact((txn) => txn.add(key, 1, { mustExist: true })), missing);
  await db.put(`${key}\0`, "");
  await assert.rejects(db.write([add(key, 1, { journal: true })]), { reason: "journal_keys" });
});

withKeys("a statement pages both ways, and shows a gap", async ({ db, key }) => {
  const first = await db.write([add(key, 5, { note: "a" }), add(key, 6, { journal: true })]);
  const bypass = await db.put(key, "99");
  await db.put(key, "100");
  await db.transact((txn) => txn.add(key, WIDE, { wide: true, note: "c" }));
  const lines = ({ entries }) => entries.map(
    ({ position, delta, sum, note, gap }) => [position, delta, sum, String(note), gap]);
  const all = [[0, 5n, 5n, "a", false], [1, 6n, 11n, "", false], [0, WIDE, WIDE + 100n, "c", true]];
  const page = await db.statement(key, { limit: 2 });
  const last = await db.statement(key, { limit: 2, cursor: page.cursor });
  assert.deepEqual([...lines(page), ...lines(last)], all);
  assert.deepEqual(
    [page.closing, last.cursor, last.closing.sum], [undefined, undefined, WIDE + 100n]);
  assert.deepEqual(lines(await db.statement(key, { after: first.version })), all.slice(2));
  const beforeGap = { until: first.version, newestFirst: true };
  await assert.rejects(db.statement(key, beforeGap), { name: "Inexact" });
  assert.deepEqual(lines(await db.statement(key, { ...beforeGap, allowInexact: true })),
    [all[1], all[0]]);
  const { time } = page.entries[0];
  assert.ok(Math.abs(time - Date.now()) < 600_000);
  assert.deepEqual(lines(await db.statement(key, { after: new Date(time - 1) })), all);
  assert.equal(JSON.parse(JSON.stringify(last)).entries[0].delta, String(WIDE));
  await assert.rejects(db.balance(key, { at: bypass.version }), { name: "Inexact" });
  assert.deepEqual(await db.balance(key, { at: bypass.version, allowInexact: true }),
    { sum: 11n, gap: true, exact: false, at: bypass.version });
  for (const [at, sum] of [[new Date(0), 0n], [new Date(8e15), WIDE + 100n]]) {
    assert.equal((await db.balance(key, { at, allowInexact: true })).sum, sum);
  }
});

withKeys("another request under a key is never done", async ({ db, key, payee, numbers }) => {
  const calls = [
    (amount, once) => db.write([add(key, amount)], once),
    (amount, once) => db.transact((txn) => txn.add(key, amount), once),
    (amount, once) => db.hold([add(key, amount)], { ttlMs, ...once }),
  ];
  for (const [at, call] of calls.entries()) {
    for (const way of [(amount) => ({ fingerprint: `${amount}` }), () => ({ sameSteps: true })]) {
      const idempotencyKey = `${key}${at}${Object.keys(way())}`;
      const pay = (amount) => call(amount, { idempotencyKey, ...way(amount) });
      assert.equal(await db.lookUp(idempotencyKey), undefined);
      const { version } = await pay(50);
      await assert.rejects(pay(500), MISMATCH);
      assert.equal((await pay(50)).replayed, true);
      assert.deepEqual(
        await db.lookUp(idempotencyKey), { done: true, version, result: Buffer.alloc(0) });
    }
  }
  const { id } = await db.hold([add(payee, 9)], { ttlMs });
  const confirm = (keepAmount) => db.confirm(
    id, [], { keepAmount, idempotencyKey: payee, fingerprint: `${keepAmount}` });
  await confirm(4);
  await assert.rejects(confirm(5), MISMATCH);
  await assert.rejects(db.write([insert(key, "")], { idempotencyKey: key }), { reason: "exists" });
  assert.equal((await db.lookUp(key)).reason, "exists");
  assert.deepEqual(await numbers(), [300n, 4n]);
});

withKeys("a key with a scope is found only there", async ({ db, key, payee, numbers }) => {
  const once = { idempotencyKey: key, scope: key };
  const pay = (fingerprint) => db.write([add(payee, 5), add(key, -5)], { ...once, fingerprint });
  const { version } = await pay("5");
  assert.equal((await pay("5")).replayed, true);
  await assert.rejects(pay("50"), MISMATCH);
  await assert.rejects(db.put(key, "", once), MISMATCH);
  await assert.rejects(db.delete(key, once), MISMATCH);
  assert.equal((await db.lookUp(key, { scope: key })).version, version);
  assert.equal(await db.lookUp(key), undefined);
  await assert.rejects(db.put(key, "", { scope: key }), Invalid);
  await assert.rejects(db.put(key, "", { ...once, scope: "" }), Invalid);
  await assert.rejects(db.hold([add(key, 1)], { ttlMs, ...once }), TypeError);
  assert.deepEqual(await numbers(), [-5n, 5n]);
});

withKeys("nothing passes for empty that is only out of sight", async ({ db, key, payee }) => {
  const missing = await db.balance(`${key}/never`);
  assert.deepEqual(missing, { sum: 0n, gap: false, exact: true, at: missing.at });
  assert.equal(missing.missing, true);
  const { id } = await db.hold(
    [add(key, 0)], { ttlMs, onConfirm: [add(payee, 1)], idempotencyKey: key });
  assert.equal((await db.balance(key)).missing, undefined);
  assert.equal((await db.lookUp(key, { owner: "root" }))?.done, true);
  await assert.rejects(db.lookUp(key, { owner: "no name" }), Invalid);
  for (const [touched, ids] of [[payee, [id]], [`${key}/never`, []]]) {
    const holds = db.findHolds({ key: touched });
    const found = [];
    for await (const hold of holds) found.push(hold.id);
    assert.deepEqual([found, holds.othersLeftOut], [ids, false]);
  }
  assert.throws(() => db.findHolds({ key: "" }), Invalid);
});

withKeys("giving up is reported as done only for a true repeat", async ({ db, key, payee }) => {
  const printed = { idempotencyKey: key, fingerprint: "50" };
  const stepped = { idempotencyKey: payee, sameSteps: true };
  for (const once of [printed, stepped]) {
    await assert.rejects(db.transact(giveUp, once), RangeError);
    await db.transact((txn) => txn.add(key, 50), once);
  }
  assert.equal((await db.transact(giveUp, printed)).replayed, true);
  await assert.rejects(db.transact(giveUp, { ...printed, fingerprint: "500" }), MISMATCH);
  await assert.rejects(db.transact(giveUp, stepped), MISMATCH);

  loseNextAnswer();
  await assert.rejects(
    db.transact((txn) => txn.add(key, 500), { ...printed, fingerprint: "500" }), MISMATCH);
});

withKeys("a call's own lost commit is no mismatch", async ({ db, key }) => {
  for (const decline of [giveUp, () => "declined"]) {
    const name = key + decline.name;
    const pay = async (txn) => (await txn.get(name) ? decline() : txn.add(name, 1));
    loseNextAnswer();
    await assert.rejects(db.transact(pay, { idempotencyKey: name, sameSteps: true }), Unknown);
    assert.equal((await db.lookUp(name)).done, true);
  }
});

withKeys("a hold does its steps at each end, or says so", async ({ db, key, payee, numbers }) => {
  const reserve = (options) => db.hold([add(key, -1, { maximum: 0 })], { ttlMs, ...options });
  const { version } = await reserve({ ttlMs: 1000, onLapse: [add(payee, 10)] });
  for await (const event of await db.watch(payee, { after: version })) if (event.number) break;
  for (const [step, stepsSkipped] of [[add(payee, 1), undefined], [insert(payee, ""), true]]) {
    const { id } = await reserve({ onRelease: [step] });
    await db.release(id);
    assert.equal((await db.holdStatus(id)).stepsSkipped, stepsSkipped);
  }
  const { id } = await reserve({ giveBackIgnoresBounds: true });
  await db.write([add(key, 1)]);
  await db.release(id);
  assert.deepEqual(await numbers(), [1n, 11n]);
});

withKeys("a deleted key refuses a give-back, unless that may be dropped", async ({ db, key }) => {
  const stuck = await db.hold([add(key, 5)], { ttlMs });
  const dropping = await db.hold([add(key, 5, { giveBackIfExists: true })], { ttlMs });
  await db.delete(key);
  await db.release(dropping.id);
  await assert.rejects(db.release(stuck.id), { reason: "missing", key: Buffer.from(key) });
});

withKeys("wide holds are listed, and confirmed in part", async ({ db, key, payee, numbers }) => {
  const reserve = () => db.hold([add(key, -3n * WIDE, { wide: true })],
    { ttlMs, onConfirm: [add(payee, 3n * WIDE, { wide: true })] });
  const [one, two] = [await reserve(), await reserve()];
  const listed = new Map();
  for await (const hold of db.holds()) listed.set(hold.name, [hold.id, hold.giveBack]);
  for (const { id, name } of [one, two]) {
    assert.deepEqual(listed.get(name), [id, [{ key: Buffer.from(key), delta: 3n * WIDE }]]);
  }
  await db.confirm(one.id, [], { keepAmount: WIDE });
  await db.confirm(two.id, [], { keep: { [key]: -WIDE }, stepAmounts: { [payee]: WIDE } });
  assert.deepEqual(await numbers(), [-2n * WIDE, 2n * WIDE]);
});

withKeys("writes and transactions end holds", async ({ db, key, payee, numbers }) => {
  const reserve = async () => (
    await db.hold([add(key, -10)], { ttlMs, onConfirm: [add(payee, 10)] })).id;
  const [a, b, c, d, open] = await Promise.all(Array.from({ length: 5 }, reserve));
  await db.write([], { holdEnds: [{ hold: a, keepAmount: 4 }, { hold: b, release: true }] });
  await db.transact(async (txn) => {
    txn.confirm(c, { keepAmount: 3 });
    await assert.rejects(txn.savepoint(async () => {
      txn.confirm(open);
      await txn.get(key);
      giveUp();
    }), RangeError);
    txn.release(d);
  });
  await assert.rejects(db.write([put(key, "0")], { holdEnds: [{ hold: open }, { hold: b }] }),
    { reason: "hold_ended", hold: b, key: undefined });
  await assert.rejects(db.transact((txn) => txn.release(a)), { reason: "hold_ended" });
  assert.deepEqual(await numbers(), [-17n, 7n]);
});

withKeys("a scan goes on after a key", async ({ db, key }) => {
  const longest = "c".repeat(4096 - key.length);
  const names = ["", "a", "a\0", "b", longest];
  await db.write(names.map((name) => put(key + name, "")));
  for (const [at, name] of names.entries()) {
    for (const reverse of [false, true]) {
      const scan = (reader) => reader.scan(key, { after: key + name, reverse }).toArray();
      for (const rows of [await scan(db), (await db.transact(scan)).value]) {
        assert.deepEqual(rows.map((row) => String(row.key).slice(key.length)),
          reverse ? names.slice(0, at).reverse() : names.slice(at + 1));
      }
    }
  }
  const rows = await db.scan(key, { after: key, limit: 1 }).toArray();
  assert.deepEqual(rows.map((row) => String(row.key)), [`${key}a`]);
  assert.throws(() => db.scan(key, { after: "other" }), Invalid);
});

withKeys("reads take a time", async ({ db, key, payee }) => {
  const msOf = ({ version }) => Number(version >> 18n);
  const at = new Date(msOf(await db.put(key, "old")));
  while (msOf(await db.put(payee, "")) <= at);
  await db.put(key, "new");
  const rows = [
    await db.get(key, { at }), ...await db.getMany([key], { at }),
    ...await db.scan(key, { at }).toArray(),
    (await db.transact((txn) => txn.get(key), { at })).value,
  ];
  assert.deepEqual(rows.map((row) => row.text), Array(4).fill("old"));
  await assert.rejects(db.get(key, { at: new Date(Date.now() + 3_600_000) }), Invalid);
});

withKeys("bad arguments change nothing", async ({ db, key, numbers }) => {
  const idempotencyKey = key;
  for (const once of [
    { fingerprint: "f" }, { sameSteps: true }, { idempotencyKey, fingerprint: "" },
    { idempotencyKey, fingerprint: "f", sameSteps: true },
  ]) {
    await assert.rejects(db.write([add(key, 1)], once), Invalid);
    await assert.rejects(db.transact((txn) => txn.add(key, 1), once), Invalid);
  }
  for (const options of [{ limit: 0 }, { after: Date.now() }, { until: new Date(NaN) }]) {
    await assert.rejects(db.statement(key, options), Invalid);
  }
  await assert.rejects(db.confirm(1n, [], { keepAmount: undefined }), TypeError);
  await assert.rejects(db.write([], { holdEnds: [{ hold: 1n, keep: 1 }] }), TypeError);
  assert.deepEqual(await numbers(), [undefined, undefined]);
});
