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
	places   []int // of its keys in the batch
	keys     []string
	leaderOf *string // nil: it goes home
	answer   *kv.BatchGetResponse
	err      error
}

// cut groups the keys by the open routes to their leaders. All others form one part.
func (ls *leaders) cut(keys []string) []*part {
	nodes, counts := make([]uint64, len(keys)), map[uint64]int{}
	ls.mu.Lock()
	for place, key := range keys {
		nodes[place] = ls.spans.find(key)
		counts[nodes[place]]++
	}
	for node, count := range counts {
		if count < leaderKeysMin || ls.routeTo(node) == nil {
			delete(counts, node)
		}
	}
	ls.mu.Unlock()
	var parts []*part
	byNode := map[uint64]*part{}
	for place, node := range nodes {
		if counts[node] == 0 {
			node = 0
		}
		p := byNode[node]
		if p == nil {
			p = &part{places: make([]int, 0, len(keys)), keys: make([]string, 0, len(keys))}
			if node != 0 {
				p.leaderOf = &keys[place]
			}
			byNode[node], parts = p, append(parts, p)
		}
		p.places, p.keys = append(p.places, place), append(p.keys, keys[place])
	}
	return parts
}

// readParts asks for all parts at once: for their newest rows, or for those at a version.
func (c *Client) readParts(ctx context.Context, parts []*part, at uint64) {
	var running sync.WaitGroup
	read := func(p *part) {
		defer running.Done()
		request := &kv.BatchGetRequest{At: at, Keys: keyBytes(p.keys)}
		if at == 0 {
			request.Mode = kv.ReadMode_READ_MODE_PART
		}
		a := c.reading(ctx)
		a.leaderOf = p.leaderOf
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
		whole = whole && len(p.answer.GetResults()) == len(p.keys)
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

func (c *Client) mayCut(keys []string) bool {
	if len(keys) < partedKeysMin || len(keys) > partedKeysMax {
		return false
	}
	until := c.partsRestUntil.Load()
	return until == nil || time.Now().After(*until)
}

// getInParts returns no rows and no error if the batch has to be read whole.
func (c *Client) getInParts(ctx context.Context, keys []string) ([]*Row, error) {
	parts := c.cluster.Load().leaders.cut(keys)
	c.readParts(ctx, parts, 0)
	whole, err := areWhole(parts)
	if whole {
		if moment, behind := lagging(parts); len(behind) > 0 {
			wereSnapshots := behind[0].answer.AsOf != 0
			if wereSnapshots {
				c.restParts()
			}
			c.readParts(ctx, behind, moment)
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
	rows := make([]*Row, len(keys))
	for _, p := range parts {
		for i, result := range p.answer.Results {
			rows[p.places[i]] = rowOf(p.keys[i], result)
		}
	}
	return rows, nil
}
