package flotilla

import (
	"errors"
	"fmt"
	"math/big"
)

// A failed call matches exactly one of these three with errors.Is. An error that a context has
// caused, or the end of a call's time, also matches context.Canceled or context.DeadlineExceeded.
// Neither of those says whether a write is done.
var (
	// ErrRefused matches every RefusedError.
	ErrRefused = errors.New("refused")
	// ErrUnknown matches every UnknownError.
	ErrUnknown = errors.New("the outcome is unknown")
	// ErrNotDone means that this call changed nothing. An earlier call with the same request id or
	// idempotency key may have.
	ErrNotDone = errors.New("not done")
)

// The kinds of ErrNotDone.
var (
	// ErrUnavailable means that the cluster did not serve the call before its time or context
	// ended.
	ErrUnavailable = fmt.Errorf("%w: unavailable", ErrNotDone)
	// ErrConflict means that other clients kept changing what a transaction read, or kept a lock.
	ErrConflict = fmt.Errorf("%w: conflict", ErrNotDone)
	// ErrDenied means that the login has failed, or that a permission is missing.
	ErrDenied = fmt.Errorf("%w: denied", ErrNotDone)
	// ErrInvalid means that the call is malformed or exceeds a limit.
	ErrInvalid = fmt.Errorf("%w: invalid", ErrNotDone)
	// ErrStandby is the ErrInvalid of a standby cluster, which takes no writes.
	ErrStandby = fmt.Errorf("%w: standby", ErrInvalid)
	// ErrCompacted means that the history that a watch needs is gone.
	ErrCompacted = fmt.Errorf("%w: compacted", ErrNotDone)
	// ErrHistoryBroken is the ErrCompacted after a restore or an unsafe recovery, which may have
	// undone events that the watch has reported.
	ErrHistoryBroken = fmt.Errorf("%w: history broken", ErrCompacted)
)

// A Reason says why a write was refused. Later servers may have more.
type Reason string

// The reasons for a refusal. docs/reference/clients.md explains them.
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
	ReasonOther           Reason = "other"
)

// A RefusedError means that the write was not applied, and never will be under its request id or
// idempotency key.
type RefusedError struct {
	Reason        Reason
	Key           string    // of the step that was refused, if that is known
	Number        *big.Int  // what the key holds, after ReasonBound of a write
	State         HoldState // after a call on a hold, if the server tells it
	StepsSkipped  bool      // as in HoldStatus
	Replayed      bool      // as in Written
	StepsDiffered bool      // as in Written; there is no Key then
	text          string
}

func (e *RefusedError) Error() string { return "flotilla: refused: " + e.text }

// Is matches ErrRefused.
func (e *RefusedError) Is(target error) bool { return target == ErrRefused }

// ReasonOf returns the reason of the refusal in err, or "" if err is not a refusal.
func ReasonOf(err error) Reason {
	var refusal *RefusedError
	if errors.As(err, &refusal) {
		return refusal.Reason
	}
	return ""
}

// An UnknownError means that the write may have been applied, or may still be. Repeat the call with
// its IdempotencyKey if it had one, and otherwise with its RequestID. Or ask Client.Outcome.
type UnknownError struct {
	RequestID      string
	IdempotencyKey string
	Anchor         string // the key for Client.Outcome; empty if the outcome cannot be asked for
	text           string
	cause          error // only ever a context's error, so that this never matches ErrNotDone
}

func (e *UnknownError) Error() string { return "flotilla: the outcome is unknown; " + e.text }

// Is matches ErrUnknown.
func (e *UnknownError) Is(target error) bool { return target == ErrUnknown }

// Unwrap returns the context's error, if the call ended with its context or its time.
func (e *UnknownError) Unwrap() error { return e.cause }

type notDoneError struct {
	kind  error
	text  string
	cause error // a context's error, or nil
}

func (e *notDoneError) Error() string { return "flotilla: " + e.kind.Error() + ": " + e.text }

func (e *notDoneError) Is(target error) bool { return errors.Is(e.kind, target) }
func (e *notDoneError) Unwrap() error        { return e.cause }

func invalid(format string, arguments ...any) error {
	return &notDoneError{kind: ErrInvalid, text: fmt.Sprintf(format, arguments...)}
}

func leaseEnded() error {
	return &RefusedError{Reason: ReasonEnded, text: "the lease has ended, or never existed"}
}

// unknown describes a write that is in doubt. It keeps the text of why, but not its kind.
func unknown(why error, requestID, idempotencyKey, anchor []byte) *UnknownError {
	e, text := &UnknownError{text: "repeat the call"}, why.Error()
	if own, ok := why.(*notDoneError); ok { // the words "not done" would mislead
		text, e.cause = own.text, own.cause
	}
	if len(idempotencyKey) > 0 {
		e.IdempotencyKey = string(idempotencyKey)
		e.text += fmt.Sprintf(" with the idempotency key %q", idempotencyKey)
	} else if len(requestID) > 0 {
		e.RequestID, e.Anchor = string(requestID), string(anchor)
		e.text += fmt.Sprintf(" with the request id %q", requestID)
	}
	e.text += ": " + text
	return e
}

// mayPass tells whether another run of a transaction may get past the error.
func mayPass(err error) bool {
	return errors.Is(err, ErrConflict) || errors.Is(err, ErrUnavailable)
}
