// Reads and transactions follow hints among scripted nodes, whose answers say who gave them.

package flotilla_test

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"example.org/flotilla"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const ourCluster = 7

// A node gives its id as the version of all that it reads or commits.
type node struct {
	kv.UnimplementedKeyValueServer
	id, cluster         uint64
	hint                atomic.Pointer[kv.Hint] // goes with each reply, unless it names this node
	isFrozen, isLeaving atomic.Bool
	pipes, calls        atomic.Int32
	lateHints           chan *kv.Hint // each goes out as the reply to a call that was given up
	parts               atomic.Pointer[partScript]
	server              *grpc.Server
	address             net.Addr
}

func startNode(t *testing.T, id, cluster uint64) *node {
	n := &node{id: id, cluster: cluster, server: grpc.NewServer(),
		lateHints: make(chan *kv.Hint, 1)}
	kv.RegisterKeyValueServer(n.server, n)
	t.Cleanup(n.server.Stop)
	n.address = listen(t, n.server)
	return n
}

// leads tells the nodes that this one has the keys from "k" up to "l".
func (n *node) leads(address string, nodes ...*node) {
	for _, each := range append(nodes, n) {
		each.hint.Store(&kv.Hint{Start: []byte("k"), End: []byte("l"), ClusterId: ourCluster,
			NodeId: n.id, Address: address})
	}
}

func (n *node) reply(call *kv.PipeCall) *kv.PipeReply {
	reply := &kv.PipeReply{Id: call.Id}
	if hint := n.hint.Load(); hint.GetNodeId() != n.id {
		reply.Hint = hint
	}
	switch {
	case call.GetScan() != nil:
		reply.Response = &kv.PipeReply_Scan{Scan: &kv.ScanResponse{AsOf: n.id}}
	case n.parts.Load() != nil:
		n.parts.Load().answer(n, call.GetBatchGet(), reply)
	case call.GetTransact() != nil:
		reply.Response = &kv.PipeReply_Transact{Transact: &kv.TransactResponse{
			Outcome: &kv.Outcome{State: kv.Outcome_COMMITTED, Version: n.id}}}
	default:
		reply.Response = &kv.PipeReply_BatchGet{BatchGet: &kv.BatchGetResponse{
			Results: []*kv.GetResponse{{Found: true, Version: n.id}}}}
	}
	return reply
}

func (n *node) Pipe(stream kv.KeyValue_PipeServer) error {
	n.pipes.Add(1)
	if n.isFrozen.Load() || n.isLeaving.Load() {
		<-stream.Context().Done()
	}
	err := stream.SendHeader(metadata.Pairs("flotilla-transactions", "1",
		"flotilla-cluster", fmt.Sprint(n.cluster), "flotilla-node", fmt.Sprint(n.id)))
	go func() {
		select {
		case hint := <-n.lateHints:
			late := &kv.PipeResponse{Replies: []*kv.PipeReply{{Hint: hint}}}
			_ = stream.Send(late) // the client may have left
		case <-stream.Context().Done():
		}
	}()
	for err == nil {
		var request *kv.PipeRequest
		request, err = stream.Recv()
		for _, call := range request.GetCalls() {
			n.calls.Add(1)
			if !n.isFrozen.Load() {
				err = stream.Send(&kv.PipeResponse{Replies: []*kv.PipeReply{n.reply(call)},
					Leaving: n.isLeaving.Load()})
			}
		}
	}
	return err
}

// Transact serves a run that begins before its pipe has opened.
func (n *node) Transact(stream kv.KeyValue_TransactServer) error {
	for {
		step, err := stream.Recv()
		if err != nil {
			return err
		}
		outcome := &kv.Outcome{State: kv.Outcome_OPEN}
		if step.GetCommit() != nil {
			outcome = &kv.Outcome{State: kv.Outcome_COMMITTED, Version: n.id}
		}
		if err := stream.Send(&kv.TransactResponse{Outcome: outcome}); err != nil {
			return err
		}
	}
}

// An asker makes one call about a key, and returns the node that has answered.
type asker func(client *flotilla.Client, key string) flotilla.Version

func askByGet(client *flotilla.Client, key string) flotilla.Version {
	return must(client.Get(ctx, key)).Version
}

func askByScan(client *flotilla.Client, key string) flotilla.Version {
	rows := client.Scan(ctx, flotilla.Prefix(key), nil)
	keysOf(rows)
	return rows.Version()
}

func askByTransaction(client *flotilla.Client, key string) flotilla.Version {
	return must(client.Transact(ctx, func(txn *flotilla.Txn) error {
		txn.Put(key, nil)
		return nil
	})).Version
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("never: " + what)
		}
	}
}

func (ask asker) reaches(t *testing.T, client *flotilla.Client, n *node) {
	t.Helper()
	eventually(t, fmt.Sprint("node ", n.id, " answers"), func() bool {
		return uint64(ask(client, "k")) == n.id
	})
}

