/* Between the router's requests and replies and the messages of etcd's API. Pure: bytes in, bytes
 * out. What is made here lives in the arena or borrows from its source. */
#ifndef FLOTILLA_BENCH_ETCD_CLIENT_MESSAGES_H
#define FLOTILLA_BENCH_ETCD_CLIENT_MESSAGES_H

#include "etcd/kv.pb-c.h"
#include "router/router.h"
#include "rpc/grpc/message.h"

#define ETCD_RANGE "/etcdserverpb.KV/Range"
#define ETCD_PUT "/etcdserverpb.KV/Put"
#define ETCD_TXN "/etcdserverpb.KV/Txn"

/* An addition to a counter together with the insert of a record, both or none. */
struct etcd_leg {
    struct buf counter_key, record_key, record_value;
    int64_t delta, minimum, maximum;
};

#define ETCD_LEGS_MAX 2u

/* All legs or none; their keys differ. The record of the first tells whether it was done. */
struct etcd_update {
    uint32_t count;
    struct etcd_leg legs[ETCD_LEGS_MAX];
};

#define ETCD_BATCH_PUTS_MAX 128u /* etcd's default --max-txn-ops */

/* Blind puts in one transaction. It points into itself, so it must not move. */
struct etcd_put_batch {
    Etcdserverpb__TxnRequest request;
    Etcdserverpb__RequestOp ops[ETCD_BATCH_PUTS_MAX], *on_success[ETCD_BATCH_PUTS_MAX];
    Etcdserverpb__PutRequest puts[ETCD_BATCH_PUTS_MAX];
};

/* False: the command is something else. */
bool etcd_put_batch_of(const struct txn_command *command, struct etcd_put_batch *ret_batch);

/* A counter as some revision of the store had it; absent: 0 at revision 0. */
struct etcd_counter {
    int64_t number;
    int64_t revision; /* of its last change */
};

/* ---- requests ---- */
/* False: not one put without guards. */
bool etcd_put_of(const struct txn_command *command, Etcdserverpb__PutRequest *ret_put);
/* False: not an addition followed by an insert, once or twice, without guards. Copies; `ret_update`
 * may hold buffers of an earlier one. */
bool etcd_update_of(const struct txn_command *command, struct etcd_update *ret_update);
void etcd_update_done(struct etcd_update *update);
/* False: something that Range does not do (several keys, backwards). A stale read is a serializable
 * one: from the asked member's own state, however old. */
bool etcd_range_of(const struct router_request *request, Etcdserverpb__RangeRequest *ret_range);

/* The transaction that makes the counter's next value, if nobody has changed it since that revision
 * and the record does not exist. When it fails it tells whether the record exists and, with
 * `learns`, what the counter is. */
struct etcd_transaction {
    Etcdserverpb__TxnRequest request;
    Etcdserverpb__Compare absent;
    Etcdserverpb__RequestOp count_record;
    Etcdserverpb__RangeRequest range_record;
    struct etcd_transaction_leg {
        Etcdserverpb__Compare unchanged;
        Etcdserverpb__RequestOp ops[3];
        Etcdserverpb__PutRequest put_counter, put_record;
        Etcdserverpb__RangeRequest range_counter;
        char number[24];
    } legs[ETCD_LEGS_MAX];
    Etcdserverpb__Compare *compares[ETCD_LEGS_MAX + 1];
    Etcdserverpb__RequestOp *on_success[2 * ETCD_LEGS_MAX], *on_failure[ETCD_LEGS_MAX + 1];
};
/* A counter for each leg. Borrows from `update`. The object must not move afterwards. */
void etcd_transaction_init(struct etcd_transaction *transaction, const struct etcd_update *update,
                           const struct etcd_counter *counters, bool learns);

enum etcd_step {
    ETCD_STEP_GO,   /* the sum is in `ret_sum` */
    ETCD_STEP_BOUND /* it would leave the bounds, or 64 bits */
};
enum etcd_step etcd_update_step(const struct etcd_leg *leg, int64_t number, int64_t *ret_sum);

/* ---- responses ---- */
/* Of a Range over the counter's key alone. INVALID: the value is not a whole number. */
enum status etcd_counter_read(const Etcdserverpb__RangeResponse *response,
                              struct etcd_counter *ret_counter) MUST_CHECK;
/* Of a failed transaction that learns `count` counters. CORRUPTION: not the answer to what was
 * asked. */
enum status etcd_transaction_read(const Etcdserverpb__TxnResponse *response, uint32_t count,
                                  bool *ret_record_exists,
                                  struct etcd_counter *ret_counters) MUST_CHECK;
/* One row per key for GET (version 0: absent), as they come for SCAN. */
void etcd_rows_read(struct arena *arena, enum router_op op,
                    const Etcdserverpb__RangeResponse *response, struct router_reply *ret_reply);

#endif
