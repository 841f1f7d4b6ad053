package flotilla_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"example.org/flotilla"
)

// cycling yields count rows over so many keys, and then the last key. A row's value is its number.
func cycling(prefix string, count, keys int, last string) func(func(string, []byte) bool) {
	return func(yield func(string, []byte) bool) {
		var value []byte // reused
		for i := 0; i < count; i++ {
			value = fmt.Append(value[:0], i)
			if !yield(fmt.Sprint(prefix, i%keys), value) {
				return
			}
		}
		yield(last, nil)
	}
}

func TestABulkPutKeepsTheLastValueAcrossPieces(t *testing.T) {
	equal(t, must(db.PutBulk(ctx, cycling("bulk/", 400_010, 2500, "bulk/end"))), 400_011)
	equal(t, valueOf("bulk/9")+" "+valueOf("bulk/10"), "400009 397510")
	for i := 99; i < 2500; i += 100 {
		equal(t, valueOf(fmt.Sprint("bulk/", i)), 397_500+i)
	}
}

func TestABulkPutSaysWhatIsWritten(t *testing.T) {
	written, err := db.PutBulk(ctx, cycling("bulk-stops/", 3, 3, ""))
	fails(t, err, flotilla.ErrUnknown)
	var incomplete *flotilla.IncompleteError
	if !errors.As(err, &incomplete) {
		t.Fatal(err)
	}
	fails(t, incomplete.Cause, flotilla.ErrInvalid)
	equal(t, []any{written, incomplete.Written, valueOf("bulk-stops/2")}, "[3 3 2]")

	cancelled, cancel := context.WithCancel(ctx)
	cancel()
	written, err = db.PutBulk(cancelled, cycling("bulk-late/", 3, 3, "bulk-late/end"))
	fails(t, err, flotilla.ErrUnknown, context.Canceled)
	equal(t, written, 0)
}

// The node takes loads once the writes of earlier tests lie a second back.
func TestABulkPutWritesBatchesThatCanBecomeTables(t *testing.T) {
	for try := 0; try < 100; try++ {
		prefix := fmt.Sprint("bulk-table/", try, "/")
		must(db.PutBulk(ctx, func(yield func(string, []byte) bool) {
			for i := 1000; i < 3500; i++ {
				yield(fmt.Sprint(prefix, i), make([]byte, 100))
			}
		}))
		if must(db.Get(ctx, prefix+"1000")).Version == must(db.Get(ctx, prefix+"3499")).Version {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Fatal("the batches stay small")
}

func TestABulkPutWritesSmallBatchesAmongLiveKeys(t *testing.T) {
	for size, want := range map[int][]int{1: {1000, 500}, 8192: {128, 72}} {
		prefix, last := fmt.Sprint("bulk-used/", size, "/"), 999+want[0]+want[1]
		must(db.Write(ctx, steps{flotilla.Put(fmt.Sprint(prefix, last), nil)})) // it counts too
		must(db.PutBulk(ctx, func(yield func(string, []byte) bool) {
			for i := 1000; i <= last; i++ {
				yield(fmt.Sprint(prefix, i), make([]byte, size))
			}
		}))
		var batches []int
		var version flotilla.Version
		rows := db.Scan(ctx, flotilla.Prefix(prefix), &scan{KeysOnly: true})
		for rows.Next() {
			if rows.Row().Version != version {
				batches, version = append(batches, 0), rows.Row().Version
			}
			batches[len(batches)-1]++
		}
		equal(t, rows.Err(), nil)
		equal(t, batches, want)
	}
}

// awaitValue returns when the key has the value, or fails the test.
func awaitValue(t *testing.T, key, value string) {
	for began := time.Now(); valueOf(key) != value; time.Sleep(20 * time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			t.Fatalf("%s does not become %s", key, value)
		}
	}
}

func TestABulkPutWritesRowsWhileItsSourceWaits(t *testing.T) {
	t.Parallel()
	written := must(db.PutBulk(ctx, func(yield func(string, []byte) bool) {
		for _, value := range []string{"1", "2"} {
			yield("bulk-waits", []byte(value))
			awaitValue(t, "bulk-waits", value)
		}
		yield("bulk-waits", []byte("3"))
	}))
	equal(t, []any{written, valueOf("bulk-waits")}, "[3 3]")
}

func TestABulkPutEndsWithItsContext(t *testing.T) {
	ending, cancel := context.WithCancel(ctx)
	written, err := db.PutBulk(ending, func(yield func(string, []byte) bool) {
		equal(t, yield("bulk-ends/1", nil), true)
		cancel()
		equal(t, yield("bulk-ends/2", nil), false)
	})
	fails(t, err, flotilla.ErrUnknown, context.Canceled)
	equal(t, written, 0)

	// A source that gives up with the context has not delivered all of its rows.
	_, err = db.PutBulk(ending, func(func(string, []byte) bool) { <-ending.Done() })
	fails(t, err, flotilla.ErrUnknown, context.Canceled)
}
