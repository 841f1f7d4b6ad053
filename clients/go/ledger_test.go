// A ledger's calls against a real cluster. Each test has a ledger of its own.

package flotilla_test

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.org/flotilla"
	"example.org/flotilla/flotillatest"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// books opens a ledger in which ada has 1,000, and bob nothing.
func books(t *testing.T) *flotilla.Ledger {
	l := db.Ledger(t.Name())
	must(l.Open(ctx, "bank", "EUR", flotilla.NoFloor()))
	must(l.Open(ctx, "ada", "EUR"))
	must(l.Open(ctx, "bob", "EUR"))
	must(l.Transfer(ctx, "deposit", move("bank", "ada", 1000)))
	return l
}

func move(from, to string, amount int) []flotilla.Leg {
	return []flotilla.Leg{flotilla.NewLeg(from, -amount), flotilla.NewLeg(to, amount)}
}

// amounts returns posted, held and available.
func amounts(l *flotilla.Ledger, id string) []*big.Int {
	account := must(l.Account(ctx, id, 0))
	return []*big.Int{account.Posted, account.Held, account.Available}
}

func declined(t *testing.T, err error, cause flotilla.Cause, id string) *flotilla.DeclinedError {
	t.Helper()
	fails(t, err, flotilla.ErrRefused)
	var e *flotilla.DeclinedError
	if !errors.As(err, &e) {
		t.Fatalf("got %v, want a decline", err)
	}
	equal(t, e.Decline, flotilla.Decline{Cause: cause, Account: id})
	return e
}

func mismatches(t *testing.T, err error) *flotilla.MismatchError {
	t.Helper()
	var e *flotilla.MismatchError
	fails(t, err, flotilla.ErrRefused)
	equal(t, []any{errors.As(err, &e), flotilla.ReasonOf(err)}, "[true mismatch]")
	return e
}

func TestAnIDKeepsItsOutcome(t *testing.T) {
	l := books(t)
	note := flotilla.TransferData([]byte("rent"))
	first := must(l.Transfer(ctx, "t", move("ada", "bob", 300), note))
	again := must(l.Transfer(ctx, "t", move("ada", "bob", 300), note))
	equal(t, []any{first.Replayed, again.Replayed}, "[false true]")
	equal(t, again.Version, first.Version)
	equal(t, []any{first.Kind, first.State, string(first.Data)}, "[transfer posted rent]")
	other := mismatches(t, errorOf(l.Transfer(ctx, "t", move("ada", "bob", 301), note)))
	equal(t, []any{other.First.State, other.First.Version == first.Version}, "[posted true]")

	for _, replayed := range []bool{false, true} {
		err := errorOf(l.Transfer(ctx, "much", move("ada", "bob", 701)))
		equal(t, declined(t, err, flotilla.CauseInsufficientFunds, "ada").Replayed, replayed)
		equal(t, flotilla.ReasonOf(err), flotilla.ReasonDeclined)
		must(l.Transfer(ctx, "more", move("bank", "ada", 1)))
	}
	much := must(l.LookUp(ctx, "much"))
	equal(t, []any{much.State, *much.Decline}, "[declined {insufficient_funds ada}]")
	equal(t, must(l.LookUp(ctx, "never")) == nil, true)
	equal(t, amounts(l, "ada"), "[701 0 701]")
}

