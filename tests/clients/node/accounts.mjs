// A ledger's accounts and transfers in the Node client. node_ledger_test.py provides the cluster,
// and relays that lose answers.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http2";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import {
  Client, Damaged, Declined, ifAbsent, insert, Invalid, Mismatch, put, Refused, Standby, Unknown,
} from "../../../clients/node/dist/index.js";

const timeoutMs = 120_000;
const WIDE = 2n ** 125n;
const move = (from, to, amount) => ({ [from]: -amount, [to]: amount });
const declined = (cause, account) => ({ name: "Declined", cause, account });
let tests = 0;

/** In a ledger of its own, ada has 1,000, and bob nothing. */
function withBooks(name, body) {
  test(name, async (t) => {
    const connect = (address) => {
      const client = new Client(address, { timeoutMs });
      t.after(() => client.close());
      return client;
    };
    const db = connect();
    const books = db.ledger(`books-${++tests}`);
    await books.open("bank", "EUR", { floor: "none" });
    for (const id of ["ada", "bob"]) await books.open(id, "EUR");
    await books.transfer("deposit", move("bank", "ada", 1000));
    const amounts = async (id, options) => {
      const { posted, held, available } = await books.account(id, options);
      return [posted, held, available];
    };
    await body({ db, books, amounts, connect });
  });
}

/** Gives up on a call once another client sees its effect, and returns its error. */
async function abandon(call, isDone) {
  const controller = new AbortController();
  const ended = call(controller.signal).then(() => assert.fail("it was answered"), (e) => e);
  for (const end = Date.now() + timeoutMs; !await isDone(); await sleep(10)) {
    assert.ok(Date.now() < end, "it was never done");
  }
  controller.abort();
  return ended;
}

withBooks("an id keeps its outcome", async ({ books, amounts }) => {
  const pay = (amount) => books.transfer("t", move("ada", "bob", amount), { data: "rent" });
  const first = await pay(300);
  assert.deepEqual(await pay(300), { ...first, replayed: true });
  assert.deepEqual([first.kind, first.state, String(first.data), first.replayed],
    ["transfer", "posted", "rent", false]);
  assert.deepEqual(JSON.parse(JSON.stringify(first)).legs[0],
    { account: "ada", amount: "-300", currency: "EUR" });
  await assert.rejects(pay(301),
    (e) => e instanceof Mismatch && e.reason === "mismatch" && e.first.state === "posted");
  for (const replayed of [false, true]) {
    const error = await books.transfer("much", move("ada", "bob", 701)).catch((each) => each);
    assert.ok(error instanceof Declined && error instanceof Refused);
    assert.throws(() => { throw JSON.parse(JSON.stringify(error)); },
      { ...declined("insufficient_funds", "ada"), reason: "declined", replayed });
    await books.transfer("more", new Map([["bank", -1], ["ada", 1n]]));
  }
  assert.deepEqual(
    (await books.lookUp("much")).decline, { cause: "insufficient_funds", account: "ada" });
  assert.equal(await books.lookUp("never"), undefined);
  assert.deepEqual(await amounts("ada"), [701n, 0n, 701n]);
});

