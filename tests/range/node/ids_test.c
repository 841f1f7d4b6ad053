/* Ids of new ranges and the cluster's version, as a node has them from placement. */
#include <criterion/criterion.h>

#include "range/node/internal.h"
#include "tests/range/harness/cluster.h"

/* Takes every id that is there; returns how many, and checks that they grow. */
static uint32_t take_all(struct range_store *store, uint64_t *last) {
    uint32_t count = 0;
    uint64_t id;
    while (range_ids_take(store, &id)) {
        cr_assert_gt(id, *last, "an id came twice");
        *last = id;
        count++;
    }
    return count;
}

/* Two ranges under one id would be one Raft group with two contents. */
Test(range_ids, an_id_is_taken_once_however_often_it_is_given) {
    struct cluster_config config = cluster_config_default(1);
    struct cluster *cluster = cluster_new(&config);
    struct range_store *store = cluster_store(cluster, 1);
    uint64_t last = 0;
    cr_assert_eq(take_all(store, &last), RANGE_IDS_STOCK);
    range_store_give_ids(store, last + 100, 3);
    range_store_give_ids(store, last + 100, 3);
    range_store_give_ids(store, last + 200, 2);
    range_store_give_ids(store, last + 100, 3);
    cr_assert_eq(take_all(store, &last), 5);
    range_store_give_ids(store, last, 1);
    cr_assert_eq(take_all(store, &last), 0);
    cluster_free(cluster);
}

/* A full stock keeps what it has, and what does not fit is never used. */
Test(range_ids, a_stock_has_an_end) {
    struct cluster_config config = cluster_config_default(2);
    struct cluster *cluster = cluster_new(&config);
    struct range_store *store = cluster_store(cluster, 1);
    uint64_t last = 0;
    (void)take_all(store, &last);
    cr_assert_eq(range_store_ids_wanted(store), RANGE_IDS_STOCK);
    for (uint32_t i = 1; i <= RANGE_ID_BATCHES_MAX + 2; i++)
        range_store_give_ids(store, last + i * 10, 1);
    cr_assert_eq(range_store_ids_wanted(store), 0);
    cr_assert_eq(take_all(store, &last), RANGE_ID_BATCHES_MAX);
    cluster_free(cluster);
}
