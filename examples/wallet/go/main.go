// The transfers of wallet.py, in Go. Both programs can pay from the same accounts, and repeat each
// other's payments.
//
// It reads lines "PAYMENT PAYER PAYEE AMOUNT", with the amount in cents, and prints for each
// "PAYMENT paid", "PAYMENT declined CAUSE" or "PAYMENT mismatch". It finds the cluster through
// $FLOTILLA_ROUTER.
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
	"unicode/utf8"

	"example.org/flotilla"
)

type payment struct {
	id, payer, payee string
	amount           *big.Int
}

// transfer commits with its event. A repeat gets the first outcome.
func transfer(ctx context.Context, wallet *flotilla.Ledger, p payment) error {
	_, err := wallet.Transfer(ctx, p.id, []flotilla.Leg{
		{Account: p.payer, Amount: new(big.Int).Neg(p.amount)},
		{Account: p.payee, Amount: p.amount},
	}, flotilla.Also(flotilla.Put("wallet/outbox/paid/"+p.id, nil)))
	return err
}

// insist repeats the transfer while the cluster is out of reach. Its id makes that safe.
func insist(ctx context.Context, wallet *flotilla.Ledger, p payment) error {
	for {
		err := transfer(ctx, wallet, p)
		if !errors.Is(err, flotilla.ErrUnknown) && !errors.Is(err, flotilla.ErrUnavailable) {
			return err
		}
		log.Printf("%s: trying again: %v", p.id, err)
		time.Sleep(100 * time.Millisecond)
	}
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
		var declined *flotilla.DeclinedError
		var mismatch *flotilla.MismatchError
		switch err := insist(context.Background(), db.Ledger("wallet"), p); {
		case err == nil:
			fmt.Println(p.id, "paid")
		case errors.As(err, &declined):
			fmt.Println(p.id, "declined", declined.Cause)
		case errors.As(err, &mismatch):
			fmt.Println(p.id, "mismatch")
		default:
			log.Fatalf("%s: %v", p.id, err)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
