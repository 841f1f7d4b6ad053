/* The phases of a run, which only go forward. */
#include "layers/backup/agent/agent.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/agent/follow.h"
#include "layers/backup/agent/keeper.h"
#include "layers/backup/agent/pass.h"
#include "layers/backup/agent/preflight.h"
#include "storage/mvcc.h"

#define CUT_US 10000000U
#define BASE_AGE_MS (24ULL * 3600 * 1000)
#define RETRY_US 200000U
#define PIECE_BYTES (16U << 20)

_Static_assert(2 * PIECE_BYTES + RANGE_REPLY_BYTES_MAX <= BACKUP_PIECE_BYTES_MAX,
               "a piece of changes has room for the answers that were under way");

enum phase {
    CHECKING,  /* whether it may claim the archive */
    STARTING,  /* until the archive is claimed and the history is held */
    BRIDGING,  /* a single full run first stores the changes that were held for it */
    LEVELLING, /* brings all chains to `start_ts`; a single run also takes its bases there */
    FOLLOWING, /* cuts increments, and takes each base at the latest cut */
    ENDING,    /* until everything that is sealed is listed */
};

struct backup_agent {
    struct agent_state state;
    enum phase phase;
    bool stopping;
    struct agent_preflight preflight;
    struct agent_batches batches;
    struct agent_keeper keeper;
    struct agent_pass pass;
    struct agent_follow *follow;
    uint64_t pass_at_listed; /* the next pass waits until so many batches are listed */
};

struct backup_agent *backup_agent_new(const struct backup_agent_config *config) {
    struct backup_agent *agent = MEMORY_NEW(struct backup_agent);
    struct backup_agent_config *own = &agent->state.config;
    *own = *config;
    ASSERT(!config->shares || agent_is_single_full(&agent->state));
    if (!own->cut_us) own->cut_us = CUT_US;
    if (!own->base_age_ms) own->base_age_ms = BASE_AGE_MS;
    if (!own->retry_us) own->retry_us = RETRY_US;
    own->piece_bytes = limit_or_max(own->piece_bytes, PIECE_BYTES);
    agent->phase = config->place ? CHECKING : STARTING;
    agent->preflight.state = agent->batches.state = &agent->state;
    agent->keeper.batches = agent->pass.batches = &agent->batches;
    return agent;
}

static void stop_reading(struct backup_agent *agent) {
    agent_pass_done(&agent->pass);
    agent_follow_free(agent->follow);
    agent->follow = NULL;
    agent->phase = ENDING;
}

void backup_agent_free(struct backup_agent *agent) {
    if (!agent) return;
    stop_reading(agent);
    agent_preflight_done(&agent->preflight);
    agent_keeper_done(&agent->keeper);
    agent_batches_done(&agent->batches);
    buf_done(&agent->state.error);
    memory_free(agent);
}

static uint64_t sound_ts(const struct backup_agent *agent) {
    return backup_archive_catalog(agent->state.config.archive)->sound_ts;
}

static void start(struct backup_agent *agent) {
    if (!agent->keeper.start_ts) return;
    bool bridges = agent_is_single_full(&agent->state);
    const bool takes_bases = !agent->state.config.continuous && !bridges;
    const struct agent_goal goal = {.bases = takes_bases,
                                    .increments = true,
                                    .reach_ts = agent->keeper.held_ts,
                                    .spans_damage = agent->keeper.spans_damage,
                                    .renewed_ts = takes_bases ? sound_ts(agent) : 0,
                                    .overdue_ts = UINT64_MAX,
                                    .level_ts = agent->keeper.start_ts};
    agent_pass_start(&agent->pass, &goal);
    agent->phase = bridges ? BRIDGING : LEVELLING;
}

/* Lets the hold move to `start_ts`, once the batches of the pass are listed. */
static void end_pass(struct backup_agent *agent) {
    if (agent->batches.first)
        agent_batch_seal_take(agent_batch_new(&agent->batches), agent->keeper.start_ts);
    else
        agent->batches.reach_ts = agent->keeper.start_ts;
}

/* A full copy needs no history, so it goes on if a range has lost some in spite of the hold. */
static void bridge(struct backup_agent *agent) {
    struct agent_goal renewal = {.bases = true,
                                 .reach_ts = agent->keeper.held_ts,
                                 .renewed_ts = agent->keeper.full_ts,
                                 .overdue_ts = UINT64_MAX};
    agent_pass_tick(&agent->pass, agent->keeper.start_ts);
    if (agent->state.forgotten) {
        renewal.reach_ts = agent->keeper.start_ts;
        /* Agents that share the pass may have stored the changes, and moved the hold. */
        if (!agent->state.config.shares) agent->state.report.gap_ts = agent->keeper.moment_ts;
        agent->state.forgotten = false;
        agent_pass_done(&agent->pass);
    }
    if (agent->pass.running) return;
    end_pass(agent);
    agent_pass_start(&agent->pass, &renewal);
    agent->phase = LEVELLING;
}

