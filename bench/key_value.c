#include "bench/key_value.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "bench/digits.h"
#include "bench/limits.h"

#define KEY_DIGITS 9
#define KEY_VALUE_END "kv0" /* the first key after all that begin with KEY_VALUE_PREFIX */

_Static_assert(BENCH_KEYS_MAX <= 1000000000u, "key numbers have nine digits");

static uint64_t greatest_common_divisor(uint64_t a, uint64_t b) {
    while (b) {
        uint64_t rest = a % b;
        a = b;
        b = rest;
    }
    return a;
}

/* Popular keys must not be neighbours, or one range would have them all. Multiplying a rank by a
 * number near the golden section of the count, and coprime to it, is a permutation that keeps
 * neighbours apart. */
static uint64_t scatter_factor(uint64_t count) {
    uint64_t factor = (uint64_t)((double)count * 0.6180339887);
    if (factor == 0) factor = 1;
    while (greatest_common_divisor(factor, count) != 1)
        factor++;
    return factor;
}

void key_value_init(struct key_value *workload, const struct key_value_config *config) {
    ASSERT_CMP(config->keys, >, 0);
    ASSERT_CMP(config->keys, <=, BENCH_KEYS_MAX);
    ASSERT_CMP(config->value_bytes, >=, KEY_VALUE_BYTES_MIN);
    ASSERT_CMP(config->read_percent, <=, 100);
    *workload = (struct key_value){.config = *config};
    prng_init(&workload->prng, config->seed);
    zipf_init(&workload->zipf, config->keys, config->zipf_exponent);
    workload->scatter_factor = scatter_factor(config->keys);
    arena_init(&workload->batch, 0);
    workload->written = memory_zalloc(config->keys / 8 + 1);
}

void key_value_done(struct key_value *workload) {
    memory_free(workload->written);
    arena_done(&workload->batch);
    buf_done(&workload->key);
    buf_done(&workload->second_key);
    buf_done(&workload->values[0]);
    buf_done(&workload->values[1]);
    buf_done(&workload->request_id);
}

static bool is_written(const struct key_value *workload, uint64_t number) {
    return workload->written[number / 8] >> (number % 8) & 1;
}

static void mark_written(struct key_value *workload, uint64_t number) {
    workload->written[number / 8] |= (uint8_t)(1u << (number % 8));
}

static uint64_t choose_key(struct key_value *workload) {
    uint64_t keys = workload->config.keys;
    switch (workload->config.distribution) {
    case KEYS_UNIFORM:
        return prng_below(&workload->prng, keys);
    case KEYS_ZIPF:
        return (uint64_t)((unsigned __int128)zipf_next(&workload->zipf, &workload->prng) *
                          workload->scatter_factor % keys);
    case KEYS_SEQUENTIAL:
        return workload->sequence % keys;
    }
    return 0;
}

static bool next(void *ctx, struct bench_op *op) {
    struct key_value *workload = ctx;
    if (workload->preloading) {
        if (workload->preload_next == workload->config.keys) return false;
        op->subject = workload->preload_next++;
    } else {
        op->subject = choose_key(workload);
        op->read = prng_below(&workload->prng, 100) < workload->config.read_percent ||
                   workload->config.read_modify_write;
        op->writes_next = !op->read && workload->config.read_before_write;
        if (op->writes_next) op->read = true;
    }
    op->entry = workload->sequence++;
    return true;
}

static void append_key(struct buf *out, uint64_t number) {
    buf_append(out, SLICE_LITERAL(KEY_VALUE_PREFIX));
    bench_append_decimal(out, number, KEY_DIGITS);
}

/* Short values have room for the last digits of the sequence only. */
static void append_value(struct buf *out, uint64_t number, uint64_t sequence, uint32_t bytes) {
    bench_append_decimal(out, number, KEY_DIGITS);
    buf_append_byte(out, ' ');
    size_t sequence_at = out->len;
    bench_append_decimal(out, sequence, 1);
    buf_append_byte(out, ' ');
    size_t surplus = out->len > bytes ? out->len - bytes : 0;
    ASSERT_CMP(sequence_at + surplus, <, out->len);
    memmove(out->data + sequence_at, out->data + sequence_at + surplus,
            out->len - sequence_at - surplus);
    out->len -= surplus;
    buf_reserve(out, bytes - out->len);
    memset(out->data + out->len, '.', bytes - out->len);
    out->len = bytes;
}

