// One attempt of a transaction, which is one stream.

package flotilla

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

const (
	txnTimeMax  = 300 * time.Second
	keyBytesMax = 4096
)

// A Txn is one run of a transaction's function. Its reads see one snapshot, and its own writes.
// Writes wait for the commit, which also reports their errors.
//
// The first error ends the run, and every later step returns the same. So a function that ignores
// an error cannot commit half of its work.
type Txn struct {
	mu         sync.Mutex // held during each step
	attempts   *attempts
	begin      *kv.Begin
	stream     *stream
	err        error
	writes     []txnWrite
	savepoints []savepoint // the server's
	kept       int         // so many of the writes that were sent have not been dropped since
	readKey    []byte      // one that it has read
	locks      bool        // it has asked for a lock
	result     []byte
}

type txnWrite struct {
	step  Step
	lease LeaseID
}

type savepoint struct {
	writes int
	id     uint64
}

// Get returns the key's row, or nil. It takes the option ForUpdate.
func (t *Txn) Get(ctx context.Context, key string, options ...Option) (*Row, error) {
	rows, err := t.GetMany(ctx, []string{key}, options...)
	if err != nil {
		return nil, err
	}
	return rows[0], nil
}

// GetMany returns the row or nil for each key. It takes the option ForUpdate.
func (t *Txn) GetMany(ctx context.Context, keys []string, options ...Option) ([]*Row, error) {
	o, err := gather(forTxnGet, options)
	if err != nil {
		return nil, t.end(err)
	}
	return getAll(keys, func(request *kv.BatchGetRequest) (*kv.PipeReply, error) {
		return t.read(ctx, request.Keys[0], &kv.TransactRequest{ForUpdate: o.forUpdate,
			Step: &kv.TransactRequest_BatchGet{BatchGet: request}})
	})
}

// Scan returns the rows of a span. Its options are After, Limit and Reverse.
func (t *Txn) Scan(ctx context.Context, span Span, options ...Option) *Rows {
	rows := newRows(span, forTxnScan, options, func(page *kv.ScanRequest) (*kv.PipeReply, error) {
		return t.read(ctx, []byte(span.start),
			&kv.TransactRequest{Step: &kv.TransactRequest_Scan{Scan: page}})
	})
	if rows.err != nil {
		t.end(rows.err)
	}
	return rows
}

// Write buffers operations and ends of holds. Inserts and bounds are judged at the commit. For a
// guard, use Require.
func (t *Txn) Write(steps ...Step) { t.buffer(0, steps) }

// WriteWithLease is like Write, but the keys of puts and inserts end with the lease. The commit is
// refused if that has ended.
func (t *Txn) WriteWithLease(id LeaseID, steps ...Step) {
	if err := id.check(); err != nil {
		t.end(err)
	}
	t.buffer(id, steps)
}

// Put buffers a write that sets one key.
func (t *Txn) Put(key string, value []byte) { t.Write(Put(key, value)) }

// Delete buffers a write that removes one key.
func (t *Txn) Delete(key string) { t.Write(Delete(key)) }

// SetResult sets what the commit stores under the transaction's IdempotencyKey.
func (t *Txn) SetResult(result []byte) {
	if len(t.begin.IdempotencyKey) == 0 {
		t.end(invalid("a result is stored only under an IdempotencyKey"))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.result = clone(result)
}

// Savepoint runs a function. If that fails, Savepoint drops the writes that were made meanwhile,
// and returns the error. What was read still counts at the commit. Savepoints nest.
func (t *Txn) Savepoint(function func() error) error {
	t.mu.Lock()
	count := len(t.writes)
	t.mu.Unlock()
	err := function()
	if err != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.writes, t.kept = t.writes[:lesser(count, len(t.writes))], lesser(t.kept, count)
	}
	return err
}

// Require returns a refusal unless the guard holds, such as that of a lock. It reads the guard's
// key, so the transaction commits only if the guard still holds then. The refusal does not end the
// run: the function must return it.
func (t *Txn) Require(ctx context.Context, guard Guard) error {
	if err := guard.addTo(&kv.WriteRequest{}); err != nil {
		return t.end(err)
	}
	key := string(guard.guard.Key)
	if holds, err := t.holds(ctx, guard.guard); holds || err != nil {
		return err
	}
	return &RefusedError{Reason: ReasonGuard, Key: key,
		text: fmt.Sprintf("%q: the guard does not hold", key)}
}

