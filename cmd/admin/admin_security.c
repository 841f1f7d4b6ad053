/* Nodes and members of placement tell both facts in their metrics, and routers in their reports. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/memory.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/router_list.h"
#include "rpc/metrics.h"
#include "rpc/security/tls/tls.h"
#include "rpc/standard/services.h"

#define DAY_S 86400
#define RENEW_DAYS 30

struct question {
    struct rpc_client *client;
    cJSON *server;
    bool answered;
};

static cJSON *servers_of(cJSON *status) {
    cJSON *servers = admin_item(status, "certificates");
    return servers ? servers : json_add_array(status, "certificates");
}

void admin_security_add(cJSON *status, struct slice address) {
    cJSON *servers = servers_of(status);
    if (address.len > 0) json_add_escaped(json_add_object(servers, NULL), "address", address);
}

/* A silent router counts only if its certificate has expired, which would explain the silence. */
static void add_router(cJSON *status, const struct listed_router *router) {
    const uint64_t expiry_s = router->certificate_expiry_s;
    const bool has_expired = expiry_s > 0 && expiry_s <= clock_wall_ms(clock_system()) / 1000;
    if (router->is_silent && !has_expired) return;
    cJSON *server = json_add_object(servers_of(status), NULL);
    json_add_text(server, "address", router->address);
    if (expiry_s == 0 && !router->is_insecure) return;
    json_add_bool(server, "insecure", router->is_insecure);
    json_add_u64(server, "expiry_s", expiry_s);
}

void admin_security_add_routers(struct rpc_loop *loop, const char *placement, uint64_t timeout_us,
                                cJSON *status, struct buf *lines) {
    if (rpc_tls_dials_plaintext(rpc_loop_tls(loop))) return;
    struct router_list routers;
    router_list_fetch(loop, placement, timeout_us, &routers);
    for (size_t i = 0; i < routers.count; i++)
        add_router(status, &routers.items[i]);
    if (routers.code != RPC_OK)
        buf_printf(lines, "TLS: routers are left out, since placement did not list them\n");
    router_list_done(&routers);
}

/* 0: it is not in the text. */
static double gauge_in(const char *metrics, const struct metric *gauge) {
    struct buf start = {0};
    buf_printf(&start, "\n%s ", gauge->name);
    const char *line = strstr(metrics, (const char *)start.data);
    double value = line ? strtod(line + start.len, NULL) : 0;
    buf_done(&start);
    return value;
}

static void metrics_came(void *ctx, const struct rpc_status *status, struct slice text) {
    struct question *question = ctx;
    question->answered = true;
    if (status->code != RPC_OK) return;
    struct buf copy = buf_from_slice(text);
    const char *metrics = buf_text(&copy);
    json_add_bool(question->server, "insecure", gauge_in(metrics, &metric_rpc_insecure) != 0);
    cJSON_AddNumberToObject(question->server, "expiry_s",
                            gauge_in(metrics, &metric_rpc_tls_certificate_expiry_s));
    buf_done(&copy);
}

static void ask(struct rpc_loop *loop, uint64_t timeout_us, cJSON *servers) {
    int count = cJSON_GetArraySize(servers);
    struct question *questions = memory_zalloc((size_t)count * sizeof(*questions));
    for (int i = 0; i < count; i++) {
        struct question *question = &questions[i];
        question->server = cJSON_GetArrayItem(servers, i);
        if (admin_item(question->server, "expiry_s")) continue;
        question->client = rpc_client_new(loop, admin_text(question->server, "address"));
        rpc_metrics_read(question->client, timeout_us, metrics_came, question);
    }
    for (int i = 0; i < count; i++) {
        if (!questions[i].client) continue;
        (void)rpc_loop_run_until(loop, &questions[i].answered, timeout_us); /* else it is silent */
        rpc_client_free(questions[i].client);
    }
    memory_free(questions);
}

static void print_first_expiry(const cJSON *servers, struct buf *lines) {
    const cJSON *server, *first = NULL;
    cJSON_ArrayForEach(server, servers) {
        uint64_t expiry_s = admin_number(server, "expiry_s");
        if (expiry_s == 0)
            buf_printf(lines, "TLS: %s did not report its security settings; ask again\n",
                       admin_text(server, "address"));
        else if (!first || expiry_s < admin_number(first, "expiry_s"))
            first = server;
    }
    if (!first) return;
    double now_s = (double)clock_wall_ms(clock_system()) / 1000;
    double days = ((double)admin_number(first, "expiry_s") - now_s) / DAY_S;
    buf_printf(lines, "TLS: the first certificate expires in %.1f days, at %s%s\n", days,
               admin_text(first, "address"),
               days < RENEW_DAYS ? "; RENEW IT (`flotilla cert create-node`)" : "");
}

void admin_security_report(struct rpc_loop *loop, uint64_t timeout_us, cJSON *status,
                           struct buf *lines) {
    cJSON *server, *servers = admin_item(status, "certificates");
    if (!servers) return;                              /* nobody answered */
    if (rpc_tls_dials_plaintext(rpc_loop_tls(loop))) { /* the answers are the proof */
        cJSON_DeleteItemFromObjectCaseSensitive(status, "certificates");
        json_add_bool(status, "insecure", true);
        buf_printf(
            lines,
            "INSECURE: plaintext is accepted; anyone who can reach a port has full access\n");
        return;
    }
    bool insecure = false;
    ask(loop, timeout_us, servers);
    cJSON_ArrayForEach(server, servers) {
        if (!cJSON_IsTrue(admin_item(server, "insecure"))) continue;
        insecure = true;
        buf_printf(lines, "INSECURE: %s accepts plaintext; restart it with --tls-mode require\n",
                   admin_text(server, "address"));
    }
    json_add_bool(status, "insecure", insecure);
    print_first_expiry(servers, lines);
}
