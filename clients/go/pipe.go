// Concurrent calls share one stream, and those that wait together share a message.

package flotilla

import (
	"context"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

const (
	// The server ends the stream at a message with over 65,536 list elements, or four times as many
	// fields. Each takes at least two bytes, so a batch of this size is safe. A larger call goes
	// alone.
	batchBytes = 128 << 10
	partsMax   = 10_000 // keys or steps of one call
	// One impatient call must not condemn a healthy pipe.
	pipeSilenceMin = 3 * time.Second
)

type pipe struct {
	stream *stream
	ids    atomic.Uint64
	wake   chan struct{} // tells the sender of new calls, or of the end

	mu      sync.Mutex
	waiting map[uint64]*pipedCall
	unsent  []*pipedCall
	due     time.Time // by when the server owes a message; zero if it owes none
	broken  *failure
}

type pipedCall struct {
	id      uint64
	data    encoded
	timeout time.Duration
	sent    bool               // guarded by the pipe's mutex
	reply   chan *kv.PipeReply // gets nil if the pipe breaks
}

// openPipe returns the link's pipe, or a new one if that has broken.
func (l *link) openPipe() (*pipe, *failure) {
	l.mu.Lock()
	old := l.pipe
	l.mu.Unlock()
	if old != nil && old.cause() == nil {
		return old, nil
	}
	l.opening.Lock()
	defer l.opening.Unlock()
	if l.pipe != old { // only the holder of opening writes it
		return l.pipe, nil
	}
	if l.retired.Load() { // it may be full, and the callers would wait for a stream one by one
		return nil, l.closed()
	}
	// Hints are ignored, but only a pipe that asks for them hears that its server is leaving.
	s, f := l.open(l.server.cluster.ctx, keyValue+"Pipe", bothWays,
		"flotilla-hints", "advertised", "flotilla-program", strconv.Itoa(os.Getpid()))
	if f != nil {
		return nil, f
	}
	p := &pipe{stream: s, wake: make(chan struct{}, 1), waiting: map[uint64]*pipedCall{}}
	l.mu.Lock()
	l.pipe = p
	l.mu.Unlock()
	go p.send()
	go p.receive()
	return p, nil
}

// call encodes the request before it returns, so the pipe never reads the caller's memory later.
func (p *pipe) call(ctx context.Context, request *kv.PipeCall,
	timeout time.Duration) (*kv.PipeReply, *failure) {
	defer p.endIfIdle()
	request.Id, request.TimeoutUs = p.ids.Add(1), uint64(timeout.Microseconds())+1
	data, f := encode(&kv.PipeRequest{Calls: []*kv.PipeCall{request}})
	if f != nil {
		return nil, f
	}
	call := &pipedCall{id: request.Id, data: data, timeout: timeout,
		reply: make(chan *kv.PipeReply, 1)}
	p.enqueue(call)
	timer := time.NewTimer(withGrace(timeout))
	defer timer.Stop()
	select {
	case reply := <-call.reply:
		if reply != nil {
			return reply, failureIn(reply)
		}
		cause := *p.cause()
		f = &cause
	case <-timer.C:
		f = p.stream.link.silence()
	case <-ctx.Done():
		f = cancelled(ctx, true)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.waiting, call.id)
	call.data = nil // it may stay in the queue of a pipe that is stuck
	// A server without this method has read no call. Any other end says nothing about them.
	f.inDoubt = call.sent && f.code != codes.Unimplemented
	return nil, f
}

// enqueue also judges the pipe by its progress, since callers that cancel early never time out.
func (p *pipe) enqueue(call *pipedCall) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.due.IsZero() && time.Now().After(p.due) {
		p.breakLocked(p.stream.link.silence())
	}
	if p.broken != nil {
		call.reply <- nil
		return
	}
	p.waiting[call.id] = call
	p.unsent = append(p.unsent, call)
	p.wakeSender()
}

func (p *pipe) wakeSender() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *pipe) send() {
	defer p.stream.close()
	for range p.wake {
		runtime.Gosched() // callers that are ready to run join this batch
		for batch := p.takeBatch(); len(batch) > 0; batch = p.takeBatch() {
			if f := p.stream.send(batch); f != nil {
				p.end(f)
			}
		}
		if p.cause() != nil {
			return
		}
	}
}

// takeBatch joins messages by appending their bytes. It skips calls whose callers have left.
func (p *pipe) takeBatch() (batch encoded) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for ; len(p.unsent) > 0; p.unsent = p.unsent[1:] {
		call := p.unsent[0]
		if p.waiting[call.id] == nil {
			continue
		}
		if len(batch) > 0 && len(batch)+len(call.data) > batchBytes {
			break
		}
		batch, call.data, call.sent = append(batch, call.data...), nil, true
		due := now.Add(greater(withGrace(call.timeout), pipeSilenceMin))
		if p.due.IsZero() || due.Before(p.due) {
			p.due = due
		}
	}
	return batch
}

func (p *pipe) receive() {
	for {
		var message kv.PipeResponse
		if f := p.stream.receive(&message); f != nil {
			p.end(f)
			return
		}
		p.mu.Lock()
		p.due = time.Time{}
		for _, reply := range message.Replies {
			if call := p.waiting[reply.Id]; call != nil {
				delete(p.waiting, reply.Id)
				call.reply <- reply
			}
		}
		p.mu.Unlock()
		if l := p.stream.link; message.Leaving && !l.retired.Load() {
			l.server.moveOn()
			l.retire()
		}
	}
}

func (p *pipe) cause() *failure {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.broken
}

func (p *pipe) end(cause *failure) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.breakLocked(cause)
}

// endIfIdle lets a retired link close.
func (p *pipe) endIfIdle() {
	if !p.stream.link.retired.Load() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) == 0 {
		p.breakLocked(p.stream.link.closed())
	}
}

func (p *pipe) breakLocked(cause *failure) {
	if p.broken != nil {
		return
	}
	for _, call := range p.waiting {
		call.reply <- nil
	}
	p.broken, p.waiting, p.unsent = cause, nil, nil
	p.stream.close()
	p.wakeSender()
}

// failureIn returns nil if the call has succeeded. A reply's code always comes from the server.
func failureIn(reply *kv.PipeReply) *failure {
	code := codes.Code(reply.GetCode())
	if code == codes.OK {
		return nil
	}
	f := &failure{code: code, text: reply.Text, standby: reply.Reason == kv.Reason_REASON_STANDBY,
		pause: time.Duration(reply.RetryAfterUs) * time.Microsecond, ofServer: true}
	f.inDoubt = !f.final() && reply.Reason != kv.Reason_REASON_NOT_WRITTEN &&
		code != codes.ResourceExhausted && code != codes.Unavailable &&
		code != codes.DeadlineExceeded
	return f
}

// withGrace leaves time for the server's own answer at the deadline, which says more than silence.
func withGrace(timeout time.Duration) time.Duration {
	return timeout + lesser(timeout/2, 500*time.Millisecond)
}
