#include <inttypes.h>

#include "placement/forgotten.h"
#include "placement/metrics.h"
#include "placement/service/service.h"
#include "placement/state/cluster_version.h"

struct heartbeat_call {
    struct placement_driver *driver;
    const struct placement_heartbeat_request *request;
    struct placement_heartbeat_reply *reply;
    bool waits; /* something will be ordered from the node soon */
};

static bool well_formed(const struct placement_heartbeat_request *request) {
    if (request->report_count > PLACEMENT_REPORTS_MAX) return false;
    for (uint32_t i = 0; i < request->report_count; i++) {
        const struct placement_replica_report *report = &request->reports[i];
        if (!report->range_id || !report->epoch.conf_version || !report->epoch.span_version ||
            (report->leads && !report->term))
            return false;
        if (report->descriptor && (report->descriptor->range_id != report->range_id ||
                                   !placement_descriptor_valid(report->descriptor)))
            return false;
    }
    return true;
}

/* The process registered after the backup that this placement was restored from. */
static bool is_newer_than_backup(const struct placement_state *state,
                                 const struct placement_heartbeat_request *request) {
    const struct placement_node *node = placement_state_node(state, request->node_id);
    if (placement_state_skipped(state, request->node_id)) return true;
    return node && node->state != PLACEMENT_NODE_GONE &&
           placement_incarnation_starts(request->incarnation) >
               placement_incarnation_starts(node->incarnation);
}

static bool has_wrong_certificate(const struct placement_state *state,
                                  const struct placement_heartbeat_request *request) {
    const struct placement_node *node = placement_state_node(state, request->node_id);
    return node && !placement_node_is_placeholder(node) && request->certified.len &&
           !placement_node_is_certified(node, request->certified);
}

