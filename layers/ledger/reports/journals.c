#include "layers/ledger/reports/journals.h"

#include "base/memory.h"

struct lane {
    struct round *round;
    struct router_statement page;
};

struct round {
    struct ledger_call *call;
    struct ledger_journals asked;
    ledger_step_fn *then;
    uint32_t open;               /* requests under way, and one while the first are being sent */
    struct router_reply failure; /* the first one; OK: there is none */
    struct lane lanes[LEDGER_JOURNALS_MAX];
};

static void note_failure(struct round *round, const struct router_reply *reply) {
    if (round->failure.code != ROUTER_OK) return;
    round->failure = (struct router_reply){.code = reply->code,
                                           .reason = reply->reason,
                                           .text = arena_copy(&round->call->arena, reply->text),
                                           .retry_after_us = reply->retry_after_us};
}

static void release(struct round *round) {
    if (--round->open > 0) return;
    struct ledger_call *call = round->call;
    const struct router_reply failure = round->failure;
    ledger_step_fn *then = round->then;
    for (uint32_t i = 0; i < round->asked.count; i++) {
        if (failure.code == ROUTER_OK)
            round->asked.take(call, round->asked.items[i].tag, &round->lanes[i].page);
        router_statement_done(&round->lanes[i].page);
    }
    memory_free(round);
    call->is_waiting = false;
    if (failure.code == ROUTER_OK)
        then(call);
    else
        ledger_call_fail(call, &failure);
}

static router_done_fn on_reply;

static void read_more(struct lane *lane) {
    struct round *round = lane->round;
    const struct ledger_call *call = round->call;
    if (round->failure.code != ROUTER_OK || lane->page.finished) return;
    struct router_request request = router_statement_next(&lane->page);
    request.at = round->asked.snapshot;
    request.deadline_us = call->request->deadline_us;
    request.is_admitted = true;
    round->open++;
    call->env.port.submit(call->env.port.ctx, &request, on_reply, lane);
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct lane *lane = ctx;
    if (reply->code == ROUTER_OK) {
        const uint64_t pause_us = router_statement_take(&lane->page, reply, 0);
        ASSERT_CMP(pause_us, ==, 0);
    } else {
        note_failure(lane->round, reply);
    }
    read_more(lane);
    release(lane->round);
}

void ledger_read_journals(struct ledger_call *call, const struct ledger_journals *journals,
                          ledger_step_fn *then) {
    ASSERT(!call->is_waiting);
    ASSERT_CMP(journals->count, <=, LEDGER_JOURNALS_MAX);
    struct round *round = MEMORY_NEW(struct round);
    struct buf error = {0};
    round->call = call;
    round->asked = *journals;
    round->then = then;
    round->open = 1;
    call->is_waiting = true;
    for (uint32_t i = 0; i < journals->count; i++) {
        struct lane *lane = &round->lanes[i];
        lane->round = round;
        if (router_statement_init(&lane->page, &journals->items[i].page, &error) != STATUS_OK)
            note_failure(round,
                         &(struct router_reply){ROUTER_INVALID, .text = slice_from_buf(&error)});
        read_more(lane);
    }
    buf_done(&error);
    release(round);
}