withBooks("an account follows its terms", async ({ books, amounts }) => {
  const eve = { id: "eve", currency: "EUR", decimals: 2, state: "open", data: Buffer.from("x") };
  for (const replayed of [false, true]) {
    assert.deepEqual(await books.open("eve", "EUR", { ceiling: WIDE, data: "x" }),
      { ...eve, floor: 0n, ceiling: WIDE, replayed });
  }
  await assert.rejects(books.open("eve", "EUR"), Mismatch);
  assert.equal((await books.open("whole", "EUR", { decimals: 0 })).decimals, 0);
  const { version } = await books.transfer("wide", move("bank", "eve", WIDE));
  assert.deepEqual(await amounts("eve"), [WIDE, 0n, WIDE]);
  assert.deepEqual(await amounts("eve", { at: version - 1n }), [0n, 0n, 0n]);
  await assert.rejects(books.transfer("1", move("ada", "eve", 1)), declined("over_ceiling", "eve"));

  assert.deepEqual(await books.update("eve", { floor: -5, ceiling: "none" }),
    { ...eve, floor: -5n, ceiling: "none", replayed: false });
  assert.equal((await books.update("eve", { data: "" })).data.length, 0);
  assert.equal((await books.freeze("ada")).state, "frozen");
  await assert.rejects(books.transfer("2", move("ada", "bob", 1)), declined("frozen", "ada"));
  assert.equal((await books.unfreeze("ada")).state, "open");
  await assert.rejects(books.closeAccount("ada"), declined("not_empty", "ada"));
  assert.equal((await books.closeAccount("bob")).state, "closed");

  assert.equal(await books.account("nobody"), undefined);
  for (const call of [
    () => books.freeze("nobody"), () => books.pending("nobody").toArray(),
    () => books.statement("nobody").toArray(),
  ]) {
    await assert.rejects(call, { name: "NotFound" });
  }
});

withBooks("pending transfers and reversals", async ({ books, amounts }) => {
  const pending = await books.authorize("p", move("ada", "bob", 500), { expiresInMs: 3_600_000 });
  assert.equal(Math.round((pending.deadline - pending.time) / 3_600_000), 1);
  assert.equal((await books.authorize("q", move("ada", "bob", 100))).deadline, undefined);
  assert.deepEqual(await amounts("ada"), [1000n, 600n, 400n]);
  const { version } = await books.post("p-post", "p", { legs: move("ada", "bob", 300) });
  assert.equal((await books.void("q")).state, "voided");
  await assert.rejects(books.post("q-post", "q"), declined("already_voided"));
  await assert.rejects(books.void("p"), declined("already_posted"));
  const { state, posting, endedAt } = await books.lookUp("p");
  assert.deepEqual([state, posting, endedAt], ["posted", "p-post", version]);

  await books.reverse("r", "p-post", { legs: move("bob", "ada", 100) });
  const { of, reversals, legs } = await books.lookUp("p-post");
  assert.deepEqual([of, reversals, legs[0].reversed], ["p", ["r"], 100n]);
  await books.reverse("rest", "p-post");
  const lines = async (options) => (await books.statement("ada", options).toArray()).map(
    (one) => `${one.transfer} ${one.kind} ${one.amount} ${one.heldAmount} ${one.posted}`);
  assert.deepEqual(await lines({ newestFirst: true, after: pending.version }),
    ["rest reversal 200 0 1000", "r reversal 100 0 800", "p-post posting -300 -500 700"]);
  assert.deepEqual(await lines({ withPending: true, until: pending.version }),
    ["deposit transfer 1000 0 1000", "p pending 0 500 1000"]);
});

withBooks("other steps commit with a transfer", async ({ db, books, amounts }) => {
  const pay = (id, ...also) => books.transfer(id, move("ada", "bob", 1), { also });
  const order = [put("other", ""), insert("order", "paid")];
  const key = Buffer.from("order");
  await pay("1", ...order);
  await assert.rejects(pay("2", ...order), { cause: "operation", reason: "exists", key });
  await assert.rejects(pay("3", ifAbsent(key)), { cause: "guard", reason: "guard", key });
  assert.deepEqual([(await db.get(key)).text, await amounts("bob")], ["paid", [1n, 0n, 1n]]);
});

