/* Requests that wait for an answer, and the way of commands into the log. */
#ifndef FLOTILLA_RANGE_REQUESTS_H
#define FLOTILLA_RANGE_REQUESTS_H

#include "base/containers/heap.h"
#include "range/core/core.h"
#include "range/formats/entry.h"
#include "txn/locks/locks.h"

struct range_item;
struct range_reservation;
struct range_sleeper;

/* ---- client.c ---- */

struct range_client {
    struct idmap_node by_session; /* in worker->clients->by_session, by the session's address */
    struct range_session *session;
    uint32_t refs;             /* pending requests, and the frame being admitted */
    bool takes_short_keys;     /* a request of it has said so since this worker knows it */
    size_t decoded_bytes;      /* that its requests of this turn took in the worker's arena */
    struct list_node in_dirty; /* worker->clients->dirty: this turn has had to do with it */
    struct buf frame;          /* replies of this turn; empty: none */
};

enum range_pending_state {
    RANGE_PENDING_WAITING,  /* a command without timestamp, in replica->commands->waiting */
    RANGE_PENDING_PROPOSED, /* a command in the log, in replica->commands->proposed */
    RANGE_PENDING_READ, /* in worker->reads->timed, reads.unindexed, a round, or reads.indexed */
    RANGE_PENDING_TRANSFER, /* in replica->transfer->requests */
    RANGE_PENDING_CHANGE,   /* a change of replicas in the log, in replica->changes->requests */
    RANGE_PENDING_ADMIN,    /* an admin command in the log, in replica->admin->requests */
    RANGE_PENDING_WATCH,    /* in a list of replica->watches */
    /* The rest are in replica->lock_waits. */
    RANGE_PENDING_LOCKED_COMMAND, /* behind a lock or a claim */
    RANGE_PENDING_LOCKED_READ,
    RANGE_PENDING_CLAIM, /* for key `position` of `index`; `bytes` is its attempt's id */
    RANGE_PENDING_AWAIT, /* `index` tells it from others; `position` is its lock's kind */
};

/* One request that could not be answered at once. From the worker's free list. */
#define RANGE_WRITTEN_KEYS_FEW 6U

/* The keys that a command writes, as slots of in_flight.c. */
struct range_written_keys {
    uint32_t count;
    bool has_span; /* it may write any key of its range */
    uint16_t few[RANGE_WRITTEN_KEYS_FEW];
    uint16_t *many; /* owned; NULL: they are few */
};

struct range_pending {
    struct list_node link;
    struct heap_node deadline; /* in worker->clients->deadlines */
    struct range_replica *replica;
    struct range_client *client;
    struct range_item *frame; /* keeps `bytes` alive; NULL once the log entry holds them */
    struct range_item *lock;  /* LOCKED: txn_lock_encode of the one that it waits for */
    void (*resume)(struct range_pending *pending); /* LOCKED_READ: called once the lock is gone */
    void (*ended)(struct range_pending *pending);  /* called before it is freed; may be NULL */
    struct slice bytes;                /* a command: encoded; a read, a watch: the whole call */
    struct range_written_keys written; /* a command */
    uint64_t call_id;
    enum range_pending_state state;
    bool has_request_id;   /* a command: asking again settles an unknown outcome */
    bool settles;          /* a command: it only ends a transaction, and a restore lets it pass */
    bool quorum;           /* READ: a ReadIndex whatever the lease says */
    bool minds_read_locks; /* READ: it exports records, so locks for reading delay it too */
    bool holds_nothing;    /* CLAIM: it has no lock for update yet */
    bool has_waited;       /* a command: for a transaction's lock */
    bool reserves;         /* a command: its range's reservation ends with it */
    uint32_t sleepers;     /* CLAIM, AWAIT: as in range_claim */
    bool has_claims;   /* LOCKED_COMMAND: its router claims its keys, and those claims are shown */
    bool passes;       /* WAITING: a transaction's step, or it has waited for a key already */
    bool may_defer;    /* WAITING: nobody waits for it, so it needs no entry of its own */
    bool may_pace;     /* WAITING: a busy worker may keep it for its next round */
    uint32_t position; /* PROPOSED: which command of its entry */
    bool changed;      /* CHANGE: its entry is applied; the joint configuration may not be left */
    struct raft_log_id id;  /* PROPOSED, CHANGE, ADMIN */
    uint64_t arrived_us;    /* a command: when its frame came in */
    uint64_t admitted_us;   /* a command: the time of the turn that took it out of the mailbox */
    uint64_t not_before_us; /* WAITING: it makes no round of its own before (delay.c) */
    uint64_t first_ask;     /* WAITING: number of the first ask of the oracle for it; 0: none */
    uint64_t last_ask;      /* WAITING: of the last; an answer may leave commands over */
    uint64_t asked_us;      /* with an ask, PROPOSED: when its timestamp was asked for */
    uint64_t since_us;      /* WAITING, PROPOSED, LOCKED: when */
    uint64_t turn;          /* PROPOSED: number of the turn (stages.c) */
    uint64_t index;         /* READ, in reads.indexed: what must be applied */
    uint64_t index_least;   /* READ: whatever the index that it gets says */
    uint64_t seen;          /* WATCH: nothing happened to its keys up to this commit timestamp */
    struct range_sleeper *sleeper;  /* WATCH: its place in the index by key; NULL: awake */
    uint64_t lock_bytes;            /* a prewrite: reserved in the table of locks */
    uint64_t to_node;               /* TRANSFER */
    uint64_t at;                    /* READ: its timestamp; 0: the newest state */
    uint64_t issued_ts, present_us; /* READ: as in range_request */
    uint64_t answer; /* READ, in worker->reads->timed: the oracle's answer that it waits for */
};

