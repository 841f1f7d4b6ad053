/* The object behind placement_client.h, shared by its files: members (placement_client.c,
 * placement_roster.c, placement_cursor.c), joins and changes of the members (placement_members.c),
 * registration (placement_node.c), heartbeats (placement_heartbeat.c), timestamps
 * (placement_oracle.c), range map and status (placement_queries.c). */
#ifndef FLOTILLA_RPC_PLACEMENT_CLIENT_INTERNAL_H
#define FLOTILLA_RPC_PLACEMENT_CLIENT_INTERNAL_H

#include <pthread.h>

#include "base/containers/hashmap.h"
#include "base/control/service.h"
#include "base/prng.h"
#include "base/telemetry/process.h"
#include "base/telemetry/round_trip.h"
#include "placement/limits.h"
#include "rpc/grpc/client.h"
#include "rpc/placement/placement_client.h"
#include "rpc/placement/placement_messages.h"

#define PLACEMENT_CLIENT_BACKOFF_MIN_MS 20u
/* Workers of one store that may ask for timestamps (RANGE_WORKERS_MAX; asserted at each ask). */
#define PLACEMENT_CLIENT_WORKERS_MAX 64u
/* Addresses: those that it was given, and those that it has heard of since. */
#define PLACEMENT_CLIENT_MEMBERS_MAX (4u * PLACEMENT_MEMBERS_MAX)
/* How long the same complaint is not repeated in the log. */
#define PLACEMENT_CLIENT_LOG_PAUSE_US (10u * 1000u * 1000u)

/* Any member answers it, and it changes nothing. */
#define PLACEMENT_LIST_METHOD "/flotilla.v1.Member/List"

/* Three kinds of answers tell the phase, in fields of the same names. */
#define PLACEMENT_PHASE_OF(answer)                                                        \
    ((struct cluster_phase){(answer)->restore_phase, (answer)->role, (answer)->moment_ts, \
                            (answer)->successor, (answer)->promoted_ts})

/* Doubling pauses with jitter, so that many clients do not come back at once. */
struct placement_backoff {
    uint32_t next_ms; /* 0: begins anew */
};

/* A heartbeat's view of one replica, as placement has it. */
struct placement_told {
    struct idmap_node by_id;
    uint64_t replica_id, term, applied_index;
    struct range_epoch epoch;
    struct range_epoch described; /* of the descriptor that was sent last */
    bool leads, wanted;           /* placement asked for the descriptor */
    uint64_t heard;               /* number of the walk that met it last */
    uint64_t reported;            /* of the walk that reported it last */
};

struct placement_heartbeats {
    bool started, in_flight, again, left, fenced;
    struct placement_client_node node;
    struct range_syncs
        syncs; /* as last read with news, when, and the mean of those that were new */
    uint64_t syncs_read_us;
    struct {
        uint64_t since_us, used_us; /* when the present window began, and the CPU time until then */
        uint32_t percent;           /* of what the process was allowed in the last one */
        uint32_t millis;            /* thousandths of a processor that it was allowed at the end */
    } cpu;
    struct {
        uint64_t since_us, used_us; /* as above */
        struct process_disk_usage disk;
        struct service_work last;
    } work;
    uint32_t sync_mean_us;
    char *data_directory;
    struct rpc_timer timer;
    struct rpc_task beat; /* placement_client_beat, from any thread */
    uint64_t next_us;     /* when the next regular one is due */
    uint64_t answered_us; /* when the last one was; 0: none was */
    /* The range size that the disk was last compared with. */
    uint64_t judged_range_bytes;
    uint64_t sent_us; /* when the last one left */
    uint64_t took_us; /* of the last one that was answered; at most the timeout of a call */
    uint64_t address_book_version;
    uint32_t leaders_told;   /* to notice changes between beats */
    uint64_t orders_ended;   /* likewise: range_store_orders_ended */
    uint32_t until_complete; /* partial heartbeats left before the next complete one */
    bool want_complete;
    /* A round tells each replica once, in as many heartbeats as it takes. */
    uint64_t round;      /* number of its first walk; 0: none is under way */
    bool round_complete; /* it tells all replicas, not only those that changed */
    bool round_describes;
    bool more; /* it goes on with the next heartbeat */
    uint32_t part;
    uint64_t walks;
    uint64_t logged_us; /* last complaint; 0: nothing to complain about */
    struct idmap told;
    struct placement_backoff backoff;
    struct rpc_timer leave_timer;
    void (*leave_done)(void *ctx);
    void *leave_ctx;
};

