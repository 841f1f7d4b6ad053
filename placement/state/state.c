/* Applying commands to the replicated state. */
#include "placement/state/state.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/memory.h"
#include "placement/state/birth.h"
#include "placement/state/plaintext.h"
#include "placement/state/policy.h"
#include "placement/state/restoring.h"
#include "placement/state/role_copy.h"
#include "placement/state/roles.h"
#include "placement/state/versions.h"

void placement_state_init(struct placement_state *state) {
    *state = (struct placement_state){.next_node_id = 1,
                                      .next_range_id = 1,
                                      .range_version = 1,
                                      .command_version = PLACEMENT_COMMAND_VERSION_FIRST,
                                      .members = {.next_id = 1}};
}

void placement_node_done(struct placement_node *node) {
    buf_done(&node->address);
    buf_done(&node->version);
    buf_done(&node->name);
    buf_done(&node->labels);
    buf_done(&node->said_name);
    buf_done(&node->said_labels);
}

void placement_state_done(struct placement_state *state) {
    for (uint32_t i = 0; i < state->node_count; i++)
        placement_node_done(&state->nodes[i]);
    memory_free(state->nodes);
    for (uint32_t i = 0; i < state->range_count; i++)
        placement_descriptor_done(&state->ranges[i].descriptor);
    memory_free(state->ranges);
    access_policy_unref(state->policy);
    buf_done(&state->split_keys);
    placement_options_done(&state->options);
    placement_history_done(&state->history);
    placement_answers_done(&state->answers);
    *state = (struct placement_state){0};
}

bool placement_uuid_equal(const struct placement_uuid *a, const struct placement_uuid *b) {
    return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

struct placement_node *placement_state_node(const struct placement_state *state, uint64_t node_id) {
    uint32_t low = 0, high = state->node_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (state->nodes[middle].node_id < node_id)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == state->node_count || state->nodes[low].node_id != node_id) return NULL;
    return &state->nodes[low];
}

struct placement_node *placement_state_node_by_uuid(const struct placement_state *state,
                                                    const struct placement_uuid *uuid) {
    for (uint32_t i = 0; i < state->node_count; i++) {
        if (placement_uuid_equal(&state->nodes[i].uuid, uuid)) return &state->nodes[i];
    }
    return NULL;
}

bool placement_state_skipped(const struct placement_state *state, uint64_t node_id) {
    const struct placement_node *node = placement_state_node(state, node_id);
    if (node) return placement_node_is_placeholder(node);
    return node_id != 0 && node_id < state->next_node_id;
}

static void apply_form(struct placement_state *state, const struct placement_form *form,
                       struct storage_batch *batch, struct placement_outcome *outcome) {
    if (state->cluster_id) {
        outcome->status = STATUS_EXISTS;
        return;
    }
    state->cluster_id = form->cluster_id;
    state->replication_factor = form->replication_factor;
    state->birth_nodes = form->birth_nodes;
    state->split_key_count = form->split_key_count;
    buf_assign(&state->split_keys, form->split_keys);
    placement_put_split_keys(state, batch);
    placement_put_small(state, batch);
}

/* ---- registration ---- */

/* The id is claimed and another directory holds it, or nobody does. */
static enum status refuse_unknown_node(const struct placement_state *state,
                                       const struct placement_register_request *request,
                                       const struct placement_node *holder, struct buf *text) {
    if (!holder) {
        buf_printf(text,
                   "node %" PRIu64 " is not known to cluster %016" PRIx64 ": its data directory "
                   "comes from elsewhere or placement has lost its state; check --placement, or "
                   "start the node with an empty --data-dir",
                   request->node_id, state->cluster_id);
        return STATUS_MISMATCH;
    }
    buf_printf(text,
               "node id %" PRIu64 " belongs to another data directory (its node was last "
               "registered at %.*s): two directories claim one id; start this node with an empty "
               "--data-dir",
               request->node_id, (int)holder->address.len, (const char *)holder->address.data);
    return STATUS_EXISTS;
}

/* Starts are counted in the directory: one that was put back from an older copy counts again what
 * was counted before. What an engine reported as synced survives any crash: one that opens with
 * less is older, or its disk has lost what it said it had. */
