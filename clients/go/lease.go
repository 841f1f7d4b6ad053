package flotilla

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// A LeaseID names a lease. No lease has the id 0.
type LeaseID int64

func (id LeaseID) check() error {
	if id == 0 {
		return invalid("no lease has the id 0")
	}
	return nil
}

// A Lease deletes the keys that were written WithLease when it ends.
type Lease struct {
	client       *Client
	id           LeaseID
	ttl          time.Duration
	stopRenewing context.CancelFunc

	mu    sync.Mutex
	until time.Time // the lease lives at least so long
	err   error     // why it has ended, or is renewed no more
}

// Grant creates a lease that ends ttl after its last renewal; at least a second. The client renews
// it until Revoke or Close, unless the option is NoKeepAlive. ctx bounds only this call.
func (c *Client) Grant(ctx context.Context, ttl time.Duration, options ...Option) (*Lease, error) {
	o := gather(options, "NoKeepAlive")
	l := &Lease{client: c, ttl: ttl, until: time.Now().Add(ttl), stopRenewing: func() {}}
	// A lease that is granted twice does no harm: the other one expires.
	answer, err := askLease(c.reading(ctx).unless(o.err), "GrantLease",
		&kv.LeaseRequest{TtlMs: toMillis(ttl)})
	l.id = LeaseID(answer.GetLease().GetId())
	if err == nil && l.left() < ttl/2 { // the grant had to fail over
		err = l.Renew(ctx)
	}
	if err != nil {
		return nil, err
	}
	if !o.noKeepAlive {
		ctx, l.stopRenewing = context.WithCancel(c.ctx)
		go l.keepAlive(ctx)
	}
	return l, nil
}

// ID returns the id for WithLease.
func (l *Lease) ID() LeaseID { return l.id }

// Alive returns false once the lease has ended, and while its renewal is overdue.
func (l *Lease) Alive() bool { return ReasonOf(l.Err()) != ReasonEnded && l.left() > 0 }

// Err returns why the lease has ended, or why the client has stopped renewing it; otherwise nil.
func (l *Lease) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Renew restarts the time to live. It is refused if the lease has ended.
func (l *Lease) Renew(ctx context.Context) error {
	until := time.Now().Add(l.ttl)
	_, err := l.ask(l.client.reading(ctx), "RenewLease")
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && until.After(l.until) {
		l.until = until
	}
	return err
}

// TimeToLive asks how long the lease has left. It is refused if the lease has ended.
func (l *Lease) TimeToLive(ctx context.Context) (time.Duration, error) {
	answer, err := l.ask(l.client.reading(ctx), "GetLease")
	return fromMillis(answer.GetLease().GetLeftMs()), err
}

// Revoke ends the lease and deletes its keys, unless that has already happened. Even if the call
// fails, the lease is renewed no more.
func (l *Lease) Revoke(ctx context.Context) error {
	l.lose(leaseEnded())
	if _, err := l.ask(l.client.changing(ctx), "RevokeLease"); !errors.Is(err, ErrRefused) {
		return err
	}
	return nil
}

func (l *Lease) left() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Until(l.until)
}

func (l *Lease) lose(why error) {
	l.stopRenewing()
	l.mu.Lock()
	defer l.mu.Unlock()
	if ReasonOf(l.err) != ReasonEnded {
		l.err = why
	}
}

func (l *Lease) ask(a *attempts, method string) (*kv.LeaseResponse, error) {
	answer, err := askLease(a, method, &kv.LeaseRequest{Id: int64(l.id)})
	if errors.Is(err, ErrRefused) {
		l.lose(err)
	}
	return answer, err
}

func (l *Lease) keepAlive(ctx context.Context) {
	margin := l.ttl / 3 * 2
	for sleep(ctx, greater(l.left()-margin, attemptTimeMin)) {
		limited, cancel := context.WithTimeout(ctx, margin)
		err := l.Renew(limited)
		cancel()
		if err != nil && !errors.Is(err, ErrUnavailable) {
			l.lose(err)
		}
	}
}

var callLease = unary[kv.LeaseResponse]

// askLease is callLease for a lease that must exist.
func askLease(a *attempts, method string, request *kv.LeaseRequest) (*kv.LeaseResponse, error) {
	answer, err := callLease(a, method, request)
	if answer.GetResult() == kv.LeaseResponse_NOT_FOUND {
		return nil, leaseEnded()
	}
	return answer, err
}

func writeWithLease(a *attempts, id LeaseID) (Written, error) {
	answer, err := askLease(a, "WriteWithLease", &kv.LeaseRequest{Id: int64(id), Write: a.write})
	if err != nil {
		return Written{}, err
	}
	return written(a.write, answer.Write, nil)
}

// writeWithTTL derives the id of the lease from the request, since a repeat must be the same write.
func (c *Client) writeWithTTL(ctx context.Context, ttl time.Duration,
	write *kv.WriteRequest) (Written, error) {
	digest := sha256.Sum256(fmt.Appendf(nil, "%x %x %d", write.RequestId, write.Operations[0].Key,
		toMillis(ttl)))
	id, a := int64(binary.BigEndian.Uint64(digest[:])>>1|1), c.reading(ctx)
	answer, err := callLease(a, "GrantLease", &kv.LeaseRequest{Id: id, TtlMs: toMillis(ttl)})
	if err == nil && answer.Result == kv.LeaseResponse_EXISTS {
		// A repeat must not prolong the key. A user who may not see the keys cannot know.
		answer, err = callLease(a, "GetLease", &kv.LeaseRequest{Id: id, WithKeys: true})
		if errors.Is(err, ErrDenied) || err == nil && len(answer.Keys) == 0 {
			_, err = callLease(a, "RenewLease", &kv.LeaseRequest{Id: id})
		}
	}
	if err != nil {
		return Written{}, err
	}
	a.write = write
	return writeWithLease(a, LeaseID(id)) // a lease that stays empty expires all the same
}
