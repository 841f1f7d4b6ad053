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
	anchor        []byte           // where the outcome of the write can be asked for
	inDoubt       bool
	lacking       int      // servers that do not have the method
	last, ofProxy *failure // the last that explains anything, and the last of a proxy
	invalid       error    // the call ends with this before its first attempt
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
	return c.writing(ctx, &kv.WriteRequest{})
}

func (c *Client) writing(ctx context.Context, write *kv.WriteRequest) *attempts {
	a := c.reading(ctx)
	a.write = write
	return a
}

func (c *Client) trying(ctx context.Context, timeout time.Duration) *attempts {
	// A silent server must not take all of the time.
	return &attempts{client: c, ctx: ctx, deadline: time.Now().Add(timeout),
		each: lesser(attemptTime, greater(timeout/2, attemptTimeMin))}
}

// unless takes what is wrong with the call's arguments, if anything.
func (a *attempts) unless(invalid error) *attempts {
	a.invalid = invalid
	return a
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

// timeUp adds to an error why the call is not tried again.
func (a *attempts) timeUp(err *notDoneError) error {
	last := notDoneError{err.kind, err.text, either(a.ctx.Err(), context.DeadlineExceeded)}
	if a.ofProxy != nil && a.ofProxy.text != last.text {
		last.text += "; before that, " + a.ofProxy.text
	}
	return &last
}

// try makes one attempt.
func (a *attempts) try(ctx context.Context, attempt func(*link) *failure) *failure {
	c := a.client
	if c.asked != nil {
		await(ctx, a.share(), c.asked)
	}
	if c.ctx.Err() != nil {
		return closed
	}
	if ctx.Err() != nil {
		return cancelled(ctx)
	}
	return a.note(c.cluster.Load().use(ctx, a.share(), attempt))
}

// note takes in the end of an attempt.
func (a *attempts) note(f *failure) *failure {
	if f == nil {
		return nil
	}
	if f.code == codes.Unimplemented && a.lacking < len(a.client.cluster.Load().addresses)-1 {
		a.lacking++ // that is final only when all servers lack the method
		return &failure{code: codes.Unavailable, text: f.text}
	}
	a.inDoubt = a.inDoubt || f.inDoubt && a.write != nil
	if f.code == codes.DeadlineExceeded || f.code == codes.Unknown {
		a.each = lesser(2*a.each, attemptTimeMax)
	}
	if f.ofProxy {
		a.ofProxy = f
	}
	return f
}

// retry repeats the attempt until it succeeds, fails for good, or the time is up.
func (a *attempts) retry(attempt func(*link) *failure) error {
	for a.invalid == nil {
		f := a.try(a.ctx, attempt)
		if f == nil {
			return nil
		}
		if a.last == nil || a.ctx.Err() == nil || f.final() { // the context's end explains nothing
			a.last = f
		}
		var err error = a.last.notDone()
		if !f.final() {
			if a.pause(f.pause) {
				continue
			}
			err = a.timeUp(a.last.notDone())
		}
		if a.inDoubt {
			return unknown(err, a.write.RequestId, a.write.IdempotencyKey, a.anchor)
		}
		return err
	}
	return a.invalid
}

func unary[Answer any](a *attempts, method string, request proto.Message) (*Answer, error) {
	answer := new(Answer)
	return answer, a.retry(func(l *link) *failure {
		return l.call(a.ctx, keyValue+method, request, any(answer).(proto.Message), a.share())
	})
}

func (a *attempts) piped(call *kv.PipeCall) (reply *kv.PipeReply, err error) {
	write := call.GetWrite()
	steps := len(write.GetGuards()) + len(write.GetOperations()) + len(write.GetHoldEnds())
	if steps+len(call.GetBatchGet().GetKeys()) > partsMax {
		return nil, invalid("the request has over 10,000 keys or steps; split it")
	}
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
