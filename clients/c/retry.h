/* Requests that are seen through: a read, a scan page by page, a write until it is decided.
 *
 * A write is sent with a request id, and sent again with the same one:
 *
 *   sent ──▶ done, refused                    decided
 *     │ ▲
 *     ▼ │ unknown; busy; no connection         again, after a pause, until the time is over
 *
 * Each function blocks, and calls back before it returns. Threads: the client's. */
#ifndef FLOTILLA_RPC_LIBRARY_RETRY_H
#define FLOTILLA_RPC_LIBRARY_RETRY_H

#include "clients/c/client.h"
#include "router/statement.h"

/* A GET or SCAN, whose deadline_us is ignored. If its connection is lost it is sent again, twice
 * at most. `done` is called once. */
void library_read(struct library_client *client, const struct router_request *request,
                  uint64_t timeout_us, router_done_fn *done, void *ctx);

struct library_scan {
    struct router_request request; /* of the first page; its row_limit and deadline are ignored */
    uint64_t row_limit;            /* of all pages; 0: none */
    uint64_t timeout_us;           /* of each page */
    /* Gets each page, and a failure, which is the last call. False: no more pages. */
    bool (*page)(void *ctx, const struct router_reply *reply);
    void *ctx;
};

/* Unless they are stale or per range, all pages are of one moment. */
void library_scan(struct library_client *client, const struct library_scan *scan);

/* Narrows a scan to the keys behind `after` in its direction; empty: to all. The new bound is put
 * into `storage`. False: no key is left. */
bool library_scan_after(struct router_request *scan, struct slice after, struct buf *storage);

/* Sends the reads of a statement until it is finished. Unless the code is OK, `error` says why. */
enum router_code library_statement(struct library_client *client,
                                   struct router_statement *statement, uint64_t timeout_us,
                                   struct buf *error);

/* Whether the caller has set any part of it. Then router_once_check must pass. */
bool library_once_is_given(const struct router_once *once);

/* 128 random bits as text. */
struct library_request_id {
    char text[33];
};
struct library_request_id library_request_id_new(void);

struct library_write {
    /* It has a request id and passes txn_command_check, or passes router_once_check. With
     * `hold_ends` it may be empty. */
    const struct txn_command *command;
    const struct router_once *once;           /* NULL: it has no idempotency key */
    const struct router_hold_ends *hold_ends; /* NULL: none */
    enum txn_priority priority;
    int64_t fallback_lease; /* as in router_request */
    uint64_t timeout_us;    /* of all attempts */
    /* Called once. OK: decided. UNKNOWN: an attempt may have been done. Any other code: none of
     * these attempts has changed anything. */
    router_done_fn *done;
    /* An attempt has ended unknown, or is overdue and left to its router to repeat. May be NULL. */
    void (*asks_again)(void *ctx);
    void *ctx;
};

void library_write(struct library_client *client, const struct library_write *write);
#define LIBRARY_WRITES_MAX 32U
/* Several at once, in no order. */
void library_write_all(struct library_client *client, const struct library_write *writes,
                       uint32_t count);
/* The key of the guard or operation that has refused the command; empty: none has. */
struct slice library_refused_key(const struct txn_command *command,
                                 const struct txn_outcome *outcome);

#endif