static bool starts_are_old(const struct placement_node *node,
                           const struct placement_register_request *request) {
    return request->incarnation != node->incarnation &&
           placement_incarnation_starts(request->incarnation) <=
               placement_incarnation_starts(node->incarnation);
}

static bool sequence_is_old(const struct placement_node *node,
                            const struct placement_register_request *request,
                            uint64_t known_sequence) {
    /* A process that asks again has written since it opened the engine. */
    return request->incarnation != node->incarnation &&
           (request->synced_sequence < node->synced_sequence ||
            request->synced_sequence < known_sequence);
}

bool placement_state_is_set_back(const struct placement_state *state,
                                 const struct placement_register_request *request,
                                 uint64_t known_sequence) {
    const struct placement_node *node = placement_state_node_by_uuid(state, &request->uuid);
    return node &&
           (starts_are_old(node, request) || sequence_is_old(node, request, known_sequence));
}

static enum status refuse_set_back(const struct placement_node *node,
                                   const struct placement_register_request *request,
                                   uint64_t known_sequence, struct buf *text) {
    if (known_sequence < node->synced_sequence) known_sequence = node->synced_sequence;
    buf_printf(
        text, "the data directory of node %" PRIu64 " is older than what the cluster knows of it: ",
        node->node_id);
    if (starts_are_old(node, request))
        buf_printf(text, "start number %" PRIu64 " comes after start number %" PRIu64 " (",
                   placement_incarnation_starts(request->incarnation),
                   placement_incarnation_starts(node->incarnation));
    else
        buf_printf(text, "its engine ends at sequence %" PRIu64 ", and had synced %" PRIu64 " (",
                   request->synced_sequence, known_sequence);
    buf_printf(text, "an older copy, a disk that lost its tail, or a second copy that runs). Its "
                     "replicas have forgotten what they promised and must not vote: start a node "
                     "with an empty --data-dir and move this one's replicas there (flotilla admin "
                     "range move-replica), or put the newest directory back");
    return STATUS_MISMATCH;
}

/* A directory continues the process that registered last, or the same one as that process, which
 * may never have heard its answer. Any other has served another copy of the cluster. Only a restore
 * skips ids, and its backup may be any number of starts behind. */
static bool is_fork(const struct placement_state *state, const struct placement_node *node,
                    const struct placement_register_request *request) {
    bool restored = state->next_node_id > (uint64_t)state->node_count + 1;
    bool unheard = node->unconfirmed || state->range_version < PLACEMENT_SINCE_COPY_CHECKS;
    return request->predecessor != node->incarnation && request->predecessor != node->predecessor &&
           !(restored && unheard && !node->predecessor);
}

static enum status refuse_fork(const struct placement_node *node, struct buf *text) {
    buf_printf(text,
               "the data directory of node %" PRIu64 " has served another copy of this cluster: "
               "point --placement at that copy, or start the node with an empty "
               "--data-dir" PLACEMENT_WAY_OUT_OF_A_COPY,
               node->node_id);
    return STATUS_MISMATCH;
}

static enum status refuse_gone(const struct placement_node *node, struct buf *text) {
    buf_printf(text,
               "node %" PRIu64 " was removed from the cluster for good: start this one with an "
               "empty --data-dir, as a new node",
               node->node_id);
    return STATUS_MISMATCH;
}

