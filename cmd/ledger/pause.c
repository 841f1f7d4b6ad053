/* `flotilla ledger pause`, `resume` and `drop`: the copier's tasks that have no source. */
#include "cmd/ledger/pause.h"

#include "cmd/kv/steps.h"
#include "cmd/ledger/group.h"
#include "program/confirm.h"

#define EXIT_CODES "Exit codes: 0 done, 1 refused, 2 usage error, 3 timed out, 5 permission denied."

struct pause_options {
    struct kv_options kv;
    bool deleted, torn, accept_damage, yes;
};

static const struct config_option pause_options[] = {
    OPTION_OF(struct pause_options, "deleted", CONFIG_BOOL, deleted, "false", "", 0, 0,
              "pause the ledger even if it has no rows, so that no program begins it anew"),
    OPTION_OF(struct pause_options, "torn", CONFIG_BOOL, torn, "false", "", 0, 0,
              "an unsafe recovery may have lost its rows, so resume it only after a repair",
              .flag_only = true),
    LEDGER_OPTIONS(struct pause_options),
};

static const struct config_table pause_table = {
    .command = "ledger pause",
    .synopsis = "Pauses a ledger. Until it is resumed, it decides nothing and expires nothing, and "
                "clients repeat their calls. It can still be read, checked and exported, and its "
                "accounts can be frozen. This needs the permissions `read` and `write` on the "
                "ledger. " EXIT_CODES,
    .examples = "  flotilla ledger pause shop\n",
    TABLE_OPTIONS(pause_options),
    LEDGER_OPERANDS(struct pause_options, "", 1, 1),
};

static const struct config_option resume_options[] = {
    OPTION_OF(struct pause_options, "accept-damage", CONFIG_BOOL, accept_damage, "false", "", 0, 0,
              "open the ledger without checking its books, even if old ids can then pay again",
              .flag_only = true),
    LEDGER_OPTIONS(struct pause_options),
};

static const struct config_table resume_table = {
    .command = "ledger resume",
    .synopsis = "Checks the books of a paused ledger, and opens it if they are sound. It never "
                "opens one that is half copied, repaired or dropped. " EXIT_CODES,
    .examples = "  flotilla ledger resume shop\n",
    TABLE_OPTIONS(resume_options),
    LEDGER_OPERANDS(struct pause_options, "", 1, 1),
};

static const struct config_option drop_options[] = {
    OPTION_OF(struct pause_options, "accept-damage", CONFIG_BOOL, accept_damage, "false", "", 0, 0,
              "leave the name open for new books, in which the old ids can pay again",
              .flag_only = true),
    CONFIRM_OPTION(struct pause_options),
    LEDGER_OPTIONS(struct pause_options),
};

static const struct config_table drop_table = {
    .command = "ledger drop",
    .synopsis = "Deletes a ledger with all its accounts, transfers and ids. It pauses the ledger "
                "first, so that no call sees it half deleted, and prints the version before the "
                "deletion. If the ledger had transfers, its name stays closed. If the command is "
                "stopped, run it again. " EXIT_CODES,
    .examples = "  flotilla ledger drop shop-copy --yes\n",
    TABLE_OPTIONS(drop_options),
    LEDGER_OPERANDS(struct pause_options, "", 1, 1),
};

int ledger_start_copier(struct ledger_session *session, struct kv_copying *copying,
                        struct ledger_copier_config config) {
    struct kv_cluster_facts facts;
    *copying = (struct kv_copying){session->kv, session->command};
    const int exit_code = kv_ask_facts(session->kv, session->command, &facts);
    if (exit_code != CMD_OK) return exit_code;
    config.cluster_version = facts.version;
    kv_copying_start(copying, config);
    ledger_copier_add(copying->copier, session->ledger, LEDGER_EARLIER_UNKNOWN);
    return CMD_OK;
}

static int print_state(struct ledger_session *session, enum ledger_task task, bool has_changed) {
    static const struct {
        const char *state, *if_unchanged;
    } words[] = {[LEDGER_TASK_PAUSE] = {"paused", "is paused already"},
                 [LEDGER_TASK_RESUME] = {"open", "is not paused"},
                 [LEDGER_TASK_DROP] = {"dropped", "does not exist"}};
    const char *name = session->options->operands.items[0].text;
    struct buf out = {0};
    if (session->options->json) {
        cJSON *object = json_object();
        json_add_text(object, "ledger", name);
        json_add_text(object, "state", words[task].state);
        json_add_bool(object, "replayed", !has_changed);
        json_print_take(&out, object);
    } else if (has_changed) {
        buf_printf(&out, "the ledger %s is %s", name, words[task].state);
    } else {
        buf_printf(&out, "the ledger %s %s", name, words[task].if_unchanged);
    }
    buf_append_byte(&out, '\n');
    return kv_print_take(session->kv, &out) ? CMD_OK : CMD_FAILED;
}

static int run_task(struct ledger_session *session, struct ledger_copier_config config) {
    struct kv_copying copying;
    int exit_code = ledger_start_copier(session, &copying, config);
    if (exit_code == CMD_OK) exit_code = kv_copying_run(&copying, LEDGER_STAGE_OPEN);
    if (exit_code == CMD_OK)
        exit_code =
            print_state(session, config.task, ledger_copier_report(copying.copier)->unchanged == 0);
    ledger_copier_free(copying.copier);
    return exit_code;
}

static int pause_ledger(struct ledger_session *session, void *target) {
    const struct pause_options *options = target;
    const struct ledger_copier_config config = {LEDGER_TASK_PAUSE,
                                                .may_be_empty = options->deleted || options->torn,
                                                .marks_torn = options->torn};
    return run_task(session, config);
}

static int resume_ledger(struct ledger_session *session, void *target) {
    const struct pause_options *options = target;
    return run_task(session, (struct ledger_copier_config){
                                 LEDGER_TASK_RESUME, .accepts_damage = options->accept_damage});
}

static int drop_ledger(struct ledger_session *session, void *target) {
    const struct pause_options *options = target;
    if (!confirm(session->command, options->yes,
                 "This deletes the ledger %s with all its accounts and transfers, and forgets "
                 "their ids",
                 options->kv.operands.items[0].text))
        return CMD_FAILED;
    return run_task(session, (struct ledger_copier_config){
                                 LEDGER_TASK_DROP, .accepts_damage = options->accept_damage});
}

static int run_pause(const struct command_args *args) {
    struct pause_options options = {0};
    return ledger_main(args, &options, &options.kv, pause_ledger);
}

const struct command command_ledger_pause = {.name = "pause",
                                             .help = "pause a ledger, so that it books nothing",
                                             .run = run_pause,
                                             .table = &pause_table};

static int run_resume(const struct command_args *args) {
    struct pause_options options = {0};
    return ledger_main(args, &options, &options.kv, resume_ledger);
}

const struct command command_ledger_resume = {
    .name = "resume", .help = "open a paused ledger", .run = run_resume, .table = &resume_table};

static int run_drop(const struct command_args *args) {
    struct pause_options options = {0};
    return ledger_main(args, &options, &options.kv, drop_ledger);
}

const struct command command_ledger_drop = {
    .name = "drop", .help = "delete a whole ledger", .run = run_drop, .table = &drop_table};
