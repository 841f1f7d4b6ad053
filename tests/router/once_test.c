/* Idempotency keys: their rows, and what a router refuses without asking anybody. The simulator
 * (tests/sim/etcd/payer.c) runs them against each other. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "range/erasure.h"
#include "range/store.h"
#include "router/metrics.h"
#include "router/once/once.h"
#include "router/once/record.h"
#include "tests/seeds.h"
#include "txn/reserved.h"

#define S(text) slice_from_text(text)

Test(router_once, no_two_users_or_keys_share_a_row) {
    struct arena arena = {0};
    struct slice row = router_once_row_key(&arena, S("ab"), S("c"));
    cr_assert(txn_key_is_reserved(row));
    cr_assert_eq(txn_reserved_name(row).data[0], 'k');
    cr_assert(slice_equal(row, router_once_row_key(&arena, S("ab"), S("c"))));
    cr_assert(!slice_equal(row, router_once_row_key(&arena, S("a"), S("bc"))));
    cr_assert(!slice_equal(row, router_once_row_key(&arena, S(""), S("abc"))));
    arena_done(&arena);
}

static struct router_once_record random_record(struct prng *prng) {
    static const enum txn_result refusals[] = {TXN_DONE, TXN_REFUSED_GUARD, TXN_REFUSED_BOUND,
                                               TXN_REFUSED_TOO_OLD};
    static const uint8_t filler[ROUTER_ONCE_RESULT_BYTES_MAX] = "any bytes";
    uint64_t bits = prng_next(prng);
    struct router_once_record record = {.plaintext = bits & 1,
                                        .fence = bits & 2,
                                        .attempt = bits & 4,
                                        .refusal = refusals[bits >> 3 & 3],
                                        .kind = (uint8_t)(bits >> 8)};
    record.steps = prng_next(prng);
    record.number = (int64_t)prng_next(prng);
    record.index = (uint32_t)prng_below(prng, TXN_ATTEMPT_PARTS_MAX);
    record.request_id = slice_make(filler, prng_below(prng, TXN_REQUEST_ID_BYTES_MAX + 1));
    record.label = slice_make(filler + 1, prng_below(prng, 20));
    record.result = slice_make(filler, prng_below(prng, sizeof(filler) + 1));
    if (bits & 32) record.digest = slice_make(filler + 2, ROUTER_ONCE_DIGEST_BYTES);
    if (bits & 64) record.operations = prng_next(prng) | 1;
    return record;
}

Test(router_once, a_record_comes_back_whole_or_not_at_all) {
    struct arena arena = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint64_t round = 0; round < seeds_of(2000); round++) {
        const struct router_once_record in = random_record(&prng);
        struct router_once_record out;
        struct slice bytes = router_once_record_encode(&arena, &in);
        cr_assert(router_once_record_decode(bytes, &out));
        cr_assert_eq(range_erasure_has_result(router_once_row_key(&arena, S(""), S("x")), bytes),
                     in.result.len > 0);
        cr_assert(out.plaintext == in.plaintext && out.fence == in.fence &&
                  out.attempt == in.attempt && out.kind == in.kind && out.steps == in.steps &&
                  out.operations == in.operations);
        cr_assert(out.refusal == in.refusal && out.index == in.index && out.number == in.number);
        cr_assert(slice_equal(out.request_id, in.request_id) && slice_equal(out.label, in.label) &&
                  slice_equal(out.result, in.result) && slice_equal(out.digest, in.digest));
        cr_assert(
            !router_once_record_decode(slice_make(bytes.data, prng_below(&prng, bytes.len)), &out));
        arena_reset(&arena);
    }
    arena_done(&arena);
}

static enum status send_nothing(void *ctx, uint64_t node_id, struct slice frame) {
    cr_assert_fail("a refused write was sent");
    return STATUS_UNAVAILABLE;
}

static void refresh(void *ctx, const struct router_lack *lack) {
    /* The test gives the map. */
}

static void keep_code(void *ctx, const struct router_reply *reply) {
    *(enum router_code *)ctx = reply->code;
}

