// The Go loads of `./dev bench transact` and `store`. One loop gives all systems the same work.
//
//	transact -system NAME -addresses LIST -table NAME -rows N -work NAME [FLAG...]
//
// The works are those of works.go, and "fill", "overwrite", "import", "sum" and MongoDB's
// "command". Each prints a line of JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"hash/crc32"
	"log"
	"math"
	"math/rand"
	"os"
	"runtime/debug"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"
)

var (
	system    = flag.String("system", "flotilla", "flotilla, postgresql or mongodb")
	addresses = flag.String("addresses", "", "with commas")
	table     = flag.String("table", "", "of a peer, and the prefix of the keys")
	rows      = flag.Int("rows", 0, "of the table; for the table of orders, its shops")
	ranges    = flag.Int("ranges", 1, "that divide those rows evenly")
	rowBytes  = flag.Int("bytes", 0, "of a value; 0: the table is that of orders")
	work      = flag.String("work", "", "see above")
	file      = flag.String("file", "", "for the work `import`: CSV with a header")
	callers   = flag.Int("callers", 1, "each has one operation at a time")
	warmUp    = flag.Float64("warm-up", 1, "seconds before the measurement")
	seconds   = flag.Float64("seconds", 1, "of the measurement")
)

var ctx = context.Background()

// mongodb.go sets these, if it is built.
var (
	openMongodb    func(address string) store
	commandMongodb func(address string) map[string]any
)

type row struct {
	key   string
	value []byte
}

// A store ends the program on any error, so that no outcome stays unknown.
type store interface {
	get(key string) []byte          // which must exist
	getMany(keys []string) [][]byte // of those that exist
	updateRow(row)
	insertRow(row)
	fill(rows []row)
	overwrite(rows []row)
	scan(start, end string, limit int, visit func(row))
	transact(function func(transaction) error)
}

// A swapper is a store that changes one key faster by a conditional write than by a transaction.
type swapper interface {
	swap(old row, value []byte) bool // false if the row has changed
}

// A transaction sends its writes with its commit.
type transaction interface {
	// read takes ascending keys, which must exist.
	read(keys []string, willUpdate bool) ([][]byte, error)
	update(row)
	insert(row)
}

type caller struct {
	store
	random                   *rand.Rand
	operations, reruns, rows int             // with the warm-up; rows are those that were written
	latenciesMs              []float64       // without it
	stamped                  map[string]bool // the keys that updateHot has written
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func processorUs() float64 {
	var used syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return float64(used.Utime.Nano()+used.Stime.Nano()) / 1e3
}

// Flotilla's callers share a client, and those of a peer have a connection each.
func connect() []*caller {
	all := make([]*caller, *callers)
	for i := range all {
		all[i] = &caller{random: rand.New(rand.NewSource(time.Now().UnixNano() + int64(i))),
			stamped: map[string]bool{}}
		switch {
		case *system == "postgresql":
			all[i].store = openPostgresql(*addresses)
		case *system == "mongodb":
			all[i].store = openMongodb(*addresses)
		case i == 0:
			all[i].store = openFlotilla(strings.Split(*addresses, ","))
		default:
			all[i].store = all[0].store
		}
	}
	return all
}

func inParallel(all []*caller, function func(index int, c *caller)) {
	var running sync.WaitGroup
	for index, c := range all {
		running.Add(1)
		go func(index int, c *caller) {
			defer running.Done()
			function(index, c)
		}(index, c)
	}
	running.Wait()
}

func measure(all []*caller, operate func(*caller), rowsEach int) map[string]any {
	beforeUs := processorUs()
	begin := time.Now().Add(time.Duration(*warmUp * float64(time.Second)))
	end := begin.Add(time.Duration(*seconds * float64(time.Second)))
	inParallel(all, func(_ int, c *caller) {
		for sent := time.Now(); sent.Before(end); {
			operate(c)
			c.operations++
			answered := time.Now()
			if answered.After(begin) && (answered.Before(end) || rowsEach > 1) {
				c.latenciesMs = append(c.latenciesMs, answered.Sub(sent).Seconds()*1e3)
			}
			sent = answered
		}
	})
	usedUs := processorUs() - beforeUs
	inParallel(all, func(_ int, c *caller) { c.checkStamps() })
	var total caller
	least, most := math.MaxInt, 0
	for _, c := range all {
		if c.operations < least {
			least = c.operations
		}
		if c.operations > most {
			most = c.operations
		}
		total.operations += c.operations
		total.reruns += c.reruns
		total.rows += c.rows
		total.latenciesMs = append(total.latenciesMs, c.latenciesMs...)
	}
	measured := len(total.latenciesMs)
	if measured == 0 {
		log.Fatal("no operation was done in time")
	}
	sort.Float64s(total.latenciesMs)
	perS := float64(measured) / *seconds
	if rowsEach > 1 { // so few operations would give a coarse rate, so this goes by their times
		busyS := 0.0
		for _, ms := range total.latenciesMs {
			busyS += ms / 1e3 / float64(len(all))
		}
		perS = float64(measured*rowsEach) / busyS
	}
	done := total.operations * rowsEach
	return map[string]any{
		"done": done, "conflicts": total.reruns, "written": total.rows,
		"per_s":            perS,
		"p50_ms":           total.latenciesMs[measured/2],
		"p99_ms":           total.latenciesMs[measured*99/100],
		"generator_cpu_us": usedUs / float64(done),
		"slowest_share":    float64(least) / float64(most),
	}
}

// sum reads the whole table.
func (c *caller) sum() map[string]any {
	var found, sum, checksum uint64
	c.scan(*table+"/", *table+"0", math.MaxInt32, func(each row) {
		found++
		sum += countOf(each.value)
		checksum += uint64(crc32.ChecksumIEEE(append([]byte(each.key), each.value...)))
	})
	return map[string]any{"rows": found, "sum": sum, "checksum": checksum}
}

func main() {
	flag.Parse()
	debug.SetGCPercent(400) // a real program has a larger heap, and so collects less often
	if (*system == "mongodb" || *work == "command") && openMongodb == nil {
		log.Fatal("this program lacks MongoDB's driver; build it with -tags mongodb")
	}
	if *work == "command" {
		check(json.NewEncoder(os.Stdout).Encode(commandMongodb(*addresses)))
		return
	}
	figures := map[string]any{}
	switch all := connect(); *work {
	case "fill":
		inParallel(all, func(index int, c *caller) { c.fillShare(index) })
	case "overwrite":
		inParallel(all, func(index int, c *caller) { c.overwriteShare(index) })
	case "import":
		importFile(all)
	case "sum":
		figures = all[0].sum()
	default:
		prepareWeights()
		operate, rowsEach := workNamed(*work)
		figures = measure(all, operate, rowsEach)
	}
	check(json.NewEncoder(os.Stdout).Encode(figures))
}
