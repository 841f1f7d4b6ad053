/* Calls of a ledger race for one account (ledger/transfer.c, void.c, accounts.c). The other leg of
 * each transfer is the outside world's. A read is one snapshot, and a write is atomic. A write that
 * is refused names any one of its reasons, since each range judges only its own part.
 *
 * Shape (-D): one of IDS, ENDS, REVERSALS, CEILINGS and IMPORTS, which says what is asked;
 * OPERATORS, who each make so many CHANGES of the terms. Each other name is a broken variant. */

#define CALLS 3 /* at most */
#define CEILING 2
#define ORIGINAL 2 /* the credit that reversals name */

#define PLAIN 0
#define PENDING 1 /* it has the id 0, and sets 1 aside */
#define POSTING 2
#define REVERSAL 3 /* the amount 0 asks for all that is left */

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
bool ended;
byte reversed;

/* ---- what is asked ---- */
byte id[CALLS], kind[CALLS];
short asked[CALLS];

/* ---- what only the judge knows ---- */
bool is_under_way[CALLS];
byte was_true[CALLS]; /* the causes that have held since the call began */
byte told[CALLS];     /* by id */

#define SAME(a, b) (a.state == b.state && a.overdraft == b.overdraft && a.ceiling == b.ceiling)
#define COPY(to, from) to.state = from.state; to.overdraft = from.overdraft; to.ceiling = from.ceiling
#define FORGET(t) t.state = 0; t.overdraft = 0; t.ceiling = 0
#define IS_OPEN_PENDING (kind[0] == PENDING && record[0] == DONE && !ended)
#define AMOUNT(c) (kind[c] == REVERSAL && asked[c] == 0 -> reversed - ORIGINAL : asked[c])
#define STATE_FORBIDS(t, amount) (t.state >= CLOSED || (t.state == FROZEN && amount < 0))
#define LACKS(t, c, amount) (kind[c] != POSTING && amount < 0 && available + amount < -t.overdraft)
#define PASSES(t, posted, amount) (t.ceiling == BOUNDED && amount > 0 && posted + amount > CEILING)
#define ORIGINAL_FORBIDS(c) \
    (kind[c] == POSTING && !IS_OPEN_PENDING -> NOT_OPEN : \
     (kind[c] == REVERSAL && (AMOUNT(c) == 0 || reversed - AMOUNT(c) > ORIGINAL) -> EXCEEDS : 0))
#define CAUSES(c) \
    (ORIGINAL_FORBIDS(c) | (STATE_FORBIDS(terms, AMOUNT(c)) -> BAD_STATE : 0) | \
     (LACKS(terms, c, AMOUNT(c)) -> NO_FUNDS : 0) | \
     (PASSES(terms, available + held, AMOUNT(c)) -> OVER_CEILING : 0))
#define NOTE(c) was_true[c] = (is_under_way[c] -> was_true[c] | CAUSES(c) : 0)

inline after_write() {
    assert(held == IS_OPEN_PENDING);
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
#ifdef POSTING_PUTS_THE_END
#define HAS_ENDED false
#else
#define HAS_ENDED (kind[me] == POSTING && ended)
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

proctype call(byte me) {
    Terms used;
    short amount;
    byte cause, sent_after;
    atomic {
        is_under_way[me] = true;
        NOTE(me);
        if
        :: goto read
        :: kind[me] != REVERSAL && !ORIGINAL_FORBIDS(me) -> /* a posting has read its original */
            amount = asked[me];
#ifdef CEILINGS
            if :: used.ceiling = NO_COUNTER :: used.ceiling = COUNTING :: used.ceiling = BOUNDED fi;
#else
            if :: used.state = OPEN :: used.state = FROZEN fi;
            if :: used.overdraft = 0 :: used.overdraft = 1 fi;
#endif
            sent_after = terms_version;
            if
            :: !STATE_FORBIDS(used, amount) -> goto book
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
        :: ID_IS_TAKEN || TERMS_DIFFER || HAS_ENDED || REVERSES_TOO_MUCH -> cause = 0
        :: LACKS(used, me, amount) -> cause = NO_FUNDS
        :: PASSES(used, counted, amount) -> cause = OVER_CEILING
        :: else ->
            assert(record[id[me]] == 0 && CAUSES(me) == 0 && amount == AMOUNT(me));
            record[id[me]] = DONE;
            if
            :: kind[me] == PENDING -> available--; held++
            :: kind[me] == POSTING -> held--; ended = true
            :: else -> available = available + amount
            fi;
            if
            :: kind[me] != PENDING && used.ceiling != NO_COUNTER -> counted = counted + amount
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
        :: !ORIGINAL_FORBIDS(me) && STATE_FORBIDS(terms, AMOUNT(me)) -> cause = BAD_STATE
        :: else -> cause = (TERMS_HAVE_LASTED && TERMS_WERE_RIGHT && LEGS_WERE_RIGHT -> cause : 0)
        fi;
        COPY(used, terms);
        amount = AMOUNT(me);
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

/* Or an expiry. It ignores the terms. */
proctype void() {
end_read:
    IS_OPEN_PENDING;
    atomic {
        if
#ifndef VOID_PUTS_THE_END
        :: ended
#endif
        :: else -> ended = true; held--; available++; after_write()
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
        run void();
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
