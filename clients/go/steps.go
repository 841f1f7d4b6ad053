package flotilla

import (
	"math/big"
	"reflect"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// A Step is a part of a write: a Guard, an Operation, or the end of a hold. Steps never change, so
// they can be used again. The server judges them.
type Step interface{ addTo(*kv.WriteRequest) }

type (
	// An Operation changes a key, or clears a span.
	Operation kv.Operation
	// A Guard must hold, before the operations of its write, for that to be done.
	Guard   kv.Guard
	holdEnd kv.HoldEnd
)

func (o Operation) wire() *kv.Operation      { return (*kv.Operation)(&o) }
func (o Operation) addTo(w *kv.WriteRequest) { w.Operations = append(w.Operations, o.wire()) }
func (g Guard) addTo(w *kv.WriteRequest)     { w.Guards = append(w.Guards, (*kv.Guard)(&g)) }
func (e holdEnd) addTo(w *kv.WriteRequest)   { w.HoldEnds = append(w.HoldEnds, (*kv.HoldEnd)(&e)) }

func withSteps(write *kv.WriteRequest, steps ...Step) *kv.WriteRequest {
	for _, step := range steps {
		step.addTo(write)
	}
	return write
}

// MayDamageLedgers lets the operation change a ledger's row despite the cluster's safeguards. It
// cannot be a step at the end of a hold.
func MayDamageLedgers(operation Operation) Operation {
	operation.MayDamageLedgers = true
	return operation
}

// WithTTL gives a Put, Insert, Add, Max or Min a time to live of at least a second. The key is
// deleted so long after the write, unless it is written again. An operation without WithTTL,
// WithExpiresAt or KeepTTL makes its key permanent. An Add with a Journal or of a hold can have
// none of them.
func WithTTL(operation Operation, ttl time.Duration) Operation {
	operation.TtlMs = toMillis(ttl)
	if operation.TtlMs == 0 {
		operation.TtlMs = 1 // which the server refuses, while 0 would keep the key
	}
	return operation
}

// WithExpiresAt stands in place of WithTTL, and names the time of the deletion. That may have
// passed. The zero Time sets no deadline, so this takes the ExpiresAt of any Row.
func WithExpiresAt(operation Operation, at time.Time) Operation {
	operation.ExpiresAtMs = toDeadlineMillis(at)
	return operation
}

// KeepTTL lets a key that has a value keep its deadline or its lease, or stay permanent. So WithTTL
// and WithExpiresAt then apply only to a new key.
func KeepTTL(operation Operation) Operation {
	operation.KeepTtl = true
	return operation
}

// Put sets the key.
func Put(key string, value []byte) Operation {
	return Operation{Key: []byte(key), Action: &kv.Operation_Put{Put: clone(value)}}
}

// Insert sets the key, and refuses the write if the key already has a value.
func Insert(key string, value []byte) Operation {
	return Operation{Key: []byte(key), Action: &kv.Operation_Insert{Insert: clone(value)}}
}

// Delete removes the key, if it exists.
func Delete(key string) Operation {
	return Operation{Key: []byte(key), Action: &kv.Operation_Remove{Remove: &kv.Remove{}}}
}

// Clear removes all keys of the span, and takes as long for any number of them. The span needs an
// End, unless it is a Prefix or Everything. A write can have 100 clears, and a hold none.
func Clear(span Span) Operation { return clearOf(span, reachesLastKey(span)) }

// ClearToLastKey is a Clear of every key from start on, whatever its prefix. For all keys, clear
// the span Everything.
func ClearToLastKey(start string) Operation { return clearOf(Span{Start: start}, start != "") }

func clearOf(span Span, toLastKey bool) Operation {
	if span.Start == "" { // the server takes the least key, and that may be the write's anchor
		span.Start = Everything().Start
	}
	action := &kv.Clear{End: []byte(span.End), ToLastKey: toLastKey}
	return Operation{Key: []byte(span.Start), Action: &kv.Operation_Clear{Clear: action}}
}

// reachesLastKey tells whether the span is meant to have no End.
func reachesLastKey(span Span) bool {
	return span.End == "" && span.Start != "" && (span == Everything() || span == Prefix(span.Start))
}

const noEnd = "the span to clear has no end; give a Prefix, an End or Everything(), or else " +
	"give ClearToLastKey a start that is not empty"

// lacksEnd tells whether the operation is a clear whose End may have been forgotten.
func lacksEnd(operation *kv.Operation) bool {
	action := operation.GetClear()
	return action != nil && len(action.End) == 0 && !action.ToLastKey
}

// Max keeps the greater of the key's number and this one, which a missing key takes.
func Max(key string, number int64) Operation {
	return Operation{Key: []byte(key), Action: &kv.Operation_Max{Max: number}}
}

// Min keeps the smaller of the key's number and this one, which a missing key takes.
func Min(key string, number int64) Operation {
	return Operation{Key: []byte(key), Action: &kv.Operation_Min{Min: number}}
}

// A Number is a delta or a bound.
type Number interface {
	~int | ~int32 | ~int64 | *big.Int
}

// Add adds to a number; a missing key counts as 0. If the delta is a *big.Int, then it, the sum
// and the bounds may have 128 bits, and otherwise 64.
func Add[N Number](key string, delta N, options ...AddOption) Operation {
	amount := encode(delta)
	add := &kv.Add{Delta: amount.Value, WideDelta: amount.WideValue}
	for _, option := range options {
		option(add)
	}
	return Operation{Key: []byte(key), Action: &kv.Operation_Add{Add: add}}
}

func encode(number any) *kv.Bound {
	if wide, ok := number.(*big.Int); ok {
		return &kv.Bound{WideValue: wide.String()}
	}
	return &kv.Bound{Value: reflect.ValueOf(number).Int()}
}

// An AddOption changes an Add.
type AddOption func(*kv.Add)

// AtLeast refuses the write if the sum is smaller.
func AtLeast[N Number](bound N) AddOption { return func(a *kv.Add) { a.Minimum = encode(bound) } }

// AtMost refuses the write if the sum is greater.
func AtMost[N Number](bound N) AddOption { return func(a *kv.Add) { a.Maximum = encode(bound) } }

// Escrow returns no sum. In exchange, writes over several ranges can share the key.
func Escrow() AddOption { return func(a *kv.Add) { a.Escrow = true } }

// MustExist refuses the write if the key has no value.
func MustExist() AddOption { return func(a *kv.Add) { a.MustExist = true } }

// GiveBackIfExists lets a hold end although the key has been deleted: this add's give-back is then
// dropped. It has no effect outside a Reservation.
func GiveBackIfExists() AddOption { return func(a *kv.Add) { a.GiveBackIfExists = true } }

// Journal leaves an entry for Client.Statement. The note may be empty.
func Journal(note string) AddOption {
	return func(a *kv.Add) { a.Journal, a.Note = true, []byte(note) }
}

// IfExists requires that the key has a value.
func IfExists(key string) Guard {
	return Guard{Key: []byte(key), Condition: &kv.Guard_Exists{Exists: true}}
}

// IfAbsent requires that the key has no value.
func IfAbsent(key string) Guard { return Guard{Key: []byte(key), Condition: &kv.Guard_Exists{}} }

// IfEquals requires that the key has this value.
func IfEquals(key string, value []byte) Guard {
	return Guard{Key: []byte(key), Condition: &kv.Guard_Equals{Equals: clone(value)}}
}

// IfVersion requires that the key's value has this version, or with 0 that there is none.
func IfVersion(key string, version Version) Guard {
	return Guard{Key: []byte(key), Condition: &kv.Guard_Version{Version: uint64(version)}}
}

// IfUnchanged requires that nothing was written after a version to the keys from start up to but
// not including end. An empty end stands for start alone.
func IfUnchanged(start, end string, since Version) Guard {
	unchanged := &kv.Unchanged{End: []byte(end), Version: uint64(since)}
	return Guard{Key: []byte(start), Condition: &kv.Guard_Unchanged{Unchanged: unchanged}}
}

const noCondition = "a guard has no condition; note that IfSpanUnchanged needs a span with an End"

// IfSpanUnchanged is IfUnchanged for a span, such as a tuple's prefix. It must have an End.
func IfSpanUnchanged(span Span, since Version) Guard {
	if span.End == "" {
		return Guard{Key: []byte(span.Start)}
	}
	return IfUnchanged(span.Start, span.End, since)
}

// ConfirmHold confirms a hold atomically with a write or a transaction. If the hold is not open,
// that is refused with ReasonHoldEnded.
func ConfirmHold(id HoldID) Step { return holdEnd{Id: int64(id)} }

// ConfirmPart is like ConfirmHold, but keeps only an amount, as Confirmation.KeepAmount does.
func ConfirmPart(id HoldID, amount *big.Int) Step {
	return holdEnd{Id: int64(id), KeepAmount: amount.String()}
}

// ReleaseHold is like ConfirmHold, but undoes the adds of the hold.
func ReleaseHold(id HoldID) Step { return holdEnd{Id: int64(id), Release: true} }
