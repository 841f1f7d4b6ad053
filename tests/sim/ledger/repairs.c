#include "tests/sim/ledger/repairs.h"

#include <inttypes.h>

#include "layers/ledger/copier/link.h"
#include "layers/ledger/rows/marker.h"
#include "storage/mvcc.h"
#include "tests/sim/ledger/clients.h"
#include "tests/sim/ledger/drafter.h"
#include "tests/sim/ledger/payers.h"
#include "tests/sim/rules/rules.h"

#define RULE_PAUSED "a paused ledger changes only by its copier"
#define RULE_COMPLETES "a copier that is run again completes its task"
#define MARKER SLICE_LITERAL(ACCESS_LEDGER_PREFIX BOOKS_NAME "/")
#define LOOK_US 5000U
#define TRAFFIC_US 300000U
#define HARMS_MAX 4U

enum chore { CHORE_COPIER, CHORE_SNAPSHOT, CHORE_DAMAGE };

struct marker_version {
    uint64_t ts;
    bool is_at_rest;    /* from then on */
    bool takes_freezes; /* it is an operator's pause */
};

struct repairs {
    struct site_job job;
    struct sim *sim;
    struct payers *payers;
    struct drafter *drafter;
    struct slice drafted; /* the account that a discard names */
    bool is_sealing;      /* so the discard may find no draft, and refuse */
    bool accepts_damage;
    struct arena arena;
    uint64_t heal_us;
    struct ledger_snapshot snapshot;
    uint64_t snapshot_ts;
    uint64_t dropped_ts;  /* the moment of the next snapshot; 0: the present */
    struct idmap written; /* hashes of what copiers have sent */
    struct marker_version *markers;
    size_t marker_count, marker_cap;
    /* ---- the present chore ---- */
    enum chore chore;
    enum ledger_task task;
    struct txn_op harms[HARMS_MAX];
    uint32_t harm_count;
    /* ---- its present run ---- */
    struct ledger_copier *copier;
    struct ledger_link *link; /* for the other chores */
    struct router_cursor cursor;
    uint64_t last_answer; /* it is killed while the next request is under way */
};

/* ---- runs ---- */

static uint64_t hash_of(struct slice key, struct slice value) {
    return checksum64_seeded(value, checksum64(key));
}

static uint64_t now_us(void *ctx) {
    return sim_host_now_us(&((struct repairs *)ctx)->job.home->control.router->host);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct repairs *repairs = ctx;
    const struct router_port port = books_port(repairs->job.home->control.router);
    for (uint32_t i = 0; request->op == ROUTER_WRITE && i < request->command->op_count; i++) {
        const uint64_t hash = hash_of(request->command->ops[i].key, request->command->ops[i].value);
        if (!idmap_get(&repairs->written, hash))
            idmap_put(&repairs->written, ARENA_NEW_ARRAY(&repairs->arena, struct idmap_node, 1),
                      hash);
    }
    port.submit(port.ctx, request, done, done_ctx);
}

static void start(struct site_job *job) {
    struct repairs *repairs = CONTAINER_OF(job, struct repairs, job);
    struct prng *prng = &repairs->sim->prng;
    struct ledger_copier_config config = {.task = repairs->task,
                                          .port = {repairs, submit, now_us},
                                          .cluster_version = CLUSTER_VERSION_NEWEST,
                                          .source = ledger_snapshot_source(&repairs->snapshot),
                                          .may_repair = repairs->task >= LEDGER_TASK_RESTORE,
                                          .accepts_damage = repairs->accepts_damage,
                                          .account_count = 1,
                                          .accounts = &repairs->drafted,
                                          .timeout_us = SIM_SECOND_US,
                                          .batch_rows = site_some_size(job->site, 3, 100)};
    config.entropy[0] = prng_next(prng);
    const uint64_t scale = UINT64_C(8) << prng_below(prng, 5);
    repairs->last_answer = sim_chance(repairs->sim, 700) ? prng_below(prng, scale) : UINT64_MAX;
    repairs->link = ledger_link_new(&config);
    repairs->copier = ledger_copier_new(&config);
    ledger_copier_add(repairs->copier, SLICE_LITERAL(BOOKS_NAME), LEDGER_EARLIER_UNKNOWN);
    if (repairs->chore != CHORE_SNAPSHOT) return;
    ledger_snapshot_clear(&repairs->snapshot);
    repairs->snapshot_ts = 0;
}

