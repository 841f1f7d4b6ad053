/* Which permissions a request needs (docs/reference/security.md). Routers and nodes
 * both decide by these functions.
 *
 * Threads: any. All slices are borrowed for as long as the check is used. */
#ifndef FLOTILLA_RANGE_PERMISSIONS_H
#define FLOTILLA_RANGE_PERMISSIONS_H

#include "base/access/access.h"
#include "base/access/audit.h"
#include "range/protocol/claim.h"
#include "txn/command.h"

/* Said with UNAVAILABLE: a server that has no policy yet cannot tell what is allowed. */
#define RANGE_NO_POLICY "this server has not yet received the users from placement; try again"

struct range_permission_check {
    const struct access_policy *policy;
    struct slice user;
    bool relies_on_append; /* a command was permitted a key that the user may not write */
    /* ---- after a function below has returned false: what is missing ---- */
    enum access_permission missing;
    bool is_span; /* on [key, end), else on the key */
    struct slice key, end;
    bool lies_in_journal;    /* the key does, where `append` allows nothing */
    bool took_too_much_work; /* a node has given up checking the keys that rely on `append` */
};

bool range_permits_key(struct range_permission_check *check, enum access_permission permission,
                       struct slice key);
/* An empty `end`: no end. */
bool range_permits_span(struct range_permission_check *check, enum access_permission permission,
                        struct slice start, struct slice end);
bool range_permits_scan(struct range_permission_check *check, struct slice start, struct slice end);
bool range_permits_interval_claim(struct range_permission_check *check, struct slice start,
                                  struct slice end, const struct range_claim *claim);
bool range_permits_some_write(const struct range_permission_check *check);
/* These two assume that the request id is the user's own (rpc/kv/kv_request_ids.c).
 * `claim` NULL: the keys are read. */
bool range_permits_get(struct range_permission_check *check, const struct slice *keys,
                       uint32_t key_count, const struct range_claim *claim);
bool range_permits_command(struct range_permission_check *check, const struct txn_command *command);

/* Whether it has a ttl or a lease, and so amounts to a later deletion of its key. */
bool range_op_expires(const struct txn_op *op);
/* Whether `append` allows it: an insert that does not expire, or a journaled add, of a key that has
 * not the form of a journal's entry, and is not protected. Only a node can tell whether another
 * key lies in a journal. */
bool range_op_appends(const struct txn_op *op);

/* Appends a sentence for the user. It holds nothing that was not in the check. */
void range_denial_describe(const struct range_permission_check *check, struct buf *out);
/* Without principal, address and action. */
struct audit_event range_denial_event(const struct range_permission_check *check);

#endif
