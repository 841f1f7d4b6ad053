/* `flotilla admin rules get` and `rules set`. */
#include <stdlib.h>

#include "cmd/admin/notes.h"
#include "cmd/admin/placement/layout.h"
#include "cmd/admin/placement/session.h"
#include "cmd/admin/replacement.h"
#include "cmd/commands.h"
#include "placement/report/amend.h"
#include "placement/state/fingerprint.h"
#include "program/key_form.h"

struct rule_options {
    struct admin_session_options shared;
    struct admin_replacing_options replacing;
    char *prefix, *start, *end;
    struct key_form form;
    struct buf start_key, end_key; /* of those three options */
    /* Text, since `auto` as a number would read as 0, which deletes the rule. */
    char *replicas;
    char *spread_over, *replicas_in, *followers_in, *leader_in;
    bool force;
    bool has_bound_flag; /* --start or --end is on the command line */
    struct placement_rule_parts named;
};

#define OPTION(name, kind, field, fallback, ...) \
    OPTION_OF(struct rule_options, name, kind, field, fallback, "", 0, 0, __VA_ARGS__)

static const struct config_option get_options[] = {KEY_FORM_TUPLE(struct rule_options, form),
                                                   SESSION_OPTIONS};
static const struct config_option set_options[] = {
    OPTION("prefix", CONFIG_TEXT, prefix, "",
           "the rule covers the keys with this prefix, in place of --start and --end",
           .flag_only = true),
    OPTION("start", CONFIG_TEXT, start, "", "the first key that the rule covers"),
    OPTION("end", CONFIG_TEXT, end, "",
           "the first key after the rule's span; if empty, the span has no end"),
    KEY_FORM_OPTIONS_WITH_HEX(struct rule_options, form),
    OPTION("replicas", CONFIG_WORDS, replicas, CONFIG_AUTO,
           "voters per range, an odd number up to 15; auto: the highest number in force in the "
           "span; 0 deletes the rule that begins at --start or --prefix"),
    OPTION("spread-over", CONFIG_WORDS, spread_over, "",
           "the lowest level at which replicas must be apart, such as zone; if empty, all levels"),
    OPTION("replicas-in", CONFIG_WORDS, replicas_in, "",
           "label that the nodes of all replicas must have, such as region=eu"),
    OPTION("followers-in", CONFIG_WORDS, followers_in, "",
           "like --replicas-in, but for all replicas except the leader; needs --leader-in"),
    OPTION("leader-in", CONFIG_WORDS, leader_in, "",
           "label that the leader's node must have, such as zone=a"),
    ADMIN_KEEP(struct rule_options, "change only the parts that you name, and keep the rest of "
                                    "the rule; an empty value removes a part"),
    ADMIN_YES(struct rule_options),
    OPTION("force", CONFIG_BOOL, force, "false",
           "proceed even if one more node failure would then make a range unavailable",
           .flag_only = true),
    SESSION_OPTIONS,
};

static void note_given(void *target, const char *name, bool on_command_line) {
    struct rule_options *options = target;
    const bool is_end = strcmp(name, "end") == 0;
    options->has_bound_flag |= on_command_line && (is_end || strcmp(name, "start") == 0);
    options->named.end |= is_end || strcmp(name, "prefix") == 0;
    options->named.spread_over |= strcmp(name, "spread-over") == 0;
    options->named.replicas_in |= strcmp(name, "replicas-in") == 0;
    options->named.followers_in |= strcmp(name, "followers-in") == 0;
    options->named.leader_in |= strcmp(name, "leader-in") == 0;
}

/* ---- the options as a rule ---- */

static bool is_auto(const struct rule_options *options) {
    return strcmp(options->replicas, CONFIG_AUTO) == 0;
}

/* UINT32_MAX: the text is no number of replicas. */
static uint32_t parse_replicas(const char *text) {
    if (!text[0] || text[strspn(text, "0123456789")]) return UINT32_MAX;
    const unsigned long long number = strtoull(text, NULL, 10);
    return number < PLACEMENT_REPLICAS_MAX ? (uint32_t)number : UINT32_MAX;
}

