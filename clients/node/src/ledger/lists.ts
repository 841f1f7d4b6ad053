// Lists that follow their cursors.
import { Invalid } from "../errors";
import type {
  AccountStatementResponse__Output as StatementPage,
} from "../generated/flotilla/v1/AccountStatementResponse";
import type {
  ListTransfersResponse__Output as PeriodPage,
} from "../generated/flotilla/v1/ListTransfersResponse";
import type { CallOptions } from "../values";
import { toText } from "./requests";
import {
  accountEntryOf, balancesOf, transferOf, type AccountEntry, type Balances, type Transfer,
} from "./results";

const PAGE_ITEMS = 100;

/** `timeoutMs` applies to each page. */
export interface ListOptions extends CallOptions {
  /** At most so many items; by default all. */
  limit?: number;
  /** That of an earlier list, from a call that was otherwise the same. */
  cursor?: string;
}

interface Page {
  limit: number;
  cursor: string;
}

/** Reads its pages as they are needed. Each iteration begins anew. */
export class List<Item> implements AsyncIterable<Item> {
  /** Once `limit` has ended an iteration: where to go on. Undefined if the list has no more. */
  cursor?: string;
  private readonly whole: Page;

  /** @internal */
  constructor(
    private readonly ask: (page: Page) => Promise<[Item[], string]>,
    { limit = Number.MAX_SAFE_INTEGER, cursor = "" }: ListOptions,
  ) {
    if (!Number.isInteger(limit) || limit < 1) {
      throw new Invalid("a limit is a whole number above 0; leave it out to get the whole list");
    }
    this.whole = { limit, cursor: toText(cursor, "a cursor") };
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Item> {
    let { limit: left, cursor } = this.whole;
    do {
      const [items, next] = await this.ask({ limit: Math.min(left, PAGE_ITEMS), cursor });
      yield* items;
      left -= items.length;
      cursor = next;
    } while (cursor && left > 0);
    this.cursor = cursor || undefined;
  }

  async toArray(): Promise<Item[]> {
    const items = [];
    for await (const item of this) items.push(item);
    return items;
  }
}

/** An account's entries. Its fields are set as its pages are read. */
export class AccountStatement extends List<AccountEntry> {
  currency?: string;
  decimals?: number;
  /** As of `until`. The first page has it with `newestFirst`, and otherwise the last. */
  closing?: Balances;
  /** False: the account is importing, or a raw write has changed entries that were read. */
  exact?: boolean;

  /** @internal */
  constructor(ask: (page: Page) => Promise<StatementPage>, options: ListOptions) {
    super(async (wanted) => {
      const page = await ask(wanted);
      [this.currency, this.decimals] = [page.currency, page.decimals];
      if (page.closing) this.closing = balancesOf(page.closing);
      this.exact = (this.exact ?? true) && page.exact;
      return [page.entries.map(accountEntryOf), page.cursor];
    }, options);
  }
}

/** The transfers of a period. Its fields are set as its pages are read. */
export class TransferList extends List<Transfer> {
  /** The end of the period, and so the `after` of the next one. */
  until?: bigint;
  /** As of a statement, but for all accounts. It is final once the iteration has ended. */
  exact?: boolean;

  /** @internal */
  constructor(ask: (page: Page) => Promise<PeriodPage>, options: ListOptions) {
    super(async (wanted) => {
      const page = await ask(wanted);
      const isFirst = wanted.cursor === (options.cursor ?? "");
      this.until = BigInt(page.until);
      this.exact = (isFirst || this.exact) && page.exact;
      return [page.transfers.map(transferOf), page.cursor];
    }, options);
  }
}
