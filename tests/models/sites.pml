/* A switch of sites (backup/standby/, layers/backup/archive/following/handover.c,
 * placement/state/roles.c), and the advice of its commands (cmd/backup/standby_advice.c).
 *
 * An operator runs a command at each site at once, and may interrupt either between any two steps.
 * Meanwhile clients write, and the agent and the follower work. A moment is a number of writes.
 *
 * 1. Only an unplanned promotion and --force lose an acknowledged write, and `--cancel --force`
 *    loses none where it is advised. Advice to empty a cluster never destroys a write.
 * 2. Once a command at the old primary has reported its successor, it takes no write until --force.
 * 3. The last advice leads to an open cluster. It needs force only if a site is lost, or if an
 *    unplanned promotion has closed the backup and cannot read the rest. A planned one gets there
 *    only after --force has reopened the primary under a running `switch`.
 * 4. A switch closes no primary for a standby that had stopped before the switch began. A promotion
 *    closes no backup that the standby could not read when the promotion began.
 *
 * The shape:
 *   WRITES        how many writes there are; the first one precedes the search
 *   SWITCHES      how many switches may begin
 *   FAILURES      the follower may stop, the backup may get a gap, and one site may be lost
 *   RACES         the two commands may also run at the same site
 * Each other name (-D) is a broken variant. */

#define ADVICE_MAX 5 /* commands that the way to an open cluster may take */

mtype = { SERVING, DEMOTED, STANDBY, LOST, GIVEN_UP, EMPTIED, COPYING,      /* roles */
          SWITCH, CANCEL, PLANNED, PROMOTE, FORCE_CANCEL, FORCE_PROMOTE,    /* commands */
          ASK, OPEN, ROLL_CALL, DEMOTE, AWAIT, MARK, REINSTATE, REPLACE,    /* their steps */
          CATCH_UP, CLOSE_BACKUP, APPLY_REST, FINISH };

/* The primary. `owner` is a timestamp, and outlives its demotion. The timestamps of switches are
 * even, and all others between two of them are one odd number. */
mtype primary = SERVING;
byte written = 1, owner, drawn;
bool has_successor;
#define NOW (2 * drawn + 1)

/* The backup. A gap or damage keeps the standby from getting past `readable`. */
byte newest = 1, readable = WRITES, switch_id, last_ts;
bool closed;

mtype standby = STANDBY;
byte moment = 1;
bool follows = true;

/* The commands under way. */
typedef Command {
    mtype name;
    mtype step;
    byte id;          /* the owner that it names */
    byte now;         /* the timestamp of placement's answer to ASK */
    byte ts;          /* the moment that it waits for */
    bool was_demoted; /* in that answer */
    bool is_stale;    /* the role has changed since, so `now` is below placement's phase */
    bool has_all;     /* it will say that the backup has every write */
    bool hopeless     /* known to the checks alone */
}
Command commands[2];
byte i;
#define C commands[i]
#define IDLE (!commands[0].name && !commands[1].name)
#define AT_PRIMARY(command) (command == SWITCH || command == CANCEL)

/* What the operator was told and has done. `advice` is kept only while the operator obeys. */
mtype advice;
bool may_empty;       /* the old primary, once its successor serves */
bool may_keep;        /* the old primary, with `--cancel --force` */
bool opened_by_force; /* the standby */

/* Known to the checks alone. */
bool knows;            /* a command at the primary has reported its successor */
bool forced;           /* --force has reopened the primary without advice */
bool kept;             /* --force has reopened it on advice */
bool closed_unplanned; /* an unplanned promotion has closed the backup */
bool promised;         /* a promotion has said that it lost nothing */
bool obeys;            /* nothing fails any more, and the operator only follows advice */
byte obeyed;

#define HAS_OPEN_CLUSTER (standby == SERVING || primary == SERVING)

#ifdef ENDED_THOUGH_REOPENED
#define HAS_ENDED(is_demoted, id) (switch_id == id && last_ts)
#else
#define HAS_ENDED(is_demoted, id) (is_demoted && switch_id == id && last_ts)
#endif
#ifdef REPLACE_KEEPS_THE_OWNER
#define KEEPS_OWNER(is_demoted, id) (is_demoted)
#else
#define KEEPS_OWNER(is_demoted, id) HAS_ENDED(is_demoted, id)
#endif
#ifdef ANY_REPLACEMENT_WILL_DO
#define IS_OWN_DEMOTION true
#else
#define IS_OWN_DEMOTION (!C.has_all || owner == C.id)
#endif
#ifdef NO_ROLL_CALL
#define ANSWERS true
#else
#define ANSWERS (follows && moment >= C.ts)
#endif
#ifdef ANY_SWITCH_WILL_DO
#define HAS_LAST_WRITE true
#else
#define HAS_LAST_WRITE (last_ts <= moment)
#endif

