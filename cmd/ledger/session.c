#include "cmd/ledger/session.h"

#include "base/numbers.h"
#include "clients/c/retry.h"
#include "layers/ledger/rows/keys.h"
#include "layers/ledger/rows/marker.h"
#include "storage/mvcc.h"

#define PROBE_US 1000000U

struct start {
    const char *command;
    int (*run)(struct ledger_session *session, void *target);
};

static int run_in_session(struct kv_session *kv, void *target) {
    const struct kv_options *options = kv_session_options(kv);
    const struct start *start = options->context;
    struct ledger_session session = {.kv = kv, .options = options, .command = start->command};
    session.ledger = ledger_operand(&session, 0);
    if (!ledger_name_is_valid(session.ledger)) {
        common_complain_text(
            session.command,
            "'%s' is not a valid ledger name, which has 1 to 64 letters, digits and . - _ @",
            options->operands.items[0].text);
        return CMD_USAGE;
    }
    session.client = ledger_client_new(kv_loop(kv), options->router);
    arena_init(&session.arena, 0);
    const int exit_code = start->run(&session, target);
    ledger_client_free(session.client);
    arena_done(&session.arena);
    return exit_code;
}

int ledger_main(const struct command_args *args, void *target, struct kv_options *options,
                int (*run)(struct ledger_session *session, void *target)) {
    const struct start start = {args->table->command, run};
    options->context = &start;
    const int exit_code = kv_main(args, target, options, run_in_session);
    options->context = NULL;
    return exit_code;
}

struct slice ledger_operand(const struct ledger_session *session, size_t index) {
    const struct config_list *operands = &session->options->operands;
    return index < operands->count ? slice_from_text(operands->items[index].text) : SLICE_EMPTY;
}

bool ledger_check_version(const struct ledger_session *session, const char *flag,
                          uint64_t version) {
    if (version == 0 || version >> MVCC_TS_COUNTER_BITS >= LEDGER_IMPORT_TIME_MS_MIN) return true;
    common_complain_text(session->command,
                         "%s: this number is not a version; write a time like '2026-12-26 14:05'",
                         flag);
    return false;
}

bool ledger_parse_moment(const struct ledger_session *session, const char *flag, const char *text,
                         uint64_t *ret_version) {
    const bool is_moment = kv_parse_moment(session->command, flag, text, ret_version);
    if (*ret_version == RANGE_AT_NOW) *ret_version = 0;
    return is_moment && ledger_check_version(session, flag, *ret_version);
}

/* The failure, if every address refuses the connection. Otherwise NULL. */
static const struct ledger_reply *probe(struct ledger_session *session) {
    struct ledger_reply *failure = NULL;
    struct buf why = {0};
    const uint64_t timeout_us = min_u64(PROBE_US, session->options->timeout_ms * 1000);
    if (library_client_probe(kv_library(session->kv), timeout_us, &why) == ROUTER_UNAVAILABLE) {
        failure = arena_alloc(&session->arena, sizeof(*failure));
        *failure = (struct ledger_reply){.result = LEDGER_FAILED,
                                         .text = arena_copy(&session->arena, slice_from_buf(&why)),
                                         .failure.code = ROUTER_UNAVAILABLE};
    }
    buf_done(&why);
    return failure;
}

const struct ledger_reply *ledger_ask(struct ledger_session *session,
                                      struct ledger_request request) {
    const struct ledger_reply *failure = session->has_connected ? NULL : probe(session);
    if (failure) return failure;
    session->has_connected = true;
    request.ledger = session->ledger;
    const struct library_ledger_call call = {request, session->options->timeout_ms * 1000};
    return library_ledger_call(kv_library(session->kv), session->client, &call);
}

const struct ledger_reply *ledger_ask_for_account(struct ledger_session *session, struct slice id) {
    return ledger_ask(session, (struct ledger_request){.op = LEDGER_GET_ACCOUNT, .id = id});
}

int ledger_exit_code(const struct ledger_reply *reply) {
    if (reply->result == LEDGER_DONE) return CMD_OK;
    if (reply->result == LEDGER_INVALID) return CMD_USAGE;
    if (reply->result == LEDGER_DENIED) return CMD_DENIED;
    if (reply->result != LEDGER_FAILED) return CMD_FAILED;
    return reply->failure.code == ROUTER_UNKNOWN ? CMD_UNKNOWN : CMD_UNAVAILABLE;
}

/* The marker only adds to a message, so a failure to read it is not told. */
static void take_marker(void *ctx, const struct router_reply *reply) {
    struct ledger_marker *marker = ctx;
    if (reply->code == ROUTER_OK && reply->row_count == 1 && reply->rows->version > 0)
        *marker = ledger_marker_decode(reply->rows->value);
}

bool ledger_warn_of_drop(const struct ledger_session *session) {
    struct ledger_marker marker = {LEDGER_MARKER_NONE};
    struct arena arena;
    arena_init(&arena, 0);
    const struct slice key = ledger_prefix(&arena, session->ledger);
    const struct router_request get = {
        .op = ROUTER_GET, .read_mode = RANGE_READ_LINEARIZABLE, .key_count = 1, .keys = &key};
    library_read(kv_library(session->kv), &get, session->options->timeout_ms * 1000, take_marker,
                 &marker);
    arena_done(&arena);
    if (!ledger_marker_is_dropped(&marker)) return false;
    struct buf text = {0};
    ledger_marker_explain(&text, session->ledger, &marker);
    common_complain(session->command, &text);
    buf_done(&text);
    return true;
}

void ledger_warn_of_escapes(const struct ledger_session *session) {
    const struct config_list *operands = &session->options->operands;
    bool has_escape = false;
    for (size_t i = 0; i < operands->count; i++)
        has_escape |= strstr(operands->items[i].text, "\\x") != NULL;
    if (has_escape)
        common_complain_text(session->command,
                             "ids are read without escapes such as \\x5c; if you copied one from "
                             "the console or a key, put it between $' and ' in bash");
}

int ledger_complain(const struct ledger_session *session, const struct ledger_reply *reply) {
    const int exit_code = ledger_exit_code(reply);
    const int len = (int)reply->text.len;
    const char *text = (const char *)reply->text.data;
    if (exit_code == CMD_UNKNOWN)
        common_complain_text(session->command,
                             "unknown whether it was done: %.*s. Run the same command again to "
                             "find out; it is never done twice",
                             len, text);
    else if (exit_code != CMD_OK)
        common_complain_text(session->command, "%.*s", len, text);
    if (reply->result == LEDGER_NOT_FOUND && !ledger_warn_of_drop(session))
        ledger_warn_of_escapes(session);
    return exit_code;
}
