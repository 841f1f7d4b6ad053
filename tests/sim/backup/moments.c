/* There are too many moments to plan each. But a plan must have each key's state at its base, and
 * every later row with its true timestamp. That settles all moments down to the plan's newest base,
 * and the next plan is made just below that. */
#include "tests/sim/backup/moments.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "layers/backup/archive/names.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/plan.h"
#include "tests/sim/backup/survey.h"

#define RULE_INTACT "a backup is intact at every moment"
#define RULE_RECORD_MISSING "a backup has the record of each request that was done"
#define RULE_REFUSAL_MISSING "a backup has the record of each request that was refused"
#define RULE_SPARED "verify names the newest moment that survives damage"
#define DAMAGE_TRIALS 3

struct judge {
    struct sim *sim;
    const struct ledger *ledger;
    const struct model *model;
    /* ---- of the copy that is read ---- */
    struct memory_objects *target;
    struct backup_archive *archive;
    bool answered;
    enum status status;
    bool damaged; /* CORRUPTION is then an answer */
    /* ---- of the copy before ---- */
    struct backup_windows windows;
};

struct content {
    struct backup_plan plan;
    struct survey survey;
};

static void on_done(void *ctx, enum status status, const char *error) {
    struct judge *judge = ctx;
    judge->status = status;
    if (status != STATUS_OK && !(judge->damaged && status == STATUS_CORRUPTION))
        sim_broken(judge->sim, RULE_INTACT, "%s", error);
    judge->answered = true;
}

static void serve(struct judge *judge) {
    if (!judge->target->calls) sim_broken(judge->sim, RULE_INTACT, "a reader waits for nothing");
    (void)memory_objects_tick(judge->target, 0); /* all calls are due at once */
}

static void await_answer(struct judge *judge) {
    while (!judge->answered)
        serve(judge);
    judge->answered = false;
}

/* ---- one plan ---- */

static void add_piece(struct judge *judge, struct content *content,
                      const struct backup_piece *piece) {
    struct backup_piece_reader *reader =
        backup_piece_reader_new(judge->archive, piece, &(struct backup_read_options){0});
    struct range_export_row row;
    enum backup_read state;
    while ((state = backup_piece_reader_next(reader, &row)) != BACKUP_READ_END) {
        if (state == BACKUP_READ_FAILED)
            sim_broken(judge->sim, RULE_INTACT, "%s", backup_piece_reader_error(reader));
        if (state == BACKUP_READ_WAIT) serve(judge);
        if (state == BACKUP_READ_ROW && backup_plan_wants(&content->plan, piece, row.key, row.ts))
            survey_add_exported(&content->survey, &row);
    }
    backup_piece_reader_free(reader);
}

static void require_versions(const struct model *model, const struct content *content) {
    for (uint32_t i = 0; i < model->count && model->versions[i].ts <= content->plan.at_ts; i++) {
        const struct model_version *version = &model->versions[i];
        uint64_t base_ts = backup_chains_find(&content->plan.chains, version->key)->base_ts;
        if (version->ts > base_ts || model_is_visible(version, base_ts))
            survey_require(&content->survey, version);
        else if (version->next_ts <= base_ts)
            survey_forbid(&content->survey, version);
    }
}

static void require_records(const struct judge *judge, const struct content *content) {
    for (uint32_t i = 0; i < judge->ledger->count; i++) {
        const struct ledger_request *request = judge->ledger->requests[i];
        if (model_record_at(request, content->plan.at_ts) == MODEL_PRESENT)
            survey_require_record(&content->survey, request,
                                  request->first.commit_ts ? RULE_RECORD_MISSING
                                                           : RULE_REFUSAL_MISSING);
    }
}

