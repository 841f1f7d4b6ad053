// gRPC on one connection to one server. Whatever goes wrong leaves this file as a failure.

package flotilla

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang/protobuf/proto"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const (
	keyValue        = "/flotilla.v1.KeyValue/"
	messageBytesMax = 15 << 20 // a larger one would break the stream that other calls share
	proxyCutBytes   = 1 << 20  // nginx's default limit for all that is sent on one stream
	windowBytes     = 4 << 20
	// On a ready connection, grpc-go waits to open a stream only if all streams are taken.
	streamWait = 100 * time.Millisecond
)

// grpc-go turns an HTTP status into a code of gRPC, and only its text tells the two apart.
var httpStatus = regexp.MustCompile(`HTTP status code(?: received from server:)? (\d+)`)

// A failure ends one attempt. Failures are shared, so only their maker may change them.
type failure struct {
	code      codes.Code
	text      string
	pause     time.Duration // that the server asks for
	inDoubt   bool          // the attempt may have written all the same
	standby   bool
	ofServer  bool // it came with a reason
	ofProxy   bool
	blameless bool // it says nothing about the server
}

func (f *failure) final() bool {
	return f.code == codes.InvalidArgument || f.code == codes.PermissionDenied ||
		f.code == codes.Unimplemented
}

func (f *failure) notDone() *notDoneError {
	e := &notDoneError{kind: ErrUnavailable, text: f.text}
	switch {
	case f.standby:
		e.kind = ErrStandby
	case f.code == codes.PermissionDenied:
		e.kind = ErrDenied
	case f.final():
		e.kind = ErrInvalid
	}
	return e
}

func cancelled(ctx context.Context, inDoubt bool) *failure {
	return &failure{code: codes.Canceled, text: ctx.Err().Error(), inDoubt: inDoubt,
		blameless: true}
}

// encoded is a message that passes through the codec as it is.
type encoded []byte

type codec struct{}

func (codec) Name() string                        { return "proto" }
func (codec) Marshal(message any) ([]byte, error) { return message.(encoded), nil }

func (codec) Unmarshal(data []byte, message any) error {
	if typed, ok := message.(proto.Message); ok {
		return proto.Unmarshal(data, typed)
	}
	return nil
}

func encode(message any) (encoded, *failure) {
	if data, ok := message.(encoded); ok {
		return data, nil
	}
	data, err := proto.Marshal(message.(proto.Message))
	if err == nil && len(data) > messageBytesMax {
		err = errors.New("the request has more than 10 MiB; split it")
	}
	if err != nil {
		return nil, &failure{code: codes.InvalidArgument, text: err.Error()}
	}
	return data, nil
}

// A link is one connection, and never dials again. Once it is retired, it takes no new streams, and
// closes when the last one has ended.
type link struct {
	server   *server
	conn     *grpc.ClientConn
	token    string // set before the link is shared
	openedAt time.Time
	close    context.CancelFunc
	retired  atomic.Bool
	answered atomic.Bool // so the connection is ready
	// Its server has answered a write that needs this cluster version.
	clusterVersion atomic.Int32

	opening sync.Mutex // held while a pipe is opened
	mu      sync.Mutex // guards the rest; taken after a pipe's
	streams int
	pipe    *pipe
}

// watchedSocket retires its link when grpc-go closes it.
type watchedSocket struct {
	net.Conn
	link *link
}

func (s watchedSocket) Close() error {
	s.link.retireSoon()
	return s.Conn.Close()
}

// newLink takes over the socket.
func newLink(s *server, socket net.Conn, secure *tls.Config) (_ *link, err error) {
	ctx, cancel := context.WithCancel(s.cluster.ctx)
	l := &link{server: s, openedAt: time.Now(), close: cancel}
	security := grpc.WithInsecure()
	if secure != nil {
		security = grpc.WithTransportCredentials(credentials.NewTLS(secure))
	}
	var dialled atomic.Bool
	l.conn, err = grpc.Dial("passthrough:///"+s.address, security,
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if dialled.Swap(true) {
				l.retireSoon()
				return nil, errors.New("the connection was closed")
			}
			return watchedSocket{socket, l}, nil
		}),
		grpc.WithUserAgent("flotilla-go"), grpc.WithDisableRetry(),
		grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(windowBytes),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second,
			Timeout: 5 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{}),
			grpc.MaxCallRecvMsgSize(messageBytesMax)))
	if err != nil {
		cancel()
		socket.Close()
		return nil, err
	}
	go func() {
		<-ctx.Done()
		l.conn.Close()
		socket.Close() // grpc-go may not have asked for it yet
	}()
	return l, nil
}

// retireSoon is for grpc-go's goroutines, which may hold its locks. It leaves a link that has never
// answered to server.connect, which is about to learn why.
func (l *link) retireSoon() {
	if l.answered.Load() {
		l.retired.Store(true)
		go l.retire()
	}
}

func (l *link) retire() {
	l.mu.Lock()
	l.retired.Store(true)
	streams, p := l.streams, l.pipe
	l.mu.Unlock()
	if streams == 0 {
		l.close()
	} else if p != nil {
		p.endIfIdle()
	}
}

func (l *link) countStreams(change int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.streams += change; l.streams == 0 && l.retired.Load() {
		l.close()
	}
}

