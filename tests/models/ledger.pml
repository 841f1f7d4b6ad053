/* Calls of a ledger race for one account (layers/ledger/calls/transfer.c, void.c, accounts.c). The other leg of
 * each transfer is the outside world's. A read is one snapshot, and a write is atomic. A write that
 * is refused names any one of its reasons, since each range judges only its own part.
 *
 * Shape (-D): one of IDS, ENDS, STEPS, FORCED, REVERSALS, CEILINGS and IMPORTS, which says what is
 * asked; OPERATORS, who each make so many CHANGES of the terms. Each other name is a broken
 * variant. */

#define CALLS 3 /* at most */
#define CEILING 2
#define ORIGINAL 2 /* the credit that reversals name */

#define PLAIN 0
#define PENDING 1 /* it has the id 0, and sets 1 aside */
#define POSTING 2 /* it may exceed what is held */
#define REVERSAL 3 /* the amount 0 asks for all that is left */
#define ADJUSTMENT 4 /* the amount 0 extends the deadline */
#define PART 5 /* a posting that keeps the rest held */

#define OPEN 0
#define FROZEN 1
#define CLOSED 2
#define IMPORTING 3

/* Outcomes, as bits. */
#define DONE 1
#define NO_FUNDS 2
#define OVER_CEILING 4
#define BAD_STATE 8
#define NOT_OPEN 16 /* the pending transfer */
#define EXCEEDS 32

#define NO_COUNTER 0
#define COUNTING 1
#define BOUNDED 2

typedef Terms {
    byte state;
    bit overdraft; /* the floor is -1 */
    byte ceiling
}

/* ---- the rows ---- */
Terms terms;
byte terms_version;
short available, held, counted;
byte record[CALLS]; /* by id: the outcome; 0: it has none */
bool was_authorized; /* before the calls began */
byte end_version;    /* 0: there is no end row. It has the next two lines. */
bool ended, is_extended, takes_late_posting;
short rest;
byte reversed;

/* ---- what is asked ---- */
byte id[CALLS], kind[CALLS];
short asked[CALLS];
bool forced[CALLS];

/* ---- what only the judge knows ---- */
bool is_under_way[CALLS];
byte was_true[CALLS]; /* the causes that have held since the call began */
byte told[CALLS];     /* by id */
byte late_postings;

#define SAME(a, b) (a.state == b.state && a.overdraft == b.overdraft && a.ceiling == b.ceiling)
#define COPY(to, from) to.state = from.state; to.overdraft = from.overdraft; to.ceiling = from.ceiling
#define FORGET(t) t.state = 0; t.overdraft = 0; t.ceiling = 0
#define IS_OPEN_PENDING ((was_authorized || (kind[0] == PENDING && record[0] == DONE)) && !ended)
#define AMOUNT(c) (kind[c] == REVERSAL && asked[c] == 0 -> reversed - ORIGINAL : asked[c])
#define POSTS(c) (kind[c] == POSTING || kind[c] == PART)
#define IS_STEP(c) (POSTS(c) || kind[c] == ADJUSTMENT)
#define ONLY_HOLDS(c) (kind[c] == PENDING || kind[c] == ADJUSTMENT)
#define END_VERSION(c) (IS_STEP(c) -> end_version : 0)
/* The changes of the posted and the held amount. */
#define POSTED(c, amount) (ONLY_HOLDS(c) -> 0 : amount)
#define HOLDS(c) \
    (ONLY_HOLDS(c) -> 0 - asked[c] : \
     (!POSTS(c) || IS_RELEASED -> 0 : (kind[c] == PART && rest + asked[c] > 0 -> asked[c] : 0 - rest)))
#ifdef LATE_POSTING_RELEASES
#define IS_RELEASED false
#else
#define IS_RELEASED ended
#endif
#ifdef FORCE_PASSES_A_CLOSE
#define IS_SHUT(t, c) (t.state >= CLOSED && !forced[c])
#else
#define IS_SHUT(t, c) (t.state >= CLOSED)
#endif
#define STATE_FORBIDS(t, c, amount) \
    ((kind[c] != ADJUSTMENT || amount < 0) && \
     (IS_SHUT(t, c) || (t.state == FROZEN && amount < 0 && !forced[c])))
#define LACKS(t, c, change) (!forced[c] && change < 0 && available + change < -t.overdraft)
#define PASSES(t, c, posted, amount) \
    (!forced[c] && t.ceiling == BOUNDED && POSTED(c, amount) > 0 && posted + amount > CEILING)
