/* The rules that keep clients' accounts apart, and the record of limits that were reached. */
#include "base/resources/account.h"

#include <criterion/criterion.h>
#include <pthread.h>
#include <string.h>

#include "base/resources/reached.h"
#include "tests/base/log_capture.h"

#define MIB ((size_t)1 << 20)
#define POOL_BYTES (4 * MIB)
#define SMALL_BYTES 100U

static struct client_share *share_of(uint64_t bytes, uint32_t user_percent) {
    return client_share_new(
        &(struct client_share_config){.bytes = bytes, .user_percent = user_percent});
}

/* Takes amounts of that size until it is stopped, and returns their sum. */
static size_t fill(struct account *account, enum account_pool pool, size_t bytes) {
    size_t taken = 0;
    for (; account_admits(account, pool, bytes); taken += bytes)
        account_charge(account, pool, bytes);
    return taken;
}

Test(base_account, one_holder_leaves_half_of_a_pool_to_the_others) {
    struct client_share *share = share_of(ACCOUNT_POOLS * POOL_BYTES, 100);
    struct account *slow = account_open(share, SLICE_EMPTY);
    struct account *other = account_open(share, SLICE_EMPTY);
    cr_assert_eq(fill(slow, ACCOUNT_ANSWERS, MIB / 4), 3 * MIB / 2);
    cr_assert_not(account_admits(slow, ACCOUNT_ANSWERS, SMALL_BYTES));
    cr_assert(account_admits(other, ACCOUNT_ANSWERS, 16 * MIB));
    cr_assert_eq(limit_report(LIMIT_ANSWER_MEMORY).count, 0);
    account_unref(slow);
    cr_assert_eq(client_share_view(share).used_bytes, 0);
    account_unref(other);
    client_share_unref(share);
}

Test(base_account, a_full_pool_keeps_out_neither_small_amounts_nor_other_pools) {
    struct client_share *share = share_of(ACCOUNT_POOLS * POOL_BYTES, 100);
    struct account *large = account_open(share, SLICE_EMPTY);
    struct account *other = account_open(share, SLICE_EMPTY);
    client_share_unref(share); /* The accounts keep it. */
    account_charge(large, ACCOUNT_EVENTS, 3 * MIB);
    cr_assert_not(account_admits(other, ACCOUNT_EVENTS, MIB));
    cr_assert_eq(limit_report(LIMIT_EVENT_MEMORY).count, 1);
    cr_assert(account_admits(other, ACCOUNT_EVENTS, SMALL_BYTES));
    cr_assert(account_admits(other, ACCOUNT_ANSWERS, MIB));
    account_charge(large, ACCOUNT_EVENTS, MIB);
    cr_assert_not(account_admits(other, ACCOUNT_EVENTS, SMALL_BYTES));
    account_unref(large);
    account_unref(other);
}

Test(base_account, the_spare_leaves_an_eighth_to_small_amounts) {
    struct client_share *share = share_of(ACCOUNT_POOLS * POOL_BYTES, 100);
    struct account *slow = account_open(share, SLICE_EMPTY);
    struct account *other = account_open(share, SLICE_EMPTY);
    account_charge(slow, ACCOUNT_EVENTS, 3 * MIB);
    cr_assert(account_fits_spare(other, ACCOUNT_EVENTS, MIB / 2));
    cr_assert_not(account_fits_spare(other, ACCOUNT_EVENTS, MIB / 2 + 1));
    account_unref(slow);
    account_unref(other);
    client_share_unref(share);
}

Test(base_account, a_lone_transaction_may_outgrow_its_pool) {
    struct client_share *share = share_of(ACCOUNT_POOLS * POOL_BYTES, 100);
    struct account *first = account_open(share, SLICE_EMPTY);
    struct account *second = account_open(share, SLICE_EMPTY);
    account_charge(first, ACCOUNT_STATE, 2 * POOL_BYTES);
    cr_assert(account_admits(first, ACCOUNT_STATE, MIB));
    cr_assert_not(account_admits(second, ACCOUNT_STATE, MIB));
    account_unref(first);
    account_unref(second);
    client_share_unref(share);
}

