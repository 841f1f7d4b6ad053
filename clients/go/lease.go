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
	a := c.writing(ctx, steps, options...)
	a.require(id != 0, "no lease has the id 0")
	answer, err := callLease(a, "WriteWithLease", &kv.LeaseRequest{Id: int64(id), Write: a.write})
	if err != nil {
		return Written{}, err
	}
	if answer.Result == kv.LeaseResponse_NOT_FOUND {
		return Written{}, errLeaseEnded
	}
	return written(answer.Write), refusalOf(a.write, answer.Write, nil)
}

// PutWithTTL is a Write of one Put WithTTL.
func (c *Client) PutWithTTL(ctx context.Context, key string, value []byte, ttl time.Duration,
	options ...Option) (Written, error) {
	return c.Write(ctx, []Step{WithTTL(Put(key, value), ttl)}, options...)
}

// setFallbackLease completes a lone put with a ttl. The request's record includes that field, so a
// repeat must have the same, also one of a put that an earlier release has sent.
func setFallbackLease(w *kv.WriteRequest) {
	if len(w.Operations) != 1 || len(w.Guards)+len(w.HoldEnds) > 0 || w.IdempotencyKey != nil {
		return
	}
	put := w.Operations[0]
	if _, isPut := put.Action.(*kv.Operation_Put); isPut && put.TtlMs > 0 && !put.KeepTtl {
		digest := sha256.Sum256(fmt.Appendf(nil, "%x %x %d", w.RequestId, put.Key, put.TtlMs))
		w.FallbackLease = int64(binary.BigEndian.Uint64(digest[:])>>1 | 1) // above 0
	}
}
