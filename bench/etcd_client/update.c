/* Optimistic updates: how an application reserves against a limit on etcd. The counter's value and
 * revision are known, then a transaction writes the next value and the record if the revision is
 * still the same; if another was faster, the same again.
 *
 *   start ──known from last time──▶ TRANSACT ──held──▶ done
 *     │                             ▲  │  ▲
 *     └──────────▶ READ ────────────┘  │  │ another was faster: again, with what the failed
 *                   ▲                  ├──┘ transaction told (config.remembers)
 *                   └──────────────────┘    or after a fresh read
 *
 * 1. Every transaction also compares that the record does not exist, and a failed one tells whether
 *    it does: then an earlier attempt, whose answer was lost, has done the update. So an update may
 *    be submitted again after an unknown outcome, and counts once.
 * 2. A refusal (the bound) rests on a counter that was read in the course of the call, never on a
 *    remembered one, and on the record's absence after that. A transaction that is still on its way
 *    from an earlier attempt cannot turn it into a success: it compares a revision at which
 *    the sum was within the bounds, so not the one that was read. */
#include "base/codec.h"
#include "base/memory.h"
#include "bench/etcd_client/internal.h"

/* What a caller knows of a key from its last update. */
struct etcd_memory {
    struct bytesmap_node node;
    struct etcd_counter counter;
    size_t key_len;
    uint8_t key[]; /* caller ‖ key */
};

static void transact(struct etcd_call *call);

/* ---- memory ---- */

static struct slice memory_key(struct etcd_call *call, uint32_t leg) {
    struct buf *key = &call->client->memory_key;
    buf_clear(key);
    encode_u32(key, call->caller);
    buf_append(key, slice_from_buf(&call->update.legs[leg].counter_key));
    return slice_from_buf(key);
}

static struct etcd_memory *recall(struct etcd_call *call, uint32_t leg) {
    struct bytesmap_node *node = bytesmap_get(&call->client->remembered, memory_key(call, leg));
    return node ? CONTAINER_OF(node, struct etcd_memory, node) : NULL;
}

static void forget_all(struct etcd_client *client) {
    struct bytesmap_node *node = bytesmap_next(&client->remembered, NULL);
    while (node) {
        struct bytesmap_node *next = bytesmap_next(&client->remembered, node);
        memory_free(CONTAINER_OF(node, struct etcd_memory, node));
        node = next;
    }
    bytesmap_clear(&client->remembered);
}

static void remember(struct etcd_call *call, uint32_t leg) {
    struct etcd_client *client = call->client;
    if (!client->config.remembers) return;
    struct etcd_memory *memory = recall(call, leg);
    if (!memory) {
        if (client->remembered.count >= ETCD_REMEMBERED_MAX) forget_all(client);
        struct slice key = memory_key(call, leg);
        memory = memory_alloc(sizeof(*memory) + key.len);
        memory->key_len = key.len;
        memcpy(memory->key, key.data, key.len);
        bytesmap_put(&client->remembered, &memory->node, slice_make(memory->key, key.len));
    }
    memory->counter = call->counters[leg];
}

void etcd_memory_done(struct etcd_client *client) {
    forget_all(client);
    bytesmap_done(&client->remembered);
    buf_done(&client->memory_key);
}

/* ---- endings ---- */

static void finish_done(struct etcd_call *call, int64_t revision, bool replayed) {
    txn_amount numbers[ETCD_LEGS_MAX] = {call->counters[0].number, call->counters[1].number};
    struct txn_outcome outcome = {.result = TXN_DONE,
                                  .replayed = replayed,
                                  .commit_ts = (uint64_t)revision,
                                  .number_count = call->update.count,
                                  .numbers = numbers};
    etcd_call_finish(call, &(struct router_reply){.code = ROUTER_OK, .outcome = &outcome});
}

static void finish_refused(struct etcd_call *call) {
    struct txn_outcome outcome = {.result = TXN_REFUSED_BOUND,
                                  .index = 2 * call->leg,
                                  .number = call->counters[call->leg].number};
    etcd_call_finish(call, &(struct router_reply){.code = ROUTER_OK, .outcome = &outcome});
}

static void finish_unreadable(struct etcd_call *call, bool maybe_done) {
    struct rpc_status status = {.code = RPC_INTERNAL,
                                .text = SLICE_LITERAL("etcd's answer does not match this request")};
    etcd_call_fail(call, &status, maybe_done);
}

/* NULL: unreadable. */
static ProtobufCMessage *unpack(struct etcd_call *call, const ProtobufCMessageDescriptor *type,
                                struct slice bytes) {
    struct buf error = {0};
    ProtobufCMessage *message = NULL;
    arena_reset(&call->client->reply_arena);
    if (rpc_message_unpack_response(&call->client->reply_arena, type, bytes, &error, &message) !=
        STATUS_OK)
        message = NULL;
    buf_done(&error);
    return message;
}

