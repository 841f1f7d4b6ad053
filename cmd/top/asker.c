#include "cmd/top/asker.h"

#include "base/memory.h"

void top_asker_init(struct top_asker *asker, struct rpc_loop *loop, const char *addresses,
                    uint64_t timeout_ms) {
    *asker = (struct top_asker){.loop = loop, .timeout_us = timeout_ms * 1000};
    for (struct slice rest = slice_from_text(addresses); rest.len > 0;) {
        struct buf address = buf_from_slice(slice_next_item(&rest));
        struct rpc_client *client = rpc_client_new(loop, buf_text(&address));
        rpc_client_expect(client, "placement");
        asker->members = (struct rpc_client **)memory_realloc(
            (void *)asker->members, (asker->member_count + 1) * sizeof(*asker->members));
        asker->members[asker->member_count++] = client;
        buf_done(&address);
    }
}

void top_asker_done(struct top_asker *asker) {
    for (uint32_t i = 0; i < asker->member_count; i++)
        rpc_client_free(asker->members[i]);
    memory_free((void *)asker->members);
    cJSON_Delete(asker->answer);
    buf_done(&asker->error);
}

static void answered(void *ctx, const struct rpc_status *status, struct slice json) {
    struct top_asker *asker = ctx;
    struct slice why = status->text;
    asker->answered = true;
    asker->code = status->code;
    buf_clear(&asker->error);
    if (status->code == RPC_OK) {
        asker->answer = cJSON_ParseWithLength((const char *)json.data, json.len);
        if (asker->answer) return;
    }
    if (status->code == RPC_OK ||
        (status->code == RPC_UNIMPLEMENTED && status->reason != REASON_WRONG_PORT))
        why = SLICE_LITERAL(
            "this program cannot read its console API; check that their versions match");
    bool away = status->code == RPC_UNAVAILABLE || status->code == RPC_DEADLINE_EXCEEDED;
    if (!away) buf_printf(&asker->error, "placement at %s: ", rpc_client_address(asker->asked));
    buf_printf(&asker->error, "%.*s%s", (int)why.len, (const char *)why.data,
               away ? " (check --placement)" : "");
}

void top_asker_send(struct top_asker *asker, const struct rpc_console_query *query) {
    asker->answered = false;
    asker->asked = asker->members[asker->member];
    rpc_console_ask(asker->members[asker->member], query, asker->timeout_us, answered, asker);
}

void top_asker_try_next_member(struct top_asker *asker) {
    asker->member = (asker->member + 1) % asker->member_count;
}
