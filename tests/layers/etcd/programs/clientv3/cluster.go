// Package integration stands in for the package with which etcd's tests start an embedded cluster.
// Here the servers run already, at TEST_ENDPOINTS, and a member is a relay to one of them.
package integration

import (
	"context"
	"errors"
	"math/rand"
	"os"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/clientv3"
	"google.golang.org/grpc"
)

const (
	RequestWaitTimeout = 3 * time.Second
	ThroughProxy       = false
)

// ClusterConfig has the fields that the tests set. The settings of servers have no effect.
type ClusterConfig struct {
	Size                        int
	ClientMaxCallSendMsgSize    int
	ClientMaxCallRecvMsgSize    int
	MaxRequestBytes             uint
	QuotaBackendBytes           int64
	WatchProgressNotifyInterval time.Duration
}

type member struct {
	*relay
	config        *ClusterConfig
	ServerConfig  serverConfig
	ElectionTicks int
}

type cluster struct{ Members []*member }

type ClusterV3 struct {
	*cluster
	clients []*clientv3.Client
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// NewClusterV3 connects to the servers, and removes the keys and leases of earlier tests.
func NewClusterV3(_ testing.TB, config *ClusterConfig) *ClusterV3 {
	c := &ClusterV3{cluster: &cluster{}}
	for _, endpoint := range strings.Split(os.Getenv("TEST_ENDPOINTS"), ",")[:config.Size] {
		m := &member{relay: newRelay(endpoint), config: config}
		c.Members = append(c.Members, m)
		c.clients = append(c.clients, must(NewClientV3(m)))
	}
	ctx, client := context.Background(), c.clients[0]
	must(client.Delete(ctx, "\x00", clientv3.WithFromKey()))
	for _, lease := range must(client.Leases(ctx)).Leases {
		_, _ = client.Revoke(ctx, lease.ID) // It may have expired meanwhile.
	}
	return c
}

func NewClientV3(m *member) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints:          []string{m.GRPCAddr()},
		DialOptions:        []grpc.DialOption{grpc.WithBlock()},
		MaxCallSendMsgSize: m.config.ClientMaxCallSendMsgSize,
		MaxCallRecvMsgSize: m.config.ClientMaxCallRecvMsgSize,
	})
}

func (c *ClusterV3) Client(i int) *clientv3.Client { return c.clients[i] }
func (c *ClusterV3) RandClient() *clientv3.Client  { return c.Client(rand.Intn(len(c.clients))) }
func (c *ClusterV3) TakeClient(i int)              { c.clients[i] = nil }

func (c *ClusterV3) Terminate(testing.TB) {
	for i, client := range c.clients {
		if client != nil {
			_ = client.Close() // Some tests have closed it.
		}
		c.Members[i].close()
	}
}

// The rest exists so that the test files compile. Tests that use it are left out.

var errEmbedded = errors.New("this test needs an embedded server")

type serverConfig struct{}

func (serverConfig) ReqTimeout() time.Duration          { panic(errEmbedded) }
func (*ClusterV3) WaitLeader(testing.TB) int            { panic(errEmbedded) }
func (*ClusterV3) AddAndLaunchLearnerMember(testing.TB) { panic(errEmbedded) }
func (*ClusterV3) GetLearnerMembers() ([]int, error)    { panic(errEmbedded) }
func (*member) Stop(testing.TB)                         { panic(errEmbedded) }
func (*member) Restart(testing.TB) error                { panic(errEmbedded) }
func (*member) WaitOK(testing.TB)                       { panic(errEmbedded) }
func (*member) ReadyNotify() <-chan struct{}            { panic(errEmbedded) }
func (*member) StopNotify() <-chan struct{}             { panic(errEmbedded) }
func (*member) Metric(string) (string, error)           { panic(errEmbedded) }
