// One run of a transaction. It reaches the server with its first read or its commit.

package flotilla

import (
	"context"
	"sync"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// A Txn is one run of a transaction's function. Its reads see one snapshot, and its own writes.
// Writes travel with the next read or the commit, which reports their errors. A scan shows nothing
// that the run puts after its first row, and skips the rows that the run deletes.
//
// The first error ends the run, and every later step returns the same. So a function that ignores
// an error cannot commit half of its work.
type Txn struct {
	Reader
	runs *runs
	link *link

	mu       sync.Mutex           // guards the rest, and is held during each step
	carrier  carrier              // nil until the first step
	firstKey []byte               // of that step; its leader gets the run
	failure  *failure             // the first one, which has ended the run
	answer   *kv.TransactResponse // to the last step
	draft    draft
	written  []*kv.TransactRequest // the writes that went with the commit, for repeatWrites
	pages    []*shownPage          // that are guarded
	readKey  []byte                // of the last read that has succeeded; see runs.probe
	locks    bool                  // the run has asked for a lock
	result   []byte                // what the commit stores under the idempotency key
}

// A readKind says what a read of a transaction does about writers.
type readKind int

const (
	guardedRead readKind = iota
	snapshotRead
	forUpdateRead
	lockedRead
)

// ForUpdate returns a Reader whose Get and GetMany wait for the locks of their keys, and keep them.
// Its Scan takes no lock; see Locked.
func (t *Txn) ForUpdate() Reader { return t.reader(forUpdateRead) }

// Locked is like ForUpdate, but its Scan also keeps writers and other locked scans out of the whole
// span until the transaction ends, and shows the newest values. That needs the permission to write
// the span.
func (t *Txn) Locked() Reader { return t.reader(lockedRead) }

// Snapshot returns a Reader whose reads cause no conflict. The transaction commits even if what
// they have shown has changed by then.
func (t *Txn) Snapshot() Reader { return t.reader(snapshotRead) }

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

// Clear buffers a write that removes all keys of a span. Later writes in the span stay.
func (t *Txn) Clear(span Span) { t.Write(Clear(span)) }

// SetResult sets what the commit stores under the transaction's IdempotencyKey. With a Scope, a
// result fails the transaction.
func (t *Txn) SetResult(result []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.result = clone(result)
}

// Savepoint runs a function. If that fails, Savepoint drops the writes that were made meanwhile,
// and returns the error. What was read still counts at the commit. Savepoints nest.
func (t *Txn) Savepoint(function func() error) error {
	t.mu.Lock()
	s := t.draft.beginSavepoint()
	t.mu.Unlock()
	err := function()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.draft.endSavepoint(s, err == nil)
	return err
}

// Require returns a refusal unless the guard holds, such as that of a lock. It reads the guard's
// keys, so the transaction commits only if the guard still holds then. The refusal does not end the
// run: the function must return it.
func (t *Txn) Require(ctx context.Context, guard Guard) error {
	if guard.Condition == nil {
		return invalid(noCondition)
	}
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
		answer, err = t.runs.client.reading(ctx).pipedWrite(check)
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
func (t *Txn) reader(kind readKind) Reader { return Reader{txn: t, kind: kind} }

// read makes a get or a scan a step of this run. After a scan, it also returns the page.
func (t *Txn) read(ctx context.Context, call *kv.PipeCall,
	kind readKind) (*kv.PipeReply, *shownPage, error) {
	step, firstKey := readStep(call, kind)
	t.mu.Lock()
	defer t.mu.Unlock()
	if f := t.send(ctx, step, firstKey); f != nil {
		return nil, nil, f
	}
	// The start of a scan may be empty or too long for a key, so this keeps a valid key near it.
	t.readKey = firstKey[:lesser(len(firstKey), keyBytesMax)]
	if len(t.readKey) == 0 {
		t.readKey = []byte{0}
	}
	if step.GetScan() == nil {
		return t.answer.Read, nil, nil
	}
	page := &shownPage{txn: t, guarded: t.answer.Guarded, reverse: step.GetScan().Reverse}
	if page.guarded != nil {
		t.pages = append(t.pages, page)
	}
	return t.answer.Read, page, nil
}

// readStep turns a get or a scan into a step. The server knows the transaction's snapshot, so this
// clears the fields by which a Reader asks for one.
func readStep(call *kv.PipeCall, kind readKind) (step *kv.TransactRequest, firstKey []byte) {
	step = &kv.TransactRequest{Snapshot: kind == snapshotRead, ForUpdate: kind == forUpdateRead}
	if get := call.GetBatchGet(); get != nil {
		get.At = 0
		step.Step = &kv.TransactRequest_BatchGet{BatchGet: get}
		step.ForUpdate = step.ForUpdate || kind == lockedRead
		return step, get.Keys[0]
	}
	scan := call.GetScan()
	scan.Mode = 0
	step.Step = &kv.TransactRequest_Scan{Scan: scan}
	step.Lock = kind == lockedRead
	return step, scan.Start
}

func (t *Txn) hasRead() bool { return t.readKey != nil }

// buffer keeps steps for the next read or the commit. A lease of 0 stands for none.
func (t *Txn) buffer(lease LeaseID, steps []Step) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, step := range steps {
		if operation, ok := step.(Operation); ok && lacksEnd(operation.wire()) {
			t.fail(&failure{kind: ErrInvalid, text: noEnd})
		}
		t.draft.add(lease, step)
	}
}

// repeatWrites is a transaction's function that gives a new run the writes of this one. It is for
// a run without reads, all of whose writes have gone with its commit.
func (t *Txn) repeatWrites(again *Txn) error {
	again.draft.unsent = append(again.draft.unsent, t.written...)
	again.draft.firstKey = t.draft.firstKey
	return nil
}

// commit returns the run's outcome, which is a commit or a refusal. Unless the cluster has to keep
// a record, a run that has only read needs no commit: it has taken effect at its snapshot.
func (t *Txn) commit(needsRecord bool) (*kv.Outcome, *failure) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ctx := t.runs.ctx
	if t.failure != nil {
		return nil, t.failure
	}
	if len(t.result) > 0 && t.runs.write.GetScope() != nil {
		return nil, resultInScope
	}
	onlyRead := !t.draft.hasWritten() && !t.locks && len(t.result) == 0
	if snapshot := t.answer.GetSnapshot(); snapshot > 0 && onlyRead && !needsRecord {
		return &kv.Outcome{State: kv.Outcome_COMMITTED, Version: snapshot}, t.runs.obstacle()
	}
	t.written = t.draft.unsent
	commit := &kv.Commit{Result: t.result, Unread: unreadOf(t.pages)}
	step := &kv.TransactRequest{Step: &kv.TransactRequest_Commit{Commit: commit}}
	f := t.send(ctx, step, t.draft.firstKey)
	return t.answer.GetOutcome(), f
}

