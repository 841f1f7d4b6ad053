#include "rpc/backup/target/s3_http.h"

#define CURL_DISABLE_TYPECHECK /* its macros would hide the table's fields */
#include <curl/curl.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/backup/library.h"
#include "rpc/backup/target/s3_credentials.h"
#include "rpc/backup/url.h"

#define CONNECT_S_MAX 10L
/* An exchange fails once it has been slower than this for so long. */
#define STALL_BYTES_PER_S 1024L
#define STALL_S_MAX 30L
#define XML_BYTES_MAX (8u << 20)
#define TRANSFER_BYTES (512L << 10)
#define CURL_VERSION_MIN 0x075800

#define CURL_FUNCTIONS(X) \
    X(curl_global_init)   \
    X(curl_version_info)  \
    X(curl_easy_init)     \
    X(curl_easy_reset)    \
    X(curl_easy_setopt)   \
    X(curl_easy_perform)  \
    X(curl_easy_getinfo)  \
    X(curl_easy_strerror) \
    X(curl_easy_cleanup)  \
    X(curl_slist_append)  \
    X(curl_slist_free_all)

struct backup_s3_http {
    struct {
        CURL_FUNCTIONS(BACKUP_LIBRARY_FIELD)
    } api;
    char *endpoint, *signing;
    char *ca_file;      /* or NULL */
    char *renewed_file; /* the credentials, if they can be read again */
    bool is_local;
    struct backup_s3_credentials credentials;   /* as they were at the start */
    CURL *handles[BACKUP_BLOCKING_THREADS_MAX]; /* each keeps its connection */
};

struct exchange {
    const struct backup_s3_http *http;
    CURL *handle;
    struct curl_slist *headers;
    CURLcode result; /* the first failure */
    char why[CURL_ERROR_SIZE];
};

#define SET(exchange, option, value) \
    note(exchange, (exchange)->http->api.curl_easy_setopt((exchange)->handle, option, value))

static void note(struct exchange *exchange, CURLcode result) {
    if (exchange->result == CURLE_OK) exchange->result = result;
}

static const char *setting(const char *given, const char *variable) {
    const char *value = given && *given ? given : getenv(variable);
    return value && *value ? value : NULL;
}

static enum status choose_server(struct backup_s3_http *http,
                                 const struct backup_target_config *config, struct buf *error) {
    const char *endpoint = setting(config->s3_endpoint, "AWS_ENDPOINT_URL");
    const char *region = setting(setting(config->s3_region, "AWS_REGION"), "AWS_DEFAULT_REGION");
    const char *ca_file = setting(config->s3_ca_file, "AWS_CA_BUNDLE");
    if (!endpoint) endpoint = "";
    if (!region) region = "us-east-1";
    struct slice host;
    const char *problem = backup_url_parse_endpoint(endpoint, &host);
    if (!problem && (strlen(region) > 64 || !backup_url_is_plain(slice_from_text(region), "-_")))
        problem = "--s3-region must be a name such as eu-west-1";
    if (problem) {
        buf_printf(error, "%s", problem);
        return STATUS_INVALID;
    }
    http->endpoint = memory_copy_text(endpoint);
    http->endpoint[(const char *)host.data + host.len - endpoint] = '\0';
    http->is_local = slice_has_prefix(host, SLICE_LITERAL("127.0.0.1:")) ||
                     slice_has_prefix(host, SLICE_LITERAL("localhost:")) ||
                     slice_has_prefix(host, SLICE_LITERAL("[::1]"));
    struct buf signing = {0};
    buf_printf(&signing, "aws:amz:%s:s3", region);
    http->signing = buf_text(&signing);
    if (ca_file) http->ca_file = memory_copy_text(ca_file);
    return STATUS_OK;
}

static enum status load_curl(struct backup_s3_http *http, struct buf *error) {
    static const char *const names[] = {CURL_FUNCTIONS(BACKUP_LIBRARY_NAME) NULL};
    static const struct backup_library library = {"libcurl.so.4", "libcurl4", names};
    const enum status status = backup_library_load(&library, error, &http->api);
    if (status != STATUS_OK) return status;
    if (http->api.curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK &&
        http->api.curl_version_info(CURLVERSION_NOW)->version_num >= CURL_VERSION_MIN)
        return STATUS_OK;
    buf_printf(error, "S3 needs a working libcurl of version 7.88 or later");
    return STATUS_UNSUPPORTED;
}

