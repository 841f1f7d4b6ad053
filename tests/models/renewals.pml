/* Renewing a lease in its leader's memory (docs/internals/leases.md). README.md says what is left
 * out.
 *
 * One lease has a timer row. Either of two replicas may serve it: they stand for the leaders of one
 * range, or with MOVES for those of two ranges that split and merge. Two reapers work at once, and
 * each may pause between any two steps. The lease must not expire while a renewal that was
 * acknowledged still has time left.
 *
 * Shape (-D):
 *   LOCKS  a checkpoint commits with a lock, and is released later
 *   MOVES  the timer may go to another range, whose leader keeps its term
 *   SERVED reapers record stretches of one tick, and a new reaper subtracts them
 * Each other name is a broken variant: it takes one rule away, and spin must find what happens. */

#define TTL 2
#ifdef SERVED
#define VERSIONS 3
#else
#define VERSIONS 5
#endif
#define REAPERS 2

mtype = { IN_MEMORY, LOGGED, CLOSED, WAITS, ASKED, CHECKPOINTED, DUE };

mtype row = IN_MEMORY;
byte version = 1;
bit locked;           /* by a checkpoint that has committed */
bit leader;
bit deposed;          /* the other replica has not heard that it no longer leads */
byte quiet[2];        /* ticks since a replica's note, or since its notes began; at most TTL */
byte promised = TTL;  /* ticks that the owner may count on */
byte served;          /* recorded stretches that began after the row's version; at most TTL */

typedef Reaper {
    mtype state = WAITS;
    bit in_memory = 1;
    byte seen = 1;    /* the version that it times */
    byte stretch;     /* 0: none; 1: begun; 2: it has lasted */
    byte left = TTL
};
Reaper reaper[REAPERS];

#define MAY_WRITE (row != CLOSED && !locked && version < VERSIONS)

#if defined(RENEWS_PAST_THE_CHECKPOINT)
#define MAY_NOTE (row != CLOSED && !locked)
#elif defined(RENEWS_PAST_THE_LOCK)
#define MAY_NOTE (row == IN_MEMORY)
#else
#define MAY_NOTE (row == IN_MEMORY && !locked)
#endif

#ifdef CHECKPOINT_WITHOUT_GUARD
#define CHECKPOINT_HOLDS true
#else
#define CHECKPOINT_HOLDS (version == me.seen)
#endif

#ifdef EXPIRY_WITHOUT_GUARD
#define EXPIRY_HOLDS true
#else
#define EXPIRY_HOLDS (version == me.seen)
#endif

#ifdef SUBTRACTS_WITHOUT_CHECKPOINT
#define SUBTRACTS true
#else
#define SUBTRACTS (row != IN_MEMORY)
#endif

#define me reaper[_pid]

/* Stretches that began earlier, recorded or not, do not count for the new version. */
inline write(mark) {
    row = mark; version++;
#ifndef SUBTRACTS_EARLIER_STRETCHES
    served = 0; reaper[0].stretch = 0; reaper[1].stretch = 0
#endif
}

active[REAPERS] proctype reap() {
end:
    do
    /* The watch tells a version, however late. A new reaper begins in the same way. */
    :: d_step {
        !locked && row != CLOSED ->
        me.state = WAITS; me.seen = version; me.left = TTL; me.in_memory = (row == IN_MEMORY)
    }
#ifdef SERVED
    :: d_step {
        !locked && row != CLOSED && SUBTRACTS ->
        me.state = WAITS; me.seen = version; me.left = TTL - served; me.in_memory = 0
    }
    :: d_step { me.state == WAITS && me.in_memory -> me.state = ASKED } /* an early checkpoint */
    :: d_step { !locked && me.stretch == 0 -> me.stretch = 1 }
    :: d_step {
        me.stretch == 2 && served < TTL ->
        served++; me.stretch = 0;
#ifndef STRETCH_WITHOUT_GUARD
        reaper[1 - _pid].stretch = 0
#endif
    }
#endif
#ifdef EXPIRES_WITHOUT_CHECKPOINT
    :: d_step { me.state == WAITS && me.left == 0 && quiet[leader] == TTL -> me.state = DUE }
#endif
    :: d_step { me.state == WAITS && me.left == 0 && !me.in_memory -> me.state = DUE }
    /* The first question only saves writes, so any answer may lead to a checkpoint. */
    :: d_step {
        me.state == WAITS && me.left == 0 && me.in_memory ->
        me.state = ASKED; me.left = TTL - quiet[leader]
    }
    :: d_step {
        me.state == ASKED && MAY_WRITE && CHECKPOINT_HOLDS ->
#ifdef LOCKS
        locked = 1; me.seen = version + 1;
#else
        write(LOGGED); me.seen = version;
#endif
        me.state = CHECKPOINTED
    }
    :: d_step {
        me.state == CHECKPOINTED ->
#if defined(SERVED) && !defined(EARLY_CHECKPOINT_FORGETS_THE_WRITE)
        if :: me.left < TTL - quiet[leader] -> me.left = TTL - quiet[leader] :: else fi;
#elif !defined(TRUSTS_THE_FIRST_ANSWER)
        me.left = TTL - quiet[leader];
#endif
        me.state = WAITS; me.in_memory = 0
    }
    :: d_step {
        me.state == DUE && row != CLOSED && !locked && EXPIRY_HOLDS ->
        assert(promised == 0);
#ifdef SHOW_AN_EXPIRY_AFTER_AN_ELECTION
        assert(leader == 0);
#endif
        row = CLOSED
    }
    od
}

active proctype world() {
    byte i;
end:
    do
    :: d_step {
        if :: promised > 0 -> promised-- :: else fi;
        for (i : 0 .. 1) { if :: quiet[i] < TTL -> quiet[i]++ :: else fi }
        for (i : 0 .. REAPERS - 1) { if :: reaper[i].left > 0 -> reaper[i].left-- :: else fi }
        for (i : 0 .. REAPERS - 1) { if :: reaper[i].stretch == 1 -> reaper[i].stretch++ :: else fi }
        i = 0
    }
    :: d_step { MAY_NOTE -> quiet[leader] = 0; promised = TTL }
#ifdef RENEWS_WHEN_DEPOSED
    :: d_step { MAY_NOTE && deposed -> quiet[1 - leader] = 0; promised = TTL }
#endif
    /* Through the log, by a router of this release or of 0.2.0. */
    :: d_step { MAY_WRITE -> write(IN_MEMORY); promised = TTL }
    :: d_step { MAY_WRITE -> write(LOGGED); promised = TTL }
    :: d_step { locked -> locked = 0; write(LOGGED) }
    :: d_step {
        leader = 1 - leader; deposed = 1;
#ifndef NEW_LEADER_COUNTS_ON
        quiet[leader] = 0
#endif
    }
#ifdef MOVES
    :: d_step {
        leader = 1 - leader; deposed = 0;
#ifndef MERGE_COUNTS_ON
        quiet[leader] = 0
#endif
    }
#endif
    od
}