#define IS_TOO_MUCH(c) \
    ((kind[c] == REVERSAL && (AMOUNT(c) == 0 || reversed - AMOUNT(c) > ORIGINAL)) || \
     (kind[c] == ADJUSTMENT && asked[c] > rest))
#define ORIGINAL_FORBIDS(c) \
    (IS_STEP(c) && !IS_OPEN_PENDING && !(forced[c] && takes_late_posting) -> NOT_OPEN : \
     (IS_TOO_MUCH(c) -> EXCEEDS : 0))
#define CAUSES(c) \
    (ORIGINAL_FORBIDS(c) | (STATE_FORBIDS(terms, c, AMOUNT(c)) -> BAD_STATE : 0) | \
     (LACKS(terms, c, POSTED(c, AMOUNT(c)) - HOLDS(c)) -> NO_FUNDS : 0) | \
     (PASSES(terms, c, available + held, AMOUNT(c)) -> OVER_CEILING : 0))
#define NOTE(c) was_true[c] = (is_under_way[c] -> was_true[c] | CAUSES(c) : 0)

inline after_write() {
    assert(held >= 0 && held == (IS_OPEN_PENDING -> rest : 0));
    assert(late_postings <= 1);
    assert(terms.state != CLOSED || (available == 0 && held == 0));
    assert(terms.ceiling != BOUNDED || counted == available + held);
    assert(reversed <= ORIGINAL);
    NOTE(0);
    NOTE(1);
    NOTE(2)
}

inline answer(outcome) {
    assert(told[id[me]] == 0 || told[id[me]] == outcome);
    told[id[me]] = outcome;
    is_under_way[me] = false;
    was_true[me] = 0;
    FORGET(used);
    amount = 0;
    holds = 0;
    seen = 0;
    cause = 0;
    sent_after = 0;
    goto end_answered
}

#ifdef RECORD_IS_PUT
#define ID_IS_TAKEN false
#else
#define ID_IS_TAKEN (record[id[me]] != 0)
#endif
#ifdef TERMS_ARE_NOT_GUARDED
#define TERMS_DIFFER false
#else
#define TERMS_DIFFER (!SAME(used, terms))
#endif
/* The end row is inserted if none was seen, and is otherwise guarded by its version. */
#ifdef POSTING_PUTS_THE_END
#define END_DIFFERS false
#elif defined(LATER_STEP_IS_NOT_GUARDED)
#define END_DIFFERS (seen == 0 && END_VERSION(me) > 0)
#else
#define END_DIFFERS (seen != END_VERSION(me))
#endif
#ifdef REVERSED_HAS_NO_BOUND
#define REVERSES_TOO_MUCH false
#else
#define REVERSES_TOO_MUCH (kind[me] == REVERSAL && reversed - amount > ORIGINAL)
#endif

/* Rule 4. */
#ifdef EQUAL_TERMS_WILL_DO
#define TERMS_HAVE_LASTED true
#else
#define TERMS_HAVE_LASTED (terms_version <= sent_after)
#endif
#ifdef OLD_TERMS_WILL_DO
#define TERMS_WERE_RIGHT true
#else
#define TERMS_WERE_RIGHT SAME(used, terms)
#endif
#ifdef OTHER_LEGS_WILL_DO
#define LEGS_WERE_RIGHT true
#else
#define LEGS_WERE_RIGHT (amount == AMOUNT(me))
#endif
#ifdef OTHER_END_WILL_DO
#define END_WAS_RIGHT true
#else
#define END_WAS_RIGHT (seen == END_VERSION(me))
#endif
#define REFUSAL_STANDS (TERMS_HAVE_LASTED && TERMS_WERE_RIGHT && LEGS_WERE_RIGHT && END_WAS_RIGHT)

inline take_step() {
    end_version++;
    late_postings = late_postings + ended;
    ended = ended || kind[me] == POSTING;
#ifndef LATE_POSTING_LEAVES_NO_MARK
    takes_late_posting = false;
#endif
    is_extended = is_extended || amount == 0
}

