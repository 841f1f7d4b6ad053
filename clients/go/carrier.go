// How the steps of a run reach their server: on the pipe if the server takes them there, and else
// on a stream of their own.

package flotilla

import (
	"context"
	"time"

	kv "example.org/flotilla/flotillav1"
	"github.com/golang/protobuf/proto"
	"google.golang.org/grpc/codes"
)

const (
	// With its grace, this is three heartbeats. A run that has not begun at a leader loses nothing.
	leaderSilence = time.Second
	uploadTime    = 4 * time.Microsecond // of a byte on a slow link; the server is silent meanwhile
)

// A carrier serves one run, and one goroutine at a time.
type carrier interface {
	// exchange sends the first of the steps, as many as one message takes. It returns their number,
	// also after a failure, and the answer to the last that was done. It fails once the server has
	// been silent for so long. A failure is in doubt if the server may have got the steps.
	exchange(ctx context.Context, steps []*kv.TransactRequest,
		silenceMax time.Duration) (int, *kv.TransactResponse, *failure)
	// close rolls back what is not committed, and does not wait. It may be called again.
	close()
}

// openCarrier sends no step. It does not wait for the headers of a new pipe, which a proxy may hold
// back: until they have come, runs take streams.
func (l *link) openCarrier(ctx context.Context) (carrier, *failure) {
	if p, _ := l.pipeToJoin(false); p.isOpen() && p.transacts {
		return &pipeCarrier{pipe: p, transaction: p.ids.Add(1)}, nil
	}
	s, f := l.open(ctx, keyValue+"Transact", bothWays, "flotilla-heartbeats", "2")
	if f != nil {
		return nil, f
	}
	return streamCarrier{s}, nil
}

// carrierToLeader returns a carrier on the route to the key's leader, or nil if there is none.
func (cl *cluster) carrierToLeader(key []byte) *routeCarrier {
	l := cl.leaders.enter(string(key))
	if l == nil {
		return nil
	}
	p := l.openPipe()
	if !p.transacts {
		l.users.Done()
		return nil
	}
	return &routeCarrier{pipeCarrier: pipeCarrier{pipe: p, transaction: p.ids.Add(1)}}
}

// A routeCarrier is a user of its link until it is closed.
type routeCarrier struct {
	pipeCarrier
	isClosed bool
}

func (c *routeCarrier) exchange(ctx context.Context, steps []*kv.TransactRequest,
	silenceMax time.Duration) (int, *kv.TransactResponse, *failure) {
	if !c.mayBeOpen {
		upload := time.Duration(proto.Size(c.callOf(steps))) * uploadTime
		silenceMax = lesser(silenceMax, leaderSilence+upload)
	}
	return c.pipeCarrier.exchange(ctx, steps, silenceMax)
}

func (c *routeCarrier) close() {
	c.pipeCarrier.close()
	if !c.isClosed {
		c.isClosed = true
		c.pipe.link.users.Done()
	}
}

// blame judges the route by the failure of its run, and returns one that spares the home.
func (c *routeCarrier) blame(ctx context.Context, f *failure) *failure {
	c.pipe.link.blame(ctx, f)
	own := *f
	own.ofRoute = true
	return &own
}

type pipeCarrier struct {
	pipe        *pipe
	transaction uint64
	mayBeOpen   bool // at the server
}

func (c *pipeCarrier) exchange(ctx context.Context, steps []*kv.TransactRequest,
	silenceMax time.Duration) (int, *kv.TransactResponse, *failure) {
	reply, f := c.pipe.call(ctx, c.callOf(steps), silenceMax)
	answer := reply.GetTransact()
	if f == nil && answer == nil {
		f = c.pipe.link.failed(codes.Internal, "the reply is empty")
	}
	if f != nil {
		c.mayBeOpen = c.mayBeOpen || f.inDoubt || reply != nil
		if reply == nil && f.code != codes.DeadlineExceeded && isClosed(c.pipe.broken) {
			f.code, f.kind = codes.Unavailable, nil // the code that ends a pipe is no answer
		}
		return len(steps), nil, f
	}
	c.mayBeOpen = answer.Outcome.GetState() == kv.Outcome_OPEN
	answer.SendsHeartbeats = true // a pipe has them without asking
	return len(steps), answer, nil
}

func (c *pipeCarrier) close() {
	if c.mayBeOpen {
		c.mayBeOpen = false
		c.pipe.post(c.callOf(nil))
	}
}

func (c *pipeCarrier) callOf(steps []*kv.TransactRequest) *kv.PipeCall {
	call := &kv.TransactCall{Transaction: c.transaction, Steps: steps}
	return &kv.PipeCall{Request: &kv.PipeCall_Transact{Transact: call}}
}

type streamCarrier struct{ stream *stream }

func (c streamCarrier) exchange(ctx context.Context, steps []*kv.TransactRequest,
	silenceMax time.Duration) (int, *kv.TransactResponse, *failure) {
	step := steps[0]
	if f := unsendable(ctx, step); f != nil {
		return 1, nil, f
	}
	answer := &kv.TransactResponse{}
	f := c.stream.exchange(ctx, step, answer, withGrace(silenceMax))
	for f == nil && answer.Heartbeat {
		f = c.stream.exchange(ctx, nil, answer, withGrace(silenceMax))
	}
	if f != nil {
		f.inDoubt = true // whatever its code, the step may have arrived
		return 1, nil, f
	}
	return 1, answer, nil
}

func (c streamCarrier) close() { c.stream.close() }
