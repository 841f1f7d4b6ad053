/* `flotilla watch`: what happens to keys, a line for each event. */
#include <inttypes.h>
#include <stdio.h>

#include "base/memory.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "rpc/kv/watch_client.h"

struct watch_options {
    struct kv_options kv;
    struct config_list prefixes;
    uint64_t after, limit, broken_exit_code;
    bool previous, ordered, show_expiry;
};

#define OPTION(...) OPTION_OF(struct watch_options, __VA_ARGS__)

static const struct config_option watch_option_table[] = {
    OPTION("prefix", CONFIG_LIST, prefixes, "", "", 0, 0,
           "watch all keys with this prefix; may be repeated"),
    OPTION("after", CONFIG_U64, after, "0", "version", 0, UINT64_MAX,
           "first replay the changes after this version, which must still be retained; 0: no "
           "replay; 1: all retained changes"),
    OPTION("limit", CONFIG_U64, limit, "0", "events", 0, UINT64_MAX,
           "exit after this many events; 0: no limit"),
    OPTION("previous", CONFIG_BOOL, previous, "false", "", 0, 0, "also print the previous value"),
    OPTION("show-expiry", CONFIG_BOOL, show_expiry, "false", "", 0, 0,
           "print expire in place of delete if the key's ttl has ended; --json always tells that",
           .flag_only = true),
    OPTION("ordered", CONFIG_BOOL, ordered, "true", "", 0, 0,
           "print whole transactions in commit order, also at --limit; with --no-ordered, no key "
           "waits for another, but a line's version is no place to resume from"),
    OPTION(
        "broken-exit-code", CONFIG_U64, broken_exit_code, "1", "", 1, 125,
        "exit with this code if a restore or an unsafe recovery may have undone printed changes"),
    KV_OPTIONS(struct watch_options),
};

static const struct config_table watch_table = {
    .command = "watch",
    .synopsis =
        "Prints changes to the given keys, or to all keys, until it is interrupted. Each line has "
        "the version, put or delete, the key and the value, separated by tabs and escaped as by "
        "`flotilla scan`. Every change arrives once and in commit order, even across failures. "
        "The lines of a transaction share their version, and are printed together. So --after "
        "with the last line's version continues the watch without a gap. "
        "Exit codes: 0 --limit was reached or it was interrupted, "
        "1 the changes since --after are no longer retained, 2 usage error, 3 --router could not "
        "be reached at the start, 5 permission denied.",
    .examples = "  flotilla watch issuer/MUNI-77/exposure\n"
                "  flotilla watch --prefix issuer/ --previous --json\n"
                "  flotilla watch --prefix account/ --after 1\n"
                "  flotilla watch --after 467139245670400000 --limit 10\n",
    TABLE_OPTIONS(watch_option_table),
    .operands = "[KEY...]",
    .operands_offset = offsetof(struct watch_options, kv.operands),
    .operands_max = ROUTER_WATCH_INTERVALS_MAX,
};

struct watch {
    struct kv_session *session;
    const struct watch_options *options;
    struct buf *bounds; /* two for each interval */
    struct router_interval *intervals;
    uint32_t count;
    struct buf lines; /* of a transaction that is not known to be complete */
    uint64_t lines_version;
    uint64_t events;
    uint64_t resume; /* all events up to this version are printed */
    bool done;       /* it prints nothing more */
    bool has_failed_output;
    int exit_code;
};

/* ---- what is printed ---- */

static bool is_expiry(const struct range_event *event) {
    return event->deleted && event->deadline_ms > 0;
}

static const char *verb_of(const struct watch *watch, const struct range_event *event) {
    if (watch->options->show_expiry && is_expiry(event)) return "expire";
    return event->deleted ? "delete" : "put";
}

static void append_value(const struct watch *watch, cJSON *object, const char *name,
                         struct slice value) {
    json_add_bytes(object, name, value, watch->options->kv.hex);
}

static void append_json(const struct watch *watch, const struct range_event *event,
                        struct buf *out) {
    cJSON *object = json_object();
    json_add_u64(object, "version", event->version);
    json_add_bytes(object, "key", event->key, watch->options->kv.hex);
    cJSON_AddBoolToObject(object, "deleted", event->deleted);
    if (!event->deleted) append_value(watch, object, "value", event->value);
    if (is_expiry(event)) json_add_bool(object, "expired", true);
    kv_add_deadline_json(object, event->deadline_ms);
    if (event->previous_version > 0)
        json_add_u64(object, "previous_version", event->previous_version);
    if (watch->options->previous && event->previous_version > 0)
        append_value(watch, object, "previous_value", event->previous_value);
    json_print_take(out, object);
}

static void append_line(const struct watch *watch, const struct range_event *event,
                        struct buf *out) {
    bool hex = watch->options->kv.hex;
    buf_printf(out, "%" PRIu64 "\t%s\t", event->version, verb_of(watch, event));
    kv_append_key(out, event->key, kv_key_form(&watch->options->kv));
    buf_append_byte(out, '\t');
    kv_append_word(out, event->value, hex);
    if (!watch->options->previous) return;
    buf_append_byte(out, '\t');
    kv_append_word(out, event->previous_value, hex);
}

static void print_lines(struct watch *watch) {
    bool taken = kv_print_take(watch->session, &watch->lines);
    uint64_t limit = watch->options->limit;
    if (watch->options->ordered) watch->resume = watch->lines_version;
    watch->has_failed_output = !taken;
    watch->done = !taken || (limit > 0 && watch->events >= limit);
    if (watch->done) kv_answered(watch->session);
}