static inline struct range_pending *range_pending_of(struct list_node *link) {
    return CONTAINER_OF(link, struct range_pending, link);
}

/* Adds a reference. */
struct range_client *range_client_get(struct range_worker *worker, struct range_session *session);
void range_client_put(struct range_worker *worker, struct range_client *client);
void range_client_reply(struct range_worker *worker, struct range_client *client,
                        const struct range_reply *reply);
/* Sends every gathered frame and forgets sessions that nothing is under way of. */
void range_clients_flush(struct range_worker *worker);
void range_clients_free(struct range_worker *worker);

/* Replies that need no pending request. */
void range_refuse(struct range_worker *worker, struct range_client *client, uint64_t call_id,
                  enum range_reply_code code);
void range_refuse_text(struct range_worker *worker, struct range_client *client, uint64_t call_id,
                       enum range_reply_code code, struct slice text);
void range_refuse_invalid(struct range_worker *worker, struct range_client *client,
                          uint64_t call_id, enum reason reason, struct slice text);
void range_refuse_stale_epoch(const struct range_replica *replica, struct range_client *client,
                              uint64_t call_id);
void range_refuse_not_leader(const struct range_replica *replica, struct range_client *client,
                             uint64_t call_id);

/* Takes references on client and frame; the caller links it into a list and sets the rest. */
struct range_pending *range_pending_new(struct range_replica *replica, struct range_client *client,
                                        struct range_item *frame, enum range_pending_state state,
                                        uint64_t call_id, uint64_t deadline_us);
void range_pending_free(struct range_pending *pending); /* unlinks it everywhere */
void range_pending_release_frame(struct range_pending *pending);
/* Its replica goes to another worker, which is held (neighbour.c): the request waits there now. */
void range_pending_move(struct range_pending *pending, struct range_worker *to);
/* Charges one whose state says that it waits for a lock, and copies `lock` (txn_lock_encode).
 * False: the worker has no room for it. */
bool range_pending_begin_wait(struct range_pending *pending, struct slice lock) MUST_CHECK;
uint32_t range_pending_lock_wait_count(const struct range_worker *worker);
void range_pending_begin_watch(struct range_pending *pending); /* counts it as a watch */
void range_pending_end_watch(struct range_pending *pending);   /* it goes on as a read */
void range_pending_set_deadline(struct range_pending *pending, uint64_t deadline_us);
/* Whether the next tick may be too late to tell its router that nothing was changed. */
bool range_pending_near_deadline(const struct range_pending *pending);
/* Of one that waits for a lock: which, borrowed from it. */
struct txn_lock range_pending_awaited(const struct range_pending *pending);
void range_pending_end_wait(struct range_pending *pending); /* it is in no list then */
/* A range has one reservation at most (range/locks/reservation.c). It is one allocation, which is
 * freed with the request that `reserves`. */
