// The calls of a pipe, from their caller to the stream and back.
//
// Most replies come within milliseconds. So a caller may first wait without a timer of its own: one
// timer of the pipe wakes all that have waited for long.

package flotilla

import (
	"context"
	"runtime"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

const (
	// The server ends the stream at a message with over 65,536 list elements. Each takes at least
	// two bytes, so a batch of this size has room for one more call.
	batchBytes = 64 << 10
	// gRPC takes so much without waiting, on a stream on which all earlier calls are answered.
	directBytes = 16 << 10
	quickTime   = 10 * time.Millisecond // a call is quick for this long, or up to twice that
)

// A pipedCall is one attempt. The mutex of its pipe guards the last three fields.
type pipedCall struct {
	pipe    *pipe
	id      uint64
	isUnary bool
	replies chan *kv.PipeReply    // has room for a heartbeat, the reply, and a nil that only wakes
	coming  chan *kv.ScanResponse // nil: nobody waits for the announcement of its page

	packed    []byte // nil once it may have been sent
	isQuick   bool   // its caller has no timer, and does not watch the pipe
	wasTicked bool
}

// Under comingKey, the context of a scan may have a channel for the announcements of its page.
type comingKey struct{}

// call makes one attempt, and waits for its reply.
func (p *pipe) call(ctx context.Context, request *kv.PipeCall,
	timeout time.Duration) (*kv.PipeReply, *failure) {
	c, f := p.begin(ctx, request, timeout, false)
	if f != nil {
		return nil, f
	}
	return c.await(ctx, timeout)
}

// begin hands a call to the pipe. The caller must go on with await, unless it is quick and
// awaitQuickly has the reply.
func (p *pipe) begin(ctx context.Context, request *kv.PipeCall, timeout time.Duration,
	isQuick bool) (*pipedCall, *failure) {
	if ctx.Err() != nil {
		return nil, cancelled(ctx)
	}
	c := &pipedCall{pipe: p, id: p.ids.Add(1), isUnary: request.GetUnary() != nil,
		replies: make(chan *kv.PipeReply, 3), isQuick: isQuick}
	if request.GetScan() != nil {
		c.coming, _ = ctx.Value(comingKey{}).(chan *kv.ScanResponse)
	}
	packed, err := packCall(&kv.PipeCall{Id: c.id, TimeoutUs: uint64(timeout.Microseconds()) + 1,
		Request: request.Request})
	if err != nil {
		return nil, &failure{kind: ErrInvalid, text: err.Error()}
	}
	if len(packed) > messageBytesMax {
		return nil, tooLarge
	}
	c.packed = packed
	p.enqueue(c)
	return c, nil
}

// post sends a call whose reply nobody needs.
func (p *pipe) post(request *kv.PipeCall) {
	request.Id = p.ids.Add(1)
	if packed, err := packCall(request); err == nil { // the server's own deadline makes up for it
		p.enqueue(&pipedCall{pipe: p, id: request.Id, packed: packed})
	}
}

// enqueue leaves the call to the pipe's sender. A lone caller saves that hand-over.
func (p *pipe) enqueue(c *pipedCall) {
	p.mu.Lock()
	if c.replies != nil {
		p.waiting[c.id] = c
	}
	if c.isQuick && !p.isTicking {
		p.isTicking = true
		time.AfterFunc(quickTime, p.tick)
	}
	isAlone := p.stream != nil && !p.isSending && p.unanswered == 0 && p.isCalm &&
		len(c.packed) <= directBytes
	p.queue = append(p.queue, c)
	wakes := !p.isSending
	p.isSending = true
	p.mu.Unlock()
	if isAlone && !p.sendBatch() {
		return
	}
	if wakes {
		p.wake <- struct{}{}
	}
}

// send is the goroutine that sends whenever it is woken, until the queue is empty.
func (p *pipe) send() {
	for {
		select {
		case <-p.wake:
		case <-p.broken:
			return
		}
		runtime.Gosched() // callers that are ready to run join this batch
		for p.sendBatch() {
		}
	}
}

// sendBatch sends the first calls of the queue as one message. It returns whether more wait.
// Otherwise it clears isSending, which its caller has set or was woken for.
func (p *pipe) sendBatch() bool {
	p.mu.Lock()
	var message []byte
	count := 0
	for ; count < len(p.queue) && len(message) < batchBytes; count++ {
		c := p.queue[count]
		if count == 0 {
			message = c.packed
		} else {
			message = append(message, c.packed...)
		}
		c.packed, p.queue[count] = nil, nil
	}
	p.queue = p.queue[count:]
	p.unanswered += count
	p.mu.Unlock()
	if count > 0 {
		if p.owedSince.Load() == nil {
			now := time.Now()
			p.owedSince.CompareAndSwap(nil, &now)
		}
		p.stream.sendPacked(message)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isSending = len(p.queue) > 0
	return p.isSending
}

// deliver hands out replies. It never blocks, since a heartbeat leaves room for the reply.
func (p *pipe) deliver(replies []*kv.PipeReply) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(replies) > 0 {
		p.isCalm = p.unanswered == 1
	}
	for _, reply := range replies {
		c := p.waiting[reply.Id]
		if reply.GetTransact().GetHeartbeat() {
			if c != nil && len(c.replies) == 0 {
				c.replies <- reply
			}
			continue
		}
		p.unanswered--
		if c != nil {
			delete(p.waiting, reply.Id)
			c.replies <- reply
		}
	}
}

// announce tells a scan where its page will end. It never blocks.
func (p *pipe) announce(head *kv.PipeReply) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.waiting[head.Id]; c != nil && head.GetScan() != nil {
		select {
		case c.coming <- head.GetScan():
		default:
		}
	}
}

