#include "program/maintenance.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/log.h"
#include "base/memory.h"
#include "program/dial.h"
#include "program/security_options.h"

#define TIMEOUT_US 5000000u
#define RETRY_US 100000u

struct question {
    struct maintenance *session;
    uint64_t deadline_us;
    bool answered;
    enum status status;
    cJSON *json;
};

bool maintenance_open(struct maintenance *session, const char *placement) {
    session->loop = dial_loop_new();
    if (refused_by_placement(placement, &session->error)) return false;
    const struct placement_client_config config = {.loop = session->loop, .addresses = placement};
    return placement_client_new(&config, &session->error, &session->placement) == STATUS_OK;
}

static void drop_map(struct maintenance *session) {
    for (size_t i = 0; i < session->node_count; i++)
        rpc_client_free(session->nodes[i].client);
    for (size_t i = 0; i < session->range_count; i++)
        range_descriptor_done(&session->ranges[i].descriptor);
    memory_free(session->nodes);
    memory_free(session->ranges);
}

void maintenance_close(struct maintenance *session) {
    drop_map(session);
    placement_client_free(session->placement);
    rpc_loop_free(session->loop);
    buf_done(&session->error);
    buf_done(&session->reply);
}

bool maintenance_fail(struct maintenance *session, const char *format, ...) {
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments); /* a long one is cut short */
    va_end(arguments);
    buf_assign(&session->error, slice_from_text(text));
    return false;
}

static struct question question_for(struct maintenance *session) {
    return (struct question){.session = session,
                             .deadline_us = rpc_loop_now_us(session->loop) + TIMEOUT_US};
}

static bool note_answer(struct question *question, enum status status, struct slice text) {
    question->answered = true;
    question->status = status;
    return status == STATUS_OK ||
           maintenance_fail(question->session, "placement: %.*s%s", (int)text.len,
                            (const char *)text.data,
                            status == STATUS_UNAVAILABLE ? "; is it running at that address?" : "");
}

/* Waits for the answer. True: placement's members may be electing, ask again. */
static bool wait_for_retry(struct question *question) {
    struct rpc_loop *loop = question->session->loop;
    rpc_loop_wait(loop, &question->answered);
    question->answered = false;
    bool passing = question->status == STATUS_NOT_LEADER || question->status == STATUS_BUSY ||
                   question->status == STATUS_UNAVAILABLE || question->status == STATUS_TIMEOUT;
    if (!passing || rpc_loop_now_us(loop) >= question->deadline_us) return false;
    rpc_loop_pause(question->session->loop, RETRY_US);
    return true;
}

static void map_came(void *ctx, enum status status, struct slice text,
                     const struct placement_client_map *map) {
    struct maintenance *session = ((struct question *)ctx)->session;
    if (!note_answer(ctx, status, text)) return;
    drop_map(session);
    session->cluster_id = map->cluster_id;
    session->node_count = map->node_count;
    session->range_count = map->range_count;
    session->nodes = memory_zalloc((map->node_count + 1) * sizeof(*session->nodes));
    session->ranges = memory_zalloc((map->range_count + 1) * sizeof(*session->ranges));
    for (size_t i = 0; i < map->node_count; i++) {
        struct buf address = buf_from_slice(map->nodes[i].address);
        session->nodes[i].node_id = map->nodes[i].node_id;
        session->nodes[i].client = rpc_client_new(session->loop, buf_text(&address));
        buf_done(&address);
    }
    for (size_t i = 0; i < map->range_count; i++) {
        range_descriptor_copy(&session->ranges[i].descriptor, &map->ranges[i].descriptor);
        session->ranges[i].leader_node = map->ranges[i].leader_node;
        session->ranges[i].leader_term = map->ranges[i].leader_term;
    }
}

bool maintenance_load_map(struct maintenance *session) {
    struct question question = question_for(session);
    do {
        placement_client_all_ranges(session->placement, map_came, &question);
    } while (wait_for_retry(&question));
    if (question.status != STATUS_OK) return false;
    return session->range_count > 0 ||
           maintenance_fail(session, "the cluster has no ranges yet: start its nodes");
}

static void json_came(void *ctx, enum status status, struct slice text, struct slice json) {
    struct question *question = ctx;
    if (!note_answer(question, status, text)) return;
    question->json = cJSON_ParseWithLength((const char *)json.data, json.len);
    if (!question->json) maintenance_fail(question->session, "placement's answer is not JSON");
}

cJSON *maintenance_ask_placement(struct maintenance *session,
                                 const struct placement_admin_request *request) {
    struct question question = question_for(session);
    do {
        placement_client_admin(session->placement, request, json_came, &question);
    } while (wait_for_retry(&question));
    session->refusal = question.status;
    return question.json;
}

static void control_came(void *ctx, const struct control_reply *reply) {
    struct maintenance *session = ((struct question *)ctx)->session;
    if (!note_answer(ctx, reply->status, reply->text)) return;
    buf_clear(&session->reply);
    control_reply_encode(&session->reply, reply);
}

enum status maintenance_control(struct maintenance *session,
                                const struct control_request *request) {
    struct question question = question_for(session);
    do {
        placement_client_control(session->placement, request, control_came, &question);
    } while (wait_for_retry(&question));
    return question.status;
}

bool maintenance_ask_node(struct maintenance *session, uint64_t node_id,
                          const struct range_maintenance *request) {
    const struct rpc_identity whom = {.cluster_id = session->cluster_id, .node_id = node_id};
    struct buf *reply = &session->reply;
    for (size_t i = 0; i < session->node_count; i++) {
        struct rpc_client *client = session->nodes[i].client;
        if (session->nodes[i].node_id != node_id) continue;
        session->refusal =
            rpc_node_maintain(session->loop, client, &whom, request, TIMEOUT_US, reply);
        if (session->refusal == STATUS_OK) return true;
        return maintenance_fail(session, "node %" PRIu64 " at %s: %.*s", node_id,
                                rpc_client_address(client), (int)reply->len,
                                (const char *)reply->data);
    }
    session->refusal = STATUS_NOT_FOUND;
    return maintenance_fail(session, "node %" PRIu64 " is not known to placement", node_id);
}
