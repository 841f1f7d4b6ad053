#include "layers/backup/io/target/s3_http.h"

#define CURL_DISABLE_TYPECHECK /* its macros would hide the table's fields */
#include <ctype.h>
#include <curl/curl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/md5.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/base64.h"
#include "base/hex.h"
#include "base/memory.h"
#include "layers/backup/io/blocking.h"
#include "layers/backup/io/library.h"
#include "layers/backup/io/target/s3_signature.h"
#include "layers/backup/io/url.h"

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
    X(curl_easy_header)   \
    X(curl_easy_strerror) \
    X(curl_easy_cleanup)  \
    X(curl_slist_append)  \
    X(curl_slist_free_all)

struct backup_s3_http {
    struct {
        CURL_FUNCTIONS(BACKUP_LIBRARY_FIELD)
    } api;
    char *endpoint, *host, *region;
    char *ca_file; /* or NULL */
    bool is_local; /* no proxy may take its plaintext off this machine */
    CURL *handles[BACKUP_BLOCKING_THREADS_MAX]; /* each keeps its connection */
};

struct exchange {
    const struct backup_s3_http *http;
    const struct backup_s3_message *message;
    struct backup_s3_answer *answer;
    struct buf signed_headers; /* as backup_s3_signing takes them */
    struct buf md5;            /* of an upload, in hexadecimal */
    CURL *handle;
    struct curl_slist *headers;
    curl_off_t sent_bytes;
    CURLcode result; /* the first failure */
    char why[CURL_ERROR_SIZE];
};

#define SET(exchange, option, value) \
    note(exchange, (exchange)->http->api.curl_easy_setopt((exchange)->handle, option, value))

static void note(struct exchange *exchange, CURLcode result) {
    if (exchange->result == CURLE_OK) exchange->result = result;
}

/* The archive brings Debian's libcurl, which knows only Debian's place for the system's certificate
 * authorities. Returns the place that Red Hat's or SUSE's systems use, or NULL for libcurl's own.
 */
