package flotilla

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// An Option says how a repeat of a write, a transaction, a hold or a confirmation is recognized.
type Option func(*kv.WriteRequest)

// IdempotencyKey names a call that you may repeat yourself, such as by its order number. A repeat
// changes nothing, and gets the first outcome. A write with other operations is a mismatch.
func IdempotencyKey(key string) Option {
	return func(w *kv.WriteRequest) { w.IdempotencyKey = []byte(key) }
}

// Fingerprint says what was asked for under an IdempotencyKey, such as payer, payee and amount.
// It is compared in place of the operations. Give one to a transaction, whose writes may differ.
func Fingerprint(request string) Option {
	return func(w *kv.WriteRequest) { w.Fingerprint = []byte(request) }
}

// Scope keeps the outcome under an IdempotencyKey at the key of one of the write's operations, such
// as the payer's account, which is faster. Under another scope, or none, the idempotency key is
// new. It excludes a Result and holds. For a transaction, it is any key that the user may read,
// and best one that the transaction writes.
func Scope(key string) Option { return func(w *kv.WriteRequest) { w.Scope = []byte(key) } }

// SameSteps stands in place of a Fingerprint: a repeat with other steps is a mismatch.
func SameSteps() Option { return func(w *kv.WriteRequest) { w.SameSteps = true } }

// RequestID is cheaper than an IdempotencyKey, but covers only a repeat of the same steps.
func RequestID(id string) Option { return func(w *kv.WriteRequest) { w.RequestId = []byte(id) } }

// Result is stored by the first run under an IdempotencyKey, and every repeat gets it.
func Result(result []byte) Option { return func(w *kv.WriteRequest) { w.Result = clone(result) } }

// Written describes a write or a transaction that is done.
type Written struct {
	Version Version
	Numbers []*big.Int // of a write: the result of each Max, Min, and Add without Escrow, in order
	// Replayed says that an earlier attempt had done it, in this call or in another with the same
	// request id or idempotency key.
	Replayed      bool
	Result        []byte // that this first run has stored under the idempotency key
	StepsDiffered bool   // the first run had other steps, and Numbers are its sums
}

// Write checks all guards and applies all operations in order, atomically and once.
func (c *Client) Write(ctx context.Context, steps []Step, options ...Option) (Written, error) {
	a := c.writing(ctx, steps, options...)
	a.anchor = anchorOf(a.write)
	if a.err == nil {
		setFallbackLease(a.write)
	}
	answer, err := a.pipedWrite(a.write)
	if err != nil {
		return Written{}, err
	}
	return written(answer), refusalOf(a.write, answer, nil)
}

// Put is a Write that sets one key.
func (c *Client) Put(ctx context.Context, key string, value []byte, o ...Option) (Written, error) {
	return c.Write(ctx, []Step{Put(key, value)}, o...)
}

// Clear is a Write that removes all keys of a span. For an open end or a ledger's rows, give Write
// the step ClearToLastKey or MayDamageLedgers.
func (c *Client) Clear(ctx context.Context, span Span, options ...Option) (Written, error) {
	return c.Write(ctx, []Step{Clear(span)}, options...)
}

// DeleteSpan clears a span, and then counts the keys that it had. The number is too low if an
// answer was lost. It keeps keys that are written after it has begun. The span needs an End, unless
// it is a Prefix or Everything.
//
// It is atomic, unless the cluster is below version 11, which deletes a portion at a time.
func (c *Client) DeleteSpan(ctx context.Context, span Span) (deleted uint64, _ error) {
	if err := checkDoomed(span, "DeleteToLastKey"); err != nil {
		return 0, err
	}
	return c.deleteSpan(ctx, span, false)
}

// DeleteToLastKey is a DeleteSpan of every key from start on, whatever its prefix.
func (c *Client) DeleteToLastKey(ctx context.Context, start string) (uint64, error) {
	return c.deleteToLastKey(ctx, start, false)
}

// DeleteSpanDamagingLedgers is a DeleteSpan that takes the rows of ledgers too, despite the
// cluster's safeguards.
func (c *Client) DeleteSpanDamagingLedgers(ctx context.Context, span Span) (uint64, error) {
	if err := checkDoomed(span, "DeleteToLastKeyDamagingLedgers"); err != nil {
		return 0, err
	}
	return c.deleteSpan(ctx, span, true)
}

// DeleteToLastKeyDamagingLedgers is a DeleteToLastKey that takes the rows of ledgers too, despite
// the cluster's safeguards.
func (c *Client) DeleteToLastKeyDamagingLedgers(ctx context.Context, start string) (uint64, error) {
	return c.deleteToLastKey(ctx, start, true)
}