/* Returns the oldest moment that this settles; 0 if damage prevents a plan. */
static uint64_t judge_plan(struct judge *judge, uint64_t at_ts) {
    struct content content = {
        .survey = {judge->ledger, judge->model, at_ts, "every restorable moment equals the model"}};
    uint64_t base_ts = 0;
    struct backup_plan_check check = {0};
    backup_archive_plan_intact(judge->archive, at_ts, judge->damaged ? &check : NULL, &content.plan,
                               on_done, judge);
    await_answer(judge);
    buf_done(&check.found.problems);
    if (judge->status != STATUS_OK) return 0;
    for (size_t i = 0; i < content.plan.piece_count; i++)
        add_piece(judge, &content, &content.plan.pieces[i]);
    require_versions(judge->model, &content);
    require_records(judge, &content);
    for (size_t i = 0; i < content.plan.chains.count; i++)
        base_ts = max_u64(base_ts, content.plan.chains.items[i].base_ts);
    backup_plan_done(&content.plan);
    judge->sim->life.plans_checked++;
    ASSERT(base_ts > 0 && base_ts <= at_ts);
    return base_ts;
}

/* ---- one copy ---- */

static bool covers(const struct backup_windows *windows, struct backup_window wanted) {
    for (size_t i = 0; i < windows->count; i++)
        if (windows->items[i].first_ts <= wanted.first_ts &&
            wanted.last_ts <= windows->items[i].last_ts)
            return true;
    return false;
}

/* Of the moments that the copy before had, only the oldest is read again: a prune ends there. */
static void judge_window(struct judge *judge, struct backup_window window) {
    while (window.first_ts <= window.last_ts) {
        if (covers(&judge->windows, window)) window.last_ts = window.first_ts;
        window.last_ts = judge_plan(judge, window.last_ts) - 1;
    }
}

static void judge_promises(const struct judge *judge, const struct agents_copy *copy,
                           const struct backup_windows *windows) {
    uint64_t newest_ts = windows->count ? windows->items[windows->count - 1].last_ts : 0;
    if (newest_ts < copy->claimed_ts)
        sim_broken(judge->sim, "a moment that an agent reports is restorable",
                   "the newest is %" PRIu64 ", not %" PRIu64, newest_ts, copy->claimed_ts);
    for (size_t i = 0; i < judge->windows.count; i++) {
        struct backup_window kept = judge->windows.items[i];
        kept.first_ts = max_u64(kept.first_ts, copy->keep_ts);
        if (kept.first_ts <= kept.last_ts && !covers(windows, kept))
            sim_broken(judge->sim, "a prune keeps the moments that it promises",
                       "not all from %" PRIu64 " to %" PRIu64, kept.first_ts, kept.last_ts);
    }
}

static void judge_copy(struct judge *judge, const struct agents_copy *copy,
                       struct backup_archive_config config) {
    judge->target = copy->target;
    config.objects = &copy->target->objects;
    judge->archive = backup_archive_new(&config);
    backup_archive_open(judge->archive, on_done, judge);
    await_answer(judge);
    const struct backup_catalog *catalog = backup_archive_catalog(judge->archive);
    struct backup_windows windows = backup_catalog_windows(catalog);
    judge->sim->life.manifests = catalog->last_manifest;
    judge_promises(judge, copy, &windows);
    for (size_t i = 0; i < windows.count; i++)
        judge_window(judge, windows.items[i]);
    if (catalog->last_manifest > 0) {
        struct backup_verify verify = {0};
        backup_archive_verify(judge->archive, &verify, on_done, judge);
        await_answer(judge);
        buf_done(&verify.problems);
    }
    backup_archive_free(judge->archive);
    memory_free(judge->windows.items);
    judge->windows = windows;
}

/* ---- damage ---- */

/* A piece that the moment uses, and often a base. Its name is empty if there is none. */
static struct backup_name draw_piece(struct judge *judge, uint64_t at_ts) {
    struct backup_plan plan = {0};
    struct backup_name name = {""};
    backup_archive_plan_intact(judge->archive, at_ts, NULL, &plan, on_done, judge);
    await_answer(judge);
    for (int i = 0; i < 2 && plan.piece_count > 0; i++) {
        const struct backup_piece *piece =
            &plan.pieces[prng_below(&judge->sim->prng, plan.piece_count)];
        name = backup_piece_name(piece->writer, piece->id);
        if (piece->coverage.after_ts == 0) break;
    }
    backup_plan_done(&plan);
    return name;
}

