/* The replicated state and the log of a placement member that gets a new identity.
 *
 * The members are rewritten one by one, and some have applied more than others. They stay equal
 * because the state and every log entry get the same renaming, and no command's outcome depends on
 * it: equal ids and addresses stay equal, different ones stay different, and placement does not
 * read a feed's note. Deleting any of these would not have that property. */
#include "server/identity/new_identity.h"

#include "layers/backup/feed/definition.h"
#include "placement/driver.h"
#include "raft/message_codec.h"

/* ---- the renamings ---- */

/* "host:port" becomes "host#port", which is no address, so that nobody dials it. */
static void void_address(void *text, size_t len) {
    for (char *at = text; len > 0; at++, len--)
        if (*at == ':') *at = '#';
}

static struct slice voided_copy(struct slice address, struct buf *scratch) {
    buf_assign(scratch, address);
    void_address(scratch->data, scratch->len);
    return slice_from_buf(scratch);
}

/* A feed of the copy then needs --new-sink, whatever sink it is given. */
static struct slice note_without_sink(const struct history_hold *hold, struct buf *scratch) {
    struct backup_feed_definition feed;
    buf_clear(scratch);
    if (hold->kind == HISTORY_HOLD_FEED && backup_feed_definition_decode(hold->note, &feed)) {
        feed.sink = SLICE_LITERAL("the sink of the original cluster");
        backup_feed_definition_encode(scratch, &feed);
    } else {
        buf_append(scratch, hold->note);
    }
    return slice_from_buf(scratch);
}

static void rename_state(struct placement_state *state, uint64_t cluster_id) {
    struct buf scratch = {0};
    state->cluster_id = cluster_id;
    for (uint32_t i = 0; i < state->node_count; i++)
        void_address(state->nodes[i].address.data, state->nodes[i].address.len);
    for (uint32_t i = 0; i < state->members.count; i++)
        void_address(state->members.items[i].address, strlen(state->members.items[i].address));
    for (uint32_t i = 0; i < state->history.hold_count; i++) {
        struct history_hold *hold = &state->history.holds[i];
        placement_history_set_note(hold, note_without_sink(hold, &scratch));
    }
    buf_done(&scratch);
}

/* False: it has nothing to rename. Otherwise it may borrow from `scratch`. */
static bool rename_command(struct placement_command *command, uint64_t cluster_id,
                           struct buf *scratch) {
    if (command->kind == PLACEMENT_FORM) {
        command->form.cluster_id = cluster_id;
    } else if (command->kind == PLACEMENT_REGISTER) {
        if (command->registration.cluster_id) command->registration.cluster_id = cluster_id;
        command->registration.address = voided_copy(command->registration.address, scratch);
    } else if (command->kind == PLACEMENT_MEMBER) {
        command->member.address = voided_copy(command->member.address, scratch);
    } else if (command->kind == PLACEMENT_CONTROL) {
        struct history_hold *hold = &command->control.request.hold;
        hold->note = note_without_sink(hold, scratch);
    } else {
        return false;
    }
    return true;
}

/* ---- the log ---- */

static enum status rename_entry(struct raft_entry *entry, uint64_t cluster_id) {
    struct slice bytes = payload_slice(entry->payload);
    if (entry->kind != RAFT_ENTRY_NORMAL || bytes.len == 0) return STATUS_OK;
    struct placement_command command;
    struct buf scratch = {0};
    struct buf renamed = {0};
    enum status status = placement_command_decode(bytes, &command);
    if (status == STATUS_OK && rename_command(&command, cluster_id, &scratch)) {
        placement_command_encode(&renamed, &command);
        payload_unref(entry->payload);
        entry->payload = payload_copy(slice_from_buf(&renamed));
    }
    buf_done(&scratch);
    buf_done(&renamed);
    return status;
}

/* Applied entries are renamed too, because a member that is behind gets them from here. */
static enum status rename_log(struct storage_engine *engine, uint64_t cluster_id,
                              struct storage_batch *batch) {
    struct raft_log log = {0};
    struct buf row = {0};
    enum status status = raft_log_open(&log, engine, PLACEMENT_RAFT_GROUP);
    for (uint64_t index = log.first_index; !status && index <= log.last_index; index++) {
        struct raft_entry entry = {0};
        status = raft_log_get(&log, index, &row);
        if (!status) status = raft_decode_entry(slice_from_buf(&row), index, &entry);
        if (!status) status = rename_entry(&entry, cluster_id);
        if (!status) {
            buf_clear(&row);
            raft_encode_entry(&row, &entry);
            raft_log_put_row(&log, batch, index, slice_from_buf(&row));
        }
        payload_unref(entry.payload);
    }
    raft_log_done(&log);
    buf_done(&row);
    return status;
}

enum status new_identity_put_placement(struct storage_engine *engine, struct placement_state *state,
                                       uint64_t cluster_id, struct storage_batch *batch) {
    rename_state(state, cluster_id);
    placement_state_replace_records(state, batch);
    return rename_log(engine, cluster_id, batch);
}
