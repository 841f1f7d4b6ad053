// A batch of gets in parts, at two scripted nodes. Node 2 leads the keys that begin with "k".

package flotilla_test

import (
	"fmt"
	"sync"
	"testing"

	"example.org/flotilla"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc/codes"
)

// A partScript makes a node answer batches. Each value says who gave it, and at which version.
type partScript struct {
	sync.Mutex
	since, until, asOf uint64
	refusesParts       bool
	hint               *kv.Hint
	asked              []string
}

func (s *partScript) answer(n *node, request *kv.BatchGetRequest, reply *kv.PipeReply) {
	s.Lock()
	defer s.Unlock()
	isPart := request.Mode == kv.ReadMode_READ_MODE_PART
	s.asked = append(s.asked, fmt.Sprint(len(request.Keys), isPart))
	if isPart && s.refusesParts {
		reply.Code = uint32(codes.InvalidArgument)
		return
	}
	reply.Hint = s.hint
	batch := &kv.BatchGetResponse{Since: s.since, Until: s.until, AsOf: s.asOf}
	for _, key := range request.Keys {
		value := fmt.Sprintf("%s from %d at %d", key, n.id, request.At)
		batch.Results = append(batch.Results, &kv.GetResponse{Found: true, Value: []byte(value)})
	}
	reply.Response = &kv.PipeReply_BatchGet{BatchGet: batch}
}

// withParts returns a function that reads 20 keys of each node, in turns, and shows the last two.
func withParts(t *testing.T, ofHome, ofLeader *partScript) func() string {
	t.Parallel()
	home, leader := startNode(t, 1, ourCluster), startNode(t, 2, ourCluster)
	leader.leads(leader.address.String(), home)
	client := clientOf(t, flotilla.Config{}, home.address)
	asker(askByGet).reaches(t, client, leader)
	home.parts.Store(ofHome)
	leader.parts.Store(ofLeader)
	var keys []string
	for i := 0; i < 20; i++ {
		keys = append(keys, fmt.Sprint("a", i), fmt.Sprint("k", i))
	}
	return func() string {
		rows := must(client.GetMany(ctx, keys))
		return fmt.Sprintf("%s, %s", rows[38].Value, rows[39].Value)
	}
}

func TestPartsThatAgreeAreReadOnce(t *testing.T) {
	home, leader := &partScript{since: 5, until: 7}, &partScript{since: 7, until: 9}
	equal(t, withParts(t, home, leader)(), "a19 from 1 at 0, k19 from 2 at 0")
	equal(t, [][]string{home.asked, leader.asked}, "[[20 true] [20 true]]")
}

func TestAPartThatLagsIsReadAtTheMoment(t *testing.T) {
	home, leader := &partScript{since: 5, until: 6}, &partScript{since: 7, until: 9}
	equal(t, withParts(t, home, leader)(), "a19 from 1 at 7, k19 from 2 at 0")
}

func TestBatchesStayWholeAfterSnapshots(t *testing.T) {
	read := withParts(t, &partScript{asOf: 8}, &partScript{asOf: 7})
	equal(t, read(), "a19 from 1 at 0, k19 from 2 at 8")
	equal(t, read(), "a19 from 1 at 0, k19 from 1 at 0")
}

func TestBatchesStayWholeAfterARefusal(t *testing.T) {
	home, leader := &partScript{until: 9}, &partScript{refusesParts: true}
	read := withParts(t, home, leader)
	equal(t, read(), "a19 from 1 at 0, k19 from 1 at 0")
	read()
	equal(t, [][]string{home.asked, leader.asked}, "[[20 true 40 false 40 false] [20 true]]")
}

func TestPartsOfTwoClustersAreNotJoined(t *testing.T) {
	home := &partScript{until: 9, hint: &kv.Hint{ClusterId: ourCluster + 1}}
	equal(t, withParts(t, home, &partScript{until: 9})(), "a19 from 1 at 0, k19 from 1 at 0")
}
