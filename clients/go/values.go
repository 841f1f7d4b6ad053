package flotilla

import (
	"fmt"
	"math/big"
	"time"
)

const counterBits = 18 // of a version, below its milliseconds

// A Version orders writes. It is a timestamp, so it also names a moment to read at.
type Version uint64

// VersionAt returns the last version of a time's millisecond. It is never 0, which stands for now.
func VersionAt(t time.Time) Version {
	next := lesser(greater(t.UnixMilli(), 0)+1, 1<<(63-counterBits))
	return Version(next)<<counterBits - 1
}

// Time returns when the version was issued, to the millisecond.
func (v Version) Time() time.Time { return time.UnixMilli(int64(v >> counterBits)) }

// A Row is a key, its value, and the version of the write that set it.
type Row struct {
	Key     string
	Value   []byte
	Version Version
}

// Number returns the value as Add stores it. A nil row counts as 0, as a missing key does there.
func (r *Row) Number() (*big.Int, error) {
	if r == nil {
		return new(big.Int), nil
	}
	number, ok := new(big.Int).SetString(string(r.Value), 10)
	if !ok || number.String() != string(r.Value) {
		return nil, fmt.Errorf("flotilla: the value of %q is not a number in plain digits", r.Key)
	}
	return number, nil
}

// A Span has the keys from Start up to but not including End. An empty End sets no limit.
type Span struct{ Start, End string }

// Key returns the span of a single key.
func Key(key string) Span { return Span{key, key + "\x00"} }

// Everything returns all keys. So does the zero Span, but DeleteSpan takes that for a mistake.
func Everything() Span { return Span{Start: "\x00"} }

// Prefix returns the keys that begin with these bytes.
func Prefix(prefix string) Span {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		if last := &end[len(end)-1]; *last != 0xff {
			*last++
			return Span{prefix, string(end)}
		}
	}
	return Span{Start: prefix}
}

// decode reads a number of an answer. Its wide form stands in place of the other, unless empty.
func decode(wide string, narrow int64) *big.Int {
	if number, ok := new(big.Int).SetString(wide, 10); ok {
		return number
	}
	return big.NewInt(narrow)
}

// toMillis rounds up. The server refuses 0 as a time to live.
func toMillis(d time.Duration) uint64 {
	return uint64(greater(lesser(d, forever)+time.Millisecond-1, 0) / time.Millisecond)
}

func fromMillis(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }
