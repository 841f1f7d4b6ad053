package flotilla

import (
	"context"
	"math/big"

	kv "example.org/flotilla/flotillav1"
)

const pageEntriesMax = 1000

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
	if query.Limit < 0 || query.Limit > pageEntriesMax {
		return Statement{}, invalid("a page has 1 to %d entries, not %d; get more with its cursor",
			pageEntriesMax, query.Limit)
	}
	var answer kv.StatementResponse
	err := c.reading(ctx).unary("Statement", &kv.StatementRequest{Key: []byte(key),
		After: uint64(query.After), Until: uint64(query.Until), NewestFirst: query.NewestFirst,
		Limit: uint32(query.Limit), Cursor: query.Cursor}, &answer)
	if err != nil {
		return Statement{}, err
	}
	page := Statement{Cursor: answer.Cursor}
	for _, e := range answer.Entries {
		page.Entries = append(page.Entries, Entry{Version(e.Version), int(e.Position),
			fromWide(e.Delta, 0), fromWide(e.Sum, 0), string(e.Note), e.Gap, e.Rewritten})
	}
	if answer.Closing != nil {
		closing := balanceOf(answer.Closing)
		page.Closing = &closing
	}
	return page, nil
}

// Balance returns what the counter held at a version of any age, by its journal. 0 is now.
func (c *Client) Balance(ctx context.Context, key string, at Version) (Balance, error) {
	var answer kv.BalanceResponse
	request := &kv.BalanceRequest{Key: []byte(key), At: uint64(at)}
	if err := c.reading(ctx).unary("Balance", request, &answer); err != nil {
		return Balance{}, err
	}
	return balanceOf(&answer), nil
}

func balanceOf(answer *kv.BalanceResponse) Balance {
	return Balance{fromWide(answer.Sum, 0), Version(answer.At), answer.Gap, answer.Exact}
}
