#include "router/claims/shortcuts.h"

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/resources/account.h"
#include "txn/reserved.h"

#define ARENA_BLOCK_BYTES 512U
/* Of the keys that are copied. Larger requests take no shortcut. */
#define KEY_BYTES_MAX 4096U

struct shortcut {
    struct bytesmap_node by_id; /* shortcuts.reads, if it reads */
    struct router_shortcuts *shortcuts;
    struct router_callback client;
    struct arena arena;
    struct range_claim claim;
    struct router_request request; /* for all keys, with `claim` */
    uint32_t held;                 /* the first keys */
    bool withdrawn;                /* a RELEASE has passed, which no ACQUIRE may follow */
};

static uint32_t count_keys(const struct router_request *request) {
    return request->op == ROUTER_GET ? request->key_count : request->command->op_count;
}

static struct slice key_at(const struct router_request *request, uint32_t index) {
    return request->op == ROUTER_GET ? request->keys[index] : request->command->ops[index].key;
}

/* The row of an idempotency key, which comes first, does not count. */
static bool is_small(const struct router_request *request) {
    size_t bytes = 0;
    if (count_keys(request) == 0 || count_keys(request) > RANGE_CLAIM_KEYS_MAX) return false;
    for (uint32_t i = 0; i < count_keys(request); i++)
        if (!txn_key_is_reserved(key_at(request, i)) || i > 0) bytes += key_at(request, i).len;
    return bytes <= KEY_BYTES_MAX;
}

static struct shortcut *shortcut_new(struct router_shortcuts *shortcuts,
                                     const struct router_request *request,
                                     const struct range_claim *claim,
                                     struct router_callback client) {
    struct shortcut *shortcut = MEMORY_NEW(struct shortcut);
    struct arena *arena = &shortcut->arena;
    *shortcut = (struct shortcut){.shortcuts = shortcuts, .client = client, .claim = *claim};
    arena_init(arena, ARENA_BLOCK_BYTES);
    struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, count_keys(request));
    for (uint32_t i = 0; i < count_keys(request); i++)
        keys[i] = arena_copy(arena, key_at(request, i));
    shortcut->claim.request_id = arena_copy(arena, claim->request_id);
    shortcut->request = (struct router_request){.op = ROUTER_GET,
                                                .user = arena_copy(arena, request->user),
                                                .deadline_us = request->deadline_us,
                                                .account = account_ref(request->account),
                                                .key_count = count_keys(request),
                                                .keys = keys,
                                                .claim = &shortcut->claim};
    return shortcut;
}

static void answer(struct shortcut *shortcut, const struct router_reply *reply) {
    if (shortcut->claim.action == RANGE_CLAIM_ACQUIRE)
        ASSERT(bytesmap_remove(&shortcut->shortcuts->reads, shortcut->claim.request_id));
    shortcut->client.done(shortcut->client.ctx, reply);
    account_unref(shortcut->request.account);
    arena_done(&shortcut->arena);
    memory_free(shortcut);
}

/* ---- locking and reading ---- */

/* As a plain ACQUIRE is answered. `next` is said of the first key that is not held. */
static void answer_held(struct shortcut *shortcut, uint64_t next) {
    uint32_t count = (uint32_t)min_u64(shortcut->held + 1, shortcut->request.key_count);
    struct range_row *rows = ARENA_NEW_ARRAY(&shortcut->arena, struct range_row, count);
    for (uint32_t i = 0; i < count; i++)
        rows[i] = (struct range_row){.key = shortcut->request.keys[i],
                                     .version = i < shortcut->held ? RANGE_CLAIM_HELD : next};
    answer(shortcut, &(struct router_reply){.code = ROUTER_OK, .row_count = count, .rows = rows});
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct shortcut *shortcut = ctx;
    if (reply->code == ROUTER_OK && reply->row_count == shortcut->request.key_count)
        answer(shortcut, reply);
    else
        answer_held(shortcut, RANGE_CLAIM_HELD);
}

