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

// A HoldState says what became of a hold. It is empty where the server does not say.
type HoldState string

// The states of a hold (docs/leases.md, "Holds").
const (
	HoldOpen            HoldState = "open"
	HoldConfirmed       HoldState = "confirmed"
	HoldReleased        HoldState = "released"
	HoldLapsed          HoldState = "lapsed"
	HoldGiveBackRefused HoldState = "give_back_refused"
	HoldUnknown         HoldState = "unknown"
)

// A Hold is a write whose adds are undone unless it is confirmed in time. A repeated call may find
// that the hold has ended, so look at State.
type Hold struct {
	Written
	ID    HoldID
	State HoldState
}

// An Amount is the delta of an add to a key.
type Amount struct {
	Key   string
	Delta *big.Int
}

// A HoldStatus describes a hold.
type HoldStatus struct {
	ID    HoldID
	State HoldState
	// TimeLeft and GiveBack, which a lapse adds, are set until the amounts are kept or back.
	TimeLeft time.Duration
	GiveBack []Amount
	// Refusal says why the give-back was refused, if it was.
	Refusal string
	// StepsSkipped says that the amounts have returned without OnRelease or OnLapse, because one of
	// those operations was refused.
	StepsSkipped bool
}

// Hold is a Write whose adds are undone after ttl, unless it is confirmed first. Instead of
// WithLease, it takes the options OnConfirm, OnRelease, OnLapse and GiveBackIgnoresBounds.
func (c *Client) Hold(ctx context.Context, ttl time.Duration, steps []Step,
	options ...Option) (Hold, error) {
	o := writeOf(steps, options, "OnConfirm OnRelease OnLapse GiveBackIgnoresBounds")
	o.hold.Write, o.hold.TtlMs = &o.write, toMillis(ttl)
	done, answer, err := changeHold(c.writing(ctx, &o.write).unless(o.err), "ReserveHold", &o.hold)
	if err != nil {
		return Hold{}, err
	}
	return Hold{done, HoldID(answer.Lease.GetId()), stateOf(answer, "")}, nil
}

// Confirm keeps the adds of the hold, atomically with the steps, which may be nil. It is refused if
// the hold has lapsed, or was released, or was confirmed by another request. Instead of Write's
// option WithLease, it takes KeepAmount, Keep and StepAmounts.
func (c *Client) Confirm(ctx context.Context, id HoldID, steps []Step,
	options ...Option) (Written, error) {
	o := writeOf(steps, options, "KeepAmount Keep StepAmounts")
	o.hold.Id, o.hold.Write = int64(id), &o.write
	done, _, err := changeHold(c.writing(ctx, &o.write).unless(o.err), "ConfirmHold", &o.hold)
	return done, err
}

// Release undoes the adds of the hold now. It is refused if the hold has ended.
func (c *Client) Release(ctx context.Context, id HoldID) (HoldStatus, error) {
	a := c.changing(ctx)
	_, answer, err := changeHold(a, "ReleaseHold", &kv.LeaseRequest{Id: int64(id)})
	if state := stateOf(answer, ""); a.inDoubt && ReasonOf(err) == ReasonEnded &&
		state != HoldConfirmed && state != HoldLapsed {
		err = &UnknownError{text: "the hold has ended, perhaps by this call"}
	}
	if err != nil {
		return HoldStatus{}, err
	}
	return statusOf(answer.Lease, stateOf(answer, HoldReleased), answer.StepsSkipped), nil
}

// Extend makes the hold last for at least ttl from now, and returns the time that it has left. It
// is refused if the hold has ended.
func (c *Client) Extend(ctx context.Context, id HoldID, ttl time.Duration) (time.Duration, error) {
	_, answer, err := changeHold(c.changing(ctx), "ExtendHold",
		&kv.LeaseRequest{Id: int64(id), TtlMs: toMillis(ttl)})
	return fromMillis(answer.GetLease().GetLeftMs()), err
}

// HoldStatus tells what became of the hold. Its end is kept for as long as a request id.
func (c *Client) HoldStatus(ctx context.Context, id HoldID) (HoldStatus, error) {
	answer, err := callLease(c.reading(ctx), "GetHold", &kv.LeaseRequest{Id: int64(id)})
	if err != nil {
		return HoldStatus{}, err
	}
	return statusOf(answer.Lease, stateOf(answer, HoldUnknown), answer.StepsSkipped), nil
}

// Holds lists the holds whose amounts are neither kept nor back. It reads them in pages, each at
// its own moment.
func (c *Client) Holds(ctx context.Context) (holds []HoldStatus, _ error) {
	for request := (&kv.LeaseRequest{}); ; {
		page, err := callLease(c.reading(ctx), "ListHolds", request)
		if err != nil {
			return nil, err
		}
		for _, hold := range page.List {
			state := HoldOpen
			if hold.Refusal != "" {
				state = HoldGiveBackRefused
			}
			holds, request.Id = append(holds, statusOf(hold, state, false)), hold.Id
		}
		if !page.More {
			return holds, nil
		}
	}
}

// changeHold also returns the answer with a refusal.
func changeHold(a *attempts, method string,
	request *kv.LeaseRequest) (done Written, _ *kv.LeaseResponse, _ error) {
	answer, err := callLease(a, method, request)
	if err != nil {
		return Written{}, nil, err
	}
	switch answer.Result {
	case kv.LeaseResponse_NOT_FOUND:
		err = &RefusedError{Reason: ReasonEnded, text: fmt.Sprintf(
			"the hold has ended, or never existed; its state is %s", stateOf(answer, HoldUnknown))}
	case kv.LeaseResponse_EXISTS:
		err = &RefusedError{Reason: ReasonRequestIDReused,
			text: "another hold has this request id; choose a new one"}
	default:
		done, err = written(a.write, answer.Write, answer.RefusedKey)
	}
	if refusal, ok := err.(*RefusedError); ok {
		refusal.State, refusal.StepsSkipped = stateOf(answer, ""), answer.StepsSkipped
	}
	return done, answer, err
}

func stateOf(answer *kv.LeaseResponse, untold HoldState) HoldState {
	if answer.GetState() == kv.HoldState_HOLD_STATE_UNTOLD {
		return untold
	}
	return either(HoldState(wordOf(kv.HoldState_name[int32(answer.State)], "HOLD_STATE_")), untold)
}

func statusOf(hold *kv.Lease, state HoldState, stepsSkipped bool) HoldStatus {
	status := HoldStatus{ID: HoldID(hold.GetId()), State: state, Refusal: hold.GetRefusal(),
		TimeLeft: fromMillis(hold.GetLeftMs()), StepsSkipped: stepsSkipped}
	for _, add := range hold.GetGiveBack() {
		status.GiveBack = append(status.GiveBack,
			Amount{string(add.Key), fromWide(add.WideDelta, add.Delta)})
	}
	return status
}
