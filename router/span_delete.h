/* Deleting the keys of a span, and counting them: one clear, and the counts just before and after.
 * This only says which request comes next. Its owner sends that, to a router or through a client.
 *
 * 1. Only keys whose version is at most `as_of` are deleted. So a deletion may be repeated or
 *    resumed at any later time, and never removes a later write.
 * 2. All such keys before `start` are gone, and counted.
 *
 * A cluster below version 11 has no clears. There, after a check for protected rows (span_check.h),
 * a scan finds a *portion* of keys, and one write removes them if they are as the scan saw them. */
#ifndef FLOTILLA_ROUTER_SPAN_DELETE_H
#define FLOTILLA_ROUTER_SPAN_DELETE_H

#include "range/protocol/protected_prefix.h"
#include "router/router.h"
#include "router/span_check.h"

#define ROUTER_PORTION_KEYS_MAX 1000u

struct router_span_delete_config {
    struct slice start, end; /* empty end: no end */
    uint64_t as_of;          /* of an earlier deletion that this one resumes; 0: now */
    uint64_t cleared_at;     /* likewise; 0: none */
    uint64_t nonce[2];       /* random; makes the request ids of its writes unique */
    bool has_consent;
    const struct range_protected_prefix *protected_prefix; /* borrowed; may be NULL */
};

enum router_span_step {
    ROUTER_SPAN_DATE,
    ROUTER_SPAN_WRITE,
    ROUTER_SPAN_COUNT_BEFORE,
    ROUTER_SPAN_COUNT_AFTER,
    ROUTER_SPAN_FIND_PORTION,
};

struct router_span_delete {
    /* ---- for the owner to read ---- */
    struct buf start, end; /* what remains */
    uint64_t as_of;        /* 0 until the first scan is answered, unless it was given */
    uint64_t cleared_at;   /* the version of the clear; 0: it is not known to be done */
    uint64_t deleted;      /* keys that are counted */
    uint64_t portions;     /* writes that are known to be done */
    bool finished;
    enum router_span_step step;
    struct router_span_check check; /* the owner may end it early; nodes still check each portion */
    /* ---- private ---- */
    uint64_t id[3]; /* the nonce, and the number of the write */
    uint32_t portion_keys;
    bool has_consent;
    struct arena arena;       /* of the step at hand */
    struct txn_command write; /* the clear, or a portion */
    struct slice behind;      /* the end of the portion or of the count; empty: that of the span */
    struct slice counted_to;  /* COUNT_AFTER goes on here */
    uint64_t counted;         /* before the clear, less what is found after it */
};

void router_span_delete_init(struct router_span_delete *deletion,
                             const struct router_span_delete_config *config);
void router_span_delete_done(struct router_span_delete *deletion);

/* A SCAN or a WRITE without a deadline, which borrows from the deletion until the next answer is
 * taken. After a failure the same request may be sent again. */
struct router_request router_span_delete_next(const struct router_span_delete *deletion);
/* Takes the answer to that request. Returns it if it is no success, else one with ROUTER_OK. */
struct router_reply router_span_delete_take(struct router_span_delete *deletion,
                                            const struct router_reply *reply);

#endif