/* The client must hear of its first locks before its deadline, and in time to renew them. */
static void shorten_deadline(struct shortcut *shortcut) {
    const struct router_port *port = &shortcut->shortcuts->port;
    uint64_t now_us = port->now_us(port->ctx);
    uint64_t deadline_us =
        shortcut->request.deadline_us > 0 ? shortcut->request.deadline_us : UINT64_MAX;
    if (deadline_us > now_us)
        shortcut->request.deadline_us =
            now_us + min_u64((deadline_us - now_us) / 2, RANGE_CLAIM_RENEW_US);
}

static void on_acquired(void *ctx, const struct router_reply *reply);

static void go_on(struct shortcut *shortcut) {
    const struct router_port *port = &shortcut->shortcuts->port;
    struct router_request request = shortcut->request;
    if (shortcut->held < request.key_count) {
        shortcut->claim.holds_others = true;
        request.keys += shortcut->held;
        request.key_count -= shortcut->held;
    } else {
        request.claim = NULL;
        request.claim_age = shortcut->claim.age;
        request.read_mode = RANGE_READ_AT;
        request.at = RANGE_AT_NOW;
    }
    port->submit(port->ctx, &request, request.claim ? on_acquired : on_read, shortcut);
}

static void on_acquired(void *ctx, const struct router_reply *reply) {
    struct shortcut *shortcut = ctx;
    uint32_t count = reply->code == ROUTER_OK ? reply->row_count : 0;
    const uint32_t granted = count > 0 ? router_claims_held(reply) : 0;
    if (shortcut->held == 0) shorten_deadline(shortcut);
    shortcut->held += granted;
    if (shortcut->held == 0)
        answer(shortcut, reply);
    else if (granted < count)
        answer_held(shortcut, reply->rows[granted].version);
    else if (count == 0 || shortcut->withdrawn)
        answer_held(shortcut, RANGE_CLAIM_WAITING);
    else
        go_on(shortcut);
}

static struct router_callback attach_to_claim(struct router_shortcuts *shortcuts,
                                              const struct router_request *request,
                                              struct router_callback client) {
    const struct range_claim *claim = request->claim;
    struct bytesmap_node *other = bytesmap_get(&shortcuts->reads, claim->request_id);
    if (other && claim->action == RANGE_CLAIM_RELEASE)
        CONTAINER_OF(other, struct shortcut, by_id)->withdrawn = true;
    if (other || claim->action != RANGE_CLAIM_ACQUIRE || !claim->then_read || !is_small(request))
        return client;
    struct shortcut *shortcut = shortcut_new(shortcuts, request, claim, client);
    shortcut->claim.then_read = false;
    bytesmap_put(&shortcuts->reads, &shortcut->by_id, shortcut->claim.request_id);
    return (struct router_callback){on_acquired, shortcut};
}

/* ---- writing and releasing ---- */

static void on_written(void *ctx, const struct router_reply *written) {
    struct shortcut *shortcut = ctx;
    struct router_reply reply = *written;
    reply.released = reply.code == ROUTER_OK;
    if (reply.released) router_txn_notify(&shortcut->shortcuts->port, shortcut->request);
    answer(shortcut, &reply);
}

struct router_callback router_shortcuts_attach(struct router_shortcuts *shortcuts,
                                               const struct router_request *request,
                                               struct router_callback client) {
    if (request->op == ROUTER_GET && request->claim)
        return attach_to_claim(shortcuts, request, client);
    if (request->op != ROUTER_WRITE || request->claim_age == 0) return client;
    const struct range_claim claim = {.action = RANGE_CLAIM_RELEASE,
                                      .age = request->claim_age,
                                      .request_id = request->command->request_id};
    /* Under a scope, the command's request id is not that of the claim. */
    const bool is_scoped = txn_command_is_attempt(request->command) &&
                           !slice_equal(txn_command_anchor(request->command), claim.request_id);
    if (!range_claim_is_sound(&claim) || !is_small(request) || is_scoped) return client;
    return (struct router_callback){on_written, shortcut_new(shortcuts, request, &claim, client)};
}
