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
 *   SKIPS  likewise, but servers that accept plaintext come and go, and a user's run skips the
 *         look while its router has a lease from placement (placement/service/plaintext.c)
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

#ifdef SKIPS
/* Time passes in steps that are far longer than a lease or a run. */
#define WINDOW_MAX 2
#define PERMIT 2
#define EXPIRY (WINDOW_MAX + PERMIT - 1)
bit lease;            /* of a router that requires TLS */
byte permit;          /* for how long a server that accepts plaintext may begin runs */
bit closed;           /* for a restore; runs wait meanwhile */
bit user_has_begun;   /* a run without a fence */
byte user_runs;       /* under way */
#define OPEN (!closed)
#else
#define OPEN true
#endif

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
#elif defined(SKIPS)
        /* As in the shape TLS, a run without a fence comes after the key's plaintext runs. */
        if
        :: permit > 0 && !user_has_begun -> plaintext_runs++; goto send_write
        :: plaintext_runs == 0 ->
            own_row = USERS; user_has_begun = 1; user_runs++;
#ifdef SHOW_A_SKIP
            assert(!lease);
#endif
            if :: lease -> goto send_write :: else -> goto look_among_plaintext fi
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
        OPEN && READABLE(NAMELESS) ->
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
        OPEN ->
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
#elif defined(SKIPS)
        if :: own_row == NAMELESS -> plaintext_runs-- :: else -> user_runs-- fi;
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

#ifdef SKIPS
#define IDLE (plaintext_runs == 0 && user_runs == 0)

/* Placement, the servers that ask it, the operator and time. */
active proctype cluster() {
    bit has_expiry; /* replicated: no server may accept plaintext, */
    byte left;      /* and after so long no plaintext record counts */
    bit wanted;     /* the leader has lately heard of plaintext, or of a restore */
    bit leased;     /* the leader reckons with a lease */
    bit old_server; /* it accepts plaintext, and knows of no permit; it asks placement regularly */
    byte window = 1, age; /* of the nameless row */
    bit saved_has_expiry; /* placement's backup */
    byte saved_left, saved_age;

    /* Born with TLS, or upgraded. */
    atomic { if :: has_expiry = 1 :: permit = PERMIT fi; saved_has_expiry = has_expiry }
end:
    do
    :: atomic { has_expiry && left == 0 && !wanted && !closed -> lease = 1; leased = 1 }
    :: atomic { lease -> lease = 0 }
    :: atomic { leased && !lease -> leased = 0 }
    :: atomic { wanted = !wanted }

    /* A server that accepts plaintext gets a map once the expiry is gone from the log. */
#ifdef ADMITS_DURING_A_LEASE
    :: atomic { wanted -> has_expiry = 0; left = 0 }
#else
    :: atomic { wanted && !leased -> has_expiry = 0; left = 0 }
#endif
#ifdef ADMITS_BEFORE_RECORDING
    :: atomic { wanted && !leased -> permit = PERMIT }
#endif
    :: atomic { !has_expiry -> permit = PERMIT; if :: old_server = 1 :: skip fi }
#ifdef TRUSTS_OLD_SERVERS
    :: atomic { permit = PERMIT; old_server = 1 }
#endif
    :: atomic { old_server -> old_server = 0 }
    :: atomic {
        !has_expiry && !wanted && !old_server -> has_expiry = 1;
#ifdef COUNTS_THE_PRESENT_WINDOW
        left = window + PERMIT - 1
#elif defined(NO_TIME_FOR_THE_PERMIT)
        left = WINDOW_MAX
#else
        left = EXPIRY
#endif
    }

    /* An election. */
#ifdef NEW_LEADER_FORGETS_LEASES
    :: atomic { wanted = 0; leased = 0 }
#else
    :: atomic { wanted = 0; leased = has_expiry }
#endif

    /* A restore, or the copy and promotion of a standby, brings the record of a plaintext run. */
    :: atomic {
#ifdef CLOSES_DURING_A_LEASE
        !closed && IDLE && !user_has_begun && row[NAMELESS].says == ABSENT ->
#else
        !closed && IDLE && !user_has_begun && row[NAMELESS].says == ABSENT && !leased ->
#endif
        closed = 1
    }
    :: atomic {
        closed -> closed = 0;
        row[NAMELESS].says = DONE; row[NAMELESS].decider = RUNS; effects = 1; age = 0;
#ifndef TRUSTS_RESTORED_DATA
        if :: has_expiry -> left = EXPIRY :: else fi
#endif
    }

    /* Placement is backed up, and restored. */
    :: atomic { saved_has_expiry = has_expiry; saved_left = left; saved_age = 0 }
    :: atomic {
#ifdef TRUSTS_PLACEMENTS_BACKUP
        has_expiry = saved_has_expiry; left = saved_left;
#elif defined(OLD_BACKUP_FORGETS_LEASES)
        has_expiry = saved_has_expiry; left = (has_expiry -> EXPIRY : 0);
#else
        has_expiry = saved_has_expiry || saved_age == EXPIRY; left = (has_expiry -> EXPIRY : 0);
#endif
        wanted = 0; leased = has_expiry
    }

    :: atomic { window < WINDOW_MAX -> window++ }
    :: atomic {
        IDLE && !user_has_begun && !(old_server && has_expiry) ->
        lease = 0;
        if :: left > 0 -> left-- :: else fi;
        if :: saved_left > 0 -> saved_left-- :: else fi;
        if :: saved_age < EXPIRY -> saved_age++ :: else fi;
#ifndef PERMIT_NEVER_ENDS
        if :: permit > 0 && !old_server -> permit-- :: else fi;
#endif
        if :: row[NAMELESS].says != ABSENT -> age++ :: else fi;
        if
        :: age >= window -> row[NAMELESS].says = ABSENT; age = 0; effects = 0; told = ABSENT
        :: else
        fi
    }
    od
}
#endif
