/* A feed's files: their numbers, and which files it refuses to continue. */
#include "layers/backup/feed/files.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/layers/backup/memory_objects.h"

static struct memory_objects *store;
static struct backup_sink *sinks[3];

static void set_up(void) {
    store = memory_objects_new(1);
    for (size_t i = 0; i < 3; i++)
        sinks[i] = backup_files_sink_new(&store->objects, (struct backup_line_style){0});
}

static void tear_down(void) {
    for (size_t i = 0; i < 3; i++)
        backup_files_sink_free(sinks[i]);
    memory_objects_free(store);
}

TestSuite(feed_files, .init = set_up, .fini = tear_down);

static void on_written(void *ctx, enum status status, const char *error) {
    *(enum status *)ctx = status;
}

#define WRITE(idx, ...) write_batch(sinks[idx], (struct backup_feed_batch){__VA_ARGS__})
static enum status write_batch(struct backup_sink *sink, struct backup_feed_batch batch) {
    enum status status = STATUS_BUSY;
    sink->write(sink, &batch, on_written, &status);
    for (uint64_t now_us = 0; now_us != UINT64_MAX;)
        now_us = memory_objects_tick(store, now_us);
    return status;
}

static const char *name_of(uint64_t number) {
    static char name[64];
    cr_assert_gt(snprintf(name, sizeof(name), "changes/%012lu.jsonl", number), 0);
    return name;
}

Test(feed_files, a_file_has_a_header_the_events_and_the_mark) {
    const struct range_event events[] = {
        {.key = SLICE_LITERAL("a\n"), .version = 11, .value = SLICE_LITERAL("\xff")},
        {.key = SLICE_LITERAL("b"), .version = 12, .deleted = true}};
    cr_assert_eq(WRITE(0, .feed_id = 7, .events = events, .count = 2, .resolved_ts = 13),
                 STATUS_OK);
    cr_assert_str_eq(
        buf_text(memory_objects_find(store, name_of(1))),
        "{\"format\":1,\"feed_id\":\"7\",\"position\":\"13\"}\n"
        "{\"key\":\"a\\n\",\"value_hex\":\"ff\",\"version\":\"11\",\"deleted\":false}\n"
        "{\"key\":\"b\",\"version\":\"12\",\"deleted\":true}\n"
        "{\"resolved\":\"13\"}\n");
}

Test(feed_files, another_feed_and_a_gap_are_refused) {
    cr_assert_eq(WRITE(0, .after_ts = 10, .resolved_ts = 20), STATUS_OK);
    cr_assert_eq(WRITE(1, .feed_id = 1, .local_id = 2, .after_ts = 20), STATUS_MISMATCH);
    cr_assert_eq(WRITE(2, .after_ts = 21), STATUS_MISMATCH);
    cr_assert_eq(store->count, 1);
    cr_assert_eq(WRITE(2, .feed_id = 1, .local_id = 0, .after_ts = 20), STATUS_OK, "as by 0.4.0");
}

Test(feed_files, files_that_a_listing_lacks_are_found) {
    store->faults.unlisted_puts = 2;
    cr_assert_eq(WRITE(0, .after_ts = 10, .resolved_ts = 20), STATUS_OK);
    cr_assert_eq(WRITE(0, .after_ts = 20, .resolved_ts = 30), STATUS_OK);
    cr_assert_eq(WRITE(1, .after_ts = 30, .resolved_ts = 40, .continues = true), STATUS_OK);
    cr_assert_not_null(memory_objects_find(store, name_of(3)));
}

Test(feed_files, a_replaced_writer_takes_no_number_twice_and_causes_no_gap) {
    cr_assert_eq(WRITE(0, .after_ts = 10, .resolved_ts = 20), STATUS_OK);
    cr_assert_eq(WRITE(1, .after_ts = 20, .resolved_ts = 40), STATUS_OK);
    cr_assert_eq(WRITE(0, .after_ts = 20, .resolved_ts = 30), STATUS_OK);
    cr_assert_eq(WRITE(1, .after_ts = 40, .resolved_ts = 50), STATUS_OK);
    cr_assert(store->count == 4 && memory_objects_find(store, name_of(4)));
}

static void on_removed(void *ctx, const struct backup_object_result *result) {
    cr_assert_eq(result->status, STATUS_OK);
}

static void consume(uint64_t number) {
    store->objects.remove(&store->objects, name_of(number), on_removed, store);
    for (uint64_t now_us = 0; now_us != UINT64_MAX;)
        now_us = memory_objects_tick(store, now_us);
}

Test(feed_files, a_number_that_the_consumer_has_freed_does_not_count) {
    cr_assert_eq(WRITE(0, .after_ts = 10, .resolved_ts = 20), STATUS_OK);
    for (uint64_t number = 1; number <= 2; number++) {
        cr_assert_eq(WRITE(1, .after_ts = 20), STATUS_OK);
        consume(number);
    }
    cr_assert_eq(WRITE(0, .after_ts = 20, .resolved_ts = 30), STATUS_OK);
    struct buf *awaited = memory_objects_find(store, name_of(4));
    cr_assert(awaited && strstr(buf_text(awaited), "{\"resolved\":\"30\"}"));
}

Test(feed_files, a_running_feed_refuses_a_location_that_has_lost_its_newest_file) {
    cr_assert_eq(WRITE(0, .after_ts = 10, .resolved_ts = 20), STATUS_OK);
    cr_assert_eq(WRITE(0, .after_ts = 20, .resolved_ts = 30), STATUS_OK);
    consume(2);
    cr_assert_eq(WRITE(0, .after_ts = 30, .resolved_ts = 40), STATUS_MISMATCH);
    cr_assert_eq(store->count, 1);
}

Test(feed_files, the_last_of_many_files_is_found_in_few_calls) {
    struct prng prng;
    prng_init(&prng, 1);
    struct buf header = {0};
    backup_files_header_encode(&header, (struct backup_files_header){0});
    for (int round = 0; round < 30; round++) {
        const uint64_t first = prng_between(&prng, 1, 100000),
                       end = first + prng_between(&prng, 1, 900);
        for (uint64_t number = first; number < end; number++)
            memory_objects_set(store, name_of(number), slice_from_buf(&header));
        memory_objects_set(store, "changes/notes.txt", SLICE_EMPTY);
        memory_objects_set(store, "changes/000000900000.jsonl.gz", SLICE_EMPTY);
        store->faults.page_names = prng_between(&prng, 1, 4);
        cr_assert_eq(WRITE(0, .resolved_ts = 1), STATUS_OK);
        cr_assert_not_null(memory_objects_find(store, name_of(end)));
        cr_assert_lt(store->calls_made, 90);
        tear_down();
        set_up();
    }
    buf_done(&header);
}
