// What a transaction sends, and what it conflicts with.

package flotilla_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.org/flotilla"
)

func putAll(prefix string, keys ...string) {
	for _, key := range keys {
		must(db.Put(ctx, prefix+key, nil))
	}
}

func TestRoundTripsAreTheReadsAndTheCommit(t *testing.T) {
	function := func(txn *flotilla.Txn) error {
		_, _ = txn.Get(ctx, "trips/a") // the next step returns its error too
		txn.Put("trips/a", nil)
		_, err := txn.Get(ctx, "trips/b")
		_ = txn.Savepoint(func() error { txn.Put("trips/b", nil); return errGaveUp })
		txn.Put("trips/c", nil)
		return err
	}
	for r, want := range map[*relay]string{
		{}:              "[begin+read write+read write+commit]",
		{isOlder: true}: "[begin read write read write commit]",
	} {
		must(r.client(t).Transact(ctx, function))
		equal(t, r.lastRun(), want)
	}
	equal(t, keysOf(db.Scan(ctx, flotilla.Prefix("trips/"), nil)), "[trips/a trips/c]")
}

func TestAScanSkipsWhatItsRunClearsMeanwhile(t *testing.T) {
	const key, kept = "cleared/", "[cleared/c cleared/e cleared/f]"
	putAll(key, "a", "b", "c", "d", "e", "f", "g")
	must(db.Transact(ctx, func(txn *flotilla.Txn) error {
		rows := txn.Scan(ctx, flotilla.Prefix(key), nil)
		rows.Next()
		txn.Write(flotilla.Put(key+"b", nil), flotilla.Delete(key+"c"))
		txn.Clear(flotilla.Span{Start: key + "a", End: key + "e"})
		txn.Put(key+"c", nil)
		_ = txn.Savepoint(func() error {
			txn.Write(flotilla.Put(key+"d", nil), flotilla.Clear(flotilla.Prefix(key+"f")))
			return errGaveUp
		})
		txn.Clear(flotilla.Prefix(key + "g"))
		equal(t, keysOf(rows), kept)
		return rows.Err()
	}))
	equal(t, keysOf(db.Scan(ctx, flotilla.Prefix(key), nil)), kept)
}

func TestAClearFromTheFirstKeyHasAnAnchor(t *testing.T) {
	all := []flotilla.Step{flotilla.Clear(flotilla.Span{End: "\x00\x01"})}
	done := must(db.Write(ctx, all, flotilla.RequestID("first-key")))
	version, err := db.OutcomeOfWrite(ctx, "first-key", all)
	equal(t, []any{version, err}, []any{done.Version, nil})
}

func TestAClearWithoutAnEndNamesTheWayOut(t *testing.T) {
	for _, step := range []flotilla.Step{flotilla.Clear(flotilla.Span{Start: "\xfe"}),
		flotilla.Clear(flotilla.Prefix("")), flotilla.ClearToLastKey("")} {
		inTxn := func(txn *flotilla.Txn) error { txn.Write(step); return nil }
		for _, err := range []error{
			errorOf(db.Write(ctx, []flotilla.Step{step})), errorOf(db.Transact(ctx, inTxn))} {
			fails(t, err, flotilla.ErrInvalid, flotilla.ErrNotDone)
			equal(t, strings.Contains(fmt.Sprint(err), "ClearToLastKey"), true)
		}
	}
}

func TestARunThatOnlyReadsRollsBack(t *testing.T) {
	r := &relay{}
	client, written := r.client(t), must(db.Put(ctx, "only-read", nil)).Version
	read := func(txn *flotilla.Txn) error { return errorOf(txn.Get(ctx, "only-read")) }
	fixed := func(txn *flotilla.Txn) error { return errorOf(txn.Snapshot().Get(ctx, "only-read")) }
	equal(t, must(db.Transact(ctx, read)).Version >= written, true) // it may need the commit
	for _, call := range []func() flotilla.Version{
		func() flotilla.Version { return must(client.View(ctx, read)) },
		func() flotilla.Version { return must(client.Transact(ctx, fixed)).Version },
	} {
		equal(t, []any{call() >= written, r.lastRun()}, "[true [begin+read]]")
		r.awaitRollback(t)
	}
	equal(t, errorOf(client.Transact(ctx, func(txn *flotilla.Txn) error {
		if _, err := txn.ForUpdate().Get(ctx, "only-read"); err != nil {
			return err
		}
		return errGaveUp
	})), errGaveUp)
	r.awaitRollback(t)

	lock := func(txn *flotilla.Txn) error { return errorOf(txn.ForUpdate().Get(ctx, "only-read")) }
	must(client.Transact(ctx, lock))
	equal(t, r.lastRun(), "[begin+read commit]")
	for _, name := range []flotilla.Option{flotilla.RequestID("r"), flotilla.IdempotencyKey("r")} {
		must(client.Transact(ctx, read, name))
		equal(t, r.lastRun(), "[begin+read commit]")
	}
}