func (t *Txn) holds(ctx context.Context, guard *kv.Guard) (bool, error) {
	if end := guard.GetUnchanged().GetEnd(); len(end) > 0 {
		rows := t.Scan(ctx, Range(string(guard.Key), string(end)))
		for rows.Next() {
		}
		if rows.Err() != nil {
			return false, rows.Err()
		}
		return t.holdsNow(ctx, guard)
	}
	row, err := t.Get(ctx, string(guard.Key))
	if err != nil {
		return false, err
	}
	switch condition := guard.Condition.(type) {
	case *kv.Guard_Exists:
		return (row != nil) == condition.Exists, nil
	case *kv.Guard_Equals:
		return row != nil && bytes.Equal(row.Value, condition.Equals), nil
	case *kv.Guard_Version:
		return row == nil && condition.Version == 0 ||
			row != nil && uint64(row.Version) == condition.Version, nil
	}
	if row != nil {
		return uint64(row.Version) <= guard.GetUnchanged().GetVersion(), nil
	}
	return t.holdsNow(ctx, guard) // a read does not show when a key was deleted
}

// holdsNow asks outside the transaction.
func (t *Txn) holdsNow(ctx context.Context, guard *kv.Guard) (bool, error) {
	a := t.attempts.client.trying(ctx, t.attempts.left())
	answer, err := a.pipedWrite(&kv.WriteRequest{Guards: []*kv.Guard{guard}})
	if err != nil {
		return false, t.end(err)
	}
	if answer.Refusal != kv.Refusal_REFUSAL_NONE && answer.Refusal != kv.Refusal_REFUSAL_GUARD {
		return false, refused(answer, guard.Key)
	}
	return answer.Refusal == kv.Refusal_REFUSAL_NONE, nil
}