func (c *Client) deleteToLastKey(ctx context.Context,
	start string, mayDamageLedgers bool) (uint64, error) {
	if start == "" {
		return 0, invalid("the start is empty; to delete all keys, delete the span Everything()")
	}
	return c.deleteSpan(ctx, Span{Start: start}, mayDamageLedgers)
}

// checkDoomed refuses a span whose End may have been forgotten.
func checkDoomed(span Span, otherCall string) error {
	if span == (Span{}) {
		return invalid("the span to delete has no limits; to delete all keys, give Everything()")
	}
	if span.End == "" && !reachesLastKey(span) {
		return invalid("the span has no end, so it has every key from %q on, whatever its prefix; "+
			"give a Prefix or an End, or else call %s", span.Start, otherCall)
	}
	return nil
}

func (c *Client) deleteSpan(ctx context.Context,
	span Span, mayDamageLedgers bool) (deleted uint64, _ error) {
	request := &kv.DeleteSpanRequest{
		Start:            []byte(span.Start),
		End:              []byte(span.End),
		ToLastKey:        span.End == "",
		MayDamageLedgers: mayDamageLedgers,
	}
	hasBegun := false
	for {
		// Ask for brief calls: a server that worked until the deadline would always look overdue.
		answer, err := unary[kv.DeleteSpanResponse](c.changing(ctx), "DeleteSpan", request,
			"flotilla-brief", "1")
		if hasBegun && errors.Is(err, ErrNotDone) {
			return deleted, unknown(err, nil, nil) // keys of the span may be gone
		}
		if err != nil {
			return deleted, err
		}
		deleted += answer.Deleted
		if !answer.More {
			return deleted, nil
		}
		// The first call may only get AsOf.
		hasBegun = request.AsOf > 0 || answer.Deleted > 0 || answer.ClearedAt > 0
		request.Start = answer.Resume
		request.AsOf = answer.AsOf
		request.ClearedAt = answer.ClearedAt
	}
}

// OutcomeOf settles a write or a transaction. It returns the version of its commit, or 0 if it has
// not committed, and then it never will: asking uses the request id up.
func (c *Client) OutcomeOf(ctx context.Context, unknown *UnknownError) (Version, error) {
	if unknown == nil || unknown.Anchor == "" {
		return 0, invalid("this call's outcome cannot be asked for; repeat the call")
	}
	return c.settle(ctx, unknown.RequestID, []byte(unknown.Anchor))
}

// OutcomeOfWrite is OutcomeOf for the Write that had this request id, and all these steps. To
// settle a call with a lease or a hold, repeat that call.
func (c *Client) OutcomeOfWrite(ctx context.Context,
	requestID string, steps []Step) (Version, error) {
	return c.settle(ctx, requestID, anchorOf(withSteps(&kv.WriteRequest{}, steps...)))
}

// OutcomeOfTransaction is OutcomeOf for the transaction that had this request id.
func (c *Client) OutcomeOfTransaction(ctx context.Context, requestID string) (Version, error) {
	return c.settle(ctx, requestID, []byte(requestID))
}

// Outcome returns the version of a commit whose outcome is kept at the key anchor. If it finds
// none, the key may be the wrong one, so its error matches ErrInvalid; OutcomeOf settles that case.
func (c *Client) Outcome(ctx context.Context, requestID, anchor string) (Version, error) {
	version, err := askOutcome(c.writing(ctx, nil, RequestID(requestID)), []byte(anchor))
	if err == nil && version == 0 {
		return 0, invalid("the request may have committed, though not at %q; to settle it, call "+
			"OutcomeOf, OutcomeOfWrite or OutcomeOfTransaction", anchor)
	}
	return version, err
}

// settle needs an anchor that is derived from the request.
func (c *Client) settle(ctx context.Context, requestID string, anchor []byte) (Version, error) {
	a := c.writing(ctx, nil, RequestID(requestID))
	a.anchor = anchor
	return askOutcome(a, anchor)
}

func askOutcome(a *attempts, anchor []byte) (Version, error) {
	a.require(len(anchor) > 0, "without an anchor, the outcome cannot be asked for; repeat the call")
	request := &kv.OutcomeRequest{RequestId: a.write.RequestId, Anchor: anchor}
	return race(a, func(ctx context.Context, l *link, limit time.Duration) (Version, *failure) {
		answer := &kv.Outcome{}
		f := l.call(ctx, keyValue+"Status", request, answer, limit)
		isAbsent := answer.AbsentAtAnchor || answer.State == kv.Outcome_ABORTED
		if f == nil && answer.State != kv.Outcome_COMMITTED && !isAbsent {
			f = failureOf(answer)
		}
		return Version(answer.Version), f
	})
}

