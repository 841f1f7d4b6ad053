// Concurrent calls share one stream, and those that wait together share a message.

package flotilla

import (
	"context"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
	"github.com/golang/protobuf/proto"
	"google.golang.org/grpc/codes"
)

const (
	keyBytesMax = 4096
	partsMax    = 10_000 // keys or steps of one call
)

type pipe struct {
	link      *link
	ids       atomic.Uint64
	wake      chan struct{}             // for the sender, from whoever has set isSending
	owedSince atomic.Pointer[time.Time] // nil: the server owes no message
	servedAt  atomic.Pointer[time.Time] // when the server of a route last showed that it serves
	answered  chan struct{}             // closed once the headers have come, or never will
	methods   []string                  // the unary ones that its server takes; set before that
	transacts bool                      // its server takes the steps of transactions; likewise
	clusterID uint64                    // of its server, or 0; likewise
	node      uint64                    // likewise
	broken    chan struct{}
	cause     *failure // set before broken is closed

	mu         sync.Mutex
	stream     *stream               // nil until it is open
	waiting    map[uint64]*pipedCall // by id
	queue      []*pipedCall          // that are yet to be sent
	unanswered int                   // calls that were sent
	isSending  bool                  // one goroutine works through the queue
	isCalm     bool                  // the last reply was the only one that the server owed
	isTicking  bool                  // a tick is planned
}

// openPipe returns the link's pipe, or a new one if that has broken. A route keeps its first,
// since the next might reach another server.
func (l *link) openPipe() *pipe {
	l.pipeMu.Lock()
	defer l.pipeMu.Unlock()
	if l.pipe == nil || isClosed(l.pipe.broken) && l.route == nil {
		l.pipe = &pipe{link: l, wake: make(chan struct{}, 1),
			waiting:  map[uint64]*pipedCall{},
			answered: make(chan struct{}), broken: make(chan struct{})}
		go l.pipe.run()
	}
	return l.pipe
}

// isOpen tells whether the server's headers have come, and the pipe has not broken.
func (p *pipe) isOpen() bool { return isClosed(p.answered) && !isClosed(p.broken) }

// takes tells whether the pipe is open, and its server has listed this unary method.
func (p *pipe) takes(method string) bool {
	if !p.isOpen() {
		return false
	}
	for _, listed := range p.methods {
		if listed == method {
			return true
		}
	}
	return false
}

// callUnary is like link.call, for a method that the pipe takes.
func (p *pipe) callUnary(ctx context.Context, method string, request, answer proto.Message,
	timeout time.Duration) *failure {
	packed, err := proto.Marshal(request)
	if err != nil {
		return &failure{kind: ErrInvalid, text: err.Error()}
	}
	call := &kv.PipeCall_Unary{Unary: &kv.UnaryCall{Method: method, Request: packed}}
	reply, f := p.call(ctx, &kv.PipeCall{Request: call}, timeout)
	switch {
	case f == nil:
		if reply.Response == nil || proto.Unmarshal(reply.GetUnary(), answer) != nil {
			return p.link.failed(codes.Internal, "the reply cannot be read")
		}
	case reply != nil:
		f.text = p.link.address + ": " + f.text
		f.inDoubt = f.kind == nil && reply.Reason != kv.Reason_REASON_NOT_WRITTEN
	case f.code != codes.DeadlineExceeded: // the code that ends a pipe is no answer to this call
		f.code, f.kind = codes.Unavailable, nil
	}
	return f
}

// retireIfSilent retires the link if the server has owed a message for too long. Callers that
// cancel early never time out, so they would otherwise stay with a frozen server.
func (p *pipe) retireIfSilent() {
	since := p.owedSince.Load()
	patience := withGrace(attemptTime)
	if p.link.route != nil {
		patience = silenceTime
	}
	if since != nil && time.Since(*since) > patience {
		p.link.retire()
	}
}

// run is the pipe's goroutine. It opens the stream, and hands out replies until that breaks.
func (p *pipe) run() {
	defer close(p.broken)
	hints := "all"
	if len(p.link.cluster.addresses) == 1 && p.link.route == nil {
		hints = "advertised" // no other could be followed
	}
	s, f := p.link.open(p.link.ctx, keyValue+"Pipe", piping,
		"flotilla-hints", hints, "flotilla-program", strconv.Itoa(os.Getpid()))
	if f != nil {
		p.cause = f
		close(p.answered)
		return
	}
	defer s.close()
	p.mu.Lock()
	p.stream = s
	p.mu.Unlock()
	go p.send()
	p.methods = s.header("flotilla-methods")
	p.transacts = s.header("flotilla-transactions")[0] == "1"
	p.clusterID, p.node = s.number("flotilla-cluster"), s.number("flotilla-node")
	p.link.cluster.leaders.opened(p)
	close(p.answered)
	for {
		var message kv.PipeResponse
		if f := s.receive(&message); f != nil {
			if f.code == codes.InvalidArgument {
				f.kind = nil // not final: the server lacks a field, perhaps of another call
			}
			p.cause = f
			return
		}
		p.owedSince.Store(nil)
		p.noteRouting(&message)
		p.deliver(message.Replies)
		if message.Coming != nil {
			p.announce(message.Coming)
		}
		if message.Leaving {
			p.link.retire()
		}
	}
}

// noteRouting takes the hints of a message, and notes whether it shows a server that serves.
func (p *pipe) noteRouting(message *kv.PipeResponse) {
	serves := message.Serving
	for _, reply := range message.Replies {
		code := codes.Code(reply.Code)
		serves = serves || code != codes.Unavailable && code != codes.DeadlineExceeded
		if reply.Hint != nil {
			p.link.cluster.leaders.learn(p, reply.Hint)
		}
	}
	if serves && p.link.route != nil {
		now := time.Now()
		p.servedAt.Store(&now)
	}
}

// failureIn returns the failure in a reply, or nil if the call has succeeded. A reply's code comes
// from the server, never from a proxy or from gRPC, so some codes prove that nothing was written.
func failureIn(reply *kv.PipeReply) *failure {
	code := codes.Code(reply.GetCode())
	if code == codes.OK {
		return nil
	}
	f := &failure{
		code:  code,
		kind:  finalKinds[code],
		text:  reply.Text,
		pause: time.Duration(reply.RetryAfterUs) * time.Microsecond,
	}
	if kind := kindsByReason[reply.Reason]; kind != nil {
		f.kind = kind
	}
	switch code {
	case codes.ResourceExhausted, codes.Unavailable, codes.DeadlineExceeded:
		f.inDoubt = false
	default:
		f.inDoubt = !f.final() && reply.Reason != kv.Reason_REASON_NOT_WRITTEN
	}
	return f
}

// withGrace leaves time for the server's own answer at the deadline, which says more than silence.
func withGrace(timeout time.Duration) time.Duration {
	return timeout + lesser(timeout/2, 500*time.Millisecond)
}
