/* Every server of every release tells it in its metrics. */
#include "program/cluster_age.h"

#include "base/memory.h"
#include "program/signals.h"
#include "rpc/metrics.h"
#include "rpc/standard/services.h"

#define ANSWER_TIMEOUT_US 3000000u
#define PAUSE_US 200000u

struct round {
    size_t waiting;
    bool over;
    enum cluster_age age;
    struct buf *why;
};

static bool has_gauge(struct slice metrics, const struct metric *gauge, const char *value) {
    struct buf line = {0};
    buf_printf(&line, "\n%s %s", gauge->name, value);
    bool found = metrics.len > 0 && memmem(metrics.data, metrics.len, line.data, line.len);
    buf_done(&line);
    return found;
}

/* A program from before TLS has neither gauge. */
static bool says_before_tls(struct slice metrics) {
    return has_gauge(metrics, &metric_rpc_cluster_before_tls, "1") ||
           !has_gauge(metrics, &metric_rpc_insecure, "");
}

static void metrics_came(void *ctx, const struct rpc_status *status, struct slice metrics) {
    struct round *round = ctx;
    if (status->code != RPC_OK)
        buf_assign(round->why, status->text);
    else if (says_before_tls(metrics))
        round->age = CLUSTER_AGE_BEFORE_TLS;
    else if (round->age == CLUSTER_AGE_UNANSWERED)
        round->age = CLUSTER_AGE_SINCE_TLS;
    round->waiting--;
    round->over = round->waiting == 0 || round->age == CLUSTER_AGE_BEFORE_TLS;
}

static enum cluster_age ask_once(struct rpc_loop *loop, const char *addresses, struct buf *why) {
    struct round round = {.why = why};
    struct rpc_client **clients = NULL;
    struct buf address = {0};
    size_t count = 0;
    for (struct slice rest = slice_from_text(addresses); rest.len;) {
        buf_assign(&address, slice_next_item(&rest));
        clients = memory_realloc(clients, (count + 1) * sizeof(struct rpc_client *));
        clients[count] = rpc_client_new(loop, buf_text(&address));
        round.waiting++;
        rpc_metrics_read(clients[count++], ANSWER_TIMEOUT_US, metrics_came, &round);
    }
    while (round.waiting > 0 && !round.over)
        (void)rpc_loop_run_until(loop, &round.over, ANSWER_TIMEOUT_US); /* each call has an end */
    for (size_t i = 0; i < count; i++)
        rpc_client_free(clients[i]);
    memory_free(clients);
    buf_done(&address);
    return round.age;
}

enum cluster_age cluster_age_ask(const char *addresses, uint64_t patience_us, struct buf *why) {
    struct rpc_loop *loop = rpc_loop_new();
    uint64_t until_us = rpc_loop_now_us(loop) + patience_us;
    enum cluster_age age = ask_once(loop, addresses, why);
    while (age == CLUSTER_AGE_UNANSWERED && rpc_loop_now_us(loop) < until_us &&
           !signals_pending()) {
        rpc_loop_pause(loop, PAUSE_US);
        age = ask_once(loop, addresses, why);
    }
    rpc_loop_free(loop);
    return age;
}
