// The writes of a run, with its savepoints. They wait for the next read or the commit, so a
// savepoint without reads costs nothing.

package flotilla

import kv "example.org/flotilla/flotillav1"

type draft struct {
	unsent   []*kv.TransactRequest // writes and rollbacks
	sealed   int                   // so many of those take no more operations
	unnamed  []*savepoint          // the open ones among them, in order
	hasSent  bool                  // a write has left the draft
	firstKey []byte                // of the first operation
	clears   []Span                // in order
	flipped  map[clearedKey]bool   // true where the key's last operation has reversed its default
	flips    []clearedKey          // the entries there that have changed, in order
}

// A clearedKey is a key since its last clear. By default it is deleted if there is such a clear.
type clearedKey struct {
	key   string
	clear int // counts from 1 in draft.clears; 0: none has the key
}

type savepoint struct {
	position int    // in draft.unsent, until it is named
	flips    int    // so many came before it
	clears   int    // likewise
	isNamed  bool   // the writes before it are sent
	name     uint64 // then: what the server calls it
}

func (d *draft) hasWritten() bool { return d.hasSent || len(d.unsent) > 0 }

// add buffers a step. A lease of 0 stands for none.
func (d *draft) add(lease LeaseID, step Step) {
	write := d.openWrite(lease)
	before := len(write.Operations)
	step.addTo(write)
	for _, operation := range write.Operations[before:] {
		if d.firstKey == nil {
			d.firstKey = operation.Key
		}
		if action := operation.GetClear(); action != nil {
			d.clears = append(d.clears, Span{string(operation.Key), string(action.End)})
		} else if deletes := operation.GetRemove() != nil; deletes != d.hasDeleted(operation.Key) {
			d.flips = append(d.flips, clearedKey{string(operation.Key), d.lastClear(operation.Key)})
			d.flip(d.flips[len(d.flips)-1])
		}
	}
}

// hasDeleted tells whether the last operation on the key is a delete or a clear.
func (d *draft) hasDeleted(key []byte) bool {
	last := d.lastClear(key)
	return (last > 0) != d.flipped[clearedKey{string(key), last}]
}

func (d *draft) lastClear(key []byte) int {
	for number := len(d.clears); number > 0; number-- {
		span := d.clears[number-1]
		if span.Start <= string(key) && (span.End == "" || string(key) < span.End) {
			return number
		}
	}
	return 0
}

func (d *draft) flip(key clearedKey) {
	if d.flipped == nil {
		d.flipped = map[clearedKey]bool{}
	}
	d.flipped[key] = !d.flipped[key]
}

// openWrite returns the write that takes the next step. It begins a new one after a savepoint, and
// when the lease changes.
func (d *draft) openWrite(lease LeaseID) *kv.WriteRequest {
	if len(d.unsent) > d.sealed {
		if last := d.unsent[len(d.unsent)-1]; last.Lease == int64(lease) {
			return last.GetWrite()
		}
	}
	write := &kv.WriteRequest{}
	d.unsent = append(d.unsent, &kv.TransactRequest{
		Lease: int64(lease),
		Step:  &kv.TransactRequest_Write{Write: write},
	})
	return write
}

func (d *draft) beginSavepoint() *savepoint {
	d.sealed = len(d.unsent)
	s := &savepoint{position: len(d.unsent), flips: len(d.flips), clears: len(d.clears)}
	d.unnamed = append(d.unnamed, s)
	return s
}

// endSavepoint keeps the writes since the savepoint, or drops them.
func (d *draft) endSavepoint(s *savepoint, keep bool) {
	for i, each := range d.unnamed {
		if each == s {
			d.unnamed = append(d.unnamed[:i], d.unnamed[i+1:]...)
			break
		}
	}
	if keep {
		return
	}
	for ; len(d.flips) > s.flips; d.flips = d.flips[:len(d.flips)-1] {
		d.flip(d.flips[len(d.flips)-1])
	}
	d.clears = d.clears[:lesser(s.clears, len(d.clears))]
	if s.isNamed {
		d.unsent = []*kv.TransactRequest{{Step: &kv.TransactRequest_RollBackTo{RollBackTo: s.name}}}
	} else {
		d.unsent = d.unsent[:s.position]
	}
	d.sealed = len(d.unsent)
	for _, other := range d.unnamed { // that of another goroutine may have begun later
		if s.isNamed || other.position > d.sealed {
			other.position = d.sealed
		}
	}
}

// take hands out what is not sent. The caller must name the savepoints.
func (d *draft) take() ([]*kv.TransactRequest, []*savepoint) {
	steps, savepoints := d.unsent, d.unnamed
	d.hasSent = d.hasWritten()
	d.unsent, d.unnamed, d.sealed = nil, nil, 0
	return steps, savepoints
}
