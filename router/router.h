/* The range router: finds the range of a key, its leader, and sees a request through: redirects
 * healed from refusals, retries with back-off inside the client's deadline, many requests coalesced
 * into frames. A deterministic state machine with one owner thread; time and network are handed in.
 * A C program may link it and skip the hop; `flotilla router` gives it a gRPC face.
 *
 * What a client is told is one of three: done, refused (nothing changed), or unknown. A write is
 * sent again after an unknown outcome only when it carries a request id. */
#ifndef FLOTILLA_ROUTER_H
#define FLOTILLA_ROUTER_H

#include "base/control/delays.h"
#include "base/control/features.h"
#include "range/protocol/protected_prefix.h"
#include "range/protocol/request.h"
#include "range/protocol/unfit_nodes.h"
#include "txn/locks/priority.h"

struct account;
struct router;

/* What a router lacks of the range map. */
struct router_lack {
    enum {
        ROUTER_LACKS_KEY,     /* the range that has `key` */
        ROUTER_LACKS_BEFORE,  /* the range that has the last keys before `key`; empty: the last one
                               */
        ROUTER_LACKS_RANGE,   /* the one with this id */
        ROUTER_LACKS_CHANGES, /* what it knows is out of date: whatever has changed */
    } kind;
    struct slice key; /* borrowed */
    uint64_t range_id;
};

/* A page of a client's scan of a snapshot. Borrowed. */
struct router_scan_page {
    uint64_t version;
    struct slice user;
    struct slice goal;       /* the bound at which the scan ends */
    struct slice from, next; /* its other bound, for this page and for the next one */
    bool is_last;
};

struct router_io {
    void *ctx;
    /* One frame of requests to a node (borrowed). UNAVAILABLE: no connection; BUSY: queue full;
     * NOT_FOUND: no map has told the node's address yet. In each case nothing was sent. */
    enum status (*send)(void *ctx, uint64_t node_id, struct slice frame);
    /* Ask placement for this part of the range map, and as much of what is behind it as pays; the
     * answer comes by router_set_ranges or router_no_range (or nothing, and the router asks again
     * with back-off). */
    void (*refresh)(void *ctx, const struct router_lack *lack);
    /* Such a page is served. Those that follow need the history of its version. May be NULL. */
    void (*scanned)(void *ctx, const struct router_scan_page *page);
};

/* For servers. A smaller cluster has few routers, and its writes are spared the hop. */
#define ROUTER_FORWARD_NODES_MIN 3U

struct router_config {
    uint64_t default_timeout_us; /* 5 s */
    uint64_t backoff_min_us;     /* 2 ms, doubled with jitter up to */
    uint64_t backoff_max_us;     /* 200 ms */
    uint64_t attempt_timeout_us; /* resend elsewhere when a node stays silent; 500 ms */
    uint32_t outstanding_max;    /* calls; beyond: BUSY */
    size_t outstanding_bytes_max;
    uint64_t seed;
    uint64_t slow_us;         /* calls that take so long are logged with their stages; 0: none */
    uint32_t lone_writes_max; /* of a lane, before they form groups; 8, or 1 if they conflict */
    uint32_t window_min;      /* prewrites that may be open at a node that is not overloaded; 128 */
    /* Once it uses so many nodes, it may forward writes to a node's router, where they share groups
     * with those of other routers. 0: it never does. */
    uint32_t forward_nodes_min;
    /* The members of groups so far, at all routers of its process; NULL: it is the only one. */
    const _Atomic int64_t *process_group_members;
    struct delays delays;
    bool plaintext; /* its callers may be anybody: users may repeat their keyed writes */
    const struct range_protected_prefix *protected_prefix; /* borrowed; may be NULL */
};

enum router_code {
    ROUTER_OK = 0,
    ROUTER_INVALID,     /* text: what and the limit */
    ROUTER_CROSS_RANGE, /* from a server of before transactions: a write spans ranges */
    ROUTER_BUSY,        /* retry after a pause; nothing changed */
    ROUTER_TIMEOUT,     /* deadline passed; nothing was proposed anywhere */
    ROUTER_UNKNOWN, /* deadline passed or contact lost after a proposal: retry with the same request
                       id */
    ROUTER_UNAVAILABLE, /* text: no placement, no quorum, shutting down; nothing changed */
    ROUTER_DENIED,      /* text: which permission is missing; nothing changed */
};

