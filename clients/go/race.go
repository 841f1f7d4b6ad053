// An attempt that is overdue goes on, and the next one runs beside it.

package flotilla

import (
	"context"
	"sync/atomic"
	"time"
)

// pace tells how long a client's answers take. While all are slow, none is overdue, so slowness
// adds no work. One slow answer among quick ones changes nothing.
type pace struct{ usual, last atomic.Int64 }

func (p *pace) note(took time.Duration) {
	p.usual.Store(lesser(int64(took), either(p.last.Swap(int64(took)), int64(took))))
}

// noteGreeting only slows the pace: a server that greets at once may still be slow to answer.
func (p *pace) noteGreeting(took time.Duration) {
	p.usual.Store(greater(p.usual.Load(), int64(took)))
}

// An exchange is one attempt, which may take so long. Several may run at once.
type exchange[Answer any] func(context.Context, *link, time.Duration) (Answer, *failure)

// A runner is an exchange in a goroutine of its own.
type runner[Answer any] struct {
	cluster *cluster
	link    *link
	answer  Answer
	failure *failure
}

type racing[Answer any] struct {
	*attempts
	exchange exchange[Answer]
	inner    context.Context // it ends the runners
	ended    chan *runner[Answer]
	running  int
	hadLink  bool            // an attempt did not have to wait for its connection
	newest   *runner[Answer] // nil once it has ended
	next     *time.Timer     // of the next attempt; nil: none follows
}

// race makes attempts until one succeeds, one fails for good, or the time is up. All of them have
// ended when it returns.
func race[Answer any](a *attempts, attempt exchange[Answer]) (answer Answer, _ error) {
	if a.err != nil {
		return answer, a.err
	}
	inner, cancel := context.WithCancel(a.ctx)
	r := &racing[Answer]{attempts: a, exchange: attempt, inner: inner,
		ended: make(chan *runner[Answer])}
	winner := r.run()
	r.plan(0, false)
	for cancel(); r.running > 0; r.running-- {
		late := <-r.ended
		if late.failure == nil && winner == nil {
			winner = late
		} else if late.failure == nil || late.failure.inDoubt {
			a.inDoubt = a.write != nil
		}
	}
	if winner != nil {
		return winner.answer, nil
	}
	if a.ctx.Err() == context.DeadlineExceeded && r.hadLink {
		// The end of a context blames no server, so the next call must find out in time.
		a.client.pace.usual.Store(0)
	}
	return answer, a.giveUp()
}

// run returns nil if no attempt has succeeded.
func (r *racing[Answer]) run() *runner[Answer] {
	for r.begin(); r.running > 0 || r.next != nil; {
		var due <-chan time.Time
		var givenUp <-chan struct{} // runners see that themselves
		if r.next != nil {
			due = r.next.C
		}
		if r.running == 0 {
			givenUp = r.ctx.Done()
		}
		select {
		case <-givenUp:
			return nil
		case <-due:
			if r.newest != nil {
				r.newest.link.blameDelay(r.ctx)
				r.lengthen()
			}
			r.begin()
		case each := <-r.ended:
			if r.running--; each.failure == nil {
				return each
			}
			f := r.judge(each.cluster, each.failure)
			if r.note(f); f.final() {
				return nil
			} else if each == r.newest {
				r.newest = nil
				r.plan(r.nextPause(f.pause))
			}
		}
	}
	return nil
}

func (r *racing[Answer]) begin() {
	r.newest = nil
	if f := r.obstacle(); f != nil {
		r.note(f)
		r.plan(0, false)
		return
	}
	cluster, share, limit := r.client.cluster.Load(), r.share(), r.limit()
	each := &runner[Answer]{cluster: cluster, link: cluster.enter()}
	r.newest = each
	r.running++
	r.hadLink = r.hadLink || isClosed(each.link.ready)
	wait, toConnect := r.wait(), limit
	if wait > 0 { // that time must not be spent on connecting
		toConnect = share
	}
	r.plan(wait+share, wait+share+attemptTimeMin <= limit)
	go func() {
		end := time.Now().Add(limit)
		each.failure = each.link.use(r.inner, toConnect, func(l *link) (f *failure) {
			began := time.Now()
			each.answer, f = r.exchange(r.inner, l, greater(end.Sub(began), time.Millisecond))
			if f == nil && wait == 0 {
				r.client.pace.note(time.Since(began))
			}
			return f
		})
		r.ended <- each
	}()
}

// plan sets when the next attempt begins, if there is to be one.
func (r *racing[Answer]) plan(after time.Duration, follows bool) {
	if r.next != nil {
		r.next.Stop()
	}
	if r.next = nil; follows {
		r.next = time.NewTimer(after)
	}
}
