// Loads of leases through etcd's own client, with one client for each endpoint.
//
//	lease_load renew ENDPOINTS LEASES SECONDS
//	lease_load expire ENDPOINTS LEASES SECONDS
//
// renew keeps leases of 10 s alive. It prints "measuring", and SECONDS later the number of renewals
// in between and that of all leases that were lost. expire grants leases, each with a key, that end
// together after SECONDS. It prints how many seconds later the last key was gone.
package main

import (
	"context"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const (
	granters = 192
	ttlS     = 10
	prefix   = "/leased/"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// forEach calls do for each number below count, many at a time.
func forEach(clients []*clientv3.Client, count int, do func(*clientv3.Client, int)) {
	var group sync.WaitGroup
	for first := 0; first < granters; first++ {
		group.Add(1)
		go func(first int) {
			defer group.Done()
			for n := first; n < count; n += granters {
				do(clients[n%len(clients)], n)
			}
		}(first)
	}
	group.Wait()
}

func renew(clients []*clientv3.Client, count int, measured time.Duration) {
	var renewals, lost int64
	forEach(clients, count, func(client *clientv3.Client, _ int) {
		lease, err := client.Grant(context.Background(), ttlS)
		check(err)
		answers, err := client.KeepAlive(context.Background(), lease.ID)
		check(err)
		go func() {
			for range answers {
				atomic.AddInt64(&renewals, 1)
			}
			atomic.AddInt64(&lost, 1)
		}()
	})
	time.Sleep(ttlS * time.Second) // the grants leave work behind, and so do lost leases
	fmt.Println("measuring")
	before := atomic.LoadInt64(&renewals)
	time.Sleep(measured)
	fmt.Println(atomic.LoadInt64(&renewals)-before, atomic.LoadInt64(&lost))
}

func expire(clients []*clientv3.Client, count int, wait time.Duration) {
	due := time.Now().Add(wait)
	forEach(clients, count, func(client *clientv3.Client, n int) {
		left := time.Until(due).Seconds()
		if left < 2 {
			log.Fatalf("only %d leases were granted in time; give more seconds", n)
		}
		lease, err := client.Grant(context.Background(), int64(math.Ceil(left)))
		check(err)
		_, err = client.Put(context.Background(), prefix+strconv.Itoa(n), "1",
			clientv3.WithLease(lease.ID))
		check(err)
	})
	for time.Sleep(time.Until(due)); ; time.Sleep(500 * time.Millisecond) {
		found, err := clients[0].Get(context.Background(), prefix, clientv3.WithPrefix(),
			clientv3.WithCountOnly())
		check(err)
		if found.Count == 0 {
			fmt.Println(time.Since(due).Seconds())
			return
		}
	}
}

func main() {
	loads := map[string]func([]*clientv3.Client, int, time.Duration){"renew": renew, "expire": expire}
	if len(os.Args) != 5 || loads[os.Args[1]] == nil {
		log.Fatal("usage: lease_load renew|expire ENDPOINTS LEASES SECONDS")
	}
	count, err := strconv.Atoi(os.Args[3])
	check(err)
	seconds, err := strconv.Atoi(os.Args[4])
	check(err)
	var clients []*clientv3.Client
	for _, endpoint := range strings.Split(os.Args[2], ",") {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}})
		check(err)
		clients = append(clients, client)
	}
	loads[os.Args[1]](clients, count, time.Duration(seconds)*time.Second)
}
