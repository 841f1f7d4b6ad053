/* A merge: range L absorbs its right neighbour R. Both have a replica on each of three nodes, and
 * everything may be late anywhere. range/README.md has the protocol, README.md here what is left
 * out.
 *
 * Of each range there is one committed log, and where each replica is in it. An entry is evaluated
 * from the state before it alone, so what the log means is worked out once, when it is appended:
 * `r_frozen[i]` is R's state behind the first i entries, on whichever replica. Who proposes knows
 * only what is applied on its own node.
 *
 * L decides: BEGIN, then ABSORB or END (rolled back). The index of BEGIN is the merge's id.
 * R follows: FREEZE, then nothing any more, or THAW.
 *
 * Shape (-D):
 *   R_LEN, L_LEN  entries in the logs, at most
 *   WRITES        writes to R, at most
 *   MOVES         R and L may be moved to other nodes (once each, all replicas at once)
 *   SPLITS        L may be split
 *   SNAPSHOTS     L's replicas also go on by snapshots
 *   POWER_CUTS    node 2 may lose what it did not sync
 * Each other name is a broken variant: it takes one rule away, and spin must find what happens. */

#define NODES 3
#define SLEEPER 2 /* the only node whose R may lack a part of the log */
#define NOBODY 3

/* What the first i entries come to. Of R: */
byte r_len;
byte r_frozen[R_LEN + 1]; /* by this merge; 0: not frozen */
byte r_epoch[R_LEN + 1];  /* grows with every change of span or replicas, and with FREEZE */
byte r_writes[R_LEN + 1]; /* that were accepted */
bool r_moved;             /* its replicas are elsewhere, as of the end of the log */
/* Of L: */
byte l_len;
byte l_merge[L_LEN + 1];   /* the last one that began; 0: none */
byte l_right[L_LEN + 1];   /* R's epoch that it was begun for */
bool l_over[L_LEN + 1];    /* it was rolled back */
byte l_absorbs[L_LEN + 1]; /* R is absorbed, as it was behind this entry of its log; 0: it is not */
bool l_split, l_moved;     /* as of the end of the log */

/* The replicas. Those of R on nodes 0 and 1 have the whole log. */
byte r_at[NODES], l_at[NODES]; /* applied */
bool r_gone[NODES];
byte sleeper_has; /* of R's log */

byte r_leader = NOBODY, r_term_begins;

#define R_ALIVE ((!r_gone[0]) + (!r_gone[1]) + (!r_gone[2]))
#define HAS_ALL(n) (n != SLEEPER || sleeper_has == r_len)
#define HAS(n, i) (n != SLEEPER || sleeper_has >= i)

/* R as its replica on node n sees it, and L likewise. */
#define R_FROZEN(n) r_frozen[r_at[n]]
#define R_EPOCH(n) r_epoch[r_at[n]]
#define MERGING(n) (l_merge[l_at[n]] != 0 && !l_over[l_at[n]] && l_absorbs[l_at[n]] == 0)
#define MERGE(n) l_merge[l_at[n]]
#define RIGHT(n) l_right[l_at[n]]

/* R's leader proposes when it has applied the whole log that it found, and others are there. */
#define R_LEADS(n) (r_leader == n && !r_gone[n] && r_at[n] >= r_term_begins)
#define R_PROPOSES(n) (R_LEADS(n) && R_ALIVE >= 2 && r_len < R_LEN)
#define END_MERGING (l_merge[l_len] != 0 && !l_over[l_len] && l_absorbs[l_len] == 0)

/* Over for R: it is not frozen by it, and will not be, since a FREEZE is made for one epoch. */
#ifdef LEFT_MOVES_UNSETTLED
#define SETTLED(n) true
#else
#define SETTLED(n) (MERGE(n) == 0 || (R_EPOCH(n) != RIGHT(n) && R_FROZEN(n) != MERGE(n)))
#endif

/* ---- what must hold, after every step ---- */

#ifdef READS_WHILE_FROZEN
#define R_READS(n) R_LEADS(n)
#else
#define R_READS(n) (R_LEADS(n) && R_FROZEN(n) == 0)
#endif

inline check() {
    /* Once L may take writes to R's keys, nobody reads them at R. */
    assert(l_absorbs[l_len] == 0 || !(R_READS(0) || R_READS(1) || R_READS(2)));
    /* And nothing is written to R any more. */
    assert(l_absorbs[l_len] == 0 || r_writes[r_len] == r_writes[l_absorbs[l_len]]);
    /* R does not stay frozen by a merge that is over, with nobody there who knows. */
    assert(!l_moved || r_frozen[r_len] == 0);
#ifdef SHOW_ABSORBED_AFTER_A_ROLL_BACK
    assert(!(l_merge[l_at[SLEEPER]] > 1 && l_absorbs[l_at[SLEEPER]] && r_writes[r_len] == WRITES));
#endif
#ifdef SHOW_WRITES_AFTER_A_ROLL_BACK
    assert(!(l_over[l_len] && r_frozen[r_len] == 0 && r_epoch[r_len] > 1 && r_writes[r_len] > 0));
#endif
}

