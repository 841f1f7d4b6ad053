/* A transaction over two ranges: prewrite, parallel commit, recovery, and who reads beside it.
 * docs/internals/transactions.md has the protocol, README.md here what is left out.
 *
 * Range 0 has key 0 and the transactions' records (they are anchored there), range 1 has key 1.
 * Each is one committed log; what is applied is applied everywhere. An attempt is one try of a
 * request, under an id of its own, by a coordinator that may stand still for ever at any point.
 *
 * Shape (-D):
 *   ATTEMPTS       of all requests together
 *   RETRIED        attempts 0 and 1 are of one request; otherwise each has its own
 *   CROSSING       attempt a writes key a and has a guard on the other one, that nobody wrote it;
 *                  otherwise each writes both keys
 *   SINGLE         a command of range 1 alone writes key 1
 *   READER         a snapshot of both keys
 *   ELSEWHERE      a third range commits two writes, and tells their clients
 *   COLLECTOR      the safe point of range 1 is raised
 *   NEW_LEADER     range 1 gets another leader, once
 *   GIVES_UP       an owner, the coordinator that began an attempt, may roll it back at any time
 *   EARLY_RELEASE  an owner may tell the leaders "committed" before the record says so: they read
 *                  from its locks, and range 1 releases them. That part's record may be collected
 *   EXPIRES        a range may let attempt 0 expire at any time, and drops its mark from then on;
 *                  the others are of a coordinator that gives them no date
 *   UNMARKED       an owner that has sent a prewrite only once may release it without a mark
 *   STAMPS         timestamps that are given out, at most
 *   REPEATS        messages that come twice, or again because the answer was lost
 * Each other name is a broken variant: it takes one rule away, and spin must find what happens. */

#if defined(RETRIED) && !defined(RETRY_UNDER_A_NEW_ID)
#define REQUEST(a) (a == 0 -> 0 : a - 1)
#else
#define REQUEST(a) a
#endif
#ifndef REPEATS
#define REPEATS 0
#endif

#define PART(a, r) ((a) * 2 + (r))
#define BIT(a) (1 << (a))

byte now; /* newest timestamp of the oracle */

/* A prewrite on its way. */
#define NOT_SENT 0
#define SENT 1
#define STAMPED 2 /* its leader has a timestamp for it, and will append it */
#define OVER 3
byte message[ATTEMPTS * 2], stamp[ATTEMPTS * 2];
byte repeats;

#define NOTHING 0
#define LOCKED 1
#define REFUSED 2
byte answer[ATTEMPTS * 2]; /* that its coordinator has, or may have at any time */

/* What the ranges' logs come to. */
byte lock[2]; /* attempt + 1; 0: free */
byte lock_stamp[ATTEMPTS * 2];
byte ended[2]; /* attempts that may lock nothing here any more, a bit each */
bool expired[2]; /* attempt 0 may lock nothing here any more, and needs no mark for that */
#define COMMITTED 1
#define ABORTED 2
byte outcome[ATTEMPTS], commit_stamp[ATTEMPTS]; /* the record, in range 0 */
byte request_done[ATTEMPTS]; /* by request: attempt + 1 that did it */
byte version[ATTEMPTS * 2];                     /* commit timestamp of what it wrote; 0: nothing */
byte newest[2];                                 /* read or written at this timestamp */
byte safe_point;                                /* of range 1 */
bool elsewhere, new_leader;                     /* it has happened */

/* What anybody who looked for the locks of an attempt has found. */
#define PRESENT 1
#define ABSENT 2
byte found[ATTEMPTS * 2];

byte told[ATTEMPTS], told_stamp; /* to the client; the highest of those that were committed */
byte floor_[ATTEMPTS];           /* told_stamp when its client began */

bool gave_up[ATTEMPTS];        /* its owner has sent a roll-back to range 0 */
bool announced[ATTEMPTS];      /* its owner has told the leaders that it is committed */
bool released_early[ATTEMPTS]; /* range 1 has a record that says so */

#ifdef UNMARKED
bool copied[ATTEMPTS * 2]; /* its owner has sent the prewrite again; that copy may come any time */
bool sealed[ATTEMPTS * 2]; /* it has had the only answer, and sends no copy any more */
#define MAY_REPEAT(a, r) (copied[PART(a, r)] && repeats < REPEATS)
#else
#define MAY_REPEAT(a, r) (repeats < REPEATS)
#endif

