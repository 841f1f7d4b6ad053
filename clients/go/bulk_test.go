package flotilla_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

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
