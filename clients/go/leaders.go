// Finds the link to the node that leads a key's range, as far as hints have told; see
// docs/internals/routing.md. The cluster's own link is the home, and the others are routes.
//
//  1. Only the home decides which cluster is meant.
//  2. A route is offered only while its one pipe is open, and that has named this cluster and the
//     node. So a call never waits for a connection, and the spelling of an address does not matter.
//  3. A route that fails, falls silent or is leaving is retired, and backs off. It takes calls
//     again only over a new connection, which a frozen node cannot open.

package flotilla

import (
	"sync"
	"time"

	kv "example.org/flotilla/flotillav1"
)

const (
	routesMax   = 128 // beyond, an advertised address is taken up only in place of a closed one
	openTime    = 10 * time.Second
	silenceTime = 500 * time.Millisecond // a router has the same patience with a node
	backoffMin  = time.Second
	backoffMax  = 32 * time.Second
)

// A route is an address that may lead to a node. The mutex of its leaders guards it.
type route struct {
	isGiven       bool   // by the program, and not by a hint
	advertisedFor uint64 // the node whose hints have this address
	node          uint64 // as its server said; a router's is 0
	knowsNode     bool   // false: it has not said, or has failed since
	link          *link  // while it is dialled or open
	backoff       time.Duration
	restsUntil    time.Time
}

func (r *route) isIdle() bool { return r.link == nil && !time.Now().Before(r.restsUntil) }

func (r *route) mayLeadTo(node uint64) bool {
	return r.advertisedFor == node || r.isGiven && (!r.knowsNode || r.node == node)
}

func (r *route) backOff() {
	now := time.Now()
	if now.After(r.restsUntil.Add(backoffMax)) {
		r.backoff = backoffMin
	} else {
		r.backoff = lesser(2*r.backoff, backoffMax)
	}
	r.restsUntil = now.Add(r.backoff)
}

type leaders struct {
	cluster *cluster

	mu        sync.Mutex // is taken before the cluster's
	clusterID uint64
	home      *pipe // the last that has opened there
	spans     spans
	routes    map[string]*route // by address
	open      map[uint64]*link  // by node
}

func newLeaders(cl *cluster) *leaders {
	ls := &leaders{cluster: cl, routes: map[string]*route{}, open: map[uint64]*link{}}
	for _, address := range cl.addresses {
		ls.routes[address] = &route{isGiven: true}
	}
	return ls
}

// enter returns the route to the key's leader, of which the caller becomes a user. With nil, the
// call goes home.
func (ls *leaders) enter(key string) *link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.routeTo(ls.spans.find(key))
	if l != nil {
		l.users.Add(1)
	}
	return l
}

// routeTo returns the open route to a node, or else nil and dials it. The caller holds ls.mu.
func (ls *leaders) routeTo(node uint64) *link {
	if node == 0 {
		return nil
	}
	home, homeAddress := ls.cluster.current()
	if ls.home.link == home && ls.home.node == node && ls.home.isOpen() {
		return nil
	}
	if l := ls.open[node]; l != nil {
		return l
	}
	for address, r := range ls.routes {
		if address != homeAddress && r.mayLeadTo(node) && r.isIdle() {
			r.link, r.knowsNode = ls.cluster.newLink(address), false
			r.link.route = r
			go r.link.run()
			go ls.keep(r.link)
		}
	}
	return nil
}

// keep opens the pipe of a route, and offers that until it breaks. It reports no failure: calls go
// on through the home, and report what fails there.
func (ls *leaders) keep(l *link) {
	defer l.retire()
	if !await(l.ctx, openTime, l.ready) || l.failure != nil {
		return
	}
	p := l.openPipe()
	if await(l.ctx, openTime, p.answered) && p.isOpen() && ls.offer(p) {
		<-p.broken
	}
}

// offer tells whether the pipe is the first to a node of this cluster.
func (ls *leaders) offer(p *pipe) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	r := p.link.route
	if r.link != p.link || p.node != 0 && p.clusterID != ls.clusterID {
		return false
	}
	r.node, r.knowsNode = p.node, true
	if p.node == 0 || ls.open[p.node] != nil {
		return false
	}
	ls.open[p.node] = p.link
	return true
}

// retire is link.retire for a route.
func (ls *leaders) retire(l *link) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if l.route.link == l {
		ls.close(l.route)
	}
}

// close retires the link of a route. The caller holds ls.mu.
func (ls *leaders) close(r *route) {
	if ls.open[r.node] == r.link {
		delete(ls.open, r.node)
		ls.spans.forget(r.node)
		r.knowsNode = false
	}
	r.link.closeWhenUnused()
	r.link = nil
	r.backOff()
}

// opened hears that the headers of a pipe have come.
func (ls *leaders) opened(p *pipe) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if home, _ := ls.cluster.current(); p.link != home { // a route, or a home that was too late
		return
	}
	ls.home = p
	if p.clusterID != ls.clusterID { // a router names none, so its hints are learnt anew
		ls.changeCluster(p.clusterID)
	}
}

// learn takes a hint that has come on the pipe.
func (ls *leaders) learn(p *pipe, hint *kv.Hint) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if p == ls.home && hint.ClusterId != ls.clusterID {
		ls.changeCluster(hint.ClusterId)
	}
	if ls.home == nil || hint.ClusterId != ls.clusterID || hint.NodeId == 0 {
		return
	}
	ls.spans.put(ledSpan{Span{string(hint.Start), string(hint.End)}, hint.NodeId})
	for _, r := range ls.routes {
		if r.advertisedFor == hint.NodeId {
			r.advertisedFor = 0
		}
	}
	if r := ls.routeAt(hint.Address); r != nil {
		r.advertisedFor = hint.NodeId
	}
}

func (ls *leaders) knownCluster() uint64 {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.clusterID
}

func (ls *leaders) changeCluster(id uint64) {
	ls.clusterID, ls.spans = id, spans{}
	for _, r := range ls.routes {
		if r.link != nil {
			ls.close(r)
		}
		r.advertisedFor, r.knowsNode = 0, false
	}
}

// routeAt returns the route of an advertised address. It returns nil if there is no room for it, or
// if the address is empty or malformed, or would take plaintext beyond loopback.
func (ls *leaders) routeAt(address string) *route {
	if r := ls.routes[address]; r != nil {
		return r
	}
	if address == "" || ls.cluster.config.checkAddress(address) != nil {
		return nil
	}
	for spare, r := range ls.routes {
		if len(ls.routes) >= routesMax && !r.isGiven && r.isIdle() {
			delete(ls.routes, spare)
		}
	}
	if len(ls.routes) >= routesMax {
		return nil
	}
	ls.routes[address] = &route{}
	return ls.routes[address]
}
