package flotilla

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// A LeaseID names a lease. No lease has the id 0.
type LeaseID int64

// A Lease deletes the keys of WriteWithLease when it ends.
type Lease struct {
	ID           LeaseID
	StopRenewing func() // leaves the renewals to the caller

	client *Client
	ttl    time.Duration
	until  atomic.Pointer[time.Time] // the lease lives at least so long
	err    atomic.Pointer[error]     // why it has ended, or is renewed no more
}

// Grant creates a lease that ends ttl after its last renewal; at least a second. The client renews
// it until Revoke, StopRenewing or Close. ctx bounds only this call.
func (c *Client) Grant(ctx context.Context, ttl time.Duration) (*Lease, error) {
	until := time.Now().Add(ttl)
	// A lease that is granted twice does no harm: the other one expires.
	answer, err := callLease(c.reading(ctx), "GrantLease", &kv.LeaseRequest{TtlMs: toMillis(ttl)})
	l := &Lease{ID: LeaseID(answer.Lease.GetId()), client: c, ttl: ttl}
	if l.until.Store(&until); err == nil && l.left() < ttl/2 { // the grant had to fail over
		err = l.Renew(ctx)
	}
	if err != nil {
		return nil, err
	}
	ctx, l.StopRenewing = context.WithCancel(c.ctx)
	go l.keepAlive(ctx)
	return l, nil
}

// Alive returns false once the lease has ended, and while its renewal is overdue.
func (l *Lease) Alive() bool { return l.Err() != errLeaseEnded && l.left() > 0 }

// Err returns why the lease has ended, or why the client cannot renew it; otherwise nil.
func (l *Lease) Err() error { return *either(l.err.Load(), new(error)) }

// Renew restarts the time to live. It is refused if the lease has ended.
func (l *Lease) Renew(ctx context.Context) error {
	until := time.Now().Add(l.ttl)
	_, err := l.ask(ctx, "RenewLease")
	if err == nil && until.After(*l.until.Load()) {
		l.until.Store(&until)
	}
	return err
}

// TimeToLive asks how long the lease has left. It is refused if the lease has ended.
func (l *Lease) TimeToLive(ctx context.Context) (time.Duration, error) {
	return l.ask(ctx, "GetLease")
}

// Revoke ends the lease and deletes its keys, unless that has already happened. Even if the call
// fails, the lease is renewed no more.
func (l *Lease) Revoke(ctx context.Context) error {
	l.StopRenewing()
	l.err.Store(&errLeaseEnded)
	_, err := callLease(l.client.changing(ctx), "RevokeLease", &kv.LeaseRequest{Id: int64(l.ID)})
	return err
}

func (l *Lease) left() time.Duration { return time.Until(*l.until.Load()) }

func (l *Lease) ask(ctx context.Context, method string) (left time.Duration, _ error) {
	answer, err := callLease(l.client.reading(ctx), method, &kv.LeaseRequest{Id: int64(l.ID)})
	if answer.Result == kv.LeaseResponse_NOT_FOUND {
		l.err.Store(&errLeaseEnded)
		return 0, errLeaseEnded
	}
	return fromMillis(answer.Lease.GetLeftMs()), err
}

func (l *Lease) keepAlive(ctx context.Context) {
	margin := l.ttl / 3 * 2
	for sleep(ctx, greater(l.left()-margin, attemptTimeMin)) {
		limited, cancel := context.WithTimeout(ctx, margin)
		if err := l.Renew(limited); err != nil && !errors.Is(err, ErrUnavailable) {
			l.err.CompareAndSwap(nil, &err)
			l.StopRenewing()
		}
		cancel()
	}
}

var callLease = unary[kv.LeaseResponse]

// WriteWithLease is like Write, but the keys of its puts end with the lease. It takes no Insert,
// and no IdempotencyKey.
func (c *Client) WriteWithLease(ctx context.Context, id LeaseID, steps []Step,
	options ...Option) (Written, error) {
	return c.writing(ctx, steps, options...).withLease(int64(id))
}

