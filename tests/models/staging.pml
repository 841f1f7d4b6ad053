/* A table of a restore is staged at the replicas of a range, and installed by an entry that has only
 * its hash (range/import/stage.c). README.md says what is left out.
 *
 * Replicas 0 to 2 begin, and 0 leads. A replica that applies the entry must find the rows, and the
 * loss of any one node must leave a replica that can be elected and has them.
 *
 * Shape (-D):
 *   MOVES  replica 3 may take the place of 2 before the entry
 * Each other name is a broken variant: it takes one rule away, and spin must find what happens. */

#define MEMBER(r) (r != 3 - moved)

bit moved;
bit proposed;
bit is_void;
bit staged[4];    /* durable, like the next three */
bit logged[4];
bit rows[4];
bit applied[4];
byte step[4];     /* of applying, in memory: 1 installed, 2 read back */
bit was_spoilt;   /* one installation may lose its rows */
bit acked[4];     /* the restore has heard that it has the table */

#define COMMITTED (logged[0] + logged[1] + logged[2] + logged[3] >= 2)
#define MAY_LEAD(r) (MEMBER(r) && logged[r] && (staged[r] || rows[r]))

#ifdef A_MAJORITY_WILL_DO
#define ENOUGH (acked[0] && (acked[1] || acked[2]))
#define MAY_APPLY(r) (staged[r] || rows[r]) /* else it waits for a snapshot */
#else
#define ENOUGH (acked[0] && acked[1] && acked[2])
#define MAY_APPLY(r) true
#endif

active [4] proctype replica() {
end:
    do
    :: atomic { _pid < 3 && !moved && !acked[_pid] -> staged[_pid] = 1; acked[_pid] = 1 }
    :: atomic { MEMBER(_pid) && proposed && !logged[_pid] -> logged[_pid] = 1 }
    :: atomic {
           logged[_pid] && COMMITTED && !is_void && !applied[_pid] && step[_pid] == 0 &&
           MAY_APPLY(_pid) ->
#ifdef REPLAY_NEEDS_THE_TABLE
           assert(staged[_pid]);
#endif
           if
           :: staged[_pid] -> rows[_pid] = 1
           :: staged[_pid] && !was_spoilt -> was_spoilt = 1; rows[_pid] = 0
           :: !staged[_pid] -> assert(rows[_pid])
           fi;
#ifdef DROPS_BEFORE_READING_BACK
           staged[_pid] = 0;
#endif
           step[_pid] = 1
       }
    :: atomic { step[_pid] == 1 && !rows[_pid] -> step[_pid] = 0 }
    :: atomic { step[_pid] == 1 && rows[_pid] -> staged[_pid] = 0; step[_pid] = 2 }
    :: atomic { step[_pid] == 2 -> applied[_pid] = 1; step[_pid] = 0 }
    :: atomic { /* a crash */
           step[_pid] = 0;
#ifdef RESTART_DROPS_TABLES
           staged[_pid] = 0
#endif
       }
    :: atomic { /* a snapshot from before the entry */
           !applied[_pid] && !logged[_pid] -> rows[_pid] = 0;
#ifdef SNAPSHOT_DROPS_TABLES
           staged[_pid] = 0
#endif
       }
    od
}

active proctype leader() {
end:
    do
#ifdef MOVES
    :: !proposed && !moved -> moved = 1
#endif
    :: atomic {
           !proposed && ENOUGH -> proposed = 1; logged[0] = 1;
#ifndef ANY_REPLICAS_WILL_DO
           is_void = moved
#endif
       }
    :: atomic {
           COMMITTED && !is_void ->
           assert(MAY_LEAD(0) + MAY_LEAD(1) + MAY_LEAD(2) + MAY_LEAD(3) >= 2);
#ifdef SHOW_ALL_APPLIED
           assert(!(applied[0] && applied[1] && applied[2] && was_spoilt))
#endif
       }
    od
}
