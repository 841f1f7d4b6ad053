// One attempt of a transaction, which is one stream.

package flotilla

import (
	"context"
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
	begun      *kv.TransactResponse // the answer to that
	stream     *stream
	err        error
	writes     []txnWrite
	savepoints []savepoint // the server's
	kept       int         // so many of the writes that were sent have not been dropped since
	readKey    []byte      // one that it has read
	locks      bool        // it has asked for a lock
	inDoubt    bool        // its commit is
	result     []byte
}

type txnWrite struct {
	*kv.WriteRequest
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
	o := gather(options, "ForUpdate")
	if o.err != nil {
		return nil, t.end(o.err)
	}
	return getAll(keys, func(request *kv.BatchGetRequest) (*kv.PipeReply, error) {
		return t.read(ctx, request.Keys[0], &kv.TransactRequest{ForUpdate: o.forUpdate,
			Step: &kv.TransactRequest_BatchGet{BatchGet: request}})
	})
}

// Scan returns the rows of a span. Its options are After, Limit and Reverse.
func (t *Txn) Scan(ctx context.Context, span Span, options ...Option) *Rows {
	o := gather(options, "After Limit Reverse")
	t.end(o.err)
	return newRows(span, o, func(page *kv.ScanRequest) (*kv.PipeReply, error) {
		return t.read(ctx, page.Start,
			&kv.TransactRequest{Step: &kv.TransactRequest_Scan{Scan: page}})
	})
}

// Write buffers operations and ends of holds. Inserts and bounds are judged at the commit. For a
// guard, use Require.
func (t *Txn) Write(steps ...Step) { t.buffer(0, steps) }

// WriteWithLease is like Write, but the keys of puts and inserts end with the lease. The commit is
// refused if that has ended.
func (t *Txn) WriteWithLease(id LeaseID, steps ...Step) {
	t.end(id.check())
	t.buffer(id, steps)
}

// Put buffers a write that sets one key.
func (t *Txn) Put(key string, value []byte) { t.Write(Put(key, value)) }

// Delete buffers a write that removes one key.
func (t *Txn) Delete(key string) { t.Write(Delete(key)) }

// SetResult sets what the commit stores under the transaction's IdempotencyKey.
func (t *Txn) SetResult(result []byte) {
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
	if holds, err := t.holds(ctx, guard.guard); holds || err != nil {
		return err
	}
	return refused(&kv.Outcome{Refusal: kv.Refusal_REFUSAL_GUARD, Text: "the guard does not hold"},
		guard.guard.Key)
}

func (t *Txn) holds(ctx context.Context, guard *kv.Guard) (bool, error) {
	if len(guard.GetUnchanged().GetEnd()) > 0 {
		rows := t.Scan(ctx, Range(string(guard.Key), string(guard.GetUnchanged().End)))
		for rows.Next() {
		}
		return t.holdsNow(ctx, guard, rows.Err())
	}
	row, err := t.Get(ctx, string(guard.Key))
	switch condition := guard.Condition.(type) {
	case *kv.Guard_Exists:
		return (row != nil) == condition.Exists, err
	case *kv.Guard_Equals:
		return row != nil && string(row.Value) == string(condition.Equals), err
	case *kv.Guard_Version:
		return uint64(either(row, &Row{}).Version) == condition.Version, err
	}
	if row != nil {
		return uint64(row.Version) <= guard.GetUnchanged().GetVersion(), nil
	}
	return t.holdsNow(ctx, guard, err)
}

// holdsNow follows a read, which does not show deletions. It asks outside the transaction.
func (t *Txn) holdsNow(ctx context.Context, guard *kv.Guard, ofRead error) (bool, error) {
	a := t.attempts.client.trying(ctx, t.attempts.left()).unless(ofRead)
	answer, err := a.pipedWrite(&kv.WriteRequest{Guards: []*kv.Guard{guard}})
	if err != nil {
		return false, t.end(err)
	}
	if answer.Refusal != kv.Refusal_REFUSAL_NONE {
		return false, refused(answer, guard.Key)
	}
	return true, nil
}

func (t *Txn) buffer(lease LeaseID, steps []Step) {
	write := &kv.WriteRequest{}
	if err := addSteps(write, steps); err != nil {
		t.end(err)
	} else if len(write.Guards) > 0 {
		t.end(invalid("a transaction takes a guard in Require, not in Write"))
	} else if len(steps) > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.writes = append(t.writes, txnWrite{write, lease})
	}
}

// end rolls back what is not committed, unless err is nil. It returns the run's first error.
func (t *Txn) end(err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.endLocked(err)
}

func (t *Txn) endLocked(err error) error {
	if t.err = either(t.err, err); t.err != nil && t.stream != nil {
		t.stream.close()
	}
	return t.err
}

// close follows each run, also after a panic.
func (t *Txn) close() {
	if t.end(errTxnOver); t.stream != nil {
		t.stream.link.users.Done()
	}
}

var errTxnOver = invalid("the transaction has ended; use it only inside its function")

func (t *Txn) read(ctx context.Context, key []byte, step *kv.TransactRequest) (*kv.PipeReply,
	error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	answer := t.step(ctx, step)
	if t.err == nil {
		t.readKey = []byte(either(string(key[:lesser(len(key), keyBytesMax)]), "\x00"))
	}
	return answer.GetRead(), t.err
}

// commit ends the run, whatever its outcome.
func (t *Txn) commit() (*kv.Outcome, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.endLocked(errTxnOver)
	answer := t.step(t.attempts.ctx, &kv.TransactRequest{
		Step: &kv.TransactRequest_Commit{Commit: &kv.Commit{Result: t.result}}})
	return answer.GetOutcome(), t.err
}

