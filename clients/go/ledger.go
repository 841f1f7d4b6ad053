// What the calls of a ledger share. The server judges them, and any of them may be repeated.

package flotilla

import (
	"context"
	"fmt"
	"math"
	"time"

	kv "example.org/flotilla/flotillav1"
	"github.com/golang/protobuf/proto"
	"google.golang.org/grpc/codes"
)

const (
	ledgerService = "/flotilla.v1.Ledger/"
	pageItems     = 100
	sameIDs       = "the same transfers and ids"
	needsUTF8     = "names, ids and currencies must be valid UTF-8"
)

// A Ledger keeps accounts and transfers. Amounts are integers in the currency's smallest unit.
//
// A call that changes something is done if it returns no error. Its refusals are DeclinedError and
// MismatchError. After ErrUnknown, repeat the same call.
type Ledger struct {
	client   *Client
	name     string
	changeID string // empty: each call draws one

	allowsInexact bool
}

// Ledger returns the ledger of this name, which exists once it has an account.
func (c *Client) Ledger(name string) *Ledger { return &Ledger{client: c, name: name} }

// WithChangeID returns the ledger for one change that you may repeat yourself:
//
//	shop.WithChangeID("case-7").Freeze(ctx, "ada")
//
// Each call takes effect once. So do all calls for an account, or voids of a transfer, or imports,
// with the same id here. An empty id stands for none.
func (l *Ledger) WithChangeID(id string) *Ledger {
	return &Ledger{l.client, l.name, id, l.allowsInexact}
}

// A DeclinedError means that nothing has moved or changed. Every repeat of a transfer gets this
// outcome, so a new try needs a new id.
//
// It wraps a RefusedError. If a step of Also is the cause, that has the step's Reason and Key.
type DeclinedError struct {
	Decline
	Replayed bool // an earlier attempt had decided, in this call or in another
	refusal  RefusedError
}

func (e *DeclinedError) Error() string { return "flotilla: declined: " + e.refusal.text }
func (e *DeclinedError) Unwrap() error { return &e.refusal }

// A MismatchError means that the id belongs to another transfer, or to an account with other terms.
// That one stands. It wraps a RefusedError with ReasonMismatch.
//
// If the first transfer was done and this is the same payment, a new id would pay it twice.
type MismatchError struct {
	First   *Transfer // as it was decided; nil for an account, and in a batch or an import
	refusal RefusedError
}

func (e *MismatchError) Error() string { return "flotilla: mismatch: " + e.refusal.text }
func (e *MismatchError) Unwrap() error { return &e.refusal }

// changing begins a call whose repeat must have this id.
func (l *Ledger) changing(ctx context.Context, id string) *attempts {
	a := l.client.changing(ctx)
	a.same = sameID(id)
	return a
}

func sameID(id string) string { return fmt.Sprintf("the id %q", id) }

// newChangeID returns the id of a change. By default that is random.
func (l *Ledger) newChangeID() string {
	if l.changeID != "" {
		return l.changeID
	}
	return string(newRequestID())
}

// callLedger makes a call with retries. The answer is nil after an error.
func callLedger[Answer any](a *attempts, method string, request proto.Message) (*Answer, error) {
	_, err := proto.Marshal(request) // in an attempt, this error would pass for a broken stream
	a.require(err == nil, needsUTF8)
	return race(a, func(ctx context.Context, l *link, limit time.Duration) (*Answer, *failure) {
		answer := new(Answer)
		message := any(answer).(proto.Message)
		f := l.callJoined(ctx, ledgerService+method, request, message, limit)
		if f != nil && f.code == codes.FailedPrecondition { // final only from this service
			f = &failure{code: f.code, kind: ErrDamaged, text: f.text}
		}
		return answer, f
	})
}

// nameOf turns an enumerator into a word, or into "other" if this client does not know it.
func nameOf[Word ~string, Enum ~int32](value Enum, names map[int32]string, prefix string) Word {
	if name, ok := names[int32(value)]; ok {
		return Word(wordOf(name, prefix))
	}
	return "other"
}

