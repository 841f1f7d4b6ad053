/* What backups, feeds and restores ask of placement. Both sides need these types, and neither may
 * include the other: layers/backup/control.h is the port, and placement/admin.h has the entry
 * point.
 *
 * A history hold keeps every range's safe point at or below its timestamp. Every request may be
 * sent again after an unknown outcome. */
#ifndef FLOTILLA_BASE_CONTROL_CONTROL_H
#define FLOTILLA_BASE_CONTROL_CONTROL_H

#include "base/control/role.h"
#include "base/status.h"

#define HISTORY_HOLDS_MAX 128u
/* A *tenant* has the permission backup on prefixes only, and holds for its feeds. The holds of
 * scans have the same bounds, whoever their user is, but never keep a feed or backup out. */
#define HISTORY_HOLDS_OF_TENANT_MAX 8U
#define HISTORY_HOLDS_OF_ALL_TENANTS_MAX (HISTORY_HOLDS_MAX / 2)
#define HISTORY_HOLD_NAME_BYTES_MAX 128u
#define HISTORY_HOLD_NOTE_BYTES_MAX 1024u
#define HISTORY_HOLD_LIFETIME_MS (24ull * 3600 * 1000)
#define HISTORY_HOLD_SCAN_PREFIX "scan/"
#define HISTORY_HOLD_SCAN_IDLE_MS 600000U
#define HISTORY_HOLD_LIFETIME_MS_MAX (366 * HISTORY_HOLD_LIFETIME_MS)

enum history_hold_kind {
    HISTORY_HOLD_BACKUP = 1, /* runs now and then */
    HISTORY_HOLD_CONTINUOUS_BACKUP = 2,
    HISTORY_HOLD_FEED = 3,
};

/* A hold that has ended holds nothing. It stays listed, with its progress, until it is dropped. */
enum history_hold_state { HISTORY_HOLD_ACTIVE, HISTORY_HOLD_RELEASED, HISTORY_HOLD_EXPIRED };

struct history_hold {
    struct slice name; /* of [A-Za-z0-9._/-] */
    enum history_hold_kind kind;
    uint64_t owner;       /* a random number of the process, not 0 */
    uint64_t ts;          /* reads at it, and the changes after it, stay possible */
    uint64_t progress_ts; /* the newest restorable moment, or a feed's resolved mark; 0: none yet */
    uint64_t lifetime_ms; /* it expires if `ts` stands still for so long; 0: the default */
    struct slice note;    /* the owner's own bytes */
    /* ---- set by placement ---- */
    uint64_t generation; /* rises with each new owner, also across a drop */
    uint64_t moved_ts;   /* when `ts` last rose, or its scan advanced */
    enum history_hold_state state;
    /* Whose it is, or who asks; empty: a user of the whole cluster. A tenant reaches only its own
     * holds, which expire when `ts` is older than their lifetime. No reply has it. */
    struct slice tenant;
};

/* Only the name is left of a feed that was dropped, or that a restored backup had. It keeps a
 * supervisor's restart from creating a new feed, which would skip changes. */
static inline bool history_hold_is_dropped_feed(const struct history_hold *hold) {
    return hold->kind == HISTORY_HOLD_FEED && hold->state == HISTORY_HOLD_RELEASED;
}

/* A feed that cannot go on ends its note so. That reads as the scan of another sink
 * (layers/backup/feed/definition.h). It only informs: the ranges refuse the feed. */
#define HISTORY_HOLD_BROKEN_KEY "broken"
static inline bool history_hold_is_broken_feed(const struct history_hold *hold) {
    const struct slice end = SLICE_LITERAL("\0\0\0\0\0\0\0\0\6" HISTORY_HOLD_BROKEN_KEY);
    return hold->kind == HISTORY_HOLD_FEED && hold->state == HISTORY_HOLD_ACTIVE &&
           hold->note.len >= end.len &&
           slice_equal(slice_make(hold->note.data + hold->note.len - end.len, end.len), end);
}

/* The hold of a long scan has a backup's kind. ACQUIRE does
 * nothing while its `ts` is young, and later takes or renews it. It is removed once nobody has
 * renewed it for HISTORY_HOLD_SCAN_IDLE_MS. A client's snapshot has such a hold too, and asks with
 * `must_hold`. */
static inline bool history_hold_is_of_scan(const struct history_hold *hold) {
    return hold->kind == HISTORY_HOLD_BACKUP &&
           slice_has_prefix(hold->name, SLICE_LITERAL(HISTORY_HOLD_SCAN_PREFIX));
}

