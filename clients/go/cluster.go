// Connecting: which address is in use, TLS, the login, and a new link when the last one is retired.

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
	"sync"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

const (
	connectTime = 3 * time.Second
	loginTime   = 10 * time.Second
	// A younger link is not given up, so that failing calls cause no storm of connections.
	linkAgeMin = 2 * time.Second
)

var scheme = regexp.MustCompile(`^(dns:(///)?|ipv4:|ipv6:)`) // of gRPC's names

// A cluster sends all calls to one server until that fails one, and then to the next.
type cluster struct {
	config  *Config
	logsIn  bool            // false: it only asks for the role
	ctx     context.Context // its end closes all links
	stop    context.CancelFunc
	servers []*server
	current atomic.Int32           // an index into servers
	token   atomic.Pointer[string] // of the last login; all servers accept it
}

type server struct {
	cluster *cluster
	index   int32
	address string
	turn    atomic.Uint32 // among the IP addresses of its host

	mu   sync.Mutex
	last *connecting
}

// connecting is one attempt to connect, which all waiting calls share.
type connecting struct {
	done    chan struct{} // closed once one of the other fields is set
	link    *link
	failure *failure
}

func (c *Client) newCluster(addresses []string, logsIn bool) *cluster {
	cl := &cluster{config: &c.config, logsIn: logsIn}
	cl.ctx, cl.stop = context.WithCancel(c.ctx)
	cl.token.Store(new(string))
	for index, address := range addresses {
		cl.servers = append(cl.servers, &server{cluster: cl, index: int32(index), address: address})
	}
	if c.config.Spread {
		cl.current.Store(int32(randomInt63() % int64(len(addresses))))
	}
	return cl
}

func (cl *cluster) home() *server { return cl.servers[cl.current.Load()] }

// role counts a cluster that does not answer as never promoted.
func (cl *cluster) role(timeout time.Duration) *kv.RoleResponse {
	for range cl.servers {
		s, role := cl.home(), &kv.RoleResponse{}
		l, f := s.link(cl.ctx, timeout)
		if f == nil {
			f = l.call(cl.ctx, keyValue+"Role", &kv.RoleRequest{}, role, timeout)
		}
		if f == nil {
			return role
		}
		s.blame(l, f)
	}
	return &kv.RoleResponse{}
}

// moveOn sends later calls to the next server, unless they go to another one already.
func (s *server) moveOn() {
	s.cluster.current.CompareAndSwap(s.index, (s.index+1)%int32(len(s.cluster.servers)))
}

// blame passes the server over. Later calls get a new connection, which a balancer may lead
// elsewhere. A server that is merely full keeps its connection. l is nil if none was made.
func (s *server) blame(l *link, f *failure) {
	if f.final() || f.blameless || f.pause > 0 {
		return
	}
	s.moveOn()
	if l != nil && f.code != codes.ResourceExhausted && time.Since(l.openedAt) >= linkAgeMin {
		l.retire()
	}
}

// link returns a link that has answered. So a write to a server that is down is never in doubt.
func (s *server) link(ctx context.Context, timeout time.Duration) (*link, *failure) {
	s.mu.Lock()
	if s.last != nil && isClosed(s.last.done) {
		if l := s.last.link; l != nil && !l.retired.Load() {
			s.mu.Unlock()
			return l, nil
		}
		s.last = nil
	}
	if s.last == nil {
		s.last = &connecting{done: make(chan struct{})}
		go func(attempt *connecting) {
			attempt.link, attempt.failure = s.connect()
			close(attempt.done)
		}(s.last)
	}
	attempt := s.last
	s.mu.Unlock()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-attempt.done:
		return attempt.link, attempt.failure
	case <-timer.C:
		return nil, s.unsent("no connection was made in time")
	case <-ctx.Done():
		return nil, cancelled(ctx, false)
	}
}

func (s *server) unsent(text string) *failure {
	return &failure{code: codes.Unavailable, text: s.address + ": " + text}
}

