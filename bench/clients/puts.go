// puts etcd3|flotilla ADDRESS IN_FLIGHT SECONDS prints the puts per second of so many goroutines.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"example.org/flotilla"
	"go.etcd.io/etcd/clientv3"
)

const (
	warmUp     = 2 * time.Second
	keys       = 20000
	valueBytes = 256
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func putter(client, address string) func(key string, value []byte) {
	ctx := context.Background()
	if client == "etcd3" {
		db := must(clientv3.New(clientv3.Config{Endpoints: []string{address}}))
		return func(key string, value []byte) { must(db.Put(ctx, key, string(value))) }
	}
	db := must(flotilla.New(flotilla.Config{Addresses: []string{address}}))
	return func(key string, value []byte) { must(db.Put(ctx, key, value)) }
}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: puts etcd3|flotilla ADDRESS IN_FLIGHT SECONDS")
	}
	put := putter(os.Args[1], os.Args[2])
	inFlight, seconds := must(strconv.Atoi(os.Args[3])), must(strconv.Atoi(os.Args[4]))
	values := make([]byte, keys*valueBytes)
	must(rand.Read(values))
	begin := time.Now().Add(warmUp)
	end := begin.Add(time.Duration(seconds) * time.Second)
	var done atomic.Int64
	var running sync.WaitGroup
	for caller := 0; caller < inFlight; caller++ {
		running.Add(1)
		go func() {
			defer running.Done()
			for now := time.Now(); now.Before(end); {
				number := rand.Intn(keys)
				put("kv/"+strconv.Itoa(number), values[number*valueBytes:][:valueBytes])
				if now = time.Now(); now.After(begin) && now.Before(end) {
					done.Add(1)
				}
			}
		}()
	}
	running.Wait()
	fmt.Println(float64(done.Load()) / float64(seconds))
}
