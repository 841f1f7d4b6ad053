package integration

import (
	"io"
	"net"
	"sync"
)

// A relay forwards connections to a server, so that a test can cut them or hold new ones back.
type relay struct {
	listener net.Listener
	paused   sync.Mutex
	mutex    sync.Mutex // guards open
	open     []net.Conn
}

func newRelay(server string) *relay {
	r := &relay{listener: must(net.Listen("tcp", "127.0.0.1:0"))}
	go func() {
		for {
			near, err := r.listener.Accept()
			if err != nil {
				return
			}
			r.paused.Lock()
			far := must(net.Dial("tcp", server))
			r.mutex.Lock()
			r.open = append(r.open, near)
			r.mutex.Unlock()
			r.paused.Unlock()
			go forward(near, far)
			go forward(far, near)
		}
	}()
	return r
}

func forward(from, to net.Conn) {
	_, _ = io.Copy(to, from) // However one side ends, the other ends too.
	to.Close()
}

func (r *relay) GRPCAddr() string    { return r.listener.Addr().String() }
func (r *relay) PauseConnections()   { r.paused.Lock() }
func (r *relay) UnpauseConnections() { r.paused.Unlock() }

func (r *relay) DropConnections() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for _, connection := range r.open {
		connection.Close()
	}
	r.open = nil
}

func (r *relay) close() {
	r.listener.Close()
	r.DropConnections()
}