/* OK: it was not refused at once. */
static enum router_code refusal_of(uint32_t cluster_version, struct router_once once,
                                   struct txn_command command) {
    const struct router_io io = {.send = send_nothing, .refresh = refresh};
    struct router *router = router_new(&(struct router_config){0}, &io);
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command, .once = &once};
    enum router_code code = ROUTER_OK;
    router_set_cluster_version(router, cluster_version);
    const struct router_range all = {.descriptor = {.range_id = 1}};
    if (cluster_version > 0) router_set_ranges(router, &all, 1, 1);
    router_submit_narrowed(router, &request, 1, keep_code, &code);
    const enum router_code at_once = code;
    router_free(router);
    return at_once;
}

struct beginning {
    enum router_code code; /* OK: it was not refused at once */
    bool looks;
};

/* Of a keyed write at that time, on a router whose leases on plaintext end at 100 and at 200. */
static struct beginning begin_at(uint64_t now_us, bool plaintext, const char *user,
                                 struct slice scope) {
    const struct router_io io = {.send = send_nothing, .refresh = refresh};
    struct router *router = router_new(&(struct router_config){.plaintext = plaintext}, &io);
    struct txn_op op = {.kind = TXN_OP_PUT, .key = S("payer")};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    const struct router_once once = {.key = S("pay"), .scope = scope};
    const struct router_request request = {
        .op = ROUTER_WRITE, .user = S(user), .command = &command, .once = &once};
    const struct router_range all = {.descriptor = {.range_id = 1}};
    const int64_t looks = atomic_load(&metric_router_plaintext_looks_total.value);
    enum router_code code = ROUTER_OK;
    router_set_cluster_version(router, CLUSTER_VERSION_NEWEST);
    router_set_ranges(router, &all, 1, 1);
    router_extend_plaintext_leases(router, (struct router_plaintext_leases){100, 200});
    router_submit(router, &request, now_us, keep_code, &code);
    const struct beginning beginning = {
        code, atomic_load(&metric_router_plaintext_looks_total.value) > looks};
    router_free(router);
    return beginning;
}

Test(router_once, a_user_skips_the_look_only_under_a_lease) {
    const struct slice scopes[] = {SLICE_EMPTY, S("payer")};
    for (size_t i = 0; i < 2; i++) {
        const struct beginning leased = begin_at(99, false, "ada", scopes[i]);
        cr_assert(leased.code == ROUTER_OK && !leased.looks);
        cr_assert(begin_at(100, false, "ada", scopes[i]).looks);
        cr_assert(begin_at(99, true, "ada", scopes[i]).looks);
    }
}

Test(router_once, plaintext_runs_end_with_the_permit) {
    const struct slice scopes[] = {SLICE_EMPTY, S("payer")};
    for (size_t i = 0; i < 2; i++) {
        cr_assert_eq(begin_at(199, true, "", scopes[i]).code, ROUTER_OK);
        cr_assert_eq(begin_at(200, true, "", scopes[i]).code, ROUTER_UNAVAILABLE);
        cr_assert_eq(begin_at(200, false, "", scopes[i]).code, ROUTER_OK);
    }
}

/* What a record has depends on the cluster version. */
Test(router_once, waits_for_the_first_map) {
    const struct router_once both[] = {{.key = S("pay")}, {.key = S("pay"), .scope = S("ada")}};
    struct txn_op op = {.kind = TXN_OP_DELETE, .key = S("ada")};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    for (size_t i = 0; i < 2; i++) {
        cr_assert_eq(refusal_of(CLUSTER_VERSION_UNKNOWN, both[i], command), ROUTER_UNAVAILABLE);
        cr_assert_eq(refusal_of(CLUSTER_VERSION_OLDEST, both[i], command), ROUTER_OK);
    }
}

Test(router_once, opens_no_reserved_row_to_a_user) {
    struct arena arena = {0};
    struct txn_op op = {.kind = TXN_OP_DELETE, .key = router_once_row_key(&arena, S(""), S("x"))};
    cr_assert_eq(refusal_of(CLUSTER_VERSION_OLDEST, (struct router_once){.key = S("pay")},
                            (struct txn_command){.op_count = 1, .ops = &op}),
                 ROUTER_INVALID);
    arena_done(&arena);
}