func TestTheRequestIDBeginsWithTheFirstKeyOfTheFirstRun(t *testing.T) {
	runs := 0
	for prefix, function := range map[string]func(*flotilla.Txn) error{
		"id/written": func(txn *flotilla.Txn) error { txn.Put("id/written", nil); return nil },
		"id/scanned": func(txn *flotilla.Txn) error {
			txn.Put("id/written", nil)
			rows := txn.Scan(ctx, flotilla.Prefix("id/scanned"), nil)
			rows.Next()
			return rows.Err()
		},
		"id/run1": func(txn *flotilla.Txn) error {
			runs++
			key := fmt.Sprint("id/run", runs)
			_, err := txn.Get(ctx, key)
			if txn.Put(key, nil); runs == 1 {
				putAll(key, "")
			}
			return err
		},
	} {
		r := &relay{}
		must(r.client(t).Transact(ctx, function))
		ids := r.requestIDs()
		equal(t, []any{ids[0][:len(ids[0])-24], ids[len(ids)-1]}, []any{prefix, ids[0]})
	}
	equal(t, runs > 1, true)
}

var prefixes atomic.Int32

// afterConflicts runs the function until the cluster has answered with so many conflicts, and
// returns the call's error. The function gets a new prefix with the keys b, d and f. If a stall of
// the machine has cost a run, all begins again.
func afterConflicts(t *testing.T, count int32, function func(*flotilla.Txn, string) error) error {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		prefix := fmt.Sprint("conflict/", prefixes.Add(1), "/")
		putAll(prefix, "b", "d", "f")
		limited, cancel := context.WithCancel(ctx)
		r, runs := &relay{}, int32(0)
		_, err := r.client(t).Transact(limited, func(txn *flotilla.Txn) error {
			if runs++; runs > count {
				cancel()
				return errorOf(txn.Get(limited, "any"))
			}
			return function(txn, prefix)
		})
		cancel()
		onlyConflicts := errors.Is(err, flotilla.ErrConflict) && r.conflicts.Load() == count
		if onlyConflicts || err == nil && runs == 1 {
			return err
		}
	}
	t.Fatal("no call has ended with a commit or a conflict")
	return nil
}

// conflicting returns those of the keys a to g that make a transaction fail if they are written
// behind its read.
func conflicting(t *testing.T, read func(*flotilla.Txn, flotilla.Span) error) (keys string) {
	for _, key := range strings.Split("abcdefg", "") {
		written := ""
		err := afterConflicts(t, 1, func(txn *flotilla.Txn, prefix string) error {
			err := read(txn, flotilla.Prefix(prefix))
			written = prefix + key
			putAll(prefix, key)
			txn.Put("conflict/result", nil)
			return err
		})
		var conflict *flotilla.ConflictError
		if errors.As(err, &conflict) {
			equal(t, conflict.Key, written)
			keys += key
		}
	}
	return keys
}

func TestAScanConflictsUpToTheLastRowTaken(t *testing.T) {
	for _, each := range []struct {
		options scan
		nexts   int
		want    string
	}{
		{scan{}, 0, ""}, {scan{}, 2, "abcd"}, {scan{}, 3, "abcdef"}, {scan{}, 4, "abcdefg"},
		{scan{Reverse: true}, 2, "defg"}, {scan{Reverse: true}, 4, "abcdefg"},
		{scan{Limit: 1}, 4, "ab"}, {scan{Limit: 3}, 4, "abcdef"}, {scan{Limit: 4}, 4, "abcdefg"},
		{scan{Limit: 3, Reverse: true}, 4, "bcdefg"},
	} {
		equal(t, conflicting(t, func(txn *flotilla.Txn, span flotilla.Span) error {
			rows := txn.Scan(ctx, span, &each.options)
			for i := 0; i < each.nexts; i++ {
				rows.Next()
			}
			return rows.Close()
		}), each.want)
	}
}

