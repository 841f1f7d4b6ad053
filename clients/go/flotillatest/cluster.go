//go:build unix

// Package flotillatest starts throw-away clusters for your own tests.
package flotillatest

import (
	"context"
	"fmt"
	"hash/maphash"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"example.org/flotilla"
)

const (
	firstPort, ports = 10000, 1800 // the kernel gives higher ones to outgoing connections
	attempts         = 12          // only the servers' own bind can tell that a port is free
)

// keeper runs a cluster until its input ends, as that does when the tests die in whatever way.
// Only the cluster keeps the output open, and it prints nothing there until it is ready.
const keeper = `
program=${1:-${FLOTILLA_BIN:-flotilla}} directory=$2
command -v "$program" >/dev/null || echo "put flotilla on the PATH, or check FLOTILLA_BIN" >&2
unset $(env | grep -o '^FLOTILLA_[A-Z0-9_]*')
mkdir -m 700 "$directory" || exit
"$program" dev-cluster --data-dir="$directory/data" --nodes="$3" --port="$4" </dev/null &
trap '' HUP INT TERM
exec >/dev/null 2>&1
read -r line
kill -TERM 0
wait
rm -rf "$directory"`

// Options describe a cluster. Other FLOTILLA_ variables than the one below have no effect on it.
type Options struct {
	Nodes   int    // up to 16; 0 stands for 1
	Program string // the path of flotilla; by default $FLOTILLA_BIN, or else it is on the PATH
}

// A Cluster is an empty cluster on this machine. Many can run side by side. Its processes and files
// go with Close, or when this process dies.
type Cluster struct {
	Config    flotilla.Config // for flotilla.New; its one address is the router's
	Directory string          // has the servers' data and logs
	keeper    *exec.Cmd
	input     io.Closer
}

// New starts a cluster of one node that ends with the test, and returns a client of it.
func New(t testing.TB) *flotilla.Client {
	t.Helper()
	cluster, err := Start(context.Background(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close() })
	client, err := flotilla.New(cluster.Config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// Start returns when the cluster is ready. ctx bounds only the start.
func Start(ctx context.Context, options Options) (_ *Cluster, err error) {
	for attempt := 0; attempt == 0 || attempt < attempts && ctx.Err() == nil; attempt++ {
		cluster := &Cluster{}
		if err = cluster.start(ctx, options); err == nil {
			return cluster, nil
		}
	}
	return nil, fmt.Errorf("flotillatest: flotilla dev-cluster did not start: %w", err)
}

// Close stops the servers, and removes their files. Call it once.
func (c *Cluster) Close() error {
	c.input.Close()
	return c.keeper.Wait()
}

func (c *Cluster) start(ctx context.Context, options Options) error {
	dice := new(maphash.Hash).Sum64() // random, since each hash has a seed of its own
	port, root := fmt.Sprint(firstPort+dice%ports), fmt.Sprint(os.TempDir(), "/flotilla-", dice)
	c.Config = flotilla.Config{Addresses: []string{"127.0.0.1:" + port}, IgnoreEnvironment: true}
	c.Directory = root + "/data"
	c.keeper = exec.Command("/bin/sh", "-c", keeper, "flotilla-keeper", options.Program, root,
		fmt.Sprint(options.Nodes), port)
	// In a session of its own, the keeper outlives a signal to the tests' process group.
	c.keeper.SysProcAttr, c.keeper.Stderr = &syscall.SysProcAttr{Setsid: true}, &strings.Builder{}
	output, err := c.keeper.StdoutPipe()
	if err == nil {
		c.input, err = c.keeper.StdinPipe()
	}
	if err == nil {
		err = c.keeper.Start()
	}
	if err != nil {
		return err
	}
	ready := make(chan error, 1)
	go func() { _, err := output.Read(make([]byte, 1)); ready <- err }()
	select {
	case err = <-ready:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		c.Close()
		return fmt.Errorf("%w\n%s", err, c.keeper.Stderr)
	}
	return nil
}