enum status backup_s3_http_new(const struct backup_target_config *config, struct buf *error,
                               struct backup_s3_http **ret_http) {
    struct backup_s3_http *http = MEMORY_NEW(struct backup_s3_http);
    const char *path = config->s3_credentials_file;
    if (path && !*path) path = NULL;
    enum status status = choose_server(http, config, error);
    if (status == STATUS_OK) status = backup_s3_credentials_load(path, error, &http->credentials);
    if (status == STATUS_OK) status = load_curl(http, error);
    if (status != STATUS_OK) {
        backup_s3_http_free(http);
        return status;
    }
    struct stat file;
    if (path && stat(path, &file) == 0 && S_ISREG(file.st_mode))
        http->renewed_file = memory_copy_text(path);
    *ret_http = http;
    return STATUS_OK;
}

void backup_s3_http_free(struct backup_s3_http *http) {
    for (size_t i = 0; i < BACKUP_BLOCKING_THREADS_MAX; i++)
        if (http->handles[i]) http->api.curl_easy_cleanup(http->handles[i]);
    backup_s3_credentials_done(&http->credentials);
    memory_free(http->endpoint);
    memory_free(http->signing);
    memory_free(http->ca_file);
    memory_free(http->renewed_file);
    memory_free(http);
}

static void add_header(struct exchange *exchange, const char *line) {
    exchange->headers = exchange->http->api.curl_slist_append(exchange->headers, line);
    ASSERT(exchange->headers);
}

static void add_header_take(struct exchange *exchange, struct buf *line) {
    add_header(exchange, buf_text(line));
    buf_done(line);
}

/* The file is read for each request, so that keys can be replaced under a running job. */
static enum status set_credentials(struct exchange *exchange, struct buf *error) {
    const struct backup_s3_http *http = exchange->http;
    struct backup_s3_credentials renewed = {0};
    if (http->renewed_file &&
        backup_s3_credentials_load(http->renewed_file, error, &renewed) != STATUS_OK)
        return STATUS_IO; /* it may be half written */
    const struct backup_s3_credentials *used = http->renewed_file ? &renewed : &http->credentials;
    SET(exchange, CURLOPT_AWS_SIGV4, http->signing);
    SET(exchange, CURLOPT_USERNAME, used->key_id.data);
    SET(exchange, CURLOPT_PASSWORD, used->key.data);
    if (used->token.len > 0) {
        struct buf line = {0};
        buf_printf(&line, "x-amz-security-token: %s", (const char *)used->token.data);
        add_header_take(exchange, &line);
    }
    backup_s3_credentials_done(&renewed);
    return STATUS_OK;
}

/* With this the server refuses a body that was damaged on its way. */
static void add_content_hash(struct exchange *exchange, struct slice body) {
    uint8_t hash[SHA256_DIGEST_LENGTH];
    ASSERT(SHA256(body.data, body.len, hash));
    struct buf line = {0};
    buf_printf(&line, "x-amz-content-sha256: ");
    for (size_t i = 0; i < sizeof(hash); i++)
        buf_printf(&line, "%02x", hash[i]);
    add_header_take(exchange, &line);
}

static void add_range(struct exchange *exchange, struct backup_extent extent) {
    struct buf line = {0};
    buf_printf(&line, "Range: bytes=%" PRIu64 "-", extent.offset);
    if (extent.len <= UINT32_MAX) buf_printf(&line, "%" PRIu64, extent.offset + extent.len - 1);
    add_header_take(exchange, &line);
}

static void set_verb(struct exchange *exchange, const struct backup_request *request) {
    const bool puts = request->verb == BACKUP_VERB_PUT;
    const struct slice body = puts && request->bytes.len > 0 ? request->bytes : SLICE_LITERAL("");
    add_content_hash(exchange, body);
    if (request->verb == BACKUP_VERB_GET) add_range(exchange, request->extent);
    if (request->verb == BACKUP_VERB_REMOVE) SET(exchange, CURLOPT_CUSTOMREQUEST, "DELETE");
    if (!puts) return;
    SET(exchange, CURLOPT_CUSTOMREQUEST, "PUT");
    SET(exchange, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.len);
    SET(exchange, CURLOPT_POSTFIELDS, body.data);
    add_header(exchange, "Content-Type: application/octet-stream");
    add_header(exchange, "If-None-Match: *");
}

