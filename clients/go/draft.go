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
	deleted  map[string]bool       // true for the keys whose last operation is a delete
	flips    []string              // the keys whose entry there has changed, in order
}

type savepoint struct {
	position int    // in draft.unsent, until it is named
	flips    int    // so many came before it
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
		if deletes := operation.GetRemove() != nil; deletes != d.hasDeleted(operation.Key) {
			d.flips = append(d.flips, string(operation.Key))
			d.flip(d.flips[len(d.flips)-1])
		}
	}
}

func (d *draft) hasDeleted(key []byte) bool { return d.deleted[string(key)] }

func (d *draft) flip(key string) {
	if d.deleted == nil {
		d.deleted = map[string]bool{}
	}
	d.deleted[key] = !d.deleted[key]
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
	s := &savepoint{position: len(d.unsent), flips: len(d.flips)}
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
