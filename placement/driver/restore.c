/* A new group from a backup (backup.h says what is skipped, and why). */
#include "base/memory.h"
#include "placement/driver/internal.h"
#include "placement/state/backup.h"
#include "placement/state/plaintext.h"
#include "placement/state/versions.h"

/* On average no cluster has more than one new node, member or term a second, after a burst. */
#define SKIPPED_AT_ONCE 1000u
#define RANGE_IDS_PER_S (4u * PLACEMENT_RANGE_IDS_BATCH)
#define ANSWERS_PER_S 1000000U
#define AGE_MS_MAX (UINT64_C(10) * 365 * 86400 * 1000)

static enum status check_empty(struct storage_engine *engine, struct buf *error) {
    enum status status = STATUS_OK;
    for (int family = 0; family < STORAGE_FAMILY_COUNT && !status; family++) {
        struct storage_iterator *rows = storage_iterator_new(
            engine, NULL, (enum storage_family)family, SLICE_EMPTY, SLICE_EMPTY);
        storage_iterator_seek_first(rows);
        status = storage_iterator_valid(rows) ? STATUS_EXISTS : storage_iterator_status(rows);
        storage_iterator_free(rows);
    }
    if (status)
        buf_printf(error, "the data directory %s: restore into a new one",
                   status == STATUS_EXISTS ? "is not empty" : "cannot be read");
    return status;
}

/* Holds stay, because their jobs may have moved them on and still run. If one was dropped since,
 * the ranges refuse to export what they have forgotten. Nodes that keep a copy of the role bring
 * the later phases back, so those are not skipped. */
static void skip_history(struct placement_state *state, uint64_t skipped) {
    struct placement_history *history = &state->history;
    if (history->permitted_ts == 0) return;
    history->last_generation += skipped;
    if (state->range_version < PLACEMENT_SINCE_ROLE_COPIES) history->restore_phase += 2 * skipped;
    history->role.beats = 0; /* by which a follower knows that it must send its users again */
    if (history->role.role == CLUSTER_STANDBY) history->role.begun_ts = state->timestamp_bound;
    for (uint32_t i = 0; i < history->hold_count; i++)
        history->holds[i].moved_ts = state->timestamp_bound;
}

static void skip_ahead(struct placement_backup *backup, const struct placement_restore *restore) {
    struct placement_state *state = &backup->state;
    uint64_t age_ms = restore->wall_ms - backup->wall_ms;
    uint64_t skipped = SKIPPED_AT_ONCE + age_ms / 1000;
    uint64_t then = backup->wall_ms << PLACEMENT_TIMESTAMP_COUNTER_BITS;
    /* An oracle that was ahead of the clock may have stayed so. */
    if (state->timestamp_bound < then) state->timestamp_bound = then;
    state->timestamp_bound += (age_ms + restore->margin_ms) << PLACEMENT_TIMESTAMP_COUNTER_BITS;
    state->next_range_id += skipped * RANGE_IDS_PER_S;
    state->next_node_id += skipped;
    state->book_version += skipped * PLACEMENT_NODES_MAX;
    state->members = (struct placement_members){.next_id = state->members.next_id + skipped};
    backup->term += skipped;
    state->answers.forgotten += skipped * ANSWERS_PER_S;
    skip_history(state, skipped);
    placement_plaintext_restore(state, age_ms);
}

/* A replica that the backup still waits for may have been made, and moved away since. Made again,
 * it would be an empty second owner of its keys. */
static void confirm_birth(struct placement_state *state) {
    for (uint32_t i = 0; i < state->range_count; i++)
        state->ranges[i].confirmed = (UINT32_C(1) << state->ranges[i].descriptor.replica_count) - 1;
    state->unconfirmed = 0;
}

/* The nodes may have started again since the backup, or may still serve the former group. */
static void unconfirm_nodes(struct placement_state *state) {
    for (uint32_t i = 0; i < state->node_count; i++) {
        state->nodes[i].predecessor = 0;
        state->nodes[i].unconfirmed = true;
    }
}

/* As after a snapshot: who joins gets the state, which is in no entry. */
static void put_group(const struct placement_backup *backup, uint64_t member_id,
                      struct storage_engine *engine, struct storage_batch *batch) {
    struct placement_driver *driver = MEMORY_NEW(struct placement_driver);
    driver->config.member_id = member_id;
    driver->conf.voters = (struct raft_id_set){.count = 1, .ids = {member_id}};
    driver->applied = driver->log_base = (struct raft_log_id){.term = backup->term, .index = 1};
    raft_host_init(&driver->host, engine, PLACEMENT_RAFT_GROUP, &driver->applied,
                   &driver->log_base);
    raft_host_put_birth(&driver->host, batch,
                        &(struct raft_hard_state){.term = backup->term, .commit = 1});
    placement_driver_put_apply_state(driver, batch);
    memory_free(driver);
}

enum status placement_backup_restore(struct placement_backup *backup,
                                     const struct placement_restore *restore,
                                     struct storage_engine *engine, struct storage_batch *batch,
                                     struct buf *error, uint64_t *ret_member_id) {
    enum status status = check_empty(engine, error);
    if (status) return status;
    if (restore->wall_ms < backup->wall_ms || restore->wall_ms - backup->wall_ms > AGE_MS_MAX) {
        buf_printf(error, "by this machine's clock the backup is from the future, or more than ten "
                          "years old: correct the clock");
        return STATUS_MISMATCH;
    }
    skip_ahead(backup, restore);
    *ret_member_id = backup->state.members.next_id++;
    put_group(backup, *ret_member_id, engine, batch);
    confirm_birth(&backup->state);
    unconfirm_nodes(&backup->state);
    backup->state.join_tokens.count = 0; /* they may have been spent since */
    placement_state_replace_records(&backup->state, batch);
    return STATUS_OK;
}