Test(base_account, a_user_has_its_part_of_the_memory) {
    struct client_share *share = share_of(ACCOUNT_POOLS * POOL_BYTES, 25);
    struct account *ada = account_open(share, SLICE_LITERAL("ada"));
    struct account *ada_again = account_open(share, SLICE_LITERAL("ada"));
    struct account *bob = account_open(share, SLICE_LITERAL("bob"));
    account_charge(ada, ACCOUNT_ANSWERS, 3 * MIB / 4);
    cr_assert_not(account_admits(ada_again, ACCOUNT_ANSWERS, MIB));
    cr_assert_eq(limit_report(LIMIT_USER_MEMORY).count, 1);
    cr_assert(account_admits(bob, ACCOUNT_ANSWERS, MIB));
    account_unref(ada);
    cr_assert(account_admits(ada_again, ACCOUNT_ANSWERS, MIB));
    account_unref(ada_again);
    account_unref(bob);
    client_share_unref(share);
}

#define WATCHES_MAX 20000U

static size_t open_watches(struct client_share *share, struct slice user, struct account **open) {
    struct buf error = {0};
    size_t count = 0;
    for (; count < WATCHES_MAX; count++) {
        open[count] = account_open(share, user);
        if (!account_take_place(open[count], ACCOUNT_WATCH, &error)) break;
    }
    cr_assert_lt(count, WATCHES_MAX);
    cr_assert_not_null(strstr(buf_text(&error), "open watches"));
    account_unref(open[count]);
    buf_done(&error);
    return count;
}

Test(base_account, watches_have_places_of_their_own_and_a_user_its_part_of_them) {
    static struct account *open[2 * WATCHES_MAX];
    struct client_share *share = share_of(256 * MIB, 10); /* of a node with --memory 1GiB */
    size_t of_user = open_watches(share, SLICE_LITERAL("ada"), open);
    size_t count = of_user + open_watches(share, SLICE_EMPTY, open + of_user);
    cr_assert_geq(count, 10000);
    cr_assert_eq(of_user, count / 10);
    cr_assert_eq(limit_report(LIMIT_USER_STREAMS).count, 1);
    cr_assert_eq(limit_report(LIMIT_WATCHES).count, 1);

    struct buf error = {0};
    struct account *pipe = account_open(share, SLICE_LITERAL("ada"));
    cr_assert(account_take_place(pipe, ACCOUNT_STREAM, &error));
    cr_assert(account_admits(pipe, ACCOUNT_ANSWERS, MIB));
    cr_assert_lt(ACCOUNT_POOLS * account_room(open[count - 1], ACCOUNT_ANSWERS),
                 256 * MIB - count * ACCOUNT_STREAM_BYTES);
    account_unref(pipe);
    for (size_t i = 0; i < count; i++)
        account_unref(open[i]);
    cr_assert_eq(client_share_view(share).used_places, 0);
    client_share_unref(share);
}

Test(base_account, a_limit_is_counted_every_time_and_logged_once) {
    static struct log_capture log;
    log_capture_start(&log);
    limit_reached_by(LIMIT_USER_STREAMS, SLICE_LITERAL("ada"));
    limit_reached(LIMIT_USER_STREAMS);
    const char *text = log_capture_read(&log);
    cr_assert_not_null(strstr(text, "limit=user_streams user=ada count=1"));
    cr_assert_null(strstr(text, "count=2"));
    cr_assert_eq(limit_report(LIMIT_USER_STREAMS).count, 2);
}

static void *come_and_go(void *share) {
    for (size_t i = 0; i < 20000; i++) {
        struct account *account = account_open(share, SLICE_LITERAL("ada"));
        account_charge(account, ACCOUNT_REQUESTS, i);
        account_unref(account);
    }
    return NULL;
}

Test(base_account, threads_share_the_books) {
    struct client_share *share = share_of(256 * MIB, 50);
    pthread_t threads[3];
    for (size_t i = 0; i < 3; i++)
        cr_assert_eq(pthread_create(&threads[i], NULL, come_and_go, share), 0);
    for (size_t i = 0; i < 3; i++)
        cr_assert_eq(pthread_join(threads[i], NULL), 0);
    cr_assert_eq(client_share_view(share).used_bytes, 0);
    client_share_unref(share);
}
