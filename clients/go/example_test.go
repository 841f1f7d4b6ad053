package flotilla_test

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"time"

	"example.org/flotilla"
	"example.org/flotilla/tuple"
)

// The examples share ctx and db, which TestMain sets up. must panics at an error.

func Example() {
	db, err := flotilla.New(flotilla.Config{Timeout: time.Minute}) // at $FLOTILLA_ROUTER
	if err != nil {
		panic(err)
	}
	defer db.Close()
	ctx := context.Background()

	for _, name := range []string{"ada", "bob"} {
		_, err := db.Write(ctx, []flotilla.Step{
			flotilla.Insert("seat/17", []byte(name)),
			flotilla.Add("sold", 1, flotilla.AtMost(100)),
		}, flotilla.IdempotencyKey("order-of-"+name), flotilla.Fingerprint("seat 17"))
		var refusal *flotilla.RefusedError
		switch {
		case err == nil:
			fmt.Println(name, "has the seat")
		case errors.As(err, &refusal):
			fmt.Println(name, "is refused:", refusal.Key, refusal.Reason)
		case errors.Is(err, flotilla.ErrUnknown):
			fmt.Println("repeat the call with the same key")
		default:
			fmt.Println("this call changed nothing:", err)
		}
	}
	// Output:
	// ada has the seat
	// bob is refused: seat/17 exists
}

func ExampleLedger() {
	shop := db.Ledger("shop")
	must(shop.Open(ctx, "bank", "EUR", flotilla.NoFloor())) // the outside world
	for _, id := range []string{"ada", "seller", "fees"} {
		must(shop.Open(ctx, id, "EUR"))
	}
	leg := flotilla.NewLeg[int64] // amounts are in cents; NewLeg also takes a *big.Int
	must(shop.Transfer(ctx, "deposit-1", []flotilla.Leg{leg("bank", -1500), leg("ada", 1500)}))

	purchase := []flotilla.Leg{leg("ada", -1000), leg("seller", 970), leg("fees", 30)}
	for _, id := range []string{"order-17", "order-18"} {
		_, err := shop.Transfer(ctx, id, purchase, flotilla.Also(flotilla.Put(id, []byte("paid"))))
		var declined *flotilla.DeclinedError
		if errors.As(err, &declined) {
			fmt.Println(id, declined.Cause, declined.Account) // order-18 insufficient_funds ada
		} else if err != nil {
			panic(err) // after flotilla.ErrUnknown, repeat the call with the same id
		}
	}
	must(shop.Reverse(ctx, "refund-17", "order-17"))
	for _, entry := range must(shop.Statement(ctx, "ada", nil).All()) {
		fmt.Println(entry.Transfer, entry.Amount, entry.Posted)
	}
	// Output:
	// order-18 insufficient_funds ada
	// deposit-1 1500 1500
	// order-17 -1000 500
	// refund-17 1000 1500
}

func ExampleClient_Transact() {
	must(db.Put(ctx, "stock", []byte("3")))
	must(db.Transact(ctx, func(txn *flotilla.Txn) error {
		row, err := txn.ForUpdate().Get(ctx, "stock")
		if err != nil {
			return err
		}
		stock, err := row.Number()
		if err != nil {
			return err
		}
		txn.Put("stock", []byte(fmt.Sprint(2*stock.Int64())))
		return nil
	}))
	fmt.Printf("%s\n", must(db.Get(ctx, "stock")).Value)
	// Output: 6
}

func ExampleClient_Scan() {
	for _, number := range []int{10, 9, -1} {
		must(db.Put(ctx, tuple.MustPack("invoice", number), nil))
	}
	rows := db.Scan(ctx, tuple.Prefix(tuple.MustPack("invoice")), nil)
	defer rows.Close()
	for rows.Next() {
		fmt.Println(must(tuple.Unpack(rows.Row().Key)))
	}
	if err := rows.Err(); err != nil {
		panic(err)
	}
	// Output:
	// [invoice -1]
	// [invoice 9]
	// [invoice 10]
}

func ExampleClient_Watch() {
	watch := must(db.Watch(ctx, flotilla.Prefix("config/"), nil))
	must(db.Put(ctx, "config/colour", []byte("blue")))
	must(db.Write(ctx, []flotilla.Step{flotilla.Delete("config/colour")}))
	for event := range watch.Events() {
		fmt.Printf("%s %q %v\n", event.Key, event.Value, event.Deleted)
		if event.Deleted {
			break
		}
	}
	if err := watch.Close(); err != nil {
		panic(err)
	}
	// Output:
	// config/colour "blue" false
	// config/colour "" true
}

func ExampleClient_Lock() {
	lock := must(db.Lock(ctx, "locks/report", &flotilla.LockOptions{TTL: 5 * time.Minute}))
	defer lock.Unlock(ctx)
	must(db.Write(ctx, []flotilla.Step{lock.Guard(), flotilla.Put("report", []byte("done"))}))

	_, err := db.Lock(ctx, "locks/report", &flotilla.LockOptions{Wait: -1})
	fmt.Println(lock.Held(), errors.Is(err, flotilla.ErrConflict))
	// Output: true true
}

func ExampleClient_Hold() {
	must(db.Put(ctx, "card/ada", []byte("100")))
	hold := must(db.Hold(ctx, flotilla.Reservation{
		Steps:     []flotilla.Step{flotilla.Add("card/ada", -30, flotilla.AtLeast(0))},
		OnConfirm: []flotilla.Operation{flotilla.Add("card/shop", 30)},
		TTL:       time.Hour,
	}))
	must(db.Confirm(ctx, hold.ID, flotilla.Confirmation{KeepAmount: big.NewInt(24)}))
	for _, row := range must(db.GetMany(ctx, []string{"card/ada", "card/shop"})) {
		fmt.Printf("%s %s\n", row.Key, row.Value)
	}
	// Output:
	// card/ada 76
	// card/shop 24
}

func ExampleClient_Statement() {
	wide := new(big.Int).Lsh(big.NewInt(1), 100)
	must(db.Write(ctx, []flotilla.Step{
		flotilla.Add("ledger", wide, flotilla.Journal("deposit")),
		flotilla.Add("ledger", big.NewInt(-6), flotilla.Journal("fee")),
	}))
	for _, entry := range must(db.Statement(ctx, "ledger", flotilla.StatementQuery{})).Entries {
		fmt.Println(entry.Note, entry.Sum)
	}
	// Output:
	// deposit 1267650600228229401496703205376
	// fee 1267650600228229401496703205370
}
