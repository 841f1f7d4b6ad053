#include <inttypes.h>

#include "base/address.h"
#include "base/memory.h"
#include "placement/metrics.h"
#include "placement/service/service.h"

/* What a node is told to wait when nothing says more precisely how long. */
#define RETRY_MS 100u

struct register_call {
    struct placement_driver *driver;
    const struct placement_register_request *request;
    placement_register_fn *done;
    void *ctx;
    bool wrong_certificate;
};

/* Answers with driver->text, or the status's own text when that is empty. */
static void answer(const struct register_call *call, enum status status, uint64_t retry_after_ms) {
    struct placement_driver *driver = call->driver;
    if (!driver->text.len) buf_printf(&driver->text, "%s", status_text(status));
    if (!retry_after_ms) metric_add(&metric_placement_refusals_total, 1);
    struct placement_register_reply reply = {
        .status = status,
        .text = slice_from_buf(&driver->text),
        .retry_after_ms = (uint32_t)retry_after_ms,
        .wrong_certificate = call->wrong_certificate,
        .cluster_id = driver->state.cluster_id,
    };
    call->done(call->ctx, &reply);
}

_Static_assert(PLACEMENT_ADDRESS_BYTES_MAX == ADDRESS_BYTES_MAX, "what may be told is kept");

static enum status check_form(const struct placement_register_request *request, struct buf *text) {
    static const struct placement_uuid no_uuid;
    const char *problem = address_parse(request->address, ADDRESS_TO_DIAL, NULL);
    if (problem)
        buf_printf(text, "the node's advertised address %s: check --advertise", problem);
    else if (request->version.len > PLACEMENT_VERSION_BYTES_MAX ||
             !slice_is_printable(request->version))
        buf_printf(text, "a node's version has at most %u printable bytes",
                   PLACEMENT_VERSION_BYTES_MAX);
    else if (placement_check_name(request->name, text) ||
             placement_check_labels(request->labels, text))
        return STATUS_INVALID;
    else if (!request->incarnation || !request->range_version ||
             placement_uuid_equal(&request->uuid, &no_uuid))
        buf_printf(text, "a registration needs the data directory's uuid, the process's "
                         "incarnation and what version of ranges it understands");
    else if (request->node_id && !request->cluster_id)
        buf_printf(text, "a node with an id (%" PRIu64 ") must say which cluster gave it",
                   request->node_id);
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

/* ---- whose certificate it is ---- */

static bool certificate_is_taken(const struct placement_state *state, struct slice certified) {
    for (uint32_t i = 0; i < state->node_count; i++) {
        const struct placement_node *node = &state->nodes[i];
        if (node->state != PLACEMENT_NODE_GONE && placement_node_is_certified(node, certified))
            return true;
    }
    return false;
}

static bool certificate_fits(const struct placement_state *state,
                             const struct placement_register_request *request) {
    uint64_t id = placement_parse_node_id(request->certified);
    const struct placement_node *node = placement_state_node_by_uuid(state, &request->uuid);
    if (!id && !slice_equal(request->name, request->certified)) return false;
    if (node) return placement_node_is_certified(node, request->certified);
    /* An id without a record: check_owner admits only one that a restore has skipped. */
    if (request->node_id) return !id || id == request->node_id;
    return id ? id >= state->next_node_id : !certificate_is_taken(state, request->certified);
}

/* Ids are given in order, so a new node with an id in its certificate waits for its turn:
 * UNAVAILABLE. MISMATCH: the certificate is another node's. */
static enum status check_certificate(struct placement_driver *driver,
                                     const struct placement_register_request *request) {
    const struct placement_state *state = &driver->state;
    if (!request->certified.len) return STATUS_OK;
    if (!certificate_fits(state, request)) {
        buf_printf(
            &driver->text,
            "the certificate of node:%.*s is not this node's: it must have the node's id, or "
            "the --name that it has registered with; for an empty --data-dir, one that no "
            "other node has: `flotilla cert create-node` makes one with a new name",
            (int)request->certified.len, (const char *)request->certified.data);
        return STATUS_MISMATCH;
    }
    uint64_t id = placement_parse_node_id(request->certified);
    if (!id || request->node_id || placement_state_node(state, id)) return STATUS_OK;
    if (id == state->next_node_id && driver->waiter_count == 0) return STATUS_OK;
    buf_printf(&driver->text,
               "node:%" PRIu64 " must wait its turn, as the next id is %" PRIu64
               ": start the nodes before it, or give it a certificate with a name",
               id, state->next_node_id);
    return STATUS_UNAVAILABLE;
}

/* ---- who is alive ---- */

static uint64_t silent_in_ms(const struct placement_driver *driver, uint64_t node_id) {
    const struct idmap_node *found = idmap_get(&driver->view.nodes, node_id);
    uint64_t seen_us = driver->view.began_us;
    if (found) seen_us = CONTAINER_OF(found, const struct placement_view_node, by_id)->seen_us;
    uint64_t until_us = seen_us + driver->config.silence_ms * 1000;
    return until_us > driver->now_us ? (until_us - driver->now_us) / 1000 + 1 : 1;
}

static bool alive(const struct placement_driver *driver, uint64_t node_id) {
    return placement_view_alive(&driver->view, node_id, driver->now_us,
                                driver->config.silence_ms * 1000);
}

/* The other process of this directory may still be running: it was heard from lately, and at an
 * address that this one has not taken over. */
static bool other_process_alive(const struct placement_driver *driver,
                                const struct placement_register_request *request,
                                const struct placement_node *node) {
    return node->incarnation != request->incarnation && alive(driver, node->node_id) &&
           !slice_equal(slice_from_buf(&node->address), request->address);
}

static bool same_directory_waits(const struct placement_driver *driver,
                                 const struct placement_register_request *request) {
    LIST_FOR_EACH (at, &driver->waiters) {
        const struct placement_waiter *waiter =
            CONTAINER_OF(at, struct placement_waiter, in_waiters);
        if (placement_uuid_equal(&waiter->uuid, &request->uuid) &&
            waiter->incarnation != request->incarnation)
            return true;
    }
    return false;
}

/* EXISTS with the time after which asking again makes sense. */
static enum status check_alive(struct placement_driver *driver,
                               const struct placement_register_request *request,
                               uint64_t *ret_retry_after_ms) {
    const struct placement_node *same =
        placement_state_node_by_uuid(&driver->state, &request->uuid);
    if (same && other_process_alive(driver, request, same)) {
        *ret_retry_after_ms = silent_in_ms(driver, same->node_id);
        buf_printf(&driver->text,
                   "node %" PRIu64 " is running at %.*s with a copy of this data directory; if it "
                   "was stopped just now, this clears in %" PRIu64
                   " ms; otherwise start this node with an empty --data-dir",
                   same->node_id, (int)same->address.len, (const char *)same->address.data,
                   *ret_retry_after_ms);
        return STATUS_EXISTS;
    }
    if (same_directory_waits(driver, request)) {
        *ret_retry_after_ms = RETRY_MS;
        buf_printf(&driver->text, "another process registers with a copy of this data directory");
        return STATUS_EXISTS;
    }
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        const struct placement_node *node = &driver->state.nodes[i];
        if (node == same || node->state == PLACEMENT_NODE_GONE ||
            !slice_equal(slice_from_buf(&node->address), request->address) ||
            !alive(driver, node->node_id))
            continue;
        *ret_retry_after_ms = silent_in_ms(driver, node->node_id);
        buf_printf(&driver->text,
                   "address %.*s is node %" PRIu64
                   "'s, which is running; if it was stopped just now, this clears in %" PRIu64
                   " ms; otherwise give this node another --advertise",
                   (int)request->address.len, (const char *)request->address.data, node->node_id,
                   *ret_retry_after_ms);
        return STATUS_EXISTS;
    }
    return STATUS_OK;
}

