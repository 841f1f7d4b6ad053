// Concurrent unary calls go through the pipe, if its server lists their method. The pipe is asked
// for when two calls meet, so a lone caller neither opens one nor waits for one.

package flotilla

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang/protobuf/proto"
)

const (
	joinedBytesMax = 16 << 10 // a larger request gains little, and would delay those behind it
	// Calls wait for a new pipe until it is this old. A proxy may hold its headers back.
	headersTime = 250 * time.Millisecond
	reopenTime  = time.Second // a server that refuses or ends pipes is not asked more often
)

// A joiner belongs to one link.
type joiner struct {
	calls   atomic.Int64 // under way
	mu      sync.Mutex
	pipe    *pipe // nil until two calls have met
	askedAt time.Time
}

// callJoined is like call, but may share the pipe with other calls.
func (l *link) callJoined(ctx context.Context, method string, request, answer proto.Message,
	timeout time.Duration) *failure {
	if proto.Size(request) > joinedBytesMax {
		return l.call(ctx, method, request, answer, timeout)
	}
	isAlone := l.joiner.calls.Add(1) == 1
	defer l.joiner.calls.Add(-1)
	p, age := l.pipeToJoin(isAlone)
	if p != nil && !isAlone && age < headersTime {
		began := time.Now()
		await(ctx, lesser(headersTime-age, timeout/4), p.answered)
		timeout = greater(timeout-time.Since(began), time.Millisecond)
	}
	if p == nil || !p.takes(method) {
		return l.call(ctx, method, request, answer, timeout)
	}
	return p.callUnary(ctx, method, request, answer, timeout)
}

// pipeToJoin returns the pipe or nil, and the time since it was asked for.
func (l *link) pipeToJoin(isAlone bool) (*pipe, time.Duration) {
	j := &l.joiner
	j.mu.Lock()
	defer j.mu.Unlock()
	isDue := j.pipe == nil || isClosed(j.pipe.broken) && time.Since(j.askedAt) >= reopenTime
	if isDue && !isAlone {
		j.pipe, j.askedAt = l.openPipe(), time.Now()
	}
	return j.pipe, time.Since(j.askedAt)
}
