#include <openssl/sha.h>

#include "base/assert.h"
#include "base/memory.h"
#include "leases/write.h"
#include "rpc/kv/service_internal.h"
#include "rpc/security/tls/tls.h"
#include "txn/status_probe.h"

#define LOOKUP_BLOCK_BYTES 1024u
#define ID_HASH_BYTES 16u
#define ID_PREFIX_BYTES_MAX (TXN_REQUEST_ID_BYTES_MAX - ID_HASH_BYTES)

/* An id that is too long stays so, and the router refuses it. */
static struct slice scope_id(struct slice user, struct slice id,
                             uint8_t storage[TXN_REQUEST_ID_BYTES_MAX]) {
    if (id.len == 0 || id.len > TXN_REQUEST_ID_BYTES_MAX) return id;
    uint8_t input[ACCESS_NAME_BYTES_MAX + 1 + TXN_REQUEST_ID_BYTES_MAX];
    uint8_t hash[SHA256_DIGEST_LENGTH];
    memcpy(input, user.data, user.len);
    input[user.len] = 0;
    memcpy(input + user.len + 1, id.data, id.len);
    ASSERT(SHA256(input, user.len + 1 + id.len, hash));
    size_t prefix_len = id.len < ID_PREFIX_BYTES_MAX ? id.len : ID_PREFIX_BYTES_MAX;
    memcpy(storage, id.data, prefix_len);
    memcpy(storage + prefix_len, hash, ID_HASH_BYTES);
    return slice_make(storage, prefix_len + ID_HASH_BYTES);
}

struct slice kv_request_ids_scope(const struct kv_caller *caller, struct slice id,
                                  struct arena *arena) {
    if (caller->user.len == 0) return id;
    return scope_id(caller->user, id, arena_alloc(arena, TXN_REQUEST_ID_BYTES_MAX));
}

static void submit(const struct kv_backend *backend, const struct router_request *request,
                   router_done_fn *done, void *ctx) {
    if (request->hold_ends) {
        const struct lease_env env = kv_lease_env(backend);
        lease_end_holds(&env, request, done, ctx);
        return;
    }
    router_open_rows_submit(backend->open_rows, backend->router, request,
                            rpc_loop_now_us(backend->loop), done, ctx);
}

/* A user's status probe. An anchor that equals the id may be a transaction's, which has moved with
 * the id, or the key of a plain write. Then both places are asked, in this order. */
struct inquiry {
    const struct kv_backend *backend;
    struct buf user, scoped_id, anchor;
    bool inserts, at_scoped_id;
    bool is_admitted; /* a probe has been answered */
    uint64_t deadline_us;
    router_done_fn *done;
    void *ctx;
};

static void on_probed(void *ctx, const struct router_reply *reply);

static void send_probe(struct inquiry *inquiry) {
    struct slice id = slice_from_buf(&inquiry->scoped_id);
    struct txn_status_probe probe;
    txn_status_probe_init(&probe, id, inquiry->at_scoped_id ? id : slice_from_buf(&inquiry->anchor),
                          inquiry->inserts);
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .user = slice_from_buf(&inquiry->user),
                                           .command = &probe.command,
                                           .is_admitted = inquiry->is_admitted,
                                           .deadline_us = inquiry->deadline_us};
    submit(inquiry->backend, &request, on_probed, inquiry);
}

static void on_probed(void *ctx, const struct router_reply *reply) {
    struct inquiry *inquiry = ctx;
    bool refused = reply->code == ROUTER_OK && reply->outcome->result != TXN_DONE;
    if (refused && inquiry->at_scoped_id) {
        inquiry->at_scoped_id = false;
        inquiry->is_admitted = true;
        send_probe(inquiry);
        return;
    }
    struct router_reply masked = *reply;
    struct txn_outcome outcome;
    if (refused) { /* which guard has failed would tell whether the anchor has a value */
        outcome = (struct txn_outcome){.result = reply->outcome->result};
        masked.outcome = &outcome;
    }
    inquiry->done(inquiry->ctx, &masked);
    buf_done(&inquiry->user);
    buf_done(&inquiry->scoped_id);
    buf_done(&inquiry->anchor);
    memory_free(inquiry);
}

static void submit_probe(const struct kv_caller *caller, struct router_request request,
                         router_done_fn *done, void *ctx) {
    uint8_t storage[TXN_REQUEST_ID_BYTES_MAX];
    struct slice id = request.command->request_id, anchor = txn_command_anchor(request.command);
    struct inquiry *inquiry = MEMORY_NEW(struct inquiry);
    *inquiry = (struct inquiry){.backend = caller->backend,
                                .user = buf_from_slice(caller->user),
                                .scoped_id = buf_from_slice(scope_id(caller->user, id, storage)),
                                .anchor = buf_from_slice(anchor),
                                .inserts = txn_command_inserts(request.command),
                                .at_scoped_id = slice_equal(anchor, id),
                                .deadline_us = request.deadline_us,
                                .done = done,
                                .ctx = ctx};
    send_probe(inquiry);
}

static void submit_write(const struct kv_caller *caller, struct router_request request,
                         router_done_fn *done, void *ctx) {
    uint8_t storage[TXN_REQUEST_ID_BYTES_MAX];
    struct txn_command command = *request.command;
    struct txn_guard *guards = NULL;
    struct slice id = command.request_id;
    command.request_id = scope_id(caller->user, id, storage);
    if (txn_command_is_attempt(&command) && slice_equal(command.guards[0].key, id)) {
        size_t bytes = command.guard_count * sizeof(*guards);
        guards = memcpy(memory_alloc(bytes), command.guards, bytes);
        guards[0].key = command.request_id;
        command.guards = guards;
    }
    request.command = &command;
    request.user = caller->user;
    submit(caller->backend, &request, done, ctx);
    memory_free(guards);
}

