/* The bank's history is serial in the order of its timestamps: there every guard holds, every add
 * keeps its own bounds and has the result that was told, and every read shows what was there. */
#include <inttypes.h>
#include <stdlib.h>

#include "tests/sim/clients/bank.h"

struct state {
    int64_t balance, count;
    uint64_t version, rows_version;
    bool frozen;
};

/* A read comes behind the write of its timestamp. */
static int compare_events(const void *a, const void *b) {
    const struct bank_event *left = a, *right = b;
    if (left->ts != right->ts) return left->ts < right->ts ? -1 : 1;
    return (int)right->leg_count - (int)left->leg_count;
}

static void judge_read(struct sim *sim, const struct bank_event *read, const struct state *state) {
    int64_t value = read->of_count ? state->count : state->balance;
    if (read->value != value || read->version != state->version)
        sim_broken(sim,
                   read->of_batch ? "a batch is of one moment"
                                  : "a read shows the transfers up to its timestamp, each once",
                   "request %" PRIu64 ", account %u: %" PRId64 " of %" PRIu64 ", not %" PRId64
                   " of %" PRIu64,
                   read->number, read->account, read->value, read->version, value, state->version);
}

static void judge_guard(struct sim *sim, const struct bank_event *write,
                        const struct state *state) {
    if (write->guard == BANK_GUARD_NOT_FROZEN) {
        if (state->frozen)
            sim_broken(sim, "no write passes its guard against a frozen account",
                       "request %" PRIu64 " at %" PRIu64 ", account %u", write->number, write->ts,
                       write->account);
        return;
    }
    uint64_t changed = write->guard == BANK_GUARD_ROWS ? state->rows_version : state->version;
    if (write->guard != BANK_GUARD_NONE && changed > write->version)
        sim_broken(sim, "a guard holds at the commit timestamp",
                   "request %" PRIu64 " at %" PRIu64 ": account %u changed at %" PRIu64,
                   write->number, write->ts, write->account, changed);
}

static void judge_leg(struct sim *sim, const struct bank_event *write, const struct bank_leg *leg,
                      struct state *state) {
    state->balance += leg->delta;
    state->count++;
    state->version = write->ts;
    if (llabs(state->balance) > leg->limit)
        sim_broken(sim, "an add keeps its bounds at the commit timestamp",
                   "request %" PRIu64 " leaves account %u at %" PRId64 ", its limit is %" PRId64,
                   write->number, leg->account, state->balance, leg->limit);
    if (!leg->escrow && (leg->balance != state->balance || leg->count != state->count))
        sim_broken(sim, "the result of an add is the value at its commit timestamp",
                   "request %" PRIu64 ", account %u: %" PRId64 ", not %" PRId64, write->number,
                   leg->account, leg->balance, state->balance);
}

void sim_bank_judge(struct sim *sim, struct bank_event *events, size_t count) {
    struct state states[BANK_ACCOUNTS_MAX] = {0};
    qsort(events, count, sizeof(*events), compare_events);
    for (const struct bank_event *event = events; event < events + count; event++) {
        if (event->leg_count == 0) judge_read(sim, event, &states[event->account]);
        if (event > events && event->leg_count > 0 && event[-1].ts == event->ts)
            sim_broken(sim, "no two transfers share a version", "requests %" PRIu64 " and %" PRIu64,
                       event[-1].number, event->number);
        judge_guard(sim, event, &states[event->account]);
        for (uint32_t i = 0; i < event->leg_count; i++)
            judge_leg(sim, event, &event->legs[i], &states[event->legs[i].account]);
        if (event->reserves) states[event->legs[0].account].rows_version = event->ts;
        if (event->freeze != BANK_LEAVES_FLAG)
            states[event->legs[0].account].frozen = event->freeze == BANK_FREEZES;
    }
}
