/* One transaction of router/interactive/interactive.h, whose steps come as messages. Its *carrier*
 * is a stream of its own (service.c), or a Pipe (piped.h). Threads: the loop thread.
 *
 *   NEW ──begin──▶ IDLE ◀──▶ BUSY        the router has a read or the commit
 *                    └─────────┴──▶ OVER  the carrier has the outcome
 *
 * The transaction's deadline ends IDLE by a timer, and BUSY through the router.
 *
 * The session renews the locks for update while its client's connection shows life. A silent client
 * loses them, but may only be late: its transaction stays open, and the locks are claimed again
 * when it is heard. The commit's guards decide whether that was in time.
 *
 * An operator, or the bound on idle locks, may end any state but BUSY with the commit. */
#ifndef FLOTILLA_RPC_KV_TXN_SESSION_H
#define FLOTILLA_RPC_KV_TXN_SESSION_H

#include "rpc/activity/table.h"
#include "rpc/grpc/server/silence.h"
#include "rpc/grpc/server/timing.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/service_internal.h"

/* What the sessions of one loop share. */
struct txn_sessions {
    struct kv_backend backend;
    struct arena step_arena, reply_arena;
    uint32_t count;
};

struct txn_session;

struct txn_carrier {
    /* Once for each txn_session_take, and unasked when an idle transaction ends. */
    void (*answer)(struct txn_session *session, Flotilla__V1__TransactResponse *response);
    /* After an answer that is not OPEN. It may free the session, so any function that may answer is
     * the last of its step. */
    void (*ended)(struct txn_session *session);
    /* It is BUSY. A step may take all of the transaction's time, so no time-out reveals a frozen
     * server. */
    void (*beat)(struct txn_session *session, Flotilla__V1__TransactResponse *heartbeat);
};

enum txn_session_state { TXN_SESSION_NEW, TXN_SESSION_IDLE, TXN_SESSION_BUSY, TXN_SESSION_OVER };

/* Embedded in its carrier, which only reads it. */
struct txn_session {
    struct txn_sessions *all;
    const struct txn_carrier *carrier;
    struct rpc_stream *stream; /* open as long as this lives */
    enum rpc_heartbeats heartbeats;
    struct kv_caller caller;
    struct router_port port; /* of the caller */
    enum txn_session_state state;
    struct router_txn *txn;    /* IDLE, BUSY */
    struct rpc_timer deadline; /* IDLE */
    struct rpc_timer renewal;  /* runs from its first lock on, or with heartbeats from its begin */
    bool locks;
    bool awaits_lock;     /* BUSY with a read for update */
    bool is_telling;      /* the router of its locks, which may answer the call that it has */
    bool commits;         /* BUSY with the commit */
    bool released;        /* its locks, because the client is silent */
    uint64_t heard_us;    /* the client's last message */
    uint64_t answered_us; /* its last step */
    struct rpc_activity activity; /* IDLE, BUSY */
    struct rpc_silence silence;
    struct rpc_timing timing; /* of the steps that await their answer; else UNTIMED */
    kv_request_case read_case;
    size_t bytes; /* charged to ACCOUNT_STATE */
};

void txn_session_init(struct txn_session *session, struct txn_sessions *all,
                      const struct txn_carrier *carrier, struct rpc_stream *stream,
                      enum rpc_heartbeats heartbeats);
/* Rolls back, unless the commit was sent. Nothing is answered any more. */
void txn_session_done(struct txn_session *session);

/* NEW or IDLE: does at least one step, as TransactCall in kv.proto says. They are borrowed. */
void txn_session_take(struct txn_session *session, Flotilla__V1__TransactRequest *const *steps,
                      size_t count);
/* Answers with this outcome. The commit has not been sent. */
void txn_session_end(struct txn_session *session, enum router_txn_state state, struct slice text);

/* Of the read among these steps, or else of the first that has a key; empty: none has. */
struct slice txn_steps_first_key(Flotilla__V1__TransactRequest *const *steps, size_t count);
Flotilla__V1__Outcome *txn_outcome_to_proto(struct arena *arena,
                                            const struct router_txn_outcome *outcome);

#endif
