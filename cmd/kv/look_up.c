/* `flotilla ledger key-outcome`: what has become of an idempotency key. */
#include <inttypes.h>

#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "rpc/security/tls/tls.h"
#include "txn/refusal_name.h"

struct look_up_options {
    struct kv_options kv;
    char *owner;
    const char *command;
};

static const struct config_option look_up_option_table[] = {
    KV_ENTRY(struct look_up_options, "scope", CONFIG_TEXT, scope, "", "", 0, 0,
             "the scope that the write had"),
    OPTION_OF(struct look_up_options, "owner", CONFIG_TEXT, owner, "", "", 0, 0,
              "the user who made the write; another user's name needs `admin` on the cluster"),
    KV_ENTRY(struct look_up_options, "hex", CONFIG_BOOL, hex, "false", "", 0, 0,
             "read the scope in hexadecimal"),
    KEY_FORM_OPTIONS(struct look_up_options, kv),
    KV_ENTRY(struct look_up_options, "json", CONFIG_BOOL, json, "false", "", 0, 0,
             "print one line of JSON instead of text"),
    KV_CONNECTION(struct look_up_options),
};

static const struct config_table look_up_table = {
    .command = "ledger key-outcome",
    .synopsis =
        "Prints the outcome under an idempotency key, without using the key up: done, refused, or "
        "none. A write with a scope is found only under that --scope, and that of another user "
        "only under that --owner. If there is none, a write that is in progress may still commit. "
        "Exit codes: 0 done, 1 refused or none, 2 usage error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger key-outcome pay-17\n"
                "  flotilla ledger key-outcome pay-18 --scope account/ada\n"
                "  flotilla ledger key-outcome pay-19 --owner shop\n",
    TABLE_OPTIONS(look_up_option_table),
    .operands = "IDEMPOTENCY_KEY",
    .operands_offset = offsetof(struct look_up_options, kv.operands),
    .operands_min = 1,
    .operands_max = 1,
};

struct look_up {
    const char *command;
    struct kv_session *session;
    bool has_users, names_owner;
    bool done;
};

/* An answer of none must not pass for that of all users. */
static bool leaves_out_others(const struct look_up *look_up, const struct router_reply *reply) {
    return !reply->outcome && look_up->has_users && !look_up->names_owner;
}

static void print_json(const struct look_up *look_up, const struct router_reply *reply) {
    cJSON *object = json_object();
    if (look_up->done) {
        json_add_text(object, "outcome", "done");
        json_add_u64(object, "version", reply->outcome->commit_ts);
        json_add_bytes(object, "result", reply->once ? reply->once->result : SLICE_EMPTY, false);
    } else if (reply->outcome) {
        json_add_text(object, "outcome", "refused");
        json_add_text(object, "refusal", txn_refusal_name(reply->outcome->result));
        json_add_text(object, "text", txn_result_text(reply->outcome->result));
    } else {
        json_add_text(object, "outcome", "none");
        if (leaves_out_others(look_up, reply)) json_add_bool(object, "others_left_out", true);
    }
    kv_print_json_take(look_up->session, object);
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct look_up *look_up = ctx;
    struct buf out = {0};
    look_up->done = reply->outcome && reply->outcome->result == TXN_DONE;
    if (kv_session_options(look_up->session)->json) {
        print_json(look_up, reply);
        return;
    }
    kv_append_result(&out, reply->once);
    if (look_up->done)
        buf_printf(&out, "done: version %" PRIu64 "\n", reply->outcome->commit_ts);
    else if (reply->outcome)
        buf_printf(&out, "refused: %s\n", txn_result_text(reply->outcome->result));
    else
        buf_printf(&out, "none\n");
    (void)kv_print_take(look_up->session, &out); /* kv_main tells */
    if (leaves_out_others(look_up, reply))
        common_complain_text(look_up->command,
                             "this covers only your own idempotency keys; an administrator can "
                             "look up those of another user with --owner USER");
    if (!reply->outcome && kv_session_scope(look_up->session).len == 0)
        common_complain_text(
            look_up->command,
            "if the write had a scope, it is found only with --scope KEY. This says "
            "nothing about a ledger's transfer: for that, use "
            "`ledger look-up LEDGER ID`");
}

static int run(struct kv_session *session, void *target) {
    const struct look_up_options *options = target;
    struct look_up look_up = {.command = options->command,
                              .session = session,
                              .has_users = rpc_loop_tls(kv_loop(session)) != NULL,
                              .names_owner = options->owner[0] != 0};
    const struct router_once once = {
        .key = slice_from_text(kv_session_options(session)->operands.items[0].text),
        .scope = kv_session_scope(session),
        .owner = slice_from_text(options->owner)};
    struct router_request request = {.op = ROUTER_GET, .once = &once};
    int exit_code = kv_read(session, &request, on_answer, &look_up);
    return exit_code == CMD_OK && !look_up.done ? CMD_FAILED : exit_code;
}

static int cmd_look_up(const struct command_args *args) {
    struct look_up_options options = {.command = args->table->command};
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_look_up = {.name = "key-outcome",
                                        .help = "print the outcome under an idempotency key",
                                        .run = cmd_look_up,
                                        .table = &look_up_table};
