/* Who is at the head of a chain of waits, and how many wait behind it. Ids are letters. */
#include "rpc/node/blockers.h"

#include <criterion/criterion.h>

#include "rpc/activity/names.h"

static struct rpc_blockers blockers;

static void stop(void) {
    rpc_blockers_done(&blockers);
}

TestSuite(rpc_blockers, .fini = stop);

struct wait {
    uint64_t node_id;
    const char *waiter, *key, *holder;
    uint32_t key_waiters;
    bool holder_waits;
};

static void find(const struct wait *waits) {
    for (; waits->node_id != 0; waits++) {
        const struct slice holder = slice_from_text(waits->holder);
        const struct range_contention wait = {
            .waiter = slice_from_text(waits->waiter),
            .key = slice_from_text(waits->key),
            .holder = holder,
            .holder_client = caller_make(holder, SLICE_EMPTY, SLICE_LITERAL("`job`")),
            .for_update = true,
            .holder_waits = waits->holder_waits,
            .key_waiters = waits->key_waiters};
        rpc_blockers_add(&blockers, waits->node_id, &wait);
    }
    rpc_blockers_find(&blockers);
}

Test(rpc_blockers, a_chain_across_nodes_has_one_head_and_counts_unlisted_waits) {
    find((const struct wait[]){{1, "", "x", "b", 100},
                               {1, "c", "x", "b", 100},
                               {3, "", "z", "d", 1},
                               {2, "b", "y", "a", 1},
                               {0}});
    cr_assert_eq(blockers.count, 2);
    cr_assert_str_eq(blockers.items[0].client.user, "a");
    cr_assert(slice_equal(blockers.items[0].key, SLICE_LITERAL("y")));
    cr_assert_eq(blockers.items[0].waiting, 101);
    cr_assert(strstr(rpc_blockers_advise(&blockers, 1), "?job? (user a)"));
    cr_assert(strstr(rpc_blockers_advise(&blockers, 3), "(user d)"));
    cr_assert_null(rpc_blockers_advise(&blockers, 4));
}

Test(rpc_blockers, a_holder_whose_own_wait_is_not_listed_is_not_blamed) {
    find((const struct wait[]){{1, "", "x", "b", 1, .holder_waits = true}, {0}});
    cr_assert_eq(blockers.count, 0);
}

Test(rpc_blockers, a_cycle_has_one_head) {
    find((const struct wait[]){
        {1, "a", "x", "b", 1}, {1, "b", "y", "c", 1}, {1, "c", "z", "a", 1}, {0}});
    cr_assert_eq(blockers.count, 1);
    cr_assert_eq(blockers.items[0].waiting, 3);
}

Test(rpc_blockers, an_id_has_sixteen_digits_and_nothing_else) {
    static const char *const wrong[] = {"", "12", "0x00000000000012", "-000000000000012",
                                        "00000000000000123"};
    uint64_t id = 0;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        cr_assert_not(rpc_activity_id_parse(wrong[i], &id));
    cr_assert(rpc_activity_id_parse("6100000000000000", &id));
    cr_assert_eq(id, rpc_activity_id_of_txn(SLICE_LITERAL("a")));
}
