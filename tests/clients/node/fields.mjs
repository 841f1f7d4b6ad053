// Makes a ledger's calls with every option, and prints all of each answer; see ../README.md.
import { createInterface } from "node:readline";

import { Client, ifExists, put } from "../../../clients/node/dist/index.js";

const db = new Client(process.argv[2], { timeoutMs: 60_000 });
const shop = db.ledger("shop");
const any = { allowInexact: true };
const legs = { ada: -5, bob: 5 };
const terms = { floor: -1, ceiling: 2, data: "note", changeId: "mine" };
const page = { limit: 7, cursor: "here" };
const flags = { forced: true, keepOpen: true, mayExceed: true };
const also = [ifExists("0"), ifExists("1"), put("key", "value")];

const calls = {
  open: () => shop.open("ada", "EUR", { decimals: 3, importing: true, ...terms }),
  update: () => shop.update("ada", terms),
  freeze: () => shop.freeze("ada"),
  named_freeze: () => shop.freeze("ada", { changeId: "mine" }),
  changes: () => shop.changes("ada", page),
  unfreeze: () => shop.unfreeze("ada"),
  close: () => shop.closeAccount("ada"),
  forced_seal: () => shop.seal("ada", { forced: true, changeId: "mine" }),
  seal: () => shop.seal("ada"),
  account: () => shop.account("ada", { at: 11n, ...any }),
  accounts: () => shop.accounts("a", { ...page, ...any }),
  statement: () => shop.statement(
    "ada", { after: 11n, until: 12n, withPending: true, ...page, ...any }),
  latest: () => shop.statement("ada", { newestFirst: true, ...any }),
  pending: () => shop.pending("ada", page),
  transfer: () => shop.transfer("order", legs, { data: "note", also }),
  authorize: () => shop.authorize("order", legs, { expiresInMs: 8000 }),
  post: () => shop.post("order", "first"),
  reverse: () => shop.reverse("order", "first"),
  void: () => shop.void("order"),
  look_up: () => shop.lookUp("order"),
  batch: () => shop.batch([{ id: "order", legs }]),
  import: () => shop.importTransfers(
    [{ id: "order", legs, time: new Date(9000) }], { dryRun: true }),
  real_import: () => shop.importTransfers([{ id: "order", legs, time: new Date(9000) }]),
  adjust: () => shop.adjust("order", "first", { legs, expiresInMs: 8000 }),
  trial_balance: () => shop.trialBalance(["a", "b"], { at: 11n, ...any }),
  transfers: () => shop.transfers({ after: 11n, until: 12n, withPending: true, ...page, ...any }),
  detailed: () => shop.statement("ada", { withTransfers: true, ...any }),
  past_accounts: () => shop.accounts("a", { at: 11n, ...any }),
  named_accounts: () => shop.accounts("", { ids: ["ada", "bob"], at: 11n, ...any }),
  past_pending: () => shop.pending("ada", { at: 11n }),
  choose: () => shop.transfer("order", { promo: { upTo: 8 }, cash: "all", bob: "rest" }),
  force: () => shop.transfer("order", legs, { forced: true }),
  flagged_post: () => shop.post("order", "first", flags),
  flagged_batch: () => shop.batch([{ id: "order", kind: "posting", of: "first", ...flags }]),
  long_batch: () => shop.batch(
    Array.from({ length: 1001 }, (_, n) => ({ id: "x", legs, forced: n === 1000 }))),
};

function shown(value) {
  if (typeof value === "function") return "";
  if (value instanceof Date) return value.getTime();
  if (Array.isArray(value)) return `[${value.map(shown)}]`;
  if (typeof value !== "object" || Buffer.isBuffer(value)) return String(value);
  const error = value instanceof Error && { result: value.name, text: value.message };
  const members = Object.entries({ ...value, ...error });
  return `{${members.map(([name, each]) => `${name}=${shown(each)}`)}}`;
}

for await (const line of createInterface({ input: process.stdin })) {
  try {
    const answer = await calls[line]();
    console.log("result=done", shown(await answer?.toArray?.()), shown(answer));
  } catch (error) {
    console.log(shown(error));
  }
}
await db.close();
