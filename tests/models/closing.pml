/* Closing a timestamp for a range without its log, its lease or a clock (range/read/closing.c).
 * README.md says what is left out.
 *
 * One key is watched. Node 0 leads its range at first, and is asked once to close: it takes a
 * timestamp T from the oracle, looks at its replica, and probes the other nodes. Once a majority of
 * the voters has vouched, it tells the router "closed". The router has been told the versions that
 * node 0 had applied when it looked. So no other version at or below the closed timestamp may ever
 * be committed, by whichever leader or range.
 *
 * Shape (-D):
 *   LOCKS     a write is a prewrite, and later a release that makes its version
 *   RESTARTS  any node may restart; answers to a probe of an earlier run are still on their way
 *   MEMBERS   node 3 is a learner, and may replace voter 1 or 2
 *   BRINGS    the request brings T, which the oracle has issued to anybody, at any earlier time
 *   WITNESSES with BRINGS: no probes; the nodes tell the router their terms, before or after the look
 *   MOVES     the key may go to another range, by a split or by a freeze and a merge
 * Each other name is a broken variant: it takes one rule away, and spin must find what happens. */

#ifdef MEMBERS
#define NODES 4
#else
#define NODES 3
#endif
#define TERMS 3
#define WRITES 2

#define BIT(n) (1 << (n))
#define COUNT(set) (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1) + ((set) >> 3 & 1))
#define MAJORITY(set, voters) (2 * COUNT((set) & (voters)) > COUNT(voters))

/* Kinds of entries. */
#define NONE 0
#define PUT 1
#define PREWRITE 2
#define RELEASE 3
#define CHANGE 4
#define MOVE 5

/* What is committed. A node's applied state is an earlier one of these. */
typedef Range {
    byte last;   /* timestamp of the last command */
    byte lock;   /* timestamp of the lock on the key; 0: none */
    byte voters = 7;
    bool moved   /* the key is another range's, or the range is frozen */
};
Range committed, applied; /* applied: by node 0 */

byte oracle;            /* the last timestamp that it issued */
byte writes;
byte term[NODES] = 1;   /* durable before a vote leaves */
byte leader;            /* of the highest term that has one */
byte leader_term = 1;
bool leads = true;      /* node 0 believes so, in `own_term` */
byte own_term = 1;
bool caught_up = true;  /* node 0 has applied an entry of that term */
byte kind, entry;       /* the entry in the log of `leader` that is not committed yet */
bool unapplied;         /* node 0 has appended something that it has not applied */
byte waiting;           /* timestamp of a command of node 0 that is not in its log yet */

/* The request. */
#define IDLE 0
#define STAMPED 1
#define PROBING 2
#define ANSWERED 3
byte phase, ts, closed, probed_term, probed_voters, vouched;
bool earlier;           /* a command was waiting for its timestamp when the request came */
byte untold;            /* lowest version committed that node 0 had not applied when it looked */
byte early;             /* nodes whose answers to an earlier probe are on their way */

#ifdef WITNESSES
byte seen_term[NODES], seen_voters[NODES]; /* what each node has told the router */
#endif

inline check() {
    assert(phase != ANSWERED || untold == 0 || untold > closed);
#ifdef SHOW_CLOSED_UNDER_A_NEW_LEADER
    assert(!(phase == ANSWERED && closed == ts && leader != 0 && untold != 0));
#endif
}

inline make_version(at) {
    if
    :: untold == 0 || at < untold -> untold = at
    :: else -> skip
    fi
}

inline append(what, value) {
    kind = what;
    entry = value;
    unapplied = unapplied || leader == 0
}

inline commit() {
    if
    :: kind == PUT -> committed.last = entry; make_version(entry)
    :: kind == PREWRITE -> committed.last = entry; committed.lock = entry
    :: kind == RELEASE -> committed.last = entry; make_version(committed.lock); committed.lock = 0
    :: kind == CHANGE -> committed.voters = entry
    :: kind == MOVE -> committed.moved = true
    :: else -> skip
    fi;
    kind = NONE;
    entry = 0
}

