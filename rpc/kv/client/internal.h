/* The parts of rpc/kv/kv_client.h. A request is packed when it is submitted and waits as a
 * `pending` in one of two lists: unsent (its bytes are still here) or sent (the pipe has them).
 *
 *   submit ──▶ unsent ──end of turn, while the pipe is open──▶ sent ──reply──▶ done
 *                │                                              │
 *                └── deadline: nothing was sent                 └── pipe lost, or deadline + grace
 *
 * Deadlines are watched by one timer over a heap: the router answers at the deadline itself, so
 * this only speaks for a router that is frozen or away.
 *
 * What is unsent is a queue like every other: one that is longer than its requests are patient
 * would hand over nothing but what has no time left. So who would wait for half of his time here is
 * refused at once (base/pace.h), which costs the connection nothing.
 *
 * A guest is in the lists of the client whose pipe it takes, and counts as outstanding at its home.
 * From either list it can return to the `unsent` of its home, once. If it has left a silent pipe,
 * a late answer from there still counts.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_CLIENT_INTERNAL_H
#define FLOTILLA_RPC_KV_CLIENT_INTERNAL_H

#include "base/containers/hashmap.h"
#include "base/pace.h"
#include "base/prng.h"
#include "rpc/kv/client/watchdog.h"
#include "rpc/kv/kv_client.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/link/failover.h"

/* One message to the router; larger batches take several. */
#define KV_PIPE_MESSAGE_BYTES (256U * 1024U)

struct pending {
    struct kv_client *client;     /* that carries it */
    struct kv_client *home;       /* another one, if it is a guest */
    struct list_node link;        /* client.unsent, client.sent, or client.unary */
    struct idmap_node by_id;      /* client.sent_by_id, while sent */
    struct heap_node deadline;    /* client.deadlines; not for unary */
    struct kv_client *left;       /* whose silent pipe may still answer it; NULL: none */
    struct list_node in_left;     /* left.returned */
    struct idmap_node by_left_id; /* left.returned_by_id */
    uint64_t left_id;
    kv_request_case request_case;
    bool is_write;
    bool repeatable; /* a read, or a write with a request id */
    bool in_doubt;   /* a write that may have been done as a guest */
    uint64_t id, deadline_us;
    uint64_t carried_at_us; /* of a large guest that was sent: until then it may be on its way */
    struct buf packed; /* PipeCall, but for its id and timeout_us, which are known when it leaves */
    router_done_fn *done;
    rpc_response_fn *unary_done; /* in place of `done`, for a UnaryCall */
    void *ctx;
};

struct kv_client {
    struct rpc_loop *loop;
    struct rpc_client *channel;   /* for unary calls; with a pipe, from its first look-up on */
    struct rpc_failover *routers; /* for the pipe */
    bool unary, fail_fast, once;
    bool joins; /* it is offered UnaryCalls, which like guests never wait for a pipe */
    enum rpc_hints hints;
    const struct kv_client_events *events;
    void *events_ctx;
    struct buf addresses; /* as configured */
    struct buf address;   /* of the last attempt to open the pipe */
    enum router_code
        failure; /* of the last round of attempts to open the pipe; OK: none is known */
    uint64_t default_timeout_us;
    uint32_t outstanding_max, outstanding;
    uint64_t next_id;
    struct rpc_stream *pipe; /* NULL: being reopened, or unary */
    bool pipe_open;          /* the router has taken it */
    bool pipe_outdated;      /* a certificate that it began with has been renewed */
    bool pipe_leaving;       /* its server is about to stop */
    uint64_t pipe_login;     /* generation of the token that it was opened with */
    bool closing;
    uint64_t reopen_us;
    struct rpc_timer reopen_timer, deadline_timer;
    struct rpc_turn_hook hook;
    struct list_node unsent, sent, unary_calls, spare;
    struct pace pace; /* of the pipe: bytes of what is unsent */
    struct prng prng;
    uint32_t spare_count;
    struct idmap sent_by_id;
    struct heap deadlines;
    struct arena request_arena, reply_arena;
    struct buf out;
    uint32_t guests_sent;
    struct list_node returned; /* guests that the pipe has, and that have left it for its silence */
    struct idmap returned_by_id;
    uint64_t silent_at_us; /* unless the pipe serves a request before; 0: no guest waits for that */
    bool silent;           /* and nothing has come since */
    struct rpc_timer silence_timer;
    struct kv_watchdog watchdog; /* of the pipe, while it opens or owes an answer */
};

/* ---- kv_client.c ---- */
struct rpc_unary_attempt;
/* As rpc_client_call, through the pipe of a client that carries nothing else. False: the pipe
 * cannot take it now, and no callback comes. */
bool kv_client_submit_unary(struct kv_client *client, const struct rpc_unary_attempt *attempt);

/* ---- pending.c ---- */
struct pending *kv_pending_new(struct kv_client *client);
uint64_t kv_pending_work(const struct pending *pending);
bool kv_pending_is_guest(const struct pending *pending);
void kv_pending_enqueue(struct kv_client *client, struct pending *pending, uint64_t now_us);
/* The callback may submit. */
void kv_pending_finish(struct pending *pending, const struct router_reply *reply);
void kv_pending_finish_unary(struct pending *pending, const struct rpc_status *status,
                             struct slice response);
void kv_pending_finish_code(struct pending *pending, enum router_code code, const char *text);
/* The pipe had it and is gone or silent. */
void kv_pending_finish_unheard(struct pending *pending, enum router_code read_code,
                               const char *text);
void kv_pending_finish_unconnected(struct pending *pending, enum router_code code);

/* `may_have_run`: its server has it, or had it. False: it is no guest, or cannot return. */
bool kv_guest_return(struct pending *pending, bool may_have_run);
void kv_guests_return(struct list_node *pendings, bool were_sent);
void kv_guests_forget_returned(struct kv_client *client); /* its pipe has ended */
void kv_guest_note_sent(struct kv_client *client, struct pending *pending, uint64_t now_us);
void kv_guests_note_served(struct kv_client *client);

/* The timer is moved only to make it earlier, since every reply would move it. */
void kv_silence_arm(struct kv_client *client);
/* The pipe stays open: a write that cannot return may still get its answer. */
void kv_silence_fire(struct rpc_timer *timer);
void kv_deadlines_arm(struct kv_client *client);
void kv_deadlines_fire(struct rpc_timer *timer);

/* ---- pipe.c ---- */
void kv_pipe_reopen(struct rpc_timer *timer);
void kv_pipe_dial(struct kv_client *client);

#endif
