//go:build unix

// Package flotillatest starts throw-away clusters for your own tests.
package flotillatest

import (
	"context"
	_ "embed"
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
	// A cluster takes a random one of these ports. The kernel gives higher ones to outgoing
	// connections.
	firstPort = 10000
	ports     = 1800
	// Only the servers' own bind can tell that a port is free, so a start that fails is repeated.
	attempts = 12
)

// keeperScript runs a cluster until its input ends.
//
//go:embed keeper.sh
var keeperScript string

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
	input     io.Closer // of the keeper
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
func Start(ctx context.Context, options Options) (*Cluster, error) {
	for attempt := 1; ; attempt++ {
		cluster := &Cluster{}
		err := cluster.start(ctx, options)
		if err == nil {
			return cluster, nil
		}
		if attempt == attempts || ctx.Err() != nil {
			return nil, fmt.Errorf("flotillatest: flotilla dev-cluster did not start: %w", err)
		}
	}
}

// Close stops the servers, and removes their files. Call it once.
func (c *Cluster) Close() error {
	c.input.Close()
	return c.keeper.Wait()
}

// start makes one attempt, with a random port and a new directory.
func (c *Cluster) start(ctx context.Context, options Options) error {
	random := new(maphash.Hash).Sum64() // each hash has a random seed of its own
	port := fmt.Sprint(firstPort + random%ports)
	root := fmt.Sprintf("%s/flotilla-%d", os.TempDir(), random)
	c.Config = flotilla.Config{Addresses: []string{"127.0.0.1:" + port}, IgnoreEnvironment: true}
	c.Directory = root + "/data"

	var complaints strings.Builder
	c.keeper = exec.Command("/bin/sh", "-c", keeperScript, "flotilla-keeper",
		options.Program, root, fmt.Sprint(options.Nodes), port)
	c.keeper.Stderr = &complaints
	// In a session of its own, the keeper outlives a signal to the tests' process group.
	c.keeper.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	output, err := c.keeper.StdoutPipe()
	if err != nil {
		return err
	}
	c.input, err = c.keeper.StdinPipe()
	if err != nil {
		return err
	}
	if err := c.keeper.Start(); err != nil {
		return err
	}
	if err := awaitFirstByte(ctx, output); err != nil {
		c.Close()
		return fmt.Errorf("%w\n%s", err, complaints.String())
	}
	return nil
}

// awaitFirstByte waits until the cluster prints something, which says that it is ready.
func awaitFirstByte(ctx context.Context, output io.Reader) error {
	done := make(chan error, 1)
	go func() {
		_, err := output.Read(make([]byte, 1))
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
