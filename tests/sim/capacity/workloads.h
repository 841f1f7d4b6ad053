/* The kinds of work. An operation has two random accounts, so operations seldom conflict. */
#ifndef FLOTILLA_TESTS_SIM_CAPACITY_WORKLOADS_H
#define FLOTILLA_TESTS_SIM_CAPACITY_WORKLOADS_H

#include "layers/ledger/ledger.h"
#include "tests/sim/capacity/cluster.h"

#define CAPACITY_WORKLOAD_COUNT 6U
#define CAPACITY_NAME_BYTES 48U

struct capacity_load;

/* What a server keeps beside its router. */
struct capacity_server {
    struct capacity_load *load;
    struct capacity_machine *machine;
    struct ledger_memory *ledger_memory;
    struct lease_recent_holds *recent_holds;
    struct router_watch *watch; /* of its share of the accounts; NULL: none */
    struct capacity_event watch_timer;
};

struct capacity_operation {
    struct capacity_event event; /* its next call; `to` is its router's machine */
    struct capacity_load *load;
    struct capacity_server *server;
    uint64_t number;
    uint32_t from, to; /* accounts */
    uint64_t began_us, deadline_us;
    uint32_t step, failures;
    /* ---- of one workload each ---- */
    int64_t hold;
    struct router_txn *txn;
    struct { /* a ledger borrows them */
        struct ledger_request request;
        struct ledger_transfer transfer;
        struct ledger_leg legs[2];
        char names[3][CAPACITY_NAME_BYTES];
    } ledger;
};

struct capacity_workload {
    const char *name;
    uint32_t accounts;
    void (*append_start)(struct buf *out, uint32_t range, uint32_t ranges); /* capacity_config */
    void (*attempt)(struct capacity_operation *operation);
    uint32_t preparations; /* so many operations come first, and go to `prepare` */
    void (*prepare)(struct capacity_operation *operation);
    bool is_watched;
};

extern const struct capacity_workload capacity_workloads[CAPACITY_WORKLOAD_COUNT];

void capacity_server_start(struct capacity_server *server, struct capacity_load *load,
                           struct capacity_machine *machine);
void capacity_server_stop(struct capacity_server *server); /* before its router is freed */
void capacity_server_done(struct capacity_server *server); /* after that */

#endif
