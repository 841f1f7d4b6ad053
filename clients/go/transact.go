// Decides what follows each run of a transaction's function. Under a request id:
//
//  1. All runs have one request id, so at most one commits.
//  2. The function does not run again while a commit is in doubt. It could read its writes.
//  3. Under the caller's request id, an earlier call may have committed. So an error of the
//     function is passed on only when the id's record says that none has.
//
// Under an idempotency key, the key's record overrules whatever a later run reads or writes. So a
// lost commit is settled by running the function again. Until a run gets an outcome, that commit
// may still be done.

package flotilla

import (
	"context"
	"errors"
	"math"

	kv "example.org/flotilla/flotillav1"
)

// Committed describes a transaction that is done.
type Committed struct {
	Version Version
	// Replayed is set only under your own RequestID or IdempotencyKey. The run that has committed
	// may then belong to another call, so ignore what your function has computed.
	Replayed bool
	// Result is what the committed run gave to Txn.SetResult.
	Result []byte
	// StepsDiffered says that the committed run made other writes than this one.
	StepsDiffered bool
}

// Transact runs the function in a strictly serializable transaction, and commits once.
//
// The function runs again after a conflict or a failure, so it should have no other effects. Its
// error rolls back and is returned as it is, unless an earlier call with the same RequestID or
// IdempotencyKey has committed. If ctx has no deadline, settling a lost commit can take a second
// Config.Timeout. The other options are Fingerprint, SameSteps, ReadOnly and At.
func (c *Client) Transact(ctx context.Context, function func(*Txn) error,
	options ...Option) (Committed, error) {
	o, err := gather(forTransact, options)
	if err != nil {
		return Committed{}, err
	}
	begin := &kv.Begin{RequestId: o.id(), IdempotencyKey: o.idempotencyKey, At: uint64(o.at),
		Fingerprint: o.fingerprint, SameSteps: o.sameSteps, ReadOnly: o.readOnly || o.at > 0}
	if begin.ReadOnly && o.idempotencyKey != nil {
		return Committed{}, invalid("a read-only transaction takes no IdempotencyKey")
	}
	r := &runs{client: c, ctx: ctx, attempts: c.reading(ctx), begin: begin,
		mayRepeat: o.idempotencyKey != nil || o.requestID != nil && !begin.ReadOnly}
	for {
		done, err := r.run(function)
		if err != nil {
			return Committed{}, err
		}
		if done != nil {
			done.Replayed = done.Replayed && r.mayRepeat
			return *done, nil
		}
	}
}

// runs is one call of Transact. Its methods return neither a result nor an error to ask for
// another run.
type runs struct {
	client    *Client
	ctx       context.Context
	attempts  *attempts
	begin     *kv.Begin
	mayRepeat bool // the caller has chosen the id or key
	inDoubt   bool // a commit under the key is
}

func (r *runs) run(function func(*Txn) error) (*Committed, error) {
	t := &Txn{attempts: r.attempts, begin: r.begin}
	defer t.end(errTxnOver) // also after a panic
	if err := function(t); err != nil {
		if own := t.end(errTxnOver); mayPass(own) {
			return nil, r.pauseOr(own)
		}
		return r.gaveUp(t, err)
	}
	outcome, err := t.commit()
	switch {
	case err == nil:
		return committed(outcome), nil
	case ReasonOf(err) == ReasonEnded: // that is not on the record of the id or key
		return r.gaveUp(t, err)
	case ReasonOf(err) == ReasonMismatch:
		return nil, r.mismatch(err)
	case errors.Is(err, ErrRefused):
		return nil, err
	case !errors.Is(err, ErrUnknown) || r.begin.IdempotencyKey != nil:
		return nil, r.pauseOr(err)
	case t.readKey == nil:
		return r.commitAgain(t, err)
	}
	if done, err := r.earlierCommit(t); done != nil || err != nil {
		return done, err
	}
	return nil, r.pauseOr(&notDoneError{kind: ErrUnavailable,
		text: "the commit did not arrive in time"})
}

func committed(outcome *kv.Outcome) *Committed {
	return &Committed{Version(outcome.Version), outcome.Replayed, outcome.Result,
		outcome.StepsDiffered}
}

// pauseOr returns nil if the function may run again, and otherwise the error of the call.
func (r *runs) pauseOr(err error) error {
	isUnknown := errors.Is(err, ErrUnknown)
	if isUnknown && !r.inDoubt {
		r.inDoubt, r.attempts = true, r.client.reading(r.ctx)
	}
	if isUnknown || mayPass(err) {
		if r.attempts.pause(0) {
			return nil
		}
		err = r.attempts.timeUp(err)
	}
	if r.inDoubt && !isUnknown {
		return r.unknown(err)
	}
	return err
}