/* Output that stopped within a transaction would end with a version that is not complete. */
static void print_event(void *ctx, const struct range_event *event, bool may_be_last) {
    struct watch *watch = ctx;
    if (watch->done) return;
    if (watch->options->kv.json)
        append_json(watch, event, &watch->lines);
    else
        append_line(watch, event, &watch->lines);
    buf_append_byte(&watch->lines, '\n');
    watch->lines_version = event->version;
    watch->events++;
    if (may_be_last) print_lines(watch);
}

static void on_changed(void *ctx, const struct range_event *event) {
    print_event(ctx, event, true);
}

static void on_progress(void *ctx, uint64_t version) {
    struct watch *watch = ctx;
    if (watch->lines.len > 0 && version >= watch->lines_version) print_lines(watch);
    if (!watch->done) watch->resume = version;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct watch *watch = ctx;
    if (compacted > 0)
        common_complain_text("watch", "%.*s; read the keys again, then watch --after %" PRIu64,
                             (int)why.len, (const char *)why.data, compacted);
    else
        common_complain_text("watch", "%.*s", (int)why.len, (const char *)why.data);
    watch->exit_code = compacted > 0 ? CMD_FAILED : CMD_USAGE;
    kv_answered(watch->session);
}

static void on_broken(void *ctx, uint64_t compacted, struct slice why) {
    struct watch *watch = ctx;
    on_over(watch, compacted, why);
    watch->exit_code = (int)watch->options->broken_exit_code;
}

static void on_ended(void *ctx, struct slice why) {
    struct watch *watch = ctx;
    on_over(watch, 0, why);
    watch->exit_code = CMD_FAILED;
}

static void on_denied(void *ctx, struct slice why) {
    struct watch *watch = ctx;
    common_complain_text("watch", "%.*s", (int)why.len, (const char *)why.data);
    watch->exit_code = CMD_DENIED;
    kv_answered(watch->session);
}

static void on_lost(void *ctx, enum rpc_failover_verdict verdict, struct slice why) {
    common_complain_text("watch", "the watch is disconnected, retrying: %.*s", (int)why.len,
                         (const char *)why.data);
}

/* ---- what is watched ---- */

static bool add_interval(struct watch *watch, const char *what, const char *text, bool prefix) {
    struct buf *start = &watch->bounds[2 * watch->count], *end = start + 1;
    const struct key_form form = kv_key_form(&watch->options->kv);
    if (!key_form_read(form, "watch", what, text, start)) return false;
    buf_append(end, slice_from_buf(start));
    if (!prefix)
        buf_append_byte(end, 0);
    else
        key_form_prefix_end(form, slice_from_buf(start), end);
    watch->count++;
    return true;
}

static bool choose_intervals(struct watch *watch) {
    const struct config_list *keys = &watch->options->kv.operands;
    const struct config_list *prefixes = &watch->options->prefixes;
    for (size_t i = 0; i < keys->count; i++)
        if (!add_interval(watch, "KEY", keys->items[i].text, false)) return false;
    for (size_t i = 0; i < prefixes->count; i++)
        if (!add_interval(watch, "--prefix", prefixes->items[i].text, true)) return false;
    if (watch->count == 0) watch->count = 1; /* all keys */
    for (uint32_t i = 0; i < watch->count; i++)
        watch->intervals[i] = (struct router_interval){slice_from_buf(&watch->bounds[2 * i]),
                                                       slice_from_buf(&watch->bounds[2 * i + 1])};
    return true;
}

static int follow(struct watch *watch) {
    const struct watch_client_events events = {.changed = on_changed,
                                               .changed_in_order =
                                                   watch->options->ordered ? print_event : NULL,
                                               .progress = on_progress,
                                               .over = on_over,
                                               .broken = on_broken,
                                               .ended = on_ended,
                                               .denied = on_denied,
                                               .lost = on_lost};
    const struct watch_options *options = watch->options;
    int probed = kv_probe_router("watch", options->kv.router);
    if (probed != CMD_OK) return probed;
    uint64_t after = options->after > 0 ? options->after : RANGE_WATCH_FROM_NOW;
    watch->resume = after;
    struct watch_client *client =
        watch_client_new(kv_loop(watch->session), options->kv.router, watch->intervals,
                         watch->count, after, options->previous, &events, watch);
    kv_wait(watch->session);
    watch_client_free(client);
    if (watch->exit_code == CMD_OK && !watch->has_failed_output &&
        watch->resume != RANGE_WATCH_FROM_NOW)
        common_complain_text("watch", "to go on without a gap, give --after %" PRIu64,
                             watch->resume);
    return watch->exit_code;
}

static int run(struct kv_session *session, void *target) {
    const struct watch_options *options = target;
    size_t most = options->kv.operands.count + options->prefixes.count + 1;
    struct watch watch = {.session = session, .options = options, .exit_code = CMD_OK};
    watch.bounds = memory_zalloc(2 * most * sizeof(*watch.bounds));
    watch.intervals = memory_zalloc(most * sizeof(*watch.intervals));
    int exit_code = choose_intervals(&watch) ? follow(&watch) : CMD_USAGE;
    for (size_t i = 0; i < 2 * most; i++)
        buf_done(&watch.bounds[i]);
    buf_done(&watch.lines);
    memory_free(watch.bounds);
    memory_free(watch.intervals);
    return exit_code;
}

static int cmd_watch(const struct command_args *args) {
    struct watch_options options = {0};
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_watch = {
    .name = "watch", .help = "stream changes to keys", .run = cmd_watch, .table = &watch_table};
