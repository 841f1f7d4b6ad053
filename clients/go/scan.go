package flotilla

import (
	"bytes"
	"context"
	"errors"
	"math"

	kv "example.org/flotilla/flotillav1"
)

const (
	pageRows      = 1000
	laterPageRows = 4000    // outside transactions
	pageBytes     = 1 << 20 // a larger page falls out of the processors' caches on its way
)

// ScanOptions narrow a scan, or turn it round.
type ScanOptions struct {
	After    string // go on behind this key, in the scan's direction, but never leave the span
	Limit    uint32 // of rows; 0 sets none
	Reverse  bool
	KeysOnly bool
}

// Scan returns the rows of a span in order, as of one moment. It reads them in pages. From the
// second page on, it asks for up to two pages ahead, except in a transaction. The options may be
// nil.
//
// In a transaction, a scan that is left early conflicts only up to the last row that Next gave. It
// leaves out the rows that the transaction deletes meanwhile.
func (r Reader) Scan(ctx context.Context, span Span, options *ScanOptions) *Rows {
	return r.scan(ctx, span, options, Snapshot)
}

// GetSpan returns all that Scan would, at once and without a version. So a few rows of one range
// need no timestamp, and come sooner. Give it a Limit unless the span is known to be small.
func (r Reader) GetSpan(ctx context.Context, span Span, options *ScanOptions) ([]Row, error) {
	if r.txn != nil || r.at != 0 || r.client.partsAreResting() {
		return r.Scan(ctx, span, options).collect()
	}
	rows, err := r.scan(ctx, span, options, kv.ReadMode_READ_MODE_PART).collect()
	if errors.Is(err, ErrInvalid) { // the server may not know the mode
		if rows, err = r.Scan(ctx, span, options).collect(); err == nil {
			r.client.restParts()
		}
	}
	return rows, err
}

func (r *Rows) collect() ([]Row, error) {
	var rows []Row
	for r.Next() {
		if rows == nil {
			rows = make([]Row, 0, 1+len(r.rest))
		}
		rows = append(rows, r.Row())
	}
	if err := r.Close(); err != nil {
		return nil, err
	}
	return rows, nil
}

// scan asks for its first page in this mode.
func (r Reader) scan(ctx context.Context, span Span, options *ScanOptions, mode Mode) *Rows {
	var o ScanOptions
	if options != nil {
		o = *options
	}
	left := math.MaxInt
	if o.Limit > 0 {
		left = int(o.Limit)
	}
	if o.After != "" {
		if rest := span.behind(o.After, o.Reverse); rest.End == "" || rest.Start < rest.End {
			span = rest
		} else {
			left = 0 // only Version may still read a page
		}
	}
	askForPage := func(ctx context.Context, rows int, before *kv.ScanResponse) (next nextPage) {
		request := &kv.ScanRequest{
			Start:     []byte(span.Start),
			End:       []byte(span.End),
			Reverse:   o.Reverse,
			Mode:      Snapshot,
			KeysOnly:  o.KeysOnly,
			At:        r.at,
			RowLimit:  uint32(rows),
			PageToken: before.GetNextPageToken(),
			ByteLimit: pageBytes,
		}
		if before == nil && mode != Snapshot {
			request.Mode, request.RowLimit = mode, o.Limit // a page of that many rows must be the last
		}
		call := &kv.PipeCall{Request: &kv.PipeCall_Scan{Scan: request}}
		leaderOf := &span.Start
		if o.Reverse {
			leaderOf = nil
		} else if before != nil {
			resume := string(before.Resume)
			leaderOf = &resume
		}
		next.reply, next.shown, next.err = r.ask(ctx, call, leaderOf)
		return next
	}
	return &Rows{ctx: ctx, ask: askForPage, left: left}
}

// behind returns the part of the span that a scan in this direction reaches after the key.
func (s Span) behind(key string, reverse bool) Span {
	if reverse {
		if s.End == "" || key < s.End {
			s.End = key
		}
	} else if key >= s.Start {
		s.Start = key + "\x00"
	}
	return s
}

// Rows iterates over a scan, as sql.Rows does over a query. It is for one goroutine.
type Rows struct {
	ctx   context.Context
	ask   func(ctx context.Context, rows int, before *kv.ScanResponse) nextPage
	left  int              // rows that may still be shown
	page  *kv.ScanResponse // the last that has come
	rest  []*kv.Row        // of that page
	shown *shownPage       // that page, in a transaction
	ahead *pageCall        // for the page behind that one; nil: it has not been asked for
	row   *kv.Row
	err   error
}

