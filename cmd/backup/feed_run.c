/* `flotilla feed run`: a feed on real ports, and what it tells the user. */
#include <inttypes.h>

#include "base/clock.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "base/telemetry/log_output.h"
#include "cmd/backup/feed.h"
#include "cmd/cli/progress.h"
#include "cmd/kv/kv.h"
#include "cmd/moment.h"
#include "layers/backup/feed/feed.h"
#include "layers/backup/feed/files.h"
#include "layers/backup/io/sink/kafka.h"
#include "layers/backup/io/sink/output.h"
#include "layers/ledger/rows/keys.h"
#include "program/key_form.h"

#define COMMAND "feed run"
#define BATCH_BYTES (4u << 20)
#define RETRY_US 250000u
#define QUIET_STOP_US 1000000U
#define STREAM_INTERVAL_MS 1000u
#define FILES_INTERVAL_MS 10000u

struct feed_options {
    struct job_options job;
    uint64_t broken_exit_code;
    struct config_list name;
    char *prefix, *ledger, *after, *kafka_config_file;
    struct key_form form;
    bool ordered, previous, scan, once, new_sink, share_files;
    uint64_t interval_ms, expire_after_s;
};

#define OPTION(...) OPTION_OF(struct feed_options, __VA_ARGS__)
#define FLAG(name, field, help) OPTION(name, CONFIG_BOOL, field, "false", "", 0, 0, help)

static const struct config_option feed_options[] = {
    JOB_OPTION(struct feed_options, "to", CONFIG_TEXT, url, NULL,
               "the sink: - for standard output, a directory, s3://BUCKET/PATH or "
               "kafka://HOST:PORT/TOPIC"),
    OPTION("prefix", CONFIG_TEXT, prefix, "", "", 0, 0, "only keys with this prefix"),
    OPTION("ledger", CONFIG_TEXT, ledger, "", "", 0, 0,
           "only this ledger, with its accounts, transfers and entries as fields"),
    FLAG("scan", scan, "begin a new feed with the existing keys"),
    FLAG("ordered", ordered, "deliver whole transactions, in commit order"),
    FLAG("previous", previous, "add the version and value that each change replaces"),
    FLAG("hex", form.hex, "read --prefix, and write keys and values, in hexadecimal"),
    KEY_FORM_OPTIONS(struct feed_options, form),
    OPTION("after", CONFIG_TEXT, after, "", "", 0, 0,
           "begin a new feed after this version or time instead of now; an existing feed continues "
           "from its position"),
    FLAG("once", once, "deliver the changes up to now, then exit"),
    OPTION("new-sink", CONFIG_BOOL, new_sink, "false", "", 0, 0,
           "let an existing feed continue in another sink", .flag_only = true),
    OPTION("share-files", CONFIG_BOOL, share_files, "false", "", 0, 0,
           "let other accounts read the files in a directory, as far as the umask allows",
           .flag_only = true),
    OPTION("interval", CONFIG_U64, interval_ms, CONFIG_AUTO, "ms", 10, 3600000,
           "how often to write a resolved mark and store the position; auto: 10 s for files and "
           "S3, otherwise 1 s"),
    OPTION("expire-after", CONFIG_U64, expire_after_s, "86400", "s", 1,
           HISTORY_HOLD_LIFETIME_MS_MAX / 1000,
           "the cluster stops keeping history for a feed that has not advanced for this long"),
    OPTION("kafka-config-file", CONFIG_PATH, kafka_config_file, "", "", 0, 0,
           "a file of librdkafka properties, such as those for TLS and SASL"),
    JOB_S3_OPTIONS(struct feed_options),
    OPTION("broken-exit-code", CONFIG_U64, broken_exit_code, "1", "", 1, 125,
           "exit with this code if an unsafe recovery may have undone delivered changes"),
    JOB_CLUSTER_OPTIONS(struct feed_options),
};

static const struct config_table feed_table = {
    .command = COMMAND,
    .synopsis =
        "Delivers every change to a sink as a line of JSON, at least once, and in order for each "
        "key. A resolved mark says that all changes up to its version have been delivered. The "
        "first run creates the feed. The cluster stores its position and keeps the history after "
        "it, so the same command continues where it stopped, on any machine. Remove a feed that "
        "you no longer need with `flotilla feed drop`.",
    .examples = "  flotilla feed run audit --prefix account/ --to -\n"
                "  flotilla feed run lake --scan --to /mnt/feeds/lake\n"
                "  flotilla feed run ledger --ordered --to kafka://kafka1:9092/ledger\n",
    TABLE_OPTIONS(feed_options),
    FEED_NAME_OPERAND(struct feed_options),
};