/* One request for timestamps. */
struct placement_ask {
    uint32_t count;
    uint64_t number; /* grows with each sending; answers to older ones are ignored */
};

/* Those of one worker that are outstanding: a ring, the oldest first. */
struct placement_asks {
    struct placement_ask items[RANGE_ORACLE_ASKS_MAX];
    uint32_t first, count;
};

/* Which member is asked for one purpose. One may answer heartbeats and still keep timestamps. */
struct placement_cursor {
    uint32_t at;    /* who is asked: where the last answer came from */
    uint32_t named; /* who leads, as the last refusal said; not below member_count: it did not */
    uint64_t failed_us[PLACEMENT_CLIENT_MEMBERS_MAX]; /* when each did not answer; 0: it did */
};

/* The answer to a worker's oldest ask. */
struct placement_grant {
    uint32_t worker, count;
    uint64_t first;
    struct cluster_phase phase; /* no older than the timestamps */
    bool moved;                 /* it is the first on its stream */
};
typedef void placement_grant_fn(void *ctx, const struct placement_grant *grant);

struct placement_oracle {
    struct placement_cursor cursor; /* of the loop's thread */
    pthread_mutex_t mutex;          /* guards asks, number and stream: workers ask directly */
    struct placement_asks asks[PLACEMENT_CLIENT_WORKERS_MAX + 1]; /* and the probe */
    uint64_t number;
    struct rpc_stream *stream; /* NULL: down */
    uint32_t member;           /* whom it leads to */
    bool granted;              /* it has brought timestamps */
    bool silent;               /* it was closed because no answer came */
    /* The newest ask at the last look that found none older, and when that was. */
    uint64_t seen_number, seen_us;
    struct rpc_timer timer; /* reopens, or asks again after a refusal */
    struct rpc_timer look;  /* for asks that wait for too long */
    struct placement_backoff backoff;
    struct arena arena;          /* of incoming grants */
    placement_grant_fn *deliver; /* NULL: nobody asks yet */
    void *deliver_ctx;
    bool started;
    uint64_t logged_us;
};

/* Of one address of a member. */
struct placement_probe {
    struct placement_client *client;
    uint64_t sent_us;   /* 0: none is under way */
    uint64_t member_id; /* who answered the last one; 0: nobody did */
    struct round_trip trip;
};

struct placement_distances {
    uint64_t timestamps; /* granted of late; it decays with each probe */
    struct rpc_timer timer;
    struct placement_probe probes[PLACEMENT_CLIENT_MEMBERS_MAX];
};

/* A data directory of placement that asks for its record (placement_client_join). */
struct placement_joining {
    struct buf request; /* packed */
    struct rpc_timer timer;
    struct placement_backoff backoff;
    uint64_t logged_us;
    placement_join_fn *done; /* NULL: nobody joins */
    void *ctx;
};

