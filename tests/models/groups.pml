/* A group of two members over two ranges (txn/group/group.h). Each member adds 1 to a counter in
 * range 0 and hears the sum, and inserts a row in range 1, which keeps its request record. Range 0
 * is the group's anchor. A range may leave out any member, and either may refuse it.
 *
 * The owner and a recoverer may each stop anywhere. A second recoverer knows no groups. Member 0
 * may also be sent through another router, where it is one atomic write. How timestamps order
 * reads is transactions.pml's matter. Groups never release before the anchor has the outcome.
 *
 * With GUARDED, both members put one row under the guard that it is absent, as two reservations of
 * one hold do. A third recoverer knows groups, but cannot read a verdict that a guard has refused.
 *
 * Shape (-D): LIMIT, GUARDED. Each other name is a broken variant. */

mtype = { NONE, PREWRITTEN, COMMITTED, ENDED, OUT, DONE, REFUSED };

byte now;
mtype part[2] = NONE;
byte stamp[2];              /* the last of the part's block */
mtype verdict[4] = OUT;     /* of range r on member m: [2 * r + m] */
byte sum[2];                /* range 0's results */
bool follows;               /* its verdict on member 1 counts on member 0 */
mtype fate[2] = OUT;        /* the decision, a function of the verdicts */
byte commit_stamp;

byte counter, adds[2], rows[2], result[2], version[2], other_version;
mtype record[2] = NONE, told[2] = NONE;
byte told_sum[2];
bool owner_decided, owner_told, retried;
bool found[2], missing;     /* by the recoverer */
bool limit_raised;          /* the other router finds room that the group may not have had */

bool by_guard[2];           /* part of the decision: the reason of a refusal */
bool told_guard[2], recorded_guard[2];

#define LOCKED(r) (part[r] == PREWRITTEN)
#define AT_REST (!LOCKED(0) && !LOCKED(1))

inline check_member(m) {
    assert(adds[m] <= 1 && rows[m] <= 1);
    assert(version[m] == 0 || version[m] != other_version);
    assert(!AT_REST || (adds[m] == rows[m] && (rows[m] == 1) == (record[m] == DONE)));
    assert(!AT_REST || told[m] == NONE || told[m] == record[m]);
    assert(!AT_REST || told[m] != DONE || told_sum[m] == result[m]);
    assert(!AT_REST || record[m] != REFUSED || counter == LIMIT || limit_raised ||
           verdict[2 + m] == REFUSED);
#ifdef GUARDED
    assert(rows[0] + rows[1] <= 1);
    assert(!AT_REST || told[m] != REFUSED || told_guard[m] == recorded_guard[m]);
    assert(told[m] != REFUSED || told_guard[m] == (verdict[2 + m] == REFUSED));
    assert(!AT_REST || told[m] != REFUSED || !told_guard[m] || rows[1 - m] == 1);
#endif
}

inline check() {
    check_member(0);
    check_member(1);
#ifdef SHOW_A_FAILED_GUARD
    assert(!(AT_REST && told[1] == REFUSED && told_guard[1] && verdict[1] == REFUSED));
#endif
#ifdef SHOW_MIXED_FATES
    assert(!(AT_REST && told[0] == NONE && told[1] == DONE));
#endif
}

/* ---- the ranges ---- */

inline take_block(r) {
#ifdef ONE_TIMESTAMP_FOR_ALL
    now++;
#else
    now = now + 2;
#endif
    stamp[r] = now;
    part[r] = PREWRITTEN
}

inline judge_add(m, before) {
    if
    :: before < LIMIT -> verdict[m] = DONE; sum[m] = before + 1
    :: before >= LIMIT -> verdict[m] = REFUSED
    :: skip
    fi
}

inline judge_insert(m) {
    if
#ifdef GUARDED
#ifdef GUARD_IGNORES_EARLIER_MEMBERS
    :: record[m] == NONE && rows[1 - m] == 0 -> verdict[2 + m] = DONE
#else
    :: record[m] == NONE && rows[1 - m] == 0 && verdict[2] != DONE -> verdict[2 + m] = DONE
#endif
#ifdef GUARD_SEES_EARLIER_MEMBERS
    :: record[m] == NONE && verdict[2] == DONE -> verdict[2 + m] = REFUSED
#endif
    :: record[m] == NONE && rows[1 - m] == 1 -> verdict[2 + m] = REFUSED
#elif defined(MEMBER_IGNORES_ITS_RECORD)
    :: verdict[2 + m] = DONE
#else
    :: record[m] == NONE -> verdict[2 + m] = DONE
    :: record[m] == NONE -> verdict[2 + m] = REFUSED
#endif
    :: skip
    fi
}

inline add(m) {
    counter++; adds[m]++; result[m] = counter
}

inline release_add(m) {
    if
    :: fate[m] == DONE -> add(m); version[m] = commit_stamp - 1 + m
    :: else
    fi
}

