/* What a seed makes of a scenario: the shape of the cluster, its timing, and which faults it may
 * meet. */
#include <stdio.h>

#include "range/limits.h"
#include "tests/sim/clients/erasure.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/faults/spikes.h"
#include "tests/sim/ledger/run.h"
#include "tests/sim/world.h"

#define BIT(fault) (1u << SIM_FAULT_##fault)
#define NETWORK                                                                                  \
    (BIT(LOSS) | BIT(CLOG) | BIT(PARTITION) | BIT(ONE_WAY) | BIT(BRIDGE) | BIT(ISOLATE_LEADER) | \
     BIT(MUTE_LEADER) | BIT(FLAP) | BIT(SWIZZLE) | BIT(LOST_WAY))
#define MACHINES \
    (BIT(CRASH) | BIT(CRASH_ALL) | BIT(KILL) | BIT(PAUSE) | BIT(ROUTER) | BIT(DRAIN) | BIT(MOVE))
#define DISKS                                                                              \
    (BIT(CRASH) | BIT(CRASH_ALL) | BIT(SLOW_DISK) | BIT(SYNC_FAILURE) | BIT(WRITE_ERROR) | \
     BIT(DISK_FULL) | BIT(READ_ERROR))
/* But for clocks that no bound holds: those need rules of their own. And no hiccups, which would
 * leave little time for anything else. */
#define EVERYTHING (((1u << SIM_FAULT_COUNT) - 1) & ~(BIT(WILD_CLOCK) | BIT(HICCUP)))
#define CLOCKS                                                                            \
    (BIT(WILD_CLOCK) | BIT(CLOCK) | BIT(PAUSE) | BIT(ISOLATE_LEADER) | BIT(MUTE_LEADER) | \
     BIT(ONE_WAY) | BIT(TRANSFER) | BIT(KILL))

struct scenario {
    const char *name, *what;
    uint32_t faults;
    uint32_t ranges;           /* 0: the seed's choice */
    uint32_t nodes;            /* likewise */
    uint64_t log_entries_kept; /* likewise */
    bool lease_reads_always;
    bool lease_reads_never;
    bool settings_differ; /* of the nodes, in half of the seeds; and ranges have five replicas */
    bool hasty;           /* faults come and go within election time-outs */
    bool sluggish;        /* every sync is slow: much happens during each */
    bool members;         /* an operator changes the replicas of ranges */
    bool night;           /* all machines are off for a day or so in the middle of the run */
    bool backlogs;        /* a turn applies little, and on a slow disk takes long */
    bool splits;          /* few ranges at birth, which are split */
    bool merges;          /* likewise, and merged again */
    bool forgets;         /* history is short, and is read */
    bool transactions;    /* interactive ones, between whose keys ranges are split */
    bool plans;           /* placement moves replicas and leaders; nodes come and go for good */
    bool commands;        /* admin commands fail midway */
    bool spikes;          /* all disks are slow at once */
    bool copies;          /* copies of the cluster are started */
    bool unfit;           /* a node half fails */
    bool large;           /* in every seventh seed: 24 to 48 ranges on 6 to 9 nodes */
    enum sim_programs_kind programs;
};