/* What is known of the members beside their addresses; arrays go by the place in `members`. */
struct placement_roster {
    uint32_t given_count;                           /* the first ones, which the user gave */
    bool retired[PLACEMENT_CLIENT_MEMBERS_MAX];     /* it has left, and is passed over */
    uint32_t calls[PLACEMENT_CLIENT_MEMBERS_MAX];   /* under way */
    uint64_t cluster_id;                            /* that the members belong to; 0: not known */
    bool confirmed;                                 /* by an answer to this process */
    _Atomic uint64_t *bound_id;                     /* placement_client_bind; or NULL */
    uint64_t foreign[PLACEMENT_CLIENT_MEMBERS_MAX]; /* the other cluster that it serves; or 0 */
    bool has_site;
    uint64_t site;                              /* of that cluster */
    bool of_site[PLACEMENT_CLIENT_MEMBERS_MAX]; /* it has answered for that site, or is listed */
    bool listed[PLACEMENT_CLIENT_MEMBERS_MAX];  /* as a member, by that site */
    placement_roster_fn *changed;               /* NULL: nobody keeps the roster */
    void *ctx;
};

struct placement_last_change {
    struct placement_request_id id; /* `since` is 0 if placement takes none */
    uint64_t checksum;              /* of its method and request */
    bool is_in_doubt;               /* no member has answered it for good */
};

struct placement_client {
    struct rpc_loop *loop;
    struct rpc_client *members[PLACEMENT_CLIENT_MEMBERS_MAX];
    uint32_t member_count;
    struct placement_roster roster;
    struct placement_cursor cursor; /* of calls; timestamps have their own */
    uint32_t timeout_ms, backoff_ms_max;
    struct prng prng;
    bool closing;
    uint64_t answers; /* placement_client_answers */
    struct placement_last_change last_change;

    /* Frees registration, heartbeats and oracle, when the members are gone. NULL: it has none. */
    void (*node_done)(struct placement_client *client);
    struct placement_identity identity;
    uint64_t incarnation;
    struct cluster_phase phase; /* at the registration */
    struct buf role_copy;       /* the newest; it may not be durable yet */
    _Atomic uint64_t stored_phase;
    char *advertise, *version, *name, *labels;
    placement_registered_fn *registered;
    void *registered_ctx;
    struct rpc_timer register_timer;
    struct placement_backoff register_backoff;
    uint64_t register_logged_us, register_exists_us; /* when EXISTS was answered first; 0: not */

    struct placement_heartbeats heartbeats;
    struct placement_oracle oracle;
    struct placement_distances distances;
    struct placement_joining joining;
};

/* What a call's owner makes of an answer: DONE, or NEXT: ask the next member. */
enum placement_verdict { PLACEMENT_DONE, PLACEMENT_NEXT };

/* `status` is OK with a response, else the transport's error and its text. NEXT after the last
 * member makes no further call: `last` tells. Not called when the client is being freed. */
typedef enum placement_verdict placement_answer_fn(void *ctx, enum status status, struct slice text,
                                                   struct slice response, bool last);
/* `freed` instead of `answer` when the client is freed meanwhile; NULL: nothing to do. */
void placement_client_call(struct placement_client *client, const char *method,
                           const ProtobufCMessage *request, placement_answer_fn *answer,
                           void (*freed)(void *ctx), void *ctx);
/* The same with a request that is packed already. */
void placement_client_call_packed(struct placement_client *client, const char *method,
                                  struct slice request, placement_answer_fn *answer,
                                  void (*freed)(void *ctx), void *ctx);
/* Likewise, with another timeout for each attempt than the client's. */
void placement_client_call_within(struct placement_client *client, const char *method,
                                  struct slice request, uint32_t timeout_ms,
                                  placement_answer_fn *answer, void (*freed)(void *ctx), void *ctx);
/* Likewise, for a request that takes an id; one at a time. If the last change is in doubt and is
 * asked for again, it keeps its id. `freed` is not NULL. */
void placement_client_change(struct placement_client *client, const char *method,
                             const ProtobufCMessage *request, uint32_t timeout_ms,
                             placement_answer_fn *answer, void (*freed)(void *ctx), void *ctx);
void placement_client_pack(struct buf *out, const ProtobufCMessage *message); /* out is empty */
/* Unpacks and reads the outcome. A response that cannot be read is CORRUPTION. Text borrows from
 * the arena or is static. */
enum status placement_client_read(struct arena *arena, const ProtobufCMessageDescriptor *type,
                                  struct slice bytes, ProtobufCMessage **ret_message,
                                  struct slice *ret_text);
