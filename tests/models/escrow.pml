/* Adds with bounds to one key by transactions that do not wait for each other (escrow), beside
 * commands of the key's own range. docs/internals/transactions.md has the protocol; who commits
 * when is transactions.pml's matter: here each pending add is decided at any time, in any
 * order, with any commit timestamp that it could have.
 *
 * Shape (-D): ADDS, STAMPS (given out at most), READER. Each other name is a broken variant. */

#define MINIMUM 1 /* bytes: all sums are one higher than they are meant */
#define MAXIMUM 3
#define START 2

byte now;

#define NOT_SENT 0
#define STAMPED 1   /* its leader has a timestamp for it, and will append it */
#define PENDING 2   /* accepted, not decided */
#define COMMITTED 3
#define OVER 4      /* refused, or rolled back */
byte state[ADDS], stamp[ADDS], commit_stamp[ADDS];
bool alone[ADDS];  /* a command of this range only: it commits when it is applied */
byte up[ADDS], down[ADDS]; /* its delta is one of them; the other one is 0 */

byte read_stamp, saw;

/* ---- sums ---- */

#define TAKEN(i, t) (state[i] == COMMITTED && commit_stamp[i] <= t)
#define UP(i, t) (TAKEN(i, t) -> up[i] : 0)
#define DOWN(i, t) (TAKEN(i, t) -> down[i] : 0)
#define VALUE_UP(t) (START + UP(0, t) + UP(1, t) + UP(2, t))
#define VALUE_DOWN(t) (DOWN(0, t) + DOWN(1, t) + DOWN(2, t))

#define OPEN_UP(i) (state[i] == PENDING -> up[i] : 0)
#define OPEN_DOWN(i) (state[i] == PENDING -> down[i] : 0)
#define ALL_OPEN_UP (OPEN_UP(0) + OPEN_UP(1) + OPEN_UP(2))
#define ALL_OPEN_DOWN (OPEN_DOWN(0) + OPEN_DOWN(1) + OPEN_DOWN(2))

/* ---- what must hold, after every step ---- */

/* What a snapshot shows at any time is within the bounds. */
inline check_at(t) {
    assert(VALUE_UP(t) >= VALUE_DOWN(t) + MINIMUM);
    assert(VALUE_UP(t) <= VALUE_DOWN(t) + MAXIMUM)
}

inline check() {
    check_at(commit_stamp[0]);
    check_at(commit_stamp[1]);
    check_at(commit_stamp[2]);
    /* What was read does not change. */
    assert(saw == 0 || saw + VALUE_DOWN(read_stamp) == VALUE_UP(read_stamp));
#ifdef SHOW_OLDER_ONE_COMMITS_LATER
    assert(!(state[0] == PENDING && state[1] == COMMITTED && stamp[0] < commit_stamp[1]));
#endif
}

/* ---- accepting ---- */

/* It fits whatever becomes of those that are open. */
#ifdef COUNTS_THE_COMMITTED_ALONE
#define FITS(i)                                                                    \
    (VALUE_UP(255) + up[i] <= VALUE_DOWN(255) + down[i] + MAXIMUM &&                \
     VALUE_UP(255) + up[i] >= VALUE_DOWN(255) + down[i] + MINIMUM)
#else
#ifdef COUNTS_THE_OPEN_AS_COMMITTED
#define FITS(i)                                                                                    \
    (VALUE_UP(255) + ALL_OPEN_UP + up[i] <= VALUE_DOWN(255) + ALL_OPEN_DOWN + down[i] + MAXIMUM &&  \
     VALUE_UP(255) + ALL_OPEN_UP + up[i] >= VALUE_DOWN(255) + ALL_OPEN_DOWN + down[i] + MINIMUM)
#else
#define FITS(i)                                                                    \
    (VALUE_UP(255) + ALL_OPEN_UP + up[i] <= VALUE_DOWN(255) + down[i] + MAXIMUM &&  \
     VALUE_UP(255) + up[i] >= VALUE_DOWN(255) + ALL_OPEN_DOWN + down[i] + MINIMUM)
#endif
#endif

/* Otherwise it waits, and is stamped anew; or is refused, if nothing could make it fit. */
inline apply(i) {
    if
    :: FITS(i) && alone[i] -> state[i] = COMMITTED; commit_stamp[i] = stamp[i]
    :: FITS(i) && !alone[i] -> state[i] = PENDING
    :: !FITS(i) -> state[i] = NOT_SENT; stamp[i] = 0
    :: !FITS(i) -> state[i] = OVER; stamp[i] = 0
    fi
}

/* ---- the range's log ---- */

#define BEHIND(i, s) (state[i] == STAMPED && stamp[i] < s)
#define FIRST(s) (!BEHIND(0, s) && !BEHIND(1, s) && !BEHIND(2, s))

/* A commit is logged behind every command that has a timestamp already. */
#ifdef COMMIT_OVERTAKES
#define MAY_LOG_COMMIT true
#else
#define MAY_LOG_COMMIT FIRST(255)
#endif

/* The greatest of its prewrites' timestamps: its own here, or that of another range. */
inline commit(i) {
    state[i] = COMMITTED;
    if
    :: commit_stamp[i] = stamp[i]
    :: now > stamp[i] -> commit_stamp[i] = now
    :: now > stamp[i] + 1 -> commit_stamp[i] = now - 1
    fi
}

#ifdef READS_PAST_THE_OPEN
#define OPEN_BELOW(i) false
#else
#define OPEN_BELOW(i) (state[i] == PENDING && stamp[i] <= read_stamp)
#endif

inline steps_of(i) {
    if
    :: atomic { state[i] == NOT_SENT && now < STAMPS -> now++; stamp[i] = now; state[i] = STAMPED }
    :: atomic { state[i] == STAMPED && FIRST(stamp[i]) -> apply(i); check() }
    :: atomic { state[i] == PENDING && MAY_LOG_COMMIT -> commit(i); check() }
    :: atomic { state[i] == PENDING -> state[i] = OVER; check() }
    fi
}

inline choose(i) {
    if
    :: up[i] = 1
    :: up[i] = 2
    :: down[i] = 1
    fi;
    if
    :: alone[i] = true
    :: skip
    fi
}

init {
    atomic { choose(0); choose(1); choose(2) }
    do
    :: steps_of(0)
    :: steps_of(1)
    :: steps_of(2)
    :: atomic { read_stamp == 0 && now < STAMPS -> now++; read_stamp = now }
    :: atomic { read_stamp != 0 && saw == 0 && FIRST(read_stamp + 1) && !OPEN_BELOW(0) &&
                !OPEN_BELOW(1) && !OPEN_BELOW(2) ->
           saw = VALUE_UP(read_stamp) - VALUE_DOWN(read_stamp); check() }
    od
}
