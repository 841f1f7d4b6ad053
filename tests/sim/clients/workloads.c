/* The workloads that have shown anomalies in other databases, as programs (serial.h), and programs
 * made at random. A seed takes its own workload and mixes others in. Meanwhile requests that are
 * under way, or just over, are sent again and asked for through the other router. */
#include "base/numbers.h"
#include "storage/mvcc.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define PROGRAMS_PER_S 50u
#define BURST 25u
#define PATIENCE_US (3 * SIM_SECOND_US)
#define HOLDERS_MAX 16U
#define HELD_MS_MIN 1000U

static const struct workload {
    const char *name;
    const char *programs[4]; /* none: at random */
} workloads[] = {
    {"registers",
     {"write put:x put:y", "write version:x equals:y put:x put:y",
      "serializable get:x put:y delete:z", "read get:xy"}},
    {"bank",
     {"write add:x=-2 add:y=2", "write escrow:x=-1 escrow:y=1", "anonymous add:x=-3 add:y=3",
      "serializable get:a-l"}},
    {"long fork",
     {"write put:x", "serializable put:x", "serializable get:x get:y get:z", "read get:xyz"}},
    {"write skew",
     {"serializable get:xy put:x", "snapshot lock:y put:x", "write unchanged:y put:x",
      "snapshot get:xy put:x"}},
    {"monotonic reads",
     {"write add:x=1 escrow:y=1", "read get:x", "stale get:x", "serializable get:x"}},
    {"causal reverse",
     {"write insert:x", "write delete:x delete:y", "read get:a-l", "serializable get:xyz"}},
    {"counters",
     {"write escrow:x=1 escrow:y=1", "anonymous escrow:x=1", "snapshot get:x add:x=1 add:y=1",
      "read get:x"}},
    {"sets",
     {"write insert:x insert:y", "write exists:x delete:x delete:y",
      "serializable delete:x insert:y get:a-l", "read get:x-y"}},
    {"unique ids",
     {"write add:x=1 add:y=1", "write add:x=1", "write add:x=1 add:y=1 add:x=1 add:z=1",
      "anonymous add:x=1 add:y=1"}},
    {"phantoms",
     {"serializable get:x-y insert:z", "write unchanged:x-y unchanged:y-z put:z", "write delete:x",
      "snapshot lock:x-y put:z"}},
    {"two limits",
     {"write escrow:x escrow:y", "write escrow:x escrow:y escrow:z", "serializable add:x add:y",
      "write escrow:x"}},
    {"lock for update",
     {"serializable claim:x put:x", "serializable claim:x claim:y put:z",
      "serializable get:z claim:xy get:x add:y", "write put:x put:y"}},
    {"hand-over",
     {"serializable claim:xy put:x put:y", "serializable claim:xy delete:x add:y put:z",
      "snapshot claim:xy put:y", "serializable get:xyz"}},
    {"locked scans",
     {"serializable fence:x-y put:z put:x", "serializable claim:x fence:x-y claim:z add:y",
      "serializable claim:x put:x put:y", "write put:x add:y"}},
    {"snapshot reads",
     {"serializable peek:a-l get:x put:y", "serializable peek:x fence:y-z fence:x-x put:x",
      "snapshot fence:x-y peek:z put:x", "write put:x put:y"}},
    {"clears",
     {"write put:x put:y add:z", "write clear:x-y add:z", "serializable get:a-l clear:x-z put:y",
      "read get:a-l"}},
    {"replacements",
     {"write clear:a-l put:x insert:y", "write escrow:x escrow:y put:z",
      "snapshot get:z clear:x-y add:x get:a-l", "read get:xyz"}},
    {"loads",
     {"write insert:x insert:y insert:z", "write put:x put:y put:z", "write clear:x-y",
      "read get:a-l"}},
    {"random", {NULL}},
    {"random", {NULL}},
};

struct generator {
    struct sim_timer timer;
    const struct workload *workload;
    uint32_t running_max, mixed_per_mille, repeat_per_mille;
    bool priorities;
    uint64_t began_us;
    uint32_t ahead; /* programs that were started before their time */
};

static void draw_words(struct sim *sim, struct buf *text, const char *const *words, size_t count) {
    const char *word = words[prng_below(&sim->prng, count)];
    buf_append_byte(text, ' ');
    for (; *word; word++)
        buf_append_byte(text, *word == '?' ? (uint8_t)prng_between(&sim->prng, 'x', 'z')
                                           : (uint8_t)*word);
}

