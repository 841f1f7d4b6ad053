/* Placement's part of a view that a node answers (leases.h). All questions go to the same node, so
 * that they share its survey, until it fails. Threads: the loop thread. */
#ifndef FLOTILLA_CONSOLE_RELAY_H
#define FLOTILLA_CONSOLE_RELAY_H

#include "base/json.h"
#include "layers/console/collector.h"
#include "rpc/placement/console_service.h"

/* Zeroed at first. */
struct console_relay {
    uint64_t node_id;          /* the node to ask, or else the next one by id that serves */
    struct rpc_client *client; /* NULL: none was asked yet */
};

/* What came of a question. All of it is borrowed. */
struct console_relayed {
    uint64_t node_id; /* 0: none serves */
    struct rpc_status status;
    struct slice json;
};

/* Sets `node_id` and `client`. False: no node serves. The questions to a former node end. */
bool console_relay_choose(struct console_relay *relay, const struct console_collector *collector);
/* Passes over a node that has failed. */
void console_relay_note(struct console_relay *relay, const struct console_relayed *relayed);
/* Ends the questions that are under way. */
void console_relay_done(struct console_relay *relay);
/* Adds node, problem and survey (docs/console/api.md). */
void console_add_relayed(const struct console_relayed *relayed, cJSON *object);

#endif
