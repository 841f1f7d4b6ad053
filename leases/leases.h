/* Leases, and holds that lapse (docs/internals/leases.md). Each call is a chain of requests to a
 * router, on its thread. It needs no timer, and router_free ends it. */
#ifndef FLOTILLA_LEASES_LEASES_H
#define FLOTILLA_LEASES_LEASES_H

#include "range/protocol/renew_message.h"
#include "router/router.h"

#define LEASE_TTL_MS_MIN 1000U
#define LEASE_TTL_MS_MAX RANGE_TIMER_TTL_MS_MAX
#define LEASE_LIST_MAX 100000U /* leases, holds or keys in one reply */
#define LEASE_LIST_BYTES_MAX (3U << 20)
#define LEASE_HOLD_ADDS_MAX 100U
#define LEASE_HOLD_STEPS_MAX 100U
#define LEASE_HOLD_STEP_BYTES_MAX (64U << 10) /* of their keys and values together */

/* Copied by each call. */
struct lease_env {
    struct router *router;
    void *ctx;
    uint64_t (*now_us)(void *ctx); /* the router's clock */
    uint64_t (*random)(void *ctx); /* for ids: no two processes may draw the same sequence */
    bool has_users;                /* with TLS; without it, no node can check a permission */
    struct lease_recent_holds *recent_holds; /* it outlives the calls; NULL: none */
};

enum lease_op {
    LEASE_GRANT,        /* ttl_ms; id, or 0 for a random positive one */
    LEASE_KEEP_ALIVE,   /* id */
    LEASE_REVOKE,       /* id; its keys are deleted before the reply */
    LEASE_TIME_TO_LIVE, /* id, with_keys */
    LEASE_LIST,         /* those behind `id`, in unsigned order */
    LEASE_WRITE,        /* id, command: the key of each put is attached to the lease */
    /* ttl_ms, command, steps; id, or 0 for one derived from the command's request id, or a random
     * one. Each add of the command is undone when the hold lapses; its other operations stay. */
    LEASE_HOLD_RESERVE,
    LEASE_HOLD_CONFIRM, /* id, keep, step_amounts; `command`, if any, joins the transaction */
    LEASE_HOLD_RELEASE, /* id: gives back now. Also tries a refused give-back again. */
    LEASE_HOLD_LIST,    /* like LEASE_LIST; key */
    LEASE_HOLD_GET,     /* id; NOT_FOUND only if the state is UNKNOWN */
    LEASE_HOLD_EXTEND,  /* id, ttl_ms: it lasts at least so long from now */
};

/* The first three are stored (rows.h). */
enum lease_hold_state {
    LEASE_HOLD_UNTOLD = 0, /* the reply does not say */
    LEASE_HOLD_CONFIRMED = 1,
    LEASE_HOLD_RELEASED = 2,
    LEASE_HOLD_LAPSED = 3,
    LEASE_HOLD_OPEN = 4,
    LEASE_HOLD_GIVE_BACK_REFUSED = 5, /* it cannot be confirmed, and waits for a release */
    LEASE_HOLD_UNKNOWN = 6,           /* it never was, or its end is not on record */
};

/* Of a partial confirmation: they replace the deltas of a hold's adds. Each add needs one with its
 * key, from 0 to its own delta. Those of one key are matched in order. */
struct lease_amounts {
    uint32_t count;
    const struct lease_amount {
        struct slice key;
        txn_amount delta;
    } * items;
};

/* Operations that are done atomically with one way in which a hold ends. */
struct lease_steps {
    uint32_t count;
    const struct txn_op *ops;
};

static inline bool lease_op_takes_command(enum lease_op op) {
    return op == LEASE_WRITE || op == LEASE_HOLD_RESERVE || op == LEASE_HOLD_CONFIRM;
}

