/* The writes of an interactive transaction, and what they make of rows that were read. Private to
 * router/. A zeroed buffer is empty.
 *
 * A write's links never change, and a dropped write stays in the arena. So the last write of any
 * moment, with those before it, still is the buffer of that moment. Scans read through such a one.
 */
#ifndef FLOTILLA_ROUTER_WRITE_BUFFER_H
#define FLOTILLA_ROUTER_WRITE_BUFFER_H

#include "base/containers/hashmap.h"
#include "router/router.h"

struct router_buffered {
    struct bytesmap_node by_key; /* while it is the newest of its key */
    struct txn_op op;
    uint64_t serial;
    struct router_buffered *previous;    /* of any key */
    struct router_buffered *shadowed;    /* the previous one of its key */
    struct router_buffered *older;       /* as `previous`, but it may have been dropped before */
    const struct router_buffered *clear; /* the last one up to this write; NULL: there is none */
    /* From this one on, the writes of its key make up the value: all others compute on it. */
    const struct router_buffered *first;
    bool has_value;
    struct txn_value value; /* that they have made of the stored row of `row_version` */
    uint64_t row_version;
};

struct router_write_buffer {
    struct bytesmap by_key;
    struct router_buffered *last;
    struct router_buffered *newest; /* it may have been dropped */
    uint32_t count;
    uint64_t serial; /* writes so far, dropped ones too */
};

void router_buffer_done(struct router_write_buffer *buffer);
/* Copies into the arena, which must last as long as the buffer. */
void router_buffer_add(struct router_write_buffer *buffer, struct arena *arena,
                       const struct txn_op *op);
void router_buffer_drop_after(struct router_write_buffer *buffer, uint64_t serial);
/* Also one that was dropped. NULL: no write has that serial. */
struct router_buffered *router_buffer_find(const struct router_write_buffer *buffer,
                                           uint64_t serial);
/* Of the writes that are not dropped. */
uint32_t router_buffer_clear_count(const struct router_write_buffer *buffer);
/* Whether a read of the key shows nothing of what is stored. */
bool router_buffer_hides(const struct router_write_buffer *buffer, struct slice key);
/* Lays the writes over the answer to a GET or SCAN, within the limits of the request; the new rows
 * are in the arena. The reply becomes INVALID where they give no number. A SCAN gets the writes as
 * they were when `scan_last` was the last; NULL: none. */
void router_buffer_overlay(const struct router_write_buffer *buffer,
                           struct router_buffered *scan_last, const struct router_request *request,
                           struct arena *arena, struct router_reply *reply);
/* The interval that a page of a scan covers; empty end: no end. */
void router_page_span(const struct router_request *request, const struct router_reply *reply,
                      struct slice *ret_start, struct slice *ret_end);

#endif
