/* The XML that S3 and STS answer with: a page of a listing, a session, or an error. Expat reads it.
 */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_REPLY_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_REPLY_H

#include "base/slice.h"
#include "base/status.h"

struct backup_s3_reply {
    struct buf code; /* of an error: "NoSuchKey". Its other fields may quote credentials. */
    bool is_listing, truncated;
    struct buf keys;  /* each followed by a NUL */
    struct buf token; /* continues a truncated listing */
    struct {
        struct buf key_id, key, token, expiration;
    } session; /* in exchange for a web identity */
};

/* Loads Expat; call it on the main thread before any parsing. */
enum status backup_s3_reply_prepare(struct buf *error) MUST_CHECK;
/* Anything but a complete document gives an empty reply. Any thread. */
struct backup_s3_reply backup_s3_reply_parse(struct slice xml);
void backup_s3_reply_done(struct backup_s3_reply *reply);

#endif