func TestAnAccountFollowsItsTerms(t *testing.T) {
	l := books(t)
	wide := new(big.Int).Lsh(big.NewInt(1), 125)
	a := must(l.Open(ctx, "eve", "EUR", flotilla.Ceiling(wide), flotilla.AccountData([]byte("x"))))
	equal(t, []any{a.Decimals, a.State, a.Floor, a.Ceiling}, []any{2, "open", 0, wide})
	equal(t, must(l.Open(ctx, "eve", "EUR", flotilla.Ceiling(wide))).Replayed, true)
	mismatches(t, errorOf(l.Open(ctx, "eve", "EUR")))
	equal(t, must(l.Open(ctx, "whole", "EUR", flotilla.Decimals(0))).Decimals, 0)
	done := must(l.Transfer(ctx, "wide", []flotilla.Leg{
		flotilla.NewLeg("bank", new(big.Int).Neg(wide)), flotilla.NewLeg("eve", wide)}))
	equal(t, amounts(l, "eve"), []any{wide, 0, wide})
	equal(t, must(l.Account(ctx, "eve", done.Version-1)).Posted, 0)
	_, err := l.Transfer(ctx, "1", move("ada", "eve", 1))
	declined(t, err, flotilla.CauseOverCeiling, "eve")

	a = must(l.Update(ctx, "eve", flotilla.NoCeiling(), flotilla.Floor(-5)))
	equal(t, []any{a.Floor, a.Ceiling == nil, string(a.Data)}, "[-5 true x]")
	equal(t, must(l.Update(ctx, "eve", flotilla.AccountData(nil))).Data, "[]")
	equal(t, must(l.Freeze(ctx, "ada")).State, flotilla.AccountFrozen)
	declined(t, errorOf(l.Transfer(ctx, "2", move("ada", "bob", 1))), flotilla.CauseFrozen, "ada")
	equal(t, must(l.Unfreeze(ctx, "ada")).State, flotilla.AccountOpen)
	declined(t, errorOf(l.CloseAccount(ctx, "ada")), flotilla.CauseNotEmpty, "ada")
	equal(t, must(l.CloseAccount(ctx, "bob")).State, flotilla.AccountClosed)

	equal(t, must(l.Account(ctx, "nobody", 0)) == nil, true)
	for _, err := range []error{errorOf(l.Freeze(ctx, "nobody")),
		errorOf(l.Pending(ctx, "nobody", nil).All()),
		errorOf(l.Statement(ctx, "nobody", nil).All())} {
		fails(t, err, flotilla.ErrNotFound)
	}
}

func TestPendingTransfersAndReversals(t *testing.T) {
	l := books(t)
	pending := must(l.Authorize(ctx, "p", move("ada", "bob", 500), time.Hour))
	equal(t, pending.Deadline.Sub(pending.Version.Time()).Round(time.Hour), time.Hour)
	equal(t, must(l.Authorize(ctx, "q", move("ada", "bob", 100), 0)).Deadline.IsZero(), true)
	equal(t, amounts(l, "ada"), "[1000 600 400]")
	posting := must(l.PostPart(ctx, "p-post", "p", move("ada", "bob", 300)))
	equal(t, must(l.Void(ctx, "q")).State, flotilla.TransferVoided)
	declined(t, errorOf(l.Post(ctx, "q-post", "q")), flotilla.CauseAlreadyVoided, "")
	declined(t, errorOf(l.Void(ctx, "p")), flotilla.CauseAlreadyPosted, "")
	p := must(l.LookUp(ctx, "p"))
	equal(t, []any{p.State, p.Posting, p.EndedAt}, []any{"posted", "p-post", posting.Version})

	must(l.ReversePart(ctx, "r", "p-post", move("bob", "ada", 100)))
	posted := must(l.LookUp(ctx, "p-post"))
	equal(t, []any{posted.Of, posted.Reversals, posted.Legs[0]}, "[p [r] {ada -300 EUR 100}]")
	must(l.Reverse(ctx, "rest", "p-post"))
	lines := func(options *flotilla.AccountStatementOptions) (lines []string) {
		for _, e := range must(l.Statement(ctx, "ada", options).All()) {
			line := fmt.Sprintln(e.Transfer, e.Kind, e.Amount, e.HeldAmount, e.Posted)
			lines = append(lines, line)
		}
		return lines
	}
	equal(t, lines(&flotilla.AccountStatementOptions{NewestFirst: true, After: pending.Version}),
		"[rest reversal 200 0 1000\n r reversal 100 0 800\n p-post posting -300 -500 700\n]")
	equal(t, lines(&flotilla.AccountStatementOptions{WithPending: true, Until: pending.Version}),
		"[deposit transfer 1000 0 1000\n p pending 0 500 1000\n]")
}