enum control_op {
    /* Only what every reply has. */
    CONTROL_FACTS = 1,
    /* All holds, by name. */
    CONTROL_LIST,
    /* Creates `hold` at its `ts`, or takes it over. A `ts` of 0 keeps an existing hold where it is,
     * and puts a new one at the present. An existing hold keeps its progress and its note.
     * COMPACTED: history at that timestamp is not certain any more. EXISTS: a feed and a backup
     * cannot share a name. TOO_LARGE: there are too many holds. */
    CONTROL_ACQUIRE,
    /* Raises `ts` and `progress_ts` of the hold with this name and generation; lower values change
     * nothing. A note that is not empty replaces the old one, but a backup's only if it sorts
     * higher. MISMATCH: it was taken over. COMPACTED: it has ended. NOT_FOUND: it was dropped. */
    CONTROL_MOVE,
    /* The same, and then ends the hold. */
    CONTROL_RELEASE,
    /* Removes the hold with this name and generation (0: any). MISMATCH, NOT_FOUND: as above. */
    CONTROL_DROP,
    /* Placement's backup, unless nodes, users, roles, rules, settings and feed names have this
     * `digest`. If only a large policy has changed, it may be an addition to the backup with that
     * digest. */
    CONTROL_BACKUP,
    /* Enters the state "restoring": nodes refuse reads, writes and watches, forget nothing, and do
     * not merge ranges. BUSY until every live node has heard. Check that the cluster is empty
     * before, to spare one that is in use, and again afterwards. Raises the oracle well above
     * `above_ts` and the wall clock. `backup` is only checked. EXISTS: a restore with another id is
     * under way, or this one has finished. An `above_ts` of 0 waives the oracle's margin, here and
     * in a planned PROMOTE. */
    CONTROL_RESTORE_BEGIN,
    /* Adopts users, roles, rules and settings from `backup` (empty: none), ends all holds, and
     * opens the cluster. MISMATCH: this restore has not begun. A planned
     * promotion that has begun no new history gives the stamp of its last increment as `above_ts`,
     * and the holds stay. */
    CONTROL_RESTORE_FINISH,
    /* Opens the cluster as it is. Only for a restore that has imported nothing. */
    CONTROL_RESTORE_CANCEL,
    /* ---- the requests and replies of these have a `role` ---- */
    /* Only asks for it. The reply also has the hold of a continuous backup, if there is one. After
     * a drill it has neither that, nor a backup's id, nor the time of the promotion. */
    CONTROL_ROLE,
    /* Records how far a standby is, and raises the oracle above that. Users, roles and some
     * settings become those of `backup` (empty: they stay). With `restore_id`, it first ends that
     * restore as a standby. LOCKED: a higher owner has taken over, or the promotion has begun.
     * MISMATCH: the cluster is no standby of this backup. */
    CONTROL_FOLLOW,
    /* Closes a standby as RESTORE_BEGIN does, so that RESTORE_FINISH opens it as a primary.
     * LOCKED: as above. MISMATCH: it is no standby. */
    CONTROL_PROMOTE,
    /* Demotes a primary, for the switch `owner` through the backup `backup_id`. No write gets a
     * timestamp after this. BUSY until every live node has heard. MISMATCH: it has another role,
     * or has changed its role since `owner`. With a `successor`, a demoted cluster notes that too,
     * and takes `owner` unless it has a higher one. EXISTS: a reopening has overridden the
     * promotion of that successor. */
    CONTROL_DEMOTE,
    /* Undoes the demotion `owner`. BUSY and MISMATCH as above. */
    CONTROL_REINSTATE,
};

/* The id of a restore that only closes an empty cluster. Any other may begin in its place. */
#define CONTROL_RESTORE_AWAITED (UINT64_C(1) << 62)
/* The id of a promotion for a drill. The cluster keeps it for good. */
#define CONTROL_RESTORE_DRILL (CONTROL_RESTORE_AWAITED + 1)
/* The `backup_id` of a role that names no particular backup. A DEMOTE with it closes by hand. */
#define CONTROL_UNNAMED_BACKUP UINT64_MAX

static inline bool control_op_is_of_role(enum control_op op) {
    return op >= CONTROL_ROLE;
}