/* The same for every attempt, and everybody. */
static void randomize_value(struct buf *value, const struct bench_op *op) {
    struct prng prng;
    prng_init(&prng, op->subject ^ op->entry << 32);
    for (size_t at = KEY_DIGITS + 1; at + sizeof(uint64_t) <= value->len; at += sizeof(uint64_t)) {
        uint64_t random = prng_next(&prng);
        memcpy(value->data + at, &random, sizeof(random));
    }
}

/* The same at every attempt of an operation. */
static uint32_t value_bytes(const struct key_value_config *config, const struct bench_op *op) {
    if (config->value_bytes_most <= config->value_bytes) return config->value_bytes;
    uint64_t scattered = op->entry * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    return config->value_bytes +
           (uint32_t)(scattered % (config->value_bytes_most - config->value_bytes + 1));
}

/* The value begins with its key's digits. */
static bool value_belongs(struct slice key_digits, struct slice value) {
    return value.len > KEY_DIGITS && value.data[KEY_DIGITS] == ' ' &&
           slice_has_prefix(value, key_digits);
}

static uint32_t keys_per_write(const struct key_value *workload) {
    return workload->config.pair_distance > 0 ? 2 : 1;
}

static uint64_t key_number(const struct key_value *workload, const struct bench_op *op,
                           uint32_t which) {
    return which == 0 ? op->subject
                      : (op->subject + workload->config.pair_distance) % workload->config.keys;
}

static void describe_write(struct key_value *workload, const struct bench_op *op) {
    const struct key_value_config *config = &workload->config;
    uint32_t count = keys_per_write(workload);
    for (uint32_t i = 0; i < count; i++) {
        struct buf *value = &workload->values[i];
        buf_clear(value);
        append_value(value, key_number(workload, op, i), op->entry, value_bytes(config, op));
        if (config->random_values) randomize_value(value, op);
        workload->writes[i] = (struct txn_op){
            .kind = TXN_OP_PUT, .key = workload->keys[i], .value = slice_from_buf(value)};
        workload->guards[i] = (struct txn_guard){
            .kind = TXN_GUARD_VERSION, .key = workload->keys[i], .version = op->versions[i]};
    }
    buf_clear(&workload->request_id);
    if (config->request_ids) bench_append_id(&workload->request_id, config->run, op->entry);
    bool guarded = config->read_modify_write && !workload->preloading;
    workload->command = (struct txn_command){.request_id = slice_from_buf(&workload->request_id),
                                             .guard_count = guarded ? count : 0,
                                             .guards = workload->guards,
                                             .op_count = count,
                                             .ops = workload->writes};
}

static void request(void *ctx, const struct bench_op *op, struct router_request *ret_request) {
    struct key_value *workload = ctx;
    buf_clear(&workload->key);
    append_key(&workload->key, op->subject);
    workload->keys[0] = slice_from_buf(&workload->key);
    if (workload->config.pair_distance > 0) {
        buf_clear(&workload->second_key);
        append_key(&workload->second_key, key_number(workload, op, 1));
        workload->keys[1] = slice_from_buf(&workload->second_key);
    }
    if (op->read && workload->config.stale_reads) ret_request->read_mode = RANGE_READ_STALE;
    ret_request->follower =
        op->read && workload->config.follower_reads && !workload->config.stale_reads;
    if (op->read && workload->config.snapshot_reads) {
        ret_request->read_mode = RANGE_READ_AT;
        ret_request->at = RANGE_AT_NOW;
    }
    if (op->read && workload->config.scan_rows > 0) {
        ret_request->op = ROUTER_SCAN;
        ret_request->per_range = true; /* a single page: it needs no timestamp for the next */
        ret_request->start = workload->keys[0];
        ret_request->end = SLICE_LITERAL(KEY_VALUE_END);
        ret_request->row_limit = workload->config.scan_rows;
        return;
    }
    if (op->read) {
        ret_request->op = ROUTER_GET;
        ret_request->key_count = workload->config.read_modify_write ? keys_per_write(workload) : 1;
        ret_request->keys = workload->keys;
        return;
    }
    describe_write(workload, op);
    ret_request->op = ROUTER_WRITE;
    ret_request->command = &workload->command;
}

