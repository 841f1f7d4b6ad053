// A commit or its answer is lost, on the pipe and on a stream.

package flotilla_test

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"example.org/flotilla"
)

func TestTheLastRunIsTheOneThatCommits(t *testing.T) {
	for bits := 0; bits < 8; bits++ {
		key, runs, reads := fmt.Sprint("lost", bits), 0, bits&1 != 0
		client := (&relay{loses: true, delivers: bits&2 != 0, isOlder: bits&4 != 0}).client(t)
		done := must(client.Transact(ctx, func(txn *flotilla.Txn) (err error) {
			runs++
			txn.Write(flotilla.Add(key, runs))
			_ = txn.Savepoint(func() error {
				txn.Write(flotilla.Add(key, 1000))
				if reads {
					_, err = txn.Get(ctx, key) // which sends that add
				}
				return errGaveUp
			})
			return err
		}))
		equal(t, []any{key, valueOf(key), done.Replayed}, []any{key, runs, false})
	}
}

// unknownAfter returns the error of a call that is cancelled when its commit is lost.
func unknownAfter(t *testing.T, r *relay, function func(*flotilla.Txn) error,
	options ...flotilla.Option) (unknown *flotilla.UnknownError) {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r.loses, r.onLoss = true, cancel
	_, err := r.client(t).Transact(limited, function, options...)
	if !errors.As(err, &unknown) || !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	return unknown
}

// countAfter reads the key, and adds 1 to the counter.
func countAfter(key, counter string) func(*flotilla.Txn) error {
	return func(txn *flotilla.Txn) error {
		txn.Write(flotilla.Add(counter, 1))
		return errorOf(txn.Get(ctx, key))
	}
}

func TestAnUnknownTransactionCanBeRepeatedUnderItsRequestID(t *testing.T) {
	count := countAfter("repeated-other", "repeated")
	unknown := unknownAfter(t, &relay{}, count)
	must(db.Transact(ctx, count, flotilla.RequestID(unknown.RequestID)))
	equal(t, valueOf("repeated"), "1")
}

// repeatElsewhere is the program of another process, which has only a request id. Its repeat has
// another first key.
func repeatElsewhere(hexID string) {
	id := string(must(hex.DecodeString(hexID)))
	own := must(flotilla.New(flotilla.Config{Timeout: patience}))
	done := must(own.Transact(ctx, countAfter("zzz", "elsewhere"), flotilla.RequestID(id)))
	fmt.Print(done.Replayed, done.Version > 0 && must(own.Outcome(ctx, id, id)) == done.Version)
}

func TestAnotherProcessSettlesATransactionByItsIDAlone(t *testing.T) {
	long := strings.Repeat("k", 39)
	prefixes := map[string]string{"shop/17": "shop/17", "a\x00b": "a\x00b", "bin\xfe\x01": "bin",
		"\x80": "", long + "kk": long + "k", long + "é" + strings.Repeat("k", 4000): long}
	for key, prefix := range prefixes {
		id := unknownAfter(t, &relay{delivers: true}, countAfter(key, "elsewhere")).RequestID
		if !regexp.MustCompile("^" + prefix + "[0-9a-f]{24}$").MatchString(id) {
			t.Errorf("the id after the key %q is %q", key, id)
		}
		other := exec.Command(os.Args[0])
		other.Env = append(os.Environ(), repeatVariable+"="+hex.EncodeToString([]byte(id)),
			"GORACE=atexit_sleep_ms=0")
		equal(t, string(must(other.CombinedOutput())), "true true")
	}
	equal(t, valueOf("elsewhere"), len(prefixes))
}

func TestAnIDWithEscapesIsAlsoSpeltForTheShell(t *testing.T) {
	unknown := unknownAfter(t, &relay{}, countAfter("spelt", "spelt"), flotilla.RequestID("\x02\x00"))
	equal(t, strings.Contains(unknown.Error(), "--request-id-hex 0200)"), true)
}

func TestAnUnknownTransactionIsSettledInItsScope(t *testing.T) {
	key, scope := flotilla.IdempotencyKey("in-scope"), flotilla.Scope("in-scope/count")
	count := countAfter("in-scope/other", "in-scope/count")
	giveUp := func(*flotilla.Txn) error { return errGaveUp }
	equal(t, errorOf(db.Transact(ctx, giveUp, key, scope)), errGaveUp)

	unknown := unknownAfter(t, &relay{delivers: true}, count, key, scope)
	equal(t, []string{unknown.IdempotencyKey, unknown.Scope}, "[in-scope in-scope/count]")
	for _, repeat := range []func(*flotilla.Txn) error{count, giveUp} {
		again := must(db.Transact(ctx, repeat, key, scope))
		first := must(db.LookUpInScope(ctx, "in-scope", "in-scope/count"))
		equal(t, []any{again.Replayed, again.Version}, []any{true, first.Version})
	}
	equal(t, flotilla.ReasonOf(errorOf(db.Transact(ctx, giveUp, key, scope, flotilla.SameSteps()))),
		flotilla.ReasonMismatch)
	equal(t, []any{valueOf("in-scope/count"), must(db.LookUp(ctx, "in-scope")) == nil}, "[1 true]")
}
