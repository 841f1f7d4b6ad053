// Many objects, a client that lists them, and a crowd of leases and watchers.
package main

import (
	"fmt"
	"log"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/clientv3"
)

const (
	pageKeys  = 500 // as kubectl has it
	txnPuts   = 128 // etcd's default limit
	crowdSize = 5000
	leaseTTLS = 10
	preparers = 48
)

var pagesListed, leasesLost atomic.Int64

// objectKey spreads the objects evenly between the keys that are updated.
func objectKey(number int) string { return fmt.Sprintf("%s/%06d", keyOf(number%keys), number) }

// forEach calls do for each number below count, many at a time.
func forEach(count int, do func(int)) {
	var running sync.WaitGroup
	for first := 0; first < preparers; first++ {
		running.Add(1)
		go func(first int) {
			defer running.Done()
			for number := first; number < count; number += preparers {
				do(number)
			}
		}(first)
	}
	running.Wait()
}

// fill writes the objects. Most of its transactions stay within one range.
func fill(client *clientv3.Client) {
	forEach(keys, func(first int) {
		var puts []clientv3.Op
		for number := first; number < *objects; number += keys {
			puts = append(puts, clientv3.OpPut(objectKey(number), randomValue()))
			if len(puts) == txnPuts || number+keys >= *objects {
				must(client.Txn(ctx).Then(puts...).Commit())
				puts = nil
			}
		}
	})
}

// list reads all keys in pages at one revision, as Kubernetes does, and checks each page's count.
func list(client *clientv3.Client, expected int) {
	start, end := prefix, clientv3.GetPrefixRangeEnd(prefix)
	for left, revision := expected, int64(0); left > 0; pagesListed.Add(1) {
		page := must(client.Get(ctx, start, clientv3.WithRange(end), clientv3.WithLimit(pageKeys),
			clientv3.WithRev(revision)))
		if page.Count != int64(left) || len(page.Kvs) == 0 || page.More != (len(page.Kvs) < left) {
			log.Fatalf("%d keys are left, but a page has %d of %d, and more is %t",
				left, len(page.Kvs), page.Count, page.More)
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		left -= len(page.Kvs)
		start = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
}

func keepLease(client *clientv3.Client) {
	renewals := must(client.KeepAlive(ctx, must(client.Grant(ctx, leaseTTLS)).ID))
	go func() {
		for range renewals {
		}
		leasesLost.Add(1)
	}()
}

func keepWatching(client *clientv3.Client, key string) {
	answers := client.Watch(ctx, key, clientv3.WithCreatedNotify())
	last := <-answers
	go func() {
		for last = range answers {
		}
		log.Fatalf("the watch of %s ended: %v", key, last.Err())
	}()
}

// startCrowd leaves leases, watchers and a lister running until the program ends. Each updated key
// has one watcher, and the other watchers have a quiet object each.
func startCrowd(client *clientv3.Client, pinned []*clientv3.Client) {
	forEach(crowdSize, func(number int) {
		key := objectKey(number)
		if number < keys {
			key = keyOf(number)
		}
		keepWatching(pinned[number%len(pinned)], key)
	})
	forEach(crowdSize, func(number int) { keepLease(pinned[number%len(pinned)]) })
	go func() {
		for {
			list(client, *objects+keys)
		}
	}()
}