// end rolls back what is not committed. It returns the run's first failure, which is f if there was
// none before.
func (t *Txn) end(f *failure) *failure {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.fail(f)
}

// fail is end for a caller that holds t.mu.
func (t *Txn) fail(f *failure) *failure {
	if t.carrier != nil {
		t.carrier.close()
	}
	if t.failure == nil {
		t.failure = f
	}
	return t.failure
}

// send sends the buffered writes and then a read or the commit, whose answer it leaves in t.answer.
// Once the run has failed, it sends nothing more. The caller holds t.mu.
func (t *Txn) send(ctx context.Context, last *kv.TransactRequest, key []byte) *failure {
	if t.failure != nil {
		return t.failure
	}
	if t.carrier == nil {
		t.firstKey = key
	}
	writes, savepoints := t.draft.take()
	f := checkParts(writes, last)
	sent := 0
	for _, s := range savepoints { // only an answer tells the name of a savepoint
		if f == nil && s.position > sent {
			f = t.sendSteps(ctx, writes[sent:s.position])
			sent = s.position
		}
		s.name, s.isNamed = t.answer.GetSavepoint(), true
	}
	if f == nil {
		f = t.sendSteps(ctx, append(writes[sent:], last))
	}
	if f == nil {
		return nil
	}
	// If a read's own context has ended while the call's has not, no retry follows.
	if ctx.Err() != nil && t.runs.ctx.Err() == nil {
		f = &failure{kind: ErrNotDone, text: "a read was given up", cause: ctx.Err()}
	}
	return t.fail(f)
}

