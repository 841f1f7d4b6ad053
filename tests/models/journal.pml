/* Two escrow adds leave entries in a journal, without a lock on them (txn/journal/journal.h). An
 * entry's name is its version. Beside them, somebody reads the journal without its counter, one
 * transaction guards it, one write puts a foreign key at any name, and the range is split at any.
 * Bounds are escrow.pml's matter.
 *
 * Shape (-D): STAMPS, given out at most. Each other name is a broken variant. */

#define ADDS 2
#define OPEN 1
#define ADDED 2 /* committed, and not yet a version */
#define OVER 3

byte now;
byte state[ADDS], stamp[ADDS]; /* the least timestamp at which it commits; or at which it has */
byte counter, counter_stamp;
byte entry[STAMPS + 1]; /* by name: the sum; 0: none */
byte foreign, bound;    /* names; 0: none. The range ends at `bound`, and lacks all up to it. */
byte read_stamp;
byte guard_stamp; /* nothing is written above it while the guard holds its lock; 0: it does not */

#define LOCKS(i) (state[i] == OPEN || state[i] == ADDED)
/* A lock stands for the names from its timestamp on. */
#define HEADS(name) ((LOCKS(0) && stamp[0] <= name) || (LOCKS(1) && stamp[1] <= name))

inline write_entry(i) {
    assert(stamp[i] > counter_stamp); /* so the sums are in the order of the names */
    assert(stamp[i] > read_stamp && guard_stamp == 0);
    assert(stamp[i] != foreign && stamp[i] > bound);
    counter++;
    counter_stamp = stamp[i];
    entry[stamp[i]] = counter;
    state[i] = OVER;
#ifdef SHOW_TWO_ENTRIES
    assert(counter < 2);
#endif
}

#ifdef COMMIT_OVERTAKES
#define IS_LOWEST(i) true
#else
#define IS_LOWEST(i) (!LOCKS(1 - i) || stamp[1 - i] > stamp[i])
#endif

#ifdef ADDS_PAST_A_GUARD
#define MEETS_GUARD false
#else
#define MEETS_GUARD (guard_stamp > 0)
#endif
#ifdef ADDS_PAST_A_FOREIGN_KEY
#define FINDS_KEY false
#else
#define FINDS_KEY (foreign >= now)
#endif
#ifdef ADDS_PAST_A_BOUND
#define FINDS_BOUND false
#else
#define FINDS_BOUND (bound >= now)
#endif

active [ADDS] proctype add() {
end_prewrite:
    atomic {
        now < STAMPS && !MEETS_GUARD -> now++;
        stamp[_pid] = now;
        state[_pid] = (FINDS_KEY || FINDS_BOUND -> OVER : OPEN)
    }
end_release:
    atomic { /* another part of its transaction may have got a later timestamp */
        if
        :: state[_pid] == OPEN -> state[_pid] = ADDED
        :: state[_pid] == OPEN && now < STAMPS -> now++; stamp[_pid] = now; state[_pid] = ADDED
        :: state[_pid] == OPEN -> state[_pid] = OVER
        fi
    }
end_fold:
    atomic { state[_pid] == ADDED && IS_LOWEST(_pid) -> write_entry(_pid) }
}

active proctype reader() {
    byte at;
end_begin:
    atomic { now < STAMPS -> now++; at = now }
end_wait:
#ifdef READS_PAST_THE_COUNTER
    read_stamp = at
#else
    atomic { !HEADS(at) -> read_stamp = at }
#endif
}

active proctype guard() {
end_lock:
    atomic { now > 0 && !HEADS(STAMPS) -> guard_stamp = now }
    guard_stamp = 0
}

active proctype stranger() {
    byte name;
    select (name : 1 .. STAMPS);
end_write:
    if
#ifdef WRITES_PAST_THE_COUNTER
    :: foreign = name
#else
    :: atomic { !HEADS(name) -> foreign = name }
#endif
#ifdef SPLITS_PAST_THE_COUNTER
    :: bound = name
#else
    :: atomic { !HEADS(name) -> bound = name }
#endif
    fi
}
