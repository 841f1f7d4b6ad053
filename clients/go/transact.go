// Decides what follows each run of a transaction's function. Under a request id:
//
//  1. All runs have one request id, so at most one commits.
//  2. The function does not run again while a commit is in doubt. It could read its writes. A run
//     that has read nothing is settled as a write is: by sending it again.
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
	o := gather(options, once+"ReadOnly At")
	begin := &kv.Begin{RequestId: o.id(), IdempotencyKey: o.write.IdempotencyKey, At: uint64(o.at),
		Fingerprint: o.write.Fingerprint, SameSteps: o.write.SameSteps,
		ReadOnly: o.readOnly || o.at > 0}
	r := &runs{function: function, attempts: c.reading(ctx), begin: begin,
		hasKey: begin.IdempotencyKey != nil}
	r.mayRepeat = r.hasKey || o.write.RequestId != nil && !begin.ReadOnly
	done, err := (*Committed)(nil), o.err
	for done == nil && err == nil {
		done, err = r.run()
	}
	if err != nil {
		return Committed{}, err
	}
	done.Replayed = done.Replayed && r.mayRepeat
	return *done, nil
}

// runs is one call of Transact. Its methods return neither a result nor an error to ask for
// another run.
type runs struct {
	function  func(*Txn) error
	attempts  *attempts
	begin     *kv.Begin
	hasKey    bool
	mayRepeat bool // the caller has chosen the id or key
	inDoubt   bool // a commit is, until a later run gets an outcome
}

func (r *runs) run() (*Committed, error) {
	t := &Txn{attempts: r.attempts, begin: r.begin}
	defer t.close()
	if err := r.function(t); err != nil {
		if own := t.end(errTxnOver); mayPass(own) {
			return nil, r.pauseOr(own)
		}
		return r.gaveUp(t, err)
	}
	outcome, err := t.commit()
	switch {
	case err == nil:
		return &Committed{Version(outcome.Version), outcome.Replayed, outcome.Result,
			outcome.StepsDiffered}, nil
	case ReasonOf(err) == ReasonEnded: // that is not on the record of the id or key
		return r.gaveUp(t, err)
	case errors.Is(err, ErrRefused):
		return nil, r.refused(err)
	case t.inDoubt && !r.hasKey && t.readKey != nil:
		if done, err := r.earlierOutcome(t); done != nil || err != nil {
			return done, err
		}
	case t.inDoubt && !r.inDoubt:
		r.inDoubt, r.attempts = true, r.fresh()
		if !r.hasKey {
			r.function = func(again *Txn) error { again.writes = t.writes; return nil }
		}
	}
	return nil, r.pauseOr(err)
}

func (r *runs) fresh() *attempts { return r.attempts.client.reading(r.attempts.ctx) }

// pauseOr returns nil if the function may run again, and otherwise the error of the call.
func (r *runs) pauseOr(err error) error {
	if passing, ok := err.(*notDoneError); ok && mayPass(err) {
		if r.attempts.pause(0) {
			return nil
		}
		err = r.attempts.timeUp(passing)
	}
	if r.inDoubt {
		return r.unknown(err)
	}
	return err
}

// gaveUp follows a run that has ended with an error of its own.
func (r *runs) gaveUp(t *Txn, why error) (*Committed, error) {
	if r.mayRepeat || r.inDoubt {
		if done, err := r.earlierOutcome(t); done != nil || err != nil {
			return done, err
		}
	}
	if r.inDoubt && r.hasKey { // a commit that is sent again gives up only if its lease has ended
		return nil, r.unknown(why)
	}
	return nil, why
}

// earlierOutcome returns the commit under the id or key, or the refusal under the key, if any.
func (r *runs) earlierOutcome(t *Txn) (*Committed, error) {
	first, err := r.ask(t)
	// If the user may not ask, it matters only where an earlier write may have misled the function.
	mayNotAsk := errors.Is(err, ErrDenied) || errors.Is(err, ErrInvalid)
	switch {
	case err != nil && (!mayNotAsk || t.readKey != nil || r.inDoubt):
		return nil, r.unknown(err)
	case err != nil || first == nil:
		return nil, nil
	case first.Refusal != kv.Refusal_REFUSAL_NONE:
		first.StepsDiffered = true // that run did not give up
		return nil, r.refused(refused(first, nil))
	}
	return &Committed{Version(first.Version), true, first.Result, r.hasKey}, nil
}

// ask sends an attempt whose guards contradict each other, so only a record can answer it with
// anything but a conflict. That conflict keeps out all runs that have read before it, and leaves
// the id free.
func (r *runs) ask(t *Txn) (*kv.WriteResponse, error) {
	id, name := r.begin.RequestId, r.begin.RequestId
	if r.hasKey {
		id, name = newRequestID(), r.begin.IdempotencyKey
	}
	if r.begin.SameSteps { // a run that gave up has no steps that could be the same
		if first, err := r.attempts.client.LookUp(r.attempts.ctx, string(name)); first == nil {
			return nil, err
		}
		return &kv.WriteResponse{Refusal: kv.Refusal_REFUSAL_MISMATCH, Text: "an earlier run has " +
			"used the idempotency key, and this one gave up, so no steps can be compared"}, nil
	}
	key := string(t.readKey) // the user must be allowed to read it
	for _, write := range t.writes {
		if len(write.Operations) > 0 {
			key = either(key, string(write.Operations[0].Key))
		}
	}
	key = either(key, string(name))
	answer, err := r.fresh().pipedWrite(&kv.WriteRequest{RequestId: id,
		IdempotencyKey: r.begin.IdempotencyKey, Fingerprint: r.begin.Fingerprint,
		Guards: []*kv.Guard{{Key: id, Condition: &kv.Guard_Anchor{Anchor: math.MaxUint64}},
			IfExists(key).guard, IfAbsent(key).guard}})
	if err != nil || !r.hasKey && answer.Refusal != kv.Refusal_REFUSAL_NONE ||
		answer.Refusal == kv.Refusal_REFUSAL_GUARD && !answer.Replayed {
		return nil, err
	}
	return answer, nil
}

// refused allows for SameSteps: a run that has read the writes of this call's own lost commit may
// differ from it.
func (r *runs) refused(refusal error) error {
	if !r.inDoubt || !r.begin.SameSteps || ReasonOf(refusal) != ReasonMismatch {
		return refusal
	}
	return &UnknownError{IdempotencyKey: string(r.begin.IdempotencyKey), text: "the run that has " +
		"used the idempotency key may be this call's own, whose answer was lost; ask LookUp"}
}

func (r *runs) unknown(why error) error {
	return unknown(why, r.begin.RequestId, r.begin.IdempotencyKey, r.begin.RequestId)
}