enum status placement_state_check_registration(const struct placement_state *state,
                                               const struct placement_register_request *request,
                                               uint64_t known_sequence, struct buf *text) {
    if (request->cluster_id && request->cluster_id != state->cluster_id) {
        buf_printf(text,
                   "this node's data directory belongs to cluster %016" PRIx64 ", but this "
                   "placement serves cluster %016" PRIx64 ": point --placement at the node's own "
                   "cluster, restore placement if it has lost its data, or start the node with an "
                   "empty --data-dir",
                   request->cluster_id, state->cluster_id);
        return STATUS_MISMATCH;
    }
    const struct placement_node *same = placement_state_node_by_uuid(state, &request->uuid);
    if (same && same->state == PLACEMENT_NODE_GONE) return refuse_gone(same, text);
    if (request->node_id && (same || !placement_state_skipped(state, request->node_id))) {
        const struct placement_node *holder = placement_state_node(state, request->node_id);
        if (holder && holder->state == PLACEMENT_NODE_GONE) return refuse_gone(holder, text);
        if (!holder || !placement_uuid_equal(&holder->uuid, &request->uuid))
            return refuse_unknown_node(state, request, holder, text);
    } else if (!same && (placement_state_present(state) >= PLACEMENT_NODES_MAX ||
                         state->node_count >= PLACEMENT_NODE_RECORDS_MAX)) {
        buf_printf(text, "the cluster has %u nodes, which is the limit", PLACEMENT_NODES_MAX);
        return STATUS_TOO_LARGE;
    }
    uint32_t understood =
        placement_program_of(request->version, request->range_version).cluster_version;
    if (understood < state->range_version && state->range_version > CLUSTER_VERSION_AUTOMATIC) {
        buf_printf(text,
                   "this node's binary is too old: it supports cluster version %u, and the cluster "
                   "is finalized at version %u; start it with a newer binary (its data is intact)",
                   understood, state->range_version);
        return STATUS_MISMATCH;
    }
    if (understood < state->range_version) {
        buf_printf(text,
                   "this node's binary supports ranges of version %u, and the cluster's are of "
                   "version %u since all nodes had been upgraded: start it with a newer binary",
                   understood, state->range_version);
        return STATUS_MISMATCH;
    }
    if (placement_state_is_set_back(state, request, known_sequence))
        return refuse_set_back(same, request, known_sequence, text);
    if (same && is_fork(state, same, request)) return refuse_fork(same, text);
    return placement_check_said_name(state, same, request, text);
}

struct placement_node *placement_state_add_node(struct placement_state *state, uint64_t node_id,
                                                const struct placement_uuid *uuid) {
    if (!node_id) node_id = state->next_node_id++;
    MEMORY_RESERVE(state->nodes, state->node_cap, state->node_count + 1);
    struct placement_node *node = &state->nodes[state->node_count++];
    for (; node > state->nodes && node[-1].node_id > node_id; node--)
        *node = node[-1];
    *node = (struct placement_node){.node_id = node_id, .uuid = *uuid};
    return node;
}

static bool raise_synced(struct placement_node *node, uint64_t sequence) {
    if (sequence <= node->synced_sequence) return false;
    node->synced_sequence = sequence;
    return true;
}

struct placement_program placement_node_program(const struct placement_node *node) {
    return placement_program_of(slice_from_buf(&node->version), node->range_version);
}

/* A cluster that is not born yet waits for whoever comes. */
void placement_raise_range_version(struct placement_state *state) {
    uint32_t lowest = UINT32_MAX;
    for (uint32_t i = 0; i < state->node_count; i++) {
        const struct placement_node *node = &state->nodes[i];
        if (node->state != PLACEMENT_NODE_GONE && node->range_version < lowest)
            lowest = node->range_version;
    }
    if (state->born && lowest != UINT32_MAX && lowest > state->range_version)
        state->range_version = lowest;
}

static void apply_registration(struct placement_state *state,
                               const struct placement_register_request *request,
                               struct storage_batch *batch, struct placement_outcome *outcome) {
    struct buf unwanted = {0};
    outcome->status = placement_state_check_registration(state, request, 0,
                                                         outcome->text ? outcome->text : &unwanted);
    buf_done(&unwanted);
    if (outcome->status) return;
    struct placement_node *node = placement_state_node_by_uuid(state, &request->uuid);
    bool added = !node;
    if (added) {
        bool name_taken = placement_state_find_node(state, request->name) != NULL;
        node = placement_state_node(state, request->node_id);
        ASSERT(!node || placement_node_is_placeholder(node));
        if (!node) node = placement_state_add_node(state, request->node_id, &request->uuid);
        node->uuid = request->uuid;
        /* Only after a restore. It counts as said before, so the node goes by its address. */
        if (name_taken) buf_assign(&node->said_name, request->name);
    }
    if (!slice_equal(slice_from_buf(&node->address), request->address) ||
        node->incarnation != request->incarnation || node->unconfirmed) {
        buf_assign(&node->address, request->address);
        state->book_version++;
    }
    buf_assign(&node->version, request->version);
    node->incarnation = request->incarnation;
    node->predecessor = request->predecessor;
    node->unconfirmed = false;
    node->range_version = request->range_version;
    if (node->range_version < state->range_version) node->range_version = state->range_version;
    placement_hear_said(node, request);
    raise_synced(node, request->synced_sequence);
    placement_raise_range_version(state);
    outcome->node_id = node->node_id;
    placement_put_node(node, batch);
    placement_put_small(state, batch);
}

