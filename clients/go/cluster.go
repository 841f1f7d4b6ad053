// Connecting. All calls share one link, but for those that leaders.go has a route for. When that
// link is retired, the next goes to the next address.

package flotilla

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	kv "example.org/flotilla/flotillav1"
	"github.com/golang/protobuf/ptypes/empty"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
)

const (
	connectTime = 3 * time.Second
	loginTime   = 10 * time.Second
	// A link is not blamed so soon after the one before it at its address was opened. So failing
	// calls cause no storm of connections.
	sparedTime  = 500 * time.Millisecond
	windowBytes = 4 << 20
	readBytes   = 256 << 10 // of one system call; the default makes 32 of them for a page
)

// A cluster is the addresses of one cluster, and the link to the one in use.
type cluster struct {
	config    *Config
	pace      *pace
	addresses []string
	logsIn    bool            // false: it only asks for the role
	withheld  string          // why no link may be made; empty: any may
	ctx       context.Context // its end closes all links
	stop      context.CancelFunc
	token     atomic.Value // a string, of the last login; all servers accept it
	leaders   *leaders

	mu       sync.Mutex
	link     *link             // nil after it was retired
	turn     int               // an index into addresses
	openedAt map[int]time.Time // by that index, when the last link was opened
}

// A link is a connection, which grpc-go may dial again. Once it is retired, it closes when its last
// user has left.
type link struct {
	cluster  *cluster
	address  string
	route    *route          // nil: it is the cluster's own link
	previous time.Time       // when the link before it at its address was opened
	ctx      context.Context // its end closes the connection
	close    context.CancelFunc
	users    sync.WaitGroup // its connecting, and attempts

	ready   chan struct{} // closed once the next three are set
	conn    *grpc.ClientConn
	token   string
	failure *failure // why it could not connect

	pipeMu sync.Mutex
	pipe   *pipe
	joiner joiner
}

func (c *Client) newCluster(addresses []string, logsIn bool) *cluster {
	cl := &cluster{
		config:    &c.config,
		pace:      &c.pace,
		addresses: addresses,
		logsIn:    logsIn,
		openedAt:  map[int]time.Time{},
	}
	cl.ctx, cl.stop = context.WithCancel(c.ctx)
	cl.leaders = newLeaders(cl)
	if c.config.Spread {
		cl.turn = int(randomInt63() % int64(len(addresses)))
	}
	return cl
}

func (cl *cluster) use(ctx context.Context, timeout time.Duration,
	attempt func(*link) *failure) *failure {
	return cl.enter().use(ctx, timeout, attempt)
}

// enter returns the link for one attempt, and opens one if there is none. The caller becomes a user
// of the link, and must call link.use once.
func (cl *cluster) enter() *link {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.link == nil {
		l := cl.newLink(cl.addresses[cl.turn])
		l.previous = cl.openedAt[cl.turn]
		cl.link = l
		cl.openedAt[cl.turn] = time.Now()
		go l.run()
	}
	cl.link.users.Add(1)
	return cl.link
}

// newLink returns a link that the caller must run.
func (cl *cluster) newLink(address string) *link {
	l := &link{cluster: cl, address: address, ready: make(chan struct{})}
	l.ctx, l.close = context.WithCancel(cl.ctx)
	l.users.Add(1) // for l.run, while it connects
	return l
}

// current returns the cluster's own link, which may be nil, and the address for that.
func (cl *cluster) current() (*link, string) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.link, cl.addresses[cl.turn]
}

// use runs an attempt once the link has answered, so a write to a server that is down is never in
// doubt. A slow login goes on after the attempt, and its token serves later links.
func (l *link) use(ctx context.Context, timeout time.Duration,
	attempt func(*link) *failure) *failure {
	defer l.users.Done()
	began := time.Now()
	if !await(ctx, timeout, l.ready) {
		f := l.unsent("no connection was made in time")
		f.code = codes.DeadlineExceeded
		l.blameDelay(ctx)
		return f
	}
	if l.failure != nil {
		return l.failure
	}
	wasSlowToOpen := time.Since(began) > timeout/4
	f := attempt(l)
	if f == nil {
		return nil
	}
	if f.code == codes.DeadlineExceeded && wasSlowToOpen {
		return f // the next link would take as long, and so would never answer in time either
	}
	l.blame(ctx, f)
	return f
}

// blame retires the link if the failure speaks against its server. Even with a single address, a
// balancer may lead the next connection elsewhere.
func (l *link) blame(ctx context.Context, f *failure) {
	if f.ofRoute { // another server has had the transaction
		return
	}
	if f.code == codes.Unimplemented && len(l.cluster.addresses) > 1 {
		l.retire() // another server may have the method
		return
	}
	isServersFault := f.kind == nil && !f.isBusy() && ctx.Err() == nil
	if isServersFault && time.Since(l.previous) >= sparedTime {
		l.retire()
	}
}

// blameDelay blames the link for an attempt that is overdue. It spares a link that is still
// connecting to the only address, since beginning again would take longer.
func (l *link) blameDelay(ctx context.Context) {
	if isClosed(l.ready) || len(l.cluster.addresses) > 1 {
		l.blame(ctx, l.givenUp(ctx))
	}
}

