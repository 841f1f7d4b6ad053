/* Puts the questions of an eraser to placement and to the nodes, and shows its progress. */
#include <inttypes.h>
#include <stdio.h>

#include "base/config/quantity.h"
#include "base/memory.h"
#include "cmd/admin/erase/erase.h"
#include "cmd/admin/node_names.h"
#include "cmd/admin/print.h"

struct asker {
    struct maintenance *session;
    struct range_eraser *eraser;
    struct admin_node_names names;
    unsigned told_pass;     /* whose wait was announced */
    uint64_t told_purge_id; /* likewise */
};

static void tell_wait(const struct range_eraser *eraser) {
    const uint64_t longest_ms = range_eraser_due_ms(eraser);
    struct history_hold holds[HISTORY_HOLDS_MAX];
    const struct control_reply reply = range_eraser_holds(eraser, holds);
    if (longest_ms > 0) {
        struct buf time = {0};
        const uint64_t unit_ms = longest_ms > 60000 ? 60000 : 1000;
        quantity_append_ms(&time, (longest_ms + unit_ms - 1) / unit_ms * unit_ms);
        admin_printf(stderr, "waiting up to %s for history to expire\n", buf_text(&time));
        buf_done(&time);
        if (eraser->config.waits_for_records)
            admin_printf(stderr, "after an interruption, go on with --as-of %" PRIu64 "\n",
                         eraser->config.ts);
    }
    for (uint32_t i = 0; i < reply.hold_count; i++)
        if (range_eraser_is_held_by(eraser, &holds[i]))
            admin_printf(stderr, "waiting for the history hold %.*s\n", (int)holds[i].name.len,
                         (const char *)holds[i].name.data);
    for (size_t i = 0; i < eraser->node_count; i++)
        if (eraser->nodes[i].failure.len > 0)
            admin_printf(stderr, "waiting for %s\n", buf_text(&eraser->nodes[i].failure));
}

/* The list borrows from the session's reply and from `holds`. */
static bool list_holds(struct maintenance *session, struct history_hold holds[HISTORY_HOLDS_MAX],
                       struct control_reply *ret_list) {
    if (maintenance_control(session, &(struct control_request){.op = CONTROL_LIST}) != STATUS_OK)
        return false;
    return control_reply_decode(slice_from_buf(&session->reply), holds, ret_list) == STATUS_OK ||
           maintenance_fail(session, "placement's list of holds is malformed");
}

static void ask_for_holds(struct asker *asker) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply list;
    const bool answered = list_holds(asker->session, holds, &list);
    range_eraser_take_holds(asker->eraser, answered ? &list : NULL,
                            rpc_loop_now_us(asker->session->loop));
    if (asker->told_pass != asker->eraser->passes) tell_wait(asker->eraser);
    asker->told_pass = asker->eraser->passes;
}

static bool ask_for_nodes(const struct asker *asker) {
    struct maintenance *session = asker->session;
    if (!maintenance_load_map(session)) return false;
    if (session->node_count == 0) return maintenance_fail(session, "placement knows no node");
    uint64_t *ids = memory_alloc(session->node_count * sizeof(*ids));
    for (size_t i = 0; i < session->node_count; i++)
        ids[i] = session->nodes[i].node_id;
    range_eraser_take_nodes(asker->eraser, ids, session->node_count,
                            rpc_loop_now_us(session->loop));
    memory_free(ids);
    return true;
}

/* False: the user may not erase. */
static bool ask_node(struct asker *asker) {
    struct maintenance *session = asker->session;
    struct range_eraser *eraser = asker->eraser;
    const uint64_t node_id = eraser->nodes[eraser->asked].node_id;
    if (eraser->step == RANGE_ERASER_FILES && asker->told_purge_id != eraser->request.check_id) {
        admin_printf(stderr, "rewriting the files of node %s\n",
                     admin_node_word(&asker->names, node_id).text);
        asker->told_purge_id = eraser->request.check_id;
    }
    const bool answered = maintenance_ask_node(session, node_id, &eraser->request);
    if (!answered && session->refusal == STATUS_INVALID) return false;
    range_eraser_take_reply(eraser, answered,
                            slice_from_buf(answered ? &session->reply : &session->error),
                            rpc_loop_now_us(session->loop));
    return true;
}

static bool begin(struct maintenance *session, struct range_eraser_config config,
                  struct range_eraser *eraser) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply list = {0};
    if (!list_holds(session, holds, &list)) return false;
    buf_clear(&session->error);
    if (list.facts.cluster_version < CLUSTER_VERSION_OLDEST) {
        buf_printf(&session->error, CLUSTER_TOO_OLD);
        return false;
    }
    if (config.ts > list.facts.now_ts) {
        buf_printf(&session->error, "--as-of is in the cluster's future; give an earlier moment");
        return false;
    }
    if (config.ts == 0) config.ts = list.facts.now_ts;
    range_eraser_init(eraser, &config, &list, rpc_loop_now_us(session->loop));
    return true;
}

bool erase_run(struct maintenance *session, struct range_eraser_config config,
               struct range_eraser *eraser) {
    struct asker asker = {.session = session, .eraser = eraser};
    bool goes_on = begin(session, config, eraser);
    if (goes_on) admin_node_names_load_for(&asker.names, session);
    while (goes_on && eraser->step != RANGE_ERASER_ENDED) {
        const uint64_t now_us = rpc_loop_now_us(session->loop);
        if (eraser->due_us > now_us) rpc_loop_pause(session->loop, eraser->due_us - now_us);
        if (eraser->step == RANGE_ERASER_HOLDS)
            ask_for_holds(&asker);
        else if (eraser->step == RANGE_ERASER_NODES)
            goes_on = ask_for_nodes(&asker);
        else
            goes_on = ask_node(&asker);
    }
    admin_node_names_done(&asker.names);
    return goes_on;
}