bool placement_ask_elsewhere(enum status status); /* NOT_LEADER and its like */
uint64_t placement_backoff_us(struct placement_client *client, struct placement_backoff *backoff);

/* What every response says about its member. The slices borrow from it. */
struct placement_news {
    struct slice leader, members;
    bool current;
    uint64_t cluster_id; /* 0: not formed yet */
    uint64_t site;
};

/* placement_roster.c */
struct placement_news placement_read_news(struct slice response);
/* The member at `at` serves that cluster, which is not the client's. Logs it if it is new. */
void placement_client_note_foreign(struct placement_client *client, uint32_t at,
                                   uint64_t cluster_id);
void placement_client_explain_foreign(const struct placement_client *client, uint32_t at,
                                      struct buf *text);
/* Whether the member has to name its cluster before it is sent a request. */
bool placement_client_is_unproven(const struct placement_client *client, uint32_t at);
/* Every given address leads to another cluster, and the client's own has never answered. */
bool placement_client_is_misdirected(const struct placement_client *client);
void placement_client_add(struct placement_client *client, struct slice address); /* is one */
/* Its place in `members`; PLACEMENT_CLIENT_MEMBERS_MAX: it has none. */
uint32_t placement_client_find(const struct placement_client *client, struct slice address);
uint32_t placement_client_choices(const struct placement_client *client); /* not retired */
/* Learns from the answer of the member at `asked`. False: it is another cluster's, and must be
 * passed over. */
bool placement_client_hear_response(struct placement_client *client, uint32_t asked,
                                    struct slice response);
/* False: the member at `asked` belongs to another copy of the cluster. */
bool placement_client_hear_site(struct placement_client *client, uint32_t asked, uint64_t site);
/* False: the text is no roster. The addresses borrow from it. */
bool placement_roster_parse(struct slice text, uint64_t *ret_cluster_id,
                            struct slice *ret_addresses);

/* placement_cursor.c */
/* A refusal names the member that leads; empty: it does not. */
void placement_client_hear_leader(struct placement_client *client, struct placement_cursor *cursor,
                                  struct slice address);
/* The member at `asked` has refused, or has `failed` to answer: the cursor goes to the next. */
void placement_client_move_on(struct placement_client *client, struct placement_cursor *cursor,
                              uint32_t asked, bool failed);

/* placement_distances.c */
void placement_distances_start(struct placement_client *client);
void placement_distances_done(struct placement_client *client);
void placement_distances_report(const struct placement_client *client, struct arena *arena,
                                Flotilla__V1__HeartbeatRequest *request);

/* placement_members.c, placement_heartbeat.c, placement_oracle.c */
void placement_joining_init(struct placement_client *client);
void placement_joining_done(struct placement_client *client);
void placement_heartbeats_init(struct placement_client *client);
void placement_heartbeats_done(struct placement_client *client);
void placement_oracle_init(struct placement_client *client);
void placement_oracle_start(struct placement_client *client); /* registered: knows the cluster */
void placement_oracle_deliver_to(struct placement_client *client, placement_grant_fn *deliver,
                                 void *ctx);
void placement_oracle_done(struct placement_client *client);

/* Of the client's copy of the role; zeros without one. */
struct cluster_phase placement_client_copied_phase(const struct placement_client *client);
/* As the same process, unless that is under way. `done` gets the client as its ctx. */
void placement_client_register_again(struct placement_client *client,
                                     placement_registered_fn *done);

/* Copies a list of an answer into one of struct range_unfit_nodes, and returns how many fit. */
static inline uint32_t placement_copy_node_ids(const uint64_t *node_ids, size_t count,
                                               uint64_t ret_node_ids[RANGE_UNFIT_MAX]) {
    uint32_t copied = 0;
    for (; copied < count && copied < RANGE_UNFIT_MAX; copied++)
        ret_node_ids[copied] = node_ids[copied];
    return copied;
}

#endif
