package flotilla

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"strings"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

// Written describes a write that is done.
type Written struct {
	Version Version
	// Numbers has the result of each Max, Min, and Add without Escrow, in order.
	Numbers []*big.Int
	// Replayed says that an earlier attempt had done it, in this call or in another with the same
	// request id or idempotency key.
	Replayed bool
	// Result is what the run that was done has stored under the idempotency key.
	Result []byte
	// StepsDiffered says that this first run had other steps. Numbers are then its sums.
	StepsDiffered bool
}

// Write checks all guards and applies all operations in order, atomically and once.
//
// Its options are IdempotencyKey, Fingerprint, SameSteps, Result, RequestID and WithLease.
func (c *Client) Write(ctx context.Context, steps []Step, options ...Option) (Written, error) {
	return c.write(ctx, writeOf(steps, options, "WithLease"))
}

// Put is a Write that sets one key. It also takes the option TTL.
func (c *Client) Put(ctx context.Context, key string, value []byte,
	options ...Option) (Written, error) {
	return c.write(ctx, writeOf([]Step{Put(key, value)}, options, "WithLease TTL"))
}

// Delete is a Write that removes one key.
func (c *Client) Delete(ctx context.Context, key string, options ...Option) (Written, error) {
	return c.Write(ctx, []Step{Delete(key)}, options...)
}

// writeOf gathers the options of any write, and those that are named, and completes the request.
func writeOf(steps []Step, given []Option, names string) *options {
	o := gather(given, once+"Result "+names)
	o.write.RequestId = o.id()
	o.check(addSteps(&o.write, steps))
	return o
}

func (c *Client) write(ctx context.Context, o *options) (Written, error) {
	write := &o.write
	o.require(o.lease == 0 || o.ttl == 0, "give either TTL or WithLease")
	o.require(o.lease == 0 && o.ttl == 0 || write.IdempotencyKey == nil,
		"a write with a lease takes no IdempotencyKey; give a RequestID")
	switch {
	case o.err != nil:
		return Written{}, o.err
	case o.lease != 0:
		return writeWithLease(c.writing(ctx, write), o.lease)
	case o.ttl != 0:
		return c.writeWithTTL(ctx, o.ttl, write)
	}
	a := c.writing(ctx, write)
	a.anchor = anchorOf(write)
	answer, err := a.pipedWrite(write)
	if err != nil {
		return Written{}, err
	}
	return written(write, answer, nil)
}

// DeleteSpan deletes the keys of a span, and returns their number. That is too low if an answer was
// lost. It is not atomic, and keeps keys that are written meanwhile.
func (c *Client) DeleteSpan(ctx context.Context, span Span) (deleted uint64, _ error) {
	if span == (Span{}) {
		return 0, invalid("the span to delete has no limits; to delete all keys, give Everything()")
	}
	request := &kv.DeleteSpanRequest{Start: []byte(span.start), End: []byte(span.end),
		ToLastKey: span.end == ""}
	for hasBegun := false; ; hasBegun = true {
		answer, err := unary[kv.DeleteSpanResponse](c.changing(ctx), "DeleteSpan", request)
		if hasBegun && errors.Is(err, ErrNotDone) {
			err = unknown(err, nil, nil, nil) // a part of the span is gone
		}
		if err != nil {
			return deleted, err
		}
		if deleted += answer.Deleted; !answer.More {
			return deleted, nil
		}
		request.Start, request.AsOf = answer.Resume, answer.AsOf
	}
}

// An Outcome says what became of a request id at one anchor.
type Outcome struct {
	Committed bool
	Version   Version
}

// Outcome settles a write or a transaction: it has committed, or from now on it never will. Asking
// uses the request id up.
//
// An UnknownError has both arguments. The anchor of a write is the first key that it inserts, or
// else that of its first operation. That of a transaction is its request id. With a wrong anchor,
// the answer says nothing about the write.
func (c *Client) Outcome(ctx context.Context, requestID, anchor string) (Outcome, error) {
	if requestID == "" || anchor == "" {
		return Outcome{}, invalid("only the outcome of a plain write or a transaction can be " +
			"asked for, by its request id and anchor; repeat any other call with its key or id")
	}
	request := &kv.OutcomeRequest{RequestId: []byte(requestID), Anchor: []byte(anchor)}
	a := c.writing(ctx, &kv.WriteRequest{RequestId: request.RequestId})
	a.anchor = request.Anchor
	var answer kv.Outcome
	err := a.retry(func(l *link) *failure {
		if f := l.call(ctx, keyValue+"Status", request, &answer, a.share()); f != nil {
			return f
		}
		switch answer.State {
		case kv.Outcome_COMMITTED, kv.Outcome_ABORTED, kv.Outcome_REFUSED:
			return nil
		case kv.Outcome_DENIED, kv.Outcome_INVALID:
			return &failure{kind: notDoneKinds[answer.State], text: answer.Text}
		}
		return l.failed(codes.Unknown, answer.Text)
	})
	if err != nil || answer.State != kv.Outcome_COMMITTED {
		return Outcome{}, err
	}
	return Outcome{true, Version(answer.Version)}, nil
}

