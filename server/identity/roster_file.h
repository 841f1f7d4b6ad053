/* The file placement-members in a node's or router's directory: where placement's members were when
 * the process last heard of them. It only adds to --placement, so it may be deleted at any time.
 * Its one line is laid out in rpc/placement/placement_roster.c.
 *
 * Threads: the loop thread, which a change of the members holds up for one synced write. */
#ifndef FLOTILLA_CMD_ROSTER_FILE_H
#define FLOTILLA_CMD_ROSTER_FILE_H

#include "rpc/placement/placement_client.h"
#include "rpc/security/policy_feed.h"

struct roster_file {
    struct buf path;
    struct buf line; /* that the file holds, without its end; empty: none */
    bool failing;    /* the last write failed, and the log has said so */
};

/* Tells the client and the feed (which may be NULL) what the file holds, and keeps the file up to
 * date for as long as the client lives. A file that cannot be read or written costs a warning. */
void roster_file_start(struct roster_file *file, const char *directory,
                       struct placement_client *client, struct policy_feed *feed);
/* After the client is gone. A zeroed object is fine. */
void roster_file_done(struct roster_file *file);
/* Removes the file of a stopped server, if it has one; durable on return. IO, with a sentence. */
enum status roster_file_remove(const char *directory, struct buf *error) MUST_CHECK;

#endif
