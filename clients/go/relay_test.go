// A stand-in before the real cluster, which sees the steps of transactions and can lose a commit.

package flotilla_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.org/flotilla"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errLost = status.Error(codes.Unavailable, "lost")

type relay struct {
	kv.UnimplementedKeyValueServer
	isOlder  bool   // its pipe takes no transactions
	loses    bool   // the first commit, or its answer
	delivers bool   // that commit
	onLoss   func() // if set, it is called before the client hears of the loss

	behind    kv.KeyValueClient
	hasLost   atomic.Bool
	conflicts atomic.Int32  // that the cluster has answered with
	rollbacks chan struct{} // gets a value for each one on a pipe

	mu    sync.Mutex
	trips []string // the steps of each message that has some, such as "begin+read"
	ids   []string // that the cluster has answered with
}

func wordFor(step *kv.TransactRequest) string {
	switch step.Step.(type) {
	case *kv.TransactRequest_Begin:
		return "begin"
	case *kv.TransactRequest_Write:
		return "write"
	case *kv.TransactRequest_RollBackTo:
		return "back"
	case *kv.TransactRequest_Commit:
		return "commit"
	}
	return "read"
}

// note records the steps of a message, and tells whether that is the one to lose.
func (r *relay) note(steps ...*kv.TransactRequest) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	words := ""
	for _, step := range steps {
		words += "+" + wordFor(step)
	}
	r.trips = append(r.trips, words[1:])
	commit := steps[len(steps)-1].GetCommit()
	return commit != nil && r.loses && !r.hasLost.Swap(true)
}

// lastRun returns the trips of the newest run. A stall of the machine may have cost earlier ones.
func (r *relay) lastRun() (trips []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, trip := range r.trips {
		if strings.HasPrefix(trip, "begin") {
			trips = nil
		}
		trips = append(trips, trip)
	}
	return trips
}

func (r *relay) requestIDs() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string{}, r.ids...)
}

func (r *relay) awaitRollback(t *testing.T) {
	select {
	case <-r.rollbacks:
	case <-time.After(patience):
		t.Fatal("no rollback was sent")
	}
}

func (r *relay) count(answer *kv.TransactResponse) {
	if answer.GetOutcome().GetState() == kv.Outcome_CONFLICT {
		r.conflicts.Add(1)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if id := answer.GetRequestId(); len(id) > 0 {
		r.ids = append(r.ids, string(id))
	}
}

func (r *relay) lose() error {
	if r.onLoss != nil {
		r.onLoss()
	}
	return errLost
}

func (r *relay) Transact(in kv.KeyValue_TransactServer) error {
	out, err := r.behind.Transact(in.Context())
	for err == nil {
		step, err := in.Recv()
		if err != nil {
			return err
		}
		loses := r.note(step)
		if loses && !r.delivers {
			return r.lose()
		}
		if err := out.Send(step); err != nil {
			return err
		}
		answer, err := out.Recv()
		r.count(answer)
		if loses {
			return r.lose()
		}
		if err != nil || in.Send(answer) != nil {
			break
		}
	}
	return errLost
}

func (r *relay) Pipe(in kv.KeyValue_PipeServer) error {
	inner, cancel := context.WithCancel(in.Context())
	defer cancel()
	out, err := r.behind.Pipe(inner)
	if err != nil {
		return err
	}
	headers, err := out.Header()
	if err != nil {
		return err
	}
	if r.isOlder {
		delete(headers, "flotilla-transactions")
	}
	if err := in.SendHeader(headers); err != nil {
		return err
	}
	var lostID atomic.Uint64
	go func() {
		defer cancel()
		r.passCalls(in, out, &lostID)
	}()
	for {
		message, err := out.Recv()
		if err != nil {
			return errLost
		}
		for _, reply := range message.Replies {
			r.count(reply.GetTransact())
			if reply.Id == lostID.Load() && !reply.GetTransact().GetHeartbeat() {
				return r.lose()
			}
		}
		if err := in.Send(message); err != nil {
			return err
		}
	}
}

// passCalls returns when the pipe is to end. It tells the id of a call whose answer is to be lost.
func (r *relay) passCalls(in kv.KeyValue_PipeServer, out kv.KeyValue_PipeClient,
	lostID *atomic.Uint64) {
	for {
		message, err := in.Recv()
		if err != nil {
			return
		}
		for _, call := range message.Calls {
			switch transact := call.GetTransact(); {
			case transact == nil:
			case len(transact.Steps) == 0:
				r.rollbacks <- struct{}{}
			case !r.note(transact.Steps...):
			case r.delivers:
				lostID.Store(call.Id)
			default:
				_ = r.lose() // Pipe returns the same
				return
			}
		}
		if out.Send(message) != nil {
			return
		}
	}
}

// client returns one that has heard the headers of its pipe.
func (r *relay) client(t *testing.T) *flotilla.Client {
	conn := must(grpc.Dial(cluster.Config.Addresses[0], grpc.WithInsecure()))
	server := grpc.NewServer()
	t.Cleanup(func() { server.Stop(); conn.Close() })
	r.behind = kv.NewKeyValueClient(conn)
	r.rollbacks = make(chan struct{}, 1000)
	kv.RegisterKeyValueServer(server, r)
	client := plainClient(t, server)
	must(client.Get(ctx, "any"))
	return client
}
