package flotilla

import (
	"context"
	"math"

	kv "example.org/flotilla/flotillav1"
)

const pageRows = 1000

// A Reader has the reads of a Client, of a Txn, or of the past; see Client.At.
type Reader struct {
	ask  func(context.Context, *kv.PipeCall) (*kv.PipeReply, error)
	at   uint64
	mode Mode
}

// At reads as of a version; see also VersionAt. 0 is now.
func (c *Client) At(version Version) Reader { return Reader{ask: c.ask, at: uint64(version)} }

// A Mode trades the freshness of a read for its cost (docs/reference/api.md, "Reads").
type Mode = kv.ReadMode

// The modes of a read.
const (
	Linearizable = kv.ReadMode_READ_MODE_LINEARIZABLE // the default
	Follower     = kv.ReadMode_READ_MODE_FOLLOWER     // as fresh, from the nearest replica
	ReadIndex    = kv.ReadMode_READ_MODE_READ_INDEX   // as fresh, without relying on clocks
	Snapshot     = kv.ReadMode_READ_MODE_SNAPSHOT     // at a new timestamp
	Stale        = kv.ReadMode_READ_MODE_STALE        // what any replica has, however old
)

// Get returns the key's row, or nil if it has no value.
func (r Reader) Get(ctx context.Context, key string) (*Row, error) {
	return r.GetInMode(ctx, key, Linearizable)
}

// GetInMode is like Get. A transaction takes no other mode than the default.
func (r Reader) GetInMode(ctx context.Context, key string, mode Mode) (*Row, error) {
	rows, err := Reader{r.ask, r.at, mode}.GetMany(ctx, []string{key})
	if err != nil {
		return nil, err
	}
	return rows[0], nil
}

// GetMany returns the row or nil for each of up to 10,000 keys, all as of one moment.
func (r Reader) GetMany(ctx context.Context, keys []string) ([]*Row, error) {
	rows := make([]*Row, len(keys))
	for done := 0; done < len(keys); { // an answer may not have room for all
		request := &kv.BatchGetRequest{At: r.at, Mode: r.mode}
		for _, key := range keys[done:] {
			request.Keys = append(request.Keys, []byte(key))
		}
		reply, err := r.ask(ctx, &kv.PipeCall{Request: &kv.PipeCall_BatchGet{BatchGet: request}})
		results := reply.GetBatchGet().GetResults()
		if err != nil || len(results) == 0 || len(results) > len(request.Keys) {
			return nil, either[error](err, &failure{text: "the answer is malformed"})
		}
		for _, result := range results {
			if result.Found {
				rows[done] = &Row{keys[done], result.Value, Version(result.Version)}
			}
			done++
		}
		r.at = either(r.at, reply.GetBatchGet().AsOf)
	}
	return rows, nil
}

// ScanOptions narrow a scan, or turn it round.
type ScanOptions struct {
	After    string // go on behind this key, in the scan's direction, but never leave the span
	Limit    uint32 // of rows; 0 sets none
	Reverse  bool
	KeysOnly bool
}

// Scan returns the rows of a span in order, as of one moment. It reads them in pages as they are
// needed. The options may be nil.
func (r Reader) Scan(ctx context.Context, span Span, options *ScanOptions) *Rows {
	o := *either(options, &ScanOptions{})
	if o.After != "" && o.Reverse && (span.End == "" || o.After < span.End) {
		span.End = o.After
	} else if o.After != "" && !o.Reverse && o.After >= span.Start {
		span.Start = o.After + "\x00"
	}
	if o.After != "" && span.End != "" && span.Start >= span.End {
		return &Rows{}
	}
	page := func(rows int, token []byte) (*kv.PipeReply, error) {
		return r.ask(ctx, &kv.PipeCall{Request: &kv.PipeCall_Scan{Scan: &kv.ScanRequest{
			Start: []byte(span.Start), End: []byte(span.End), Reverse: o.Reverse, Mode: Snapshot,
			KeysOnly: o.KeysOnly, At: r.at, RowLimit: uint32(rows), PageToken: token}}})
	}
	return &Rows{ask: page, left: either(int(o.Limit), math.MaxInt)}
}

// Rows iterates over a scan, as sql.Rows does over a query. It is for one goroutine.
type Rows struct {
	ask  func(rows int, token []byte) (*kv.PipeReply, error)
	left int              // rows that may still be asked for
	page *kv.ScanResponse // the last that has come
	rest []*kv.Row        // of that page
	row  *kv.Row
	err  error
}

// Next moves to the next row. It returns false at the end, or after an error; see Err.
func (r *Rows) Next() bool {
	for len(r.rest) == 0 {
		if r.left <= 0 || r.err != nil || r.page != nil && !r.page.More {
			return false
		}
		reply, err := r.ask(lesser(r.left, pageRows), r.page.GetNextPageToken())
		r.page, r.rest, r.err = either(reply.GetScan(), r.page), reply.GetScan().GetRows(), err
		r.left -= len(r.rest)
	}
	r.row, r.rest = r.rest[0], r.rest[1:]
	return true
}

// Row returns the row that Next has moved to. It stays valid.
func (r *Rows) Row() Row { return Row{string(r.row.Key), r.row.Value, Version(r.row.Version)} }

// Err returns the error that has ended the scan early, if any. To go on, scan with After and At.
func (r *Rows) Err() error { return r.err }

// Version returns that of the snapshot, for At or a watch. It is 0 until Next has read a page.
func (r *Rows) Version() Version { return Version(r.page.GetAsOf()) }

// Close ends the scan, and returns Err. A scan keeps nothing open at the server.
func (r *Rows) Close() error {
	r.rest, r.left = nil, 0
	return r.err
}
