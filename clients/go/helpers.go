package flotilla

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math/big"
	"time"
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
