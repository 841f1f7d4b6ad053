/* Requests to a range and their replies, and the frames that carry many of them between a router
 * and a node. One frame is one message on the router→node stream:
 *
 *   frame    version u8 ‖ (length u32 little-endian ‖ call)*
 *   request  call_id varint ‖ kind u8 ‖ range id varint ‖ epoch: conf_version varint, span_version
 *            varint ‖ timeout_us varint ‖ user (varint length, bytes), only with bit 7 of kind ‖
 *            options u8, only with bit 6 of kind ‖ client (varint length, bytes), only with bit 6
 *            of the options ‖ body
 *   reply    call_id varint ‖ code u8 ‖ body
 *
 * A node that knows no users or no options refuses a request with them, as of an unknown kind.
 * Bodies are laid out in protocol/request.c and protocol/reply.c. Decoded slices borrow from the
 * frame, or with `short_keys` from the arena. */
#ifndef FLOTILLA_RANGE_REQUEST_H
#define FLOTILLA_RANGE_REQUEST_H

#include "base/reason.h"
#include "range/protocol/claim.h"
#include "range/protocol/close_message.h"
#include "range/protocol/descriptor.h"
#include "range/protocol/export_message.h"
#include "range/protocol/renew_message.h"
#include "range/protocol/watch_message.h"
#include "txn/command.h"

#define RANGE_FRAME_VERSION 2u
/* The router cuts what clients ask into requests within these; a node refuses more keys. A reply
 * ends early when its rows would pass RANGE_REPLY_BYTES_MAX, after at least one, or when the node
 * has done as much for it as it does for one read (range/limits.h): a SCAN then says `more` and
 * where to go on, perhaps without any row; a GET has fewer rows than it was asked keys. The router
 * asks for the rest.
 *
 * A row counts its key, its value and RANGE_ROW_BYTES for what the public messages put around them
 * (32 bytes at most), so that a message made of it stays below RANGE_REPLY_BYTES_MAX: a gRPC
 * client takes 4 MiB unless it is told otherwise. */
#define RANGE_GET_KEYS_MAX 10000u
#define RANGE_SCAN_ROWS_MAX 10000u
#define RANGE_REPLY_BYTES_MAX (3u << 20)
#define RANGE_ROW_BYTES 32u

enum range_request_kind {
    RANGE_GET = 1, /* one or more keys of one range */
    RANGE_SCAN = 2,
    RANGE_WRITE = 3,           /* an encoded txn_command */
    RANGE_TRANSFER = 4,        /* leadership to a node; admin */
    RANGE_CHANGE_REPLICAS = 5, /* admin */
    RANGE_DESCRIBE = 6,        /* admin: the replicas, as the leader knows them */
    RANGE_SPLIT = 7,           /* admin */
    RANGE_MERGE = 8,           /* admin: with the right neighbour */
    RANGE_WATCH = 9,           /* what became of an interval (watch_message.h) */
    RANGE_CLOSE = 10,          /* up to when nothing did (close_message.h) */
    RANGE_EXPORT = 11,         /* rows for a backup (export_message.h) */
    RANGE_IMPORT = 12,         /* rows from a backup */
    RANGE_RENEW = 13,          /* leases, in memory (renew_message.h) */
    RANGE_SIGNAL = 14,         /* of congestion (congestion.h) */
};

/* One change of a range's replicas, named by the node. */
enum range_replica_change_kind {
    RANGE_ADD_LEARNER = 1, /* the node has none yet: a new replica id, fed by a snapshot */
    RANGE_PROMOTE = 2,     /* learner to voter; it must have caught up */
    RANGE_REMOVE = 3,      /* voter or learner; its data on the node is deleted */
    RANGE_DEMOTE = 4,      /* voter to learner */
};

struct range_replica_change {
    enum range_replica_change_kind kind;
    uint64_t node_id;
};

