/* The consistency check: equal replicas have equal hashes, and others do not. */
#include <criterion/criterion.h>

#include "range/worker/worker.h"
#include "storage/mvcc.h"
#include "tests/range/harness/cluster.h"

#define SECOND 1000000u

static struct cluster *cluster;
static uint64_t checked_range = 1;

static void start(uint64_t retention_ms) {
    struct cluster_config config = cluster_config_default(1);
    log_set_level(LOG_NONE);
    config.retention_ms = retention_ms;
    cluster = cluster_new(&config);
}

static void stop(void) {
    cluster_free(cluster);
}

TestSuite(range_checksum, .fini = stop, .timeout = 120);

static void add(int times) {
    struct buf command = cluster_add(cluster_key(1, "a"), 1, SLICE_EMPTY);
    for (int i = 0; i < times; i++)
        cr_assert_eq(cluster_write(cluster, 1, slice_from_buf(&command)).result, TXN_DONE);
    buf_done(&command);
}

static enum status propose(uint64_t check_id) {
    const struct range_maintenance request = {
        .kind = RANGE_MAINTAIN_CHECKSUM, .range_id = checked_range, .check_id = check_id};
    struct buf bytes = {0}, reply = {0};
    range_maintenance_encode(&bytes, &request);
    enum status status =
        range_store_maintain(cluster_store(cluster, cluster_wait_leader(cluster, checked_range)),
                             slice_from_buf(&bytes), &reply);
    buf_done(&bytes);
    buf_done(&reply);
    cluster_run_us(cluster, SECOND / 20);
    return status;
}

static struct range_checksum result_of(uint64_t node, uint64_t check_id) {
    struct range_checksum result = {0};
    range_checksums_get(cluster_store(cluster, node)->checksums, check_id, &result);
    range_descriptor_done(&result.descriptor);
    return result;
}

static bool agree(uint64_t a, uint64_t b, uint64_t check_id) {
    cr_assert_eq(result_of(a, check_id).state, RANGE_CHECKSUM_DONE);
    cr_assert_eq(result_of(b, check_id).state, RANGE_CHECKSUM_DONE);
    return result_of(a, check_id).hash == result_of(b, check_id).hash;
}

