// One run of a transaction, which is one stream. The server keeps its reads, writes and savepoints.

package flotilla

import (
	"context"
	"sync"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// A Txn is one run of a transaction's function. Its reads see one snapshot, and its own writes.
// Writes travel with the next read or the commit, which reports their errors.
//
// The first error ends the run, and every later step returns the same. So a function that ignores
// an error cannot commit half of its work.
type Txn struct {
	Reader
	attempts *attempts
	stream   *stream

	mu      sync.Mutex            // guards the rest, and is held during each step
	failure *failure              // the first one, which has ended the run
	answer  *kv.TransactResponse  // to the last step
	writes  []*kv.TransactRequest // writes and rollbacks that are not sent yet
	sent    []*kv.TransactRequest // those that are, for repeatWrites
	key     string                // of the last read, or else of the first write; see runs.probe
	hasRead bool                  // a read has succeeded
	locks   bool                  // the run has asked for a lock
	result  []byte                // what the commit stores under the idempotency key
}

// ForUpdate returns a Reader whose Get and GetMany wait for the locks of their keys, and keep them.
func (t *Txn) ForUpdate() Reader { return t.reader(true) }

// Write buffers operations and ends of holds. Inserts and bounds are judged at the commit. For a
// guard, use Require.
func (t *Txn) Write(steps ...Step) { t.buffer(0, steps) }

// WriteWithLease is like Write, but the keys of puts and inserts end with the lease. The commit is
// refused if that has ended.
func (t *Txn) WriteWithLease(id LeaseID, steps ...Step) {
	t.buffer(id, steps)
	if id == 0 {
		t.end(&failure{kind: ErrInvalid, text: "no lease has the id 0"})
	}
}

// Put buffers a write that sets one key.
func (t *Txn) Put(key string, value []byte) { t.Write(Put(key, value)) }

// SetResult sets what the commit stores under the transaction's IdempotencyKey.
func (t *Txn) SetResult(result []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.result = clone(result)
}

// Savepoint runs a function. If that fails, Savepoint drops the writes that were made meanwhile,
// and returns the error. What was read still counts at the commit. Savepoints nest.
func (t *Txn) Savepoint(function func() error) error {
	before, _ := t.send(t.attempts.ctx) // after a failure, the run cannot commit anyway
	err := function()
	if err != nil {
		step := &kv.TransactRequest_RollBackTo{RollBackTo: before.GetSavepoint()}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.writes = []*kv.TransactRequest{{Step: step}} // in place of those that are not sent
	}
	return err
}

// Require returns a refusal unless the guard holds, such as that of a lock. It reads the guard's
// keys, so the transaction commits only if the guard still holds then. The refusal does not end the
// run: the function must return it.
func (t *Txn) Require(ctx context.Context, guard Guard) error {
	key := string(guard.Key)
	row, err := t.Get(ctx, key)
	if condition, ok := guard.Condition.(*kv.Guard_Unchanged); ok {
		// The row cannot tell whether a span has changed, or when a missing key was deleted.
		if end := string(condition.Unchanged.End); end != "" {
			return t.requireNow(ctx, guard, Span{key, end})
		}
		if row == nil {
			return t.requireNow(ctx, guard, Key(key))
		}
	}
	if err != nil {
		return err
	}
	if !guard.holdsFor(row) {
		return &RefusedError{Reason: ReasonGuard, Key: key, text: "the guard does not hold"}
	}
	return nil
}

// holdsFor judges the guard by the row of its key, which is nil if the key has no value.
func (g Guard) holdsFor(row *Row) bool {
	switch condition := g.Condition.(type) {
	case *kv.Guard_Exists:
		return (row != nil) == condition.Exists
	case *kv.Guard_Equals:
		return row != nil && string(row.Value) == string(condition.Equals)
	case *kv.Guard_Version:
		if row == nil {
			return condition.Version == 0
		}
		return uint64(row.Version) == condition.Version
	case *kv.Guard_Unchanged:
		return row != nil && uint64(row.Version) <= condition.Unchanged.Version
	}
	return false
}

// requireNow has the cluster judge a guard outside the transaction, whose own reads do not show
// deletions. It scans the span first, so that a later change there fails the commit.
func (t *Txn) requireNow(ctx context.Context, guard Guard, span Span) error {
	rows := t.Scan(ctx, span, nil)
	for rows.Next() {
	}
	err := rows.Err()
	var answer *kv.WriteResponse
	if err == nil {
		check := withSteps(&kv.WriteRequest{}, guard)
		answer, err = t.attempts.client.reading(ctx).pipedWrite(check)
	}
	if err != nil {
		if f, ok := err.(*failure); ok {
			t.end(f)
		}
		return err
	}
	return refusalOf(nil, answer, guard.Key)
}

// reader returns a Reader whose reads are steps of this run.
func (t *Txn) reader(forUpdate bool) Reader {
	ask := func(ctx context.Context, call *kv.PipeCall) (*kv.PipeReply, error) {
		step, firstKey := readStep(call)
		step.ForUpdate = forUpdate
		answer, f := t.send(ctx, step)
		if f != nil {
			return nil, f
		}
		t.noteRead(firstKey)
		return answer.Read, nil
	}
	return Reader{ask: ask}
}

// readStep turns a get or a scan into a step. The server knows the transaction's snapshot, so this
// clears the fields by which a Reader asks for one.
func readStep(call *kv.PipeCall) (step *kv.TransactRequest, firstKey []byte) {
	if get := call.GetBatchGet(); get != nil {
		get.At = 0
		return &kv.TransactRequest{Step: &kv.TransactRequest_BatchGet{BatchGet: get}}, get.Keys[0]
	}
	scan := call.GetScan()
	scan.Mode = 0
	return &kv.TransactRequest{Step: &kv.TransactRequest_Scan{Scan: scan}}, scan.Start
}

// noteRead records that the run has read from this key on. The start of a scan may be empty or too
// long for a key, so it keeps a valid key near it.
func (t *Txn) noteRead(key []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hasRead = true
	t.key = string(key[:lesser(len(key), keyBytesMax)])
	if t.key == "" {
		t.key = "\x00"
	}
}

// buffer keeps steps for the next read or the commit. A lease of 0 stands for none.
func (t *Txn) buffer(lease LeaseID, steps []Step) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, step := range steps {
		step.addTo(t.openWrite(lease))
		if operation, ok := step.(Operation); ok && t.key == "" {
			t.key = string(operation.Key)
		}
	}
}