#ifdef CROSSING
#define WRITES(a, r) (a == r)
#else
#define WRITES(a, r) true
#endif

#define MAX(x, y) (x > y -> x : y)

/* ---- what must hold, after every step ---- */

inline check_attempt(a) {
    assert(!(told[a] == COMMITTED && outcome[a] == ABORTED));
    assert(!(announced[a] && outcome[a] == ABORTED));
    assert(!(told[a] == ABORTED && outcome[a] == COMMITTED));
    assert(outcome[a] != ABORTED || (version[PART(a, 0)] == 0 && version[PART(a, 1)] == 0));
    assert(version[PART(a, 0)] == 0 || version[PART(a, 1)] == 0 ||
           version[PART(a, 0)] == version[PART(a, 1)]);
    /* Who begins after another was told comes behind it. */
    assert(outcome[a] != COMMITTED || commit_stamp[a] > floor_[a])
}

#if ATTEMPTS == 3
#define OTHERS_CHECK check_attempt(2)
#else
#define OTHERS_CHECK skip
#endif

inline check() {
    check_attempt(0);
    check_attempt(1);
    OTHERS_CHECK;
#ifdef RETRIED /* attempts 0 and 1 are of one request */
    assert(outcome[0] != COMMITTED || outcome[1] != COMMITTED);
    assert(version[PART(0, 1)] == 0 || version[PART(1, 1)] == 0);
#endif
#ifdef CROSSING /* each would see what the other wrote */
    assert(outcome[0] != COMMITTED || outcome[1] != COMMITTED);
#endif
#ifdef SHOW_RECOVERED_WITHOUT_ITS_COORDINATOR
    assert(!(outcome[0] == COMMITTED && told[0] == NOTHING && version[PART(0, 1)] != 0));
#endif
#ifdef SHOW_BOTH_COMMITTED
    assert(!(version[PART(0, 1)] != 0 && version[PART(1, 1)] != 0));
#endif
#ifdef SHOW_ROLLED_BACK_WITH_ALL_PARTS_LOCKED
    assert(!(outcome[0] == ABORTED && lock[0] == 1 && lock[1] == 1));
#endif
#ifdef SHOW_COMMITTED_THOUGH_GIVEN_UP
    assert(!(gave_up[0] && told[0] == COMMITTED));
#endif
#ifdef SHOW_COMMITTED_THOUGH_EXPIRED
    assert(!(expired[1] && lock[1] == 1 && outcome[0] == COMMITTED));
#endif
#ifdef SHOW_CHECKED_WITHOUT_A_MARK
    assert(!(sealed[PART(0, 0)] && sealed[PART(0, 1)] && found[PART(0, 1)] == ABSENT));
#endif
#ifdef SHOW_TOLD_BEFORE_ANYTHING_IS_DECIDED
    assert(!(told[0] == COMMITTED && outcome[0] == NOTHING));
#endif
}

/* ---- a range's leader ---- */

byte single, single_stamp; /* the command of range 1 alone: NOT_SENT, SENT, STAMPED, OVER */

/* Commands enter the log in the order of their timestamps. */
#define BEHIND(a, r, s) (message[PART(a, r)] == STAMPED && stamp[PART(a, r)] < s)
#if ATTEMPTS == 3
#define BEHIND_2(r, s) BEHIND(2, r, s)
#else
#define BEHIND_2(r, s) false
#endif
#define FIRST(r, s)                                                            \
    (!BEHIND(0, r, s) && !BEHIND(1, r, s) && !BEHIND_2(r, s) &&                \
     !(r == 1 && single == STAMPED && single_stamp < s))
#define NONE_ON_THEIR_WAY(r) FIRST(r, 255)

#ifdef STAMPED_BEFORE_IT_CAME
byte kept_stamp;
#define STAMP kept_stamp
#define MAY_STAMP (kept_stamp > newest[0] && kept_stamp > newest[1] && kept_stamp != 0)
#else
#define STAMP now
#define MAY_STAMP (now < STAMPS)
#endif

inline take_stamp(into) {
#ifdef STAMPED_BEFORE_IT_CAME
    into = kept_stamp;
    kept_stamp = 0
#else
    now++;
#ifdef STAMP_FROM_WHAT_WAS_SEEN_HERE /* above all that these two ranges know */
    into = now - (elsewhere -> 2 : 0)
#else
    into = now
#endif
#endif
}

