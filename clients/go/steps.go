package flotilla

import (
	"math/big"

	kv "example.org/flotilla/flotillav1"
)

// A Step is a part of a write: a Guard, an operation, or the end of a hold. Steps never change, so
// they can be used again.
type Step interface {
	addTo(*kv.WriteRequest) error
}

type stepFunc func(*kv.WriteRequest) error

func (step stepFunc) addTo(write *kv.WriteRequest) error { return step(write) }

func operation(op *kv.Operation) Step {
	return stepFunc(func(write *kv.WriteRequest) error {
		write.Operations = append(write.Operations, &kv.Operation{Key: op.Key, Action: op.Action})
		return nil
	})
}

// Put sets the key.
func Put(key string, value []byte) Step {
	return operation(&kv.Operation{Key: []byte(key), Action: &kv.Operation_Put{Put: clone(value)}})
}

// Insert sets the key, and refuses the write if the key already has a value.
func Insert(key string, value []byte) Step {
	return operation(&kv.Operation{Key: []byte(key),
		Action: &kv.Operation_Insert{Insert: clone(value)}})
}

// Delete removes the key, if it exists.
func Delete(key string) Step {
	return operation(&kv.Operation{Key: []byte(key),
		Action: &kv.Operation_Remove{Remove: &kv.Remove{}}})
}

// Max keeps the greater of the key's number and this one, which a missing key takes.
func Max(key string, number int64) Step {
	return operation(&kv.Operation{Key: []byte(key), Action: &kv.Operation_Max{Max: number}})
}

// Min keeps the smaller of the key's number and this one, which a missing key takes.
func Min(key string, number int64) Step {
	return operation(&kv.Operation{Key: []byte(key), Action: &kv.Operation_Min{Min: number}})
}

// An Addition is the Step that adds to a number. Each of its methods returns a changed copy.
type Addition struct {
	key, note, wideDelta       string
	delta                      int64
	minimum, maximum           *kv.Bound
	escrow, journal, mustExist bool
	err                        error
}

// Add adds to a number of 64 bits. A missing key counts as 0.
func Add(key string, delta int64) Addition { return Addition{key: key, delta: delta} }

// AddWide is like Add, but the number, the delta and the bounds may have 128 bits.
func AddWide(key string, delta *big.Int) Addition {
	return Addition{key: key, wideDelta: delta.String(), err: checkWide(delta)}
}

// AtLeast refuses the write if the sum is smaller.
func (a Addition) AtLeast(minimum int64) Addition {
	a.minimum = &kv.Bound{Value: minimum}
	return a
}

// AtMost refuses the write if the sum is greater.
func (a Addition) AtMost(maximum int64) Addition {
	a.maximum = &kv.Bound{Value: maximum}
	return a
}

// AtLeastWide is AtLeast for AddWide.
func (a Addition) AtLeastWide(minimum *big.Int) Addition {
	a.minimum, a.err = a.wideBound(minimum)
	return a
}

// AtMostWide is AtMost for AddWide.
func (a Addition) AtMostWide(maximum *big.Int) Addition {
	a.maximum, a.err = a.wideBound(maximum)
	return a
}

// Escrow returns no sum. In exchange, writes over several ranges can share the key.
func (a Addition) Escrow() Addition {
	a.escrow = true
	return a
}

// Journal leaves an entry for Client.Statement. The note may be empty.
func (a Addition) Journal(note string) Addition {
	a.journal, a.note = true, note
	return a
}

// MustExist refuses the write if the key has no value.
func (a Addition) MustExist() Addition {
	a.mustExist = true
	return a
}

func (a Addition) wideBound(bound *big.Int) (*kv.Bound, error) {
	narrow, wide, err := toWide(bound)
	if err == nil && wide != "" && a.wideDelta == "" {
		err = invalid("%v does not fit into 64 bits; use AddWide for 128", bound)
	}
	return &kv.Bound{Value: narrow, WideValue: wide}, either(a.err, err)
}

func (a Addition) addTo(write *kv.WriteRequest) error {
	write.Operations = append(write.Operations, &kv.Operation{Key: []byte(a.key),
		Action: &kv.Operation_Add{Add: &kv.Add{Delta: a.delta, WideDelta: a.wideDelta,
			Minimum: a.minimum, Maximum: a.maximum, Escrow: a.escrow, Journal: a.journal,
			Note: []byte(a.note), MustExist: a.mustExist}}})
	return a.err
}

// A Guard is a Step that must hold, before the operations of its write, for that to be done.
type Guard struct{ guard *kv.Guard }

func (g Guard) addTo(write *kv.WriteRequest) error {
	if g.guard == nil {
		return invalid("the guard is empty; make one with a function such as IfExists")
	}
	write.Guards = append(write.Guards, g.guard)
	return nil
}

// IfExists requires that the key has a value.
func IfExists(key string) Guard {
	return Guard{&kv.Guard{Key: []byte(key), Condition: &kv.Guard_Exists{Exists: true}}}
}

// IfAbsent requires that the key has no value.
func IfAbsent(key string) Guard {
	return Guard{&kv.Guard{Key: []byte(key), Condition: &kv.Guard_Exists{Exists: false}}}
}

// IfEquals requires that the key has this value.
func IfEquals(key string, value []byte) Guard {
	return Guard{&kv.Guard{Key: []byte(key), Condition: &kv.Guard_Equals{Equals: clone(value)}}}
}

// IfVersion requires that the key's value has this version, or with 0 that there is none.
func IfVersion(key string, version Version) Guard {
	return Guard{&kv.Guard{Key: []byte(key),
		Condition: &kv.Guard_Version{Version: uint64(version)}}}
}

// IfUnchanged requires that nothing was written to the key after a version.
func IfUnchanged(key string, since Version) Guard { return IfRangeUnchanged(key, "", since) }

// IfRangeUnchanged is IfUnchanged for the keys from start up to but not including end. An empty end
// stands for start alone.
func IfRangeUnchanged(start, end string, since Version) Guard {
	return Guard{&kv.Guard{Key: []byte(start), Condition: &kv.Guard_Unchanged{
		Unchanged: &kv.Unchanged{End: []byte(end), Version: uint64(since)}}}}
}

// ConfirmHold confirms a hold atomically with a write or a transaction. If the hold is not open,
// that is refused with ReasonHoldEnded.
func ConfirmHold(id HoldID) Step { return holdEnd(&kv.HoldEnd{Id: int64(id)}, nil) }

// ConfirmPart is like ConfirmHold, but keeps only an amount, as KeepAmount does.
func ConfirmPart(id HoldID, amount *big.Int) Step {
	return holdEnd(&kv.HoldEnd{Id: int64(id), KeepAmount: amount.String()}, checkWide(amount))
}

// ReleaseHold is like ConfirmHold, but undoes the adds of the hold.
func ReleaseHold(id HoldID) Step { return holdEnd(&kv.HoldEnd{Id: int64(id), Release: true}, nil) }

func holdEnd(end *kv.HoldEnd, err error) Step {
	return stepFunc(func(write *kv.WriteRequest) error {
		write.HoldEnds = append(write.HoldEnds, end)
		return err
	})
}

func addSteps(write *kv.WriteRequest, steps []Step) error {
	for _, step := range steps {
		if step == nil {
			return invalid("a step cannot be nil")
		}
		if err := step.addTo(write); err != nil {
			return err
		}
	}
	return nil
}

func clone(data []byte) []byte { return append([]byte{}, data...) }