/* The old leader's last entry survives or not. The winner has a quorum of the voters. */
inline elect(winner, quorum) {
    if
    :: kind != NONE && kind != CHANGE -> commit()
    :: true -> kind = NONE; entry = 0
    fi;
    leader = winner;
    leader_term++;
    for (n : 0 .. NODES - 1) {
        if
        :: quorum & BIT(n) -> term[n] = leader_term
        :: else -> skip
        fi
    }
    if
    :: quorum & 1 -> leads = winner == 0; own_term = leader_term; caught_up = false;
                     unapplied = false; waiting = 0
    :: else -> skip
    fi
}

#define ELECTS(a, b) (leader_term < TERMS && MAJORITY(BIT(a) | BIT(b), committed.voters))
#define ELECTION(a, b) atomic { ELECTS(a, b) -> elect(a, (BIT(a) | BIT(b))); check() }

/* A node vouches by its term alone, some time after the probe was sent. */
#ifdef VOUCHES_IN_ANY_TERM
#define VOUCHES(n) true
#else
#define VOUCHES(n) (term[n] <= probed_term)
#endif
#define VOUCH(n) atomic { phase == PROBING && !(vouched & BIT(n)) && VOUCHES(n) -> \
                          vouched = vouched | BIT(n) }

#ifdef WITNESSES
#ifdef WITNESSES_BEFORE_THE_TIMESTAMP
#define IS_ASKED (phase != ANSWERED)
#else
#define IS_ASKED (phase == STAMPED || phase == PROBING)
#endif
/* A witness may not have applied the last change of the voters. */
#define WITNESS(n, set) atomic { IS_ASKED && seen_term[n] == 0 && (set & BIT(n)) -> \
                                 seen_term[n] = term[n]; seen_voters[n] = set }
#ifdef WITNESS_OF_ANY_VOTERS
#define AGREES(n) true
#else
#define AGREES(n) (seen_voters[n] == probed_voters)
#endif
#ifdef WITNESS_IN_ANY_TERM
#define COUNTS(n) (seen_term[n] > 0 && AGREES(n))
#else
#define COUNTS(n) (seen_term[n] > 0 && seen_term[n] <= probed_term && AGREES(n))
#endif
#define PROVEN (COUNTS(1) || COUNTS(2) || COUNTS(NODES - 1))
#elif defined(LEARNERS_COUNT)
#define PROVEN (COUNT(vouched) >= 2)
#elif defined(NO_PROBE)
#define PROVEN true
#else
#define PROVEN MAJORITY(vouched, probed_voters)
#endif

#ifdef CLOSES_PAST_THE_LOG
#define LOG_IS_APPLIED true
#else
#define LOG_IS_APPLIED (!unapplied)
#endif
#ifdef NEW_LEADER_CLOSES_AT_ONCE
#define KNOWS_THE_PAST true
#else
#define KNOWS_THE_PAST caught_up
#endif
#ifdef CLOSES_PAST_THE_STAMPED
#define STAMPED_ARE_LOGGED true
#elif defined(BRINGS)
#define STAMPED_ARE_LOGGED (!earlier || waiting == 0)
#else
#define STAMPED_ARE_LOGGED (waiting == 0)
#endif
#ifdef CLOSES_FOR_MOVED_KEYS
#define HOLDS_THE_KEY true
#else
#define HOLDS_THE_KEY (!applied.moved)
#endif
#ifdef CLOSES_PAST_LOCKS
#define LOCKED false
#else
#define LOCKED (applied.lock != 0)
#endif

#define MAY_PROPOSE (kind == NONE && !committed.moved && \
                     (leader != 0 || (leads && caught_up && !unapplied)))
#define MAY_WRITE (writes < WRITES && committed.lock == 0)