static const struct scenario scenarios[] = {
    {.name = "mixed",
     .what = "any fault, mixed anew by each seed",
     .faults = EVERYTHING,
     .large = true},
    {"calm", "no faults", 0, 0, 0, 0, false, false},
    {"network", "losses, delays, partitions", NETWORK, 0, 0, 0, false, false},
    {"machines", "crashes, restarts, drains, pauses, other addresses", MACHINES, 0, 0, 0, false,
     false},
    {"disks", "unsynced writes lost, slow and full disks, failing syncs, writes and reads", DISKS,
     0, 0, 0, false, false},
    {.name = "leases",
     .what =
         "pauses, drifting clocks, leaders cut off or back too soon, lease reads, settings differ",
     .faults = BIT(PAUSE) | BIT(CLOCK) | BIT(ISOLATE_LEADER) | BIT(TRANSFER) | BIT(ONE_WAY) |
               BIT(HICCUP) | BIT(KILL) | BIT(CRASH),
     .ranges = 4,
     .lease_reads_always = true,
     .settings_differ = true},
    {"snapshots", "short logs, few ranges, nodes that come back late",
     BIT(CRASH) | BIT(KILL) | BIT(PARTITION) | BIT(LOSS) | BIT(PAUSE), 2, 3, 1, false, false},
    {"elections", "leaders lost, voters restarted and votes delayed, all within election time-outs",
     BIT(ISOLATE_LEADER) | BIT(CRASH) | BIT(CRASH_ALL) | BIT(CLOG) | BIT(ONE_WAY) | BIT(LOSS) |
         BIT(TRANSFER),
     16, 3, 0, false, true},
    {.name = "handovers",
     .what = "leaders that fall silent with answers under way or hand over, slow disks, many reads",
     .faults = BIT(MUTE_LEADER) | BIT(TRANSFER) | BIT(ISOLATE_LEADER) | BIT(KILL) | BIT(DRAIN),
     .ranges = 8,
     .nodes = 3,
     .lease_reads_always = true,
     .sluggish = true},
    {.name = "clocks",
     .what = "clocks of nodes and routers that jump, stand still and run at any rate; ReadIndex",
     .faults = CLOCKS,
     .lease_reads_never = true},
    {.name = "overdrawn",
     .what = "the same with lease reads: those may be stale then, everything else may not",
     .faults = CLOCKS,
     .lease_reads_always = true},
    {.name = "members",
     .what = "replicas added, promoted, demoted, removed, under any fault; 5 to 9 nodes",
     .large = true,
     .faults = EVERYTHING,
     .nodes = 5,
     .members = true},
    {.name = "backlogs",
     .what = "nodes that apply far behind their logs, cut off, short of log, replicas changed",
     .faults = BIT(SLOW_DISK) | BIT(FLAP) | BIT(PARTITION) | BIT(ISOLATE_LEADER) | BIT(PAUSE) |
               BIT(TRANSFER) | BIT(STRAND),
     .ranges = 4,
     .nodes = 5,
     .members = true,
     .backlogs = true},
    {.name = "detours",
     .what =
         "routers that lose the way to a leader, which everybody else reaches, and nothing else",
     .faults = BIT(LOST_WAY)},
    {.name = "spikes",
     .what = "syncs of 200 to 400 ms on all nodes; writes and elections are demanded",
     .faults = BIT(SLOW_DISK),
     .spikes = true},
    {.name = "nights",
     .what = "everything is off for a day or a weekend; request ids are remembered, or forgotten",
     .faults = BIT(CRASH) | BIT(KILL) | BIT(PAUSE) | BIT(CLOCK) | BIT(PLACEMENT) | BIT(TRANSFER),
     .night = true},
    {.name = "splits",
     .what = "ranges are split, by size and by command, their replicas changed, under any fault",
     .faults = EVERYTHING,
     .members = true,
     .splits = true},
    {.name = "merges",
     .what = "ranges are split and merged again, under any fault",
     .faults = EVERYTHING,
     .nodes = 3,
     .splits = true,
     .merges = true},
    {.name = "transactions",
     .what = "interactive transactions on lists whose ranges split and merge, under any fault",
     .faults = EVERYTHING,
     .nodes = 3,
     .splits = true,
     .merges = true,
     .transactions = true},
    {.name = "workloads",
     .what = "write skew, long fork, phantoms ...; ranges split, merge, move, forget; any fault",
     .faults = EVERYTHING,
     .programs = SIM_PROGRAMS_WORKLOADS},
    {.name = "contention",
     .what = "the same without faults: everybody is served soon, and nothing is left behind",
     .programs = SIM_PROGRAMS_WORKLOADS},
    {.name = "crashpoints",
     .what = "a kill, a new leader, a split, a merge ... after each message of a transaction",
     .programs = SIM_PROGRAMS_CRASH_POINTS},
    {.name = "retention",
     .what = "short histories, dropped here and there, read at moments; ranges that are split",
     .faults = BIT(CRASH) | BIT(CRASH_ALL) | BIT(KILL) | BIT(PARTITION) | BIT(LOSS) | BIT(PAUSE) |
               BIT(TRANSFER) | BIT(ISOLATE_LEADER) | BIT(ONE_WAY) | BIT(PLACEMENT),
     .splits = true,
     .forgets = true},
    {.name = "life",
     .what = "ranges split, merge, move and forget at the same time, on two workers, any fault",
     .faults = EVERYTHING & ~BIT(READ_ERROR), /* the auditor reads the disks, too */
     .members = true,
     .splits = true,
     .merges = true,
     .forgets = true},
    {.name = "placement",
     .what = "placement plans: nodes die for good, come anew, are drained and removed, any fault",
     .faults = EVERYTHING,
     .plans = true},
    {.name = "commands",
     .what = "each admin command's target or leader dies or pauses midway; service is demanded",
     .commands = true},
    {.name = "copies",
     .what = "copies of all directories start at other addresses, and their nodes at the original",
     .faults = NETWORK | MACHINES | BIT(PLACEMENT),
     .copies = true},
    {.name = "fitness",
     .what = "placement plans while one disk is full, one link is lossy, or all links are",
     .unfit = true},
    {.name = "backup",
     .what = "backups and a feed under any fault; then a restore, and every request once more",
     .faults = EVERYTHING,
     .programs = SIM_PROGRAMS_BACKUP},
    {.name = "breaks",
     .what = "an unsafe recovery loses writes that a backup and a feed have; any fault around it",
     .faults = EVERYTHING,
     .programs = SIM_PROGRAMS_BREAKS},
    {.name = "standby",
     .what = "a second cluster follows the backup, is read, and is promoted; any fault in both",
     .faults = EVERYTHING,
     .programs = SIM_PROGRAMS_STANDBY},
    {.name = "etcd",
     .what = "etcd's API, leases and holds; ranges split, merge, move, forget; any fault",
     .faults = EVERYTHING,
     .programs = SIM_PROGRAMS_ETCD},
    {.name = "overload",
     .what = "30 times the transfers that saturate the nodes; in odd seeds under any fault",
     .programs = SIM_PROGRAMS_OVERLOAD},
    {.name = "slowdown",
     .what = "finite processors at half of their capacity, and slow for a while; any kind of work"},
    {.name = "journals",
     .what = "journaled transfers and statements; bounds, locks and keys in a head; any fault",
     .faults = EVERYTHING,
     .programs = SIM_PROGRAMS_JOURNALS},
    {.name = "ledger",
     .what = "accounts and transfers under any fault, also through a restore or a switch",
     .faults = EVERYTHING,
     .programs = SIM_PROGRAMS_BACKUP},
    {.name = "erasure",
     .what = "a customer is erased while ranges split and move, machines fail and erasers die",
     .faults = NETWORK | MACHINES | BIT(PLACEMENT) | BIT(TRANSFER) | BIT(LAGGARD),
     .programs = SIM_PROGRAMS_BACKUP},
    {.name = "bulk",
     .what = "large writes over links of 32 to 100 Mbit/s, and no other fault",
     .programs = SIM_PROGRAMS_BULK},
    {.name = "waiting",
     .what = "a crowd of writes waits for one key, whose holder ends its lock or dies",
     .programs = SIM_PROGRAMS_WAITING},
    {.name = "distance",
     .what = "placement's answers take up to 800 ms, and no other fault",
     .programs = SIM_PROGRAMS_DISTANCE},
    {.name = "duplicates",
     .what = "attempts of all kinds of calls arrive after later calls",
     .programs = SIM_PROGRAMS_DUPLICATES},
    {"oracle", "trouble at placement and with its clocks",
     BIT(PLACEMENT) | BIT(MOVE) | BIT(CLOCK) | BIT(PAUSE) | BIT(KILL) | BIT(SYNC_FAILURE) |
         BIT(DISK_FULL) | BIT(READ_ERROR),
     0, 0, 0, false, false},
    {"speed", "3 nodes, 16 ranges, one placement member, no faults: for measuring", 0, 16, 3, 0,
     false, false},
};

