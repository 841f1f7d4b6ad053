/* Answers to `flotilla admin`, as lines and as JSON. Inside placement/ only. */
#ifndef FLOTILLA_PLACEMENT_ADMIN_PRINT_H
#define FLOTILLA_PLACEMENT_ADMIN_PRINT_H

#include "base/json.h"
#include "placement/messages.h"

struct placement_driver;

struct placement_answer {
    struct buf *lines;
    cJSON *json; /* an object */
};

/* `only`: name, address or id of a node; a setting's key. Empty: all. */
void placement_answer_nodes(struct placement_driver *driver, struct slice only,
                            struct placement_answer *answer);
/* `operator_id` 0: all that are under way, and the last that ended. */
void placement_answer_operators(struct placement_driver *driver, uint64_t operator_id,
                                struct placement_answer *answer);
void placement_answer_schedulers(struct placement_driver *driver, struct placement_answer *answer);
void placement_answer_settings(struct placement_driver *driver, struct slice only,
                               struct placement_answer *answer);
void placement_answer_rules(struct placement_driver *driver, struct placement_answer *answer);

#endif
