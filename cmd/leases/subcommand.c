#include "cmd/leases/subcommand.h"

int lease_run_subcommand(struct kv_session *session, void *target) {
    const struct lease_options *options = target;
    struct lease_asker asker = lease_asker_make(session, options->table->command);
    struct lease_question question = {0};
    bool sound = true;
    if (options->table->operands) {
        const char *text = options->kv.operands.items[0].text;
        sound = strcmp(options->table->operands, "TTL") == 0
                    ? lease_parse_ttl(&asker, text, &question.ttl_ms)
                    : lease_parse_id(&asker, text, &question.id);
    }
    int exit_code = sound ? options->act(&asker, question, options) : CMD_USAGE;
    lease_asker_done(&asker);
    return exit_code;
}
