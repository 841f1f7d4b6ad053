// The calls of a client.
import { randomInt } from "node:crypto";
import { basename } from "node:path";

import { withReason } from "./abort";
import { putBulk, type BulkOptions, type BulkRows } from "./bulk";
import { clear, deleteSpan, type ClearOptions, type DeleteSpanOptions } from "./deletion";
import { Invalid, type Unknown } from "./errors";
import { withFallbackLease } from "./expiring";
import * as holds from "./holds";
import * as journals from "./journals";
import { withJson } from "./json";
import { KeyedRuns } from "./keyed";
import { Leaders } from "./leaders";
import { Lease, withLock, writeWithLease, type Lock } from "./leases";
import { Ledger } from "./ledger/ledger";
import {
  askOutcome, keyOutcomeOf, lookUp, toQuestion, type KeyOutcome, type Outcome, type OutcomeOptions,
} from "./outcome";
import * as questions from "./questions";
import { getAll, rowOf, Scan, toKeys, toScanSpan, type ScanOptions } from "./reads";
import { Runs, type Committed, type TransactOptions } from "./runs";
import { readTls, Server, type Identity } from "./server";
import { Session } from "./session";
import { Snapshot, type SnapshotOptions } from "./snapshot";
import type { Transaction } from "./transaction";
import {
  checkOptions, toBytes, toIdempotencyKey, toMoment, toMs, toScope, toWaitMs, type Abortable,
  type CallOptions, type Data, type Hold, type HoldStatus, type Moment, type OpenHold, type Row,
  type Span, type Written,
} from "./values";
import { Watch, type WatchOptions } from "./watch";
import { KEY_VALUE, promised, type PipeCall, type PipeReply } from "./wire";
import {
  namesTtlOption, put, remove, TTL_OPTIONS, writeRequest, written, type ConsentOptions,
  type OnceOptions, type ScopeOptions, type Step, type TtlOptions,
} from "./writes";

const MODES = {
  linearizable: "READ_MODE_LINEARIZABLE", follower: "READ_MODE_FOLLOWER",
  read_index: "READ_MODE_READ_INDEX", snapshot: "READ_MODE_SNAPSHOT", stale: "READ_MODE_STALE",
} as const;

const CALL_OPTIONS = ["timeoutMs", "signal"] as const;
const ONCE_OPTIONS = ["idempotencyKey", "fingerprint", "sameSteps", "requestId"] as const;
const WRITE_OPTIONS = [...ONCE_OPTIONS, "result", "mayDamageLedgers", ...CALL_OPTIONS] as const;

export type ReadMode = keyof typeof MODES;

export interface ClientOptions {
  /** How long a call retries; by default 15,000. */
  timeoutMs?: number;
  /** Begins at a random address instead of the first, so that many clients share the servers. */
  spread?: boolean;
  /** Turns on TLS; by default $FLOTILLA_CERTS_DIR. */
  certsDir?: string;
  /** Logs in by password, instead of a certificate. */
  user?: string;
  password?: Data;
  /** Allows plaintext beyond loopback. */
  insecure?: boolean;
  /** The addresses of the standby cluster. The client follows planned switches there and back. */
  standby?: string | readonly string[];
  /** What operators see this program as; by default the name of its script's file. */
  clientName?: string;
}

export interface ReadOptions extends CallOptions {
  /** Reads as of this moment, within the retained history. */
  at?: Moment;
  mode?: ReadMode;
}

export interface WriteOptions extends CallOptions, OnceOptions, ConsentOptions {}

export interface PutOptions extends WriteOptions, ScopeOptions, TtlOptions {
  /** The key ends with this lease. */
  lease?: bigint;
}

export interface HoldOptions extends WriteOptions, holds.Ends {
  ttlMs: number;
}

export interface ConfirmOptions extends WriteOptions, holds.Part {}

/** The signal ends the wait for the lock, but not the function. */
export interface LockOptions extends Abortable {
  /** What the key holds meanwhile. */
  value?: Data;
  /** How long the lock outlives a holder that has died; by default 10,000. */
  ttlMs?: number;
  /** After this time it throws Conflict; by default it waits for ever. */
  waitMs?: number;
}

function toMode(mode: ReadMode): (typeof MODES)[ReadMode] {
  if (Object.hasOwn(MODES, mode)) return MODES[mode];
  throw new Invalid(`the mode ${mode} is not one of ${Object.keys(MODES).join(", ")}`);
}

