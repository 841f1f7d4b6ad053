/* libflotilla: transactions for C programs. What they promise is in docs/transactions.md;
 * examples/transfer.c shows their use.
 *
 * Calls block. A connection and its transactions belong to the thread that opened it, and do not
 * survive a fork. A transaction lives in this process until it commits; no router holds it.
 * Arguments are copied. Running out of memory ends the process. */
#ifndef FLOTILLA_H
#define FLOTILLA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct flotilla;
struct flotilla_txn;

enum flotilla_code {
    FLOTILLA_OK = 0,
    FLOTILLA_UNKNOWN, /* it may be committed; run it again under its id, or ask flotilla_status */
    /* ---- not committed; another attempt may succeed ---- */
    FLOTILLA_CONFLICT,
    FLOTILLA_UNAVAILABLE, /* after a read, the transaction is still open */
    /* ---- not committed ---- */
    FLOTILLA_ABORTED, /* by the question for its status, which uses the request id up */
    FLOTILLA_REFUSED, /* by an insert or an add, or for its request id */
    FLOTILLA_DEADLINE,
    FLOTILLA_TOO_LARGE,
    FLOTILLA_INVALID,
    FLOTILLA_DENIED, /* a permission is missing; after a plain read, the transaction is open */
};

struct flotilla_bytes {
    const void *data;
    size_t len;
};

struct flotilla_row {
    struct flotilla_bytes key, value; /* a zero byte follows a value that a get has found */
    bool found;
};

/* Of two transactions that want one lock, the one of lower priority gives way. */
enum flotilla_priority { FLOTILLA_PRIORITY_NORMAL, FLOTILLA_PRIORITY_LOW, FLOTILLA_PRIORITY_HIGH };

/* Zeros, or NULL, are the defaults. */
struct flotilla_options {
    /* Up to 64 bytes; default: a random one. Of the attempts under one id, one commits at most. As
     * a key it is the anchor: an id that begins like the keys that are written saves a range. */
    struct flotilla_bytes request_id;
    uint32_t timeout_ms;      /* of all; default and at most: 5 minutes */
    uint32_t step_timeout_ms; /* of each request to the cluster; default: 5 s */
    bool snapshot_isolation;  /* default: strict serializability */
    bool read_only;
    uint64_t at; /* read-only, as of this version; default: as of the first read */
    enum flotilla_priority priority;
};

/* More about the last call that returned a code; valid until the next one on the connection. */
struct flotilla_report {
    const char *text;                         /* what went wrong, for people; "" when nothing did */
    struct flotilla_bytes key;                /* CONFLICT, REFUSED */
    uint64_t version;                         /* of a commit */
    struct flotilla_bytes request_id, anchor; /* for flotilla_status */
    uint32_t attempts;                        /* of flotilla_run */
    bool replayed; /* the outcome is an earlier attempt's; this one has changed nothing */
};

struct flotilla_bytes flotilla_text(const char *text); /* borrows */

struct flotilla_config {
    const char *addresses; /* "host:port" of routers or nodes, with commas */
    /* TLS, with ca.crt, tls.crt and tls.key of this directory, which are reloaded when they change
     * (docs/security.md). NULL or "": plaintext. */
    const char *certs_dir;
    bool insecure; /* permits plaintext to other addresses than loopback */
    /* Logs in by password, and again before the token ends; `certs_dir` then needs ca.crt only.
     * NULL or "": the certificate names the user. */
    const char *user, *password;
};

#define FLOTILLA_ERROR_BYTES 512

/* Logs in at once, and else connects when needed. NULL: the configuration cannot be used or the
 * login failed, and `error` says why. */
struct flotilla *flotilla_connect(const struct flotilla_config *config,
                                  char error[FLOTILLA_ERROR_BYTES]);
/* The same with nothing but addresses: plaintext, to loopback only. */
struct flotilla *flotilla_open(const char *addresses);
void flotilla_close(struct flotilla *db); /* after its transactions are freed; NULL is fine */
const struct flotilla_report *flotilla_last(const struct flotilla *db);

/* Runs `body` in a transaction and commits, unless it returns an error. Does so again, after a
 * random pause, while another attempt may succeed and timeout_ms has not passed: never after
 * UNKNOWN. All attempts have one request id, and one commits at most. */
enum flotilla_code flotilla_run(struct flotilla *db, const struct flotilla_options *options,
                                enum flotilla_code (*body)(struct flotilla_txn *txn, void *ctx),
                                void *ctx);

/* Never NULL: bad options show at the first use. flotilla_last names request id and anchor. */
struct flotilla_txn *flotilla_begin(struct flotilla *db, const struct flotilla_options *options);
/* When the answer is lost it asks again, for four step time-outs; then it is UNKNOWN. */
enum flotilla_code flotilla_commit(struct flotilla_txn *txn);
void flotilla_txn_free(struct flotilla_txn *txn); /* rolls back what is open; NULL is fine */
/* Of a transaction or write of the last 24 hours. OK: committed. ABORTED: not, and it never will
 * be. UNKNOWN: nobody could tell within the time. */
enum flotilla_code flotilla_status(struct flotilla *db, struct flotilla_bytes request_id,
                                   struct flotilla_bytes anchor, uint32_t timeout_ms);

/* ---- reads: they see the transaction's writes ---- */
/* Fills in the rows, up to 10,000, whose keys the caller has set. Values are valid until the
 * transaction's next get or its end. */
enum flotilla_code flotilla_get(struct flotilla_txn *txn, struct flotilla_row *rows, size_t count);
/* Locks the keys until the transaction ends, and gets their newest values. It waits in line, up to
 * the transaction's deadline; CONFLICT: it gave way in a deadlock. The connection's first lock
 * starts a thread that renews them. */
enum flotilla_code flotilla_get_for_update(struct flotilla_txn *txn, struct flotilla_row *rows,
                                           size_t count);
struct flotilla_interval {
    struct flotilla_bytes start, end; /* [start, end); empty end: no end */
    bool reverse;
    uint64_t row_limit; /* 0: all */
};
/* `each` borrows the rows in order, and must not use the connection. */
enum flotilla_code flotilla_scan(struct flotilla_txn *txn, const struct flotilla_interval *interval,
                                 void (*each)(void *ctx, const struct flotilla_row *row),
                                 void *ctx);

/* ---- writes: buffered. One that fails ends the transaction, so the commit tells of it, too ----
 */
enum flotilla_code flotilla_put(struct flotilla_txn *txn, struct flotilla_bytes key,
                                struct flotilla_bytes value);
/* The commit is REFUSED if the key has a value then. */
enum flotilla_code flotilla_insert(struct flotilla_txn *txn, struct flotilla_bytes key,
                                   struct flotilla_bytes value);
enum flotilla_code flotilla_delete(struct flotilla_txn *txn, struct flotilla_bytes key);
struct flotilla_bounds {
    int64_t minimum, maximum; /* inclusive */
};
/* Adds to decimal text, at the commit; that is REFUSED outside the bounds (NULL: none). */
enum flotilla_code flotilla_add(struct flotilla_txn *txn, struct flotilla_bytes key, int64_t delta,
                                const struct flotilla_bounds *bounds);
uint64_t flotilla_savepoint(const struct flotilla_txn *txn);
/* Drops the writes made since. */
enum flotilla_code flotilla_roll_back_to(struct flotilla_txn *txn, uint64_t savepoint);

#ifdef __cplusplus
}
#endif

#endif
