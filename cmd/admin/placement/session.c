#include "cmd/admin/placement/session.h"

#include "base/memory.h"

int admin_session_run(const struct command_args *args) {
    const struct admin_subcommand *subcommand = (const struct admin_subcommand *)args->table;
    struct admin_session_options *shared = memory_zalloc(subcommand->options_bytes);
    struct admin_session session = {.args = args, .shared = shared, .options = shared};
    int exit_code = common_load(args->table, args, shared, &shared->common);
    if (exit_code != COMMON_GO_ON) goto out;
    exit_code = CMD_USAGE;
    if (admin_asker_init(&session.asker, args->table->command, shared->placement,
                         shared->timeout_ms)) {
        do {
            exit_code = subcommand->carry_out(&session);
        } while (exit_code != CMD_USAGE &&
                 admin_watch_again(session.asker.loop, shared->watch, shared->json));
    }
    admin_asker_done(&session.asker);
    config_free_values(args->table, shared);
out:
    memory_free(shared);
    return exit_code;
}

struct slice admin_session_operand(const struct admin_session *session, size_t idx) {
    const struct config_list *operands = &session->shared->operands;
    return slice_from_text(idx < operands->count ? operands->items[idx].text : "");
}

bool admin_session_ask(struct admin_session *session,
                       const struct placement_admin_request *request) {
    if (admin_ask(&session->asker, request)) return true;
    common_complain(session->asker.command, &session->asker.text);
    return false;
}

void admin_session_print(struct admin_session *session) {
    struct admin_asker *asker = &session->asker;
    if (!session->shared->json && admin_item(asker->json, "nodes"))
        admin_print_wrapped(&asker->text);
    else
        admin_print_answer(asker, session->shared->json);
}

int admin_session_relay(struct admin_session *session,
                        const struct placement_admin_request *request) {
    if (!admin_session_ask(session, request)) return CMD_FAILED;
    admin_session_print(session);
    return CMD_OK;
}