static void draw_program(struct sim *sim, struct buf *text) {
    static const char *const guards[] = {"exists:?",     "absent:?",    "equals:?",
                                         "version:?",    "unchanged:?", "unchanged:?-?",
                                         "unchanged:?-?"};
    static const char *const ops[] = {"put:?",    "delete:?", "insert:?", "add:?",
                                      "escrow:?", "escrow:?", "clear:?-?"};
    static const char *const others[] = {"get:?",  "get:xy",   "get:?-?", "lock:?", "lock:?-?",
                                         "peek:?", "peek:?-?", "save",    "undo"};
    static const char *const locks[] = {"claim:?", "claim:xy", "fence:?-?"};
    bool interactive = sim_chance(sim, 400), rare = sim_chance(sim, 250);
    uint64_t steps = prng_between(&sim->prng, 2, interactive ? 8 : 5);
    uint64_t guard_count = prng_below(&sim->prng, 4);
    if (interactive)
        buf_printf(text, "%s", rare ? "snapshot" : "serializable");
    else
        buf_printf(text, "%s", rare ? "anonymous" : "write");
    for (uint64_t i = 0; i < steps; i++) {
        if (interactive && !rare && sim_chance(sim, 150))
            draw_words(sim, text, locks, COUNT(locks));
        else if (interactive && sim_chance(sim, 500))
            draw_words(sim, text, others, COUNT(others));
        else if (!interactive && i < guard_count)
            draw_words(sim, text, guards, COUNT(guards));
        else
            draw_words(sim, text, ops, COUNT(ops));
    }
    buf_append_byte(text, 0);
}

static void start_program(struct sim *sim, const struct generator *generator) {
    const struct workload *workload = generator->workload;
    uint32_t router = (uint32_t)prng_below(&sim->prng, SIM_ROUTERS);
    struct buf drawn = {0};
    if (!sim->routers[router].host.up) return;
    if (sim_chance(sim, generator->mixed_per_mille))
        workload = &workloads[prng_below(&sim->prng, COUNT(workloads))];
    const char *text = workload->programs[prng_below(&sim->prng, COUNT(workload->programs))];
    if (!text) draw_program(sim, &drawn);
    struct sim_program *program =
        sim_program_start(sim, text ? text : (const char *)drawn.data, router);
    program->varies = true;
    if (program->txn.mode >= SERIAL_SERIALIZABLE && sim_chance(sim, 500)) {
        if (sim_chance(sim, 400))
            sim_program_allow_scoped_reruns(program);
        else
            sim_program_allow_reruns(program);
    }
    if (generator->priorities) program->priority = (enum txn_priority)prng_below(&sim->prng, 3);
    buf_done(&drawn);
}

static void repeat_recent(struct sim *sim) {
    struct list_node *all = &sim->programs->all, *node = all->prev;
    while (node != all && sim_chance(sim, 700))
        node = node->prev;
    if (node == all) return;
    struct sim_program *program = CONTAINER_OF(node, struct sim_program, in_all);
    uint32_t other = (program->router + 1) % SIM_ROUTERS;
    if (sim_chance(sim, 700))
        sim_program_resend(program, other);
    else
        sim_program_ask_status(program, other);
}

/* One part of its transactions is late, or one answer: long enough for others to recover them. */
static void delay_a_router(struct sim *sim) {
    uint32_t router = sim->routers[prng_below(&sim->prng, SIM_ROUTERS)].host.index;
    uint32_t node = sim->nodes[prng_below(&sim->prng, sim->config.nodes)].host.index;
    uint64_t *until_us = sim_chance(sim, 500) ? &sim->clogged_until_us[router][node]
                                              : &sim->clogged_until_us[node][router];
    *until_us = sim->now_us + sim_around(sim, 10000u << prng_below(&sim->prng, 7));
}

/* Followers may not have heard yet that a lock is gone. */
static bool has_locked_leader(struct sim *sim) {
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *node = sim_rules_leader(sim, range_id);
        if (!node) continue;
        const struct range_replica *replica = sim_replica_on(node, range_id);
        const struct range_descriptor *range = &replica->descriptor;
        if (txn_locks_lowest(replica->worker->locks, slice_from_buf(&range->start),
                             slice_from_buf(&range->end)) != UINT64_MAX)
            return true;
    }
    return false;
}

/* Programs renew no lock, so only two that were granted at about the same time must be apart. */
static bool hold_the_same_keys(const struct sim_program *one, const struct sim_program *other) {
    const struct router_interval_set ones = router_txn_view(one->interactive).intervals;
    const struct router_interval_set others = router_txn_view(other->interactive).intervals;
    for (uint32_t i = 0; i < ones.count * others.count; i++) {
        const struct router_locked_interval *a = &ones.items[i / others.count];
        const struct router_locked_interval *b = &others.items[i % others.count];
        const uint64_t apart_ts = max_u64(a->read_ts, b->read_ts) - min_u64(a->read_ts, b->read_ts);
        if (a->read_ts > 0 && b->read_ts > 0 && apart_ts >> MVCC_TS_COUNTER_BITS < HELD_MS_MIN &&
            slice_compare(a->start, b->end) < 0 && slice_compare(b->start, a->end) < 0)
            return true;
    }
    return false;
}

