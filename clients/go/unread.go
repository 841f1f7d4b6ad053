// What a transaction's scans have shown to its function. A page is guarded as a whole, so the
// commit names the part that the function never saw, which then causes no conflict.

package flotilla

import (
	"bytes"

	kv "example.org/flotilla/flotillav1"
)

// A shownPage is a page of a transaction's scan. The mutex of its Txn guards it.
type shownPage struct {
	txn      *Txn
	guarded  *kv.Interval // nil: the commit cannot take anything from its guard
	reverse  bool
	lastKey  []byte // that the function has taken; nil: none
	isPassed bool   // the function has asked for a row behind the page
}

// show tells whether the function gets the row, which it does unless it has deleted the key. A nil
// page, which is of a scan outside a transaction, shows every row.
func (p *shownPage) show(row *kv.Row) bool {
	if p == nil {
		return true
	}
	p.txn.mu.Lock()
	defer p.txn.mu.Unlock()
	if p.txn.draft.hasDeleted(row.Key) {
		return false
	}
	p.lastKey = row.Key
	return true
}

// pass records that the function depends on the whole page.
func (p *shownPage) pass() {
	if p == nil {
		return
	}
	p.txn.mu.Lock()
	defer p.txn.mu.Unlock()
	p.isPassed = true
}

// unread returns what lies behind the last row that was taken, or nil if that is nothing.
func (p *shownPage) unread() *kv.Interval {
	if p.isPassed {
		return nil
	}
	rest := &kv.Interval{Start: p.guarded.Start, End: p.guarded.End}
	if p.lastKey != nil && p.reverse {
		rest.End = p.lastKey
	} else if p.lastKey != nil {
		rest.Start = append(clone(p.lastKey), 0)
	}
	if len(rest.End) > 0 && bytes.Compare(rest.Start, rest.End) >= 0 {
		return nil
	}
	return rest
}

// unreadOf returns the intervals for a commit. Those that find no room in it stay guarded.
func unreadOf(pages []*shownPage) (intervals []*kv.Interval) {
	size := 0
	for _, page := range pages {
		if rest := page.unread(); rest != nil && len(intervals) < partsMax && size < 2<<20 {
			intervals = append(intervals, rest)
			size += len(rest.Start) + len(rest.End)
		}
	}
	return intervals
}
