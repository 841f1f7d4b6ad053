// An attempt that is overdue goes on, and the next one runs beside it.

package flotilla

import (
	"context"
	"sync/atomic"
	"time"
)

// pace tells how long a client's answers take. While all are slow, none is overdue, so slowness
// adds no work. One slow answer among quick ones changes nothing.
type pace struct {
	usual atomic.Int64 // in nanoseconds
	last  atomic.Int64 // the time of the last answer; 0 before the first
}

// note records the time of an answer. The usual time is the shorter of the last two.
func (p *pace) note(took time.Duration) {
	usual := int64(took)
	before := p.last.Swap(int64(took))
	if before != 0 && before < usual {
		usual = before
	}
	p.usual.Store(usual)
}

// noteGreeting records the time of a link's first call. That can only slow the pace, since a server
// that greets at once may still be slow to answer.
func (p *pace) noteGreeting(took time.Duration) {
	p.usual.Store(greater(p.usual.Load(), int64(took)))
}

// lateTime is how late a timer may fire before it shows that the program has stood still.
const lateTime = 100 * time.Millisecond

// An exchange is one attempt, which may take the given time. Several may run at once.
type exchange[Answer any] func(context.Context, *link, time.Duration) (Answer, *failure)

// A runner is an exchange in a goroutine of its own.
type runner[Answer any] struct {
	cluster  *cluster
	link     *link
	began    time.Time
	exchange exchange[Answer] // not nil: it has sent its request before the race, and goes on so
	answer   Answer
	failure  *failure
}

// enter chooses the runner's link, and makes it a user of that.
func (each *runner[Answer]) enter(a *attempts) {
	each.cluster, each.began = a.client.cluster.Load(), time.Now()
	if a.leaderOf != nil {
		each.link = each.cluster.leaders.enter(*a.leaderOf)
	}
	if each.link == nil {
		each.link = each.cluster.enter()
	}
}

// racing is the state of one race. Only the goroutine of its caller changes it.
type racing[Answer any] struct {
	*attempts
	exchange exchange[Answer]
	inner    context.Context      // its end stops the runners
	ended    chan *runner[Answer] // each runner sends itself here
	running  int                  // runners that have not been received from ended
	hadLink  bool                 // an attempt did not have to wait for its connection
	newest   *runner[Answer]      // nil once it has ended
	next     *time.Timer          // of the next attempt; nil: none follows
	checkAt  time.Time            // when that timer is due, if the newest is on a route
}

// race makes attempts until one succeeds, one fails for good, or the time is up. All of them have
// ended when it returns.
func race[Answer any](a *attempts, attempt exchange[Answer]) (Answer, error) {
	if a.err != nil {
		var none Answer
		return none, a.err
	}
	return raceFrom(a, nil, attempt)
}

// raceFrom is like race, but its first attempt is this runner, unless that is nil.
func raceFrom[Answer any](a *attempts, first *runner[Answer],
	attempt exchange[Answer]) (Answer, error) {
	var none Answer
	inner, cancel := context.WithCancel(a.ctx)
	r := &racing[Answer]{
		attempts: a,
		exchange: attempt,
		inner:    inner,
		ended:    make(chan *runner[Answer]),
	}
	r.start(first)
	winner := r.run()
	r.cancelNext()
	cancel()
	winner = r.awaitRunners(winner)
	if winner != nil {
		return winner.answer, nil
	}
	if a.ctx.Err() == context.DeadlineExceeded && r.hadLink {
		// The end of a context blames no server. Forget the pace, so that the next call finds a
		// silent server overdue in time.
		a.client.pace.usual.Store(0)
	}
	return none, a.giveUp()
}

// awaitRunners waits for the runners that are left, and returns the winner. If there was none, one
// of them may still win. Any other that may have written leaves the call in doubt.
func (r *racing[Answer]) awaitRunners(winner *runner[Answer]) *runner[Answer] {
	for r.running > 0 {
		late := <-r.ended
		r.running--
		if late.failure == nil && winner == nil {
			winner = late
		} else if late.failure == nil || late.failure.inDoubt {
			r.inDoubt = r.write != nil
		}
	}
	return winner
}

