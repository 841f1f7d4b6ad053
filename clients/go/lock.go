package flotilla

import (
	"context"
	"errors"
	"fmt"
	"time"

	kv "example.org/flotilla/flotillav1"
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
	lease *Lease          // its end also takes a waiter out of the line
	lost  context.Context // ends when the key has changed, or at Unlock
	lose  context.CancelFunc
}

// Lock waits in line for the key until ctx ends, and then holds it until Unlock. If its turn does
// not come in time, the error is ErrConflict. Its options are Wait, TTL and LockValue.
func (c *Client) Lock(ctx context.Context, key string, options ...Option) (*Lock, error) {
	o := gather(options, "Wait TTL LockValue")
	if deadline, ok := ctx.Deadline(); ok { // the last answer and the revocation need time too
		left := time.Until(deadline)
		o.wait = lesser(o.wait, left-lesser(left/4, 250*time.Millisecond))
	}
	deadline, err := time.Now().Add(o.wait), o.err
	for err == nil || ReasonOf(err) == ReasonEnded { // an outage may have ended the lease
		l := &Lock{key: key}
		if l.lease, err = c.Grant(ctx, either(o.ttl, lockTTL)); err != nil {
			continue
		}
		if err = l.acquire(ctx, o.value, deadline); err == nil {
			l.lost, l.lose = context.WithCancel(c.ctx)
			go l.watch()
			return l, nil
		}
		l.leave(ctx)
	}
	return nil, err
}

// Token returns the fencing token. Each holder has a greater one than those before it.
func (l *Lock) Token() Version { return l.token }

// Guard refuses a write once the lock is lost.
func (l *Lock) Guard() Guard { return IfVersion(l.key, l.token) }

// Held tells whether the lease is alive, and the key has not been seen to change. It lags behind
// the cluster, so only Guard protects a write.
func (l *Lock) Held() bool { return l.lease.Alive() && l.lost.Err() == nil }

// Unlock gives the key up. If the call fails, the lock ends with its TTL.
func (l *Lock) Unlock(ctx context.Context) error {
	l.lose()
	return l.lease.Revoke(ctx)
}

func (l *Lock) acquire(ctx context.Context, value []byte, deadline time.Time) (err error) {
	for err == nil && l.token == 0 {
		err = l.standInLine(ctx, value, greater(lesser(time.Until(deadline), lockRound), 0))
		if err == nil && l.token == 0 && time.Until(deadline) <= 0 {
			err = &notDoneError{ErrConflict, fmt.Sprintf("%q is still locked", l.key),
				context.DeadlineExceeded}
		}
	}
	if err == nil && !l.lease.Alive() { // the answer may have been a late replay
		err = l.lease.Renew(ctx)
	}
	return err
}

// watch gives the lock up as lost once it cannot tell that the key is unchanged.
func (l *Lock) watch() {
	defer l.lose()
	for c, since := l.lease.client, l.token; ; {
		watch, _ := c.Watch(l.lost, Key(l.key), Since(since)) // with Since, errors come later
		if <-watch.Events(); !errors.Is(watch.Close(), ErrCompacted) {
			return
		}
		rows := c.Scan(l.lost, Key(l.key)) // as after a switch to a standby
		if !rows.Next() || rows.Row().Version != l.token {
			return
		}
		since = rows.Version()
	}
}

// standInLine waits for one round, and sets the token if its turn has come.
func (l *Lock) standInLine(ctx context.Context, value []byte, wait time.Duration) error {
	request := &kv.LockRequest{Lease: int64(l.lease.id), Key: []byte(l.key), Value: value,
		KeepPlace: wait > 0, WaitMs: uint32(toMillis(wait))}
	a := l.lease.client.reading(ctx)
	a.deadline = a.deadline.Add(wait)
	var answer kv.LeaseResponse
	err := a.retry(func(link *link) *failure {
		f := link.call(ctx, keyValue+"Lock", request, &answer, a.share()+wait)
		request.WaitMs, wait = 0, 0 // the other attempts must fit into the time that is left
		return f
	})
	if err == nil && answer.Result == kv.LeaseResponse_NOT_FOUND {
		return leaseEnded()
	}
	if err == nil && answer.Result == kv.LeaseResponse_DONE {
		l.token = Version(answer.Write.GetVersion())
	}
	return err
}

// leave revokes the lease, in the background once the caller's context has ended.
func (l *Lock) leave(ctx context.Context) {
	c := l.lease.client
	revoking, done := context.WithTimeout(c.ctx, lesser(l.lease.ttl, c.config.Timeout))
	go func() {
		defer done()
		_ = l.lease.Revoke(revoking) // otherwise it expires
	}()
	await(ctx, forever, revoking.Done())
}