func (t *Txn) buffer(lease LeaseID, steps []Step) {
	var check kv.WriteRequest
	if err := addSteps(&check, steps); err != nil {
		t.end(err)
	} else if len(check.Guards) > 0 {
		t.end(invalid("a transaction takes a guard in Require, not in Write"))
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, step := range steps {
		if t.err == nil {
			t.writes = append(t.writes, txnWrite{step, lease})
		}
	}
}

// end rolls back what is not committed, and returns the run's first error.
func (t *Txn) end(err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.endLocked(err)
}

func (t *Txn) endLocked(err error) error {
	if t.err == nil {
		t.err = err
	}
	if t.stream != nil {
		t.stream.close()
	}
	return t.err
}

var errTxnOver = invalid("the transaction has ended; use it only inside its function")

func (t *Txn) read(ctx context.Context, key []byte, step *kv.TransactRequest) (*kv.PipeReply,
	error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	answer, err := t.step(ctx, step)
	if err != nil {
		if t.err == nil && ctx.Err() != nil && t.attempts.ctx.Err() == nil {
			// The function has given up this read, so another run would be of no use.
			err = &notDoneError{ErrNotDone, "the context of a read has ended", ctx.Err()}
		}
		return nil, t.endLocked(err)
	}
	if t.readKey = key[:lesser(len(key), keyBytesMax)]; len(key) == 0 {
		t.readKey = []byte{0}
	}
	return answer.Read, nil
}

// commit ends the run, whatever its outcome.
func (t *Txn) commit() (*kv.Outcome, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.endLocked(errTxnOver)
	answer, err := t.step(t.attempts.ctx, &kv.TransactRequest{
		Step: &kv.TransactRequest_Commit{Commit: &kv.Commit{Result: t.result}}})
	return answer.GetOutcome(), err
}

func (t *Txn) step(ctx context.Context, step *kv.TransactRequest) (*kv.TransactResponse, error) {
	if t.err != nil {
		return nil, t.err
	}
	if t.stream == nil {
		if err := t.sendBegin(ctx); err != nil {
			return nil, err
		}
	}
	if err := t.sendWrites(ctx); err != nil {
		return nil, err
	}
	return t.exchange(ctx, step)
}

func (t *Txn) sendBegin(ctx context.Context) error {
	a := t.attempts
	s, l, f := a.link(ctx)
	if f == nil {
		t.stream, f = l.open(a.ctx, keyValue+"Transact", bothWays)
	}
	if f != nil {
		return a.note(s, l, f).notDone()
	}
	t.begin.TimeoutUs = uint64(lesser(a.left(), txnTimeMax).Microseconds())
	t.begin.StepTimeoutUs = uint64(a.share().Microseconds())
	answer, err := t.exchange(ctx,
		&kv.TransactRequest{Step: &kv.TransactRequest_Begin{Begin: t.begin}})
	t.savepoints = []savepoint{{0, answer.GetSavepoint()}}
	return err
}

// sendWrites brings the server's buffer into line with the function's.
func (t *Txn) sendWrites(ctx context.Context) error {
	last := func() savepoint { return t.savepoints[len(t.savepoints)-1] }
	if last().writes > t.kept {
		for last().writes > t.kept {
			t.savepoints = t.savepoints[:len(t.savepoints)-1]
		}
		t.kept = last().writes
		step := &kv.TransactRequest_RollBackTo{RollBackTo: last().id}
		if _, err := t.exchange(ctx, &kv.TransactRequest{Step: step}); err != nil {
			return err
		}
	}
	for t.kept < len(t.writes) {
		write, lease := &kv.WriteRequest{}, t.writes[t.kept].lease
		for ; t.kept < len(t.writes) && t.writes[t.kept].lease == lease; t.kept++ {
			_ = t.writes[t.kept].step.addTo(write) // buffer has checked it
		}
		answer, err := t.exchange(ctx, &kv.TransactRequest{Lease: int64(lease),
			Step: &kv.TransactRequest_Write{Write: write}})
		if err != nil {
			return err
		}
		t.savepoints = append(t.savepoints, savepoint{t.kept, answer.Savepoint})
	}
	return nil
}

func (t *Txn) exchange(ctx context.Context, step *kv.TransactRequest) (*kv.TransactResponse,
	error) {
	a, l, answer := t.attempts, t.stream.link, &kv.TransactResponse{}
	data, f := encode(step)
	if f == nil && ctx.Err() != nil {
		f = cancelled(ctx, false)
	}
	if f != nil {
		return nil, f.notDone()
	}
	t.locks = t.locks || step.ForUpdate
	f = t.roundTrip(ctx, data, answer, t.patience())
	if f == nil && answer.Outcome.GetState() == kv.Outcome_OPEN { // any other outcome says more
		f = failureIn(answer.Read)
	}
	if f != nil {
		err := a.note(l.server, l, f).notDone()
		if step.GetCommit() != nil && !t.begin.ReadOnly {
			return nil, t.unknown(err)
		}
		return nil, err
	}
	switch answer.Outcome.GetState() {
	case kv.Outcome_COMMITTED:
		return answer, nil
	case kv.Outcome_OPEN:
		if step.GetCommit() == nil {
			return answer, nil
		}
	case kv.Outcome_UNAVAILABLE, kv.Outcome_UNKNOWN:
		a.note(l.server, l, &failure{code: codes.Unknown})
	}
	return nil, t.errorOf(answer.Outcome)
}

// patience is how long the server may be silent. A wait for a lock is silent too, and giving it up
// would lose its place in the line, so a run that locks waits until its deadline.
func (t *Txn) patience() time.Duration {
	timeout := greater(t.attempts.left(), time.Second)
	if !t.locks {
		timeout = lesser(timeout, time.Duration(t.begin.StepTimeoutUs)*time.Microsecond)
	}
	return withGrace(timeout)
}

func (t *Txn) roundTrip(ctx context.Context, request encoded, answer *kv.TransactResponse,
	timeout time.Duration) *failure {
	s := t.stream
	if done := ctx.Done(); done != nil && done != s.ctx.Done() { // the read has its own context
		over, left := make(chan struct{}), make(chan struct{})
		defer func() { close(over); <-left }()
		go func() {
			defer close(left)
			select {
			case <-done:
				s.close()
			case <-over:
			}
		}()
	}
	f := s.within(timeout, func() *failure {
		if f := s.send(request); f != nil {
			return f
		}
		return s.receive(answer)
	})
	if f != nil && ctx.Err() != nil {
		return cancelled(ctx, true)
	}
	return f
}

var notDoneKinds = map[kv.Outcome_State]error{
	kv.Outcome_CONFLICT: ErrConflict, kv.Outcome_UNAVAILABLE: ErrUnavailable,
	kv.Outcome_ABORTED: ErrUnavailable, kv.Outcome_DEADLINE: ErrUnavailable,
	kv.Outcome_TOO_LARGE: ErrInvalid, kv.Outcome_INVALID: ErrInvalid, kv.Outcome_DENIED: ErrDenied,
}

func (t *Txn) errorOf(outcome *kv.Outcome) error {
	switch kind := notDoneKinds[outcome.GetState()]; {
	case outcome.GetLeaseEnded():
		return leaseEnded()
	case outcome.GetState() == kv.Outcome_REFUSED:
		return refused(outcome, outcome.Key)
	case outcome.GetStandby():
		return &notDoneError{kind: ErrStandby, text: outcome.Text}
	case kind != nil:
		return &notDoneError{kind: kind, text: outcome.Text}
	}
	return t.unknown(errors.New(outcome.GetText()))
}

func (t *Txn) unknown(why error) error {
	return unknown(why, t.begin.RequestId, t.begin.IdempotencyKey, t.begin.RequestId)
}
