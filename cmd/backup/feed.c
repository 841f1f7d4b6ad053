/* The group `flotilla feed`, with `list` and `drop`, which each ask placement one question. */
#include "cmd/backup/feed.h"

#include <stdio.h>

#include "base/table.h"
#include "cmd/admin/admin.h"
#include "cmd/moment.h"
#include "layers/backup/control.h"
#include "layers/backup/feed/definition.h"
#include "program/key_form.h"
#include "storage/mvcc.h"

#define RETRY_US 200000u

struct options {
    struct job_options job;
    struct config_list name;
    struct key_form form;
    bool json, yes, forget;
};

struct question {
    struct job *job;
    const struct options *options;
    struct control_request request;
    struct history_hold *sought; /* a list fills in its generation instead of being printed */
    bool answered;
    enum status status;
};

/* ---- what is printed ---- */

struct listed_feed {
    struct slice name;
    struct backup_feed_definition definition;
    const char *state;
    uint64_t resolved_ts, lag_ms;
};

static bool describe(const struct history_hold *hold, uint64_t now_ts,
                     struct listed_feed *ret_feed) {
    const struct slice prefix = SLICE_LITERAL(BACKUP_FEED_HOLD_PREFIX);
    if (hold->kind != HISTORY_HOLD_FEED || !slice_has_prefix(hold->name, prefix)) return false;
    *ret_feed = (struct listed_feed){
        .name = slice_make(hold->name.data + prefix.len, hold->name.len - prefix.len),
        .state = hold->progress_ts > 0 ? "active" : "starting",
        .resolved_ts = hold->progress_ts,
        .lag_ms = now_ts > hold->ts ? (now_ts - hold->ts) >> MVCC_TS_COUNTER_BITS : 0};
    if (!backup_feed_definition_decode(hold->note, &ret_feed->definition))
        ret_feed->state = "unknown";
    if (history_hold_is_broken_feed(hold)) ret_feed->state = "broken";
    if (hold->state != HISTORY_HOLD_ACTIVE) ret_feed->state = "expired";
    if (history_hold_is_dropped_feed(hold)) {
        ret_feed->state = "dropped";
        ret_feed->lag_ms = 0;
    }
    return true;
}

static void add_json(cJSON *feeds, const struct listed_feed *feed) {
    cJSON *object = json_add_object(feeds, NULL);
    json_add_escaped(object, "name", feed->name);
    json_add_text(object, "state", feed->state);
    json_add_bytes(object, "prefix", feed->definition.prefix, false);
    json_add_bytes(object, "sink", feed->definition.sink, false);
    json_add_bool(object, "ordered", feed->definition.ordered);
    json_add_bool(object, "previous", feed->definition.previous);
    json_add_bool(object, "scan", feed->definition.scan);
    json_add_known(object, "resolved", feed->resolved_ts > 0 ? feed->resolved_ts : UINT64_MAX);
    json_add_u64(object, "lag_ms", feed->lag_ms);
}

static void add_row(struct table *table, const struct listed_feed *feed, struct key_form form) {
    const struct utc_text resolved = moment_format(feed->resolved_ts);
    table_add(table, feed->name);
    table_add(table, slice_from_text(feed->state));
    key_form_add_cell(form, table, feed->definition.prefix);
    table_add(table, slice_from_text(feed->resolved_ts > 0 ? resolved.text : "-"));
    table_add_number(table, feed->lag_ms / 1000);
    table_add(table, feed->definition.sink);
}

static void print_json(const struct control_reply *reply) {
    cJSON *object = json_object(), *feeds = json_add_array(object, "feeds");
    struct listed_feed feed;
    for (uint32_t i = 0; i < reply->hold_count; i++)
        if (describe(&reply->holds[i], reply->facts.now_ts, &feed)) add_json(feeds, &feed);
    common_print_json_take(object);
}

static void print_table(const struct control_reply *reply, struct key_form form) {
    const struct table_column columns[] = {{"FEED", TABLE_TEXT},
                                           {"STATE", TABLE_TEXT},
                                           {"PREFIX", key_form_column(form)},
                                           {"RESOLVED", TABLE_TEXT},
                                           {"LAG (s)", TABLE_NUMBER},
                                           {"SINK", TABLE_TEXT},
                                           {0}};
    struct table table = {.columns = columns};
    struct listed_feed feed;
    for (uint32_t i = 0; i < reply->hold_count; i++)
        if (describe(&reply->holds[i], reply->facts.now_ts, &feed)) add_row(&table, &feed, form);
    struct buf out = {0};
    table_print_take(&table, &out);
    printf("%s", out.len > 0 ? buf_text(&out) : "no feeds; `flotilla feed run` creates one\n");
    buf_done(&out);
}

/* ---- asking ---- */

static enum status find_generation(const struct control_reply *reply, struct history_hold *sought) {
    for (uint32_t i = 0; i < reply->hold_count; i++) {
        if (!slice_equal(reply->holds[i].name, sought->name)) continue;
        sought->generation = reply->holds[i].generation;
        return STATUS_OK;
    }
    return STATUS_NOT_FOUND;
}