withBooks("a batch has separate outcomes, and lists follow their cursors", async ({ books }) => {
  const ids = Array.from({ length: 101 }, (_, at) => `user/${at}`); // a page has 100
  await Promise.all(ids.map((id) => books.open(id, "EUR")));
  const [repeat, ...others] = await books.batch([
    { id: "deposit", legs: move("bank", "ada", 1000) },
    { id: "deposit", legs: move("bank", "ada", 1) },
    { id: "much", legs: move("bob", "ada", 1) },
    { id: "lame", legs: { ada: -1 } },
    ...ids.map((id) => ({ id, kind: "pending", legs: move("ada", "bob", 1) })),
  ]);
  const { version } = await books.lookUp("deposit");
  assert.deepEqual(repeat, { id: "deposit", error: undefined, version, replayed: true });
  assert.deepEqual(others.map(({ error }) => error?.name),
    ["Mismatch", "Declined", "Invalid", ...ids.map(() => undefined)]);

  const idsOf = async (list) => (await list.toArray()).map(({ id }) => id);
  assert.deepEqual(await idsOf(books.accounts("user/")), ids.sort());
  assert.deepEqual((await idsOf(books.pending("ada"))).sort(), ids);
  const head = books.accounts("user/", { limit: 3 });
  assert.deepEqual(await idsOf(head), ids.slice(0, 3));
  const rest = books.accounts("user/", { limit: 1000, cursor: head.cursor });
  assert.deepEqual([await idsOf(rest), rest.cursor], [ids.slice(3), undefined]);
  await books.transfer("last", move("ada", "bob", 9));
  const statement = books.statement("ada"); // pending transfers fill a page, and are left out
  assert.equal((await statement.toArray()).length, 2);
  const { currency, decimals, exact, closing } = statement;
  assert.deepEqual(
    [currency, decimals, exact, closing.posted, closing.held], ["EUR", 2, true, 991n, 101n]);
});

withBooks("an import is written wholly or not at all", async ({ books }) => {
  await books.open("old", "EUR", { importing: true, floor: "none" });
  await books.open("new", "EUR", { importing: true });
  const time = new Date("2017-07-14");
  const good = { id: "good", time, legs: move("old", "new", 5) };
  const bad = { id: "bad", time, legs: move("old", "ada", 5) };
  const errors = async (...given) => (await books.importTransfers(...given)).map(
    ({ error }) => error?.name);
  assert.deepEqual(await errors([good], { dryRun: true }), [undefined]);
  assert.deepEqual(await errors([good, bad], { dryRun: true }), [undefined, "Declined"]);
  const refused = await books.importTransfers([good, good, bad]);
  assert.deepEqual(refused.map(({ error }) => error.cause),
    ["withheld", "withheld", "not_importing"]);
  assert.equal(await books.lookUp("good"), undefined);
  assert.deepEqual(await errors([good]), [undefined]);
  assert.deepEqual(await errors([good, bad]), [undefined, "Declined"]);
  for (const exact of [false, true]) {
    if (!exact) {
      for (const read of [
        () => books.statement("new").toArray(), () => books.account("new", { at: time }),
        () => books.accounts("", { at: time }).toArray(), () => books.trialBalance(),
        () => books.transfers().toArray(),
      ]) await assert.rejects(read, { name: "Inexact" });
      assert.equal((await books.account("new")).state, "importing");
    }
    const statement = books.statement("new", { allowInexact: !exact });
    const [entry] = await statement.toArray();
    assert.deepEqual([entry.time, entry.imported, statement.exact], [time, true, exact]);
    await books.seal("new");
  }
});

withBooks("an importing payee hides no other outcome", async ({ books }) => {
  await books.open("new", "EUR", { importing: true });
  const outcomes = await books.batch(
    ["new", "bob"].map((payee) => ({ id: payee, legs: move("ada", payee, 1) })));
  assert.deepEqual(outcomes.map(({ error }) => error?.name), ["Unknown", undefined]);
});