enum router_op {
    ROUTER_GET,
    ROUTER_SCAN,
    ROUTER_WRITE,
    /* ---- operators: to whoever leads the range of the given id ---- */
    ROUTER_TRANSFER,
    ROUTER_CHANGE_REPLICAS,
    ROUTER_DESCRIBE,
    ROUTER_SPLIT,  /* the range that holds the given key, before it */
    ROUTER_MERGE,  /* the range that begins at the given key, with the one before it */
    ROUTER_WATCH,  /* of router/watch.h alone */
    ROUTER_CLOSE,  /* likewise; to the given node */
    ROUTER_EXPORT, /* of router/export.h alone */
    ROUTER_IMPORT, /* to the range that holds `start` */
    ROUTER_RENEW,  /* of leases/ alone; to the range of the first lease */
};

#define ROUTER_ONCE_KEY_BYTES_MAX 256U
#define ROUTER_ONCE_RESULT_BYTES_MAX 1024U
#define ROUTER_ONCE_FINGERPRINT_BYTES_MAX 1024U

/* An idempotency key: of a user's writes under one key, the first that is done or refused decides.
 * The command may be empty. It has no request id, unless it is an attempt (txn/attempt.h), whose
 * failed guards are conflicts: they are not recorded, and never `replayed`.
 *
 * A GET without keys that has one is a look-up. It writes nothing. Its reply has the `outcome`,
 * without numbers, and the `once` of the run that has decided, or no outcome if none has. */
struct router_once {
    struct slice key;
    struct slice result; /* stored if the write is done */
    /* At most one of these. A repeat is MISMATCH unless both runs have the
     * same fingerprint, or both ask for the same steps and have them, or both have neither. With
     * neither, a repeat must have the same operations if the first ran at cluster version 11 or
     * later, unless that repeat is an attempt or has no operation. */
    struct slice fingerprint;
    bool same_steps;
    /* Not empty: the key of one of the operations, at which the outcome is kept (once/scoped.h).
     * Under another scope `key` is new. It excludes `result`, attempts, and the fields below. */
    struct slice scope;
    /* Of a look-up: the user whose key it is, which may be ACCESS_ROOT. Empty: the request's. The
     * caller has checked that the request's user may ask. */
    struct slice owner;
    /* ---- for the cluster's own code, which adds steps to a user's ---- */
    uint8_t kind;   /* 0: a write or transaction. A repeat of another kind is REQUEST_ID_REUSED. */
    uint64_t steps; /* a checksum of what the user has asked for; 0: that of the command */
    uint64_t operations; /* likewise, without guards and the ids of leases */
    struct slice asked;  /* all of that, encoded, for `same_steps`; empty: the command */
    struct slice label;  /* a few bytes that are stored with any outcome */
    /* Restates a refusal in the user's terms before it is recorded. It gets the request's `ctx`. */
    void (*explain)(void *ctx, struct txn_outcome *refusal);
};

static inline bool router_once_has_digest(const struct router_once *once) {
    return once->fingerprint.len > 0 || once->same_steps;
}

/* Of operations, apart from their consent and the ids of their leases. Never 0. */
uint64_t router_once_checksum(const struct txn_op *ops, uint32_t count);

/* Of the run that has decided. */
struct router_once_reply {
    struct slice result, label;
    bool steps_differed; /* the outcome's index and numbers are of other steps */
    /* Replayed to an attempt with a scope: if its caller has submitted that attempt before, and has
     * heard no outcome, then it is the run that has decided. */
    bool may_be_own;
};

#define ROUTER_ONCE_HOLDS_TAKE_NO_SCOPE \
    "a request that makes or ends a hold takes no scope; give the idempotency key alone"

/* What can be checked without state. INVALID or TOO_LARGE, with a sentence in `error`. */
enum status router_once_check(const struct router_once *once, const struct txn_command *command,
                              struct buf *error) MUST_CHECK;

#define ROUTER_HOLD_ENDS_MAX 16U

struct range_auditor;

