#include "rpc/security/proxy.h"

#include <openssl/crypto.h>
#include <openssl/rand.h>

#include "base/access/secret.h"
#include "base/memory.h"
#include "base/mutex.h"

#define TICKET_KEY "flotilla-proxy-bin"

struct rpc_proxy {
    struct list_node node;
    uint8_t ticket[RPC_PROXY_TICKET_BYTES];
    char address[RPC_PROXIED_ADDRESS_BYTES];
    struct certificate certificate;
    struct secret token;
};

/* All proxies of the process. Their port bounds their number. */
static struct list_node proxies = {&proxies, &proxies};
static pthread_mutex_t proxies_lock = PTHREAD_MUTEX_INITIALIZER;

struct rpc_proxy *rpc_proxy_new(const char *address, const struct certificate *certificate) {
    struct rpc_proxy *proxy = MEMORY_NEW(struct rpc_proxy);
    ASSERT(RAND_bytes(proxy->ticket, sizeof(proxy->ticket)) == 1);
    ASSERT_CMP(strlen(address), <, sizeof(proxy->address));
    memcpy(proxy->address, address, strlen(address) + 1);
    proxy->certificate = *certificate;
    mutex_lock(&proxies_lock);
    list_push_back(&proxies, &proxy->node);
    mutex_unlock(&proxies_lock);
    return proxy;
}

void rpc_proxy_free(struct rpc_proxy *proxy) {
    if (!proxy) return;
    mutex_lock(&proxies_lock);
    list_remove(&proxy->node);
    mutex_unlock(&proxies_lock);
    secret_done(&proxy->token);
    memory_free(proxy);
}

bool rpc_proxy_set_token(struct rpc_proxy *proxy, struct slice token) {
    if (token.len > RPC_PROXY_TOKEN_BYTES_MAX) return false;
    for (size_t i = 0; i < token.len; i++) /* gRPC refuses to send other bytes. */
        if (token.data[i] < ' ' || token.data[i] > '~') return false;
    secret_done(&proxy->token);
    proxy->token = token.len > 0 ? secret_from_slice(token) : (struct secret){0};
    return true;
}

static void add(struct rpc_handshake_metadata *metadata, const char *key, struct slice value) {
    ASSERT_CMP(metadata->count, <, sizeof(metadata->items) / sizeof(metadata->items[0]));
    metadata->items[metadata->count++] = (grpc_metadata){
        .key = grpc_slice_from_static_string(key), .value = rpc_slice_join(&value, 1, value.len)};
}

void rpc_proxy_write(const struct rpc_proxy *proxy, struct rpc_handshake_metadata *metadata) {
    if (!proxy) return;
    add(metadata, TICKET_KEY, slice_make(proxy->ticket, sizeof(proxy->ticket)));
    if (proxy->token.len > 0) add(metadata, "authorization", slice_from_secret(&proxy->token));
}

static void redeem(struct slice ticket, struct rpc_credentials *credentials) {
    if (ticket.len != RPC_PROXY_TICKET_BYTES) return;
    mutex_lock(&proxies_lock);
    LIST_FOR_EACH (at, &proxies) {
        const struct rpc_proxy *proxy = CONTAINER_OF(at, struct rpc_proxy, node);
        if (CRYPTO_memcmp(proxy->ticket, ticket.data, ticket.len) != 0) continue;
        credentials->certificate = proxy->certificate;
        memcpy(credentials->proxied_address, proxy->address, sizeof(proxy->address));
    }
    mutex_unlock(&proxies_lock);
}

void rpc_proxy_read(const grpc_metadata_array *metadata, struct rpc_credentials *credentials) {
    for (size_t i = 0; i < metadata->count; i++) {
        const grpc_metadata *item = &metadata->metadata[i];
        if (!slice_equal(rpc_slice_view(&item->key), SLICE_LITERAL(TICKET_KEY))) continue;
        redeem(rpc_slice_view(&item->value), credentials);
        return;
    }
}