static enum bench_step read_modify_write(void *ctx, struct bench_op *op,
                                         const struct router_reply *reply) {
    struct key_value *workload = ctx;
    if (!op->read) {
        op->read = reply->outcome && reply->outcome->result == TXN_REFUSED_GUARD;
        return op->read ? BENCH_STEP_CONFLICT : BENCH_STEP_JUDGE;
    }
    for (uint32_t i = 0; i < reply->row_count && i < keys_per_write(workload); i++)
        op->versions[i] = reply->rows[i].version;
    op->read = false;
    op->entry = workload->sequence++; /* other guards, another request id */
    return BENCH_STEP_NEXT;
}

static bool judge_read(struct key_value *workload, const struct bench_op *op,
                       const struct router_reply *reply, struct buf *error) {
    if (reply->row_count != 1) {
        buf_printf(error, "a read of one key was answered with %u rows", reply->row_count);
        return false;
    }
    const struct range_row *row = &reply->rows[0];
    if (row->version == 0) {
        /* `written` may have been set after the read was sent, so only a key known then counts. */
        if (op->must_exist) {
            buf_printf(error, "key %" PRIu64 " was acknowledged and is missing", op->subject);
            return false;
        }
        workload->misses++;
        return true;
    }
    buf_clear(&workload->key);
    append_key(&workload->key, op->subject);
    struct slice digits = slice_make(workload->key.data + sizeof(KEY_VALUE_PREFIX) - 1, KEY_DIGITS);
    if (value_belongs(digits, row->value)) return true;
    buf_printf(error, "key %" PRIu64 " has the value of another key", op->subject);
    return false;
}

/* Rows ascend from the asked key on, and each has a value of its own. */
static bool judge_scan(struct key_value *workload, const struct bench_op *op,
                       const struct router_reply *reply, struct buf *error) {
    buf_clear(&workload->key);
    append_key(&workload->key, op->subject);
    struct slice start = slice_from_buf(&workload->key), previous = SLICE_EMPTY;
    if (reply->row_count > workload->config.scan_rows) {
        buf_printf(error, "a scan of at most %u rows was answered with %u",
                   workload->config.scan_rows, reply->row_count);
        return false;
    }
    if (op->must_exist && (reply->row_count == 0 || !slice_equal(reply->rows[0].key, start))) {
        buf_printf(error, "a scan does not begin with key %" PRIu64 ", which was acknowledged",
                   op->subject);
        return false;
    }
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        bool ordered = slice_compare(row->key, i == 0 ? start : previous) >= (i == 0 ? 0 : 1);
        bool shaped = row->key.len == start.len;
        struct slice digits = slice_make(row->key.data + start.len - KEY_DIGITS, KEY_DIGITS);
        if (!ordered || !shaped || !value_belongs(digits, row->value)) {
            buf_printf(error,
                       "row %u of a scan from key %" PRIu64 " is out of order or not its own", i,
                       op->subject);
            return false;
        }
        previous = row->key;
    }
    return true;
}

static bool judge(void *ctx, const struct bench_op *op, const struct router_reply *reply,
                  enum bench_outcome *ret_outcome, struct buf *error) {
    struct key_value *workload = ctx;
    *ret_outcome = BENCH_DONE;
    if (op->read && workload->config.scan_rows > 0) return judge_scan(workload, op, reply, error);
    if (op->read) return judge_read(workload, op, reply, error);
    if (reply->outcome && reply->outcome->result == TXN_DONE) return true;
    buf_printf(error, "a put was refused: %s",
               reply->outcome ? txn_result_text(reply->outcome->result) : "no outcome");
    return false;
}

static enum bench_step step(void *ctx, struct bench_op *op, const struct router_reply *reply) {
    struct key_value *workload = ctx;
    if (workload->config.read_modify_write) return read_modify_write(workload, op, reply);
    if (!op->writes_next) return BENCH_STEP_JUDGE;
    struct buf error = {0};
    enum bench_outcome outcome;
    bool right = judge(workload, op, reply, &outcome, &error);
    buf_done(&error);
    if (!right) return BENCH_STEP_JUDGE; /* which fails the run, with the reason */
    op->read = op->writes_next = false;
    return BENCH_STEP_NEXT;
}