/* NULL: there is none. */
static const char *find_usage_error(const struct admin_session *session) {
    const struct rule_options *options = session->options;
    if (!is_auto(options) && parse_replicas(options->replicas) == UINT32_MAX)
        return "--replicas must be a number from 0 to 15, or auto";
    if (options->followers_in[0] && options->replicas_in[0])
        return "give --replicas-in or --followers-in, not both";
    if (common_is_given_empty(session->args, "--prefix"))
        return "--prefix is empty: leave it out to cover all keys";
    if (options->prefix[0] && options->has_bound_flag)
        return "give either --prefix or --start and --end, not both";
    return NULL;
}

/* False: said what is wrong. */
static bool read_bounds(struct rule_options *options, const char *command) {
    const struct key_form form = options->form;
    if (!options->prefix[0])
        return key_form_read(form, command, "--start", options->start, &options->start_key) &&
               key_form_read(form, command, "--end", options->end, &options->end_key);
    if (!key_form_read(form, command, "--prefix", options->prefix, &options->start_key))
        return false;
    key_form_prefix_end(form, slice_from_buf(&options->start_key), &options->end_key);
    return true;
}

/* Without its replicas. */
static struct placement_rule rule_of(const struct rule_options *options) {
    const bool followers_only = options->followers_in[0];
    return (struct placement_rule){
        .start = slice_from_buf(&options->start_key),
        .end = slice_from_buf(&options->end_key),
        .spread_over = slice_from_text(options->spread_over),
        .replicas_in =
            slice_from_text(followers_only ? options->followers_in : options->replicas_in),
        .leader_in = slice_from_text(options->leader_in),
        .followers_only = followers_only};
}

/* ---- setting ---- */

static void say_rule(const struct placement_layout *layout, const struct placement_rule *rule,
                     struct buf *text) {
    if (rule && rule->replicas > 0)
        placement_say_rule(rule, text);
    else
        buf_printf(text, "no rule, so %u replicas", layout->replication_factor);
}

/* The rule out of which --keep cuts the new one; NULL: none. At a rule's own start, --end moves
 * that rule's end instead. */
static const struct placement_rule *rule_around(const struct rule_options *options,
                                                const struct placement_layout *layout,
                                                const struct placement_rule *rule) {
    if (!options->replacing.keep || parse_replicas(options->replicas) == 0) return NULL;
    if (!options->prefix[0] && placement_layout_rule_at(layout, rule->start)) return NULL;
    return placement_layout_rule_around(layout, rule);
}

/* What --keep would change although it was not named; NULL: nothing. */
static const char *find_unnamed_change(const struct rule_options *options,
                                       const struct placement_rule *rule,
                                       const struct placement_rule *old, bool is_within) {
    const bool names_both = options->named.replicas_in && options->named.followers_in;
    if (options->prefix[0] && !is_within && !slice_equal(old->end, rule->end))
        return "the rule that begins at this prefix ends elsewhere: name it with --start instead";
    if (old->replicas_in.len == 0 || rule->replicas_in.len == 0 || names_both ||
        old->followers_only == rule->followers_only)
        return NULL;
    return old->followers_only
               ? "the rule has --followers-in, which this would replace: give --followers-in '' too"
               : "the rule has --replicas-in, which this would replace: give --replicas-in '' too";
}

static int prepare(const void *ctx, struct admin_asker *asker,
                   struct admin_replacement *replacement) {
    const struct rule_options *options = ctx;
    struct placement_layout layout = {0};
    replacement->request.what = PLACEMENT_ADMIN_RULE_SET;
    if (!admin_layout_read_rules(asker, &replacement->arena, &layout) ||
        !admin_layout_read_labels(asker, &replacement->arena, &layout) ||
        !admin_layout_read_factor(asker, &layout))
        return CMD_FAILED;
    struct placement_rule rule = rule_of(options);
    const struct placement_rule *around = rule_around(options, &layout, &rule);
    const struct placement_rule *old =
        around ? around : placement_layout_rule_at(&layout, rule.start);
    if (old && options->replacing.keep) {
        const char *error = find_unnamed_change(options, &rule, old, around != NULL);
        if (error) {
            common_complain_text(asker->command, "%s", error);
            return CMD_FAILED;
        }
        placement_amend_rule(&rule, options->named, old);
    }
    rule.replicas = is_auto(options) ? placement_layout_replicas_in(&layout, &rule)
                                     : parse_replicas(options->replicas);
    replacement->request = (struct placement_admin_request){
        .what = around ? PLACEMENT_ADMIN_RULE_WITHIN : PLACEMENT_ADMIN_RULE_SET,
        .rule = rule,
        .force = options->force};
    replacement->fingerprint = placement_fingerprint_rule(old);
    replacement->is_derived = is_auto(options);
    say_rule(&layout, old, &replacement->was);
    say_rule(&layout, &rule, &replacement->will_be);
    if (around) {
        buf_printf(&replacement->will_be, "; its other keys keep their rule");
        placement_weigh_rule_within(&layout, &rule, &replacement->weakening);
    } else {
        placement_weigh_rule(&layout, &rule, &replacement->weakening);
    }
    key_form_show_tuples(options->form, &replacement->was);
    key_form_show_tuples(options->form, &replacement->will_be);
    key_form_show_tuples(options->form, &replacement->weakening.sentences);
    return CMD_OK;
}

