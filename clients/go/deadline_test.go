package flotilla_test

import (
	"fmt"
	"testing"
	"time"

	"example.org/flotilla"
)

var (
	far   = time.UnixMilli(4_102_542_245_006)
	never = time.Time{}
)

func deadlinesOf(rows *flotilla.Rows) (deadlines []time.Time) {
	for rows.Next() {
		deadlines = append(deadlines, rows.Row().ExpiresAt)
	}
	return must(deadlines, rows.Close())
}

func deadlinesAt(prefix string) []time.Time {
	return deadlinesOf(db.Scan(ctx, flotilla.Prefix(prefix), nil))
}

func isInAnHour(deadline time.Time) bool {
	return (time.Until(deadline) - time.Hour).Abs() < 5*time.Minute
}

func TestDeadlinesAreSetAndKeptByOperations(t *testing.T) {
	ways := map[string]func(flotilla.Operation){
		"write": func(o flotilla.Operation) { must(db.Write(ctx, steps{o})) },
		"txn": func(o flotilla.Operation) {
			must(db.Transact(ctx, func(txn *flotilla.Txn) error {
				txn.Write(o)
				return nil
			}))
		},
	}
	for way, write := range ways {
		key := "deadline/" + way
		for _, operation := range []flotilla.Operation{flotilla.Put(key, []byte("1")),
			flotilla.Add(key, 1), flotilla.Max(key, 1), flotilla.Min(key, 1)} {
			write(flotilla.WithExpiresAt(operation, far.Add(1-time.Millisecond)))
			write(flotilla.KeepTTL(operation))
			write(flotilla.KeepTTL(flotilla.WithTTL(operation, time.Hour)))
			equal(t, deadlinesAt(key), []time.Time{far})
			write(flotilla.WithExpiresAt(operation, never))
			equal(t, deadlinesAt(key), []time.Time{never})
			write(flotilla.Delete(key))
			write(flotilla.KeepTTL(flotilla.WithTTL(operation, time.Hour)))
			equal(t, isInAnHour(deadlinesAt(key)[0]), true)
		}
	}
}

func TestDeadlinesAreToldByEveryRead(t *testing.T) {
	keys := []string{"deadline-read/expiring", "deadline-read/permanent"}
	must(db.Write(ctx, steps{flotilla.WithExpiresAt(flotilla.Put(keys[0], nil), far),
		flotilla.Put(keys[1], nil)}))
	check := func(reader flotilla.Reader) {
		rows := must(reader.GetMany(ctx, keys))
		equal(t, []time.Time{rows[0].ExpiresAt, rows[1].ExpiresAt}, []time.Time{far, never})
		scanned := deadlinesOf(reader.Scan(ctx, flotilla.Prefix("deadline-read/"), nil))
		equal(t, scanned, []time.Time{far, never})
	}
	must(db.Transact(ctx, func(txn *flotilla.Txn) error {
		check(txn.Reader)
		txn.Write(flotilla.KeepTTL(flotilla.Put(keys[0], nil)))
		equal(t, must(txn.Get(ctx, keys[0])).ExpiresAt, never)
		return nil
	}))
	check(db.At(0))
}

func TestDeadlinesAreToldByWatches(t *testing.T) {
	const key = "deadline-watch"
	watch := must(db.Watch(ctx, flotilla.Key(key), nil))
	defer watch.Close()
	next := func() flotilla.Event {
		select {
		case event := <-watch.Events():
			return event
		case <-time.After(patience):
			panic("no event has come")
		}
	}
	told := func(e flotilla.Event) []any { return []any{e.Deleted, e.Expired, e.ExpiresAt} }
	must(db.Write(ctx, steps{flotilla.WithExpiresAt(flotilla.Put(key, nil), far)}))
	must(db.Write(ctx, steps{flotilla.Delete(key)}))
	must(db.PutWithTTL(ctx, key, nil, time.Second))
	equal(t, told(next()), []any{false, false, far})
	equal(t, told(next()), []any{true, false, never})
	due := next().ExpiresAt
	equal(t, told(next()), []any{true, true, due})
}

func yielding(rows ...flotilla.Row) func(func(flotilla.Row) bool) {
	return func(yield func(flotilla.Row) bool) {
		for len(rows) > 0 && yield(rows[0]) {
			rows = rows[1:]
		}
	}
}

func TestDeadlinesAreCarriedByBulkPuts(t *testing.T) {
	const key = "deadline-bulk/"
	must(db.PutBulkRows(ctx, yielding(flotilla.Row{Key: key + "a", ExpiresAt: far},
		flotilla.Row{Key: key + "b", ExpiresAt: far}, flotilla.Row{Key: key + "b"}), nil))
	equal(t, deadlinesAt(key), []time.Time{far, never})

	rows := db.Scan(ctx, flotilla.Prefix(key), nil)
	equal(t, must(db.PutBulkRows(ctx, rows.All, &flotilla.BulkOptions{TTL: time.Hour})), 2)
	equal(t, rows.Close(), nil)
	must(db.PutBulkWithTTL(ctx, cycling(key, 0, 1, key+"c"), time.Hour))
	found := deadlinesAt(key)
	equal(t, []any{found[0], isInAnHour(found[1]), isInAnHour(found[2])}, []any{far, true, true})
}

func TestDeadlinesOutOfRangeWriteNothing(t *testing.T) {
	const key = "deadline-mistake"
	for _, at := range []time.Time{time.Unix(0, 0), time.Unix(-5, 0), time.Unix(1<<61+2e9, 0)} {
		put := flotilla.WithExpiresAt(flotilla.Put(key, nil), at)
		fails(t, errorOf(db.Write(ctx, steps{put})), flotilla.ErrInvalid)
		_, err := db.PutBulkRows(ctx, yielding(flotilla.Row{Key: key, ExpiresAt: at}), nil)
		fails(t, err, flotilla.ErrUnknown)
	}
	for _, ttl := range []time.Duration{-time.Hour, 0, 60} {
		fails(t, errorOf(db.PutBulkWithTTL(ctx, cycling(key, 0, 1, key), ttl)), flotilla.ErrUnknown)
	}
	equal(t, valueOf(key), "none")
}

func ExampleKeepTTL() {
	hit := flotilla.Add("limits/ada", 1, flotilla.AtMost(100))
	done := must(db.Write(ctx, steps{flotilla.KeepTTL(flotilla.WithTTL(hit, time.Minute))}))
	fmt.Println(done.Numbers, must(db.Get(ctx, "limits/ada")).ExpiresAt.IsZero())
	// Output: [1] false
}