type nextPage struct {
	reply *kv.PipeReply
	shown *shownPage
	err   error
}

// A pageCall asks for a page in a goroutine of its own.
type pageCall struct {
	token  []byte
	coming chan *kv.ScanResponse // may get the page without its rows, before those arrive
	done   chan nextPage
	stop   func()
}

// Next moves to the next row. It returns false at the end, or after an error; see Err.
func (r *Rows) Next() bool {
	if r.left > 0 && r.err == nil && len(r.rest) > 0 && isClosed(r.ctx.Done()) {
		r.err = cancelled(r.ctx)
	}
	for r.left > 0 && r.err == nil {
		for len(r.rest) > 0 {
			row := r.rest[0]
			r.rest = r.rest[1:]
			if r.shown.show(row) {
				r.row = row
				r.left--
				return true
			}
		}
		r.shown.pass()
		if r.page != nil && !r.page.More {
			break
		}
		r.readPage()
	}
	return false
}

// readPage takes the next page. After an error, r.page stays, so that Version still answers.
func (r *Rows) readPage() {
	var next nextPage
	if r.ahead != nil {
		next = r.awaitAhead()
	} else {
		next = r.ask(r.ctx, r.rowsWanted(), r.page)
	}
	r.err = next.err
	page := next.reply.GetScan()
	if page == nil {
		return
	}
	isLong := r.page != nil // a caller may want only the first page
	r.page, r.rest, r.shown = page, page.Rows, next.shown
	if r.ahead == nil && isLong && page.More && r.shown == nil && r.left > len(r.rest) {
		r.ahead = r.askBehind(page)
	}
}

// awaitAhead returns the page that was asked ahead. As soon as that is announced, it asks for the
// one behind, so that the server reads one page while the other travels.
func (r *Rows) awaitAhead() nextPage {
	call := r.ahead
	defer call.stop()
	for r.ahead = nil; ; {
		select {
		case head := <-call.coming:
			if r.ahead == nil && r.left >= 2*laterPageRows {
				r.ahead = r.askBehind(head)
			}
		case next := <-call.done:
			// The page may be that of another attempt, and end elsewhere.
			if r.ahead != nil && !bytes.Equal(r.ahead.token, next.reply.GetScan().GetNextPageToken()) {
				r.ahead.stop()
				r.ahead = nil
			}
			return next
		}
	}
}

func (r *Rows) askBehind(page *kv.ScanResponse) *pageCall {
	call := &pageCall{token: page.NextPageToken, coming: make(chan *kv.ScanResponse, 1),
		done: make(chan nextPage, 1)}
	ctx, stop := context.WithCancel(context.WithValue(r.ctx, comingKey{}, call.coming))
	call.stop = stop
	ask, rows := r.ask, r.rowsWanted()
	go func() { call.done <- ask(ctx, rows, page) }()
	return call
}

func (r *Rows) rowsWanted() int {
	rows := pageRows
	if r.page != nil && r.shown == nil {
		rows = laterPageRows
	}
	return lesser(greater(r.left-len(r.rest), 1), rows)
}

// Row returns the current row, after Next has returned true. It stays valid.
func (r *Rows) Row() Row {
	row := r.row
	return Row{string(row.Key), own(row.Value), Version(row.Version), timeOrZero(row.ExpiresAtMs)}
}

// All yields the remaining rows. It is an iter.Seq, as PutBulkRows takes. An error ends it early,
// so check Err or Close afterwards.
func (r *Rows) All(yield func(Row) bool) {
	for r.Next() && yield(r.Row()) {
	}
}

// Err returns the error that has ended the scan early, if any. To go on, scan with After and At.
func (r *Rows) Err() error { return r.err }

// Version returns that of the snapshot, for At or a watch. Before Next, it reads the first page.
// If that fails, it returns 0, which At takes for now, so check Err.
func (r *Rows) Version() Version {
	if r.page == nil && r.err == nil && r.ask != nil {
		r.readPage()
	}
	return Version(r.page.GetAsOf())
}

// Close ends the scan, and returns Err. The server forgets a scan by itself.
func (r *Rows) Close() error {
	if r.ahead != nil {
		r.ahead.stop()
	}
	r.rest, r.left = nil, 0
	return r.err
}
