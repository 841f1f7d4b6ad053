/* What clients of a simulated cluster say, in one call each. */
#include "tests/range/harness/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/log.h"

struct slice cluster_key(uint64_t range_id, const char *name) {
    static char ring[64][64];
    static unsigned at;
    char *text = ring[at++ % 64];
    int len = snprintf(text, 64, "r%04" PRIu64 "/%s", range_id, name);
    ASSERT(len > 0 && len < 64);
    return slice_make(text, (size_t)len);
}

struct buf cluster_command(const struct txn_command *command) {
    struct buf bytes = {0};
    txn_command_encode(&bytes, command);
    return bytes;
}

struct buf cluster_put(struct slice key, struct slice value) {
    struct txn_op op = {.kind = TXN_OP_PUT, .key = key, .value = value};
    struct txn_command command = {.op_count = 1, .ops = &op};
    return cluster_command(&command);
}

struct buf cluster_add(struct slice key, int64_t delta, struct slice request_id) {
    struct txn_op op = {
        .kind = TXN_OP_ADD, .key = key, .delta = delta, .minimum = INT64_MIN, .maximum = INT64_MAX};
    struct txn_command command = {.request_id = request_id, .op_count = 1, .ops = &op};
    return cluster_command(&command);
}

static uint64_t some_node(struct cluster *cluster, uint64_t range_id) {
    uint64_t leader = cluster_leader(cluster, range_id);
    return leader ? leader
                  : prng_between(cluster_prng(cluster), 1, cluster_config_of(cluster)->nodes);
}

/* Sends until OK or INVALID; the caller frees the call. */
static struct cluster_call *insist(struct cluster *cluster, struct range_request *request) {
    for (uint32_t attempt = 0; attempt < 100; attempt++) {
        struct cluster_call *call =
            cluster_send(cluster, some_node(cluster, request->range_id), request);
        if (cluster_await(cluster, call, 500000) &&
            (call->reply.code == RANGE_REPLY_OK || call->reply.code == RANGE_REPLY_INVALID))
            return call;
        cluster_call_free(cluster, call);
        cluster_run_us(cluster, 20000);
    }
    fatal("range %" PRIu64 " answers nobody", request->range_id);
}

struct txn_outcome cluster_write(struct cluster *cluster, uint64_t range_id, struct slice command) {
    struct range_request request = {
        .kind = RANGE_WRITE, .range_id = range_id, .timeout_us = 400000, .command = command};
    struct cluster_call *call = insist(cluster, &request);
    ASSERT(call->reply.code == RANGE_REPLY_OK);
    struct txn_outcome outcome = call->reply.outcome;
    outcome.numbers = NULL; /* they go with the call */
    cluster_call_free(cluster, call);
    return outcome;
}

bool cluster_read(struct cluster *cluster, uint64_t range_id, struct slice key,
                  struct buf *ret_value) {
    struct range_request request = {.kind = RANGE_GET,
                                    .range_id = range_id,
                                    .timeout_us = 400000,
                                    .key_count = 1,
                                    .keys = &key};
    struct cluster_call *call = insist(cluster, &request);
    ASSERT(call->reply.code == RANGE_REPLY_OK && call->reply.row_count == 1);
    bool present = call->reply.rows[0].version != 0;
    if (present) buf_assign(ret_value, call->reply.rows[0].value);
    cluster_call_free(cluster, call);
    return present;
}

int64_t cluster_read_number(struct cluster *cluster, uint64_t range_id, struct slice key) {
    struct buf value = {0};
    int64_t number = 0;
    if (cluster_read(cluster, range_id, key, &value)) {
        buf_append_byte(&value, 0);
        number = strtoll((const char *)value.data, NULL, 10);
    }
    buf_done(&value);
    return number;
}
