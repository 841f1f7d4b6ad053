//go:build unix

// Package flotillatest starts throw-away clusters for your own tests.
package flotillatest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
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

	keeper *exec.Cmd
	input  io.Closer

	mu      sync.Mutex
	clients []*flotilla.Client
	closed  bool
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
	if options.Nodes == 0 {
		options.Nodes = 1
	}
	if options.Nodes < 1 || options.Nodes > 16 {
		return nil, fmt.Errorf("flotillatest: %w: a cluster has 1 to 16 nodes, not %d",
			flotilla.ErrInvalid, options.Nodes)
	}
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
	for attempt := 1; ; attempt++ {
		cluster, err := startOnce(ctx, program, options.Nodes)
		if err == nil {
			return cluster, nil
		}
		if attempt == attempts || ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %s dev-cluster: %v", ErrStartFailed, program, err)
		}
	}
}

// Client returns a new client of the cluster, which is closed with it.
func (c *Cluster) Client(config flotilla.Config) (*flotilla.Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fmt.Errorf("flotillatest: %w: the cluster is closed", flotilla.ErrInvalid)
	}
	config.Addresses, config.IgnoreEnvironment = []string{c.Address}, true
	client, err := flotilla.New(config)
	if err == nil {
		c.clients = append(c.clients, client)
	}
	return client, err
}

// Close stops the servers, and removes their files.
func (c *Cluster) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil
	}
	c.closed = true
	for _, client := range c.clients {
		client.Close()
	}
	c.input.Close()
	return c.keeper.Wait()
}

func startOnce(ctx context.Context, program string, nodes int) (*Cluster, error) {
	var dice [10]byte
	if _, err := rand.Read(dice[:]); err != nil {
		return nil, err
	}
	port := firstPort + (int(dice[8])<<8|int(dice[9]))%ports
	directory := filepath.Join(os.TempDir(), fmt.Sprintf("flotilla-%x", dice[:8]))
	c := &Cluster{Address: fmt.Sprint("127.0.0.1:", port), Directory: directory + "/data"}
	c.keeper = exec.Command("/bin/sh", "-c", keeper, "flotilla-keeper", directory, program,
		"dev-cluster", fmt.Sprint("--nodes=", nodes), fmt.Sprint("--port=", port),
		"--data-dir="+c.Directory, "--ready-file="+directory+"/ready")
	output, exited, err := c.launch()
	if err != nil {
		return nil, err
	}
	for {
		if _, err := os.Stat(directory + "/ready"); err == nil {
			return c, nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
			continue
		case <-exited:
			err = errors.New("it has exited")
		case <-ctx.Done():
			err = ctx.Err()
		}
		c.Close()
		<-exited
		return nil, fmt.Errorf("%w\n%s", err, bytes.TrimSpace(output.Bytes()))
	}
}

// launch starts the keeper. The output may be read once exited is closed.
func (c *Cluster) launch() (output *bytes.Buffer, exited chan struct{}, _ error) {
	// In a session of its own, the keeper outlives a signal to the tests' process group.
	c.keeper.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	c.keeper.Env = []string{}
	for _, variable := range os.Environ() {
		if !strings.HasPrefix(variable, "FLOTILLA_") {
			c.keeper.Env = append(c.keeper.Env, variable)
		}
	}
	printed, err := c.keeper.StdoutPipe()
	if err != nil {
		return nil, nil, err
	}
	c.keeper.Stderr = c.keeper.Stdout
	if c.input, err = c.keeper.StdinPipe(); err != nil {
		return nil, nil, err
	}
	if err := c.keeper.Start(); err != nil {
		return nil, nil, err
	}
	output, exited = &bytes.Buffer{}, make(chan struct{})
	go func() {
		defer close(exited)
		_, _ = output.ReadFrom(printed) // an error only cuts the output short
	}()
	return output, exited, nil
}