inline forget_answer() { C.now = 0; C.was_demoted = false; C.is_stale = false }

/* A command that has ended, or asks again, keeps nothing. */
inline forget_all() { C.id = 0; C.ts = 0; C.has_all = false; C.hopeless = false; forget_answer() }

/* A command's last message advises the command `next`, or none. */
inline end(next) { advice = next; C.name = 0 }

inline change_role(role) {
    primary = role;
    has_successor = false;
    commands[0].is_stale = (commands[0].now > 0);
    commands[1].is_stale = (commands[1].now > 0)
}

/* ---- at the primary ---- */

/* `demote` of roles.c, with a successor. IS_REPLACED says afterwards whether it has succeeded. */
#define IS_REPLACED (has_successor && owner >= C.id)
inline demote_for_successor() {
    if
    :: !IS_REPLACED && (primary == DEMOTED -> C.id >= owner : !C.is_stale) ->
        owner = C.id; change_role(DEMOTED); has_successor = true
    :: else
    fi
}

/* The agent steps down in one step. The commands take ASK, OPEN and REPLACE one by one. */
inline agent() {
    if
    :: closed ->
#ifndef AGENT_ONLY_EXITS
        may_empty = HAS_ENDED(primary == DEMOTED, owner);
        owner = (KEEPS_OWNER(primary == DEMOTED, owner) -> owner : NOW);
        change_role(DEMOTED); has_successor = true;
#endif
        knows = true; advice = (obeys -> PROMOTE : 0)
    :: !closed && newest < written -> newest = written; last_ts = 0
    :: else
    fi
}

inline ask() {
    if
    :: C.name == SWITCH && primary == SERVING && !closed ->
        drawn++; C.now = 2 * drawn; C.ts = written;
        C.hopeless = (!follows || readable < written)
    :: else -> C.now = NOW
    fi;
    C.was_demoted = (primary == DEMOTED);
    C.id = (C.was_demoted -> owner : C.now);
    C.step = OPEN
}

/* At an open cluster, a cancellation only takes back a switch that a forced one has left behind. */
inline open() {
    if
    :: closed ->
        C.has_all = HAS_ENDED(C.was_demoted, C.id);
        C.id = (KEEPS_OWNER(C.was_demoted, C.id) -> C.id : C.now);
        C.ts = 0; C.hopeless = false; C.step = REPLACE
    :: !closed && C.name == SWITCH -> C.step = (C.was_demoted -> DEMOTE : ROLL_CALL)
    :: !closed && C.name == CANCEL && (C.was_demoted || last_ts) ->
        C.id = (C.was_demoted -> C.id : switch_id);
        C.now = 0; C.is_stale = false; C.step = MARK
    :: else -> end(0)
    fi
}

/* The message names the successor. The model reads that as advice to finish its promotion. */
inline replace() {
#ifdef COMMAND_ONLY_REFUSES
    knows = true; end(PROMOTE)
#else
    demote_for_successor();
    if
    :: IS_REPLACED && IS_OWN_DEMOTION -> may_empty = C.has_all; knows = true; end(PROMOTE)
    :: else -> C.step = ASK
    fi
#endif
}

/* ROLL_CALL stands for CALL, PROVE and HEAR. */
inline switch_step() {
    if
    :: C.step == ROLL_CALL ->
        if
        :: closed -> C.step = ASK
        :: !closed && ANSWERS -> C.ts = 0; C.step = DEMOTE
        :: else -> end(0)
        fi
    :: C.step == DEMOTE ->
        if
        :: primary == DEMOTED && owner == C.id -> forget_answer(); C.ts = written; C.step = AWAIT
        :: primary == SERVING && !C.is_stale ->
            assert(!C.hopeless); /* rule 4 */
            owner = C.id; change_role(DEMOTED); forget_answer(); C.ts = written; C.step = AWAIT
        :: else -> end(SWITCH) /* the role has changed meanwhile */
        fi
    :: C.step == AWAIT ->
        if
        :: closed -> C.step = ASK
        :: !closed && (switch_id >= C.id || newest >= C.ts) -> C.step = MARK
        :: else -> end(CANCEL) /* it gives up */
        fi
    :: C.step == MARK ->
        if
        :: switch_id == C.id && last_ts -> end(PLANNED)
        :: closed && !(switch_id == C.id && last_ts) -> C.step = ASK
        :: !closed && switch_id < C.id -> switch_id = C.id; last_ts = C.ts; end(PLANNED)
        :: else -> end(CANCEL) /* this switch was cancelled */
        fi
    fi
}