/* A refusal, for whatever reason, leaves behind that this attempt locks nothing here. */
inline refuse(a, r) {
    answer[PART(a, r)] = REFUSED;
#ifndef REFUSAL_LEAVES_NOTHING
    ended[r] = ended[r] | BIT(a)
#endif
}

#ifdef RETRY_IGNORES_THE_RECORD
#define REQUEST_DONE(a) false
#else
#define REQUEST_DONE(a) (request_done[REQUEST(a)] != 0)
#endif

#ifdef CROSSING
#define GUARD_HOLDS(a, r) (a == r || version[PART(1 - a, r)] == 0)
#else
#define GUARD_HOLDS(a, r) true
#endif

#ifdef READS_ARE_NOT_LOCKED
#define LOCKS(a, r) WRITES(a, r)
#else
#define LOCKS(a, r) true
#endif

/* A part that was released early answers as if it were locked, with the timestamp of its lock. */
#ifdef EARLY_RELEASE_ENDS_THE_PART
#define HOLDS(a, r) (lock[r] == a + 1)
#else
#define HOLDS(a, r) (lock[r] == a + 1 || (r == 1 && released_early[a]))
#endif

#ifdef EXPIRY_REFUSES_NOTHING
#define EXPIRED(a, r) false
#else
#define EXPIRED(a, r) (a == 0 && expired[r])
#endif

/* A part that is locked says so, however old its attempt is. */
#ifdef EXPIRY_REFUSES_THE_LOCKED
#define SAYS_LOCKED(a, r) (HOLDS(a, r) && !EXPIRED(a, r))
#else
#define SAYS_LOCKED(a, r) HOLDS(a, r)
#endif

#ifdef MARK_GOES_BEFORE_THE_EXPIRY
#define MAY_DROP_MARK(a, r) (a == 0)
#elif defined(MARK_WITHOUT_A_DATE_GOES)
#define MAY_DROP_MARK(a, r) expired[r]
#else
#define MAY_DROP_MARK(a, r) (a == 0 && expired[r])
#endif

inline apply_prewrite(a, r) {
    message[PART(a, r)] = OVER;
    if
    :: SAYS_LOCKED(a, r) -> answer[PART(a, r)] = LOCKED
    :: !SAYS_LOCKED(a, r) && ((ended[r] & BIT(a)) != 0 || EXPIRED(a, r) ||
                              (r == 0 && REQUEST_DONE(a)) || lock[r] != 0 ||
                              !GUARD_HOLDS(a, r)) -> refuse(a, r)
    :: else ->
           answer[PART(a, r)] = LOCKED;
           lock_stamp[PART(a, r)] = stamp[PART(a, r)];
           if
           :: LOCKS(a, r) -> lock[r] = a + 1
           :: else -> skip
           fi
    fi;
    stamp[PART(a, r)] = 0
}

/* Turns the lock into a version, or takes it away. It is logged behind everything that has a
 * timestamp already, and what comes behind it gets its timestamp after. */
#ifdef RELEASE_OVERTAKES
#define MAY_LOG_RELEASE(r) true
#else
#define MAY_LOG_RELEASE(r) NONE_ON_THEIR_WAY(r)
#endif

#ifdef COMMITS_AT_ITS_OWN_STAMP
#define VERSION_STAMP(a, r) lock_stamp[PART(a, r)]
#else
#define VERSION_STAMP(a, r) commit_stamp[a]
#endif

#ifdef UNMARKED_BESIDE_A_COPY
#define NEEDS_NO_MARK(a, r) (answer[PART(a, r)] == LOCKED)
#else
#define NEEDS_NO_MARK(a, r) (answer[PART(a, r)] == LOCKED && !copied[PART(a, r)])
#endif

inline release(a, r) {
    lock[r] = 0;
#ifdef UNMARKED
    if
    :: outcome[a] == COMMITTED && NEEDS_NO_MARK(a, r) -> sealed[PART(a, r)] = true
    :: true -> ended[r] = ended[r] | BIT(a)
    fi;
#elif !defined(RELEASE_LEAVES_NO_MARK)
    ended[r] = ended[r] | BIT(a);
#endif
    if
    :: outcome[a] != ABORTED ->
           assert(newest[r] < VERSION_STAMP(a, r));
           assert(r == 0 || safe_point < VERSION_STAMP(a, r));
           newest[r] = VERSION_STAMP(a, r);
           if
           :: WRITES(a, r) ->
                  assert(version[PART(a, r)] == 0); /* not twice */
                  version[PART(a, r)] = VERSION_STAMP(a, r)
           :: else -> skip
           fi
    :: else -> skip
    fi
}