// step and the methods below it end the run if they fail, and do nothing once it has ended.
func (t *Txn) step(ctx context.Context, step *kv.TransactRequest) *kv.TransactResponse {
	if t.stream == nil && t.err == nil {
		t.sendBegin(ctx)
	}
	if t.err == nil {
		t.sendWrites(ctx)
	}
	return t.exchange(ctx, step)
}

func (t *Txn) sendBegin(ctx context.Context) {
	a := t.attempts
	t.fail(ctx, a.try(ctx, func(l *link) (f *failure) {
		t.stream, f = l.open(a.ctx, keyValue+"Transact", bothWays, "flotilla-heartbeats", "1")
		if f == nil {
			l.users.Add(1) // until close
		}
		return f
	}))
	// The server's deadline comes before the context's, since only the server can say what was late.
	left := a.left()
	margin := lesser(left/8, attemptTimeMin)
	t.begin.TimeoutUs = uint64(lesser(left-margin, txnTimeMax).Microseconds())
	t.begin.StepTimeoutUs = uint64(a.share().Microseconds())
	t.begun = t.exchange(ctx, &kv.TransactRequest{Step: &kv.TransactRequest_Begin{Begin: t.begin}})
	t.savepoints = []savepoint{{0, t.begun.GetSavepoint()}}
}

// sendWrites brings the server's buffer into line with the function's.
func (t *Txn) sendWrites(ctx context.Context) {
	last := func() savepoint { return t.savepoints[len(t.savepoints)-1] }
	if last().writes > t.kept {
		for last().writes > t.kept {
			t.savepoints = t.savepoints[:len(t.savepoints)-1]
		}
		t.kept = last().writes
		step := &kv.TransactRequest_RollBackTo{RollBackTo: last().id}
		t.exchange(ctx, &kv.TransactRequest{Step: step})
	}
	for t.kept < len(t.writes) {
		write, lease := &kv.WriteRequest{}, t.writes[t.kept].lease
		for ; t.kept < len(t.writes) && t.writes[t.kept].lease == lease; t.kept++ {
			write.Operations = append(write.Operations, t.writes[t.kept].Operations...)
			write.HoldEnds = append(write.HoldEnds, t.writes[t.kept].HoldEnds...)
		}
		answer := t.exchange(ctx, &kv.TransactRequest{Lease: int64(lease),
			Step: &kv.TransactRequest_Write{Write: write}})
		t.savepoints = append(t.savepoints, savepoint{t.kept, answer.GetSavepoint()})
	}
}

func (t *Txn) exchange(ctx context.Context, step *kv.TransactRequest) *kv.TransactResponse {
	if t.fail(ctx, checkSize(step)); ctx.Err() != nil {
		t.fail(ctx, cancelled(ctx))
	}
	if t.err != nil {
		return nil
	}
	// A wait for a lock outlasts the step's time-out, and servers before 0.4.0 are silent meanwhile.
	patience := greater(t.attempts.left(), time.Second)
	if t.locks = t.locks || step.ForUpdate; !t.locks {
		patience = lesser(patience, time.Duration(t.begin.StepTimeoutUs)*time.Microsecond)
	} else if t.begun.GetSendsHeartbeats() {
		patience = lesser(patience, greater(t.attempts.each, attemptTime))
	}
	answer, commits := &kv.TransactResponse{}, step.GetCommit() != nil
	f := t.stream.exchange(ctx, step, answer, withGrace(patience))
	for f == nil && answer.Heartbeat {
		f = t.stream.exchange(ctx, nil, answer, withGrace(patience))
	}
	switch outcome := answer.Outcome; {
	case f != nil:
		if commits && !t.begin.ReadOnly {
			t.inDoubt, f.kind = true, nil
		}
	case outcome.GetState() == kv.Outcome_OPEN && !commits:
		f = failureIn(answer.Read)
	case outcome.GetState() != kv.Outcome_COMMITTED:
		f = t.judge(outcome)
	}
	t.fail(ctx, t.attempts.note(t.stream.link.blame(ctx, f)))
	return answer
}

// fail does nothing without a failure.
func (t *Txn) fail(ctx context.Context, f *failure) {
	if f != nil && ctx.Err() != nil && t.attempts.ctx.Err() == nil {
		// The function has given up this read, so another run would be of no use.
		t.endLocked(&notDoneError{ErrNotDone, "the context of a read has ended", ctx.Err()})
	} else if f != nil {
		t.endLocked(f.notDone())
	}
}

var notDoneKinds = map[kv.Outcome_State]error{
	kv.Outcome_CONFLICT: ErrConflict, kv.Outcome_ABORTED: ErrUnavailable,
	kv.Outcome_DEADLINE: ErrUnavailable, kv.Outcome_TOO_LARGE: ErrInvalid,
	kv.Outcome_INVALID: ErrInvalid, kv.Outcome_DENIED: ErrDenied,
}

// judge ends the run by an outcome, or returns a failure if that speaks against the server.
func (t *Txn) judge(outcome *kv.Outcome) *failure {
	switch kind := notDoneKinds[outcome.GetState()]; {
	case outcome.GetLeaseEnded():
		t.endLocked(leaseEnded())
	case outcome.GetState() == kv.Outcome_REFUSED:
		t.endLocked(refused(outcome, outcome.Key))
	case outcome.GetStandby():
		t.endLocked(&notDoneError{kind: ErrStandby, text: outcome.Text})
	case kind != nil:
		t.endLocked(&notDoneError{kind: kind, text: outcome.Text})
	default:
		t.inDoubt = outcome.GetState() != kv.Outcome_UNAVAILABLE
		return &failure{code: codes.Unknown, text: outcome.GetText()}
	}
	return nil
}
