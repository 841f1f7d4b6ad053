package flotilla

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
)

// A server reports progress at least every 10 seconds, so a stream that is silent for much longer
// is given up. But a long catch-up is silent too, so the time doubles until there is progress.
const watchSilence = 18 * time.Second

// An Event is a change of a key.
type Event struct {
	Row
	Deleted         bool
	PreviousVersion Version // 0 if there was none
	PreviousValue   []byte  // only with the option PreviousValues
}

// WatchOptions say what a watch reports.
type WatchOptions struct {
	Since          Version // the changes after it; 0 is now
	Ordered        bool    // the events of all keys by version
	PreviousValues bool
}

// A Watch delivers each change of each key, once and in order. It reconnects without limit.
type Watch struct {
	events   chan Event
	progress atomic.Uint64
	stop     context.CancelFunc
	done     chan struct{}
	err      error // set before done is closed

	// The rest belongs to the goroutine that reads the streams.
	attempts *attempts
	request  *kv.WatchRequest
	begin    func()            // lets Client.Watch return
	newest   map[string]uint64 // versions above the progress, which a new stream repeats
}

// Watch reports the changes in a span, until ctx ends or the watch is closed. The options may be
// nil. A watch from now has begun when the call returns.
func (c *Client) Watch(ctx context.Context, span Span, options *WatchOptions) (*Watch, error) {
	o := either(options, &WatchOptions{})
	inner, stop := context.WithCancel(ctx)
	begun, begin := context.WithCancel(context.Background())
	w := &Watch{events: make(chan Event), stop: stop, done: make(chan struct{}), begin: begin,
		attempts: c.trying(inner, c.config.Timeout), newest: map[string]uint64{}}
	w.request = &kv.WatchRequest{Ordered: o.Ordered, PreviousValues: o.PreviousValues,
		Intervals: []*kv.Interval{{Start: []byte(span.Start), End: []byte(span.End)}}}
	if o.Since > 0 {
		w.advance(uint64(o.Since))
	}
	go func() {
		if err := w.attempts.retry(w.read); inner.Err() == nil || ctx.Err() != nil {
			w.err = err // Close has not ended it
		}
		stop()
		close(w.done)
		close(w.events)
		begin()
	}()
	if <-begun.Done(); o.Since == 0 && isClosed(w.done) {
		return nil, w.Close()
	}
	return w, nil
}

// Events returns the channel of events, which is closed when the watch ends; see Close. A slow
// receiver loses nothing, and gets its events later.
func (w *Watch) Events() <-chan Event { return w.events }

// Progress returns a version up to which all events have been received from Events. A later watch
// can go on Since it.
func (w *Watch) Progress() Version { return Version(w.progress.Load()) }

// Close ends the watch. If that had ended already, it returns why, such as ErrCompacted.
func (w *Watch) Close() error {
	w.stop()
	<-w.done
	return w.err
}

// read delivers the events of one stream. It stays on its link, even if other calls move on.
func (w *Watch) read(l *link) *failure {
	a := w.attempts
	s, f := l.open(a.ctx, keyValue+"Watch", &grpc.StreamDesc{ServerStreams: true})
	if f != nil {
		return f
	}
	defer s.close()
	var answer kv.WatchResponse
	for f = s.exchange(a.ctx, w.request, &answer, a.share()); f == nil; {
		if f = w.deliver(&answer); f == nil {
			f = s.exchange(a.ctx, nil, &answer, a.share())
		}
	}
	return f
}

func (w *Watch) deliver(answer *kv.WatchResponse) *failure {
	const wayOut = "; scan the keys, and watch since the scan's version"
	if answer.HistoryBroken {
		return &failure{kind: ErrHistoryBroken,
			text: "a restore or an unsafe recovery may have undone reported events" + wayOut}
	} else if answer.Compacted != 0 {
		return &failure{kind: ErrCompacted,
			text: fmt.Sprintf("the history up to version %d is gone%s", answer.Compacted, wayOut)}
	}
	for _, e := range answer.Events {
		key := string(e.Key)
		if e.Version <= w.newest[key] {
			continue
		}
		w.newest[key] = e.Version
		w.begin()
		select {
		case w.events <- Event{Row{key, e.Value, Version(e.Version)}, e.Deleted,
			Version(e.PreviousVersion), e.PreviousValue}:
		case <-w.attempts.ctx.Done():
			return cancelled(w.attempts.ctx)
		case <-w.attempts.client.ctx.Done():
			return closed
		}
	}
	if answer.Progress > w.request.After {
		w.advance(answer.Progress)
	}
	return nil
}

// advance sets the version at which a new stream goes on. From then on, the watch never gives up.
func (w *Watch) advance(progress uint64) {
	*w.attempts = *w.attempts.client.trying(w.attempts.ctx, forever)
	w.attempts.each, w.request.After = watchSilence, progress
	w.progress.Store(progress)
	for key, version := range w.newest {
		if version <= progress {
			delete(w.newest, key)
		}
	}
	w.begin()
}
