/* Ids of requests, at the edges that the simulator's scenario `duplicates` does not reach. */
#include "placement/once.h"

#include "placement/state/backup.h"
#include "tests/placement/harness/same_state.h"
#include "tests/placement/history/fixture.h"

TestSuite(placement_once, .init = fixture_begin, .fini = fixture_end);

static struct placement_request_id new_id(void) {
    struct placement_request_id id = {.client = prng_next(&group.prng) | 1, .serial = 1};
    cr_assert_eq(placement_driver_begin_change(driver, group.now_us, &id.since), STATUS_OK);
    return id;
}

static void note(void *ctx, const struct placement_admin_reply *answer) {
    *(struct result *)ctx = (struct result){.answered = true, .status = answer->status};
}

static enum status set_moves(struct placement_request_id id, const char *value) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_SETTING_SET,
                                                    .key = SLICE_LITERAL("moves"),
                                                    .value = slice_from_text(value)};
    struct result result = {0};
    placement_driver_admin_once(driver, id, &request, group.now_us, note, &result);
    return settled(&result);
}

Test(placement_once, refuses_what_is_older_than_its_memory) {
    const struct placement_request_id first = new_id();
    cr_assert_eq(set_moves(first, "7"), STATUS_OK);
    const struct placement_request_id slow = new_id();
    group.unchecked_entries_max = PLACEMENT_ANSWERS_MAX;
    for (uint32_t i = 1; i < PLACEMENT_ANSWERS_MAX; i++)
        cr_assert_eq(set_moves(new_id(), "8"), STATUS_OK);
    cr_assert_eq(set_moves(first, "7"), STATUS_OK);
    cr_assert_eq(set_moves(new_id(), "many"), STATUS_INVALID);
    crash_all();
    cr_assert_eq(set_moves(first, "7"), STATUS_UNKNOWN_OUTCOME);
    cr_assert_eq(placement_driver_settings(driver).moves_max, 8);
    cr_assert_eq(set_moves(slow, "9"), STATUS_OK);
    cr_assert_eq(driver->state.answers.count, PLACEMENT_ANSWERS_MAX);
    assert_state_is_stored(&driver->state, driver->engine);
}

/* The lost group may have answered it. */
Test(placement_once, refuses_ids_from_before_a_restore) {
    cr_assert_eq(set_moves(new_id(), "7"), STATUS_OK);
    const struct placement_request_id id = new_id();
    struct placement_backup backup = {0};
    struct buf file = {0};
    struct buf error = {0};
    struct storage_engine *engine = memory_engine_new();
    struct storage_batch *batch = storage_batch_new(engine);
    uint64_t member_id;
    placement_backup_encode(&(struct placement_backup){.term = 1, .state = driver->state}, &file);
    cr_assert_eq(placement_backup_decode(slice_from_buf(&file), &backup, &error), STATUS_OK);
    cr_assert_eq(placement_backup_restore(&backup, &(struct placement_restore){0}, engine, batch,
                                          &error, &member_id),
                 STATUS_OK);
    cr_assert_eq(backup.state.answers.count, 0);
    cr_assert_not(placement_answers_is_new(&backup.state.answers, id));
    placement_state_done(&backup.state);
    storage_batch_free(batch);
    storage_close(engine);
    buf_done(&file);
    buf_done(&error);
}

Test(placement_once, answers_round_trip_and_are_refused_when_cut) {
    struct buf text = {0};
    struct buf bytes = {0};
    for (uint32_t i = 0; i < 100; i++) {
        buf_printf(&text, " wörd");
        struct placement_command command = {.kind = PLACEMENT_ANSWER, .request_id = new_id()};
        command.request_id.since = prng_next(&group.prng) >> (i % 64);
        command.result =
            (struct placement_result){STATUS_EXISTS, prng_next(&group.prng), slice_from_buf(&text)};
        struct placement_command read;
        buf_clear(&bytes);
        placement_command_encode(&bytes, &command);
        for (size_t len = 0; len < bytes.len; len++)
            cr_assert_neq(placement_command_decode(slice_make(bytes.data, len), &read), STATUS_OK);
        cr_assert_eq(placement_command_decode(slice_from_buf(&bytes), &read), STATUS_OK);
        cr_assert_arr_eq(&read.request_id, &command.request_id, sizeof(read.request_id));
        cr_assert(read.result.status == STATUS_EXISTS &&
                  read.result.subject == command.result.subject);
        cr_assert(slice_has_prefix(command.result.text, read.result.text));
        cr_assert_eq(read.result.text.data[read.result.text.len - 1], 'd');
    }
    buf_done(&text);
    buf_done(&bytes);
}