func TestOtherStepsCommitWithATransfer(t *testing.T) {
	l := books(t)
	key := t.Name()
	order := flotilla.Also(flotilla.Put(key+"/other", nil), flotilla.Insert(key, []byte("paid")))
	must(l.Transfer(ctx, "1", move("ada", "bob", 1), order))
	var refusal *flotilla.RefusedError
	errors.As(declined(t, errorOf(l.Transfer(ctx, "2", move("ada", "bob", 1), order)),
		flotilla.CauseOperation, ""), &refusal)
	equal(t, []any{refusal.Reason, refusal.Key}, []any{"exists", key})
	guard := flotilla.Also(flotilla.IfAbsent(key))
	errors.As(declined(t, errorOf(l.Transfer(ctx, "3", move("ada", "bob", 1), guard)),
		flotilla.CauseGuard, ""), &refusal)
	equal(t, []any{refusal.Reason, refusal.Key}, []any{"guard", key})
	equal(t, []any{valueOf(key), amounts(l, "bob")}, "[paid [1 0 1]]")
}

func TestABatchHasSeparateOutcomesAndListsFollowTheirCursors(t *testing.T) {
	const count = 101 // a page has 100
	l := books(t)
	batch := []flotilla.NewTransfer{
		{ID: "deposit", Legs: move("bank", "ada", 1000)},
		{ID: "deposit", Legs: move("bank", "ada", 1)},
		{ID: "much", Legs: move("bob", "ada", 1)},
		{ID: "lame", Legs: move("ada", "bob", 1)[:1]},
	}
	for i := 0; i < count; i++ {
		must(l.Open(ctx, fmt.Sprint("user/", i), "EUR"))
		batch = append(batch, flotilla.NewTransfer{
			ID: fmt.Sprint(i), Kind: flotilla.KindPending, Legs: move("ada", "bob", 1)})
	}
	outcomes := must(l.Batch(ctx, batch))
	equal(t, outcomes[0], flotilla.TransferOutcome{
		ID: "deposit", Version: must(l.LookUp(ctx, "deposit")).Version, Replayed: true})
	mismatches(t, outcomes[1].Err)
	declined(t, outcomes[2].Err, flotilla.CauseInsufficientFunds, "bob")
	fails(t, outcomes[3].Err, flotilla.ErrInvalid)

	equal(t, len(must(l.Accounts(ctx, "user/", nil).All())), count)
	head := l.Accounts(ctx, "user/", &flotilla.ListOptions{Limit: 3})
	equal(t, len(must(head.All())), 3)
	rest := l.Accounts(ctx, "user/", &flotilla.ListOptions{Limit: 1000, Cursor: head.Cursor()})
	equal(t, len(must(rest.All())), count-3)
	equal(t, rest.Cursor(), "")
	equal(t, len(must(l.Pending(ctx, "ada", nil).All())), count)
	must(l.Transfer(ctx, "last", move("ada", "bob", 9)))
	s := l.Statement(ctx, "ada", nil) // pending transfers fill its first page, and are left out
	equal(t, len(must(s.All())), 2)
	equal(t, []any{s.Currency, s.Decimals, s.Exact, s.Closing.Posted, s.Closing.Held},
		[]any{"EUR", 2, true, 991, count})
}

