#include "tests/placement/history/fixture.h"

struct control_reply reply;
static struct history_hold holds[HISTORY_HOLDS_MAX];
static struct buf reply_bytes;

void fixture_begin(void) {
    calls_begin();
}

void fixture_end(void) {
    buf_done(&reply_bytes);
    calls_end();
}

static void answered(void *ctx, const struct control_reply *answer) {
    cr_assert_eq(answer->status != STATUS_OK, answer->text.len > 0);
    buf_clear(&reply_bytes);
    control_reply_encode(&reply_bytes, answer);
    cr_assert_eq(control_reply_decode(slice_from_buf(&reply_bytes), holds, &reply), STATUS_OK);
    ++*(int *)ctx;
}

enum status control(struct control_request request) {
    int answers = 0;
    placement_driver_control(driver, &request, group.now_us, answered, &answers);
    group_settle(&group);
    cr_assert_eq(answers, 1);
    return reply.status;
}

enum status on_hold(enum control_op op, struct history_hold hold) {
    return control((struct control_request){.op = op, .hold = hold});
}

uint64_t now_ts(void) {
    cr_assert_eq(control((struct control_request){.op = CONTROL_FACTS}), STATUS_OK);
    return reply.facts.now_ts;
}

uint64_t beat_for_ms(uint64_t ms) {
    struct placement_heartbeat_reply heard = {0};
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += 100) {
        group_run(&group, 100000);
        for (uint64_t id = 1; id <= 3; id++)
            heard = call_heartbeat(
                (struct placement_heartbeat_request){.node_id = id,
                                                     .retention_ms = RETENTION_MS,
                                                     .restore_phase = heard.phase.number,
                                                     .stored_phase = heard.phase.number});
        cr_assert_eq(heard.status, STATUS_OK);
    }
    return heard.permitted_ts;
}

void crash_all(void) {
    for (uint32_t i = 0; i < 3; i++)
        group_crash(&group, i);
    for (uint32_t i = 0; i < 3; i++)
        group_start(&group, i);
    driver = group_wait_leader(&group)->driver;
}
