// What a client sees behind a proxy, played by a scripted server.

package flotilla_test

import (
	"context"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.org/flotilla"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

// scripted stays silent on its first streams, though its connection answers pings.
type scripted struct {
	kv.UnimplementedKeyValueServer
	silentStreams int32
	promotedAt    uint64
	streams       atomic.Int32
	requestIDs    chan string
}

func (s *scripted) Login(context.Context, *kv.LoginRequest) (*kv.LoginResponse, error) {
	return &kv.LoginResponse{Token: "token"}, nil
}

func (s *scripted) Pipe(stream kv.KeyValue_PipeServer) error {
	silent := s.streams.Add(1) <= s.silentStreams
	for {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		for _, call := range request.Calls {
			if call.GetWrite().SameSteps {
				return status.Error(codes.InvalidArgument, "an old server lacks same_steps")
			}
			s.requestIDs <- string(call.GetWrite().RequestId)
			reply := &kv.PipeReply{Id: call.Id,
				Response: &kv.PipeReply_Write{Write: &kv.WriteResponse{}}}
			if !silent {
				_ = stream.Send(&kv.PipeResponse{Replies: []*kv.PipeReply{reply}})
			}
		}
	}
}

func (s *scripted) Role(context.Context, *kv.RoleRequest) (*kv.RoleResponse, error) {
	return &kv.RoleResponse{PromotedAt: s.promotedAt, Switched: true}, nil
}

// Transact answers no step on a silent stream, and otherwise says that the transaction is denied.
func (s *scripted) Transact(stream kv.KeyValue_TransactServer) error {
	if s.streams.Add(1) <= s.silentStreams {
		<-stream.Context().Done()
	}
	return stream.Send(&kv.TransactResponse{Outcome: &kv.Outcome{State: kv.Outcome_DENIED}})
}

func (s *scripted) Watch(request *kv.WatchRequest, stream kv.KeyValue_WatchServer) error {
	if s.streams.Add(1) > s.silentStreams {
		_ = stream.Send(&kv.WatchResponse{Events: []*kv.Event{{Key: []byte("k"), Version: 2}}})
	}
	<-stream.Context().Done()
	return nil
}

func serve(t *testing.T, silentStreams int32, options ...grpc.ServerOption) (*scripted,
	*grpc.Server) {
	script := &scripted{silentStreams: silentStreams, requestIDs: make(chan string, 1000)}
	// Otherwise it would end a silent stream for its pings, and so rescue the client.
	anyPings := grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second})
	server := grpc.NewServer(append(options, anyPings)...)
	kv.RegisterKeyValueServer(server, script)
	kv.RegisterAuthServer(server, script)
	t.Cleanup(server.Stop)
	return script, server
}

func clientOf(t *testing.T, config flotilla.Config, address net.Addr) *flotilla.Client {
	config.Addresses, config.Timeout = append(config.Addresses, address.String()), patience
	client := must(flotilla.New(config))
	t.Cleanup(func() { client.Close() })
	return client
}

// listen returns the address of the server, or without one that of a frozen server.
func listen(t *testing.T, server *grpc.Server) net.Addr {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	if server != nil {
		go server.Serve(listener)
	}
	return listener.Addr()
}

func plainClient(t *testing.T, server *grpc.Server) *flotilla.Client {
	return clientOf(t, flotilla.Config{}, listen(t, server))
}

// behindProxy answers each pipe with the HTTP status that it gets from the function.
func behindProxy(t *testing.T, status func() int) *flotilla.Client {
	_, server := serve(t, 0)
	handle := func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/Pipe") {
			if n, _ := r.Body.Read(make([]byte, 1)); n > 0 { // so the write has been sent
				w.WriteHeader(status())
			}
			return
		}
		server.ServeHTTP(w, r)
	}
	return secureClient(t, http.HandlerFunc(handle))
}