/* ---- who decides ---- */

#define ALL_LOCKED(a) (answer[PART(a, 0)] == LOCKED && answer[PART(a, 1)] == LOCKED)
#define SOME_REFUSED(a) (answer[PART(a, 0)] == REFUSED || answer[PART(a, 1)] == REFUSED)

#ifdef COMMITS_AT_THE_STAMP_OF_THE_RECORD
#define HIGHEST(a) lock_stamp[PART(a, 0)]
#else
#define HIGHEST(a) MAX(lock_stamp[PART(a, 0)], lock_stamp[PART(a, 1)])
#endif

/* One entry in range 0: the record, and the request's. The first one counts. */
inline decide(a, what) {
    outcome[a] = what;
    if
    :: what == COMMITTED ->
           commit_stamp[a] = HIGHEST(a);
           request_done[REQUEST(a)] = a + 1
    :: else -> skip
    fi
}

/* An entry in the range: the lock is there, or will never be. */
inline look_for_lock(a, r) {
    if
    :: HOLDS(a, r) -> found[PART(a, r)] = PRESENT
    :: else ->
           found[PART(a, r)] = ABSENT;
#ifndef RECOVERY_PREVENTS_NOTHING
           ended[r] = ended[r] | BIT(a)
#endif
    fi
}

#define ANY_ABSENT(a) (found[PART(a, 0)] == ABSENT || found[PART(a, 1)] == ABSENT)
#define ALL_PRESENT(a) (found[PART(a, 0)] == PRESENT && found[PART(a, 1)] == PRESENT)

#ifdef SECONDARY_BEFORE_THE_RECORD
#define MAY_RELEASE(a, r) (outcome[a] != NOTHING || (r == 1 && ALL_LOCKED(a)))
#else
#define MAY_RELEASE(a, r) (outcome[a] != NOTHING)
#endif

#ifdef TOLD_BY_A_REFUSAL
#define MAY_TELL_ABORTED(a) SOME_REFUSED(a)
#elif defined(TOLD_BY_GIVING_UP)
#define MAY_TELL_ABORTED(a) gave_up[a]
#else
#define MAY_TELL_ABORTED(a) (outcome[a] == ABORTED)
#endif

/* The owner rolls back without a prevention, unless it has told anybody "committed". */
#if !defined(GIVES_UP) || defined(OWNER_WAITS_FOR_EVERY_PART)
#define MAY_GIVE_UP(a) false
#elif defined(GIVES_UP_AFTER_TELLING_ITS_CLIENT)
#define MAY_GIVE_UP(a) (!announced[a])
#elif defined(GIVES_UP_AFTER_TELLING_A_RANGE)
#define MAY_GIVE_UP(a) (told[a] != COMMITTED)
#else
#define MAY_GIVE_UP(a) (told[a] != COMMITTED && !announced[a])
#endif

/* Who may act on a commit that the record does not have yet: an owner that has not given up. */
#ifdef COMMITS_AFTER_GIVING_UP
#define KNOWS_COMMITTED(a) ALL_LOCKED(a)
#elif defined(RECOVERY_ACTS_BEFORE_THE_RECORD)
#define KNOWS_COMMITTED(a) ((ALL_LOCKED(a) && !gave_up[a]) || ALL_PRESENT(a))
#else
#define KNOWS_COMMITTED(a) (ALL_LOCKED(a) && !gave_up[a])
#endif

#define MAY_TELL_COMMITTED(a) (KNOWS_COMMITTED(a) || (gave_up[a] && outcome[a] == COMMITTED))
#define MAY_COMMIT(a) (KNOWS_COMMITTED(a) || ALL_PRESENT(a))

#ifdef RECOVERY_GIVES_UP
#define MAY_ABORT(a) (ANY_ABSENT(a) || SOME_REFUSED(a) || found[PART(a, 0)] == PRESENT)
#else
#define MAY_ABORT(a) (ANY_ABSENT(a) || SOME_REFUSED(a) || gave_up[a])
#endif

/* Range 1 may stall at any moment: a living owner needs no more of it to free range 0. */
#define NEEDS_RANGE_1(a)                                                       \
    (lock[0] == a + 1 && outcome[a] == NOTHING && !MAY_COMMIT(a) && !MAY_ABORT(a) && \
     !MAY_GIVE_UP(a))

