// The calls of a ledger. The server judges them, and any of them may be repeated.
import { randomBytes } from "node:crypto";

import { Invalid, NotDone, quoted, Standby, unknown } from "../errors";
import type { NewTransfer as TransferMessage } from "../generated/flotilla/v1/NewTransfer";
import type {
  TransferResponse__Output as TransferResponse,
} from "../generated/flotilla/v1/TransferResponse";
import type { UpdateAccountRequest } from "../generated/flotilla/v1/UpdateAccountRequest";
import { checkExact, type ExactnessOptions } from "../journals";
import { withJson } from "../json";
import { asFailure, Code, Failure } from "../link";
import type { Attempts, Session } from "../session";
import { checkOptions, kindOf, toMoment, type CallOptions, type Moment } from "../values";
import { LEDGER, promised, type Method } from "../wire";
import { accountWithBalancesOf, check, Damaged, errorOf, type TransferOutcome } from "./answers";
import { partsOf } from "./batches";
import { AccountStatement, List, TransferList, type ListOptions } from "./lists";
import {
  toAt, toChange, toPastTransfer, toText, toTexts, toTransfer, type AccountChange, type Asked,
  type BatchTransfer, type Forcing, type Legs, type NewLegs, type NewTransfer, type PastTransfer,
  type PostingFlags, type TransferExtras,
} from "./requests";
import {
  accountOf, recordedChangeOf, transferOf, type Account, type Balances, type RecordedChange,
  type Transfer,
} from "./results";
import { addUp, type TrialBalance } from "./totals";

const CALL_OPTIONS = ["timeoutMs", "signal"] as const;
const STATE_OPTIONS = ["changeId", ...CALL_OPTIONS] as const;
const CHANGE_OPTIONS = ["floor", "ceiling", "data", ...STATE_OPTIONS] as const;
const TRANSFER_OPTIONS = ["data", "also", ...CALL_OPTIONS] as const;
const LIST_OPTIONS = ["limit", "cursor", ...CALL_OPTIONS] as const;
const DECIMALS_MAX = 30;
const SAME_IDS = "the same transfers and ids";

export interface ChangeOptions extends CallOptions {
  /** Each call takes effect once. So do all calls for the account with the same id here. */
  changeId?: string;
}

export interface OpenOptions extends AccountChange, ChangeOptions {
  /** By default those of ISO 4217 for a code of three letters, and otherwise 0. */
  decimals?: number;
  /** It takes only `importTransfers`, until it is sealed. */
  importing?: boolean;
}

export interface TransferOptions extends TransferExtras, CallOptions {}

export interface AccountStatementOptions extends ListOptions, ExactnessOptions {
  /** The entries after this moment, and up to `until`; by default all. */
  after?: Moment;
  until?: Moment;
  newestFirst?: boolean;
  /** Also pending transfers, voids and expiries, which leave the posted amount as it is. */
  withPending?: boolean;
  /** Each entry has its transfer's `record`, with the data and all legs. */
  withTransfers?: boolean;
}

export interface AccountsOptions extends ListOptions, ExactnessOptions {
  /** The moment of all balances; by default now. */
  at?: Moment;
  /** Only those of up to 1,000 accounts that exist. It excludes a prefix, `limit` and `cursor`. */
  ids?: readonly string[];
}

export interface PeriodOptions extends ListOptions, ExactnessOptions {
  /** The transfers after this moment, and up to `until`; by default all. */
  after?: Moment;
  until?: Moment;
  /** Also pending transfers and their adjustments. */
  withPending?: boolean;
}

/** The result of a call that changes something. */
export type Done<Subject> = Subject & {
  /** It was so already, by an earlier attempt of this call or by another call. */
  replayed: boolean;
};

/** FAILED_PRECONDITION is final only from this service. */
class DamageFailure extends Failure {
  override readonly isFinal = true;

  override notDone(): NotDone {
    return new Damaged(this.message);
  }
}

function throwFinalIfDamaged(error: unknown): never {
  const { code, message } = asFailure(error);
  throw code === Code.FAILED_PRECONDITION ? new DamageFailure(code, message) : error;
}

function sameId(id: string): string {
  return `the id ${quoted(Buffer.from(id))}`;
}

