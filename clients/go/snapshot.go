package flotilla

import (
	"context"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
)

const snapshotSilence = 18 * time.Second // a server confirms the hold every 5 seconds

// A HeldSnapshot keeps a version readable until it is closed. If its server fails, it goes on at
// another.
type HeldSnapshot struct {
	version Version
	stop    context.CancelFunc
	done    chan struct{}
	err     error // set before done is closed
}

type holding = opening[*kv.HoldSnapshotResponse]

// Snapshot holds a version beyond the retention, for 24 hours at most: a recent one, one that
// another snapshot holds, or with 0 the present one. The context bounds only this call.
func (c *Client) Snapshot(ctx context.Context, at Version) (*HeldSnapshot, error) {
	life, stop := context.WithCancel(c.ctx)
	h, err := holdSnapshot(life, c.reading(ctx), &kv.HoldSnapshotRequest{Version: uint64(at)})
	if err != nil {
		stop()
		return nil, err
	}
	s := &HeldSnapshot{version: Version(h.answer.Version), stop: stop, done: make(chan struct{})}
	go func() {
		if err := c.keepSnapshot(life, h); life.Err() == nil {
			s.err = err
		}
		stop()
		close(s.done)
	}()
	return s, nil
}

// Version returns the version that is held. Any client may read At it.
func (s *HeldSnapshot) Version() Version { return s.version }

// Done returns a channel that is closed when the hold has ended for good; see Close.
func (s *HeldSnapshot) Done() <-chan struct{} { return s.done }

// Close gives up the hold. If that had been lost already, it returns why, such as ErrEnded.
func (s *HeldSnapshot) Close() error {
	s.stop()
	<-s.done
	return s.err
}

// holdSnapshot opens a stream that ends with life.
func holdSnapshot(life context.Context, a *attempts,
	request *kv.HoldSnapshotRequest) (*holding, error) {
	return raceStreams(a, request,
		func() *kv.HoldSnapshotResponse { return &kv.HoldSnapshotResponse{} },
		func(ctx context.Context, l *link) (*stream, *failure) { return openBeyond(life, ctx, l) })
}

// openBeyond opens a stream that ends with life. The end of ctx only stops the opening.
func openBeyond(life, ctx context.Context, l *link) (*stream, *failure) {
	inner, cancel := context.WithCancel(life)
	opened := make(chan struct{})
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		select {
		case <-ctx.Done():
			cancel()
		case <-opened:
		}
	}()
	s, f := l.open(inner, keyValue+"HoldSnapshot", &grpc.StreamDesc{ServerStreams: true})
	close(opened)
	<-watched
	if f != nil {
		cancel()
		return nil, f
	}
	s.close = cancel
	return s, nil
}

// keepSnapshot follows one stream after another, and returns why the hold has ended.
func (c *Client) keepSnapshot(life context.Context, h *holding) error {
	request := &kv.HoldSnapshotRequest{Version: h.answer.Version, Holder: h.answer.Holder}
	for {
		var f *failure
		for f == nil {
			f = h.stream.exchange(life, nil, h.answer, snapshotSilence)
		}
		h.stream.link.blame(life, f)
		h.close()
		if f.final() {
			return f
		}
		var err error
		if h, err = holdSnapshot(life, c.trying(life, forever), request); err != nil {
			return err
		}
	}
}
