// Batches, in requests that a server takes: 1,000 transfers, 50,000 steps and 16 MiB.

package flotilla

import (
	"context"
	"errors"

	kv "example.org/flotilla/flotillav1"
	"github.com/golang/protobuf/proto"
)

const (
	batchTransfersMax = 1000
	batchBytesMax     = 8 << 20
	batchStepBytes    = 200 // each step counts as at least this, which also bounds their number
)

// Batch makes any number of transfers, in no particular order, and returns the outcome of each. It
// sends up to 1,000 in a request. After ErrUnknown some may be done; repeat the whole batch.
func (l *Ledger) Batch(ctx context.Context, transfers []NewTransfer) ([]TransferOutcome, error) {
	whole := l.client.changing(ctx)
	parts := batchParts(whole, encodeAll(whole, transfers))
	if whole.err != nil {
		return nil, whole.err
	}
	outcomes := make([]TransferOutcome, 0, len(transfers))
	for _, part := range parts {
		more, err := l.sendPart(ctx, part)
		// A cluster can become a standby in the middle of a request.
		mayBeDone := len(outcomes) > 0 || errors.Is(err, ErrStandby)
		if err != nil && mayBeDone && !errors.Is(err, ErrUnknown) {
			err = unknownWith(sameIDs, err)
		}
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, more...)
	}
	return outcomes, nil
}

func batchParts(a *attempts, transfers []*kv.NewTransfer) (parts [][]*kv.NewTransfer) {
	start, total := 0, 0
	for i, t := range transfers {
		encoded, err := proto.Marshal(t)
		a.require(err == nil, needsUTF8)
		size := len(encoded) + (len(t.Legs)+len(t.Guards)+len(t.Operations))*batchStepBytes
		if i-start == batchTransfersMax || (i > start && total+size > batchBytesMax) {
			parts = append(parts, transfers[start:i])
			start, total = i, 0
		}
		total += size
	}
	if start < len(transfers) {
		parts = append(parts, transfers[start:])
	}
	return parts
}

func (l *Ledger) sendPart(ctx context.Context, part []*kv.NewTransfer) ([]TransferOutcome, error) {
	a := l.client.changing(ctx)
	a.same = sameIDs
	request := &kv.TransferBatchRequest{Ledger: l.name, Transfers: part, WithUnknown: true}
	answer, err := callLedger[kv.TransferBatchResponse](a, "TransferBatch", request)
	if err != nil {
		return nil, err
	}
	return outcomesOf(a, answer, part)
}
