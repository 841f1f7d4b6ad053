#include "rpc/security/tls/tls_client.h"

#include <grpc/support/string_util.h>
#include <time.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/security/tls/tls_internal.h"

/* Sets of kinds of principals. */
#define KIND(kind) (1u << (kind))
#define KINDS_OF_CLUSTER (KIND(PRINCIPAL_ROUTER) | KIND(PRINCIPAL_NODE) | KIND(PRINCIPAL_PLACEMENT))

/* Services that not every process of the cluster may offer. */
static const struct {
    const char *prefix;
    unsigned kinds;
} services[] = {
    {"/flotilla.v1.KeyValue/", KIND(PRINCIPAL_ROUTER) | KIND(PRINCIPAL_NODE)},
    {"/flotilla.v1.Ledger/", KIND(PRINCIPAL_ROUTER) | KIND(PRINCIPAL_NODE)},
    {"/flotilla.v1.Node/", KIND(PRINCIPAL_NODE)},
    {"/flotilla.v1.Placement/", KIND(PRINCIPAL_PLACEMENT)},
    {"/flotilla.v1.Member/", KIND(PRINCIPAL_PLACEMENT)},
};

/* The core frees it, on any thread, when the credentials and their last handshake are gone. */
struct tls_client {
    grpc_tls_certificate_verifier_external verifier;
    grpc_channel_credentials *credentials;
    const struct rpc_tls *tls;
    struct tls_files *files;         /* counted */
    unsigned kinds;                  /* that the server may be of */
    _Atomic int64_t server_expiry_s; /* Unix time; written by each handshake */
};

static unsigned kinds_that_serve(const char *method) {
    for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++)
        if (strncmp(method, services[i].prefix, strlen(services[i].prefix)) == 0)
            return services[i].kinds;
    return KINDS_OF_CLUSTER;
}

#define ANOTHER_KIND "the server's certificate is that of another kind of process"

static const char *wrong_kind(enum principal_kind kind) {
    if (kind == PRINCIPAL_PLACEMENT) return ANOTHER_KIND ", so this is placement's port";
    if (kind == PRINCIPAL_NODE) return ANOTHER_KIND ", so this is a node's port";
    if (kind == PRINCIPAL_ROUTER) return ANOTHER_KIND ", so this is a router's port";
    return ANOTHER_KIND;
}

/* OpenSSL has verified the chain. Returns what else is wrong, or NULL. */
static const char *check_server(struct tls_client *client, const char *pem, const char *chain) {
    struct certificate server;
    const struct trust_store *trust = client->files->trust;
    if (!pem || !chain) return "the server presented no certificate";
    const char *wrong = trust_verify(trust, slice_from_text(pem), slice_from_text(chain), &server);
    if (wrong) return wrong;
    if (!(client->kinds & KIND(server.principal.kind))) return wrong_kind(server.principal.kind);
    if (revocation_list_has(client->files->revocations, &server))
        return "the server's certificate is revoked";
    atomic_store(&client->server_expiry_s, trust_expiry_s(trust, &server));
    return NULL;
}

static int verify(void *ctx, grpc_tls_custom_verification_check_request *request,
                  grpc_tls_on_custom_verification_check_done_cb later, void *later_ctx,
                  grpc_status_code *ret_code, char **ret_text) {
    const char *wrong =
        check_server(ctx, request->peer_info.peer_cert, request->peer_info.peer_cert_full_chain);
    *ret_code = wrong ? GRPC_STATUS_UNAUTHENTICATED : GRPC_STATUS_OK;
    if (wrong) *ret_text = gpr_strdup(wrong);
    return true; /* answered at once */
}

static void cancel(void *ctx, grpc_tls_custom_verification_check_request *request) {
    /* No verification is ever pending. */
}

static void destruct(void *ctx) {
    struct tls_client *client = ctx;
    tls_files_unref(client->files);
    memory_free(client);
}

static void set_certificates(grpc_tls_credentials_options *options, const struct tls_files *files) {
    grpc_tls_identity_pairs *pairs = NULL;
    if (files->chain.len > 0) {
        pairs = grpc_tls_identity_pairs_create();
        grpc_tls_identity_pairs_add_pair(pairs, (const char *)files->key.data,
                                         (const char *)files->chain.data);
    }
    rpc_core_set_certificates_take(options, (const char *)files->ca.data, pairs);
}

struct tls_client *tls_client_new(struct rpc_tls *tls, const char *method) {
    struct tls_client *client = MEMORY_NEW(struct tls_client);
    client->verifier = (grpc_tls_certificate_verifier_external){client, verify, cancel, destruct};
    client->tls = tls;
    client->files = rpc_tls_files(tls);
    client->kinds = kinds_that_serve(method);
    atomic_init(&client->server_expiry_s, INT64_MAX);
    grpc_tls_credentials_options *options = grpc_tls_credentials_options_create();
    set_certificates(options, client->files);
    grpc_tls_certificate_verifier *verifier =
        grpc_tls_certificate_verifier_external_create(&client->verifier);
    grpc_tls_credentials_options_set_certificate_verifier(options, verifier);
    grpc_tls_certificate_verifier_release(verifier);
    grpc_tls_credentials_options_set_verify_server_cert(options, true);
    grpc_tls_credentials_options_set_check_call_host(options, false);
    client->credentials = grpc_tls_credentials_create(options); /* takes them */
    ASSERT(client->credentials);
    return client;
}

void tls_client_free(struct tls_client *client) {
    if (client) grpc_channel_credentials_release(client->credentials);
}

grpc_channel_credentials *tls_client_credentials(const struct tls_client *client) {
    return client->credentials;
}

bool tls_client_covers(const struct tls_client *client, const char *method) {
    return (client->kinds & ~kinds_that_serve(method)) == 0;
}

bool tls_client_renewed(const struct tls_client *client) {
    const struct certificate *own = rpc_tls_certificate(client->tls);
    return own && own->digest != client->files->own.digest;
}

bool tls_client_outdated(const struct tls_client *client) {
    return !rpc_tls_uses(client->tls, client->files) ||
           time(NULL) >= atomic_load(&client->server_expiry_s);
}