#ifdef COLLECTED_BEFORE_THE_OUTCOME
#define MAY_COLLECT(a) true
#else
#define MAY_COLLECT(a) (outcome[a] != NOTHING)
#endif

inline part_steps(a, r) {
    if
    :: atomic { message[PART(a, r)] == NOT_SENT ->
           message[PART(a, r)] = SENT;
           floor_[a] = (message[PART(a, 1 - r)] == NOT_SENT -> told_stamp : floor_[a]) }
    :: atomic { message[PART(a, r)] == OVER && MAY_REPEAT(a, r) -> /* an old one, or asked again */
           message[PART(a, r)] = SENT; repeats++ }
#ifdef UNMARKED
    :: atomic { a == 0 && message[PART(a, r)] == OVER && !copied[PART(a, r)] &&
                !sealed[PART(a, r)] -> copied[PART(a, r)] = true }
#endif
    :: atomic { message[PART(a, r)] == SENT && MAY_STAMP ->
           take_stamp(stamp[PART(a, r)]); message[PART(a, r)] = STAMPED }
    :: atomic { message[PART(a, r)] == STAMPED && FIRST(r, stamp[PART(a, r)]) ->
           apply_prewrite(a, r); check() }
    :: atomic { lock[r] == a + 1 && MAY_RELEASE(a, r) && MAY_LOG_RELEASE(r) ->
           release(a, r); check() }
    /* whoever met a lock and thinks that its owner is gone; the owner too, before it gives up */
    :: atomic { message[PART(a, r)] != NOT_SENT -> look_for_lock(a, r); check() }
#ifdef EXPIRES
    :: atomic { a == 0 && !expired[r] -> expired[r] = true }
    :: atomic { (ended[r] & BIT(a)) != 0 && MAY_DROP_MARK(a, r) -> ended[r] = ended[r] & ~BIT(a) }
#endif
    fi
}

inline steps_of(a) {
    if
    :: part_steps(a, 0)
    :: part_steps(a, 1)
    :: atomic { told[a] == NOTHING && MAY_TELL_COMMITTED(a) ->
           told[a] = COMMITTED; told_stamp = MAX(told_stamp, HIGHEST(a)); check() }
    :: atomic { told[a] == NOTHING && MAY_TELL_ABORTED(a) -> told[a] = ABORTED; check() }
    :: atomic { outcome[a] == NOTHING && MAY_COMMIT(a) ->
           decide(a, COMMITTED); check() }
    :: atomic { outcome[a] == NOTHING && MAY_ABORT(a) ->
           decide(a, ABORTED); check() }
#ifdef GIVES_UP
    :: atomic { !gave_up[a] && message[PART(a, 1)] != NOT_SENT && MAY_GIVE_UP(a) ->
           gave_up[a] = true; check() }
    :: atomic { NEEDS_RANGE_1(a) && message[PART(a, 1)] != NOT_SENT -> assert(false) }
#endif
#ifdef EARLY_RELEASE
    :: atomic { !announced[a] && KNOWS_COMMITTED(a) ->
           announced[a] = true; commit_stamp[a] = HIGHEST(a); check() }
    :: atomic { lock[1] == a + 1 && announced[a] && MAY_LOG_RELEASE(1) ->
           released_early[a] = true; release(a, 1); check() }
    :: atomic { released_early[a] && MAY_COLLECT(a) -> released_early[a] = false }
#endif
    fi
}

/* ---- who is beside it ---- */

#ifdef SINGLE
inline single_steps() {
    if
    :: atomic { single == NOT_SENT && MAY_STAMP -> take_stamp(single_stamp); single = STAMPED }
    :: atomic { single == STAMPED && FIRST(1, single_stamp) ->
           if
           :: lock[1] != 0 -> single = NOT_SENT /* waits, and gets another timestamp */
           :: else ->
                  assert(newest[1] < single_stamp);
#ifdef SHOW_SINGLE_BEHIND_A_TRANSACTION
                  assert(newest[1] == 0);
#endif
                  newest[1] = single_stamp;
                  single = OVER
           fi;
           single_stamp = 0; check() }
    fi
}
#endif

#ifdef COLLECTS_PAST_LOCKS
#define COLLECTABLE now
#else
#define COLLECTABLE (lock[1] == 0 -> now : lock_stamp[PART((lock[1] - 1), 1)] - 1)
#endif

