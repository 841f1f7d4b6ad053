// Connecting. All calls share one link. When that is retired, the next goes to the next address.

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
)

type cluster struct {
	config    *Config
	pace      *pace
	addresses []string
	logsIn    bool            // false: it only asks for the role
	withheld  string          // why no link may be made; empty: any may
	ctx       context.Context // its end closes all links
	stop      context.CancelFunc
	token     atomic.Value // a string, of the last login; all servers accept it

	mu       sync.Mutex
	link     *link // nil after it was retired
	turn     int   // an index into addresses
	openedAt map[int]time.Time
}

// A link is a connection, which grpc-go may dial again. Once it is retired, it closes when its last
// user has left.
type link struct {
	cluster  *cluster
	address  string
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
}

func (c *Client) newCluster(addresses []string, logsIn bool) *cluster {
	cl := &cluster{config: &c.config, pace: &c.pace, addresses: addresses, logsIn: logsIn,
		openedAt: map[int]time.Time{}}
	cl.ctx, cl.stop = context.WithCancel(c.ctx)
	if c.config.Spread {
		cl.turn = int(randomInt63() % int64(len(addresses)))
	}
	return cl
}

func (cl *cluster) use(ctx context.Context, timeout time.Duration,
	attempt func(*link) *failure) *failure {
	return cl.enter().use(ctx, timeout, attempt)
}

// enter returns the link for one attempt, whose use must follow.
func (cl *cluster) enter() *link {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.link == nil {
		l := &link{cluster: cl, address: cl.addresses[cl.turn], previous: cl.openedAt[cl.turn],
			ready: make(chan struct{})}
		l.ctx, l.close = context.WithCancel(cl.ctx)
		l.users.Add(1)
		cl.link, cl.openedAt[cl.turn] = l, time.Now()
		go l.run()
	}
	cl.link.users.Add(1)
	return cl.link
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
	} else if l.failure != nil {
		return l.failure
	}
	wasSlowToOpen := time.Since(began) > timeout/4
	f := attempt(l)
	if f != nil && f.code == codes.DeadlineExceeded && wasSlowToOpen {
		return f // the next link would take as long, and so would never answer in time either
	}
	return l.blame(ctx, f)
}

// blame retires the link if the failure, which may be nil, speaks against its server. Even with a
// single address, a balancer may lead the next connection elsewhere.
func (l *link) blame(ctx context.Context, f *failure) *failure {
	if f != nil && f.kind == nil && f.pause == 0 && f.code != codes.ResourceExhausted &&
		ctx.Err() == nil && time.Since(l.previous) >= sparedTime ||
		f != nil && f.code == codes.Unimplemented && len(l.cluster.addresses) > 1 {
		l.retire()
	}
	return f
}

// blameDelay lets the only address go on connecting, since beginning again would take longer.
func (l *link) blameDelay(ctx context.Context) {
	if isClosed(l.ready) || len(l.cluster.addresses) > 1 {
		l.blame(ctx, l.givenUp(ctx))
	}
}

func (l *link) retire() {
	cl := l.cluster
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.link == l {
		cl.link, cl.turn = nil, (cl.turn+1)%len(cl.addresses)
		go func() { l.users.Wait(); l.close() }()
	}
}

func (l *link) run() {
	if l.failure = l.connect(); l.failure != nil {
		l.failure.inDoubt = false
		if l.failure.code == codes.Unauthenticated && l.token == "" { // no login can help
			l.failure.kind = ErrDenied
		}
		l.retire()
	}
	close(l.ready)
	l.users.Done()
	if <-l.ctx.Done(); l.conn != nil {
		l.conn.Close()
	}
}

func (l *link) connect() *failure {
	if l.cluster.withheld != "" {
		return &failure{code: codes.Unavailable, text: l.cluster.withheld}
	}
	host, port, _ := net.SplitHostPort(l.address) // New has checked it
	ips, unresolved := net.DefaultResolver.LookupHost(l.ctx, host)
	secure, err := l.cluster.config.readTLS() // the files may be in the middle of a renewal
	if err = either(unresolved, err); err != nil {
		return l.unsent(err.Error())
	}
	security := grpc.WithInsecure()
	if secure != nil {
		security = grpc.WithTransportCredentials(credentials.NewTLS(secure))
	}
	dial := func(ctx context.Context, _ string) (socket net.Conn, err error) {
		// It begins at a random one, so that a frozen one is not always the first.
		for i, first := 0, int(randomInt63()>>40); i < len(ips) && socket == nil; i++ {
			socket, err = new(net.Dialer).DialContext(ctx, "tcp",
				net.JoinHostPort(ips[(first+i)%len(ips)], port))
		}
		return socket, err
	}
	l.conn, err = grpc.Dial("passthrough:///"+l.address, security, grpc.WithContextDialer(dial),
		grpc.WithUserAgent("flotilla-go"), grpc.WithDisableRetry(),
		grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(windowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second,
			Timeout: 5 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(messageBytesMax)))
	if err != nil {
		return l.unsent(err.Error())
	}
	return l.greet()
}

// greet logs in unless there is a token, or if the server rejects that.
func (l *link) greet() *failure {
	cl, method := l.cluster, "/grpc.health.v1.Health/Check"
	stored, _ := cl.token.Load().(string)
	if l.token = stored; !cl.logsIn {
		method = keyValue + "Role"
	} else if l.token == "" && cl.config.User != "" {
		request := &kv.LoginRequest{User: cl.config.User, Password: []byte(cl.config.Password)}
		var answer kv.LoginResponse
		if f := l.call(l.ctx, "/flotilla.v1.Auth/Login", request, &answer, loginTime); f != nil {
			if f.code == codes.ResourceExhausted {
				f.pause = time.Second
			}
			return f
		}
		l.token = answer.Token
		cl.token.Store(l.token)
	}
	began := time.Now()
	f := l.call(l.ctx, method, &empty.Empty{}, &empty.Empty{}, connectTime)
	if f == nil || f.code == codes.Unimplemented {
		if cl.logsIn {
			cl.pace.noteGreeting(time.Since(began))
		}
		return nil
	} else if f.code == codes.Unauthenticated && stored != "" {
		cl.token.CompareAndSwap(stored, "")
		return l.greet()
	}
	return f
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
