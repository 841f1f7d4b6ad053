package flotilla

import (
	"context"
	"time"

	kv "example.org/flotilla/flotillav1"
)

const (
	splitPartsMax  = 512
	rangeBoundsMax = 16_384
)

// Count returns the exact number of keys in a span, as of one moment. The keys are not sent.
func (c *Client) Count(ctx context.Context, span Span) (uint64, error) {
	return c.CountAt(ctx, span, 0)
}

// CountAt is Count as of a version; 0 is now.
func (c *Client) CountAt(ctx context.Context, span Span, at Version) (uint64, error) {
	request := &kv.CountRequest{Start: []byte(span.Start), End: []byte(span.End), At: uint64(at)}
	var count uint64
	for {
		answer, err := unary[kv.CountResponse](c.reading(ctx), "Count", request)
		if err != nil {
			return 0, err
		}
		count += answer.Count
		if !answer.More {
			return count, nil
		}
		// An attempt that has lost its race may still read the former request.
		request = &kv.CountRequest{Start: answer.Resume, End: request.End, At: answer.AsOf}
	}
}

// An Estimate says about what a scan of a span would return.
type Estimate struct {
	Bytes uint64 // of keys and values
	Rows  uint64
}

// Estimate returns the size of a span, by a small sample.
func (c *Client) Estimate(ctx context.Context, span Span) (Estimate, error) {
	request := &kv.EstimateRequest{Start: []byte(span.Start), End: []byte(span.End)}
	answer, err := unary[kv.EstimateResponse](c.reading(ctx), "Estimate", request)
	return Estimate{Bytes: answer.Bytes, Rows: answer.Rows}, err
}

// SplitKeys returns ascending keys that divide a span into up to 512 parts of about equal bytes.
// The span's bounds are not among them, so there are parts - 1, or fewer if it has few rows.
func (c *Client) SplitKeys(ctx context.Context, span Span, parts int) ([]string, error) {
	if parts < 1 || parts > splitPartsMax {
		return nil, invalid("a span is divided into 1 to 512 parts; for more, divide each again")
	}
	request := &kv.SplitKeysRequest{
		Start: []byte(span.Start),
		End:   []byte(span.End),
		Parts: uint32(parts),
	}
	answer, err := unary[kv.SplitKeysResponse](c.reading(ctx), "SplitKeys", request)
	var keys []string
	for _, key := range answer.Keys {
		keys = append(keys, string(key))
	}
	return keys, err
}

// rangeBounds returns the keys behind least and up to greatest at which ranges begin, as a hint. A
// user who may not scan there gets none.
func (c *Client) rangeBounds(ctx context.Context, least, greatest string) (bounds []string) {
	timeout := c.hintTimeout(ctx)
	for least < greatest && len(bounds) < rangeBoundsMax {
		answer, err := unary[kv.SplitKeysResponse](c.trying(ctx, timeout), "SplitKeys",
			&kv.SplitKeysRequest{
				Start:    []byte(least),
				End:      []byte(greatest + "\x00"),
				Parts:    splitPartsMax,
				AtRanges: true,
			})
		if err != nil {
			break // batches then cross ranges, which is only slower
		}
		for _, key := range answer.Keys {
			bounds = append(bounds, string(key))
		}
		if len(answer.Keys) < splitPartsMax-1 {
			break
		}
		least = bounds[len(bounds)-1]
	}
	return bounds
}

// takesLoad says whether a scan finds no key from least up to greatest, and no other writers.
// An error says no: the user may lack the permission to read, and a write reports all else.
func (c *Client) takesLoad(ctx context.Context, least, greatest string) bool {
	reply, err := c.trying(ctx, c.hintTimeout(ctx)).piped(&kv.PipeCall{
		Request: &kv.PipeCall_Scan{Scan: &kv.ScanRequest{
			Start:    []byte(least),
			End:      []byte(greatest + "\x00"),
			Mode:     kv.ReadMode_READ_MODE_PART,
			KeysOnly: true,
			RowLimit: 1,
		}}})
	page := reply.GetScan()
	return err == nil && page.GetTakesLoads() && len(page.Rows) == 0 && !page.More
}

// hintTimeout limits a question that comes before a write. A cluster that does not answer should
// be reported by the write, and not much later.
func (c *Client) hintTimeout(ctx context.Context) time.Duration {
	timeout := c.config.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = lesser(timeout, time.Until(deadline))
	}
	return timeout / 4
}

// CurrentVersion returns a version for At, which shows every write that was acknowledged before.
func (c *Client) CurrentVersion(ctx context.Context) (Version, error) {
	answer, err := unary[kv.CurrentVersionResponse](c.reading(ctx), "CurrentVersion",
		&kv.CurrentVersionRequest{})
	return Version(answer.Version), err
}
