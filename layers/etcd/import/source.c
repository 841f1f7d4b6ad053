#include "layers/etcd/import/source.h"

#define CURL_DISABLE_TYPECHECK /* its macros would hide the table's fields */
#include <curl/curl.h>

#include "base/base64.h"
#include "base/memory.h"
#include "layers/backup/io/library.h"
#include "layers/backup/io/url.h"

/* etcd limits a page by keys alone. So pages grow while they are small, and begin anew when one
 * is too large. The least one has room for etcd's largest values. */
#define PAGE_KEYS_MIN 16U
#define PAGE_KEYS_MAX 1024U
#define SMALL_PAGE_BYTES (4U << 20)
#define ANSWER_BYTES_MAX (64U << 20)

#define CURL_FUNCTIONS(X) \
    X(curl_easy_init)     \
    X(curl_easy_setopt)   \
    X(curl_easy_perform)  \
    X(curl_easy_getinfo)  \
    X(curl_easy_strerror) \
    X(curl_easy_cleanup)

struct etcd_source {
    struct {
        CURL_FUNCTIONS(BACKUP_LIBRARY_FIELD)
    } api;
    CURL *handle;
    CURLcode result; /* the first failure of an exchange, or of the set-up */
    char why[CURL_ERROR_SIZE];
    struct curl_slist authorization;
    struct buf *error;
    struct buf url, body;
    cJSON *answer; /* the last one */
    struct buf next_key;
    int64_t revision; /* 0: no page was read */
    uint32_t page_keys;
};

#define SET(source, option, value) \
    note(source, (source)->api.curl_easy_setopt((source)->handle, option, value))

static void note(struct etcd_source *source, CURLcode result) {
    if (source->result == CURLE_OK) source->result = result;
}

static size_t receive(const char *data, size_t size, size_t count, void *ctx) {
    struct buf *body = ctx;
    if (body->len + size * count > ANSWER_BYTES_MAX) return 0;
    buf_append(body, slice_make(data, size * count));
    return size * count;
}

static enum status choose_url(struct etcd_source *source, const struct etcd_source_config *config) {
    const char *host = config->endpoint;
    bool has_files = config->ca_file[0] || config->cert_file[0] || config->key_file[0];
    bool plain = strncmp(host, "http://", strlen("http://")) == 0;
    bool secure = strncmp(host, "https://", strlen("https://")) == 0;
    if (plain || secure) host += strlen(plain ? "http://" : "https://");
    size_t len = strcspn(host, "/,@?# ");
    if (!memchr(host, ':', len) || (host[len] && strcmp(host + len, "/") != 0)) {
        buf_printf(source->error, "--from-etcd takes one endpoint, such as https://HOST:2379");
        return STATUS_INVALID;
    }
    if (plain && has_files) {
        buf_printf(source->error, "etcd's certificates need an endpoint with https://");
        return STATUS_INVALID;
    }
    const bool has_tls = secure || has_files;
    buf_printf(&source->url, "%s://%.*s", has_tls ? "https" : "http", (int)len, host);
    if (has_tls || config->insecure || backup_url_is_loopback(slice_make(host, len)))
        return STATUS_OK;
    buf_printf(source->error,
               "%s is not on loopback, so the network could read etcd's keys and password; use "
               "https://" BACKUP_URL_PLAINTEXT_ADVICE,
               buf_text(&source->url));
    return STATUS_INVALID;
}

static void configure(struct etcd_source *source, const struct etcd_source_config *config) {
    source->handle = source->api.curl_easy_init(); /* if it is NULL, each SET fails */
    SET(source, CURLOPT_ERRORBUFFER, source->why);
    SET(source, CURLOPT_NOSIGNAL, 1L);
    SET(source, CURLOPT_PROXY, "");
    SET(source, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    SET(source, CURLOPT_TIMEOUT_MS, (long)config->timeout_ms);
    SET(source, CURLOPT_WRITEFUNCTION, receive);
    SET(source, CURLOPT_WRITEDATA, &source->body);
    if (config->ca_file[0]) {
        SET(source, CURLOPT_CAINFO, config->ca_file);
        SET(source, CURLOPT_CAPATH, NULL);
    }
    if (config->cert_file[0]) SET(source, CURLOPT_SSLCERT, config->cert_file);
    if (config->key_file[0]) SET(source, CURLOPT_SSLKEY, config->key_file);
}

enum status etcd_source_new(const struct etcd_source_config *config, struct buf *error,
                            struct etcd_source **ret_source) {
    static const char *const names[] = {CURL_FUNCTIONS(BACKUP_LIBRARY_NAME) NULL};
    static const struct backup_library library = {"libcurl.so.4", "libcurl4", names};
    struct etcd_source *source = MEMORY_NEW(struct etcd_source);
    source->error = error;
    source->page_keys = PAGE_KEYS_MIN;
    buf_append_byte(&source->next_key, 0);
    enum status status = choose_url(source, config);
    if (status == STATUS_OK) status = backup_library_load(&library, error, &source->api);
    if (status != STATUS_OK) {
        etcd_source_free(source);
        return status;
    }
    configure(source, config);
    *ret_source = source;
    return STATUS_OK;
}

void etcd_source_free(struct etcd_source *source) {
    if (!source) return;
    if (source->handle) source->api.curl_easy_cleanup(source->handle);
    memory_free(source->authorization.data);
    cJSON_Delete(source->answer);
    buf_done(&source->url);
    buf_done(&source->body);
    buf_done(&source->next_key);
    memory_free(source);
}

/* ---- one exchange ---- */

static enum status malformed(struct etcd_source *source) {
    buf_printf(source->error,
               "%s does not answer as etcd's JSON gateway does; give the client URL of etcd 3.4 or "
               "later, with --enable-grpc-gateway",
               buf_text(&source->url));
    return STATUS_CORRUPTION;
}

static const char *text_of(const struct etcd_source *source, const char *name) {
    return cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(source->answer, name));
}

