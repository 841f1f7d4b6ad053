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

// A Watch delivers each change of each key, once and in order. It reconnects for as long as it
// takes.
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

// Watch reports the changes in a span from now on, until ctx ends or the watch is closed. Its
// options are Since, Ordered and PreviousValues. A watch from now has begun when the call returns.
func (c *Client) Watch(ctx context.Context, span Span, options ...Option) (*Watch, error) {
	o := gather(options, "Since Ordered PreviousValues")
	if o.err != nil {
		return nil, o.err
	}
	o.watch.Intervals = []*kv.Interval{{Start: []byte(span.start), End: []byte(span.end)}}
	inner, stop := context.WithCancel(ctx)
	begun, begin := context.WithCancel(context.Background())
	w := &Watch{events: make(chan Event), stop: stop, done: make(chan struct{}), begin: begin,
		attempts: c.trying(inner, c.config.Timeout), request: &o.watch, newest: map[string]uint64{}}
	isFromNow := o.watch.After == 0
	if !isFromNow {
		w.advance(o.watch.After)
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
	if <-begun.Done(); isFromNow && w.Err() != nil {
		return nil, w.Err()
	}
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
	}
	if answer.Compacted != 0 {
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
	a := w.attempts
	*a = attempts{client: a.client, ctx: a.ctx, deadline: time.Now().Add(forever),
		each: watchSilence}
	w.request.After = progress
	w.progress.Store(progress)
	for key, version := range w.newest {
		if version <= progress {
			delete(w.newest, key)
		}
	}
	w.begin()
}
