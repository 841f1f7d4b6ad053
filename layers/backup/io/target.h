/* The real targets behind backup/objects.h: a directory, or a path in an S3 bucket.
 * Threads: the loop's. The calls themselves run on threads of the target. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_H
#define FLOTILLA_BACKUP_IO_TARGET_H

#include "layers/backup/objects.h"
#include "rpc/grpc/loop.h"

/* A text that is NULL or empty is not set. docs/backup/README.md says what applies then. */
struct backup_target_config {
    const char *url; /* a path, file:///PATH or s3://BUCKET/PATH */
    const char *s3_endpoint, *s3_region, *s3_credentials_file, *s3_ca_file;
    bool insecure_endpoint; /* S3 and its token service may have http:// beyond loopback */
    bool writes; /* create the directory, and check that the target refuses to overwrite */
    bool shared; /* files get the mode that the umask allows, instead of being private */
    /* For a service. A directory that refuses access is then no wrong setting: its volume may be
     * read-only for a while, or have left a bare mount point. */
    bool is_lasting;
};

/* Blocks until the target has answered. Fails with a sentence; INVALID: the settings are wrong,
 * whatever a server might answer.
 * The URL of a target that has opened holds no credentials; print no other. */
enum status backup_target_open(struct rpc_loop *loop, const struct backup_target_config *config,
                               struct buf *error, struct backup_objects **ret_objects) MUST_CHECK;
/* A number that rises with each call that succeeds, and during an upload. */
uint64_t backup_target_progress(struct backup_objects *objects);
/* Cancels what is under way, without callbacks. Before the loop is freed. NULL is fine. */
void backup_target_close(struct backup_objects *objects);

#endif
