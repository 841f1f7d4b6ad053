// The Go client as tests/clients/README.md describes a driver.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log"
	"math/big"
	"os"
	"strconv"
	"strings"
	"time"

	"example.org/flotilla"
	"example.org/flotilla/tuple"
)

var (
	db        *flotilla.Client
	ctx       = context.Background()
	input     = bufio.NewScanner(os.Stdin)
	errGaveUp = errors.New("the seat is taken")
)

type steps = []flotilla.Step

// Each command returns what follows "ok".
var commands = map[string]func(w []string) (any, error){
	"put": func(w []string) (any, error) {
		if len(w) > 2 {
			done, err := db.WriteWithLease(ctx, flotilla.LeaseID(number(w[2])),
				steps{flotilla.Put(w[0], []byte(w[1]))})
			return done.Version, err
		}
		done, err := db.Put(ctx, w[0], []byte(w[1]))
		return done.Version, err
	},
	"get": func(w []string) (any, error) {
		row, err := db.Get(ctx, w[0])
		if row == nil {
			return "", err
		}
		return fmt.Sprintf("%s %d", row.Value, row.Version), nil
	},
	"reserve": func(w []string) (any, error) {
		return lastNumber(db.Write(ctx, steps{flotilla.Add(w[0], 1, flotilla.AtMost(number(w[1])))},
			own(w[2])...))
	},
	"clamp":        func(w []string) (any, error) { return lastNumber(db.Write(ctx, clamp(w))) },
	"clamp_in_txn": func(w []string) (any, error) { return inTxn(clamp(w), nil) },
	"expire": func(w []string) (any, error) {
		ttl := time.Duration(number(w[1])) * time.Millisecond
		done, err := db.PutWithTTL(ctx, w[0], []byte(w[0]), ttl, own(w[2])...)
		return done.Version, err
	},
	"expire_in_txn": func(w []string) (any, error) {
		ttl := time.Duration(number(w[2])) * time.Millisecond
		return inTxn(steps{flotilla.WithTTL(flotilla.Insert(w[0], []byte(w[0])), ttl),
			flotilla.WithTTL(flotilla.Put(w[1], []byte(w[0])), ttl)}, nil)
	},
	"count": func(w []string) (any, error) {
		return inTxn(steps{flotilla.Add(w[0], 1)}, own(w[1]))
	},
	"book": func(w []string) (any, error) {
		return nothing(db.Transact(ctx, func(txn *flotilla.Txn) error {
			row, err := txn.Get(ctx, w[1])
			if row != nil {
				return errGaveUp
			}
			txn.Write(flotilla.Put(w[1], []byte("taken")), flotilla.Add(w[0], 1))
			return err
		}, own(w[2])...))
	},
	"increment": func(w []string) (any, error) {
		return nothing(db.Transact(ctx, func(txn *flotilla.Txn) error {
			row, err := txn.ForUpdate().Get(ctx, w[0])
			txn.Put(w[0], strconv.AppendInt(nil, must(row.Number()).Int64()+1, 10))
			return err
		}))
	},
	"keep": func(w []string) (any, error) {
		return nothing(db.Transact(ctx, func(txn *flotilla.Txn) error {
			if _, err := txn.ForUpdate().Get(ctx, w[0]); err != nil {
				return err
			}
			fmt.Println("locked")
			input.Scan()
			txn.Put(w[0], []byte(input.Text()))
			return nil
		}))
	},
	"rewrite": func(w []string) (any, error) {
		return nothing(db.Transact(ctx, func(txn *flotilla.Txn) error {
			if _, err := txn.Get(ctx, w[0]); err != nil {
				return err
			}
			fmt.Println("read")
			input.Scan()
			txn.Put(w[0], []byte(input.Text()))
			return nil
		}))
	},
	"write":    write,
	"put_bulk": putBulk,
	"rows":     listRows,
	"clear":    clearSpan,
	"delete_span": func(w []string) (any, error) {
		return nothing(db.DeleteSpan(ctx, spanOf(w[0])))
	},
	"count_keys": func(w []string) (any, error) {
		if len(w) > 1 {
			return db.CountAt(ctx, spanOf(w[0]), flotilla.Version(number(w[1])))
		}
		return db.Count(ctx, spanOf(w[0]))
	},
	"estimate": func(w []string) (any, error) {
		size, err := db.Estimate(ctx, spanOf(w[0]))
		return fmt.Sprint(size.Rows, size.Bytes), err
	},
	"split_keys": func(w []string) (any, error) {
		keys, err := db.SplitKeys(ctx, spanOf(w[0]), int(number(w[1])))
		for i, key := range keys {
			keys[i] = strings.Map(printable, key)
		}
		return strings.Join(keys, " "), err
	},
	"current_version": func(w []string) (any, error) {
		return db.CurrentVersion(ctx)
	},
	"scan": func(w []string) (any, error) {
		rows := db.Scan(ctx, flotilla.Prefix(w[0]), nil)
		for first := true; rows.Next(); first = false {
			fmt.Println(rows.Row().Key, string(rows.Row().Value))
			if first || string(rows.Row().Value) == "pause" {
				input.Scan()
			}
		}
		return "", rows.Close()
	},
	"watch": func(w []string) (any, error) {
		watch, err := db.Watch(ctx, flotilla.Prefix(w[0]),
			&flotilla.WatchOptions{Since: flotilla.Version(number(w[1]))})
		if err != nil {
			return "", err
		}
		for event := range watch.Events() {
			fmt.Println(event.Key, string(event.Value))
			if string(event.Value) == "end" {
				break
			}
		}
		return "", watch.Close()
	},
	"lease": func(w []string) (any, error) {
		lease, err := db.Grant(ctx, millis(w[0]))
		if err != nil {
			return "", err
		}
		lease.StopRenewing()
		return lease.ID, nil
	},
	"lock": func(w []string) (any, error) {
		lock, err := db.Lock(ctx, w[0], &flotilla.LockOptions{Wait: millis(w[1]) - 1})
		if err != nil {
			return "", err
		}
		defer lock.Unlock(ctx)
		fmt.Println(lock.Token)
		input.Scan()
		return nothing(db.Write(ctx, steps{lock.Guard(), flotilla.Add(w[2], 1)}))
	},
	"snapshot": func(w []string) (any, error) {
		snapshot, err := db.Snapshot(ctx, flotilla.Version(number(w[0])))
		if err != nil {
			return "", err
		}
		fmt.Println(snapshot.Version())
		for input.Scan() && input.Text() != "end" {
			select {
			case <-snapshot.Done():
				return "", snapshot.Close()
			default:
				fmt.Println("held")
			}
		}
		return "", snapshot.Close()
	},
	"lead": func(w []string) (any, error) {
		lock, err := db.Lock(ctx, w[0], &flotilla.LockOptions{TTL: time.Hour})
		if err != nil {
			return "", err
		}
		for input.Scan() && input.Text() != "end" {
			fmt.Println(lock.Held())
		}
		return "", lock.Unlock(ctx)
	},
	"hold": func(w []string) (any, error) {
		hold, err := db.Hold(ctx,
			flotilla.Reservation{TTL: millis(w[1]), Steps: steps{flotilla.Add(w[0], 1)}})
		return int64(hold.ID), err
	},
	"confirm": func(w []string) (any, error) {
		return nothing(db.Confirm(ctx, flotilla.HoldID(number(w[0])), flotilla.Confirmation{}))
	},
	"release": func(w []string) (any, error) {
		return nothing(db.Release(ctx, flotilla.HoldID(number(w[0]))))
	},
	"pay": func(w []string) (any, error) {
		legs, once := payment(w)
		done, err := db.Write(ctx, legs, once...)
		if done.Replayed {
			return "replayed", nil
		}
		return "", err
	},
	"pay_in_txn": func(w []string) (any, error) { return inTxn(payment(w)) },
	"look_up": func(w []string) (any, error) {
		first, err := db.LookUp(ctx, w[0])
		if errors.Is(err, flotilla.ErrRefused) {
			return "refused", nil
		} else if first == nil {
			return "none", err
		}
		return "done", nil
	},
	"statement": func(w []string) (any, error) {
		for query := (flotilla.StatementQuery{Limit: 2}); ; {
			page, err := db.Statement(ctx, w[0], query)
			if err != nil {
				return "", err
			}
			for _, entry := range page.Entries {
				fmt.Println(entry.Delta, entry.Sum,
					entry.Note+map[bool]string{true: " gap"}[entry.Gap])
			}
			if query.Cursor = page.Cursor; query.Cursor == "" {
				return page.Closing.Sum, nil
			}
		}
	},
	"balance": func(w []string) (any, error) {
		balance, err := db.Balance(ctx, w[0], flotilla.Version(number(w[1])))
		if err != nil {
			return "", err
		}
		return balance.Sum, nil
	},
	"tuple": func(w []string) (any, error) {
		key, err := tuple.Pack(w[0], number(w[1]))
		return hex.EncodeToString([]byte(key)), err
	},
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func number(word string) int64 { return must(strconv.ParseInt(word, 10, 64)) }
func millis(word string) time.Duration {
	return time.Duration(number(word)) * time.Millisecond
}

func nothing[T any](_ T, err error) (any, error) { return "", err }

func own(id string) []flotilla.Option {
	if id == "-" {
		return nil
	}
	return []flotilla.Option{flotilla.RequestID(id)}
}

func lastNumber(done flotilla.Written, err error) (any, error) {
	if err != nil {
		return "", err
	}
	return done.Numbers[len(done.Numbers)-1], nil
}

func clamp(w []string) steps {
	return steps{flotilla.Max(w[0], number(w[1])), flotilla.Min(w[0], number(w[2]))}
}

func payment(w []string) (steps, []flotilla.Option) {
	amount, _ := new(big.Int).SetString(w[2], 10)
	return steps{
			flotilla.Add(w[0], new(big.Int).Neg(amount),
				flotilla.AtLeast(0), flotilla.MustExist(), flotilla.Journal(w[3])),
			flotilla.Add(w[1], amount, flotilla.Escrow(), flotilla.Journal(w[3]))},
		[]flotilla.Option{flotilla.IdempotencyKey(w[3]),
			flotilla.Fingerprint(strings.Join(w[:3], " "))}
}

func inTxn(writes steps, options []flotilla.Option) (any, error) {
	return nothing(db.Transact(ctx, func(txn *flotilla.Txn) error {
		txn.Write(writes...)
		return nil
	}, options...))
}

func report(value any, err error) {
	switch {
	case err == nil:
		fmt.Println("ok", value)
	case errors.Is(err, errGaveUp):
		fmt.Println("gave-up")
	case errors.Is(err, flotilla.ErrHistoryBroken):
		fmt.Println("history-broken")
	case errors.Is(err, flotilla.ErrStandby):
		fmt.Println("standby")
	case errors.Is(err, flotilla.ErrIdle):
		fmt.Println("idle")
	case errors.Is(err, flotilla.ErrEnded):
		fmt.Println("ended")
	case errors.Is(err, flotilla.ErrRefused):
		fmt.Println("refused", flotilla.ReasonOf(err))
	case errors.Is(err, flotilla.ErrDenied):
		fmt.Println("denied", err)
	case errors.Is(err, flotilla.ErrNotDone):
		fmt.Println("not-done", err)
	case errors.Is(err, flotilla.ErrUnknown):
		fmt.Println("unknown", err)
	default:
		log.Fatal("an error of no kind: ", err)
	}
}

func main() {
	config := flotilla.Config{Addresses: os.Args[1:2], Timeout: millis(os.Args[2])}
	if len(os.Args) > 3 {
		config.CertsDir, config.User, config.Password = os.Args[3], os.Args[4], os.Args[5]
	}
	if standby := os.Getenv("DRIVER_STANDBY"); standby != "" {
		config.Standby = []string{standby}
	}
	config.ClientName = os.Getenv("DRIVER_NAME")
	db = must(flotilla.New(config))
	defer db.Close()
	input.Buffer(nil, 16<<20)
	for input.Scan() {
		words := strings.Fields(input.Text())
		report(commands[words[0]](words[1:]))
	}
}