func TestASnapshotReadCausesNoConflict(t *testing.T) {
	equal(t, conflicting(t, func(txn *flotilla.Txn, span flotilla.Span) error {
		for rows := txn.Snapshot().Scan(ctx, span, nil); rows.Next(); {
		}
		_, _ = txn.Snapshot().Get(ctx, span.Start+"b") // the next step returns its error too
		return errorOf(txn.Get(ctx, span.Start+"d"))
	}), "d")
}

func TestConflictsNameTheWaysOut(t *testing.T) {
	for count := int32(1); count <= 2; count++ {
		err := afterConflicts(t, count, func(txn *flotilla.Txn, prefix string) error {
			_, err := txn.Get(ctx, prefix+"b")
			putAll(prefix, "b")
			txn.Put(prefix+"b", nil)
			return err
		})
		fails(t, err, flotilla.ErrConflict, context.Canceled)
		for _, way := range []string{"txn.Locked()", "txn.ForUpdate()", "txn.Snapshot()"} {
			equal(t, strings.Contains(err.Error(), way), true)
		}
		equal(t, strings.Contains(err.Error(), "request id"), false)
	}
}

// The writer never rests, so without the lock the scan would not commit.
func TestALockedScanGetsPastAWriter(t *testing.T) {
	writing, stop := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for writing.Err() == nil {
			must(db.Write(ctx, steps{flotilla.Add("locked/count", 1)}))
		}
	}()
	must(db.Transact(ctx, func(txn *flotilla.Txn) error {
		rows := txn.Locked().Scan(ctx, flotilla.Prefix("locked/"), nil)
		for rows.Next() {
		}
		for i := 0; i < 50; i++ { // the writer has as many turns
			putAll("locked-out", "")
		}
		txn.Put("locked-sum", nil)
		return rows.Err()
	}))
	stop()
	<-stopped
}

func TestAScanShowsLaterDeletions(t *testing.T) {
	putAll("deleted/", strings.Split("abcdefgh", "")...)
	remove := func(key string) flotilla.Step { return flotilla.Delete("deleted/" + key) }
	var seen string
	equal(t, errorOf(db.Transact(ctx, func(txn *flotilla.Txn) error {
		rows := txn.Scan(ctx, flotilla.Prefix("deleted/"), &scan{Limit: 5})
		for seen = ""; rows.Next(); {
			if seen += rows.Row().Key[len("deleted/"):]; seen != "a" {
				continue
			}
			txn.Write(remove("b"), remove("c"), flotilla.Put("deleted/c", nil), remove("e"))
			_ = txn.Savepoint(func() error {
				txn.Write(remove("d"), flotilla.Put("deleted/e", nil))
				return errGaveUp
			})
			_ = txn.Savepoint(func() error { txn.Write(remove("f")); return nil })
		}
		if rows.Err() != nil {
			return rows.Err()
		}
		return errGaveUp
	})), errGaveUp)
	equal(t, seen, "acdgh")
}

// The deletion makes the scan ask for a second page.
func TestAScanShowsNoLaterPut(t *testing.T) {
	putAll("later/", "a", "b", "d")
	var seen string
	equal(t, errorOf(db.Transact(ctx, func(txn *flotilla.Txn) error {
		rows := txn.Scan(ctx, flotilla.Prefix("later/"), &scan{Limit: 2})
		for seen = ""; rows.Next(); {
			seen += rows.Row().Key[len("later/"):]
			txn.Write(flotilla.Delete("later/b"), flotilla.Put("later/c", nil))
		}
		if rows.Err() != nil {
			return rows.Err()
		}
		return errGaveUp
	})), errGaveUp)
	equal(t, seen, "ad")
}

func TestAHugeTransactionLeavesThePipeToOthers(t *testing.T) {
	r := &relay{}
	fails(t, errorOf(r.client(t).Transact(ctx, func(txn *flotilla.Txn) error {
		for i := 0; i < 70_000; i++ {
			txn.Put("huge", nil)
		}
		return nil
	})), flotilla.ErrInvalid)
	equal(t, r.lastRun(), "[]")
}