static void submit_read(const struct kv_caller *caller, struct router_request request,
                        router_done_fn *done, void *ctx) {
    uint8_t storage[TXN_REQUEST_ID_BYTES_MAX];
    struct range_claim claim;
    if (request.claim) {
        claim = *request.claim;
        claim.request_id = scope_id(caller->user, claim.request_id, storage);
        request.claim = &claim;
    }
    request.user = caller->user;
    submit(caller->backend, &request, done, ctx);
}

static void submit_scoped(const struct kv_caller *caller, const struct router_request *request,
                          router_done_fn *done, void *ctx) {
    if (!request->hold_ends && txn_is_status_probe(request->command))
        submit_probe(caller, *request, done, ctx);
    else
        submit_write(caller, *request, done, ctx);
}

/* ---- the upgrade from plaintext ---- */

/* A user may repeat a write that it first sent in plaintext, under the unscoped id. So a status
 * probe for that id goes first. It finds the write, or keeps it out should it still come.
 *
 * This shows and uses up ids of root. So it is done only while the port accepts plaintext, where
 * anybody can do that anyway. */
struct plaintext_lookup {
    struct arena arena;      /* of the user's name and the command */
    struct kv_caller caller; /* without its call or stream, which may end meanwhile */
    struct router_request request;
    struct txn_command command;
    struct router_hold_ends hold_ends;
    router_done_fn *done;
    void *ctx;
};

/* An invalid command is left to the router, which says what is wrong. */
static bool may_repeat_plaintext(const struct kv_backend *backend,
                                 const struct txn_command *command) {
    if (command->short_lived) return false; /* this process has made its id */
    if (!rpc_tls_accepts_plaintext(rpc_loop_tls(backend->loop))) return false;
    struct buf error = {0};
    bool may = command->request_id.len > 0 && txn_command_check(command, &error) == STATUS_OK;
    buf_done(&error);
    return may;
}

static void on_looked_up(void *ctx, const struct router_reply *reply) {
    struct plaintext_lookup *lookup = ctx;
    if (reply->code != ROUTER_OK) {
        lookup->done(lookup->ctx, reply);
    } else if (reply->outcome->result != TXN_DONE) {
        submit_scoped(&lookup->caller, &lookup->request, lookup->done, lookup->ctx);
    } else if (txn_command_is_attempt(&lookup->command)) {
        /* Under the unscoped id it would wait for its own locks. Its ANCHOR guard alone does not,
         * and the record still tells an earlier attempt from a plain write with that id. */
        lookup->command.guard_count = 1;
        lookup->command.op_count = 0;
        submit(lookup->caller.backend, &lookup->request, lookup->done, lookup->ctx);
    } else { /* The record tells a repetition from another write with that id. */
        submit(lookup->caller.backend, &lookup->request, lookup->done, lookup->ctx);
    }
    account_unref(lookup->request.account);
    arena_done(&lookup->arena);
    memory_free(lookup);
}

static void keep_command(struct plaintext_lookup *lookup, const struct txn_command *command) {
    struct buf encoded = {0};
    txn_command_encode(&encoded, command);
    struct slice kept = arena_copy(&lookup->arena, slice_from_buf(&encoded));
    ASSERT(txn_command_decode(kept, &lookup->arena, &lookup->command) == STATUS_OK);
    lookup->request.command = &lookup->command;
    buf_done(&encoded);
}

static void look_up_plaintext_id(const struct kv_caller *caller, struct router_request request,
                                 router_done_fn *done, void *ctx) {
    const struct txn_command *command = request.command;
    struct plaintext_lookup *lookup = MEMORY_NEW(struct plaintext_lookup);
    *lookup = (struct plaintext_lookup){.request = request, .done = done, .ctx = ctx};
    account_ref(request.account);
    arena_init(&lookup->arena, LOOKUP_BLOCK_BYTES);
    lookup->request.is_admitted = true; /* it follows the probe */
    lookup->request.user = arena_copy(&lookup->arena, caller->user);
    lookup->caller = (struct kv_caller){.backend = caller->backend, .user = lookup->request.user};
    keep_command(lookup, command);
    if (request.hold_ends) {
        lookup->hold_ends = *request.hold_ends;
        lookup->request.hold_ends = &lookup->hold_ends;
    }

    struct txn_status_probe probe;
    txn_status_probe_init(&probe, command->request_id, txn_command_anchor(command),
                          txn_command_inserts(command));
    request.claim_age = 0;
    request.hold_ends = NULL;
    request.command = &probe.command;
    request.user = caller->user;
    submit(caller->backend, &request, on_looked_up, lookup);
}

void kv_request_ids_submit(const struct kv_caller *caller, const struct router_request *request,
                           router_done_fn *done, void *ctx) {
    if (caller->user.len == 0)
        submit(caller->backend, request, done, ctx);
    else if (request->op != ROUTER_WRITE)
        submit_read(caller, *request, done, ctx);
    else if (request->once) /* the router looks for its key among those of plaintext callers */
        submit_write(caller, *request, done, ctx);
    else if (may_repeat_plaintext(caller->backend, request->command))
        look_up_plaintext_id(caller, *request, done, ctx);
    else
        submit_scoped(caller, request, done, ctx);
}
