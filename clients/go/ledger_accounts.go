// A ledger's accounts, and their statements.

package flotilla

import (
	"context"
	"fmt"
	"math/big"

	kv "example.org/flotilla/flotillav1"
)

const noBound = "none"

// An AccountOption sets one of an account's terms, or its data.
type AccountOption func(*kv.OpenAccountRequest)

// Floor is the least available amount.
func Floor[N Number](amount N) AccountOption {
	text := fmt.Sprintf("%d", amount)
	return func(r *kv.OpenAccountRequest) { r.Floor = text }
}

// NoFloor is for an account that stands for the outside world.
func NoFloor() AccountOption { return func(r *kv.OpenAccountRequest) { r.Floor = noBound } }

// Ceiling is the greatest posted amount.
func Ceiling[N Number](amount N) AccountOption {
	text := fmt.Sprintf("%d", amount)
	return func(r *kv.OpenAccountRequest) { r.Ceiling = text }
}

// NoCeiling removes the ceiling.
func NoCeiling() AccountOption { return func(r *kv.OpenAccountRequest) { r.Ceiling = noBound } }

// AccountData is up to 1,024 bytes of your own.
func AccountData(data []byte) AccountOption {
	return func(r *kv.OpenAccountRequest) { r.Data = clone(data) }
}

// Decimals replaces the default of Open: those of ISO 4217 for a code of three letters, or else 0.
func Decimals(count uint32) AccountOption {
	return func(r *kv.OpenAccountRequest) {
		r.Scale = &kv.OpenAccountRequest_Decimals{Decimals: count}
	}
}

// Importing opens an account that takes only ImportTransfers, until it is sealed.
func Importing() AccountOption {
	return func(r *kv.OpenAccountRequest) { r.State = kv.AccountState_ACCOUNT_STATE_IMPORTING }
}

// Open opens an account. By default its floor is 0, and it has no ceiling. A repeat must have the
// same terms.
func (l *Ledger) Open(ctx context.Context, id, currency string,
	options ...AccountOption) (Account, error) {
	request := &kv.OpenAccountRequest{Ledger: l.name, Id: id, Currency: currency}
	for _, option := range options {
		option(request)
	}
	a := l.changing(ctx, id)
	request.ChangeId = l.newChangeID()
	answer, err := callLedger[kv.AccountResponse](a, "OpenAccount", request)
	return changedAccount(answer, err)
}

// Update changes what the options name, and leaves the rest.
func (l *Ledger) Update(ctx context.Context, id string, options ...AccountOption) (Account, error) {
	var given kv.OpenAccountRequest
	for _, option := range options {
		option(&given)
	}
	if given.Scale != nil || given.State != kv.AccountState_ACCOUNT_STATE_UNSPECIFIED {
		return Account{}, invalid("only Open takes Decimals and Importing")
	}
	request := &kv.UpdateAccountRequest{Id: id, Floor: given.Floor, Ceiling: given.Ceiling}
	if given.Data != nil {
		request.NewData = &kv.UpdateAccountRequest_Data{Data: given.Data}
	}
	return l.update(ctx, request)
}

// Freeze lets the account receive, but not pay.
func (l *Ledger) Freeze(ctx context.Context, id string) (Account, error) {
	return l.setState(ctx, id, kv.AccountState_ACCOUNT_STATE_FROZEN)
}

// Unfreeze makes a frozen account an open one.
func (l *Ledger) Unfreeze(ctx context.Context, id string) (Account, error) {
	return l.setState(ctx, id, kv.AccountState_ACCOUNT_STATE_OPEN)
}

// Seal ends an account's import, for good. It leaves any other account as it is. It is declined if
// the account ends below its floor or above its ceiling.
func (l *Ledger) Seal(ctx context.Context, id string) (Account, error) {
	return l.update(ctx, &kv.UpdateAccountRequest{Id: id, Seal: true})
}

