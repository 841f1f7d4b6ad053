// Follows planned switches between two clusters (docs/clients.md, "A standby").

package flotilla

import (
	"time"

	kv "example.org/flotilla/flotillav1"
)

const (
	rolePeriod  = time.Second // between rounds, and at first for each answer
	patienceMax = 8 * time.Second
)

// switches asks the cluster in use, and then the other one, round after round.
type switches struct {
	client     *Client
	addresses  [2][]string
	askers     [2]*cluster
	used       int
	promotedAt uint64 // of the cluster in use, as last heard
	patience   time.Duration
	doubt      string // why the other may be the primary; empty: it is not
}

// newSwitches withholds the client's cluster until one of the two has answered.
func (c *Client) newSwitches() *switches {
	s := &switches{client: c, addresses: [2][]string{c.config.Addresses, c.config.Standby},
		patience: rolePeriod}
	for i, addresses := range s.addresses {
		s.askers[i] = c.newCluster(addresses, false)
	}
	s.setDoubt("neither has answered")
	return s
}

func (s *switches) follow(hasAsked func()) {
	for ctx := s.client.ctx; ctx.Err() == nil; sleep(ctx, rolePeriod) {
		s.askOther(s.askOwn())
		hasAsked()
	}
}

// askOwn says whether it is unproven. One that refuses this client tells its calls so itself.
func (s *switches) askOwn() bool {
	own, f := s.askers[s.used].role(s.patience)
	switch {
	case f == nil:
		s.patience = rolePeriod
		s.promotedAt = greater(s.promotedAt, own.PromotedAt)
		if !own.Unproven {
			s.setDoubt("")
		}
		return own.Unproven
	case f.kind != nil:
		s.setDoubt("")
	case s.doubt != "":
		s.setDoubt(f.text)
		s.patience = lesser(2*s.patience, patienceMax)
	}
	return false
}

func (s *switches) askOther(isUnproven bool) {
	other, f := s.askers[1-s.used].role(s.patience)
	switch {
	case f == nil && other.Switched && other.PromotedAt > s.promotedAt:
		s.used, s.promotedAt, s.doubt, s.patience = 1-s.used, other.PromotedAt, "", rolePeriod
		s.dialAnew()
	case f == nil && other.PromotedAt == 0:
		s.setDoubt("")
	case isUnproven:
		s.setDoubt("the one in use has no continuous backup, so it may have been emptied, and the " +
			"other is silent or was promoted")
	}
}

func (s *switches) setDoubt(doubt string) {
	if doubt == "" {
		s.patience = rolePeriod
	}
	if doubt != s.doubt {
		s.doubt = doubt
		s.dialAnew()
	}
}

func (s *switches) dialAnew() {
	next := s.client.newCluster(s.addresses[s.used], true)
	if s.doubt != "" {
		next.withheld = "it is not known which of the two clusters is the primary: " + s.doubt
	}
	s.client.cluster.Swap(next).stop()
}

// role tries each address once.
func (cl *cluster) role(timeout time.Duration) (*kv.RoleResponse, *failure) {
	role := &kv.RoleResponse{}
	ask := func(l *link) *failure {
		return l.call(cl.ctx, keyValue+"Role", &kv.RoleRequest{}, role, timeout)
	}
	for range cl.addresses {
		if cl.use(cl.ctx, timeout, ask) == nil {
			return role, nil
		}
	}
	// All may just be slow to connect, so one link gets as long as it takes to succeed or fail.
	return role, cl.use(cl.ctx, forever, ask)
}