/* ---- through the log ---- */

static void propose(const struct register_call *call) {
    struct placement_driver *driver = call->driver;
    struct placement_command command = {.kind = PLACEMENT_REGISTER, .registration = *call->request};
    struct raft_log_id id;
    /* An older member would raise the cluster version by it (cluster_version.h). */
    if (command.registration.range_version > CLUSTER_VERSION_AUTOMATIC)
        command.registration.range_version = CLUSTER_VERSION_AUTOMATIC;
    if (driver->waiter_count >= PLACEMENT_WAITERS_MAX) {
        answer(call, STATUS_BUSY, RETRY_MS);
        return;
    }
    if (!placement_driver_recall(driver, call->request) ||
        placement_driver_propose(driver, &command, &id)) {
        answer(call, STATUS_UNAVAILABLE, RETRY_MS);
        return;
    }
    struct placement_waiter *waiter = MEMORY_NEW(struct placement_waiter);
    *waiter = (struct placement_waiter){
        .id = id,
        .uuid = call->request->uuid,
        .incarnation = call->request->incarnation,
        .done = call->done,
        .ctx = call->ctx,
    };
    list_push_back(&driver->waiters, &waiter->in_waiters);
    driver->waiter_count++;
    placement_driver_note_certificate(driver, &call->request->uuid, call->request->certified,
                                      call->request->certified_s);
}