// LookUp returns what the first run under an idempotency key has written (without Numbers), or its
// RefusedError, or neither. It does not use the key up, so a run under way may still be done.
func (c *Client) LookUp(ctx context.Context, idempotencyKey string) (*Written, error) {
	return c.lookUp(ctx, &kv.LookUpRequest{IdempotencyKey: []byte(idempotencyKey)})
}

// LookUpInScope is LookUp for a write or a transaction that had this Scope.
func (c *Client) LookUpInScope(ctx context.Context,
	idempotencyKey, scope string) (*Written, error) {
	if scope == "" {
		return nil, invalid("the scope is empty; give that of the write, or call LookUp")
	}
	request := &kv.LookUpRequest{IdempotencyKey: []byte(idempotencyKey), Scope: []byte(scope)}
	return c.lookUp(ctx, request)
}

// LookUpOf is LookUp for a write of the user owner, since each user has idempotency keys of its
// own. Another user's name needs the permission admin. The scope is empty if the write had none.
func (c *Client) LookUpOf(ctx context.Context,
	owner, idempotencyKey, scope string) (*Written, error) {
	if owner == "" {
		return nil, invalid("the owner is empty; give a user's name, or call LookUp")
	}
	return c.lookUp(ctx, &kv.LookUpRequest{
		IdempotencyKey: []byte(idempotencyKey), Scope: []byte(scope), Owner: owner})
}

func (c *Client) lookUp(ctx context.Context, request *kv.LookUpRequest) (*Written, error) {
	answer, err := unary[kv.LookUpResponse](c.reading(ctx), "LookUp", request)
	if err != nil {
		return nil, err
	}
	if isRefused(answer.Outcome) {
		return nil, refusalOf(nil, answer.Outcome, nil)
	}
	if !answer.Found {
		return nil, nil
	}
	first := written(answer.Outcome)
	return &first, nil
}

// anchorOf returns the key at which the cluster keeps the outcome of a write.
// It returns nil for a write that ends holds, since their steps decide its anchor.
func anchorOf(write *kv.WriteRequest) []byte {
	if len(write.HoldEnds) > 0 {
		return nil
	}
	for _, operation := range write.Operations {
		if operation.GetInsert() != nil {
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

func isRefused(answer *kv.WriteResponse) bool { return answer.GetRefusal() != 0 }

// written describes the write of an answer. It is empty if the answer is nil or a refusal.
func written(answer *kv.WriteResponse) Written {
	if answer == nil || isRefused(answer) {
		return Written{}
	}
	numbers := convert(answer.Numbers, big.NewInt)
	if len(answer.WideNumbers) > 0 {
		numbers = convert(answer.WideNumbers, func(wide string) *big.Int { return decode(wide, 0) })
	}
	return Written{
		Version:       Version(answer.Version),
		Numbers:       numbers,
		Replayed:      answer.Replayed,
		Result:        answer.Result,
		StepsDiffered: answer.StepsDiffered,
	}
}

// refusalOf returns the RefusedError of an answer, or nil. The error names the step of the write
// that the answer's index points at. Without a write, or for a step that the server has added, it
// names the given key.
func refusalOf(write *kv.WriteRequest, answer *kv.WriteResponse, key []byte) error {
	if !isRefused(answer) {
		return nil
	}
	reason := ReasonOther
	if name, ok := kv.Refusal_name[int32(answer.Refusal)]; ok {
		reason = Reason(wordOf(name, "REFUSAL_"))
	}
	e := &RefusedError{
		Reason:        reason,
		Key:           string(key),
		Replayed:      answer.Replayed,
		StepsDiffered: answer.StepsDiffered,
		text:          answer.Text + advice[reason],
	}
	if reason == ReasonMismatch && len(write.GetScope()) > 0 {
		e.text = answer.Text + "; LookUpInScope tells the key's outcome"
	}
	if reason == ReasonBound && write != nil {
		e.Number = decode(answer.WideNumber, answer.Number)
	}

	index := int(answer.Index)
	guards := 0 // that the index counts before the operations
	if reason == ReasonGuard || reason == ReasonTooOld || reason == ReasonWork {
		guards = len(write.GetGuards())
	}
	switch {
	case answer.StepsDiffered || reason == ReasonMismatch || reason == ReasonRequestIDReused:
		e.Key = "" // no step of this write is the cause
	case reason == ReasonHoldEnded && index < len(write.GetHoldEnds()):
		e.text = fmt.Sprintf("%v: %s", HoldID(write.HoldEnds[index].Id), e.text)
	case index < guards:
		e.Key = string(write.Guards[index].Key)
	case index-guards < len(write.GetOperations()):
		e.Key = string(write.Operations[index-guards].Key)
	}
	return e
}
