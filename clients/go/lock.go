package flotilla

import (
	"context"
	"errors"
	"fmt"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

const (
	lockTTL   = 10 * time.Second
	lockRound = 10 * time.Second // the next call finds out whether the server still serves
)

// A Lock is a key that one holder has, under a lease. A holder that pauses can lose it unawares, so
// add Guard to its writes, or give Token to another system.
type Lock struct {
	key   string
	token Version
	lease *Lease
	stop  context.CancelFunc // ends the watch of the key
	lost  chan struct{}
}

// Lock waits in line for the key until ctx ends, and then holds it until Unlock. If its turn does
// not come in time, the error is ErrConflict. Its options are Wait, TTL and LockValue.
func (c *Client) Lock(ctx context.Context, key string, options ...Option) (*Lock, error) {
	o, err := gather(forLock, options)
	if err != nil {
		return nil, err
	}
	if o.ttl == 0 {
		o.ttl = lockTTL
	}
	if deadline, ok := ctx.Deadline(); ok { // the last answer and the revocation need time too
		left := time.Until(deadline)
		o.wait = lesser(o.wait, left-lesser(left/4, 250*time.Millisecond))
	}
	deadline := time.Now().Add(o.wait)
	for {
		w := &waiter{client: c, ctx: ctx, key: key, value: o.value, deadline: deadline}
		if w.lease, err = c.Grant(ctx, o.ttl); err == nil {
			var token Version
			if token, err = w.acquire(); err == nil {
				return c.newLock(key, token, w.lease), nil
			}
			w.leave()
		}
		if ReasonOf(err) != ReasonEnded { // an outage may have ended the lease
			return nil, err
		}
	}
}

func (c *Client) newLock(key string, token Version, lease *Lease) *Lock {
	ctx, stop := context.WithCancel(c.ctx)
	l := &Lock{key: key, token: token, lease: lease, stop: stop, lost: make(chan struct{})}
	go func() { // without its watch, a holder cannot tell whether it still has the key
		defer close(l.lost)
		if watch, err := c.Watch(ctx, Key(key), Since(token)); err == nil {
			<-watch.Events()
			watch.Close()
		}
	}()
	return l
}

// Token returns the fencing token. Each holder has a greater one than those before it.
func (l *Lock) Token() Version { return l.token }

// Guard refuses a write once the lock is lost.
func (l *Lock) Guard() Guard { return IfVersion(l.key, l.token) }

// Held tells whether the lease is alive, and the key has not been seen to change. It lags behind
// the cluster, so only Guard protects a write.
func (l *Lock) Held() bool { return l.lease.Alive() && !isClosed(l.lost) }

// Unlock gives the key up. If the call fails, the lock ends with its TTL.
func (l *Lock) Unlock(ctx context.Context) error {
	l.stop()
	return l.lease.Revoke(ctx)
}

// A waiter has a lease of its own, whose end takes it out of the line.
type waiter struct {
	client      *Client
	ctx         context.Context
	key         string
	value       []byte
	deadline    time.Time
	lease       *Lease
	mayBeInLine bool
	noLine      bool // the server or the cluster is too old for one
}

func (w *waiter) acquire() (token Version, err error) {
	for token == 0 {
		if w.noLine {
			token, err = w.race()
		} else if token, err = w.standInLine(); w.noLine && err == nil {
			continue
		}
		if err != nil {
			return 0, err
		}
		if token == 0 && time.Until(w.deadline) <= 0 {
			return 0, &notDoneError{ErrConflict, fmt.Sprintf("%q is still locked", w.key),
				context.DeadlineExceeded}
		}
	}
	if !w.lease.Alive() { // the answer may have been a late replay
		err = w.lease.Renew(w.ctx)
	}
	return token, err
}

// leave revokes the lease, in the background once the caller's context has ended.
func (w *waiter) leave() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(w.client.ctx,
			lesser(w.lease.ttl, w.client.config.Timeout))
		defer cancel()
		_ = w.lease.Revoke(ctx) // otherwise it expires
	}()
	select {
	case <-done:
	case <-w.ctx.Done():
	}
}

// standInLine waits for one round, and returns the token or 0.
func (w *waiter) standInLine() (Version, error) {
	wait := greater(lesser(time.Until(w.deadline), lockRound), 0)
	ms, _ := toMillis(wait) // 0 if there is no wait
	request := &kv.LockRequest{Lease: int64(w.lease.id), Key: []byte(w.key), Value: w.value,
		KeepPlace: wait > 0, WaitMs: uint32(ms)}
	a := w.client.reading(w.ctx)
	a.deadline = a.deadline.Add(wait)
	var answer kv.LeaseResponse
	err := a.retry(func(l *link) *failure {
		f := l.call(w.ctx, keyValue+"Lock", request, &answer,
			a.share()+fromMillis(uint64(request.WaitMs)))
		if w.noLine = f != nil && f.code == codes.Unimplemented; w.noLine {
			return nil
		}
		w.mayBeInLine = w.mayBeInLine || f == nil || f.inDoubt
		request.WaitMs = 0 // the other attempts must fit into the time that is left
		return f
	})
	switch {
	case err != nil || w.noLine && !w.mayBeInLine:
		return 0, err
	case w.noLine || answer.Result == kv.LeaseResponse_NOT_FOUND:
		return 0, leaseEnded() // its revocation frees a place that would hold up other waiters
	case answer.Result == kv.LeaseResponse_DONE:
		return Version(answer.Write.GetVersion()), nil
	}
	return 0, nil
}

// race tries for the key where there is no line. If another has it, race waits for its deletion.
func (w *waiter) race() (Version, error) {
	write, _, _ := writeRequest(forWrite, []Step{IfAbsent(w.key), Put(w.key, w.value)}, nil)
	// A put that stays in doubt ends with the lease, so it counts as not done.
	done, err := writeWithLease(w.client.reading(w.ctx), w.lease.id, write)
	if ReasonOf(err) != ReasonGuard {
		return done.Version, err
	}
	holder, err := w.client.get(w.ctx,
		&kv.GetRequest{Key: []byte(w.key), Mode: kv.ReadMode_READ_MODE_SNAPSHOT})
	if !holder.GetFound() {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(w.ctx, lesser(time.Until(w.deadline), w.lease.ttl))
	defer cancel()
	watch, err := w.client.Watch(ctx, Key(w.key), Since(Version(holder.AsOf)))
	if err != nil {
		return 0, err
	}
	<-watch.Events()
	if err := watch.Close(); ctx.Err() == nil && !errors.Is(err, ErrCompacted) {
		return 0, err
	}
	return 0, nil
}
