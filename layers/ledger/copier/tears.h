/* The ledgers that an unsafe recovery *tears*: those with keys in a range that may lose writes.
 *
 * Their names come from the bounds of ranges, from the replicas that survive, and from the catalog.
 * All reads are stale, so they need no quorum. Threads: the port's. */
#ifndef FLOTILLA_LEDGER_COPIER_TEARS_H
#define FLOTILLA_LEDGER_COPIER_TEARS_H

#include "layers/ledger/rows/keys.h"
#include "router/pager.h"

#define LEDGER_TEARS_MAX 10000U

struct ledger_loss {
    struct ledger_span keys; /* an empty end is none */
    bool is_total;           /* no replica has these keys; otherwise only late writes are lost */
};

struct ledger_tear {
    struct slice ledger, prefix;
    /* ---- the owner's ---- */
    bool is_paused;
    bool is_in_time;     /* it was paused before its lost ids could be used again */
    const char *trouble; /* why it is not paused; NULL: nobody has tried */
};

/* Zeroed is ready for use. It must not move. All that it points to lies in the arena. */
struct ledger_tears {
    struct arena arena;
    struct ledger_loss *losses; /* cut to the keys of ledgers */
    size_t loss_count, loss_cap;
    struct ledger_tear *items; /* in the order of their keys */
    size_t count, cap;
    bool lacks_catalog;  /* no replica has it, or a part of it */
    bool has_overflowed; /* there are more than LEDGER_TEARS_MAX */
    /* ---- of the search ---- */
    struct router_pager pager;
    struct router_cursor cursor;
    size_t searched; /* of the losses, and then the catalog */
    bool reads_catalog, is_cursor_open;
};

/* All losses come before any bound or search. */
void ledger_tears_add_loss(struct ledger_tears *tears, struct ledger_loss loss);
/* A range has begun at this key, which may name a ledger. */
void ledger_tears_add_bound(struct ledger_tears *tears, struct slice key);
/* Begins a search, or begins it anew. It keeps the ledgers that are known. */
void ledger_tears_search(struct ledger_tears *tears, struct router_port port);
/* True: the search has ended. Failed reads are repeated without limit. */
bool ledger_tears_poll(struct ledger_tears *tears);
/* Whether no other ledger can be torn. */
bool ledger_tears_are_complete(const struct ledger_tears *tears);
/* Before the port is freed. */
void ledger_tears_done(struct ledger_tears *tears);

#endif
