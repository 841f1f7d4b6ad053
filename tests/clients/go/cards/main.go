// Command cards runs a card product; see tests/clients/README.md.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"example.org/flotilla"
)

type legs = []flotilla.Leg

var (
	book *flotilla.Ledger
	ctx  = context.Background()
	leg  = flotilla.NewLeg[int]
	bit  = map[bool]int{true: 1}
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func pays(amount int) legs { return legs{leg("cash", -amount), leg("shop", amount)} }

// buy returns a moment between two postings.
func buy() flotilla.Version {
	split := legs{flotilla.UpTo("promo", 800), flotilla.Rest("cash"), leg("shop", 800)}
	chosen := must(book.Transfer(ctx, "bread", split, flotilla.TransferData([]byte("bakery")))).Legs
	fmt.Println("chosen", chosen[0].Amount, chosen[1].Amount, chosen[2].Amount)

	must(book.Authorize(ctx, "hotel", pays(200), 0))
	must(book.Adjust(ctx, "longer", "hotel", pays(200), time.Hour))
	night := must(book.PostPart(ctx, "night", "hotel", pays(100), flotilla.KeepOpen()))
	hotel := must(book.LookUp(ctx, "hotel"))
	fmt.Println("remaining", hotel.Remaining[0].Amount, "postings", len(hotel.Postings),
		"adjustments", len(hotel.Adjustments))
	must(book.PostPart(ctx, "bill", "hotel", pays(450), flotilla.MayExceed()))
	return night.Version
}

func settle() {
	batch := make([]flotilla.NewTransfer, 1000)
	for n := range batch {
		batch[n].ID, batch[n].Legs = fmt.Sprint("bonus-", n), legs{leg("bank", -1), leg("promo", 1)}
	}
	sweep := legs{flotilla.All("shop"), flotilla.Rest("bank")}
	outcomes := must(book.Batch(ctx, append(batch, flotilla.NewTransfer{ID: "sweep", Legs: sweep})))
	done := 0
	for _, outcome := range outcomes {
		done += bit[outcome.Err == nil]
	}
	fmt.Println("batch", done, "swept", outcomes[1000].Transfer.Legs[0].Amount)
	must(book.Reverse(ctx, "chargeback", "bread", flotilla.Forced()))
	fmt.Println("overdrawn", must(book.Account(ctx, "shop", 0)).Posted)
}

func report(at flotilla.Version) {
	fmt.Println("named", must(book.NamedAccounts(ctx, []string{"cash", "nobody"}, at))[0].Posted,
		"pending", len(must(book.PendingAt(ctx, "cash", at, nil).All())))
	balance := must(book.TrialBalance(ctx, []string{"c"}, at))
	for _, t := range balance.Totals {
		fmt.Println("total '"+t.Prefix+"' debits", t.Debits, "credits", t.Credits, "held", t.Held)
	}
	fmt.Println("moment", bit[balance.At == at], "exact", bit[balance.Exact])
	period := book.Transfers(ctx, &flotilla.PeriodOptions{After: at})
	transfers := must(period.All())
	fmt.Println("period", len(transfers), "exact", bit[period.Exact])
	statement := book.Statement(ctx, "shop", &flotilla.AccountStatementOptions{WithTransfers: true})
	fmt.Println("statement", string(must(statement.All())[0].Record.Data))
}

func main() {
	db := must(flotilla.New(flotilla.Config{Addresses: os.Args[1:2], Timeout: 2 * time.Minute}))
	defer db.Close()
	book = db.Ledger(os.Args[2])
	at := buy()
	settle()
	report(at)
}
