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
	if err != nil {
		return nil, err
	}
	l := &Lease{ID: LeaseID(answer.Lease.GetId()), client: c, ttl: ttl}
	l.until.Store(&until)
	if l.left() < ttl/2 { // the grant had to fail over
		if err := l.Renew(ctx); err != nil {
			return nil, err
		}
	}
	renewing, stop := context.WithCancel(c.ctx)
	l.StopRenewing = stop
	go l.keepAlive(renewing)
	return l, nil
}

// Alive returns false once the lease has ended, and while its renewal is overdue.
func (l *Lease) Alive() bool { return l.Err() != errLeaseEnded && l.left() > 0 }

// Err returns why the lease has ended, or why the client cannot renew it; otherwise nil.
func (l *Lease) Err() error {
	if err := l.err.Load(); err != nil {
		return *err
	}
	return nil
}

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

// keepAlive renews the lease whenever a third of its time has passed. It outlasts an outage, and
// stops at any other error.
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

// PutWithTTL is a Write of one Put WithTTL.
func (c *Client) PutWithTTL(ctx context.Context, key string, value []byte, ttl time.Duration,
	options ...Option) (Written, error) {
	return c.Write(ctx, []Step{WithTTL(Put(key, value), ttl)}, options...)
}

func isLonePutWithTTL(w *kv.WriteRequest) bool {
	if len(w.Operations) != 1 || len(w.Guards)+len(w.HoldEnds) > 0 || w.IdempotencyKey != nil {
		return false
	}
	_, isPut := w.Operations[0].Action.(*kv.Operation_Put)
	return isPut && w.Operations[0].TtlMs > 0
}

// putWithTTL sends such a put. Before cluster version 10, its key gets a lease of its own.
func (c *Client) putWithTTL(ctx context.Context, a *attempts) (Written, error) {
	put := Operation(*a.write.Operations[0])
	ttlMs := put.TtlMs
	// The id of the lease comes from the request, since a repeat must be the same write.
	digest := sha256.Sum256(fmt.Appendf(nil, "%x %x %d", a.write.RequestId, put.Key, ttlMs))
	id := int64(binary.BigEndian.Uint64(digest[:])>>1 | 1) // above 0
	a.write.FallbackLease = id
	done, err := a.send()
	if !errors.Is(err, ErrInvalid) {
		return done, err
	}
	// If the put itself is at fault, that is said again.
	if err := c.grantForPut(ctx, id, ttlMs); err != nil {
		return Written{}, err
	}
	put.TtlMs = 0
	again := c.writing(ctx, []Step{put}, RequestID(string(a.write.RequestId)))
	return again.withLease(id) // a lease that stays empty expires all the same
}

// grantForPut creates the lease of a PutWithTTL. If an earlier attempt has created it, its time
// starts again, unless it has the key already: a repeat must not prolong the key.
func (c *Client) grantForPut(ctx context.Context, id int64, ttlMs uint64) error {
	a := c.reading(ctx)
	answer, err := callLease(a, "GrantLease", &kv.LeaseRequest{Id: id, TtlMs: ttlMs})
	if err != nil {
		return err
	}
	if answer.Result != kv.LeaseResponse_EXISTS {
		return nil
	}
	answer, err = callLease(a, "GetLease", &kv.LeaseRequest{Id: id, WithKeys: true})
	// A user who may not see the keys cannot know, and takes the lease for empty.
	if err != nil && !errors.Is(err, ErrDenied) {
		return err
	}
	if len(answer.Keys) > 0 {
		return nil
	}
	_, err = callLease(a, "RenewLease", &kv.LeaseRequest{Id: id})
	return err
}

// withLease sends the call's write under a lease.
func (a *attempts) withLease(id int64) (Written, error) {
	a.require(id != 0, "no lease has the id 0")
	answer, err := callLease(a, "WriteWithLease", &kv.LeaseRequest{Id: id, Write: a.write})
	if err != nil {
		return Written{}, err
	}
	if answer.Result == kv.LeaseResponse_NOT_FOUND {
		return Written{}, errLeaseEnded
	}
	return written(answer.Write), refusalOf(a.write, answer.Write, nil)
}
