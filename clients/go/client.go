// Package flotilla is the client of Flotilla, a replicated key-value store.
//
// A Client makes request ids, retries, fails over, pages through scans and resumes watches. A write
// that returns no error is done, exactly once. Otherwise its error matches ErrRefused, ErrNotDone
// or ErrUnknown.
//
// A call retries until the deadline of its context, or without one for Config.Timeout. Keys are
// strings, and may hold any bytes. All types are safe for concurrent use, except Rows.
package flotilla

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
)

const (
	rolePeriod = time.Second // between the questions whether the other cluster has taken over
	firstRound = 1500 * time.Millisecond
)

// A Client talks to one cluster. Share one in the whole program: its calls travel in batches.
type Client struct {
	Reader
	config  Config
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	cluster atomic.Pointer[cluster] // the one in use
}

// New checks the configuration and returns a client, which connects when it is first needed. With
// a Standby, it waits up to 1.5 seconds to hear whether that has taken over.
func New(config Config) (*Client, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	c := &Client{config: config}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.cluster.Store(c.newCluster(config.Addresses, true))
	c.ask = func(ctx context.Context, call *kv.PipeCall) (*kv.PipeReply, error) {
		return c.reading(ctx).piped(call)
	}
	if len(config.Standby) > 0 {
		asking, hasAsked := context.WithTimeout(c.ctx, firstRound)
		go c.follow(hasAsked)
		<-asking.Done()
	}
	return c, nil
}

// Close ends all calls, watches and renewals. Leases are left to expire. It always returns nil.
func (c *Client) Close() error {
	c.stop()
	return nil
}

// Ping makes a round trip to a leader, as this user. It needs no permission.
func (c *Client) Ping(ctx context.Context) error {
	// Only a leader can tell that a lease does not exist, and any user may ask.
	_, err := callLease(c.reading(ctx), "GetLease", &kv.LeaseRequest{Id: randomInt63() | 1})
	return err
}

// follow moves the client to the other cluster after each planned switch.
func (c *Client) follow(hasAsked func()) {
	addresses := [2][]string{c.config.Addresses, c.config.Standby}
	askers := [2]*cluster{c.newCluster(addresses[0], false), c.newCluster(addresses[1], false)}
	for used, promotedAt := 0, uint64(0); c.ctx.Err() == nil; sleep(c.ctx, rolePeriod) {
		if other := askers[1-used].role(); other.Switched && other.PromotedAt > promotedAt {
			promotedAt = greater(promotedAt, askers[used].role().PromotedAt)
			if other.PromotedAt > promotedAt {
				used, promotedAt = 1-used, other.PromotedAt
				c.cluster.Swap(c.newCluster(addresses[used], true)).stop()
			}
		}
		hasAsked()
	}
}

// await returns false if the time or the context ends before the channel is closed.
func await(ctx context.Context, timeout time.Duration, channel <-chan struct{}) bool {
	if isClosed(channel) {
		return true
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-channel:
	case <-timer.C:
	case <-ctx.Done():
	}
	return isClosed(channel)
}

// sleep returns false if the context ends first.
func sleep(ctx context.Context, d time.Duration) bool { return !await(ctx, d, ctx.Done()) }

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

func randomInt63() int64 {
	var data [8]byte
	if _, err := rand.Read(data[:]); err != nil {
		panic(err) // a request id that repeats would lose a write
	}
	return int64(binary.BigEndian.Uint64(data[:]) >> 1)
}

func newRequestID() []byte { return fmt.Appendf(nil, "%016x%016x", randomInt63(), randomInt63()) }

func clone(data []byte) []byte { return append([]byte{}, data...) }

func convert[From, To any](items []From, function func(From) To) (results []To) {
	for _, item := range items {
		results = append(results, function(item))
	}
	return results
}

// either returns the first of the two that is not zero. Like the next two, Go 1.19 lacks it.
func either[T any](a, b T) T {
	if any(a) == any(*new(T)) {
		return b
	}
	return a
}

func lesser[T ~int | ~int64 | ~uint64](a, b T) T {
	if a < b {
		return a
	}
	return b
}

func greater[T ~int | ~int64 | ~uint64](a, b T) T {
	if a > b {
		return a
	}
	return b
}
