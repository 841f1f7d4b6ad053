/* `flotilla lease`, and `put` with a lease. */
#include "cmd/leases/subcommand.h"

static int grant(struct lease_asker *asker, struct lease_question question,
                 const struct lease_options *options) {
    question.op = LEASE_GRANT;
    int exit_code = lease_demand(asker, "lease", question);
    return exit_code == CMD_OK ? lease_print_write(asker, true) : exit_code;
}

static int keep_alive(struct lease_asker *asker, struct lease_question question,
                      const struct lease_options *options) {
    question.op = LEASE_KEEP_ALIVE;
    for (;;) {
        int exit_code = lease_demand(asker, "lease", question);
        if (exit_code != CMD_OK) return exit_code;
        lease_print(asker, &asker->answer->lease);
        uint64_t pause_us = asker->answer->lease.ttl_ms * 1000 / 3;
        if (options->once || !library_client_pause(kv_library(asker->session), pause_us))
            return CMD_OK;
    }
}

static int end_lease(struct lease_asker *asker, struct lease_question question,
                     const struct lease_options *options) {
    question.op = LEASE_REVOKE;
    int exit_code = lease_demand(asker, "lease", question);
    return exit_code == CMD_OK ? lease_print_write(asker, false) : exit_code;
}

static void print_key(struct kv_session *session, struct slice key) {
    const struct kv_options *options = kv_session_options(session);
    if (options->json) {
        cJSON *object = json_object();
        json_add_bytes(object, "key", key, options->hex);
        kv_print_json_take(session, object);
        return;
    }
    struct buf out = {0};
    kv_append_key(&out, key, kv_key_form(options));
    buf_printf(&out, "\n");
    (void)kv_print_take(session, &out); /* kv_main tells */
}

static int show(struct lease_asker *asker, struct lease_question question,
                const struct lease_options *options) {
    question.op = LEASE_TIME_TO_LIVE;
    question.with_keys = true;
    int exit_code = lease_demand(asker, "lease", question);
    if (exit_code != CMD_OK) return exit_code;
    lease_print(asker, &asker->answer->lease);
    for (size_t i = 0; i < asker->answer->key_count; i++)
        print_key(asker->session, asker->answer->keys[i]);
    if (asker->answer->more) common_complain_text(asker->name, "only the first keys are shown");
    return CMD_OK;
}

static int list(struct lease_asker *asker, struct lease_question question,
                const struct lease_options *options) {
    return lease_print_list(asker, (struct lease_question){.op = LEASE_LIST});
}

static int grant_for_put(struct lease_asker *asker, const struct txn_op *op,
                         struct lease_question *put) {
    put->id = kv_fallback_lease(lease_request_id(asker), op);
    struct lease_question question = {.op = LEASE_GRANT, .id = put->id, .ttl_ms = op->ttl_ms};
    int exit_code = lease_ask(asker, question);
    if (exit_code != CMD_OK || asker->answer->result != LEASE_EXISTS) return exit_code;
    question.op = LEASE_KEEP_ALIVE; /* or the key would get only what is left */
    question.ttl_ms = 0;
    return lease_ask(asker, question);
}

static int put_with_lease(struct lease_asker *asker, struct lease_question put) {
    const int exit_code = lease_demand(asker, "lease", put);
    return exit_code == CMD_OK ? lease_print_write(asker, false) : exit_code;
}

/* The key gets a lease of its own if JSON is to name that lease. */
static int put_with_ttl(struct lease_asker *asker, const struct txn_command *plain,
                        const char *ttl) {
    struct txn_op op = *plain->ops;
    struct txn_command command = {.op_count = 1, .ops = &op};
    struct router_once once;
    if (!lease_parse_ttl(asker, ttl, &op.ttl_ms)) return CMD_USAGE;
    if (op.keeps_ttl || kv_once(asker->session, &once)) return kv_write(asker->session, &command);
    if (!kv_session_options(asker->session)->json) return kv_put_with_ttl(asker->session, &command);
    struct lease_question put = {.op = LEASE_WRITE, .command = plain};
    const int exit_code = grant_for_put(asker, &op, &put);
    return exit_code == CMD_OK ? put_with_lease(asker, put) : exit_code;
}

int lease_put(struct kv_session *session, const struct txn_command *command, const char *ttl,
              const char *lease) {
    struct lease_asker asker = lease_asker_make(session, "put");
    struct lease_question put = {.op = LEASE_WRITE, .command = command};
    int exit_code = CMD_USAGE;
    if (ttl[0] && lease[0])
        common_complain_text("put", "give either --ttl or --lease");
    else if (ttl[0])
        exit_code = put_with_ttl(&asker, command, ttl);
    else if (lease_parse_id(&asker, lease, &put.id))
        exit_code = put_with_lease(&asker, put);
    lease_asker_done(&asker);
    return exit_code;
}

static const struct config_option plain[] = {KV_OPTIONS(struct lease_options)};
static const struct config_option renewing[] = {OPTION_OF(struct lease_options, "once", CONFIG_BOOL,
                                                          once, "false", "", 0, 0,
                                                          "renew once and exit"),
                                                KV_OPTIONS(struct lease_options)};

LEASE_SUBCOMMAND(grant, "lease", "grant", "create a lease and print its id",
                 .synopsis = "Creates a lease that ends after TTL unless it is renewed, and prints "
                             "its id. Attach keys to it with `put --lease`.",
                 .examples = "  flotilla lease grant 30s\n", TABLE_OPTIONS(plain),
                 LEASE_OPERAND("TTL"));
LEASE_SUBCOMMAND(keep_alive, "lease", "keep-alive", "renew a lease until interrupted",
                 .synopsis = "Renews a lease after each third of its time to live. Exits with 1 if "
                             "the lease has ended, and with 3 if a renewal times out.",
                 .examples = "  flotilla lease keep-alive 1f6a03c2d94b7e85\n",
                 TABLE_OPTIONS(renewing), LEASE_OPERAND("ID"));
LEASE_SUBCOMMAND(
    end_lease, "lease", "revoke", "end a lease and delete its keys",
    .synopsis = "Ends a lease now and deletes its keys. Exits with 1 if it had already ended.",
    .examples = "  flotilla lease revoke 1f6a03c2d94b7e85\n", TABLE_OPTIONS(plain),
    LEASE_OPERAND("ID"));
LEASE_SUBCOMMAND(
    show, "lease", "show", "print a lease's remaining time and its keys",
    .synopsis = "Prints a lease's remaining time, then its keys. Exits with 1 if it has ended.",
    .examples = "  flotilla lease show 1f6a03c2d94b7e85\n", TABLE_OPTIONS(plain),
    LEASE_OPERAND("ID"));
LEASE_SUBCOMMAND(list, "lease", "list", "list the leases",
                 .synopsis = "Prints each lease with its remaining time.",
                 .examples = "  flotilla lease list\n", TABLE_OPTIONS(plain));

static const struct command *const parts[] = {
    &grant_command, &keep_alive_command, &end_lease_command, &show_command, &list_command, NULL};

const struct command command_lease = {
    .name = "lease", .help = "manage leases, whose keys expire with them", .parts = parts};
