// The calls of gRPC on a link. Whatever goes wrong leaves this file as a failure.

package flotilla

import (
	"context"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang/protobuf/proto"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const (
	keyValue        = "/flotilla.v1.KeyValue/"
	messageBytesMax = 15 << 20 // of a call; a server breaks the stream at 16 MiB
	proxyCutBytes   = 1 << 20  // nginx's default limit for all that is sent on one stream
	// On a ready connection, grpc-go waits to open a stream only if all streams are taken, or if
	// it has to dial again.
	streamWait = 100 * time.Millisecond
)

var (
	bothWays = &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	// grpc-go turns an HTTP status into a code of gRPC, and only its text tells the two apart.
	httpStatus = regexp.MustCompile(`HTTP status code(?: received from server:)? (\d+)`)
	// Releases up to 0.2.0 send no reason.
	notWritten = regexp.MustCompile(`this attempt changed nothing|nothing was changed`)
	finalKinds = map[codes.Code]error{codes.InvalidArgument: ErrInvalid,
		codes.Unimplemented: ErrInvalid, codes.PermissionDenied: ErrDenied}
)

// A failure ends one attempt, and as an error matches ErrNotDone. Failures are shared, so only
// their maker may change them.
type failure struct {
	code    codes.Code
	kind    error // nil stands for an ErrUnavailable that may be the fault of this server
	text    string
	cause   error         // a context's error, or nil
	pause   time.Duration // that the server asks for
	inDoubt bool          // the attempt may have written all the same
	ofProxy bool
}

func (f *failure) Error() string        { return "flotilla: " + f.class().Error() + ": " + f.text }
func (f *failure) Is(target error) bool { return errors.Is(f.class(), target) }
func (f *failure) Unwrap() error        { return f.cause }
func (f *failure) class() error         { return either(f.kind, ErrUnavailable) }
func (f *failure) final() bool          { return !f.Is(ErrUnavailable) && !f.Is(ErrConflict) }

var closed = &failure{kind: ErrInvalid, text: "the client is closed"}

func cancelled(ctx context.Context) *failure {
	return &failure{code: codes.Canceled, text: ctx.Err().Error(), cause: ctx.Err()}
}

func (l *link) failed(code codes.Code, text string) *failure {
	kind := finalKinds[code]
	return &failure{code: code, kind: kind, text: l.address + ": " + text, inDoubt: kind == nil}
}

func (l *link) unsent(text string) *failure {
	return &failure{code: codes.Unavailable, text: l.address + ": " + text}
}

// givenUp is the failure of a call whose context or time has ended.
func (l *link) givenUp(ctx context.Context) *failure {
	return &failure{code: codes.DeadlineExceeded, cause: ctx.Err(), inDoubt: true,
		text: l.address + ": " + either(ctx.Err(), errors.New("no answer came in time")).Error()}
}

func unsendable(ctx context.Context, request proto.Message) *failure {
	if ctx.Err() != nil {
		return cancelled(ctx)
	} else if proto.Size(request) > messageBytesMax {
		return &failure{kind: ErrInvalid, text: "the request has more than 10 MiB; split it"}
	}
	return nil
}

// call makes a unary call.
func (l *link) call(ctx context.Context, method string, request, answer proto.Message,
	timeout time.Duration, headers ...string) *failure {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, f := l.open(limited, method, &grpc.StreamDesc{}, headers...)
	if f != nil {
		return f
	}
	defer s.close()
	return s.exchange(ctx, request, answer, timeout)
}

// A stream is one call of gRPC. One goroutine may send while another receives.
type stream struct {
	link      *link
	grpc      grpc.ClientStream
	close     func() // any goroutine may call it, any number of times
	sentBytes atomic.Int64
}

// open sends no message, so its failure is never in doubt. The caller must be a user of the link.
func (l *link) open(ctx context.Context, method string, kind *grpc.StreamDesc,
	headers ...string) (*stream, *failure) {
	if l.token != "" {
		headers = append(headers, "authorization", "Bearer "+l.token)
	}
	// The caller's own metadata is meant for other services.
	inner, cancel := context.WithCancel(metadata.NewOutgoingContext(ctx,
		metadata.Pairs(headers...)))
	full := time.AfterFunc(streamWait, cancel)
	if !isClosed(l.ready) { // it is still connecting
		full.Stop()
	}
	opened, err := l.conn.NewStream(inner, kind, method)
	if full.Stop(); err == nil && inner.Err() == nil {
		return &stream{link: l, grpc: opened, close: cancel}, nil
	}
	defer cancel()
	if ctx.Err() != nil {
		return nil, l.unsent("no connection was ready in time")
	}
	if l.retire(); inner.Err() != nil {
		return nil, l.unsent("the connection has no free stream, or is lost")
	}
	return nil, l.unsent(l.withAdvice(status.Convert(err).Message()))
}

// exchange sends the request, unless that is nil, and receives an answer. A proxy answers pings in
// place of a frozen server, so only the timeout shows whether the server lives.
func (s *stream) exchange(ctx context.Context, request, answer proto.Message,
	timeout time.Duration) (f *failure) {
	if f := unsendable(ctx, request); f != nil {
		return f
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if request != nil {
			s.send(request)
		}
		f = s.receive(answer)
	}()
	inTime := await(ctx, timeout, done)
	if !inTime {
		s.close()
	}
	if <-done; f != nil && (!inTime || ctx.Err() != nil) {
		return s.link.givenUp(ctx)
	}
	return f
}

// send leaves it to receive to report an error, since any error ends the stream.
func (s *stream) send(request proto.Message) {
	s.sentBytes.Add(int64(proto.Size(request)))
	_ = s.grpc.SendMsg(request)
}

func (s *stream) receive(answer proto.Message) *failure {
	err := s.grpc.RecvMsg(answer)
	if err == nil {
		return nil
	} else if answer.Reset(); err == io.EOF {
		return s.link.failed(codes.Unavailable, "the server has ended the stream")
	}
	end, trailers := status.Convert(err), s.grpc.Trailer()
	f := s.link.failed(end.Code(), end.Message())
	reason := strings.Join(trailers.Get("flotilla-reason"), "")
	isCut := reason == "" && !f.final() && s.sentBytes.Load() >= proxyCutBytes
	switch match := httpStatus.FindStringSubmatch(end.Message()); {
	case reason == "STANDBY":
		f.kind, f.inDoubt = ErrStandby, false
	case reason == "" && match != nil:
		f = s.link.failed(codes.Unavailable,
			"the answer has the HTTP status "+match[1]+", and no status of gRPC")
		f.ofProxy, isCut = true, match[1] == "413"
	case reason == "NOT_WRITTEN" || reason == "" && notWritten.MatchString(f.text):
		f.inDoubt, isCut = false, false
	}
	if isCut {
		f.text += "; if a proxy limits the size of a stream, see docs/proxies.md"
		f.ofProxy = true
	}
	pause, _ := strconv.ParseUint(strings.Join(trailers.Get("flotilla-retry-after-us"), ""), 10, 32)
	f.pause = time.Duration(pause) * time.Microsecond
	return f
}
