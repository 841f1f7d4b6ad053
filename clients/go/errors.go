package flotilla

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	kv "example.org/flotilla/flotillav1"
)

// A failed call matches exactly one of these three with errors.Is. An error that a context has
// caused, or the end of a call's time, also matches context.Canceled or context.DeadlineExceeded.
// Neither of those says whether a write is done.
var (
	ErrRefused = errors.New("refused")                // matches every RefusedError
	ErrUnknown = errors.New("the outcome is unknown") // matches every UnknownError
	ErrNotDone = errors.New("not done")               // by this call; an earlier one may have been
)

// The kinds of ErrNotDone. docs/reference/clients.md explains them, and the reasons below.
var (
	ErrUnavailable   = fmt.Errorf("%w: unavailable", ErrNotDone) // until the call's time was up
	ErrConflict      = fmt.Errorf("%w: conflict", ErrNotDone)    // others kept a key for as long
	ErrDenied        = fmt.Errorf("%w: denied", ErrNotDone)      // the login, or a permission
	ErrInvalid       = fmt.Errorf("%w: invalid", ErrNotDone)     // malformed, or beyond a limit
	ErrStandby       = fmt.Errorf("%w: standby", ErrInvalid)     // the cluster takes no writes
	ErrNotFound      = fmt.Errorf("%w: not found", ErrNotDone)   // a ledger has no such account
	ErrDamaged       = fmt.Errorf("%w: damaged", ErrNotDone)     // run `flotilla ledger check`
	ErrInexact       = fmt.Errorf("%w: inexact", ErrNotDone)     // the figures could be wrong
	ErrCompacted     = fmt.Errorf("%w: compacted", ErrNotDone)   // a watch's history is gone
	ErrHistoryBroken = fmt.Errorf("%w: history broken", ErrCompacted)
	// An operator has ended the transaction, the wait for a lock, the watch or the scan.
	ErrEnded = fmt.Errorf("%w: ended", ErrInvalid)
	// The cluster has ended a transaction that kept its locks while idle for too long.
	ErrIdle = fmt.Errorf("%w: idle", ErrEnded)
)

// kindsByReason has the reasons of a server that say more than their code.
var kindsByReason = map[kv.Reason]error{
	kv.Reason_REASON_STANDBY: ErrStandby,
	kv.Reason_REASON_ENDED:   ErrEnded,
	kv.Reason_REASON_IDLE:    ErrIdle,
}

// A Reason says why a write was refused. Later servers may have more.
type Reason string

// The reasons for a refusal.
const (
	ReasonGuard           Reason = "guard"
	ReasonExists          Reason = "exists"
	ReasonBound           Reason = "bound"
	ReasonNotANumber      Reason = "not_a_number"
	ReasonOverflow        Reason = "overflow"
	ReasonRequestIDReused Reason = "request_id_reused"
	ReasonWork            Reason = "work"
	ReasonTooOld          Reason = "too_old"
	ReasonMissing         Reason = "missing"
	ReasonJournalKeys     Reason = "journal_keys"
	ReasonJournalBound    Reason = "journal_bound"
	ReasonMismatch        Reason = "mismatch"
	ReasonHoldEnded       Reason = "hold_ended" // a hold that a write or a transaction was to end
	ReasonEnded           Reason = "ended"      // a lease, or the hold of a call on a hold
	ReasonDeclined        Reason = "declined"   // by a ledger; see DeclinedError
	ReasonOther           Reason = "other"
)

// A RefusedError means that the write was not applied, and never will be under its request id or
// idempotency key.
type RefusedError struct {
	Reason        Reason
	Key           string    // of the step that was refused, if that is known
	Number        *big.Int  // what the key holds, after ReasonBound of a write
	Hold          HoldID    // after ReasonEnded of a repeated reservation
	State         HoldState // after a call on a hold
	StepsSkipped  bool      // as in HoldStatus
	Replayed      bool      // as in Written
	StepsDiffered bool      // as in Written; there is no Key then
	text          string
}

