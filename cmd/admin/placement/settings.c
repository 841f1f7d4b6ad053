/* `flotilla admin settings …`. */
#include "placement/state/settings.h"
#include "base/config/config_text.h"
#include "base/config/quantity.h"
#include "cmd/admin/notes.h"
#include "cmd/admin/placement/layout.h"
#include "cmd/admin/placement/session.h"
#include "cmd/admin/replacement.h"
#include "cmd/commands.h"
#include "placement/report/amend.h"
#include "placement/state/fingerprint.h"

#define LEVELS_KEY SLICE_LITERAL("levels")

struct setting_options {
    struct admin_session_options shared;
    struct admin_replacing_options replacing;
};

static const struct config_option get_options[] = {SESSION_OPTIONS};
static const struct config_option set_options[] = {
    ADMIN_KEEP(struct setting_options, "add to the list `levels` or `paused`, and keep the rest "
                                       "of it; `rack-` removes one item"),
    ADMIN_YES(struct setting_options), SESSION_OPTIONS};

struct assignment {
    struct slice key;
    struct buf value;
    bool keep;
};

/* Placement stores values as text, which members of every release must be able to read. So the
 * command turns 1h30m into 90m, and drops the blanks of a list. */
static void respell(struct slice key, struct slice value, struct buf *out) {
    struct buf why = {0};
    uint64_t amount;
    const bool stays =
        placement_settings_check(key, value, &why) == STATUS_OK && !slice_equal(key, LEVELS_KEY);
    buf_done(&why);
    if (stays)
        buf_append(out, value);
    else if (!quantity_parse_ms(value, &amount))
        quantity_append_ms(out, amount);
    else if (!quantity_parse_bytes(value, &amount))
        quantity_append_bytes(out, amount);
    else
        config_text_words(value, out);
}

/* ---- the setting `paused` ---- */

/* Its default is a flag of placement, so only the schedulers tell which are paused. */
static bool read_paused(struct admin_asker *asker, struct arena *arena, struct slice *ret_names) {
    if (!admin_ask(asker, &(struct placement_admin_request){.what = PLACEMENT_ADMIN_SCHEDULERS}))
        return false;
    struct buf names = {0};
    const cJSON *scheduler;
    cJSON_ArrayForEach(scheduler, admin_item(asker->json, "schedulers")) {
        if (cJSON_IsTrue(admin_item(scheduler, "paused")))
            buf_printf(&names, "%s%s", names.len > 0 ? "," : "", admin_text(scheduler, "name"));
    }
    *ret_names = names.len > 0 ? arena_copy(arena, slice_from_buf(&names)) : SLICE_LITERAL("none");
    buf_done(&names);
    return true;
}

/* Placement changes single pauses itself, and keeps the ends of the others. */
static int prepare_pauses(const void *ctx, struct admin_asker *asker,
                          struct admin_replacement *replacement) {
    const struct assignment *assignment = ctx;
    struct slice was;
    replacement->request.what = PLACEMENT_ADMIN_SCHEDULER_SET;
    if (!read_paused(asker, &replacement->arena, &was)) return CMD_FAILED;
    uint32_t paused = placement_pauses_decode(was, 0).schedulers;
    struct placement_pause_change change;
    buf_clear(&asker->text);
    if (placement_amend_pauses(slice_from_buf(&assignment->value), &asker->text, &change))
        return CMD_USAGE;
    struct buf names = {0};
    placement_schedulers_print(change.schedulers, &names);
    replacement->request = (struct placement_admin_request){
        .what = PLACEMENT_ADMIN_SCHEDULER_SET,
        .key = arena_copy(&replacement->arena, slice_from_buf(&names)),
        .value = change.resumes ? SLICE_LITERAL("running") : SLICE_LITERAL("paused")};
    buf_done(&names);
    placement_schedulers_print(paused, &replacement->was);
    paused = change.resumes ? paused & ~change.schedulers : paused | change.schedulers;
    placement_schedulers_print(paused, &replacement->will_be);
    const struct placement_text_change value = {was, slice_from_buf(&replacement->will_be)};
    if (!change.resumes)
        placement_weigh_setting(&(struct placement_layout){0}, assignment->key, value,
                                &replacement->weakening);
    return CMD_OK;
}

/* ---- setting ---- */

static void say_value(struct slice value, struct slice fallback, struct buf *text) {
    buf_append(text, value.len > 0 ? value : fallback);
    if (value.len == 0) buf_printf(text, " (default)");
}

static bool amend_levels(struct admin_asker *asker, struct slice in_force, struct arena *arena,
                         struct slice *value) {
    struct buf levels = buf_from_slice(in_force);
    buf_clear(&asker->text);
    const enum status status = placement_amend_levels(&levels, *value, &asker->text);
    *value = arena_copy(arena, slice_from_buf(&levels));
    buf_done(&levels);
    return status == STATUS_OK;
}

/* Placement refuses it too, but only after the person has been asked for consent. */
static bool keeps_rules(struct admin_asker *asker, const struct placement_layout *layout,
                        struct placement_text_change levels) {
    buf_clear(&asker->text);
    for (size_t i = 0; i < layout->rule_count; i++)
        if (placement_check_levels(&layout->rules[i], levels, &asker->text) != STATUS_OK)
            return false;
    return true;
}