void range_pending_reserve(struct range_pending *pending, struct range_reservation *reservation);
const struct range_reservation *range_pending_reservation(const struct range_replica *replica);
/* These answer and free. */
void range_pending_refuse(struct range_pending *pending, enum range_reply_code code);
void range_pending_refuse_invalid(struct range_pending *pending, enum reason reason,
                                  struct slice text);
void range_pending_refuse_text(struct range_pending *pending, enum range_reply_code code,
                               struct slice text);
/* Every pending request of a list. */
void range_pending_refuse_all(struct list_node *list, enum range_reply_code code);

/* ---- admin.c ---- */

/* BUSY: the leadership is being handed over, or too much is uncommitted. `exclusive`: what is
 * proposed next has to know what this one has made. */
enum status range_admin_propose(struct range_replica *replica, enum range_entry_kind kind,
                                struct slice body, bool exclusive,
                                struct raft_log_id *ret_id) MUST_CHECK;
/* The round is written: the followers must not wait for the next append to hear of it. */
void range_admin_follow(struct range_replica *replica);
/* The request waits for its entry. */
void range_admin_wait(struct range_pending *pending);
/* Answers who waits for the entry, which is being applied; call ids are filled in. */
void range_admin_answer(struct range_replica *replica, struct raft_log_id id,
                        const struct range_reply *reply);
/* To be called when an entry was applied: whoever waited for it and was not answered hears BUSY,
 * since it was void, or was lost with an earlier leader. */
void range_admin_settle(struct range_replica *replica, struct raft_log_id applied);

/* The requests that wait for this entry move to a list of the caller, who answers them later. */
void range_admin_take_requests(struct range_replica *replica, struct raft_log_id id,
                               struct list_node *into);

/* With the life and the role of the replica (replica.c). */
void range_admin_attach(struct range_replica *replica);
void range_admin_lead(struct range_replica *replica);
void range_admin_step_down(struct range_replica *replica);

/* ---- authorize.c ---- */

void range_authorizer_init(struct range_authorizer *authorizer);
void range_authorizer_done(struct range_authorizer *authorizer);

/* By the newest policy. A read or write passes if neither it nor its session names a user. False:
 * it is answered. */
bool range_authorize(struct range_worker *worker, struct range_client *client,
                     const struct range_request *request);
/* Any thread. True if range_authorize would pass a GET or SCAN that only reads users' keys, and
 * would record nothing. */
bool range_authorize_read(struct range_store *store, const struct range_session *session,
                          const struct range_request *request);
/* A lock names keys of its whole transaction. So only those see it who may recover transactions. */
bool range_may_see_locks(struct range_worker *worker, const struct range_client *client);

/* ---- delay.c ---- */

/* A transaction's step, which has its deadline. `is_awaited`: others may want its keys. */
void range_delay_admit_step(struct range_pending *pending, const struct txn_command *command,
                            bool is_awaited);
/* If only one command waits, it waits a little for the next one. */
void range_delay_for_successor(struct range_replica *replica, enum delay delay);
void range_delay_end(struct range_replica *replica); /* makes all of them due */
/* When the worker needs a turn for it; UINT64_MAX: never. */
uint64_t range_delay_next_us(const struct range_worker *worker);

/* ---- in_flight.c ---- */

/* How far the writes of some keys have come that a get must not pass. */
enum range_flight {
    RANGE_FLIGHT_NONE,
    RANGE_FLIGHT_IN_LOG,
    RANGE_FLIGHT_ASKED, /* one may get its timestamp from an answer that is on its way */
};

/* Once for each command, before it is enqueued. */
void range_in_flight_note(struct range_pending *pending, const struct txn_command *command);
enum range_flight range_in_flight(const struct range_replica *replica, const struct slice *keys,
                                  uint32_t count);
enum range_flight range_in_flight_of_all(const struct range_replica *replica);
/* Whether the slots of the replica's present worker have all of its writes. */
bool range_in_flight_is_listed(const struct range_replica *replica);
/* For any thread that has entered the replica's permit. These also count the writes whose
 * timestamps are yet to be asked for. */
