package flotilla

import (
	"fmt"
	"math"
	"math/big"
	"time"
)

const counterBits = 18 // of a version, below its milliseconds

var (
	wideMin = new(big.Int).Lsh(big.NewInt(-1), 127)
	wideMax = new(big.Int).Not(wideMin)
)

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

// Int64 is like Number, for a number of up to 64 bits.
func (r *Row) Int64() (int64, error) {
	number, err := r.Number()
	if err != nil {
		return 0, err
	}
	if !number.IsInt64() {
		return 0, fmt.Errorf("flotilla: the value of %q does not fit into 64 bits", r.Key)
	}
	return number.Int64(), nil
}

// A Span is an interval of keys.
type Span struct {
	start, end string // an empty end lies behind the last key
	everything bool
}

// Range returns the keys from start up to but not including end. An empty end sets no limit.
func Range(start, end string) Span { return Span{start: start, end: end} }

// Key returns the span of a single key.
func Key(key string) Span { return Range(key, key+"\x00") }

// Everything returns all keys. Only this span lets DeleteSpan delete them all.
func Everything() Span { return Span{everything: true} }

// Prefix returns the keys that begin with these bytes.
func Prefix(prefix string) Span {
	for end := []byte(prefix); len(end) > 0; end = end[:len(end)-1] {
		if last := &end[len(end)-1]; *last != math.MaxUint8 {
			*last++
			return Range(prefix, string(end))
		}
	}
	return Range(prefix, "")
}

func checkWide(number *big.Int) error {
	if number == nil || number.Cmp(wideMin) < 0 || number.Cmp(wideMax) > 0 {
		return invalid("an amount must fit into 128 bits, unlike %v", number)
	}
	return nil
}

// toWide returns a number for a pair of fields: the narrow one if it fits, and else the wide one.
func toWide(number *big.Int) (narrow int64, wide string, _ error) {
	if number != nil && number.IsInt64() {
		return number.Int64(), "", nil
	}
	return 0, number.String(), checkWide(number)
}

// fromWide reads a number of an answer. Its wide form stands in place of the other, unless empty.
func fromWide(wide string, narrow int64) *big.Int {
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