/* Holds that end atomically with a write. A router refuses them: lease_end_holds (leases/write.h)
 * turns them into guards and operations. */
struct router_hold_ends {
    uint32_t count;                      /* not 0 */
    bool admin;                          /* as in lease_request */
    const struct range_auditor *auditor; /* likewise */
    struct router_hold_end {
        int64_t id;
        bool release;      /* else it is confirmed */
        bool keeps_amount; /* only a part is confirmed, as in lease_request */
        txn_amount keep_amount;
    } items[ROUTER_HOLD_ENDS_MAX];
};

/* A client's request. Slices are copied by router_submit. */
struct router_request {
    enum router_op op;
    struct slice user;    /* whose permissions the nodes check; empty: the router asks for itself */
    uint64_t deadline_us; /* on the router's clock; 0: now + default */
    /* What the call and its answer are charged to (base/resources/account.h); the call takes a
     * reference. Without room a request is BUSY, a page shrinks, and an answer waits. NULL: none.
     */
    struct account *account;
    /* It continues work that was admitted before, or keeps or ends a lease. So a full account does
     * not refuse it, and a full router has a reserve for it (core/bounds.c). */
    bool is_admitted;
    enum range_read_mode read_mode;
    /* LINEARIZABLE: each range is read at its own instant. Without it, a SCAN is read as by READ_AT
     * with RANGE_AT_NOW, and a GET is of one moment, which it tells if it lacks rows. */
    bool per_range;
    /* GET, LINEARIZABLE: the reply has `since_ts` and `until_ts`, or else the `as_of` of now. */
    bool is_dated;
    bool is_part; /* `is_dated`: of a client's batch, whose `until_ts` may be of any age */
    /* SCAN, LINEARIZABLE: a page that ends the span, or has `row_limit` rows, needs no `as_of`. */
    bool may_be_undated;
    /* LINEARIZABLE, which is then read `per_range`, and READ_AT: the nearest replica is asked, and
     * the leader only if that one cannot answer. */
    bool follower;
    uint64_t at;         /* READ_AT: a timestamp that a reply has told, or RANGE_AT_NOW */
    uint64_t max_age_ms; /* READ_STALE: leaders answer where no replica asked is so fresh; 0: none
                            has to be */
    uint32_t key_count;  /* GET: any number of keys, over any ranges */
    const struct slice *keys;
    /* GET; not NULL: the keys are locked or released, not read. ACQUIRE is answered for the first
     * keys alone, those of one range, unless it has `then_read`.
     * SCAN: likewise its interval (coordinator/interval_locks.c). */
    const struct range_claim *claim;
    struct slice record_id;  /* GET, without a claim: as in range_request. Of once/ alone. */
    struct slice start, end; /* SCAN, WATCH, over any ranges, in order; empty end: no end */
    bool reverse, keys_only;
    bool with_meta;                 /* GET, SCAN: rows have `meta` */
    bool count_only;                /* SCAN: the reply has `count` in place of rows */
    bool narrowed;                  /* set by router_submit_narrowed alone */
    uint32_t row_limit, byte_limit; /* SCAN; 0: the most there may be (range/protocol/request.h) */
    /* SCAN; not 0: the page ends with the first piece that is answered after so long. */
    uint32_t page_us;
    /* SCAN: as in range_request. Of span_questions.h alone, and its sender checks the feature. */
    uint64_t sample_bytes;
    const struct txn_command *command; /* WRITE */
    const struct router_once *once;    /* WRITE, GET; NULL: it has no idempotency key */
    enum txn_priority priority;        /* WRITE over several ranges */
    /* WRITE; NULL: none. With them the command may be empty. */
    const struct router_hold_ends *hold_ends;
    /* WRITE: nobody else knows its request id, which only lets this router send it again. */
    bool has_private_id;
    /* WRITE with a private id; not 0: its first attempt shares a group with the writes of this
     * sequence that come before the next flush, in their order. There the escrow adds of
     * `exact_ops`, a bit for each operation, lock their keys and count on the earlier writes. The
     * outcome may then have their sums too. This only saves attempts, and promises no order. */
    uint64_t sequence;
    uint16_t exact_ops;
    /* WRITE; not 0: the claim of this age and the command's request id holds the keys that it
     * writes. GET, SCAN: its transaction holds locks; this is not sent to another router. */
    uint64_t claim_age;
    /* WRITE of a lone put with a ttl; not 0: its record is that of the same put with this lease,
     * as which a client may have made it before cluster version 10. */
    int64_t fallback_lease;
    uint64_t range_id; /* operators */
    uint64_t to_node;  /* TRANSFER, CLOSE; IMPORT, if it stages a part of a table */
    /* CHANGE_REPLICAS: one step, for the descriptor of this epoch and no other. BUSY: it was not
     * made; the descriptor has changed, or the range is not ready for it. UNKNOWN: DESCRIBE tells.
     */
    struct range_epoch epoch;
    uint32_t change_count;
    const struct range_replica_change *changes;
    struct slice split_key;                     /* SPLIT, MERGE */
    const struct range_watch_question *watch;   /* WATCH */
    const struct range_close_request *close;    /* CLOSE */
    const struct range_renew_request *renew;    /* RENEW */
    const struct range_export_question *export; /* EXPORT, of [start, end) */
    struct slice import;                        /* IMPORT, into [start, end): encoded */
};

