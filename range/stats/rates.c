/* How much a range has to do: looked at in one place, for who splits it (split_load.c) and for
 * placement. Operations are counted where they are done (figures.writes_total, reads_total); here
 * they become rates. */
#include "range/stats/internal.h"

#include "base/numbers.h"

#define LOOK_US 1000000u

/* Not every member of a group writes to each of its ranges. */
uint32_t range_rates_weight(const struct txn_command *command) {
    if (!command->part) return 1;
    return (uint32_t)max_u64(min_u64(command->part->members, command->op_count), 1);
}

bool range_rates_due(struct range_worker *worker) {
    if (worker->now_us - worker->rates->looked_us < LOOK_US) return false;
    worker->rates->looked_us = worker->now_us;
    return true;
}

/* What another leader did, or what belonged to another span, says nothing about this one. */
static void begin_anew(struct range_replica *replica, uint64_t elapsed_us) {
    struct range_replica_rates *rates = replica->rates;
    uint64_t span_version = replica->descriptor.epoch.span_version;
    if (rates->term == replica->lead_term && rates->span_version == span_version) return;
    rates->term = replica->lead_term;
    rates->span_version = span_version;
    rates->since_us = replica->worker->now_us - elapsed_us;
}

/* A plain average for the first minute; later ones count for less the older they are. */
static uint64_t average(uint64_t before, uint64_t count, uint64_t elapsed_us, uint64_t window_us) {
    uint64_t milli = count * UINT64_C(1000000000) / elapsed_us;
    if (elapsed_us >= window_us) return milli;
    return before - before * elapsed_us / window_us + milli * elapsed_us / window_us;
}

static void look_at_extra(struct range_replica_rates *rates, uint64_t elapsed_us,
                          uint64_t window_us) {
    rates->extra_per_s = 0;
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++) {
        uint64_t operations = rates->extra_steps[kind] / RANGE_OPERATION_STEPS;
        rates->extra_per_s += operations * 1000000 / elapsed_us;
        rates->extra_milli[kind] =
            average(rates->extra_milli[kind], operations, elapsed_us, window_us);
    }
}

void range_rates_look(struct range_replica *replica) {
    struct range_replica_rates *rates = replica->rates;
    uint64_t now_us = replica->worker->now_us, elapsed_us = now_us - rates->looked_us;
    uint64_t writes = replica->figures.writes_total, reads = replica->figures.reads_total;
    if (elapsed_us < LOOK_US / 2) return;
    if (rates->looked_us > 0) {
        uint64_t wrote = writes - rates->writes, read = reads - rates->reads;
        begin_anew(replica, elapsed_us);
        uint64_t window_us = now_us - rates->since_us;
        if (window_us > RANGE_RATES_US) window_us = RANGE_RATES_US;
        rates->operations_per_s = (wrote + read) * 1000000 / elapsed_us;
        rates->writes_milli = average(rates->writes_milli, wrote, elapsed_us, window_us);
        rates->reads_milli = average(rates->reads_milli, read, elapsed_us, window_us);
        look_at_extra(rates, elapsed_us, window_us);
        if (wrote + read > 0 && replica->leads) range_status_stale(replica);
    }
    rates->writes = writes;
    rates->reads = reads;
    rates->extra_steps[RANGE_WRITES] = rates->extra_steps[RANGE_READS] = 0;
    rates->looked_us = now_us;
}

void range_rates_forget(struct range_replica *replica) {
    *replica->rates = (struct range_replica_rates){.writes = replica->figures.writes_total,
                                                   .reads = replica->figures.reads_total,
                                                   .looked_us = replica->worker->now_us,
                                                   .since_us = replica->worker->now_us};
    replica->figures.hot_key = false;
    replica->figures.whole_despite_load = false;
    range_status_stale(replica);
}

uint32_t range_rates_per_s(uint64_t milli, uint64_t looked_us, uint64_t now_us) {
    uint64_t quiet_us = now_us > looked_us + 2 * LOOK_US ? now_us - looked_us : 0;
    if (quiet_us >= RANGE_RATES_US) return 0;
    uint64_t per_s = (milli - milli * quiet_us / RANGE_RATES_US + 500) / 1000;
    return per_s > UINT32_MAX ? UINT32_MAX : (uint32_t)per_s;
}

uint64_t range_rates_operations_per_s(const struct range_replica *replica) {
    return replica->rates->operations_per_s;
}

uint64_t range_rates_work_per_s(const struct range_replica *replica) {
    return replica->rates->operations_per_s + replica->rates->extra_per_s;
}

uint64_t range_rates_work_milli(const struct range_replica *replica) {
    const struct range_replica_rates *rates = replica->rates;
    return rates->writes_milli + rates->reads_milli + rates->extra_milli[RANGE_WRITES] +
           rates->extra_milli[RANGE_READS];
}
