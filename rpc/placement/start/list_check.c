#include "rpc/placement/start/list_check.h"

#include <inttypes.h>

#include "base/log.h"
#include "rpc/placement/placement_client_internal.h"

#define TIMEOUT_US 1000000U

struct answer {
    const char *address;
    bool ended;
    uint64_t cluster_id; /* 0: the member has named none */
    uint64_t site;
};

static void on_answer(void *ctx, const struct rpc_status *status, struct slice response) {
    struct placement_news news =
        placement_read_news(status->code == RPC_OK ? response : SLICE_EMPTY);
    struct answer *answer = ctx;
    if (status->reason == REASON_WRONG_PORT)
        log_error("placement_foreign", "address=%s reason=\"%.*s\"", answer->address,
                  (int)status->text.len, (const char *)status->text.data);
    *answer = (struct answer){answer->address, true, news.cluster_id, news.site};
}

static void ask_all(const struct placement_client *client, struct answer *answers) {
    const struct rpc_call_options options = {.timeout_us = TIMEOUT_US};
    for (uint32_t at = 0; at < client->member_count; at++) {
        answers[at].address = rpc_client_address(client->members[at]);
        rpc_client_call(client->members[at], PLACEMENT_LIST_METHOD, SLICE_EMPTY, &options,
                        on_answer, &answers[at]);
    }
    for (uint32_t at = 0; at < client->member_count; at++)
        if (!rpc_loop_run_until(client->loop, &answers[at].ended, TIMEOUT_US)) return;
}

static enum status judge(struct placement_client *client, const struct answer *answers,
                         _Atomic uint64_t *cluster_id, struct buf *error) {
    const struct answer *first = NULL;
    for (uint32_t at = 0; at < client->member_count; at++) {
        const struct answer *answer = &answers[at];
        if (answer->cluster_id == 0) continue;
        if (*cluster_id != 0 && answer->cluster_id != *cluster_id) {
            placement_client_note_foreign(client, at, answer->cluster_id);
        } else if (!first) {
            first = answer;
        } else if (answer->cluster_id != first->cluster_id || answer->site != first->site) {
            buf_printf(error,
                       "the list of placement members names different clusters: %s serves cluster "
                       "%016" PRIx64 ", and %s serves %scluster %016" PRIx64 "; correct the list",
                       first->address, first->cluster_id, answer->address,
                       answer->cluster_id == first->cluster_id ? "another copy of " : "",
                       answer->cluster_id);
            return STATUS_MISMATCH;
        }
    }
    if (first) *cluster_id = first->cluster_id;
    return STATUS_OK;
}

enum status placement_list_check(struct rpc_loop *loop, const char *addresses,
                                 _Atomic uint64_t *cluster_id, struct buf *error) {
    if (!strchr(addresses, ',')) return STATUS_OK;
    const struct placement_client_config config = {.loop = loop, .addresses = addresses};
    struct answer answers[PLACEMENT_MEMBERS_MAX] = {0};
    struct placement_client *client = NULL;
    enum status status = placement_client_new_for_queries(&config, error, &client);
    if (status != STATUS_OK) return status;
    placement_client_bind(client, cluster_id);
    ask_all(client, answers);
    status = judge(client, answers, cluster_id, error);
    placement_client_free(client);
    return status;
}
