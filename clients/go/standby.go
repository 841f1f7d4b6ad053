// Follows planned switches between two clusters (docs/clients.md, "A standby").

package flotilla

import (
	"time"

	kv "example.org/flotilla/flotillav1"
)

const (
	rolePeriod  = time.Second // between rounds, and at first for each answer
	patienceMax = 8 * time.Second

	doubtUnproven = "the one in use has no continuous backup, so it may have been emptied, and " +
		"the other is silent or was promoted"
	doubtSilent = "the one in use is silent, and the other was promoted without a planned switch"
	doubtDrill  = "the one in use has left the pair for a drill"
)

// switches asks the cluster in use, and then the other one, round after round.
type switches struct {
	client     *Client
	addresses  [2][]string
	askers     [2]*cluster
	used       int              // the index of the cluster in use
	promotedAt uint64           // of the cluster in use, as last heard
	patience   [2]time.Duration // for an answer of each cluster
	isDrill    bool             // as the cluster in use has last said
	doubt      string           // why the other may be the primary; empty: it is not
	// The other has last said that it was never promoted.
	isOtherHarmless bool
}

// newSwitches withholds the client's cluster until one of the two has answered.
func (c *Client) newSwitches() *switches {
	s := &switches{client: c, addresses: [2][]string{c.config.Addresses, c.config.Standby},
		patience: [2]time.Duration{rolePeriod, rolePeriod}}
	for i, addresses := range s.addresses {
		s.askers[i] = c.newCluster(addresses, false)
	}
	s.setDoubt("neither has answered")
	return s
}

// follow asks both clusters until the client is closed. It calls hasAsked after each round.
func (s *switches) follow(hasAsked func()) {
	ctx := s.client.ctx
	for ctx.Err() == nil {
		own := s.askOwn()
		s.askOther(own)
		hasAsked()
		sleep(ctx, rolePeriod)
	}
}

// ask asks one cluster for its role. A question that runs out of time costs a new connection. So
// the next one gets twice as long as this one took, and that patience falls only slowly.
func (s *switches) ask(index int) (*kv.RoleResponse, *failure) {
	began := time.Now()
	role, f := s.askers[index].role(s.patience[index])
	least := greater(s.patience[index]*7/8, rolePeriod)
	s.patience[index] = lesser(greater(2*time.Since(began), least), patienceMax)
	return role, f
}

// askOwn asks the cluster in use for its role, and returns nil if it is silent. A cluster that
// refuses this client counts as proven, so that the client's calls reach it and get its refusal.
func (s *switches) askOwn() *kv.RoleResponse {
	own, f := s.ask(s.used)
	if f != nil && f.kind == nil {
		if s.doubt != "" {
			s.setDoubt(f.text)
		}
		return nil
	}
	s.isDrill = own.Drill
	s.promotedAt = greater(s.promotedAt, own.PromotedAt)
	if own.Drill {
		s.setDoubt(doubtDrill)
	} else if !own.Unproven {
		s.setDoubt("")
	} else if !s.isOtherHarmless {
		s.setDoubt(doubtUnproven)
	}
	return own
}

// askOther asks the cluster that is not in use, and moves to it after a planned switch. own is the
// result of askOwn in this round.
func (s *switches) askOther(own *kv.RoleResponse) {
	other, f := s.ask(1 - s.used)
	isNewer := f == nil && other.PromotedAt > s.promotedAt
	s.isOtherHarmless = f == nil && other.PromotedAt == 0
	switch {
	case isNewer && other.Switched:
		s.used = 1 - s.used
		s.promotedAt = other.PromotedAt
		s.doubt = ""
		s.isDrill = false
		s.dialAnew()
	case s.isDrill:
		s.setDoubt(doubtDrill)
	case s.isOtherHarmless:
		s.setDoubt("")
	case own == nil && isNewer && s.doubt == "":
		s.setDoubt(doubtSilent) // the one in use may come back emptied
	case own.GetUnproven():
		s.setDoubt(doubtUnproven)
	}
}

// setDoubt withholds the client's cluster for this reason, or releases it if the reason is empty.
func (s *switches) setDoubt(doubt string) {
	if doubt != s.doubt {
		s.doubt = doubt
		s.dialAnew()
	}
}

// dialAnew replaces the client's cluster, and closes the links of the old one.
func (s *switches) dialAnew() {
	next := s.client.newCluster(s.addresses[s.used], true)
	if s.doubt != "" {
		next.withheld = "it is not known which of the two clusters is the primary: " + s.doubt
	}
	s.client.cluster.Swap(next).stop()
}

// role asks the cluster for its role. It tries each address in turn.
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