withBooks("bad arguments move nothing", async ({ books, amounts }) => {
  const legs = move("ada", "bob", 1);
  for (const call of [
    () => books.reverse("x", "deposit", { legs: undefined }),
    () => books.reverse("x", "deposit", move("ada", "bank", 1)),
    () => books.transfer("x", move("ada", "bob", 0.5)), () => books.transfer(17, legs),
    () => books.transfer("x", [["ada", -1], ["bob", 1]]), () => books.batch({ id: "x", legs }),
    () => books.transfer("x", legs, { expiresInMs: 1000 }),
    () => books.update("ada", { floor: undefined }), () => books.update("ada", { floor: null }),
    () => books.importTransfers([], { dryRun: "false" }),
  ]) {
    await assert.rejects(call, TypeError);
  }
  for (const call of [
    () => books.reverse("x", "deposit", { legs: {} }), () => books.transfer("x\ud800", legs),
    () => books.transfer("x\0y", legs), () => books.transfer("x", move("bank", "bob", 2n * WIDE)),
    () => books.authorize("x", legs, { expiresInMs: 0 }),
    () => books.authorize("x", legs, { expiresInMs: 2 ** 64 }),
    () => books.batch([{ id: "x", kind: "gift", legs }]), () => books.adjust("x", "", { legs }),
    () => books.transfer("x", { ada: { upTo: -1 }, bob: "rest" }),
    () => books.transfer("x", { ada: "all", 4000: "all", bob: 1 }),
    () => books.open("x", "EUR", { decimals: 2.5 }),
  ]) {
    await assert.rejects(call, Invalid);
  }
  assert.deepEqual(await amounts("ada"), [1000n, 0n, 1000n]);
});

withBooks("damage is final", async ({ db, books, connect }) => {
  const legs = move("ada", "bob", 1);
  const errorOf = async (ledger) => (await ledger.batch([{ id: "x", legs }]))[0].error;
  await db.put(`@ledger:${books.name}/a:bob/`, "raw", { mayDamageLedgers: true });
  await assert.rejects(books.transfer("x", legs), Damaged);
  assert.ok(await errorOf(books) instanceof Damaged);
  // After a lost answer, the client cannot know that the first attempt met the damage too.
  assert.ok(await errorOf(connect(process.env.LOSES_BATCH).ledger(books.name)) instanceof Unknown);
});

withBooks("a transfer whose answer is lost counts once", async ({ books, amounts, connect }) => {
  const legs = move("ada", "bob", 1);
  const [first, always] = [process.env.LOSES_TRANSFER, process.env.LOSES_ALL_TRANSFERS]
    .map((address) => connect(address).ledger(books.name));
  assert.equal((await first.transfer("repeated", legs)).replayed, true);

  const error = await abandon(
    (signal) => always.transfer("given-up", legs, { signal }), () => books.lookUp("given-up"));
  assert.ok(error instanceof Unknown, error);
  assert.match(error.message, /repeat the call with the id "given-up"/);
  assert.equal((await books.transfer("given-up", legs)).replayed, true);
  assert.deepEqual(await amounts("bob"), [2n, 0n, 2n]);
});

test("a standby's refusal does not speak for a whole batch", async (t) => {
  const server = createServer().on("stream", (stream, headers) => stream.respond({
    "content-type": "application/grpc", "flotilla-reason": "STANDBY",
    "grpc-status": headers[":path"].includes("Ledger") ? 14 : 12, // unavailable, or unimplemented
  }, { endStream: true }));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const db = new Client(`127.0.0.1:${server.address().port}`, { timeoutMs });
  t.after(() => { db.close(); server.close(); });
  const legs = move("ada", "bob", 1);
  await assert.rejects(db.ledger("any").transfer("x", legs), Standby);
  await assert.rejects(db.ledger("any").batch([{ id: "x", legs }]), Unknown);
});

withBooks("an unknown write names its scope", async ({ db, connect }) => {
  const scoped = { idempotencyKey: "order", scope: "payer" };
  const lossy = connect(process.env.LOSES_ALL_WRITES);
  const error = await abandon(
    (signal) => lossy.put("payer", "", { ...scoped, signal }), () => db.get("payer"));
  assert.ok(error instanceof Unknown, error);
  assert.match(error.message, /idempotencyKey "order" and scope "payer"/);
  const { idempotencyKey, scope } = error;
  assert.equal((await db.put("payer", "", { idempotencyKey, scope })).replayed, true);
});