// declinedOf names the step of the transfer that the decline points at. The transfer may be nil.
func declinedOf(answer *kv.TransferResponse, asked *kv.NewTransfer) error {
	e := &DeclinedError{
		Decline:  declineOf(answer.Decline),
		Replayed: answer.Replayed,
	}
	e.refusal = RefusedError{Reason: ReasonDeclined, Replayed: e.Replayed, text: answer.Text}
	if e.Cause != CauseGuard && e.Cause != CauseOperation {
		return e
	}
	e.refusal.Reason = nameOf[Reason](answer.Decline.Refusal, kv.Refusal_name, "REFUSAL_")
	index := int(answer.Decline.Index)
	if e.Cause == CauseGuard && index < len(asked.GetGuards()) {
		e.refusal.Key = string(asked.Guards[index].Key)
	} else if e.Cause == CauseOperation && index < len(asked.GetOperations()) {
		e.refusal.Key = string(asked.Operations[index].Key)
	}
	return e
}

func mismatchOf(answer *kv.TransferResponse) error {
	e := &MismatchError{refusal: RefusedError{Reason: ReasonMismatch, text: answer.Text}}
	if answer.Transfer != nil {
		first := transferOf(answer.Transfer)
		e.First = &first
	}
	return e
}

// errorOfResult returns nil if the answer says that the transfer is done.
func errorOfResult(answer *kv.TransferResponse, asked *kv.NewTransfer) error {
	switch answer.Result {
	case kv.LedgerResult_LEDGER_RESULT_DONE:
		return nil
	case kv.LedgerResult_LEDGER_RESULT_DECLINED:
		return declinedOf(answer, asked)
	case kv.LedgerResult_LEDGER_RESULT_MISMATCH:
		return mismatchOf(answer)
	case kv.LedgerResult_LEDGER_RESULT_NOT_FOUND:
		return &failure{kind: ErrNotFound, text: answer.Text}
	case kv.LedgerResult_LEDGER_RESULT_INVALID:
		return &failure{kind: ErrInvalid, text: answer.Text}
	case kv.LedgerResult_LEDGER_RESULT_DENIED:
		return &failure{kind: ErrDenied, text: answer.Text}
	case kv.LedgerResult_LEDGER_RESULT_DAMAGED:
		return &failure{kind: ErrDamaged, text: answer.Text}
	case kv.LedgerResult_LEDGER_RESULT_UNKNOWN:
		return &UnknownError{text: answer.Text}
	}
	return &UnknownError{text: fmt.Sprintf("the answer has the result %v", answer.Result)}
}

// errorOfAccount is errorOfResult for a call about an account. The decline may be nil.
func errorOfAccount(result kv.LedgerResult, text string, decline *kv.Decline) error {
	return errorOfResult(&kv.TransferResponse{Result: result, Text: text, Decline: decline}, nil)
}

// ListOptions choose a part of a list.
type ListOptions struct {
	Limit  uint32 // of items; 0 sets none
	Cursor string // that of an earlier List, from a call that was otherwise the same
}

// A List reads its pages as they are needed, as Rows does. It is for one goroutine.
type List[Item any] struct {
	ask    pageReader[Item]
	left   int    // items that may still be asked for
	cursor string // of the next page
	rest   []Item // of the page that has come last
	item   Item
	err    error
}

type pageReader[Item any] func(limit uint32, cursor string) (_ []Item, next string, _ error)

// newList takes nil for the whole list.
func newList[Item any](options *ListOptions, ask pageReader[Item]) *List[Item] {
	l := &List[Item]{ask: ask, left: math.MaxInt}
	if options != nil {
		l.cursor = options.Cursor
		if options.Limit > 0 {
			l.left = int(options.Limit)
		}
	}
	return l
}

// Next moves to the next item. It returns false at the end, or after an error; see Err.
func (l *List[Item]) Next() bool {
	for len(l.rest) == 0 {
		if l.left <= 0 || l.err != nil {
			return false
		}
		l.readPage()
	}
	l.item = l.rest[0]
	l.rest = l.rest[1:]
	return true
}

func (l *List[Item]) readPage() {
	items, next, err := l.ask(uint32(lesser(l.left, pageItems)), l.cursor)
	if err != nil {
		l.err = err
		return
	}
	l.rest, l.cursor = items, next
	l.left -= len(items)
	if next == "" {
		l.left = 0
	}
}

// Cursor tells where to go on, once Next has returned false. It is empty at the list's end.
func (l *List[Item]) Cursor() string { return l.cursor }

// Item returns the current item, after Next has returned true.
func (l *List[Item]) Item() Item { return l.item }

// Err returns the error that has ended the list early, if any.
func (l *List[Item]) Err() error { return l.err }

// All reads the items that are left.
func (l *List[Item]) All() (items []Item, _ error) {
	for l.Next() {
		items = append(items, l.item)
	}
	return items, l.err
}