// SealForced is Seal, also for an account that ends below its floor or above its ceiling.
func (l *Ledger) SealForced(ctx context.Context, id string) (Account, error) {
	return l.update(ctx, &kv.UpdateAccountRequest{Id: id, Seal: true, Forced: true})
}

// CloseAccount closes it for good. That is declined while it has a balance or a held amount.
func (l *Ledger) CloseAccount(ctx context.Context, id string) (Account, error) {
	return l.setState(ctx, id, kv.AccountState_ACCOUNT_STATE_CLOSED)
}

func (l *Ledger) setState(ctx context.Context, id string, state kv.AccountState) (Account, error) {
	return l.update(ctx, &kv.UpdateAccountRequest{Id: id, State: state})
}

func (l *Ledger) update(ctx context.Context, request *kv.UpdateAccountRequest) (Account, error) {
	request.Ledger = l.name
	a := l.changing(ctx, request.Id)
	request.ChangeId = l.newChangeID()
	answer, err := callLedger[kv.AccountResponse](a, "UpdateAccount", request)
	return changedAccount(answer, err)
}

func changedAccount(answer *kv.AccountResponse, err error) (Account, error) {
	if err == nil {
		err = errorOfAccount(answer.Result, answer.Text, answer.Decline)
	}
	if err != nil {
		return Account{}, err
	}
	account := accountOf(answer.Account)
	account.Replayed = answer.Replayed
	return account, nil
}

// AllowInexact returns the same ledger, whose reads also return figures that may be wrong. Their
// field Exact is false then. By default, such reads fail with ErrInexact.
func (l *Ledger) AllowInexact() *Ledger {
	lenient := *l
	lenient.allowsInexact = true
	return &lenient
}

func (l *Ledger) checkExact(exact bool) error { return errorOfExactness(exact || l.allowsInexact) }

// An import leaves only an account's past in doubt.
func (l *Ledger) checkedAccounts(messages []*kv.Account, at Version) ([]Account, error) {
	for _, each := range messages {
		isImporting := each.GetState() == kv.AccountState_ACCOUNT_STATE_IMPORTING
		if err := l.checkExact(each.GetBalances().GetExact() || at == 0 && isImporting); err != nil {
			return nil, err
		}
	}
	return convert(messages, accountOf), nil
}

// Account returns an account with its balances at a version of any age, or nil. 0 is now.
func (l *Ledger) Account(ctx context.Context, id string, at Version) (*Account, error) {
	request := &kv.GetAccountRequest{Ledger: l.name, Id: id, At: uint64(at)}
	answer, err := callLedger[kv.AccountResponse](l.client.reading(ctx), "GetAccount", request)
	if err != nil || answer.Result == kv.LedgerResult_LEDGER_RESULT_NOT_FOUND {
		return nil, err
	}
	accounts, err := l.checkedAccounts([]*kv.Account{answer.Account}, at)
	if err != nil {
		return nil, err
	}
	return &accounts[0], nil
}

// Accounts lists those whose ids begin with the prefix, in order. All balances are of one moment.
// The options may be nil.
func (l *Ledger) Accounts(ctx context.Context, prefix string, options *ListOptions) *List[Account] {
	return l.AccountsAt(ctx, prefix, 0, options)
}

// AccountsAt is like Accounts, with the balances at a version of any age. 0 is now.
func (l *Ledger) AccountsAt(ctx context.Context, prefix string, at Version,
	options *ListOptions) *List[Account] {
	request := &kv.ListAccountsRequest{Ledger: l.name, Prefix: prefix, At: uint64(at)}
	return newList[Account](options, func(limit uint32, cursor string) ([]Account, string, error) {
		request.Limit, request.Cursor = limit, cursor
		a := l.client.reading(ctx)
		page, err := callLedger[kv.ListAccountsResponse](a, "ListAccounts", request)
		if err != nil {
			return nil, "", err
		}
		accounts, err := l.checkedAccounts(page.Accounts, at)
		return accounts, page.Cursor, err
	})
}

