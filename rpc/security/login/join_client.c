#include "rpc/security/login/join_client.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <unistd.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/log.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/security/login/join_token.h"
#include "rpc/security/tls/pem.h"
#include "rpc/security/tls/tls.h"

#define HANDSHAKE_TIMEOUT_S 2
#define PAUSE_US 200000u
#define ATTEMPTS_PER_WARNING 20u

/* ---- one blocking round over the members ---- */

struct question {
    const char *method;
    const ProtobufCMessageDescriptor *response_type;
    struct buf *error;
    struct arena arena;
    ProtobufCMessage *response; /* in the arena */
    enum status status;
    bool answered;
};

static enum placement_verdict on_answer(void *ctx, enum status status, struct slice text,
                                        struct slice response, bool last) {
    struct question *question = ctx;
    arena_reset(&question->arena);
    if (!status)
        status = placement_client_read(&question->arena, question->response_type, response,
                                       &question->response, &text);
    bool elsewhere = placement_ask_elsewhere(status);
    buf_assign(question->error, status ? text : SLICE_EMPTY);
    question->status = status;
    question->answered = !elsewhere || last;
    return elsewhere ? PLACEMENT_NEXT : PLACEMENT_DONE;
}

static enum status ask(struct placement_client *client, struct question *question,
                       const ProtobufCMessage *request) {
    question->answered = false;
    placement_client_call(client, question->method, request, on_answer, NULL, question);
    rpc_loop_wait(client->loop, &question->answered);
    return question->status;
}

/* ---- the administrator ---- */

enum status join_create_token(struct placement_client *client, uint32_t lifetime_s, cJSON *object,
                              struct buf *error) {
    struct question question = {.method = PLACEMENT_METHOD("CreateJoinToken"),
                                .response_type =
                                    &flotilla__v1__create_join_token_response__descriptor,
                                .error = error};
    Flotilla__V1__CreateJoinTokenRequest request = FLOTILLA__V1__CREATE_JOIN_TOKEN_REQUEST__INIT;
    request.lifetime_s = lifetime_s;
    enum status status = ask(client, &question, &request.base);
    if (!status) {
        const Flotilla__V1__CreateJoinTokenResponse *response = (const void *)question.response;
        json_add_text(object, "token", response->token);
        json_add_text(object, "principal", response->principal);
        json_add_text(object, "serial", response->serial);
    }
    arena_done(&question.arena);
    return status;
}

/* ---- the new node ---- */

struct applicant {
    const struct join_config *config;
    struct buf *error;
    struct join_token token;
    EVP_PKEY *key;
    struct buf signing_request; /* the same at every attempt: the token is spent on its bytes */
    struct placement_client *client;
};

static enum status save(const struct applicant *applicant, const char *name, struct slice text) {
    return pem_file_write(applicant->config->certs_dir, name, text, applicant->error);
}

static enum status save_pinned(const struct applicant *applicant, const STACK_OF(X509) * chain) {
    for (int i = 0; i < sk_X509_num(chain); i++) {
        uint8_t fingerprint[CERTIFICATE_FINGERPRINT_BYTES];
        if (!X509_digest(sk_X509_value(chain, i), EVP_sha256(), fingerprint, NULL) ||
            memcmp(fingerprint, applicant->token.fingerprint, sizeof(fingerprint)) != 0)
            continue;
        struct buf pem = {0};
        BIO *writer = pem_writer_new();
        ASSERT(PEM_write_bio_X509(writer, sk_X509_value(chain, i)));
        pem_append_take(&pem, writer);
        enum status status = save(applicant, CERTIFICATE_FILE_CA, slice_from_buf(&pem));
        buf_done(&pem);
        return status;
    }
    buf_printf(applicant->error, "the server does not present the authority that the join token "
                                 "names: check --placement, and that the token is this cluster's");
    return STATUS_MISMATCH;
}

/* The server is not verified, and is sent nothing. The handshake only shows its chain. */
static enum status fetch_authority_from(const struct applicant *applicant, const char *address) {
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    ASSERT(context && SSL_CTX_set_alpn_protos(context, (const uint8_t *)"\2h2", 3) == 0);
    BIO *connection = BIO_new_ssl_connect(context);
    SSL *ssl = NULL;
    ASSERT(connection && BIO_get_ssl(connection, &ssl) > 0);
    enum status status = STATUS_UNAVAILABLE;
    buf_clear(applicant->error);
    if (BIO_set_conn_hostname(connection, address) > 0 &&
        BIO_do_connect_retry(connection, HANDSHAKE_TIMEOUT_S, -1) > 0)
        status = save_pinned(applicant, SSL_get_peer_cert_chain(ssl));
    else
        buf_printf(applicant->error, "no server answers with TLS at %s", address);
    BIO_free_all(connection);
    SSL_CTX_free(context);
    ERR_clear_error();
    return status;
}

