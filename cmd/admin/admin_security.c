/* Nodes and members of placement tell both facts in their metrics. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/memory.h"
#include "cmd/admin/admin.h"
#include "cmd/admin/admin_ask.h"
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

void admin_security_add(cJSON *status, struct slice address) {
    cJSON *servers = admin_item(status, "certificates");
    if (!servers) servers = json_add_array(status, "certificates");
    if (address.len > 0) json_add_escaped(json_add_object(servers, NULL), "address", address);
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
        question->client = rpc_client_new(loop, admin_text(question->server, "address"));
        rpc_metrics_read(question->client, timeout_us, metrics_came, question);
    }
    for (int i = 0; i < count; i++) {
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
            buf_printf(lines, "TLS: %s did not report its security settings\n",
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
