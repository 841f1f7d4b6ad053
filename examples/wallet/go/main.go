// The transfers of wallet.py, in Go. Both programs can pay from the same accounts, and repeat each
// other's payments.
//
// It reads lines "PAYMENT PAYER PAYEE AMOUNT", with the amount in cents, and prints "PAYMENT paid"
// or "PAYMENT refused REASON" for each. It finds the cluster through $FLOTILLA_ROUTER.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"math/big"
	"os"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"example.org/flotilla"
	"example.org/flotilla/tuple"
)

const bank = "bank" // stands for the world outside, so it alone may go below zero

type payment struct {
	id, payer, payee string
	amount           *big.Int
}

// book uses escrow, so that payments to one account do not wait for each other.
func book(account string, amount *big.Int, note string) flotilla.Operation {
	options := []flotilla.AddOption{flotilla.Escrow(), flotilla.MustExist(), flotilla.Journal(note)}
	if amount.Sign() < 0 && account != bank {
		options = append(options, flotilla.AtLeast(0))
	}
	return flotilla.Add(tuple.MustPack("wallet", "available", account), amount, options...)
}

// transfer is one write that carries its own conditions. Its event exists if, and only if, it is
// done. A repeat gets the first outcome, and another request under that id is refused.
func transfer(ctx context.Context, db *flotilla.Client, p payment) error {
	debit := book(p.payer, new(big.Int).Neg(p.amount), p.id)
	event := fmt.Sprintf(`{"kind": "paid", "payment": %s, "payer": %s, "payee": %s, "amount": %v}`,
		quote(p.id), quote(p.payer), quote(p.payee), p.amount)
	_, err := db.Write(ctx, []flotilla.Step{debit, book(p.payee, p.amount, p.id),
		flotilla.Insert(tuple.MustPack("wallet", "outbox", p.id, "paid"), []byte(event))},
		flotilla.IdempotencyKey(tuple.MustPack("wallet", p.id)),
		flotilla.Fingerprint(tuple.MustPack("transfer", p.payer, p.payee, p.amount)))
	return err
}

// insist repeats the transfer while the cluster is out of reach. Its key makes that safe.
func insist(ctx context.Context, db *flotilla.Client, p payment) error {
	for {
		err := transfer(ctx, db, p)
		if !errors.Is(err, flotilla.ErrUnknown) && !errors.Is(err, flotilla.ErrUnavailable) {
			return err
		}
		log.Printf("%s: trying again: %v", p.id, err)
		time.Sleep(100 * time.Millisecond)
	}
}

// quote writes a JSON string in ASCII, as Python does, so that both programs store the same event.
func quote(text string) string {
	var quoted strings.Builder
	for _, unit := range utf16.Encode([]rune(text)) {
		switch {
		case unit == '"' || unit == '\\':
			fmt.Fprintf(&quoted, `\%c`, unit)
		case unit < ' ' || unit > '~':
			fmt.Fprintf(&quoted, `\u%04x`, unit)
		default:
			quoted.WriteByte(byte(unit))
		}
	}
	return `"` + quoted.String() + `"`
}

func parse(line string) (payment, error) {
	if words := strings.Fields(line); len(words) == 4 && utf8.ValidString(line) {
		amount, ok := new(big.Int).SetString(words[3], 10)
		if ok && amount.Sign() > 0 && amount.BitLen() < 128 {
			return payment{words[0], words[1], words[2], amount}, nil
		}
	}
	return payment{}, fmt.Errorf("expected PAYMENT PAYER PAYEE AMOUNT, with an amount above 0: %q",
		line)
}

func main() {
	db, err := flotilla.New(flotilla.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		p, err := parse(lines.Text())
		if err != nil {
			log.Fatal(err)
		}
		switch err := insist(context.Background(), db, p); {
		case err == nil:
			fmt.Println(p.id, "paid")
		case errors.Is(err, flotilla.ErrRefused):
			fmt.Println(p.id, "refused", flotilla.ReasonOf(err))
		default:
			log.Fatalf("%s: %v", p.id, err)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