static void level(struct backup_agent *agent) {
    const struct backup_agent_config *config = &agent->state.config;
    uint64_t start_ts = agent->keeper.start_ts;
    agent_pass_tick(&agent->pass, start_ts);
    if (agent->state.forgotten) agent_pass_done(&agent->pass); /* others may have finished */
    if (agent->pass.running || config->shares) return; /* the keeper sees when all are done */
    end_pass(agent);
    if (config->continuous) {
        agent->follow = agent_follow_new(&agent->batches, start_ts);
        agent->pass_at_listed = agent->batches.sealed;
        agent->phase = FOLLOWING;
    } else {
        agent->keeper.wants_release = !config->keeps_history;
        agent->phase = ENDING;
    }
}

/* When one base is overdue, all that have half its age are renewed with it. Otherwise the bounds
 * between them would stay forever, and their number could only grow. */
static void start_bases(struct backup_agent *agent, uint64_t cut_ts) {
    const struct backup_agent_config *config = &agent->state.config;
    uint64_t age = min_u64(cut_ts, config->base_age_ms << MVCC_TS_COUNTER_BITS);
    uint64_t lowest_ts = config->full ? agent->keeper.start_ts : sound_ts(agent);
    const struct agent_goal goal = {.bases = true,
                                    .reach_ts = agent->keeper.start_ts,
                                    .renewed_ts = max_u64(lowest_ts, cut_ts - age / 2),
                                    .overdue_ts = max_u64(lowest_ts, cut_ts - age)};
    agent_pass_start(&agent->pass, &goal);
}

static void follow(struct backup_agent *agent) {
    uint64_t last_ts = agent->keeper.stamp_ts;
    agent_follow_rouse(agent->follow,
                       agent->pass.running ? UINT64_MAX : agent->keeper.roll_call.ts);
    agent_follow_tick(agent->follow, last_ts);
    uint64_t cut_ts = agent_follow_cut_ts(agent->follow);
    if (last_ts && cut_ts >= last_ts) {
        stop_reading(agent);
        return;
    }
    if (!agent->pass.running) {
        if (agent->batches.listed < agent->pass_at_listed) return;
        start_bases(agent, cut_ts);
    }
    agent_pass_tick(&agent->pass, cut_ts);
    agent->pass_at_listed = agent->batches.sealed + 1;
}

static void end(struct backup_agent *agent) {
    if (agent->keeper.start_ts && (agent->keeper.step != AGENT_IDLE || agent->batches.first))
        return;
    bool has_last_cut = !agent->state.config.continuous || agent->keeper.stamp_ts;
    if (!agent->state.report.moment_ts || !has_last_cut)
        agent_fail(&agent->state, STATUS_SHUTDOWN,
                   SLICE_LITERAL("stopped before the backup was complete; run it again to go on"));
    agent->state.report.over = true;
}

static void check(struct backup_agent *agent) {
    if (agent->stopping)
        end(agent);
    else if (agent_preflight_poll(&agent->preflight))
        agent->phase = STARTING;
}

uint64_t backup_agent_tick(struct backup_agent *agent, uint64_t now_us) {
    struct agent_state *state = &agent->state;
    state->now_us = now_us;
    state->due_us = UINT64_MAX;
    state->report.trouble = NULL;
    if (agent->phase == CHECKING && !state->report.over) check(agent);
    if (agent->phase == CHECKING) return state->due_us;
    if (state->report.over || (agent->stopping && agent->phase != FOLLOWING)) stop_reading(agent);
    if (state->config.shares && state->report.moment_ts) {
        stop_reading(agent);
        agent_batches_done(&agent->batches); /* other agents have stored the same rows */
    }
    if (agent->phase == STARTING) start(agent);
    if (agent->phase == BRIDGING) bridge(agent);
    if (agent->phase == LEVELLING) level(agent);
    if (agent->phase == FOLLOWING) follow(agent);
    if (state->report.over) return UINT64_MAX;
    if (state->met_break) stop_reading(agent);
    agent->keeper.wants_stamp = agent->stopping && agent->phase == FOLLOWING;
    agent->keeper.listens = agent->phase == FOLLOWING && agent_follow_rests(agent->follow);
    agent->keeper.gathers = agent->pass.reading;
    agent->keeper.wants_news =
        state->config.shares && agent->phase != ENDING && !agent->pass.reading;
    agent->keeper.needed_ts = agent_pass_needed_ts(&agent->pass);
    agent_keeper_tick(&agent->keeper);
    if (agent->phase == ENDING) end(agent);
    return state->due_us;
}

void backup_agent_stop(struct backup_agent *agent) {
    agent->stopping = true;
}

struct backup_agent_report backup_agent_report(const struct backup_agent *agent) {
    return agent->state.report;
}