static bool take_snapshot(struct repairs *repairs) {
    const struct range_row *row;
    if (repairs->snapshot_ts == 0) {
        if (!ledger_link_get(repairs->link, MARKER)) return false;
        repairs->snapshot_ts =
            repairs->dropped_ts > 0 ? repairs->dropped_ts : repairs->link->pager.page.as_of;
        const struct ledger_span span = ledger_span_of(&repairs->arena, MARKER);
        router_cursor_open(&repairs->cursor, span.start, span.end, repairs->snapshot_ts, 0);
    }
    for (; router_cursor_peek(&repairs->cursor, &repairs->link->pager, &row);
         repairs->cursor.taken++) {
        if (!row) return true;
        ledger_snapshot_add(&repairs->snapshot, row);
    }
    return false;
}

/* The guard keeps a late attempt from landing after the repair. */
static bool do_damage(struct repairs *repairs) {
    struct txn_guard guard = {TXN_GUARD_UNCHANGED, .key = MARKER, .version = repairs->snapshot_ts};
    const struct txn_command write = {
        .guard_count = 1, .guards = &guard, .op_count = repairs->harm_count, .ops = repairs->harms};
    return ledger_link_write(repairs->link, write) != NULL;
}

/* A killed run's last write may overtake this run, or have finished the import. */
static uint64_t tick(struct site_job *job, uint64_t host_us) {
    struct repairs *repairs = CONTAINER_OF(job, struct repairs, job);
    const struct ledger_copier_report *report = &repairs->link->report;
    if (repairs->chore == CHORE_COPIER) {
        report = ledger_copier_report(repairs->copier);
        job->retired =
            ledger_copier_poll(repairs->copier, LEDGER_STAGE_OPEN) || report->unchanged > 0;
        if (repairs->task == LEDGER_TASK_DROP && report->dropped_moment > 0)
            repairs->dropped_ts = report->dropped_moment;
        if (repairs->task == LEDGER_TASK_DISCARD && report->error)
            job->retired = repairs->is_sealing && report->draft.pinned > 0;
    } else {
        job->retired =
            repairs->chore == CHORE_SNAPSHOT ? take_snapshot(repairs) : do_damage(repairs);
        repairs->link->report.due_us = router_pager_retry_us(&repairs->link->pager);
    }
    site_note_trouble(job, report->error ? report->error : report->trouble);
    job->over = job->retired || report->error || report->answers >= repairs->last_answer;
    return report->due_us;
}

static void stop(struct site_job *job) {
    const struct repairs *repairs = CONTAINER_OF(job, struct repairs, job);
    ledger_copier_free(repairs->copier);
    ledger_link_free(repairs->link);
}

/* ---- procedures ---- */

static bool is_done(void *ctx) {
    return ((const struct repairs *)ctx)->job.retired;
}

static void await(struct repairs *repairs, bool (*holds)(void *), void *ctx) {
    struct sim *sim = repairs->sim;
    while (!holds(ctx) && sim->now_us < repairs->heal_us)
        sim_run_us(sim, LOOK_US);
    if (sim->hurting && sim->now_us >= repairs->heal_us) sim_nemesis_heal(sim, 0);
    site_await(repairs->job.site, holds, ctx, RULE_COMPLETES);
}

static void do_chore(struct repairs *repairs, enum chore chore) {
    repairs->chore = chore;
    repairs->job.retired = false;
    site_hasten(&repairs->job, LOOK_US);
    await(repairs, is_done, repairs);
}

static void run_copier(struct repairs *repairs, enum ledger_task task) {
    sim_note(repairs->sim, "the copier gets task %d", task);
    repairs->task = task;
    do_chore(repairs, CHORE_COPIER);
}

static void let_clients_work(const struct repairs *repairs) {
    sim_run_us(repairs->sim, prng_below(&repairs->sim->prng, TRAFFIC_US));
}

static void pause_a_while(struct repairs *repairs) {
    run_copier(repairs, LEDGER_TASK_PAUSE);
    let_clients_work(repairs);
    run_copier(repairs, LEDGER_TASK_RESUME);
}

