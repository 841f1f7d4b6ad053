// YCSB's workloads, a long scan and batches of gets. Each checks what it reads.

package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log"
	"math"
	"sort"
	"sync"
	"time"
)

const (
	zipfExponent = 0.99      // YCSB's
	scatter      = 1_000_003 // a prime, which spreads the hot rows over all ranges
	scanRowsMax  = 100
	batchKeys    = 100
)

// stamp tells the writes of this run of the program from those of earlier ones.
var stamp = binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixNano()))

// weights has, for each rank, the sum over all ranks up to it.
var weights []float64

// inserted has the keys whose inserts were acknowledged, oldest first.
var inserted struct {
	sync.Mutex
	keys []string
}

func prepareWeights() {
	sum := 0.0
	for rank := 1; rank <= *rows; rank++ {
		sum += math.Pow(float64(rank), -zipfExponent)
		weights = append(weights, sum)
	}
}

// rank is 0 for the most wanted row.
func (c *caller) rank() int {
	return sort.SearchFloat64s(weights, c.random.Float64()*weights[*rows-1])
}

func (c *caller) hotRow() int { return c.rank() * scatter % *rows }

// mix does the first in so many percent of the operations, and otherwise the second.
func mix(percent int, first, second func(*caller)) func(*caller) {
	return func(c *caller) {
		if c.random.Intn(100) < percent {
			first(c)
		} else {
			second(c)
		}
	}
}

func checkValue(value []byte) {
	if len(value) != *rowBytes {
		log.Fatalf("a value has %d bytes in place of %d", len(value), *rowBytes)
	}
}

func readHot(c *caller) { checkValue(c.get(key(c.hotRow()))) }

func modifyHot(c *caller) { c.changeOne(key(c.hotRow())) }

func readRecent(c *caller) {
	rank := c.rank()
	inserted.Lock()
	keys := inserted.keys
	inserted.Unlock()
	if rank < len(keys) {
		checkValue(c.get(keys[len(keys)-1-rank]))
	} else {
		checkValue(c.get(key(*rows - 1 - (rank - len(keys)))))
	}
}

// updateHot does not read the row, so it cannot count its writes. It leaves the stamp instead.
func updateHot(c *caller) {
	updated := row{key(c.hotRow()), c.value(0, *rowBytes)}
	copy(updated.value[countBytes:], stamp)
	c.updateRow(updated)
	c.stamped[updated.key] = true
}

// checkStamps reads back the rows that updateHot has written.
func (c *caller) checkStamps() {
	for key := range c.stamped {
		if !bytes.HasPrefix(c.get(key)[countBytes:], stamp) {
			log.Fatalf("the update of %s is lost", key)
		}
	}
}

// insertNew writes behind the rows that the table began with.
func insertNew(c *caller) {
	name := fmt.Sprintf("%s/%016x/%08x", key(*rows), time.Now().UnixNano(), c.random.Uint32())
	c.insertRow(row{name, c.value(1, *rowBytes)})
	c.rows++
	inserted.Lock()
	defer inserted.Unlock()
	inserted.keys = append(inserted.keys, name)
}

// scanFrom reads up to `limit` of the rows that the table began with.
func (c *caller) scanFrom(first, limit int) {
	next, last := first, ""
	c.scan(key(first), key(*rows), limit, func(found row) {
		checkValue(found.value)
		next, last = next+1, found.key
	})
	if next != first+limit && next != *rows || last != key(next-1) {
		log.Fatalf("a scan of %d from %s has %d, up to %s", limit, key(first), next-first, last)
	}
}

func scanHot(c *caller)    { c.scanFrom(c.hotRow(), 1+c.random.Intn(scanRowsMax)) }
func scanEvenly(c *caller) { c.scanFrom(c.random.Intn(*rows), 1+c.random.Intn(scanRowsMax)) }
func scanAll(c *caller)    { c.scanFrom(0, *rows) }

func getBatch(c *caller) {
	keys := make([]string, 0, batchKeys)
	for chosen := map[int]bool{}; len(keys) < batchKeys; {
		if number := c.random.Intn(*rows); !chosen[number] {
			chosen[number] = true
			keys = append(keys, key(number))
		}
	}
	sort.Strings(keys)
	values := c.getMany(keys)
	if len(values) != len(keys) {
		log.Fatalf("one of %v is missing", keys)
	}
	for _, value := range values {
		checkValue(value)
	}
}
