#include "cmd/backup/uncovered.h"

#include <inttypes.h>

#include "base/memory.h"
#include "cmd/moment.h"
#include "layers/backup/agent/hold.h"

struct question {
    struct job *job;
    const struct backup_catalog *catalog;
    uint64_t ts;
    const char *advice; /* NULL until placement has answered */
};

static const char *advice_from(const struct question *question, const struct control_reply *list) {
    if (list->status == STATUS_OK && question->ts > list->facts.now_ts)
        return "That moment is in the future";
    if (list->status != STATUS_OK || list->facts.cluster_id != question->catalog->cluster_id)
        return "If the original cluster still has its history, one more `flotilla backup run` "
               "there covers the moment";
    const struct history_hold *hold = backup_hold_find(question->catalog, list);
    if (!hold || !backup_hold_would_cover(question->catalog, list, question->ts))
        return "The cluster has not kept the changes since then for this backup";
    if (hold->kind == HISTORY_HOLD_CONTINUOUS_BACKUP)
        return "The cluster still has the changes: wait for the next interval of `flotilla backup "
               "run --continuous`, or start it if it has stopped, and then restore again";
    return "The cluster still has the changes: store them now with one more `flotilla backup run "
           "--keep-history` to this location, and then restore again";
}

static void on_listed(void *ctx, const struct control_reply *reply) {
    struct question *question = ctx;
    question->advice = advice_from(question, reply);
}

static uint64_t tick(void *ctx, uint64_t now_us) {
    const struct question *question = ctx;
    return question->advice || question->job->signals > 0 ? JOB_DONE : UINT64_MAX;
}

static void advise(struct job *job, const struct backup_catalog *catalog, uint64_t ts) {
    struct question question = {job, catalog, ts};
    const struct control_request list = {.op = CONTROL_LIST};
    job->control->call(job->control, &list, on_listed, &question);
    job_run(job, tick, &question);
    job->control->cancel(job->control, &question);
    if (question.advice) buf_printf(&job->error, ". %s", question.advice);
}

static void suggest_moment(struct buf *error, const char *side, uint64_t ts) {
    buf_printf(error, "; the nearest %s it is %s (--at %" PRIu64 ")", side, moment_format(ts).text,
               ts);
}

/* The time in UTC reveals a mistake about the zone. */
void uncovered_explain(struct job *job, struct backup_archive *archive, uint64_t ts) {
    const struct backup_catalog *catalog = backup_archive_catalog(archive);
    struct buf *error = &job->error;
    struct backup_windows windows = backup_catalog_windows(catalog);
    size_t next = 0;
    while (next < windows.count && windows.items[next].last_ts < ts)
        next++;
    buf_printf(error, ", %s", moment_format(ts).text);
    if (next > 0) suggest_moment(error, "before", windows.items[next - 1].last_ts);
    if (next < windows.count)
        suggest_moment(error, "after", windows.items[next].first_ts);
    else if (!backup_archive_damage(archive)) /* after which a run leaves a gap */
        advise(job, catalog, ts);
    buf_printf(error, ". `flotilla backup list` shows all that can be restored");
    memory_free(windows.items);
}
