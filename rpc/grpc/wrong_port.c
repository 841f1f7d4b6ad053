#include "rpc/grpc/wrong_port.h"

/* A port is named after the first of these that it serves. */
enum api { API_ETCD, API_PLACEMENT, API_NODE, API_KEY_VALUE, API_COUNT };

static const struct {
    const char *port;    /* that serves it */
    const char *way_out; /* for its callers at another port */
} apis[API_COUNT] = {
    [API_ETCD] = {"the port for etcd's clients (--etcd-listen)",
                  "etcd's clients need the --etcd-listen address of a router or a node"},
    [API_PLACEMENT] = {"placement's port",
                       "--placement and --join need placement's --listen address"},
    [API_NODE] = {"a node's port", "use the --listen address of a node"},
    [API_KEY_VALUE] = {"a router's port",
                       "clients (--router) need the --listen address of a router or a node"},
};

unsigned rpc_api_of_service(struct slice service) {
    static const struct {
        const char *prefix;
        enum api api;
    } services[] = {
        {"etcdserverpb.", API_ETCD},
        {"v3electionpb.", API_ETCD},
        {"v3lockpb.", API_ETCD},
        {"flotilla.v1.Placement", API_PLACEMENT},
        {"flotilla.v1.Member", API_PLACEMENT},
        {"flotilla.v1.Node", API_NODE},
        {"flotilla.v1.KeyValue", API_KEY_VALUE},
        {"flotilla.v1.Ledger", API_KEY_VALUE},
    };
    for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++)
        if (slice_has_prefix(service, slice_from_text(services[i].prefix)))
            return 1U << services[i].api;
    return 0;
}

static enum api first_of(unsigned bits) {
    return (enum api)__builtin_ctz(bits);
}

/* NULL: the port may be the right one. */
static const char *way_out(unsigned served, struct slice service) {
    unsigned wanted = rpc_api_of_service(service);
    enum api port = first_of(served);
    if (wanted & served) return NULL;
    if (port == API_NODE && wanted == 1U << API_KEY_VALUE)
        return "it runs with --serve-clients=false, so use the --listen address of a router";
    if (wanted) return apis[first_of(wanted)].way_out;
    if (port == API_ETCD && slice_has_prefix(service, SLICE_LITERAL("flotilla.")))
        return "use the server's --listen address";
    return NULL;
}

bool rpc_explain_wrong_port(struct buf *out, unsigned served, struct slice path) {
    if (served == 0 || path.len == 0) return false;
    const char *advice = way_out(served, slice_make(path.data + 1, path.len - 1));
    if (advice) buf_printf(out, "wrong port: this is %s; %s", apis[first_of(served)].port, advice);
    return advice != NULL;
}