static void on_reply(void *ctx, const struct control_reply *reply) {
    struct question *question = ctx;
    /* An attempt without an answer may have dropped it. */
    const bool dropped = reply->status == STATUS_NOT_FOUND && control_may_pass(question->status);
    question->answered = true;
    question->status = dropped ? STATUS_OK : reply->status;
    if (question->status == STATUS_OK && question->sought)
        question->status = find_generation(reply, question->sought);
    const bool prints = question->request.op == CONTROL_LIST && !question->sought;
    buf_clear(&question->job->error);
    const bool is_partial = question->request.op == CONTROL_LIST && reply->others_left_out;
    if (prints && is_partial)
        common_complain_text(question->job->command, "other users' feeds are left out; listing "
                                                     "them needs `monitor` on the whole cluster");
    if (question->status == STATUS_NOT_FOUND && is_partial)
        buf_printf(&question->job->error, "you have no such feed, and may not see those of other "
                                          "users; see `flotilla feed list`");
    else if (question->status == STATUS_NOT_FOUND)
        buf_printf(&question->job->error, "there is no such feed; see `flotilla feed list`");
    else if (question->status == STATUS_MISMATCH)
        buf_printf(&question->job->error, "a process has just taken the feed over; try again");
    else if (question->status != STATUS_OK)
        buf_append(&question->job->error, reply->text);
    else if (prints && question->options->json)
        print_json(reply);
    else if (prints)
        print_table(reply, question->options->form);
}

static int ask(struct job *job, const struct options *options, struct control_request request,
               struct history_hold *sought) {
    rpc_loop_pause(job->loop, 0); /* the loop's clock stands still during a confirmation */
    const uint64_t deadline_us = rpc_loop_now_us(job->loop) + options->job.timeout_ms * 1000;
    struct question question = {
        .job = job, .options = options, .request = request, .sought = sought};
    for (;;) {
        question.answered = false;
        job->control->call(job->control, &request, on_reply, &question);
        rpc_loop_wait(job->loop, &question.answered);
        if (question.status == STATUS_OK) return CMD_OK;
        if (!control_may_pass(question.status)) return CMD_FAILED;
        if (rpc_loop_now_us(job->loop) >= deadline_us)
            return request.op == CONTROL_LIST ? CMD_UNAVAILABLE : CMD_UNKNOWN;
        rpc_loop_pause(job->loop, RETRY_US);
    }
}

static int list_feeds(struct job *job, void *values) {
    const int exit_code = job_connect(job);
    if (exit_code != CMD_OK) return exit_code;
    return ask(job, values, (struct control_request){.op = CONTROL_LIST}, NULL);
}

static int end_hold(struct job *job, const struct options *options, struct slice name) {
    const struct control_request list = {.op = CONTROL_LIST};
    struct control_request end = {.op = options->forget ? CONTROL_DROP : CONTROL_RELEASE,
                                  .hold = {.name = name, .kind = HISTORY_HOLD_FEED}};
    int exit_code = ask(job, options, list, &end.hold);
    if (exit_code != CMD_OK) return exit_code;
    if (!confirm(job->command, options->yes, "feed %s will lose its position",
                 options->name.items[0].text))
        return CMD_FAILED;
    /* A supervisor may have restarted the feed while the user was deciding. */
    exit_code = ask(job, options, list, &end.hold);
    return exit_code == CMD_OK ? ask(job, options, end, NULL) : exit_code;
}

static int drop_feed(struct job *job, void *values) {
    const struct options *options = values;
    const char *name = options->name.items[0].text;
    int exit_code = feed_check_name(name, &job->error) ? job_connect(job) : CMD_USAGE;
    if (exit_code != CMD_OK) return exit_code;
    struct buf hold = {0};
    buf_printf(&hold, BACKUP_FEED_HOLD_PREFIX "%s", name);
    exit_code = end_hold(job, options, slice_from_buf(&hold));
    buf_done(&hold);
    if (exit_code == CMD_OK)
        printf("dropped feed %s%s\n", name,
               options->forget ? "" : "; to use its name again, drop it with --forget");
    return exit_code;
}

/* ---- the commands ---- */

static const struct config_option list_options[] = {
    KEY_FORM_TUPLE(struct options, form),
    OPTION_OF(struct options, "json", CONFIG_BOOL, json, "false", "", 0, 0,
              "print the result as JSON"),
    JOB_CLUSTER_OPTIONS(struct options),
};

static const struct config_option drop_options[] = {
    OPTION_OF(struct options, "yes", CONFIG_BOOL, yes, "false", "", 0, 0,
              "do not ask for confirmation", .flag_only = true),
    OPTION_OF(struct options, "forget", CONFIG_BOOL, forget, "false", "", 0, 0,
              "also free the name, so that `feed run` can create a new feed with it",
              .flag_only = true),
    JOB_CLUSTER_OPTIONS(struct options),
};

static const struct config_table list_table = {
    .command = "feed list",
    .synopsis =
        "Lists the feeds, with their last resolved mark and how far it trails the present. "
        "A feed whose process has stopped stays active, and its lag grows, until it expires. "
        "A broken feed cannot go on, as after an unsafe recovery, and must be replaced.",
    .examples = "  flotilla feed list\n",
    TABLE_OPTIONS(list_options),
};

static const struct config_table drop_table = {
    .command = "feed drop",
    .synopsis = "Removes a feed, so that the cluster keeps no more history for it. A process that "
                "runs the feed stops. The sink is left as it is. The name stays reserved unless "
                "you add --forget, so that a restarted process cannot skip changes.",
    .examples = "  flotilla feed drop audit --yes\n",
    TABLE_OPTIONS(drop_options),
    FEED_NAME_OPERAND(struct options),
};

static int cmd_ask(const struct command_args *args) {
    struct options options = {0};
    return job_main(args, &options, &options.job,
                    args->table == &list_table ? list_feeds : drop_feed);
}

static const struct command command_feed_list = {
    .name = "list", .help = "list the feeds and their lag", .run = cmd_ask, .table = &list_table};
static const struct command command_feed_drop = {
    .name = "drop", .help = "remove a feed", .run = cmd_ask, .table = &drop_table};

static const struct command *const feed_parts[] = {&command_feed_run, &command_feed_list,
                                                   &command_feed_drop, NULL};

const struct command command_feed = {
    .name = "feed", .help = "deliver changes to files, S3 or Kafka", .parts = feed_parts};
