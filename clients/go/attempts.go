// Retries. Every attempt of a write has the same request id or idempotency key.

package flotilla

import (
	"context"
	"time"

	kv "example.org/flotilla/flotillav1"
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

	write   *kv.WriteRequest // nil if the call changes nothing
	anchor  []byte           // where the outcome of the write can be asked for
	inDoubt bool
	lacking map[*server]bool // those that do not have the method
	ofProxy *failure         // the last one
}

func (c *Client) reading(ctx context.Context) *attempts {
	timeout := c.config.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	return c.trying(ctx, timeout)
}

// writing takes an empty write for a change that has no request id.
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

func (a *attempts) left() time.Duration {
	return greater(time.Until(a.deadline), time.Millisecond)
}

func (a *attempts) share() time.Duration { return lesser(a.each, a.left()) }
func (a *attempts) lengthen()            { a.each = lesser(2*a.each, attemptTimeMax) }

// pause returns false if no time is left for another attempt.
func (a *attempts) pause(atLeast time.Duration) bool {
	a.pauses++
	d := atLeast + time.Duration(randomInt63())%(2*time.Millisecond<<lesser(a.pauses, 8))
	return d+attemptTimeMin <= a.left() && sleep(a.ctx, d)
}

// timeUp adds to an error why the call is not tried again.
func (a *attempts) timeUp(err error) error {
	cause := a.ctx.Err()
	if cause == nil {
		cause = context.DeadlineExceeded
	}
	switch e := err.(type) {
	case *notDoneError:
		text := e.text
		if a.ofProxy != nil && a.ofProxy.text != text {
			text += "; before that, " + a.ofProxy.text
		}
		return &notDoneError{e.kind, text, cause}
	case *UnknownError:
		again := *e
		again.cause = cause
		return &again
	}
	return err
}

// link returns the server in use, and a link to it unless there is a failure.
func (a *attempts) link(ctx context.Context) (*server, *link, *failure) {
	c := a.client
	if !isClosed(c.asked) {
		select {
		case <-c.asked:
		case <-ctx.Done():
		case <-time.After(a.share()):
		}
	}
	s := c.cluster.Load().home()
	if c.ctx.Err() != nil {
		return s, nil, &failure{code: codes.InvalidArgument, text: "the client is closed"}
	}
	if ctx.Err() != nil {
		return s, nil, cancelled(ctx, false)
	}
	l, f := s.link(ctx, a.share())
	return s, l, f
}

// note takes in a failed attempt, and returns the failure as the call should see it.
func (a *attempts) note(s *server, l *link, f *failure) *failure {
	if f.code == codes.Unimplemented { // that is final only when all servers lack the method
		if a.lacking == nil {
			a.lacking = map[*server]bool{}
		}
		if a.lacking[s] = true; len(a.lacking) < len(s.cluster.servers) {
			f = &failure{code: codes.Unavailable, text: f.text}
		}
	}
	a.inDoubt = a.inDoubt || f.inDoubt && a.write != nil
	if f.code == codes.DeadlineExceeded || f.code == codes.Unknown {
		a.lengthen()
	}
	if f.ofProxy {
		a.ofProxy = f
	}
	if f.blameless {
		a.pauses = 0
	}
	s.blame(l, f)
	return f
}

// retry repeats the attempt until it succeeds, fails for good, or the time is up.
func (a *attempts) retry(attempt func(*link) *failure) error {
	var last *failure
	for {
		s, l, f := a.link(a.ctx)
		if f == nil {
			if f = attempt(l); f == nil {
				return nil
			}
		}
		f = a.note(s, l, f)
		if last == nil || a.ctx.Err() == nil || f.final() { // the context's end explains nothing
			last = f
		}
		var err error = last.notDone()
		if !f.final() {
			if a.pause(f.pause) {
				continue
			}
			err = a.timeUp(err)
		}
		if a.inDoubt {
			return unknown(err, a.write.RequestId, a.write.IdempotencyKey, a.anchor)
		}
		return err
	}
}

func (a *attempts) unary(method string, request, answer any) error {
	return a.retry(func(l *link) *failure {
		return l.call(a.ctx, keyValue+method, request, answer, a.share())
	})
}

func (a *attempts) piped(call *kv.PipeCall) (reply *kv.PipeReply, err error) {
	write := call.GetWrite()
	steps := len(write.GetGuards()) + len(write.GetOperations())
	if steps+len(call.GetBatchGet().GetKeys()) > partsMax {
		return nil, invalid("the request has over 10,000 keys or steps; split it")
	}
	needed := clusterVersionFor(write)
	err = a.retry(func(l *link) *failure {
		if needed > l.clusterVersion.Load() { // an older server would end the pipe of all calls
			answer := &kv.WriteResponse{}
			reply = &kv.PipeReply{Response: &kv.PipeReply_Write{Write: answer}}
			f := l.call(a.ctx, keyValue+"Write", write, answer, a.share())
			if f == nil {
				l.clusterVersion.Store(needed)
			}
			return f
		}
		p, f := l.openPipe()
		if f == nil {
			reply, f = p.call(a.ctx, call, a.share())
		}
		if f == nil && reply.Response == nil {
			return l.failure(codes.Internal, "the reply is empty")
		}
		return f
	})
	return reply, err
}

func (a *attempts) pipedWrite(write *kv.WriteRequest) (*kv.WriteResponse, error) {
	reply, err := a.piped(&kv.PipeCall{Request: &kv.PipeCall_Write{Write: write}})
	return reply.GetWrite(), err
}

// clusterVersionFor returns the first version that knows all fields of the write; 0 if all do.
func clusterVersionFor(write *kv.WriteRequest) int32 {
	if len(write.GetFingerprint()) > 0 || write.GetSameSteps() || len(write.GetHoldEnds()) > 0 {
		return 7
	}
	for _, operation := range write.GetOperations() {
		switch action := operation.Action.(type) {
		case *kv.Operation_Max, *kv.Operation_Min:
			return 7
		case *kv.Operation_Add:
			if action.Add.WideDelta != "" || action.Add.Journal || action.Add.MustExist {
				return 7
			}
		}
	}
	if len(write.GetIdempotencyKey()) > 0 {
		return 6
	}
	return 0
}
