package flotilla

import (
	"context"

	kv "example.org/flotilla/flotillav1"
)

const pageRows = 1000

// Get returns the key's row, or nil if it has no value. Its options are At and InMode.
func (c *Client) Get(ctx context.Context, key string, options ...Option) (*Row, error) {
	o := gather(options, "At InMode")
	request := &kv.GetRequest{Key: []byte(key), At: uint64(o.at), Mode: kv.ReadMode(o.mode)}
	reply, err := c.reading(ctx).unless(o.err).piped(
		&kv.PipeCall{Request: &kv.PipeCall_Get{Get: request}})
	return rowOf(key, reply.GetGet()), err
}

// GetMany returns the row or nil for each of up to 10,000 keys, all as of one moment. It takes the
// option At.
func (c *Client) GetMany(ctx context.Context, keys []string, options ...Option) ([]*Row, error) {
	o := gather(options, "At")
	return getAll(keys, func(request *kv.BatchGetRequest) (*kv.PipeReply, error) {
		request.At = uint64(o.at)
		reply, err := c.reading(ctx).unless(o.err).piped(
			&kv.PipeCall{Request: &kv.PipeCall_BatchGet{BatchGet: request}})
		o.at = either(o.at, Version(reply.GetBatchGet().GetAsOf()))
		return reply, err
	})
}

// getAll asks again for the keys that did not fit into an answer.
func getAll(keys []string, ask func(*kv.BatchGetRequest) (*kv.PipeReply, error)) ([]*Row, error) {
	rows := make([]*Row, 0, len(keys))
	for len(rows) < len(keys) {
		request := &kv.BatchGetRequest{}
		for _, key := range keys[len(rows):] {
			request.Keys = append(request.Keys, []byte(key))
		}
		reply, err := ask(request)
		if err != nil {
			return nil, err
		}
		results := reply.GetBatchGet().GetResults()
		if len(results) == 0 || len(results) > len(request.Keys) {
			return nil, &notDoneError{kind: ErrUnavailable, text: "the answer is malformed"}
		}
		for _, result := range results {
			rows = append(rows, rowOf(keys[len(rows)], result))
		}
	}
	return rows, nil
}

func rowOf(key string, answer *kv.GetResponse) *Row {
	if !answer.GetFound() {
		return nil
	}
	return &Row{key, answer.Value, Version(answer.Version)}
}

// Scan returns the rows of a span in order, as of one moment. It reads them in pages as they are
// needed. Its options are After, Limit, Reverse, KeysOnly and At.
func (c *Client) Scan(ctx context.Context, span Span, options ...Option) *Rows {
	o := gather(options, "After Limit Reverse KeysOnly At")
	return newRows(span, o, func(request *kv.ScanRequest) (*kv.PipeReply, error) {
		request.Mode = kv.ReadMode_READ_MODE_SNAPSHOT
		return c.reading(ctx).piped(&kv.PipeCall{Request: &kv.PipeCall_Scan{Scan: request}})
	})
}

// Rows iterates over a scan, as sql.Rows does over a query. It is for one goroutine.
type Rows struct {
	ask     func(rowLimit int, token []byte) (*kv.PipeReply, error)
	left    int    // rows that may still be asked for
	token   []byte // of the next page
	page    []*kv.Row
	row     Row
	version Version
	err     error
}

func newRows(span Span, o *options, ask func(*kv.ScanRequest) (*kv.PipeReply, error)) *Rows {
	// After only ever narrows the span, so a cursor from outside cannot lead out of a prefix.
	if o.after != "" {
		if o.reverse && (span.end == "" || o.after < span.end) {
			span.end = o.after
		} else if !o.reverse && o.after >= span.start {
			span.start = o.after + "\x00"
		}
		if span.end != "" && span.start >= span.end {
			o.limit = 0
		}
	}
	page := func(rowLimit int, token []byte) (*kv.PipeReply, error) {
		return ask(&kv.ScanRequest{Start: []byte(span.start), End: []byte(span.end),
			Reverse: o.reverse, KeysOnly: o.keysOnly, At: uint64(o.at), RowLimit: uint32(rowLimit),
			PageToken: token})
	}
	return &Rows{ask: page, left: o.limit, err: o.err}
}

// Next moves to the next row. It returns false at the end, or after an error; see Err.
func (r *Rows) Next() bool {
	for len(r.page) == 0 {
		if r.left <= 0 || r.err != nil {
			return false
		}
		reply, err := r.ask(lesser(r.left, pageRows), r.token)
		page := reply.GetScan()
		r.page, r.token, r.err = page.GetRows(), page.GetNextPageToken(), err
		r.version = either(Version(page.GetAsOf()), r.version)
		if r.left -= len(r.page); !page.GetMore() {
			r.left = 0
		}
	}
	r.row = Row{string(r.page[0].Key), r.page[0].Value, Version(r.page[0].Version)}
	r.page = r.page[1:]
	return true
}

// Row returns the row that Next has moved to. It stays valid.
func (r *Rows) Row() Row { return r.row }

// Err returns the error that has ended the scan early, if any. To go on, scan with After and At.
func (r *Rows) Err() error { return r.err }

// Version returns that of the snapshot, for At or Since. It is 0 until Next has read a page.
func (r *Rows) Version() Version { return r.version }

// Close ends the scan, and returns Err. A scan keeps nothing open at the server.
func (r *Rows) Close() error {
	r.page, r.left = nil, 0
	return r.err
}

// All returns the remaining rows.
func (r *Rows) All() (rows []Row, _ error) {
	for r.Next() {
		rows = append(rows, r.row)
	}
	return rows, r.err
}
