/* Keeps the archive and the history hold in step, by one call at a time.
 *
 *   start        FACTS, CLAIM, SURVEY, perhaps PROBE, ACQUIRE, and CONFIRM if the hold will stay
 *   a manifest   CHECK, PLACEMENT, during an upgrade CENSUS, ANNOUNCE, APPEND, MOVE
 *   hold taken   PROBE, REGAIN, and the manifest from its beginning
 *   waiting      LOOK, for the manifests of agents that share the claim
 *   resting      LISTEN, for the roll call of a switch
 *   a break      DATE_BREAK, MARK_BREAK, and the run ends
 *
 * 1. The hold moves only after the manifest that makes its history needless.
 * 2. The archive alone decides between two agents. One whose hold was taken stores an empty
 *    manifest, and takes the hold back if that succeeds.
 * 3. Before each manifest, the hold's note is raised above all of its timestamps. A cluster whose
 *    note is behind the archive was set back to an older copy, and lacks writes that the archive
 *    has. Its changes must not be added to those.
 * 4. A break in the history is marked in the hold (hold.h), and the next run stores it in a
 * manifest before it takes the hold again. Batches that were not listed by then are dropped.
 * 5. Agents that share a copy have one claim, one `start_ts`, and that timestamp as the owner of
 * the hold. To the archive and to placement, they are one agent.
 * 6. Each of them stores placement's backup only once: an addition might follow another's.
 * 7. A restored placement learns the hold from the nodes. So a hold that outlasts its run counts
 *    only once they know it, and a manifest only once their copies cover its note. Until CONFIRM
 *    ends, the run relies on nothing, and surveys again if placement has forgotten the hold. */
#ifndef FLOTILLA_BACKUP_AGENT_KEEPER_H
#define FLOTILLA_BACKUP_AGENT_KEEPER_H

#include "layers/backup/agent/batches.h"
#include "layers/backup/archive/following/following.h"
#include "layers/backup/control.h"

enum agent_step {
    AGENT_FACTS,
    AGENT_CLAIM,
    AGENT_SURVEY,
    AGENT_ACQUIRE,
    AGENT_CONFIRM,
    AGENT_IDLE,
    AGENT_CHECK,
    AGENT_PLACEMENT,
    AGENT_CENSUS,
    AGENT_ANNOUNCE,
    AGENT_APPEND,
    AGENT_MOVE,
    AGENT_LOOK,
    AGENT_LISTEN,
    AGENT_PROBE,
    AGENT_REGAIN,
    AGENT_STAMP,
    AGENT_RELEASE,
    AGENT_DATE_BREAK,
    AGENT_MARK_BREAK,
};

/* Zeroed except `batches` is ready for use. */
struct agent_keeper {
    struct agent_batches *batches;
    /* Set by the owner. */
    uint64_t needed_ts; /* a scan reads at this timestamp */
    bool gathers;       /* more batches are coming */
    bool listens;       /* cuts are rare, but a switch must not wait for them */
    bool wants_news;
    bool wants_stamp;
    bool wants_release; /* cleared when that is done */
    /* For the owner. */
    uint64_t start_ts; /* the hold keeps its history; 0 until that is granted */
    uint64_t full_ts;  /* a full run renews the bases below this */
    uint64_t held_ts;
    bool spans_damage; /* the changes after `held_ts` are stored although their chains are broken */
    uint64_t stamp_ts; /* issued after `wants_stamp` was set */
    struct backup_roll_call roll_call; /* as last heard */

    enum agent_step step;
    bool calling;
    uint64_t call_at_us, list_at_us, look_at_us, listen_at_us, census_at_us;
    struct backup_census census; /* the last one */
    struct buf trouble;
    struct control_facts facts; /* of the last reply */
    struct buf name;            /* these five are of the hold */
    uint64_t owner, generation, lifetime_ms;
    uint64_t acquired_ts; /* while the hold is not confirmed; else 0 */
    bool released;        /* by an agent that shares it */
    uint64_t shared_ts;   /* of the last claim */
    uint64_t moment_ts;   /* the catalog's newest */
    size_t batch_count;   /* of the manifest under way */
    struct buf placement; /* its backup, until that is in a manifest */
    uint64_t digest;
    uint64_t addition_bytes_max; /* beyond which the next backup of placement is whole again */
};

void agent_keeper_tick(struct agent_keeper *keeper);
void agent_keeper_done(struct agent_keeper *keeper);

#endif
