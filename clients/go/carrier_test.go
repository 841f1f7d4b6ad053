// Transactions at a scripted server that is slow or frozen.

package flotilla_test

import (
	"sync/atomic"
	"testing"
	"time"

	"example.org/flotilla"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// pipedTransactions takes transactions on its pipes. It answers other calls at once.
type pipedTransactions struct {
	kv.UnimplementedKeyValueServer
	answer func(pipe int32, send func(*kv.TransactResponse))
	pipes  atomic.Int32
}

func (s *pipedTransactions) Pipe(stream kv.KeyValue_PipeServer) error {
	number := s.pipes.Add(1)
	err := stream.SendHeader(metadata.Pairs("flotilla-transactions", "1"))
	for err == nil {
		var request *kv.PipeRequest
		request, err = stream.Recv()
		for _, call := range request.GetCalls() {
			send := func(reply *kv.PipeReply) {
				reply.Id = call.Id
				_ = stream.Send(&kv.PipeResponse{Replies: []*kv.PipeReply{reply}}) // Recv tells
			}
			if len(call.GetTransact().GetSteps()) == 0 {
				send(&kv.PipeReply{Response: &kv.PipeReply_Write{Write: &kv.WriteResponse{}}})
				continue
			}
			s.answer(number, func(answer *kv.TransactResponse) {
				send(&kv.PipeReply{Response: &kv.PipeReply_Transact{Transact: answer}})
			})
		}
	}
	return err
}

// Transact has the client try again.
func (s *pipedTransactions) Transact(kv.KeyValue_TransactServer) error {
	return status.Error(codes.ResourceExhausted, "take the pipe")
}

func (s *pipedTransactions) client(t *testing.T) *flotilla.Client {
	server := grpc.NewServer()
	t.Cleanup(server.Stop)
	kv.RegisterKeyValueServer(server, s)
	return plainClient(t, server)
}

func committed(version int32) *kv.TransactResponse {
	return &kv.TransactResponse{
		Outcome: &kv.Outcome{State: kv.Outcome_COMMITTED, Version: uint64(version)}}
}

func putOne(txn *flotilla.Txn) error { txn.Put("k", nil); return nil }

func TestATransactionLeavesASilentPipe(t *testing.T) {
	t.Parallel()
	client := (&pipedTransactions{answer: func(pipe int32, send func(*kv.TransactResponse)) {
		if pipe > 1 {
			send(committed(pipe))
		}
	}}).client(t)
	must(client.Put(ctx, "k", nil))
	equal(t, must(client.Transact(ctx, putOne)).Version > 1, true)
}

// A stall of the machine may end a run all the same, so one of several must last.
func TestHeartbeatsKeepARunWaiting(t *testing.T) {
	t.Parallel()
	client := (&pipedTransactions{answer: func(_ int32, send func(*kv.TransactResponse)) {
		for end := time.Now().Add(5 * time.Second); time.Now().Before(end); {
			send(&kv.TransactResponse{Heartbeat: true})
			time.Sleep(100 * time.Millisecond)
		}
		send(committed(1))
	}}).client(t)
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		runs := 0
		must(client.Put(ctx, "k", nil))
		_, err := client.Transact(ctx, func(txn *flotilla.Txn) error { runs++; return putOne(txn) },
			flotilla.IdempotencyKey("k"))
		if err == nil && runs == 1 {
			return
		}
	}
	t.Fatal("every run has given up")
}
