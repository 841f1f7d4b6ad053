/* Where a backup or a feed goes, as users type it. */
#ifndef FLOTILLA_BACKUP_IO_URL_H
#define FLOTILLA_BACKUP_IO_URL_H

#include "base/slice.h"

enum backup_url_kind {
    BACKUP_URL_DIRECTORY, /* PATH or file:///PATH */
    BACKUP_URL_S3,        /* s3://BUCKET[/PATH] */
    BACKUP_URL_KAFKA,     /* kafka://BROKER[,BROKER...]/TOPIC */
    BACKUP_URL_STDOUT,    /* - */
};

/* Points into the text. */
struct backup_url {
    enum backup_url_kind kind;
    struct slice host; /* the bucket, or the brokers */
    struct slice path; /* or the topic; only a directory's may begin or end with a slash */
};

/* These return why the text is refused, or NULL. They never quote it: it may hold a password. */
const char *backup_url_parse(const char *text, struct backup_url *ret_url);
/* http[s]://HOST[:PORT][/]. `ret_host` includes the port. */
const char *backup_url_parse_endpoint(const char *text, struct slice *ret_host);

/* Whether every HOST[:PORT] of a comma-separated list is on loopback. No name is looked up. */
bool backup_url_is_loopback(struct slice hosts);
/* Whether an endpoint is valid, has http://, and lies beyond loopback. */
bool backup_url_is_exposed(const char *endpoint);
/* Ends the refusal of plaintext beyond loopback. */
#define BACKUP_URL_PLAINTEXT_ADVICE ", or give --insecure-endpoint if you trust the network"

/* Fills an empty buffer with a name that is the same for each spelling of a location that exists.
 * Brokers come and go, so their addresses do not count. */
void backup_url_name(const struct backup_url *url, struct buf *name);

/* Whether the text has only ASCII letters, digits and characters of `others`. */
bool backup_url_is_plain(struct slice text, const char *others);
/* Appends a value of a query or a form, with percent escapes. */
void backup_url_append_encoded(struct buf *query, struct slice value);

#endif
