/* What people ask of placement, and what they want of it (`flotilla admin`). An answer is lines for
 * themselves and one JSON object for their programs; both are made here, so that whoever asks need
 * not know the figures. */
#ifndef FLOTILLA_PLACEMENT_ADMIN_H
#define FLOTILLA_PLACEMENT_ADMIN_H

#include "base/access/access_change.h"
#include "base/control/control.h"
#include "placement/state/join_tokens.h"
#include "placement/state/options.h"

struct placement_driver;

enum placement_admin_what {
    PLACEMENT_ADMIN_NODES = 1, /* `node`: only that one */
    /* `key` is name, labels or state, and the value of that is up, draining, removing or forgotten.
     * Or lost: forgotten although it has replicas (unsafe recovery). The answer is the node's. */
    PLACEMENT_ADMIN_NODE_SET = 2,
    PLACEMENT_ADMIN_OPERATORS =
        3, /* `operator_id`: only that one; 0: all, and the last that ended */
    PLACEMENT_ADMIN_OPERATOR_CANCEL = 4,
    PLACEMENT_ADMIN_SCHEDULERS = 5,
    PLACEMENT_ADMIN_SCHEDULER_SET = 6, /* `key`: one of them, or all; `value`: paused or running */
    PLACEMENT_ADMIN_SETTINGS = 7,      /* `key`: only that one */
    PLACEMENT_ADMIN_SETTING_SET = 8,   /* `value` empty: as if it had never been set */
    PLACEMENT_ADMIN_RULES = 9,
    PLACEMENT_ADMIN_RULE_SET = 10, /* `rule`; 0 replicas: the one that begins there ends */
    /* An operator for `range_id`. `key` is move (`to_node`, `from_node`; one may be 0), lead
     * (`to_node`), split (at `value`; empty: in the middle), merge or scatter. The same request
     * again is answered with the operator that is under way. */
    PLACEMENT_ADMIN_OPERATOR_ADD = 11,
    /* `start` is the prefix, and the answer that of RULES. To isolate again changes nothing. */
    PLACEMENT_ADMIN_ISOLATE = 13,
    PLACEMENT_ADMIN_UNISOLATE = 14, /* likewise */
    /* `node`; `value` is a decimal number, or auto. The answer is the node's. */
    PLACEMENT_ADMIN_NODE_WEIGHT = 15,
    /* `rule` for some keys of another, which goes on for the rest. `if_unchanged` is of that one.
     */
    PLACEMENT_ADMIN_RULE_WITHIN = 16,
    /* No scheduler merges at the key `start` for the time in `value`, such as 90m; 0s releases the
     * split. The answer is an empty object. */
    PLACEMENT_ADMIN_KEEP_SPLIT = 17,
    PLACEMENT_ADMIN_RANGES = 20, /* one page, from the key `start` on */
    PLACEMENT_ADMIN_BACKUP = 12, /* the answer: {backup: backup.h, in hexadecimal} */
    /* `key`: only that one. `start`: one page, of the names after it; if more follow, the
     * answer's `next` is the next `start`. */
    PLACEMENT_ADMIN_USERS = 30,
    PLACEMENT_ADMIN_ROLES = 31, /* likewise */
    /* `access`. The answer is that user or role; after a removal, those that are left, or none
     * with the setting large-policy. */
    PLACEMENT_ADMIN_ACCESS_CHANGE = 32,
    PLACEMENT_ADMIN_AUDIT_RULES = 33,
    PLACEMENT_ADMIN_UPGRADE = 40,          /* the answer: upgrade.h */
    PLACEMENT_ADMIN_UPGRADE_FINALIZE = 41, /* likewise; asking again is harmless */
};

struct access_lister;

struct placement_admin_request {
    enum placement_admin_what what;
    struct slice node; /* name, address or id */
    struct slice key, value;
    uint64_t operator_id;
    uint64_t range_id, to_node, from_node;
    struct placement_rule rule;
    struct access_change access;
    struct slice start;
    /* For RANGES: whose bounds are shown; NULL: all. The server sets it, and no client sends it. */
    const struct access_lister *lister;
    bool is_delegated; /* likewise: the asker lacks admin on the whole cluster */
    /* A move may leave no voter to spare; an emptied node is forgotten although it runs; a node is
     * drained although others are; a user gets a retired name, or leaves none behind. */
    bool force;
    /* The fingerprint of what the asker saw (state/fingerprint.h); 0: any. A rule, labels, a
     * setting or limits that have changed since are not replaced: the answer is EXISTS. */
    uint64_t if_unchanged;
};

struct placement_admin_reply {
    /* OK; INVALID, NOT_FOUND, EXISTS, MISMATCH, TOO_LARGE: `text` says why and what to do;
     * NOT_LEADER, BUSY, UNAVAILABLE: ask again. */
    enum status status;
    struct slice text; /* the refusal, or the answer's lines */
    struct slice json;
};

/* The callback comes exactly once: at once, or when what was wanted is durable. Its slices are
 * borrowed until it returns. `request` is not kept. */
typedef void placement_admin_fn(void *ctx, const struct placement_admin_reply *reply);
void placement_driver_admin(struct placement_driver *driver,
                            const struct placement_admin_request *request, uint64_t now_us,
                            placement_admin_fn *done, void *ctx);
/* Adds or spends a join token (join_tokens.h). The callback is as above, with no lines or JSON.
 * What would be refused does not enter the log: strangers can ask for this. */
void placement_driver_join_token(struct placement_driver *driver,
                                 const struct placement_join_token *token, uint64_t now_us,
                                 placement_admin_fn *done, void *ctx);
/* For backups, feeds and restores. Copies the request. The callback comes exactly once: at once, or
 * from a later turn. */
void placement_driver_control(struct placement_driver *driver,
                              const struct control_request *request, uint64_t now_us,
                              control_done_fn *done, void *ctx);

#endif
