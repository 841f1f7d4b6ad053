#include "cmd/kv/steps.h"

#include "clients/c/retry.h"

static uint64_t timeout_us(const struct kv_session *session) {
    return kv_session_options(session)->timeout_ms * 1000;
}

static void on_found(void *ctx, const struct router_reply *reply) {
    struct kv_found *found = ctx;
    buf_assign(&found->value, reply->rows->value);
    found->version = reply->rows->version;
    found->as_of = reply->as_of;
}

int kv_find(struct kv_session *session, struct slice key, struct kv_found *found) {
    struct router_request get = {
        .op = ROUTER_GET, .at = RANGE_AT_NOW, .key_count = 1, .keys = &key};
    return kv_read(session, &get, on_found, found);
}

int kv_ask_facts(struct kv_session *session, const char *command,
                 struct kv_cluster_facts *ret_facts) {
    struct buf error = {0};
    buf_printf(&error, "cannot learn the cluster's version and time: ");
    const enum status status =
        kv_ask_cluster_facts(kv_loop(session), kv_session_options(session)->router,
                             timeout_us(session), &error, ret_facts);
    if (status != STATUS_OK) common_complain(command, &error);
    buf_done(&error);
    return status == STATUS_OK ? CMD_OK : CMD_UNAVAILABLE;
}

struct decision {
    const char *command;
    int exit_code;
    uint64_t commit_ts;
};

static void on_decided(void *ctx, const struct router_reply *reply) {
    struct decision *decision = ctx;
    if (reply->code == ROUTER_OK) {
        if (reply->outcome->result == TXN_DONE) decision->commit_ts = reply->outcome->commit_ts;
        return;
    }
    const size_t len = reply->advice_offset > 0 ? reply->advice_offset : reply->text.len;
    common_complain_text(decision->command, "%.*s", (int)len, (const char *)reply->text.data);
    decision->exit_code = kv_exit_code(reply->code);
}

int kv_decide(struct kv_session *session, const char *command, struct txn_command write,
              uint64_t *ret_commit_ts) {
    const struct library_request_id id = library_request_id_new();
    struct decision decision = {command, CMD_OK};
    write.request_id = slice_from_text(id.text);
    library_write(kv_library(session), &(struct library_write){.command = &write,
                                                               .timeout_us = timeout_us(session),
                                                               .done = on_decided,
                                                               .ctx = &decision});
    *ret_commit_ts = decision.commit_ts;
    return decision.exit_code;
}
