// Holds and idempotency keys in the Node client. paying_test.py provides the cluster.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { test } from "node:test";

import {
  add, Client, ifExists, insert, Invalid, put, Unknown,
} from "../../../clients/node/dist/index.js";
import { Attempt } from "../../../clients/node/dist/transaction.js";

let tests = 0;

/** The payer's key begins with 100, and the payee's with 0. */
function withAccounts(name, body) {
  test(name, async () => {
    const db = new Client(undefined, { timeoutMs: 60_000 });
    const key = `node/${tests++}`;
    const payee = `${key}/payee`;
    const balances = async () => (await db.getMany([key, payee])).map((row) => Number(row.text));
    const reserve = (result = "", ttlMs = 600_000) => db.hold(
      [add(key, -30, { minimum: 0 })],
      { onConfirm: [add(payee, 30)], ttlMs, idempotencyKey: key + result, result });
    const pay = async (txn) => {
      if ((await txn.get(key, { forUpdate: true })).number < 60n) return "declined";
      txn.add(key, -60);
      return "paid";
    };
    const payOrThrow = async (txn) => {
      if (await pay(txn) === "declined") throw new RangeError("no money");
      return "paid";
    };
    await db.write([put(key, "100"), put(payee, "0")])
      .then(() => body({ db, key, payee, balances, reserve, pay, payOrThrow }))
      .finally(() => db.close());
  });
}

async function losingACommit(arrives, call) {
  const { commit } = Attempt.prototype;
  Attempt.prototype.commit = async function (result) {
    Attempt.prototype.commit = commit;
    if (arrives) await this.commit(result);
    throw new Unknown("lost");
  };
  return call();
}

withAccounts("every call tells what became of a hold", async ({ db, key, balances, reserve }) => {
  const holdTo = (state) => reserve(state, state === "lapsed" ? 1000 : 600_000);
  const holds = {};
  for (const state of ["confirmed", "released", "lapsed"]) holds[state] = await holdTo(state);
  await db.confirm(holds.confirmed.id);
  await db.release(holds.released.id);
  for await (const event of await db.watch(key, { after: holds.lapsed.version })) {
    if (event.text === "70") break;
  }
  for (const [state, hold] of Object.entries(holds)) {
    if (state === "confirmed") {
      const again = await holdTo(state);
      assert.deepEqual([hold.state, again.id, again.state, again.replayed, String(again.result)],
        ["open", hold.id, state, true, state]);
    } else {
      await assert.rejects(
        holdTo(state), { reason: "ended", hold: hold.id, state, replayed: true });
    }
    assert.deepEqual(await db.holdStatus(hold.id), { state, leftMs: 0, giveBack: [] });
    await assert.rejects(db.release(hold.name), { reason: "ended", state });
    await assert.rejects(db.confirm(hold.name), { reason: "ended", state });
    await assert.rejects(db.extend(hold.name, 5000), { reason: "ended", state });
  }
  assert.deepEqual([await balances(), (await db.holdStatus(1n)).state], [[70, 30], "unknown"]);
});

withAccounts("a pending transfer is not spent early", async ({ db, payee, balances, reserve }) => {
  const hold = await reserve();
  await assert.rejects(db.write([add(payee, -30, { minimum: 0 })]), { reason: "bound" });
  await db.put(payee, "closed");
  await assert.rejects(
    db.confirm(hold.id), { reason: "not_a_number", key: Buffer.from(payee), state: "open" });
  await db.put(payee, "0");
  execFileSync(process.env.FLOTILLA_BIN, ["hold", "release", hold.name]);
  assert.deepEqual(await balances(), [100, 0]);
  await assert.rejects(db.release("17"), Invalid);
});

withAccounts("a key confirms one hold", async ({ db, key, balances, reserve }) => {
  const confirm = async (name) => db.confirm((await reserve(name)).id, [], { idempotencyKey: key });
  await confirm("first");
  await assert.rejects(confirm("second"), { reason: "request_id_reused", state: "open" });
  assert.deepEqual(await balances(), [40, 30]);
});

