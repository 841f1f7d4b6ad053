// Loads through etcd's own Go client, which Kubernetes uses. Prints its figures as JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"sort"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	prefix     = "/registry/"
	keys       = 256
	valueBytes = 256
)

var (
	endpoints = flag.String("endpoints", "", "HOST:PORT,...; calls go to them in turn")
	load      = flag.String("load", "update", "update, event, fill, or after that list or crowd")
	objects   = flag.Int("objects", 0, "how many fill writes")
	warmUp    = flag.Duration("warm-up", 0, "time that is not measured")
	duration  = flag.Duration("duration", time.Second, "time that is measured")
	ctx       = context.Background()
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func keyOf(number int) string { return fmt.Sprintf("%s%03d", prefix, number) }

func randomValue() string {
	value := make([]byte, valueBytes)
	must(rand.Read(value))
	return string(value)
}

// updater returns a step that replaces a key if it is unchanged, and else would read it.
func updater(client *clientv3.Client, key string) func() {
	revision := must(client.Put(ctx, key, "")).Header.Revision
	return func() {
		answer := must(client.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
			Then(clientv3.OpPut(key, randomValue())).Else(clientv3.OpGet(key)).Commit())
		if !answer.Succeeded {
			log.Fatalf("the only writer of %s met a conflict", key)
		}
		revision = answer.Header.Revision
	}
}

// watchedPut returns a step that puts any key and waits for the answer and for the event.
// The watcher spends an equal part of the measured time at each endpoint.
func watchedPut(client *clientv3.Client, pinned []*clientv3.Client) func() {
	var watch clientv3.WatchChan
	var next int64 // without it, a member that lags would repeat the last event
	from, at, cancel := time.Now().Add(*warmUp), -1, func() {}
	return func() {
		due := int(time.Since(from) * time.Duration(len(pinned)) / *duration)
		if at < 0 || (at < due && due < len(pinned)) {
			cancel()
			at++
			watching, end := context.WithCancel(ctx)
			watch, cancel = pinned[at].Watch(watching, prefix, clientv3.WithPrefix(),
				clientv3.WithPrevKV(), clientv3.WithCreatedNotify(), clientv3.WithRev(next)), end
			<-watch
		}
		revision := must(client.Put(ctx, keyOf(rand.Intn(keys)), randomValue())).Header.Revision
		if got := <-watch; len(got.Events) != 1 || got.Events[0].Kv.ModRevision != revision {
			log.Fatalf("expected the event of revision %d, but got %v", revision, got)
		}
		next = revision + 1
	}
}

// measure repeats all steps side by side, and returns their sorted latencies in milliseconds.
func measure(steps []func()) (latencies []float64) {
	from := time.Now().Add(*warmUp)
	var mutex sync.Mutex
	var running sync.WaitGroup
	for _, step := range steps {
		running.Add(1)
		go func(step func()) {
			defer running.Done()
			for began := time.Now(); began.Sub(from) < *duration; began = time.Now() {
				step()
				if took := time.Since(began); !began.Before(from) {
					mutex.Lock()
					latencies = append(latencies, took.Seconds()*1000)
					mutex.Unlock()
				}
			}
		}(step)
	}
	running.Wait()
	sort.Float64s(latencies)
	return latencies
}

func connect(addresses ...string) *clientv3.Client {
	// The timeout also bounds the wait for a lease's first renewal.
	return must(clientv3.New(clientv3.Config{Endpoints: addresses, DialTimeout: time.Minute}))
}

func main() {
	flag.Parse()
	addresses := strings.Split(*endpoints, ",")
	client := connect(addresses...)
	pinned := []*clientv3.Client{client} // one for each endpoint, since a stream does not rotate
	if len(addresses) > 1 {
		pinned = nil
		for _, address := range addresses {
			pinned = append(pinned, connect(address))
		}
	}
	var steps []func()
	switch *load {
	case "fill":
		fill(client)
		fmt.Println("{}")
		return
	case "list":
		steps = append(steps, func() { list(client, *objects) })
	case "event":
		steps = append(steps, watchedPut(client, pinned))
	case "update", "crowd":
		for number := 0; number < keys; number++ {
			steps = append(steps, updater(client, keyOf(number)))
		}
		if *load == "crowd" {
			startCrowd(client, pinned)
		}
	default:
		log.Fatalf("there is no load %q; -help lists them", *load)
	}
	ms := measure(steps)
	if len(ms) == 0 {
		log.Fatal("no request began in the measured time")
	}
	fmt.Println(string(must(json.Marshal(map[string]any{
		"per_s": float64(len(ms)) / duration.Seconds(), "done": len(ms),
		"p50_ms": ms[len(ms)/2], "p99_ms": ms[len(ms)*99/100],
		"pages": pagesListed.Load(), "leases_lost": leasesLost.Load()}))))
}