static enum status refused(struct etcd_source *source) {
    const char *message = text_of(source, "message");
    if (!message) return malformed(source);
    buf_printf(source->error, "etcd refuses: ");
    json_append_escaped(source->error, slice_from_text(message));
    if (strstr(message, "compacted"))
        buf_printf(source->error, "; stop whatever compacts it, such as kube-apiserver");
    if (strstr(message, "user name") || strstr(message, "permission"))
        buf_printf(source->error, "; give an --etcd-user who may read every key");
    return STATUS_IO;
}

/* Frees the request, and sets source->answer. */
static enum status post(struct etcd_source *source, const char *path, cJSON *request) {
    struct buf text = {0};
    long code = 0;
    buf_printf(&text, "%s/v3/%s", buf_text(&source->url), path);
    SET(source, CURLOPT_URL, buf_text(&text));
    buf_clear(&text);
    json_print_take(&text, request);
    SET(source, CURLOPT_POSTFIELDS, buf_text(&text));
    buf_clear(&source->body);
    if (source->result == CURLE_OK) source->result = source->api.curl_easy_perform(source->handle);
    note(source, source->api.curl_easy_getinfo(source->handle, CURLINFO_RESPONSE_CODE, &code));
    buf_done(&text);
    if (source->result == CURLE_WRITE_ERROR) {
        source->result = CURLE_OK;
        buf_printf(source->error, "an answer of etcd has more than %u bytes", ANSWER_BYTES_MAX);
        return STATUS_TOO_LARGE;
    }
    if (source->result != CURLE_OK) {
        buf_printf(source->error,
                   "no answer from etcd at %s: %s; check the endpoint and, for TLS, --etcd-cacert, "
                   "--etcd-cert and --etcd-key",
                   buf_text(&source->url),
                   source->why[0] ? source->why : source->api.curl_easy_strerror(source->result));
        return STATUS_UNAVAILABLE;
    }
    cJSON_Delete(source->answer);
    source->answer = cJSON_Parse(buf_text(&source->body));
    if (!cJSON_IsObject(source->answer)) return malformed(source);
    return code == 200 ? STATUS_OK : refused(source);
}

/* ---- requests ---- */

/* As a string: cJSON would print a large number with an exponent. */
static void add_number(cJSON *request, const char *name, int64_t number) {
    struct buf text = {0};
    buf_printf(&text, "%lld", (long long)number);
    json_add_text(request, name, buf_text(&text));
    buf_done(&text);
}

enum status etcd_source_login(struct etcd_source *source, const char *user, struct slice password) {
    cJSON *request = json_object();
    json_add_text(request, "name", user);
    json_add_bytes(request, "password", password, false);
    enum status status = post(source, "auth/authenticate", request);
    if (status != STATUS_OK) return status;
    const char *token = text_of(source, "token");
    if (!token || strpbrk(token, "\r\n")) return malformed(source);
    struct buf line = {0};
    buf_printf(&line, "Authorization: %s", token);
    source->authorization.data = buf_text(&line);
    SET(source, CURLOPT_HTTPHEADER, &source->authorization);
    return STATUS_OK;
}

static enum status ask_for_page(struct etcd_source *source) {
    struct buf key = {0};
    base64_append(&key, slice_from_buf(&source->next_key));
    cJSON *request = json_object();
    json_add_text(request, "key", buf_text(&key));
    buf_done(&key);
    json_add_text(request, "range_end", "AA=="); /* one zero byte: no end */
    add_number(request, "revision", source->revision);
    add_number(request, "limit", source->page_keys);
    return post(source, "kv/range", request);
}

enum status etcd_source_next(struct etcd_source *source, struct arena *arena,
                             struct etcd_source_page *page) {
    enum status status = ask_for_page(source);
    if (status == STATUS_TOO_LARGE) {
        buf_clear(source->error);
        source->page_keys = PAGE_KEYS_MIN;
        status = ask_for_page(source);
    }
    if (status != STATUS_OK) return status;
    if (!etcd_source_decode_page(source->answer, slice_from_buf(&source->next_key), arena, page))
        return malformed(source);
    if (source->revision == 0) source->revision = page->revision;
    if (source->body.len < SMALL_PAGE_BYTES && source->page_keys < PAGE_KEYS_MAX)
        source->page_keys *= 2;
    if (page->more) {
        buf_assign(&source->next_key, page->rows[page->count - 1].key);
        buf_append_byte(&source->next_key, 0);
    }
    return STATUS_OK;
}

enum status etcd_source_list_leases(struct etcd_source *source, struct arena *arena,
                                    struct etcd_source_leases *leases) {
    enum status status = post(source, "lease/leases", json_object());
    if (status != STATUS_OK) return status;
    return etcd_source_decode_leases(source->answer, arena, leases) ? STATUS_OK : malformed(source);
}

enum status etcd_source_granted_s(struct etcd_source *source, int64_t lease, int64_t *ret_seconds) {
    cJSON *request = json_object();
    add_number(request, "ID", lease);
    enum status status = post(source, "lease/timetolive", request);
    if (status != STATUS_OK) return status;
    return etcd_source_decode_number(source->answer, "grantedTTL", ret_seconds) ? STATUS_OK
                                                                                : malformed(source);
}