func (e *RefusedError) Error() string {
	if e.Key == "" {
		return "flotilla: refused: " + e.text
	}
	return fmt.Sprintf("flotilla: refused at %q: %s", e.Key, e.text)
}
func (e *RefusedError) Is(target error) bool { return target == ErrRefused }

// ReasonOf returns the reason of the refusal in err, or "" if err is not a refusal.
func ReasonOf(err error) Reason {
	var refusal *RefusedError
	if errors.As(err, &refusal) {
		return refusal.Reason
	}
	return ""
}

// A ConflictError means that others kept changing what a transaction read, or kept a key that it
// wanted, until its time was up. It matches ErrConflict.
type ConflictError struct {
	Key   string // that was written or kept, if that is known
	cause *failure
}

func (e *ConflictError) Error() string { return e.cause.Error() }
func (e *ConflictError) Unwrap() error { return e.cause }

// An UnknownError means that the write may have been applied, or may still be. Repeat the call with
// its IdempotencyKey and Scope if it had them, and otherwise with its RequestID. Or ask
// Client.OutcomeOf. A ledger's call is settled only by a repeat, with the same id.
type UnknownError struct {
	RequestID      string
	IdempotencyKey string
	Scope          string
	Anchor         string // where the outcome is kept; empty if that cannot be asked for
	text           string
	cause          error // only ever a context's error, so that this never matches ErrNotDone
}

func (e *UnknownError) Error() string        { return "flotilla: unknown outcome; " + e.text }
func (e *UnknownError) Is(target error) bool { return target == ErrUnknown }
func (e *UnknownError) Unwrap() error        { return e.cause }

// unknown describes a write that is in doubt. It keeps the text of why, but not its kind.
func unknown(why error, write *kv.WriteRequest, anchor []byte) error {
	e := &UnknownError{IdempotencyKey: string(write.GetIdempotencyKey()), text: "repeat the call"}
	if e.IdempotencyKey != "" {
		e.text += fmt.Sprintf(" with the idempotency key %q", e.IdempotencyKey)
		e.Scope = string(write.GetScope())
		if e.Scope != "" {
			e.text += fmt.Sprintf(" and the scope %q", e.Scope)
		}
	} else if len(write.GetRequestId()) > 0 {
		e.RequestID = string(write.RequestId)
		e.Anchor = string(anchor)
		e.text += fmt.Sprintf(" with the request id %q", e.RequestID)
		if strconv.Quote(e.RequestID) != `"`+e.RequestID+`"` { // a shell would not undo the escapes
			e.text += fmt.Sprintf(" (for flotilla txn: --request-id-hex %x)", e.RequestID)
		}
	}
	return e.because(why)
}

// unknownWith is like unknown for a ledger's call. Its words say what a repeat must have.
func unknownWith(same string, why error) error {
	return (&UnknownError{text: "repeat the call with " + same}).because(why)
}

func (e *UnknownError) because(why error) error {
	if f, ok := why.(*failure); ok {
		e.text += ": " + f.text // f.Error() has the words "not done", which would mislead
		e.cause = f.cause
	} else {
		e.text += ": " + why.Error()
	}
	return e
}

func invalid(format string, arguments ...any) error {
	return &failure{kind: ErrInvalid, text: fmt.Sprintf(format, arguments...)}
}

var errLeaseEnded error = &RefusedError{Reason: ReasonEnded, text: "the lease is over or unknown"}

var advice = map[Reason]string{
	ReasonRequestIDReused: "; ask for its outcome, and note that Outcome also uses an id up",
	ReasonMissing:         "; check its name, or create it first",
	ReasonMismatch:        "; LookUp tells the key's outcome",
	ReasonHoldEnded:       "; HoldStatus tells what became of it",
}

// wordOf turns the name of an enumerator, such as REFUSAL_TOO_OLD, into a word, such as too_old.
func wordOf(name, prefix string) string { return strings.ToLower(strings.TrimPrefix(name, prefix)) }
