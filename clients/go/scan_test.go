// A long scan at a scripted server, which announces its pages.

package flotilla_test

import (
	"fmt"
	"strconv"
	"testing"

	"example.org/flotilla"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const announcedPages = 6

// An announcer has one row on each page, and a page's token is its number. From the third page on,
// it sends the rows of a page only once it has been asked for what it has announced.
type announcer struct {
	kv.UnimplementedKeyValueServer
	skew int // of the announced tokens, as if they were those of another attempt
}

func numberedPage(id uint64, number, next int) *kv.PipeReply {
	page := &kv.ScanResponse{More: number+1 < announcedPages, AsOf: 1,
		Rows: []*kv.Row{{Key: []byte(fmt.Sprint(number))}}}
	if page.More {
		page.NextPageToken = []byte(fmt.Sprint(next))
	}
	return &kv.PipeReply{Id: id, Response: &kv.PipeReply_Scan{Scan: page}}
}

func (a announcer) Pipe(stream kv.KeyValue_PipeServer) error {
	var held []*kv.PipeReply
	for err := stream.SendHeader(metadata.MD{}); ; {
		var request *kv.PipeRequest
		if err == nil {
			request, err = stream.Recv()
		}
		if err != nil {
			return err
		}
		for _, call := range request.Calls {
			number, _ := strconv.Atoi(string(call.GetScan().PageToken)) // the first page has none
			message := &kv.PipeResponse{Replies: held}
			held = []*kv.PipeReply{numberedPage(call.Id, number, number+1)}
			if number >= 2 && number+1 < announcedPages {
				message.Coming = numberedPage(call.Id, number, number+1+a.skew)
			} else {
				message.Replies, held = append(message.Replies, held...), nil
			}
			err = stream.Send(message)
		}
	}
}

func TestAScanAsksBehindAnAnnouncedPage(t *testing.T) {
	for _, skew := range []int{0, announcedPages} {
		server := grpc.NewServer()
		kv.RegisterKeyValueServer(server, &announcer{skew: skew})
		t.Cleanup(server.Stop)
		client := clientOf(t, flotilla.Config{}, listen(t, server))
		equal(t, keysOf(client.Scan(ctx, flotilla.Span{}, nil)), "[0 1 2 3 4 5]")
	}
}
