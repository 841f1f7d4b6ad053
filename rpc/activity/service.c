/* A listing goes through the parts of the process: the table of each loop, and then the series. One
 * answer has one page of one part, so that no loop is held up for long. */
#include "rpc/activity/service.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "flotilla/v1/activity.pb-c.h"
#include "rpc/activity/internal.h"
#include "rpc/activity/names.h"
#include "rpc/grpc/loop_activities.h"
#include "rpc/grpc/message.h"
#include "rpc/security/viewer.h"

#define SAME(field, name) \
    ((int)FLOTILLA__V1__OPEN_ACTIVITY__##field##__##name == (int)RPC_ACTIVITY_##name)
_Static_assert(SAME(KIND, TRANSACTION) && SAME(KIND, LOCK) && SAME(KIND, WATCH) &&
                   SAME(KIND, SCAN) && SAME(STATE, IDLE) && SAME(STATE, ACTIVE) &&
                   SAME(STATE, WAITING) && SAME(STATE, COMMITTING),
               "kinds and states have the same numbers inside and outside");

static void run_on(const struct rpc_activity_table *table, void (*run)(void *ctx), void *ctx) {
    if (rpc_loop_on_thread(table->loop))
        run(ctx);
    else
        rpc_loop_call_and_wait(table->loop, run, ctx);
}

/* ---- listing ---- */

struct page {
    const struct rpc_activity_table *table; /* of the loop that fills it */
    struct rpc_viewer viewer;
    struct arena arena;
    Flotilla__V1__ListActivityResponse response; /* `from_id` is where it begins, at first */
    Flotilla__V1__OpenActivity *items[RPC_ACTIVITY_PAGE_MAX];
};

static bool sees(const struct rpc_viewer *viewer, const struct rpc_activity_key *key) {
    if (!key->is_interval) return rpc_viewer_sees(viewer, key->start);
    return access_allows_span(viewer->policy, slice_from_text(viewer->user), ACCESS_READ,
                              key->start, key->end);
}

static ProtobufCBinaryData cut(struct arena *arena, struct slice key) {
    key.len = min_u64(key.len, RPC_ACTIVITY_KEY_BYTES_MAX);
    return rpc_bytes_from_slice(arena_copy(arena, key));
}

static Flotilla__V1__ActivityKey *write_key(struct page *page, const struct rpc_activity_key *key) {
    Flotilla__V1__ActivityKey *message = arena_alloc(&page->arena, sizeof(*message));
    flotilla__v1__activity_key__init(message);
    if (sees(&page->viewer, key)) {
        message->start = cut(&page->arena, key->start);
        message->end = cut(&page->arena, key->end);
        message->is_interval = key->is_interval;
    } else {
        message->start = rpc_bytes_from_slice(SLICE_LITERAL(RPC_REDACTED_KEY));
    }
    return message;
}

static Flotilla__V1__OpenActivity *
write_activity(struct page *page, const struct rpc_activity *activity, uint64_t now_us) {
    struct rpc_activity_view view = {0};
    activity->type->look(activity, &view);
    Flotilla__V1__OpenActivity *message = arena_alloc(&page->arena, sizeof(*message));
    flotilla__v1__open_activity__init(message);
    message->id = activity->id;
    message->holds_lock = activity->type->kind == RPC_ACTIVITY_HELD_LOCK;
    message->kind = message->holds_lock ? FLOTILLA__V1__OPEN_ACTIVITY__KIND__WATCH
                                        : (Flotilla__V1__OpenActivity__Kind)activity->type->kind;
    message->roams = activity->type->roams;
    message->state = (Flotilla__V1__OpenActivity__State)view.state;
    message->client = rpc_caller_to_proto(&page->arena, activity->client);
    message->age_us = now_us - min_u64(activity->begun_us, now_us);
    if (view.state == RPC_ACTIVITY_IDLE)
        message->idle_us = now_us - min_u64(view.idle_since_us, now_us);
    message->key_count = view.key_count;
    message->version = view.version;
    message->n_keys = min_u64(view.key_count, RPC_ACTIVITY_KEYS_MAX);
    message->keys = ARENA_NEW_ARRAY(&page->arena, Flotilla__V1__ActivityKey *, message->n_keys);
    for (size_t i = 0; i < message->n_keys; i++)
        message->keys[i] = write_key(page, &view.keys[i]);
    return message;
}

/* Of those that share an id, the first stands for all. */
static void fill(void *ctx, const struct tree *activities) {
    struct page *page = ctx;
    Flotilla__V1__ListActivityResponse *response = &page->response;
    const uint64_t now_us = rpc_loop_now_us(page->table->loop);
    const struct rpc_activity *at = rpc_activity_from(activities, response->from_id);
    while (at && response->n_activities < RPC_ACTIVITY_PAGE_MAX) {
        page->items[response->n_activities++] = write_activity(page, at, now_us);
        at = at->id < UINT64_MAX ? rpc_activity_from(activities, at->id + 1) : NULL;
    }
    response->from_id = at ? at->id : 0;
    if (!at) response->part++;
}

static void fill_from_loop(void *ctx) {
    struct page *page = ctx;
    fill(page, &page->table->activities);
}

static void on_list(void *ctx, struct rpc_call *call, struct slice bytes) {
    const struct rpc_activity_service *service = ctx;
    struct page page = {
        .table = service->tables[0],
        .viewer = {rpc_server_policy(service->server), rpc_viewer_user(rpc_call_principal(call))},
        .response = FLOTILLA__V1__LIST_ACTIVITY_RESPONSE__INIT};
    const Flotilla__V1__ListActivityRequest *request =
        rpc_call_unpack(call, &page.arena, &flotilla__v1__list_activity_request__descriptor, bytes);
    if (request) {
        page.response.activities = page.items;
        page.response.part = request->part;
        page.response.from_id = request->from_id;
        if (request->part < service->table_count) {
            page.table = service->tables[request->part];
            run_on(page.table, fill_from_loop, &page);
        } else if (request->part == service->table_count) {
            rpc_series_visit(service->series, rpc_loop_now_us(page.table->loop), fill, &page);
        }
        page.response.more = page.response.part <= service->table_count;
        rpc_call_reply_message(call, &page.response.base);
    }
    arena_done(&page.arena);
}

/* ---- ending ---- */

struct ending {
    const Flotilla__V1__EndActivityRequest *request;
    struct rpc_activity_table *table;
    enum rpc_activity_end results[RPC_ACTIVITY_ENDS_MAX];
};

static void note(struct ending *ending, size_t index, enum rpc_activity_end result) {
    if (result > ending->results[index]) ending->results[index] = result;
}

static void end_on_loop(void *ctx) {
    struct ending *ending = ctx;
    for (size_t i = 0; i < ending->request->n_ids; i++)
        note(ending, i, rpc_activity_end(&ending->table->activities, ending->request->ids[i]));
}

static bool is_to_refuse(const Flotilla__V1__EndActivityRequest *request, uint64_t id) {
    for (size_t i = 0; i < request->n_to_refuse; i++)
        if (request->to_refuse[i] == id) return true;
    return false;
}

static void audit(const struct rpc_call *call, const struct ending *ending) {
    static const char *const words[] = {[RPC_END_NOT_FOUND] = "not_here",
                                        [RPC_END_ENDED] = "ended",
                                        [RPC_END_COMMITTING] = "committing"};
    struct buf detail = {0};
    for (size_t i = 0; i < ending->request->n_ids; i++)
        buf_printf(&detail, "%s" RPC_ACTIVITY_ID_FORMAT "=%s", i > 0 ? " " : "",
                   ending->request->ids[i], words[ending->results[i]]);
    rpc_call_audit(call, &(struct audit_event){.kind = AUDIT_ADMIN,
                                               .action = "activity end",
                                               .detail = slice_from_buf(&detail),
                                               .succeeded = true});
    buf_done(&detail);
}

static void answer_end(struct rpc_call *call, const struct ending *ending) {
    uint64_t ended[RPC_ACTIVITY_ENDS_MAX];
    uint64_t committing[RPC_ACTIVITY_ENDS_MAX];
    Flotilla__V1__EndActivityResponse response = FLOTILLA__V1__END_ACTIVITY_RESPONSE__INIT;
    response.ended = ended;
    response.committing = committing;
    for (size_t i = 0; i < ending->request->n_ids; i++) {
        const uint64_t id = ending->request->ids[i];
        if (ending->results[i] == RPC_END_ENDED) ended[response.n_ended++] = id;
        if (ending->results[i] == RPC_END_COMMITTING) committing[response.n_committing++] = id;
    }
    rpc_call_reply_message(call, &response.base);
}

static void end_all(const struct rpc_activity_service *service, struct rpc_call *call,
                    const Flotilla__V1__EndActivityRequest *request) {
    struct ending ending = {.request = request};
    for (uint32_t i = 0; i < service->table_count; i++) {
        ending.table = service->tables[i];
        run_on(ending.table, end_on_loop, &ending);
    }
    const uint64_t now_us = rpc_loop_now_us(service->tables[0]->loop);
    for (size_t i = 0; i < request->n_ids; i++) {
        if (is_to_refuse(request, request->ids[i]))
            note(&ending, i, rpc_series_end(service->series, request->ids[i], now_us));
        else if (rpc_series_commits(service->series, request->ids[i]))
            note(&ending, i, RPC_END_COMMITTING);
    }
    audit(call, &ending);
    answer_end(call, &ending);
}

static void on_end(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct arena arena = {0};
    const Flotilla__V1__EndActivityRequest *request =
        rpc_call_unpack(call, &arena, &flotilla__v1__end_activity_request__descriptor, bytes);
    if (request && request->n_ids > RPC_ACTIVITY_ENDS_MAX)
        rpc_call_fail(call, RPC_INVALID_ARGUMENT, "give at most %u ids in one call",
                      RPC_ACTIVITY_ENDS_MAX);
    else if (request)
        end_all(ctx, call, request);
    arena_done(&arena);
}

/* ---- life ---- */

static void add_table(struct rpc_activity_service *service, struct rpc_loop *loop) {
    struct rpc_activity_table *table = MEMORY_NEW(struct rpc_activity_table);
    table->service = service;
    table->loop = loop;
    rpc_activity_tree_init(&table->activities);
    prng_init(&table->prng, prng_seed_from_system());
    service->tables = memory_realloc(service->tables, (service->table_count + 1) *
                                                          sizeof(struct rpc_activity_table *));
    service->tables[service->table_count++] = table;
    rpc_loop_set_activities(loop, table);
}

struct rpc_activity_service *rpc_activity_service_new(struct rpc_loop *loop,
                                                      struct rpc_server *server) {
    static const struct rpc_method methods[] = {
        {RPC_METHOD(RPC_ACTIVITY_METHOD("List"), RPC_ROLE_MONITOR), .unary = on_list,
         .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX},
        {RPC_METHOD(RPC_ACTIVITY_METHOD("End"), RPC_ROLE_ADMIN), .unary = on_end,
         .bytes_max = RPC_SMALL_REQUEST_BYTES_MAX}};
    struct rpc_activity_service *service = MEMORY_NEW(struct rpc_activity_service);
    service->server = server;
    service->series = rpc_series_table_new();
    add_table(service, loop);
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]), service);
    return service;
}

void rpc_activity_add_loop(struct rpc_loop *first, struct rpc_loop *loop) {
    add_table(rpc_loop_activities(first)->service, loop);
}

void rpc_activity_service_free(struct rpc_activity_service *service) {
    if (!service) return;
    rpc_loop_set_activities(service->tables[0]->loop, NULL);
    for (uint32_t i = 0; i < service->table_count; i++) {
        ASSERT(!service->tables[i]->activities.root); /* its streams are closed */
        memory_free(service->tables[i]);
    }
    memory_free(service->tables);
    rpc_series_table_free(service->series);
    memory_free(service);
}
