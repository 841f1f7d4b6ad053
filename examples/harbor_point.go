// Makes one reservation with stubs that are generated from kv.proto; see README.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	kv "flotilla/v1"
)

// write retries until the request is done or refused. Its idempotency key makes that safe.
func write(store kv.KeyValueClient, request *kv.WriteRequest) (*kv.WriteResponse, error) {
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		answer, err := store.Write(ctx, request)
		cancel()
		code := status.Code(err)
		if err == nil || attempt == 10 || code == codes.InvalidArgument ||
			code == codes.PermissionDenied || code == codes.Unimplemented {
			return answer, err
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func main() {
	address := flag.String("router", "127.0.0.1:7000", "a router or a node, in plaintext")
	flag.Parse()
	connection, err := grpc.Dial(*address, grpc.WithInsecure())
	if err != nil {
		log.Fatal(err)
	}
	add := &kv.Add{Delta: 250000, Minimum: &kv.Bound{Value: 0}, Maximum: &kv.Bound{Value: 5000000}}
	row := []byte("issuer/MUNI-77/reservation/R-88421")
	answer, err := write(kv.NewKeyValueClient(connection), &kv.WriteRequest{
		IdempotencyKey: []byte("R-88421"),
		Scope:          row,
		Operations: []*kv.Operation{
			{Key: []byte("issuer/MUNI-77/exposure"), Action: &kv.Operation_Add{Add: add}},
			{Key: row, Action: &kv.Operation_Insert{Insert: []byte("250000")}},
		},
	})
	if err != nil {
		log.Fatal("not settled; run it again: ", err)
	}
	if answer.Refusal != kv.Refusal_REFUSAL_NONE {
		log.Fatal("refused: ", answer.Text)
	}
	fmt.Println("reserved; the exposure became", answer.Numbers[0])
}
