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

	mu      sync.Mutex // held during each step
	failure *failure
	answer  *kv.TransactResponse  // the last
	writes  []*kv.TransactRequest // that are not sent yet
	sent    []*kv.TransactRequest // writes and rollbacks, for a commit that is lost
	key     string                // one that it has read, or else written
	hasRead bool
	locks   bool // it has asked for a lock
	result  []byte
}

// ForUpdate returns a Reader whose Get and GetMany wait for the locks of their keys, and keep them.
func (t *Txn) ForUpdate() Reader { return t.reader(true) }

// Write buffers operations and ends of holds. Inserts and bounds are judged at the commit. For a
// guard, use Require.
func (t *Txn) Write(steps ...Step) { t.buffer(0, steps) }

// WriteWithLease is like Write, but the keys of puts and inserts end with the lease. The commit is
// refused if that has ended.
func (t *Txn) WriteWithLease(id LeaseID, steps ...Step) {
	if t.buffer(id, steps); id == 0 {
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
	key, holds := string(guard.Key), false
	row, err := t.Get(ctx, key)
	switch condition := guard.Condition.(type) {
	case *kv.Guard_Exists:
		holds = (row != nil) == condition.Exists
	case *kv.Guard_Equals:
		holds = row != nil && string(row.Value) == string(condition.Equals)
	case *kv.Guard_Version:
		holds = uint64(either(row, &Row{}).Version) == condition.Version
	case *kv.Guard_Unchanged:
		if end := string(condition.Unchanged.End); row == nil || end != "" {
			return t.requireNow(ctx, guard, Span{key, either(end, key+"\x00")})
		}
		holds = uint64(row.Version) <= condition.Unchanged.Version
	}
	if holds || err != nil {
		return err
	}
	return &RefusedError{Reason: ReasonGuard, Key: key, text: "the guard does not hold"}
}

// requireNow asks outside the transaction, since its reads do not show deletions.
func (t *Txn) requireNow(ctx context.Context, guard Guard, span Span) error {
	rows := t.Scan(ctx, span, nil)
	for rows.Next() {
	}
	a := t.attempts.client.reading(ctx)
	a.err = rows.Err()
	answer, err := a.pipedWrite(withSteps(&kv.WriteRequest{}, guard))
	if f, ok := err.(*failure); ok {
		t.end(f)
	}
	return either(err, refusalOf(nil, answer, guard.Key))
}

func (t *Txn) reader(forUpdate bool) Reader {
	return Reader{ask: func(ctx context.Context, call *kv.PipeCall) (*kv.PipeReply, error) {
		step, key := &kv.TransactRequest{ForUpdate: forUpdate}, call.GetScan().GetStart()
		if get := call.GetBatchGet(); get != nil { // the server knows the snapshot
			step.Step, get.At, key = &kv.TransactRequest_BatchGet{BatchGet: get}, 0, get.Keys[0]
		} else {
			step.Step, call.GetScan().Mode = &kv.TransactRequest_Scan{Scan: call.GetScan()}, 0
		}
		answer, f := t.send(ctx, step)
		if f != nil {
			return nil, f
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		t.key, t.hasRead = either(string(key[:lesser(len(key), keyBytesMax)]), "\x00"), true
		return answer.Read, nil
	}}
}

func (t *Txn) buffer(lease LeaseID, steps []Step) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, step := range steps {
		last := len(t.writes) - 1
		if last < 0 || t.writes[last].GetWrite() == nil || t.writes[last].Lease != int64(lease) {
			t.writes = append(t.writes, &kv.TransactRequest{Lease: int64(lease),
				Step: &kv.TransactRequest_Write{Write: &kv.WriteRequest{}}})
		}
		step.addTo(t.writes[len(t.writes)-1].GetWrite())
		operation, _ := step.(Operation)
		t.key = either(t.key, string(operation.Key))
	}
}

// end rolls back what is not committed. It returns the run's first failure.
func (t *Txn) end(f *failure) *failure {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stream.close()
	t.failure = either(t.failure, f)
	return t.failure
}

// send sends the buffered writes and then the steps, and returns the last answer.
func (t *Txn) send(ctx context.Context, steps ...*kv.TransactRequest) (*kv.TransactResponse,
	*failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sent = append(t.sent, t.writes...)
	steps, t.writes = append(t.writes, steps...), nil
	for i := 0; i < len(steps) && t.failure == nil; i++ {
		t.failure = t.exchange(ctx, steps[i])
		if t.failure != nil && ctx.Err() != nil && t.attempts.ctx.Err() == nil {
			t.failure = &failure{kind: ErrNotDone, text: "a read was given up", cause: ctx.Err()}
		}
	}
	return t.answer, t.failure
}

func (t *Txn) exchange(ctx context.Context, step *kv.TransactRequest) *failure {
	if f := unsendable(ctx, step); f != nil {
		return f
	}
	// A step may take all of the time, while its server sends heartbeats. Servers before 0.4.0 are
	// silent during a wait for a lock.
	patience := greater(t.attempts.left(), time.Second)
	if t.locks = t.locks || step.ForUpdate; !t.locks {
		patience = lesser(patience, greater(t.attempts.patience(), time.Second))
	} else if t.answer.SendsHeartbeats {
		patience = lesser(patience, greater(t.attempts.patience(), attemptTime))
	}
	t.answer = &kv.TransactResponse{}
	f := t.stream.exchange(ctx, step, t.answer, withGrace(patience))
	for f == nil && t.answer.Heartbeat {
		f = t.stream.exchange(ctx, nil, t.answer, withGrace(patience))
	}
	outcome, commits := either(t.answer.Outcome, &kv.Outcome{}), step.GetCommit() != nil
	decides := outcome.State == kv.Outcome_COMMITTED || outcome.State == kv.Outcome_REFUSED
	switch {
	case f != nil && commits: // whatever its code
		f.inDoubt, f.kind = true, nil
	case f == nil && outcome.State == kv.Outcome_OPEN && !commits:
		f = failureIn(t.answer.Read)
	case f == nil && !(commits && (decides || outcome.LeaseEnded)):
		f = failureOf(outcome)
	}
	if f != nil && !commits {
		f.inDoubt = false
	}
	return f
}
