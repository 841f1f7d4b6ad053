package flotilla

import (
	"context"
	"math"
	"math/big"

	kv "example.org/flotilla/flotillav1"
)

// An Entry is one journaled add.
type Entry struct {
	Version  Version
	Position int // orders the entries of one version
	Delta    *big.Int
	Sum      *big.Int // after the add
	Note     string
	// Gap says that the counter was changed otherwise since the entry before, or that entries are
	// deleted there.
	Gap bool
	// Rewritten says that somebody has put or imported this entry's row.
	Rewritten bool
}

// A Balance is what a counter held at a version.
type Balance struct {
	Sum *big.Int
	At  Version
	// Gap says that the journal misses a change near that moment. Unless the sum is Exact all the
	// same, it is that of the entry before, or 0.
	Gap, Exact bool
}

// A StatementQuery chooses a page of a journal. Its zero value asks for the oldest 100 entries.
type StatementQuery struct {
	After, Until Version // an Until of 0 is now
	NewestFirst  bool
	Limit        int    // at most 1,000; 0 stands for 100
	Cursor       string // of the page before, whose query was otherwise the same
}

// A Statement is a page of entries.
type Statement struct {
	Entries []Entry
	// Cursor leads to the next page, and never expires. It is empty on the last one.
	Cursor string
	// Closing is the balance as of Until. Only the page that reaches there has it.
	Closing *Balance
}

// Statement returns a page of the counter's journaled adds.
func (c *Client) Statement(ctx context.Context, key string,
	query StatementQuery) (Statement, error) {
	answer, err := unary[kv.StatementResponse](c.reading(ctx), "Statement", &kv.StatementRequest{
		Key: []byte(key), After: uint64(query.After), Until: uint64(query.Until),
		NewestFirst: query.NewestFirst, Cursor: query.Cursor,
		Limit: uint32(lesser(uint64(query.Limit), math.MaxUint32))})
	if err != nil {
		return Statement{}, err
	}
	page := Statement{Cursor: answer.Cursor}
	for _, e := range answer.Entries {
		page.Entries = append(page.Entries, Entry{Version(e.Version), int(e.Position),
			fromWide(e.Delta, 0), fromWide(e.Sum, 0), string(e.Note), e.Gap, e.Rewritten})
	}
	if closing := balanceOf(answer.Closing); answer.Closing != nil {
		page.Closing = &closing
	}
	return page, nil
}

// Balance returns what the counter held at a version of any age, by its journal. 0 is now.
func (c *Client) Balance(ctx context.Context, key string, at Version) (Balance, error) {
	request := &kv.BalanceRequest{Key: []byte(key), At: uint64(at)}
	answer, err := unary[kv.BalanceResponse](c.reading(ctx), "Balance", request)
	if err != nil {
		return Balance{}, err
	}
	return balanceOf(answer), nil
}

func balanceOf(b *kv.BalanceResponse) Balance {
	return Balance{fromWide(b.GetSum(), 0), Version(b.GetAt()), b.GetGap(), b.GetExact()}
}