enum range_read_mode {
    RANGE_READ_LINEARIZABLE = 0, /* lease when valid, else ReadIndex */
    RANGE_READ_INDEX = 1,        /* ReadIndex always: needs no clock assumption */
    /* What the asked replica has applied, leader or not, however old; asks nobody, so that it is
     * answered without a quorum, too. */
    RANGE_READ_STALE = 2,
    /* The state as of a timestamp, `at`, which is the same whoever is asked and when: so reads of
     * many ranges at one timestamp are one consistent cut. */
    RANGE_READ_AT = 3,
};

/* `at`: a timestamp that is made for the read. The reply says which, for the other ranges. */
#define RANGE_AT_NOW UINT64_MAX
/* A scan that ends here shows only its timestamp. Any user may send it. */
#define RANGE_LEAST_KEY SLICE_LITERAL("\0")

struct range_request {
    uint64_t call_id; /* chosen by the router, unique among its outstanding calls on this stream */
    enum range_request_kind kind;
    uint64_t range_id;
    struct range_epoch epoch; /* as the router believes */
    uint64_t timeout_us;      /* left when sent; the receiver adds its own clock */
    struct slice user;        /* for whom a router asks; empty: for itself */
    /* Of a claim, and of a request that has met a lock: who calls (client_name.h), for operators.
     * Empty: it is not said. */
    struct slice client;
    enum range_read_mode read_mode;
    bool follower; /* READ_LINEARIZABLE, READ_AT: a replica that does not lead may serve it */
    /* GET, READ_LINEARIZABLE: it is one part of a batch over several ranges, so the reply says for
     * which timestamps its rows hold. Since cluster version 11. */
    bool is_part;
    /* SCAN, READ_LINEARIZABLE: it waits for writes in flight, as a get does. Since version 11. */
    bool is_ordered;
    uint64_t issued_ts; /* within a node: the newest timestamp that it knew when the request came */
    uint64_t present_us; /* likewise: as in its reply */
    /* READ_AT; not 0: `at` was made for this very call so long ago. If a key was overdue by then,
     * the answer is AGAIN, and the call needs a new timestamp. Since cluster version 11. */
    uint64_t fresh_us;
    /* The body is folded, and the router takes folded replies. */
    bool short_keys;
    /* WRITE: its sender has locked for update what it writes, so it waits for no such lock. */
    bool holds_claims;
    uint64_t at;         /* READ_AT: a commit timestamp, or RANGE_AT_NOW */
    uint64_t max_age_ms; /* READ_STALE: a follower that is further behind, as far as it knows,
                            refuses with NOT_LEADER, and the leader reads as it always does; 0: no
                            limit */
    uint32_t key_count;  /* GET */
    struct slice *keys;
    struct slice start, end; /* SCAN, WATCH, EXPORT, IMPORT; empty end: to the range's end */
    bool reverse;
    bool keys_only;
    bool with_meta;      /* GET, SCAN: rows have `meta` */
    bool count_only;     /* SCAN: the reply has `count` in place of rows */
    bool reserved;       /* it may touch reserved keys */
    uint32_t row_limit;  /* SCAN; 0 or above RANGE_SCAN_ROWS_MAX: that maximum */
    uint32_t byte_limit; /* SCAN, of rows; 0 or above RANGE_REPLY_BYTES_MAX: that maximum */
    /* SCAN, forward, without `with_meta` or `count_only`; not 0: each row stands for about so many
     * bytes of rows (sample_row.h). */
    uint64_t sample_bytes;
    union {
        struct slice command;   /* WRITE: encoded, unstamped */
        struct slice import;    /* IMPORT: encoded */
        struct slice split_key; /* SPLIT, MERGE: the first of the right one */
        /* GET, without a claim; not empty: a row is not the key's value, but the record that this
         * request id has at that anchor (txn/request_query.h). */
        struct slice record_id;
    };
    uint64_t to_node; /* TRANSFER */
    uint64_t signal;  /* SIGNAL */
    /* CHANGE_REPLICAS: at least one, each of another node; several are one joint step. The epoch
     * must be the present one. OK comes when the change is applied, and the joint configuration
     * left; a descriptor with a higher conf_version settles UNKNOWN. */
    uint32_t change_count;
    struct range_replica_change *changes;
    union {
        const struct range_watch_question *watch;   /* WATCH; decoded: in the arena */
        const struct range_claim *claim;            /* GET, likewise; NULL: it reads */
        const struct range_export_question *export; /* EXPORT, likewise */
        const struct range_close_request *close;    /* CLOSE, likewise */
        const struct range_renew_request *renew;    /* RENEW, likewise */
    };
};

