// Command fields makes a ledger's calls with every option, and prints all of each answer; see
// tests/clients/README.md.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"math/big"
	"os"
	"reflect"
	"time"

	"example.org/flotilla"
)

var (
	shop *flotilla.Ledger
	ctx  = context.Background()
	legs = []flotilla.Leg{flotilla.NewLeg("ada", -5), flotilla.NewLeg("bob", 5)}
	note = []byte("note")
	page = &flotilla.ListOptions{Limit: 7, Cursor: "here"}
)

func statement(options flotilla.AccountStatementOptions) (any, error) {
	list := shop.Statement(ctx, "ada", &options)
	entries, err := list.All()
	return []any{entries, list}, err
}

func call(name string) (any, error) {
	floor, ceiling, data := flotilla.Floor(-1), flotilla.Ceiling(2), flotilla.AccountData(note)
	named := shop.WithChangeID("mine")
	switch name {
	case "open":
		return named.Open(ctx, "ada", "EUR", floor, ceiling, data, flotilla.Decimals(3),
			flotilla.Importing())
	case "update":
		return named.Update(ctx, "ada", floor, ceiling, data)
	case "freeze":
		return shop.Freeze(ctx, "ada")
	case "named_freeze":
		return named.Freeze(ctx, "ada")
	case "changes":
		return shop.Changes(ctx, "ada", page).All()
	case "unfreeze":
		return shop.Unfreeze(ctx, "ada")
	case "close":
		return shop.CloseAccount(ctx, "ada")
	case "forced_seal":
		return named.SealForced(ctx, "ada")
	case "seal":
		return shop.Seal(ctx, "ada")
	case "account":
		return shop.Account(ctx, "ada", 11)
	case "accounts":
		return shop.Accounts(ctx, "a", page).All()
	case "statement":
		return statement(flotilla.AccountStatementOptions{
			After: 11, Until: 12, WithPending: true, Limit: page.Limit, Cursor: page.Cursor})
	case "latest":
		return statement(flotilla.AccountStatementOptions{NewestFirst: true})
	case "pending":
		return shop.Pending(ctx, "ada", page).All()
	case "transfer":
		return shop.Transfer(ctx, "order", legs, flotilla.TransferData(note), flotilla.Also(
			flotilla.IfExists("0"), flotilla.IfExists("1"), flotilla.Put("key", []byte("value"))))
	case "authorize":
		return shop.Authorize(ctx, "order", legs, 8*time.Second)
	case "post":
		return shop.Post(ctx, "order", "first")
	case "reverse":
		return shop.Reverse(ctx, "order", "first")
	case "void":
		return shop.Void(ctx, "order")
	case "look_up":
		return shop.LookUp(ctx, "order")
	case "batch":
		return shop.Batch(ctx, []flotilla.NewTransfer{{ID: "order", Legs: legs}})
	case "import", "real_import":
		past := flotilla.NewTransfer{ID: "order", Legs: legs, Time: time.Unix(9, 0)}
		if name == "real_import" {
			return shop.ImportTransfers(ctx, []flotilla.NewTransfer{past})
		}
		return shop.TryImport(ctx, []flotilla.NewTransfer{past})
	}
	return cardCall(name)
}

func cardCall(name string) (any, error) {
	switch name {
	case "adjust":
		return shop.Adjust(ctx, "order", "first", legs, 8*time.Second)
	case "trial_balance":
		return shop.TrialBalance(ctx, []string{"a", "b"}, 11)
	case "transfers":
		list := shop.Transfers(ctx, &flotilla.PeriodOptions{
			After: 11, Until: 12, WithPending: true, Limit: page.Limit, Cursor: page.Cursor})
		transfers, err := list.All()
		return []any{transfers, list}, err
	case "detailed":
		return statement(flotilla.AccountStatementOptions{WithTransfers: true})
	case "past_accounts":
		return shop.AccountsAt(ctx, "a", 11, nil).All()
	case "named_accounts":
		return shop.NamedAccounts(ctx, []string{"ada", "bob"}, 11)
	case "past_pending":
		return shop.PendingAt(ctx, "ada", 11, nil).All()
	case "choose":
		return shop.Transfer(ctx, "order",
			[]flotilla.Leg{flotilla.UpTo("promo", 8), flotilla.All("cash"), flotilla.Rest("bob")})
	case "force":
		return shop.Transfer(ctx, "order", legs, flotilla.Forced())
	case "flagged_post":
		return shop.Post(ctx, "order", "first", flotilla.Forced(), flotilla.KeepOpen(),
			flotilla.MayExceed())
	case "flagged_batch":
		return shop.Batch(ctx, []flotilla.NewTransfer{{ID: "order", Kind: flotilla.KindPosting,
			Of: "first", Forced: true, KeepOpen: true, MayExceed: true}})
	case "long_batch":
		batch := make([]flotilla.NewTransfer, 1001)
		for n := range batch {
			batch[n] = flotilla.NewTransfer{ID: "x", Legs: legs, Forced: n == 1000}
		}
		return shop.Batch(ctx, batch)
	}
	panic("there is no call " + name)
}

func resultOf(err error) string {
	for result, matches := range map[string]bool{
		"done":      err == nil,
		"declined":  errors.As(err, new(*flotilla.DeclinedError)),
		"mismatch":  errors.As(err, new(*flotilla.MismatchError)),
		"not_found": errors.Is(err, flotilla.ErrNotFound),
		"invalid":   errors.Is(err, flotilla.ErrInvalid),
		"unknown":   errors.Is(err, flotilla.ErrUnknown),
		"denied":    errors.Is(err, flotilla.ErrDenied),
		"damaged":   errors.Is(err, flotilla.ErrDamaged),
	} {
		if matches {
			return result
		}
	}
	return "other"
}

func shown(item any) (text string) {
	switch known := item.(type) {
	case *big.Int, []byte:
		return fmt.Sprintf("%s", known)
	case time.Time:
		return fmt.Sprint(known.UnixMilli())
	}
	switch value := reflect.Indirect(reflect.ValueOf(item)); value.Kind() {
	case reflect.Slice:
		for i := 0; i < value.Len(); i++ {
			text += shown(value.Index(i).Interface()) + " "
		}
	case reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			if field := value.Type().Field(i); field.IsExported() {
				text += field.Name + "=" + shown(value.Field(i).Interface()) + " "
			}
		}
	default:
		return fmt.Sprint(item)
	}
	return "{" + text + "}"
}

func main() {
	db, err := flotilla.New(flotilla.Config{Addresses: os.Args[1:2], Timeout: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	shop = db.Ledger("shop").AllowInexact()
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		answer, err := call(input.Text())
		if err != nil {
			answer = []any{err.Error(), err, errors.Unwrap(err)}
		}
		fmt.Printf("result=%s %s\n", resultOf(err), shown(answer))
	}
}