struct run {
    struct job *job;
    const struct feed_options *options;
    struct backup_url url;
    struct buf prefix, sink_name, sink_id;
    struct backup_feed_config config;
    struct backup_feed *feed;
    const struct backup_writer *writer; /* of the sink, unless that is files */
    struct progress progress;           /* of the scan */
    bool announced, told_of_wait;
    uint64_t signalled_us; /* 0: no signal has come */
};

bool feed_check_name(const char *name, struct buf *error) {
    const struct slice text = slice_from_text(name);
    if (text.len > 0 && text.len <= BACKUP_FEED_NAME_BYTES_MAX && backup_url_is_plain(text, "._-"))
        return true;
    buf_printf(error, "a feed's name must have 1 to %u letters, digits and characters of ._-",
               BACKUP_FEED_NAME_BYTES_MAX);
    return false;
}

static bool writes_files(const struct run *run) {
    return run->url.kind == BACKUP_URL_DIRECTORY || run->url.kind == BACKUP_URL_S3;
}

static uint64_t interval_ms(const struct run *run) {
    if (run->options->interval_ms > 0) return run->options->interval_ms;
    return writes_files(run) ? FILES_INTERVAL_MS : STREAM_INTERVAL_MS;
}

/* These two return what is wrong, or NULL. */
static const char *parse_ledger(struct run *run) {
    const struct feed_options *options = run->options;
    if (*options->prefix || options->form.hex || options->previous)
        return "--ledger takes no --prefix, --hex or --previous";
    if (!ledger_name_is_valid(slice_from_text(options->ledger)))
        return "--ledger takes a ledger's name, which has 1 to 64 letters, digits and . - _ @";
    buf_printf(&run->prefix, ACCESS_LEDGER_PREFIX "%s/", options->ledger);
    return NULL;
}

static const char *parse_sink_and_prefix(struct run *run) {
    const struct feed_options *options = run->options;
    const char *problem = backup_url_parse(options->job.url, &run->url);
    if (problem) return problem;
    if (*options->kafka_config_file && run->url.kind != BACKUP_URL_KAFKA)
        return "--kafka-config-file needs --to kafka://HOST:PORT/TOPIC";
    if (options->expire_after_s * 1000 < 2 * interval_ms(run))
        return "--expire-after must be at least twice --interval";
    if (*options->ledger) return parse_ledger(run);
    return run->prefix.len > BACKUP_FEED_PREFIX_BYTES_MAX ? "--prefix may have at most 512 bytes"
                                                          : NULL;
}

static bool configure(struct run *run, struct buf *error) {
    const struct feed_options *options = run->options;
    if (!key_form_take(options->form, "--prefix", options->prefix, &run->prefix, error))
        return false;
    const char *name = options->name.items[0].text, *problem = parse_sink_and_prefix(run);
    struct moment after = {0};
    if (problem) buf_printf(error, "%s", problem);
    if (problem || !feed_check_name(name, error)) return false;
    if (*options->after && moment_parse(slice_from_text(options->after),
                                        clock_wall_ms(clock_system()), error, &after) != STATUS_OK)
        return false;
    run->config = (struct backup_feed_config){
        .name = name,
        .definition = {.prefix = slice_from_buf(&run->prefix),
                       .ordered = options->ordered,
                       .previous = options->previous,
                       .scan = options->scan},
        .owner = prng_seed_from_system() | 1,
        .after_ts = after.first_ts,
        .lifetime_ms = options->expire_after_s * 1000,
        .new_sink = options->new_sink,
        .once = options->once,
        .is_of_ledger = *options->ledger != 0,
        .is_of_tuple = key_form_is_tuple(options->form, slice_from_buf(&run->prefix)),
        .eager = !writes_files(run),
        .mark_us = interval_ms(run) * 1000,
        .retry_us = RETRY_US,
        .batch_bytes = BATCH_BYTES};
    return true;
}

/* ---- the sink ---- */

static void warn_of_kafka(const char *reason) {
    common_complain_text(COMMAND, "Kafka: %s; trying again", reason);
}

static int open_sink(struct run *run) {
    struct job *job = run->job;
    const struct feed_options *options = run->options;
    const struct backup_line_style style = {
        .hex = options->form.hex, .previous = options->previous, .ledger = *options->ledger != 0};
    if (writes_files(run)) {
        job->patience_us = options->once ? job->patience_us : UINT64_MAX;
        job->shares_files = options->share_files;
        const int exit_code = job_open_target(job, true);
        if (exit_code == CMD_OK) run->config.sink = backup_files_sink_new(job->objects, style);
        return exit_code;
    }
    struct backup_writer *writer = NULL;
    if (run->url.kind == BACKUP_URL_KAFKA) {
        const struct backup_kafka_config config = {.url = run->url,
                                                   .properties_file = options->kafka_config_file,
                                                   .insecure = options->job.insecure_endpoint,
                                                   .style = style,
                                                   .ordered = options->ordered,
                                                   .timeout_ms = options->job.timeout_ms,
                                                   .warn = warn_of_kafka};
        const enum status status = backup_kafka_open(&config, &job->error, &writer);
        if (status != STATUS_OK) return common_exit_code(status);
        buf_printf(&run->sink_id, "Kafka cluster ");
        buf_append(&run->sink_id, backup_kafka_cluster_id(writer));
        run->config.partitions = backup_kafka_partitions(writer);
    } else if (backup_output_open(style, &job->error, &writer) != STATUS_OK) {
        return CMD_USAGE;
    }
    run->writer = writer;
    run->config.sink = backup_threaded_sink_new(job->loop, writer);
    return CMD_OK;
}

