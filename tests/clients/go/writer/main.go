// writer PAUSE_S writes and transacts in a loop through $FLOTILLA_ROUTER, and watches its own keys.
// It also has a key under a lease of 12 s that the client renews. The tests of proxies read its
// lines: "done N", "event N", "KIND N TEXT" for a failed call, and "watch-ended KIND TEXT".
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path"
	"strings"
	"time"

	"example.org/flotilla"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func say(words ...any) {
	fmt.Println(strings.ReplaceAll(strings.TrimSpace(fmt.Sprintln(words...)), "\n", " "))
}

// kindOf names an error as the Python client does.
func kindOf(err error) string {
	for _, kind := range []struct {
		name string
		err  error
	}{
		{"Unknown", flotilla.ErrUnknown}, {"Refused", flotilla.ErrRefused},
		{"Unavailable", flotilla.ErrUnavailable}, {"Conflict", flotilla.ErrConflict},
		{"Denied", flotilla.ErrDenied}, {"Standby", flotilla.ErrStandby},
		{"Invalid", flotilla.ErrInvalid}, {"HistoryBroken", flotilla.ErrHistoryBroken},
		{"Compacted", flotilla.ErrCompacted},
	} {
		if errors.Is(err, kind.err) {
			return kind.name
		}
	}
	return "Error"
}

func book(ctx context.Context, db *flotilla.Client, n int) (err error) {
	steps := []flotilla.Step{flotilla.Insert(fmt.Sprint("Go/", n), []byte("x")),
		flotilla.Add("Go-count", 1)}
	if n%3 != 0 {
		_, err = db.Write(ctx, steps)
		return err
	}
	_, err = db.Transact(ctx, func(txn *flotilla.Txn) error {
		_, err := txn.Get(ctx, "Go-count")
		txn.Write(steps...)
		return err
	})
	return err
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: writer PAUSE_S")
	}
	ctx, pause := context.Background(), must(time.ParseDuration(os.Args[1]+"s"))
	db := must(flotilla.New(flotilla.Config{}))
	lease := must(db.Grant(ctx, 12*time.Second))
	must(db.WriteWithLease(ctx, lease.ID, []flotilla.Step{flotilla.Put("Go-lease", []byte("x"))}))
	watch := must(db.Watch(ctx, flotilla.Prefix("Go/"), nil))
	go func() {
		for event := range watch.Events() {
			say("event", path.Base(event.Key))
		}
		say("watch-ended", kindOf(watch.Close()), watch.Close())
	}()
	for n := 0; ; n++ {
		if err := book(ctx, db, n); err != nil {
			say(kindOf(err), n, err)
		} else {
			say("done", n)
		}
		time.Sleep(pause)
	}
}
