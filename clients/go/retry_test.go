package flotilla_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"example.org/flotilla"
	kv "example.org/flotilla/flotillav1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// answering returns a server that answers the first message of any call by the function.
func answering(t *testing.T, answer func(context.Context) (any, error)) *grpc.Server {
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		if err := s.RecvMsg(&kv.RoleRequest{}); err != nil {
			return err
		}
		message, err := answer(s.Context())
		if err != nil {
			return err
		}
		return s.SendMsg(message)
	}))
	t.Cleanup(server.Stop)
	return server
}

// errorAfter returns the error of a transaction whose runs end in these states. Its context ends
// during the next run.
func errorAfter(t *testing.T, states []kv.Outcome_State) error {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var runs atomic.Int32
	server := answering(t, func(call context.Context) (any, error) {
		outcome := &kv.Outcome{Key: []byte("hot"), Text: "late; begin can set one"}
		if method, _ := grpc.Method(call); method != "/flotilla.v1.KeyValue/Transact" {
			return &kv.TransactResponse{}, nil
		}
		run := int(runs.Add(1)) - 1
		if run >= len(states) {
			cancel()
			run = len(states) - 1
		}
		outcome.State = states[run]
		return &kv.TransactResponse{Outcome: outcome}, nil
	})
	_, err := plainClient(t, server).Transact(limited, func(*flotilla.Txn) error { return nil })
	return err
}

func TestADeadlineHidesNoConflictButAnOutageDoes(t *testing.T) {
	const conflict, late, down = kv.Outcome_CONFLICT, kv.Outcome_DEADLINE, kv.Outcome_UNAVAILABLE
	for _, states := range [][]kv.Outcome_State{{conflict, late}, {conflict, down, late}} {
		var failed *flotilla.ConflictError
		equal(t, errors.As(errorAfter(t, states), &failed), true)
		equal(t, failed.Key, "hot")
		fails(t, failed, flotilla.ErrConflict)
	}
	fails(t, errorAfter(t, []kv.Outcome_State{conflict, down, down}), flotilla.ErrUnavailable)
}

func TestADeadlineNamesTheOption(t *testing.T) {
	err := errorAfter(t, []kv.Outcome_State{kv.Outcome_DEADLINE})
	equal(t, strings.Contains(err.Error(), "late; the context's deadline"), true)
}

func TestAnExpiredTokenIsReplacedAtTheServerThatRejectsIt(t *testing.T) {
	var token atomic.Int32
	var rejected sync.Map // connections
	var hasStayed atomic.Bool
	client := secureClient(t, answering(t, func(call context.Context) (any, error) {
		caller, _ := peer.FromContext(call)
		headers, _ := metadata.FromIncomingContext(call)
		if method, _ := grpc.Method(call); method == "/flotilla.v1.Auth/Login" {
			_, wasRejected := rejected.Load(caller.Addr.String())
			hasStayed.CompareAndSwap(false, wasRejected)
		} else if headers.Get("authorization")[0] != fmt.Sprint("Bearer ", token.Load()) {
			rejected.Store(caller.Addr.String(), true)
			return nil, status.Error(codes.Unauthenticated, "the token has expired")
		} else {
			return &kv.LeaseResponse{}, nil
		}
		return &kv.LoginResponse{Token: fmt.Sprint(token.Load())}, nil
	}))
	equal(t, client.Ping(ctx), nil)
	token.Add(1)
	equal(t, client.Ping(ctx), nil)
	equal(t, hasStayed.Load(), true)
}