// secureClient logs in at the handler, over TLS.
func secureClient(t *testing.T, handler http.Handler) *flotilla.Client {
	proxy := httptest.NewUnstartedServer(handler)
	proxy.EnableHTTP2 = true
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	config := flotilla.Config{CertsDir: t.TempDir(), User: "ada", Password: "secret"}
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})
	equal(t, os.WriteFile(config.CertsDir+"/ca.crt", authority, 0o600), nil)
	return clientOf(t, config, proxy.Listener.Addr())
}

func TestAnHTTPStatusLeavesTheOutcomeUnknown(t *testing.T) {
	for status, words := range map[int]string{400: "status 400", 401: "status 401",
		403: "status 403",
		404: "status 404", 413: "docs/proxies.md", 502: "status 502"} {
		status := status
		limited, cancel := context.WithCancel(ctx)
		var answers atomic.Int32
		_, err := behindProxy(t, func() int {
			if answers.Add(1) == 3 {
				cancel()
			}
			return status
		}).Put(limited, "k", nil, flotilla.RequestID("own"))
		cancel()
		fails(t, err, flotilla.ErrUnknown, context.Canceled)
		var unknown *flotilla.UnknownError
		if !errors.As(err, &unknown) || unknown.RequestID != "own" || unknown.Anchor != "k" ||
			!strings.Contains(err.Error(), words) {
			t.Errorf("after the status %d: %#v", status, err)
		}
	}
}

func TestAWriteLeavesASilentPipeUnderItsRequestID(t *testing.T) {
	t.Parallel()
	script, server := serve(t, 1)
	must(plainClient(t, server).Put(ctx, "k", nil))
	for first := <-script.requestIDs; len(script.requestIDs) > 0; {
		equal(t, <-script.requestIDs, first)
	}
}

func TestACancelledWriteIsUnknownOnceItIsSent(t *testing.T) {
	script, server := serve(t, 1000)
	limited, cancel := context.WithCancel(ctx)
	go func() {
		<-script.requestIDs
		cancel()
	}()
	fails(t, errorOf(plainClient(t, server).Put(limited, "k", nil)), flotilla.ErrUnknown)
}

func TestAnUnknownWriteNamesItsScope(t *testing.T) {
	script, server := serve(t, 1000)
	limited, cancel := context.WithCancel(ctx)
	go func() {
		<-script.requestIDs
		cancel()
	}()
	_, err := plainClient(t, server).Put(limited, "ada", nil,
		flotilla.IdempotencyKey("order"), flotilla.Scope("ada"))
	var unknown *flotilla.UnknownError
	if !errors.As(err, &unknown) {
		t.Fatal(err)
	}
	equal(t, []string{unknown.IdempotencyKey, unknown.Scope}, "[order ada]")
	equal(t, strings.Contains(err.Error(), `key "order" and the scope "ada"`), true)
}

func TestCallersThatCancelEarlyLeaveASilentPipe(t *testing.T) {
	t.Parallel()
	_, server := serve(t, 1)
	client := plainClient(t, server)
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		limited, cancel := context.WithCancel(ctx)
		time.AfterFunc(time.Second, cancel)
		if _, err := client.Put(limited, "k", nil); err == nil {
			return
		}
	}
	t.Fatal("the client has stayed with its pipe")
}

func TestAFieldThatAServerLacksFailsOnlyItsOwnWrite(t *testing.T) {
	script, server := serve(t, 1)
	client, other := plainClient(t, server), make(chan error)
	go func() { other <- errorOf(client.Put(ctx, "k", nil)) }()
	<-script.requestIDs
	limited, cancel := context.WithCancel(ctx)
	go func() {
		equal(t, <-other, nil)
		cancel()
	}()
	_, err := client.Put(limited, "k", nil, flotilla.IdempotencyKey("k"), flotilla.SameSteps())
	fails(t, err, flotilla.ErrUnknown)
}

func TestATransactionThatLocksLeavesAServerThatDoesNotBeginIt(t *testing.T) {
	t.Parallel()
	_, server := serve(t, 1)
	fails(t, errorOf(plainClient(t, server).Transact(ctx, func(txn *flotilla.Txn) error {
		return errorOf(txn.ForUpdate().Get(ctx, "k"))
	})), flotilla.ErrDenied)
}