inline cancel_step() {
    if
    :: C.step == MARK ->
        if
        :: closed -> C.step = ASK
        :: !closed && switch_id > C.id -> end(CANCEL)
        :: else ->
            switch_id = C.id; last_ts = 0;
            if
            :: C.was_demoted -> C.step = REINSTATE
            :: else -> end(0)
            fi
        fi
    :: C.step == REINSTATE ->
        if
        :: owner != C.id -> end(CANCEL)
        :: owner == C.id && primary == DEMOTED -> change_role(SERVING); end(0)
        :: else -> end(0)
        fi
    fi
}

inline primary_step() {
    if
    :: C.step == ASK -> ask()
    :: C.step == OPEN -> open()
    :: C.step == REPLACE -> replace()
    :: else ->
        if
        :: C.name == SWITCH -> switch_step()
        :: else -> cancel_step()
        fi
    fi
}

inline force_cancel() { change_role(SERVING); knows = false; may_empty = false }

/* ---- at the standby ---- */

inline apply(goal) {
    if
    :: moment < goal -> moment = (goal < readable -> goal : readable)
    :: else
    fi
}

inline leave_standby(role) { standby = role; follows = false; readable = WRITES }

inline force_promote() { leave_standby(SERVING); opened_by_force = true; may_keep = false }

#define AFTER_NO_SWITCH (primary == LOST -> PROMOTE : SWITCH)

/* The goal is fixed at OPEN, so that a promotion can fence a primary that goes on writing. */
inline promote_step() {
    if
    :: C.step == OPEN ->
        if
        :: closed -> C.step = CLOSE_BACKUP
        :: !closed && C.name == PLANNED && !last_ts -> end(AFTER_NO_SWITCH)
        :: else ->
            C.ts = (C.name == PLANNED -> last_ts : newest);
            C.hopeless = (readable < C.ts);
#ifdef CLOSES_BEFORE_CATCHING_UP
            C.ts = (C.name == PLANNED -> C.ts : 0);
#endif
            C.step = CATCH_UP
        fi
    :: C.step == CATCH_UP ->
        apply(C.ts);
        if
        :: moment >= C.ts -> C.ts = 0; C.step = CLOSE_BACKUP
#ifdef ADVISES_FORCE
        :: else -> end(FORCE_PROMOTE)
#else
        :: else -> end((primary == LOST -> FORCE_PROMOTE : CANCEL))
#endif
        fi
    :: C.step == CLOSE_BACKUP ->
        if
        :: C.name == PLANNED && !last_ts -> end(AFTER_NO_SWITCH)
        :: C.name == PLANNED && last_ts && !closed && !HAS_LAST_WRITE -> end(PLANNED)
        :: else ->
            assert(!C.hopeless); /* rule 4 */
            closed_unplanned = (closed -> closed_unplanned : C.name == PROMOTE);
            closed = true; C.step = APPLY_REST
        fi
    :: C.step == APPLY_REST ->
        apply(newest);
        if
        :: moment == newest -> C.step = FINISH
        :: else -> end((primary == LOST -> FORCE_PROMOTE : FORCE_CANCEL))
        fi
    :: C.step == FINISH ->
        leave_standby(SERVING);
        promised = (last_ts > 0);
        assert(!promised || moment == written || forced); /* rule 1 */
        assert(!kept); /* rule 1: each of the two clusters would lack the other's writes */
        closed_unplanned = false;
        end(0)
    fi
}

/* ---- the operator ---- */

#define IS_UP (primary == SERVING || primary == DEMOTED)
/* --force has reopened the primary under a running `switch`, whose MARK then follows new rows. */
#define IS_END_FALSE (forced && last_ts && last_ts < newest)
#define NEVER_OPENS (standby == LOST || standby == GIVEN_UP)

inline begin(command) {
    C.name = command;
    C.step = (AT_PRIMARY(command) -> ASK : OPEN);
    may_keep = (may_keep && AT_PRIMARY(command))
}

inline take_step() {
    if
    :: AT_PRIMARY(C.name) && !IS_UP -> end(PROMOTE)
    :: AT_PRIMARY(C.name) && IS_UP -> primary_step()
    :: !AT_PRIMARY(C.name) && standby == STANDBY -> promote_step()
    :: !AT_PRIMARY(C.name) && NEVER_OPENS -> end((closed -> FORCE_CANCEL : CANCEL))
    :: else -> end(0) /* it is promoted already */
    fi;
    C.step = (C.name -> C.step : 0);
    if
    :: !C.step || C.step == ASK -> forget_all()
    :: else
    fi;
    /* Rule 3: when force may be advised. */
    assert(advice != FORCE_CANCEL ||
           closed && (NEVER_OPENS || (closed_unplanned || IS_END_FALSE) && readable < newest));
    assert(advice != FORCE_PROMOTE || primary == LOST && readable < written);
    may_keep = (may_keep || advice == FORCE_CANCEL);
    advice = (obeys -> advice : 0)
}