func (l *link) failure(code codes.Code, text string) *failure {
	return &failure{code: code, text: l.server.address + ": " + text, inDoubt: true}
}

func (l *link) silence() *failure {
	return l.failure(codes.DeadlineExceeded, "no answer came in time")
}

// closed sends a call that has come too late on to the next link.
func (l *link) closed() *failure {
	f := l.server.unsent("the connection was closed")
	f.blameless = true
	return f
}

// call makes a unary call.
func (l *link) call(ctx context.Context, method string, request, answer any,
	timeout time.Duration) *failure {
	data, f := encode(request)
	if f != nil {
		return f
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, f := l.open(limited, method, &grpc.StreamDesc{})
	if f == nil {
		defer s.close()
		if f = s.send(data); f == nil {
			f = s.receive(answer)
		}
	}
	if f != nil && f.code == codes.Canceled && ctx.Err() == nil && limited.Err() != nil {
		inDoubt := f.inDoubt
		f = l.silence()
		f.inDoubt = inDoubt
	}
	return f
}

// A stream is one call of gRPC. One goroutine may send while another receives.
type stream struct {
	link      *link
	ctx       context.Context // the caller's
	grpc      grpc.ClientStream
	close     func() // any goroutine may call it, any number of times
	sentBytes atomic.Int64
}

var bothWays = &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}

// open sends no message, so its failure is never in doubt.
func (l *link) open(ctx context.Context, method string, kind *grpc.StreamDesc,
	headers ...string) (*stream, *failure) {
	if l.token != "" {
		headers = append(headers, "authorization", "Bearer "+l.token)
	}
	// The caller's own metadata is meant for other services.
	inner, cancel := context.WithCancel(metadata.NewOutgoingContext(ctx,
		metadata.Pairs(headers...)))
	var once sync.Once
	l.countStreams(1)
	s := &stream{link: l, ctx: ctx, close: func() {
		once.Do(func() { cancel(); l.countStreams(-1) })
	}}
	inTime := func() bool { return true }
	if l.answered.Load() {
		inTime = time.AfterFunc(streamWait, cancel).Stop
	}
	var err error
	s.grpc, err = l.conn.NewStream(inner, kind, method)
	isFull := !inTime()
	if err == nil && !isFull {
		return s, nil
	}
	defer s.close()
	if ctx.Err() != nil {
		return nil, cancelled(ctx, false)
	}
	f := l.server.unsent("all streams of the connection are taken")
	if !isFull {
		f = l.server.unsent(status.Convert(err).Message())
	}
	f.blameless = isFull || l.retired.Load()
	l.retire()
	return nil, f
}

// send leaves it to receive to tell why a stream has ended.
func (s *stream) send(data encoded) *failure {
	s.sentBytes.Add(int64(len(data)))
	if err := s.grpc.SendMsg(data); err != nil && err != io.EOF {
		return s.link.failure(codes.Unavailable, status.Convert(err).Message())
	}
	return nil
}

func (s *stream) receive(answer any) *failure {
	err := s.grpc.RecvMsg(answer)
	if err == nil {
		s.link.answered.Store(true)
		return nil
	}
	if s.ctx.Err() != nil {
		return cancelled(s.ctx, true)
	}
	if err == io.EOF {
		err = status.Error(codes.Unavailable, "the server has ended the stream")
	}
	f := s.explain(status.Convert(err), s.grpc.Trailer())
	if f.code == codes.Unimplemented {
		s.link.answered.Store(true)
	} else if f.code == codes.Unauthenticated {
		s.link.retireSoon() // the next one logs in again
	}
	return f
}

// within closes the stream unless the step is over in time. A proxy answers pings in place of a
// frozen server, so only the stream's own progress shows that the server lives.
func (s *stream) within(timeout time.Duration, step func() *failure) *failure {
	timer := time.AfterFunc(timeout, s.close)
	f := step()
	if !timer.Stop() && f != nil {
		return s.link.silence()
	}
	return f
}

func (s *stream) explain(end *status.Status, trailers metadata.MD) *failure {
	f := s.link.failure(end.Code(), end.Message())
	reason := strings.Join(trailers.Get("flotilla-reason"), "")
	f.ofServer, f.standby = reason != "", reason == "STANDBY"
	if !f.ofServer {
		isCut := !f.final() && s.sentBytes.Load() >= proxyCutBytes
		if match := httpStatus.FindStringSubmatch(end.Message()); match != nil {
			f = s.link.failure(codes.Unavailable,
				"the answer has the HTTP status "+match[1]+", and no status of gRPC")
			f.ofProxy, isCut = true, match[1] == "413"
		} else if strings.Contains(f.text, "this attempt changed nothing") ||
			strings.Contains(f.text, "nothing was changed") {
			reason = "NOT_WRITTEN" // releases up to 0.2.0 send no reason
		}
		if isCut && reason == "" {
			f.text += "; if a proxy limits the size of a stream, see docs/proxies.md"
			f.ofProxy = true
		}
	}
	f.inDoubt = reason != "NOT_WRITTEN" && !f.final()
	pause, _ := strconv.ParseUint(strings.Join(trailers.Get("flotilla-retry-after-us"), ""), 10, 32)
	f.pause = time.Duration(pause) * time.Microsecond
	return f
}
