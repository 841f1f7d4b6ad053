/* `flotilla placement --bootstrap`: whether a member with an empty directory creates the cluster.
 *
 * Such a member cannot tell a first start from a lost disk, and silence proves neither. So it
 * creates a cluster only after every member has said that it is empty too. Until it knows, it
 * serves only the health check of "flotilla.Bootstrap":
 *
 *   SERVING      it is empty, and a candidate for creating the cluster
 *   NOT_SERVING  it is empty, and only waits
 *   NOT_FOUND    the answer of a cluster's member, in every release
 *
 * A candidate says so before it asks, and needs to be the only one. So two never both create.
 *
 * Threads: the main thread, after plaintext_admit and before the process has a loop. */
#ifndef FLOTILLA_SERVER_BOOTSTRAP_H
#define FLOTILLA_SERVER_BOOTSTRAP_H

#include "base/slice.h"
#include "base/status.h"

struct bootstrap_config {
    const char *listen, *advertise; /* the second may be empty */
    const char *members;            /* all of them, comma-separated */
    const char *file; /* it is a candidate once this exists; empty: if it is the first member */
    const char *awaited_dir; /* the wait ends if a restore puts data here; may be NULL */
};

/* INVALID, with a sentence: the list of members cannot be right. */
enum status bootstrap_check(const struct bootstrap_config *config, struct buf *error) MUST_CHECK;
/* Waits for as long as it takes. SHUTDOWN: a signal came. Otherwise as rpc_server_start. */
enum status bootstrap_decide(const struct bootstrap_config *config, struct buf *error,
                             bool *ret_creates) MUST_CHECK;
/* Call it once the member belongs to a cluster, since the file serves only once. IO. */
enum status bootstrap_remove_file(const char *file, struct buf *error) MUST_CHECK;

#endif
