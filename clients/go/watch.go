package flotilla

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
)

// A server reports progress at least every 10 seconds, or 16 in an upgrade from 0.1.0, so a stream
// that is silent for longer is given up. But a long catch-up is silent too, so the time doubles
// until there is progress.
const watchSilence = 18 * time.Second

// An Event is a change of a key.
type Event struct {
	Row
	Deleted         bool
	PreviousVersion Version // 0 if there was none
	PreviousValue   []byte  // only with the option PreviousValues
}

// A Watch delivers each change of each key, once and in order. It reconnects for as long as it
// takes.
type Watch struct {
	events   chan Event
	progress atomic.Uint64
	closed   atomic.Bool
	stop     context.CancelFunc
	done     chan struct{}
	err      error // set before done is closed

	// The rest belongs to the goroutine that reads the streams.
	ctx     context.Context
	request *kv.WatchRequest
	stream  *stream
	newest  map[string]uint64 // versions above the progress, which a new stream repeats
}

// Watch reports the changes in a span from now on, until ctx ends or the watch is closed. Its
// options are Since, Ordered and PreviousValues. A watch from now has begun when the call returns.
func (c *Client) Watch(ctx context.Context, span Span, options ...Option) (*Watch, error) {
	o, err := gather(forWatch, options)
	if err != nil {
		return nil, err
	}
	w := &Watch{events: make(chan Event), done: make(chan struct{}), newest: map[string]uint64{},
		request: &kv.WatchRequest{After: uint64(o.since), Ordered: o.ordered,
			PreviousValues: o.previousValues,
			Intervals:      []*kv.Interval{{Start: []byte(span.start), End: []byte(span.end)}}}}
	w.ctx, w.stop = c.bound(ctx)
	first := &kv.WatchResponse{}
	if o.since == 0 {
		a := c.trying(w.ctx, c.config.Timeout)
		err := a.retry(func(l *link) *failure { return w.read(l, first, a.share()) })
		if err != nil {
			w.stop()
			return nil, err
		}
	}
	if w.progress.Store(w.request.After); len(first.Events) == 0 && o.since == 0 {
		w.progress.Store(first.Progress)
	}
	go func() {
		if w.err = w.run(c, first); w.ctx.Err() != nil {
			w.err = w.whyStopped(ctx)
		}
		w.stop()
		w.dropStream()
		close(w.done)
		close(w.events)
	}()
	return w, nil
}

// Events returns the channel of events, which is closed when the watch ends; see Err. A slow
// receiver loses nothing, and gets its events later.
func (w *Watch) Events() <-chan Event { return w.events }

// Progress returns a version up to which all events have been received from Events. A later watch
// can go on Since it.
func (w *Watch) Progress() Version { return Version(w.progress.Load()) }

// Err says why the watch has ended, such as ErrCompacted. It is nil while the watch runs, and if
// Close has ended it.
func (w *Watch) Err() error {
	if !isClosed(w.done) {
		return nil
	}
	return w.err
}

// Close ends the watch, and returns Err.
func (w *Watch) Close() error {
	w.closed.Store(true)
	w.stop()
	<-w.done
	return w.err
}

func (w *Watch) whyStopped(ctx context.Context) error {
	if w.closed.Load() {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return &notDoneError{ErrUnavailable, err.Error(), err}
	}
	return invalid("the client is closed")
}

func (w *Watch) run(c *Client, answer *kv.WatchResponse) error {
	for silence := watchSilence; ; {
		before := w.request.After
		if err := w.deliver(answer); err != nil {
			return err
		}
		if w.request.After > before {
			silence = watchSilence
		}
		read := func(l *link) *failure {
			f := w.read(l, answer, silence)
			if f != nil && f.code == codes.DeadlineExceeded {
				silence = lesser(2*silence, attemptTimeMax)
			}
			return f
		}
		a := c.trying(w.ctx, forever)
		if w.stream != nil { // it stays with its server, even if other calls have moved on
			l := w.stream.link
			f := read(l)
			if f == nil {
				continue
			}
			if f = a.note(l.server, l, f); f.final() {
				return f.notDone()
			}
			a.pause(greater(f.pause, attemptTimeMin))
		}
		if err := a.retry(read); err != nil {
			return err
		}
	}
}

// read receives one answer. It opens a stream on the link if there is none.
func (w *Watch) read(l *link, answer *kv.WatchResponse, timeout time.Duration) *failure {
	request, f := encoded(nil), (*failure)(nil)
	if w.stream == nil {
		if request, f = encode(w.request); f != nil {
			return f
		}
		w.stream, f = l.open(w.ctx, keyValue+"Watch", &grpc.StreamDesc{ServerStreams: true})
		if f != nil {
			return f
		}
	}
	f = w.stream.within(timeout, func() *failure {
		if request != nil {
			if f := w.stream.send(request); f != nil {
				return f
			}
		}
		return w.stream.receive(answer)
	})
	if f != nil {
		w.dropStream()
	}
	return f
}

func (w *Watch) dropStream() {
	if w.stream != nil {
		w.stream.close()
		w.stream = nil
	}
}

func (w *Watch) deliver(answer *kv.WatchResponse) error {
	const wayOut = "; scan the keys, and watch since the scan's version"
	if answer.HistoryBroken {
		return &notDoneError{kind: ErrHistoryBroken,
			text: "a restore or an unsafe recovery may have undone reported events" + wayOut}
	}
	if answer.Compacted != 0 {
		return &notDoneError{kind: ErrCompacted,
			text: fmt.Sprintf("the history up to version %d is gone%s", answer.Compacted, wayOut)}
	}
	for _, e := range answer.Events {
		key := string(e.Key)
		if e.Version <= w.newest[key] {
			continue
		}
		w.newest[key] = e.Version
		select {
		case w.events <- Event{Row{key, e.Value, Version(e.Version)}, e.Deleted,
			Version(e.PreviousVersion), e.PreviousValue}:
		case <-w.ctx.Done():
			return w.ctx.Err()
		}
	}
	if answer.Progress > w.request.After {
		w.request.After = answer.Progress
		w.progress.Store(answer.Progress)
		for key, version := range w.newest {
			if version <= answer.Progress {
				delete(w.newest, key)
			}
		}
	}
	return nil
}