// withLeader runs a test for each kind of call, once that has reached an advertised leader.
func withLeader(t *testing.T, test func(*testing.T, asker, *flotilla.Client, *node, *node)) {
	t.Parallel()
	for name, ask := range map[string]asker{"get": askByGet, "scan": askByScan,
		"transaction": askByTransaction} {
		ask := ask
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			home, leader := startNode(t, 1, ourCluster), startNode(t, 2, ourCluster)
			leader.leads(leader.address.String(), home)
			client := clientOf(t, flotilla.Config{}, home.address)
			ask.reaches(t, client, leader)
			test(t, ask, client, home, leader)
		})
	}
}

func TestCallsFollowALeaderThatMoves(t *testing.T) {
	withLeader(t, func(t *testing.T, ask asker, client *flotilla.Client, home, leader *node) {
		equal(t, []flotilla.Version{ask(client, "j"), ask(client, "l")}, "[1 1]")
		equal(t, must(client.GetInMode(ctx, "k", flotilla.Stale)).Version, 1)
		next := startNode(t, 3, ourCluster)
		next.leads(next.address.String(), home, leader)
		ask.reaches(t, client, next)
		home.leads("", leader, next)
		ask.reaches(t, client, home)
	})
}

func TestCallsGoHomeWhenTheirLeaderDies(t *testing.T) {
	withLeader(t, func(t *testing.T, ask asker, client *flotilla.Client, _, leader *node) {
		leader.server.Stop()
		equal(t, ask(client, "k"), 1)
	})
}

func TestAFrozenLeaderGetsNoCallsUntilItThaws(t *testing.T) {
	withLeader(t, func(t *testing.T, ask asker, client *flotilla.Client, _, leader *node) {
		leader.isFrozen.Store(true)
		before := leader.calls.Load()
		for i := 0; i < 20; i++ {
			equal(t, ask(client, "k"), 1)
		}
		equal(t, leader.calls.Load()-before <= 4, true) // the first, and rollbacks
		leader.isFrozen.Store(false)
		ask.reaches(t, client, leader)
	})
}

func TestCallsLeaveALeaderThatIsLeaving(t *testing.T) {
	withLeader(t, func(t *testing.T, ask asker, client *flotilla.Client, home, leader *node) {
		leader.isLeaving.Store(true)
		ask.reaches(t, client, home)
	})
}

func TestALeaderIsFoundAmongTheGivenAddresses(t *testing.T) {
	home, other := startNode(t, 1, ourCluster), startNode(t, 3, ourCluster)
	leader := startNode(t, 2, ourCluster)
	leader.leads("", home, other)
	config := flotilla.Config{Addresses: []string{home.address.String(), other.address.String()}}
	asker(askByGet).reaches(t, clientOf(t, config, leader.address), leader)
}

func TestAnAddressThatCannotBeReachedFailsNoCall(t *testing.T) {
	home, gone := startNode(t, 1, ourCluster), startNode(t, 2, ourCluster)
	gone.server.Stop()
	for _, address := range []string{gone.address.String(), listen(t, nil).String(), "no port"} {
		gone.leads(address, home)
		client := clientOf(t, flotilla.Config{}, home.address)
		for i := 0; i < 100; i++ {
			equal(t, askByGet(client, "k"), 1)
		}
	}
}

func TestAHintIsNotFollowedToAnotherClusterOrNode(t *testing.T) {
	t.Parallel()
	for _, stranger := range []*node{startNode(t, 2, ourCluster+1), startNode(t, 3, ourCluster)} {
		home := startNode(t, 1, ourCluster)
		(&node{id: 2}).leads(stranger.address.String(), home)
		client := clientOf(t, flotilla.Config{}, home.address)
		eventually(t, "it is dialled", func() bool {
			askByGet(client, "k")
			return stranger.pipes.Load() > 0
		})
		for i := 0; i < 200; i++ {
			askByGet(client, "k")
		}
		equal(t, stranger.calls.Load(), 0)
	}
}

func TestALateHintDoesNotLeadBackToTheFormerCluster(t *testing.T) {
	t.Parallel()
	home, leader := startNode(t, 1, ourCluster), startNode(t, 2, ourCluster)
	successor := startNode(t, 9, ourCluster+1)
	leader.leads(leader.address.String(), home)
	config := flotilla.Config{Addresses: []string{home.address.String()}}
	client := clientOf(t, config, successor.address)
	asker(askByGet).reaches(t, client, leader)
	home.server.Stop()
	eventually(t, "the home has moved", func() bool { return askByGet(client, "j") == 9 })
	asker(askByGet).reaches(t, client, successor)
	leader.lateHints <- leader.hint.Load()
	for i := 0; i < 200; i++ {
		equal(t, askByGet(client, "k"), 9)
	}
}
