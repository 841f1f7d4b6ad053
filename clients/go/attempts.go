// Retries. Every attempt of a write has the same request id or idempotency key.

package flotilla

import (
	"context"
	"time"

	kv "example.org/flotilla/flotillav1"
	"github.com/golang/protobuf/proto"
	"google.golang.org/grpc/codes"
)

const (
	attemptTime    = 4 * time.Second // it doubles whenever an attempt runs out of time
	attemptTimeMax = 600 * time.Second
	// A shorter retry would only replace the real error with a time-out.
	attemptTimeMin = 50 * time.Millisecond
	forever        = 100 * 365 * 24 * time.Hour
)

// attempts has the time of one call, and knows whether one of its attempts may have written.
type attempts struct {
	client   *Client
	ctx      context.Context
	deadline time.Time
	each     time.Duration // after which an attempt is overdue, unless all answers are so slow
	waitEnd  time.Time     // until then, the server is asked to wait before it answers
	pauses   int

	write         *kv.WriteRequest // nil if the call changes nothing
	ownsID        bool             // the client has made up its request id
	anchor        []byte           // where the outcome of the write can be asked for
	inDoubt       bool
	lacking       int      // servers that do not have the method
	last, ofProxy *failure // the last that says more than "too late", and a proxy's
	err           error    // the call ends with this before its first attempt
}

func (c *Client) reading(ctx context.Context) *attempts {
	timeout := c.config.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	return c.trying(ctx, timeout)
}

// changing is for a change that has no request id.
func (c *Client) changing(ctx context.Context) *attempts {
	a := c.reading(ctx)
	a.write = &kv.WriteRequest{}
	return a
}

func (c *Client) writing(ctx context.Context, steps []Step, options ...Option) *attempts {
	a := c.changing(ctx)
	w := withSteps(a.write, steps...)
	for _, option := range options {
		option(w)
	}
	for _, given := range [][]byte{w.IdempotencyKey, w.Fingerprint, w.RequestId} {
		a.require(given == nil || len(given) > 0, // a forgotten key must not pass for no key
			"an idempotency key, a fingerprint or a request id cannot be empty")
	}
	if a.ownsID = w.RequestId == nil && w.IdempotencyKey == nil; a.ownsID {
		w.RequestId = newRequestID()
	}
	return a
}

func (c *Client) trying(ctx context.Context, timeout time.Duration) *attempts {
	// A silent server must not take all of the time.
	return &attempts{client: c, ctx: ctx, deadline: time.Now().Add(timeout),
		each: lesser(attemptTime, greater(timeout/2, attemptTimeMin))}
}

func (a *attempts) require(holds bool, otherwise string) {
	if !holds && a.err == nil {
		a.err = invalid("%s", otherwise)
	}
}

func (a *attempts) left() time.Duration {
	return greater(time.Until(a.deadline), time.Millisecond)
}

func (a *attempts) wait() time.Duration { return greater(time.Until(a.waitEnd), 0) }

func (a *attempts) patience() time.Duration {
	return greater(a.each, 2*time.Duration(a.client.pace.usual.Load()))
}

func (a *attempts) share() time.Duration { return lesser(a.patience(), a.left()) }

// limit is the time of an attempt in a race.
func (a *attempts) limit() time.Duration { return lesser(a.left(), attemptTimeMax) }

func (a *attempts) lengthen() { a.each = lesser(2*a.each, attemptTimeMax) }

// nextPause returns false if no time is left for another attempt.
func (a *attempts) nextPause(atLeast time.Duration) (time.Duration, bool) {
	a.pauses++
	d := atLeast + time.Duration(randomInt63())%(2*time.Millisecond<<lesser(a.pauses, 8))
	return d, d+attemptTimeMin <= a.left()
}

// obstacle returns why no attempt can begin, or nil.
func (a *attempts) obstacle() *failure {
	if a.client.ctx.Err() != nil {
		return closed
	} else if a.ctx.Err() != nil {
		return cancelled(a.ctx)
	}
	return nil
}

// judge takes a method that one server lacks for a final failure only when all servers lack it.
func (a *attempts) judge(cl *cluster, f *failure) *failure {
	if f != nil && f.code == codes.Unimplemented && a.lacking < len(cl.addresses)-1 {
		a.lacking++
		return &failure{code: codes.Unavailable, text: f.text, inDoubt: f.inDoubt}
	}
	return f
}

func (a *attempts) note(f *failure) {
	a.inDoubt = a.inDoubt || f.inDoubt && a.write != nil
	if f.code == codes.DeadlineExceeded || f.code == codes.Unknown {
		a.lengthen()
	}
	if f.ofProxy {
		a.ofProxy = f
	}
	hidesConflict := a.last != nil && a.last.kind == ErrConflict && f.kind == ErrUnavailable
	if a.last == nil || f.final() || a.ctx.Err() == nil && !hidesConflict {
		a.last = f
	}
}

// retry is like race for attempts that must run one at a time, in the caller's goroutine.
func (a *attempts) retry(attempt func(*link) *failure) error {
	for a.err == nil {
		f := a.obstacle()
		if f == nil {
			cluster := a.client.cluster.Load()
			f = a.judge(cluster, cluster.use(a.ctx, a.share(), attempt))
		}
		if f == nil {
			return nil
		}
		a.note(f)
		if pause, hasTime := a.nextPause(f.pause); f.final() || !hasTime || !sleep(a.ctx, pause) {
			return a.giveUp()
		}
	}
	return a.err
}

func (a *attempts) giveUp() error {
	f := &failure{kind: a.last.class(), text: a.last.text, cause: a.last.cause}
	if !f.final() {
		f.cause = either(a.ctx.Err(), context.DeadlineExceeded)
	}
	if a.ofProxy != nil && a.ofProxy.text != f.text {
		f.text += "; before that, " + a.ofProxy.text
	}
	if a.inDoubt {
		return unknown(f, a.write, a.anchor)
	}
	return f
}

// unary returns an empty answer with an error.
func unary[Answer any](a *attempts, method string, request proto.Message,
	headers ...string) (*Answer, error) {
	answer, err := race(a, func(ctx context.Context, l *link,
		limit time.Duration) (*Answer, *failure) {
		answer := new(Answer)
		return answer, l.call(ctx, keyValue+method, request, any(answer).(proto.Message), limit,
			headers...)
	})
	if err != nil {
		answer = new(Answer)
	}
	return answer, err
}

// beforeTheEnd puts the server's deadline before the call's, since only the server can say what was
// late.
func beforeTheEnd(limit time.Duration) time.Duration {
	return limit - lesser(limit/8, attemptTimeMin)
}

func (a *attempts) piped(call *kv.PipeCall) (*kv.PipeReply, error) {
	write := call.GetWrite()
	steps := len(write.GetGuards()) + len(write.GetOperations()) + len(write.GetHoldEnds())
	a.require(steps+len(call.GetBatchGet().GetKeys()) <= partsMax,
		"the request has over 10,000 keys or steps; split it")
	return race(a, func(ctx context.Context, l *link,
		limit time.Duration) (*kv.PipeReply, *failure) {
		reply, f := l.openPipe().call(ctx, call, beforeTheEnd(limit))
		if f == nil && reply.Response == nil {
			return nil, l.failed(codes.Internal, "the reply is empty")
		}
		return reply, f
	})
}

func (a *attempts) pipedWrite(write *kv.WriteRequest) (*kv.WriteResponse, error) {
	reply, err := a.piped(&kv.PipeCall{Request: &kv.PipeCall_Write{Write: write}})
	return reply.GetWrite(), err
}
