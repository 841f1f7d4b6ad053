package flotilla

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

const (
	bulkPieceRows     = 400_000
	bulkPieceBytes    = 64 << 20
	bulkPieceWait     = time.Second // from its first row until a piece is written, full or not
	bulkBatchRows     = 1000        // others' writes to the range wait while a batch is applied
	bulkBatchBytes    = 1 << 20
	bulkLoadRows      = 8000 // for an empty span, where a server takes a batch in as a table
	bulkLoadBytes     = 4 << 20
	bulkWritesAtOnce  = 8
	bulkKeyBytesMax   = 4096
	bulkValueBytesMax = 1 << 20
)

// An IncompleteError means that PutBulk has stopped. It matches ErrUnknown, whatever its cause.
type IncompleteError struct {
	Written int   // the rows at the start that are written; later ones may be too
	Cause   error // of a batch, of the context, or of the row behind those
	isOfRow bool
}

func (e *IncompleteError) Error() string {
	if e.isOfRow {
		return fmt.Sprintf("flotilla: the first %d rows are written, but the next is at fault: %v",
			e.Written, e.Cause)
	}
	return fmt.Sprintf("flotilla: the first %d rows are written, and perhaps later ones; "+
		"put the rest again: %v", e.Written, e.Cause)
}

// Is matches ErrUnknown, and the context's error if that is the cause.
func (e *IncompleteError) Is(target error) bool {
	isOfContext := target == context.Canceled || target == context.DeadlineExceeded
	return target == ErrUnknown || isOfContext && errors.Is(e.Cause, target)
}

// PutBulk sets many keys, and returns the number of rows. It is NOT atomic: it sorts a bounded
// piece of the rows at a time, and writes several batches at once. A repeated key gets its last
// value. The rows are an iter.Seq2, such as maps.All(values), and each value is copied. Nil
// stands for no rows.
//
// A row is written about a second after it was yielded, even if the iterator then blocks. Once the
// context has ended, yield returns false. The iterator runs on the calling goroutine and never
// outlives the call, so an iterator that may block for long must watch the context too.
//
// Every error is an IncompleteError, and comes with the number of rows at the start that are
// written. If a row is malformed or too large, it is the first behind those.
func (c *Client) PutBulk(ctx context.Context,
	rows func(yield func(key string, value []byte) bool)) (written int, _ error) {
	return c.PutBulkRows(ctx, rowsOfPairs(rows), nil)
}

// PutBulkWithTTL is a PutBulk whose keys are deleted so long after their batch; see WithTTL.
func (c *Client) PutBulkWithTTL(ctx context.Context,
	rows func(yield func(key string, value []byte) bool), ttl time.Duration) (int, error) {
	return c.PutBulkRows(ctx, rowsOfPairs(rows), &BulkOptions{TTL: greater(ttl, 1)}) // 0 is none
}

// BulkOptions apply to all rows of a PutBulkRows.
type BulkOptions struct {
	// Keys without an ExpiresAt are deleted so long after their batch. At least a second; 0: never.
	TTL time.Duration
}

// PutBulkRows is a PutBulk of rows, such as Rows.All of a scan. Each keeps its ExpiresAt, and its
// Version is ignored. The options may be nil.
func (c *Client) PutBulkRows(ctx context.Context, rows func(yield func(Row) bool),
	options *BulkOptions) (written int, _ error) {
	if rows == nil {
		return 0, nil
	}
	put := bulkPut{client: c, ctx: ctx, piece: &bulkPiece{}}
	if options != nil {
		put.ttl = options.TTL
	}
	if put.ttl != 0 && put.ttl < time.Second {
		return 0, &IncompleteError{Cause: invalid("a time to live is at least a second")}
	}
	defer put.abandon() // if the iterator panics, the timer must not write behind the call
	rows(put.take)
	return put.finish()
}

func rowsOfPairs(pairs func(yield func(string, []byte) bool)) func(yield func(Row) bool) {
	if pairs == nil {
		return nil
	}
	return func(yield func(Row) bool) {
		pairs(func(key string, value []byte) bool { return yield(Row{Key: key, Value: value}) })
	}
}

// A bulkPut is the state of one PutBulk. The iterator fills its piece, and a timer writes a piece
// that does not fill in time.
type bulkPut struct {
	client *Client
	ctx    context.Context
	ttl    time.Duration // of rows without a deadline; 0: none

	mutex          sync.Mutex // guards the rest; the iterator waits here during a flush
	piece          *bulkPiece
	written        int
	badRow, failed error
}

// take is the iterator's yield.
func (b *bulkPut) take(row Row) bool {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.failed == nil {
		b.failed = b.ctx.Err()
	}
	if b.failed != nil || b.badRow != nil {
		return false
	}
	piece := b.piece
	if b.badRow = piece.add(row); b.badRow != nil {
		return false
	}
	if piece.rows == 1 {
		piece.timer = time.AfterFunc(bulkPieceWait, func() { b.flushDue(piece) })
	}
	if piece.rows == bulkPieceRows || piece.bytes >= bulkPieceBytes {
		b.flush()
	}
	return b.failed == nil
}

func (b *bulkPut) finish() (written int, _ error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.failed == nil {
		b.failed = b.ctx.Err() // an iterator that watches the context may have left rows out
	}
	b.flush()
	if b.failed != nil {
		return b.written, &IncompleteError{Written: b.written, Cause: b.failed}
	}
	if b.badRow != nil {
		return b.written, &IncompleteError{Written: b.written, Cause: b.badRow, isOfRow: true}
	}
	return b.written, nil
}