inline release_insert(m, outcome) {
    if
    :: outcome == DONE -> rows[m]++; record[m] = DONE
    :: outcome == REFUSED && verdict[2 + m] != OUT -> /* the lock has its id */
       record[m] = REFUSED; recorded_guard[m] = by_guard[m]
    :: else
    fi
}

/* ---- the coordinators ---- */

inline rank_refusals(guards_first) {
    by_guard[0] = (verdict[2] == REFUSED && (guards_first || verdict[0] != REFUSED));
    by_guard[1] = (verdict[3] == REFUSED && (guards_first || verdict[1] != REFUSED))
}

inline decide() {
#ifdef ADD_REFUSES_BEFORE_THE_GUARD
    rank_refusals(false);
#else
    rank_refusals(true);
#endif
    commit_stamp = (stamp[0] > stamp[1] -> stamp[0] : stamp[1]);
    fate[0] = (verdict[2] == OUT -> OUT : verdict[0]);
    fate[0] = (verdict[2] == REFUSED && verdict[0] != OUT -> REFUSED : fate[0]);
    fate[1] = (verdict[3] == OUT -> OUT : verdict[1]);
#ifdef REFUSED_WITHOUT_ITS_ANCHOR
    fate[1] = (verdict[1] == REFUSED -> REFUSED : fate[1]);
#endif
#ifndef FOLLOWS_THE_LEFT_OUT
    fate[1] = (follows && fate[0] != DONE -> OUT : fate[1]);
#endif
    fate[1] = (verdict[3] == REFUSED && verdict[1] != OUT -> REFUSED : fate[1])
}

inline tell(m) {
    if
    :: fate[m] != OUT -> told[m] = fate[m]; told_sum[m] = sum[m]; told_guard[m] = by_guard[m]
    :: else
    fi
}

/* Even a refused member holds its request at its anchor. */
#ifdef REFUSAL_HOLDS_NO_REQUEST
#define REQUEST_HELD (LOCKED(1) && verdict[2] == DONE && verdict[0] != REFUSED)
#else
#define REQUEST_HELD (LOCKED(1) && verdict[2] != OUT)
#endif
#ifdef GUARDED
#define ROW_TAKEN (rows[1] == 1 || (LOCKED(1) && verdict[3] == DONE))
#else
#define ROW_TAKEN false
#endif
#ifdef OLD_RECOVERER_READS_GUARDS
#define OLD_RECOVERER_DECIDES true
#else
#define OLD_RECOVERER_DECIDES (verdict[2] != REFUSED && verdict[3] != REFUSED)
#endif
#define COUNTER_HELD (LOCKED(0) && (verdict[0] == DONE || verdict[1] == DONE))

inline recover(r) {
    if
    :: LOCKED(r) -> found[r] = true
    :: part[r] == NONE || part[r] == ENDED -> part[r] = ENDED; missing = true
    fi
}

init {
    do
    :: atomic { part[0] == NONE -> take_block(0); judge_add(0, counter);
           follows = (verdict[0] == DONE); judge_add(1, counter + follows) }
    :: atomic { part[1] == NONE -> take_block(1); judge_insert(0); judge_insert(1) }
    :: atomic { !owner_decided && stamp[0] > 0 && stamp[1] > 0 ->
           owner_decided = true; owner_told = true; decide(); tell(0); tell(1); check() }
    :: atomic { !owner_decided -> owner_decided = true } /* it gives up */
    :: atomic { recover(0) }
    :: atomic { recover(1) }
    /* FINISH */
    :: atomic { LOCKED(0) && (owner_told || (found[0] && found[1])) ->
           decide(); part[0] = COMMITTED; release_add(0); release_add(1); check() }
#ifdef GUARDED
    :: atomic { LOCKED(0) && found[0] && found[1] && OLD_RECOVERER_DECIDES -> decide();
           rank_refusals(false); part[0] = COMMITTED; release_add(0); release_add(1); check() }
#endif
    :: atomic { part[0] != COMMITTED && (missing || (owner_decided && !owner_told)) ->
           part[0] = ENDED; check() }
    /* RELEASE */
    :: atomic { part[0] == COMMITTED && LOCKED(1) ->
           part[1] = ENDED; release_insert(0, fate[0]); release_insert(1, fate[1]); check() }
    :: atomic { part[0] == ENDED -> part[1] = ENDED; check() }
#ifdef RELEASES_WITHOUT_THE_DECISION
    :: atomic { part[0] == COMMITTED && LOCKED(1) -> part[1] = ENDED;
           release_insert(0, verdict[2]); release_insert(1, verdict[3]); check() }
#endif
    /* The other router, and a write of other keys. */
    :: atomic { !retried && record[0] == NONE && !REQUEST_HELD && !COUNTER_HELD && !ROW_TAKEN ->
           retried = true; limit_raised = true; add(0); release_insert(0, DONE); check() }
    :: atomic { other_version == 0 -> now++; other_version = now; check() }
    od
}