static size_t on_bytes(char *bytes, size_t size, size_t count, void *ctx) {
    struct backup_request *request = ctx;
    const size_t total = request->received.len + count;
    if (total > XML_BYTES_MAX && total > request->extent.len) return 0;
    buf_append(&request->received, slice_make(bytes, count));
    return count;
}

static int on_progress(void *ctx, curl_off_t to_receive, curl_off_t received, curl_off_t to_send,
                       curl_off_t sent) {
    struct backup_request *request = ctx;
    return request->call.cancelled;
}

static void set_transfer(struct exchange *exchange, const char *resource,
                         struct backup_request *request) {
    const struct backup_s3_http *http = exchange->http;
    struct buf url = {0};
    buf_printf(&url, "%s%s", http->endpoint, resource);
    SET(exchange, CURLOPT_URL, buf_text(&url));
    buf_done(&url);
    if (http->ca_file) SET(exchange, CURLOPT_CAINFO, http->ca_file);
    if (http->is_local) SET(exchange, CURLOPT_NOPROXY, "*");
    SET(exchange, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(exchange, CURLOPT_HTTPHEADER, exchange->headers);
    SET(exchange, CURLOPT_ERRORBUFFER, exchange->why);
    SET(exchange, CURLOPT_NOSIGNAL, 1L);
    SET(exchange, CURLOPT_CONNECTTIMEOUT, CONNECT_S_MAX);
    SET(exchange, CURLOPT_LOW_SPEED_LIMIT, STALL_BYTES_PER_S);
    SET(exchange, CURLOPT_LOW_SPEED_TIME, STALL_S_MAX);
    SET(exchange, CURLOPT_BUFFERSIZE, TRANSFER_BYTES);
    SET(exchange, CURLOPT_WRITEFUNCTION, on_bytes);
    SET(exchange, CURLOPT_WRITEDATA, request);
    SET(exchange, CURLOPT_XFERINFOFUNCTION, on_progress);
    SET(exchange, CURLOPT_XFERINFODATA, request);
    SET(exchange, CURLOPT_NOPROGRESS, 0L);
}

static enum status explain(const struct exchange *exchange, struct buf *error) {
    buf_printf(error, "%s",
               *exchange->why ? exchange->why
                              : exchange->http->api.curl_easy_strerror(exchange->result));
    if (exchange->result == CURLE_PEER_FAILED_VERIFICATION ||
        exchange->result == CURLE_SSL_CACERT_BADFILE) {
        buf_printf(error, "; give the server's certificate authority with --s3-ca-file");
        return STATUS_INVALID;
    }
    buf_printf(error, "; check the server at %s", exchange->http->endpoint);
    return exchange->result == CURLE_OPERATION_TIMEDOUT ? STATUS_TIMEOUT : STATUS_UNAVAILABLE;
}

enum status backup_s3_http_send(struct backup_s3_http *http, uint32_t thread_idx,
                                const char *resource, struct backup_request *request,
                                long *ret_code) {
    if (!http->handles[thread_idx]) http->handles[thread_idx] = http->api.curl_easy_init();
    struct exchange exchange = {.http = http, .handle = http->handles[thread_idx]};
    ASSERT(exchange.handle);
    const enum status status = set_credentials(&exchange, &request->error);
    if (status != STATUS_OK) return status;
    set_verb(&exchange, request);
    set_transfer(&exchange, resource, request);
    buf_clear(&request->received);
    if (exchange.result == CURLE_OK) exchange.result = http->api.curl_easy_perform(exchange.handle);
    note(&exchange, http->api.curl_easy_getinfo(exchange.handle, CURLINFO_RESPONSE_CODE, ret_code));
    http->api.curl_easy_reset(exchange.handle);
    http->api.curl_slist_free_all(exchange.headers);
    /* A server that refuses an upload may close the connection before all of it is sent. */
    if (exchange.result == CURLE_OK || *ret_code == 412) return STATUS_OK;
    return explain(&exchange, &request->error);
}