static void drop_and_copy_back(struct repairs *repairs) {
    static const enum ledger_task copies[] = {LEDGER_TASK_IMPORT, LEDGER_TASK_LOAD,
                                              LEDGER_TASK_RESTORE};
    const enum ledger_task copy =
        copies[prng_below(&repairs->sim->prng, sizeof(copies) / sizeof(*copies))];
    run_copier(repairs, LEDGER_TASK_PAUSE);
    repairs->accepts_damage = copy == LEDGER_TASK_LOAD; /* which needs an open name */
    run_copier(repairs, LEDGER_TASK_DROP);
    repairs->accepts_damage = false;
    /* An earlier snapshot would lack the freezes that have passed the pause since. */
    ASSERT_CMP(repairs->dropped_ts, >, 0);
    do_chore(repairs, CHORE_SNAPSHOT);
    repairs->dropped_ts = 0;
    run_copier(repairs, copy);
    if (repairs->task != LEDGER_TASK_LOAD) return;
    /* A load begins the ledger anew, so the drop is in force until a resume forgets it. */
    repairs->accepts_damage = true;
    pause_a_while(repairs);
    repairs->accepts_damage = false;
}

/* Only amounts, entries and indexes are harmed. Without other rows, a ledger may give a second
 * answer before it is repaired. */
static void choose_harms(struct repairs *repairs) {
    const struct ledger_snapshot *past = &repairs->snapshot;
    repairs->harms[0] =
        (struct txn_op){TXN_OP_PUT, .key = SLICE_LITERAL(ACCESS_LEDGER_PREFIX BOOKS_NAME "/notes")};
    repairs->harm_count = 1;
    for (size_t tries = 0; tries < past->count && repairs->harm_count < HARMS_MAX; tries++) {
        struct txn_op harm = {TXN_OP_DELETE,
                              .key = past->rows[prng_below(&repairs->sim->prng, past->count)].key};
        struct ledger_key key;
        if (ledger_key_decode(&repairs->arena, harm.key, &key) &&
            (key.row == LEDGER_ROW_TERMS || key.row > LEDGER_ROW_POSTED))
            continue;
        if (tries % 2)
            harm = (struct txn_op){TXN_OP_PUT, .key = harm.key, .value = SLICE_LITERAL("77")};
        repairs->harms[repairs->harm_count++] = harm;
    }
}

static void damage_and_repair(struct repairs *repairs) {
    do_chore(repairs, CHORE_SNAPSHOT);
    let_clients_work(repairs);
    choose_harms(repairs);
    do_chore(repairs, CHORE_DAMAGE);
    run_copier(repairs, sim_chance(repairs->sim, 500) ? LEDGER_TASK_GO_BACK : LEDGER_TASK_RESTORE);
}

static void import_and_discard(struct repairs *repairs) {
    struct drafter *drafter = repairs->drafter;
    for (unsigned round = 0; round < 2; round++) {
        drafter_import(drafter);
        await(repairs, drafter_is_idle, drafter);
        repairs->drafted = drafter_account(drafter);
        repairs->is_sealing = sim_chance(repairs->sim, 400);
        if (repairs->is_sealing) drafter_seal_one(drafter);
        run_copier(repairs, LEDGER_TASK_DISCARD);
        /* A killed run may have paused the ledger after the seal. */
        if (repairs->is_sealing) pause_a_while(repairs);
        await(repairs, drafter_is_idle, drafter);
        do_chore(repairs, CHORE_SNAPSHOT);
        drafter_judge(drafter, &repairs->snapshot);
    }
}

void repairs_run(struct repairs *repairs) {
    static void (*const procedures[])(struct repairs *) = {pause_a_while, drop_and_copy_back,
                                                           damage_and_repair, import_and_discard};
    struct sim *sim = repairs->sim;
    repairs->heal_us = sim->now_us + sim->options.hurt_us;
    do {
        let_clients_work(repairs);
        procedures[prng_below(&sim->prng, sizeof(procedures) / sizeof(*procedures))](repairs);
    } while (sim->hurting);
    pause_a_while(repairs); /* which checks the books */
    payers_stop(repairs->payers);
    do_chore(repairs, CHORE_SNAPSHOT);
}

/* ---- judging ---- */