// openWrite returns the buffered write that takes the next step. It begins a new one after a
// rollback, and when the lease changes. The caller holds t.mu.
func (t *Txn) openWrite(lease LeaseID) *kv.WriteRequest {
	if len(t.writes) > 0 {
		last := t.writes[len(t.writes)-1]
		if last.GetWrite() != nil && last.Lease == int64(lease) {
			return last.GetWrite()
		}
	}
	write := &kv.WriteRequest{}
	t.writes = append(t.writes, &kv.TransactRequest{
		Lease: int64(lease),
		Step:  &kv.TransactRequest_Write{Write: write},
	})
	return write
}

// repeatWrites is a transaction's function that gives a new run the writes of this one.
func (t *Txn) repeatWrites(again *Txn) error {
	again.writes = t.sent
	return nil
}

// end closes the stream, which rolls back what is not committed. It returns the run's first
// failure, which is f if there was none before.
func (t *Txn) end(f *failure) *failure {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stream.close()
	if t.failure == nil {
		t.failure = f
	}
	return t.failure
}

// send sends the buffered writes and then the steps, and returns the last answer. Once the run has
// failed, it sends nothing more.
func (t *Txn) send(ctx context.Context,
	steps ...*kv.TransactRequest) (*kv.TransactResponse, *failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent = append(t.sent, t.writes...)
	steps = append(t.writes, steps...)
	t.writes = nil
	for _, step := range steps {
		if t.failure != nil {
			break
		}
		t.failure = t.exchange(ctx, step)
		// If a read's own context has ended while the call's has not, no retry follows.
		if t.failure != nil && ctx.Err() != nil && t.attempts.ctx.Err() == nil {
			t.failure = &failure{kind: ErrNotDone, text: "a read was given up", cause: ctx.Err()}
		}
	}
	return t.answer, t.failure
}

// exchange sends one step, and leaves its answer in t.answer. The caller holds t.mu.
func (t *Txn) exchange(ctx context.Context, step *kv.TransactRequest) *failure {
	if f := unsendable(ctx, step); f != nil {
		return f
	}
	if step.ForUpdate {
		t.locks = true
	}
	timeout := withGrace(t.silenceMax())
	t.answer = &kv.TransactResponse{}
	f := t.stream.exchange(ctx, step, t.answer, timeout)
	for f == nil && t.answer.Heartbeat {
		f = t.stream.exchange(ctx, nil, t.answer, timeout)
	}
	if step.GetCommit() != nil {
		return failureOfCommit(t.answer, f)
	}
	return failureOfStep(t.answer, f)
}

// silenceMax returns how long to wait for the server's next message. A step may take all of the
// call's time, as long as its server sends heartbeats.
func (t *Txn) silenceMax() time.Duration {
	left := greater(t.attempts.left(), time.Second)
	switch {
	case !t.locks:
		return lesser(left, greater(t.attempts.patience(), time.Second))
	case t.answer.SendsHeartbeats:
		return lesser(left, greater(t.attempts.patience(), attemptTime))
	default: // servers before 0.4.0 are silent during a wait for a lock
		return left
	}
}

// failureOfCommit judges the answer to a commit, or the stream's failure in its place. It returns
// nil if the commit is decided, even by a refusal.
func failureOfCommit(answer *kv.TransactResponse, ofStream *failure) *failure {
	if ofStream != nil {
		// Whatever its code, the commit may have arrived, and another attempt must find out.
		ofStream.inDoubt = true
		ofStream.kind = nil
		return ofStream
	}
	outcome := answer.Outcome
	state := outcome.GetState()
	if state == kv.Outcome_COMMITTED || state == kv.Outcome_REFUSED || outcome.GetLeaseEnded() {
		return nil
	}
	return failureOf(outcome)
}

// failureOfStep is like failureOfCommit for any other step. It returns nil if the run can go on.
func failureOfStep(answer *kv.TransactResponse, ofStream *failure) *failure {
	var f *failure
	switch {
	case ofStream != nil:
		f = ofStream
	case answer.Outcome.GetState() == kv.Outcome_OPEN:
		f = failureIn(answer.Read)
	default:
		f = failureOf(answer.Outcome)
	}
	if f != nil {
		f.inDoubt = false // nothing is written before the commit
	}
	return f
}
