/* Placement's part of the views of data (data.h). A member neither reads nor parses their answers.
 * It only passes them on, within a budget of their own, so they can starve neither its timestamps
 * nor the other views. Threads: the loop thread. */
#ifndef FLOTILLA_CONSOLE_DATA_RELAY_H
#define FLOTILLA_CONSOLE_DATA_RELAY_H

#include "layers/console/budget.h"
#include "layers/console/relay.h"

#define CONSOLE_DATA_TIMEOUT_US 4000000U /* for the node; the pages wait for 5 seconds */

/* Zeroed at first. */
struct console_data_relay {
    bool in_plaintext; /* --insecure-console-data */
    struct console_relay relay;
    struct console_budget budget;
    uint32_t count; /* of admitted queries that have no answer yet */
};

/* Who waits for an answer. */
struct console_asker {
    rpc_console_answer_fn *done;
    void *ctx;
};

/* Each member on a query's way admits it. False: it is refused, and the asker has heard why.
 * Otherwise `asker` is replaced by one that accounts for the answer, and passes it on. */
bool console_data_admit(struct console_data_relay *data, const struct console_collector *collector,
                        const struct rpc_console_query *query, struct console_asker *asker);
/* At the leader. The answer begins with the fields of `origin`. ABORTED: the data could not be read
 * this time. That is not UNAVAILABLE, which would tell a follower that its leader is gone. */
void console_data_ask_take(struct console_data_relay *data,
                           const struct console_collector *collector,
                           const struct rpc_console_query *query, cJSON *origin,
                           struct console_asker asker);

#endif