/* Who may speak for the node: the process that registered last, in this cluster. */
static enum status check_sender(struct placement_driver *driver,
                                const struct placement_heartbeat_request *request) {
    struct buf *text = &driver->text;
    const struct placement_node *node = placement_state_node(&driver->state, request->node_id);
    if (!driver->state.cluster_id) { /* a refusal without an id would pass for the node's own */
        buf_printf(text, "the cluster is being formed");
        return STATUS_UNAVAILABLE;
    }
    if (request->cluster_id != driver->state.cluster_id) {
        buf_printf(text,
                   "node %" PRIu64 " is of cluster %016" PRIx64 ", this placement serves cluster "
                   "%016" PRIx64 ": check --placement",
                   request->node_id, request->cluster_id, driver->state.cluster_id);
        return STATUS_MISMATCH;
    }
    if (has_wrong_certificate(&driver->state, request)) {
        buf_printf(
            text, "the certificate of node:%.*s is not node %" PRIu64 "'s: check --certs-dir",
            (int)request->certified.len, (const char *)request->certified.data, request->node_id);
        return STATUS_MISMATCH;
    }
    if (is_newer_than_backup(&driver->state, request)) {
        buf_printf(text,
                   "placement was restored from a backup: node %" PRIu64 " has to register again",
                   request->node_id);
        return STATUS_NOT_FOUND;
    }
    if (!node) {
        buf_printf(text,
                   "node %" PRIu64 " is not known to cluster %016" PRIx64 ": placement has lost "
                   "its state, or this is not the node's placement; check --placement",
                   request->node_id, driver->state.cluster_id);
        return STATUS_MISMATCH;
    }
    if (node->state == PLACEMENT_NODE_GONE) {
        buf_printf(text,
                   "node %" PRIu64 " " PLACEMENT_FORGOTTEN_WORDS ": it must stop, and can "
                   "come back only as a new one, with an empty --data-dir",
                   request->node_id);
        return STATUS_MISMATCH;
    }
    if (node->incarnation != request->incarnation) {
        buf_printf(text,
                   "another process has registered as node %" PRIu64 " from %.*s: this one must "
                   "stop; two processes run with copies of one data directory",
                   request->node_id, (int)node->address.len, (const char *)node->address.data);
        return STATUS_EXISTS;
    }
    const bool has_newer_role = request->stored_phase > driver->state.history.restore_phase;
    if (node->unconfirmed || has_newer_role) {
        buf_printf(text,
                   "placement has moved or was restored: node %" PRIu64 " has to register again",
                   request->node_id);
        return STATUS_NOT_FOUND;
    }
    /* Its program is from before a migration, and will be refused. */
    if (placement_program_of(slice_from_buf(&node->version), 0).cluster_version <
        CLUSTER_VERSION_OLDEST) {
        buf_printf(text, "the cluster was migrated: node %" PRIu64 " has to register again",
                   request->node_id);
        return STATUS_NOT_FOUND;
    }
    if (!well_formed(request)) {
        buf_printf(text, "malformed heartbeat of node %" PRIu64, request->node_id);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

static bool replica_unconfirmed(const struct placement_birth_range *range, uint64_t node_id,
                                uint64_t *ret_replica_id) {
    const struct placement_replica *replica =
        placement_descriptor_on_node(&range->descriptor, node_id);
    if (!replica) return false;
    *ret_replica_id = replica->replica_id;
    return !(range->confirmed >> (replica - range->descriptor.replicas) & 1);
}

/* What was made is confirmed through the log. */
static void confirm_reported(const struct heartbeat_call *call) {
    struct placement_driver *driver = call->driver;
    const struct placement_heartbeat_request *request = call->request;
    struct buf range_ids = {0};
    uint64_t count = 0;
    for (uint32_t i = 0; i < request->report_count; i++) {
        uint64_t range_id = request->reports[i].range_id, replica_id;
        if (range_id > driver->state.range_count) continue;
        if (!replica_unconfirmed(&driver->state.ranges[range_id - 1], request->node_id,
                                 &replica_id) ||
            request->reports[i].replica_id != replica_id)
            continue;
        encode_varint(&range_ids, range_id);
        count++;
    }
    if (count) {
        struct placement_command command = {.kind = PLACEMENT_CONFIRM};
        command.confirm.node_id = request->node_id;
        command.confirm.range_count = count;
        command.confirm.range_ids = slice_from_buf(&range_ids);
        /* Dropped: the node is asked to report everything again. */
        if (placement_driver_propose(driver, &command, NULL))
            placement_view_node(&driver->view, request->node_id)->complete = false;
    }
    buf_done(&range_ids);
}

/* The replica that is meant to lead is made last: its first campaign needs a majority that can
 * vote. Were it made earlier, it would lose that, and whoever times out first would lead. */
static bool must_wait(const struct placement_birth_range *range, uint64_t replica_id) {
    return range->descriptor.replicas[0].replica_id == replica_id &&
           (uint32_t)__builtin_popcount(range->confirmed) < range->descriptor.replica_count / 2;
}

/* Replicas that the node was born with and never had. A range that has changed since its birth is
 * past that: its own replicas decide who joins. */
static void order_creations(struct heartbeat_call *call) {
    struct placement_driver *driver = call->driver;
    struct placement_create *creates =
        ARENA_NEW_ARRAY(&driver->answer, struct placement_create, PLACEMENT_CREATES_MAX);
    uint32_t count = 0;
    for (uint32_t i = 0; i < driver->state.range_count && count < PLACEMENT_CREATES_MAX; i++) {
        const struct placement_birth_range *range = &driver->state.ranges[i];
        uint64_t replica_id;
        if (!replica_unconfirmed(range, call->request->node_id, &replica_id) ||
            placement_view_holds(&driver->view, range->descriptor.range_id,
                                 call->request->node_id) ||
            placement_view_changed_since(&driver->view, &range->descriptor))
            continue;
        if (must_wait(range, replica_id)) {
            call->waits = true;
            continue;
        }
        creates[count++] = (struct placement_create){
            .descriptor = &range->descriptor,
            .campaign = range->descriptor.replicas[0].replica_id == replica_id,
        };
    }
    call->reply->create_count = count;
    call->reply->creates = creates;
}

static void add_wanted(const struct heartbeat_call *call) {
    const struct placement_heartbeat_request *request = call->request;
    uint64_t *wanted = ARENA_NEW_ARRAY(&call->driver->answer, uint64_t, PLACEMENT_WANTED_MAX);
    uint32_t count = 0;
    for (uint32_t i = 0; i < request->report_count && count < PLACEMENT_WANTED_MAX; i++) {
        if (request->reports[i].leads &&
            placement_view_wants(&call->driver->view, request->reports[i].range_id))
            wanted[count++] = request->reports[i].range_id;
    }
    call->reply->wanted_count = count;
    call->reply->wanted = wanted;
}

/* A range size that a person has set holds for all ranges. */
static void add_cohesive_size(const struct placement_state *state, struct buf *list) {
    if (placement_options_get(&state->options, SLICE_LITERAL(SETTING_RANGE_SIZE)).len == 0)
        settings_list_add(list, COHESIVE_SIZE_KEY,
                          placement_settings_cohesive_size(&state->options));
}

static void add_settings(const struct heartbeat_call *call) {
    struct buf list = {0};
    placement_settings_list(&call->driver->state.options, &list);
    add_cohesive_size(&call->driver->state, &list);
    call->reply->settings = arena_copy(&call->driver->answer, slice_from_buf(&list));
    buf_done(&list);
}

/* Nodes that ran on through a move or a restore of placement register again one by one. A book that
 * lacks the later ones would cut the streams to them. */
static bool keeps_its_book(const struct placement_driver *driver, uint64_t book_version) {
    if (book_version == 0 || book_version > driver->first_book_version ||
        driver->now_us - driver->view.began_us >= driver->config.silence_ms * 1000)
        return false;
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        const struct placement_node *node = &driver->state.nodes[i];
        if (node->unconfirmed && node->state != PLACEMENT_NODE_GONE) return true;
    }
    return false;
}

static void answer_heartbeat(struct heartbeat_call *call) {
    struct placement_driver *driver = call->driver;
    const struct placement_state *state = &driver->state;
    const struct placement_heartbeat_request *request = call->request;
    struct placement_heartbeat_reply *reply = call->reply;
    const struct placement_view_node *node = placement_view_node(&driver->view, request->node_id);
    reply->address_book_version = state->book_version;
    if (keeps_its_book(driver, request->address_book_version)) {
        reply->address_book_version = request->address_book_version;
    } else if (request->address_book_version != state->book_version) {
        reply->nodes = placement_driver_addresses(driver, &reply->node_count);
    }
    add_wanted(call);
    if (state->unconfirmed && !request->leaving) {
        confirm_reported(call);
        /* Only who has told everything can be told what is missing. */
        if (node->complete) order_creations(call);
    }
    if (!request->leaving &&
        !placement_driver_give_range_ids(driver, request->range_ids_wanted, reply))
        call->waits = true;
    if (!request->leaving) placement_driver_add_orders(driver, request->node_id, reply);
    reply->range_version = state->range_version;
    reply->unfit = placement_driver_unfit(driver);
    add_settings(call);
    reply->all_current = driver->planning.survey.all_current;
    reply->want_complete = !node->complete && node->next_part == 0;
    bool eager = !state->born || !node->complete || reply->create_count || call->waits ||
                 reply->wanted_count;
    reply->next_heartbeat_ms =
        eager ? PLACEMENT_EAGER_HEARTBEAT_MS : (uint32_t)driver->config.node_heartbeat_ms;
    placement_driver_tell_history(driver, request, reply);
}

void placement_driver_heartbeat(struct placement_driver *driver,
                                const struct placement_heartbeat_request *request, uint64_t now_us,
                                struct placement_heartbeat_reply *ret_reply) {
    struct placement_heartbeat_reply reply = {.next_heartbeat_ms = PLACEMENT_EAGER_HEARTBEAT_MS};
    placement_driver_set_now(driver, now_us);
    buf_clear(&driver->text);
    arena_reset(&driver->answer);
    if (!placement_driver_may_answer(driver)) {
        reply.status = STATUS_NOT_LEADER;
        reply.text = placement_driver_not_leader_text(driver);
        *ret_reply = reply;
        return;
    }
    reply.status = check_sender(driver, request);
    reply.wrong_certificate = has_wrong_certificate(&driver->state, request);
    if (!reply.status) {
        placement_events_of_heartbeat(driver, request);
        placement_view_merge(&driver->view, request, now_us);
        placement_driver_take_refusals(driver, request);
        const struct placement_node *node = placement_state_node(&driver->state, request->node_id);
        placement_driver_note_certificate(driver, &node->uuid, request->certified,
                                          request->certified_s);
        if (request->leaving) { /* what it has synced goes into the log at the next turn */
            driver->note_synced_us = now_us;
            driver->wakened = true;
        }
        if (!driver->state.born) driver->wakened = true; /* it may be the last that was missing */
        metric_add(&metric_placement_heartbeats_total, 1);
        struct heartbeat_call call = {.driver = driver, .request = request, .reply = &reply};
        answer_heartbeat(&call);
    }
    reply.text = slice_from_buf(&driver->text);
    *ret_reply = reply;
}

/* What the nodes have synced, where the log does not say so yet: one entry for all of them, and no
 * more than one in so long, since every heartbeat of a busy node changes something. A placement
 * that starts again knows what was reported until then. */
void placement_driver_note_synced(struct placement_driver *driver) {
    if (driver->now_us < driver->note_synced_us) return;
    struct buf nodes = {0};
    struct placement_command command = {.kind = PLACEMENT_SYNCED};
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        const struct placement_node *node = &driver->state.nodes[i];
        uint64_t sequence = placement_view_synced(&driver->view, node->node_id);
        if (node->state == PLACEMENT_NODE_GONE || sequence <= node->synced_sequence) continue;
        encode_varint(&nodes, node->node_id);
        encode_varint(&nodes, sequence);
        command.synced.node_count++;
    }
    command.synced.nodes = slice_from_buf(&nodes);
    /* Dropped: the next turn tries again. */
    if (!command.synced.node_count || !placement_driver_propose(driver, &command, NULL))
        driver->note_synced_us = driver->now_us + PLACEMENT_NOTE_SYNCED_MS * 1000;
    buf_done(&nodes);
}