bool range_in_flight_has_any(const struct range_replica *replica);
bool range_in_flight_may_have(const struct range_replica *replica, struct slice key);
/* The replica goes to another worker. */
void range_in_flight_move(struct range_replica *replica, struct range_worker *to);

/* ---- pipeline.c ---- */

/* A message came from that node. Responses tell how far away it is. */
void range_pipeline_note_response(struct range_worker *worker, uint64_t from_node,
                                  const struct raft_message *message);
/* The oracle has moved. Its next answer tells how far away it is. */
void range_pipeline_forget_oracle(struct range_worker *worker);

/* ---- overload.c ---- */

/* Whether there is time enough for a command, as far as can be known. */
bool range_overload_admits(const struct range_replica *replica, uint64_t deadline_us);
/* A large command also waits for the large ones of other ranges. True for any other. */
bool range_overload_admits_large(const struct range_worker *worker, size_t command_bytes,
                                 uint64_t deadline_us);
/* Whether any command of the worker waits, or is in a log and not applied. */
bool range_overload_has_commands(const struct range_worker *worker);
/* Their bytes, and RANGE_WORK_PER_COMMAND for each. */
uint64_t range_overload_queued_work(const struct range_worker *worker);
void range_overload_publish(struct range_worker *worker); /* in each turn, for the other workers */
bool range_overload_replica_has_commands(const struct range_replica *replica);
void range_overload_apply(struct range_replica *replica, const struct raft_entry *entry,
                          size_t command_bytes);
void range_overload_answer(const struct range_pending *pending);
/* The leadership is over; nothing waits any more. */
void range_overload_forget(struct range_replica *replica);
/* It goes to another worker, with all that waits. */
void range_overload_move(struct range_replica *replica, struct range_worker *to);

/* BUSY, with a time to come back that follows from how many are refused. */
void range_overload_refuse(struct range_replica *replica, struct range_client *client,
                           uint64_t call_id);

/* ---- phase.c ---- */

/* False: it has been refused. A write that passes may still be one that the phase forbids. */
bool range_phase_admits(struct range_worker *worker, struct range_client *client,
                        const struct range_request *request);
/* Why a cluster that takes no writes does not. */
struct range_phase_text {
    char text[160];
};
struct range_phase_text range_phase_closed_text(const struct range_store *store);

/* ---- propose.c ---- */

#define RANGE_NO_TIMESTAMP_TEXT                                                                    \
    "no timestamp is available: placement is unreachable from this node, or the node is shutting " \
    "down"

void range_propose_enqueue(struct range_pending *pending);
/* For how long the oldest ask of the oracle has had no answer; 0: none is under way. */
uint64_t range_propose_oracle_wait_us(const struct range_worker *worker);
/* What a slow or distant oracle adds to any patience with it: twice the time of its last answer. */
uint64_t range_propose_oracle_allowance_us(const struct range_worker *worker);
void range_propose_ask(struct range_worker *worker);
/* Whether a command waits for a timestamp that has been asked for. */
bool range_propose_has_asked(const struct range_replica *replica);
/* Whether the oracle's answer is overdue. If so, appends to `why` what clients are told. */
bool range_propose_oracle_late(const struct range_worker *worker, struct buf *why);
/* The oracle's answer. False: it has brought no timestamp. */
bool range_propose_timestamps(struct range_worker *worker, uint64_t first, uint32_t count);

/* Refuses the commands that are not in the log yet. */
void range_propose_refuse_waiting(struct range_replica *replica, enum range_reply_code code);
/* This leadership proposes no command with a timestamp at or below `ts`. */
void range_propose_only_above(struct range_replica *replica, uint64_t ts);

/* With the life and the role of the replica (replica.c). */
void range_propose_attach(struct range_replica *replica);
/* Whether a command that `passes` has ended before the log, since this was last asked. */
bool range_propose_take_lost_passer(struct range_worker *worker);
void range_propose_lead(struct range_replica *replica);
void range_propose_step_down(struct range_replica *replica);
void range_propose_detach(struct range_replica *replica);

/* ---- congestion.c ---- */

/* True: the request was a congestion signal, and is dealt with. */
bool range_congestion_take(struct range_worker *worker, struct range_client *client,
                           const struct range_request *request);
/* A client has just found this node slow, so background work should yield. */
bool range_is_congested(const struct range_worker *worker);

#endif