/* The recorded addresses may be those of the cluster that this one was copied from. */
static void apply_relocation(struct placement_state *state, uint64_t site,
                             struct storage_batch *batch) {
    state->site = site;
    for (uint32_t i = 0; i < state->members.count; i++)
        state->members.items[i].address[0] = '\0';
    for (uint32_t i = 0; i < state->node_count; i++) {
        state->nodes[i].unconfirmed = true;
        placement_put_node(&state->nodes[i], batch);
    }
    placement_put_members(state, batch);
    placement_put_small(state, batch);
}

/* ---- birth ---- */

/* Who gets the ranges. False: fewer than the birth needs, or somebody who is not registered. */
static bool birth_nodes(const struct placement_state *state,
                        const struct placement_command *command, uint64_t *ret_node_ids,
                        uint32_t *ret_count) {
    uint32_t count = command->birth.node_count;
    struct decoder ids = decoder_make(command->birth.node_ids);
    if (count > state->node_count) return false;
    for (uint32_t i = 0; i < count; i++) {
        ret_node_ids[i] = decode_varint(&ids);
        if (!placement_state_node(state, ret_node_ids[i])) return false;
    }
    for (uint32_t i = 0; command->birth.node_count == 0 && i < state->node_count; i++)
        ret_node_ids[count++] = state->nodes[i].node_id;
    *ret_count = count;
    return count >= state->birth_nodes;
}

static void apply_birth(struct placement_state *state, const struct placement_command *command,
                        struct storage_batch *batch, struct placement_outcome *outcome) {
    if (state->born) {
        outcome->status = STATUS_EXISTS;
        return;
    }
    uint32_t node_count = 0;
    uint64_t *node_ids = memory_alloc((state->node_count + 1) * sizeof(*node_ids));
    if (!state->cluster_id || !birth_nodes(state, command, node_ids, &node_count)) {
        memory_free(node_ids);
        outcome->status = STATUS_UNAVAILABLE;
        return;
    }
    state->range_count = state->split_key_count + 1;
    state->ranges = memory_zalloc(state->range_count * sizeof(*state->ranges));
    struct decoder keys = decoder_make(slice_from_buf(&state->split_keys));
    struct slice start = SLICE_EMPTY;
    for (uint32_t i = 0; i < state->range_count; i++) {
        struct slice end = i < state->split_key_count ? decode_bytes(&keys) : SLICE_EMPTY;
        placement_birth_descriptor(i, start, end, node_ids, node_count, state->replication_factor,
                                   &state->ranges[i].descriptor);
        placement_put_range(&state->ranges[i], batch);
        start = end;
    }
    ASSERT(decoder_finished(&keys));
    memory_free(node_ids);
    state->unconfirmed = state->range_count * state->replication_factor;
    state->next_range_id = (uint64_t)state->range_count + 1;
    state->born = true;
    placement_raise_range_version(state);
    state->split_key_count = 0;
    buf_done(&state->split_keys);
    placement_put_split_keys(state, batch);
    placement_put_small(state, batch);
}

static void apply_confirm(struct placement_state *state, const struct placement_command *command,
                          struct storage_batch *batch, struct placement_outcome *outcome) {
    struct decoder ids = decoder_make(command->confirm.range_ids);
    for (uint64_t i = 0; i < command->confirm.range_count; i++) {
        uint64_t range_id = decode_varint(&ids);
        if (!range_id || range_id > state->range_count) continue; /* born later than the cluster */
        struct placement_birth_range *range = &state->ranges[range_id - 1];
        const struct placement_replica *replica =
            placement_descriptor_on_node(&range->descriptor, command->confirm.node_id);
        if (!replica) continue;
        uint32_t bit = UINT32_C(1) << (replica - range->descriptor.replicas);
        if (range->confirmed & bit) continue;
        range->confirmed |= bit;
        ASSERT_CMP(state->unconfirmed, >, 0);
        state->unconfirmed--;
        placement_put_range(range, batch);
    }
    outcome->status = STATUS_OK;
}