static enum status fetch_authority(const struct applicant *applicant) {
    enum status status = STATUS_UNAVAILABLE;
    for (const char *rest = applicant->config->placement; *rest && status;) {
        char address[ADDRESS_BYTES_MAX + 1];
        size_t len = strcspn(rest, ",");
        snprintf(address, sizeof(address), "%.*s", (int)len, rest);
        status = fetch_authority_from(applicant, address);
        rest += len + (rest[len] == ',');
    }
    return status;
}

/* The certificate comes last: a directory that has it is complete. */
static enum status save_answer(const struct applicant *applicant,
                               const Flotilla__V1__IssueCertificateResponse *answer) {
    enum status status = save(applicant, CERTIFICATE_FILE_CA, slice_from_text(answer->authorities));
    if (!status && answer->revocations[0])
        status = save(applicant, CERTIFICATE_FILE_CRL, slice_from_text(answer->revocations));
    if (!status)
        status = pem_key_write(applicant->config->certs_dir, CERTIFICATE_FILE_KEY, applicant->key,
                               applicant->error);
    if (!status)
        status = save(applicant, CERTIFICATE_FILE_OWN, slice_from_text(answer->certificate));
    return status;
}

static enum status fetch_certificate(const struct applicant *applicant) {
    struct question question = {.method = PLACEMENT_METHOD("IssueCertificate"),
                                .response_type =
                                    &flotilla__v1__issue_certificate_response__descriptor,
                                .error = applicant->error};
    Flotilla__V1__IssueCertificateRequest request = FLOTILLA__V1__ISSUE_CERTIFICATE_REQUEST__INIT;
    struct address address;
    ASSERT(
        !address_parse(slice_from_text(applicant->config->address), ADDRESS_TO_LISTEN, &address));
    request.secret =
        rpc_bytes_from_slice(slice_make(applicant->token.secret, sizeof(applicant->token.secret)));
    request.signing_request =
        arena_copy_text(&question.arena, slice_from_buf(&applicant->signing_request));
    request.hosts = arena_copy_text(&question.arena, address.host);
    enum status status = ask(applicant->client, &question, &request.base);
    if (!status) status = save_answer(applicant, (const void *)question.response);
    arena_done(&question.arena);
    return status;
}

static enum status retry(const struct applicant *applicant,
                         enum status (*step)(const struct applicant *applicant)) {
    for (unsigned attempt = 0; !applicant->config->interrupted(); attempt++) {
        enum status status = step(applicant);
        if (!placement_ask_elsewhere(status)) return status;
        if (attempt % ATTEMPTS_PER_WARNING == 0)
            log_warn("placement_waiting", "what=certificate status=%s reason=\"%.*s\"",
                     status_name(status), (int)applicant->error->len,
                     (const char *)applicant->error->data);
        (void)usleep(PAUSE_US); /* cut short is fine */
    }
    return STATUS_SHUTDOWN;
}

/* As an anonymous client that trusts the pinned authority alone. */
static enum status apply(struct applicant *applicant) {
    struct rpc_tls *tls = NULL;
    enum status status =
        rpc_tls_new(&(struct rpc_tls_config){.directory = applicant->config->certs_dir},
                    applicant->error, &tls);
    if (status) return status;
    const struct placement_client_config config = {.loop = rpc_loop_new(),
                                                   .addresses = applicant->config->placement};
    rpc_loop_take_tls(config.loop, tls);
    applicant->key = pem_key_new();
    pem_request_append(&applicant->signing_request, applicant->key);
    status = placement_client_new(&config, applicant->error, &applicant->client);
    if (!status) status = retry(applicant, fetch_certificate);
    placement_client_free(applicant->client);
    buf_done(&applicant->signing_request);
    EVP_PKEY_free(applicant->key);
    rpc_loop_free(config.loop);
    return status;
}

enum status join_obtain_certificate(const struct join_config *config, struct buf *error) {
    struct applicant applicant = {.config = config, .error = error};
    size_t len = 0;
    if (pem_file_exists(config->certs_dir, CERTIFICATE_FILE_OWN)) return STATUS_OK;
    if (!OPENSSL_hexstr2buf_ex((uint8_t *)&applicant.token, sizeof(applicant.token), &len,
                               config->token, 0) ||
        len != sizeof(applicant.token)) {
        buf_printf(error,
                   "a join token has %zu hexadecimal digits: copy all that `flotilla admin "
                   "join-token` prints",
                   JOIN_TOKEN_TEXT_BYTES - 1);
        return STATUS_INVALID;
    }
    enum status status = retry(&applicant, fetch_authority);
    return status ? status : apply(&applicant);
}