function toEach<Given, Message>(
  transfers: readonly Given[], convert: (transfer: Given) => Message,
): Message[] {
  if (Array.isArray(transfers)) return Array.from(transfers, (each: Given) => convert(each));
  throw new TypeError(`expected an array of transfers, not ${kindOf(transfers)}`);
}

/** An import leaves only an account's past in doubt. */
function checked(
  account: Account & Balances, options: ExactnessOptions & { at?: Moment },
): Account & Balances {
  checkExact(account.exact || (!options.at && account.state === "importing"), options);
  return account;
}

function doneOf(answer: TransferResponse, asked?: TransferMessage): Done<Transfer> {
  check(answer, asked);
  return Object.assign(transferOf(promised(answer.transfer)), { replayed: answer.replayed });
}

/** A denial or damage speaks only for its own attempt, and an earlier one may have been done. */
function outcomeOf(answer: TransferResponse, asked: Asked, inDoubt: boolean): TransferOutcome {
  const { id } = asked;
  let error = errorOf(answer, asked);
  if (inDoubt && error instanceof NotDone && !(error instanceof Invalid)) {
    error = unknown(error.message, { same: sameId(id) });
  }
  const version = error ? 0n : BigInt(answer.version);
  const chosen = !error && answer.transfer && { transfer: transferOf(answer.transfer) };
  return withJson({ id, error, version, replayed: answer.replayed, ...chosen });
}

/**
 * Accounts and transfers. Amounts are whole numbers of the currency's smallest unit.
 *
 * A call that changes something throws Declined, Mismatch, a kind of NotDone, or Unknown. After
 * Unknown, repeat the same call.
 */
export class Ledger {
  readonly name: string;

  /** @internal */
  constructor(private readonly session: Session, name: string) {
    this.name = toText(name, "a ledger's name");
  }

  // ---- accounts ----

  /** By default the floor is 0, and there is no ceiling. A repeat must have the same terms. */
  async open(id: string, currency: string, options: OpenOptions = {}): Promise<Done<Account>> {
    checkOptions(options, "decimals", "importing", ...CHANGE_OPTIONS);
    const { decimals = 0, importing } = options;
    if (!Number.isInteger(decimals) || decimals < 0 || decimals > DECIMALS_MAX) {
      throw new Invalid(`decimals is a whole number from 0 to ${DECIMALS_MAX}`);
    }
    const request = {
      id: toText(id, "an account's id"), currency: toText(currency, "a currency"),
      ...toChange(options),
      ...options.decimals !== undefined && { decimals },
      ...importing && { state: "ACCOUNT_STATE_IMPORTING" as const },
    };
    const attempts = this.session.changing(options, sameId(id));
    const answer = await this.callOnce(LEDGER.OpenAccount, request, attempts, options.changeId);
    check(answer);
    return Object.assign(accountOf(promised(answer.account)), { replayed: answer.replayed });
  }

  /** Changes what the options name, and leaves the rest. */
  async update(id: string, options: AccountChange & ChangeOptions): Promise<Done<Account>> {
    checkOptions(options, ...CHANGE_OPTIONS);
    return this.change(id, toChange(options), options);
  }

  /** The account can then receive, but not pay. */
  async freeze(id: string, options: ChangeOptions = {}): Promise<Done<Account>> {
    checkOptions(options, ...STATE_OPTIONS);
    return this.change(id, { state: "ACCOUNT_STATE_FROZEN" }, options);
  }

  /** Makes a frozen account an open one. */
  async unfreeze(id: string, options: ChangeOptions = {}): Promise<Done<Account>> {
    checkOptions(options, ...STATE_OPTIONS);
    return this.change(id, { state: "ACCOUNT_STATE_OPEN" }, options);
  }

  /**
   * Ends an account's import, for good. It leaves any other account as it is. It is declined if the
   * account ends below its floor or above its ceiling, unless it is `forced`.
   */
  async seal(
    id: string, options: ChangeOptions & { forced?: boolean } = {},
  ): Promise<Done<Account>> {
    checkOptions(options, "forced", ...STATE_OPTIONS);
    return this.change(id, { seal: true, ...options.forced && { forced: true } }, options);
  }

