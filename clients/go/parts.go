// A large batch of gets goes to the leaders of its keys in parts, so that no row crosses between
// servers. The parts are joined by the rule in docs/internals/routing.md.

package flotilla

import (
	"context"
	"errors"
	"sync"
	"time"

	kv "example.org/flotilla/flotillav1"
)

const (
	partedKeysMin = 32 // for fewer keys, further calls cost more than they save
	partedKeysMax = 1000
	leaderKeysMin = 4 // a leader with fewer gets no call of its own
	// After a refusal or a snapshot in place of a part, batches stay whole for this long.
	partsRest = 10 * time.Second
)

// A part has the keys of a batch that one server is asked for.
type part struct {
	node   uint64 // 0: it goes home
	places []int  // of its keys in the batch
	answer *kv.BatchGetResponse
	err    error
}

// cut groups the keys by the open routes to their leaders. All others form one part.
func (ls *leaders) cut(keys []string) []*part {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	var led []*part
	for place, key := range keys {
		node := ls.spans.find(key)
		at := len(led) - 1
		for at >= 0 && led[at].node != node {
			at--
		}
		if at < 0 {
			at, led = len(led), append(led, &part{node: node, places: make([]int, 0, partedKeysMin)})
		}
		led[at].places = append(led[at].places, place)
	}
	home, parts := &part{}, led[:0]
	for _, p := range led {
		if len(p.places) >= leaderKeysMin && ls.routeTo(p.node) != nil {
			parts = append(parts, p)
		} else {
			home.places = append(home.places, p.places...)
		}
	}
	if len(home.places) > 0 {
		parts = append(parts, home)
	}
	return parts
}

// readParts asks for all parts at once: for their newest rows, or for those at a version.
func (c *Client) readParts(ctx context.Context, keys [][]byte, parts []*part, at uint64) {
	var running sync.WaitGroup
	read := func(p *part) {
		defer running.Done()
		request := &kv.BatchGetRequest{At: at, Keys: make([][]byte, len(p.places))}
		for i, place := range p.places {
			request.Keys[i] = keys[place]
		}
		if at == 0 {
			request.Mode = kv.ReadMode_READ_MODE_PART
		}
		a := c.reading(ctx)
		if p.node != 0 {
			first := string(request.Keys[0])
			a.leaderOf = &first
		}
		reply, err := a.piped(&kv.PipeCall{Request: &kv.PipeCall_BatchGet{BatchGet: request}})
		p.answer, p.err = reply.GetBatchGet(), err
	}
	running.Add(len(parts))
	for _, p := range parts[1:] {
		go read(p)
	}
	read(parts[0])
	running.Wait()
}

// areWhole tells whether each part has all its rows. A refusal is left to the whole batch, whose
// error can name the key by its place.
func areWhole(parts []*part) (bool, error) {
	whole := true
	for _, p := range parts {
		if p.err != nil && !errors.Is(p.err, ErrInvalid) {
			return false, p.err
		}
		whole = whole && len(p.answer.GetResults()) == len(p.places)
	}
	return whole, nil
}

// lagging returns the moment of the batch, and the parts that are not known to hold until then.
func lagging(parts []*part) (moment uint64, behind []*part) {
	for _, p := range parts {
		moment = greater(moment, greater(p.answer.Since, p.answer.AsOf))
	}
	for _, p := range parts {
		if greater(p.answer.Until, p.answer.AsOf) < moment {
			behind = append(behind, p)
		}
	}
	return moment, behind
}

func (c *Client) restParts() {
	until := time.Now().Add(partsRest)
	c.partsRestUntil.Store(&until)
}

func (c *Client) partsAreResting() bool {
	until := c.partsRestUntil.Load()
	return until != nil && time.Now().Before(*until)
}

func (c *Client) mayCut(keys []string) bool {
	return len(keys) >= partedKeysMin && len(keys) <= partedKeysMax && !c.partsAreResting()
}

// getInParts returns no rows and no error if the batch has to be read whole.
func (c *Client) getInParts(ctx context.Context, keys []string) ([]*Row, error) {
	ls := c.cluster.Load().leaders
	clusterID := ls.knownCluster()
	parts, asked := ls.cut(keys), keyBytes(keys)
	c.readParts(ctx, asked, parts, 0)
	whole, err := areWhole(parts)
	if whole {
		if moment, behind := lagging(parts); len(behind) > 0 {
			if isSnapshot := behind[0].answer.AsOf != 0; isSnapshot {
				c.restParts()
			}
			c.readParts(ctx, asked, behind, moment)
			whole, err = areWhole(behind)
		}
	}
	if err != nil {
		return nil, err
	}
	if !whole {
		c.restParts()
		return nil, nil
	}
	if c.cluster.Load().leaders != ls || ls.knownCluster() != clusterID {
		return nil, nil // some parts may be those of a standby that has taken over
	}
	rows := make([]*Row, len(keys))
	for _, p := range parts {
		for i, result := range p.answer.Results {
			rows[p.places[i]] = rowOf(keys[p.places[i]], result)
		}
	}
	return rows, nil
}