static const char *foreign_ca_file(void) {
    static const char *const files[] = {"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                                        "/etc/ssl/ca-bundle.pem", NULL};
    if (access("/etc/ssl/certs/ca-certificates.crt", F_OK) == 0) return NULL;
    const char *const *file = files;
    while (*file && access(*file, F_OK) != 0)
        file++;
    return *file;
}

/* The Host header leaves out the scheme's own port. */
static char *host_header(const char *endpoint, struct slice host) {
    const char *usual = strncasecmp(endpoint, "https:", 6) == 0 ? ":443" : ":80";
    struct buf text = buf_from_slice(host);
    char *port = strrchr(buf_text(&text), ':');
    if (port && strcmp(port, usual) == 0) text.len -= strlen(usual);
    return buf_text(&text);
}

static enum status set_server(struct backup_s3_http *http, const struct backup_s3_server *server,
                              struct buf *error) {
    const char *endpoint = server->endpoint ? server->endpoint : "";
    const char *region = server->region ? server->region : "us-east-1";
    struct slice host;
    const char *problem = backup_url_parse_endpoint(endpoint, &host);
    if (!problem && (strlen(region) > 64 || !backup_url_is_plain(slice_from_text(region), "-_")))
        problem = "the region must be a name such as eu-west-1; it comes from the first of "
                  "--s3-region, AWS_REGION, AWS_DEFAULT_REGION and `region` in the AWS profile";
    if (problem) {
        buf_printf(error, "%s", problem);
        return STATUS_INVALID;
    }
    if (!server->insecure && backup_url_is_exposed(endpoint)) {
        buf_printf(error,
                   "%s is not on loopback, so the network could read the data and the tokens that "
                   "go there; use https://" BACKUP_URL_PLAINTEXT_ADVICE,
                   endpoint);
        return STATUS_INVALID;
    }
    http->endpoint = memory_copy_text(endpoint);
    http->endpoint[(const char *)host.data + host.len - endpoint] = '\0';
    http->is_local = backup_url_is_loopback(host);
    http->host = host_header(endpoint, host);
    http->region = memory_copy_text(region);
    const char *ca_file = server->ca_file ? server->ca_file : foreign_ca_file();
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

enum status backup_s3_http_new(const struct backup_s3_server *server, struct buf *error,
                               struct backup_s3_http **ret_http) {
    struct backup_s3_http *http = MEMORY_NEW(struct backup_s3_http);
    enum status status = set_server(http, server, error);
    if (status == STATUS_OK) status = load_curl(http, error);
    if (status != STATUS_OK) {
        backup_s3_http_free(http);
        return status;
    }
    *ret_http = http;
    return STATUS_OK;
}

void backup_s3_http_free(struct backup_s3_http *http) {
    if (!http) return;
    for (size_t i = 0; i < BACKUP_BLOCKING_THREADS_MAX; i++)
        if (http->handles[i]) http->api.curl_easy_cleanup(http->handles[i]);
    memory_free(http->endpoint);
    memory_free(http->host);
    memory_free(http->region);
    memory_free(http->ca_file);
    memory_free(http);
}

static void add_header(struct exchange *exchange, const char *name, const char *value) {
    struct buf line = {0};
    buf_printf(&line, "%s: %s", name, value);
    exchange->headers = exchange->http->api.curl_slist_append(exchange->headers, buf_text(&line));
    ASSERT(exchange->headers);
    buf_done(&line);
}

/* The signature needs these calls in the alphabetical order of the names. */
static void add_signed_header(struct exchange *exchange, const char *name, const char *value) {
    add_header(exchange, name, value);
    for (const char *letter = name; *letter; letter++)
        buf_append_byte(&exchange->signed_headers, (uint8_t)tolower(*letter));
    buf_printf(&exchange->signed_headers, ":%s\n", value);
}

/* The hash makes the server refuse a body that was damaged on its way. */
static void sign(struct exchange *exchange, const char *method, struct slice body) {
    const struct backup_s3_credentials *credentials = exchange->message->credentials;
    const time_t now = time(NULL);
    struct tm parts;
    char date[32];
    ASSERT(gmtime_r(&now, &parts) && strftime(date, sizeof(date), "%Y%m%dT%H%M%SZ", &parts) > 0);
    struct buf hash = {0}, authorization = {0};
    backup_s3_append_sha256(&hash, body);
    add_signed_header(exchange, "x-amz-content-sha256", buf_text(&hash));
    add_signed_header(exchange, "x-amz-date", date);
    if (credentials->token.len > 0)
        add_signed_header(exchange, "x-amz-security-token", (const char *)credentials->token.data);
    const struct backup_s3_signing signing = {.method = method,
                                              .region = exchange->http->region,
                                              .resource = exchange->message->resource,
                                              .headers = slice_from_buf(&exchange->signed_headers),
                                              .body_sha256 = buf_text(&hash),
                                              .time = date,
                                              .credentials = credentials};
    backup_s3_signature_append(&authorization, &signing);
    add_header(exchange, "Authorization", buf_text(&authorization));
    buf_done(&authorization);
    buf_done(&hash);
}

/* Object Lock demands a checksum, and every server knows this one. An OpenSSL that has only its
 * FIPS provider lacks MD5; other buckets still work then. */
static void add_md5(struct exchange *exchange, struct slice body) {
    uint8_t hash[MD5_DIGEST_LENGTH];
    if (!EVP_Q_digest(NULL, "MD5", "-fips", body.data, body.len, hash, NULL)) return;
    struct buf base64 = {0};
    base64_append(&base64, slice_make(hash, sizeof(hash)));
    hex_append(&exchange->md5, slice_make(hash, sizeof(hash)));
    add_signed_header(exchange, "Content-MD5", buf_text(&base64));
    buf_done(&base64);
}

static void add_range(struct exchange *exchange, struct backup_extent extent) {
    struct buf range = {0};
    buf_printf(&range, "bytes=%" PRIu64 "-", extent.offset);
    if (extent.len <= UINT32_MAX) buf_printf(&range, "%" PRIu64, extent.offset + extent.len - 1);
    add_signed_header(exchange, "Range", buf_text(&range));
    buf_done(&range);
}

static void set_message(struct exchange *exchange) {
    static const char *const methods[] = {[BACKUP_S3_GET] = "GET",
                                          [BACKUP_S3_PUT] = "PUT",
                                          [BACKUP_S3_DELETE] = "DELETE",
                                          [BACKUP_S3_POST] = "POST"};
    const struct backup_s3_message *message = exchange->message;
    const struct slice body = message->body.len > 0 ? message->body : SLICE_LITERAL("");
    const bool is_put = message->method == BACKUP_S3_PUT;
    if (is_put) {
        add_md5(exchange, body);
        add_signed_header(exchange, "Content-Type", "application/octet-stream");
    }
    add_signed_header(exchange, "Host", exchange->http->host);
    if (is_put) add_signed_header(exchange, "If-None-Match", "*");
    if (message->extent.len > 0) add_range(exchange, message->extent);
    if (message->credentials) sign(exchange, methods[message->method], body);
    if (is_put || message->method == BACKUP_S3_POST) {
        SET(exchange, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)body.len);
        SET(exchange, CURLOPT_POSTFIELDS, body.data);
    }
    if (is_put || message->method == BACKUP_S3_DELETE)
        SET(exchange, CURLOPT_CUSTOMREQUEST, methods[message->method]);
}

static size_t on_bytes(char *bytes, size_t size, size_t count, void *ctx) {
    const struct exchange *exchange = ctx;
    const size_t total = exchange->answer->body.len + count;
    if (total > XML_BYTES_MAX && total > exchange->message->extent.len) return 0;
    buf_append(&exchange->answer->body, slice_make(bytes, count));
    return count;
}

static int on_progress(void *ctx, curl_off_t to_receive, curl_off_t received, curl_off_t to_send,
                       curl_off_t sent) {
    struct exchange *exchange = ctx;
    if (sent > exchange->sent_bytes && exchange->message->progress) ++*exchange->message->progress;
    exchange->sent_bytes = sent;
    return *exchange->message->cancelled;
}

static void set_transfer(struct exchange *exchange) {
    const struct backup_s3_http *http = exchange->http;
    struct buf url = {0};
    buf_printf(&url, "%s%s", http->endpoint, exchange->message->resource);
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
    SET(exchange, CURLOPT_WRITEDATA, exchange);
    SET(exchange, CURLOPT_XFERINFOFUNCTION, on_progress);
    SET(exchange, CURLOPT_XFERINFODATA, exchange);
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

/* Empty if the answer has no such header. Valid until the next call. */
static const char *header(const struct exchange *exchange, const char *name) {
    struct curl_header *found = NULL;
    const CURLHcode result =
        exchange->http->api.curl_easy_header(exchange->handle, name, 0, CURLH_HEADER, -1, &found);
    return result == CURLHE_OK ? found->value : "";
}

/* A cache may send less than it was asked for. Content-Range ends with the object's size. */
static bool is_cut_short(const struct exchange *exchange) {
    const struct backup_extent extent = exchange->message->extent;
    const size_t len = exchange->answer->body.len;
    const char *size = strrchr(header(exchange, "Content-Range"), '/');
    return size && len < extent.len && strtoull(size + 1, NULL, 10) > extent.offset + len;
}

static void read_head(struct exchange *exchange) {
    struct backup_s3_answer *answer = exchange->answer;
    note(exchange, exchange->http->api.curl_easy_getinfo(exchange->handle, CURLINFO_RESPONSE_CODE,
                                                         &answer->code));
    const char *etag = header(exchange, "ETag");
    answer->has_etag = *etag != '\0';
    answer->etag_matches = exchange->md5.len > 0 && strcasestr(etag, buf_text(&exchange->md5));
    answer->has_request_id = *header(exchange, "x-amz-request-id") != '\0';
    answer->is_html = strcasestr(header(exchange, "Content-Type"), "text/html") != NULL;
    answer->is_binary = strcasestr(header(exchange, "Content-Type"), "/octet-stream") != NULL;
    answer->is_deleted = strcasecmp(header(exchange, "x-amz-delete-marker"), "true") == 0;
    answer->is_cut_short = is_cut_short(exchange);
}

enum status backup_s3_http_send(struct backup_s3_http *http, uint32_t thread_idx,
                                const struct backup_s3_message *message, struct buf *error,
                                struct backup_s3_answer *answer) {
    if (!http->handles[thread_idx]) http->handles[thread_idx] = http->api.curl_easy_init();
    struct exchange exchange = {
        .http = http, .message = message, .answer = answer, .handle = http->handles[thread_idx]};
    ASSERT(exchange.handle);
    set_message(&exchange);
    set_transfer(&exchange);
    buf_clear(&answer->body);
    if (exchange.result == CURLE_OK) exchange.result = http->api.curl_easy_perform(exchange.handle);
    read_head(&exchange);
    http->api.curl_easy_reset(exchange.handle);
    http->api.curl_slist_free_all(exchange.headers);
    buf_done(&exchange.signed_headers);
    buf_done(&exchange.md5);
    /* A server that refuses an upload may close the connection before all of it is sent. */
    if (exchange.result == CURLE_OK || answer->code == 412) return STATUS_OK;
    return explain(&exchange, error);
}
