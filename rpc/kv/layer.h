/* What a layer adds to the service for clients (kv_service.h). The server hands it in.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_LAYER_H
#define FLOTILLA_RPC_KV_LAYER_H

#include <stdbool.h>

struct kv_backend;
struct router_open_rows;

struct kv_layer {
    /* Adds the layer's methods to the backend's server, and returns their state. It borrows both
     * arguments. While `*ready` is false, the methods must refuse every call. */
    void *(*service_new)(const struct kv_backend *backend, const bool *ready);
    /* After the server and the router. It answers the calls that it still holds. */
    void (*service_free)(void *service);
    /* The paths of its unary methods that a pipe takes, comma-separated. Their answers must be
     * small. Clients follow this list. */
    const char *piped_methods;
    const struct router_open_rows *open_rows; /* NULL: none */
};

#endif
