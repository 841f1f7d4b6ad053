// Reports on all accounts of a ledger.

package flotilla

import (
	"context"
	"sort"

	kv "example.org/flotilla/flotillav1"
)

// A TrialBalance has the sums of all accounts' balances at one moment.
type TrialBalance struct {
	Totals []LedgerTotal // by currency, and then by prefix
	At     Version       // the moment that the sums are of
	Exact  bool          // all balances in the sums are exact
}

// TrialBalance sums all balances at a version of any age, by currency and prefix. 0 is now. An
// account counts under the longest of the prefixes that its id has, or under "".
func (l *Ledger) TrialBalance(ctx context.Context, prefixes []string,
	at Version) (TrialBalance, error) {
	balance := TrialBalance{Exact: true}
	for cursor := ""; ; {
		request := &kv.TrialBalanceRequest{
			Ledger: l.name, At: uint64(at), Prefixes: prefixes, Cursor: cursor}
		a := l.client.reading(ctx)
		page, err := callLedger[kv.TrialBalanceResponse](a, "TrialBalance", request)
		if err == nil {
			err = l.checkExact(page.Exact)
		}
		if err != nil {
			return TrialBalance{}, err
		}
		for _, total := range page.Totals {
			balance.add(ledgerTotalOf(total))
		}
		balance.At, balance.Exact = Version(page.At), balance.Exact && page.Exact
		if cursor = page.Cursor; cursor == "" {
			return balance, nil
		}
	}
}

func (b *TrialBalance) add(total LedgerTotal) {
	i := sort.Search(len(b.Totals), func(i int) bool { return !b.Totals[i].isBefore(total) })
	if i == len(b.Totals) || total.isBefore(b.Totals[i]) {
		b.Totals = append(b.Totals, LedgerTotal{})
		copy(b.Totals[i+1:], b.Totals[i:])
		b.Totals[i] = total
		return
	}
	sum := &b.Totals[i]
	sum.Accounts += total.Accounts
	sum.Debits.Add(sum.Debits, total.Debits)
	sum.Credits.Add(sum.Credits, total.Credits)
	sum.Held.Add(sum.Held, total.Held)
}

func (t LedgerTotal) isBefore(other LedgerTotal) bool {
	if t.Currency != other.Currency {
		return t.Currency < other.Currency
	}
	if t.Decimals != other.Decimals {
		return t.Decimals < other.Decimals
	}
	return t.Prefix < other.Prefix
}

// PeriodOptions narrow a list of transfers.
type PeriodOptions struct {
	After, Until Version // an Until of 0 is now
	WithPending  bool    // also pending transfers and their adjustments
	Limit        uint32  // as in ListOptions
	Cursor       string
}

// A TransferList has the transfers of a period. Its fields are set as its pages are read.
type TransferList struct {
	*List[Transfer]
	Until Version // the end of the period, and so the After of the next one
	Exact bool    // as of a statement, but for all accounts
}

// Transfers lists those of a period, each once and in no particular order. Declines are left out.
// The options may be nil.
func (l *Ledger) Transfers(ctx context.Context, options *PeriodOptions) *TransferList {
	var o PeriodOptions
	if options != nil {
		o = *options
	}
	list := &TransferList{}
	wereExact := true
	ask := func(limit uint32, cursor string) ([]Transfer, string, error) {
		request := &kv.ListTransfersRequest{Ledger: l.name, After: uint64(o.After),
			Until: uint64(o.Until), WithPending: o.WithPending, Limit: limit, Cursor: cursor}
		a := l.client.reading(ctx)
		page, err := callLedger[kv.ListTransfersResponse](a, "ListTransfers", request)
		if err == nil {
			err = l.checkExact(page.Exact)
		}
		if err != nil {
			return nil, "", err
		}
		wereExact = wereExact && page.Exact
		list.Until, list.Exact = Version(page.Until), wereExact
		return convert(page.Transfers, transferOf), page.Cursor, nil
	}
	list.List = newList[Transfer](&ListOptions{o.Limit, o.Cursor}, ask)
	return list
}