func (b *bulkPut) abandon() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.removePiece()
}

func (b *bulkPut) flushDue(piece *bulkPiece) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.piece == piece { // otherwise it was removed while the timer waited for the mutex
		b.flush()
	}
}

// flush writes the piece, unless the call has failed. The caller holds the mutex.
func (b *bulkPut) flush() {
	piece := b.removePiece()
	if b.failed != nil {
		return
	}
	batches := b.client.batchesOf(b.ctx, piece, b.ttl)
	if b.failed = b.client.writeBatches(b.ctx, batches); b.failed == nil {
		b.written += piece.rows
	}
}

// removePiece returns the piece, and begins an empty one. The caller holds the mutex.
func (b *bulkPut) removePiece() *bulkPiece {
	piece := b.piece
	b.piece = &bulkPiece{}
	if piece.timer != nil {
		piece.timer.Stop()
	}
	return piece
}

// A bulkPiece is written before the next begins, and no key is in two of its batches. So the last
// value wins, in whatever order the batches arrive.
type bulkPiece struct {
	values      map[string][]byte
	deadlines   map[string]time.Time // of those keys that have one
	rows, bytes int                  // with those that are superseded
	timer       *time.Timer          // runs from the first row on
}

func (p *bulkPiece) add(row Row) error {
	key, value := row.Key, row.Value
	if len(key) == 0 || len(key) > bulkKeyBytesMax {
		return invalid("a key has 1 to %d bytes, not %d", bulkKeyBytesMax, len(key))
	}
	if len(value) > bulkValueBytesMax {
		return invalid("a value has at most %d bytes, not %d", bulkValueBytesMax, len(value))
	}
	deadlineMs := toDeadlineMillis(row.ExpiresAt)
	if deadlineMs != 0 && (deadlineMs < deadlineMillisMin || deadlineMs > deadlineMillisMax) {
		return invalid("a key can expire from October 2001 to 3083, not at %v", row.ExpiresAt)
	}
	if p.values == nil {
		p.values, p.deadlines = map[string][]byte{}, map[string]time.Time{}
	}
	p.values[key] = clone(value)
	if deadlineMs == 0 {
		delete(p.deadlines, key)
	} else {
		p.deadlines[key] = row.ExpiresAt
	}
	p.rows++
	p.bytes += len(key) + len(value)
	return nil
}

// putOf returns the key's operation. Its own deadline counts before a ttl, of which 0 is none.
func (p *bulkPiece) putOf(key string, ttl time.Duration) Operation {
	put := Put(key, p.values[key])
	if at, expires := p.deadlines[key]; expires {
		return WithExpiresAt(put, at)
	}
	if ttl != 0 {
		return WithTTL(put, ttl)
	}
	return put
}

// batchesOf cuts the piece in key order, also at the bounds of ranges, so that it needs no locks.
func (c *Client) batchesOf(ctx context.Context, p *bulkPiece,
	ttl time.Duration) (batches [][]Step) {
	if len(p.values) == 0 {
		return nil
	}
	keys := make([]string, 0, len(p.values))
	total := 0
	for key, value := range p.values {
		keys = append(keys, key)
		total += len(key) + len(value)
	}
	sort.Strings(keys)
	rowsMax, bytesMax := bulkBatchRows, bulkBatchBytes
	exceedsABatch := len(keys) > rowsMax || len(keys) > 1 && total > bytesMax
	if exceedsABatch && c.takesLoad(ctx, keys[0], keys[len(keys)-1]) {
		rowsMax, bytesMax = bulkLoadRows, bulkLoadBytes
	}
	bounds := c.rangeBounds(ctx, keys[0], keys[len(keys)-1])
	last, bytes := -1, 0
	for _, key := range keys {
		crosses := false
		for ; len(bounds) > 0 && bounds[0] <= key; bounds = bounds[1:] {
			crosses = true
		}
		if last < 0 || crosses || len(batches[last]) == rowsMax || bytes >= bytesMax {
			batches = append(batches, nil)
			last, bytes = last+1, 0
		}
		batches[last] = append(batches[last], p.putOf(key, ttl))
		bytes += len(key) + len(p.values[key])
		delete(p.values, key)
	}
	return batches
}

// writeBatches writes stripes that lie far apart, and so reach different ranges. Of several
// failures it returns an unknown outcome, which matters most.
func (c *Client) writeBatches(ctx context.Context, batches [][]Step) (failed error) {
	var failures [bulkWritesAtOnce]error
	var hasFailed atomic.Bool
	var running sync.WaitGroup
	for i := range failures {
		stripe := batches[i*len(batches)/len(failures) : (i+1)*len(batches)/len(failures)]
		running.Add(1)
		go func(failure *error) {
			defer running.Done()
			for ; len(stripe) > 0 && !hasFailed.Load(); stripe = stripe[1:] {
				if _, *failure = c.Write(ctx, stripe[0]); *failure != nil {
					hasFailed.Store(true)
				}
			}
		}(&failures[i])
	}
	running.Wait()
	for _, failure := range failures {
		if failed == nil || errors.Is(failure, ErrUnknown) {
			failed = failure
		}
	}
	return failed
}