/* Copied by lease_submit. */
struct lease_request {
    enum lease_op op;
    /* As in router_request. Only the user who made a lease or a hold may renew it, end it or see
     * its keys, unless `user` is empty or `admin` is set. */
    struct slice user;
    bool admin;
    /* Hears of the steps, give-backs and deletions that the call adds to `command`. It is borrowed
     * until the reply. NULL: none. */
    const struct range_auditor *auditor;
    struct account *account; /* as in router_request */
    uint64_t deadline_us;    /* 0: in 5 s */
    int64_t id;
    uint64_t ttl_ms;
    bool with_keys;
    /* With a request id, a repeated RESERVE or CONFIRM gets the first answer. That of a CONFIRM may
     * consist of the request id alone. */
    const struct txn_command *command;
    const struct router_once *once; /* only RESERVE, CONFIRM: key and result; NULL: none */
    uint32_t step_count;            /* RESERVE: operations that only the confirmation does */
    const struct txn_op *steps;
    /* CONFIRM of a part: for the adds of the reservation, and for those among its steps. */
    struct lease_amounts keep, step_amounts;
    struct lease_steps on_release, on_lapse; /* RESERVE; if one is refused, all are skipped */
    bool give_back_ignores_bounds;           /* RESERVE */
    /* CONFIRM of a part, in place of the two lists. All adds of the reservation and of `steps` are
     * of one amount, up or down, and `keep_amount` lies between 0 and that. */
    bool keeps_amount;
    txn_amount keep_amount;
    /* HOLD_LIST: only the holds that give back to this key or have a step on it; empty: all. Such a
     * page ends after one scan, so it may be empty and say `more`. */
    struct slice key;
};

enum lease_result {
    LEASE_DONE,
    LEASE_NOT_FOUND, /* it has ended, or never was */
    LEASE_EXISTS,    /* GRANT, RESERVE: the id is taken */
    LEASE_REFUSED,   /* RESERVE, CONFIRM: the command was refused; RELEASE: the give-back was */
};

struct lease_info {
    int64_t id;
    uint64_t ttl_ms, left_ms;
    uint64_t renewed_ts;     /* in a list */
    enum txn_result refusal; /* of a hold: why its give-back was refused; TXN_DONE: it was not */
    uint32_t add_count;      /* HOLD_LIST, HOLD_GET: the give-back */
    const struct txn_op *adds;
    uint32_t step_count; /* HOLD_GET */
    const struct txn_op *steps;
    struct lease_steps on_release, on_lapse; /* likewise */
    struct slice refused_key;                /* with `refusal`, as in the timer (rows.h) */
};

/* Valid during the callback. */
struct lease_reply {
    enum router_code code;
    struct slice text;        /* any but OK */
    uint32_t retry_after_us;  /* BUSY */
    bool met_standby;         /* INVALID: for REASON_STANDBY */
    enum lease_result result; /* OK */
    uint64_t ts;              /* OK: when the reply was true; of a hold's write, only if DONE */
    struct lease_info lease;  /* the id always; the times after GRANT, KEEP_ALIVE, TIME_TO_LIVE */
    uint32_t count;           /* of `keys` or `list` */
    const struct slice *keys;
    const struct lease_info *list;
    bool more;                         /* a limit has cut `keys` or `list` */
    int64_t resume_id;                 /* of a list with `more`: the next page's `id` */
    bool others_left_out;              /* HOLD_LIST: this page lacks holds of other users */
    const struct txn_outcome *outcome; /* of a hold's write, if DONE or REFUSED */
    /* Of the hold after the call. UNTOLD after a reservation that was not DONE, and if the state
     * could not be read once the result was known. */
    enum lease_hold_state state;
    bool steps_skipped; /* RELEASED, LAPSED: the amounts have returned without that end's steps */
    /* CONFIRM, REFUSED by a step or by the give-back of the rest: its key, if the hold was still
     * there. The outcome's index is then the number of the command's operations.
     * RELEASE, REFUSED: the key of the give-back. */
    struct slice refused_key;
    struct router_once_reply once; /* with `outcome`, under an idempotency key; it has no label */
};
typedef void lease_done_fn(void *ctx, const struct lease_reply *reply);

/* The callback comes exactly once, possibly before this returns. The owner flushes the router. */
void lease_submit(const struct lease_env *env, const struct lease_request *request,
                  lease_done_fn *done, void *ctx);

/* Attaches the key of each tracked put to its lease, by guards and operations behind the command's
 * own, in new arrays in `arena`. If one of those guards refuses, a lease was not found. Such a
 * command becomes `reserved`, unless it names a reserved key already: that one stays as it is, for
 * router_submit_narrowed to refuse. */
void lease_attach(struct txn_command *command, struct arena *arena);
/* The two halves of LEASE_WRITE, for a caller that submits the command itself. The first fails
 * with a sentence in `error`. `own_guard_count` is that of the command before it. */
bool lease_write_prepare(struct txn_command *command, int64_t id, struct arena *arena,
                         struct buf *error);
struct lease_reply lease_write_reply(const struct router_reply *written, uint32_t own_guard_count);
/* A reserved key that is present exactly while keys can be attached to the lease. */
struct slice lease_key(struct arena *arena, int64_t id);

#endif
