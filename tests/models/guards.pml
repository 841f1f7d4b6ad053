/* Payments in groups that guard a flag which they do not change, and add to one fee account
 * (txn/group/keys.c, judge.c). The flag lies in one range, and the fee account in another. Each
 * group has one payment, as its first or its second member.
 *
 * A freeze sets the flag. It is a command of that range alone, or the other member of group 0, in
 * which case the fee account's range may refuse it. How groups are decided and recovered is
 * groups.pml's matter, and how open adds become versions is escrow.pml's.
 *
 * The fee account has room for one open add under an entry from before cluster version 8, and for
 * two from then on. Its range has two replicas, which hear of that version at different times.
 *
 * Shape (-D): GROUPS. Each other name is a broken variant. */

#define FLAG 0
#define FEE 1
#define AT(g, r) (2 * (g) + (r))

mtype = { OUT, DONE, REFUSED };

byte now;
byte stamp[2 * GROUPS];             /* the last of the part's block; 0: it is not prewritten */
mtype verdict[2 * GROUPS] = OUT;    /* on the payment */
bool pays_second[GROUPS];           /* else the payment is the group's first member */
byte paid_at[GROUPS];

bool reads[GROUPS];                 /* the group's lock for reading */
byte readers;
bool freeze_is_member, freeze_locked, freeze_waits;
byte frozen_at;

byte open_adds;
bool knows_8[2];                    /* the leader of the fee account's range, and its follower */

#define IS_COMMITTED(g) (stamp[AT(g, FLAG)] > 0 && stamp[AT(g, FEE)] > 0)
#define LAST_OF(g) \
    (stamp[AT(g, FLAG)] > stamp[AT(g, FEE)] -> stamp[AT(g, FLAG)] : stamp[AT(g, FEE)])
#define IS_PAID(g) (verdict[AT(g, FLAG)] == DONE && verdict[AT(g, FEE)] == DONE)

inline check() {
    byte i;
    for (i : 0 .. GROUPS - 1) {
        /* The guard holds at the commit. */
        assert(paid_at[i] == 0 || frozen_at == 0 || paid_at[i] < frozen_at);
        /* It refuses only for a freeze that is committed. */
        assert(verdict[AT(i, FLAG)] != REFUSED || frozen_at > 0)
    }
    i = 0;
#ifdef SHOW_SHARED_LOCKS
    assert(readers < 2 || open_adds < 2);
#endif
}

/* ---- the flag's range ---- */

inline lock_for_reading(g) {
#ifndef GUARD_TAKES_NO_LOCK
    reads[g] = true; readers++;
#endif
    verdict[AT(g, FLAG)] = DONE
}

#ifdef GUARD_IGNORES_WRITERS
#define MEETS_WRITER(g) (g == 0 && freeze_locked)
#elif defined(GUARD_IGNORES_EARLIER_MEMBERS)
#define MEETS_WRITER(g) (g != 0 && freeze_locked)
#else
#define MEETS_WRITER(g) freeze_locked
#endif

/* The leader withdraws the members that would overtake a waiting write. */
#ifdef GROUPS_OVERTAKE
#define IS_BARRED false
#else
#define IS_BARRED freeze_waits
#endif

inline judge_guard(g) {
    if
    :: MEETS_WRITER(g) || IS_BARRED
    :: !MEETS_WRITER(g) && !IS_BARRED && frozen_at > 0 -> verdict[AT(g, FLAG)] = REFUSED
    :: else -> assert(!freeze_waits); lock_for_reading(g) /* so the freeze does not starve */
    fi
}

/* Its own group's lock for reading is not in its way. */
inline judge_freeze(g) {
    if
    :: g == 0 && freeze_is_member && readers == reads[0] -> freeze_locked = true
#ifdef LEFT_OUT_WRITE_STANDS_FOR_THE_LOCK
    :: g == 0 && freeze_is_member && reads[0] -> reads[0] = false; readers--;
       freeze_is_member = false
#endif
    :: g == 0 && freeze_is_member -> freeze_is_member = false /* left out: it goes alone */
    :: else
    fi
}

inline prewrite_flag(g) {
    now = now + 2;
    stamp[AT(g, FLAG)] = now;
    if
    :: pays_second[g] = true; judge_freeze(g); judge_guard(g)
    :: pays_second[g] = false; judge_guard(g); judge_freeze(g)
    fi
}

inline release_flag(g) {
    readers = readers - reads[g];
    reads[g] = false;
    if
    :: g == 0 && freeze_locked -> freeze_locked = false;
       if
       :: frozen_at = LAST_OF(0) - pays_second[0]
       :: skip /* the other range has refused it */
       fi
    :: else
    fi
}

/* ---- the fee account's range ---- */

#ifdef LIMIT_OF_THE_NODE
#define HAS_ROOM(replica) (open_adds < 1 + knows_8[replica])
#else
#define HAS_ROOM(replica) (open_adds < 1 + knows_8[0]) /* the leader puts that into the entry */
#endif

inline prewrite_fee(g) {
    now = now + 2;
    stamp[AT(g, FEE)] = now;
    assert(HAS_ROOM(0) == HAS_ROOM(1));
    if
    :: HAS_ROOM(0) -> verdict[AT(g, FEE)] = DONE; open_adds++
    :: else
    fi
}

inline release_fee(g) {
    open_adds = open_adds - (verdict[AT(g, FEE)] == DONE);
    if
    :: IS_PAID(g) -> paid_at[g] = LAST_OF(g) - 1 + pays_second[g]
    :: else
    fi
}

proctype group_at_flag(byte g) {
    atomic { prewrite_flag(g); check() }
end:
    atomic { IS_COMMITTED(g) -> release_flag(g); check() }
}

proctype group_at_fee(byte g) {
    atomic { prewrite_fee(g); check() }
end:
    atomic { IS_COMMITTED(g) -> release_fee(g); check() }
}

init {
    byte g;
    atomic {
        if
        :: freeze_is_member = true
        :: skip
        fi;
        for (g : 0 .. GROUPS - 1) {
            run group_at_flag(g);
            run group_at_fee(g)
        }
    }
end:
    do
    :: atomic { !knows_8[0] -> knows_8[0] = true }
    :: atomic { !knows_8[1] -> knows_8[1] = true }
    :: atomic { !freeze_is_member && frozen_at == 0 && readers > 0 && !freeze_waits ->
           freeze_waits = true }
    :: atomic { !freeze_is_member && frozen_at == 0 && readers == 0 ->
           freeze_waits = false; now++; frozen_at = now; check() }
    od
}
