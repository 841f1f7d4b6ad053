// Uses npm's etcd3 as an application would. The arguments are the endpoints.
"use strict";
const assert = require("assert").strict;
const { once } = require("events");
const { Etcd3, EtcdLockFailedError } = require("etcd3");

const REPEATABLE_READS = 2;

async function keys(client) {
    await client.put("/kv/a").value("1");
    const create = () => client.if("/kv/c", "Create", "==", 0)
        .then(client.put("/kv/c").value("2")).commit();
    assert.equal((await create()).succeeded, true);
    assert.equal((await create()).succeeded, false);
    assert.deepEqual(await client.namespace("/kv/").getAll().strings(), { a: "1", c: "2" });
    const revision = (await client.get("/kv/a").exec()).kvs[0].mod_revision;
    assert.ok(Number.isSafeInteger(Number(revision)), `JavaScript rounds ${revision}`);
    assert.equal((await client.delete().prefix("/kv/")).deleted, "2");
}

async function watchedLease(client) {
    const watcher = await client.watch().key("/leased").withPreviousKV().create();
    const deletion = once(watcher, "delete");
    const lease = client.lease(60);
    await lease.put("/leased").value("v");
    assert.equal((await lease.keepaliveOnce()).TTL, "60");
    await lease.revoke();
    const [, previous] = await deletion;
    assert.equal(previous.value.toString(), "v");
    await watcher.cancel();
}

async function lock(client) {
    await client.lock("/lock").do(
        () => assert.rejects(client.lock("/lock").acquire(), EtcdLockFailedError));
    assert.equal(await client.lock("/lock").do(() => "free"), "free");
}

async function election(client) {
    const office = client.election("office");
    const first = await office.campaign("first").wait();
    const second = office.campaign("second").wait();
    assert.equal(await office.leader(), "first");
    await first.resign();
    const successor = await second;
    assert.equal(await office.leader(), "second");
    await successor.resign();
}

async function concurrentTransfers(client) {
    await client.put("/bank/a").value(100);
    await client.put("/bank/c").value(0);
    // At its default isolation the client's retries fail, also against etcd.
    const options = { retries: 100, isolation: REPEATABLE_READS };
    const transfer = () => client.stm(options).transact(async (txn) => {
        const from = await txn.get("/bank/a").number();
        const to = await txn.get("/bank/c").number();
        await txn.put("/bank/a").value(from - 1);
        await txn.put("/bank/c").value(to + 1);
    });
    await Promise.all(Array.from({ length: 8 }, transfer));
    assert.deepEqual(await client.namespace("/bank/").getAll().numbers(), { a: 92, c: 8 });
}

async function main() {
    process.exitCode = 1; // Node also ends when a promise can no longer be settled.
    const client = new Etcd3({ hosts: process.argv.slice(2) });
    for (const check of [keys, watchedLease, lock, election, concurrentTransfers]) {
        await check(client);
        console.log(`${check.name}: passed`);
    }
    process.exit(0);
}

main();
