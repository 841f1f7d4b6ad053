// Loads through etcd's own Go client, which Kubernetes uses. Prints its figures as JSON.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"sort"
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
	endpoint = flag.String("endpoint", "", "HOST:PORT")
	events   = flag.Bool("events", false, "time from a put to its event, instead of updates")
	warmUp   = flag.Duration("warm-up", 0, "time that is not measured")
	duration = flag.Duration("duration", time.Second, "time that is measured")
	ctx      = context.Background()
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
func watchedPut(client *clientv3.Client) func() {
	watch := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithPrevKV())
	return func() {
		revision := must(client.Put(ctx, keyOf(rand.Intn(keys)), randomValue())).Header.Revision
		if got := <-watch; len(got.Events) != 1 || got.Events[0].Kv.ModRevision != revision {
			log.Fatalf("expected the event of revision %d, but got %v", revision, got)
		}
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
				if took := time.Since(began); began.After(from) {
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

func main() {
	flag.Parse()
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}}))
	var steps []func()
	if *events {
		steps = append(steps, watchedPut(client))
	} else {
		for number := 0; number < keys; number++ {
			steps = append(steps, updater(client, keyOf(number)))
		}
	}
	ms := measure(steps)
	if len(ms) == 0 {
		log.Fatal("no request began in the measured time")
	}
	fmt.Printf("{\"per_s\": %f, \"p50_ms\": %f, \"p99_ms\": %f}\n",
		float64(len(ms))/duration.Seconds(), ms[len(ms)/2], ms[len(ms)*99/100])
}