static void apply_synced(struct placement_state *state, const struct placement_command *command,
                         struct storage_batch *batch) {
    struct decoder nodes = decoder_make(command->synced.nodes);
    for (uint32_t i = 0; i < command->synced.node_count; i++) {
        struct placement_node *node = placement_state_node(state, decode_varint(&nodes));
        uint64_t sequence = decode_varint(&nodes);
        if (node && raise_synced(node, sequence)) placement_put_node(node, batch);
    }
}

static void apply_range_ids(struct placement_state *state, uint32_t count,
                            struct storage_batch *batch, struct placement_outcome *outcome) {
    if (!state->born) { /* the first ids are those of the birth */
        outcome->status = STATUS_UNAVAILABLE;
        return;
    }
    outcome->first_range_id = state->next_range_id;
    state->next_range_id += count;
    placement_put_small(state, batch);
}

/* The leader has seen that every node understands the version (driver_upgrade.c). */
static void apply_finalize(struct placement_state *state, uint32_t version,
                           struct storage_batch *batch) {
    if (version <= state->range_version) return;
    bool was_in_parts = placement_policy_is_in_parts(state);
    const uint32_t old_version = state->range_version;
    state->range_version = version;
    placement_role_upgrade(state, old_version);
    placement_put_history(state, batch);
    if (state->policy && placement_policy_is_in_parts(state) && !was_in_parts) {
        placement_renumber_policy(state);
        placement_put_policy(state, 0, batch);
    }
    for (uint32_t i = 0; i < state->node_count; i++) {
        struct placement_node *node = &state->nodes[i];
        if (node->state == PLACEMENT_NODE_GONE || node->range_version >= version) continue;
        node->range_version = version;
        placement_put_node(node, batch);
    }
    placement_put_small(state, batch);
}

/* An older member's join may have been proposed behind a FINALIZE that was not applied yet. */
static enum status apply_member(struct placement_state *state,
                                const struct placement_member_command *member,
                                struct placement_outcome *outcome) {
    if (member->change != PLACEMENT_MEMBER_SET ||
        state->command_version <= PLACEMENT_COMMAND_VERSION_AUTOMATIC ||
        member->command_version >= state->command_version)
        return placement_members_apply(&state->members, member, &outcome->member_id, outcome->text);
    if (outcome->text)
        buf_printf(outcome->text,
                   "this member's binary is too old: the cluster is finalized at "
                   "version %u; start it with a newer binary",
                   state->range_version);
    return STATUS_MISMATCH;
}

static void apply_access(struct placement_state *state, const struct access_change *change,
                         struct storage_batch *batch, struct placement_outcome *outcome) {
    const uint64_t revision = access_policy_summary(state->policy).revision;
    placement_apply_access(state, change, outcome);
    if (outcome->status == STATUS_OK) placement_put_policy(state, revision, batch);
}

static void apply_control(struct placement_state *state, const struct placement_control *control,
                          struct storage_batch *batch, struct placement_outcome *outcome) {
    struct buf unwanted = {0};
    struct buf *why = outcome->text ? outcome->text : &unwanted;
    const uint64_t revision = access_policy_summary(state->policy).revision;
    if (placement_control_is_of_hold(control))
        outcome->status =
            placement_history_apply(&state->history, control, state->range_version, why);
    else if (control_op_is_of_role(control->request.op))
        outcome->status = placement_apply_role(state, control, why);
    else
        outcome->status = placement_apply_restore(state, control, why);
    buf_done(&unwanted);
    if (outcome->status != STATUS_OK) return;
    placement_role_note_backup(state);
    placement_put_history(state, batch);
    if (placement_control_is_of_hold(control)) return;
    placement_plaintext_postpone(state, control->now_ts);
    placement_put_small(state, batch);
    placement_put_options(state, batch);
    if (state->policy) placement_put_policy(state, revision, batch);
}

