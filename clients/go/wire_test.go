package flotilla

import (
	"math/rand"
	"testing"

	kv "example.org/flotilla/flotillav1"
	"github.com/golang/protobuf/proto"
)

func someBytes(random *rand.Rand) []byte {
	bytes := make([]byte, random.Intn(3)*random.Intn(200))
	random.Read(bytes)
	return bytes
}

func someReply(random *rand.Rand) *kv.PipeReply {
	reply := &kv.PipeReply{Id: random.Uint64() >> random.Intn(65)}
	page := &kv.ScanResponse{More: random.Intn(2) == 0, NextPageToken: someBytes(random)}
	batch := &kv.BatchGetResponse{AsOf: uint64(random.Intn(2))}
	for count := random.Intn(4); count > 0; count-- {
		version := random.Uint64() >> random.Intn(65)
		deadlineMs := random.Uint64() >> random.Intn(65) * uint64(random.Intn(2))
		page.Rows = append(page.Rows, &kv.Row{Key: someBytes(random), Value: someBytes(random),
			Version: version, ExpiresAtMs: deadlineMs, Lease: int64(random.Intn(3) - 1)})
		batch.Results = append(batch.Results, &kv.GetResponse{Found: version > 0,
			Value: someBytes(random), Version: version, ExpiresAtMs: deadlineMs})
	}
	switch random.Intn(4) {
	case 0:
		reply.Response = &kv.PipeReply_Scan{Scan: page}
	case 1:
		reply.Response = &kv.PipeReply_BatchGet{BatchGet: batch}
	case 2:
		reply.Response = &kv.PipeReply_Write{Write: &kv.WriteResponse{Version: 7}}
		reply.Hint = &kv.Hint{ClusterId: random.Uint64(), Start: someBytes(random)}
	default:
		reply.Code, reply.Text = 14, "unavailable"
	}
	return reply
}

func someResponse(t testing.TB, seed int64) (*kv.PipeResponse, []byte) {
	random := rand.New(rand.NewSource(seed))
	message := &kv.PipeResponse{Serving: random.Intn(2) == 0}
	for count := random.Intn(4); count > 0; count-- {
		message.Replies = append(message.Replies, someReply(random))
	}
	packed, err := proto.Marshal(message)
	if err != nil {
		t.Fatal(err)
	}
	return message, packed
}

func TestResponsesAreParsedAsByTheStubs(t *testing.T) {
	for seed := int64(0); seed < 500; seed++ {
		expected, packed := someResponse(t, seed)
		var found kv.PipeResponse
		if err := parseResponse(packed, &found); err != nil || !proto.Equal(&found, expected) {
			t.Fatalf("seed %d: %v, %v in place of %v", seed, err, &found, expected)
		}
		cut := packed[:int(seed)%(len(packed)+1)]
		own, stubs := parseResponse(cut, &kv.PipeResponse{}), proto.Unmarshal(cut, &kv.PipeResponse{})
		if (own == nil) != (stubs == nil) {
			t.Fatalf("seed %d, cut short: %v, but the stubs say %v", seed, own, stubs)
		}
	}
}

func FuzzParseResponse(f *testing.F) {
	for seed := int64(0); seed < 20; seed++ {
		_, packed := someResponse(f, seed)
		f.Add(packed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var found, again kv.PipeResponse
		if parseResponse(data, &found) != nil {
			return
		}
		packed, err := proto.Marshal(&found)
		if err == nil && (parseResponse(packed, &again) != nil || !proto.Equal(&found, &again)) {
			t.Fatalf("%v is read back as %v", &found, &again)
		}
	})
}