proctype call(byte me) {
    Terms used;
    short amount, holds;
    byte cause, sent_after, seen;
    atomic {
        is_under_way[me] = true;
        NOTE(me);
        if
        :: goto read
        :: kind[me] != REVERSAL && !ORIGINAL_FORBIDS(me) -> /* a posting has read its original */
            amount = asked[me];
            holds = HOLDS(me);
            seen = END_VERSION(me);
#ifdef CEILINGS
            if :: used.ceiling = NO_COUNTER :: used.ceiling = COUNTING :: used.ceiling = BOUNDED fi;
#else
            if :: used.state = OPEN :: used.state = FROZEN fi;
            if :: used.overdraft = 0 :: used.overdraft = 1 fi;
#endif
            sent_after = terms_version;
            if
            :: !STATE_FORBIDS(used, me, amount) -> goto book
#ifdef GUESS_DECLINES
            :: else -> cause = BAD_STATE; goto decline
#else
            :: else -> goto read
#endif
            fi
        fi
    }
book:
    atomic {
        if
        :: ID_IS_TAKEN || TERMS_DIFFER || END_DIFFERS || REVERSES_TOO_MUCH -> cause = 0
        :: LACKS(used, me, POSTED(me, amount) - holds) -> cause = NO_FUNDS
        :: PASSES(used, me, counted, amount) -> cause = OVER_CEILING
        :: else ->
            assert(record[id[me]] == 0 && CAUSES(me) == 0 && amount == AMOUNT(me));
            record[id[me]] = DONE;
            available = available + POSTED(me, amount) - holds;
            held = held + holds;
            counted = (used.ceiling != NO_COUNTER -> counted + POSTED(me, amount) : counted);
            rest = rest + holds;
            if
            :: IS_STEP(me) -> take_step()
            :: else
            fi;
            reversed = (kind[me] == REVERSAL -> reversed - amount : reversed);
            after_write();
            answer(DONE)
        fi
    }
read:
    atomic {
#ifndef IMPORTING_DECLINES
        record[id[me]] != 0 || terms.state != IMPORTING; /* rule 5: it is repeated until then */
#endif
        if
        :: record[id[me]] != 0 -> answer(record[id[me]])
        :: else
        fi;
        if
        :: ORIGINAL_FORBIDS(me) -> cause = ORIGINAL_FORBIDS(me)
        :: !ORIGINAL_FORBIDS(me) && STATE_FORBIDS(terms, me, AMOUNT(me)) -> cause = BAD_STATE
        :: else -> cause = (REFUSAL_STANDS -> cause : 0)
        fi;
        COPY(used, terms);
        amount = AMOUNT(me);
        holds = HOLDS(me);
        seen = END_VERSION(me);
        sent_after = terms_version;
        if
        :: cause == 0 -> goto book
        :: else
        fi
    }
decline:
    atomic {
        assert(was_true[me] & cause);
#ifdef SHOW_DECLINE_AT_THE_CEILING
        assert(cause != OVER_CEILING);
#endif
        if
#ifdef DECLINE_IS_NOT_RECORDED
        :: answer(cause)
#else
        :: record[id[me]] == 0 -> record[id[me]] = cause; answer(cause)
        :: else -> cause = 0; goto read
#endif
        fi
    }
end_answered:
    false
}

#ifdef VOID_PUTS_THE_END
#define VOID_IS_REFUSED false
#elif defined(STEPS_HAVE_THEIR_OWN_ROW)
#define VOID_IS_REFUSED (ended || (!is_released && seen != end_version))
#else
#define VOID_IS_REFUSED (seen != end_version)
#endif
#ifdef EXPIRY_TRUSTS_ITS_INDEX
#define IS_DUE true
#else
#define IS_DUE (!is_extended)
#endif

/* Or an expiry. It ignores the terms. A router of 0.5.0 knows only the record's amount, and gives
 * up if it finds an end row. */
proctype void(bool expires; bool is_released) {
    byte seen, amount;
end_read:
    atomic {
        IS_OPEN_PENDING && (!expires || IS_DUE) && (!is_released || end_version == 0);
        seen = end_version;
        amount = (is_released -> 1 : rest)
    }
    atomic {
        if
        :: VOID_IS_REFUSED -> seen = 0; amount = 0; goto end_read
        :: else ->
            assert(!expires || !is_extended);
            ended = true;
            end_version++;
            takes_late_posting = expires;
            held = held - amount;
            available = available + amount;
            after_write()
        fi
    }
}

#ifdef CLOSE_GUARDS_NO_AMOUNT
#define IS_STILL_EMPTY true
#elif defined(CLOSE_GUARDS_ONLY_AVAILABLE)
#define IS_STILL_EMPTY (available == 0)
#else
#define IS_STILL_EMPTY (available == 0 && held == 0)
#endif
#ifdef CHANGE_IS_NOT_GUARDED
#define IS_UNCHANGED true
#else
#define IS_UNCHANGED (terms_version == version)
#endif