static int print_rules(struct admin_session *session) {
    const struct rule_options *options = session->options;
    key_form_show_tuples(options->form, &session->asker.text);
    admin_session_print(session);
    if (!session->shared->json) admin_note_locations(&session->asker, NULL);
    return CMD_OK;
}

static int replace_rule(struct admin_session *session) {
    const struct rule_options *options = session->options;
    struct admin_asker *asker = &session->asker;
    if (parse_replicas(options->replicas) == 1 && !options->force) {
        common_complain_text(
            asker->command,
            "a range with one replica is lost with its node; --force --yes sets the rule anyway");
        return CMD_FAILED;
    }
    const struct admin_replacer replacer = {prepare, options, options->replacing,
                                            options->shared.json};
    const int exit_code = admin_replace(asker, &replacer);
    return exit_code == CMD_OK ? print_rules(session) : exit_code;
}

static int set_rule(struct admin_session *session) {
    struct rule_options *options = session->options;
    const char *error = find_usage_error(session);
    if (error) {
        common_complain_text(session->asker.command, "%s", error);
        return CMD_USAGE;
    }
    const int exit_code =
        read_bounds(options, session->asker.command) ? replace_rule(session) : CMD_USAGE;
    buf_done(&options->start_key);
    buf_done(&options->end_key);
    return exit_code;
}

static int get_rules(struct admin_session *session) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_RULES};
    return admin_session_ask(session, &request) ? print_rules(session) : CMD_FAILED;
}

/* ---- the commands ---- */

static const struct admin_subcommand getting = {
    {SESSION_TABLE(
        "admin rules get", get_options,
        "Prints the replication rules: how many replicas each span of keys has, and where.",
        "  flotilla admin rules get\n")},
    sizeof(struct rule_options),
    get_rules,
};
static const struct admin_subcommand setting = {
    {SESSION_TABLE("admin rules set", set_options,
                   "Sets the number and location of replicas for a span of keys. Without --keep "
                   "it replaces any rule that begins at the same key. If that leaves fewer "
                   "replicas, or lets data leave a location, it needs --yes, or asks at a "
                   "terminal.",
                   "  flotilla admin rules set --prefix issuer/ --replicas 5\n"
                   "  flotilla admin rules set --tuple --prefix '(\"tenant\", 17)' --replicas 5\n"
                   "  flotilla admin rules set --start eu/ --end eu0 --replicas-in region=eu\n"
                   "  flotilla admin rules set --prefix eu/ --keep --leader-in zone=a\n"
                   "  flotilla admin rules set --prefix eu/ --keep --leader-in ''\n"
                   "  flotilla admin rules set --leader-in zone=a --followers-in zone=b\n"
                   "  flotilla admin rules set --prefix eu/ --replicas 0\n"),
     .given = note_given},
    sizeof(struct rule_options),
    set_rule,
};

static const struct command command_rules_get =
    SESSION_COMMAND("get", getting, "print the replication rules");
static const struct command command_rules_set =
    SESSION_COMMAND("set", setting, "set or delete a rule");

static const struct command *const rule_parts[] = {&command_rules_get, &command_rules_set,
                                                   &command_admin_rules_check, NULL};
const struct command command_admin_rules = {
    .name = "rules", .help = "set the number and location of replicas by key", .parts = rule_parts};
