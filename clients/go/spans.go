// What a client remembers of its hints: spans of keys that do not overlap, each with a node.

package flotilla

import "sort"

// Beyond either bound, a new span takes the place of others.
const (
	spansMax     = 16384
	spanBytesMax = 4 << 20
)

type ledSpan struct {
	Span
	node uint64
}

func (s ledSpan) bytes() int { return len(s.Start) + len(s.End) }

type spans struct {
	sorted []ledSpan
	bytes  int
}

// behind returns the index of the first span that ends behind the key.
func (s *spans) behind(key string) int {
	return sort.Search(len(s.sorted), func(i int) bool {
		return s.sorted[i].End == "" || key < s.sorted[i].End
	})
}

// find returns the key's node, or 0.
func (s *spans) find(key string) uint64 {
	if at := s.behind(key); at < len(s.sorted) && s.sorted[at].Start <= key {
		return s.sorted[at].node
	}
	return 0
}

// put drops the spans that overlap the new one. It ignores a span that makes no sense.
func (s *spans) put(span ledSpan) {
	isEmpty := span.End != "" && span.End <= span.Start
	if isEmpty || greater(len(span.Start), len(span.End)) > keyBytesMax {
		return
	}
	for len(s.sorted) >= spansMax || s.bytes+span.bytes() > spanBytesMax {
		at := int(randomInt63() % int64(len(s.sorted)))
		s.drop(at, at+1)
	}
	first := s.behind(span.Start)
	end := first
	for end < len(s.sorted) && (span.End == "" || s.sorted[end].Start < span.End) {
		end++
	}
	s.drop(first, end)
	s.sorted = append(s.sorted, ledSpan{})
	copy(s.sorted[first+1:], s.sorted[first:])
	s.sorted[first] = span
	s.bytes += span.bytes()
}

func (s *spans) drop(first, end int) {
	for _, span := range s.sorted[first:end] {
		s.bytes -= span.bytes()
	}
	s.sorted = append(s.sorted[:first], s.sorted[end:]...)
}

// forget drops all spans of the node.
func (s *spans) forget(node uint64) {
	kept := s.sorted[:0]
	for _, span := range s.sorted {
		if span.node == node {
			s.bytes -= span.bytes()
		} else {
			kept = append(kept, span)
		}
	}
	s.sorted = kept
}
