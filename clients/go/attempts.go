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
	// With so much time left, it does not matter if a call notices its delay one tick late.
	quickLeftMin = 50 * quickTime
	forever      = 100 * 365 * 24 * time.Hour
)

// attempts has the time of one call, and knows whether one of its attempts may have written.
type attempts struct {
	client   *Client
	ctx      context.Context
	deadline time.Time
	each     time.Duration // after which an attempt is overdue, unless all answers are so slow
	waitEnd  time.Time     // until then, the server is asked to wait before it answers
	pauses   int           // so far; each doubles the range of the next

	leaderOf *string // the key whose leader should get the next attempt; nil: it goes home

	write   *kv.WriteRequest // nil if the call changes nothing
	ownsID  bool             // the client has made up its request id
	anchor  []byte           // where the outcome of the write can be asked for
	same    string           // of a ledger's call: words for what a repeat must have
	inDoubt bool             // an attempt that has failed may have written all the same
	lacking int              // servers that do not have the method
	last    *failure         // the one to report: the last that says more than "too late"
	ofProxy *failure         // the last that came from a proxy
	err     error            // the call ends with this before its first attempt
}

// reading begins a call that changes nothing, and so is never in doubt.
func (c *Client) reading(ctx context.Context) *attempts {
	timeout := c.config.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	return c.trying(ctx, timeout)
}

// changing begins a change that has no request id.
func (c *Client) changing(ctx context.Context) *attempts {
	a := c.reading(ctx)
	a.write = &kv.WriteRequest{}
	return a
}

// writing begins a write. It makes up a request id, unless the options give an id or a key.
func (c *Client) writing(ctx context.Context, steps []Step, options ...Option) *attempts {
	a := c.writingUnnamed(ctx, steps, options)
	if a.ownsID {
		a.write.RequestId = newRequestID()
	}
	return a
}

// writingUnnamed is like writing, but leaves it to the caller to make up the request id.
func (c *Client) writingUnnamed(ctx context.Context, steps []Step, options []Option) *attempts {
	a := c.changing(ctx)
	w := withSteps(a.write, steps...)
	for _, option := range options {
		option(w)
	}
	for _, given := range [][]byte{w.IdempotencyKey, w.Fingerprint, w.Scope, w.RequestId} {
		a.require(given == nil || len(given) > 0, // a forgotten key must not pass for no key
			"an idempotency key, a fingerprint, a scope or a request id cannot be empty")
	}
	for _, guard := range w.Guards {
		a.require(guard.Condition != nil, noCondition)
	}
	for _, operation := range w.Operations {
		a.require(!lacksEnd(operation), noEnd)
	}
	a.ownsID = w.RequestId == nil && w.IdempotencyKey == nil
	return a
}

// trying begins a call with this much time. An attempt is overdue after half of that or sooner, so
// that a silent server does not take it all.
func (c *Client) trying(ctx context.Context, timeout time.Duration) *attempts {
	return &attempts{
		client:   c,
		ctx:      ctx,
		deadline: time.Now().Add(timeout),
		each:     lesser(attemptTime, greater(timeout/2, attemptTimeMin)),
	}
}

// require checks an argument. After a check that fails, the call is invalid and makes no attempt.
func (a *attempts) require(holds bool, otherwise string) {
	if !holds && a.err == nil {
		a.err = invalid("%s", otherwise)
	}
}

func (a *attempts) left() time.Duration {
	return greater(time.Until(a.deadline), time.Millisecond)
}

// wait returns how long the server may still hold its answer back, as it does for a lock.
func (a *attempts) wait() time.Duration { return greater(time.Until(a.waitEnd), 0) }

// patience returns the time after which an attempt is overdue.
func (a *attempts) patience() time.Duration {
	return greater(a.each, 2*time.Duration(a.client.pace.usual.Load()))
}

// share is like patience, but ends with the call's time.
func (a *attempts) share() time.Duration { return lesser(a.patience(), a.left()) }

// limit returns how long an attempt in a race may go on, even when it is overdue.
func (a *attempts) limit() time.Duration { return lesser(a.left(), attemptTimeMax) }

func (a *attempts) lengthen() { a.each = lesser(2*a.each, attemptTimeMax) }

// nextPause returns a random pause before the next attempt, and whether time is left for that.
func (a *attempts) nextPause(atLeast time.Duration) (pause time.Duration, hasTime bool) {
	a.pauses++
	jitterMax := 2 * time.Millisecond << lesser(a.pauses, 8)
	pause = atLeast + time.Duration(randomInt63())%jitterMax
	return pause, pause+attemptTimeMin <= a.left()
}

// obstacle returns why no attempt can begin, or nil.
func (a *attempts) obstacle() *failure {
	if a.client.ctx.Err() != nil {
		return closed
	}
	if a.ctx.Err() != nil {
		return cancelled(a.ctx)
	}
	return nil
}

// judge returns the failure as it counts for the call. A missing method is final only once every
// server has been tried.
func (a *attempts) judge(cl *cluster, f *failure) *failure {
	if f != nil && f.code == codes.Unimplemented && a.lacking < len(cl.addresses)-1 {
		a.lacking++
		return &failure{code: codes.Unavailable, text: f.text, inDoubt: f.inDoubt}
	}
	return f
}

