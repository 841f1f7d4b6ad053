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
	Expired         bool    // the key was Deleted because ExpiresAt had passed
}

// WatchOptions say what a watch reports.
type WatchOptions struct {
	Since          Version // the changes after it; 0 is now
	Ordered        bool    // has no effect: events come in commit order, unless Unordered is set
	PreviousValues bool
	// No key waits for another, and only the watch's Progress is a place to resume from.
	Unordered bool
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
	headers  []string          // of each stream: names and values in turn
	begin    func()            // lets Client.Watch return
	newest   map[string]uint64 // versions above the progress, which a new stream repeats
}

// Watch reports the changes in a span, until ctx ends or the watch is closed. The options may be
// nil. A watch from now has begun when the call returns.
func (c *Client) Watch(ctx context.Context, span Span, options *WatchOptions) (*Watch, error) {
	return c.watch(ctx, span, options)
}

func (c *Client) watch(ctx context.Context, span Span, options *WatchOptions,
	headers ...string) (*Watch, error) {
	if options == nil {
		options = &WatchOptions{}
	}
	inner, stop := context.WithCancel(ctx)
	begun, begin := context.WithCancel(context.Background())
	w := &Watch{
		events:   make(chan Event),
		stop:     stop,
		headers:  headers,
		done:     make(chan struct{}),
		attempts: c.trying(inner, c.config.Timeout),
		request: &kv.WatchRequest{
			Ordered:        !options.Unordered,
			PreviousValues: options.PreviousValues,
			Intervals:      []*kv.Interval{{Start: []byte(span.Start), End: []byte(span.End)}},
		},
		begin:  begin,
		newest: map[string]uint64{},
	}
	if options.Since > 0 {
		w.advance(uint64(options.Since))
	}
	go func() {
		err := w.run()
		endedByClose := inner.Err() != nil && ctx.Err() == nil
		if !endedByClose {
			w.err = err
		}
		stop()
		close(w.done)
		close(w.events)
		begin()
	}()
	<-begun.Done()
	if options.Since == 0 && isClosed(w.done) {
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

// run delivers the events of one stream after another, and returns why the watch has ended.
func (w *Watch) run() error {
	if w.request.After == 0 {
		first, err := raceStreams(w.attempts, w.request,
			func() *kv.WatchResponse { return &kv.WatchResponse{} },
			func(_ context.Context, l *link) (*stream, *failure) { return w.open(l) })
		if err != nil {
			return err
		}
		f := w.follow(first.stream, first.answer)
		first.close()
		first.stream.link.blame(w.attempts.ctx, f)
		w.attempts.note(f)
		if f.final() {
			return w.attempts.giveUp()
		}
	}
	return w.attempts.retry(w.read)
}

func (w *Watch) open(l *link) (*stream, *failure) {
	return l.open(w.attempts.ctx, keyValue+"Watch", &grpc.StreamDesc{ServerStreams: true},
		w.headers...)
}

// read delivers the events of one stream. It stays on its link, even if other calls move on.
func (w *Watch) read(l *link) *failure {
	s, f := w.open(l)
	if f != nil {
		return f
	}
	defer s.close()
	var answer kv.WatchResponse
	if f := s.exchange(w.attempts.ctx, w.request, &answer, w.attempts.share()); f != nil {
		return f
	}
	return w.follow(s, &answer)
}

// follow delivers this answer and all later ones, until there is a failure.
func (w *Watch) follow(s *stream, answer *kv.WatchResponse) *failure {
	for {
		if f := w.deliver(answer); f != nil {
			return f
		}
		if f := s.exchange(w.attempts.ctx, nil, answer, w.attempts.share()); f != nil {
			return f
		}
	}
}

// deliver hands the new events of an answer to the receiver, and then notes its progress.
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
			continue // an earlier stream has delivered it
		}
		w.newest[key] = e.Version
		w.begin()
		event := Event{
			Row:             Row{key, e.Value, Version(e.Version), timeOrZero(e.ExpiresAtMs)},
			Deleted:         e.Deleted,
			PreviousVersion: Version(e.PreviousVersion),
			PreviousValue:   e.PreviousValue,
			Expired:         e.Expired,
		}
		select {
		case w.events <- event:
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
	w.attempts.each = watchSilence
	w.request.After = progress
	w.progress.Store(progress)
	for key, version := range w.newest {
		if version <= progress {
			delete(w.newest, key)
		}
	}
	w.begin()
}
