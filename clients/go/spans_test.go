package flotilla

import (
	"fmt"
	"math/rand"
	"testing"
)

// The model is a list, from which a new span removes those that it overlaps.
func TestSpansFindTheNewestHint(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	key := func() string { return []string{"", "a", "b", "c", "d", "e", "f"}[random.Intn(7)] }
	var s spans
	var model []ledSpan
	for step := 0; step < 5000; step++ {
		span := ledSpan{Span{key(), key()}, uint64(1 + random.Intn(3))}
		forgets, isSound := step%10 == 0, span.End == "" || span.Start < span.End
		var kept []ledSpan
		for _, old := range model {
			overlaps := (old.End == "" || span.Start < old.End) &&
				(span.End == "" || old.Start < span.End)
			if forgets && old.node != span.node || !forgets && !(isSound && overlaps) {
				kept = append(kept, old)
			}
		}
		model = kept
		if forgets {
			s.forget(span.node)
		} else if s.put(span); isSound {
			model = append(model, span)
		}
		probe, want, bytes := key(), uint64(0), 0
		for _, each := range model {
			bytes += each.bytes()
			if each.Start <= probe && (each.End == "" || probe < each.End) {
				want = each.node
			}
		}
		if s.find(probe) != want || s.bytes != bytes {
			t.Fatalf("step %d, key %q: got %v, want %v", step, probe, s, model)
		}
	}
}

func TestSpansAreBounded(t *testing.T) {
	for width, count := range map[int]int{8: spansMax + 10, 4000: 1000} {
		var s spans
		for i := 0; i < count; i++ {
			s.put(ledSpan{Key(fmt.Sprintf("%0*d", width, i)), 1})
		}
		if len(s.sorted) > spansMax || s.bytes > spanBytesMax {
			t.Errorf("%d spans have %d bytes", len(s.sorted), s.bytes)
		}
	}
}