static uint64_t newest_intact(struct judge *judge) {
    struct backup_verify verify = {0};
    backup_archive_verify(judge->archive, &verify, on_done, judge);
    await_answer(judge);
    buf_done(&verify.problems);
    if (judge->status != STATUS_OK) return verify.spared_ts;
    return backup_catalog_newest_moment(backup_archive_catalog(judge->archive));
}

/* Returns whether the moment has survived. */
static bool judge_remains(struct judge *judge, uint64_t at_ts) {
    bool survives = judge_plan(judge, at_ts) > 0;
    uint64_t spared_ts = newest_intact(judge);
    if ((survives && spared_ts < at_ts) || (spared_ts > 0 && judge_plan(judge, spared_ts) == 0))
        sim_broken(judge->sim, RULE_SPARED, "it names %" PRIu64, spared_ts);
    struct backup_prune prune = {.keep_ts = at_ts};
    backup_archive_prune(judge->archive, &prune, on_done, judge);
    await_answer(judge);
    if (newest_intact(judge) != spared_ts || (survives && judge_plan(judge, at_ts) == 0))
        sim_broken(judge->sim, "a prune keeps the only good copy",
                   "%" PRIu64 " or %" PRIu64 " is lost", at_ts, spared_ts);
    return survives;
}

/* Damages one piece in a copy of the moment's target. Returns its name if the moment survives. */
static struct backup_name judge_damage(struct judge *judge, struct moment moment,
                                       struct backup_archive_config config) {
    judge->damaged = true;
    judge->target = memory_objects_copy(moment.target);
    config.objects = &judge->target->objects;
    config.entropy[0] = prng_next(&judge->sim->prng);
    judge->archive = backup_archive_new(&config);
    struct backup_name name = draw_piece(judge, moment.ts);
    if (name.text[0]) site_damage(&judge->sim->prng, judge->target, name.text);
    bool survives = judge_remains(judge, moment.ts);
    backup_archive_free(judge->archive);
    memory_objects_free(judge->target);
    return survives ? name : (struct backup_name){""};
}

/* ---- the moment to restore ---- */

/* Mostly a commit or the moment before one, else an end of a window. */
static uint64_t draw_moment(const struct judge *judge) {
    struct prng *prng = &judge->sim->prng;
    for (int i = 0; i < 4 && judge->model->count > 0; i++) {
        uint64_t ts = judge->model->versions[prng_below(prng, judge->model->count)].ts;
        ts -= prng_below(prng, 2);
        if (covers(&judge->windows, (struct backup_window){ts, ts})) return ts;
    }
    struct backup_window window = judge->windows.items[prng_below(prng, judge->windows.count)];
    return prng_below(prng, 2) ? window.first_ts : window.last_ts;
}

struct moment moments_judge(const struct agents *agents, const struct ledger *ledger,
                            const struct model *model) {
    struct judge judge = {.sim = ledger->sim, .ledger = ledger, .model = model};
    struct moment drawn = {0};
    for (uint32_t i = 0; i < agents->copy_count; i++) {
        judge_copy(&judge, &agents->copies[i], agents->main.job.site->archive_config);
        if (judge.windows.count > 0 && (!drawn.target || sim_chance(judge.sim, 600)))
            drawn = (struct moment){judge.target, draw_moment(&judge),
                                    judge.windows.items[judge.windows.count - 1].last_ts};
    }
    /* A sharer that was left behind may report a gap, so their rule is checked here. */
    if (agents->has_sharers && agents->config.keeps_history && !agents->has_rival &&
        judge.windows.count > 1)
        sim_broken(judge.sim, "a backup holds the history that it needs", "a gap after %" PRIu64,
                   judge.windows.items[0].last_ts);
    memory_free(judge.windows.items);
    ASSERT(drawn.target);
    const struct backup_archive_config config = agents->main.job.site->archive_config;
    const struct moment newest = {drawn.target, drawn.newest_ts}; /* a prune removes most for it */
    for (int i = 0; i < DAMAGE_TRIALS; i++)
        judge_damage(&judge, newest, config);
    const struct backup_name spare = judge_damage(&judge, drawn, config);
    if (spare.text[0]) {
        sim_note(judge.sim, "%s is damaged before the restore", spare.text);
        site_damage(&judge.sim->prng, drawn.target, spare.text);
    }
    return drawn;
}
