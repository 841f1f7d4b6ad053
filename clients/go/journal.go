package flotilla

import (
	"context"
	"math/big"

	kv "example.org/flotilla/flotillav1"
)

// An Origin says where an entry has come from.
type Origin int

const (
	OriginAdded    Origin = iota // an add in this cluster has left it
	OriginImported               // it was made elsewhere, and has kept its version
	OriginOpening                // it stands for the archived entries, and its Delta is their sum
)

// An Entry is one journaled add.
type Entry struct {
	Version   Version
	Position  int // orders the entries of one version
	Delta     *big.Int
	Sum       *big.Int // after the add
	Note      string
	Gap       bool // since the entry before, the counter was changed otherwise, or entries deleted
	Rewritten bool // somebody has put this entry's row, here or before it was imported
	Origin    Origin
}

// A Balance is what a counter held at a version.
type Balance struct {
	Sum *big.Int
	At  Version // earlier than the one asked for, if the cluster has not reached that
	// Gap says that the journal misses a change near that moment, so the sum may only be that of
	// the entry before, or 0. Exact says that the counter held it at the moment that was asked for.
	Gap, Exact bool
	Missing    bool // the counter never existed, or was deleted with its journal
}

// A StatementQuery chooses a page of a journal. Its zero value asks for the oldest 100 entries.
type StatementQuery struct {
	After, Until Version // an Until of 0 is now
	NewestFirst  bool
	Limit        uint32 // at most 1,000; 0 stands for 100
	Cursor       string // of the page before, whose query was otherwise the same
}

// A Statement is a page of entries.
type Statement struct {
	Entries []Entry
	Cursor  string   // leads to the next page, and never expires; empty on the last one
	Closing *Balance // as of Until, on the page that reaches there
}

// Statement returns a page of the counter's journaled adds. If its closing balance may be wrong,
// the page comes with an error that matches ErrInexact.
func (c *Client) Statement(ctx context.Context, key string,
	query StatementQuery) (Statement, error) {
	request := &kv.StatementRequest{
		Key:         []byte(key),
		After:       uint64(query.After),
		Until:       uint64(query.Until),
		NewestFirst: query.NewestFirst,
		Cursor:      query.Cursor,
		Limit:       query.Limit,
	}
	page, err := unary[kv.StatementResponse](c.reading(ctx), "Statement", request)
	if err == nil && page.Closing != nil {
		err = errorOfExactness(page.Closing.Exact)
	}
	return Statement{convert(page.Entries, entryOf), page.Cursor, balanceOf(page.Closing)}, err
}

// Balance returns what the counter held at a version of any age, by its journal. 0 is now. A sum
// that may be wrong comes with an error that matches ErrInexact.
func (c *Client) Balance(ctx context.Context, key string, at Version) (*Balance, error) {
	request := &kv.BalanceRequest{Key: []byte(key), At: uint64(at)}
	answer, err := unary[kv.BalanceResponse](c.reading(ctx), "Balance", request)
	if err == nil {
		err = errorOfExactness(answer.Exact)
	}
	return balanceOf(answer), err
}

func errorOfExactness(exact bool) error {
	if exact {
		return nil
	}
	return &failure{kind: ErrInexact, text: "the answer could be wrong: the entries of that time " +
		"are archived, the moment is not reached, an account is importing, or a repair or a raw " +
		"write has changed the entries; a ledger returns it all the same after AllowInexact"}
}

func entryOf(e *kv.JournalEntry) Entry {
	return Entry{
		Version:   Version(e.Version),
		Position:  int(e.Position),
		Delta:     decode(e.Delta, 0),
		Sum:       decode(e.Sum, 0),
		Note:      string(e.Note),
		Gap:       e.Gap,
		Rewritten: e.Rewritten,
		Origin:    Origin(e.Origin),
	}
}

func balanceOf(b *kv.BalanceResponse) *Balance {
	if b.GetSum() == "" {
		return nil
	}
	return &Balance{decode(b.Sum, 0), Version(b.At), b.Gap, b.Exact, b.Missing}
}
