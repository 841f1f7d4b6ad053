/* The coordinator's state. Private to router/coordinator/.
 *
 * A *client* is a write, over all its attempts. A *transaction* is one attempt, and may outlive its
 * client. A *participant* is the transaction's share of one range. A *question* is a command to a
 * participant, with a `header` (struct txn_part) that names the phase. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_INTERNAL_H
#define FLOTILLA_ROUTER_COORDINATOR_INTERNAL_H

#include "router/claims/shortcuts.h"
#include "router/coordinator/batch/forward.h"
#include "router/coordinator/batch/queue.h"
#include "router/coordinator/commit/state.h"
#include "router/coordinator/coordinator.h"
#include "router/coordinator/wait/wait.h"
#include "router/coordinator/write_state.h"
#include "router/core/core.h"
#include "txn/locks/locks.h"

/* Of proxy.c, which explains the words. */
struct coordinator_proxy {
    struct list_node sources;
    struct list_node unflushed; /* sources that have replies */
    uint32_t source_count, open_writes;
    bool has_probe;
};

struct router_coordinator {
    struct router *router;
    /* A client's call is over. coordinator.c sets it. */
    void (*end_write)(struct coordinator_client *client, const struct router_reply *reply);
    struct bytesmap transactions; /* by id */
    size_t recoveries;            /* how many of them are other routers' */
    struct coordinator_wait_queues wait_queues;
    struct router_batch_queues batch_queues;
    struct coordinator_forwards forwards;
    struct coordinator_proxy proxy;
    uint64_t stall_us;                /* after which an unanswered participant is stalled */
    struct list_node lingering;       /* transactions */
    struct router_alarm linger_alarm; /* when the first has waited long enough */
    uint64_t linger_suspended_until_us;
    struct list_node handed_over; /* transactions that linger without locks, and for longer */
    bool keeps_keys;              /* no commit hands its keys over any more */
    struct router_shortcuts shortcuts;
    struct list_node interval_locks;
    uint32_t interval_lock_count;
    struct idmap heartbeats;     /* struct router_heartbeat, by range */
    uint64_t heard_ts, heard_us; /* the newest timestamp of a prewrite, and when it came; 0: none */
    bool is_time_assumed;        /* those are by the router's own clock, which may be ahead */
};

/* A client as a member of batches (batch/batch.h). */
struct coordinator_member {
    struct router_batch_queue_place place;
    uint32_t index;                    /* in its batch, while it has one */
    uint32_t misses;                   /* batches that have not decided it */
    bool was_left_out;                 /* by its last batch, which has committed */
    bool unbatched;                    /* it joins no more */
    bool skips_batch;                  /* its next attempt commits unbatched */
    enum router_unbatched_cause cause; /* why it last had to */
    bool was_counted;                  /* as a write that committed unbatched */
    uint64_t sequence;                 /* as in its request, until its first attempt */
    uint16_t exact_ops;                /* likewise */
};

/* What a large write (router/bulk.h) has beyond its call's command. It is borrowed. */
struct coordinator_large {
    struct txn_op *ops;
    const struct slice *cuts;
    uint32_t op_count, cut_count; /* no cuts: the write is not large */
};

/* Lives in the arena of its call, from when the write first spans ranges or meets a lock. */
struct coordinator_client {
    struct router_coordinator *coordinator;
    struct router_call *call;
    router_done_fn *done; /* the client's own; the coordinator's stands in its place in the call */
    void *ctx;
    enum write_state state;                 /* only coordinator_write_enter writes it */
    struct router_transaction *transaction; /* its own or its batch's; NULL: it has none */
    struct coordinator_wait wait;
    struct coordinator_member member;
    struct coordinator_forward forward;
    struct coordinator_large large;
    struct router_fence *fence; /* NULL: it is none */
    bool was_uncertain;         /* before that transaction began */
    uint32_t stalls;            /* attempts that were given up, up to a maximum */
};

enum hold {
    HOLD_UNKNOWN,
    HOLD_LOCKED,
    HOLD_NEVER, /* it locks nothing, and never will (unless all is over, which the anchor knows) */
};

struct participant {
    struct router_transaction *transaction;
    struct slice key;           /* its record's */
    struct slice first, last;   /* keys that it locks; first is empty: none is left to release */
    struct txn_command command; /* its guards and operations, and which those are of the whole */
    uint32_t *guard_of, *op_of;
    struct router_call *question; /* that is not answered; NULL: none */
    enum txn_phase phase;         /* of its last question */
    uint64_t unanswered_us;       /* since when its range owes an answer; 0: it owes none */
    uint32_t resends;
    struct wait_stay stay;
    struct participant *next; /* in its line (transaction_cut.c); NULL: none */
    bool follows;             /* it is the `next` of another */
    bool sent_once; /* its prewrite, which that attempt has answered: no copy is on its way */
    /* ---- what its range has answered ---- */
    enum hold hold;
    bool untouched; /* its range has not even heard of it */
    bool refused;   /* it was evaluated, and a guard or an operation failed */
    bool stalled;   /* its range was silent: the next attempt waits until that has released it */
    bool recorded;  /* the anchor alone: it has answered with the outcome, which is final */
    bool finish_in_doubt; /* likewise: a FINISH may have arrived without an answer */
    bool released_early;  /* all its locks are gone, and its record is left */
    uint64_t lock_ts;
    uint32_t number_count, next_number; /* results of its adds */
    txn_amount *numbers;
    /* ---- of a batch ---- */
    uint32_t share_count;
    struct txn_share *shares;
    enum txn_patience patience;
    struct slice votes;
};

