/* Which nodes beat to which (range/peers/beating.c). README.md says what is left out.
 *
 * At any time, a node may begin or cease to list the other, and one of its workers may hang or go
 * on. Once nothing has changed for a while, the right nodes must be heard and the others be silent.
 * Each name (-D) is a broken variant. */

#define PATIENCE 3             /* intervals of silence after which a node is away */
#define SETTLED (3 * PATIENCE) /* intervals without a change */

#define NOTHING 0
#define BEAT 1
#define ECHO 2

bool lists[2];    /* a descriptor here lists the other node */
bool hung[2];     /* one of its workers is */
bool joined[2];   /* that worker had joined the round before it hung */
byte answers[2];  /* intervals for which it still answers the other's beats */
byte silence[2] = PATIENCE; /* intervals since it heard the other */
byte sent[2];
byte calm;

#ifdef ANY_WORKER_BEATS
#define ALL_JOINED(n) true
#else
#define ALL_JOINED(n) (!hung[n] || joined[n])
#endif
#ifdef NO_ANSWERS
#define ANSWERS(n) false
#else
#define ANSWERS(n) (answers[n] > 0)
#endif
#ifdef ECHO_IS_ANSWERED
#define WANTS_ANSWER(kind) (kind != NOTHING)
#else
#define WANTS_ANSWER(kind) (kind == BEAT)
#endif

inline send(n) {
    if
    :: ALL_JOINED(n) && lists[n] -> sent[n] = BEAT
    :: ALL_JOINED(n) && !lists[n] && ANSWERS(n) -> sent[n] = ECHO
    :: else -> sent[n] = NOTHING
    fi;
    joined[n] = false
}

inline receive(n) {
    answers[n] = (WANTS_ANSWER(sent[1 - n]) -> PATIENCE : (answers[n] > 0 -> answers[n] - 1 : 0));
    silence[n] = (sent[1 - n] != NOTHING -> 0 : (silence[n] < PATIENCE -> silence[n] + 1 : PATIENCE))
}

inline check(n) {
    assert(!hung[1 - n] || calm <= PATIENCE || silence[n] == PATIENCE);
    assert(calm < SETTLED || !lists[n] || hung[0] || hung[1] || silence[n] == 0);
    assert(calm < SETTLED || lists[0] || lists[1] || sent[n] == NOTHING);
#ifdef SHOW_HEARD_BY_ECHOES
    assert(!(calm == SETTLED && sent[n] == ECHO));
#endif
}

#define CHANGES(n) \
    :: atomic { lists[n] = !lists[n]; calm = 0 } \
    :: atomic { hung[n] = !hung[n]; joined[n] = hung[n]; calm = 0 }

active proctype nodes() {
end:
    do
    CHANGES(0)
    CHANGES(1)
    :: atomic { send(0); send(1); receive(0); receive(1);
                calm = (calm < SETTLED -> calm + 1 : SETTLED);
                check(0); check(1) }
    od
}
