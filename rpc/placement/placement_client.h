/* A node's or router's side of the placement driver: registration, heartbeats, timestamps, range
 * map, over the connection(s) to placement's members. It finds the leading member by itself, and
 * stays up while placement is away: registration and heartbeats are retried with back-off, requests
 * for timestamps wait and are asked again.
 *
 * Threads: everything belongs to the rpc loop's thread, before rpc_loop_run or on it, except what
 * says "any thread". Callbacks come on the loop's thread. */
#ifndef FLOTILLA_RPC_PLACEMENT_CLIENT_H
#define FLOTILLA_RPC_PLACEMENT_CLIENT_H

#include "placement/admin.h"
#include "placement/state/members.h"
#include "range/store.h"
#include "router/router.h"

struct rpc_loop;
struct placement_client;

struct placement_client_config {
    struct rpc_loop *loop;
    const char *addresses;   /* host:port of each placement member, comma-separated */
    uint32_t timeout_ms;     /* one attempt; 0: 1,000 */
    uint32_t backoff_ms_max; /* between attempts; 0: 500 */
};

/* INVALID: `error` names the address and what it should look like. */
enum status placement_client_new(const struct placement_client_config *config, struct buf *error,
                                 struct placement_client **ret_client) MUST_CHECK;
/* The same without registration, heartbeats and timestamps, which would link a node's store. */
enum status placement_client_new_for_queries(const struct placement_client_config *config,
                                             struct buf *error,
                                             struct placement_client **ret_client) MUST_CHECK;
/* Drops what is under way without calling back. The loop must not run or be on this thread. */
void placement_client_free(struct placement_client *client);
/* How many calls a leading member has served. Any other member may be as cut off as its caller. */
uint64_t placement_client_answers(const struct placement_client *client);

/* Before any answer: the client believes only the cluster `*cluster_id`. All clients of a server
 * share that number, on any thread. While it is 0, the first answer to one of them sets it. */
void placement_client_bind(struct placement_client *client, _Atomic uint64_t *cluster_id);

/* One more address where a member may be asked. One that is no address, or beyond what a client
 * remembers, is ignored. */
void placement_client_learn(struct placement_client *client, struct slice address);
/* The client learns the members from every answer. Whenever the leading member has confirmed them,
 * `changed` gets all that the client knows as one line of text, which is mostly the same. */
typedef void placement_roster_fn(void *ctx, struct slice line);
void placement_client_report_roster(struct placement_client *client, placement_roster_fn *changed,
                                    void *ctx);
/* Takes such a line from an earlier process, before the loop runs. CORRUPTION: it is none.
 * MISMATCH: it has none of the addresses given, so the user means another cluster. */
enum status placement_client_recall(struct placement_client *client, struct slice line) MUST_CHECK;

/* ---- members of placement themselves ---- */
/* Asks the leading member for a record, again and again while there is none or it says "later" (a
 * log line tells what it waits for). Called back once: OK, or a refusal for good. One at a time. */
void placement_client_join(struct placement_client *client,
                           const struct placement_join_request *request, placement_join_fn *done,
                           void *ctx);

/* `list` is NULL unless the status is OK, and borrowed during the callback. One attempt at each
 * member, until one says that its word counts; else what the last one knows. */
typedef void placement_members_fn(void *ctx, enum status status, struct slice text,
                                  const struct placement_member_list *list);
void placement_client_members(struct placement_client *client, placement_members_fn *done,
                              void *ctx);
/* Both begin something that the list shows the end of. One attempt at each member. */
typedef void placement_changed_fn(void *ctx, enum status status, struct slice text);
void placement_client_remove_member(struct placement_client *client, uint64_t member_id, bool force,
                                    placement_changed_fn *done, void *ctx);
void placement_client_transfer_lead(struct placement_client *client, uint64_t member_id,
                                    placement_changed_fn *done, void *ctx);

/* ---- registration (nodes) ---- */
/* What a node keeps in its data directory; ids 0 before its first registration. */
struct placement_identity {
    uint64_t cluster_id, node_id;
    struct placement_uuid uuid;
    uint64_t starts; /* of the directory, this one too; durable there before it is sent */
    /* What the engine had synced at the first of the starts that placement has not accepted yet,
     * before anything was written; 0: it accepted the last one. */
    uint64_t opened_sequence;
    uint64_t predecessor; /* the last incarnation that placement has accepted; 0: not recorded */
};

struct placement_uuid placement_uuid_new(void); /* random (getrandom) */

/* Called once. OK: store `identity` durably before anything else happens under it. Anything else
 * is a refusal for good: `text` tells the operator why and the way out. */
typedef void placement_registered_fn(void *ctx, enum status status, struct slice text,
                                     const struct placement_identity *identity);

/* Registers, again and again while placement is away or the answer says "later" (a log line tells
 * what it waits for, at the first failure and every ten seconds). */
