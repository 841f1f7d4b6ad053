// Tuple keys: FoundationDB's published examples, and properties of seeded random tuples.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";

import {
  add, ifAbsent, ifEquals, ifExists, ifUnchanged, ifVersion, insert, Invalid, put, remove, tuples,
} from "../../../clients/node/dist/index.js";

const { Double, Float, pack, prefix, unpack, Uuid } = tuples;
const SEED = process.env.SEED ?? "1";
const LONGEST = 256n ** 255n - 1n;
const REALS = [-Infinity, -1.5, -1e-40, -0, 0, 1e-40, 1.5, Infinity];

let draws = 0;
const digest = () => createHash("sha256").update(`${SEED} ${draws++}`).digest();
const below = (count) => digest().readUInt32BE() % count;
const pick = (choices) => choices[below(choices.length)];
const some = (make) => Array.from({ length: below(4) }, make);
const compare = (a, b) => Number(a > b) - Number(a < b);
const signed = ({ value }) => (value === 0 ? Math.sign(1 / value) * Number.MIN_VALUE : value);
const compareReals = (a, b) => compare(signed(a), signed(b));

function integer() {
  const edge = 256n ** BigInt(pick([0, 1, 2, 7, 8, 9, 16, 254]));
  return pick([1n, -1n]) * (edge * BigInt(pick([1, below(256)])) + BigInt(below(3) - 1));
}

/** In the order of the types: how to recognize, make and compare their elements. */
const TYPES = [
  [(it) => it === null, () => null, () => 0],
  [Buffer.isBuffer, () => Buffer.from(some(() => pick([0, 1, 254, 255]))), Buffer.compare],
  [(it) => typeof it === "string", () => some(() => pick([..."\0aÿ\ufeff😀"])).join(""),
    (a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))],
  [Array.isArray, tuple, compareTuples],
  [(it) => typeof it === "bigint", integer, compare],
  [(it) => it instanceof Float, () => new Float(pick(REALS)), compareReals],
  [(it) => it instanceof Double, () => new Double(pick(REALS)), compareReals],
  [(it) => typeof it === "boolean", () => pick([false, true]), compare],
  [(it) => it instanceof Uuid,
    () => new Uuid([4, 2, 2, 2, 6].map((count) => digest().toString("hex", 0, count)).join("-")),
    (a, b) => compare(a.value, b.value)],
];

function tuple() {
  return some(() => pick(TYPES)[1]());
}

function compareTuples(a, b) {
  for (let at = 0; at < Math.min(a.length, b.length); at++) {
    const [left, right] = [a[at], b[at]].map((it) => TYPES.findIndex(([is]) => is(it)));
    const order = compare(left, right) || TYPES[left][2](a[at], b[at]);
    if (order) return order;
  }
  return compare(a.length, b.length);
}

test("the published examples, and the edges of integers", () => {
  const bytes = Buffer.from("foo\0bar");
  for (const [element, hex] of [
    [bytes, "01666f6f00ff62617200"],
    ["F\u00d4O\0bar", "0246c3944f00ff62617200"],
    [[bytes, null, []], "0501666f6f00ff6261720000ff050000"],
    [-5551212n, "11ab4b93"],
    [new Float(-42), "203dd7ffff"],
    [-1n, "13fe"], [0n, "14"], [null, "00"], [false, "26"], [true, "27"],
    [new Double(1), "21bff0000000000000"],
    [new Uuid("00112233-4455-6677-8899-AABBCCDDEEFF"), "3000112233445566778899aabbccddeeff"],
    [2n ** 64n - 1n, `1c${"ff".repeat(8)}`], [2n ** 64n, `1d0901${"00".repeat(8)}`],
    [-(2n ** 64n), `0bf6fe${"ff".repeat(8)}`], [-LONGEST, `0b${"00".repeat(256)}`],
  ]) {
    assert.equal(pack([element]).toString("hex"), hex);
    assert.deepEqual(unpack(Buffer.from(hex, "hex")), [element]);
  }
  assert.deepEqual(pack([7]), pack([7n]));
});

test(`keys unpack to their tuples, and sort as those do (seed ${SEED})`, () => {
  const all = Array.from({ length: 3000 }, tuple).sort(compareTuples);
  for (const [at, each] of all.entries()) {
    const before = all[Math.max(at - 1, 0)];
    assert.deepEqual(unpack(pack(each)), each);
    assert.equal(pack(before).compare(pack(each)), compareTuples(before, each));
    const { start, end } = prefix(before);
    assert.equal(pack(each).compare(start) >= 0 && pack(each).compare(end) < 0,
      compareTuples(each.slice(0, before.length), before) === 0);
  }
});

test(`a damaged key is a tuple or Invalid (seed ${SEED})`, () => {
  for (let round = 0; round < 3000; round++) {
    const key = pack([...tuple(), integer()]);
    key[below(key.length)] = below(256);
    try {
      assert.ok(Array.isArray(unpack(key.subarray(0, below(key.length + 1)))));
    } catch (error) {
      if (!(error instanceof Invalid)) throw error;
    }
  }
});

test("a prefix is never taken for one key", () => {
  for (const [step, ...rest] of [[put, ""], [insert, ""], [remove], [add, 1], [ifExists],
    [ifAbsent], [ifEquals, ""], [ifVersion, 1n]]) {
    step(pack(["order"]), ...rest);
    assert.throws(() => step(prefix(["order"]), ...rest), TypeError);
  }
  assert.notDeepEqual(ifUnchanged(prefix(["order"]), 1n), ifUnchanged(pack(["order"]), 1n));
});

test("bad input is refused", () => {
  for (const hex of ["0161", "05", "0500ff", "15", "1d", "02ff00", "2100", "33", "ff"]) {
    assert.throws(() => unpack(Buffer.from(hex, "hex")), Invalid);
  }
  for (const bad of ["text", [1.5], [2 ** 53], [undefined], Array(1), [[{}]], [new Date()]]) {
    assert.throws(() => pack(bad), TypeError);
  }
  for (const bad of [LONGEST + 1n, "\ud800"]) assert.throws(() => pack([bad]), Invalid);
  assert.throws(() => new Uuid("17"), Invalid);
});