// run begins further attempts as they fall due, and returns the first that succeeds, or nil if none does.
// Others may still be running then.
func (r *racing[Answer]) run() *runner[Answer] {
	for r.running > 0 || r.next != nil {
		var due <-chan time.Time
		if r.next != nil {
			due = r.next.C
		}
		var givenUp <-chan struct{}
		if r.running == 0 { // otherwise the runners see the end of the context, and report it
			givenUp = r.ctx.Done()
		}
		select {
		case <-givenUp:
			return nil
		case <-due:
			if r.newest != nil && r.newest.link.route != nil {
				if r.staysWithLeader() {
					continue
				}
				r.leaderOf = nil
			} else if r.newest != nil { // it is overdue
				r.newest.link.blameDelay(r.ctx)
				r.lengthen()
			}
			r.begin()
		case each := <-r.ended:
			r.running--
			if each.failure == nil {
				return each
			}
			f := r.judge(each.cluster, each.failure)
			r.note(f)
			if f.final() {
				return nil
			}
			if each == r.newest {
				r.newest = nil
				r.cancelNext()
				// A busy leader is asked again, since the home would only forward the call to it.
				if each.link.route != nil && !f.isBusy() && r.left() >= attemptTimeMin {
					r.leaderOf = nil
					r.begin()
				} else if pause, hasTime := r.nextPause(f.pause); hasTime {
					r.next = time.NewTimer(pause)
				}
			}
		}
	}
	return nil
}

func (r *racing[Answer]) begin() { r.start(nil) }

// start runs an attempt, and plans the next one for the moment at which this one is overdue. A nil
// runner stands for a new one.
func (r *racing[Answer]) start(each *runner[Answer]) {
	r.newest = nil
	r.cancelNext()
	if f := r.obstacle(); f != nil && (each == nil || each.exchange == nil) {
		if each != nil {
			each.link.users.Done()
		}
		r.note(f)
		return
	}
	if each == nil {
		each = &runner[Answer]{}
		each.enter(r.attempts)
	}
	share, limit := r.share(), r.limit()
	r.newest = each
	r.running++
	if isClosed(each.link.ready) {
		r.hadLink = true
	}
	wait := r.wait()
	toConnect := limit
	if wait > 0 { // the time in line must not be spent on connecting
		toConnect = share
	}
	if silence := r.silenceMax(); each.link.route != nil && silence+attemptTimeMin <= limit {
		r.checkLeaderIn(silence)
	} else if overdue := wait + share; overdue+attemptTimeMin <= limit {
		r.next = time.NewTimer(overdue)
	}
	go func() {
		end := time.Now().Add(limit)
		each.failure = each.link.use(r.inner, toConnect, func(l *link) (f *failure) {
			began, exchange := time.Now(), r.exchange
			if each.exchange != nil {
				began, exchange = each.began, each.exchange
			}
			each.answer, f = exchange(r.inner, l, greater(time.Until(end), time.Millisecond))
			if f == nil && wait == 0 {
				r.client.pace.note(time.Since(began))
			}
			return f
		})
		r.ended <- each
	}()
}

// silenceMax returns how long a leader may serve nobody before the call also goes home.
func (r *racing[Answer]) silenceMax() time.Duration { return lesser(silenceTime, r.patience()) }

func (r *racing[Answer]) checkLeaderIn(d time.Duration) {
	r.checkAt, r.next = time.Now().Add(d), time.NewTimer(d)
}

// staysWithLeader judges the newest attempt, which is on a route. If that is neither silent nor
// overdue, it plans the next check. It retires a silent route.
func (r *racing[Answer]) staysWithLeader() bool {
	if time.Since(r.checkAt) > lateTime { // replies may be waiting to be read
		r.checkLeaderIn(lateTime)
		return true
	}
	heard := r.newest.began
	if served := r.newest.link.openPipe().servedAt.Load(); served != nil && served.After(heard) {
		heard = *served
	}
	untilSilent := r.silenceMax() - time.Since(heard)
	untilOverdue := r.patience() - time.Since(r.newest.began)
	if untilSilent <= 0 {
		r.newest.link.retire()
		return false
	}
	if untilOverdue <= 0 {
		return false
	}
	r.checkLeaderIn(lesser(untilSilent, untilOverdue))
	return true
}

// cancelNext drops the plan for the next attempt, if there is one.
func (r *racing[Answer]) cancelNext() {
	if r.next != nil {
		r.next.Stop()
		r.next = nil
	}
}
