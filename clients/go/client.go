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
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
)

const firstRound = 1500 * time.Millisecond

const clientNameBytesMax = 64

var (
	scheme = regexp.MustCompile(`^(dns:(///)?|ipv4:|ipv6:)`) // of gRPC's names
	// A header takes only printable ASCII, with no space at its ends. Servers show no quotes.
	unfitForName = regexp.MustCompile(`[^ -~]|["\\]|^ | $`)
)

// Config says how to reach a cluster. Its zero value reaches `flotilla dev-cluster`.
type Config struct {
	// Addresses of routers or nodes, as HOST:PORT, are tried in turn. The default is
	// $FLOTILLA_ROUTER, or else 127.0.0.1:7000. An entry may list several, with commas.
	Addresses []string
	Standby   []string // of a standby cluster; the client follows planned switches there and back
	// CertsDir turns on TLS; the default is $FLOTILLA_CERTS_DIR. It has ca.crt, and without a User
	// also tls.crt and tls.key. The client reads them again when a connection fails. It refuses a
	// server that ca.crl revokes, if that file is there, and reads it every second.
	CertsDir          string
	User, Password    string        // log in, which needs a CertsDir
	Insecure          bool          // allows plaintext beyond loopback
	Spread            bool          // begins at a random address
	IgnoreEnvironment bool          // turns off the two variables above
	Timeout           time.Duration // of a request without a deadline; the default is 15 seconds
	ClientName        string        // what operators see this program as; the default is its file's name
}

// A Client talks to one cluster. Share one in the whole program: its calls travel in batches.
type Client struct {
	Reader
	config  Config
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	cluster atomic.Pointer[cluster] // the one in use
	pace    pace

	partsRestUntil atomic.Pointer[time.Time] // see partsRest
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
	c.Reader = Reader{client: c}
	if len(config.Standby) > 0 {
		asking, hasAsked := context.WithTimeout(c.ctx, firstRound)
		go c.newSwitches().follow(hasAsked)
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

// complete fills in the defaults, and checks the result.
func (config *Config) complete() error {
	config.setDefaults()
	if config.Timeout < 0 {
		return invalid("a timeout cannot be %v", config.Timeout)
	}
	logsIn := config.User != "" || config.Password != ""
	if logsIn && (config.User == "" || config.Password == "" || config.CertsDir == "") {
		return invalid("a login needs User, Password, and CertsDir with ca.crt")
	}
	if err := config.completeCertsDir(); err != nil {
		return err
	}
	var err error
	config.Addresses, err = config.checkAddresses(config.Addresses)
	if err != nil {
		return err
	}
	config.Standby, err = config.checkAddresses(config.Standby)
	return err
}

func (config *Config) setDefaults() {
	router := "127.0.0.1:7000"
	if !config.IgnoreEnvironment {
		if given := os.Getenv("FLOTILLA_ROUTER"); given != "" {
			router = given
		}
		if config.CertsDir == "" {
			config.CertsDir = os.Getenv("FLOTILLA_CERTS_DIR")
		}
	}
	if len(config.Addresses) == 0 {
		config.Addresses = []string{router}
	}
	if config.Timeout == 0 {
		config.Timeout = 15 * time.Second
	}
	name := config.ClientName
	if name == "" && len(os.Args) > 0 {
		name = filepath.Base(os.Args[0])
	}
	if len(name) > clientNameBytesMax {
		name = name[:clientNameBytesMax]
	}
	config.ClientName = unfitForName.ReplaceAllString(name, "?")
}

// completeCertsDir checks that the files of TLS can be read. It accepts any contents, since the
// files may be in the middle of a renewal.
func (config *Config) completeCertsDir() error {
	if config.CertsDir == "" {
		return nil
	}
	var unreadable *os.PathError
	if _, err := config.readTLS(); errors.As(err, &unreadable) {
		return invalid("CertsDir needs ca.crt, and without User also tls.key and tls.crt: %v", err)
	}
	if _, err := readRevoked(config.CertsDir); errors.As(err, &unreadable) {
		return invalid("the revocation list cannot be read: %v", err)
	}
	if absolute, err := filepath.Abs(config.CertsDir); err == nil {
		config.CertsDir = absolute // the program may change its directory
	}
	return nil
}

// checkAddresses splits lists with commas, and returns each address as HOST:PORT.
func (config *Config) checkAddresses(given []string) ([]string, error) {
	var addresses []string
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

func (config *Config) checkAddress(address string) error {
	host, port, _ := net.SplitHostPort(address) // both are empty after an error
	number, _ := strconv.ParseUint(port, 10, 32)
	if host == "" || strings.Contains(host, "/") || number < 1 || number > 65535 {
		return invalid("%q is not an address of the form HOST:PORT", address)
	}
	isLoopback := host == "localhost" || net.ParseIP(host).IsLoopback()
	if config.CertsDir == "" && !config.Insecure && !isLoopback {
		return invalid("%s is not on loopback: set CertsDir or Insecure", address)
	}
	return nil
}

// readTLS reads the files in CertsDir. It returns nil for plaintext.
func (config *Config) readTLS() (*tls.Config, error) {
	if config.CertsDir == "" {
		return nil, nil
	}
	path := func(name string) string { return filepath.Join(config.CertsDir, name) }
	authorities, err := os.ReadFile(path("ca.crt"))
	if err != nil {
		return nil, err
	}
	secure := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	if config.User == "" {
		own, err := tls.LoadX509KeyPair(path("tls.crt"), path("tls.key"))
		if err != nil {
			return nil, err
		}
		secure.Certificates = []tls.Certificate{own}
	}
	if !secure.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, errors.New(path("ca.crt") + " has no certificate")
	}
	return secure, nil
}
