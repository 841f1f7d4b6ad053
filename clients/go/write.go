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
	return c.write(ctx, forWrite, steps, options)
}

// Put is a Write that sets one key. It also takes the option TTL.
func (c *Client) Put(ctx context.Context, key string, value []byte,
	options ...Option) (Written, error) {
	return c.write(ctx, forPut, []Step{Put(key, value)}, options)
}

// Delete is a Write that removes one key.
func (c *Client) Delete(ctx context.Context, key string, options ...Option) (Written, error) {
	return c.write(ctx, forWrite, []Step{Delete(key)}, options)
}

func (c *Client) write(ctx context.Context, call callSet, steps []Step,
	given []Option) (Written, error) {
	write, o, err := writeRequest(call, steps, given)
	switch {
	case err != nil:
		return Written{}, err
	case o.lease != 0 && o.ttl != 0:
		return Written{}, invalid("give either TTL or WithLease")
	case (o.lease != 0 || o.ttl != 0) && o.idempotencyKey != nil:
		return Written{}, invalid("a write with a lease takes no IdempotencyKey; give a RequestID")
	case o.lease != 0:
		return writeWithLease(c.writing(ctx, write), o.lease, write)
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
	if span.end != "" && span.start > span.end {
		return 0, invalid("the span to delete ends before its start")
	}
	request := &kv.DeleteSpanRequest{Start: []byte(span.start), End: []byte(span.end),
		ToLastKey: span.end == ""}
	for hasBegun := false; ; hasBegun = true {
		var answer kv.DeleteSpanResponse
		err := c.writing(ctx, &kv.WriteRequest{}).unary("DeleteSpan", request, &answer)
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
		case kv.Outcome_DENIED:
			return &failure{code: codes.PermissionDenied, text: answer.Text}
		case kv.Outcome_INVALID:
			return &failure{code: codes.InvalidArgument, text: answer.Text}
		}
		return l.failure(codes.Unknown, answer.Text)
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
	key, err := sized("an idempotency key", idempotencyKey, 256)
	if err != nil {
		return nil, err
	}
	var answer kv.LookUpResponse
	err = c.reading(ctx).unary("LookUp", &kv.LookUpRequest{IdempotencyKey: key}, &answer)
	if err != nil || !answer.Found {
		return nil, err
	}
	first := answer.Outcome
	if first.GetRefusal() != kv.Refusal_REFUSAL_NONE {
		return &KeyOutcome{Reason: reasonFor(first.Refusal)}, nil
	}
	return &KeyOutcome{Done: true, Version: Version(first.GetVersion()), Result: first.GetResult()},
		nil
}

func writeRequest(call callSet, steps []Step, given []Option) (*kv.WriteRequest, *options, error) {
	o, err := gather(call, given)
	if err != nil {
		return nil, nil, err
	}
	write := &kv.WriteRequest{RequestId: o.id(), IdempotencyKey: o.idempotencyKey,
		Fingerprint: o.fingerprint, SameSteps: o.sameSteps, Result: o.result}
	return write, o, addSteps(write, steps)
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
	if answer == nil {
		return Written{}, nil
	}
	if answer.Refusal != kv.Refusal_REFUSAL_NONE {
		refusal := refused(answer, refusedKey(write, answer, otherKey))
		if refusal.Reason == ReasonBound {
			refusal.Number = fromWide(answer.WideNumber, answer.Number)
		}
		if refusal.Reason == ReasonHoldEnded && !answer.StepsDiffered &&
			int(answer.Index) < len(write.HoldEnds) {
			refusal.text = fmt.Sprintf("%v: %s", HoldID(write.HoldEnds[answer.Index].Id),
				refusal.text)
		}
		return Written{}, refusal
	}
	done := Written{Version: Version(answer.Version), Replayed: answer.Replayed,
		Result: answer.Result, StepsDiffered: answer.StepsDiffered}
	for _, wide := range answer.WideNumbers {
		done.Numbers = append(done.Numbers, fromWide(wide, 0))
	}
	if done.Numbers == nil {
		for _, number := range answer.Numbers {
			done.Numbers = append(done.Numbers, big.NewInt(number))
		}
	}
	return done, nil
}

func refusedKey(write *kv.WriteRequest, answer *kv.WriteResponse, otherKey []byte) []byte {
	if answer.StepsDiffered {
		return nil
	}
	index := int(answer.Index)
	switch reasonFor(answer.Refusal) {
	case ReasonHoldEnded, ReasonMismatch, ReasonRequestIDReused:
		return nil
	case ReasonGuard, ReasonTooOld, ReasonWork:
		if index < len(write.Guards) {
			return write.Guards[index].Key
		}
		index -= len(write.Guards)
	}
	if index < len(write.Operations) {
		return write.Operations[index].Key
	}
	return otherKey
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
	if name, known := kv.Refusal_name[int32(refusal)]; known {
		return Reason(strings.ToLower(strings.TrimPrefix(name, "REFUSAL_")))
	}
	return ReasonOther
}
