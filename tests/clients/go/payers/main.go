// payers LEDGER CALLERS ROUNDS makes concurrent transfers; see tests/clients/README.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"time"

	"example.org/flotilla"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func pay(ctx context.Context, books *flotilla.Ledger, caller, rounds int) {
	legs := []flotilla.Leg{flotilla.NewLeg("bank", -1), flotilla.NewLeg("ada", 1)}
	for round := 0; round < rounds; round++ {
		id := fmt.Sprint(caller, "-", round)
		if done := must(books.Transfer(ctx, id, legs)); done.ID != id {
			log.Fatalf("%s got the answer of %s", id, done.ID)
		}
	}
	held := fmt.Sprint(caller, "-held")
	must(books.Authorize(ctx, held, legs, time.Hour))
	must(books.Void(ctx, held))
	if _, err := books.Transfer(ctx, "lopsided", legs[:1]); !errors.Is(err, flotilla.ErrInvalid) {
		log.Fatalf("got %v, want ErrInvalid", err)
	}
}

func main() {
	db := must(flotilla.New(flotilla.Config{Timeout: 2 * time.Minute}))
	callers, rounds := must(strconv.Atoi(os.Args[2])), must(strconv.Atoi(os.Args[3]))
	var all sync.WaitGroup
	for caller := 0; caller < callers; caller++ {
		all.Add(1)
		go func(caller int) {
			defer all.Done()
			pay(context.Background(), db.Ledger(os.Args[1]), caller, rounds)
		}(caller)
	}
	all.Wait()
}