func TestAnImportIsWrittenWhollyOrNotAtAll(t *testing.T) {
	l := books(t)
	must(l.Open(ctx, "old", "EUR", flotilla.Importing(), flotilla.NoFloor()))
	must(l.Open(ctx, "new", "EUR", flotilla.Importing()))
	then := time.UnixMilli(1_500_000_000_000)
	good := flotilla.NewTransfer{ID: "good", Time: then, Legs: move("old", "new", 5)}
	bad := flotilla.NewTransfer{ID: "bad", Time: then, Legs: move("old", "ada", 5)}
	equal(t, must(l.TryImport(ctx, []flotilla.NewTransfer{good}))[0].Err, nil)
	outcomes := must(l.ImportTransfers(ctx, []flotilla.NewTransfer{good, good, bad}))
	declined(t, outcomes[0].Err, flotilla.CauseWithheld, "")
	declined(t, outcomes[1].Err, flotilla.CauseWithheld, "")
	declined(t, outcomes[2].Err, flotilla.CauseNotImporting, "ada")
	equal(t, must(l.LookUp(ctx, "good")) == nil, true)

	equal(t, must(l.ImportTransfers(ctx, []flotilla.NewTransfer{good}))[0].Err, nil)
	equal(t, must(l.ImportTransfers(ctx, []flotilla.NewTransfer{good, bad}))[0].Err, nil)
	for _, exact := range []bool{false, true} {
		_, err := l.Statement(ctx, "new", nil).All()
		equal(t, errors.Is(err, flotilla.ErrInexact), !exact)
		_, err = l.Account(ctx, "new", flotilla.VersionAt(then))
		equal(t, errors.Is(err, flotilla.ErrInexact), !exact)
		_, err = l.Transfers(ctx, nil).All()
		equal(t, errors.Is(err, flotilla.ErrInexact), true) // "old" is never sealed
		_, err = l.TrialBalance(ctx, nil, 0)
		equal(t, errors.Is(err, flotilla.ErrInexact), true)
		must(l.Accounts(ctx, "", nil).All())
		s := l.AllowInexact().Statement(ctx, "new", nil)
		entry := must(s.All())[0]
		equal(t, []any{entry.Version.Time(), entry.Imported, s.Exact}, []any{then, true, exact})
		must(l.Seal(ctx, "new"))
	}
}

func TestBadCallsOfALedgerMoveNothing(t *testing.T) {
	l := books(t)
	legs := move("ada", "bob", 1)
	must(l.Authorize(ctx, "p", legs, 0))
	for _, err := range []error{
		errorOf(l.ReversePart(ctx, "x", "deposit", nil)),
		errorOf(l.PostPart(ctx, "x", "p", nil)),
		errorOf(l.Transfer(ctx, "x\xff", legs)),
		errorOf(l.Transfer(ctx, "x\x00y", legs)),
		errorOf(l.Transfer(ctx, "x", []flotilla.Leg{legs[0], {Account: "bob"}})),
		errorOf(l.Transfer(ctx, "x", legs, flotilla.Also(flotilla.ReleaseHold(1)))),
		errorOf(l.Authorize(ctx, "x", legs, -time.Second)),
		errorOf(l.Batch(ctx, []flotilla.NewTransfer{{ID: "x", Kind: "gift", Legs: legs}})),
		errorOf(l.Adjust(ctx, "x", "", legs, 0)),
		errorOf(l.Update(ctx, "ada", flotilla.Decimals(3))),
		errorOf(l.Update(ctx, "ada", flotilla.Ceiling((*big.Int)(nil)))),
	} {
		fails(t, err, flotilla.ErrInvalid)
	}
	equal(t, amounts(l, "ada"), "[1000 1 999]")
}

func TestDamageIsFinal(t *testing.T) {
	l := books(t)
	raw := flotilla.Put("@ledger:"+t.Name()+"/a:bob/", []byte("raw"))
	must(db.Write(ctx, steps{flotilla.MayDamageLedgers(raw)}))
	fails(t, errorOf(l.Transfer(ctx, "x", move("ada", "bob", 1))), flotilla.ErrDamaged)
	batch := []flotilla.NewTransfer{{ID: "x", Legs: move("ada", "bob", 1)}}
	fails(t, must(l.Batch(ctx, batch))[0].Err, flotilla.ErrDamaged)
	// After a lost answer, the client cannot know that the first attempt met the damage too.
	fails(t, must(lossyLedger(t, func() {}).Batch(ctx, batch))[0].Err, flotilla.ErrUnknown)
}

