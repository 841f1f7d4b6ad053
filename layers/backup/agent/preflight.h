/* Before a run claims the target, it compares that with what the cluster has recorded:
 *
 *   the backup that was here is gone                 it needs `accepts_loss`
 *   it lacks its newest manifests                    it needs `accepts_loss`
 *   a manifest is damaged                            it warns, and copies all keys
 *   ... and may have been a promotion's              it needs `accepts_loss`
 *   a single run meets a live continuous backup      it awaits the next moment
 *   ... and is to copy all keys                      it needs `takes_over`
 *
 * 1. The holds are listed before the target is read. A hold moves only after its manifest, so
 *    another agent's progress never looks like a loss.
 * 2. It changes nothing. Fencing does not rest on it. */
#ifndef FLOTILLA_BACKUP_AGENT_PREFLIGHT_H
#define FLOTILLA_BACKUP_AGENT_PREFLIGHT_H

#include "layers/backup/agent/state.h"
#include "layers/backup/control.h"

/* Zeroed except `state` is ready for use. */
struct agent_preflight {
    struct agent_state *state;
    enum { PREFLIGHT_LIST, PREFLIGHT_OPEN, PREFLIGHT_PASSED } step;
    bool calling;
    uint64_t call_at_us;
    uint64_t began_ts; /* a single run owes this moment */
    struct buf list;   /* placement's last one, encoded */
    struct backup_passed_damage damage;
    struct buf refusal, warnings, trouble;
};

/* True: the run may claim the archive. Otherwise it waits, or is over. */
bool agent_preflight_poll(struct agent_preflight *preflight);
void agent_preflight_done(struct agent_preflight *preflight);

#endif
