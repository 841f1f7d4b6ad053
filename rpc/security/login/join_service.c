#include "rpc/security/login/join_service.h"

#include <openssl/rand.h>
#include <openssl/sha.h>

#include "base/assert.h"
#include "base/memory.h"
#include "placement/admin.h"
#include "rpc/placement/placement_messages.h"
#include "rpc/security/login/join_token.h"
#include "rpc/security/tls/authority.h"
#include "rpc/security/tls/pem.h"
#include "rpc/security/tls/tls.h"

#define REQUEST_BYTES_MAX 2048u
#define CERTIFICATE_LIFETIME_S (365 * 86400)
#define SERIAL_BYTES 16
#define NAME_DIGITS 16

_Static_assert(PLACEMENT_DIGEST_BYTES == SHA256_DIGEST_LENGTH, "digests are SHA-256");

/* A call of either method, until the driver has answered. */
struct join_call {
    const struct join_service *service;
    struct rpc_call *call;
    struct arena arena;
    ProtobufCMessage *request; /* in the arena */
    struct join_token token;   /* of CreateJoinToken */
    struct principal principal;
    char serial[2 * SERIAL_BYTES + 1];
    struct buf error;
};

static void call_free(struct join_call *join) {
    OPENSSL_cleanse(&join->token, sizeof(join->token));
    arena_done(&join->arena);
    buf_done(&join->error);
    memory_free(join);
}

/* NULL: the call has been refused. */
static struct join_call *call_new(const struct join_service *service, struct rpc_call *call,
                                  const ProtobufCMessageDescriptor *type, struct slice bytes) {
    struct join_call *join = MEMORY_NEW(struct join_call);
    *join = (struct join_call){.service = service, .call = call};
    arena_init(&join->arena, REQUEST_BYTES_MAX);
    if (rpc_call_principal(call)->kind == PRINCIPAL_INSECURE)
        buf_printf(&join->error, "join tokens are never sent in plaintext: use --certs-dir");
    else if (!rpc_message_unpack_request(&join->arena, type, bytes, &join->error, &join->request))
        return join;
    rpc_call_fail(call, RPC_INVALID_ARGUMENT, "%.*s", (int)join->error.len,
                  (const char *)join->error.data);
    call_free(join);
    return NULL;
}

/* Fills in the digest, and the identity that comes from it. */
static void digest_secret(struct join_call *join, struct slice secret,
                          struct placement_join_token *token) {
    uint8_t serial[SERIAL_BYTES];
    ASSERT(SHA256(secret.data, secret.len, token->secret_digest));
    memcpy(serial, token->secret_digest, sizeof(serial));
    serial[0] |= 1; /* a leading zero byte would not be printed */
    ASSERT(
        OPENSSL_buf2hexstr_ex(join->serial, sizeof(join->serial), NULL, serial, SERIAL_BYTES, 0));
    join->principal.kind = PRINCIPAL_NODE;
    snprintf(join->principal.name, sizeof(join->principal.name), "joined-%.*s", NAME_DIGITS,
             join->serial);
}

static enum status load_authority(struct join_call *join, struct authority **ret_authority) {
    if (join->service->ca_dir[0])
        return authority_load(join->service->ca_dir, &join->error, ret_authority);
    buf_printf(&join->error, "start every member of placement with --ca-dir, so that it can sign");
    return STATUS_INVALID;
}

/* Audits how the call ends, and returns that for its answer. */
static Flotilla__V1__PlacementOutcome *conclude(struct join_call *join, enum status status) {
    struct buf identity = {0};
    buf_printf(&identity, "node:%s serial %s", join->principal.name, join->serial);
    const struct audit_event event = {.kind = status ? AUDIT_REFUSAL : AUDIT_ADMIN,
                                      .detail = slice_from_buf(status ? &join->error : &identity),
                                      .succeeded = !status};
    if (status != STATUS_NOT_LEADER) rpc_call_audit(join->call, &event);
    buf_done(&identity);
    Flotilla__V1__PlacementOutcome *outcome = placement_outcome_of(
        &join->arena, join->service->driver, status, slice_from_buf(&join->error), 0);
    /* The caller may be a stranger, who needs to know no more than where the leader is. */
    if (status != STATUS_OK) outcome->members = arena_copy_text(&join->arena, SLICE_EMPTY);
    return outcome;
}

/* ---- CreateJoinToken ---- */

static void token_added(void *ctx, const struct placement_admin_reply *reply) {
    struct join_call *join = ctx;
    char text[JOIN_TOKEN_TEXT_BYTES], name[PRINCIPAL_TEXT_BYTES];
    Flotilla__V1__CreateJoinTokenResponse response = FLOTILLA__V1__CREATE_JOIN_TOKEN_RESPONSE__INIT;
    buf_append(&join->error, reply->text);
    response.outcome = conclude(join, reply->status);
    if (!reply->status) {
        ASSERT(OPENSSL_buf2hexstr_ex(text, sizeof(text), NULL, (const uint8_t *)&join->token,
                                     sizeof(join->token), 0));
        principal_format(&join->principal, name);
        response.token = text;
        response.principal = name;
        response.serial = join->serial;
    }
    rpc_call_reply_message(join->call, &response.base);
    call_free(join);
}

