#include "cmd/backup/recorded.h"

#include "base/assert.h"
#include "cmd/moment.h"
#include "layers/backup/agent/hold.h"

#define RETRY_US 200000U

struct question {
    bool answered;
    enum status status;
    struct buf *answer, *error;
};

static void note_answer(struct question *question, enum status status, struct slice text) {
    question->answered = true;
    question->status = status;
    buf_assign(question->error, status == STATUS_OK ? SLICE_EMPTY : text);
}

static int ask(struct job *job, void (*send)(struct job *, struct question *), struct buf *answer) {
    const uint64_t deadline_us = rpc_loop_now_us(job->loop) + job->patience_us;
    for (;;) {
        struct question question = {.answer = answer, .error = &job->error};
        send(job, &question);
        rpc_loop_wait(job->loop, &question.answered);
        if (question.status == STATUS_OK) return CMD_OK;
        if (!control_may_pass(question.status) || rpc_loop_now_us(job->loop) >= deadline_us)
            return CMD_FAILED;
        rpc_loop_pause(job->loop, RETRY_US);
    }
}

/* A cluster from before backups has no records. */
static void on_listed(void *ctx, const struct control_reply *reply) {
    struct question *question = ctx;
    note_answer(question, reply->status == STATUS_UNSUPPORTED ? STATUS_OK : reply->status,
                reply->text);
    if (reply->status == STATUS_OK) control_reply_encode(question->answer, reply);
}

static void send_list(struct job *job, struct question *question) {
    job->control->call(job->control, &(struct control_request){.op = CONTROL_LIST}, on_listed,
                       question);
}

int recorded_ask(struct job *job, struct buf *list) {
    return ask(job, send_list, list);
}

uint64_t recorded_moment(const struct buf *list, const struct backup_catalog *catalog) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply reply;
    if (list->len == 0) return 0;
    ASSERT(control_reply_decode(slice_from_buf(list), holds, &reply) == STATUS_OK);
    const struct history_hold *hold = backup_hold_find(catalog, &reply);
    return hold && reply.facts.cluster_id == catalog->cluster_id ? hold->progress_ts : 0;
}

bool recorded_is_same_cluster(const struct buf *list, const struct backup_catalog *catalog) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply reply;
    if (list->len == 0) return false;
    ASSERT(control_reply_decode(slice_from_buf(list), holds, &reply) == STATUS_OK);
    return reply.facts.cluster_id == catalog->cluster_id;
}

bool recorded_is_lost(uint64_t recorded_ts, const struct backup_catalog *catalog, struct buf *out) {
    const uint64_t newest_ts = backup_catalog_newest_moment(catalog);
    if (newest_ts == 0 || newest_ts >= recorded_ts) return false;
    buf_printf(
        out,
        "the backup lacks its newest files: it ends at %s, but the cluster has stored it up to %s",
        moment_format(newest_ts).text, moment_format(recorded_ts).text);
    return true;
}