static struct slice name_sink(const struct backup_url *url, struct buf *name) {
    backup_url_name(url, name);
    const size_t len = min_u64(name->len, BACKUP_FEED_SINK_BYTES_MAX);
    return slice_make(name->data + name->len - len, len);
}

/* ---- running ---- */

/* A failing target is not waited for after a signal, since the next run repeats the changes. */
static bool gives_up(struct run *run, uint64_t now_us) {
    if (job_is_out_of_time(run->job, run->writer ? run->writer->progress : 0)) return true;
    if (run->signalled_us == 0 || now_us < run->signalled_us + QUIET_STOP_US) return false;
    if (job_target_is_failing(run->job)) return true;
    if (!run->told_of_wait) job_tell_of_wait(run->job, "to deliver the last changes");
    run->told_of_wait = true;
    return false;
}

static uint64_t tick(void *ctx, uint64_t now_us) {
    struct run *run = ctx;
    if (run->job->signals > 0 && run->signalled_us == 0) {
        run->signalled_us = now_us;
        backup_feed_stop(run->feed);
    }
    const uint64_t due_us = backup_feed_tick(run->feed, now_us);
    const struct backup_feed_report report = backup_feed_report(run->feed);
    if (report.started && !run->announced)
        job_inform(COMMAND, "feed %s %s after version %" PRIu64 " (%s)", run->config.name,
                   report.resumed ? "continues" : "begins", report.start_ts,
                   moment_format(report.start_ts).text);
    run->announced = report.started;
    run->progress.rows = report.event_count;
    run->progress.bytes = report.event_bytes;
    progress_note_left(&run->progress, report.ranges_left);
    if (report.scanning) progress_show(&run->progress);
    if (report.ended || gives_up(run, now_us)) return JOB_DONE;
    job_warn_of_retry(run->job, report.text);
    return due_us;
}

static int conclude(const struct run *run) {
    const struct backup_feed_report report = backup_feed_report(run->feed);
    if (!report.ended || (run->options->once && run->job->signals > 0)) {
        buf_printf(&run->job->error, "interrupted; the next run repeats what is missing");
        return CMD_FAILED;
    }
    if (report.status == STATUS_OK) return CMD_OK;
    buf_printf(&run->job->error, "%s", report.text ? report.text : status_text(report.status));
    if (report.started && !report.resumed && report.status == STATUS_IO)
        buf_printf(&run->job->error,
                   ". The new feed remains and keeps history; if you give it up, run `flotilla "
                   "feed drop %s --forget`",
                   run->config.name);
    if (report.broken) return (int)run->options->broken_exit_code;
    return report.denied ? CMD_DENIED : common_exit_code(report.status);
}

static int deliver(struct run *run) {
    run->config.router = run->job->router;
    run->config.control = run->job->control;
    run->config.definition.sink = name_sink(&run->url, &run->sink_name);
    run->config.sink_id = slice_from_buf(&run->sink_id);
    run->feed = backup_feed_new(&run->config);
    progress_init(&run->progress, "scanned");
    job_run(run->job, tick, run);
    const int exit_code = conclude(run);
    backup_feed_free(run->feed);
    if (writes_files(run))
        backup_files_sink_free(run->config.sink);
    else
        backup_threaded_sink_free(run->config.sink);
    return exit_code;
}

static int run_feed(struct job *job, void *values) {
    struct run run = {.job = job, .options = values};
    if (log_output_start(&job->error) != STATUS_OK) return CMD_FAILED;
    int exit_code = configure(&run, &job->error) ? job_connect(job) : CMD_USAGE;
    if (exit_code == CMD_OK) exit_code = open_sink(&run);
    if (exit_code == CMD_OK) exit_code = deliver(&run);
    buf_done(&run.prefix);
    buf_done(&run.sink_name);
    buf_done(&run.sink_id);
    return exit_code;
}

static int cmd_feed_run(const struct command_args *args) {
    struct feed_options options = {0};
    job_ignore_hangups();
    return job_main(args, &options, &options.job, run_feed);
}

const struct command command_feed_run = {.name = "run",
                                         .help = "create a feed, or continue it where it stopped",
                                         .run = cmd_feed_run,
                                         .table = &feed_table};
