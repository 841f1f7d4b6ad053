package flotilla

import (
	"context"
	"fmt"
	"math/big"
	"strconv"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// A HoldID names a hold.
type HoldID int64

// String returns the hold's name, which all clients and the command line take.
func (id HoldID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// ParseHoldID reads a hold's name.
func ParseHoldID(name string) (HoldID, error) {
	id, err := strconv.ParseUint(name, 16, 64)
	if err != nil || len(name) != 16 {
		return 0, invalid("a hold's name has 16 hexadecimal digits, unlike %q", name)
	}
	return HoldID(id), nil
}

// A HoldState says what became of a hold.
type HoldState string

// The states of a hold (docs/leases.md, "Holds").
const (
	HoldOpen            HoldState = "open"
	HoldConfirmed       HoldState = "confirmed"
	HoldReleased        HoldState = "released"
	HoldLapsed          HoldState = "lapsed"
	HoldGiveBackRefused HoldState = "give_back_refused"
	HoldUntold          HoldState = "untold" // by this answer; ask HoldStatus
	HoldUnknown         HoldState = "unknown"
)

// A Reservation is a write whose adds are undone after TTL, unless it is confirmed first.
type Reservation struct {
	Steps []Step
	TTL   time.Duration
	// These are atomic with each end of the hold, such as crediting a payee. If an operation of a
	// release or a lapse is refused, the amounts return without any of them.
	OnConfirm, OnRelease, OnLapse []Operation
	GiveBackIgnoresBounds         bool // so a top-up cannot block the give-back of a capped add
}

// A Hold is a Reservation that is made. A repeated call may find it confirmed already.
type Hold struct {
	Written
	ID    HoldID
	State HoldState
}

// A Confirmation ends a hold. Its zero value keeps all amounts.
type Confirmation struct {
	Steps []Step // are atomic with it
	// KeepAmount confirms a part, and gives back the rest. All adds of the hold and of its
	// OnConfirm must be of one amount, up or down.
	KeepAmount *big.Int
	// For a part of any other hold, give a smaller delta for each add of its Steps and OnConfirm.
	Keep, StepAmounts []Amount
}

// An Amount is the delta of an add to a key.
type Amount struct {
	Key   string
	Delta *big.Int
}

// A HoldStatus describes a hold.
type HoldStatus struct {
	ID           HoldID
	State        HoldState
	TimeLeft     time.Duration
	GiveBack     []Amount // what a lapse adds, until the amounts are kept or back
	Refusal      string   // why the give-back was refused, if it was
	StepsSkipped bool     // OnRelease or OnLapse was refused, and the amounts are back without it
}

// Hold makes a reservation. A repeat is refused with ReasonEnded if its hold is neither open nor
// confirmed. The first attempt's operations then stay, except for its adds.
func (c *Client) Hold(ctx context.Context, r Reservation, options ...Option) (Hold, error) {
	a := c.writing(ctx, r.Steps, options...)
	answer, err := changeHold(a, "ReserveHold", &kv.LeaseRequest{
		Write:                 a.write,
		TtlMs:                 toMillis(r.TTL),
		GiveBackIgnoresBounds: r.GiveBackIgnoresBounds,
		OnConfirm:             convert(r.OnConfirm, Operation.wire),
		OnRelease:             convert(r.OnRelease, Operation.wire),
		OnLapse:               convert(r.OnLapse, Operation.wire),
	})
	hold := Hold{written(answer.Write), HoldID(answer.Lease.GetId()), stateOf(answer)}
	stands := hold.State == HoldOpen || hold.State == HoldConfirmed || hold.State == HoldUntold
	if err != nil || stands {
		return hold, err
	}
	return Hold{State: HoldUntold}, &RefusedError{
		Reason:        ReasonEnded,
		Hold:          hold.ID,
		State:         hold.State,
		StepsSkipped:  answer.StepsSkipped,
		Replayed:      hold.Replayed,
		StepsDiffered: hold.StepsDiffered,
		text: "nothing is reserved: an earlier attempt has made this hold, which has ended; " +
			"its state is " + string(hold.State),
	}
}

// Confirm keeps the adds of the hold. It is refused if the hold has lapsed, or was released, or was
// confirmed by another request.
func (c *Client) Confirm(ctx context.Context, id HoldID, how Confirmation,
	options ...Option) (Written, error) {
	wire := func(amount Amount) *kv.Amount {
		return &kv.Amount{Key: []byte(amount.Key), WideDelta: amount.Delta.String()}
	}
	a := c.writing(ctx, how.Steps, options...)
	a.require(how.Keep == nil || len(how.Keep) > 0, "Keep is empty; to keep nothing, use Release")
	request := &kv.LeaseRequest{
		Id:          int64(id),
		Write:       a.write,
		Keep:        convert(how.Keep, wire),
		StepAmounts: convert(how.StepAmounts, wire),
	}
	if how.KeepAmount != nil {
		request.KeepAmount = how.KeepAmount.String()
	}
	answer, err := changeHold(a, "ConfirmHold", request)
	return written(answer.Write), err
}

// Release undoes the adds of the hold now. It is refused if the hold has ended.
func (c *Client) Release(ctx context.Context, id HoldID) (HoldStatus, error) {
	a := c.changing(ctx)
	answer, err := changeHold(a, "ReleaseHold", &kv.LeaseRequest{Id: int64(id)})
	// A release has no request id, so a retry is refused if an attempt in doubt was done.
	if refusal, ok := err.(*RefusedError); ok && refusal.Reason == ReasonEnded {
		endedOtherwise := refusal.State == HoldConfirmed || refusal.State == HoldLapsed
		if a.inDoubt && !endedOtherwise {
			err = &UnknownError{text: "the hold has ended, perhaps by this call"}
		}
	}
	return statusOf(answer.Lease, stateOf(answer), answer.StepsSkipped), err
}

// Extend makes the hold last for at least ttl from now, and returns the time that it has left. It
// is refused if the hold has ended.
func (c *Client) Extend(ctx context.Context, id HoldID, ttl time.Duration) (time.Duration, error) {
	request := &kv.LeaseRequest{Id: int64(id), TtlMs: toMillis(ttl)}
	answer, err := changeHold(c.changing(ctx), "ExtendHold", request)
	return fromMillis(answer.Lease.GetLeftMs()), err
}

// HoldStatus tells what became of the hold. Its end is kept for as long as a request id.
func (c *Client) HoldStatus(ctx context.Context, id HoldID) (HoldStatus, error) {
	answer, err := callLease(c.reading(ctx), "GetHold", &kv.LeaseRequest{Id: int64(id)})
	return statusOf(answer.Lease, stateOf(answer), answer.StepsSkipped), err
}

// Holds lists the holds whose amounts are neither kept nor back. It reads them in pages, each at
// its own moment. It leaves out those of other users; ListHolds tells whether there are any.
func (c *Client) Holds(ctx context.Context) ([]HoldStatus, error) {
	list, err := c.ListHolds(ctx, HoldQuery{})
	return list.Holds, err
}

// A HoldQuery chooses holds. Its zero value asks for all.
type HoldQuery struct {
	Key string // only those that give back to this key or have a step on it; it must be readable
}

// A HoldList has the caller's holds, or for an administrator those of all users.
type HoldList struct {
	Holds         []HoldStatus
	OthersLeftOut bool // other users have such holds too
}

// ListHolds is Holds with a query.
func (c *Client) ListHolds(ctx context.Context, query HoldQuery) (list HoldList, _ error) {
	request := &kv.LeaseRequest{Key: []byte(query.Key)}
	for {
		page, err := callLease(c.reading(ctx), "ListHolds", request)
		if err != nil {
			return list, err
		}
		for _, hold := range page.List {
			state := HoldOpen
			if hold.Refusal != "" {
				state = HoldGiveBackRefused
			}
			list.Holds = append(list.Holds, statusOf(hold, state, false))
			request.Id = hold.Id // the next page begins behind it
		}
		list.OthersLeftOut = list.OthersLeftOut || page.OthersLeftOut
		if !page.More {
			return list, nil
		}
		if page.ResumeId != 0 {
			request.Id = page.ResumeId
		}
	}
}

// changeHold makes a call that changes a hold. After an error or a refusal, the answer is empty.
func changeHold(a *attempts, method string, request *kv.LeaseRequest) (*kv.LeaseResponse, error) {
	answer, err := callLease(a, method, request)
	if err != nil {
		return answer, err
	}
	refusal := holdRefusalOf(a.write, answer)
	if refusal == nil {
		return answer, nil
	}
	refusal.State = stateOf(answer)
	refusal.StepsSkipped = answer.StepsSkipped
	return &kv.LeaseResponse{}, refusal
}

// holdRefusalOf returns the refusal in the answer to a call on a hold, or nil.
func holdRefusalOf(write *kv.WriteRequest, answer *kv.LeaseResponse) *RefusedError {
	switch answer.Result {
	case kv.LeaseResponse_NOT_FOUND:
		text := "the hold has ended, or never existed; its state is " + string(stateOf(answer))
		return &RefusedError{Reason: ReasonEnded, text: text}
	case kv.LeaseResponse_EXISTS:
		text := "another hold has this request id"
		return &RefusedError{Reason: ReasonRequestIDReused, text: text}
	}
	refusal, _ := refusalOf(write, answer.Write, answer.RefusedKey).(*RefusedError)
	return refusal
}

func stateOf(answer *kv.LeaseResponse) HoldState {
	return HoldState(wordOf(kv.HoldState_name[int32(answer.State)], "HOLD_STATE_"))
}

func statusOf(hold *kv.Lease, state HoldState, stepsSkipped bool) HoldStatus {
	giveBack := convert(hold.GetGiveBack(), func(add *kv.GiveBack) Amount {
		return Amount{string(add.Key), decode(add.WideDelta, add.Delta)}
	})
	return HoldStatus{
		ID:           HoldID(hold.GetId()),
		State:        state,
		TimeLeft:     fromMillis(hold.GetLeftMs()),
		GiveBack:     giveBack,
		Refusal:      hold.GetRefusal(),
		StepsSkipped: stepsSkipped,
	}
}