static const struct scenario *find(const char *name) {
    for (size_t i = 0; i < sizeof(scenarios) / sizeof(scenarios[0]); i++)
        if (strcmp(scenarios[i].name, name) == 0) return &scenarios[i];
    return NULL;
}

bool sim_scenario_exists(const char *name) {
    return find(name) != NULL;
}

void sim_scenario_list(void) {
    for (size_t i = 0; i < sizeof(scenarios) / sizeof(scenarios[0]); i++)
        printf("    %-12s %s\n", scenarios[i].name, scenarios[i].what);
}

/* Each fault gets a weight of its own, and half of them none: so that seeds differ in kind. */
static void choose_weights(struct sim *sim, uint32_t faults) {
    for (uint32_t i = 0; i < SIM_FAULT_COUNT; i++) {
        bool chosen = (faults >> i & 1) != 0;
        if (chosen && faults == EVERYTHING) chosen = sim_chance(sim, 500);
        sim->config.weights[i] = chosen ? (uint32_t)prng_between(&sim->prng, 1, 10) : 0;
    }
    /* The end of everybody is rare, or nothing else would be seen. */
    if (sim->config.weights[SIM_FAULT_CRASH_ALL] > 1) sim->config.weights[SIM_FAULT_CRASH_ALL] = 1;
}

