#include "cmd/kv/steps.h"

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
    if (status != STATUS_OK) return CMD_UNAVAILABLE;
    if (ret_facts->version >= CLUSTER_VERSION_OLDEST) return CMD_OK;
    common_complain_text(command, CLUSTER_TOO_OLD);
    return CMD_FAILED;
}