// commitAgain settles a run that has read nothing, as a write is settled: by sending it again.
func (r *runs) commitAgain(lost *Txn, err error) (*Committed, error) {
	a := r.client.reading(r.ctx)
	for a.pause(0) {
		t := &Txn{attempts: a, begin: r.begin, writes: lost.writes}
		var outcome *kv.Outcome
		if outcome, err = t.commit(); err == nil {
			return committed(outcome), nil
		}
		if ReasonOf(err) == ReasonEnded { // the lost commit may have come before the lease's end
			r.inDoubt = true
			if done, err := r.earlierCommit(t); done != nil || err != nil {
				return done, err
			}
		}
		if errors.Is(err, ErrRefused) {
			return nil, err
		}
		if !mayPass(err) && !errors.Is(err, ErrUnknown) {
			return nil, r.unknown(err)
		}
	}
	return nil, r.unknown(a.timeUp(err))
}

// gaveUp follows a run that has ended with an error of its own.
func (r *runs) gaveUp(t *Txn, why error) (*Committed, error) {
	if !r.mayRepeat {
		return nil, why
	}
	if r.begin.IdempotencyKey == nil {
		if done, err := r.earlierCommit(t); done != nil || err != nil {
			return done, err
		}
		return nil, why
	}
	first, err := r.firstOutcome(t)
	switch {
	case err != nil && !r.cannotAsk(t, err):
		return nil, r.unknown(err)
	case first == nil && r.inDoubt:
		return nil, r.unknown(why)
	case first == nil:
		return nil, why
	case first.Refusal == kv.Refusal_REFUSAL_MISMATCH:
		return nil, r.mismatch(refused(first, nil))
	case first.Refusal != kv.Refusal_REFUSAL_NONE:
		first.StepsDiffered = true // that run did not give up
		return nil, refused(first, nil)
	}
	return &Committed{Version(first.Version), true, first.Result, true}, nil
}

// earlierCommit returns the commit under the request id, if there is one. The conflict of its
// question keeps out all runs that have read before it, and leaves the id free.
func (r *runs) earlierCommit(t *Txn) (*Committed, error) {
	id := r.begin.RequestId
	answer, err := r.client.reading(r.ctx).pipedWrite(question(t, id, id))
	if err != nil && !r.cannotAsk(t, err) {
		return nil, r.unknown(err)
	}
	if err != nil || answer.Refusal != kv.Refusal_REFUSAL_NONE {
		return nil, nil
	}
	return &Committed{Version: Version(answer.Version), Replayed: true}, nil
}

// firstOutcome returns the record of the idempotency key, or nil.
func (r *runs) firstOutcome(t *Txn) (*kv.WriteResponse, error) {
	key := r.begin.IdempotencyKey
	if r.begin.SameSteps { // a run that gave up has no steps that could be the same
		first, err := r.client.LookUp(r.ctx, string(key))
		if first == nil {
			return nil, err
		}
		return &kv.WriteResponse{Refusal: kv.Refusal_REFUSAL_MISMATCH, Text: "an earlier run has " +
			"used the idempotency key, and this one gave up, so no steps can be compared"}, nil
	}
	write := question(t, newRequestID(), key)
	write.IdempotencyKey, write.Fingerprint = key, r.begin.Fingerprint
	answer, err := r.client.reading(r.ctx).pipedWrite(write)
	if err != nil || answer.Refusal == kv.Refusal_REFUSAL_GUARD && !answer.Replayed {
		return nil, err
	}
	return answer, nil
}

// cannotAsk tells whether an unanswered question can be passed over: the user may not ask, no
// earlier write can have misled the function, and no commit of this call is in doubt.
func (r *runs) cannotAsk(t *Txn, err error) bool {
	return (errors.Is(err, ErrDenied) || errors.Is(err, ErrInvalid)) && t.readKey == nil &&
		!r.inDoubt
}

// question asks for an earlier outcome. It is an attempt whose guards contradict each other.
func question(t *Txn, requestID, anyKey []byte) *kv.WriteRequest {
	key := t.readKey
	for i := 0; key == nil && i < len(t.writes); i++ {
		var write kv.WriteRequest
		if _ = t.writes[i].step.addTo(&write); len(write.Operations) > 0 {
			key = write.Operations[0].Key
		}
	}
	if key == nil {
		key = anyKey
	}
	return &kv.WriteRequest{RequestId: requestID, Guards: []*kv.Guard{
		{Key: requestID, Condition: &kv.Guard_Anchor{Anchor: math.MaxUint64}},
		IfExists(string(key)).guard, IfAbsent(string(key)).guard}}
}

// mismatch allows for SameSteps: a run that has read the writes of this call's own lost commit may
// differ from it.
func (r *runs) mismatch(refusal error) error {
	if !r.inDoubt || !r.begin.SameSteps {
		return refusal
	}
	return &UnknownError{IdempotencyKey: string(r.begin.IdempotencyKey), text: "the run that has " +
		"used the idempotency key may be this call's own, whose answer was lost; ask LookUp"}
}

func (r *runs) unknown(why error) error {
	if e, ok := why.(*UnknownError); ok && e.RequestID == string(r.begin.RequestId) &&
		e.IdempotencyKey == string(r.begin.IdempotencyKey) {
		return e
	}
	return unknown(why, r.begin.RequestId, r.begin.IdempotencyKey, r.begin.RequestId)
}