/* Queues, arrays and windows that end soon, in a part of the seeds. */
static void choose_limits(struct sim *sim, const struct scenario *scenario) {
    struct sim_config *config = &sim->config;
    if (sim_chance(sim, 400)) config->position_row_max = (uint32_t)prng_between(&sim->prng, 1, 4);
    if (sim_chance(sim, 500) || scenario->log_entries_kept == 1)
        config->snapshot_chunk_bytes = (uint32_t)prng_between(&sim->prng, 1, 2000);
    if (sim_chance(sim, 300)) config->snapshots_max = (uint32_t)prng_between(&sim->prng, 1, 2);
    /* A mailbox below a snapshot's window takes one chunk per resend: with chunks of a few bytes
     * that is no fault but a matter of minutes. */
    uint32_t least = config->snapshot_chunk_bytes > 0 ? 2 * RANGE_SNAPSHOT_WINDOW : 1;
    if (sim_chance(sim, 300)) {
        config->mailbox_items_max = least + (uint32_t)prng_below(&sim->prng, 6);
        config->workers = (uint32_t)prng_between(&sim->prng, 1, 2);
    }
    if (sim_chance(sim, 300)) {
        config->turn_nodes_bytes = (uint32_t)prng_between(&sim->prng, 1, 4000);
        config->turn_clients_bytes = (uint32_t)prng_between(&sim->prng, 1, 1000);
    }
    /* An interval alone takes 16 (txn/limits.h), and one for each key in it; a cancellation 3. */
    if (sim_chance(sim, 250))
        config->command_steps_max =
            (uint32_t)(sim_chance(sim, 750) ? TXN_INTERVAL_STEPS + prng_below(&sim->prng, 9)
                                            : prng_between(&sim->prng, 1, 3));
    if (sim_chance(sim, 300))
        config->member_log_entries_kept = (uint32_t)prng_between(&sim->prng, 1, 10);
    if (sim_chance(sim, 200)) config->pending_max = (uint32_t)prng_between(&sim->prng, 1, 8);
    config->raft_in_order = !scenario->hasty && !scenario->settings_differ && sim_chance(sim, 500);
}

/* Who is there. */
static void choose_shape(struct sim *sim, const struct scenario *scenario, bool speed) {
    static const uint32_t range_counts[] = {2, 4, 8, 16};
    struct sim_config *config = &sim->config;
    config->nodes = sim_chance(sim, 700) ? 3 : 5;
    if (scenario->nodes) config->nodes = scenario->nodes;
    config->members = speed || sim_chance(sim, 500) ? 1 : 3;
    config->ranges = range_counts[prng_below(&sim->prng, 4)];
    if (scenario->ranges) config->ranges = scenario->ranges;
    if (scenario->large && sim->options.seed % 7 == 0) {
        config->nodes = (uint32_t)prng_between(&sim->prng, 6, SIM_NODES_MAX);
        config->ranges = 2 * (uint32_t)prng_between(&sim->prng, 12, 24);
    }
    config->groups = config->ranges;
    if (scenario->splits) {
        config->groups = 16;
        config->ranges = (uint32_t)prng_between(&sim->prng, 1, 3);
        config->split_pause_us = prng_between(&sim->prng, 50000, 1000000);
        config->merges = scenario->merges;
        if (sim_chance(sim, 500)) config->split_bytes = prng_between(&sim->prng, 1000, 50000);
        if (sim_chance(sim, 500)) config->split_operations_per_s = prng_between(&sim->prng, 1, 100);
    }
    config->workers = sim_chance(sim, 700) ? 1 : 2;
    config->clients = speed ? 16 : (uint32_t)prng_between(&sim->prng, 4, 16);
    config->lease_reads =
        scenario->lease_reads_always || (!scenario->lease_reads_never && sim_chance(sim, 700));
    config->replication_factor = 3;
    config->long_life = 1;
    if (scenario->settings_differ) {
        config->settings_differ = sim_chance(sim, 500);
        if (sim_chance(sim, 700)) config->nodes = config->replication_factor = 5;
    }
    config->leases_fail =
        config->lease_reads && (scenario->faults & BIT(WILD_CLOCK)) && !sim->options.trust_leases;
}

