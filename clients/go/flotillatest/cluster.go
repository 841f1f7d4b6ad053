//go:build unix

// Package flotillatest starts throw-away clusters for your own tests.
package flotillatest

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.org/flotilla"
)

const (
	// The kernel gives higher ports to outgoing connections.
	firstPort, ports = 10000, 1800
	// Only the servers' own bind can tell that a port is free, so a failed start is tried on
	// others.
	attempts = 12
)

// keeper runs a command with a directory, until a line or the end of its input comes. The kernel
// ends that input when the tests die, in whatever way. Only the command keeps the output open, so
// the end of the output means that it has exited. The other clients have the same script.
const keeper = `
trap '' PIPE
directory=$1; shift
mkdir -m 700 "$directory" || exit
"$@" </dev/null &
trap '' HUP INT TERM
exec >/dev/null 2>&1
read -r line
kill -TERM 0
wait
rm -rf "$directory"
`

// ErrStartFailed means that the program is missing, or that its cluster did not come up.
var ErrStartFailed = errors.New("flotillatest: the cluster did not start")

// Options describe a cluster. Other FLOTILLA_ variables than the one below have no effect on it.
type Options struct {
	Nodes   int    // up to 16; 0 stands for 1
	Program string // the path of flotilla; by default $FLOTILLA_BIN, or else it is on the PATH
}

// A Cluster is an empty cluster on this machine. Many can run side by side. Its processes and files
// go with Close, or when this process dies.
type Cluster struct {
	Address   string // of the router, as a client or $FLOTILLA_ROUTER takes it
	Directory string // has the servers' data and logs

	keeper  *exec.Cmd
	input   io.Closer
	ctx     context.Context // ends with Close
	stop    context.CancelFunc
	closing sync.Once
}

// New starts a cluster of one node that ends with the test, and returns a client of it.
func New(t testing.TB) *flotilla.Client {
	t.Helper()
	cluster, err := Start(context.Background(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close() })
	client, err := cluster.Client(flotilla.Config{})
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// Start returns when the cluster is ready. ctx bounds only the start, which without a deadline may
// take a minute.
func Start(ctx context.Context, options Options) (*Cluster, error) {
	for _, name := range []string{os.Getenv("FLOTILLA_BIN"), "flotilla"} {
		if options.Program == "" {
			options.Program = name
		}
	}
	program, err := exec.LookPath(options.Program)
	if err != nil {
		return nil, fmt.Errorf("%w: %v. Install Flotilla, and put flotilla on the PATH, or give "+
			"its path in $FLOTILLA_BIN or as Program", ErrStartFailed, err)
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Minute)
		defer cancel()
	}
	for attempt := 0; attempt == 0 || attempt < attempts && ctx.Err() == nil; attempt++ {
		cluster := newCluster(program, options.Nodes)
		if err = cluster.start(ctx); err == nil {
			return cluster, nil
		}
	}
	return nil, fmt.Errorf("%w: %s dev-cluster: %v", ErrStartFailed, program, err)
}

// Client returns a new client of the cluster, which is closed with it.
func (c *Cluster) Client(config flotilla.Config) (*flotilla.Client, error) {
	config.Addresses, config.IgnoreEnvironment = []string{c.Address}, true
	client, err := flotilla.New(config)
	if err == nil {
		go func() { <-c.ctx.Done(); client.Close() }()
	}
	return client, err
}

// Close stops the servers, and removes their files.
func (c *Cluster) Close() (err error) {
	c.closing.Do(func() {
		c.stop()
		c.input.Close()
		err = c.keeper.Wait()
	})
	return err
}

func newCluster(program string, nodes int) *Cluster {
	dice := new(maphash.Hash).Sum64() // random, since each hash has a seed of its own
	port := firstPort + dice%ports
	directory := filepath.Join(os.TempDir(), fmt.Sprintf("flotilla-%x", dice))
	c := &Cluster{Address: fmt.Sprint("127.0.0.1:", port), Directory: directory + "/data"}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.keeper = exec.Command("/bin/sh", "-c", keeper, "flotilla-keeper", directory, program,
		"dev-cluster", fmt.Sprint("--nodes=", nodes), fmt.Sprint("--port=", port),
		"--data-dir="+c.Directory, "--ready-file="+c.Directory+".ready")
	// In a session of its own, the keeper outlives a signal to the tests' process group.
	c.keeper.SysProcAttr, c.keeper.Env = &syscall.SysProcAttr{Setsid: true}, []string{}
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "FLOTILLA_") {
			c.keeper.Env = append(c.keeper.Env, variable)
		}
	}
	return c
}

func (c *Cluster) start(ctx context.Context) error {
	printed, err := c.keeper.StdoutPipe()
	if c.keeper.Stderr = c.keeper.Stdout; err == nil {
		c.input, err = c.keeper.StdinPipe()
	}
	if err == nil {
		err = c.keeper.Start()
	}
	if err != nil {
		return err
	}
	var output []byte
	running, exited := context.WithCancel(context.Background())
	go func() {
		defer exited()
		output, _ = io.ReadAll(printed) // an error only cuts the output short
	}()
	for ; running.Err() == nil && ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if _, err := os.Stat(c.Directory + ".ready"); err == nil {
			return nil
		}
	}
	if err = ctx.Err(); err == nil {
		err = errors.New("it has exited")
	}
	c.Close()
	<-running.Done()
	return fmt.Errorf("%w\n%s", err, strings.TrimSpace(string(output)))
}