// note records the failure of an attempt.
func (a *attempts) note(f *failure) {
	if f.inDoubt && a.write != nil {
		a.inDoubt = true
	}
	if f.code == codes.DeadlineExceeded || f.code == codes.Unknown {
		a.lengthen()
	}
	if f.ofProxy {
		a.ofProxy = f
	}
	if a.saysMore(f) {
		a.last = f
	}
}

// saysMore tells whether the caller should hear of this failure rather than of a.last.
func (a *attempts) saysMore(f *failure) bool {
	if a.last == nil || f.final() {
		return true
	}
	if a.ctx.Err() != nil { // the attempt was only cut short
		return false
	}
	hidesConflict := a.last.kind == ErrConflict && f.kind == ErrUnavailable
	return !hidesConflict
}

// retry is like race for attempts that must run one at a time, in the caller's goroutine.
func (a *attempts) retry(attempt func(*link) *failure) error {
	if a.err != nil {
		return a.err
	}
	for {
		f := a.tryOnce(attempt)
		if f == nil {
			return nil
		}
		a.note(f)
		pause, hasTime := a.nextPause(f.pause)
		if f.final() || !hasTime {
			return a.giveUp()
		}
		if !sleep(a.ctx, pause) {
			return a.giveUp()
		}
	}
}

func (a *attempts) tryOnce(attempt func(*link) *failure) *failure {
	if f := a.obstacle(); f != nil {
		return f
	}
	cluster := a.client.cluster.Load()
	f := cluster.use(a.ctx, a.share(), attempt)
	return a.judge(cluster, f)
}

// giveUp returns the call's error: an UnknownError if an attempt is in doubt, and else a failure.
func (a *attempts) giveUp() error {
	f := &failure{kind: a.last.class(), text: a.last.text, cause: a.last.cause}
	if !f.final() { // the call has ended only because its context or its time has
		f.cause = a.ctx.Err()
		if f.cause == nil {
			f.cause = context.DeadlineExceeded
		}
	}
	if a.ofProxy != nil && a.ofProxy.text != f.text {
		f.text += "; before that, " + a.ofProxy.text
	}
	if a.inDoubt && a.same != "" {
		return unknownWith(a.same, f)
	}
	if a.inDoubt {
		return unknown(f, a.write, a.anchor)
	}
	return f
}

// unary makes a unary call of the KeyValue service, with retries. The answer is never nil: after an
// error, it is empty.
func unary[Answer any](a *attempts, method string, request proto.Message,
	headers ...string) (*Answer, error) {
	attempt := func(ctx context.Context, l *link, limit time.Duration) (*Answer, *failure) {
		answer := new(Answer)
		f := l.call(ctx, keyValue+method, request, any(answer).(proto.Message), limit, headers...)
		return answer, f
	}
	answer, err := race(a, attempt)
	if err != nil {
		return new(Answer), err
	}
	return answer, nil
}

// beforeTheEnd puts the server's deadline before the call's, since only the server can say what was
// late.
func beforeTheEnd(limit time.Duration) time.Duration {
	return limit - lesser(limit/8, attemptTimeMin)
}

// piped makes a call through the pipe, with retries. The reply is nil after an error. The first
// attempt runs in the caller's goroutine, and joins a race only if it is slow or fails.
func (a *attempts) piped(call *kv.PipeCall) (*kv.PipeReply, error) {
	write := call.GetWrite()
	steps := len(write.GetGuards()) + len(write.GetOperations()) + len(write.GetHoldEnds())
	keys := len(call.GetBatchGet().GetKeys())
	a.require(steps+keys <= partsMax, "the request has over 10,000 keys or steps; split it")
	if a.err != nil || a.left() < quickLeftMin || a.obstacle() != nil {
		return race(a, pipedExchange(call, nil))
	}
	first := &runner[*kv.PipeReply]{}
	first.enter(a)
	if isClosed(first.link.ready) && first.link.failure == nil {
		begun, f := first.link.openPipe().begin(a.ctx, call, beforeTheEnd(a.limit()), true)
		if f == nil {
			if reply := begun.awaitQuickly(a.ctx); reply != nil {
				first.link.users.Done()
				a.client.pace.note(time.Since(first.began))
				return reply, nil
			}
			first.exchange = pipedExchange(call, begun)
		}
	}
	return raceFrom(a, first, pipedExchange(call, nil))
}

// pipedExchange makes an attempt of the call, or waits for one that has begun.
func pipedExchange(call *kv.PipeCall, begun *pipedCall) exchange[*kv.PipeReply] {
	return func(ctx context.Context, l *link, limit time.Duration) (reply *kv.PipeReply, f *failure) {
		if begun != nil {
			reply, f = begun.await(ctx, beforeTheEnd(limit))
		} else {
			reply, f = l.openPipe().call(ctx, call, beforeTheEnd(limit))
		}
		if f == nil && reply.Response == nil {
			return nil, l.failed(codes.Internal, "the reply is empty")
		}
		if f != nil && reply == nil && l.route != nil && isClosed(l.openPipe().broken) {
			return nil, l.failed(codes.Unavailable, "the pipe has ended") // the home may do better
		}
		return reply, f
	}
}

func (a *attempts) pipedWrite(write *kv.WriteRequest) (*kv.WriteResponse, error) {
	reply, err := a.piped(&kv.PipeCall{Request: &kv.PipeCall_Write{Write: write}})
	return reply.GetWrite(), err
}
