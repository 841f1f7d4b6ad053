#include "rpc/placement/start/list_check.h"

#include <inttypes.h>

#include "base/log.h"
#include "rpc/placement/placement_client_internal.h"

#define TIMEOUT_US 1000000U
#define GRACE_US 250000U /* what a hung member costs every command */

struct survey {
    bool of_server;
    uint32_t waiting;
    bool ended;   /* all have answered or failed */
    bool settled; /* so it is, or one has named a cluster */
};

struct answer {
    const char *address;
    struct survey *survey;
    uint64_t cluster_id; /* 0: the member has named none */
    uint64_t site;
};

static void on_answer(void *ctx, const struct rpc_status *status, struct slice response) {
    struct placement_news news =
        placement_read_news(status->code == RPC_OK ? response : SLICE_EMPTY);
    struct answer *answer = ctx;
    if (status->reason == REASON_WRONG_PORT && answer->survey->of_server)
        log_error("placement_foreign", "address=%s reason=\"%.*s\"", answer->address,
                  (int)status->text.len, (const char *)status->text.data);
    struct survey *survey = answer->survey;
    *answer = (struct answer){answer->address, survey, news.cluster_id, news.site};
    survey->ended = --survey->waiting == 0;
    survey->settled |= survey->ended || news.cluster_id != 0;
}

static void ask_all(const struct placement_client *client, struct survey *survey,
                    struct answer *answers) {
    const struct rpc_call_options options = {.timeout_us = TIMEOUT_US};
    survey->waiting = client->member_count;
    for (uint32_t at = 0; at < client->member_count; at++) {
        answers[at].address = rpc_client_address(client->members[at]);
        answers[at].survey = survey;
        rpc_client_call(client->members[at], PLACEMENT_LIST_METHOD, SLICE_EMPTY, &options,
                        on_answer, &answers[at]);
    }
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
    struct survey survey = {.of_server = cluster_id != NULL};
    _Atomic uint64_t unknown = 0;
    if (!cluster_id) cluster_id = &unknown;
    struct placement_client *client = NULL;
    enum status status = placement_client_new_for_queries(&config, error, &client);
    if (status != STATUS_OK) return status;
    placement_client_bind(client, cluster_id);
    ask_all(client, &survey, answers);
    if (rpc_loop_run_until(loop, &survey.settled, TIMEOUT_US))
        (void)rpc_loop_run_until(loop, &survey.ended, /* silent members do not count */
                                 survey.of_server ? TIMEOUT_US : GRACE_US);
    status = judge(client, answers, cluster_id, error);
    placement_client_free(client);
    return status;
}