  /** Closes it for good. That is declined while it has a balance or a held amount. */
  async closeAccount(id: string, options: ChangeOptions = {}): Promise<Done<Account>> {
    checkOptions(options, ...STATE_OPTIONS);
    return this.change(id, { state: "ACCOUNT_STATE_CLOSED" }, options);
  }

  /** Its present terms, and its balances now or `at` a moment of any age; or undefined. */
  async account(
    id: string, options: CallOptions & ExactnessOptions & { at?: Moment } = {},
  ): Promise<(Account & Balances) | undefined> {
    checkOptions(options, "at", "allowInexact", ...CALL_OPTIONS);
    const { at = 0n } = options;
    const request = { id: toText(id, "an account's id"), at: toMoment(at) };
    const answer = await this.call(LEDGER.GetAccount, request, this.session.reading(options));
    if (answer.result === "LEDGER_RESULT_NOT_FOUND") return undefined;
    return checked(accountWithBalancesOf(promised(answer.account)), options);
  }

  /** The accounts whose ids begin with the prefix, in order. All balances are of one moment. */
  accounts(prefix = "", options: AccountsOptions = {}): List<Account & Balances> {
    checkOptions(options, "at", "ids", "allowInexact", ...LIST_OPTIONS);
    const request = { prefix: toText(prefix, "a prefix"), ...toAt(options.at) };
    const ids = options.ids === undefined ? undefined : toTexts(options.ids, "an account's id");
    if (ids && (prefix || options.limit || options.cursor)) {
      throw new Invalid("ids exclude a prefix, a limit and a cursor");
    }
    return new List(async (wanted) => {
      if (ids?.length === 0) return [[], ""]; // the server would list all
      const fields = { ...request, ...ids ? { ids } : wanted };
      const page = await this.call(LEDGER.ListAccounts, fields, this.session.reading(options));
      const accounts = page.accounts.map((each) => checked(accountWithBalancesOf(each), options));
      return [accounts, page.cursor];
    }, options);
  }

  /**
   * Sums all balances of one moment, by currency and prefix. An account counts under the longest of
   * the prefixes that its id has, or under "". `timeoutMs` applies to each page.
   */
  async trialBalance(
    prefixes: readonly string[] = [],
    options: CallOptions & ExactnessOptions & { at?: Moment } = {},
  ): Promise<TrialBalance> {
    checkOptions(options, "at", "allowInexact", ...CALL_OPTIONS);
    const request = { prefixes: toTexts(prefixes, "a prefix"), ...toAt(options.at) };
    return addUp(async (cursor) => {
      const attempts = this.session.reading(options);
      const page = await this.call(LEDGER.TrialBalance, { ...request, cursor }, attempts);
      checkExact(page.exact, options);
      return page;
    });
  }

  /** The account's opening and changes, the oldest first. Without it, this throws NotFound. */
  changes(account: string, options: ListOptions = {}): List<RecordedChange> {
    checkOptions(options, ...LIST_OPTIONS);
    const request = { account: toText(account, "an account's id") };
    return new List(async (wanted) => {
      const attempts = this.session.reading(options);
      const page = await this.call(LEDGER.ListChanges, { ...request, ...wanted }, attempts);
      check(page);
      return [page.changes.map(recordedChangeOf), page.cursor];
    }, options);
  }

  /** The account's entries, the oldest first. Without such an account, it throws NotFound. */
  statement(account: string, options: AccountStatementOptions = {}): AccountStatement {
    checkOptions(options, "after", "until", "newestFirst", "withPending", "withTransfers",
      "allowInexact", ...LIST_OPTIONS);
    const { after = 0n, until = 0n, newestFirst, withPending } = options;
    const request = {
      account: toText(account, "an account's id"), after: toMoment(after), until: toMoment(until),
      newestFirst, withPending, ...options.withTransfers && { withTransfers: true },
    };
    return new AccountStatement(async (wanted) => {
      const attempts = this.session.reading(options);
      const page = await this.call(LEDGER.AccountStatement, { ...request, ...wanted }, attempts);
      check(page);
      checkExact(page.exact, options);
      return page;
    }, options);
  }

