#include "cmd/backup/upkeep.h"

#include "cmd/moment.h"

void upkeep_answer(void *ctx, enum status status, const char *error) {
    struct upkeep *upkeep = ctx;
    upkeep->answered = true;
    upkeep->status = status;
    if (status != STATUS_OK) buf_printf(&upkeep->job->error, "%s", error);
}

static uint64_t tick(void *ctx, uint64_t now_us) {
    struct upkeep *upkeep = ctx;
    if (upkeep->each_turn) upkeep->each_turn(upkeep->ctx);
    if (upkeep->job->signals > 0 && !upkeep->answered)
        upkeep_answer(upkeep, STATUS_SHUTDOWN, "interrupted; it is safe to run it again");
    return upkeep->answered ? JOB_DONE : UINT64_MAX;
}

int upkeep_wait(struct upkeep *upkeep) {
    upkeep->answered = false;
    job_run(upkeep->job, tick, upkeep);
    return upkeep->status == STATUS_OK ? CMD_OK : CMD_FAILED;
}

int upkeep_open(struct upkeep *upkeep) {
    struct job *job = upkeep->job;
    /* Even a prune creates nothing, and the agent has probed the target. */
    int exit_code = job_open_target(job, false);
    if (exit_code != CMD_OK) return exit_code;
    upkeep->archive = job_archive_new(job);
    backup_archive_open(upkeep->archive, upkeep_answer, upkeep);
    exit_code = upkeep_wait(upkeep);
    if (exit_code != CMD_OK || backup_archive_catalog(upkeep->archive)->last_manifest > 0)
        return exit_code;
    buf_printf(&job->error, "there is no backup at %s; --from takes what `backup run` had as --to",
               job->options->url);
    return CMD_FAILED;
}

void upkeep_add_moment(cJSON *object, const char *name, uint64_t ts) {
    struct utc_text time = moment_format(ts);
    struct buf version_name = {0};
    buf_printf(&version_name, "%s_version", name);
    json_add_text(object, name, ts ? time.text : NULL);
    json_add_known(object, buf_text(&version_name), ts ? ts : UINT64_MAX);
    buf_done(&version_name);
}
