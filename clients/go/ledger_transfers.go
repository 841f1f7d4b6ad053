// A ledger's transfers.

package flotilla

import (
	"context"
	"errors"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// A NewTransfer is one transfer of a batch or an import.
type NewTransfer struct {
	ID        string
	Kind      TransferKind  // empty: KindTransfer; KindPending with Of is an adjustment
	Legs      []Leg         // nil in a posting or a reversal: all that is left of the original
	Of        string        // of an adjustment, a posting or a reversal: the original's id
	ExpiresIn time.Duration // of a pending transfer; 0: never
	Data      []byte        // as TransferData
	Also      []Step        // as Also
	Time      time.Time     // only in an import: when it happened
	Forced    bool          // this and the next two as the options of these names
	KeepOpen  bool
	MayExceed bool
}

// A TransferOption adds to the content of a transfer, so a repeat must have the same.
type TransferOption func(*NewTransfer)

// TransferData is up to 1,024 bytes of your own.
func TransferData(data []byte) TransferOption { return func(t *NewTransfer) { t.Data = data } }

// Also adds guards and operations on keys outside the ledger, which commit with the transfer.
func Also(steps ...Step) TransferOption {
	return func(t *NewTransfer) { t.Also = append(t.Also, steps...) }
}

// Forced lets a transfer, a posting or a reversal pass floors, ceilings and freezes. That needs the
// permission ledger-force. One forced posting may follow an expiry.
func Forced() TransferOption { return func(t *NewTransfer) { t.Forced = true } }

// KeepOpen says that a posting is not the last, so the rest stays held.
func KeepOpen() TransferOption { return func(t *NewTransfer) { t.KeepOpen = true } }

// MayExceed lets a posting debit more than is held. The excess is checked like a transfer.
func MayExceed() TransferOption { return func(t *NewTransfer) { t.MayExceed = true } }

// A TransferOutcome is what became of one transfer among several.
type TransferOutcome struct {
	ID       string
	Err      error     // as of Ledger.Transfer; nil: it is done
	Version  Version   // of the transfer that is done
	Replayed bool      // an earlier attempt had decided, in this call or in another
	Transfer *Transfer // only if it is done and the ledger has chosen amounts; its Legs have them
}

// Transfer moves money. The id counts for good: a repeat gets the first outcome, done or declined.
func (l *Ledger) Transfer(ctx context.Context, id string, legs []Leg,
	options ...TransferOption) (Transfer, error) {
	return l.submit(ctx, NewTransfer{ID: id, Legs: legs}, options)
}

// Authorize makes a pending transfer. Its debits are held until it is posted, voided or expires.
// With an expiresIn of 0, it never expires.
func (l *Ledger) Authorize(ctx context.Context, id string, legs []Leg, expiresIn time.Duration,
	options ...TransferOption) (Transfer, error) {
	pending := NewTransfer{ID: id, Kind: KindPending, Legs: legs, ExpiresIn: expiresIn}
	return l.submit(ctx, pending, options)
}

// Adjust adds the legs, which may be nil, to what remains of a pending transfer: a negative amount
// holds more. Unless expiresIn is 0, that transfer now expires so long from now.
func (l *Ledger) Adjust(ctx context.Context, id, of string, legs []Leg, expiresIn time.Duration,
	options ...TransferOption) (Transfer, error) {
	if of == "" { // the server would make a new pending transfer
		return Transfer{}, invalid("an adjustment needs the id of its pending transfer")
	}
	adjustment := NewTransfer{ID: id, Kind: KindPending, Of: of, Legs: legs, ExpiresIn: expiresIn}
	return l.submit(ctx, adjustment, options)
}

// Post moves what remains of a pending transfer. The posting has an id of its own.
func (l *Ledger) Post(ctx context.Context, id, of string,
	options ...TransferOption) (Transfer, error) {
	return l.submit(ctx, NewTransfer{ID: id, Kind: KindPosting, Of: of}, options)
}

// PostPart is like Post, but may debit less and credit differently. The rest returns, unless you
// give KeepOpen.
func (l *Ledger) PostPart(ctx context.Context, id, of string, legs []Leg,
	options ...TransferOption) (Transfer, error) {
	part := append([]Leg{}, legs...) // nil would stand for all
	return l.submit(ctx, NewTransfer{ID: id, Kind: KindPosting, Of: of, Legs: part}, options)
}

// Reverse moves back all that is left of a transfer.
func (l *Ledger) Reverse(ctx context.Context, id, of string,
	options ...TransferOption) (Transfer, error) {
	return l.submit(ctx, NewTransfer{ID: id, Kind: KindReversal, Of: of}, options)
}

// ReversePart moves back a part of a transfer. Its legs have the opposite signs.
func (l *Ledger) ReversePart(ctx context.Context, id, of string, legs []Leg,
	options ...TransferOption) (Transfer, error) {
	part := append([]Leg{}, legs...) // nil would stand for all
	return l.submit(ctx, NewTransfer{ID: id, Kind: KindReversal, Of: of, Legs: part}, options)
}

// Void returns what a pending transfer holds. It is also done if that has expired.
func (l *Ledger) Void(ctx context.Context, id string) (Transfer, error) {
	request := &kv.TransferName{Ledger: l.name, Id: id}
	a := l.changing(ctx, id)
	request.ChangeId = l.newChangeID()
	answer, err := callLedger[kv.TransferResponse](a, "VoidTransfer", request)
	if err != nil {
		return Transfer{}, err
	}
	return doneTransfer(answer, nil)
}

// LookUp returns a transfer, even if it was declined, or nil if its id has no outcome so far.
func (l *Ledger) LookUp(ctx context.Context, id string) (*Transfer, error) {
	request := &kv.TransferName{Ledger: l.name, Id: id}
	answer, err := callLedger[kv.TransferResponse](l.client.reading(ctx), "GetTransfer", request)
	if err != nil || answer.Result == kv.LedgerResult_LEDGER_RESULT_NOT_FOUND {
		return nil, err
	}
	transfer := transferOf(answer.Transfer)
	return &transfer, nil
}

// Pending lists the open pending transfers that name the account. The options may be nil. Without
// such an account, its error matches ErrNotFound.
func (l *Ledger) Pending(ctx context.Context, account string,
	options *ListOptions) *List[Transfer] {
	return l.PendingAt(ctx, account, 0, options)
}

// PendingAt lists those that were open at a version within the retention, such as that of the
// account's balances. 0 is now.
func (l *Ledger) PendingAt(ctx context.Context, account string, at Version,
	options *ListOptions) *List[Transfer] {
	request := &kv.ListPendingRequest{Ledger: l.name, Account: account, At: uint64(at)}
	ask := func(limit uint32, cursor string) ([]Transfer, string, error) {
		request.Limit, request.Cursor = limit, cursor
		a := l.client.reading(ctx)
		page, err := callLedger[kv.ListPendingResponse](a, "ListPending", request)
		if err == nil {
			err = errorOfAccount(page.Result, page.Text, nil)
		}
		return convert(page.GetTransfers(), transferOf), page.GetCursor(), err
	}
	return newList[Transfer](options, ask)
}

// ImportTransfers books up to 800 past transfers into importing accounts, the oldest first. If one
// is refused, none is written, and each other new one is declined with CauseWithheld.
func (l *Ledger) ImportTransfers(ctx context.Context,
	transfers []NewTransfer) ([]TransferOutcome, error) {
	return l.importAll(l.client.changing(ctx), transfers, false)
}

// TryImport writes nothing, and tells which transfers ImportTransfers would refuse.
func (l *Ledger) TryImport(ctx context.Context,
	transfers []NewTransfer) ([]TransferOutcome, error) {
	return l.importAll(l.client.reading(ctx), transfers, true)
}

func (l *Ledger) importAll(a *attempts, transfers []NewTransfer,
	dryRun bool) ([]TransferOutcome, error) {
	request := &kv.ImportTransfersRequest{
		Ledger:    l.name,
		Transfers: encodeAll(a, transfers),
		DryRun:    dryRun,
	}
	const method = "ImportTransfers"
	var answer *kv.TransferBatchResponse
	var err error
	if dryRun {
		answer, err = callLedger[kv.TransferBatchResponse](a, method, request)
	} else {
		request.ChangeId = l.newChangeID()
		answer, err = callLedger[kv.TransferBatchResponse](a, method, request)
	}
	if err != nil {
		return nil, err
	}
	return outcomesOf(a, answer, request.Transfers)
}

func (l *Ledger) submit(ctx context.Context, transfer NewTransfer,
	options []TransferOption) (Transfer, error) {
	for _, option := range options {
		option(&transfer)
	}
	a := l.changing(ctx, transfer.ID)
	request := &kv.TransferRequest{Ledger: l.name, Transfer: transfer.encode(a)}
	answer, err := callLedger[kv.TransferResponse](a, "Transfer", request)
	if err != nil {
		return Transfer{}, err
	}
	return doneTransfer(answer, request.Transfer)
}

// encode makes the call invalid if the message would say something else than the transfer.
func (t NewTransfer) encode(a *attempts) *kv.NewTransfer {
	kind, isKnown := newKinds[t.Kind]
	also := withSteps(&kv.WriteRequest{}, t.Also...)
	a.require(isKnown, "a new transfer is a plain or pending one, a posting or a reversal")
	a.require(t.Legs == nil || len(t.Legs) > 0, "the legs are empty; a transfer has at least two")
	a.require(t.ExpiresIn >= 0, "the time until a transfer expires cannot be negative")
	a.require(len(also.HoldEnds) == 0, "a transfer cannot end a hold")
	return &kv.NewTransfer{
		Id:         t.ID,
		Kind:       kind,
		Legs:       convert(t.Legs, func(leg Leg) *kv.Leg { return leg.encode(a) }),
		Of:         t.Of,
		TimeoutMs:  toMillis(t.ExpiresIn),
		Data:       t.Data,
		Guards:     also.Guards,
		Operations: also.Operations,
		TimeMs:     uint64(greater(t.Time.UnixMilli(), 0)),
		Forced:     t.Forced,
		KeepOpen:   t.KeepOpen,
		MayExceed:  t.MayExceed,
	}
}

func encodeAll(a *attempts, transfers []NewTransfer) []*kv.NewTransfer {
	a.same = sameIDs
	return convert(transfers, func(t NewTransfer) *kv.NewTransfer { return t.encode(a) })
}

func doneTransfer(answer *kv.TransferResponse, asked *kv.NewTransfer) (Transfer, error) {
	if err := errorOfResult(answer, asked); err != nil {
		return Transfer{}, err
	}
	transfer := transferOf(answer.Transfer)
	transfer.Replayed = answer.Replayed
	return transfer, nil
}

func outcomesOf(a *attempts, answer *kv.TransferBatchResponse,
	asked []*kv.NewTransfer) ([]TransferOutcome, error) {
	if len(answer.Results) != len(asked) {
		return nil, unknownWith(a.same, errors.New("the server's answer is incomplete"))
	}
	outcomes := make([]TransferOutcome, len(asked))
	for i, result := range answer.Results {
		err := errorOfResult(result, asked[i])
		// These speak only for their own attempt, and an earlier one may have been done.
		if a.inDoubt && (errors.Is(err, ErrDenied) || errors.Is(err, ErrDamaged)) {
			err = unknownWith(sameID(asked[i].Id), err)
		}
		outcomes[i] = TransferOutcome{ID: asked[i].Id, Err: err, Replayed: result.Replayed}
		if err == nil {
			outcomes[i].Version = Version(result.Version)
		}
		if err == nil && result.Transfer != nil {
			chosen := transferOf(result.Transfer)
			chosen.Replayed = result.Replayed
			outcomes[i].Transfer = &chosen
		}
	}
	return outcomes, nil
}