static int prepare_setting(const void *ctx, struct admin_asker *asker,
                           struct admin_replacement *replacement) {
    const struct assignment *assignment = ctx;
    const struct slice key = assignment->key;
    struct placement_admin_request *request = &replacement->request;
    struct arena *arena = &replacement->arena;
    struct placement_layout layout = {0};
    *request = (struct placement_admin_request){.what = PLACEMENT_ADMIN_SETTING_SET,
                                                .key = key,
                                                .value = slice_from_buf(&assignment->value)};
    if (slice_equal(key, LEVELS_KEY) && (!admin_layout_read_rules(asker, arena, &layout) ||
                                         !admin_layout_read_labels(asker, arena, &layout)))
        return CMD_FAILED;
    /* The refusal of the change lists the settings. */
    if (!admin_ask(asker,
                   &(struct placement_admin_request){.what = PLACEMENT_ADMIN_SETTINGS, .key = key}))
        return asker->status == STATUS_NOT_FOUND ? CMD_OK : CMD_FAILED;
    const cJSON *answer = admin_first(asker->json, "settings");
    const struct slice fallback = admin_unescaped(arena, answer, "default");
    struct slice was = admin_unescaped(arena, answer, "value");
    if (!slice_equal(key, PLACEMENT_PAUSED_KEY))
        replacement->fingerprint = placement_fingerprint_text(was);
    else if (!read_paused(asker, arena, &was))
        return CMD_FAILED;
    if (assignment->keep &&
        !amend_levels(asker, was.len > 0 ? was : fallback, arena, &request->value))
        return CMD_USAGE;
    if (slice_equal(key, LEVELS_KEY) &&
        !keeps_rules(asker, &layout, (struct placement_text_change){was, request->value}))
        return CMD_FAILED;
    const struct slice on_nodes = admin_unescaped(arena, answer, "longest_on_nodes");
    if (on_nodes.len > 0 && request->value.len > 0) was = on_nodes;
    say_value(was, fallback, &replacement->was);
    say_value(request->value, fallback, &replacement->will_be);
    placement_weigh_setting(&layout, key, (struct placement_text_change){was, request->value},
                            &replacement->weakening);
    return CMD_OK;
}

static int get_settings(struct admin_session *session) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_SETTINGS,
                                                    .key = admin_session_operand(session, 0)};
    return admin_session_relay(session, &request);
}

static int assign(struct admin_session *session, const struct assignment *assignment) {
    const struct setting_options *options = session->options;
    struct admin_asker *asker = &session->asker;
    const bool is_levels = slice_equal(assignment->key, LEVELS_KEY);
    const bool amends_pauses =
        assignment->keep && slice_equal(assignment->key, PLACEMENT_PAUSED_KEY);
    if (assignment->keep && !is_levels && !amends_pauses) {
        common_complain_text(asker->command,
                             "only the lists `levels` and `paused` have parts: leave --keep out");
        return CMD_USAGE;
    }
    /* A member of 0.7.0 would turn them off. */
    if (slice_equal(assignment->key, SLICE_LITERAL(SETTING_SAFEGUARDS)) &&
        placement_settings_check(assignment->key, slice_from_buf(&assignment->value),
                                 &asker->text) != STATUS_OK) {
        common_complain(asker->command, &asker->text);
        return CMD_USAGE;
    }
    const struct admin_replacer replacer = {amends_pauses ? prepare_pauses : prepare_setting,
                                            assignment, options->replacing, options->shared.json};
    const int exit_code = admin_replace(asker, &replacer);
    if (exit_code != CMD_OK) return exit_code;
    if (amends_pauses) return get_settings(session);
    admin_session_print(session);
    if (is_levels && !options->shared.json) admin_note_locations(asker, NULL);
    return CMD_OK;
}

static int set_setting(struct admin_session *session) {
    const struct setting_options *options = session->options;
    struct assignment assignment = {.key = admin_session_operand(session, 0),
                                    .keep = options->replacing.keep};
    respell(assignment.key, admin_session_operand(session, 1), &assignment.value);
    const int exit_code = assign(session, &assignment);
    buf_done(&assignment.value);
    return exit_code;
}

/* ---- the commands ---- */

static const struct admin_subcommand getting = {
    {SESSION_TABLE("admin settings get", get_options,
                   "Prints the cluster's settings, and what each one means.",
                   "  flotilla admin settings get\n"
                   "  flotilla admin settings get replace-after --json\n"),
     SESSION_OPERANDS("[KEY]", 0, 1)},
    sizeof(struct setting_options),
    get_settings,
};
static const struct admin_subcommand setting = {
    {SESSION_TABLE("admin settings set", set_options,
                   "Changes a setting for the whole cluster, at once. An empty VALUE "
                   "restores the default.",
                   "  flotilla admin settings set replace-after 30m\n"
                   "  flotilla admin settings set levels --keep rack-\n"
                   "  flotilla admin settings set node-moves ''\n"),
     SESSION_OPERANDS("KEY VALUE", 2, 2)},
    sizeof(struct setting_options),
    set_setting,
};

static const struct command command_settings_get =
    SESSION_COMMAND("get", getting, "print the cluster's settings");
static const struct command command_settings_set =
    SESSION_COMMAND("set", setting, "change a setting");

static const struct command *const setting_parts[] = {&command_settings_get, &command_settings_set,
                                                      NULL};
const struct command command_admin_settings = {
    .name = "settings", .help = "show or change the cluster's settings", .parts = setting_parts};