/** As a server shows it. A header takes only printable ASCII, with no space at its ends. */
function toClientName(name?: string): string {
  const given = name || basename(process.argv.at(1) ?? "node");
  return given.slice(0, 64).replace(/[^ -~]|["\\]|^ | $/g, "?");
}

function identityOf(options: ClientOptions): Identity {
  const { user, password, certsDir = process.env.FLOTILLA_CERTS_DIR } = options;
  for (const [name, text] of Object.entries({ user, certsDir, clientName: options.clientName })) {
    if (text && typeof text !== "string") throw new TypeError(`${name} must be a string`);
  }
  const clientName = toClientName(options.clientName);
  if (user === undefined && password === undefined) return { clientName, certsDir, token: "" };
  if (!user || !password || !certsDir) {
    throw new Invalid("a login needs user, password, and certsDir with ca.crt");
  }
  return { clientName, certsDir, login: { user, password: toBytes(password) }, token: "" };
}

function toAddresses(addresses: string, spread?: boolean): string[] {
  const given = addresses.split(",").map((address) => address.trim());
  if (spread) given.push(...given.splice(0, Math.floor(Math.random() * given.length)));
  return given;
}

/** One client serves a whole program. It connects when needed; close it to let Node exit. */
export class Client {
  private readonly session: Session;

  /**
   * Routers or nodes are tried in turn. The default is $FLOTILLA_ROUTER, or 127.0.0.1:7000. Reads
   * and writes go straight to their leaders among these and the advertised nodes.
   */
  constructor(addresses?: string | readonly string[], options: ClientOptions = {}) {
    checkOptions(
      options, "certsDir", "user", "password", "insecure", "spread", "standby", "timeoutMs",
      "clientName");
    if (typeof addresses === "object" && !Array.isArray(addresses)) {
      throw new TypeError("the addresses come first: new Client(addresses or undefined, options)");
    }
    const identity = identityOf(options);
    readTls(identity);
    const lists = [String(addresses ?? (process.env.FLOTILLA_ROUTER || "127.0.0.1:7000"))];
    if (options.standby?.length) lists.push(String(options.standby));
    const clusters = lists.map((list) => toAddresses(list, options.spread));
    const insecure = options.insecure === true;
    const serversOf = (cluster: number): [Server[], Leaders] => {
      const [given, user] = [clusters[cluster], { ...identity }]; // each cluster has its own tokens
      const hints = given.length > 1 ? "all" : "advertised";
      return [given.map((address) => new Server(address, user, insecure, hints)),
        new Leaders(given, (address) => new Server(address, user, insecure, "all"))];
    };
    const askers = clusters.length === 1 ? undefined : clusters.map((given) => given.map(
      (address) => new Server(address, { ...identity, onlyAsks: true }, insecure, "all")));
    this.session = new Session(serversOf, askers, toMs(options.timeoutMs ?? 15_000));
  }

  /** Ends all calls and renewals. Leases are left to expire. */
  close(): void {
    this.session.close();
  }

  /**
   * The milliseconds of a round trip that proves that the cluster serves this user. It needs no
   * permission, and writes nothing.
   */
  async ping(options: CallOptions = {}): Promise<number> {
    checkOptions(options, ...CALL_OPTIONS);
    const attempts = this.session.reading(options);
    // Only a leader can tell that this lease does not exist.
    const request = { id: String(randomInt(1, 2 ** 48)) };
    return this.session.retry(attempts, async (link, race) => {
      const began = performance.now();
      await link.call(KEY_VALUE.GetLease, request, attempts.limitMs(), race);
      return performance.now() - began;
    });
  }

  /** The accounts and transfers of this name. A ledger exists once it has an account. */
  ledger(name: string): Ledger {
    return new Ledger(this.session, name);
  }

  // ---- reads ----

  /** The key's row, or undefined. */
  async get(key: Data, options: ReadOptions = {}): Promise<Row | undefined> {
    checkOptions(options, "at", "mode", ...CALL_OPTIONS);
    const { at = 0n, mode = "linearizable" } = options;
    const get = { key: toBytes(key), at: toMoment(at), mode: toMode(mode) };
    return rowOf(get.key, promised((await this.read({ get }, options)).get));
  }

  /** The row or undefined for each of up to 10,000 keys, all as of one moment. */
  async getMany(
    keys: readonly Data[], options: Omit<ReadOptions, "mode"> = {},
  ): Promise<(Row | undefined)[]> {
    checkOptions(options, "at", ...CALL_OPTIONS);
    return getAll(toKeys(keys), (rest, at = toMoment(options.at ?? 0n)) =>
      this.read({ batchGet: { keys: rest, at } }, options));
  }

  /** The rows of a prefix or an interval, as of one moment. `timeoutMs` applies to each page. */
  scan(span: Span, options: ScanOptions & Omit<ReadOptions, "mode"> = {}): Scan {
    checkOptions(options, "limit", "reverse", "after", "keysOnly", "at", ...CALL_OPTIONS);
    const { reverse, keysOnly, at = 0n } = options;
    const request = {
      ...toScanSpan(span, options), reverse, keysOnly, at: toMoment(at), mode: MODES.snapshot,
    };
    return new Scan(request, (scan) => this.read({ scan }, options), options);
  }

  /**
   * The exact number of keys of a prefix or an interval, as of one moment. The keys are not sent.
   * `timeoutMs` applies to each of its calls.
   */
  async count(span: Span, options: questions.CountOptions = {}): Promise<number> {
    checkOptions(options, "at", ...CALL_OPTIONS);
    return questions.count(this.session, span, options);
  }

  /** About how many `bytes` and `rows` a scan of the span would return, by a small sample. */
  async estimate(span: Span, options: CallOptions = {}): Promise<questions.Estimate> {
    checkOptions(options, ...CALL_OPTIONS);
    return questions.estimate(this.session, span, options);
  }

  /**
   * Ascending keys that divide the span into up to 512 parts of about equal bytes. The span's
   * bounds are not among them, so there are `parts` - 1, or fewer if it has few rows.
   */
  async splitKeys(span: Span, parts: number, options: CallOptions = {}): Promise<Buffer[]> {
    checkOptions(options, ...CALL_OPTIONS);
    return questions.splitKeys(this.session, span, parts, options);
  }

  /** A version to read `at`, which shows every write that was acknowledged before. */
  async currentVersion(options: CallOptions = {}): Promise<bigint> {
    checkOptions(options, ...CALL_OPTIONS);
    return questions.currentVersion(this.session, options);
  }

  /**
   * Keeps a version readable beyond the retention, until the snapshot is closed or the version is
   * 24 hours old. The options' time and signal are only for this call.
   */
  async snapshot(options: SnapshotOptions = {}): Promise<Snapshot> {
    checkOptions(options, "at", ...CALL_OPTIONS);
    return Snapshot.begin(this.session, options);
  }

  /** The changes of a prefix or an interval. It has begun when the promise is fulfilled. */
  watch(span: Span, options: WatchOptions = {}): Promise<Watch> {
    return Watch.begin(this.session, span, options);
  }

  /** A page of the entries that journaled adds to this key have left, the oldest first. */
  async statement(key: Data, options: journals.StatementOptions = {}): Promise<journals.Statement> {
    checkOptions(options, "after", "until", "newestFirst", "limit", "cursor", "allowInexact",
      ...CALL_OPTIONS);
    return journals.statement(this.session, key, options);
  }

  /** What the key held at a moment of any age, by its journal; by default now. */
  async balance(
    key: Data, options: CallOptions & journals.ExactnessOptions & { at?: Moment } = {},
  ): Promise<journals.Balance> {
    checkOptions(options, "at", "allowInexact", ...CALL_OPTIONS);
    return journals.balance(this.session, key, options);
  }

  private read(call: PipeCall, options: CallOptions): Promise<PipeReply> {
    return this.session.piped(call, this.session.reading(options));
  }

  // ---- writes ----

  /**
   * Checks all guards and applies all operations in order, atomically and once. The keys of its
   * puts end with `lease`, and up to 16 `holdEnds` are part of it. Throws Refused, NotDone or
   * Unknown.
   */
  async write(
    steps: readonly Step[],
    options: WriteOptions & ScopeOptions
      & { lease?: bigint; holdEnds?: readonly holds.HoldEnd[] } = {},
  ): Promise<Written> {
    checkOptions(options, ...WRITE_OPTIONS, "scope", "lease", "holdEnds");
    const { lease } = options;
    const write = { ...writeRequest(steps, options), holdEnds: holds.toHoldEnds(options.holdEnds) };
    if (lease !== undefined) return writeWithLease(this.session, lease, write, options);
    const attempts = this.session.writing(options, write);
    const reply = await this.session.piped({ write: withFallbackLease(write) }, attempts);
    return written(write, promised(reply.write));
  }

  /** A write that sets one key. */
  async put(key: Data, value: Data, options: PutOptions = {}): Promise<Written> {
    checkOptions(options, ...WRITE_OPTIONS, "scope", "lease", ...TTL_OPTIONS);
    if (!namesTtlOption(options)) return this.write([put(key, value)], options);
    const { ttlMs, expiresAt, keepTtl, ...others } = options;
    if (others.lease !== undefined && (ttlMs !== undefined || expiresAt || keepTtl)) {
      throw new Invalid("give either a ttl or a lease");
    }
    return this.write([put(key, value, { ttlMs, expiresAt, keepTtl })], others);
  }

  /** A write that deletes one key. */
  async delete(key: Data, options?: WriteOptions & ScopeOptions): Promise<Written> {
    return this.write([remove(key)], options);
  }

  /** A write that deletes all keys of a prefix or an interval. */
  async clear(
    span: Span, options: ClearOptions & WriteOptions & ScopeOptions = {},
  ): Promise<Written> {
    checkOptions(options, "everything", "toLastKey", ...WRITE_OPTIONS, "scope");
    const { everything, toLastKey, ...others } = options;
    return this.write([clear(span, { everything, toLastKey })], others);
  }

  /**
   * Clears a prefix or an interval, and then counts the keys that it had. It keeps keys that are
   * written after it has begun. `timeoutMs` applies to each of its calls.
   *
   * It is atomic, unless the cluster is below version 11, which deletes a portion at a time.
   */
  async deleteSpan(span: Span, options: DeleteSpanOptions = {}): Promise<number> {
    checkOptions(options, "everything", "toLastKey", "mayDamageLedgers", ...CALL_OPTIONS);
    return deleteSpan(this.session, span, options).catch(withReason(options.signal));
  }

  /**
   * Sets many keys, and returns the number of rows. It is NOT atomic: it sorts a bounded piece at a
   * time, and writes several batches at once. A repeated key gets its last value. The rows of a
   * slow source are written after about a second. `timeoutMs` applies to each batch. Throws
   * Incomplete, which says how many rows are written.
   *
   * It takes pairs of key and value, or rows such as those of a scan, which keep their `expiresAt`.
   */
  async putBulk(rows: BulkRows, options: BulkOptions = {}): Promise<number> {
    checkOptions(options, "ttlMs", ...CALL_OPTIONS);
    const call = { timeoutMs: options.timeoutMs, signal: options.signal };
    return putBulk(
      (steps) => this.write(steps, call),
      (least, greatest) => questions.rangeBounds(this.session, least, greatest, call),
      (least, greatest) => questions.takesLoad(this.session, least, greatest, call),
      rows, options.ttlMs);
  }

  /**
   * Settles an Unknown, or a request id with its `steps` or `transaction`. Without those it finds a
   * commit, and otherwise throws Invalid. If nothing has committed, the id is used up, so ask only
   * when you have stopped retrying. Throws Unknown if it gets no answer. To settle a call with a
   * lease or a hold, repeat that call.
   */
  async outcome(
    request: Unknown | Data, options: CallOptions & OutcomeOptions = {},
  ): Promise<Outcome> {
    checkOptions(options, "steps", "transaction", "key", ...CALL_OPTIONS);
    const question = toQuestion(request, options);
    return askOutcome(this.session, question, this.session.reading(options))
      .catch(withReason(options.signal));
  }

  /**
   * What became of an idempotency key, which it does not use up. Undefined: no run is decided so
   * far, but one that is under way may still be done. Give the `scope` that the write had. Each
   * user has keys of its own; with the permission `admin`, `owner` names another user.
   */
  async lookUp(
    idempotencyKey: Data, options: CallOptions & ScopeOptions & { owner?: string } = {},
  ): Promise<KeyOutcome | undefined> {
    checkOptions(options, "scope", "owner", ...CALL_OPTIONS);
    const key = toIdempotencyKey(idempotencyKey);
    const where = { ...toScope(options.scope, key), owner: options.owner };
    const answer = await lookUp(this.session, key, this.session.reading(options), where);
    return answer && keyOutcomeOf(answer);
  }

  /**
   * Runs the function in a strictly serializable transaction, and commits once.
   *
   * It runs again after a conflict or a failure, so it should have no other effects. Its error
   * rolls back and is passed on, unless an earlier call with `requestId` or `idempotencyKey` has
   * committed. Under a key, it returns a string, bytes or nothing, which is stored as the result.
   * With a `scope`, it returns nothing.
   */
  async transact<T>(
    body: (txn: Transaction) => T | Promise<T>, options: TransactOptions = {},
  ): Promise<Committed<T>> {
    if (typeof body !== "function") throw new TypeError("the first argument must be a function");
    checkOptions(options, ...ONCE_OPTIONS, "scope", "readOnly", "at", ...CALL_OPTIONS);
    const { session } = this;
    const [key, attempts] = [options.idempotencyKey, session.reading(options)];
    const done = session.places.run(attempts, (place) => key === undefined
      ? new Runs<T>(session, options, attempts, place).run(body)
      : new KeyedRuns<T>(session, key, options, attempts, place).run(body));
    return withJson(await done.catch(withReason(options.signal)));
  }

  // ---- leases, locks and holds ----

  /** Grants a lease that ends `ttlMs` after its last renewal; at least 1,000. */
  async lease(ttlMs: number, options: CallOptions & { keepAlive?: boolean } = {}): Promise<Lease> {
    checkOptions(options, "keepAlive", ...CALL_OPTIONS);
    return Lease.grant(this.session, ttlMs, options.keepAlive ?? true, options);
  }

  /** Waits in line for the key, and holds it under a lease while the function runs. */
  async lock<T>(
    key: Data, body: (lock: Lock) => T | Promise<T>, options: LockOptions = {},
  ): Promise<T> {
    if (typeof body !== "function") throw new TypeError("the second argument must be a function");
    checkOptions(options, "value", "ttlMs", "waitMs", "signal");
    const { value = "", ttlMs = 10_000, waitMs = Infinity, signal } = options;
    const wish = { key: toBytes(key), value: toBytes(value), signal };
    return withLock(this.session, wish, body, { ttlMs, waitMs: toWaitMs(waitMs ?? 0) });
  }

  /** A write whose adds are undone after `ttlMs`, unless it is confirmed first. */
  async hold(steps: readonly Step[], options: HoldOptions): Promise<Hold> {
    checkOptions(options, "ttlMs", "onConfirm", "onRelease", "onLapse", "giveBackIgnoresBounds",
      ...WRITE_OPTIONS);
    return holds.reserve(this.session, writeRequest(steps, options), options);
  }

  /**
   * Keeps the adds of the hold with this id or name, atomically with the steps. Throws Refused if
   * it has lapsed, or was released, or was confirmed by another request.
   */
  async confirm(
    hold: bigint | string, steps: readonly Step[] = [], options: ConfirmOptions = {},
  ): Promise<Written> {
    checkOptions(options, "keepAmount", "keep", "stepAmounts", ...WRITE_OPTIONS);
    return holds.confirm(this.session, hold, writeRequest(steps, options), options);
  }

  /**
   * Undoes the adds of the hold now. Throws Refused if it has ended. `holdStatus` tells whether its
   * `onRelease` was skipped.
   */
  async release(hold: bigint | string, options: CallOptions = {}): Promise<void> {
    checkOptions(options, ...CALL_OPTIONS);
    return holds.release(this.session, hold, options);
  }

  /**
   * Makes the hold last for at least `ttlMs` from now, and returns the milliseconds that are left.
   * Throws Refused if it has ended.
   */
  async extend(hold: bigint | string, ttlMs: number, options: CallOptions = {}): Promise<number> {
    checkOptions(options, ...CALL_OPTIONS);
    return holds.extend(this.session, hold, ttlMs, options);
  }

  /** What became of the hold. Its end is kept for as long as a request id. */
  async holdStatus(hold: bigint | string, options: CallOptions = {}): Promise<HoldStatus> {
    checkOptions(options, ...CALL_OPTIONS);
    return holds.status(this.session, hold, options);
  }

  /** The open holds, and those whose give-back was refused. `timeoutMs` applies to each page. */
  holds(options: CallOptions = {}): AsyncIterable<OpenHold> {
    checkOptions(options, ...CALL_OPTIONS);
    return holds.list(this.session, options);
  }

  /** As `holds`, but it takes a key, and tells whether it has left out other users' holds. */
  findHolds(options: holds.HoldsOptions = {}): holds.OpenHolds {
    checkOptions(options, "key", ...CALL_OPTIONS);
    return holds.list(this.session, options);
  }
}
