/* The first cluster is healed before it is destroyed, because only then does every client know its
 * outcome. The restore may still start from a copy of the target that was taken amid the faults. */
#include "tests/sim/backup/backup.h"

#include "tests/sim/backup/consumer.h"
#include "tests/sim/backup/exporter.h"
#include "tests/sim/backup/holder.h"
#include "tests/sim/backup/recovery.h"

#define HEAD_START_US 1500000u /* of the clients, at most, so that the first base has rows */

struct run {
    struct ledger ledger;
    struct site site;
    struct agents agents;
    struct consumer consumer;
    struct exporter exporter;
    struct holder holder;
};

static void hurt(struct sim *sim, struct run *run) {
    sim_nemesis_start(sim);
    sim_operator_start(sim);
    sim_splitter_start(sim);
    sim_orphans_start(sim);
    ledger_start(&run->ledger, sim);
    sim_run_us(sim, prng_below(&sim->prng, HEAD_START_US));
    agents_start(&run->agents, &run->site);
    consumer_start(&run->consumer, &run->site);
    exporter_start(&run->exporter, &run->site);
    holder_start(&run->holder, &run->site);
    sim_run_us(sim, sim->options.hurt_us);
}

static bool all_are_decided(void *ledger) {
    return ledger_is_idle(ledger);
}

static void heal(struct sim *sim, struct run *run) {
    ledger_stop(&run->ledger);
    sim_nemesis_heal(sim, 0);
    site_await(&run->site, all_are_decided, &run->ledger,
               "with everybody healthy every request comes to an end");
    agents_finish(&run->agents);
    consumer_finish(&run->consumer);
    holder_finish(&run->holder);
    exporter_finish(&run->exporter);
}

uint64_t sim_backup_run(struct sim *sim) {
    struct run *run = MEMORY_NEW(struct run);
    struct memory_objects *target = memory_objects_new(prng_next(&sim->prng));
    struct model model;
    site_open(&run->site, sim, target);
    hurt(sim, run);
    heal(sim, run);
    site_close(&run->site);
    memory_objects_free(target);

    model_init(&model, &run->ledger, "reads and results hold at the commit");
    exporter_judge(&run->exporter, &run->ledger, &model);
    consumer_judge(&run->consumer, &run->ledger, &model);
    recovery_run(&run->ledger, &model, moments_judge(&run->agents, &run->ledger, &model));

    uint64_t requests = run->ledger.count;
    model_done(&model);
    exporter_done(&run->exporter);
    consumer_done(&run->consumer);
    agents_done(&run->agents);
    ledger_done(&run->ledger);
    memory_free(run);
    return requests;
}
