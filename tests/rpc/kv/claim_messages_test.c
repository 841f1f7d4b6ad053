/* Which claims ask the router to read their keys. */
#include <criterion/criterion.h>

#include "rpc/kv/kv_messages.h"

static struct arena arena;
static Flotilla__V1__PipeCall call;

static void init(void) {
    arena_init(&arena, 1024);
}

static void done(void) {
    arena_done(&arena);
}

TestSuite(kv_claim, .init = init, .fini = done);

static void send_claim(bool then_read) {
    const struct slice key = SLICE_LITERAL("k");
    const struct range_claim claim = {
        .action = RANGE_CLAIM_ACQUIRE, .then_read = then_read, .age = 7, .request_id = key};
    const struct router_request request = {
        .op = ROUTER_GET, .key_count = 1, .keys = &key, .claim = &claim};
    kv_request_to_proto(&arena, &request, &call);
}

static bool router_reads(void) {
    struct router_request request;
    struct buf error = {0};
    cr_assert_eq(kv_request_from_proto(&arena, &call, &request, &error), STATUS_OK);
    return request.claim->then_read;
}

Test(kv_claim, reads_if_the_client_asks) {
    send_claim(true);
    cr_assert(router_reads());
    send_claim(false);
    cr_assert_not(router_reads());
}

/* Clients of release 747247ff may send their transaction's snapshot, and expect no values. */
Test(kv_claim, ignores_a_snapshot) {
    send_claim(false);
    call.batch_get->mode = FLOTILLA__V1__READ_MODE__READ_MODE_SNAPSHOT;
    cr_assert_not(router_reads());
    call.batch_get->at = UINT64_C(1) << 58;
    cr_assert_not(router_reads());
}