static void decided(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {
    if (op->read || outcome != BENCH_DONE) return;
    for (uint32_t i = 0; i < keys_per_write(ctx); i++)
        mark_written(ctx, key_number(ctx, op, i));
}

static bool next_of_run(void *ctx, struct bench_op *op) {
    struct key_value *workload = ctx;
    workload->preloading = false;
    if (!next(ctx, op)) return false;
    op->must_exist = op->read && !workload->config.stale_reads && is_written(workload, op->subject);
    return true;
}

static bool next_of_preload(void *ctx, struct bench_op *op) {
    struct key_value *workload = ctx;
    workload->preloading = true;
    return next(ctx, op);
}

struct bench_workload key_value_workload(struct key_value *workload) {
    return (struct bench_workload){.ctx = workload,
                                   .next = next_of_run,
                                   .request = request,
                                   .step = step,
                                   .judge = judge,
                                   .decided = decided};
}

/* ---- a preload in batches: the subject of an operation is its first key ---- */

static uint32_t batch_keys(const struct key_value *workload, const struct bench_op *op) {
    return (uint32_t)min_u64(workload->config.preload_batch, workload->config.keys - op->subject);
}

static bool next_batch(void *ctx, struct bench_op *op) {
    struct key_value *workload = ctx;
    if (!next_of_preload(workload, op)) return false;
    workload->preload_next = op->subject + batch_keys(workload, op);
    return true;
}

static void request_batch(void *ctx, const struct bench_op *op,
                          struct router_request *ret_request) {
    struct key_value *workload = ctx;
    uint32_t count = batch_keys(workload, op);
    arena_reset(&workload->batch);
    struct txn_op *writes = ARENA_NEW_ARRAY(&workload->batch, struct txn_op, count);
    for (uint32_t i = 0; i < count; i++) {
        request(workload, &(struct bench_op){.subject = op->subject + i, .entry = op->entry},
                ret_request);
        writes[i] =
            (struct txn_op){.kind = TXN_OP_PUT,
                            .key = arena_copy(&workload->batch, workload->writes[0].key),
                            .value = arena_copy(&workload->batch, workload->writes[0].value)};
    }
    workload->command.op_count = count;
    workload->command.ops = writes;
}

static void batch_decided(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {
    for (uint32_t i = 0; outcome == BENCH_DONE && i < batch_keys(ctx, op); i++)
        mark_written(ctx, op->subject + i);
}

struct bench_workload key_value_preload(struct key_value *workload) {
    struct bench_workload preload = key_value_workload(workload);
    preload.next = next_of_preload;
    if (workload->config.preload_batch <= 1) return preload;
    preload.next = next_batch;
    preload.request = request_batch;
    preload.decided = batch_decided;
    return preload;
}

enum status key_value_append_split_keys(struct buf *out, uint32_t keys, uint32_t ranges) {
    if (ranges == 0 || keys < ranges || keys > BENCH_KEYS_MAX) return STATUS_INVALID;
    for (uint32_t cut = 1; cut < ranges; cut++) {
        if (cut > 1) buf_append_byte(out, ',');
        append_key(out, (uint64_t)cut * keys / ranges);
    }
    return STATUS_OK;
}

static void count_missing(struct key_value *workload, struct key_value_check *check,
                          uint64_t before) {
    for (; check->next < before; check->next++)
        if (is_written(workload, check->next)) check->lost++;
}

void key_value_check_row(struct key_value *workload, struct key_value_check *check,
                         struct slice key, struct slice value) {
    struct slice prefix = SLICE_LITERAL(KEY_VALUE_PREFIX);
    uint64_t number = 0;
    bool shaped = slice_has_prefix(key, prefix) && key.len == prefix.len + KEY_DIGITS;
    for (size_t i = prefix.len; shaped && i < key.len; i++) {
        shaped = key.data[i] >= '0' && key.data[i] <= '9';
        number = number * 10 + (uint64_t)(key.data[i] - '0');
    }
    struct slice digits = SLICE_EMPTY;
    if (shaped) digits = slice_make(key.data + prefix.len, KEY_DIGITS);
    if (!shaped || !value_belongs(digits, value)) {
        check->malformed++;
        return;
    }
    if (number >= workload->config.keys) return; /* of a run over more keys */
    if (number < check->next) {                  /* out of order: the scan itself is wrong */
        check->malformed++;
        return;
    }
    count_missing(workload, check, number);
    check->next = number + 1;
    check->present++;
}

void key_value_check_finish(struct key_value *workload, struct key_value_check *check) {
    count_missing(workload, check, workload->config.keys);
}
