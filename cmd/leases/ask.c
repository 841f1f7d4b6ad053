#include "cmd/leases/ask.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/config/quantity.h"
#include "range/leases/leases.h"
#include "rpc/grpc/client.h"

#define TURN_US 20000U
#define RETRY_PAUSE_US 50000U

struct attempt {
    struct lease_asker *asker;
    bool ended;
    enum rpc_code code;
    struct buf text;
};

struct lease_asker lease_asker_make(struct kv_session *session, const char *name) {
    return (struct lease_asker){
        .session = session, .name = name, .fresh_id = library_request_id_new()};
}

void lease_asker_done(struct lease_asker *asker) {
    arena_done(&asker->arena);
}

const char *lease_request_id(const struct lease_asker *asker) {
    const char *given = kv_session_options(asker->session)->request_id;
    return given && given[0] ? given : asker->fresh_id.text;
}

uint64_t lease_now_us(void) {
    return clock_monotonic_us(clock_system());
}

void lease_pause(struct lease_asker *asker, uint64_t us) {
    const bool never = false;
    (void)rpc_loop_run_until(kv_loop(asker->session), &never, us); /* the time passes */
}

bool lease_parse_id(const struct lease_asker *asker, const char *text, int64_t *ret_id) {
    size_t len = strlen(text);
    bool sound = len <= 16 && strspn(text, "0123456789abcdefABCDEF") == len;
    *ret_id = sound ? (int64_t)strtoull(text, NULL, 16) : 0;
    if (*ret_id == 0)
        common_complain_text(asker->name, "'%s' is not an id: 1 to 16 hexadecimal digits, not 0",
                             text);
    return *ret_id != 0;
}

bool lease_parse_ttl(const struct lease_asker *asker, const char *text, uint64_t *ret_ms) {
    if (!quantity_parse_ms(slice_from_text(text), ret_ms) && *ret_ms >= LEASE_TTL_MS_MIN)
        return true;
    common_complain_text(asker->name, "give a time to live of at least 1s, such as 30s or 10m");
    return false;
}

static void on_answer(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct attempt *attempt = ctx;
    struct lease_asker *asker = attempt->asker;
    attempt->ended = true;
    attempt->code = status->code;
    buf_assign(&attempt->text, status->text);
    if (status->code != RPC_OK) return;
    asker->answer = kv_lease_unpack(&asker->arena, bytes, &attempt->text);
    if (!asker->answer) attempt->code = RPC_INTERNAL;
}

static uint32_t router_count(const struct lease_asker *asker) {
    uint32_t count = 1;
    for (const char *at = kv_session_options(asker->session)->router; *at; at++)
        count += *at == ',';
    return count;
}

static const char *router_in_turn(struct lease_asker *asker) {
    const char *at = kv_session_options(asker->session)->router;
    for (uint32_t skip = asker->turn % router_count(asker); skip > 0; skip--)
        at += strcspn(at, ",") + 1;
    return arena_copy_text(&asker->arena, slice_make(at, strcspn(at, ",")));
}

static bool is_interrupted(const struct lease_asker *asker, const struct lease_question *question) {
    return !question->despite_signal && kv_signalled(asker->session);
}

static void try_once(struct attempt *attempt, const struct lease_question *question,
                     uint64_t timeout_us) {
    struct lease_asker *asker = attempt->asker;
    arena_reset(&asker->arena);
    struct lease_request request = {
        .id = question->id, .ttl_ms = question->ttl_ms, .with_keys = question->with_keys};
    struct txn_command command;
    if (question->command) {
        command = *question->command;
        if (command.request_id.len == 0)
            command.request_id = slice_from_text(lease_request_id(asker));
        request.command = &command;
    }
    struct rpc_client *client = rpc_client_new(kv_loop(asker->session), router_in_turn(asker));
    rpc_client_expect(client, "a router or a node");
    const struct rpc_call_options options = {.timeout_us = timeout_us};
    attempt->ended = false;
    rpc_client_call(client, question->method, kv_lease_pack(&asker->arena, &request), &options,
                    on_answer, attempt);
    while (!attempt->ended && !is_interrupted(asker, question))
        (void)rpc_loop_run_until(kv_loop(asker->session), &attempt->ended, TURN_US); /* as above */
    rpc_client_free(client); /* ends the call */
}

static int exit_code_of(enum rpc_code code) {
    if (code == RPC_OK) return CMD_OK;
    if (code == RPC_INVALID_ARGUMENT || code == RPC_UNIMPLEMENTED) return CMD_USAGE;
    if (code == RPC_PERMISSION_DENIED || code == RPC_UNAUTHENTICATED) return CMD_DENIED;
    return CMD_UNAVAILABLE;
}

static int say_failure(struct attempt *attempt, const struct lease_question *question) {
    const struct lease_asker *asker = attempt->asker;
    struct buf *text = &attempt->text;
    if (attempt->code == RPC_UNIMPLEMENTED) buf_printf(text, "; upgrade the cluster to use leases");
    if (asker->in_doubt && question->command && kv_session_options(asker->session)->request_id)
        buf_printf(text, ". Run the same command again with --request-id %s to find out",
                   lease_request_id(asker));
    common_complain_text(asker->name, "%s%s",
                         asker->in_doubt ? "unknown whether it was done: " : "", buf_text(text));
    return asker->in_doubt ? CMD_UNKNOWN : exit_code_of(attempt->code);
}

int lease_ask(struct lease_asker *asker, struct lease_question question) {
    uint64_t left_us = question.timeout_us ? question.timeout_us
                                           : kv_session_options(asker->session)->timeout_ms * 1000;
    uint64_t deadline_us = lease_now_us() + left_us;
    uint64_t share_us = left_us / router_count(asker) + 1; /* a silent router must not take all */
    struct attempt attempt = {.asker = asker};
    asker->in_doubt = false;
    for (;;) {
        try_once(&attempt, &question, share_us < left_us ? share_us : left_us);
        if (exit_code_of(attempt.code) != CMD_UNAVAILABLE) break;
        asker->in_doubt = question.changes || question.command;
        asker->turn++;
        lease_pause(asker, RETRY_PAUSE_US);
        uint64_t now_us = lease_now_us();
        if (now_us + RETRY_PAUSE_US >= deadline_us || is_interrupted(asker, &question)) break;
        left_us = deadline_us - now_us;
    }
    int exit_code = attempt.code == RPC_OK ? CMD_OK : say_failure(&attempt, &question);
    buf_done(&attempt.text);
    return exit_code;
}

int lease_demand(struct lease_asker *asker, const char *noun, struct lease_question question) {
    int exit_code = lease_ask(asker, question);
    if (exit_code != CMD_OK || asker->answer->result == LEASE_DONE) return exit_code;
    const struct kv_lease_answer *answer = asker->answer;
    if (answer->write) {
        common_complain_text(asker->name, "refused: %s", answer->write->text);
        return CMD_FAILED;
    }
    bool unknown = asker->in_doubt && !question.command;
    common_complain_text(
        asker->name, "%s %016" PRIx64 " %s%s", noun, (uint64_t)answer->lease.id,
        answer->result == LEASE_EXISTS ? "exists already" : "has ended, or never existed",
        unknown ? "; an attempt of this command that got no answer may have ended it" : "");
    return unknown ? CMD_UNKNOWN : CMD_FAILED;
}