/* Nothing but leaders that are cut off while their clocks stand still, one at a time, and for long
 * enough that their successors write. */
static void aim_at_leases(struct sim_config *config) {
    memset(config->weights, 0, sizeof(config->weights));
    config->weights[SIM_FAULT_WILD_CLOCK] = 1;
    config->while_max_us = config->fault_pause_us = 2000000;
}

/* Time for placement to notice who is gone, and for others to take over. */
static void choose_fates(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->plans = true;
    config->long_life = 3;
    config->spares = (uint32_t)prng_between(&sim->prng, 1, 4);
    config->nodes = (uint32_t)prng_between(&sim->prng, 3, 5) + config->spares;
    config->zones = sim_chance(sim, 700);
    config->replace_after_ms = prng_between(&sim->prng, 3000, 6000);
    config->fate_pause_us = prng_between(&sim->prng, 1000000, 4000000);
    config->fault_pause_us = prng_between(&sim->prng, 300000, 4000000);
    config->think_us *= 3;
    if (sim_chance(sim, 500)) return;
    config->groups = 16; /* ranges are split, and placement merges them again */
    config->split_pause_us = prng_between(&sim->prng, 1500000, 4000000);
}

/* Room for a move and for splits; nobody is away for long enough to be replaced. */
static void choose_commands(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->commands = config->plans = true;
    config->members = 3;
    config->nodes = 4;
    config->ranges = config->clients = 4;
    config->groups = 16;
    config->replace_after_ms = 60000;
    config->think_us *= 3;
}

/* Links are judged by beats, which only nodes with quiet ranges send. */
static void choose_unfit(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->unfit = config->plans = true;
    config->ranges = config->groups = 8;
    config->clients = 4;
    config->quiesce_ticks = 15;
    config->finalized_us = 0;
    config->replace_after_ms = 60000;
    config->think_us *= 3;
}

static void choose_transactions(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->transactions = true;
    config->clients = 4;
    config->command_steps_max = 0; /* hardly any would commit */
    config->split_pause_us = prng_between(&sim->prng, 60000, 300000);
}

/* They have the cluster for themselves. */
static void choose_programs(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->nodes = 3;
    config->ranges = SERIAL_KEYS / SIM_PROGRAM_RANGE_KEYS;
    config->groups = config->clients = 4;
    config->bank = config->watchers = false;
    config->command_steps_max = 0;
    if (config->programs == SIM_PROGRAMS_CRASH_POINTS) sim_crash_points_configure(sim);
    if (config->faultless) {
        config->attempt_timeout_us = 500000;
        return;
    }
    if (config->programs == SIM_PROGRAMS_WORKLOADS && sim->options.seed % 13 == 4)
        config->lock_bytes_max = 100 + sim->options.seed % 4 * 1500;
    if (sim_chance(sim, 500)) config->phase_timeout_us = prng_between(&sim->prng, 30000, 200000);
    if (sim_chance(sim, 300))
        config->command_steps_max = (uint32_t)prng_between(&sim->prng, 10, 40);
    config->merges = true;
    config->split_pause_us = prng_between(&sim->prng, 60000, 600000);
    config->weights[SIM_FAULT_ROUTER] += 15;
    if (sim_chance(sim, 500)) config->retention_ms = prng_between(&sim->prng, 100, 1500);
    if (sim_chance(sim, 750)) return;
    config->nodes = 4;
    config->order_pause_us = prng_between(&sim->prng, 300000, 2000000);
    config->careful_operator = true;
}