/* Behind the back of the log. */
static void plant(uint64_t node, const char *name, struct slice value) {
    struct storage_batch *batch = storage_batch_new(cluster_engine(cluster, node));
    mvcc_put(batch, cluster_key(1, name), 1, value);
    cr_assert_eq(storage_write(cluster_engine(cluster, node), batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(batch);
}

Test(range_checksum, finds_one_byte_behind_several_portions) {
    static uint8_t large[1u << 20];
    start(0);
    add(1);
    for (uint64_t node = 1; node <= 3; node++) {
        plant(node, "b", slice_make(large, sizeof(large)));
        plant(node, "c", slice_make(large, sizeof(large)));
        plant(node, "z", slice_from_text(node == 3 ? "1" : "0"));
    }
    cr_assert_eq(propose(7), STATUS_OK);
    cr_assert(agree(1, 2, 7));
    cr_assert_not(agree(1, 3, 7));
    cr_assert_eq(result_of(3, 7).rows, 4);
}

/* A row of a user key, in any family; a NULL value deletes it. */
static void plant_row(uint64_t node, enum storage_family family, struct slice user_key,
                      const char *value) {
    struct storage_batch *batch = storage_batch_new(cluster_engine(cluster, node));
    struct buf key = {0};
    if (family == STORAGE_META) buf_append_byte(&key, MVCC_META_USER_KEYED);
    mvcc_encode_version_key(&key, user_key, 1);
    if (value)
        storage_batch_put(batch, family, slice_from_buf(&key), slice_from_text(value));
    else
        storage_batch_delete(batch, family, slice_from_buf(&key));
    cr_assert_eq(storage_write(cluster_engine(cluster, node), batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_free(batch);
    buf_done(&key);
}

Test(range_checksum, finds_another_key_or_value_in_every_family) {
    start(0);
    add(1);
    for (enum storage_family family = STORAGE_DATA; family <= STORAGE_META; family++) {
        for (uint64_t node = 1; node <= 3; node++) {
            plant_row(node, family, cluster_key(1, node == 2 ? "c" : "b"),
                      node == 3 ? "\1y" : "\1x");
            plant_row(node, family, cluster_key(1, "z"), "\1equal rows follow");
        }
        cr_assert_eq(propose(family), STATUS_OK);
        cr_assert(!agree(1, 2, family) && !agree(1, 3, family), "family %d", family);
        cr_assert_eq(result_of(1, family).rows, 3);
        for (uint64_t node = 1; node <= 3; node++) {
            plant_row(node, family, cluster_key(1, node == 2 ? "c" : "b"), NULL);
            plant_row(node, family, cluster_key(1, "z"), NULL);
        }
    }
}

Test(range_checksum, rows_of_the_neighbours_are_no_difference) {
    struct cluster_config config = cluster_config_default(1);
    log_set_level(LOG_NONE);
    config.ranges = 3;
    cluster = cluster_new(&config);
    checked_range = 2;
    add(1);
    for (enum storage_family family = STORAGE_DATA; family <= STORAGE_META; family++) {
        plant_row(1, family, cluster_key(1, "z"), "\1x");
        plant_row(1, family, cluster_key(3, ""), "\1x");
    }
    cr_assert_eq(propose(7), STATUS_OK);
    cr_assert(agree(1, 2, 7));
}

/* It gets the entry together with the writes before and behind it. */
Test(range_checksum, a_replica_that_catches_up_hashes_the_same_moment) {
    start(0);
    add(1);
    uint64_t leader = cluster_leader(cluster, 1), late = leader % 3 + 1;
    cluster_isolate(cluster, late, true);
    add(3);
    cr_assert_eq(propose(7), STATUS_OK);
    add(3);
    cluster_heal(cluster);
    cluster_run_us(cluster, SECOND);
    cr_assert(agree(leader, late, 7));
}

Test(range_checksum, what_one_replica_has_compacted_is_no_difference) {
    start(500);
    add(20);
    cluster_run_us(cluster, 4 * SECOND);
    cr_assert_eq(
        storage_reclaim(cluster_engine(cluster, 1), &(struct storage_span){.family = STORAGE_DATA}),
        STATUS_OK);
    cr_assert_eq(
        storage_reclaim(cluster_engine(cluster, 1), &(struct storage_span){.family = STORAGE_META}),
        STATUS_OK);
    /* An open iterator keeps this engine from dropping the old version. */
    struct storage_iterator *hold = storage_iterator_new(cluster_engine(cluster, 2), NULL,
                                                         STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
    plant(2, "a", SLICE_LITERAL("superseded"));
    cr_assert_eq(propose(7), STATUS_OK);
    storage_iterator_free(hold);
    cr_assert(agree(1, 2, 7));
}

/* The range goes on meanwhile, and so does its safe point. */
Test(range_checksum, a_slow_hash_loses_nothing_to_compaction) {
    start(500);
    add(20);
    cluster_hold_background(cluster, 1, true);
    cr_assert_eq(propose(7), STATUS_OK);
    add(5);
    cluster_run_us(cluster, 4 * SECOND);
    cr_assert_eq(result_of(1, 7).state, RANGE_CHECKSUM_RUNNING);
    cr_assert_eq(
        storage_reclaim(cluster_engine(cluster, 1), &(struct storage_span){.family = STORAGE_DATA}),
        STATUS_OK);
    cr_assert_eq(
        storage_reclaim(cluster_engine(cluster, 1), &(struct storage_span){.family = STORAGE_META}),
        STATUS_OK);
    cluster_hold_background(cluster, 1, false);
    add(1);
    cluster_run_us(cluster, SECOND);
    cr_assert(agree(1, 2, 7));
}

Test(range_checksum, only_so_many_are_under_way) {
    start(0);
    add(1);
    cluster_hold_background(cluster, 1, true);
    for (uint64_t id = 0; id <= RANGE_CHECKSUMS_MAX; id++)
        cr_assert_eq(propose(id), STATUS_OK);
    cr_assert_eq(result_of(1, 0).state, RANGE_CHECKSUM_RUNNING);
    cr_assert_eq(result_of(1, RANGE_CHECKSUMS_MAX).state, RANGE_CHECKSUM_UNKNOWN);
    cr_assert(agree(2, 3, RANGE_CHECKSUMS_MAX));
}