// retire sends later attempts to the next address. Those under way keep this link until they end.
func (l *link) retire() {
	cl := l.cluster
	if l.route != nil {
		cl.leaders.retire(l)
		return
	}
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.link != l {
		return // it is retired already
	}
	cl.link = nil
	cl.turn = (cl.turn + 1) % len(cl.addresses)
	l.closeWhenUnused()
}

func (l *link) closeWhenUnused() {
	go func() {
		l.users.Wait()
		l.close()
	}()
}

// run is the link's goroutine. It connects, and closes the connection when the link ends.
func (l *link) run() {
	l.failure = l.connect()
	if l.failure != nil {
		l.failure.inDoubt = false // no attempt has been sent

		if l.failure.code == codes.Unauthenticated && l.token == "" { // no login can help
			l.failure.kind = ErrDenied
		}
		l.retire()
	}
	close(l.ready)
	l.users.Done()

	<-l.ctx.Done()
	if l.conn != nil {
		l.conn.Close()
	}
}

func (l *link) connect() *failure {
	if l.cluster.withheld != "" {
		return &failure{code: codes.Unavailable, text: l.cluster.withheld}
	}
	if err := l.dial(); err != nil {
		return l.unsent(err.Error())
	}
	return l.greet()
}

// dial sets l.conn, and does not wait for the server.
func (l *link) dial() error {
	host, port, _ := net.SplitHostPort(l.address) // New has checked it
	ips, err := net.DefaultResolver.LookupHost(l.ctx, host)
	if err != nil {
		return err
	}
	secure, err := l.cluster.config.readTLS()
	if err != nil {
		return err // the files may be in the middle of a renewal, so the next link tries again
	}
	security := grpc.WithInsecure()
	if secure != nil {
		checked := unrevoked{credentials.NewTLS(secure), l.cluster.config.CertsDir}
		security = grpc.WithTransportCredentials(checked)
	}
	dialer := func(ctx context.Context, _ string) (net.Conn, error) {
		return dialAny(ctx, ips, port)
	}
	pings := keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}
	l.conn, err = grpc.Dial("passthrough:///"+l.address,
		security,
		grpc.WithContextDialer(dialer),
		grpc.WithUserAgent("flotilla-go"),
		grpc.WithDisableRetry(),
		grpc.WithInitialWindowSize(windowBytes),
		grpc.WithInitialConnWindowSize(windowBytes),
		grpc.WithReadBufferSize(readBytes),
		grpc.WithKeepaliveParams(pings),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax)))
	return err
}

// dialAny connects to one of a host's IP addresses, or returns the last error. It begins at a
// random one, so that a frozen server is not always the first.
func dialAny(ctx context.Context, ips []string, port string) (socket net.Conn, err error) {
	var dialer net.Dialer
	first := int(randomInt63() >> 40) // small enough for an int of 32 bits
	for i := range ips {
		ip := ips[(first+i)%len(ips)]
		socket, err = dialer.DialContext(ctx, "tcp", net.JoinHostPort(ip, port))
		if err == nil {
			break
		}
	}
	return socket, err
}

// greet makes a first call, to see that the server answers. A user logs in before that, unless the
// cluster has a token that the server still accepts.
func (l *link) greet() *failure {
	cl := l.cluster
	stored, _ := cl.token.Load().(string)
	l.token = stored
	if cl.logsIn && stored == "" && cl.config.User != "" {
		if f := l.logIn(); f != nil {
			return f
		}
	}
	method := "/grpc.health.v1.Health/Check"
	if !cl.logsIn {
		method = keyValue + "Role"
	}
	began := time.Now()
	f := l.call(l.ctx, method, &empty.Empty{}, &empty.Empty{}, connectTime)
	if f == nil || f.code == codes.Unimplemented { // a server without the method has answered too
		if cl.logsIn && l.route == nil {
			cl.pace.noteGreeting(time.Since(began))
		}
		return nil
	}
	if f.code == codes.Unauthenticated && stored != "" {
		cl.token.CompareAndSwap(stored, "")
		return l.greet()
	}
	return f
}

// logIn gets a token for this link and for later ones.
func (l *link) logIn() *failure {
	config := l.cluster.config
	request := &kv.LoginRequest{User: config.User, Password: []byte(config.Password)}
	var answer kv.LoginResponse
	if f := l.call(l.ctx, "/flotilla.v1.Auth/Login", request, &answer, loginTime); f != nil {
		if f.code == codes.ResourceExhausted {
			f.pause = time.Second
		}
		return f
	}
	l.token = answer.Token
	l.cluster.token.Store(l.token)
	return nil
}

// withAdvice completes the text of a failure to connect.
func (l *link) withAdvice(text string) string {
	switch {
	case strings.Contains(text, "x509: certificate is valid for"):
		text += "; use a name that the server's certificate got with --hosts"
	case strings.Contains(text, "does not look like a TLS handshake"):
		text += "; the server does not use TLS, so give neither CertsDir nor $FLOTILLA_CERTS_DIR"
	case l.cluster.config.CertsDir == "" && !isClosed(l.ready) && !strings.Contains(text, "dial"):
		text += "; if the server uses TLS, give CertsDir"
	}
	return text
}