active proctype cluster() {
    byte n;
end:
    do
    /* The range's log. Only the newest leader commits. */
#ifdef LOCKS
    :: atomic { MAY_PROPOSE && MAY_WRITE && waiting == 0 ->
           writes++; oracle++; append(PREWRITE, oracle) }
    :: atomic { MAY_PROPOSE && committed.lock != 0 && oracle < 2 * WRITES + 2 ->
           oracle++; append(RELEASE, oracle) }
#else
    :: atomic { MAY_PROPOSE && MAY_WRITE && leader != 0 -> writes++; oracle++; append(PUT, oracle) }
    :: atomic { MAY_PROPOSE && MAY_WRITE && leader == 0 && waiting == 0 ->
           writes++; oracle++; waiting = oracle }
    :: atomic { MAY_PROPOSE && leader == 0 && waiting != 0 -> append(PUT, waiting); waiting = 0 }
#endif
#ifdef MEMBERS
    :: atomic { MAY_PROPOSE && committed.voters == 7 && leader != 1 -> append(CHANGE, 13) }
    :: atomic { MAY_PROPOSE && committed.voters == 7 && leader != 2 -> append(CHANGE, 11) }
#endif
#ifdef MOVES
    :: atomic { MAY_PROPOSE && committed.lock == 0 -> append(MOVE, 0) }
    :: atomic { committed.moved && writes < WRITES ->
           writes++; oracle++; make_version(oracle); check() }
#endif
    :: atomic { kind != NONE -> commit(); check() }

    /* Node 0 applies what its own leadership has committed, and tells the router. */
    :: atomic { leads && leader == 0 && kind == NONE && (unapplied || !caught_up) ->
           applied.last = committed.last; applied.lock = committed.lock;
           applied.voters = committed.voters; applied.moved = committed.moved;
           unapplied = false; caught_up = true;
           if
           :: phase < PROBING && !committed.moved -> untold = 0
           :: else -> skip
           fi }

    :: ELECTION(1, 2)
    :: ELECTION(1, 0)
    :: ELECTION(0, 2)
#ifdef MEMBERS
    :: ELECTION(3, 1)
    :: ELECTION(3, 2)
#endif

#ifdef RESTARTS
    :: atomic { phase == IDLE && early == 0 && term[1] <= own_term -> early = BIT(1) }
    :: atomic { leads && phase != ANSWERED ->
           leads = false; phase = IDLE; vouched = 0; waiting = 0 }
#ifdef TERM_FORGOTTEN
    :: atomic { term[1] > 1 -> term[1] = 1 }
#endif
#ifdef ANSWER_OF_ANY_PROBE
    :: atomic { phase == PROBING && early != 0 -> vouched = vouched | early; early = 0 }
#endif
#endif

    /* The request. */
#ifdef BRINGS
    :: atomic { phase == IDLE && ts == 0 -> oracle++; ts = oracle }
    :: atomic { phase == IDLE && oracle > ts -> ts = oracle }
#ifdef BRINGS_A_FUTURE_TIMESTAMP
    :: atomic { phase == IDLE -> ts = oracle + 1 }
#endif
    :: atomic { phase == IDLE && ts > 0 -> phase = STAMPED; earlier = waiting != 0 }
#elif !defined(PROBES_BEFORE_THE_TIMESTAMP)
    :: atomic { phase == IDLE -> oracle++; ts = oracle; phase = STAMPED }
#else
    :: atomic { phase == IDLE -> phase = STAMPED }
#endif
    :: atomic { phase == STAMPED && leads && KNOWS_THE_PAST && STAMPED_ARE_LOGGED &&
                HOLDS_THE_KEY ->
           probed_term = own_term; probed_voters = applied.voters; vouched = 1;
           if
           :: LOCKED -> closed = applied.lock - 1; phase = ANSWERED
           :: !LOCKED && !LOG_IS_APPLIED -> closed = applied.last; phase = ANSWERED
           :: else -> phase = PROBING
           fi;
           check() }
#ifdef WITNESSES
    :: WITNESS(1, 7)
    :: WITNESS(2, 7)
    :: WITNESS(1, committed.voters)
    :: WITNESS(2, committed.voters)
#ifdef MEMBERS
    :: WITNESS(3, committed.voters)
#endif
#else
    :: VOUCH(1)
    :: VOUCH(2)
#ifdef MEMBERS
    :: VOUCH(3)
#endif
#endif
    :: atomic { phase == PROBING && PROVEN ->
#ifdef PROBES_BEFORE_THE_TIMESTAMP
           oracle++; ts = oracle;
#endif
           closed = ts; phase = ANSWERED; check() }
    od
}