/* The first markers of a pause and of a preparation precede their fences. A discard has none. */
static bool note_marker(void *ctx, const struct mvcc_change *change) {
    struct repairs *repairs = ctx;
    if (!slice_equal(change->key, MARKER)) return true;
    const enum ledger_marker_kind kind = ledger_marker_decode(change->version.value).kind;
    MEMORY_RESERVE(repairs->markers, repairs->marker_cap, repairs->marker_count + 1);
    repairs->markers[repairs->marker_count++] = (struct marker_version){
        change->version.commit_ts,
        change->version.kind != MVCC_DELETE && kind != LEDGER_MARKER_PAUSING &&
            kind != LEDGER_MARKER_PREPARING && kind != LEDGER_MARKER_DISCARD,
        kind == LEDGER_MARKER_PAUSED};
    return true;
}

/* The rule's one exception: a freeze writes the terms, a line of the history and its decision. */
static bool is_of_freeze(struct arena *arena, const struct mvcc_change *change) {
    const struct slice value = change->version.value;
    struct ledger_key key;
    struct ledger_terms terms;
    struct ledger_change_record line;
    struct ledger_decision decision;
    if (!ledger_key_decode(arena, change->key, &key)) return false;
    if (key.row == LEDGER_ROW_TERMS)
        return ledger_terms_decode(value, &terms) && terms.state == LEDGER_FROZEN;
    if (key.row == LEDGER_ROW_CHANGE)
        return ledger_change_decode(value, 0, &line) && line.what == LEDGER_CHANGED_STATE &&
               line.terms.state == LEDGER_FROZEN;
    return key.row == LEDGER_ROW_DECISION && ledger_decision_decode(value, &decision) &&
           decision.result == LEDGER_DONE;
}

static bool judge_change(void *ctx, const struct mvcc_change *change) {
    struct repairs *repairs = ctx;
    const uint64_t ts = change->version.commit_ts;
    struct marker_version newest = {0};
    for (size_t i = 0; i < repairs->marker_count; i++)
        if (repairs->markers[i].ts < ts && repairs->markers[i].ts > newest.ts)
            newest = repairs->markers[i];
    if (newest.takes_freezes && is_of_freeze(&repairs->arena, change)) return true;
    if (newest.is_at_rest && slice_has_prefix(change->key, MARKER) &&
        !idmap_get(&repairs->written, hash_of(change->key, change->version.value)))
        sim_broken(repairs->sim, RULE_PAUSED, "%.*s at %" PRIu64 ", paused since %" PRIu64,
                   LEDGER_SLICE(change->key), ts, newest.ts);
    return true;
}

static void read_disks(struct repairs *repairs, bool (*each)(void *, const struct mvcc_change *)) {
    struct sim *sim = repairs->sim;
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        const struct range_descriptor *range = &sim_replica_on(leader, range_id)->descriptor;
        const struct mvcc_reader reader = {.engine = leader->host.engine};
        struct mvcc_history part = {.start = slice_from_buf(&range->start),
                                    .end = slice_from_buf(&range->end),
                                    .until = MVCC_TS_MAX};
        struct mvcc_pace pace = {.steps_left = UINT64_MAX};
        ASSERT_CMP(mvcc_each_change(&reader, &part, each, repairs, &pace), ==, STATUS_OK);
        buf_done(&pace.resume);
    }
}

void repairs_judge(struct repairs *repairs) {
    read_disks(repairs, note_marker);
    read_disks(repairs, judge_change);
    payers_judge(repairs->payers, &repairs->snapshot);
}

/* ---- life ---- */

struct repairs *repairs_new(struct site *site) {
    static const struct site_job_kind kind = {"operator", start, tick, stop};
    struct repairs *repairs = MEMORY_NEW(struct repairs);
    repairs->sim = site->sim;
    repairs->payers = payers_start(site);
    repairs->drafter = drafter_new(site);
    repairs->job = (struct site_job){&kind, .life_us = UINT64_C(3) * SIM_SECOND_US,
                                     .pause_us = LOOK_US, .retired = true};
    site_add(site, &repairs->job);
    return repairs;
}

uint64_t repairs_free(struct repairs *repairs) {
    const uint64_t calls = payers_free(repairs->payers);
    drafter_free(repairs->drafter);
    ledger_snapshot_clear(&repairs->snapshot);
    router_cursor_done(&repairs->cursor);
    idmap_done(&repairs->written);
    arena_done(&repairs->arena);
    memory_free(repairs->markers);
    memory_free(repairs);
    return calls;
}
