package flotilla

import (
	"context"
	"sync"
	"time"

	"github.com/golang/protobuf/proto"
)

// An opening is a stream with its first answer. It is a user of its link until it is closed.
type opening[Answer proto.Message] struct {
	stream *stream
	answer Answer
}

func (o *opening[Answer]) close() {
	o.stream.close()
	o.stream.link.users.Done()
}

// raceStreams sends the request on a new stream. Its attempts race, so several streams may answer.
// It closes all but the winner.
func raceStreams[Answer proto.Message](a *attempts, request proto.Message, newAnswer func() Answer,
	open func(context.Context, *link) (*stream, *failure)) (*opening[Answer], error) {
	var mu sync.Mutex
	var answered []*opening[Answer]
	first, err := race(a, func(ctx context.Context, l *link,
		limit time.Duration) (*opening[Answer], *failure) {
		s, f := open(ctx, l)
		if f != nil {
			return nil, f
		}
		o := &opening[Answer]{s, newAnswer()}
		if f := s.exchange(ctx, request, o.answer, limit); f != nil {
			s.close()
			return nil, f
		}
		l.users.Add(1)
		mu.Lock()
		defer mu.Unlock()
		answered = append(answered, o)
		return o, nil
	})
	for _, o := range answered {
		if o != first {
			o.close()
		}
	}
	return first, err
}