#ifdef NEW_LEADER
byte inherited; /* commands up to this timestamp were stamped by the old leader */

/* What the old leader has stamped is in the new one's log, or lost and sent again. */
inline hand_over(a) {
    if
    :: message[PART(a, 1)] == STAMPED -> message[PART(a, 1)] = SENT; stamp[PART(a, 1)] = 0
    :: message[PART(a, 1)] == STAMPED -> inherited = MAX(inherited, stamp[PART(a, 1)])
    :: else -> skip
    fi
}
#endif

#ifdef READER
byte read_stamp;
bool has_read[2];
byte saw[2]; /* a bit per attempt */

#define SEES(a, r) ((version[PART(a, r)] != 0 && version[PART(a, r)] <= read_stamp) -> BIT(a) : 0)

#ifdef READS_PAST_THE_PENDING
#define NONE_PENDING(r) true
#elif defined(NEW_LEADER_READS_AT_ONCE)
#define OWN(a, r) (BEHIND(a, r, read_stamp + 1) && (r == 0 || stamp[PART(a, r)] > inherited))
#define NONE_PENDING(r) (!OWN(0, r) && !OWN(1, r))
#else
#define NONE_PENDING(r) FIRST(r, read_stamp + 1)
#endif

#ifdef READS_PAST_LOCKS
#define LOCK_PASSES(r) true
#else
#define LOCK_PASSES(r) (lock[r] == 0 || lock_stamp[PART((lock[r] - 1), r)] > read_stamp)
#endif

#ifdef READS_A_LOCK_BELOW_ITS_COMMIT
#define READS_LOCK(r) (lock[r] != 0 && announced[lock[r] - 1])
#elif defined(READS_AN_UNDECIDED_LOCK)
#define READS_LOCK(r) (!LOCK_PASSES(r))
#else
#define READS_LOCK(r) \
    (lock[r] != 0 && announced[lock[r] - 1] && commit_stamp[lock[r] - 1] <= read_stamp)
#endif

inline reader_steps(r) {
    atomic { read_stamp != 0 && !has_read[r] && NONE_PENDING(r) &&
             (LOCK_PASSES(r) || READS_LOCK(r)) ->
        has_read[r] = true;
        saw[r] = SEES(0, r) + SEES(1, r) + (READS_LOCK(r) -> BIT(lock[r] - 1) : 0);
#ifdef SHOW_READ_FROM_A_LOCK
        assert(!READS_LOCK(r));
#endif
        assert(!has_read[1 - r] || saw[0] == saw[1]); /* one cut */
#ifdef SHOW_SNAPSHOT_WITH_A_TRANSACTION
        assert(saw[r] == 0 || !has_read[1 - r]);
#endif
    }
}
#endif

/* A plain read shows what was told before it began. */
#ifdef GETS_PAST_LOCKS
#define MAY_GET(r) true
#else
#define MAY_GET(r) (lock[r] == 0)
#endif
#define SHOWN(a, r) (told[a] != COMMITTED || !WRITES(a, r) || version[PART(a, r)] != 0)

init {
    do
    :: steps_of(0)
    :: steps_of(1)
#if ATTEMPTS == 3
    :: steps_of(2)
#endif
#ifdef SINGLE
    :: single_steps()
#endif
#ifdef READER
    :: atomic { read_stamp == 0 && now < STAMPS -> now++; read_stamp = now }
    :: reader_steps(0)
    :: reader_steps(1)
#endif
#ifdef ELSEWHERE
    :: atomic { !elsewhere && now < STAMPS -> elsewhere = true; now = now + 2; told_stamp = now }
#endif
#ifdef COLLECTOR
    :: atomic { safe_point == 0 && NONE_ON_THEIR_WAY(1) -> safe_point = COLLECTABLE }
#endif
#ifdef NEW_LEADER
    :: atomic { !new_leader -> new_leader = true; hand_over(0); hand_over(1) }
#endif
#ifdef STAMPED_BEFORE_IT_CAME
    :: atomic { kept_stamp == 0 && now < STAMPS -> now++; kept_stamp = now }
#endif
    :: atomic { MAY_GET(0) && !(SHOWN(0, 0) && SHOWN(1, 0)) -> assert(false) }
    :: atomic { MAY_GET(1) && !(SHOWN(0, 1) && SHOWN(1, 1)) -> assert(false) }
    od
}
