package flotilla

import (
	"encoding/hex"
	"math"
	"math/big"
	"strings"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// An Option changes one call. A call that does not take it fails with ErrInvalid.
type Option struct {
	name  string
	apply func(*options)
}

// The options of all calls that count once.
const once = "IdempotencyKey Fingerprint SameSteps RequestID "

// options has the parts of the requests that options fill in. The server judges most of them.
type options struct {
	write kv.WriteRequest
	hold  kv.LeaseRequest
	watch kv.WatchRequest

	at                                                  Version
	mode                                                Mode
	after                                               string
	limit                                               int
	reverse, keysOnly, readOnly, forUpdate, noKeepAlive bool
	lease                                               LeaseID
	ttl, wait                                           time.Duration
	value                                               []byte
	err                                                 error // the first
}

// gather takes the names of the options that the call takes, with blanks between them.
func gather(given []Option, names string) *options {
	o := &options{limit: math.MaxInt, wait: forever}
	for _, option := range given {
		if option.apply == nil || !strings.Contains(" "+names+" ", " "+option.name+" ") {
			o.check(invalid("this call does not take the option %s, only: %s", option.name, names))
		} else {
			option.apply(o)
		}
	}
	return o
}

func (o *options) check(err error) { o.err = either(o.err, err) }

func (o *options) require(holds bool, text string) {
	if !holds {
		o.check(invalid("%s", text))
	}
}

// named rejects an empty text, so that a forgotten key cannot pass for no key.
func (o *options) named(what, text string) []byte {
	o.require(text != "", what+" cannot be empty")
	return []byte(text)
}

// id returns the request id of a call, which is nil under an idempotency key.
func (o *options) id() []byte {
	if o.write.RequestId == nil && o.write.IdempotencyKey == nil {
		return newRequestID()
	}
	return o.write.RequestId
}

func newRequestID() []byte { return []byte(hex.EncodeToString(randomBytes(16))) }

// IdempotencyKey names a write, a transaction, a hold or a confirmation that you may repeat
// yourself, such as by its order number. A repeat changes nothing, and gets the first outcome.
func IdempotencyKey(key string) Option {
	return Option{"IdempotencyKey",
		func(o *options) { o.write.IdempotencyKey = o.named("an idempotency key", key) }}
}

// Fingerprint says what was asked for under an IdempotencyKey, such as payer, payee and amount.
// Another request under that key is then refused with ReasonMismatch.
func Fingerprint(request string) Option {
	return Option{"Fingerprint",
		func(o *options) { o.write.Fingerprint = o.named("a fingerprint", request) }}
}

// SameSteps stands in place of a Fingerprint: a repeat with other steps is a mismatch.
func SameSteps() Option {
	return Option{"SameSteps", func(o *options) { o.write.SameSteps = true }}
}

// RequestID is cheaper than an IdempotencyKey, but covers only a repeat of the same steps.
func RequestID(id string) Option {
	return Option{"RequestID", func(o *options) { o.write.RequestId = o.named("a request id", id) }}
}

// Result is stored by the first run under an IdempotencyKey, and every repeat gets it.
func Result(result []byte) Option {
	return Option{"Result", func(o *options) { o.write.Result = clone(result) }}
}

// WithLease makes the keys that a write puts end with the lease.
func WithLease(id LeaseID) Option {
	return Option{"WithLease", func(o *options) {
		o.lease = id
		o.check(id.check())
	}}
}

// TTL gives the key of Client.Put a lease of its own, which is not renewed. For Client.Lock, it
// says how long the lock outlives a holder that is dead or cut off; the default is 10 seconds.
func TTL(ttl time.Duration) Option {
	return Option{"TTL", func(o *options) {
		o.ttl = ttl
		o.require(ttl > 0, "a time to live must be above 0")
	}}
}

// At reads as of a version; see also VersionAt. It makes a transaction read-only. 0 is now.
func At(version Version) Option { return Option{"At", func(o *options) { o.at = version }} }

// A Mode trades the freshness of a read for its cost (docs/reference/api.md, "Reads").
type Mode int32

// The modes of a read.
const (
	Linearizable = Mode(kv.ReadMode_READ_MODE_LINEARIZABLE) // the default
	Follower     = Mode(kv.ReadMode_READ_MODE_FOLLOWER)     // as fresh, from the nearest replica
	ReadIndex    = Mode(kv.ReadMode_READ_MODE_READ_INDEX)   // as fresh, without relying on clocks
	Snapshot     = Mode(kv.ReadMode_READ_MODE_SNAPSHOT)     // at a new timestamp
	Stale        = Mode(kv.ReadMode_READ_MODE_STALE)        // what any replica has, however old
)

// InMode sets the mode of Client.Get.
func InMode(mode Mode) Option { return Option{"InMode", func(o *options) { o.mode = mode }} }

// After makes a scan go on behind a key, in its direction. For the same snapshot, give At too.
func After(key string) Option { return Option{"After", func(o *options) { o.after = key }} }

// Limit ends a scan after so many rows.
func Limit(rows int) Option {
	return Option{"Limit", func(o *options) {
		o.limit = rows
		o.require(rows >= 0, "a limit cannot be negative; leave it out to get all rows")
	}}
}

// Reverse scans from the end of the span to its start.
func Reverse() Option { return Option{"Reverse", func(o *options) { o.reverse = true }} }

// KeysOnly leaves the values out of Client.Scan.
func KeysOnly() Option { return Option{"KeysOnly", func(o *options) { o.keysOnly = true }} }

// Since makes a watch report the changes after a version. 0 is now.
func Since(version Version) Option {
	return Option{"Since", func(o *options) { o.watch.After = uint64(version) }}
}

// Ordered sorts the events of all keys of a watch by version.
func Ordered() Option { return Option{"Ordered", func(o *options) { o.watch.Ordered = true }} }

// PreviousValues adds the value before to each event of a watch.
func PreviousValues() Option {
	return Option{"PreviousValues", func(o *options) { o.watch.PreviousValues = true }}
}

// ReadOnly marks a transaction that writes nothing. Others need the permission to write.
func ReadOnly() Option { return Option{"ReadOnly", func(o *options) { o.readOnly = true }} }

// ForUpdate makes Txn.Get and Txn.GetMany wait for the locks of their keys, and keep them.
func ForUpdate() Option { return Option{"ForUpdate", func(o *options) { o.forUpdate = true }} }

// NoKeepAlive leaves the renewals of a granted lease to the caller.
func NoKeepAlive() Option {
	return Option{"NoKeepAlive", func(o *options) { o.noKeepAlive = true }}
}

// Wait bounds the wait for a lock. With 0, Client.Lock takes only a lock that is free.
func Wait(wait time.Duration) Option {
	return Option{"Wait", func(o *options) { o.wait = lesser(wait, forever) }}
}

// LockValue is the value of a lock's key, such as the name of its holder.
func LockValue(value []byte) Option {
	return Option{"LockValue", func(o *options) { o.value = value }}
}

// OnConfirm has the operations that only a hold's confirmation does, such as crediting a payee.
func OnConfirm(operations ...Step) Option {
	return Option{"OnConfirm", func(o *options) { o.addOperations(&o.hold.OnConfirm, operations) }}
}

// OnRelease has operations that are atomic with a hold's release. If one is refused, the amounts
// return without any of them.
func OnRelease(operations ...Step) Option {
	return Option{"OnRelease", func(o *options) { o.addOperations(&o.hold.OnRelease, operations) }}
}

// OnLapse is like OnRelease, for a hold whose time runs out.
func OnLapse(operations ...Step) Option {
	return Option{"OnLapse", func(o *options) { o.addOperations(&o.hold.OnLapse, operations) }}
}

// GiveBackIgnoresBounds keeps a top-up from blocking the give-back of a hold whose add has a cap.
func GiveBackIgnoresBounds() Option {
	return Option{"GiveBackIgnoresBounds", func(o *options) { o.hold.GiveBackIgnoresBounds = true }}
}

// KeepAmount confirms a part of a hold, and gives back the rest. All adds of the hold and of its
// OnConfirm must be of one amount, up or down.
func KeepAmount(amount *big.Int) Option {
	return Option{"KeepAmount", func(o *options) {
		o.hold.KeepAmount = amount.String()
		o.check(checkWide(amount))
	}}
}

// Keep confirms a part of any hold. It takes a smaller delta for each add of the hold.
func Keep(amounts ...Amount) Option {
	return Option{"Keep", func(o *options) {
		o.addAmounts(&o.hold.Keep, amounts)
		o.require(len(amounts) > 0, // the server would keep everything
			"Keep needs an amount for each add; to keep nothing, release the hold")
	}}
}

// StepAmounts goes with Keep. It takes a smaller delta for each add of the hold's OnConfirm.
func StepAmounts(amounts ...Amount) Option {
	return Option{"StepAmounts", func(o *options) { o.addAmounts(&o.hold.StepAmounts, amounts) }}
}

func (o *options) addOperations(list *[]*kv.Operation, steps []Step) {
	var write kv.WriteRequest
	o.check(addSteps(&write, steps))
	o.require(len(write.Operations) == len(steps),
		"the steps at the end of a hold must be operations, such as Add")
	*list = append(*list, write.Operations...)
}

func (o *options) addAmounts(list *[]*kv.Amount, amounts []Amount) {
	for _, amount := range amounts {
		narrow, wide, err := toWide(amount.Delta)
		o.check(err)
		*list = append(*list, &kv.Amount{Key: []byte(amount.Key), Delta: narrow, WideDelta: wide})
	}
}
