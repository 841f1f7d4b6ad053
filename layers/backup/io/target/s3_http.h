/* One exchange with an S3 server or its token service, through libcurl. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_HTTP_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_HTTP_H

#include "layers/backup/io/target/s3_credentials.h"
#include "layers/backup/objects.h"

struct backup_s3_http;

struct backup_s3_server {
    const char *endpoint, *region, *ca_file; /* NULL if not set */
    bool insecure;                           /* it may have http:// beyond loopback */
};

enum backup_s3_method { BACKUP_S3_GET, BACKUP_S3_PUT, BACKUP_S3_DELETE, BACKUP_S3_POST };

struct backup_s3_message {
    enum backup_s3_method method;
    /* "/BUCKET/KEY" or "/BUCKET?QUERY". It is signed as it is, so the query must be sorted and
     * encoded. */
    const char *resource;
    struct slice body;                               /* PUT: a new object. POST: a form. */
    struct backup_extent extent;                     /* GET of an object */
    const struct backup_s3_credentials *credentials; /* NULL: not signed */
    const _Atomic bool *cancelled;
    _Atomic uint64_t *progress; /* rises while the body is sent; may be NULL */
};

struct backup_s3_answer {
    long code;
    struct buf body; /* the caller frees it */
    bool has_etag, has_request_id, is_html;
    bool is_binary;    /* it has the type of our uploads */
    bool is_deleted;   /* a delete marker hides the object */
    bool is_cut_short; /* GET: the body ends before both the extent and the object do */
    bool etag_matches; /* PUT: it is the MD5 of what was sent */
};

enum status backup_s3_http_new(const struct backup_s3_server *server, struct buf *error,
                               struct backup_s3_http **ret_http) MUST_CHECK;
void backup_s3_http_free(struct backup_s3_http *http); /* NULL is fine */

/* OK if a server has answered, with whatever code; that replaces the contents of `answer`.
 * Otherwise it fails with a sentence. One call at a time for each `thread_idx`. */
enum status backup_s3_http_send(struct backup_s3_http *http, uint32_t thread_idx,
                                const struct backup_s3_message *message, struct buf *error,
                                struct backup_s3_answer *answer) MUST_CHECK;

#endif