// checkParts refuses what no server takes, since far more of it would end the pipe of all calls.
func checkParts(writes []*kv.TransactRequest, last *kv.TransactRequest) *failure {
	parts := 0
	for _, step := range writes {
		write := step.GetWrite()
		parts += len(write.GetOperations()) + len(write.GetGuards()) + len(write.GetHoldEnds())
	}
	if parts > partsMax || len(last.GetBatchGet().GetKeys()) > partsMax {
		return &failure{kind: ErrInvalid,
			text: "the transaction has over 10,000 keys or steps; split it"}
	}
	return nil
}

// sendSteps sends at least one step, behind `begin` if they are the first. The caller holds t.mu.
func (t *Txn) sendSteps(ctx context.Context, steps []*kv.TransactRequest) (f *failure) {
	last := steps[len(steps)-1]
	if t.carrier == nil {
		t.carrier, f = t.openCarrier()
		// A server that makes the id knows that no run came before, and so reads faster.
		_, isStream := t.carrier.(streamCarrier)
		if t.runs.lacksID() && (isStream || last.GetCommit() != nil) {
			t.runs.setID(requestIDNear(t.firstKey))
		}
		steps = append([]*kv.TransactRequest{t.runs.begin()}, steps...)
	}
	t.locks = t.locks || last.ForUpdate || last.Lock
	for f == nil && len(steps) > 0 {
		var sent int
		sent, t.answer, f = t.carrier.exchange(ctx, steps, t.silenceMax())
		steps = steps[sent:]
		t.runs.noteAnswer(t.answer)
		if len(steps) == 0 && last.GetCommit() != nil {
			return failureOfCommit(t.answer, f)
		}
		f = failureOfStep(t.answer, f)
	}
	return f
}

func (t *Txn) openCarrier() (carrier, *failure) {
	if c := t.link.cluster.carrierToLeader(t.firstKey); c != nil {
		return c, nil
	}
	return t.link.openCarrier(t.runs.ctx)
}

// silenceMax returns how long to wait for the server's next message. A step may take all of the
// call's time, as long as its server sends heartbeats.
func (t *Txn) silenceMax() time.Duration {
	left := greater(t.runs.left(), time.Second)
	if !t.locks || t.answer == nil {
		return lesser(left, greater(t.runs.patience(), time.Second))
	}
	return lesser(left, greater(t.runs.patience(), attemptTime))
}

// failureOfCommit judges the answer to a commit, or the carrier's failure in its place. It returns
// nil if the commit is decided, even by a refusal.
func failureOfCommit(answer *kv.TransactResponse, ofCarrier *failure) *failure {
	if ofCarrier != nil {
		if ofCarrier.inDoubt {
			ofCarrier.kind = nil // whatever its code, another attempt must find out
		}
		return ofCarrier
	}
	outcome := answer.Outcome
	state := outcome.GetState()
	if state == kv.Outcome_COMMITTED || state == kv.Outcome_REFUSED || outcome.GetLeaseEnded() {
		return nil
	}
	return failureOf(outcome)
}

// failureOfStep is like failureOfCommit for any other step. It returns nil if the run can go on.
func failureOfStep(answer *kv.TransactResponse, ofCarrier *failure) *failure {
	var f *failure
	switch {
	case ofCarrier != nil:
		f = ofCarrier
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