enum range_reply_code {
    RANGE_REPLY_OK = 0,
    RANGE_REPLY_NOT_LEADER = 1,  /* leader_node (0: unknown); nothing was proposed: safe to retry */
    RANGE_REPLY_STALE_EPOCH = 2, /* descriptor: the present one; nothing was proposed */
    RANGE_REPLY_NO_RANGE = 3,    /* this node has no such replica; nothing was proposed */
    RANGE_REPLY_BUSY = 4,        /* queue full; nothing was proposed; retry after retry_after_us */
    RANGE_REPLY_TIMEOUT = 5,     /* deadline passed before anything was proposed */
    RANGE_REPLY_UNKNOWN = 6, /* proposed, outcome not known here: retry with the same request id */
    RANGE_REPLY_INVALID = 7, /* text says what and the limit; nothing changed */
    RANGE_REPLY_UNAVAILABLE =
        8, /* shutting down, no timestamp to be had: text; nothing was proposed */
    /* A transaction has locked a key for long: text is txn_lock_encode of its lock. Nothing was
     * done for the request. A lock for update has no timestamp. The text is empty for a session
     * that may not see locks. */
    RANGE_REPLY_LOCKED = 9,
    RANGE_REPLY_DENIED = 10, /* text says which permission the user lacks; nothing was proposed */
    /* The request has met a key that was overdue, and has changed nothing. It is to be sent again
     * at once. Since cluster version 11. */
    RANGE_REPLY_AGAIN = 11,
};

/* How far a replica is, as its leader knows. */
struct range_replica_progress {
    uint64_t replica_id;
    uint64_t match;     /* entries up to this one are in its log, durably */
    bool active;        /* heard from within the last election time-out */
    bool gets_snapshot; /* it lacks entries that the leader's log no longer has */
    bool log_lost;      /* it has lost entries that it had acknowledged: unfit, to be replaced */
};

/* A range's replicas as its leader knows them: what DESCRIBE says, and what a replica that leads
 * knows by itself. */
struct range_replicas {
    const struct range_descriptor *descriptor;
    uint64_t leader_node, term, commit_index;
    uint32_t progress_count; /* the leader's own among them */
    const struct range_replica_progress *progress;
};

struct range_row {
    struct slice key; /* SCAN; in GET the asked key's position is the row's position */
    struct slice value;
    uint64_t version;      /* commit timestamp; 0: absent (GET) */
    struct mvcc_meta meta; /* the deadline; the rest if it was asked for; zeros: absent */
    uint64_t absent_ts;    /* within a node: an absent key has been so since then */
};