/* ---- reading ---- */

static void read_key(struct etcd_call *call, const struct buf *key, bool count_only,
                     rpc_response_fn *done) {
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = rpc_bytes_from_slice(slice_from_buf(key));
    range.count_only = count_only;
    (void)etcd_call_send(call, ETCD_RANGE, &range.base, done); /* answered if it was too late */
}

static void on_counter(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct etcd_call *call = ctx;
    if (status->code != RPC_OK) {
        etcd_call_fail(call, status, false);
        return;
    }
    ProtobufCMessage *message = unpack(call, &etcdserverpb__range_response__descriptor, bytes);
    if (!message) {
        finish_unreadable(call, false);
        return;
    }
    if (etcd_counter_read((const Etcdserverpb__RangeResponse *)(void *)message,
                          &call->counters[call->leg]) != STATUS_OK) {
        struct txn_outcome outcome = {.result = TXN_REFUSED_NOT_A_NUMBER};
        etcd_call_finish(call, &(struct router_reply){.code = ROUTER_OK, .outcome = &outcome});
        return;
    }
    if (++call->leg < call->update.count) {
        read_key(call, &call->update.legs[call->leg].counter_key, false, on_counter);
        return;
    }
    call->counter_is_fresh = true;
    transact(call);
}

static void read_counter(struct etcd_call *call) {
    call->leg = 0;
    read_key(call, &call->update.legs[0].counter_key, false, on_counter);
}

static void on_record(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct etcd_call *call = ctx;
    if (status->code != RPC_OK) {
        etcd_call_fail(call, status, false);
        return;
    }
    ProtobufCMessage *message = unpack(call, &etcdserverpb__range_response__descriptor, bytes);
    if (!message) {
        finish_unreadable(call, false);
    } else if (((const Etcdserverpb__RangeResponse *)(void *)message)->count > 0) {
        finish_done(call, call->counters[0].revision, true);
    } else {
        finish_refused(call);
    }
}

/* ---- the transaction ---- */

static void on_conflict(struct etcd_call *call, const Etcdserverpb__TxnResponse *response) {
    bool learns = call->client->config.remembers, exists = false;
    struct etcd_counter counters[ETCD_LEGS_MAX] = {0};
    call->client->conflicts++;
    if (etcd_transaction_read(response, learns ? call->update.count : 0, &exists, counters) !=
        STATUS_OK) {
        finish_unreadable(call, false);
    } else if (exists) {
        finish_done(call, response->header ? response->header->revision : 0, true);
    } else if (learns) {
        memcpy(call->counters, counters, sizeof(counters));
        call->counter_is_fresh = true;
        transact(call);
    } else {
        read_counter(call);
    }
}

static void on_transacted(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct etcd_call *call = ctx;
    if (status->code != RPC_OK) {
        etcd_call_fail(call, status, true);
        return;
    }
    ProtobufCMessage *message = unpack(call, &etcdserverpb__txn_response__descriptor, bytes);
    const Etcdserverpb__TxnResponse *response = (const Etcdserverpb__TxnResponse *)(void *)message;
    if (!response || !response->header) {
        finish_unreadable(call, true);
        return;
    }
    if (!response->succeeded) {
        on_conflict(call, response);
        return;
    }
    for (uint32_t leg = 0; leg < call->update.count; leg++) {
        call->counters[leg].number += call->update.legs[leg].delta;
        call->counters[leg].revision = response->header->revision;
        remember(call, leg);
    }
    finish_done(call, response->header->revision, false);
}

static void transact(struct etcd_call *call) {
    for (uint32_t leg = 0; leg < call->update.count; leg++) {
        int64_t sum;
        if (etcd_update_step(&call->update.legs[leg], call->counters[leg].number, &sum) ==
            ETCD_STEP_GO)
            continue;
        call->leg = leg;
        if (call->counter_is_fresh)
            read_key(call, &call->update.legs[0].record_key, true, on_record);
        else
            read_counter(call);
        return;
    }
    struct etcd_transaction transaction;
    etcd_transaction_init(&transaction, &call->update, call->counters,
                          call->client->config.remembers);
    (void)etcd_call_send(call, ETCD_TXN, &transaction.request.base, on_transacted); /* as above */
}

void etcd_update_start(struct etcd_call *call) {
    call->counter_is_fresh = false;
    for (uint32_t leg = 0; leg < call->update.count; leg++) {
        const struct etcd_memory *memory =
            call->client->config.remembers ? recall(call, leg) : NULL;
        if (!memory) {
            read_counter(call);
            return;
        }
        call->counters[leg] = memory->counter;
    }
    transact(call);
}