func TestAServerThatLacksTheServiceIsPassedOver(t *testing.T) {
	_, server := serve(t, 0)
	config := flotilla.Config{Addresses: []string{listen(t, grpc.NewServer()).String()}}
	must(clientOf(t, config, listen(t, server)).Put(ctx, "k", nil))
	_, err := clientOf(t, config, listen(t, server)).Transact(ctx, func(txn *flotilla.Txn) error {
		return errorOf(txn.Get(ctx, "k"))
	})
	fails(t, err, flotilla.ErrDenied)
	_, err = clientOf(t, config, listen(t, grpc.NewServer())).Put(ctx, "k", nil)
	fails(t, err, flotilla.ErrInvalid)
}

// slowListener takes longer to connect than a client's first question about the role may take.
type slowListener struct{ net.Listener }

func (l slowListener) Accept() (net.Conn, error) {
	defer time.Sleep(1300 * time.Millisecond)
	return l.Listener.Accept()
}

func TestASwitchIsFollowedToAStandbyThatIsSlowToConnect(t *testing.T) {
	t.Parallel()
	_, old := serve(t, 0)
	script, promoted := serve(t, 0)
	script.promotedAt = 5
	slow := slowListener{must(net.Listen("tcp", "127.0.0.1:0"))}
	go promoted.Serve(slow)
	standby := []string{listen(t, nil).String(), slow.Addr().String()}
	client := clientOf(t, flotilla.Config{Standby: standby}, listen(t, old))
	for deadline := time.Now().Add(patience); len(script.requestIDs) == 0; {
		if must(client.Put(ctx, "k", nil)); time.Now().After(deadline) {
			t.Fatal("the client has not moved")
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// The call ends before its first link gives up. A machine that stalls gets further clients.
func TestAShortCallGetsPastAFrozenAddress(t *testing.T) {
	t.Parallel()
	_, server := serve(t, 0)
	config := flotilla.Config{Addresses: []string{listen(t, nil).String()}}
	healthy, err := listen(t, server), errors.New("not tried")
	for deadline := time.Now().Add(patience); err != nil && time.Now().Before(deadline); {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		_, err = clientOf(t, config, healthy).Put(limited, "k", nil)
		cancel()
	}
	equal(t, err, nil)
}

// firstEvent fails the test unless a new watch gets an event. The watch stays open.
func firstEvent(t *testing.T, client *flotilla.Client) {
	limited, cancel := context.WithTimeout(ctx, patience)
	t.Cleanup(cancel)
	watch := must(client.Watch(limited, flotilla.Key("k"), &flotilla.WatchOptions{Since: 1}))
	if _, ok := <-watch.Events(); !ok {
		t.Fatal(watch.Close())
	}
}

func TestAWatchLeavesASilentStream(t *testing.T) {
	t.Parallel()
	_, server := serve(t, 1)
	firstEvent(t, plainClient(t, server))
}

func TestAFullConnectionIsFollowedByAnother(t *testing.T) {
	script, server := serve(t, 0, grpc.MaxConcurrentStreams(2))
	client := plainClient(t, server)
	for watches := 0; watches < 7; watches++ {
		firstEvent(t, client)
	}
	must(client.Put(ctx, "k", nil))
	equal(t, script.streams.Load() >= 8, true)
}

// If they waited at the full connection one after another, the last would run out of time.
func TestCallersLeaveAFullConnectionTogether(t *testing.T) {
	const callers = 2000
	script, server := serve(t, 0, grpc.MaxConcurrentStreams(2))
	script.requestIDs = make(chan string, 100*callers) // with room for retries
	client := plainClient(t, server)
	firstEvent(t, client)
	firstEvent(t, client)
	results := make(chan error, callers)
	for i := 0; i < callers; i++ {
		go func() { results <- errorOf(client.Put(ctx, "k", nil)) }()
	}
	for i := 0; i < callers; i++ {
		if err := <-results; err != nil {
			t.Fatal(err)
		}
	}
}
