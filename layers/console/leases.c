#include "layers/console/leases.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/telemetry/process.h"
#include "layers/console/budget.h"
#include "leases/survey/survey.h"
#include "rpc/security/viewer.h"

#define NUMBER_BYTES 24U /* of any 64 bits as text */

struct console_leases {
    struct rpc_loop *loop;
    const struct rpc_server *server; /* for its policy */
    struct rpc_console_service service;
    struct lease_surveyor *surveyor; /* NULL: not started */
    struct rpc_timer timer;
    struct console_budget budget;
    bool stopped;
};

typedef void add_item_fn(const struct rpc_viewer *viewer, const struct lease_survey_item *item,
                         cJSON *object);

/* ---- the answer (docs/console/api.md) ---- */

static void add_id(cJSON *object, int64_t id) {
    char text[NUMBER_BYTES];
    (void)snprintf(text, sizeof(text), "%016" PRIx64, (uint64_t)id); /* it fits */
    json_add_text(object, "id", text);
}

static void add_timer(const struct rpc_viewer *viewer, const struct lease_survey_item *item,
                      cJSON *object) {
    const struct lease_survey_timer *timer = &item->timer;
    struct slice owner = lease_survey_slice(&timer->owner);
    if (owner.len == 0) owner = slice_from_text(ACCESS_ROOT);
    if (!slice_equal(owner, slice_from_text(viewer->user)) && !rpc_viewer_sees_all(viewer))
        owner = SLICE_LITERAL(RPC_REDACTED_KEY);
    add_id(object, item->id);
    json_add_escaped(object, "owner", owner);
    json_add_u64(object, "ttl_ms", timer->ttl_ms);
    json_add_u64(object, "left_ms", timer->left_ms > 0 ? (uint64_t)timer->left_ms : 0);
    json_add_u64(object, "overdue_ms", timer->left_ms < 0 ? (uint64_t)-timer->left_ms : 0);
}

/* A give-back to a key that was deleted is refused in the same way. */
static const char *refusal_text(enum txn_result refusal) {
    return refusal == TXN_REFUSED_NOT_A_NUMBER ? "a key is missing or holds no number"
                                               : txn_result_text(refusal);
}

static void add_hold(const struct rpc_viewer *viewer, const struct lease_survey_item *item,
                     cJSON *object) {
    add_timer(viewer, item, object);
    json_add_text(object, "refusal", item->timer.closed ? refusal_text(item->timer.refusal) : NULL);
    json_add_u64(object, "adds", item->hold.add_count);
    json_add_u64(object, "steps", item->hold.step_count);
    cJSON *list = json_add_array(object, "give_back");
    for (uint32_t i = 0; i < min_u64(item->hold.add_count, LEASE_SURVEY_AMOUNTS_MAX); i++) {
        const struct lease_survey_amount *amount = &item->hold.amounts[i];
        const struct slice key = lease_survey_slice(&amount->key);
        struct buf text = {0};
        if (amount->give_back >= 0) buf_append_byte(&text, '+');
        txn_amount_append(&text, amount->give_back);
        cJSON *add = json_add_object(list, NULL);
        json_add_escaped(add, "key", rpc_viewer_redact(viewer, key));
        json_add_text(add, "amount", rpc_viewer_sees(viewer, key) ? buf_text(&text) : NULL);
        buf_done(&text);
    }
}

static void add_lock(const struct rpc_viewer *viewer, const struct lease_survey_item *item,
                     cJSON *object) {
    const bool held = item->id != 0;
    const struct slice key = lease_survey_slice(&item->lock.key);
    json_add_escaped_or_null(object, "key", held ? rpc_viewer_redact(viewer, key) : SLICE_EMPTY);
    json_add_known(object, "token", held ? item->lock.token : UINT64_MAX);
    json_add_known(object, "held_ms", held ? item->lock.held_ms : UINT64_MAX);
    json_add_u64(object, "waiters", item->lock.waiters);
    json_add_known(object, "waited_ms", item->lock.waiters ? item->lock.waited_ms : UINT64_MAX);
    if (item->has_timer)
        add_timer(viewer, item, json_add_object(object, "lease"));
    else
        json_add_null(object, "lease");
}