/* Valid during the callback. */
struct router_reply {
    enum router_code code;
    enum reason reason; /* INVALID: COMPACTED or FUTURE, if the timestamp is at fault; STANDBY */
    union {
        struct slice text;   /* any but OK */
        struct slice resume; /* SCAN, OK, more: what remains begins at this key (reverse: ends
                                before it); WATCH, OK: the answer is about the keys before it */
    };
    uint32_t retry_after_us; /* BUSY */
    uint32_t advice_offset;  /* WRITE: where the advice on its request id begins in `text`, or 0 */
    /* GET: one per key, in the asked order; for the first keys alone, and at least one, when more
     * would not fit into ROUTER_REPLY_BYTES_MAX. SCAN: in key order. */
    uint32_t row_count;
    const struct range_row *rows;
    uint64_t count; /* SCAN, count_only: of the keys up to `resume` */
    bool more; /* SCAN: a limit or the deadline ended it, perhaps before any row; go on at `resume`
                */
    bool takes_loads;         /* SCAN, `may_be_undated`: as in ScanResponse */
    uint32_t ranges_left;     /* SCAN, more: about how many ranges the rest lies in; 0: unknown */
    uint32_t cluster_version; /* SCAN: as far as the router knows */
    /* READ_AT: the timestamp of the cut. Stale reads: every write of the ranges read up to this
     * timestamp is shown (the smallest of what the ranges said, each of which shows nothing above
     * its own); 0: no more than that. */
    uint64_t as_of;
    /* GET, `is_dated`; not 0: the rows hold from `since_ts` to `until_ts`, which is a few seconds
     * old at most. They also hold until the beginning of the call, if that is later. */
    uint64_t since_ts, until_ts;
    const struct txn_outcome *outcome; /* WRITE, OK: done or refused */
    bool released;         /* WRITE, OK: the router releases the claims of `claim_age` */
    bool was_in_doubt;     /* WRITE, OK: a `replayed` outcome may be that of this very call */
    struct slice anchor;   /* WRITE, OK or UNKNOWN, from a router itself: for Status */
    struct slice hold_key; /* WRITE, OK: of the step or give-back that refused it, if known */
    const struct router_once_reply *once;  /* WRITE, OK; NULL: it has nothing to tell */
    const struct range_replicas *replicas; /* DESCRIBE, OK */
    const struct range_descriptor *right;  /* SPLIT, MERGE, OK: the range that has the key now */
    bool found_no_bound; /* MERGE, OK: no range began at the key when it looked last */
    const struct range_watch_answer *watch;   /* WATCH, OK */
    const struct range_close_reply *close;    /* CLOSE, OK */
    const struct range_renew_reply *renew;    /* RENEW, OK */
    const struct range_export_answer *export; /* EXPORT, OK */
};
typedef void router_done_fn(void *ctx, const struct router_reply *reply);

struct router *router_new(const struct router_config *config, const struct router_io *io);
/* Every outstanding call is answered (UNKNOWN or UNAVAILABLE) first. */
void router_free(struct router *router);

