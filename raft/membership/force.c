/* A group that has lost its majority for good (raft_force_quorum in raft.h).
 *
 * The forced quorum is this replica and every voter that survives, of both halves of a joint
 * configuration. It has a replica in common with any other quorum that survivors can form. Each of
 * them has to vote, so the leader has all that any of them knows to be committed.
 *
 * That log may remove the leader, and leave the group to replicas that have no data yet. Then it
 * commits nothing before those have it. */
#include "raft/membership/force.h"

#include "base/assert.h"
#include "raft/internal.h"

static bool can_vote(const struct raft *raft, uint64_t id) {
    return id != raft->absent && !raft_id_set_has(&raft->lost, id) &&
           !raft_id_set_has(&raft->deleted, id);
}

static bool is_needed(const struct raft *raft, uint64_t id) {
    return id == raft->config.id ||
           (raft_conf_state_is_voter(&raft->conf, id) && can_vote(raft, id));
}

static bool has_voter(const struct raft *raft, const struct raft_id_set *set) {
    for (uint32_t at = 0; at < set->count; at++)
        if (raft_conf_state_is_voter(&raft->conf, set->ids[at])) return true;
    return false;
}

static bool has_lost_voter(const struct raft *raft) {
    return has_voter(raft, &raft->lost) || has_voter(raft, &raft->deleted);
}

static bool lacks_majority(const struct raft *raft, const struct raft_id_set *voters) {
    uint32_t survivors = 0;
    for (uint32_t at = 0; at < voters->count; at++)
        survivors += can_vote(raft, voters->ids[at]);
    return voters->count > 0 && survivors <= voters->count / 2;
}

void raft_update_forced(struct raft *raft) {
    raft->forced = has_lost_voter(raft) && (lacks_majority(raft, &raft->conf.voters) ||
                                            lacks_majority(raft, &raft->conf.voters_outgoing));
}

/* Once the whole log is applied, and a joint configuration is left. */
static struct raft_conf_state final_conf(const struct raft *raft) {
    const struct raft_core_log *log = &raft->log;
    struct raft_conf_state conf = raft->conf;
    struct raft_entry_list page = {0};
    struct raft_conf_change change;
    struct raft_conf_edit edit;
    uint64_t applied = log->snapshot ? log->snapshot->id.index : log->applied;
    for (uint64_t index = applied + 1; index <= log->last.index; index += page.count) {
        raft_entry_list_clear(&page);
        enum status status = raft_core_log_slice(
            log, index, log->last.index, log->applying_bytes_max, RAFT_SCAN_ENTRIES_MAX, &page);
        if (status != STATUS_OK)
            fatal("raft: entry %lu is gone: %s", (unsigned long)index, status_text(status));
        for (uint32_t at = 0; at < page.count; at++)
            if (raft_decode_conf_change(&page.items[at], &change) == STATUS_OK &&
                raft_conf_apply(&conf, &change, &edit) == STATUS_OK)
                conf = edit.conf;
    }
    raft_entry_list_done(&page);
    return raft_conf_leave_joint(&conf, &edit) == STATUS_OK ? edit.conf : conf;
}

/* None if a replica of the forced quorum stays: that one has the log. */
static struct raft_id_set find_heirs(const struct raft *raft) {
    const struct raft_conf_state conf = final_conf(raft);
    struct raft_id_set heirs;
    raft_conf_state_members(&conf, &heirs);
    for (uint32_t at = 0; at < heirs.count; at++)
        if (is_needed(raft, heirs.ids[at])) return (struct raft_id_set){0};
    for (uint32_t at = 0; at < raft->lost.count; at++)
        raft_id_set_remove(&heirs, raft->lost.ids[at]);
    return heirs;
}

void raft_force_without(struct raft *raft, const struct raft_id_set *deleted, uint64_t absent) {
    raft->deleted = *deleted;
    raft->absent = absent;
}

bool raft_is_forced(const struct raft *raft) {
    return raft->forced;
}

void raft_force_quorum(struct raft *raft, const struct raft_id_set *lost, uint64_t term_min) {
    raft->lost = *lost;
    raft->heirs = find_heirs(raft);
    raft_update_forced(raft);
    raft_wake(raft);
    if (raft->term < term_min) raft_become_follower(raft, term_min, RAFT_NO_REPLICA);
}

uint64_t raft_forced_acked(const struct raft *raft, raft_acked_fn *acked) {
    uint64_t lowest = acked(raft, raft->config.id);
    for (uint32_t at = 0; at < raft->progress.count; at++) {
        uint64_t id = raft->progress.items[at].id;
        bool counts = is_needed(raft, id) || raft_id_set_has(&raft->heirs, id);
        if (counts && acked(raft, id) < lowest) lowest = acked(raft, id);
    }
    return lowest;
}

enum raft_vote_result raft_forced_vote(const struct raft *raft, raft_vote_fn *vote) {
    enum raft_vote_result result = RAFT_VOTES_WON;
    for (uint32_t at = 0; at < raft->progress.count; at++) {
        uint64_t id = raft->progress.items[at].id;
        if (!is_needed(raft, id)) continue;
        if (vote(raft, id) == RAFT_VOTE_REJECTED) return RAFT_VOTES_LOST;
        if (vote(raft, id) == RAFT_VOTE_MISSING) result = RAFT_VOTES_PENDING;
    }
    return result;
}
