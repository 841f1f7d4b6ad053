/* Deleting the keys of a span, a portion at a time: a scan finds those of a few portions, and one
 * write removes each.
 * This only says which request comes next. Its owner sends that, to a router or through a client.
 *
 * 1. Only keys whose version is at most `as_of` are deleted, each under a guard that it is still as
 *    the scan saw it. So a deletion may be repeated or resumed at any later time, and never removes
 *    a later write.
 * 2. All such keys before `start` are gone.
 * 3. A portion that a guard refuses is scanned again. The key that has changed is then too new, so
 *    writers cannot hold a deletion up for ever.
 * 4. Without consent, a span with protected rows is checked first (span_check.h).
 * 5. The guards name the scan's timestamp and the deletions say `has_value`, so replicas read no
 *    row for them. Once a scan has outlived the history, the guards name the keys' versions.
 * 6. Until then, one guard on a portion's interval stands for those of its keys. Any write in the
 *    interval refuses it, so after a refusal the next portions have a guard for each key. */
#ifndef FLOTILLA_ROUTER_SPAN_DELETE_H
#define FLOTILLA_ROUTER_SPAN_DELETE_H

#include "range/protocol/protected_prefix.h"
#include "router/router.h"
#include "router/span_check.h"

#define ROUTER_PORTION_KEYS_MAX 1000u

struct router_span_delete_config {
    struct slice start, end; /* empty end: no end */
    uint64_t as_of;          /* of an earlier deletion that this one resumes; 0: now */
    uint64_t nonce[2];       /* random; makes the request ids of the portions unique */
    bool has_consent;
    const struct range_protected_prefix *protected_prefix; /* borrowed; may be NULL */
};

struct router_span_delete {
    /* ---- for the owner to read ---- */
    struct buf start, end; /* what remains */
    uint64_t as_of;        /* 0 until the first scan is answered, unless it was given */
    uint64_t deleted;      /* keys, by the portions that are known to be done */
    uint64_t portions;     /* writes that are known to be done */
    bool finished;
    struct router_span_check check; /* the owner may end it early; nodes still check each portion */
    /* ---- private ---- */
    uint64_t id[3]; /* the nonce, and the number of the write */
    uint32_t portion_keys;
    bool has_consent;
    bool outlived_history;     /* a scan was too old for its write: the guards name versions */
    uint32_t careful_portions; /* so many more have a scan of their own, and a guard for each key */
    struct arena arena;        /* of the page and its portions */
    struct {
        struct range_row *rows; /* those that are left to delete */
        uint32_t row_count;
        uint64_t as_of;
        bool is_blind;
        struct slice behind; /* where it ends; empty: at the end of the span */
    } page;
    struct txn_command portion; /* the page's first rows. No operations: a scan comes next */
};

void router_span_delete_init(struct router_span_delete *deletion,
                             const struct router_span_delete_config *config);
void router_span_delete_done(struct router_span_delete *deletion);

/* A SCAN or a WRITE without a deadline, which borrows from the deletion until the next answer is
 * taken. After a failure the same request may be sent again. */
struct router_request router_span_delete_next(const struct router_span_delete *deletion);
/* The memory that the page and its portions take; 0 unless a WRITE comes next. */
size_t router_span_delete_portion_bytes(const struct router_span_delete *deletion);
/* Takes the answer to that request. Returns it if it is no success, else one with ROUTER_OK. */
struct router_reply router_span_delete_take(struct router_span_delete *deletion,
                                            const struct router_reply *reply);

#endif
