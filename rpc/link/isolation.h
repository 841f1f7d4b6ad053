/* Decides whether a server is cut off from all others, and when it sends its clients away. It has
 * no clock and no network: its owner gives it a look every ISOLATION_LOOK_US.
 *
 * 1. A server is cut off only if it has asked every other one since it last heard any, and the last
 *    of them has had ISOLATION_PATIENCE_LOOKS to answer.
 * 2. A server that knows no other is never cut off.
 * 3. A look that comes late proves nothing, since the process itself has stood still.
 * 4. While it hears placement, it asks nobody. While one of the first few answers, it asks no more.
 * 5. Clients are sent away at most once in ISOLATION_DISMISS_LOOKS. */
#ifndef FLOTILLA_RPC_LINK_ISOLATION_H
#define FLOTILLA_RPC_LINK_ISOLATION_H

#include <stdbool.h>
#include <stdint.h>

#define ISOLATION_LOOK_US 1000000U
#define ISOLATION_QUIET_LOOKS 2U /* after so many without a word, it begins to ask */
#define ISOLATION_PATIENCE_LOOKS 3U
#define ISOLATION_DISMISS_LOOKS 5U
#define ISOLATION_FIRST_ASKED 4U

/* Zeroed at first. All counts are since another server was last heard. */
struct isolation {
    uint32_t quiet_looks;  /* up to ISOLATION_QUIET_LOOKS */
    uint32_t asked;        /* servers, each counted once */
    uint32_t waited_looks; /* since the last of those, or since the last dismissal */
    bool is_cut_off;
};

struct isolation_look {
    bool heard;      /* another server has answered since the last look */
    bool is_late;    /* this process has not run on time */
    uint32_t others; /* servers that it could ask */
};

struct isolation_step {
    uint32_t ask; /* so many servers, going on in their list where the last step ended */
    bool dismiss; /* the clients */
};

struct isolation_step isolation_step(struct isolation *isolation, struct isolation_look look);

#endif
