/* A split against birth and removal, as one node sees it: what range/ must keep when the parent's
 * replica there sleeps while its right half is born, removed and added again elsewhere. README.md
 * says what is left out.
 *
 * The parent P holds the spans L and R until its replica here applies the split; then P holds L and
 * the right half, range R, holds R. Elsewhere all of that may have happened long ago, and more: R's
 * replica here (id 3, born by the split) was removed, and another one (id 4) added; P's replica
 * here was removed, and another one added, which comes by a snapshot of before the split or of
 * after it.
 *
 * A step is what one batch makes durable. Memory is lost in a restart: whoever holds a span is found
 * again by the records.
 *
 * Shape (-D):
 *   RESTARTS     the node loses its memory at any time
 *   OLD_SNAPSHOT a snapshot of P from before the split may still be on its way
 * Each other name is a broken variant: it takes one rule away, and spin must find what happens. */

#define NOBODY 0
#define P 1
#define R3 2
#define R4 3

/* Of a replica here. */
#define ABSENT 0
#define ACTIVE 1
#define LEAVING 2 /* removed; its data is yet to be deleted */

/* Elsewhere, once and for ever. */
bool split;      /* it is committed in P's log */
bool r3_removed; /* R's configuration has no replica 3 any more */
bool r4_added;   /* and has a replica 4, on this node */
bool r4_removed; /* and has none on this node any more */
bool p_removed;  /* P's configuration has no replica on this node any more */
bool p_added;    /* and has another one */
bool p_was_added_before_split;

/* On this node's disk. */
byte p_life = ACTIVE;
bool p_wide = true; /* P's record here holds both spans */
bool p_again;       /* P's replica here is the second one */
byte r_life = ABSENT;
byte r_id;          /* of R's replica here, if it is not absent: R3 or R4 */
byte r_gone;        /* tombstone of R: no replica up to this one may come here; NOBODY: none */
byte left = P;      /* whose rows are in L */
byte right = P;     /* likewise in R */

/* In memory: spans that are held though their range is on its way out. */
bool leaving_holds_right, leaving_holds_left;

/* ---- the registry of spans ---- */

#define P_HOLDS_RIGHT (p_life == ACTIVE && p_wide)
#define R_HOLDS_RIGHT (r_life == ACTIVE)

#ifdef LEAVING_HOLDS_NOTHING
#define RIGHT_IS_HELD (P_HOLDS_RIGHT || R_HOLDS_RIGHT)
#else
#define RIGHT_IS_HELD (P_HOLDS_RIGHT || R_HOLDS_RIGHT || leaving_holds_right)
#endif

#ifdef BIRTH_BESIDE_PARENT
#define RIGHT_IS_FREE_FOR_BIRTH (!R_HOLDS_RIGHT && !leaving_holds_right)
#else
#define RIGHT_IS_FREE_FOR_BIRTH (!RIGHT_IS_HELD)
#endif

/* ---- what must hold, after every step ---- */

inline check() {
    /* Whoever is active has its rows, and nobody else's. */
    assert(p_life != ACTIVE || left == P);
    assert(!P_HOLDS_RIGHT || right == P);
    assert(r_life != ACTIVE || right == r_id);
    /* A span has one holder. */
    assert(!(P_HOLDS_RIGHT && R_HOLDS_RIGHT));
    /* What this node knows to be removed does not come back. */
    assert(!(r_life == ACTIVE && r_gone >= r_id));
#ifdef SHOW_SECOND_REPLICA_OF_R
    assert(!(r_life == ACTIVE && r_id == R4));
#endif
#ifdef SHOW_SPLIT_BEHIND_A_REMOVAL
    assert(!(p_life == ACTIVE && !p_wide && p_again && r_gone == R4 && right == NOBODY));
#endif
}

/* ---- steps ---- */

/* P's replica here applies the split: the parent's record, the right half's and the end of its
 * rows, if it must not be born, are one batch. */
inline apply_split() {
    p_wide = false;
#ifdef SPLIT_FORGETS_REMOVAL
    r_life = ACTIVE; r_id = R3; right = R3;
#else
    if
    :: r_gone >= R3 -> right = NOBODY /* a later replica of it was here, and was removed */
    :: else -> r_life = ACTIVE; r_id = R3; right = R3
    fi
#endif
}

/* R's replica here applies its removal, or is told of it. One that is not born yet is told nothing:
 * it is born by the split, asks, and goes. */
inline learn_removal() {
    r_life = LEAVING;
    leaving_holds_right = true
}

inline delete_r() {
    r_gone = r_id;
    r_life = ABSENT;
    right = NOBODY;
    leaving_holds_right = false
}

inline delete_p() {
    p_life = ABSENT;
    left = NOBODY;
    leaving_holds_left = false;
#ifdef DELETES_BY_ITS_FIRST_SPAN
    right = NOBODY;
    leaving_holds_right = false
#else
    if
    :: p_wide -> right = NOBODY; leaving_holds_right = false
    :: else -> skip
    fi
#endif
}

/* A snapshot of P from before the split holds both spans. Destroying what it overlaps is one batch
 * with putting it in; nothing that is held may be overlapped. */
#ifdef SNAPSHOT_OVER_WHAT_IS_HELD
#define OLD_SNAPSHOT_FITS true
#else
#define OLD_SNAPSHOT_FITS (!RIGHT_IS_HELD && !leaving_holds_left)
#endif

inline restart() {
    leaving_holds_left = p_life == LEAVING;
#ifdef REGISTRY_FORGETS_THE_LEAVING
    leaving_holds_right = false
#else
    leaving_holds_right = (p_life == LEAVING && p_wide) || r_life == LEAVING
#endif
}

active proctype node() {
    do
    /* elsewhere */
    :: atomic { !split -> split = true }
    :: atomic { split && !r3_removed -> r3_removed = true }
    :: atomic { r3_removed && !r4_added -> r4_added = true }
    :: atomic { r4_added && !r4_removed -> r4_removed = true }
    :: atomic { !p_removed -> p_removed = true }
    :: atomic { p_removed && !p_added -> p_added = true; p_was_added_before_split = !split }

    /* P's replica here goes through its log: the split, if that came before its removal */
    :: atomic { p_life == ACTIVE && p_wide && split && (!p_again || p_was_added_before_split) ->
           apply_split(); check() }
    :: atomic { p_life == ACTIVE && !p_again && p_removed ->
           p_life = LEAVING;
           leaving_holds_left = true;
           leaving_holds_right = leaving_holds_right || p_wide;
           check() }
    :: atomic { p_life == LEAVING -> delete_p(); check() }

    /* R's replicas here */
    :: atomic { r_life == ACTIVE && ((r_id == R3 && r3_removed) || (r_id == R4 && r4_removed)) ->
           learn_removal(); check() }
    :: atomic { r_life == LEAVING -> delete_r(); check() }
    :: atomic { r4_added && r_life == ABSENT && r_gone < R4 && RIGHT_IS_FREE_FOR_BIRTH ->
           r_life = ACTIVE; r_id = R4; right = R4; check() }

    /* P's second replica comes by a snapshot */
    :: atomic { p_added && p_life == ABSENT && !p_again && split && !leaving_holds_left ->
           p_life = ACTIVE; p_again = true; p_wide = false; left = P; check() }
#ifdef OLD_SNAPSHOT
    :: atomic { p_added && p_was_added_before_split && p_life == ABSENT && !p_again &&
                OLD_SNAPSHOT_FITS ->
           p_life = ACTIVE; p_again = true; p_wide = true; left = P; right = P; check() }
#endif
#ifdef RESTARTS
    :: atomic { restart(); check() }
#endif
    od
}