/* What is done in one piece. */
static void choose_pieces(struct sim *sim) {
    struct sim_config *config = &sim->config;
    /* Catching up takes several appends then, and what lies between them is seen. */
    config->append_bytes_max =
        sim_chance(sim, 300) ? (uint32_t)prng_between(&sim->prng, 1, 1000) : 0;
    /* And applying it takes several rounds. No number of its own: known seeds stay what they are.
     */
    config->apply_round_commands = config->append_bytes_max % 8;
    /* Any sorted puts may become a table. */
    config->load_bytes_min = config->append_bytes_max > 0;
    /* Who is behind has few of them on the way then. */
    config->catch_up_bytes = config->append_bytes_max;
    /* And so little is in the log at a time that others wait outside. */
    config->log_work_min = config->append_bytes_max % 3 == 1 ? config->append_bytes_max : 0;
    /* Reads end in the middle, and wait for the next turn. */
    config->read_steps_max = config->append_bytes_max % 41;
    /* Who watches finds little remembered, and scans for the rest. */
    config->effects_bytes = 64 + config->append_bytes_max * 8;
}

/* A third of the seeds each: complete rounds only; partial ones between them; those in parts. */
static void choose_heartbeats(struct sim *sim) {
    struct sim_config *config = &sim->config;
    uint64_t seed = sim->options.seed;
    config->partial_rounds = seed % 3 == 0 ? 0 : 9;
    config->reports_max = seed % 3 == 2 ? 1 + (uint32_t)(seed / 3 % 4) : SIM_RANGES_MAX;
}

/* How slow network, disks, faults and clients are. */
static void choose_times(struct sim *sim, const struct scenario *scenario) {
    struct sim_config *config = &sim->config;
    config->delay_min_us = prng_between(&sim->prng, 50, 300);
    /* No network keeps time so well that of two frames always the same one finds a mailbox full. */
    config->delay_max_us = config->delay_min_us + 50 + prng_below(&sim->prng, 1500);
    config->sync_us = prng_between(&sim->prng, 100, 3000);
    config->fault_pause_us = prng_between(&sim->prng, 100000, 1500000);
    /* Routers that give up early find a new leader while the old one may still believe in itself.
     */
    config->attempt_timeout_us = prng_between(&sim->prng, 20000, 500000);
    if (scenario->lease_reads_always || scenario->lease_reads_never || scenario->hasty) {
        config->attempt_timeout_us = prng_between(&sim->prng, 20000, 60000);
        config->think_us = 10000;
    }
    if (scenario->sluggish) {
        config->attempt_timeout_us = prng_between(&sim->prng, 100000, 300000);
        config->sync_us = prng_between(&sim->prng, 5000, 30000);
        config->clients = 16;
        config->think_us = 3000;
    }
    if (scenario->forgets) {
        config->retention_ms = prng_between(&sim->prng, 100, 1500);
        config->think_us = 10000;
    }
}

/* In a third of the seeds, nodes begin with the cluster version of the last release. */
static void choose_journals(struct sim *sim) {
    uint64_t seed = sim->options.seed;
    sim->config.finalized_us = seed % 3 == 0 ? (3 + seed % 7) * SIM_SECOND_US : 0;
    sim->config.weights[SIM_FAULT_LAGGARD] += 30;
}

/* By the seed, and not by chance: seeds that found something stay what they were. */
static void choose_expiry(struct sim *sim) {
    struct sim_config *config = &sim->config;
    uint64_t seed = sim->options.seed;
    bool transacts = config->programs || config->transactions;
    if (transacts && seed % 5 == 0) config->finalized_us = UINT64_MAX;
    if (transacts && seed % 5 == 1) config->finalized_us = 1000000 + seed % 7 * 500000;
    config->request_window_ms = TXN_REQUEST_WINDOW_MS;
    config->attempt_life_ms = seed % 3 == 0 ? TXN_ATTEMPT_LIFE_MS : 100 + seed % 11 * 100;
    if (!config->programs || seed % 3 != 1) return;
    /* Only without faults is every client sure to have its answer in a fixed time. */
    if (config->faultless) config->request_window_ms = 2000 + config->claim_wait_ms;
    config->tight_window = !config->faultless && config->programs == SIM_PROGRAMS_WORKLOADS;
}

/* Only history holds keep what a backup needs, and every request id is used again in the end. */
static void choose_backup(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->history_holds = true;
    config->finalized_us = 0;
    config->command_steps_max = 0;
    config->ranges = (uint32_t)prng_between(&sim->prng, 1, config->ranges);
    config->split_pause_us *= 2;
    config->weights[SIM_FAULT_ROUTER] /= 2;
    if (sim_chance(sim, 800)) config->retention_ms = prng_between(&sim->prng, 100, 600);
    if (sim_chance(sim, 700)) config->effects_bytes = 1000u << prng_below(&sim->prng, 8);
}