/* The advised `--cancel --force`. The operator never opens the standby afterwards. */
inline keep_primary() {
    assert(IS_UP && standby != SERVING); /* rule 1: no other cluster has taken a write */
    force_cancel(); kept = true; may_keep = false;
#ifndef OPENS_AFTER_GIVING_UP
    leave_standby(GIVEN_UP); moment = 0; closed_unplanned = false
#endif
}

/* Rule 3. The first advice is arbitrary, which covers interruptions and stale messages. */
inline obey() {
    obeyed++;
    assert(advice && obeyed <= ADVICE_MAX);
    if
    :: advice == FORCE_CANCEL -> keep_primary()
    :: advice == FORCE_PROMOTE -> force_promote()
    :: else -> begin(advice)
    fi
}

/* The way back. With `flotilla placement --standby`, the emptied cluster is born closed. */
#ifdef BORN_OPEN
#define TAKES_WRITES (primary == SERVING || primary == EMPTIED)
#else
#define TAKES_WRITES (primary == SERVING)
#endif
#ifdef EMPTIES_AFTER_FORCE
#define MAY_EMPTY may_empty
#else
#define MAY_EMPTY (may_empty && !opened_by_force)
#endif
#ifdef FOLLOW_CLOSES_OVER_DATA
#define MAY_FOLLOW (primary != LOST)
#else
#define MAY_FOLLOW (primary == EMPTIED)
#endif

#define BOTH_STAND (IS_UP && standby == STANDBY)

/* The first place runs commands at the primary, and the second one those at the standby. With
 * RACES, either place runs either kind. */
#ifdef RACES
#define RUNS_AT(place) (!C.name && (i == 0 || commands[0].name))
#else
#define RUNS_AT(place) (!C.name && i == place)
#endif

active proctype sites() {
    do
    :: atomic {
        if
        :: i = 0
        :: i = 1
        fi;
        if
        :: RUNS_AT(0) && (primary == DEMOTED || primary == SERVING && drawn < SWITCHES) ->
            begin(SWITCH)
        :: RUNS_AT(0) && IS_UP -> begin(CANCEL)
        :: RUNS_AT(1) && standby == STANDBY -> begin(PLANNED)
        :: RUNS_AT(1) && standby == STANDBY -> begin(PROMOTE)
        :: C.name -> d_step { end(0); C.step = 0; forget_all() } /* it is interrupted */
        :: IDLE && i == 0 && standby != SERVING && (primary != SERVING || closed) ->
            obeys = true;
            if
            :: advice = SWITCH
            :: advice = CANCEL
            :: advice = PLANNED
            :: advice = PROMOTE
            fi
        :: true
        fi;
        /* A command takes one step. An operator who obeys goes on until a cluster stays open,
         * and starts no agent at the closed backup after --force. */
        do
        :: C.name ->
            d_step { take_step() };
            if
            :: !obeys -> break
            :: else
            fi
        :: !C.name && obeys ->
            d_step {
                if
                :: IS_UP && (!closed || primary == SERVING && !forced && !kept) -> agent()
                :: else
                fi;
                if
                :: HAS_OPEN_CLUSTER -> obeys = false; obeyed = 0; advice = 0
                :: else -> obey()
                fi
            }
        :: else -> break
        od;
        i = 0
       }
    :: d_step { primary == DEMOTED -> force_cancel(); forced = true }
    :: d_step { may_keep && IS_UP -> keep_primary() }
    :: d_step { standby == STANDBY -> force_promote() }

    :: d_step { TAKES_WRITES && written < WRITES ->
                assert(!promised || forced); /* rule 1 */
                assert(!knows); /* rule 2 */
                written++ }
    :: d_step { IS_UP -> agent() }
    :: d_step { follows -> apply(newest) }

#ifdef FAILURES
    :: d_step { follows -> follows = false }
    :: d_step { standby == STANDBY && readable == WRITES -> readable = moment }
    :: d_step { IDLE && closed && readable < WRITES -> readable = WRITES } /* the gap is mended */
    :: d_step { BOTH_STAND -> change_role(LOST); owner = 0; follows = false }
    :: d_step { BOTH_STAND -> leave_standby(LOST); moment = 0 }
#endif

    :: d_step { MAY_EMPTY && IS_UP && standby == SERVING ->
                assert(moment == written); /* rule 1 */
                primary = EMPTIED }
    :: d_step { MAY_FOLLOW && standby == SERVING ->
                assert(moment == written); /* rule 1: the copy replaces the cluster's rows */
                primary = COPYING }
#ifdef SHOW_THE_WAY_BACK
    :: assert(primary != COPYING || !promised || switch_id < 2 * SWITCHES || moment < WRITES)
#endif
    od
}
