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
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// Config says how to reach a cluster. Its zero value reaches `flotilla dev-cluster`.
type Config struct {
	// Addresses of routers or nodes, as HOST:PORT, are tried in turn. The default is
	// $FLOTILLA_ROUTER, or else 127.0.0.1:7000. An entry may list several, with commas.
	Addresses []string
	// Standby has the addresses of a standby cluster. The client follows planned switches to it,
	// and back.
	Standby []string
	// CertsDir turns on TLS; the default is $FLOTILLA_CERTS_DIR. It has ca.crt, and without a User
	// also tls.crt and tls.key. Each new connection reads the files again.
	CertsDir string
	// User and Password log in. They need a CertsDir.
	User, Password string
	// Insecure allows plaintext beyond loopback.
	Insecure bool
	// Spread makes the client begin at a random address.
	Spread bool
	// IgnoreEnvironment turns off the two variables above.
	IgnoreEnvironment bool
	// Timeout bounds a request whose context has no deadline. The default is 15 seconds.
	Timeout time.Duration
}

// A Client talks to one cluster. Share one in the whole program: its calls travel in batches.
type Client struct {
	config  Config
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	cluster atomic.Pointer[cluster] // the one in use
	asked   chan struct{}           // calls wait until it is closed; see follow
}

// New checks the configuration and returns a client, which connects when it is first needed.
func New(config Config) (*Client, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	c := &Client{config: config, asked: make(chan struct{})}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.cluster.Store(c.newCluster(config.Addresses, true))
	if len(config.Standby) > 0 {
		go c.follow()
	} else {
		close(c.asked)
	}
	return c, nil
}

// Close ends all calls, watches and renewals. Leases are left to expire. It always returns nil.
func (c *Client) Close() error {
	c.stop()
	return nil
}

// Ping times a round trip to a leader, as this user. It needs no permission.
func (c *Client) Ping(ctx context.Context) (time.Duration, error) {
	// Only a leader can tell that a lease does not exist, and any user may ask.
	request, a := &kv.LeaseRequest{Id: randomInt63() | 1}, c.reading(ctx)
	var began time.Time
	err := a.retry(func(l *link) *failure {
		began = time.Now()
		return l.call(ctx, keyValue+"GetLease", request, &kv.LeaseResponse{}, a.share())
	})
	if err != nil {
		return 0, err
	}
	return time.Since(began), nil
}

// complete fills in the defaults, and checks the result.
func (config *Config) complete() (err error) {
	if !config.IgnoreEnvironment {
		if router := os.Getenv("FLOTILLA_ROUTER"); len(config.Addresses) == 0 && router != "" {
			config.Addresses = []string{router}
		}
		if config.CertsDir == "" {
			config.CertsDir = os.Getenv("FLOTILLA_CERTS_DIR")
		}
	}
	if len(config.Addresses) == 0 {
		config.Addresses = []string{"127.0.0.1:7000"}
	}
	if config.Timeout < 0 {
		return invalid("a timeout cannot be %v", config.Timeout)
	} else if config.Timeout == 0 {
		config.Timeout = 15 * time.Second
	}
	if config.User+config.Password != "" &&
		(config.User == "" || config.Password == "" || config.CertsDir == "") {
		return invalid("a login needs User, Password, and CertsDir with ca.crt")
	}
	if err := config.checkFiles(); err != nil {
		return err
	}
	if config.Addresses, err = config.checkAddresses(config.Addresses); err != nil {
		return err
	}
	config.Standby, err = config.checkAddresses(config.Standby)
	return err
}

func (config *Config) checkAddresses(given []string) (addresses []string, _ error) {
	for _, list := range given {
		for _, address := range strings.Split(list, ",") {
			address = scheme.ReplaceAllString(strings.TrimSpace(address), "")
			if err := config.checkAddress(address); err != nil {
				return nil, err
			}
			addresses = append(addresses, address)
		}
	}
	return addresses, nil
}

// follow moves the client to the other cluster after each planned switch (docs/clients.md,
// "A standby"). The first calls wait briefly for its first round.
func (c *Client) follow() {
	const period, firstRound = time.Second, 1500 * time.Millisecond
	var once sync.Once
	letCallsPass := func() { once.Do(func() { close(c.asked) }) }
	time.AfterFunc(firstRound, letCallsPass)
	addresses := [2][]string{c.config.Addresses, c.config.Standby}
	askers := [2]*cluster{c.newCluster(addresses[0], false), c.newCluster(addresses[1], false)}
	used, promotedAt := 0, uint64(0)
	for {
		if other := askers[1-used].role(period); other.Switched && other.PromotedAt > promotedAt {
			promotedAt = greater(promotedAt, askers[used].role(period).PromotedAt)
			if other.PromotedAt > promotedAt {
				used, promotedAt = 1-used, other.PromotedAt
				c.cluster.Swap(c.newCluster(addresses[used], true)).stop()
			}
		}
		letCallsPass()
		if !sleep(c.ctx, period) {
			return
		}
	}
}

// bound returns a context that also ends with the client.
func (c *Client) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-c.ctx.Done():
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// sleep returns false if the context ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

func randomBytes(count int) []byte {
	data := make([]byte, count)
	if _, err := rand.Read(data); err != nil {
		panic(err) // a request id that repeats would lose a write
	}
	return data
}

func randomInt63() int64 { return int64(binary.BigEndian.Uint64(randomBytes(8)) >> 1) }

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