static void apply_recall(struct placement_state *state, struct slice bytes,
                         struct storage_batch *batch) {
    struct placement_role_copy copy;
    ASSERT(placement_role_copy_decode(bytes, &copy)); /* as when the command was decoded */
    placement_role_copy_adopt(state, &copy);
    placement_put_options(state, batch);
    placement_put_stamps(state, batch);
    placement_plaintext_postpone(state, state->timestamp_bound);
    if (state->history.permitted_ts > 0) placement_put_history(state, batch);
    placement_put_small(state, batch);
}

static void apply_permit(struct placement_state *state, struct placement_permit permit,
                         struct storage_batch *batch) {
    struct placement_uptime *uptime = &state->history.uptime;
    if (!uptime->seen_ts && state->range_version >= PLACEMENT_SINCE_UPTIME_HOLDS)
        uptime->seen_ts = permit.now_ts;
    placement_history_permit(&state->history, permit);
    placement_put_history(state, batch);
}

static void apply_extend(struct placement_state *state, uint64_t bound,
                         struct storage_batch *batch) {
    if (bound <= state->timestamp_bound) return; /* an older leader's */
    state->timestamp_bound = bound;
    placement_put_small(state, batch);
}

static void apply_join_token(struct placement_state *state, const struct placement_command *command,
                             struct storage_batch *batch, struct placement_outcome *outcome) {
    outcome->status =
        placement_join_tokens_apply(&state->join_tokens, &command->join_token, outcome->text);
    if (outcome->status == STATUS_OK) placement_put_join_tokens(state, batch);
}

static void apply_certificate(struct placement_state *state,
                              const struct placement_certificate *certificate,
                              struct storage_batch *batch) {
    struct placement_node *node = placement_state_node_by_uuid(state, &certificate->uuid);
    if (!node || node->state == PLACEMENT_NODE_GONE || certificate->issued_s <= node->certified_s)
        return;
    node->certified_s = certificate->issued_s;
    state->book_version++;
    placement_put_node(node, batch);
    placement_put_small(state, batch);
}

static void apply_body(struct placement_state *state, const struct placement_command *command,
                       struct storage_batch *batch, struct placement_outcome *outcome) {
    switch (command->kind) {
    case PLACEMENT_FORM:
        apply_form(state, &command->form, batch, outcome);
        return;
    case PLACEMENT_REGISTER:
        apply_registration(state, &command->registration, batch, outcome);
        return;
    case PLACEMENT_BIRTH:
        apply_birth(state, command, batch, outcome);
        return;
    case PLACEMENT_CONFIRM:
        apply_confirm(state, command, batch, outcome);
        return;
    case PLACEMENT_EXTEND:
        apply_extend(state, command->timestamp_bound, batch);
        return;
    case PLACEMENT_SYNCED:
        apply_synced(state, command, batch);
        return;
    case PLACEMENT_RANGE_IDS:
        apply_range_ids(state, command->range_id_count, batch, outcome);
        return;
    case PLACEMENT_MEMBER:
        outcome->status = apply_member(state, &command->member, outcome);
        if (outcome->status == STATUS_OK) placement_put_members(state, batch);
        return;
    case PLACEMENT_ACCESS:
        apply_access(state, &command->access, batch, outcome);
        return;
    case PLACEMENT_NODE_SET:
        placement_apply_node_change(state, &command->node, batch, outcome);
        return;
    case PLACEMENT_CERTIFICATE:
        apply_certificate(state, &command->certificate, batch);
        return;
    case PLACEMENT_SETTING_SET:
        placement_apply_setting(state, command, outcome);
        placement_put_options(state, batch);
        return;
    case PLACEMENT_RULE_SET:
    case PLACEMENT_RULE_WITHIN:
        placement_apply_rule(state, command, outcome);
        placement_put_options(state, batch);
        return;
    case PLACEMENT_KEEP_SPLIT:
        placement_apply_kept_split(state, command, outcome);
        placement_put_options(state, batch);
        return;
    case PLACEMENT_ISOLATE:
        placement_apply_isolation(state, command, outcome);
        placement_put_options(state, batch);
        return;
    case PLACEMENT_JOIN_TOKEN:
        apply_join_token(state, command, batch, outcome);
        return;
    case PLACEMENT_FINALIZE:
        apply_finalize(state, command->cluster_version, batch);
        return;
    case PLACEMENT_RELOCATE:
        apply_relocation(state, command->site, batch);
        return;
    case PLACEMENT_RECALL:
        apply_recall(state, command->role_copy, batch);
        return;
    case PLACEMENT_PLAINTEXT:
        state->plaintext_expiry_ms = command->plaintext_expiry_ms;
        placement_put_small(state, batch);
        return;
    case PLACEMENT_PERMIT:
        apply_permit(state, command->permit, batch);
        return;
    case PLACEMENT_CONTROL:
        apply_control(state, &command->control, batch, outcome);
        return;
    case PLACEMENT_ANSWER:
        return;
    }
    ASSERT(!"a decoded command has a known kind");
}

