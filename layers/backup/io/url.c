#include "layers/backup/io/url.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "rpc/security/tls/loopback.h"

#define S3_PATH_BYTES_MAX 800 /* S3's keys have at most 1,024, with our names */
#define TOPIC_BYTES_MAX 249

static const char no_credentials[] =
    "a URL must not hold credentials or parameters; give them in a file or as options";

bool backup_url_is_plain(struct slice text, const char *others) {
    for (size_t i = 0; i < text.len; i++) {
        const uint8_t byte = text.data[i];
        if (byte == 0 || byte > 127 || !(isalnum(byte) || strchr(others, byte))) return false;
    }
    return true;
}

void backup_url_append_encoded(struct buf *query, struct slice value) {
    for (size_t i = 0; i < value.len; i++)
        buf_printf(query,
                   backup_url_is_plain(slice_make(value.data + i, 1), "-._~") ? "%c" : "%%%02X",
                   value.data[i]);
}

static bool skip(const char **text, const char *scheme) {
    if (strncasecmp(*text, scheme, strlen(scheme)) != 0) return false;
    *text += strlen(scheme);
    return true;
}

static struct backup_url split(enum backup_url_kind kind, const char *rest) {
    const size_t host_len = strcspn(rest, "/");
    struct slice path = slice_from_text(rest + host_len + (rest[host_len] == '/'));
    while (path.len > 0 && path.data[path.len - 1] == '/')
        path.len--;
    return (struct backup_url){kind, slice_make(rest, host_len), path};
}

/* Clients and servers resolve "", "." and ".." differently. */
static bool has_relative_segment(struct slice path) {
    size_t start = 0;
    for (size_t i = 0; i <= path.len; i++) {
        if (i < path.len && path.data[i] != '/') continue;
        if (slice_has_prefix(SLICE_LITERAL(".."), slice_make(path.data + start, i - start)))
            return true;
        start = i + 1;
    }
    return false;
}

static const char *s3_problem(const struct backup_url *url) {
    if (!backup_url_is_plain(url->host, "._-") || has_relative_segment(url->host))
        return "write s3://BUCKET/PATH, and name the server with --s3-endpoint";
    if (!backup_url_is_plain(url->path, "._-/") || url->path.len > S3_PATH_BYTES_MAX)
        return "the path in a bucket may have up to 800 letters, digits and characters of ._-/";
    if (url->path.len > 0 && has_relative_segment(url->path))
        return "the path in a bucket must not have an empty part, `.` or `..`";
    return NULL;
}

static const char *kafka_problem(const struct backup_url *url) {
    if (url->host.len == 0 || url->path.len == 0 || !backup_url_is_plain(url->host, "._-:,[]"))
        return "write kafka://HOST:PORT[,HOST:PORT...]/TOPIC";
    if (!backup_url_is_plain(url->path, "._-") || url->path.len > TOPIC_BYTES_MAX)
        return "a topic may have up to 249 letters, digits and characters of ._-";
    return NULL;
}

static bool resembles_url(const char *text) {
    if (text[strcspn(text, ":/")] == ':') return true;
    return (skip(&text, "s3") || skip(&text, "kafka")) && (skip(&text, "//") || skip(&text, ";/"));
}

const char *backup_url_parse(const char *text, struct backup_url *ret_url) {
    struct backup_url url = {.kind = BACKUP_URL_DIRECTORY, .path = slice_from_text(text)};
    const char *problem = NULL;
    if (!*text) return "the location is empty; give a directory or a URL";
    if (strcmp(text, "-") == 0) {
        url.kind = BACKUP_URL_STDOUT;
    } else if (skip(&text, "file://")) {
        url.path = slice_from_text(text);
        if (*text != '/' || strchr(text, '%'))
            problem = "write file:///PATH without escapes, or just the directory's path";
    } else if (skip(&text, "s3://")) {
        url = split(BACKUP_URL_S3, text);
        problem = strpbrk(text, "@?") ? no_credentials : s3_problem(&url);
    } else if (skip(&text, "kafka://")) {
        url = split(BACKUP_URL_KAFKA, text);
        problem = strpbrk(text, "@?") ? no_credentials : kafka_problem(&url);
    } else if (resembles_url(text)) {
        /* A mistyped URL must not become a directory on the local disk. */
        problem = "unknown kind of URL; use s3://BUCKET/PATH, kafka://HOST:PORT/TOPIC for a feed, "
                  "or ./PATH for a directory of that name";
    }
    if (!problem) *ret_url = url;
    return problem;
}

const char *backup_url_parse_endpoint(const char *text, struct slice *ret_host) {
    if (strpbrk(text, "@?")) return no_credentials;
    const bool has_scheme = skip(&text, "https://") || skip(&text, "http://");
    const struct backup_url url = split(BACKUP_URL_S3, text);
    if (!has_scheme || url.host.len == 0 || url.path.len > 0 ||
        !backup_url_is_plain(url.host, "._-:[]"))
        return "name the S3 server with --s3-endpoint https://HOST[:PORT] or http://HOST[:PORT]; "
               "Amazon's is "
               "https://s3.REGION.amazonaws.com";
    *ret_host = url.host;
    return NULL;
}

bool backup_url_is_loopback(struct slice hosts) {
    struct buf host = {0};
    bool is_loopback = true;
    while (is_loopback && hosts.len > 0) {
        buf_assign(&host, slice_next_item(&hosts));
        is_loopback = rpc_host_is_loopback(buf_text(&host));
    }
    buf_done(&host);
    return is_loopback;
}

bool backup_url_is_exposed(const char *endpoint) {
    struct slice host = {0};
    return !backup_url_parse_endpoint(endpoint, &host) && skip(&endpoint, "http://") &&
           !backup_url_is_loopback(host);
}

void backup_url_name(const struct backup_url *url, struct buf *name) {
    if (url->kind == BACKUP_URL_S3)
        buf_printf(name, "s3://%.*s/", (int)url->host.len, url->host.data);
    if (url->kind == BACKUP_URL_KAFKA) buf_printf(name, "kafka:");
    buf_append(name, url->path);
    char *resolved = url->kind == BACKUP_URL_DIRECTORY ? realpath(buf_text(name), NULL) : NULL;
    if (resolved) buf_assign(name, slice_from_text(resolved));
    free(resolved);
}
