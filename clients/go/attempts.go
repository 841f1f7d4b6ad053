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
	each     time.Duration // the time of one attempt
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

func (a *attempts) share() time.Duration { return lesser(a.each, a.left()) }

// pause returns false if no time is left for another attempt.
func (a *attempts) pause(atLeast time.Duration) bool {
	a.pauses++
	d := atLeast + time.Duration(randomInt63())%(2*time.Millisecond<<lesser(a.pauses, 8))
	return d+attemptTimeMin <= a.left() && sleep(a.ctx, d)
}

// try makes one attempt.
func (a *attempts) try(attempt func(*link) *failure) *failure {
	c := a.client
	if c.ctx.Err() != nil {
		return closed
	} else if a.ctx.Err() != nil {
		return cancelled(a.ctx)
	}
	cluster := c.cluster.Load()
	f := cluster.use(a.ctx, a.share(), attempt)
	if f != nil && f.code == codes.Unimplemented && a.lacking < len(cluster.addresses)-1 {
		a.lacking++ // that is final only when all servers lack the method
		return &failure{code: codes.Unavailable, text: f.text, inDoubt: f.inDoubt}
	}
	return f
}

// retry repeats the attempt until it succeeds, fails for good, or the time is up.
func (a *attempts) retry(attempt func(*link) *failure) error {
	for a.err == nil {
		f := a.try(attempt)
		if f == nil {
			return nil
		}
		a.inDoubt = a.inDoubt || f.inDoubt && a.write != nil
		if f.code == codes.DeadlineExceeded || f.code == codes.Unknown {
			a.each = lesser(2*a.each, attemptTimeMax)
		}
		if f.ofProxy {
			a.ofProxy = f
		}
		hidesConflict := a.last != nil && a.last.kind == ErrConflict && f.kind == ErrUnavailable
		if a.last == nil || f.final() || a.ctx.Err() == nil && !hidesConflict {
			a.last = f
		}
		if f.final() || !a.pause(f.pause) {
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
func unary[Answer any](a *attempts, method string, request proto.Message) (*Answer, error) {
	answer := new(Answer)
	return answer, a.retry(func(l *link) *failure {
		return l.call(a.ctx, keyValue+method, request, any(answer).(proto.Message), a.share())
	})
}

func (a *attempts) piped(call *kv.PipeCall) (reply *kv.PipeReply, err error) {
	write := call.GetWrite()
	steps := len(write.GetGuards()) + len(write.GetOperations()) + len(write.GetHoldEnds())
	a.require(steps+len(call.GetBatchGet().GetKeys()) <= partsMax,
		"the request has over 10,000 keys or steps; split it")
	err = a.retry(func(l *link) (f *failure) {
		if reply, f = l.openPipe().call(a.ctx, call, a.share()); f == nil && reply.Response == nil {
			return l.failed(codes.Internal, "the reply is empty")
		}
		return f
	})
	return reply, err
}

func (a *attempts) pipedWrite(write *kv.WriteRequest) (*kv.WriteResponse, error) {
	reply, err := a.piped(&kv.PipeCall{Request: &kv.PipeCall_Write{Write: write}})
	return reply.GetWrite(), err
}
