/* The table of the API (docs/console/api.md): each view reads its parameters, and adds
 * what this member knows to a JSON object. Threads: the loop thread. */
#ifndef FLOTILLA_CONSOLE_VIEWS_H
#define FLOTILLA_CONSOLE_VIEWS_H

#include "layers/console/cluster.h"
#include "layers/console/parameters.h"
#include "layers/console/reading/views.h"
#include "layers/console/relay.h"
#include "layers/console/routers.h"
#include "rpc/security/viewer.h"

#define CONSOLE_API "/api/v1/"

/* One question that is answered here. */
struct console_call {
    struct console_collector *collector;
    struct console_status *status;
    const struct console_routers *routers;
    const struct console_relayed *relayed; /* of a view that is `from_node` */
    struct console_parameters parameters;
    struct rpc_viewer viewer;
    uint64_t now_us, wall_offset_ms; /* the second makes Unix time of the steady clock's */
    cJSON *json;                     /* the answer; it may borrow from the status */
};

struct console_view {
    const char *path; /* CONSOLE_API and its name */
    /* What it adds is dropped when it has found a mistake in the parameters. */
    void (*answer)(struct console_call *call);
    const char *parameters[RPC_CONSOLE_PARAMETERS_MAX]; /* NULL at the end */
    bool without_leader; /* what any member knows of it is worth telling */
    bool from_node;      /* the leader asks a node first; it has no parameters */
    console_reading_fn
        *read; /* in place of `answer`: a view of data, which a node reads (data.h) */
};

extern const struct console_view console_views[];
extern const size_t console_view_count;

static inline const char *console_view_name(const struct console_view *view) {
    return view->path + strlen(CONSOLE_API);
}

/* NULL: there is none of that name that takes all of the query's parameters. */
const struct console_view *console_view_of(const struct rpc_console_query *query);

#endif