// A KeyOutcome says what became of the first run under an idempotency key.
type KeyOutcome struct {
	Done    bool
	Version Version
	Result  []byte
	Reason  Reason // unless it is Done
}

// LookUp returns the outcome of an idempotency key, or nil. It does not use the key up, so after
// nil a run that is under way may still be done.
func (c *Client) LookUp(ctx context.Context, idempotencyKey string) (*KeyOutcome, error) {
	request := &kv.LookUpRequest{IdempotencyKey: []byte(idempotencyKey)}
	answer, err := unary[kv.LookUpResponse](c.reading(ctx), "LookUp", request)
	if err != nil || !answer.Found {
		return nil, err
	}
	first := answer.Outcome
	if first.GetRefusal() != kv.Refusal_REFUSAL_NONE {
		return &KeyOutcome{Reason: reasonFor(first.Refusal)}, nil
	}
	return &KeyOutcome{true, Version(first.GetVersion()), first.GetResult(), ""}, nil
}

// anchorOf returns nil for a write that ends holds, since their steps decide its anchor.
func anchorOf(write *kv.WriteRequest) []byte {
	if len(write.HoldEnds) > 0 {
		return nil
	}
	for _, operation := range write.Operations {
		if _, inserts := operation.Action.(*kv.Operation_Insert); inserts {
			return operation.Key
		}
	}
	if len(write.Operations) > 0 {
		return write.Operations[0].Key
	}
	if len(write.Guards) > 0 {
		return write.Guards[0].Key
	}
	return nil
}

// written reads the answer to a write. otherKey is that of a refused step that the server has
// added.
func written(write *kv.WriteRequest, answer *kv.WriteResponse, otherKey []byte) (Written, error) {
	if answer.GetRefusal() != kv.Refusal_REFUSAL_NONE {
		return Written{}, refusedWrite(write, answer, otherKey)
	}
	done := Written{Version: Version(answer.GetVersion()), Replayed: answer.GetReplayed(),
		Result: answer.GetResult(), StepsDiffered: answer.GetStepsDiffered()}
	for _, wide := range answer.GetWideNumbers() { // they stand in place of the others
		done.Numbers = append(done.Numbers, fromWide(wide, 0))
	}
	for i := len(done.Numbers); i < len(answer.GetNumbers()); i++ {
		done.Numbers = append(done.Numbers, big.NewInt(answer.Numbers[i]))
	}
	return done, nil
}

// refusedWrite names the step that the answer's index points at.
func refusedWrite(write *kv.WriteRequest, answer *kv.WriteResponse, key []byte) *RefusedError {
	reason, index := reasonFor(answer.Refusal), int(answer.Index)
	if reason == ReasonGuard || reason == ReasonTooOld || reason == ReasonWork {
		index -= len(write.Guards) // those count the guards first
	}
	switch {
	case answer.StepsDiffered || reason == ReasonMismatch || reason == ReasonRequestIDReused:
		key = nil
	case reason == ReasonHoldEnded:
		if key = nil; index < len(write.HoldEnds) {
			answer.Text = fmt.Sprintf("%v: %s", HoldID(write.HoldEnds[index].Id), answer.Text)
		}
	case index < 0:
		key = write.Guards[answer.Index].Key
	case index < len(write.Operations):
		key = write.Operations[index].Key
	}
	refusal := refused(answer, key)
	if reason == ReasonBound {
		refusal.Number = fromWide(answer.WideNumber, answer.Number)
	}
	return refusal
}

// A verdict is the answer to a write, or the outcome of a transaction.
type verdict interface {
	GetRefusal() kv.Refusal
	GetText() string
	GetReplayed() bool
	GetStepsDiffered() bool
}

var advice = map[Reason]string{
	ReasonRequestIDReused: "; asking for its outcome also uses an id up, so take a new one",
	ReasonMissing:         "; check its name, or create it first",
	ReasonMismatch:        "; LookUp tells the key's outcome, and a new request needs a new key",
	ReasonHoldEnded:       "; HoldStatus tells what became of it",
}

func refused(answer verdict, key []byte) *RefusedError {
	e := &RefusedError{Reason: reasonFor(answer.GetRefusal()), Key: string(key),
		Replayed: answer.GetReplayed(), StepsDiffered: answer.GetStepsDiffered()}
	if e.text = answer.GetText() + advice[e.Reason]; e.Key != "" {
		e.text = fmt.Sprintf("%q: %s", e.Key, e.text)
	}
	return e
}

func reasonFor(refusal kv.Refusal) Reason {
	return either(Reason(wordOf(kv.Refusal_name[int32(refusal)], "REFUSAL_")), ReasonOther)
}

func wordOf(name, prefix string) string { return strings.ToLower(strings.TrimPrefix(name, prefix)) }