struct placement_registration {
    struct placement_identity identity;
    const char *advertise;  /* this node's address for others; copied */
    const char *version;    /* of the binary; copied */
    const char *name;       /* of the node; NULL or empty: as placement has it. Copied */
    const char *labels;     /* "region=eu,zone=a"; likewise */
    struct slice role_copy; /* as `store_role` last got it; empty: never. Copied */
};
void placement_client_register(struct placement_client *client,
                               const struct placement_registration *registration,
                               placement_registered_fn *done, void *ctx);
/* Of this process, from then on. */
uint64_t placement_client_incarnation(const struct placement_client *client);
/* As the registration told it, unless the copy of the role is newer: for range_store_set_phase,
 * before the store serves. */
struct cluster_phase placement_client_phase(const struct placement_client *client);

/* ---- heartbeats (nodes, after registration) ---- */
struct placement_client_node {
    struct range_store *store;  /* reports, creations, timestamps; must outlive the client */
    const char *data_directory; /* its file system's size is reported; NULL: none. Copied */
    void *ctx;
    /* Every node, whenever the address book has changed; then `end_book`, which may be NULL. */
    void (*address)(void *ctx, const struct placement_node_address *node);
    void (*end_book)(void *ctx);
    void (*settings_heard)(void *ctx); /* with every answer, after the store; may be NULL */
    /* The copy of the cluster's role has changed (placement/state/role_copy.h). The owner makes it
     * durable, and then calls placement_client_role_stored. NULL: it is kept in memory alone. */
    void (*store_role)(void *ctx, struct slice role_copy);
    /* Placement says that another process has taken this node's place, or does not know it: the
     * node must stop; `text` is the reason. Called at most once. */
    void (*fenced)(void *ctx, struct slice text);
};

/* Starts heartbeats and lets timestamps flow to the store. */
void placement_client_start_node(struct placement_client *client,
                                 const struct placement_client_node *node);
/* A heartbeat now rather than at the next beat (leaders changed, ranges were created). Any thread;
 * cheap; calls that come together make one heartbeat. */
void placement_client_beat(struct placement_client *client);
/* A copy from `store_role` is durable. Any thread. */
void placement_client_role_stored(struct placement_client *client, struct slice role_copy);
/* When placement last answered a heartbeat, on the loop's clock; 0: never yet. */
uint64_t placement_client_answered_us(const struct placement_client *client);
/* Tells placement that this node stops on purpose, then calls back (also when that failed or took
 * longer than timeout_ms). No heartbeats afterwards. */
void placement_client_leave(struct placement_client *client, uint32_t timeout_ms,
                            void (*done)(void *ctx), void *ctx);

/* ---- timestamps ---- */
/* For range_store_open; answers reach the store given to placement_client_start_node. Requests may
 * come from any worker thread; those that come together share one message. Each is asked again
 * until it is answered. */
struct range_oracle placement_client_oracle(struct placement_client *client);

/* ---- range map (routers) and status ---- */
/* Borrowed during the callback. status other than OK: `text` says why, and only `asked_key`
 * is set. A part of the map with the addresses of all nodes. */
struct placement_client_map {
    uint64_t cluster_id, version;
    uint32_t cluster_version; /* 0: placement does not say */
    bool born;                /* false: the cluster has no ranges yet */
    bool more;                /* another page follows */
    struct slice next;        /* from this key on */
    uint64_t asked_range;     /* as in the query */
    struct slice asked_key;   /* likewise. With INVALID, the user may not ask by it */
    uint64_t asked_us;        /* on the loop's clock */
    uint32_t tls_only_ms;     /* from then on, as in placement_range_map */
    size_t range_count;
    const struct router_range *ranges;
    uint32_t node_count;
    const struct placement_node_address *nodes;
    struct range_unfit_nodes unfit; /* without `full_count` */
};
typedef void placement_map_fn(void *ctx, enum status status, struct slice text,
                              const struct placement_client_map *map);
/* One page. One attempt at each member; called back once. */
void placement_client_ranges(struct placement_client *client,
                             const struct placement_ranges_query *query, placement_map_fn *done,
                             void *ctx);
/* All pages, for programs that look at every range; called back once. */
void placement_client_all_ranges(struct placement_client *client, placement_map_fn *done,
                                 void *ctx);

/* Status as text for the operator and as JSON (one line). One attempt at each member. */
typedef void placement_status_fn(void *ctx, enum status status, struct slice text,
                                 struct slice json);
void placement_client_status(struct placement_client *client, placement_status_fn *done, void *ctx);

/* What people want (placement/admin.h). A change gets an id (placement/once.h), which it keeps if
 * it is asked for again after no member has answered. The text is the refusal, which says why, or
 * the answer's lines. */
void placement_client_admin(struct placement_client *client,
                            const struct placement_admin_request *request,
                            placement_status_fn *done, void *ctx);

/* One attempt at each member. Calls back once, never from inside this call, and with SHUTDOWN if
 * the client is freed first. */
void placement_client_control(struct placement_client *client,
                              const struct control_request *request, control_done_fn *done,
                              void *ctx);

#endif