/* ---- the log of R ---- */

inline r_append(n) {
    r_len++;
    r_frozen[r_len] = r_frozen[r_len - 1];
    r_epoch[r_len] = r_epoch[r_len - 1];
    r_writes[r_len] = r_writes[r_len - 1];
    if /* a majority has it */
    :: n == SLEEPER || r_gone[0] || r_gone[1] -> sleeper_has = r_len
    :: else -> skip
    fi
}

/* Checked by the leader, and again when applied: it may stand behind a FREEZE. */
#ifdef FROZEN_TAKES_WRITES
#define WRITE_COUNTS(n) true
#else
#define WRITE_COUNTS(n) (r_epoch[r_len] == R_EPOCH(n))
#endif

#ifdef FREEZES_ANY_EPOCH
#define FREEZE_COUNTS(n) (r_frozen[r_len] == 0)
#else
#define FREEZE_COUNTS(n) (r_frozen[r_len] == 0 && r_epoch[r_len] == RIGHT(n))
#endif

inline freeze(n) {
    r_append(n);
    r_frozen[r_len] = MERGE(n);
    r_epoch[r_len]++
}

/* Whether R's leader may take it that the merge was rolled back, and which one. */
#ifdef THAWS_BY_ITSELF
#define ROLLED_BACK(n) (R_FROZEN(n) != 0)
#else
#ifdef LAGGING_LEFT_THAWS
#define ROLLED_BACK(n) (R_FROZEN(n) != 0 && !MERGING(n))
#else
#define ROLLED_BACK(n) l_over[l_at[n]]
#endif
#endif

#ifdef THAW_OF_ANY_MERGE
#define THAW_FITS(n) (r_frozen[r_len] != 0)
#else
#if defined(THAWS_BY_ITSELF) || defined(LAGGING_LEFT_THAWS)
#define THAW_FITS(n) (r_frozen[r_len] != 0 && r_frozen[r_len] == R_FROZEN(n))
#else
#define THAW_FITS(n) (r_frozen[r_len] != 0 && r_frozen[r_len] == MERGE(n))
#endif
#endif

inline thaw(n) {
    r_append(n);
    r_frozen[r_len] = 0
}

/* A FREEZE of this merge may still come: it will be for an epoch that is over. */
inline outdate(n) {
    r_append(n);
    r_epoch[r_len]++
}

/* ---- the log of L ---- */

inline l_append() {
    l_len++;
    l_merge[l_len] = l_merge[l_len - 1];
    l_right[l_len] = l_right[l_len - 1];
    l_over[l_len] = l_over[l_len - 1];
    l_absorbs[l_len] = l_absorbs[l_len - 1]
}

inline begin(n) {
    l_append();
    l_merge[l_len] = l_len;
    l_right[l_len] = R_EPOCH(n);
    l_over[l_len] = false
}

/* The entry of R's log that froze it for this merge. */
inline find_freeze(n) {
    f = 1;
    do
    :: r_frozen[f] != MERGE(n) -> f++
    :: else -> break
    od
}

#ifdef ABSORBS_BEFORE_LEADER_FROZE
#define LEADER_FROZE(n) true
#else
#define LEADER_FROZE(n) R_LEADS(n)
#endif

#ifdef ABSORBS_BEFORE_ALL_HAVE_IT
#define ALL_HAVE(i) true
#else
#define ALL_HAVE(i) (sleeper_has >= i)
#endif

#ifdef SPLITS_WHILE_MERGING
#define MAY_SPLIT true
#else
#define MAY_SPLIT (!END_MERGING)
#endif

/* ---- a replica of L goes on ---- */

#define ABSORBS_NEXT(n) (l_absorbs[l_at[n] + 1] != 0 && l_absorbs[l_at[n]] == 0)

#ifdef ANY_FREEZE_WILL_DO
#define RIGHT_IS_READY(n) (R_FROZEN(n) != 0)
#else
#define RIGHT_IS_READY(n) (r_at[n] >= l_absorbs[l_at[n] + 1])
#endif

inline r_ends(n) {
    r_gone[n] = true;
    r_at[n] = 0;
    if
    :: r_leader == n -> r_leader = NOBODY
    :: else -> skip
    fi
}

inline absorb(n) {
    assert(!r_gone[n]);                                        /* here is what it absorbs */
    assert(r_writes[r_at[n]] == r_writes[l_absorbs[l_at[n] + 1]]); /* all of it */
    r_ends(n);
    l_at[n]++
}

#ifdef POWER_CUTS
byte kept_r_at, kept_l_at;
bool kept_r_gone;

inline sync() {
    kept_r_at = r_at[SLEEPER];
    kept_l_at = l_at[SLEEPER];
    kept_r_gone = r_gone[SLEEPER]
}

