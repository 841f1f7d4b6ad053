#include "router/export.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "router/core/core.h"
#include "router/entry.h"
#include "txn/reserved.h"

struct router_export {
    struct router *router;
    struct range_export_question question;
    struct buf start, within, end; /* what has not arrived yet */
    struct router_call *call;      /* under way, or NULL */
    /* PAGE: `arrived` holds one. */
    enum router_export_state state;
    struct buf arrived;
    struct buf returned, returned_next_key; /* lent to the owner */
    uint64_t retry_us;
    uint32_t failures; /* in a row */
    struct buf why;
    uint64_t compacted;
    bool broken;
    bool denied;
    bool in_promotion;
};

static const char *problem_of(const struct router_export_config *config) {
    if (config->until == 0 || config->until == RANGE_AT_NOW || config->after > config->until)
        return "an export must end at a timestamp, and not before it begins";
    if (!txn_bound_fits(config->start, true) || !txn_bound_fits(config->end, true))
        return "a bound of an interval may have at most 4097 bytes";
    if (config->end.len > 0 && slice_compare(config->start, config->end) >= 0)
        return "an interval's end must come after its start";
    return NULL;
}

struct router_export *router_export_new(struct router *router,
                                        const struct router_export_config *config) {
    struct router_export *export = MEMORY_NEW(struct router_export);
    export->router = router;
    export->in_promotion = config->in_promotion;
    export->question = (struct range_export_question){.after = config->after,
                                                      .until = config->until,
                                                      .newest_only = config->newest_only,
                                                      .records = config->records,
                                                      .page_bytes = config->page_bytes};
    export->start = buf_from_slice(config->start);
    export->end = buf_from_slice(config->end);
    const char *problem = problem_of(config);
    if (problem) {
        export->state = ROUTER_EXPORT_FAILED;
        buf_assign(&export->why, slice_from_text(problem));
    }
    return export;
}

void router_export_free(struct router_export *export) {
    if (!export) return;
    if (export->call) {
        bool outermost = router_enter(export->router, 0);
        router_call_fail(export->call, ROUTER_UNAVAILABLE, SLICE_EMPTY);
        router_leave(export->router, outermost);
    }
    buf_done(&export->start);
    buf_done(&export->within);
    buf_done(&export->end);
    buf_done(&export->arrived);
    buf_done(&export->returned);
    buf_done(&export->returned_next_key);
    buf_done(&export->why);
    memory_free(export);
}

static void on_failure(struct router_export *export, const struct router_reply *reply) {
    struct router *router = export->router;
    buf_assign(&export->why, reply->text);
    export->denied = reply->code == ROUTER_DENIED;
    const bool passes = export->in_promotion && reply->reason == REASON_STANDBY;
    if (export->denied || (reply->code == ROUTER_INVALID && !passes))
        export->state = ROUTER_EXPORT_FAILED;
    export->retry_us =
        router->now_us + router_backoff_us(router, router->config.backoff_min_us,
                                           ROUTER_WATCH_PAUSE_US_MAX, export->failures++);
}

static void on_answer(struct router_export *export, const struct range_export_answer *answer) {
    export->failures = 0;
    buf_clear(&export->why);
    if (answer->compacted > 0) {
        export->state = ROUTER_EXPORT_FAILED;
        export->compacted = answer->compacted;
        export->broken = answer->broken;
        buf_printf(&export->why, "the history before version %" PRIu64 " is no longer retained",
                   answer->compacted);
        return;
    }
    export->state = ROUTER_EXPORT_PAGE;
    buf_assign(&export->arrived, answer->rows);
    buf_assign(&export->start, answer->next_key);
    buf_assign(&export->within, answer->within);
}

static void answered(void *ctx, const struct router_reply *reply) {
    struct router_export *export = ctx;
    export->call = NULL;
    if (reply->code == ROUTER_OK)
        on_answer(export, reply->export);
    else
        on_failure(export, reply);
}

static void ask_if_due(struct router_export *export, uint64_t now_us) {
    struct router *router = export->router;
    if (export->state != ROUTER_EXPORT_WAITING || export->call || export->retry_us > now_us) return;
    bool outermost = router_enter(router, now_us);
    uint32_t doublings = (uint32_t)min_u64(export->failures, ROUTER_DEADLINE_DOUBLINGS_MAX);
    export->question.within = slice_from_buf(&export->within);
    const struct router_request request = {
        .op = ROUTER_EXPORT,
        .deadline_us = router->now_us + (router->config.default_timeout_us << doublings),
        .start = slice_from_buf(&export->start),
        .end = slice_from_buf(&export->end),
        .export = &export->question};
    export->call = router_call_start(router, &request, CALL_CLIENT, 0, answered, export);
    router_leave(router, outermost);
}

static struct router_export_result take_page(struct router_export *export) {
    struct buf spare = export->returned;
    export->returned = export->arrived;
    export->arrived = spare;
    buf_assign(&export->returned_next_key, slice_from_buf(&export->start));
    export->state = export->start.len > 0 ? ROUTER_EXPORT_WAITING : ROUTER_EXPORT_DONE;
    return (struct router_export_result){.rows = slice_from_buf(&export->returned),
                                         .next_key = slice_from_buf(&export->returned_next_key)};
}

enum router_export_state router_export_poll(struct router_export *export, uint64_t now_us,
                                            struct router_export_result *ret_result) {
    ask_if_due(export, now_us);
    if (export->state == ROUTER_EXPORT_PAGE) {
        *ret_result = take_page(export);
        ask_if_due(export, now_us);
        return ROUTER_EXPORT_PAGE;
    }
    *ret_result =
        (struct router_export_result){.due_us = export->call ? UINT64_MAX : export->retry_us,
                                      .why = slice_from_buf(&export->why),
                                      .compacted = export->compacted,
                                      .broken = export->broken,
                                      .denied = export->denied};
    return export->state;
}
