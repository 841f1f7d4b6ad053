/* `flotilla admin schedulers …`. */
#include "cmd/admin/placement/session.h"
#include "cmd/commands.h"
#include "placement/state/pauses.h"

struct scheduler_options {
    struct admin_session_options shared;
    char *duration;
};

static const struct config_option plain_options[] = {SESSION_OPTIONS};
static const struct config_option pause_options[] = {
    OPTION_OF(struct scheduler_options, "for", CONFIG_DURATION, duration, "", "", 0, 0,
              "resume automatically after this long, such as 30m; if empty, stay paused"),
    SESSION_OPTIONS};

static const struct placement_admin_request list_request = {.what = PLACEMENT_ADMIN_SCHEDULERS};

static int list_schedulers(struct admin_session *session) {
    return admin_session_relay(session, &list_request);
}

static int set_schedulers(struct admin_session *session, struct slice names, const char *state) {
    const struct placement_admin_request request = {
        .what = PLACEMENT_ADMIN_SCHEDULER_SET, .key = names, .value = slice_from_text(state)};
    return admin_session_relay(session, &request);
}

static int pause_schedulers(struct admin_session *session) {
    const struct scheduler_options *options = session->options;
    struct buf names = buf_from_slice(admin_session_operand(session, 0));
    if (options->duration[0])
        buf_printf(&names, "%c%s", PLACEMENT_PAUSE_SEPARATOR, options->duration);
    const int exit_code = set_schedulers(session, slice_from_buf(&names), "paused");
    buf_done(&names);
    return exit_code;
}

static int resume_schedulers(struct admin_session *session) {
    return set_schedulers(session, admin_session_operand(session, 0), "running");
}

static const struct admin_subcommand listing = {
    {SESSION_TABLE("admin schedulers list", plain_options,
                   "Lists the schedulers, which are the parts of placement that start operators, "
                   "and shows which are paused.",
                   "  flotilla admin schedulers list\n")},
    sizeof(struct scheduler_options),
    list_schedulers,
};
static const struct admin_subcommand pausing = {
    {SESSION_TABLE(
         "admin schedulers pause", pause_options,
         "Stops one scheduler, or all, from starting operators. Those in progress continue.",
         "  flotilla admin schedulers pause balance-replicas\n"
         "  flotilla admin schedulers pause all --for 30m\n"),
     SESSION_OPERANDS("NAME", 1, 1)},
    sizeof(struct scheduler_options),
    pause_schedulers,
};
static const struct admin_subcommand resuming = {
    {SESSION_TABLE("admin schedulers resume", plain_options,
                   "Resumes one paused scheduler, or all.",
                   "  flotilla admin schedulers resume all\n"),
     SESSION_OPERANDS("NAME", 1, 1)},
    sizeof(struct scheduler_options),
    resume_schedulers,
};

static const struct command command_list =
    SESSION_COMMAND("list", listing, "list the schedulers, and which are paused");
static const struct command command_pause =
    SESSION_COMMAND("pause", pausing, "stop one scheduler, or all, from starting operators");
static const struct command command_resume =
    SESSION_COMMAND("resume", resuming, "resume one scheduler, or all");

static const struct command *const scheduler_parts[] = {&command_list, &command_pause,
                                                        &command_resume, NULL};
const struct command command_admin_schedulers = {
    .name = "schedulers",
    .help = "pause or resume automatic repair and balancing",
    .parts = scheduler_parts};
