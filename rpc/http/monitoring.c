#include "rpc/http/monitoring.h"

#include "base/telemetry/prometheus.h"

static void render_metrics(const void *ctx, struct buf *out) {
    const struct http_monitoring *monitoring = ctx;
    prometheus_describe(out, "flotilla_build_info", "gauge",
                        "always 1; the labels give the role and the version");
    buf_printf(out, "flotilla_build_info{role=\"%s\",version=\"%s\"} 1\n", monitoring->role,
               monitoring->version);
    prometheus_render_process(out);
    prometheus_render_registry(out);
}

static void answer_metrics(void *ctx, struct http_request *request) {
    const struct http_monitoring *monitoring = ctx;
    struct buf state = {0};
    if (monitoring->render_state) monitoring->render_state(monitoring->ctx, &state);
    http_answer_rendered(request, PROMETHEUS_CONTENT_TYPE, slice_from_buf(&state), render_metrics,
                         monitoring);
    buf_done(&state);
}

static void answer_healthz(void *ctx, struct http_request *request) {
    http_answer_text(request, 200, "ok");
}

static void answer_readyz(void *ctx, struct http_request *request) {
    const struct http_monitoring *monitoring = ctx;
    struct buf reason = {0};
    monitoring->explain_unready(monitoring->ctx, &reason);
    if (reason.len == 0)
        http_answer_text(request, 200, "ready");
    else
        http_answer_text(request, 503, "%.*s", (int)reason.len, (const char *)reason.data);
    buf_done(&reason);
}

void http_monitoring_add(struct http_server *server, struct http_monitoring *monitoring) {
    static const struct http_route routes[] = {
        {"/metrics", RPC_ROLE_MONITOR, answer_metrics},
        {"/healthz", RPC_ROLE_AUTHENTICATED, answer_healthz},
        {"/readyz", RPC_ROLE_AUTHENTICATED, answer_readyz},
    };
    http_server_add(server, routes, sizeof(routes) / sizeof(routes[0]), monitoring);
}
