package flotilla

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math/big"
	"time"
)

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

// await returns false if the time or the context ends before the channel is closed.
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

// sleep returns false if the context ends first.
func sleep(ctx context.Context, d time.Duration) bool { return !await(ctx, d, ctx.Done()) }

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}

func randomInt63() int64 {
	var data [8]byte
	if _, err := rand.Read(data[:]); err != nil {
		panic(err) // a request id that repeats would lose a write
	}
	return int64(binary.BigEndian.Uint64(data[:]) >> 1)
}

func newRequestID() []byte { return fmt.Appendf(nil, "%016x%016x", randomInt63(), randomInt63()) }

func clone(data []byte) []byte { return append([]byte{}, data...) }

func convert[From, To any](items []From, function func(From) To) (results []To) {
	for _, item := range items {
		results = append(results, function(item))
	}
	return results
}

// either returns the first of the two that is not zero. Like the next two, Go 1.19 lacks it.
func either[T any](a, b T) T {
	if any(a) == any(*new(T)) {
		return b
	}
	return a
}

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