/* Each round is one read and one write. The first of a new ceiling only begins the counting. */
proctype operator() {
    Terms wanted;
    byte version, rounds;
    short lacking, posted;
    bool adds;
end_round:
    atomic {
        rounds < CHANGES && terms.state < CLOSED -> rounds++;
        COPY(wanted, terms);
        version = terms_version;
        if
        :: available == 0 && held == 0 -> wanted.state = CLOSED
#ifdef CEILINGS
#ifdef CEILING_IN_ONE_WRITE
        :: terms.ceiling == NO_COUNTER ->
#else
        :: terms.ceiling == NO_COUNTER -> wanted.ceiling = COUNTING
        :: terms.ceiling == COUNTING ->
#endif
            wanted.ceiling = BOUNDED;
            adds = true;
            posted = available + held;
            lacking = posted - counted
        :: terms.ceiling != NO_COUNTER -> wanted.ceiling = NO_COUNTER
#else
        :: wanted.state = (terms.state == OPEN -> FROZEN : OPEN)
        :: wanted.overdraft = !terms.overdraft
#endif
        fi
    }
    atomic {
        if
        :: IS_UNCHANGED && (wanted.state != CLOSED || IS_STILL_EMPTY) ->
            COPY(terms, wanted);
            terms_version++;
#ifdef CEILING_PUTS_THE_COUNTER
            counted = (adds -> posted : counted);
#else
            counted = counted + lacking;
#endif
            counted = (terms.ceiling == NO_COUNTER -> 0 : counted);
            after_write()
        :: else
        fi;
        FORGET(wanted);
        version = 0;
        lacking = 0;
        posted = 0;
        adds = false;
        goto end_round
    }
}

/* It brings the history, in which the id 0 was paid, and then seals the account. */
proctype importer() {
    atomic { assert(record[0] == 0); record[0] = DONE; available++; terms_version++; after_write() }
    atomic { terms.state = OPEN; terms_version++; after_write() }
}

#define ASK(c, its_id, its_kind, amount) id[c] = its_id; kind[c] = its_kind; asked[c] = amount

init {
    byte i;
    atomic {
#ifdef IDS
        ASK(0, 0, PLAIN, -1);
        ASK(1, 0, PLAIN, -1);
        ASK(2, 2, PLAIN, 1);
#endif
#ifdef IMPORTS
        ASK(0, 0, PLAIN, 1);
        ASK(1, 0, PLAIN, 1);
        ASK(2, 2, PLAIN, -1);
        terms.state = IMPORTING;
        run importer();
#endif
#ifdef ENDS
        ASK(0, 0, PENDING, -1);
        ASK(1, 1, POSTING, -1);
        if :: ASK(2, 2, POSTING, -1) :: ASK(2, 2, PLAIN, 1) fi;
        if :: terms.overdraft = 1 :: available = 1 fi;
        run void(false, false);
#endif
#ifdef STEPS
        if :: ASK(0, 0, ADJUSTMENT, -1) :: ASK(0, 0, ADJUSTMENT, 0) fi;
        if :: ASK(1, 1, ADJUSTMENT, 1) :: ASK(1, 1, PART, -1) :: ASK(1, 1, PLAIN, 1) fi;
        ASK(2, 2, POSTING, -2);
        if :: run void(true, false) :: run void(false, true) fi;
#endif
#ifdef FORCED
        ASK(0, 0, POSTING, -1);
        if :: ASK(1, 1, PART, -2) :: ASK(1, 1, PLAIN, -1) fi;
        if :: ASK(2, 2, PLAIN, 1) :: ASK(2, 2, PLAIN, -1) fi;
        forced[0] = true;
        forced[1] = true;
        run void(true, false);
#endif
#if defined(STEPS) || defined(FORCED)
        was_authorized = true;
        rest = 1;
        held = 1;
        if :: available = 0 :: available = 1 fi;
#endif
#ifdef REVERSALS
        ASK(0, 0, REVERSAL, 0);
        ASK(1, 1, REVERSAL, -1);
        if :: ASK(2, 2, REVERSAL, -2) :: ASK(2, 2, PLAIN, -1) :: ASK(2, 2, PLAIN, 2) fi;
        available = ORIGINAL;
#endif
#ifdef CEILINGS
        ASK(0, 0, PLAIN, 2);
        ASK(1, 1, PLAIN, -1);
        available = 1;
#else
        run call(2);
#endif
        run call(0);
        run call(1);
        for (i : 1 .. OPERATORS) { run operator() }
    }
}