// PutWithTTL gives the key a lease of its own, which is not renewed. It takes no IdempotencyKey.
func (c *Client) PutWithTTL(ctx context.Context, key string, value []byte, ttl time.Duration,
	options ...Option) (Written, error) {
	a := c.writing(ctx, []Step{Put(key, value)}, options...)
	a.require(a.write.IdempotencyKey == nil, "PutWithTTL takes no IdempotencyKey; give a RequestID")
	// The id of the lease comes from the request, since a repeat must be the same write.
	digest := sha256.Sum256(fmt.Appendf(nil, "%x %x %d", a.write.RequestId, key, toMillis(ttl)))
	id, granting := int64(binary.BigEndian.Uint64(digest[:])>>1|1), c.reading(ctx)
	granting.err = a.err
	answer, err := callLease(granting, "GrantLease", &kv.LeaseRequest{Id: id, TtlMs: toMillis(ttl)})
	if answer.Result == kv.LeaseResponse_EXISTS {
		// A repeat must not prolong the key. A user who may not see the keys cannot know.
		answer, err = callLease(granting, "GetLease", &kv.LeaseRequest{Id: id, WithKeys: true})
		if errors.Is(err, ErrDenied) || err == nil && len(answer.Keys) == 0 {
			_, err = callLease(granting, "RenewLease", &kv.LeaseRequest{Id: id})
		}
	}
	a.err = err
	return a.withLease(id) // a lease that stays empty expires all the same
}

func (a *attempts) withLease(id int64) (Written, error) {
	a.require(id != 0, "no lease has the id 0")
	answer, err := callLease(a, "WriteWithLease", &kv.LeaseRequest{Id: id, Write: a.write})
	if answer.Result == kv.LeaseResponse_NOT_FOUND {
		return Written{}, errLeaseEnded
	}
	return written(answer.Write), either(err, refusalOf(a.write, answer.Write, nil))
}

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
	o := either(options, &LockOptions{})
	wait := lesser(either(o.Wait, forever), forever)
	if deadline, ok := ctx.Deadline(); ok { // the last answer and the revocation need time too
		left := time.Until(deadline)
		wait = lesser(wait, left-lesser(left/4, 250*time.Millisecond))
	}
	for deadline := time.Now().Add(wait); ; {
		lease, err := c.Grant(ctx, either(o.TTL, lockTTL))
		if err == nil {
			l := &Lock{key: key, lease: lease}
			if err = l.acquire(ctx, o.Value, deadline); err == nil {
				l.lost, l.lose = context.WithCancel(c.ctx)
				go l.watch()
				return l, nil
			}
			left := make(chan struct{}) // if that fails, the lease expires
			go func() { _ = lease.Revoke(c.ctx); close(left) }()
			await(ctx, attemptTime, left)
		}
		if err != errLeaseEnded { // which an outage may cause
			return nil, err
		}
	}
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
		answer, err := l.round(ctx, value, greater(lesser(time.Until(deadline), lockRound), 0))
		switch l.Token = Version(answer.Write.GetVersion()); {
		case err != nil || answer.Result == kv.LeaseResponse_DONE && l.lease.Alive():
			return err
		case answer.Result == kv.LeaseResponse_DONE: // that may have been a late replay
			return l.lease.Renew(ctx)
		case answer.Result == kv.LeaseResponse_NOT_FOUND:
			return errLeaseEnded
		case time.Until(deadline) <= 0:
			return &failure{kind: ErrConflict, text: fmt.Sprintf("%q is still locked", l.key),
				cause: context.DeadlineExceeded}
		}
	}
}

// round stands in line for so long. It returns an empty answer with an error.
func (l *Lock) round(ctx context.Context, value []byte, wait time.Duration) (*kv.LeaseResponse,
	error) {
	a := l.lease.client.reading(ctx)
	a.deadline, a.waitEnd = a.deadline.Add(wait), time.Now().Add(wait)
	answer, err := race(a, func(ctx context.Context, link *link,
		limit time.Duration) (*kv.LeaseResponse, *failure) {
		request := &kv.LockRequest{Lease: int64(l.lease.ID), Key: []byte(l.key), Value: value,
			KeepPlace: wait > 0, WaitMs: uint32(toMillis(a.wait()))}
		answer := &kv.LeaseResponse{}
		return answer, link.call(ctx, keyValue+"Lock", request, answer, limit)
	})
	return either(answer, &kv.LeaseResponse{}), err
}

// watch gives the lock up as lost once it cannot tell that the key is unchanged.
func (l *Lock) watch() {
	defer l.lose()
	for c, since := l.lease.client, l.Token; ; {
		watch, _ := c.Watch(l.lost, Key(l.key), &WatchOptions{Since: since}) // errors come later
		if <-watch.Events(); !errors.Is(watch.Close(), ErrCompacted) {
			return
		}
		rows := c.Scan(l.lost, Key(l.key), nil) // as after an unsafe recovery
		if !rows.Next() || rows.Row().Version != l.Token {
			return
		}
		since = rows.Version()
	}
}
