// Loads of keys that expire, for bench/leases/. All keys are a prefix and eight hexadecimal digits.
//
//	ttl puts ADDRESSES SECONDS TTL_SECONDS   prints puts per second under e/; a ttl of 0 is none
//	ttl load ADDRESSES KEYS DEADLINE_MS      writes keys under e/ that expire together
//	ttl probe ADDRESSES                      puts and gets under p/ at a steady rate; for each line
//	                                         of input, prints the p99 in ms since the last one
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.org/flotilla"
)

const (
	callers     = 64
	putKeys     = 100000
	probers     = 8
	probePause  = 8 * time.Millisecond
	warmUp      = time.Second
	loadBatch   = 1000
	loadCallers = 8
)

var (
	ctx   = context.Background()
	value = make([]byte, 100)
)

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

// keyOf scatters the numbers over the prefix.
func keyOf(prefix string, number int) string {
	return fmt.Sprintf("%s%08x", prefix, uint32(number)*2654435761)
}

func puts(db *flotilla.Client, measured, ttl time.Duration) {
	var done atomic.Int64
	for i := 0; i < callers; i++ {
		go func() {
			for {
				put := flotilla.Put(keyOf("e/", rand.Intn(putKeys)), value)
				if ttl > 0 {
					put = flotilla.WithTTL(put, ttl)
				}
				must(db.Write(ctx, []flotilla.Step{put}))
				done.Add(1)
			}
		}()
	}
	time.Sleep(warmUp)
	before := done.Load()
	time.Sleep(measured)
	fmt.Println(float64(done.Load()-before) / measured.Seconds())
}

func load(db *flotilla.Client, count int, deadline time.Time) {
	keys := make([]string, count)
	for number := range keys {
		keys[number] = keyOf("e/", number)
	}
	sort.Strings(keys)
	var group sync.WaitGroup
	for caller := 0; caller < loadCallers; caller++ {
		group.Add(1)
		go func(own []string) {
			defer group.Done()
			for len(own) > 0 {
				var steps []flotilla.Step
				for ; len(own) > 0 && len(steps) < loadBatch; own = own[1:] {
					steps = append(steps, flotilla.WithExpiresAt(flotilla.Put(own[0], value), deadline))
				}
				must(db.Write(ctx, steps))
			}
		}(keys[caller*count/loadCallers : (caller+1)*count/loadCallers])
	}
	group.Wait()
}

func probe(db *flotilla.Client) {
	var lock sync.Mutex
	var times []time.Duration
	for i := 0; i < probers; i++ {
		go func() {
			for range time.Tick(probePause) {
				key, began := keyOf("p/", rand.Intn(putKeys)), time.Now()
				must(db.Put(ctx, key, value))
				must(db.Get(ctx, key))
				lock.Lock()
				times = append(times, time.Since(began))
				lock.Unlock()
			}
		}()
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		lock.Lock()
		sort.Slice(times, func(a, b int) bool { return times[a] < times[b] })
		fmt.Println(times[len(times)*99/100].Seconds() * 1000)
		times = nil
		lock.Unlock()
	}
}

func main() {
	if len(os.Args) != 5 && (len(os.Args) != 3 || os.Args[1] != "probe") {
		log.Fatal("usage: ttl puts|load|probe ADDRESSES [NUMBER NUMBER]")
	}
	db := must(flotilla.New(flotilla.Config{Addresses: strings.Split(os.Args[2], ",")}))
	number := func(place int) int64 { return must(strconv.ParseInt(os.Args[place], 10, 64)) }
	switch os.Args[1] {
	case "puts":
		puts(db, time.Duration(number(3))*time.Second, time.Duration(number(4))*time.Second)
	case "load":
		load(db, int(number(3)), time.UnixMilli(number(4)))
	default:
		probe(db)
	}
}
