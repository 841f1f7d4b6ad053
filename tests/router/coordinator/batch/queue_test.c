/* When a batch queue lets its next batch leave. */
#include "router/coordinator/batch/queue.h"
#include "tests/range/harness/router_fake.h"

#define WRITES 30U

static struct fake fake;
static struct router_batch_queues queues;
static struct router_batch_queue_place places[WRITES];

static void tear_down(void) {
    for (uint32_t i = 0; i < WRITES; i++)
        router_batch_queue_leave(&places[i]);
    router_batch_queues_done(&queues);
    fake_done(&fake);
}

TestSuite(router_batch_queue, .fini = tear_down);

/* Returns how many writes wait when a batch is due, while 16 are under way; 0: none ever is. */
static uint32_t waiting_when_due(bool sparse) {
    fake_start_warm(&fake, 1);
    fake.router->config.lone_writes_max = 16;
    router_batch_queues_init(&queues, fake.router, NULL);
    const struct router_call call = {.router = fake.router};
    struct txn_op op = {.kind = TXN_OP_INSERT, .key = SLICE_LITERAL("a")};
    const struct txn_command command = {.op_count = 1, .ops = &op};
    for (uint32_t i = 0; i < WRITES; i++) {
        cr_assert_eq(router_batch_queue_enter(&queues, &places[i], &call, &command),
                     i >= 16 ? ROUTER_UNBATCHED_NO_CAUSE : ROUTER_UNBATCHED_QUIET);
        places[i].queue->sparse = sparse;
        if (!list_empty(&queues.due)) return queues.waiting;
    }
    return 0;
}

Test(router_batch_queue, a_batch_waits_for_the_one_before_it) {
    cr_assert_eq(waiting_when_due(false), 0);
}

Test(router_batch_queue, writes_of_two_equally_hot_keys_stay_in_one_queue) {
    static const struct coordinator_wait_queues turns;
    fake_start_warm(&fake, 1);
    router_batch_queues_init(&queues, fake.router, &turns);
    const struct router_call call = {.router = fake.router};
    const struct txn_op both[] = {{.kind = TXN_OP_PUT, .key = SLICE_LITERAL("a")},
                                  {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("z")}};
    for (uint32_t i = 0; i < WRITES; i++) {
        struct txn_op ops[] = {both[i % 2], both[1 - i % 2]};
        const struct txn_command command = {.op_count = 2, .ops = ops};
        cr_assert_eq(router_batch_queue_enter(&queues, &places[i], &call, &command),
                     i > 0 ? ROUTER_UNBATCHED_NO_CAUSE : ROUTER_UNBATCHED_QUIET);
        cr_assert_eq(places[i].queue, places[0].queue);
    }
}

Test(router_batch_queue, a_sparse_batch_leaves_with_a_third_of_the_writes) {
    cr_assert_eq(waiting_when_due(true), 7);
}
