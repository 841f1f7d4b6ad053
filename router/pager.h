/* For a job that reads a span page by page, and may end at any time. A *pager* sends the job's
 * requests, one at a time, and a *cursor* is the job's position in the span.
 *
 * 1. After router_pager_done, no callback comes. So a job may be freed while an answer is due.
 * 2. Each answer sets `due_us`, the end of the pause that follows it.
 *
 * A job either submits and takes each reply in a callback, or polls. Threads: the port's. */
#ifndef FLOTILLA_ROUTER_PAGER_H
#define FLOTILLA_ROUTER_PAGER_H

#include "router/claims/lock_set.h"

struct router_pager_config {
    struct router_port port;
    void *ctx;           /* of the callbacks */
    uint64_t timeout_us; /* of a request; 0: the request's own deadline counts */
    /* A pause lasts so many times as long as the request took, up to the maximum. A request that is
     * sent during a pause adds the rest of that pause to its own. */
    uint32_t pause_factor;
    uint64_t pause_us_max;
    uint64_t retry_us;      /* the shortest pause after a failure */
    router_done_fn *polled; /* sees every reply to a poll, failures too; needed only for polls */
};

/* The owner sets `config` in a zeroed pager, which then must not move. */
struct router_pager {
    struct router_pager_config config;
    struct router_pager_call *call; /* NULL: no answer is due */
    uint64_t sent_us;               /* when the last request was sent */
    uint64_t due_us;                /* the owner may change it */
    uint32_t failures;              /* in a row */
    /* ---- of polls ---- */
    bool is_stopped; /* set by the owner: no poll succeeds or sends any more */
    bool has_answer; /* that the next poll returns */
    struct arena arena;
    struct router_reply page;   /* of the last read, in the arena */
    struct txn_outcome outcome; /* of the last write: its result, timestamp and index */
};

/* Also from a callback. */
void router_pager_done(struct router_pager *pager);
/* No answer may be due. The callback may come before this returns. The owner keeps the pauses. */
void router_pager_submit(struct router_pager *pager, struct router_request request,
                         router_done_fn *done);

/* The owner repeats this with the same request until it returns true; the answer is then in `page`
 * or `outcome`. A request that has failed is sent again after its pause, without limit. */
bool router_pager_poll(struct router_pager *pager, struct router_request request);
/* When the next poll will repeat a request. UINT64_MAX: none waits for that. */
uint64_t router_pager_retry_us(const struct router_pager *pager);

static inline bool router_pager_is_idle(const struct router_pager *pager) {
    return !pager->call && !pager->has_answer;
}

struct router_cursor {
    struct buf start, end; /* of what has not been read; an empty end is none */
    uint64_t at;           /* a snapshot, or RANGE_AT_NOW: each page is of its own moment */
    uint32_t page_rows;
    uint32_t taken, count; /* of the page that router_cursor_peek has read */
    bool has_last_page;
};

/* The cursor is zeroed, or was used before. */
void router_cursor_open(struct router_cursor *cursor, struct slice start, struct slice end,
                        uint64_t at, uint32_t page_rows);
void router_cursor_done(struct router_cursor *cursor);
/* Whether a page is left to ask for. */
bool router_cursor_has_more(const struct router_cursor *cursor);
/* The scan of the next page. It borrows the cursor's bounds. */
struct router_request router_cursor_request(const struct router_cursor *cursor);
/* Moves behind a page that has succeeded. */
void router_cursor_advance(struct router_cursor *cursor, const struct router_reply *page);
void router_cursor_skip(struct router_cursor *cursor, struct slice key); /* no new page is below */
/* Polls for the next row, in the pager's page; so no other read may come in between. False: not
 * yet. The row is NULL at the end. The caller passes a row by counting it as `taken`. */
bool router_cursor_peek(struct router_cursor *cursor, struct router_pager *pager,
                        const struct range_row **ret_row);

#endif
