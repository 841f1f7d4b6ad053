/* Runs under one idempotency key (router/once/once.c). README.md says what is left out.
 *
 * Each run is a write or an attempt of a transaction, and confirms one of two holds. Its own steps
 * may hold or be refused, and an attempt may have a conflict. Its router may die between any two
 * steps, so a process that is never scheduled again stands for that. A retry is another run.
 *
 * At most one run takes effect. All that hear an outcome hear the same, it stays true, and it is
 * about their own hold and amount. A conflict is not an outcome, and does not hide one.
 *
 * Shape (-D):
 *   RUNS  how many
 *   DIGESTS  runs pay one of two amounts in place of confirming holds, and may have a digest
 *   TLS   runs are writes for one hold, in plaintext or by a user, and the servers come to
 *         require TLS
 * Each other name is a broken variant: it takes one rule away, and spin must find what happens. */

mtype = { ABSENT, FENCE, DONE, REFUSED, CONFLICT, EXISTS };

#define NAMELESS 0
#define USERS 1

typedef Row {
    mtype says = ABSENT;
    byte decider;
    bit hold;
    bit amount;
    bit has_digest;
    bit locked
};
Row row[2];

byte effects;         /* runs that have committed */
mtype told = ABSENT;  /* the first outcome that anybody has heard, */
byte told_run;        /* and whose it is */
bit accepts_plaintext = 1;
byte plaintext_runs;  /* under way */
bit refusal_lost;     /* a router has died with a refusal that it had not recorded */

#ifdef READS_PAST_THE_LOCK
#define READABLE(at) true
#else
#define READABLE(at) (!row[at].locked)
#endif

#define AMOUNTS_DIFFER(at) (has_digest && row[at].has_digest && row[at].amount != own_amount)
#ifdef TRUSTS_A_LONE_DIGEST
#define MISMATCH(at) AMOUNTS_DIFFER(at)
#else
#define MISMATCH(at) (has_digest != row[at].has_digest || AMOUNTS_DIFFER(at))
#endif

inline store(at, what) {
    row[at].says = what; row[at].decider = _pid; row[at].hold = own_hold;
    row[at].amount = own_amount; row[at].has_digest = has_digest
}

inline tell(what, whose) {
    assert(what == DONE || what == REFUSED);
    assert(effects == (what == DONE));
    assert(told == ABSENT || (told == what && told_run == whose));
    told = what; told_run = whose
}

/* Otherwise the key is refused as used for another request, which tells no outcome. */
inline replay_match(at) {
    if
#ifdef REPLAYS_FOR_ANY_HOLD
    :: row[at].says != FENCE ->
#else
    :: row[at].says != FENCE && row[at].hold == own_hold ->
#endif
        assert(row[at].hold == own_hold);
        assert(row[at].amount == own_amount || !(has_digest || row[at].has_digest));
#ifdef SHOW_A_REFUSAL_OVERRULED
        assert(!(outcome == REFUSED && row[at].says == DONE));
#endif
        tell(row[at].says, row[at].decider)
    :: else
    fi
}

/* A mismatch tells no outcome either. */
inline replay(at) {
    if
    :: MISMATCH(at)
    :: else -> replay_match(at)
    fi
}