static cJSON *add_list(const struct rpc_viewer *viewer, const struct lease_survey_list *list,
                       add_item_fn *add_item, cJSON *object) {
    json_add_u64(object, "total", list->total);
    json_add_bool(object, "partial", list->partial);
    cJSON *items = json_add_array(object, "listed");
    for (uint32_t i = 0; i < list->count; i++)
        add_item(viewer, &list->items[i], json_add_object(items, NULL));
    return object;
}

static void add_survey(const struct rpc_viewer *viewer, const struct lease_survey *survey,
                       uint64_t now_us, cJSON *object) {
    json_add_u64(object, "age_ms", (max_u64(now_us, survey->begun_us) - survey->begun_us) / 1000);
    json_add_text(object, "failure", survey->failure[0] ? survey->failure : NULL);
    cJSON *leases = add_list(viewer, &survey->leases, add_timer, json_add_object(object, "leases"));
    json_add_u64(leases, "overdue", survey->leases.overdue);
    cJSON *locks = add_list(viewer, &survey->locks, add_lock, json_add_object(object, "locks"));
    json_add_u64(locks, "waiters", survey->lock_waiters);
    cJSON *holds = add_list(viewer, &survey->holds, add_hold, json_add_object(object, "holds"));
    json_add_u64(holds, "overdue", survey->holds.overdue);
    json_add_u64(holds, "refused", survey->refused_holds);
}

/* ---- serving ---- */

static void turn(struct rpc_timer *timer) {
    struct console_leases *leases = CONTAINER_OF(timer, struct console_leases, timer);
    const uint64_t next_us = lease_surveyor_turn(leases->surveyor);
    if (next_us != UINT64_MAX) rpc_timer_start(leases->loop, timer, next_us);
}

static void answer(struct console_leases *leases, const char *user, struct buf *out) {
    const struct rpc_viewer viewer = {rpc_server_policy(leases->server), user};
    const uint64_t now_us = rpc_loop_now_us(leases->loop), before_us = process_thread_us();
    const struct lease_survey *survey = lease_surveyor_ask(leases->surveyor);
    cJSON *object = json_object();
    if (survey) add_survey(&viewer, survey, now_us, json_add_object(object, "survey"));
    json_print_take(out, object);
    console_budget_spend(&leases->budget, now_us, process_thread_us() - before_us);
    rpc_timer_start(leases->loop, &leases->timer, now_us);
}

static void ask(void *ctx, const struct rpc_console_query *query, rpc_console_answer_fn *done,
                void *done_ctx) {
    struct console_leases *leases = ctx;
    struct rpc_status status = {RPC_OK};
    struct buf json = {0};
    if (strcmp(query->view, "leases") != 0 || query->count > 0)
        status = (struct rpc_status){RPC_UNIMPLEMENTED, SLICE_LITERAL("unknown view or parameter")};
    else if (!leases->surveyor || leases->stopped)
        status = (struct rpc_status){RPC_UNAVAILABLE, SLICE_LITERAL("it is starting or stopping")};
    else if (!console_budget_allows(&leases->budget, rpc_loop_now_us(leases->loop)))
        status = (struct rpc_status){
            RPC_RESOURCE_EXHAUSTED,
            SLICE_LITERAL("the console has used up its share of a node's time; poll less often")};
    else
        answer(leases, query->user, &json);
    done(done_ctx, &status, slice_from_buf(&json));
    buf_done(&json);
}

/* ---- life ---- */

static uint64_t loop_now_us(void *loop) {
    return rpc_loop_now_us(loop);
}

struct console_leases *console_leases_new(struct rpc_loop *loop, struct rpc_server *server) {
    struct console_leases *leases = MEMORY_NEW(struct console_leases);
    leases->loop = loop;
    leases->server = server;
    leases->service = (struct rpc_console_service){.ask = ask, .ctx = leases};
    leases->timer.fire = turn;
    rpc_console_serve_node(server, &leases->service);
    return leases;
}

void console_leases_start(struct console_leases *leases, struct router *router) {
    leases->surveyor = lease_surveyor_new(&(struct lease_env){router, leases->loop, loop_now_us});
}

void console_leases_stop(struct console_leases *leases) {
    if (!leases) return;
    leases->stopped = true;
    rpc_timer_stop(leases->loop, &leases->timer);
}

void console_leases_free(struct console_leases *leases) {
    if (!leases) return;
    lease_surveyor_free(leases->surveyor);
    memory_free(leases);
}
