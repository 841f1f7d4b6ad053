// The runs of a transaction are the attempts of one write. After a commit whose answer is lost:
//
//   - Under a request id, the function does not run again until that commit is settled. A run that
//     has read is kept out by askForRecord, and one that has not is sent again.
//   - Under an idempotency key, the function runs again, and the key's record overrules it.

package flotilla

import (
	"context"
	"errors"
	"math"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

const txnTimeMax = 300 * time.Second

var txnOver = &failure{kind: ErrInvalid, text: "a Txn can only be used inside its function"}

// Transact runs the function in a strictly serializable transaction, and commits once.
//
// The function runs again after a conflict or a failure, so it should have no other effects. Its
// error rolls back and is returned as it is, unless an earlier run has committed or still may; see
// docs/reference/clients.md. If the result is Replayed, ignore what the function has computed.
func (c *Client) Transact(ctx context.Context, function func(*Txn) error,
	options ...Option) (Written, error) {
	r := &runs{attempts: c.writing(ctx, nil, options...), function: function}
	r.anchor = r.write.RequestId
	if err := r.retry(r.run); err != nil {
		return Written{}, err
	}
	answer, err := r.answer, r.gaveUp
	if err != nil && (r.inDoubt || !r.ownsID) {
		answer, err = r.earlierOutcome()
	}
	if r.inDoubt && r.write.SameSteps && answer.GetRefusal() == kv.Refusal_REFUSAL_MISMATCH {
		err = &UnknownError{IdempotencyKey: string(r.write.IdempotencyKey), text: "the run that " +
			"used the idempotency key may be this call's own, whose answer was lost; ask LookUp"}
	}
	done := written(answer)
	done.Replayed = done.Replayed && !r.ownsID // no other run can have committed
	return done, either(err, refusalOf(nil, answer, r.last.answer.GetOutcome().GetKey()))
}

// View is like Transact for a function that only reads, and needs no permission to write. It
// returns the version of the snapshot, or 0 if nothing was read.
func (c *Client) View(ctx context.Context, function func(*Txn) error) (Version, error) {
	r := &runs{attempts: c.reading(ctx), function: function}
	err := r.retry(r.run)
	return Version(r.answer.GetVersion()), either(err, r.gaveUp)
}

type runs struct {
	*attempts
	function func(*Txn) error
	last     *Txn
	answer   *kv.WriteResponse // of the last run, unless it gave up
	gaveUp   error             // why; no record of the id or key has this
}

func (r *runs) run(l *link) (f *failure) {
	if r.inDoubt && r.write.RequestId != nil && r.last.hasRead {
		var err error
		if r.answer, err = r.askForRecord(); r.answer != nil || errors.As(err, &f) {
			return f
		}
		r.inDoubt = false
	}
	s, f := l.open(r.ctx, keyValue+"Transact", bothWays, "flotilla-heartbeats", "2")
	if f != nil {
		return f
	}
	t := &Txn{attempts: r.attempts, stream: s, result: r.write.GetResult()}
	t.Reader, r.last = t.reader(false), t
	defer t.end(txnOver)
	if _, f = t.send(r.ctx, r.begin()); f != nil {
		return f
	}
	if r.gaveUp = r.function(t); r.gaveUp != nil {
		if f = t.end(txnOver); !f.final() {
			return f
		}
		return nil
	}
	commit := &kv.TransactRequest_Commit{Commit: &kv.Commit{Result: t.result}}
	answer, f := t.send(r.ctx, &kv.TransactRequest{Step: commit})
	switch o := answer.Outcome; {
	case f == nil && o.LeaseEnded:
		r.gaveUp = errLeaseEnded
	case f == nil:
		r.answer = &kv.WriteResponse{Refusal: o.Refusal, Text: o.Text, Version: o.Version,
			Replayed: o.Replayed, Result: o.Result, StepsDiffered: o.StepsDiffered}
	case f.inDoubt && r.write.GetRequestId() != nil && !t.hasRead:
		r.function = func(again *Txn) error { again.writes = t.sent; return nil }
	}
	return f
}

func (r *runs) begin() *kv.TransactRequest {
	w, timeoutUs := r.write, uint64(lesser(beforeTheEnd(r.left()), txnTimeMax).Microseconds())
	return &kv.TransactRequest{Step: &kv.TransactRequest_Begin{Begin: &kv.Begin{
		RequestId: w.GetRequestId(), IdempotencyKey: w.GetIdempotencyKey(),
		Fingerprint: w.GetFingerprint(), SameSteps: w.GetSameSteps(), ReadOnly: w == nil,
		TimeoutUs: timeoutUs, StepTimeoutUs: timeoutUs}}}
}

// earlierOutcome returns the record that overrules the last run's error, or the error of the call.
func (r *runs) earlierOutcome() (*kv.WriteResponse, error) {
	first, err := r.askForRecord()
	// If the user may not ask, it matters only where an earlier write may have misled the function.
	isHarmless := !r.last.hasRead && (errors.Is(err, ErrDenied) || errors.Is(err, ErrInvalid))
	if first != nil {
		first.Replayed, first.StepsDiffered = true, r.write.IdempotencyKey != nil
		return first, nil
	} else if r.inDoubt || err != nil && !isHarmless {
		return nil, unknown(either(err, r.gaveUp), r.write, r.anchor)
	}
	return nil, r.gaveUp
}

// askForRecord sends an attempt whose guards contradict each other, so only a record can answer it
// with anything but a conflict. That conflict keeps out runs that have read, but uses no id up.
func (r *runs) askForRecord() (*kv.WriteResponse, error) {
	id, key := r.write.RequestId, r.write.IdempotencyKey
	readable := either(r.last.key, string(id)+string(key))
	if r.write.SameSteps { // a run that gave up has no steps that could be the same
		if first, err := r.client.LookUp(r.ctx, string(key)); first == nil && ReasonOf(err) == "" {
			return nil, err
		}
		return &kv.WriteResponse{Refusal: kv.Refusal_REFUSAL_MISMATCH, Text: "an earlier run has " +
			"used the idempotency key, and this one gave up, so no steps can be compared"}, nil
	} else if key != nil {
		id = newRequestID()
	}
	write := &kv.WriteRequest{RequestId: id, IdempotencyKey: key, Fingerprint: r.write.Fingerprint}
	anchor := Guard{Key: id, Condition: &kv.Guard_Anchor{Anchor: math.MaxUint64}}
	answer, err := r.client.reading(r.ctx).pipedWrite(
		withSteps(write, anchor, IfExists(readable), IfAbsent(readable)))
	isConflict := answer.GetRefusal() == kv.Refusal_REFUSAL_GUARD && !answer.Replayed
	if err != nil || isConflict || key == nil && isRefused(answer) {
		return nil, err
	}
	return answer, nil
}

var notDoneKinds = map[kv.Outcome_State]error{kv.Outcome_CONFLICT: ErrConflict,
	kv.Outcome_ABORTED: ErrUnavailable, kv.Outcome_DEADLINE: ErrUnavailable,
	kv.Outcome_TOO_LARGE: ErrInvalid, kv.Outcome_INVALID: ErrInvalid, kv.Outcome_DENIED: ErrDenied}

// failureOf reads an outcome that decides nothing.
func failureOf(outcome *kv.Outcome) *failure {
	f := &failure{kind: notDoneKinds[outcome.GetState()], text: outcome.GetText()}
	if outcome.GetStandby() {
		f.kind = ErrStandby
	} else if f.kind == nil {
		f.code, f.inDoubt = codes.Unknown, outcome.GetState() != kv.Outcome_UNAVAILABLE
	}
	return f
}