// NamedAccounts returns those of up to 1,000 accounts that exist, all with their balances at one
// version. 0 is now.
func (l *Ledger) NamedAccounts(ctx context.Context, ids []string, at Version) ([]Account, error) {
	if len(ids) == 0 { // the server would list all
		return nil, nil
	}
	request := &kv.ListAccountsRequest{Ledger: l.name, Ids: ids, At: uint64(at)}
	page, err := callLedger[kv.ListAccountsResponse](l.client.reading(ctx), "ListAccounts", request)
	if err != nil {
		return nil, err
	}
	return l.checkedAccounts(page.Accounts, at)
}

// Changes lists the account's opening and changes, the oldest first. The options may be nil.
// Without such an account, its error matches ErrNotFound.
func (l *Ledger) Changes(ctx context.Context, account string,
	options *ListOptions) *List[RecordedChange] {
	request := &kv.ListChangesRequest{Ledger: l.name, Account: account}
	ask := func(limit uint32, cursor string) ([]RecordedChange, string, error) {
		request.Limit, request.Cursor = limit, cursor
		a := l.client.reading(ctx)
		page, err := callLedger[kv.ListChangesResponse](a, "ListChanges", request)
		if err == nil {
			err = errorOfAccount(page.Result, page.Text, nil)
		}
		return convert(page.GetChanges(), recordedChangeOf), page.GetCursor(), err
	}
	return newList[RecordedChange](options, ask)
}

// AccountStatementOptions narrow a statement, or turn it round.
type AccountStatementOptions struct {
	After, Until  Version // an Until of 0 is now
	NewestFirst   bool
	WithPending   bool   // also pending transfers, voids and expiries
	Limit         uint32 // as in ListOptions
	Cursor        string
	WithTransfers bool // each entry has its transfer's Record, with the data and all legs
}

// An AccountStatement lists an account's entries. Its fields are set as its pages are read.
type AccountStatement struct {
	*List[AccountEntry]
	Currency string
	Decimals int
	Closing  *Balances // as of Until; the first page has it with NewestFirst, or else the last
	Exact    bool      // false: the account is importing, or a raw write has changed these entries
}

// Statement lists the account's entries, the oldest first. The options may be nil. Without such an
// account, its error matches ErrNotFound.
func (l *Ledger) Statement(ctx context.Context, account string,
	options *AccountStatementOptions) *AccountStatement {
	var o AccountStatementOptions
	if options != nil {
		o = *options
	}
	request := &kv.AccountStatementRequest{
		Ledger:        l.name,
		Account:       account,
		After:         uint64(o.After),
		Until:         uint64(o.Until),
		NewestFirst:   o.NewestFirst,
		WithPending:   o.WithPending,
		WithTransfers: o.WithTransfers,
	}
	s := &AccountStatement{}
	wereExact := true
	ask := func(limit uint32, cursor string) ([]AccountEntry, string, error) {
		request.Limit, request.Cursor = limit, cursor
		a := l.client.reading(ctx)
		page, err := callLedger[kv.AccountStatementResponse](a, "AccountStatement", request)
		if err == nil {
			err = errorOfAccount(page.Result, page.Text, nil)
		}
		if err == nil {
			err = l.checkExact(page.Exact)
		}
		if err != nil {
			return nil, "", err
		}
		s.Currency, s.Decimals = page.Currency, int(page.Decimals)
		wereExact = wereExact && page.Exact
		s.Exact = wereExact
		if page.Closing != nil {
			closing := balancesOf(page.Closing)
			s.Closing = &closing
		}
		return convert(page.Entries, accountEntryOf), page.Cursor, nil
	}
	s.List = newList[AccountEntry](&ListOptions{o.Limit, o.Cursor}, ask)
	return s
}

// amountOf returns nil for a text that is no number: "none", or a field that is left out.
func amountOf(text string) *big.Int {
	amount, _ := new(big.Int).SetString(text, 10)
	return amount
}