struct control_request {
    enum control_op op;
    struct history_hold hold;
    union {
        uint64_t digest;       /* BACKUP; 0: none is known */
        uint64_t more_parts;   /* RESTORE_FINISH, FOLLOW: 1 if another page of `backup` follows */
        uint64_t is_delegated; /* ROLE, DEMOTE: placement sets 1 if the caller lacks admin */
        /* ACQUIRE of a scan's hold, with FEATURE_HELD_SNAPSHOTS: 1 if OK has to mean that it is
         * held. INVALID: `ts` is older than HISTORY_HOLD_LIFETIME_MS. */
        uint64_t must_hold;
    };
    union {
        uint64_t restore_id; /* RESTORE_*: not 0, and the same for the same backup and moment */
        uint64_t successor;  /* DEMOTE: the cluster that has replaced this one; 0: none is known */
    };
    union {
        uint64_t above_ts; /* RESTORE_BEGIN, PROMOTE: the highest timestamp of the archive */
        uint64_t addition_bytes_max; /* BACKUP: the caller takes an addition up to this size */
    };
    struct slice backup; /* RESTORE_BEGIN, RESTORE_FINISH, FOLLOW; at most one page of parts */
    struct role_record role;
    struct follower_report follower; /* ROLE, FOLLOW */
};

struct control_facts {
    uint64_t now_ts; /* from the oracle, given out after the request was made */
    uint64_t cluster_id;
    uint32_t cluster_version;
    uint32_t node_count;
    uint64_t permitted_ts; /* a hold is granted at or above it */
    uint64_t restore_id;   /* of the restore that is under way or has finished; 0: none */
    bool restoring;
};

/* Borrowed until the callback returns. */
struct control_reply {
    /* Besides the above: INVALID, also for a missing
     * permission; and those of control_may_pass. */
    enum status status;
    bool denied;       /* INVALID: a permission is missing; set by the client, and not encoded */
    struct slice text; /* unless OK: the reason and the way out */
    struct control_facts facts; /* OK */
    uint32_t hold_count;        /* LIST, ROLE; 1 after ACQUIRE, MOVE and RELEASE */
    const struct history_hold *holds;
    union {
        uint64_t digest; /* BACKUP; never 0 */
        /* ACQUIRE: what feeds take for the cluster's id, since planned switches keep it; 0: that of
         * the facts. */
        uint64_t origin_id;
        uint64_t successor; /* ROLE: the cluster that has replaced this one; 0: none is known */
        uint64_t others_left_out; /* LIST: 1 if a tenant's list lacks the holds of others */
        uint64_t awaits_copies;   /* MOVE: 1 while a restored placement would not know this hold */
        /* MOVE, NOT_FOUND: no hold was dropped after this timestamp; 0: that is not known. */
        uint64_t dropped_ts;
    };
    struct slice backup; /* BACKUP; empty: the digest is the same */
    bool has_role;
    struct role_record role; /* after the request's effect */
};

typedef void control_done_fn(void *ctx, const struct control_reply *reply);

/* The request may or may not have had its effect: send it again after a pause. */
static inline bool control_may_pass(enum status status) {
    return status == STATUS_UNAVAILABLE || status == STATUS_TIMEOUT || status == STATUS_BUSY ||
           status == STATUS_NOT_LEADER || status == STATUS_SHUTDOWN;
}

/* Of the refusal of a MOVE: a restored placement never heard of the hold, and nobody dropped it. */
static inline bool control_has_forgotten(const struct control_reply *reply, uint64_t acquired_ts) {
    return reply->status == STATUS_NOT_FOUND && reply->dropped_ts > 0 &&
           reply->dropped_ts < acquired_ts;
}

/* A backup of placement followed by its additions is a backup too (placement/state/backup.h). */
#define CONTROL_ADDITION_MARK 0U
#define CONTROL_ADDITIONS_BYTES_MAX 1000000U /* of one backup, together */

static inline bool control_backup_is_addition(struct slice backup) {
    return backup.len > 0 && backup.data[0] == CONTROL_ADDITION_MARK;
}

/* Brings `held` up to date with `next`: a backup, an addition, or nothing. */
static inline void control_backup_follow(struct buf *held, struct slice next) {
    if (control_backup_is_addition(next))
        buf_append(held, next);
    else if (next.len > 0)
        buf_assign(held, next);
}

/* ---- bytes (layouts in control.c). What is decoded borrows from them. ---- */
void history_hold_encode(struct buf *out, const struct history_hold *hold);
bool history_hold_decode(struct decoder *in, struct history_hold *ret_hold) MUST_CHECK;
void control_request_encode(struct buf *out, const struct control_request *request);
/* CORRUPTION. */
enum status control_request_decode(struct slice bytes,
                                   struct control_request *ret_request) MUST_CHECK;
void control_reply_encode(struct buf *out, const struct control_reply *reply);
/* The reply points into `holds`. CORRUPTION. */
enum status control_reply_decode(struct slice bytes, struct history_hold holds[HISTORY_HOLDS_MAX],
                                 struct control_reply *ret_reply) MUST_CHECK;

#endif