/* Without faults no leader changes, so none loses a claim. */
static void check_intervals(struct sim *sim) {
    const struct sim_program *holders[HOLDERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        if (!router_has(sim->routers[i].router, FEATURE_INTERVAL_CLAIMS)) return;
    if (!sim_rules_intervals_locked(sim)) return;
    LIST_FOR_EACH (link, &sim->programs->all) {
        const struct sim_program *program = CONTAINER_OF(link, struct sim_program, in_all);
        if (!program->interactive || router_txn_view(program->interactive).intervals.count == 0)
            continue;
        for (uint32_t i = 0; i < count; i++)
            if (hold_the_same_keys(holders[i], program))
                sim_broken(sim, "locked scans exclude each other", "#%u and #%u",
                           holders[i]->txn.number, program->txn.number);
        if (count < HOLDERS_MAX) holders[count++] = program;
    }
}

static void drop(struct sim_timer *timer) {
    memory_free(CONTAINER_OF(timer, struct generator, timer));
}

/* In bursts, which are spread over the run: contention is high, and a seed stays cheap. */
static void act(struct sim *sim, struct sim_timer *timer) {
    struct generator *generator = CONTAINER_OF(timer, struct generator, timer);
    const struct sim_programs *programs = sim->programs;
    if (sim->now_us >= generator->began_us + sim->options.hurt_us) {
        drop(timer);
        return;
    }
    /* Before the next burst clears away what the last one has left. */
    if (sim->config.faultless && sim_programs_idle(sim) && sim_rules_routers_rest(sim) &&
        has_locked_leader(sim))
        sim_broken(sim, "coordinators that live leave no lock", "between two bursts");
    if (sim->config.faultless && sim_programs_idle(sim) && sim_rules_intervals_locked(sim))
        sim_broken(sim, "no fence outlives its holder for long", "between two bursts");
    if (sim->config.faultless) check_intervals(sim);
    if (sim->config.tight_window) sim_programs_retire(sim);
    uint64_t pause_us = 1000;
    if (programs->running < generator->running_max &&
        programs->calls < 2 * generator->running_max) {
        if (sim_chance(sim, generator->repeat_per_mille)) repeat_recent(sim);
        if (!sim->config.faultless && sim_chance(sim, 20)) delay_a_router(sim);
        start_program(sim, generator);
        bool ahead =
            programs->count > (sim->now_us - generator->began_us) * PROGRAMS_PER_S / SIM_SECOND_US;
        if (ahead && ++generator->ahead % BURST == 0)
            pause_us = BURST * SIM_SECOND_US / PROGRAMS_PER_S;
    }
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, pause_us));
}

void sim_workloads_start(struct sim *sim) {
    if (sim->config.programs != SIM_PROGRAMS_WORKLOADS) return;
    struct sim_programs *programs = sim->programs;
    struct generator *generator = MEMORY_NEW(struct generator);
    generator->timer = (struct sim_timer){.fire = act, .drop = drop};
    generator->workload = &workloads[sim->options.seed % COUNT(workloads)];
    generator->began_us = sim->now_us;
    generator->running_max = (uint32_t)prng_between(&sim->prng, 3, 10);
    generator->mixed_per_mille = sim_chance(sim, 500) ? 50 : 500;
    generator->repeat_per_mille = sim_chance(sim, 500) ? 50 : 400;
    for (int hot = (int)prng_between(&sim->prng, 3, 8); __builtin_popcount(programs->hot) > hot;)
        programs->hot &= ~(1u << prng_below(&sim->prng, SERIAL_KEYS));
    programs->hasty_per_mille = sim->config.faultless ? 150 : 1000;
    programs->patience_us = sim->config.faultless ? PATIENCE_US : 0;
    generator->priorities = sim_chance(sim, 300) && !sim_programs_must_be_prompt(sim);
    if (!sim->config.faultless && sim_chance(sim, 500)) sim_orphans_start(sim);
    if (sim->config.lock_bytes_max > 0) sim_orphans_start(sim); /* their locks fill the table */
    sim_note(sim, "workload: %s%s", generator->workload->name,
             generator->priorities ? ", with priorities" : "");
    sim_timer_start(sim, &generator->timer, sim->now_us);
}

void sim_workloads_judge(struct sim *sim) {
    if (sim->orphans.fire)
        sim_run_until(sim, sim_rules_unlocked, "locks end though nobody meets them");
    if (sim->config.programs != SIM_PROGRAMS_WORKLOADS || !sim->config.faultless) return;
    sim_run_until(sim, sim_rules_unlocked, "coordinators that live leave no lock");
    sim_run_until(sim, sim_rules_records_ended, "coordinators that live end their records");
}
