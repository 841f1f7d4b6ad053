package flotilla

import (
	"encoding/hex"
	"math/big"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// An Option changes one call. A call that does not take it fails with ErrInvalid.
type Option struct {
	name  string
	calls callSet
	apply func(*options) error
}

type callSet uint

const (
	forGet callSet = 1 << iota
	forGetMany
	forScan
	forTxnGet
	forTxnScan
	forWatch
	forWrite
	forPut
	forTransact
	forGrant
	forLock
	forHold
	forConfirm

	forWrites = forWrite | forPut | forHold | forConfirm
)

type options struct {
	requestID, idempotencyKey, fingerprint, result []byte
	sameSteps, readOnly, forUpdate                 bool

	at, since                                  Version
	mode                                       Mode
	after                                      string
	limit                                      int // negative: none
	reverse, keysOnly, ordered, previousValues bool

	lease       LeaseID
	ttl, wait   time.Duration
	noKeepAlive bool
	value       []byte
	hold        kv.LeaseRequest
}

func gather(call callSet, given []Option) (*options, error) {
	o := &options{limit: -1, wait: forever}
	for _, option := range given {
		if option.calls&call == 0 {
			return nil, invalid("this call does not take the option %s", option.name)
		}
		if err := option.apply(o); err != nil {
			return nil, err
		}
	}
	switch hasKey := o.idempotencyKey != nil; {
	case hasKey && o.requestID != nil:
		return nil, invalid("give either a RequestID or an IdempotencyKey")
	case !hasKey && (o.fingerprint != nil || o.sameSteps || o.result != nil):
		return nil, invalid("Fingerprint, SameSteps and Result need an IdempotencyKey")
	case o.fingerprint != nil && o.sameSteps:
		return nil, invalid("give either a Fingerprint or SameSteps")
	}
	return o, nil
}

// id returns the request id of a call, which is nil under an idempotency key.
func (o *options) id() []byte {
	if o.requestID == nil && o.idempotencyKey == nil {
		return newRequestID()
	}
	return o.requestID
}

func newRequestID() []byte { return []byte(hex.EncodeToString(randomBytes(16))) }

func setting(name string, calls callSet, set func(*options)) Option {
	return Option{name, calls, func(o *options) error { set(o); return nil }}
}

// sized rejects an empty text, so that a forgotten key cannot pass for no key.
func sized(name, text string, bytesMax int) ([]byte, error) {
	if len(text) < 1 || len(text) > bytesMax {
		return nil, invalid("%s has 1 to %d bytes, not %d", name, bytesMax, len(text))
	}
	return []byte(text), nil
}

// IdempotencyKey names a write, a transaction, a hold or a confirmation that you may repeat
// yourself, such as by its order number. A repeat changes nothing, and gets the first outcome.
func IdempotencyKey(key string) Option {
	return Option{"IdempotencyKey", forWrites | forTransact, func(o *options) (err error) {
		o.idempotencyKey, err = sized("an idempotency key", key, 256)
		return err
	}}
}

// Fingerprint says what was asked for under an IdempotencyKey, such as payer, payee and amount.
// Another request under that key is then refused with ReasonMismatch.
func Fingerprint(request string) Option {
	return Option{"Fingerprint", forWrites | forTransact, func(o *options) (err error) {
		o.fingerprint, err = sized("a fingerprint", request, 1024)
		return err
	}}
}

// SameSteps stands in place of a Fingerprint: a repeat with other steps is a mismatch.
func SameSteps() Option {
	return setting("SameSteps", forWrites|forTransact, func(o *options) { o.sameSteps = true })
}

// RequestID is cheaper than an IdempotencyKey, but covers only a repeat of the same steps.
func RequestID(id string) Option {
	return Option{"RequestID", forWrites | forTransact, func(o *options) (err error) {
		o.requestID, err = sized("a request id", id, 64)
		return err
	}}
}

// Result is stored by the first run under an IdempotencyKey, and every repeat gets it.
func Result(result []byte) Option {
	return setting("Result", forWrites, func(o *options) { o.result = append([]byte{}, result...) })
}

// WithLease makes the keys that a write puts end with the lease.
func WithLease(id LeaseID) Option {
	return Option{"WithLease", forWrite | forPut, func(o *options) error {
		o.lease = id
		return id.check()
	}}
}

// TTL gives the key of Client.Put a lease of its own, which is not renewed. For Client.Lock, it
// says how long the lock outlives a holder that is dead or cut off; the default is 10 seconds.
func TTL(ttl time.Duration) Option {
	return Option{"TTL", forPut | forLock, func(o *options) error {
		_, err := toMillis(ttl)
		o.ttl = ttl
		return err
	}}
}

// At reads as of a version; see also VersionAt. It makes a transaction read-only. 0 is now.
func At(version Version) Option {
	return setting("At", forGet|forGetMany|forScan|forTransact, func(o *options) { o.at = version })
}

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
func InMode(mode Mode) Option {
	return Option{"InMode", forGet, func(o *options) error {
		if o.mode = mode; kv.ReadMode_name[int32(mode)] == "" {
			return invalid("there is no mode %d", mode)
		}
		return nil
	}}
}

// After makes a scan go on behind a key, in its direction. For the same snapshot, give At too.
func After(key string) Option {
	return setting("After", forScan|forTxnScan, func(o *options) { o.after = key })
}

// Limit ends a scan after so many rows.
func Limit(rows int) Option {
	return Option{"Limit", forScan | forTxnScan, func(o *options) error {
		if o.limit = rows; rows < 0 {
			return invalid("a limit cannot be %d; leave it out to get all rows", rows)
		}
		return nil
	}}
}

// Reverse scans from the end of the span to its start.
func Reverse() Option {
	return setting("Reverse", forScan|forTxnScan, func(o *options) { o.reverse = true })
}

// KeysOnly leaves the values out of Client.Scan.
func KeysOnly() Option {
	return setting("KeysOnly", forScan, func(o *options) { o.keysOnly = true })
}

// Since makes a watch report the changes after a version. 0 is now.
func Since(version Version) Option {
	return setting("Since", forWatch, func(o *options) { o.since = version })
}

// Ordered sorts the events of all keys of a watch by version.
func Ordered() Option { return setting("Ordered", forWatch, func(o *options) { o.ordered = true }) }

// PreviousValues adds the value before to each event of a watch.
func PreviousValues() Option {
	return setting("PreviousValues", forWatch, func(o *options) { o.previousValues = true })
}

// ReadOnly marks a transaction that writes nothing. Others need the permission to write.
func ReadOnly() Option {
	return setting("ReadOnly", forTransact, func(o *options) { o.readOnly = true })
}

// ForUpdate makes Txn.Get and Txn.GetMany wait for the locks of their keys, and keep them.
func ForUpdate() Option {
	return setting("ForUpdate", forTxnGet, func(o *options) { o.forUpdate = true })
}

// NoKeepAlive leaves the renewals of a granted lease to the caller.
func NoKeepAlive() Option {
	return setting("NoKeepAlive", forGrant, func(o *options) { o.noKeepAlive = true })
}

// Wait bounds the wait for a lock. With 0, Client.Lock takes only a lock that is free.
func Wait(wait time.Duration) Option {
	return setting("Wait", forLock, func(o *options) { o.wait = lesser(wait, forever) })
}

// LockValue is the value of a lock's key, such as the name of its holder.
func LockValue(value []byte) Option {
	return setting("LockValue", forLock, func(o *options) { o.value = value })
}

// OnConfirm has the operations that only a hold's confirmation does, such as crediting a payee.
func OnConfirm(operations ...Step) Option {
	return Option{"OnConfirm", forHold, func(o *options) error {
		return addOperations(&o.hold.OnConfirm, operations)
	}}
}

// OnRelease has operations that are atomic with a hold's release. If one is refused, the amounts
// return without any of them.
func OnRelease(operations ...Step) Option {
	return Option{"OnRelease", forHold, func(o *options) error {
		return addOperations(&o.hold.OnRelease, operations)
	}}
}

// OnLapse is like OnRelease, for a hold whose time runs out.
func OnLapse(operations ...Step) Option {
	return Option{"OnLapse", forHold, func(o *options) error {
		return addOperations(&o.hold.OnLapse, operations)
	}}
}

// GiveBackIgnoresBounds keeps a top-up from blocking the give-back of a hold whose add has a cap.
func GiveBackIgnoresBounds() Option {
	return setting("GiveBackIgnoresBounds", forHold,
		func(o *options) { o.hold.GiveBackIgnoresBounds = true })
}

// KeepAmount confirms a part of a hold, and gives back the rest. All adds of the hold and of its
// OnConfirm must be of one amount, up or down.
func KeepAmount(amount *big.Int) Option {
	return Option{"KeepAmount", forConfirm, func(o *options) (err error) {
		o.hold.KeepAmount, err = toWide(amount)
		return err
	}}
}

// Keep confirms a part of any hold. It takes a smaller delta for each add of the hold.
func Keep(amounts ...Amount) Option {
	return Option{"Keep", forConfirm, func(o *options) error {
		if len(amounts) == 0 { // the server would keep everything
			return invalid("Keep needs an amount for each add; to keep nothing, release the hold")
		}
		return addAmounts(&o.hold.Keep, amounts)
	}}
}

// StepAmounts goes with Keep. It takes a smaller delta for each add of the hold's OnConfirm.
func StepAmounts(amounts ...Amount) Option {
	return Option{"StepAmounts", forConfirm, func(o *options) error {
		return addAmounts(&o.hold.StepAmounts, amounts)
	}}
}
