package main

import (
	"encoding/binary"
	"encoding/csv"
	"fmt"
	"io"
	"log"
	"math/rand"
	"os"
	"sort"
	"time"
)

// The shape of an order is that of bench/orders.h.
const (
	districts     = 10 // of a shop, as are the next two
	articles      = 500
	customers     = 500
	orderArticles = 10
	smallRowBytes = 100
	largeRowBytes = 300
	lineBytes     = 60
)

const (
	countBytes  = 8   // at the start of a value
	fillBatch   = 200 // rows, as is the next
	importBatch = 1000
)

// Values are cut from these random bytes, so they do not compress.
var filler = func() []byte {
	bytes := make([]byte, 4<<20)
	_, err := rand.Read(bytes)
	check(err)
	return bytes
}()

// value begins with the number of transactions that have written its row. So these counts add up
// to the rows that all commits have written, unless a commit was lost, doubled or not isolated.
func (c *caller) value(count uint64, bytes int) []byte {
	value := binary.BigEndian.AppendUint64(make([]byte, 0, bytes), count)
	return append(value, filler[c.random.Intn(len(filler)-bytes):][:bytes-len(value)]...)
}

func countOf(value []byte) uint64 { return binary.BigEndian.Uint64(value) }

func key(number int) string { return fmt.Sprintf("%s/%08d", *table, number) }

func keyInShop(shop int, kind string, number int) string {
	return fmt.Sprintf("%s/%08d/%s/%03d", *table, shop, kind, number)
}

func (c *caller) rowsOfShop(shop int) []row {
	made := []row{{key(shop), c.value(0, smallRowBytes)}}
	add := func(kind string, count, bytes int) {
		for number := 0; number < count; number++ {
			made = append(made, row{keyInShop(shop, kind, number), c.value(0, bytes)})
		}
	}
	add("customer", customers, largeRowBytes)
	add("district", districts, smallRowBytes)
	add("stock", articles, largeRowBytes)
	return made
}

// fillShare writes this caller's part of the table.
func (c *caller) fillShare(index int) {
	var batch []row
	end := *rows * (index + 1) / *callers
	for number := *rows * index / *callers; number < end; number++ {
		if *rowBytes == 0 {
			batch = append(batch, c.rowsOfShop(number)...)
		} else {
			batch = append(batch, row{key(number), c.value(0, *rowBytes)})
		}
		if len(batch) >= fillBatch || number == end-1 {
			c.fill(batch)
			batch = nil
		}
	}
}

// overwriteShare gives each row of this caller's ranges a new version, in scattered order.
func (c *caller) overwriteShare(index int) {
	size := *rows / *ranges
	for first := index * size; first < *rows; first += *callers * size {
		var batch []row
		for i := 0; i < size; i++ {
			batch = append(batch, row{key(first + i*scatter%size), c.value(0, *rowBytes)})
			if len(batch) == fillBatch || i == size-1 {
				c.overwrite(batch)
				batch = nil
			}
		}
	}
}

// importFile stands in for a store's own command. It reads while the callers write.
func importFile(all []*caller) {
	opened, err := os.Open(*file)
	check(err)
	records := csv.NewReader(opened)
	_, err = records.Read() // the header
	check(err)
	batches := make(chan []row, len(all))
	go func() {
		defer close(batches)
		var batch []row
		for record, err := records.Read(); err != io.EOF; record, err = records.Read() {
			check(err)
			if len(batch) == importBatch {
				batches <- batch
				batch = nil
			}
			batch = append(batch, row{record[0], []byte(record[1])})
		}
		batches <- batch
	}()
	inParallel(all, func(_ int, c *caller) {
		for batch := range batches {
			c.fill(batch)
		}
	})
}

// backOff follows a conflict in a store that does not queue the losers. They would otherwise take
// the winner's processor. Of steps from 0 to 40 ms, this one gave MongoDB's hot key the best rate.
func backOff(runs int) {
	const step = 10 * time.Millisecond
	time.Sleep(time.Duration(rand.Int63n(int64(runs) * int64(step))))
}

// changeOne reads a row and writes it, atomically.
func (c *caller) changeOne(key string) {
	conditional, canSwap := c.store.(swapper)
	if !canSwap {
		c.change([]string{key}, nil, nil)
		return
	}
	for runs := 1; ; runs++ {
		old := c.get(key)
		if conditional.swap(row{key, old}, c.value(countOf(old)+1, len(old))) {
			c.reruns += runs - 1
			c.rows++
			return
		}
		backOff(runs)
	}
}

// change is one transaction. It reads the rows `updated`, then those of `consulted`, and writes.
func (c *caller) change(updated, consulted []string, inserted []row) {
	sort.Strings(updated)
	runs := 0
	c.transact(func(t transaction) error {
		runs++
		values, err := t.read(updated, true)
		if err == nil && len(consulted) > 0 {
			_, err = t.read(consulted, false)
		}
		if err != nil {
			return err
		}
		for i, old := range values {
			t.update(row{updated[i], c.value(countOf(old)+1, len(old))})
		}
		for _, each := range inserted {
			t.insert(each)
		}
		return nil
	})
	c.reruns += runs - 1
	c.rows += len(updated) + len(inserted)
}

func oneKey(c *caller) { c.changeOne(key(c.random.Intn(*rows))) }

func hotKey(c *caller) { c.changeOne(key(0)) }

func twoRanges(c *caller) {
	size := *rows / *ranges
	first := c.random.Intn(*ranges)
	second := (first + 1 + c.random.Intn(*ranges-1)) % *ranges
	c.change([]string{key(first*size + c.random.Intn(size)),
		key(second*size + c.random.Intn(size))}, nil, nil)
}

func order(c *caller) {
	shop := c.random.Intn(*rows)
	updated := []string{keyInShop(shop, "district", c.random.Intn(districts))}
	for chosen := map[string]bool{}; len(chosen) < orderArticles; {
		supplier := shop
		if c.random.Intn(100) == 0 {
			supplier = c.random.Intn(*rows)
		}
		if stock := keyInShop(supplier, "stock", c.random.Intn(articles)); !chosen[stock] {
			chosen[stock] = true
			updated = append(updated, stock)
		}
	}
	kind := fmt.Sprintf("order/%016x", c.random.Uint64())
	lines := make([]row, len(updated))
	for number := range lines {
		lines[number] = row{keyInShop(shop, kind, number), c.value(1, lineBytes)}
	}
	c.change(updated, []string{key(shop), keyInShop(shop, "customer", c.random.Intn(customers))},
		lines)
}

// workNamed also returns how many rows an operation counts for.
func workNamed(name string) (operate func(*caller), rowsEach int) {
	switch name {
	case "scan":
		return scanAll, *rows
	case "gets":
		return getBatch, batchKeys
	}
	operate = map[string]func(*caller){
		"ycsb-a":      mix(50, readHot, updateHot),
		"ycsb-b":      mix(95, readHot, updateHot),
		"ycsb-c":      readHot,
		"ycsb-d":      mix(95, readRecent, insertNew),
		"ycsb-e":      mix(95, scanHot, insertNew),
		"ycsb-e-even": mix(95, scanEvenly, insertNew),
		"ycsb-f":      mix(50, readHot, modifyHot),
		"one-key":     oneKey,
		"hot-key":     hotKey,
		"two-ranges":  twoRanges,
		"order":       order,
	}[name]
	if operate == nil {
		log.Fatalf("there is no work %q", name)
	}
	return operate, 1
}