  /** The transfers of a period, each once and in no particular order. Declines are left out. */
  transfers(options: PeriodOptions = {}): TransferList {
    checkOptions(options, "after", "until", "withPending", "allowInexact", ...LIST_OPTIONS);
    const { after = 0n, until = 0n, withPending } = options;
    const request = { after: toMoment(after), until: toMoment(until), withPending };
    return new TransferList(async (wanted) => {
      const attempts = this.session.reading(options);
      const page = await this.call(LEDGER.ListTransfers, { ...request, ...wanted }, attempts);
      checkExact(page.exact, options);
      return page;
    }, options);
  }

  /**
   * The pending transfers that name the account: those open now, or `at` a moment within the
   * retention, such as that of its balances. Without the account, it throws NotFound.
   */
  pending(account: string, options: ListOptions & { at?: Moment } = {}): List<Transfer> {
    checkOptions(options, "at", ...LIST_OPTIONS);
    const request = { account: toText(account, "an account's id"), ...toAt(options.at) };
    return new List(async (wanted) => {
      const attempts = this.session.reading(options);
      const page = await this.call(LEDGER.ListPending, { ...request, ...wanted }, attempts);
      check(page);
      return [page.transfers.map(transferOf), page.cursor];
    }, options);
  }

  // ---- transfers ----

  /** Moves money. The id counts for good: a repeat gets the first outcome, done or declined. */
  async transfer(
    id: string, legs: NewLegs, options: TransferOptions & Forcing = {},
  ): Promise<Done<Transfer>> {
    checkOptions(options, "forced", ...TRANSFER_OPTIONS);
    return this.make({ id, legs, forced: options.forced }, options);
  }

  /** Makes a pending transfer. Its debits are held until it is posted, voided or expires. */
  async authorize(
    id: string, legs: NewLegs, options: TransferOptions & { expiresInMs?: number } = {},
  ): Promise<Done<Transfer>> {
    checkOptions(options, "expiresInMs", ...TRANSFER_OPTIONS);
    return this.make({ id, kind: "pending", legs, expiresInMs: options.expiresInMs }, options);
  }

  /**
   * Adds `legs` to what remains of the pending transfer `of`: { ada: -500, hotel: 500 } holds 500
   * more. With `expiresInMs`, that now expires so long from now.
   */
  async adjust(
    id: string, of: string, options: TransferOptions & { legs?: Legs; expiresInMs?: number },
  ): Promise<Done<Transfer>> {
    checkOptions(options, "legs", "expiresInMs", ...TRANSFER_OPTIONS);
    if (!toText(of, "the original's id")) { // the server would make a new pending transfer
      throw new Invalid("an adjustment needs the id of its pending transfer");
    }
    return this.follow({ id, kind: "pending", of, expiresInMs: options.expiresInMs }, options);
  }

  /** Posts the pending transfer `of`, or only `legs`. The rest returns, unless you `keepOpen`. */
  async post(
    id: string, of: string, options: TransferOptions & PostingFlags & { legs?: Legs } = {},
  ): Promise<Done<Transfer>> {
    checkOptions(options, "legs", "keepOpen", "mayExceed", "forced", ...TRANSFER_OPTIONS);
    const { keepOpen, mayExceed, forced } = options;
    return this.follow({ id, kind: "posting", of, keepOpen, mayExceed, forced }, options);
  }

  /** Moves back all that is left of the transfer `of`, or only `legs`, with the opposite signs. */
  async reverse(
    id: string, of: string, options: TransferOptions & Forcing & { legs?: Legs } = {},
  ): Promise<Done<Transfer>> {
    checkOptions(options, "legs", "forced", ...TRANSFER_OPTIONS);
    return this.follow({ id, kind: "reversal", of, forced: options.forced }, options);
  }

  /** Returns what a pending transfer holds. It is also done if that has expired. */
  async void(id: string, options: CallOptions = {}): Promise<Done<Transfer>> {
    checkOptions(options, ...CALL_OPTIONS);
    const request = { id: toText(id, "a transfer's id") };
    const attempts = this.session.changing(options, sameId(id));
    return doneOf(await this.callOnce(LEDGER.VoidTransfer, request, attempts));
  }

