#include "layers/backup/io/control.h"

#include "base/containers/list.h"
#include "base/memory.h"
#include "rpc/placement/placement_client.h"

struct control_port {
    struct backup_control base;
    struct placement_client *client;
    struct list_node calls;
    bool denied;
};

/* It lives until the client answers. A cancelled one is in no list. */
struct port_call {
    struct list_node in_calls;
    struct control_port *port;
    control_done_fn *done;
    void *ctx;
};

static void answered(void *ctx, const struct control_reply *reply) {
    struct port_call *call = ctx;
    bool wanted = !list_empty(&call->in_calls);
    list_remove(&call->in_calls);
    if (wanted && reply->denied) call->port->denied = true;
    if (wanted) call->done(call->ctx, reply);
    memory_free(call);
}

static void begin_call(struct backup_control *self, const struct control_request *request,
                       control_done_fn *done, void *ctx) {
    struct control_port *port = CONTAINER_OF(self, struct control_port, base);
    struct port_call *call = MEMORY_NEW(struct port_call);
    *call = (struct port_call){.port = port, .done = done, .ctx = ctx};
    list_init(&call->in_calls);
    list_push_back(&port->calls, &call->in_calls);
    placement_client_control(port->client, request, answered, call);
}

static void cancel(struct backup_control *self, void *ctx) {
    struct control_port *port = CONTAINER_OF(self, struct control_port, base);
    LIST_FOR_EACH_SAFE (node, &port->calls)
        if (CONTAINER_OF(node, struct port_call, in_calls)->ctx == ctx) list_remove(node);
}

struct backup_control *rpc_backup_control_new(struct placement_client *client) {
    struct control_port *port = MEMORY_NEW(struct control_port);
    *port = (struct control_port){.base = {.call = begin_call, .cancel = cancel}, .client = client};
    list_init(&port->calls);
    return &port->base;
}

bool rpc_backup_control_denied(struct backup_control *control) {
    return CONTAINER_OF(control, struct control_port, base)->denied;
}

void rpc_backup_control_free(struct backup_control *control) {
    if (!control) return;
    struct control_port *port = CONTAINER_OF(control, struct control_port, base);
    LIST_FOR_EACH_SAFE (node, &port->calls)
        list_remove(node);
    memory_free(port);
}
