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
	Token Version // each holder has a greater one than those before it
	key   string
	lease *Lease          // its end also takes a waiter out of the line
	lost  context.Context // ends when the key has changed, or at Unlock
	lose  context.CancelFunc
}

// LockOptions say how a lock is taken.
type LockOptions struct {
	Wait  time.Duration // in line; 0 sets no limit, and a negative one takes only a free lock
	TTL   time.Duration // by which the lock outlives a dead holder; 0 stands for 10 seconds
	Value []byte        // of the key, such as the name of its holder
}

// Lock waits in line for the key until ctx ends, and then holds it until Unlock. If its turn does
// not come in time, the error is ErrConflict. The options may be nil.
func (c *Client) Lock(ctx context.Context, key string, options *LockOptions) (*Lock, error) {
	if options == nil {
		options = &LockOptions{}
	}
	deadline := time.Now().Add(timeInLine(ctx, options.Wait))
	for {
		l, err := c.lockWithNewLease(ctx, key, options, deadline)
		// An outage may end the lease of a waiter, which then gets in line again.
		if err != errLeaseEnded {
			return l, err
		}
	}
}

// timeInLine returns how long Lock may wait, given the option Wait.
func timeInLine(ctx context.Context, wait time.Duration) time.Duration {
	if wait == 0 || wait > forever {
		wait = forever
	}
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline)
		reserve := lesser(left/4, 250*time.Millisecond) // for the last answer and the revocation
		wait = lesser(wait, left-reserve)
	}
	return wait
}

// lockWithNewLease grants a lease, and waits in line under it until the deadline.
func (c *Client) lockWithNewLease(ctx context.Context, key string, options *LockOptions,
	deadline time.Time) (*Lock, error) {
	ttl := options.TTL
	if ttl == 0 {
		ttl = lockTTL
	}
	lease, err := c.Grant(ctx, ttl)
	if err != nil {
		return nil, err
	}
	l := &Lock{key: key, lease: lease}
	if err := l.acquire(ctx, options.Value, deadline); err != nil {
		l.leaveLine(ctx)
		return nil, err
	}
	l.lost, l.lose = context.WithCancel(c.ctx)
	go l.watch()
	return l, nil
}

// leaveLine revokes the lease of a waiter. If that is slow or ctx ends, the revocation goes on in
// the background.
func (l *Lock) leaveLine(ctx context.Context) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = l.lease.Revoke(l.lease.client.ctx) // if that fails, the lease expires
	}()
	await(ctx, attemptTime, done)
}

// Guard refuses a write once the lock is lost.
func (l *Lock) Guard() Guard { return IfVersion(l.key, l.Token) }

// Held tells whether the lease is alive, and the key has not been seen to change. It lags behind
// the cluster, so only Guard protects a write.
func (l *Lock) Held() bool { return l.lease.Alive() && l.lost.Err() == nil }

// Unlock gives the key up. If the call fails, the lock ends with its TTL.
func (l *Lock) Unlock(ctx context.Context) error {
	l.lose()
	return l.lease.Revoke(ctx)
}

// acquire stands in line, a round at a time, until it has the token.
func (l *Lock) acquire(ctx context.Context, value []byte, deadline time.Time) error {
	for {
		wait := greater(lesser(time.Until(deadline), lockRound), 0)
		answer, err := l.round(ctx, value, wait)
		if err != nil {
			return err
		}
		switch answer.Result {
		case kv.LeaseResponse_DONE:
			l.Token = Version(answer.Write.GetVersion())
			if l.lease.Alive() {
				return nil
			}
			return l.lease.Renew(ctx) // the answer may be a late replay, so check the lease
		case kv.LeaseResponse_NOT_FOUND:
			return errLeaseEnded
		}
		if time.Until(deadline) <= 0 {
			text := fmt.Sprintf("%q is still locked", l.key)
			return &failure{kind: ErrConflict, text: text, cause: context.DeadlineExceeded}
		}
	}
}

// round asks for the lock once, and lets the server hold the answer back for up to wait.
func (l *Lock) round(ctx context.Context, value []byte,
	wait time.Duration) (*kv.LeaseResponse, error) {
	a := l.lease.client.reading(ctx)
	a.deadline = a.deadline.Add(wait)
	a.waitEnd = time.Now().Add(wait)
	return race(a, func(ctx context.Context, link *link,
		limit time.Duration) (*kv.LeaseResponse, *failure) {
		request := &kv.LockRequest{
			Lease:     int64(l.lease.ID),
			Key:       []byte(l.key),
			Value:     value,
			KeepPlace: wait > 0,
			WaitMs:    uint32(toMillis(a.wait())),
		}
		answer := &kv.LeaseResponse{}
		f := link.call(ctx, keyValue+"Lock", request, answer, limit)
		return answer, f
	})
}

// watch gives the lock up as lost once it cannot tell that the key is unchanged.
func (l *Lock) watch() {
	defer l.lose()
	c := l.lease.client
	since := l.Token
	for {
		// A watch since a version reports its errors only through Close.
		watch, _ := c.watch(l.lost, Key(l.key), &WatchOptions{Since: since, Unordered: true},
			"flotilla-holds-lock", "1")
		<-watch.Events() // until the key changes, or the watch ends
		if err := watch.Close(); !errors.Is(err, ErrCompacted) {
			return
		}
		// The history is gone, as after an unsafe recovery, so look at the key itself.
		rows := c.Scan(l.lost, Key(l.key), nil)
		if !rows.Next() || rows.Row().Version != l.Token {
			return
		}
		since = rows.Version()
	}
}