/* Who owns the id, and whether it is what it was: what heartbeats said counts, too. */
static enum status check_owner(struct placement_driver *driver,
                               const struct placement_register_request *request) {
    const struct placement_node *node =
        placement_state_node_by_uuid(&driver->state, &request->uuid);
    uint64_t known = node ? placement_view_synced(&driver->view, node->node_id) : 0;
    enum status status =
        placement_state_check_registration(&driver->state, request, known, &driver->text);
    if (status && node && placement_state_is_set_back(&driver->state, request, known)) {
        placement_view_node(&driver->view, node->node_id)->set_back = true;
        log_error("placement_set_back", "node=%" PRIu64 " address=%.*s reason=\"%.*s\"",
                  node->node_id, (int)request->address.len, (const char *)request->address.data,
                  (int)driver->text.len, (const char *)driver->text.data);
    }
    return status;
}

void placement_driver_register(struct placement_driver *driver,
                               const struct placement_register_request *request, uint64_t now_us,
                               placement_register_fn *done, void *ctx) {
    struct register_call call = {driver, request, done, ctx};
    placement_driver_set_now(driver, now_us);
    buf_clear(&driver->text);
    enum status status = check_form(request, &driver->text);
    if (status) {
        answer(&call, status, 0);
        return;
    }
    if (!placement_driver_may_answer(driver)) {
        placement_driver_not_leader_text(driver);
        answer(&call, STATUS_NOT_LEADER, RETRY_MS);
        return;
    }
    if (!driver->state.cluster_id) {
        buf_printf(&driver->text, "the cluster is being formed");
        answer(&call, STATUS_UNAVAILABLE, RETRY_MS);
        return;
    }
    status = check_certificate(driver, request);
    call.wrong_certificate = status == STATUS_MISMATCH;
    uint64_t retry_after_ms = status == STATUS_UNAVAILABLE ? RETRY_MS : 0;
    if (!status) status = check_owner(driver, request);
    if (!status) status = check_alive(driver, request, &retry_after_ms);
    if (!status && request->accepts_plaintext && !placement_driver_admit_plaintext(driver)) {
        buf_printf(&driver->text, PLACEMENT_PLAINTEXT_WAIT);
        status = STATUS_BUSY;
        retry_after_ms = RETRY_MS;
    }
    if (status)
        answer(&call, status, retry_after_ms);
    else
        propose(&call);
}

static void end_waiter(struct placement_driver *driver, struct placement_waiter *waiter,
                       const struct placement_register_reply *reply) {
    list_remove(&waiter->in_waiters);
    driver->waiter_count--;
    waiter->done(waiter->ctx, reply);
    memory_free(waiter);
}

void placement_driver_answer_waiter(struct placement_driver *driver, struct raft_log_id applied,
                                    const struct placement_outcome *outcome) {
    if (list_empty(&driver->waiters)) return;
    struct placement_waiter *waiter =
        CONTAINER_OF(driver->waiters.next, struct placement_waiter, in_waiters);
    if (waiter->id.index != applied.index || waiter->id.term != applied.term) return;
    if (!outcome->status) {
        placement_view_registered(&driver->view, outcome->node_id, driver->now_us);
        placement_event_node_started(driver, outcome->node_id);
    }
    struct placement_register_reply reply = {
        .status = outcome->status,
        .text = slice_from_buf(outcome->text),
        .cluster_id = driver->state.cluster_id,
        .node_id = outcome->node_id,
        .phase = placement_history_phase(&driver->state.history),
    };
    end_waiter(driver, waiter, &reply);
}

void placement_driver_fail_waiters(struct placement_driver *driver, enum status status) {
    struct placement_register_reply reply = {
        .status = status,
        .text = slice_from_text("this placement member no longer leads; ask again"),
        .retry_after_ms = RETRY_MS,
    };
    while (!list_empty(&driver->waiters))
        end_waiter(driver, CONTAINER_OF(driver->waiters.next, struct placement_waiter, in_waiters),
                   &reply);
}

/* A node that waits for the birth is heard every PLACEMENT_EAGER_HEARTBEAT_MS. Who missed so many
 * of them is not there to be given ranges. */
#define BIRTH_SILENCE_US (50u * PLACEMENT_EAGER_HEARTBEAT_MS * 1000u)

/* Who was heard since the last of all nodes registered: a node whose disk goes with its process
 * registers anew at each start, and those that it was before are silent by then. */
uint32_t placement_driver_living(const struct placement_driver *driver, struct buf *node_ids) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        uint64_t node_id = driver->state.nodes[i].node_id;
        if (driver->state.nodes[i].state == PLACEMENT_NODE_GONE ||
            !placement_view_beats(&driver->view, node_id) ||
            !placement_view_alive(&driver->view, node_id, driver->now_us, BIRTH_SILENCE_US))
            continue;
        if (node_ids) encode_varint(node_ids, node_id);
        count++;
    }
    return count;
}
