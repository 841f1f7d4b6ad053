// Adds up the pages of a trial balance.
import type {
  TrialBalanceResponse__Output as Page,
} from "../generated/flotilla/v1/TrialBalanceResponse";
import { withJson } from "../json";
import { ledgerTotalOf, type LedgerTotal } from "./results";

/** The sums of all accounts' balances at one moment. */
export interface TrialBalance {
  /** By currency, and then by prefix. */
  totals: LedgerTotal[];
  /** The moment that the sums are of. */
  at: bigint;
  /** All balances in the sums are exact. */
  exact: boolean;
}

function compare(one: LedgerTotal, other: LedgerTotal): number {
  const byBytes = (a: string, b: string) => Buffer.compare(Buffer.from(a), Buffer.from(b));
  return byBytes(one.currency, other.currency) || one.decimals - other.decimals
    || byBytes(one.prefix, other.prefix);
}

export async function addUp(ask: (cursor: string) => Promise<Page>): Promise<TrialBalance> {
  const totals = new Map<string, LedgerTotal>();
  let page: Page | undefined;
  let exact = true;
  do {
    page = await ask(page?.cursor ?? "");
    exact &&= page.exact;
    for (const total of page.totals.map(ledgerTotalOf)) {
      const key = `${total.currency} ${total.decimals} ${total.prefix}`;
      for (const sum of ["accounts", "debits", "credits", "held"] as const) {
        total[sum] += totals.get(key)?.[sum] ?? 0n;
      }
      totals.set(key, total);
    }
  } while (page.cursor);
  return withJson({ totals: [...totals.values()].sort(compare), at: BigInt(page.at), exact });
}