struct range_reply {
    uint64_t call_id;
    enum range_reply_code code;
    enum range_request_kind kind; /* OK: decides the body */
    bool short_keys;              /* its body is folded, if that makes it shorter */
    uint64_t leader_node;         /* NOT_LEADER */
    const struct range_descriptor
        *descriptor; /* NOT_LEADER, STALE_EPOCH: may be NULL; CHANGE_REPLICAS, SPLIT, MERGE: the
                        new one; DESCRIBE. Owned by the caller who encodes; by the decoder's
                        `descriptor_storage` when decoded */
    union {
        /* STALE_EPOCH: the right half that was split off last, or NULL; SPLIT. With `descriptor`
         * only. Decoded: in the arena, never to be freed. */
        const struct range_descriptor *sibling;
        const struct range_watch_answer *watch;   /* WATCH; decoded: in the arena */
        const struct range_export_answer *export; /* EXPORT, likewise */
        const struct range_close_reply *close;    /* CLOSE, likewise */
        const struct range_renew_reply *renew;    /* RENEW, likewise */
    };
    /* BUSY. 0, of a read or a watch: the range is not overloaded, but the answer was withheld
     * because the router has not taken the earlier ones. */
    uint32_t retry_after_us;
    enum reason reason; /* INVALID */
    union {
        struct slice text;   /* INVALID, UNAVAILABLE, LOCKED, DENIED */
        struct slice resume; /* OK, SCAN, more: what remains begins at this key (reverse: ends
                                before it) */
    };
    uint32_t row_count; /* GET: one per key, see RANGE_REPLY_BYTES_MAX; SCAN */
    struct range_row *rows;
    bool more;        /* SCAN: a limit ended it, and there may be more, from `resume` on */
    bool takes_loads; /* SCAN that `is_ordered`: the node has no writers whom a load would slow */
    bool with_meta, count_only; /* GET, SCAN: as it was asked */
    bool dated;                 /* GET, SCAN: it was asked for as a stale read or at a timestamp */
    uint64_t as_of; /* dated: every write of the range up to this commit timestamp is shown, and
                       none above it; 0: the range had no write yet */
    /* GET, dated, to a request that `is_part`: the rows are those at each timestamp from `since_ts`
     * to `as_of`. That may be none. */
    bool is_part;
    uint64_t since_ts;
    /* Within a node: it must show no key that was overdue at this time of the steady clock; 0: it
     * may. A count has the row with the first deadline, without its value, or NULL. */
    uint64_t present_us;
    const struct range_row *first_to_expire;
    struct txn_outcome outcome; /* WRITE */
    /* DESCRIBE: of a leader that may have been followed by another meanwhile. What is done about it
     * names the descriptor's epoch, and is refused if that is not the present one. */
    uint64_t term, commit_index;
    uint64_t count;  /* SCAN, count_only: of the keys up to `resume` */
    uint64_t signal; /* SIGNAL */
    uint32_t progress_count;
    struct range_replica_progress *progress;
};

/* Appends one length-prefixed call to a frame begun by range_frame_begin. */
void range_frame_begin(struct buf *frame);
void range_request_encode(struct buf *frame, const struct range_request *request);
void range_reply_encode(struct buf *frame, const struct range_reply *reply);

/* Walks a frame. CORRUPTION: the peer breaks protocol, close its stream. */
enum status range_frame_open(struct slice frame, struct decoder *ret_calls) MUST_CHECK;
/* False at the end. A bad length ends with decoder->failed set. */
bool range_frame_next(struct decoder *calls, struct slice *ret_call);
/* They fill `request` or `reply` in place, and leave a part of it there when they fail.
 * CORRUPTION for what no sender of this version would send. UNSUPPORTED: an unknown kind of request
 * whose head is sound: answer INVALID to its call id (range_request_peek). */
enum status range_request_decode(struct slice call, struct arena *arena,
                                 struct range_request *request) MUST_CHECK;
enum status range_reply_decode(struct slice call, struct arena *arena,
                               struct range_descriptor *descriptor_storage,
                               struct range_reply *reply) MUST_CHECK;
/* Whether a call is a GET or a SCAN whose keys need no unfolding, by its head alone. */
bool range_request_is_read(struct slice call);
/* Just the range id (of a request) or call id, for dispatch. */
enum status range_request_peek(struct slice call, uint64_t *ret_call_id,
                               uint64_t *ret_range_id) MUST_CHECK;

#endif