/* The new node looks for the fingerprint in the chain that placement presents. */
static bool make_token(struct join_call *join) {
    struct authority *authority = NULL;
    if (load_authority(join, &authority)) return false;
    bool in_chain =
        authority_is_issuer(authority, rpc_tls_certificate(rpc_loop_tls(join->service->loop)));
    if (!in_chain)
        buf_printf(&join->error, "placement's own certificate is not from its --ca-dir: renew it "
                                 "from there, or put the authority that issued it there");
    authority_fingerprint(authority, join->token.fingerprint);
    ASSERT(RAND_priv_bytes(join->token.secret, sizeof(join->token.secret)) == 1);
    authority_free(authority);
    return in_chain;
}

static void serve_create(void *ctx, struct rpc_call *call, struct slice bytes) {
    const struct join_service *service = ctx;
    struct join_call *join =
        call_new(service, call, &flotilla__v1__create_join_token_request__descriptor, bytes);
    if (!join) return;
    const Flotilla__V1__CreateJoinTokenRequest *request = (const void *)join->request;
    bool bounded = request->lifetime_s > 0 && request->lifetime_s <= JOIN_TOKEN_LIFETIME_S_MAX;
    if (!bounded)
        buf_printf(&join->error, "a token must last 1 to %u s", JOIN_TOKEN_LIFETIME_S_MAX);
    if (!bounded || !make_token(join)) {
        token_added(join, &(struct placement_admin_reply){.status = STATUS_INVALID});
        return;
    }
    struct placement_join_token token = {.expires_ms = clock_wall_ms(service->clock) +
                                                       UINT64_C(1000) * request->lifetime_s};
    digest_secret(join, slice_make(join->token.secret, sizeof(join->token.secret)), &token);
    placement_driver_join_token(service->driver, &token, clock_monotonic_us(service->clock),
                                token_added, join);
}

/* ---- IssueCertificate ---- */

static enum status read_own_file(struct join_call *join, const char *name, char **ret_text) {
    struct buf text = {0};
    enum status status = pem_file_read(join->service->certs_dir, name, &text, &join->error);
    if (!status) *ret_text = arena_copy_text(&join->arena, slice_from_buf(&text));
    buf_done(&text);
    return status;
}

/* UNAVAILABLE: the fault is this member's, and the node asks again while its token lasts. */
static enum status issue(struct join_call *join, Flotilla__V1__IssueCertificateResponse *response) {
    const Flotilla__V1__IssueCertificateRequest *request = (const void *)join->request;
    const struct authority_profile profile = {.principal = join->principal,
                                              .hosts = request->hosts,
                                              .lifetime_s = CERTIFICATE_LIFETIME_S,
                                              .serial = join->serial};
    struct authority *authority = NULL;
    struct buf pem = {0};
    enum status status = read_own_file(join, CERTIFICATE_FILE_CA, &response->authorities);
    if (!status && pem_file_exists(join->service->certs_dir, CERTIFICATE_FILE_CRL))
        status = read_own_file(join, CERTIFICATE_FILE_CRL, &response->revocations);
    if (status || load_authority(join, &authority)) return STATUS_UNAVAILABLE;
    status = authority_sign(authority, &profile, slice_from_text(request->signing_request), &pem,
                            &join->error);
    response->certificate = arena_copy_text(&join->arena, slice_from_buf(&pem));
    buf_done(&pem);
    authority_free(authority);
    return status;
}

static void token_spent(void *ctx, const struct placement_admin_reply *reply) {
    struct join_call *join = ctx;
    Flotilla__V1__IssueCertificateResponse response =
        FLOTILLA__V1__ISSUE_CERTIFICATE_RESPONSE__INIT;
    buf_append(&join->error, reply->text);
    enum status status = reply->status ? reply->status : issue(join, &response);
    response.outcome = conclude(join, status);
    rpc_call_reply_message(join->call, &response.base);
    call_free(join);
}

static void serve_issue(void *ctx, struct rpc_call *call, struct slice bytes) {
    const struct join_service *service = ctx;
    struct join_call *join =
        call_new(service, call, &flotilla__v1__issue_certificate_request__descriptor, bytes);
    if (!join) return;
    const Flotilla__V1__IssueCertificateRequest *request = (const void *)join->request;
    struct placement_join_token token = {.spent = true};
    digest_secret(join, rpc_slice_from_bytes(request->secret), &token);
    ASSERT(SHA256(bytes.data, bytes.len, token.request_digest));
    placement_driver_join_token(service->driver, &token, clock_monotonic_us(service->clock),
                                token_spent, join);
}

static const struct rpc_method methods[] = {
    {RPC_METHOD(PLACEMENT_METHOD("CreateJoinToken"), RPC_ROLE_ADMIN), .unary = serve_create,
     .bytes_max = REQUEST_BYTES_MAX},
    {RPC_METHOD(PLACEMENT_METHOD("IssueCertificate"), RPC_ROLE_ANYONE), .unary = serve_issue,
     .bytes_max = REQUEST_BYTES_MAX},
};

enum status join_service_add(struct join_service *service, struct rpc_server *server,
                             struct buf *error) {
    struct authority *authority = NULL;
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]), service);
    if (!service->ca_dir[0]) return STATUS_OK;
    enum status status = authority_load(service->ca_dir, error, &authority);
    authority_free(authority);
    return status;
}