  /** The transfer, even if it was declined. Undefined: its id has no outcome so far. */
  async lookUp(id: string, options: CallOptions = {}): Promise<Transfer | undefined> {
    checkOptions(options, ...CALL_OPTIONS);
    const request = { id: toText(id, "a transfer's id") };
    const answer = await this.call(LEDGER.GetTransfer, request, this.session.reading(options));
    if (answer.result === "LEDGER_RESULT_NOT_FOUND") return undefined;
    return transferOf(promised(answer.transfer));
  }

  /**
   * Makes any number of transfers, in no particular order, and returns the outcome of each. It
   * sends up to 1,000 in a request, and `timeoutMs` applies to each request.
   */
  async batch(
    transfers: readonly NewTransfer[] | readonly BatchTransfer[], options: CallOptions = {},
  ): Promise<TransferOutcome[]> {
    checkOptions(options, ...CALL_OPTIONS);
    const outcomes: TransferOutcome[] = [];
    try {
      for (const part of partsOf(toEach(transfers, toTransfer))) {
        const attempts = this.session.changing(options, SAME_IDS);
        const { results } = await this.call(
          LEDGER.TransferBatch, { transfers: part, withUnknown: true }, attempts);
        outcomes.push(
          ...part.map((each, at) => outcomeOf(promised(results.at(at)), each, attempts.inDoubt)));
      }
    } catch (error) { // a cluster can become a standby in the middle of a request
      if (error instanceof Standby || (error instanceof NotDone && outcomes.length > 0)) {
        throw unknown(error.message, { same: SAME_IDS });
      }
      throw error;
    }
    return outcomes;
  }

  /**
   * Books up to 800 past transfers into importing accounts, the oldest first. If one is refused,
   * none is written, and the other new ones are declined as "withheld". A `dryRun` writes nothing,
   * and gives only the refused ones an error.
   */
  async importTransfers(
    transfers: readonly PastTransfer[], options: CallOptions & { dryRun?: boolean } = {},
  ): Promise<TransferOutcome[]> {
    checkOptions(options, "dryRun", ...CALL_OPTIONS);
    const { dryRun } = options;
    const asked = toEach(transfers, toPastTransfer);
    const { session } = this;
    const attempts = dryRun ? session.reading(options) : session.changing(options, SAME_IDS);
    const request = { transfers: asked, dryRun };
    const { results } = await (dryRun ? this.call(LEDGER.ImportTransfers, request, attempts)
      : this.callOnce(LEDGER.ImportTransfers, request, attempts));
    return asked.map((each, at) => outcomeOf(promised(results.at(at)), each, attempts.inDoubt));
  }

  private async change(
    id: string, change: UpdateAccountRequest, options: ChangeOptions,
  ): Promise<Done<Account>> {
    const request = { ...change, id: toText(id, "an account's id") };
    const attempts = this.session.changing(options, sameId(id));
    const answer = await this.callOnce(LEDGER.UpdateAccount, request, attempts, options.changeId);
    check(answer);
    return Object.assign(accountOf(promised(answer.account)), { replayed: answer.replayed });
  }

  private follow(
    transfer: NewTransfer, options: TransferOptions & { legs?: Legs },
  ): Promise<Done<Transfer>> {
    return this.make("legs" in options ? { ...transfer, legs: options.legs } : transfer, options);
  }

  private async make(given: BatchTransfer, options: TransferOptions): Promise<Done<Transfer>> {
    const transfer = toTransfer({ ...given, data: options.data, also: options.also });
    const attempts = this.session.changing(options, sameId(transfer.id));
    return doneOf(await this.call(LEDGER.Transfer, { transfer }, attempts), transfer);
  }

  /** Under a change id. By default that is random. */
  private callOnce<Request, Answer>(
    method: Method<Request, Answer>, fields: Request, attempts: Attempts,
    changeId = randomBytes(16).toString("hex"),
  ): Promise<Answer> {
    if (changeId === "") throw new Invalid("the change id is empty; give one, or leave it out");
    return this.call(method, { ...fields, changeId: toText(changeId, "a change id") }, attempts);
  }

  private call<Request, Answer>(
    method: Method<Request, Answer>, fields: Request, attempts: Attempts,
  ): Promise<Answer> {
    const request = { ...fields, ledger: this.name };
    return this.session.retry(attempts, (link, race, { joiner }) =>
      joiner.call(link, method, request, attempts.limitMs(), race).catch(throwFinalIfDamaged));
  }
}
