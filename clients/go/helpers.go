package flotilla

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"math/big"
	"time"
	"unicode/utf8"
)

// The deadlines that a server takes, in milliseconds since 1970.
const (
	deadlineMillisMin = 1_000_000_000_000
	deadlineMillisMax = 1 << 45
)

// decode reads a number that an answer has in two forms. The wide one counts, unless it is empty.
func decode(wide string, narrow int64) *big.Int {
	if number, ok := new(big.Int).SetString(wide, 10); ok {
		return number
	}
	return big.NewInt(narrow)
}

// toMillis converts a duration. It rounds up, since the server refuses 0 as a time to live.
func toMillis(d time.Duration) uint64 {
	if d <= 0 {
		return 0
	}
	roundedUp := lesser(d, forever) + time.Millisecond - 1
	return uint64(roundedUp / time.Millisecond)
}

// toDeadlineMillis converts a time, of which only the zero Time becomes 0. It rounds up, so that no
// key goes early. A time outside of what the server takes stays outside, without an overflow.
func toDeadlineMillis(at time.Time) uint64 {
	if at.IsZero() {
		return 0
	}
	seconds := lesser(greater(at.Unix(), 1), deadlineMillisMax)
	return uint64(seconds)*1000 + toMillis(time.Duration(at.Nanosecond()))
}

func fromMillis(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }

func timeOrZero(unixMs uint64) time.Time {
	if unixMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(unixMs))
}

// await waits until the channel is closed. It returns false if the time or the context ends first.
func await(ctx context.Context, timeout time.Duration, channel <-chan struct{}) bool {
	if isClosed(channel) {
		return true
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-channel:
	case <-timer.C:
	case <-ctx.Done():
	}
	return isClosed(channel)
}

// sleep waits for so long. It returns false if the context ends first.
func sleep(ctx context.Context, d time.Duration) bool { return !await(ctx, d, ctx.Done()) }

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

// restart lets a timer run anew, whether or not it has fired.
func restart(timer *time.Timer, d time.Duration) {
	timer.Stop()
	select {
	case <-timer.C:
	default:
	}
	timer.Reset(d)
}

func randomBytes(count int) []byte {
	data := make([]byte, count)
	if _, err := rand.Read(data); err != nil {
		panic(err) // a request id that repeats would lose a write
	}
	return data
}

func randomInt63() int64 { return int64(binary.BigEndian.Uint64(randomBytes(8)) >> 1) }

func newRequestID() []byte { return []byte(hex.EncodeToString(randomBytes(16))) }

// requestIDNear returns a new id that sorts beside the key, so that both are likely to lie in one
// range. It is valid UTF-8, since programs store ids as text, and has at most 64 bytes.
func requestIDNear(key []byte) []byte {
	prefix := key[:lesser(len(key), 40)]
	for !utf8.Valid(prefix) {
		prefix = prefix[:len(prefix)-1]
	}
	return []byte(string(prefix) + hex.EncodeToString(randomBytes(12)))
}

func clone(data []byte) []byte { return append([]byte{}, data...) }

func convert[From, To any](items []From, function func(From) To) (results []To) {
	for _, item := range items {
		results = append(results, function(item))
	}
	return results
}

func convertOrNil[From, To any](item *From, function func(*From) To) *To {
	if item == nil {
		return nil
	}
	result := function(item)
	return &result
}

// lesser and greater stand in for min and max, which Go 1.19 lacks.
func lesser[T ~int | ~int64 | ~uint64](a, b T) T {
	if a < b {
		return a
	}
	return b
}

func greater[T ~int | ~int64 | ~uint64](a, b T) T {
	if a > b {
		return a
	}
	return b
}
