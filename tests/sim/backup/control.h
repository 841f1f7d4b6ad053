/* A router's port to placement, as backup/io/ has it. Requests and replies are lost and delayed
 * like other messages, so a request may take effect long after its sender has died. Some
 * requests arrive a second time, much later. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_CONTROL_H
#define FLOTILLA_TESTS_SIM_BACKUP_CONTROL_H

#include "layers/backup/control.h"
#include "tests/sim/world.h"

struct sim_control {
    struct backup_control port;
    struct sim_router *router;
    struct list_node calls;
    uint64_t client; /* of its requests' ids */
    uint64_t last_serial;
    uint32_t member;            /* that is asked next */
    struct control_facts facts; /* of the last successful reply */
    bool restore_begun;         /* placement has said so */
};

/* It holds nothing once all calls are answered or cancelled. */
void sim_control_init(struct sim_control *control, struct sim_router *router);

#endif
