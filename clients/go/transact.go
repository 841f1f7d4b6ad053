// The retries of a transaction. A run calls the function once and then commits. The runs of one
// call are the attempts of one write, and they keep these invariants:
//
//  1. All runs have the same request id or idempotency key, and only one runs at a time. The
//     cluster keeps a record under that name, so at most one of them commits. The call's own
//     id is known before the first commit is sent. It begins with that run's first key, so that
//     the record lies among the transaction's keys.
//  2. Only a commit can be in doubt. A run that fails at any other step has written nothing.
//  3. Under a request id, the function does not run again while a commit is in doubt. So if the
//     client has made the id up, the function's last run is the one that commits.
//     a. If the run in doubt has read, askForRecord finds its commit or keeps it out for good.
//     b. If it has not read, nothing keeps it out, so later runs send the same writes again.
//  4. Under an idempotency key, the function does run again, and the key's record overrules it.
//  5. A run may give up because it has seen the writes of an earlier commit: one that is in doubt,
//     or that of another call under the same name. If there can be such a commit, earlierOutcome
//     looks for its record before the run's error is returned.
//  6. A call that ends with a commit still in doubt returns an UnknownError, never ErrNotDone.

package flotilla

import (
	"context"
	"errors"
	"math"
	"regexp"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

const txnTimeMax = 300 * time.Second

const conflictAdvice = "; to get past the conflicts, keep writers out with " +
	"txn.Locked().Scan (or txn.ForUpdate() for single keys), or read through txn.Snapshot(), " +
	"which causes none"

const deadlineAdvice = "; the context's deadline, or else Config.Timeout, sets the time for all " +
	"runs, and one run can last up to 5 minutes"

// stubAdvice is a server's advice to plain stubs, which begin and repeat transactions themselves.
var stubAdvice = regexp.MustCompile(
	"; (run the transaction again under the same request id|begin can set).*")

var (
	txnOver       = &failure{kind: ErrInvalid, text: "a Txn can only be used inside its function"}
	resultInScope = &failure{kind: ErrInvalid,
		text: "a transaction with a Scope stores no result; leave out one of the two"}
)

// Transact runs the function in a strictly serializable transaction, and commits once.
//
// The function runs again after a conflict or a failure, so it should have no other effects. Its
// error rolls back and is returned as it is, unless an earlier run has committed or still may; see
// docs/reference/clients.md. If the result is Replayed, ignore what the function has computed.
func (c *Client) Transact(ctx context.Context, function func(*Txn) error,
	options ...Option) (Written, error) {
	r := &runs{attempts: c.writingUnnamed(ctx, nil, options), function: function}
	if r.write.Scope != nil {
		r.require(r.write.IdempotencyKey != nil, "a Scope needs an IdempotencyKey")
		r.require(len(r.write.Result) == 0, resultInScope.text)
	}
	r.anchor = r.write.RequestId
	if err := r.retry(r.run); err != nil {
		return Written{}, r.explain(err)
	}
	answer, err := r.outcome()
	if err != nil {
		return Written{}, err
	}
	if isRefused(answer) {
		return Written{}, r.refusal(answer)
	}
	done := written(answer)
	if r.ownsID {
		done.Replayed = false // what the function has computed last is valid (invariant 3)
	}
	return done, nil
}

// View is like Transact for a function that only reads, and needs no permission to write. It
// returns the version of the snapshot, or 0 if nothing was read.
func (c *Client) View(ctx context.Context, function func(*Txn) error) (Version, error) {
	r := &runs{attempts: c.reading(ctx), function: function}
	if err := r.retry(r.run); err != nil {
		return 0, err
	}
	return Version(r.answer.GetVersion()), r.gaveUp
}

// runs is the state of one call of Transact or View. In a View, the write of its attempts is nil.
// When the retries end without an error, either answer or gaveUp is set.
type runs struct {
	*attempts
	function func(*Txn) error
	last     *Txn              // the newest run
	answer   *kv.WriteResponse // a commit or a refusal
	// gaveUp is the function's error or errLeaseEnded. The cluster keeps no record of either.
	gaveUp        error
	failed        *failure // of the newest run
	conflict      *failure // the last one
	contendedAt   int      // the count of pauses when a run last had a conflict, or met its deadline
	conflictKey   []byte   // of the last one that named a key
	contendedKeys [][]byte // as the last one has told
}

// run makes one attempt. It returns nil once it has set r.answer or r.gaveUp to the call's result.
func (r *runs) run(l *link) *failure {
	if r.inDoubt && r.write.RequestId != nil && r.last.hasRead() { // invariant 3a
		record, err := r.askForRecord()
		if record != nil {
			r.answer = record
			return nil
		}
		var f *failure
		if errors.As(err, &f) { // askForRecord has no other errors, since it changes nothing
			return f
		}
		r.inDoubt = false
	}

	r.failed = r.runFunction(l)
	if r.failed != nil {
		if route, ok := r.last.carrier.(*routeCarrier); ok {
			r.failed = route.blame(r.ctx, r.failed)
		}
		r.noteContention(r.failed)
	}
	return r.failed
}

func (r *runs) noteContention(f *failure) {
	if f.kind == ErrConflict || f.isLate {
		r.contendedAt = r.pauses
	}
	if f.kind == ErrConflict {
		r.conflict = f
		if len(f.key) > 0 {
			r.conflictKey = f.key
		}
	}
}

// runFunction calls the function, and then commits or rolls back.
func (r *runs) runFunction(l *link) *failure {
	t := &Txn{runs: r, link: l, result: r.write.GetResult()}
	t.Reader = t.reader(guardedRead)
	r.last = t
	defer t.end(txnOver)

	r.gaveUp = r.function(t)
	if r.gaveUp == nil {
		return r.commit(t)
	}
	// The function's error ends the call, unless a step has failed in a way that a retry may mend.
	if first := t.end(txnOver); !first.final() || first.code == codes.Unimplemented {
		return first
	}
	return nil
}

// explain completes the error with which the retries have ended. If conflicts have used up the
// call's time, that is the last of them, although the last run was cut short. Only repeated
// failures of another kind show that the cluster is at fault.
func (r *runs) explain(err error) error {
	if r.conflict == nil {
		return err
	}
	if e, ok := err.(*UnknownError); ok {
		e.text += conflictAdvice
	}
	f, ok := err.(*failure) // giveUp has made this one for the call
	if !ok || f.final() {
		return err
	}
	otherFailures := r.pauses - r.contendedAt - 1 // each failure counts a pause
	if f.kind != ErrConflict && otherFailures > 1 {
		f.text += conflictAdvice
		return f
	}
	f.kind = ErrConflict
	f.text = r.conflict.text + conflictAdvice
	if r.failed != r.conflict {
		f.text += ". The last run failed: " + r.failed.text
	}
	return &ConflictError{Key: string(r.conflictKey), cause: f}
}

func (r *runs) lacksID() bool { return r.ownsID && r.write.RequestId == nil }

func (r *runs) setID(id []byte) {
	r.write.RequestId = id
	r.anchor = id
}

// noteAnswer keeps what later runs need.
func (r *runs) noteAnswer(answer *kv.TransactResponse) {
	if r.lacksID() && len(answer.GetRequestId()) > 0 {
		r.setID(answer.RequestId)
	}
	if outcome := answer.GetOutcome(); outcome.GetState() == kv.Outcome_CONFLICT {
		r.contendedKeys = outcome.ContendedKeys
	}
}

// begin returns the first step of a run.
func (r *runs) begin() *kv.TransactRequest {
	timeout := lesser(beforeTheEnd(r.left()), txnTimeMax)
	begin := &kv.Begin{
		RequestId:      r.write.GetRequestId(),
		IdempotencyKey: r.write.GetIdempotencyKey(),
		Scope:          r.write.GetScope(),
		Fingerprint:    r.write.GetFingerprint(),
		SameSteps:      r.write.GetSameSteps(),
		ReadOnly:       r.write == nil,
		ContendedKeys:  r.contendedKeys,
		TimeoutUs:      uint64(timeout.Microseconds()),
		StepTimeoutUs:  uint64(timeout.Microseconds()),
	}
	return &kv.TransactRequest{Step: &kv.TransactRequest_Begin{Begin: begin}}
}

// commit ends a run whose function has succeeded, and keeps its outcome in r.answer or r.gaveUp.
func (r *runs) commit(t *Txn) *failure {
	needsRecord := r.write != nil && (!r.ownsID || r.inDoubt)
	outcome, f := t.commit(needsRecord)
	if f != nil {
		if f.inDoubt && r.write.GetRequestId() != nil && !t.hasRead() { // invariant 3b
			r.function = t.repeatWrites
		}
		return f
	}
	if outcome.LeaseEnded {
		r.gaveUp = errLeaseEnded
		return nil
	}
	r.answer = &kv.WriteResponse{
		Refusal:       outcome.Refusal,
		Text:          outcome.Text,
		Version:       outcome.Version,
		Replayed:      outcome.Replayed,
		Result:        outcome.Result,
		StepsDiffered: outcome.StepsDiffered,
	}
	return nil
}

// outcome returns the commit or the refusal that decides the call, or else the call's error.
func (r *runs) outcome() (*kv.WriteResponse, error) {
	if r.gaveUp == nil {
		return r.answer, nil
	}
	if r.ownsID && !r.inDoubt { // there can be no earlier commit
		return nil, r.gaveUp
	}
	return r.earlierOutcome()
}

// earlierOutcome decides a call whose last run gave up (invariant 5). It returns the record of an
// earlier run if there is one. It returns the last run's error if that is known to stand, and
// otherwise an UnknownError.
func (r *runs) earlierOutcome() (*kv.WriteResponse, error) {
	record, err := r.askForRecord()
	if record != nil {
		record.Replayed = true
		record.StepsDiffered = r.write.IdempotencyKey != nil
		return record, nil
	}
	if err == nil {
		if r.inDoubt {
			return nil, unknown(r.gaveUp, r.write, r.anchor)
		}
		return nil, r.gaveUp
	}
	// A user who may not ask still gets the run's error if the run has read nothing, since no
	// earlier commit can have misled the function then.
	mayNotAsk := errors.Is(err, ErrDenied) || errors.Is(err, ErrInvalid)
	if mayNotAsk && !r.last.hasRead() && !r.inDoubt {
		return nil, r.gaveUp
	}
	return nil, unknown(err, r.write, r.anchor)
}

// refusal returns the error for an answer that refuses the transaction.
func (r *runs) refusal(answer *kv.WriteResponse) error {
	if answer.Refusal != kv.Refusal_REFUSAL_MISMATCH {
		return refusalOf(nil, answer, r.last.answer.GetOutcome().GetKey())
	}
	if r.inDoubt && r.write.SameSteps {
		lookUp := "LookUp"
		if r.write.Scope != nil {
			lookUp = "LookUpInScope"
		}
		return &UnknownError{
			IdempotencyKey: string(r.write.IdempotencyKey),
			Scope:          string(r.write.Scope),
			text: "the run that used the idempotency key may be this call's own, " +
				"whose answer was lost; ask " + lookUp,
		}
	}
	return refusalOf(r.write, answer, nil)
}

// askForRecord returns the outcome of an earlier run under the call's request id or idempotency
// key, or nil if there is none. Under a request id, only a commit counts as such an outcome.
//
// It sends a probe: an attempt whose guards contradict each other. If there is a record, the
// cluster replays that. Otherwise the guards refuse the probe. That refusal keeps out earlier runs
// of the request id that have read, but does not use the id up.
func (r *runs) askForRecord() (*kv.WriteResponse, error) {
	if r.write.SameSteps {
		return r.lookUpMismatch()
	}
	answer, err := r.client.reading(r.ctx).pipedWrite(r.probe())
	if err != nil {
		return nil, err
	}
	if answer.GetRefusal() == kv.Refusal_REFUSAL_GUARD && !answer.Replayed {
		return nil, nil // the probe's own guards have refused it
	}
	if r.write.IdempotencyKey == nil && isRefused(answer) {
		return nil, nil
	}
	return answer, nil
}

// probe returns the write that askForRecord sends.
func (r *runs) probe() *kv.WriteRequest {
	write := &kv.WriteRequest{
		RequestId:      r.write.RequestId,
		IdempotencyKey: r.write.IdempotencyKey,
		Scope:          r.write.Scope,
		Fingerprint:    r.write.Fingerprint,
	}
	// The user must be allowed to read the key of the guards, so this takes the likeliest one.
	readable := ""
	for _, key := range [][]byte{write.Scope, r.last.readKey, r.last.draft.firstKey,
		write.RequestId, write.IdempotencyKey} {
		if readable == "" {
			readable = string(key)
		}
	}
	if write.IdempotencyKey != nil {
		write.RequestId = newRequestID()
	}
	// This guard makes the write an attempt of the request id, with a later snapshot than any run.
	anchor := Guard{Key: write.RequestId, Condition: &kv.Guard_Anchor{Anchor: math.MaxUint64}}
	return withSteps(write, anchor, IfExists(readable), IfAbsent(readable))
}

// lookUpMismatch does the work of askForRecord under SameSteps. A run that gave up has no steps
// that could be the same, so any record of the idempotency key is a mismatch.
func (r *runs) lookUpMismatch() (*kv.WriteResponse, error) {
	first, err := r.client.lookUp(r.ctx,
		&kv.LookUpRequest{IdempotencyKey: r.write.IdempotencyKey, Scope: r.write.Scope})
	isUsed := first != nil || ReasonOf(err) != ""
	if !isUsed {
		return nil, err
	}
	return &kv.WriteResponse{
		Refusal: kv.Refusal_REFUSAL_MISMATCH,
		Text: "an earlier run has used the idempotency key, and this one gave up, " +
			"so no steps can be compared",
	}, nil
}

// notDoneKinds has the states that say why a transaction has not committed.
var notDoneKinds = map[kv.Outcome_State]error{
	kv.Outcome_CONFLICT:  ErrConflict,
	kv.Outcome_ABORTED:   ErrUnavailable,
	kv.Outcome_TOO_LARGE: ErrInvalid,
	kv.Outcome_INVALID:   ErrInvalid,
	kv.Outcome_DENIED:    ErrDenied,
}

// failureOf returns the failure for an outcome that is neither a commit nor a refusal. The outcome
// may be nil. A state that this client does not know leaves the attempt in doubt.
func failureOf(outcome *kv.Outcome) *failure {
	state, text := outcome.GetState(), stubAdvice.ReplaceAllString(outcome.GetText(), "")
	if outcome.GetStandby() {
		return &failure{kind: ErrStandby, text: text}
	}
	if kind := kindsByReason[outcome.GetEnded()]; kind != nil {
		return &failure{kind: kind, text: text}
	}
	if state == kv.Outcome_DEADLINE {
		return &failure{kind: ErrUnavailable, text: text + deadlineAdvice, isLate: true}
	}
	if kind, ok := notDoneKinds[state]; ok {
		return &failure{kind: kind, text: text, key: outcome.Key}
	}
	return &failure{code: codes.Unknown, text: text, inDoubt: state != kv.Outcome_UNAVAILABLE}
}