/* Each node has every range, so any of them can be the survivor. */
static void choose_breaks(struct sim *sim) {
    choose_backup(sim);
    sim->config.nodes = 3;
    sim->config.order_pause_us = 0;
}

/* The judge reads every version, and nothing lies among the keys of programs. */
static void choose_ledger(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->retention_ms = 0;
    config->ranges = 1;
    /* A list reads its accounts' ranges at once, and a node must let all of them go to its disk. */
    if (config->pending_max > 0) config->pending_max += 7;
}

static void choose_etcd(struct sim *sim) {
    struct sim_config *config = &sim->config;
    sim->night_ms = UINT64_C(3) * 365 * 24 * 3600000; /* revisions begin in 2026 */
    config->finalized_us = 0;
    config->command_steps_max = 0;
    config->spreading = sim->options.seed / 2 % 2 == 0;
    if (!config->spreading) config->split_pause_us *= 2;
    if (sim_chance(sim, 700)) config->effects_bytes = 1000u << prng_below(&sim->prng, 8);
}

/* The nodes' time goes into applying commands. No queue is made tiny, since they are to fill up. */
static void choose_overload(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->ranges = SERIAL_KEYS;
    config->workers = 1;
    config->costs.ns[SIM_WORK_COMMAND] = 1000 * (uint32_t)prng_between(&sim->prng, 300, 600);
    config->apply_round_commands = 8;
    config->append_bytes_max = config->catch_up_bytes = config->log_work_min = 0;
    config->read_steps_max = 0;
    config->finalized_us = 0;
    config->request_window_ms = TXN_REQUEST_WINDOW_MS;
    config->attempt_life_ms = TXN_ATTEMPT_LIFE_MS;
    config->faultless = sim->options.seed % 2 == 0;
    if (config->faultless) return;
    choose_weights(sim, EVERYTHING);
    config->large_groups = sim_chance(sim, 500);
    if (config->large_groups) config->costs = (struct sim_costs){0};
}

static void choose_bulk(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->ranges = SERIAL_KEYS;
    config->raft_in_order = true;
    config->finalized_us = 0;
    config->request_window_ms = TXN_REQUEST_WINDOW_MS;
    config->attempt_life_ms = TXN_ATTEMPT_LIFE_MS;
    config->append_bytes_max = config->catch_up_bytes = config->log_work_min = 0;
    config->log_entries_kept = 20000;
}

/* Requests take seconds, so their ids must last. A replica that changes its worker asks for its
 * timestamps anew, and the simulator moves replicas far more often than a node does. */
static void choose_distance(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->workers = 1;
    config->finalized_us = 0;
    config->request_window_ms = TXN_REQUEST_WINDOW_MS;
    config->attempt_life_ms = TXN_ATTEMPT_LIFE_MS;
    config->log_work_min = 0;
}

/* No queue is made tiny, so that nothing but the lock turns a write away. */
static void choose_waiting(struct sim *sim) {
    choose_distance(sim);
    sim->config.ranges = SERIAL_KEYS;
    sim->config.append_bytes_max = sim->config.catch_up_bytes = 0;
}

/* Request ids must outlast the run. */
static void choose_duplicates(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->finalized_us = 0;
    config->request_window_ms = TXN_REQUEST_WINDOW_MS;
    config->attempt_life_ms = TXN_ATTEMPT_LIFE_MS;
}

static void choose_member_changes(struct sim *sim, const struct scenario *scenario) {
    struct sim_config *config = &sim->config;
    config->order_pause_us = prng_between(&sim->prng, 10000, 200000);
    if (scenario->merges) { /* neighbours have to stay on the same nodes for a while */
        config->order_pause_us *= 10;
        config->split_pause_us /= 4;
        config->workers = 2;
    }
    config->careful_operator = sim_chance(sim, 500);
    if (sim_chance(sim, 300)) config->weights[SIM_FAULT_STRAND] = 20;
    if (!scenario->backlogs && sim_chance(sim, 500)) config->weights[SIM_FAULT_INTERRUPT] = 30;
}

static void choose_backlogs(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->apply_round_commands = 1;
    config->clients = 16;
    config->log_entries_kept = prng_between(&sim->prng, 1, 10);
    config->log_compact_step = 1;
    config->stall_per_mille = 500;
    config->fault_pause_us = prng_between(&sim->prng, 30000, 100000);
    config->think_us = 1000;
}