// It has a cluster of its own, since it deletes the keys of every other test.
func TestDeletingToTheLastKeyTakesALedgerOnlyWithConsent(t *testing.T) {
	own := flotillatest.New(t)
	must(own.Ledger("shop").Open(ctx, "ada", "EUR"))
	rows := flotilla.Prefix("@ledger:shop/")
	must(own.Put(ctx, "0", nil))
	must(own.Put(ctx, "z", nil))
	fails(t, errorOf(own.DeleteToLastKey(ctx, "1")), flotilla.ErrNotDone)
	equal(t, must(own.Count(ctx, rows)) > 0, true)
	must(own.DeleteToLastKeyDamagingLedgers(ctx, "1"))
	equal(t, keysOf(own.Scan(ctx, flotilla.Everything(), nil)), "[0]")
}

// lossyLedger reaches the test's ledger through a relay that loses the answer to its first call.
func lossyLedger(t *testing.T, onLoss func()) *flotilla.Ledger {
	conn := must(grpc.Dial(cluster.Config.Addresses[0], grpc.WithInsecure()))
	var hasLost atomic.Bool
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		var request, answer kv.RoleRequest // it has no fields, and keeps all that it does not know
		if err := s.RecvMsg(&request); err != nil {
			return err
		}
		method, _ := grpc.Method(s.Context())
		if err := conn.Invoke(s.Context(), method, &request, &answer); err != nil {
			return err
		}
		if strings.HasPrefix(method, "/flotilla.v1.Ledger/") && !hasLost.Swap(true) {
			onLoss()
			return errLost
		}
		return s.SendMsg(&answer)
	}))
	t.Cleanup(func() { server.Stop(); conn.Close() })
	return plainClient(t, server).Ledger(t.Name())
}

func TestATransferWhoseAnswerIsLostCountsOnce(t *testing.T) {
	l := books(t)
	legs := move("ada", "bob", 1)
	equal(t, must(lossyLedger(t, func() {}).Transfer(ctx, "repeated", legs)).Replayed, true)

	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	_, err := lossyLedger(t, cancel).Transfer(limited, "given-up", legs)
	fails(t, err, flotilla.ErrUnknown, context.Canceled)
	equal(t, strings.Contains(err.Error(), `repeat the call with the id "given-up"`), true)
	equal(t, must(l.Transfer(ctx, "given-up", legs)).Replayed, true)
	equal(t, amounts(l, "bob"), "[2 0 2]")
}

func TestAStandbysRefusalDoesNotSpeakForAWholeBatch(t *testing.T) {
	l := plainClient(t, answering(t, func(call context.Context) (any, error) {
		if method, _ := grpc.Method(call); !strings.Contains(method, "Ledger") {
			return &kv.RoleRequest{}, nil
		}
		equal(t, grpc.SetTrailer(call, metadata.Pairs("flotilla-reason", "STANDBY")), nil)
		return nil, status.Error(codes.Unavailable, "it takes no writes")
	})).Ledger("any")
	legs := move("ada", "bob", 1)
	fails(t, errorOf(l.Transfer(ctx, "x", legs)), flotilla.ErrStandby)
	_, err := l.Batch(ctx, []flotilla.NewTransfer{{ID: "x", Legs: legs}})
	fails(t, err, flotilla.ErrUnknown)
}

func TestTheReadmeShowsTheExampleOfALedger(t *testing.T) {
	section := regexp.MustCompile("(?s)## Ledgers.*?```go\n(.*?)```")
	shown := section.FindSubmatch(must(os.ReadFile("README.md")))[1]
	example := strings.ReplaceAll(string(must(os.ReadFile("example_test.go"))), "\n\t", "\n")
	equal(t, strings.Contains(example, string(shown)), true)
}