withAccounts("a part is confirmed once", async ({ db, key, payee, balances, reserve }) => {
  const { id } = await reserve();
  assert.ok(await db.extend(id, 6_000_000) > 600_000);
  assert.deepEqual((await db.holdStatus(id)).giveBack, [{ key: Buffer.from(key), delta: 30n }]);
  for (const keep of [{}, undefined]) await assert.rejects(db.confirm(id, [], { keep }), Invalid);
  for (const replayed of [false, true]) {
    const done = await db.confirm(id, [insert(`journal/${randomUUID()}`, "")], {
      keep: { [key]: -20 }, stepAmounts: new Map([[payee, 20n]]), idempotencyKey: `${key}/paid`,
      fingerprint: "20",
    });
    assert.deepEqual([done.replayed, await balances()], [replayed, [80, 20]]);
  }
});

withAccounts("a handler pays once, whatever it sends", async ({ db, key, balances }) => {
  const runs = await Promise.all([1, 2, 3].map(() => db.lock(`${key}/lock`, ({ guard }) => {
    const result = `journal/${randomUUID()}`;
    return db.write([guard, add(key, -50), insert(result, "50")],
      { idempotencyKey: key, fingerprint: "50", result });
  })));
  const first = runs.find(({ replayed }) => !replayed);
  const repeat = { ...first, replayed: true, stepsDiffered: true };
  assert.deepEqual(runs.filter((run) => run !== first), [repeat, repeat]);
  assert.deepEqual([(await db.get(first.result)).text, await balances()], ["50", [50, 0]]);
});

withAccounts("a refusal is final", async ({ db, key, payee, pay }) => {
  const options = { idempotencyKey: key };
  await assert.rejects(db.write([add(key, -200, { minimum: 0 })], options),
    { reason: "bound", key: Buffer.from(key), replayed: false });
  await assert.rejects(db.write([ifExists(key), add(key, -200, { minimum: 0 })], options),
    { reason: "bound", key: undefined, replayed: true, stepsDiffered: true });
  await assert.rejects(db.put(payee, "1", options), { reason: "mismatch" });
  for (const body of [pay, () => assert.fail()]) {
    await assert.rejects(db.transact(body, options), { reason: "bound", replayed: true });
  }
});

withAccounts("declining is not replayed as paying", async ({ db, key, balances, pay }) => {
  const told = async (name) => {
    const { value, result, replayed } = await db.transact(pay, { idempotencyKey: key + name });
    return [value, String(result), replayed];
  };
  assert.deepEqual([await told("a"), await told("b"), await told("a")],
    [["paid", "paid", false], ["declined", "declined", false], [undefined, "paid", true]]);
  await db.put(key, "100");
  assert.deepEqual([await told("b"), await balances()], [[undefined, "declined", true], [100, 0]]);
});

withAccounts("an error is not recorded, and a commit overrules it", async (accounts) => {
  const { db, key, payOrThrow } = accounts;
  await db.put(key, "0");
  await assert.rejects(db.transact(payOrThrow, { idempotencyKey: key }), RangeError);
  await db.put(key, "100");
  for (const replayed of [false, true]) {
    const done = await db.transact(payOrThrow, { idempotencyKey: key });
    assert.deepEqual([String(done.result), done.replayed], ["paid", replayed]);
  }
});

withAccounts("a lost commit is settled by another run, but not by an error", async (accounts) => {
  const { db, key, balances, pay, payOrThrow } = accounts;
  for (const [body, arrives] of [[pay, false], [pay, true], [payOrThrow, true]]) {
    await db.put(key, "100");
    const done = await losingACommit(
      arrives, () => db.transact(body, { idempotencyKey: randomUUID() }));
    assert.deepEqual(
      [String(done.result), done.replayed, await balances()], ["paid", arrives, [40, 0]]);
  }
  let runs = 0;
  await assert.rejects(
    losingACommit(false, () => db.transact(() => assert.equal(runs++, 0), { idempotencyKey: key })),
    { name: "Unknown", idempotencyKey: Buffer.from(key), requestId: undefined });
});

withAccounts("bad arguments change nothing", async ({ db, key, balances, pay }) => {
  const idempotencyKey = key;
  for (const options of [
    { idempotencyKey: "" }, { idempotencyKey: "k".repeat(257) }, { result: "r" },
    { idempotencyKey, requestId: key }, { idempotencyKey, lease: 1n },
    { idempotencyKey, result: Buffer.alloc(1025) },
  ]) {
    await assert.rejects(db.write([add(key, 1)], options), Invalid);
  }
  await assert.rejects(db.transact(pay, { idempotencyKey, readOnly: true }), Invalid);
  await assert.rejects(db.transact(async (txn) => [await pay(txn)], { idempotencyKey }), TypeError);
  assert.deepEqual(await balances(), [100, 0]);
});