void sim_config_make(struct sim *sim) {
    const struct scenario *scenario = find(sim->options.scenario);
    struct sim_config *config = &sim->config;
    bool speed = strcmp(scenario->name, "speed") == 0;
    choose_shape(sim, scenario, speed);
    config->log_entries_kept = sim_chance(sim, 500) ? prng_between(&sim->prng, 1, 100) : 20000;
    if (scenario->log_entries_kept) config->log_entries_kept = scenario->log_entries_kept;
    if (config->log_entries_kept < 1000)
        config->log_compact_step = (uint32_t)prng_between(&sim->prng, 1, 64);
    config->think_us = scenario->ranges == 2 ? 5000 : 60000;
    choose_pieces(sim);
    choose_heartbeats(sim);
    choose_times(sim, scenario);
    config->while_max_us = 1500000;
    config->stall_per_mille = 100;
    if (scenario->backlogs) choose_backlogs(sim);
    /* Often the bound is met before the receiver has caught up. */
    config->log_snapshot_entries = (uint32_t)config->log_entries_kept * 4;
    if (scenario->hasty) {
        config->fault_pause_us = prng_between(&sim->prng, 30000, 200000);
        config->while_max_us = prng_between(&sim->prng, 100000, 500000);
    }
    /* Half of the seeds, and not by chance: seeds that found something stay what they were. */
    config->quiesce_ticks = sim->options.seed % 2 == 0 ? 15 : 0;
    config->check_every = 64;
    config->only_lost_ways = scenario->faults == BIT(LOST_WAY);
    if (config->only_lost_ways) config->fault_pause_us = prng_between(&sim->prng, 500000, 4000000);
    choose_weights(sim, scenario->faults);
    if (sim->options.trust_leases) aim_at_leases(config);
    if (scenario->settings_differ) {
        config->fault_pause_us = prng_between(&sim->prng, 50000, 600000);
        if (sim_chance(sim, 700)) config->weights[SIM_FAULT_HICCUP] = 40;
    }
    config->programs = scenario->programs;
    config->faultless = scenario->faults == 0;
    if (!speed && !scenario->commands && !scenario->unfit && !scenario->spikes &&
        !(config->programs && config->faultless))
        choose_limits(sim, scenario);
    /* Beside an old node, without quiet ranges, and with them. */
    config->watchers = !speed && sim->options.seed % 4 < 3;
    config->bank = !speed && !config->leases_fail && sim->options.seed % 8 < 4;
    /* Clients cannot know which deleted keys still count. */
    if (scenario->forgets) config->command_steps_max = 0;
    if (scenario->night)
        config->night_hours =
            sim_chance(sim, 500) ? 23 : (uint32_t)prng_between(&sim->prng, 25, 100);
    if (scenario->transactions) choose_transactions(sim);
    if (scenario->programs) choose_programs(sim);
    if (!speed) choose_expiry(sim);
    if (scenario->programs == SIM_PROGRAMS_BACKUP) choose_backup(sim);
    if (sim_keeps_ledger(sim)) choose_ledger(sim);
    if (sim_erases(sim)) sim_erasure_configure(sim);
    if (scenario->programs == SIM_PROGRAMS_BREAKS) choose_breaks(sim);
    if (scenario->programs == SIM_PROGRAMS_STANDBY) choose_backup(sim);
    if (scenario->programs == SIM_PROGRAMS_ETCD) choose_etcd(sim);
    if (scenario->programs == SIM_PROGRAMS_OVERLOAD) choose_overload(sim);
    if (scenario->programs == SIM_PROGRAMS_JOURNALS) choose_journals(sim);
    if (scenario->programs == SIM_PROGRAMS_BULK) choose_bulk(sim);
    if (scenario->programs == SIM_PROGRAMS_WAITING) choose_waiting(sim);
    if (scenario->programs == SIM_PROGRAMS_DISTANCE) choose_distance(sim);
    if (scenario->programs == SIM_PROGRAMS_DUPLICATES) choose_duplicates(sim);
    if (scenario->plans) choose_fates(sim);
    if (scenario->commands) choose_commands(sim);
    if (scenario->spikes) sim_spikes_configure(sim);
    config->copies = scenario->copies;
    if (scenario->unfit) choose_unfit(sim);
    if (scenario->members) choose_member_changes(sim, scenario);
}