/* A jump to a `skip` ends an atomic sequence, so that other runs get their turn. */
active[RUNS] proctype running() {
    bit attempt, own_hold, own_row, own_amount, has_digest;
    bit late; /* the key was decided before this attempt began */
    mtype outcome;

    atomic {
#ifdef TLS
        if
        :: accepts_plaintext -> plaintext_runs++; goto send_write
        :: accepts_plaintext -> own_row = USERS; goto fence
        :: !accepts_plaintext -> own_row = USERS; goto look_among_plaintext
        fi
#else
        if :: attempt = 1; late = (effects > 0 || told != ABSENT) :: skip fi;
#ifdef DIGESTS
        if :: own_amount = 1 :: skip fi;
        if :: has_digest = 1 :: skip fi;
#else
        if :: own_hold = 1 :: skip fi;
#endif
        goto send_write
#endif
    }

fence: skip;
#ifndef NO_FENCE
    atomic {
        !row[NAMELESS].locked ->
        if :: row[NAMELESS].says == ABSENT -> row[NAMELESS].says = FENCE :: else fi
    }
#endif
look_among_plaintext: skip;
#ifndef FORGETS_PLAINTEXT_RUNS
    atomic {
        READABLE(NAMELESS) ->
        if
        :: row[NAMELESS].says == DONE || row[NAMELESS].says == REFUSED ->
            replay(NAMELESS); goto ended
        :: else
        fi
    }
#endif

    /* A guard may fail whatever the row says. The insert precedes the run's own operations. */
send_write: skip;
    atomic {
        if
        :: outcome = (attempt -> CONFLICT : REFUSED)
        :: !row[own_row].locked && row[own_row].says != ABSENT -> outcome = EXISTS
        :: !row[own_row].locked && row[own_row].says == ABSENT -> outcome = REFUSED
        :: !row[own_row].locked && row[own_row].says == ABSENT -> outcome = DONE;
#ifndef ROW_APART_FROM_THE_EFFECTS
            row[own_row].locked = 1
#endif
        fi
    }
    if
    :: outcome == DONE -> goto decide
    :: outcome == REFUSED -> goto record_refusal
#ifdef RECORDS_A_CONFLICT
    :: outcome == CONFLICT -> goto record_refusal
#else
    :: outcome == CONFLICT -> goto read_row
#endif
    :: outcome == EXISTS -> goto read_row
    fi;

    /* By the router, or by a recovery after its death. */
decide:
    if
    :: atomic { row[own_row].locked = 0; goto ended }
    :: atomic {
        effects++;
        assert(effects == 1 && told == ABSENT);
#ifdef SHOW_DONE_AFTER_A_LOST_REFUSAL
        assert(!refusal_lost)
#endif
    }
    fi;
    atomic { store(own_row, DONE); row[own_row].locked = 0 }
    atomic { tell(DONE, _pid); goto ended }

record_refusal:
#ifdef TELLS_BEFORE_RECORDING
    atomic { if :: row[own_row].says == ABSENT && effects == 0 -> tell(REFUSED, _pid) :: else fi }
#endif
    if
    :: atomic { refusal_lost = 1; goto ended }
    :: atomic {
        !row[own_row].locked ->
        if
#ifdef REFUSAL_REPLACES_THE_ROW
        :: store(own_row, outcome)
#else
        :: row[own_row].says == ABSENT -> store(own_row, outcome)
#ifdef TELLS_ITS_OWN_REFUSAL
        :: else
#else
        :: else -> goto read_row
#endif
#endif
        fi
    }
    fi;
    atomic { tell(outcome, _pid); goto ended }

read_row: skip;
    atomic {
        READABLE(own_row) ->
        if
#ifdef CONFLICT_WITHOUT_A_READ
        :: outcome == CONFLICT -> assert(!late)
#endif
        :: row[own_row].says == ABSENT -> assert(outcome == CONFLICT && !late)
        :: else -> replay(own_row)
        fi
    }

ended:
    atomic {
#ifdef TLS
        if :: own_row == NAMELESS -> plaintext_runs-- :: else fi;
#endif
        attempt = 0; own_hold = 0; own_row = 0; late = 0; outcome = 0;
        own_amount = 0; has_digest = 0
    }
}

#ifdef TLS
/* The last step of the move to TLS, which the operator takes when no client uses plaintext. */
active proctype operator() {
#ifdef REQUIRES_TLS_TOO_EARLY
    accepts_plaintext = 0
#else
    atomic { plaintext_runs == 0 -> accepts_plaintext = 0 }
#endif
}
#endif