// tick wakes the quick calls that have waited since the last tick.
func (p *pipe) tick() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isTicking = false
	for _, c := range p.waiting {
		if c.isQuick && c.wasTicked {
			c.isQuick = false
			c.replies <- nil
		}
		c.wasTicked = true
		p.isTicking = p.isTicking || c.isQuick
	}
	if p.isTicking {
		time.AfterFunc(quickTime, p.tick)
	}
}

// awaitQuickly returns the reply if that comes soon, and has a response. Otherwise it returns nil.
func (c *pipedCall) awaitQuickly(ctx context.Context) *kv.PipeReply {
	select {
	case reply := <-c.replies:
		if reply.GetCode() == uint32(codes.OK) && reply.GetResponse() != nil {
			return reply
		}
		if reply != nil {
			c.replies <- reply
		}
	case <-ctx.Done():
	}
	return nil
}

// await waits for the reply. Each heartbeat of a transaction's call begins the timeout anew.
func (c *pipedCall) await(ctx context.Context, timeout time.Duration) (*kv.PipeReply, *failure) {
	p := c.pipe
	if !c.isUnary { // the server answers a unary call ahead of its deadline
		timeout = withGrace(timeout)
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	var f *failure
	for f == nil || len(c.replies) > 0 {
		select {
		case reply := <-c.replies:
			if reply != nil && !reply.GetTransact().GetHeartbeat() {
				return reply, failureIn(reply)
			}
			if reply != nil && f == nil {
				restart(timer, timeout)
			}
		case <-p.broken:
			f = p.cause
		case <-timer.C:
			f = p.link.givenUp(ctx)
		case <-ctx.Done():
			f = p.link.givenUp(ctx)
			p.retireIfSilent()
		}
	}
	own := *f // all calls of the pipe share p.cause
	// A server without this method has read no call. Any other end says nothing about them.
	own.inDoubt = c.giveUp() && f.code != codes.Unimplemented
	return nil, &own
}

// giveUp takes the call back, and returns whether it may have been sent.
func (c *pipedCall) giveUp() bool {
	p := c.pipe
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.waiting, c.id)
	if c.packed == nil {
		return true
	}
	for at, queued := range p.queue {
		if queued == c {
			p.queue = append(p.queue[:at], p.queue[at+1:]...)
			break
		}
	}
	return false
}
