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

	kv "example.org/flotilla/flotillav1"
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
	piping   = &grpc.StreamDesc{ClientStreams: true, ServerStreams: true} // with pipeCodec
	// grpc-go turns an HTTP status into a code of gRPC, and only its text tells the two apart.
	httpStatus = regexp.MustCompile(`HTTP status code(?: received from server:)? (\d+)`)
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
	key     []byte        // of a transaction's conflict
	isLate  bool          // a transaction's run has met its deadline
	ofProxy bool          // a proxy has caused it, or may have
	ofRoute bool          // it has ended a transaction's run on a route
}

func (f *failure) Error() string        { return "flotilla: " + f.class().Error() + ": " + f.text }
func (f *failure) Is(target error) bool { return errors.Is(f.class(), target) }
func (f *failure) Unwrap() error        { return f.cause }

// class returns the kind of ErrNotDone that the failure matches.
func (f *failure) class() error {
	if f.kind == nil {
		return ErrUnavailable
	}
	return f.kind
}

// final tells whether another attempt would be in vain.
func (f *failure) final() bool { return !f.Is(ErrUnavailable) && !f.Is(ErrConflict) }

// isBusy tells whether the server is well, but has no room for the call.
func (f *failure) isBusy() bool { return f.pause != 0 || f.code == codes.ResourceExhausted }

var closed = &failure{kind: ErrInvalid, text: "the client is closed"}

var tooLarge = &failure{kind: ErrInvalid, text: "the request has more than 10 MiB; split it"}

func cancelled(ctx context.Context) *failure {
	return &failure{code: codes.Canceled, text: ctx.Err().Error(), cause: ctx.Err()}
}

// failed is the failure of a call that was sent. It is in doubt unless its code is final.
func (l *link) failed(code codes.Code, text string) *failure {
	kind := finalKinds[code]
	return &failure{code: code, kind: kind, text: l.address + ": " + text, inDoubt: kind == nil}
}

// unsent is the failure of a call that has not left the client.
func (l *link) unsent(text string) *failure {
	return &failure{code: codes.Unavailable, text: l.address + ": " + text}
}

// givenUp is the failure of a call whose context or time has ended.
func (l *link) givenUp(ctx context.Context) *failure {
	cause := ctx.Err()
	text := l.address + ": no answer came in time"
	if cause != nil {
		text = l.address + ": " + cause.Error()
	}
	return &failure{code: codes.DeadlineExceeded, text: text, cause: cause, inDoubt: true}
}

// unsendable returns why the request must not be sent, or nil.
func unsendable(ctx context.Context, request proto.Message) *failure {
	if ctx.Err() != nil {
		return cancelled(ctx)
	}
	if proto.Size(request) > messageBytesMax {
		return tooLarge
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

// open begins a call. It sends no message, so its failure is never in doubt. The caller must be a
// user of the link.
func (l *link) open(ctx context.Context, method string, kind *grpc.StreamDesc,
	headers ...string) (*stream, *failure) {
	headers = append(headers, "flotilla-client-name", l.cluster.config.ClientName)
	if l.token != "" {
		headers = append(headers, "authorization", "Bearer "+l.token)
	}
	// The caller's own metadata is meant for other services, so the headers replace it.
	withHeaders := metadata.NewOutgoingContext(ctx, metadata.Pairs(headers...))
	inner, cancel := context.WithCancel(withHeaders)
	tooSlow := time.AfterFunc(streamWait, cancel)
	if !isClosed(l.ready) { // a link that is still connecting may take longer
		tooSlow.Stop()
	}
	var options []grpc.CallOption
	if kind == piping {
		options = append(options, grpc.ForceCodec(pipeCodec{}))
	}
	opened, err := l.conn.NewStream(inner, kind, method, options...)
	tooSlow.Stop()
	if err == nil && inner.Err() == nil {
		return &stream{link: l, grpc: opened, close: cancel}, nil
	}

	defer cancel()
	if ctx.Err() != nil {
		return nil, l.unsent("no connection was ready in time")
	}
	l.retire()
	if inner.Err() != nil {
		return nil, l.unsent("the connection has no free stream, or is lost")
	}
	return nil, l.unsent(l.withAdvice(status.Convert(err).Message()))
}

// exchange sends the request, unless that is nil, and receives an answer. A proxy answers pings in
// place of a frozen server, so only the timeout shows whether the server lives.
func (s *stream) exchange(ctx context.Context, request, answer proto.Message,
	timeout time.Duration) *failure {
	if f := unsendable(ctx, request); f != nil {
		return f
	}
	var f *failure // set before done is closed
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
		<-done // the answer may still have come first
	}
	if f != nil && (!inTime || ctx.Err() != nil) {
		return s.link.givenUp(ctx)
	}
	return f
}

// header waits for the server's headers, and returns the items of one that is a list.
func (s *stream) header(key string) []string {
	headers, _ := s.grpc.Header() // an error ends the stream, so the next receive reports it
	return strings.Split(strings.Join(headers.Get(key), ","), ",")
}

// number is like header for one that is a number. It returns 0 if there is none.
func (s *stream) number(key string) uint64 {
	number, err := strconv.ParseUint(s.header(key)[0], 10, 64)
	if err != nil {
		return 0
	}
	return number
}

// send sends one message. An error ends the stream, so the next receive reports it.
func (s *stream) send(request proto.Message) {
	s.sentBytes.Add(int64(proto.Size(request)))
	_ = s.grpc.SendMsg(request)
}

// sendPacked is like send, for a pipe.
func (s *stream) sendPacked(message []byte) {
	s.sentBytes.Add(int64(len(message)))
	_ = s.grpc.SendMsg(message)
}

// receive reads the next message. After a failure, the answer is empty.
func (s *stream) receive(answer proto.Message) *failure {
	err := s.grpc.RecvMsg(answer)
	if err == nil {
		return nil
	}
	answer.Reset()
	if err == io.EOF {
		return s.link.failed(codes.Unavailable, "the server has ended the stream")
	}
	trailers := s.grpc.Trailer()
	reason := strings.Join(trailers.Get("flotilla-reason"), "")
	retryAfter := strings.Join(trailers.Get("flotilla-retry-after-us"), "")
	pauseUs, _ := strconv.ParseUint(retryAfter, 10, 32) // 0 if the server asks for no pause

	f := s.failureAtEnd(status.Convert(err), reason)
	f.pause = time.Duration(pauseUs) * time.Microsecond
	return f
}

// failureAtEnd judges the status that has ended the stream, and the server's reason for it. Without
// a reason, the status may come from a proxy.
func (s *stream) failureAtEnd(end *status.Status, reason string) *failure {
	const cutAdvice = "; if a proxy limits the size of a stream, see docs/proxies.md"
	if match := httpStatus.FindStringSubmatch(end.Message()); reason == "" && match != nil {
		f := s.link.failed(codes.Unavailable,
			"the answer has the HTTP status "+match[1]+", and no status of gRPC")
		f.ofProxy = true
		if match[1] == "413" {
			f.text += cutAdvice
		}
		return f
	}
	f := s.link.failed(end.Code(), end.Message())
	kind := kindsByReason[kv.Reason(kv.Reason_value["REASON_"+reason])]
	switch {
	case kind != nil:
		f.kind = kind
		f.inDoubt = false
	case reason == "NOT_WRITTEN":
		f.inDoubt = false
	case reason == "" && !f.final() && s.sentBytes.Load() >= proxyCutBytes:
		f.text += cutAdvice
		f.ofProxy = true
	}
	return f
}