inline power_cut() {
#ifndef RIGHT_ENDS_IN_A_BATCH_OF_ITS_OWN
    r_gone[SLEEPER] = kept_r_gone;
#endif
    r_at[SLEEPER] = (r_gone[SLEEPER] -> 0 : kept_r_at);
    l_at[SLEEPER] = kept_l_at;
    r_leader = (r_leader == SLEEPER -> NOBODY : r_leader)
}
#endif

byte f; /* scratch, 0 between steps */

inline step_of(n) {
    if
    /* R: its leader changes at any point; its replicas follow */
    :: atomic { r_leader != n && !r_gone[n] && HAS_ALL(n) && R_ALIVE >= 2 ->
           r_leader = n; r_term_begins = r_len; check() }
    :: atomic { !r_gone[n] && r_at[n] < r_len && HAS(n, r_at[n] + 1) -> r_at[n]++; check() }

    /* R's leader, by what it sees of both ranges */
    :: atomic { R_PROPOSES(n) && R_FROZEN(n) == 0 && r_writes[r_len] < WRITES && WRITE_COUNTS(n) ->
           r_append(n); r_writes[r_len]++; check() }
    :: atomic { R_PROPOSES(n) && MERGING(n) && FREEZE_COUNTS(n) -> freeze(n); check() }
    :: atomic { R_PROPOSES(n) && ROLLED_BACK(n) && THAW_FITS(n) -> thaw(n); check() }
    :: atomic { R_PROPOSES(n) && l_over[l_at[n]] && r_epoch[r_len] == RIGHT(n) -> outdate(n); check() }
#ifdef MOVES
    :: atomic { R_PROPOSES(n) && !r_moved && r_frozen[r_len] == 0 && r_epoch[r_len] == R_EPOCH(n) ->
           r_append(n); r_epoch[r_len]++; r_moved = true; check() }
    :: atomic { !l_moved && l_at[n] == l_len && !END_MERGING && l_absorbs[l_len] == 0 &&
                SETTLED(n) -> l_moved = true; check() }
#endif

    /* L's leader: any node, so that what an old one proposed is covered */
    :: atomic { l_len < L_LEN && !MERGING(n) && l_absorbs[l_at[n]] == 0 && R_FROZEN(n) == 0 &&
                l_at[n] == l_len && !l_split && !l_moved && !r_moved && !r_gone[n] ->
           begin(n); check() }
    :: atomic { l_len < L_LEN && MERGING(n) && END_MERGING && MERGE(n) == l_merge[l_len] ->
           l_append(); l_over[l_len] = true; check() }
    :: atomic { l_len < L_LEN && MERGING(n) && END_MERGING && MERGE(n) == l_merge[l_len] &&
                !r_gone[n] && R_FROZEN(n) == MERGE(n) && LEADER_FROZE(n) ->
           find_freeze(n);
           if
           :: ALL_HAVE(f) ->
                  assert(!l_split && !r_moved); /* they are neighbours, on the same nodes */
                  l_append(); l_absorbs[l_len] = f
           :: else -> skip
           fi;
           f = 0;
           check() }
#ifdef SPLITS
    :: atomic { !l_split && l_absorbs[l_len] == 0 && MAY_SPLIT -> l_split = true; check() }
#endif

    /* L's replicas follow */
    :: atomic { l_at[n] < l_len && !ABSORBS_NEXT(n) -> l_at[n]++; check() }
    :: atomic { l_at[n] < l_len && ABSORBS_NEXT(n) && (r_gone[n] || RIGHT_IS_READY(n)) ->
           absorb(n); check() }
    /* who could not go on for ever: R's log is nowhere to be had */
    :: atomic { l_at[n] < l_len && ABSORBS_NEXT(n) && !HAS(n, l_absorbs[l_at[n] + 1]) &&
                R_ALIVE < 2 -> assert(false) }
#ifdef SNAPSHOTS
    :: atomic { l_at[n] < l_len && l_at[n] < l_at[(n + 1) % NODES] ->
           l_at[n] = l_at[(n + 1) % NODES];
           if
           :: l_absorbs[l_at[n]] != 0 && !r_gone[n] -> r_ends(n)
           :: else -> skip
           fi;
           check() }
#ifdef DESTROYS_BEFORE_INSTALLING
    :: atomic { l_at[n] < l_at[(n + 1) % NODES] && l_absorbs[l_at[(n + 1) % NODES]] != 0 &&
                !r_gone[n] -> r_ends(n); check() }
#endif
#endif
    fi
}

init {
    r_epoch[0] = 1;
    do
    :: step_of(0)
    :: step_of(1)
    :: step_of(SLEEPER)
    :: atomic { sleeper_has < r_len && !r_gone[SLEEPER] && R_ALIVE >= 2 -> sleeper_has = r_len }
#ifdef POWER_CUTS
    :: atomic { sync() }
    :: atomic { power_cut(); check() }
#endif
    od
}