static void keep_answer(struct placement_state *state, const struct placement_command *command,
                        struct storage_batch *batch, const struct placement_outcome *outcome) {
    struct placement_result result = {.status = outcome->status, .subject = outcome->node_id};
    if (outcome->status && outcome->text) result.text = slice_from_buf(outcome->text);
    if (command->kind == PLACEMENT_ANSWER) result = command->result;
    if (control_may_pass(result.status)) return; /* its sender asks again */
    placement_answers_add(&state->answers, command->request_id, result);
    placement_put_answer(state, batch);
}

void placement_state_apply(struct placement_state *state, const struct placement_command *command,
                           struct storage_batch *batch, struct placement_outcome *outcome) {
    outcome->status = STATUS_OK;
    if (placement_command_version(command) > state->command_version) {
        state->command_version = placement_command_version(command);
        placement_put_options(state, batch);
    }
    apply_body(state, command, batch, outcome);
    if (outcome->status == STATUS_OK &&
        state->range_version >= PLACEMENT_SINCE_RESTORED_PLACEMENT &&
        placement_stamps_follow(&state->stamps, command, state->timestamp_bound))
        placement_put_stamps(state, batch);
    if (command->request_id.client) keep_answer(state, command, batch, outcome);
}

/* ---- invariants ---- */

static void check_ranges(const struct placement_state *state) {
    struct slice start = SLICE_EMPTY;
    uint32_t unconfirmed = 0;
    for (uint32_t i = 0; i < state->range_count; i++) {
        const struct placement_descriptor *descriptor = &state->ranges[i].descriptor;
        ASSERT(placement_descriptor_valid(descriptor));
        ASSERT_CMP(descriptor->range_id, ==, i + 1);
        ASSERT(slice_equal(slice_from_buf(&descriptor->start), start));
        start = slice_from_buf(&descriptor->end);
        ASSERT((start.len == 0) == (i + 1 == state->range_count));
        for (uint32_t j = 0; j < descriptor->replica_count; j++) {
            ASSERT(placement_state_node(state, descriptor->replicas[j].node_id));
            if (!(state->ranges[i].confirmed >> j & 1)) unconfirmed++;
        }
    }
    ASSERT_CMP(unconfirmed, ==, state->unconfirmed);
}

void placement_state_check(const struct placement_state *state) {
    ASSERT(state->cluster_id || (!state->node_count && !state->born));
    ASSERT(state->born == (state->range_count > 0));
    ASSERT_CMP(state->next_range_id, >, state->range_count);
    for (uint32_t i = 0; i < state->node_count; i++) {
        ASSERT_CMP(state->nodes[i].node_id, <, state->next_node_id);
        if (state->nodes[i].state != PLACEMENT_NODE_GONE)
            ASSERT_CMP(state->nodes[i].range_version, >=, state->range_version);
        if (i) ASSERT_CMP(state->nodes[i - 1].node_id, <, state->nodes[i].node_id);
        ASSERT(placement_state_node_by_uuid(state, &state->nodes[i].uuid) == &state->nodes[i]);
    }
    check_ranges(state);
    ASSERT(placement_history_valid(&state->history));
    placement_members_check(&state->members);
    placement_options_check(&state->options);
}
