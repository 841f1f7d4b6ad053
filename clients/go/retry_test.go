package flotilla_test

import (
	"context"
	"fmt"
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

func TestADeadlineHidesNoConflict(t *testing.T) {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var runs atomic.Int32
	server := answering(t, func(call context.Context) (any, error) {
		outcome := &kv.Outcome{State: kv.Outcome_DEADLINE}
		if method, _ := grpc.Method(call); method == "/flotilla.v1.KeyValue/Transact" {
			switch runs.Add(1) {
			case 1:
				outcome.State = kv.Outcome_CONFLICT
			case 3:
				cancel()
			}
		}
		return &kv.TransactResponse{Outcome: outcome}, nil
	})
	_, err := plainClient(t, server).Transact(limited, func(*flotilla.Txn) error { return nil })
	fails(t, err, flotilla.ErrConflict)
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