/* For the cluster's own code: the request sees all rows, the reserved ones too (txn/reserved.h).
 * The callback comes exactly once, possibly before submit returns. */
void router_submit(struct router *router, const struct router_request *request, uint64_t now_us,
                   router_done_fn *done, void *ctx);
/* Likewise, for a request whose keys or bounds come from a user, root included. A reserved key is
 * INVALID, and a scan ends with the users' keys. A command that says `reserved` may name such keys:
 * the cluster has added them to the user's (lease_attach). */
void router_submit_narrowed(struct router *router, const struct router_request *request,
                            uint64_t now_us, router_done_fn *done, void *ctx);
/* That of its config. */
const struct range_protected_prefix *router_protected_prefix(const struct router *router);
/* Sends the frames gathered since the last flush: call it once after a batch of events. */
void router_flush(struct router *router, uint64_t now_us);
/* Retries, time-outs. */
void router_tick(struct router *router, uint64_t now_us);
uint64_t router_next_us(
    const struct router *router); /* when router_tick is due; UINT64_MAX: nothing waits */
/* For an owner that is about to stop. Begins the clean-up that waits for a later request to travel
 * with; router_flush sends it. True: nothing is under way, so no lock waits for this router.
 * The intervals that transactions have locked do not count: their holders end those. */
bool router_drain(struct router *router, uint64_t now_us);

/* ---- inputs ---- */
/* CORRUPTION: close that node's stream. */
enum status router_replies(struct router *router, uint64_t node_id, struct slice frame,
                           uint64_t now_us) MUST_CHECK;
/* The stream broke: what was sent there may or may not have arrived. */
void router_node_down(struct router *router, uint64_t node_id, uint64_t now_us);
/* There is a new stream, which takes all that is sent from now on. */
void router_node_up(struct router *router, uint64_t node_id, uint64_t now_us);
/* Stale reads go to this node's replicas, where it has one; 0, and at first: to all in turn. */
void router_set_near_node(struct router *router, uint64_t node_id);
/* Reads of replicas and forwarded writes avoid these nodes while another will do. */
void router_set_unfit_nodes(struct router *router, const struct range_unfit_nodes *nodes);
const struct range_unfit_nodes *router_unfit_nodes(const struct router *router);
/* The cluster version (base/control/features.h) never falls, so a lower one is ignored. A node may
 * hear of a new one a moment later than a router: it then answers UNAVAILABLE, and the router tries
 * again. */
void router_set_cluster_version(struct router *router, uint32_t version);
uint32_t router_cluster_version(const struct router *router); /* known once a map has come */
static inline bool router_has(const struct router *router, enum feature feature) {
    return feature_is_on(feature, router_cluster_version(router));
}

struct router_range {
    struct range_descriptor descriptor;
    uint64_t leader_node; /* 0: unknown */
    uint64_t leader_term; /* for people */
};
void router_set_ranges(struct router *router, const struct router_range *ranges, size_t count,
                       uint64_t now_us);
/* Placement has never heard of a range with this id. */
void router_no_range(struct router *router, uint64_t range_id, uint64_t now_us);
/* Locks that may be orphans (range/orphans.h; borrowed): their transactions are finished
 * unless they are alive. A router that is half full leaves the rest for the next time. */
void router_resolve_locks(struct router *router, struct slice locks, uint64_t now_us);

/* ---- reports ---- */
struct router_view {
    size_t ranges, outstanding;
    uint64_t retries_total, redirects_total, refreshes_total;
};
void router_view(const struct router *router, struct router_view *ret_view);
/* The range of a key as cached, and its leader's node (0: unknown). false: not known. */
bool router_locate(const struct router *router, struct slice key, uint64_t *ret_range_id,
                   uint64_t *ret_leader_node);
/* The same with the whole descriptor, which is borrowed until the next entry point. NULL: not
 * known.
 */
const struct range_descriptor *router_range_of(const struct router *router, struct slice key,
                                               uint64_t *ret_leader_node);
/* Asks placement once for that range and those behind it. */
void router_ask_for_range(struct router *router, struct slice key);
/* When the key's range was last asked, it had no leader, or one that did not serve. */
bool router_range_is_failing(const struct router *router, struct slice key);

#endif