struct router_transaction {
    struct bytesmap_node by_id; /* coordinator.transactions */
    struct list_node in_lingering;
    struct router_coordinator *coordinator;
    struct arena arena;
    enum coordinator_role role;
    enum coordinator_state state; /* only coordinator_enter writes it */
    uint32_t open;                /* questions of this round that are not answered */
    uint32_t failures;            /* rounds that had to be repeated */
    /* ---- what it is ---- */
    struct txn_id id;
    uint64_t age, fingerprint;
    struct slice anchor, request_id;
    bool inserts;
    uint32_t participant_count;
    struct participant *participants; /* the first is the anchor's */
    uint32_t guard_count;             /* of the whole */
    uint32_t number_count;
    uint32_t *number_sources;   /* the participant of each result */
    struct router_batch *batch; /* NULL: it is none, as far as is known */
    /* ---- what became of it ---- */
    uint64_t commit_ts;          /* 0: not committed, as far as is known */
    struct txn_outcome *outcome; /* a commit, or a refusal for good; NULL: none to tell */
    bool guessed_wrong;          /* that refusal is told, but not recorded */
    enum router_code failed;     /* a participant could not be asked; OK: all could */
    struct buf why;
    /* ---- of an owner ---- */
    struct coordinator_client *client;  /* NULL: it was answered */
    struct router_heartbeat *heartbeat; /* NULL: it was stopped, with the client at the latest */
    struct list_node in_heartbeat;
    uint64_t begun_us;
    bool hands_over; /* its commit goes to all participants at once */
    struct router_alarm stall_alarm;
    struct slice user; /* of its prewrites; the other steps must not depend on a permission */
    /* ---- of a recoverer ---- */
    struct txn_lock met; /* the lock that was in the way */
    struct slice swept;  /* its locks that a sweep has named, encoded */
};

static inline void coordinator_enter(struct router_transaction *transaction,
                                     enum coordinator_state next) {
    coordinator_state_enter(&transaction->state, transaction->role, next);
}

/* A write that goes back to the core is then made ready, or paused, by the caller. */
static inline void coordinator_write_enter(struct coordinator_client *client,
                                           enum write_state next) {
    write_state_enter(&client->state, next);
    if (write_state_is_held(next)) router_part_hold(router_call_part(client->call));
}

/* Everything but a prewrite keeps or frees locks, for which others may be waiting. */
static inline enum call_service coordinator_service(enum txn_phase phase) {
    return phase == TXN_PREWRITE ? CALL_STEP : CALL_URGENT_STEP;
}

static inline struct route *coordinator_route(const struct participant *participant) {
    return route_cache_find(&participant->transaction->coordinator->router->cache,
                            participant->key);
}

/* The keys of the operations come first, and then those of the guards. */
static inline struct slice coordinator_key_at(const struct txn_command *command, uint32_t at) {
    return at < command->op_count ? command->ops[at].key
                                  : command->guards[at - command->op_count].key;
}

/* The holder of a lock; NULL: this router has nothing to do with it. */
static inline struct router_transaction *
coordinator_find(const struct router_coordinator *coordinator, const struct txn_lock *lock) {
    struct bytesmap_node *node = bytesmap_get(&coordinator->transactions,
                                              slice_make(lock->id.bytes, sizeof(lock->id.bytes)));
    return node ? CONTAINER_OF(node, struct router_transaction, by_id) : NULL;
}

/* Remembers whose lock the call has met, for blame.c. */
static inline void coordinator_note_holder(struct router_call *call, const struct txn_lock *lock) {
    const struct route *route = route_cache_find(&call->router->cache, lock->anchor);
    call->holder.id = lock->id;
    call->holder.anchor_range_id = route ? route->descriptor.range_id : 0;
}

/* ---- bulk.c ---- */
void coordinator_submit_large(struct router_coordinator *coordinator,
                              const struct router_request *request, router_done_fn *done,
                              void *ctx);
/* For each attempt, once it is cut. */
void coordinator_fence_mark(const struct router_fence *fence, struct router_transaction *attempt);
/* A fence that is not down falls so long from now, in place of its deadline. */
void coordinator_fence_keep(struct router_fence *fence, uint64_t life_us);

/* ---- interval_locks.c ---- */
void coordinator_submit_interval_claim(struct router_coordinator *coordinator,
                                       const struct router_request *scan,
                                       struct router_callback client);
size_t coordinator_standing_interval_locks(const struct router_coordinator *coordinator);

/* ---- proxy.c ---- */
void coordinator_proxy_init(struct coordinator_proxy *proxy);
void coordinator_proxy_done(struct coordinator_proxy *proxy); /* no write is left */

/* ---- blame.c ---- */
bool coordinator_blame(const struct router_call *call, struct buf *text); /* as router.blame */

/* ---- client.c ---- */
struct coordinator_client *coordinator_client_of(const struct router_call *call); /* or NULL */
/* Made on first use. */
struct coordinator_client *coordinator_client(struct router_coordinator *coordinator,
                                              struct router_call *call);

#endif
