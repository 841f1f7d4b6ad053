/* Checks the contract of layers/backup/objects.h on an empty target, given by its URL and the AWS_*
 * variables. tests/cluster/backup/targets_test.py runs it. */
#include <stdio.h>

#include "base/assert.h"
#include "layers/backup/io/target.h"

#define S(text) slice_from_text(text)

static struct rpc_loop *loop;
static struct backup_objects *objects;

static struct {
    size_t awaited, succeeded;
    bool done, more;
    enum status status;
    struct buf bytes; /* or the names, each followed by a blank */
} seen;

static void on_result(void *ctx, const struct backup_object_result *result) {
    ASSERT(!ctx); /* only cancelled calls have one */
    if (result->status != STATUS_OK) printf("%s\n", result->error);
    seen.status = result->status;
    seen.succeeded += result->status == STATUS_OK;
    seen.more = result->more;
    buf_assign(&seen.bytes, result->bytes);
    for (size_t i = 0; i < result->name_count; i++)
        buf_printf(&seen.bytes, "%s ", result->names[i]);
    seen.done = --seen.awaited == 0;
}

/* Returns how many of these calls have succeeded. */
static size_t await_calls(size_t count) {
    seen.awaited = count;
    seen.succeeded = 0;
    seen.done = false;
    rpc_loop_wait(loop, &seen.done);
    return seen.succeeded;
}

static bool puts_new(const char *name, struct slice bytes) {
    objects->put(objects, name, bytes, on_result, NULL);
    return await_calls(1) == 1;
}

static bool reads(const char *name, uint64_t offset, uint64_t len, struct slice expected) {
    objects->get(objects, name, (struct backup_extent){offset, len}, on_result, NULL);
    return await_calls(1) == 1 && slice_equal(slice_from_buf(&seen.bytes), expected);
}

static bool lists(const char *folder, const char *after, const char *expected) {
    objects->list(objects, folder, after, on_result, NULL);
    return await_calls(1) == 1 && strcmp(buf_text(&seen.bytes), expected) == 0;
}

static void check_small_objects(void) {
    ASSERT(lists("", "", "") && lists("a/", "", ""));
    ASSERT(puts_new("a/2", S("hello")) && puts_new("a/1", SLICE_EMPTY) &&
           puts_new("a/b/c", S("x")));
    ASSERT(!puts_new("a/2", S("other")) && seen.status == STATUS_EXISTS);
    ASSERT(reads("a/2", 0, UINT64_MAX, S("hello")) && reads("a/2", 1, 2, S("el")));
    ASSERT(reads("a/2", 3, 9, S("lo")) && reads("a/2", 5, 1, S("")) && reads("a/1", 0, 9, S("")));
    ASSERT(lists("a/", "", "a/1 a/2 ") && lists("a/", "a/1", "a/2 ") && !seen.more);
    for (int i = 0; i < 2; i++) {
        objects->remove(objects, "a/2", on_result, NULL);
        ASSERT(await_calls(1) == 1);
    }
    ASSERT(!reads("a/2", 0, 1, S("")) && seen.status == STATUS_NOT_FOUND);
}

static void check_large_object_and_cancelling(void) {
    struct buf large = {0};
    for (int i = 0; large.len < (9u << 20); i++)
        buf_printf(&large, "%999d", i);
    const struct slice bytes = slice_from_buf(&large);
    ASSERT(puts_new("large", bytes) && reads("large", 0, bytes.len, bytes));
    ASSERT(!puts_new("large", bytes) && seen.status == STATUS_EXISTS);
    objects->put(objects, "cancelled", bytes, on_result, &large);
    objects->cancel(objects, &large);
    buf_done(&large);
}

static void check_race(void) {
    for (int i = 0; i < 8; i++)
        objects->put(objects, "race", S("x"), on_result, NULL);
    ASSERT_CMP(await_calls(8), ==, 1);
}

static void check_pages(bool is_bucket) {
    struct buf name = {0}, page = {0};
    for (int i = 0; i <= BACKUP_LIST_NAMES_MAX; i++) {
        buf_clear(&name);
        buf_printf(&name, "many/%04d", i);
        objects->put(objects, buf_text(&name), SLICE_EMPTY, on_result, NULL);
        if (i < BACKUP_LIST_NAMES_MAX || !is_bucket) buf_printf(&page, "%s ", buf_text(&name));
    }
    ASSERT_CMP(await_calls(BACKUP_LIST_NAMES_MAX + 1), ==, BACKUP_LIST_NAMES_MAX + 1);
    ASSERT(lists("many/", "", buf_text(&page)) && seen.more == is_bucket);
    ASSERT(lists("many/", "many/0999", "many/1000 ") && !seen.more);
    buf_done(&name);
    buf_done(&page);
}

int main(int count, char **arguments) {
    ASSERT(count == 2 && setvbuf(stdout, NULL, _IOLBF, 0) == 0);
    loop = rpc_loop_new();
    struct buf error = {0};
    const struct backup_target_config config = {.url = arguments[1], .writes = true};
    if (backup_target_open(loop, &config, &error, &objects) != STATUS_OK)
        fatal("%s", buf_text(&error));
    check_small_objects();
    check_large_object_and_cancelling();
    check_race();
    check_pages(strncmp(arguments[1], "s3:", 3) == 0);
    objects->list(objects, "", "", on_result, &error);
    backup_target_close(objects);
    rpc_loop_free(loop);
    buf_done(&seen.bytes);
    return 0;
}
