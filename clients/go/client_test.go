// The calls against a real cluster. tests/cluster/clients/scenarios_test.py adds the faults.

package flotilla_test

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"os"
	"sync"
	"testing"
	"time"

	"example.org/flotilla"
	"example.org/flotilla/flotillatest"
)

const patience = 2 * time.Minute // a machine may stall

type (
	steps = []flotilla.Step
	scan  = flotilla.ScanOptions
)

var (
	ctx       = context.Background()
	cluster   *flotillatest.Cluster
	db        *flotilla.Client
	errGaveUp = errors.New("the function gave up")
)

// repeatVariable makes this program the other process of a test.
const repeatVariable = "TEST_REPEATS_REQUEST_ID"

func TestMain(m *testing.M) {
	if id := os.Getenv(repeatVariable); id != "" {
		repeatElsewhere(id)
		return
	}
	starting, cancel := context.WithTimeout(ctx, patience)
	cluster = must(flotillatest.Start(starting, flotillatest.Options{}))
	cancel()
	cluster.Config.Timeout = patience
	db = must(flotilla.New(cluster.Config))
	os.Setenv("FLOTILLA_ROUTER", cluster.Config.Addresses[0])
	os.Unsetenv("FLOTILLA_CERTS_DIR")
	code := m.Run()
	cluster.Close()
	if _, err := os.Stat(cluster.Directory); err == nil {
		panic("the cluster has left its files")
	}
	os.Exit(code)
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func errorOf[T any](_ T, err error) error { return err }

// equal compares the printed forms.
func equal(t *testing.T, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// fails also checks that the error is of exactly one of the three outcomes.
func fails(t *testing.T, err error, kinds ...error) {
	t.Helper()
	outcomes := 0
	for _, outcome := range []error{flotilla.ErrRefused, flotilla.ErrNotDone, flotilla.ErrUnknown} {
		if errors.Is(err, outcome) {
			outcomes++
		}
	}
	for _, kind := range kinds {
		if !errors.Is(err, kind) || outcomes != 1 {
			t.Errorf("got %v, which matches %d outcomes; want %v", err, outcomes, kind)
		}
	}
}

func valueOf(key string) string {
	if row := must(db.Get(ctx, key)); row != nil {
		return string(row.Value)
	}
	return "none"
}

func keysOf(rows *flotilla.Rows) (keys []string) {
	for rows.Next() {
		keys = append(keys, rows.Row().Key)
	}
	return must(keys, rows.Close())
}

func TestManyGoroutinesCountExactly(t *testing.T) {
	var running sync.WaitGroup
	for caller := 0; caller < 64; caller++ {
		running.Add(1)
		go func() {
			defer running.Done()
			for i := 0; i < 10; i++ {
				must(db.Write(ctx, steps{flotilla.Add("crowd", 1)}))
			}
			must(db.Transact(ctx, func(txn *flotilla.Txn) error {
				row, err := txn.ForUpdate().Get(ctx, "crowd-in-txn")
				txn.Put("crowd-in-txn", []byte(fmt.Sprint(must(row.Number()).Int64()+1)))
				return err
			}))
		}()
	}
	running.Wait()
	equal(t, valueOf("crowd")+" "+valueOf("crowd-in-txn"), "640 64")
}

func TestReadsAndScans(t *testing.T) {
	first := must(db.Write(ctx, steps{flotilla.Put("r/a", []byte("1")), flotilla.Put("r/b", nil),
		flotilla.Put("r/c", nil)})).Version
	must(db.Put(ctx, "r/a", []byte("2")))
	equal(t, must(db.At(first).Get(ctx, "r/a")),
		&flotilla.Row{Key: "r/a", Value: []byte("1"), Version: first})
	for _, mode := range []flotilla.Mode{flotilla.Follower, flotilla.ReadIndex, flotilla.Snapshot} {
		equal(t, must(db.GetInMode(ctx, "r/a", mode)).Value, []byte("2"))
	}
	must(db.GetInMode(ctx, "r/a", flotilla.Stale))
	equal(t, flotilla.VersionAt(first.Time()) >= first, true)
	all := flotilla.Prefix("r/")
	equal(t, keysOf(db.Scan(ctx, all, &scan{After: "r/a", Limit: 1})), "[r/b]")
	equal(t, keysOf(db.Scan(ctx, all, &scan{After: "r/c", Reverse: true})), "[r/b r/a]")
	equal(t, keysOf(db.Scan(ctx, all, &scan{After: "a", KeysOnly: true})), "[r/a r/b r/c]")
	equal(t, keysOf(db.Scan(ctx, all, &scan{After: "z"})), "[]")
	equal(t, must(db.CurrentVersion(ctx)) > first, true)
	equal(t, must(db.Count(ctx, all)), uint64(3))
	equal(t, must(db.CountAt(ctx, all, first-1)), uint64(0))
	equal(t, must(db.Estimate(ctx, all)).Rows, uint64(3))
	equal(t, must(db.SplitKeys(ctx, all, 8)), "[r/b r/c]")
	equal(t, must(db.DeleteSpan(ctx, all)) <= 3, true) // fewer if a stall has cost an answer
	must(db.DeleteSpan(ctx, flotilla.Prefix("\xff\xff")))
	must(db.Put(ctx, "\xff\xff", nil))
	must(db.DeleteToLastKey(ctx, "\xff\xfe"))
	equal(t, must(db.Get(ctx, "\xff\xff")) == nil, true)
	equal(t, keysOf(db.Scan(ctx, all, nil)), "[]")
	equal(t, len(keysOf(db.At(first).Scan(ctx, all, nil))), 3)
	equal(t, db.Ping(ctx), nil)
}

func TestGetSpanReturnsWhatAScanWould(t *testing.T) {
	large := make([]byte, 400<<10) // three of these take two pages
	first := must(db.Put(ctx, "span/a", large)).Version
	for _, key := range []string{"span/b", "span/c", "span/d"} {
		must(db.Put(ctx, key, large))
	}
	all := flotilla.Prefix("span/")
	for _, options := range []*scan{nil, {Limit: 1}, {Limit: 3}, {Limit: 20000}, {After: "z"},
		{After: "span/a", KeysOnly: true}, {Reverse: true, Limit: 2}} {
		var keys []string
		for _, row := range must(db.GetSpan(ctx, all, options)) {
			keys = append(keys, row.Key)
		}
		equal(t, keys, keysOf(db.Scan(ctx, all, options)))
	}
	equal(t, len(must(db.At(first).GetSpan(ctx, all, nil))), 1)
	_, err := db.GetSpan(ctx, flotilla.Span{Start: "b", End: "a"}, nil)
	equal(t, errors.Is(err, flotilla.ErrInvalid), true)
}

func TestAScanKeepsTheVersionThatItToldBeforeItsFirstRow(t *testing.T) {
	must(db.Put(ctx, "early/a", nil))
	rows := db.Scan(ctx, flotilla.Prefix("early/"), nil)
	version := rows.Version()
	must(db.Put(ctx, "early/b", nil))
	equal(t, keysOf(db.At(version).Scan(ctx, flotilla.Prefix("early/"), nil)), "[early/a]")
	equal(t, keysOf(rows), "[early/a]")
	equal(t, rows.Version(), version)
}

func TestAScanEndsWithItsContext(t *testing.T) {
	must(db.Put(ctx, "ended/a", nil))
	must(db.Put(ctx, "ended/b", nil))
	brief, cancel := context.WithCancel(ctx)
	rows := db.Scan(brief, flotilla.Prefix("ended/"), nil)
	equal(t, rows.Next(), true)
	cancel()
	equal(t, rows.Next(), false)
	fails(t, rows.Err(), context.Canceled)
}

func TestValuesBeyondOneAnswer(t *testing.T) {
	keys := []string{"large/1", "large/2", "large/3", "large/4", "large/none"}
	for _, key := range keys[:4] {
		must(db.Put(ctx, key, make([]byte, 1<<20)))
	}
	rows := must(db.GetMany(ctx, keys))
	equal(t, []any{rows[3].Key, len(rows[3].Value), rows[4] == nil}, "[large/4 1048576 true]")
	fails(t, errorOf(db.Put(ctx, "large/5", make([]byte, 16<<20))), flotilla.ErrInvalid)
}

func TestOutcomesAreKept(t *testing.T) {
	add, key := steps{flotilla.Add("kept", 5, flotilla.AtMost(7))}, flotilla.IdempotencyKey("kept")
	must(db.Write(ctx, add, key, flotilla.Result([]byte("receipt"))))
	equal(t, flotilla.ReasonOf(errorOf(db.Write(ctx, steps{flotilla.Add("kept", 1)}, key))),
		"mismatch")
	again := must(db.Write(ctx, append(steps{flotilla.IfAbsent("kept")}, add...), key))
	equal(t, []any{again.Replayed, again.StepsDiffered, string(again.Result)},
		"[true true receipt]")
	equal(t, string(must(db.LookUp(ctx, "kept")).Result), "receipt")
	var refusal *flotilla.RefusedError
	errors.As(errorOf(db.Write(ctx, add)), &refusal)
	equal(t, []any{refusal.Reason, refusal.Key, refusal.Number}, "[bound kept 5]")

	done := must(db.Put(ctx, "asked", nil, flotilla.RequestID("asked-1")))
	equal(t, must(db.Outcome(ctx, "asked-1", "asked")), done.Version)
	fails(t, errorOf(db.Outcome(ctx, "asked-1", "another key")), flotilla.ErrInvalid)
	asked := steps{flotilla.IfAbsent("another key"), flotilla.Put("asked", nil)}
	equal(t, must(db.OutcomeOfWrite(ctx, "asked-1", asked)), done.Version)
	equal(t, must(db.OutcomeOfWrite(ctx, "asked-2", asked)), 0)
	equal(t, must(db.OutcomeOf(ctx, &flotilla.UnknownError{RequestID: "asked-2", Anchor: "asked"})), 0)
	equal(t, must(db.OutcomeOfTransaction(ctx, "asked-3")), 0)
	fails(t, errorOf(db.Put(ctx, "asked", nil, flotilla.RequestID("asked-2"))), flotilla.ErrRefused)
}

func TestAKeyWithAScopeIsFoundOnlyThere(t *testing.T) {
	key, scope := flotilla.IdempotencyKey("scoped"), flotilla.Scope("scoped")
	first := must(db.Write(ctx, steps{flotilla.Add("scoped", 5)}, key, scope))
	again := must(db.Write(ctx, steps{flotilla.Add("scoped", 5)}, key, scope))
	equal(t, []any{again.Replayed, again.StepsDiffered, again.Numbers}, "[true false [5]]")
	equal(t, must(db.LookUpInScope(ctx, "scoped", "scoped")).Version, first.Version)
	equal(t, must(db.LookUp(ctx, "scoped")) == nil, true)
	equal(t, must(db.LookUpOf(ctx, "root", "scoped", "scoped")).Version, first.Version)
	fails(t, errorOf(db.LookUpOf(ctx, "no name", "scoped", "scoped")), flotilla.ErrInvalid)
}

func TestAMissingCounterIsNotAnEmptyOne(t *testing.T) {
	must(db.Write(ctx, steps{flotilla.Add("empty", 0)}))
	equal(t, must(db.Balance(ctx, "empty", 0)).Missing, false)
	equal(t, must(db.Balance(ctx, "emtpy", 0)).Missing, true)
}

func TestBadCallsChangeNothing(t *testing.T) {
	huge := new(big.Int).Lsh(big.NewInt(1), 127)
	least, add := new(big.Int).Neg(huge), steps{flotilla.Add("bad", 1)}
	key, long := flotilla.IdempotencyKey("bad"), string(make([]byte, 257))
	put := func(txn *flotilla.Txn) error { txn.Put("bad", nil); return nil }
	for _, err := range []error{
		errorOf(db.Put(ctx, "bad", nil, flotilla.IdempotencyKey(""))),
		errorOf(db.Put(ctx, "bad", nil, flotilla.Fingerprint("without a key"))),
		errorOf(db.Put(ctx, "bad", nil, flotilla.SameSteps())),
		errorOf(db.Put(ctx, "bad", nil, key, flotilla.RequestID("bad"))),
		errorOf(db.Put(ctx, "bad", nil, key, flotilla.SameSteps(), flotilla.Fingerprint("bad"))),
		errorOf(db.Put(ctx, "bad", nil, flotilla.IdempotencyKey(long))),
		errorOf(db.Put(ctx, "bad", nil, flotilla.RequestID(long))),
		errorOf(db.Put(ctx, "bad", nil, flotilla.Result([]byte("without a key")))),
		errorOf(db.PutWithTTL(ctx, "bad", nil, 0)),
		errorOf(db.Write(ctx, steps{flotilla.WithTTL(flotilla.Delete("bad"), time.Hour)})),
		errorOf(db.Write(ctx, steps{flotilla.Operation{}})),
		errorOf(db.Write(ctx, steps{flotilla.Add("bad", (*big.Int)(nil))})),
		errorOf(db.Write(ctx, steps{flotilla.Add("bad", 1, flotilla.AtMost(least))})),
		errorOf(db.Write(ctx, steps{flotilla.ConfirmPart(1, nil)})),
		errorOf(db.Confirm(ctx, 1, flotilla.Confirmation{KeepAmount: huge})),
		errorOf(db.Confirm(ctx, 1, flotilla.Confirmation{Keep: []flotilla.Amount{{Key: "bad"}}})),
		errorOf(db.Outcome(ctx, "bad", "")),
		errorOf(db.OutcomeOf(ctx, &flotilla.UnknownError{RequestID: "bad"})),
		errorOf(db.OutcomeOfWrite(ctx, "bad", steps{add[0], flotilla.ReleaseHold(1)})),
		errorOf(db.Write(ctx, steps{flotilla.IfSpanUnchanged(flotilla.Span{Start: "bad"}, 1)})),
		errorOf(db.GetInMode(ctx, "bad", 99)),
		errorOf(db.Grant(ctx, 0)),
		errorOf(db.Hold(ctx, flotilla.Reservation{Steps: add, TTL: -time.Hour})),
		errorOf(db.Hold(ctx, flotilla.Reservation{Steps: add, TTL: time.Hour},
			flotilla.SameSteps())),
		errorOf(db.Extend(ctx, 1, 0)),
		errorOf(db.LookUp(ctx, "")),
		errorOf(db.LookUpInScope(ctx, "bad", "")),
		errorOf(db.Put(ctx, "bad", nil, key, flotilla.Scope(""))),
		errorOf(db.Put(ctx, "bad", nil, flotilla.Scope("bad"))),
		errorOf(db.Transact(ctx, put, flotilla.Scope("bad"))),
		errorOf(db.Transact(ctx, put, key, flotilla.Scope("bad"), flotilla.Result([]byte("r")))),
		errorOf(db.Transact(ctx, func(txn *flotilla.Txn) error {
			txn.SetResult([]byte("in a scope"))
			return put(txn)
		}, key, flotilla.Scope("bad"))),
		errorOf(db.Hold(ctx, flotilla.Reservation{Steps: add, TTL: time.Hour}, key,
			flotilla.Scope("bad"))),
		errorOf(db.Statement(ctx, "bad", flotilla.StatementQuery{Limit: 1001})),
		errorOf(db.DeleteSpan(ctx, flotilla.Span{Start: "z", End: "a"})),
		errorOf(db.View(ctx, put)),
		errorOf(db.Transact(ctx, put, key, flotilla.RequestID("bad"))),
		errorOf(db.Transact(ctx, put, flotilla.Fingerprint("without a key"))),
		errorOf(db.Transact(ctx, func(txn *flotilla.Txn) error {
			txn.SetResult([]byte("without a key"))
			return put(txn)
		})),
		errorOf(db.WriteWithLease(ctx, 0, steps{flotilla.Put("bad", nil)})),
		errorOf(db.Write(ctx, steps{flotilla.Add("bad", huge)})),
		errorOf(db.Write(ctx, steps{flotilla.Put("bad", nil), flotilla.Guard{}})),
		errorOf(db.DeleteSpan(ctx, flotilla.Prefix(""))),
		errorOf(db.DeleteSpanDamagingLedgers(ctx, flotilla.Span{Start: "\xfe"})),
		errorOf(db.DeleteToLastKey(ctx, "")),
		errorOf(db.DeleteToLastKeyDamagingLedgers(ctx, "")),
		errorOf(db.Confirm(ctx, 1, flotilla.Confirmation{Keep: []flotilla.Amount{}})),
		errorOf(db.Transact(ctx, func(txn *flotilla.Txn) error {
			txn.Write(flotilla.Put("bad", nil), flotilla.IfExists("bad"))
			return nil
		})),
		errorOf(db.Transact(ctx, func(txn *flotilla.Txn) error {
			txn.SetResult(make([]byte, 16<<20))
			return put(txn)
		}, key)),
		errorOf(flotilla.New(flotilla.Config{Addresses: []string{"no port"}})),
		errorOf(flotilla.New(flotilla.Config{Addresses: []string{"192.0.2.1:7000"}})), // no dial
		errorOf(flotilla.New(flotilla.Config{CertsDir: t.TempDir()})),
	} {
		fails(t, err, flotilla.ErrInvalid)
	}
	ended, cancel := context.WithCancel(ctx)
	cancel()
	fails(t, errorOf(db.Put(ended, "bad", nil)), flotilla.ErrNotDone, context.Canceled)
	equal(t, valueOf("bad"), "none")
}

func TestSavepointsAndGuardsInATransaction(t *testing.T) {
	must(db.Transact(ctx, func(txn *flotilla.Txn) error {
		txn.Put("s/a", nil)
		_ = txn.Savepoint(func() error {
			txn.Put("s/b", nil)
			return txn.Require(ctx, flotilla.IfAbsent("s/b"))
		})
		_ = txn.Savepoint(func() error {
			txn.Put("", nil) // the server would end the transaction at this key
			return errGaveUp
		})
		txn.Put("s/c", nil)
		return txn.Require(ctx, flotilla.IfExists("s/a"))
	}))
	var keys []string
	seen := must(db.View(ctx, func(txn *flotilla.Txn) error {
		rows := txn.Scan(ctx, flotilla.Prefix("s/"), nil)
		for keys = nil; rows.Next(); {
			keys = append(keys, rows.Row().Key)
		}
		return rows.Err()
	}))
	equal(t, keys, "[s/a s/c]")
	must(db.Write(ctx, []flotilla.Step{flotilla.Delete("s/a")}))
	fails(t, errorOf(db.Transact(ctx, func(txn *flotilla.Txn) error {
		return txn.Require(ctx, flotilla.IfUnchanged("s/", "s0", seen))
	})), flotilla.ErrRefused)
	must(db.Transact(ctx, func(txn *flotilla.Txn) error {
		return txn.Require(ctx, flotilla.IfUnchanged("s/c", "", seen))
	}))
}

func TestARepeatThatGivesUpGetsTheFirstCommit(t *testing.T) {
	book := func(txn *flotilla.Txn) error {
		row, err := txn.Get(ctx, "booked")
		if row != nil {
			return errGaveUp
		}
		txn.Put("booked", nil)
		txn.SetResult([]byte("ticket"))
		return err
	}
	must(db.Transact(ctx, book, flotilla.IdempotencyKey("booking")))
	again := must(db.Transact(ctx, book, flotilla.IdempotencyKey("booking")))
	equal(t, []any{again.Replayed, string(again.Result)}, "[true ticket]")
	equal(t, errorOf(db.Transact(ctx, book, flotilla.IdempotencyKey("another"))), errGaveUp)
}

func TestLeases(t *testing.T) {
	lease := must(db.Grant(ctx, time.Hour))
	must(db.WriteWithLease(ctx, lease.ID, steps{flotilla.Put("leased/1", nil)}))
	inTxn := func(txn *flotilla.Txn) error {
		txn.WriteWithLease(lease.ID, flotilla.Put("leased/2", nil))
		return nil
	}
	must(db.Transact(ctx, inTxn))
	equal(t, lease.Alive() && must(lease.TimeToLive(ctx)) > 0, true)
	equal(t, lease.Revoke(ctx), nil)
	equal(t, []any{lease.Alive(), keysOf(db.Scan(ctx, flotilla.Prefix("leased/"), nil))},
		"[false []]")
	equal(t, flotilla.ReasonOf(errorOf(db.Transact(ctx, inTxn))), flotilla.ReasonEnded)

	first := must(db.PutWithTTL(ctx, "brief", nil, time.Hour, flotilla.RequestID("brief")))
	again := must(db.PutWithTTL(ctx, "brief", nil, time.Hour, flotilla.RequestID("brief")))
	equal(t, []any{again.Version, again.Replayed, valueOf("brief")}, []any{first.Version, true, ""})
}

func TestAStolenLockIsNotHeld(t *testing.T) {
	lock := must(db.Lock(ctx, "stolen", &flotilla.LockOptions{TTL: time.Hour}))
	must(db.Put(ctx, "stolen", nil))
	for deadline := time.Now().Add(patience); lock.Held(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the lock is still held")
		}
	}
	equal(t, lock.Unlock(ctx), nil)
}

func TestHolds(t *testing.T) {
	take := flotilla.Reservation{Steps: steps{flotilla.Add("held", -10)}, TTL: time.Hour,
		OnRelease: []flotilla.Operation{flotilla.Put("voided", nil)}}
	once := flotilla.IdempotencyKey("a hold that is released")
	hold := must(db.Hold(ctx, take, once))
	equal(t, must(flotilla.ParseHoldID(hold.ID.String())), hold.ID)
	equal(t, must(db.Extend(ctx, hold.ID, 3*time.Hour)) > 2*time.Hour, true)
	equal(t, must(db.Holds(ctx))[0].GiveBack, "[{held 10}]")
	equal(t, must(db.ListHolds(ctx, flotilla.HoldQuery{Key: "voided"})).Holds[0].ID, hold.ID)
	equal(t, must(db.ListHolds(ctx, flotilla.HoldQuery{Key: "untouched"})), "{[] false}")
	if status, err := db.Release(ctx, hold.ID); !errors.Is(err, flotilla.ErrUnknown) { // a stall
		equal(t, must(status, err).State, flotilla.HoldReleased)
	}
	equal(t, valueOf("held")+valueOf("voided"), "0")
	var refusal *flotilla.RefusedError
	errors.As(errorOf(db.Confirm(ctx, hold.ID, flotilla.Confirmation{})), &refusal)
	equal(t, []any{refusal.Reason, refusal.State}, "[ended released]")
	errors.As(errorOf(db.Hold(ctx, take, once)), &refusal)
	equal(t, []any{refusal.Reason, refusal.State, refusal.Hold == hold.ID, refusal.Replayed},
		"[ended released true true]")
	equal(t, flotilla.ReasonOf(errorOf(db.Write(ctx, steps{flotilla.ConfirmHold(hold.ID)}))),
		flotilla.ReasonHoldEnded)

	hold = must(db.Hold(ctx, take))
	must(db.Confirm(ctx, hold.ID,
		flotilla.Confirmation{Keep: []flotilla.Amount{{Key: "held", Delta: big.NewInt(-4)}}}))
	hold = must(db.Hold(ctx, take))
	must(db.Transact(ctx, func(txn *flotilla.Txn) error {
		txn.Write(flotilla.ConfirmPart(hold.ID, big.NewInt(3)))
		return nil
	}))
	equal(t, []any{valueOf("held"), must(db.HoldStatus(ctx, hold.ID)).State}, "[-7 confirmed]")
}

func TestAGiveBackIsDroppedWithItsKey(t *testing.T) {
	hold := must(db.Hold(ctx, flotilla.Reservation{
		Steps: steps{flotilla.Add("spent", 5, flotilla.GiveBackIfExists())}, TTL: time.Hour}))
	must(db.Write(ctx, steps{flotilla.Delete("spent")}))
	must(db.Write(ctx, steps{flotilla.ReleaseHold(hold.ID)}))
	equal(t, valueOf("spent"), "none")
}

func TestAWatchAfterTheVersionOfAnEventMissesNoOtherKey(t *testing.T) {
	since := must(db.Put(ctx, "resumed/c", nil)).Version
	must(db.Put(ctx, "resumed/b", nil))
	must(db.Put(ctx, "resumed/a", nil))
	for _, key := range []string{"resumed/b", "resumed/a"} {
		watch := must(db.Watch(ctx, flotilla.Prefix("resumed/"), &flotilla.WatchOptions{Since: since}))
		event := <-watch.Events()
		equal(t, watch.Close(), nil)
		equal(t, event.Key, key)
		since = event.Version
	}
}

func TestCloseEndsCallsAndWatches(t *testing.T) {
	own := must(flotilla.New(cluster.Config))
	watch := must(own.Watch(ctx, flotilla.Key("never"), nil))
	own.Close()
	<-watch.Events()
	fails(t, watch.Close(), flotilla.ErrInvalid)
	fails(t, errorOf(own.Put(ctx, "never", nil)), flotilla.ErrInvalid)
}