func (s *server) connect() (*link, *failure) {
	secure, err := s.cluster.config.readTLS()
	if err != nil { // the files may be in the middle of a renewal
		return nil, s.unsent(err.Error())
	}
	socket, err := s.dial()
	if err != nil {
		return nil, s.unsent(err.Error())
	}
	l, err := newLink(s, socket, secure)
	if err != nil {
		return nil, s.unsent(err.Error())
	}
	if f := s.authenticate(l); f != nil {
		l.retire()
		f.inDoubt, f.blameless = false, false
		f.text += adviceOnTLS(f, secure != nil)
		return nil, f
	}
	return l, nil
}

// dial begins each time with the next IP address of the host.
func (s *server) dial() (socket net.Conn, err error) {
	host, port, _ := net.SplitHostPort(s.address) // New has checked it
	ctx, cancel := context.WithTimeout(s.cluster.ctx, 10*connectTime)
	defer cancel()
	ips, err := net.DefaultResolver.LookupHost(ctx, host)
	for range ips {
		ip := ips[(s.turn.Add(1)-1)%uint32(len(ips))]
		dialer := net.Dialer{Timeout: connectTime}
		if socket, err = dialer.DialContext(ctx, "tcp", net.JoinHostPort(ip, port)); err == nil {
			break
		}
	}
	return socket, err
}

func (s *server) authenticate(l *link) *failure {
	cl := s.cluster
	if !cl.logsIn {
		return nil
	}
	if l.token = *cl.token.Load(); l.token != "" || cl.config.User == "" {
		f := s.greet(l)
		if f == nil || f.code != codes.Unauthenticated {
			return f
		}
		if cl.config.User == "" {
			f.code = codes.PermissionDenied
			return f
		}
	}
	l.token = ""
	request := &kv.LoginRequest{User: cl.config.User, Password: []byte(cl.config.Password)}
	var answer kv.LoginResponse
	if f := l.call(cl.ctx, "/flotilla.v1.Auth/Login", request, &answer, loginTime); f != nil {
		if f.code == codes.Unauthenticated {
			f.code = codes.PermissionDenied
		} else if f.code == codes.ResourceExhausted {
			f.pause = time.Second
		}
		return f
	}
	l.token = answer.Token
	cl.token.Store(&answer.Token)
	return s.greet(l) // a rejection here passes: the server has yet to hear of a new password
}

func (s *server) greet(l *link) *failure {
	f := l.call(s.cluster.ctx, "/grpc.health.v1.Health/Check", encoded{}, &encoded{}, connectTime)
	if f != nil && f.code == codes.Unimplemented {
		return nil
	}
	return f
}

func adviceOnTLS(f *failure, secure bool) string {
	switch {
	case strings.Contains(f.text, "x509: certificate is valid for"):
		return "; use a name that the server's certificate got with --hosts"
	case strings.Contains(f.text, "does not look like a TLS handshake"):
		return "; the server does not use TLS, so give neither CertsDir nor $FLOTILLA_CERTS_DIR"
	case !secure && f.code == codes.Unavailable && !f.ofProxy && !f.ofServer:
		return "; if the server uses TLS, give CertsDir"
	}
	return ""
}

func (config *Config) checkAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	number, _ := strconv.ParseUint(port, 10, 32)
	if err != nil || host == "" || strings.Contains(host, "/") || number < 1 || number > 65535 {
		return invalid("%q is not an address of the form HOST:PORT", address)
	}
	isLoopback := host == "localhost" || net.ParseIP(host).IsLoopback()
	if config.CertsDir == "" && !config.Insecure && !isLoopback {
		return invalid("%s is not on loopback: give CertsDir, or set Insecure", address)
	}
	return nil
}

// checkFiles only looks for the files. Their contents may be in the middle of a renewal.
func (config *Config) checkFiles() (err error) {
	if config.CertsDir == "" {
		return nil
	}
	if config.CertsDir, err = filepath.Abs(config.CertsDir); err == nil {
		_, err = config.readTLS()
	}
	var missing *os.PathError
	if errors.As(err, &missing) {
		return invalid("CertsDir needs ca.crt, and without a User also tls.key and tls.crt: %v",
			err)
	}
	return nil
}

// readTLS returns nil for plaintext.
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

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
