package flotilla_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"example.org/flotilla"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errLost = status.Error(codes.Unavailable, "lost")

// relay stands before the real cluster, and loses the first commit or its answer.
type relay struct {
	kv.UnimplementedKeyValueServer
	behind   kv.KeyValueClient
	delivers bool   // that commit
	settled  func() // if set, it replaces each answer of a pipe
	hasLost  atomic.Bool
}

func (r *relay) Transact(in kv.KeyValue_TransactServer) error {
	out, err := r.behind.Transact(in.Context())
	for err == nil {
		step, err := in.Recv()
		loses := step.GetCommit() != nil && !r.hasLost.Swap(true)
		if err != nil || loses && !r.delivers || out.Send(step) != nil {
			break
		}
		if answer, err := out.Recv(); err != nil || loses || in.Send(answer) != nil {
			break
		}
	}
	return errLost
}

func (r *relay) Pipe(in kv.KeyValue_PipeServer) error {
	out, err := r.behind.Pipe(in.Context())
	for err == nil {
		if calls, err := in.Recv(); err != nil || out.Send(calls) != nil {
			break
		}
		if replies, err := out.Recv(); r.settled != nil {
			r.settled()
		} else if err != nil || in.Send(replies) != nil {
			break
		}
	}
	return errLost
}

func (r *relay) client(t *testing.T) *flotilla.Client {
	conn := must(grpc.Dial(cluster.Config.Addresses[0], grpc.WithInsecure()))
	server := grpc.NewServer()
	t.Cleanup(func() { server.Stop(); conn.Close() })
	r.behind = kv.NewKeyValueClient(conn)
	kv.RegisterKeyValueServer(server, r)
	return plainClient(t, server)
}

func TestTheLastRunIsTheOneThatCommits(t *testing.T) {
	type loss struct{ reads, delivers bool }
	for _, each := range []loss{{false, false}, {true, false}, {false, true}, {true, true}} {
		key, runs := fmt.Sprint("lost", each), 0
		client := (&relay{delivers: each.delivers}).client(t)
		done := must(client.Transact(ctx, func(txn *flotilla.Txn) (err error) {
			if runs++; each.reads {
				_, err = txn.Get(ctx, key)
			}
			txn.Write(flotilla.Add(key, runs))
			_ = txn.Savepoint(func() error {
				txn.Write(flotilla.Add(key, 1000))
				return txn.Savepoint(func() error { return errGaveUp }) // which sends that add
			})
			return err
		}))
		equal(t, []any{key, valueOf(key), done.Replayed}, []any{key, runs, false})
	}
}

func TestAnUnknownTransactionCanBeRepeatedUnderItsRequestID(t *testing.T) {
	count := func(txn *flotilla.Txn) error {
		txn.Write(flotilla.Add("repeated", 1))
		return errorOf(txn.Get(ctx, "repeated-other"))
	}
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := (&relay{settled: cancel}).client(t).Transact(limited, count)
	var unknown *flotilla.UnknownError
	if !errors.As(err, &unknown) || !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	must(db.Transact(ctx, count, flotilla.RequestID(unknown.RequestID)))
	equal(t, valueOf("repeated"), "1")
}
