/* Amounts that a ledger chooses (layers/ledger/calls/chooser.c). Two purchases take PRICE from promotional
 * credit first, and the rest from cash, while other transfers change both accounts without end.
 *
 * A write that is done is one step, as escrow.pml and transactions.pml justify. A write with
 * several failing bounds may hear of any. Its guards are judged before its bounds. */
#define CALLS 2
#define PRICE 2
#define BALANCE_MAX 3
#define OPTIMISTIC_WRITES 1
#define NOBODY CALLS

#define RIGHT (promo < PRICE -> promo : PRICE)
#define MAY_WRITE(c) (holder == NOBODY || holder == c)

mtype = { READS, WRITES, LOCKS, ENDED };

byte promo = 1, cash = 1;
byte holder = NOBODY; /* of the locks for update */

typedef Call {
    mtype step = READS;
    byte taken, writes;
    bool is_stale;    /* promo has a newer version than the one that it has read */
    bool has_locked;  /* for its next write; a change of leaders may have dropped the locks */
    bool was_pinned;  /* its last write guarded promo's version */
    bool was_refused; /* that write met the floor of cash */
    bool was_short;   /* for the judge: at some moment, both accounts together lacked the price */
};
Call calls[CALLS];
byte elections;

inline note_change(of_promo) {
    calls[0].is_stale = calls[0].is_stale || of_promo;
    calls[1].is_stale = calls[1].is_stale || of_promo;
    calls[0].was_short = calls[0].was_short || promo + cash < PRICE;
    calls[1].was_short = calls[1].was_short || promo + cash < PRICE
}

inline release(c) {
    calls[c].has_locked = false;
    holder = (holder == c -> NOBODY : holder)
}

#ifdef ANY_REFUSAL_DECLINES
#define STANDS(c) true
#elif defined(EQUAL_AMOUNTS_WILL_DO)
#define STANDS(c) (calls[c].was_pinned || calls[c].taken == RIGHT)
#else
#define STANDS(c) (calls[c].was_pinned || !calls[c].is_stale)
#endif

#ifdef NEVER_LOCKS
#define MUST_LOCK(c) false
#else
#define MUST_LOCK(c) (calls[c].writes >= OPTIMISTIC_WRITES && !calls[c].has_locked)
#endif

#ifdef LOCKS_ARE_TRUSTED
#define GUARDS(c) (calls[c].taken == 0 && !calls[c].has_locked)
#elif defined(EMPTY_SOURCE_IS_NOT_GUARDED)
#define GUARDS(c) calls[c].has_locked
#else
#define GUARDS(c) (calls[c].taken == 0 || calls[c].has_locked)
#endif

#ifdef ADD_HAS_NO_MAXIMUM
#define HAS_MAXIMUM(c) false
#else
#define HAS_MAXIMUM(c) (calls[c].taken > 0 && calls[c].taken < PRICE)
#endif

#define GUARD_FAILS(c) (GUARDS(c) && calls[c].is_stale)
#define PROMO_FAILS(c) (promo < calls[c].taken || (HAS_MAXIMUM(c) && promo > calls[c].taken))
#define CASH_FAILS(c) (cash < PRICE - calls[c].taken)

inline read(c) {
    if
    :: calls[c].was_refused && STANDS(c) ->
        assert(calls[c].was_short); /* losing a race is no decline */
        calls[c].step = ENDED;
        release(c)
    :: else ->
        calls[c].taken = RIGHT;
        calls[c].step = (MUST_LOCK(c) -> LOCKS : WRITES)
    fi;
    calls[c].is_stale = false;
    calls[c].was_refused = false
}

inline write(c) {
    calls[c].writes++;
    assert(calls[c].writes <= OPTIMISTIC_WRITES + 1 + elections); /* it does not starve */
    calls[c].was_pinned = calls[c].has_locked;
    calls[c].step = READS;
    if
    :: GUARD_FAILS(c) || PROMO_FAILS(c)
    :: !GUARD_FAILS(c) && CASH_FAILS(c) -> calls[c].was_refused = true
    :: else ->
        assert(calls[c].taken == RIGHT); /* at the transfer's own version */
        promo = promo - calls[c].taken;
        cash = cash - (PRICE - calls[c].taken);
        note_change(calls[c].taken > 0);
        calls[c].step = ENDED
    fi;
    release(c)
}

inline step_of(c) {
    if
    :: calls[c].step == READS -> read(c)
    :: calls[c].step == WRITES && MAY_WRITE(c) -> write(c)
    :: calls[c].step == LOCKS && holder == NOBODY ->
        holder = c;
        calls[c].has_locked = true;
        calls[c].step = READS
    fi
}

active proctype world() {
    do
    :: atomic { step_of(0) }
    :: atomic { step_of(1) }
    :: atomic { holder == NOBODY && promo < BALANCE_MAX -> promo++; note_change(true) }
    :: atomic { holder == NOBODY && promo > 0 -> promo--; note_change(true) }
    :: atomic { holder == NOBODY && cash < BALANCE_MAX -> cash++ }
    :: atomic { holder == NOBODY && cash > 0 -> cash--; note_change(false) }
    :: atomic { holder != NOBODY && elections < ELECTIONS -> elections++; holder = NOBODY }
    od
}
