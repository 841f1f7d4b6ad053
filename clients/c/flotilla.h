/* libflotilla: the client of Flotilla for C programs. docs/library.md is its guide.
 *
 * Threads. Calls block. A connection and its transactions are used by one thread at a time; only
 * flotilla_interrupt may be called meanwhile. Connections are independent of each other. Callbacks
 * run on the calling thread, and must not use the connection. A connection does not survive a fork.
 *
 * Ownership. Arguments are borrowed until the call returns. What a call hands out belongs to the
 * library, and says how long it is valid. Running out of memory ends the process.
 *
 * Growth. A struct that begins with `size` may get more members: zero it, and set `size` to its
 * sizeof. Zeros are the defaults, and so is NULL for options. The structs that the library hands
 * out may grow at their end, and there may be more codes. All other structs stay as they are. */
#ifndef FLOTILLA_H
#define FLOTILLA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

struct flotilla;
struct flotilla_command;
struct flotilla_decline;
struct flotilla_transfer;
struct flotilla_txn;

/* Only an answer from the record of a request id settles that id: OK, REFUSED or ABORTED. Any other
 * code speaks for this call alone, and an earlier call with the same id may be done. */
enum flotilla_code {
    FLOTILLA_OK = 0,
    FLOTILLA_UNKNOWN, /* it may be done; send it again under its id, or ask flotilla_status */
    /* ---- not done by this call; another attempt may succeed ---- */
    FLOTILLA_CONFLICT,
    FLOTILLA_UNAVAILABLE, /* after a transaction's read, the transaction is still open */
    /* ---- not done by this call ---- */
    FLOTILLA_ABORTED,  /* by the question for its status, which uses the request id up */
    FLOTILLA_REFUSED,  /* by a guard or an operation, or for its request id */
    FLOTILLA_DEADLINE, /* of a transaction or a watch */
    FLOTILLA_TOO_LARGE,
    FLOTILLA_INVALID,
    FLOTILLA_DENIED, /* a permission is missing; after a read that locks nothing, it is still open
                      */
    FLOTILLA_INTERRUPTED,
    FLOTILLA_COMPACTED, /* what a watch was to tell is forgotten by now */
    FLOTILLA_DAMAGED,   /* a raw write has changed a ledger's rows; run `flotilla ledger check` */
    /* The figures of a balance, a statement or a report could be wrong, as those of an archived
     * time. The call has handed them out as after OK, for a program that can use them. */
    FLOTILLA_INEXACT,
};

struct flotilla_bytes {
    const void *data;
    size_t len;
};

struct flotilla_bytes flotilla_text(const char *text); /* borrows */

struct flotilla_row {
    struct flotilla_bytes key, value; /* a zero byte follows the value of a get */
    uint64_t version; /* of the write that set it. 0: none. UINT64_MAX: the transaction's own */
    bool found;
    uint8_t private_expiry[7]; /* for the next function */
};

/* When the key expires, in Unix time; 0: it has no ttl, or the transaction has written it. Of any
 * row that the library has filled in, or of a copy. */
uint64_t flotilla_row_expires_at_ms(const struct flotilla_row *row);

/* Borrows the rows of a scan in order. False: no more are wanted. */
typedef bool flotilla_row_fn(void *ctx, const struct flotilla_row *row);

struct flotilla_interval {
    struct flotilla_bytes start, end; /* [start, end); empty end: no end */
    bool prefix;                      /* the keys that begin with `start`; `end` is ignored */
    bool reverse;                     /* of a scan: the last key first */
    uint64_t row_limit;               /* of a scan; 0: all */
};

struct flotilla_bounds {
    int64_t minimum, maximum; /* inclusive */
};

/* Of two writers that want one lock, the one of lower priority gives way. */
enum flotilla_priority { FLOTILLA_PRIORITY_NORMAL, FLOTILLA_PRIORITY_LOW, FLOTILLA_PRIORITY_HIGH };

/* ---- connections ---- */

struct flotilla_config {
    size_t size;
    /* One of the two, each "host:port" with commas. */
    const char *addresses; /* of routers or nodes; the first that serves is used */
    /* Of placement's members. The connection has a router of its own then, and talks to the nodes.
     * With TLS that needs the permission monitor to read, and admin to write, lock or watch. */
    const char *placement;
    bool insecure; /* permits plaintext to other addresses than loopback */
    /* While nobody takes the connection, calls fail instead of waiting for it. A server that is
     * silent may be slow: it is still waited for, 8 s and a second or two for each address. Writes
     * and watches also wait for one that is busy. */
    bool fail_fast;
    /* TLS, with ca.crt, tls.crt and tls.key of this directory, which are reloaded when they change
     * (docs/security.md). NULL or "": plaintext. */
    const char *certs_dir;
    /* Logs in by password, and again before the token ends; `certs_dir` then needs ca.crt only.
     * NULL or "": the certificate names the user. */
    const char *user, *password;
    /* If true, it begins at a random one of `addresses`, so that programs spread over them. */
    uint64_t spread;
    /* With `addresses`: those of the standby cluster, or NULL. The connection moves there after a
     * planned switch, and back after the next. flotilla_connect asks both, for 1.5 s at most. */
    const char *standby;
    /* What operators are shown of this program, beside its user and address: up to 64 bytes of
     * printable ASCII. NULL or "": the name of the program's file. */
    const char *client_name;
};

#define FLOTILLA_ERROR_BYTES 512

/* Waits up to ten seconds for a login, and as long for placement's range map. Routers are connected
 * to when needed. NULL: one of these failed, or the configuration is wrong; `error` says why. */
struct flotilla *flotilla_connect(const struct flotilla_config *config,
                                  char error[FLOTILLA_ERROR_BYTES]);
/* The same with nothing but the addresses of routers: plaintext, to loopback only. */
struct flotilla *flotilla_open(const char *addresses);
void flotilla_close(struct flotilla *db); /* after its transactions are freed; NULL is fine */
/* Ends the call that is under way, and all later ones: they return INTERRUPTED, or UNKNOWN where a
 * write may be done. Any thread, until flotilla_close is called; not a signal handler. A call that
 * it has ended may be followed by flotilla_close at once, which waits for it to return. */
void flotilla_interrupt(struct flotilla *db);

/* The library logs to standard error from this level on: "debug", "info", "warn", "error", or
 * "none", which is the default. Call it before the first connection. False: it is no level. */
bool flotilla_set_log_level(const char *level);

enum flotilla_refusal {
    FLOTILLA_REFUSAL_NONE = 0,
    FLOTILLA_REFUSAL_GUARD,
    FLOTILLA_REFUSAL_EXISTS, /* the key of an insert */
    FLOTILLA_REFUSAL_NOT_A_NUMBER,
    FLOTILLA_REFUSAL_OVERFLOW,
    FLOTILLA_REFUSAL_BOUND,
    FLOTILLA_REFUSAL_REQUEST_ID_REUSED, /* for something else */
    FLOTILLA_REFUSAL_OTHER,             /* see the text */
    FLOTILLA_REFUSAL_ENDED,             /* the lease or the hold has ended, or never existed */
    FLOTILLA_REFUSAL_MISSING,           /* the key of an add with `must_exist` */
    FLOTILLA_REFUSAL_JOURNAL_KEYS,      /* other keys lie between a key and its journal */
    FLOTILLA_REFUSAL_JOURNAL_BOUND,     /* a range begins there */
    FLOTILLA_REFUSAL_MISMATCH,          /* the idempotency key belongs to another request */
    FLOTILLA_REFUSAL_HOLD_ENDED,        /* a hold that a write or transaction was to end */
    FLOTILLA_REFUSAL_DECLINED,          /* by a ledger; see the report's `decline` */
};

enum flotilla_hold_state {
    FLOTILLA_HOLD_UNTOLD = 0, /* the call does not say; ask flotilla_hold_get */
    FLOTILLA_HOLD_CONFIRMED,
    FLOTILLA_HOLD_RELEASED,
    FLOTILLA_HOLD_LAPSED,
    FLOTILLA_HOLD_OPEN,
    FLOTILLA_HOLD_GIVE_BACK_REFUSED, /* it cannot be confirmed, and waits for a release */
    FLOTILLA_HOLD_UNKNOWN,           /* it never existed, or its end is not on record */
};

/* More about the last call that returned a code. It is valid until the next such call, and may be
 * passed to that. A zero byte follows each of its texts and keys. */
struct flotilla_report {
    const char *text;          /* what went wrong, for people; "" when nothing did */
    struct flotilla_bytes key; /* CONFLICT: the one that was written. REFUSED: which */
    enum flotilla_refusal refusal;
    /* Of a write or a commit. Of a read: as of when, if it is stale or at a timestamp. Of a watch:
     * where the next one goes on. */
    uint64_t version;
    struct flotilla_bytes request_id, anchor; /* for flotilla_status */
    uint32_t attempts;                        /* of flotilla_run */
    bool replayed; /* the outcome is an earlier attempt's; this one has changed nothing */
    /* Of flotilla_write. OK: the result of each add, max and min, but not of escrows. Beyond a
     * bound: what the key holds. There are none if one of them needs more than 64 bits. */
    const int64_t *numbers;
    size_t number_count;
    enum flotilla_hold_state
        hold_state; /* after a call on a hold, also a repeated or refused one */
    /* Under an idempotency key. OK: what the run that was done has stored. */
    struct flotilla_bytes result;
    bool steps_differed; /* replayed: the first run had other steps, and `numbers` are of those */
    /* A watch is COMPACTED because of a restore or an unsafe recovery: the cluster may have lost
     * events that were already told. */
    bool history_broken;
    /* RELEASED, LAPSED: a step of that end was refused, so the amounts have returned without any.
     */
    bool steps_skipped;
    const char *const *wide_numbers; /* as `numbers`, but as decimal text, and of any width */
    size_t wide_number_count;
    bool standby; /* INVALID, or a batch's UNKNOWN: the cluster is a standby, which takes no writes
                   */
    const struct flotilla_decline *decline; /* with the refusal DECLINED; otherwise NULL */
    /* After a balance, or a page with `closing`: the counter never existed, or was deleted with its
     * journal. */
    bool counter_missing;
    /* INVALID: an operator has ended the transaction, the wait for a lock, the watch or the scan.
     * With `idle`, the cluster has ended a transaction that kept its locks while idle for too long.
     * The library begins none of them again. */
    bool ended, idle;
    /* After a call that makes one transfer: what its id stands for, or NULL. Its legs have the
     * amounts that the ledger has chosen. After MISMATCH, it is the first transfer. */
    const struct flotilla_transfer *transfer;
    /* After a batch that is OK, by the index of the outcome: the transfer if it is done and the
     * ledger has chosen amounts, and otherwise NULL. */
    const struct flotilla_transfer *const *transfers;
};

const struct flotilla_report *flotilla_last(const struct flotilla *db);

/* ---- reads ---- */

#define FLOTILLA_AT_NOW UINT64_MAX

/* Versions are timestamps, so a time can stand wherever one is asked for. The first function gives
 * the version at which a millisecond of Unix time begins. */
uint64_t flotilla_version_of_time(uint64_t unix_ms);
uint64_t flotilla_time_of_version(uint64_t version);

/* By default a read is linearizable, and a scan is of one moment. */
struct flotilla_read_options {
    size_t size;
    uint32_t timeout_ms; /* of a get, and of each page of a scan; default: 10 s */
    bool stale;          /* what any replica has; answered without a quorum, too */
    bool keys_only;      /* a scan leaves out the values */
    bool per_range;      /* a scan reads each range and page at its own instant */
    uint64_t max_age_ms; /* stale: no older than that; default: any age */
    uint64_t at;         /* as of this version, or FLOTILLA_AT_NOW, which the report names */
    /* Not 0: the nearest replica answers, with the leader's promise. Without `at` it implies
     * `per_range`. */
    uint64_t follower;
    struct flotilla_bytes after; /* a scan goes on behind this key, in its own direction */
};

/* A key without a value is OK, and not `found`. The row is valid as long as the report. */
enum flotilla_code flotilla_get(struct flotilla *db, struct flotilla_bytes key,
                                const struct flotilla_read_options *options,
                                struct flotilla_row *ret_row);
/* After a failure, the rows that `each` has got are the first ones. */
enum flotilla_code flotilla_scan(struct flotilla *db, const struct flotilla_interval *interval,
                                 const struct flotilla_read_options *options, flotilla_row_fn *each,
                                 void *ctx);

/* ---- questions about a span ---- */

/* The exact number of keys as of the version `at`; 0: now, which the report names. The keys are not
 * sent. `timeout_ms` applies to each of its requests; 0: 10 s. */
enum flotilla_code flotilla_count(struct flotilla *db, const struct flotilla_interval *interval,
                                  uint64_t at, uint32_t timeout_ms, uint64_t *ret_count);

struct flotilla_size {
    uint64_t bytes; /* of keys and values */
    uint64_t rows;
};

/* About what a scan of the interval would return, by a small sample. */
enum flotilla_code flotilla_estimate(struct flotilla *db, const struct flotilla_interval *interval,
                                     uint32_t timeout_ms, struct flotilla_size *ret_size);

struct flotilla_keys {
    const struct flotilla_bytes *keys;
    size_t count;
};

/* Ascending keys that divide the interval into up to 512 parts of about equal bytes. Its bounds are
 * not among them, so there are `parts` - 1, or fewer if it has few rows. They are valid as long as
 * the report. */
enum flotilla_code flotilla_split_keys(struct flotilla *db,
                                       const struct flotilla_interval *interval, uint32_t parts,
                                       uint32_t timeout_ms, struct flotilla_keys *ret_keys);
/* A version to read `at`, which shows every write that was acknowledged before. */
enum flotilla_code flotilla_current_version(struct flotilla *db, uint32_t timeout_ms,
                                            uint64_t *ret_version);

/* ---- snapshots that outlast the retention ---- */

struct flotilla_snapshot;

/* Keeps a version readable for any client, until the snapshot is closed or the version is 24 hours
 * old. `at` is a recent version, one that another snapshot holds, or 0 for the present one. A
 * snapshot has a thread and a connection of its own, and goes on at another server if one fails. It
 * does not follow a switch to the standby. INVALID: also if `db` has a router of its own. */
enum flotilla_code flotilla_snapshot_open(struct flotilla *db, uint64_t at, uint32_t timeout_ms,
                                          struct flotilla_snapshot **ret_snapshot);
uint64_t flotilla_snapshot_version(const struct flotilla_snapshot *snapshot);
/* OK until the hold has ended for good. Then INVALID or DENIED, and the report of `db` tells why.
 * It asks no server. */
enum flotilla_code flotilla_snapshot_check(struct flotilla *db,
                                           const struct flotilla_snapshot *snapshot);
/* Gives up the hold, and frees the snapshot. It may outlive its connection. NULL is fine. */
void flotilla_snapshot_close(struct flotilla_snapshot *snapshot);

/* ---- writes: each is sent again under its request id until it is decided ---- */

struct flotilla_write_options {
    size_t size;
    uint32_t timeout_ms; /* of all attempts; default: 10 s */
    enum flotilla_priority priority;
    /* Up to 64 bytes; default: a random one. For 24 hours a write under one id is done once at
     * most. A code other than OK and REFUSED says nothing about earlier calls with that id. */
    struct flotilla_bytes request_id;
    /* Up to 256 bytes, in place of the request id. A repeat changes nothing, and gets the first
     * outcome. One with other operations is REFUSED as a MISMATCH. Only a repeat settles UNKNOWN.
     * flotilla_write_with_lease takes none. */
    struct flotilla_bytes idempotency_key;
    struct flotilla_bytes
        result; /* up to 1,024 bytes, stored under that key if the write is done */
    /* With that key, either of these two is compared in place of the operations. They need cluster
     * version 7. */
    struct flotilla_bytes fingerprint; /* up to 1,024 bytes that say what is asked for */
    uint64_t same_steps; /* if true, a repeat must have the same guards and operations */
    /* With that key: the key of one of the operations, such as the payer's account. The outcome is
     * kept there, which is faster. Under another scope, or none, the idempotency key is new. Not
     * with a result or a hold. */
    struct flotilla_bytes scope;
    /* If true, it may change a ledger's rows despite the cluster's safeguards. That does not cover
     * the steps of a hold. */
    uint64_t may_damage_ledgers;
};

/* When an operation's key is deleted, unless it is written again. With zeros, or NULL in its place,
 * the key becomes permanent. Before cluster version 11, only a put or an insert can have one, and
 * only `ttl_ms`. This struct never grows. */
struct flotilla_expiry {
    uint64_t ttl_ms; /* so long after the commit; at least 1,000 */
    uint64_t
        expires_at_ms; /* in its place: in Unix time. If that has passed, the key goes at once */
    /* A key that has a value keeps its deadline or its lease, or stays permanent. So the two above
     * apply only to a new key. */
    bool keep_ttl;
};

enum flotilla_code flotilla_put(struct flotilla *db, struct flotilla_bytes key,
                                struct flotilla_bytes value,
                                const struct flotilla_write_options *options);
enum flotilla_code flotilla_put_with_expiry(struct flotilla *db, struct flotilla_bytes key,
                                            struct flotilla_bytes value,
                                            const struct flotilla_expiry *expiry,
                                            const struct flotilla_write_options *options);
enum flotilla_code flotilla_delete(struct flotilla *db, struct flotilla_bytes key,
                                   const struct flotilla_write_options *options);
/* Deletes all keys of the interval at one instant, and takes as long for any number of them. Its
 * `reverse` and `row_limit` do not count. An interval without an end is INVALID, unless `flags` has
 * FLOTILLA_TO_LAST_KEY. */
enum { FLOTILLA_TO_LAST_KEY = 1 };
enum flotilla_code flotilla_clear(struct flotilla *db, const struct flotilla_interval *interval,
                                  unsigned flags, const struct flotilla_write_options *options);
/* Checks all guards, then does all operations in their order, at one instant; or nothing. */
enum flotilla_code flotilla_write(struct flotilla *db, const struct flotilla_command *command,
                                  const struct flotilla_write_options *options);
/* Settles a write or transaction of the last 24 hours, by the id and the anchor of the last report.
 * OK: done. ABORTED: not done, and the id is used up. UNKNOWN: nobody could tell within the time.
 * Any other anchor may be the wrong key, so with that INVALID takes the place of ABORTED. */
enum flotilla_code flotilla_status(struct flotilla *db, struct flotilla_bytes request_id,
                                   struct flotilla_bytes anchor, uint32_t timeout_ms);
/* The same at any later time, for the flotilla_write that had this id and this command. To settle a
 * call with a lease or a hold, repeat that call. */
enum flotilla_code flotilla_status_of_write(struct flotilla *db, struct flotilla_bytes request_id,
                                            const struct flotilla_command *command,
                                            uint32_t timeout_ms);
/* The same for the transaction that had this id. */
enum flotilla_code flotilla_status_of_txn(struct flotilla *db, struct flotilla_bytes request_id,
                                          uint32_t timeout_ms);

enum flotilla_outcome { FLOTILLA_OUTCOME_NONE, FLOTILLA_OUTCOME_DONE, FLOTILLA_OUTCOME_REFUSED };

/* What has become of an idempotency key, which this does not use up. The report has the version and
 * the result, or the refusal. After NONE, a run that is under way may still be done. */
enum flotilla_code flotilla_look_up(struct flotilla *db, struct flotilla_bytes idempotency_key,
                                    uint32_t timeout_ms, enum flotilla_outcome *ret_outcome);
/* The same for a call that had this scope; empty: it had none. */
enum flotilla_code flotilla_look_up_in_scope(struct flotilla *db,
                                             struct flotilla_bytes idempotency_key,
                                             struct flotilla_bytes scope, uint32_t timeout_ms,
                                             enum flotilla_outcome *ret_outcome);
/* The same for a write of the user `owner`, since each user has idempotency keys of its own. NULL:
 * the caller. Another user's name needs the permission admin on the cluster. */
enum flotilla_code flotilla_look_up_of(struct flotilla *db, const char *owner,
                                       struct flotilla_bytes idempotency_key,
                                       struct flotilla_bytes scope, uint32_t timeout_ms,
                                       enum flotilla_outcome *ret_outcome);

struct flotilla_pair {
    struct flotilla_bytes key, value;
};

struct flotilla_bulk_options {
    size_t size;
    uint32_t timeout_ms; /* of each batch; default: 10 s */
    /* One of the two, or neither. A `ttl_ms` counts from the commit of the row's batch. */
    const struct flotilla_expiry *expiry;   /* of all rows */
    const struct flotilla_expiry *expiries; /* one for each row, at the same index */
};

/* Sets many keys, NOT atomically: it sorts up to 64 MiB of rows at a time, and writes several
 * batches at once. A repeated key gets its last value. `ret_written`, which may be NULL, counts the
 * rows at the start that are written. After any failure, later rows may be written too: call it
 * again with the rows from there on. If a row is malformed or too large, that is the first. */
enum flotilla_code flotilla_put_bulk(struct flotilla *db, const struct flotilla_pair *rows,
                                     size_t count, const struct flotilla_bulk_options *options,
                                     size_t *ret_written);

struct flotilla_span_options {
    size_t size;
    uint32_t timeout_ms; /* of each portion; default: 10 s */
    bool to_last_key;    /* allows an empty end, an empty prefix, or the empty tuple's keys */
    uint64_t as_of; /* keys written after this version are kept; default: after the call began */
    uint64_t may_damage_ledgers; /* as for a write */
};

/* Deletes the keys of an interval by one clear, and counts them. The report's version is the
 * `as_of` that was used. After a failure the keys may be gone: call it again with that `as_of`.
 * `ret_deleted`, which may be NULL, counts the keys that are known to be deleted, also then. */
enum flotilla_code flotilla_delete_span(struct flotilla *db,
                                        const struct flotilla_interval *interval,
                                        const struct flotilla_span_options *options,
                                        uint64_t *ret_deleted);

/* A command holds copies, and belongs to no connection. flotilla_write checks its limits. */
struct flotilla_command *flotilla_command_new(void);
void flotilla_command_free(struct flotilla_command *command); /* NULL is fine */

void flotilla_command_if_exists(struct flotilla_command *command, struct flotilla_bytes key);
void flotilla_command_if_absent(struct flotilla_command *command, struct flotilla_bytes key);
void flotilla_command_if_equals(struct flotilla_command *command, struct flotilla_bytes key,
                                struct flotilla_bytes value);
/* The version of its row; 0: it has no value. */
void flotilla_command_if_version(struct flotilla_command *command, struct flotilla_bytes key,
                                 uint64_t version);
/* Nothing was written in [start, end) after `version`. An empty end: to the key `start`. */
void flotilla_command_if_unchanged(struct flotilla_command *command, struct flotilla_bytes start,
                                   struct flotilla_bytes end, uint64_t version);
/* The same for an interval, such as a prefix or a tuple's span. It must have an end. */
void flotilla_command_if_span_unchanged(struct flotilla_command *command,
                                        const struct flotilla_interval *interval, uint64_t version);

void flotilla_command_put(struct flotilla_command *command, struct flotilla_bytes key,
                          struct flotilla_bytes value);
/* REFUSED if the key has a value. */
void flotilla_command_insert(struct flotilla_command *command, struct flotilla_bytes key,
                             struct flotilla_bytes value);
/* The same for a key that is deleted `ttl_ms` after the write, at least 1,000, unless it is written
 * again. */
void flotilla_command_put_with_ttl(struct flotilla_command *command, struct flotilla_bytes key,
                                   struct flotilla_bytes value, uint64_t ttl_ms);
void flotilla_command_insert_with_ttl(struct flotilla_command *command, struct flotilla_bytes key,
                                      struct flotilla_bytes value, uint64_t ttl_ms);
void flotilla_command_delete(struct flotilla_command *command, struct flotilla_bytes key);
/* As flotilla_clear. A write can have 100. */
void flotilla_command_clear(struct flotilla_command *command,
                            const struct flotilla_interval *interval, unsigned flags);
/* Adds to decimal text; an absent key counts as 0. REFUSED outside the bounds (NULL: none). */
void flotilla_command_add(struct flotilla_command *command, struct flotilla_bytes key,
                          int64_t delta, const struct flotilla_bounds *bounds);
/* The same without a sum in the report, so that writes over several ranges may share the key. */
void flotilla_command_add_escrow(struct flotilla_command *command, struct flotilla_bytes key,
                                 int64_t delta, const struct flotilla_bounds *bounds);
/* They keep the greater or the smaller of the key's number and this one, which an absent key takes.
 * REFUSED if the value is no number. */
void flotilla_command_max(struct flotilla_command *command, struct flotilla_bytes key,
                          int64_t number);
void flotilla_command_min(struct flotilla_command *command, struct flotilla_bytes key,
                          int64_t number);
/* The same for a key that expires, or keeps its ttl. An add takes that in flotilla_add_options. */
void flotilla_command_put_with_expiry(struct flotilla_command *command, struct flotilla_bytes key,
                                      struct flotilla_bytes value,
                                      const struct flotilla_expiry *expiry);
void flotilla_command_insert_with_expiry(struct flotilla_command *command,
                                         struct flotilla_bytes key, struct flotilla_bytes value,
                                         const struct flotilla_expiry *expiry);
void flotilla_command_max_with_expiry(struct flotilla_command *command, struct flotilla_bytes key,
                                      int64_t number, const struct flotilla_expiry *expiry);
void flotilla_command_min_with_expiry(struct flotilla_command *command, struct flotilla_bytes key,
                                      int64_t number, const struct flotilla_expiry *expiry);

/* ---- journals (docs/journals.md). Amounts are decimal text as the store writes it: "-17", without
 * blanks, "+" or leading zeros. ---- */

struct flotilla_add_options {
    size_t size;
    const char *minimum, *maximum; /* inclusive; NULL: none */
    bool escrow;                   /* as flotilla_command_add_escrow */
    bool journal;                  /* it leaves an entry in the key's journal */
    bool wide;                     /* the amounts, and the key's number, may have 128 bits */
    bool must_exist;               /* an absent key is REFUSED as MISSING */
    struct flotilla_bytes note;    /* of that entry, up to 1,024 bytes; it implies `journal` */
    /* If true, a hold drops this add's give-back if the key has been deleted, and ends all the
     * same. It has no effect outside a reservation. */
    uint64_t give_back_if_exists;
    /* Of the counter. With `ttl_ms` and `keep_ttl` it counts within a window that its first add
     * begins. Not with `journal`, nor in a hold. */
    const struct flotilla_expiry *expiry;
};

/* As flotilla_command_add. If an argument is wrong, every call with the command is INVALID. */
void flotilla_command_add_with(struct flotilla_command *command, struct flotilla_bytes key,
                               const char *delta, const struct flotilla_add_options *options);
/* Up to 16 holds end atomically with the command, which only flotilla_write takes then. Only a
 * repeat settles UNKNOWN. `keep_amount` is as for flotilla_hold_confirm_amount; NULL: all. */
void flotilla_command_confirm(struct flotilla_command *command, int64_t hold,
                              const char *keep_amount);
void flotilla_command_release(struct flotilla_command *command, int64_t hold);

struct flotilla_entry {
    uint64_t version;
    uint32_t position;       /* among the counter's entries of that version, from 0 */
    const char *delta, *sum; /* the sum is what the counter held after this add */
    struct flotilla_bytes note;
    bool gap;       /* since the next older entry, the counter was changed or entries are deleted */
    bool rewritten; /* somebody has put this row, here or before it was imported */
};

enum flotilla_origin {
    FLOTILLA_ORIGIN_ADDED = 0,    /* an add in this cluster has left it */
    FLOTILLA_ORIGIN_IMPORTED = 1, /* it was made elsewhere, and has kept its version */
    FLOTILLA_ORIGIN_OPENING = 2,  /* it stands for the archived entries; its delta is their sum */
};

/* Of an entry that flotilla_statement has returned, while that is valid. */
enum flotilla_origin flotilla_entry_origin(const struct flotilla_entry *entry);

struct flotilla_balance {
    const char *sum; /* in a gap, it may only be that of the newest entry up to `at`, or 0 */
    bool gap;        /* as for an entry, between that entry and the next one, or now */
    bool exact;      /* the counter is known to have held `sum` at the moment that was asked for */
    uint64_t at;     /* that moment, or an earlier one if the cluster has not reached it */
};

struct flotilla_statement_options {
    size_t size;
    uint32_t timeout_ms;   /* of each read; default: 10 s */
    uint32_t limit;        /* entries of the page; default: 100; at most 1,000 */
    uint64_t after, until; /* the versions above `after`, and up to `until`; default: all */
    uint64_t newest_first; /* if true */
    const char *cursor;    /* that of the page before, under the same options */
};

struct flotilla_statement {
    const struct flotilla_entry *entries;
    size_t count;
    const char *cursor; /* it never expires. NULL: this is the last page */
    /* As of `until`, on the first page of `newest_first`, or else on the last. NULL on the others.
     */
    const struct flotilla_balance *closing;
};

/* A page of a counter's journal. What these two hand out is valid as long as the report. */
enum flotilla_code flotilla_statement(struct flotilla *db, struct flotilla_bytes key,
                                      const struct flotilla_statement_options *options,
                                      struct flotilla_statement *ret_page);
/* What a counter held at a version of any age, by its journal. 0: now. */
enum flotilla_code flotilla_balance(struct flotilla *db, struct flotilla_bytes key, uint64_t at,
                                    uint32_t timeout_ms, struct flotilla_balance *ret_balance);

/* ---- accounts and transfers. docs/ledger/README.md has their rules. ----
 *
 * Amounts are decimal text in the currency's smallest unit: "-1050" is a debit of 10.50 EUR. A call
 * is repeated until it is answered or its time is over. After UNKNOWN, repeat it with the same id.
 * REFUSED has the refusal DECLINED, MISMATCH (the id belongs to other content) or MISSING (there is
 * no such account or transfer). The report also has `replayed`, `decline` and a transfer's version.
 * What these calls hand out is valid as long as the report, or until the callback returns. In it,
 * an absent text is "", an absent number 0, and an absent struct NULL. */

/* A ledger needs no opening or closing: `const struct flotilla_ledger shop = {db, "shop"};` */
struct flotilla_ledger {
    struct flotilla *db; /* connected by `addresses`, not by `placement` */
    const char *name;
    uint32_t timeout_ms; /* of each call, and of each page of a list; 0: 10 s */
};

/* Generated from ledger.proto by ./dev clients --generate. Do not edit this section. */

/* What an account can do. */
enum flotilla_account_state {
    FLOTILLA_ACCOUNT_OPEN = 1,
    /* It can receive, but not pay. */
    FLOTILLA_ACCOUNT_FROZEN = 2,
    /* It does neither, for good. */
    FLOTILLA_ACCOUNT_CLOSED = 3,
    /* It takes only imports, until it is sealed. It cannot return to this one. */
    FLOTILLA_ACCOUNT_IMPORTING = 4,
};

/* The kind of a transfer, or of an entry. */
enum flotilla_transfer_kind {
    FLOTILLA_KIND_TRANSFER = 0,
    /* It sets its debits aside, until it is posted, voided or expires. With `of`, it is an
     * *adjustment* of that pending transfer: its legs are added to what remains of that, and its
     * timeout sets a new deadline. */
    FLOTILLA_KIND_PENDING = 1,
    /* It ends the pending transfer `of`, unless it says `keep_open`. Without legs it moves what
     * remains of that. Otherwise it may debit less and credit differently, among the same
     * accounts. The rest returns. */
    FLOTILLA_KIND_POSTING = 2,
    /* It moves back a part of the transfer `of`, or without legs all that is left. Its legs have
     * the opposite signs. `of` may also be a pending transfer, and then stands for its only
     * posting. */
    FLOTILLA_KIND_REVERSAL = 3,
    /* The entry of a pending transfer's void. */
    FLOTILLA_KIND_VOID = 4,
    /* The entry of a pending transfer's expiry. */
    FLOTILLA_KIND_EXPIRY = 5,
    /* An entry that stands for those that were archived. */
    FLOTILLA_KIND_OPENING = 6,
};

/* What has become of a transfer. */
enum flotilla_transfer_state {
    FLOTILLA_TRANSFER_POSTED = 1,
    FLOTILLA_TRANSFER_DECLINED = 2,
    FLOTILLA_TRANSFER_PENDING = 3,
    FLOTILLA_TRANSFER_VOIDED = 4,
    FLOTILLA_TRANSFER_EXPIRED = 5,
};

/* The cause of a decline. */
enum flotilla_cause {
    FLOTILLA_CAUSE_NO_ACCOUNT = 1,
    /* The available amount would fall below the floor. */
    FLOTILLA_CAUSE_INSUFFICIENT_FUNDS = 2,
    /* The posted amount would rise above the ceiling. */
    FLOTILLA_CAUSE_OVER_CEILING = 3,
    FLOTILLA_CAUSE_FROZEN = 4,
    FLOTILLA_CAUSE_CLOSED = 5,
    FLOTILLA_CAUSE_IMPORTING = 6,
    /* A balance would reach 2^126. */
    FLOTILLA_CAUSE_OVERFLOW = 7,
    /* `of` names no transfer that was done. */
    FLOTILLA_CAUSE_NO_TRANSFER = 8,
    /* A posting or a void names a transfer of another kind. */
    FLOTILLA_CAUSE_NOT_PENDING = 9,
    /* A reversal names a pending transfer that has not been posted. */
    FLOTILLA_CAUSE_NOT_POSTED = 10,
    FLOTILLA_CAUSE_ALREADY_POSTED = 11,
    FLOTILLA_CAUSE_ALREADY_VOIDED = 12,
    FLOTILLA_CAUSE_EXPIRED = 13,
    /* A posting debits more than is held, a reversal moves more than is left, or either names an
     * account that the original does not. */
    FLOTILLA_CAUSE_EXCEEDS_ORIGINAL = 14,
    /* One of the transfer's guards does not hold. */
    FLOTILLA_CAUSE_GUARD = 15,
    /* One of the transfer's operations was refused. */
    FLOTILLA_CAUSE_OPERATION = 16,
    /* An account cannot close while it has a balance or a held amount. */
    FLOTILLA_CAUSE_NOT_EMPTY = 17,
    /* Of an import: the account is not importing. */
    FLOTILLA_CAUSE_NOT_IMPORTING = 18,
    /* Of an import: the account already has an entry with a later date. */
    FLOTILLA_CAUSE_OUT_OF_ORDER = 19,
    /* A repair has left it out. Of an import: this transfer is fine, but another was refused. */
    FLOTILLA_CAUSE_WITHHELD = 20,
};

/* Why nothing has moved or changed. */
struct flotilla_decline {
    /* Why it was declined. */
    enum flotilla_cause cause;
    /* The account that the cause lies with, if any. */
    const char *account;
    /* After GUARD or OPERATION: which of the transfer's guards or operations, and why. */
    uint32_t index;
    enum flotilla_refusal refusal;
};

/* An account's amounts at one moment. */
struct flotilla_balances {
    /* posted = available + held. */
    const char *posted;
    const char *held;
    const char *available;
    /* The moment that the amounts are of. */
    uint64_t at;
    /* False: the account is importing, the moment lies before its archived entries' end or is
     * not reached yet, or a raw write has left a gap. */
    bool exact;
};

/* An account with its present terms, and your data. */
struct flotilla_account {
    const char *id;
    const char *currency;
    uint32_t decimals;
    enum flotilla_account_state state;
    /* The least available amount. It may be "none". */
    const char *floor;
    /* The greatest posted amount. It may be "none". */
    const char *ceiling;
    struct flotilla_bytes data;
    /* Only the calls that get or list accounts tell them. */
    const struct flotilla_balances *balances;
};

/* One account's part in a transfer. This struct never grows. */
struct flotilla_booked_leg {
    const char *account;
    /* Negative: the account pays. 0 moves nothing, but lets a posting credit the account. */
    const char *amount;
    /* Only in answers. It is empty if the transfer was declined. */
    const char *currency;
    /* How much of the amount has been reversed, without a sign. Only a look-up tells it. */
    const char *reversed;
};

/* What a ledger keeps under a transfer's id. */
struct flotilla_transfer {
    const char *id;
    enum flotilla_transfer_kind kind;
    /* The call that makes a transfer tells its first state, also when repeated. A look-up tells
     * the present one. */
    enum flotilla_transfer_state state;
    const struct flotilla_booked_leg *legs;
    size_t leg_count;
    /* Of a posting or a reversal: the original's id. Of a reversal that was done, this is the
     * transfer that has moved the money. */
    const char *of;
    struct flotilla_bytes data;
    /* The moment of its entries, or of its decline. */
    uint64_t version;
    bool imported;
    /* Only if it was declined. */
    const struct flotilla_decline *decline;
    /* When a pending transfer expires, if it ever does. In Unix time. */
    uint64_t deadline_ms;
    /* The moment at which a pending transfer has ended, if it has. */
    uint64_t ended_at;
    /* The id of a pending transfer's posting, if it has one. */
    const char *posting;
    /* The ids of its reversals, or of 1,000 of them if there are more. Only a look-up tells
     * them. */
    const char *const *reversals;
    size_t reversal_count;
    bool more_reversals;
    /* Who has made it. It has none without TLS, or from before cluster version 9. */
    const char *user;
    /* Its data has been removed. A repeat must still have that data. */
    bool redacted;
    /* It was allowed to pass floors, ceilings and freezes. */
    bool forced;
    /* Of a posting: it has left the rest held. */
    bool keep_open;
    /* Of a pending transfer that was adjusted or posted in parts: the ids of its postings,
     * oldest first. Only look-ups and lists of pending transfers tell this and the next two. */
    const char *const *postings;
    size_t posting_count;
    /* The ids of its adjustments, oldest first. */
    const char *const *adjustments;
    size_t adjustment_count;
    /* What remains of its legs while it is open, if that is not `legs`. */
    const struct flotilla_booked_leg *remaining;
    size_t remaining_count;
};

/* One line of an account's statement. */
struct flotilla_account_entry {
    uint64_t version;
    /* The transfer's id; of a void or an expiry, that of the pending transfer. An opening entry
     * has none. */
    const char *transfer;
    enum flotilla_transfer_kind kind;
    /* What it adds to the posted amount. */
    const char *amount;
    /* What it adds to the held amount. */
    const char *held_amount;
    /* This and the next two are the balances after it. */
    const char *posted;
    const char *held;
    const char *available;
    bool imported;
    /* With `with_transfers`: its transfer, with the data and all legs, in its first state. */
    const struct flotilla_transfer *record;
};

/* One line of an account's history. It never has the account's data. */
struct flotilla_recorded_change {
    /* The change id, if the request had one. */
    const char *id;
    uint64_t version;
    /* Who has made it. A connection without TLS has no user. */
    const char *user;
    /* It has opened the account. The next five are then false. */
    bool opened;
    bool changed_state;
    bool changed_floor;
    bool changed_ceiling;
    bool changed_data;
    /* It has begun to remove the data of the account and its transfers. */
    bool redacted;
    /* This and the next four are the terms after it. */
    const char *currency;
    uint32_t decimals;
    enum flotilla_account_state state;
    /* The least available amount. It may be "none". */
    const char *floor;
    /* The greatest posted amount. It may be "none". */
    const char *ceiling;
};

/* The sums of the accounts that have one currency and one prefix. */
struct flotilla_ledger_total {
    const char *currency;
    uint32_t decimals;
    const char *prefix;
    /* How many accounts it covers. */
    uint64_t accounts;
    /* The sum of the negative posted balances, without a sign. */
    const char *debits;
    /* The sum of the positive ones. */
    const char *credits;
    const char *held;
};

/* End of the generated section. */

struct flotilla_account_options {
    size_t size;
    /* An amount, or "none". NULL: in an opening "0" and "none"; an update leaves it as it is. */
    const char *floor, *ceiling;
    struct flotilla_bytes
        data; /* up to 1,024 bytes; an update leaves them if `data.data` is NULL */
    /* Only for an opening: */
    const uint32_t *decimals; /* NULL: those of ISO 4217 for a code of three letters, otherwise 0 */
    uint64_t importing;       /* if true, it takes only imports until it is sealed */
    /* Under this id the change takes effect once, also if you repeat the call. NULL: a random one,
     * which covers the call's own attempts. */
    const char *change_id;
    /* Only for an update, which then does what the next calls do, but under your id: */
    uint64_t state;  /* enum flotilla_account_state; 0: it stays */
    uint64_t seal;   /* if true, it ends an import */
    uint64_t forced; /* if true, that seal is also for an account beyond its floor or ceiling */
};

/* If the account exists with this currency, floor and ceiling, it is OK and `replayed`. */
enum flotilla_code flotilla_ledger_open(const struct flotilla_ledger *ledger, const char *id,
                                        const char *currency,
                                        const struct flotilla_account_options *options);
enum flotilla_code flotilla_ledger_update(const struct flotilla_ledger *ledger, const char *id,
                                          const struct flotilla_account_options *options);
/* These set the state to FROZEN, OPEN, OPEN and CLOSED. Only a seal ends an import, and it leaves
 * any other account as it is. The other three are declined while the account is importing. A seal
 * is declined if the account ends below its floor or above its ceiling. */
enum flotilla_code flotilla_ledger_freeze(const struct flotilla_ledger *ledger, const char *id);
enum flotilla_code flotilla_ledger_unfreeze(const struct flotilla_ledger *ledger, const char *id);
enum flotilla_code flotilla_ledger_seal(const struct flotilla_ledger *ledger, const char *id);
enum flotilla_code flotilla_ledger_close_account(const struct flotilla_ledger *ledger,
                                                 const char *id);

/* The callbacks of lists borrow an item. False: no more are wanted. */
typedef bool flotilla_account_fn(void *ctx, const struct flotilla_account *account);

/* With its present terms, and its balances at a version of any age. 0: now. */
enum flotilla_code flotilla_ledger_account(const struct flotilla_ledger *ledger, const char *id,
                                           uint64_t at,
                                           const struct flotilla_account **ret_account);
/* Those whose ids begin with the prefix, which may be NULL, in the order of their ids. All
 * balances are of one moment: now, or `at`. */
enum flotilla_code flotilla_ledger_accounts(const struct flotilla_ledger *ledger,
                                            const char *prefix, flotilla_account_fn *each,
                                            void *ctx);
enum flotilla_code flotilla_ledger_accounts_at(const struct flotilla_ledger *ledger,
                                               const char *prefix, uint64_t at,
                                               flotilla_account_fn *each, void *ctx);
/* Likewise for those of up to 1,000 accounts that exist. */
enum flotilla_code flotilla_ledger_named_accounts(const struct flotilla_ledger *ledger,
                                                  const char *const *ids, size_t id_count,
                                                  uint64_t at, flotilla_account_fn *each,
                                                  void *ctx);

struct flotilla_trial_balance {
    const struct flotilla_ledger_total *const *totals; /* by currency, and then by prefix */
    size_t total_count;
    uint64_t at; /* the moment that the sums are of */
    bool exact;  /* all balances in the sums are exact */
};

/* Sums all balances at a version of any age; 0: now. An account counts under the longest of up to
 * 100 prefixes that its id has, or under "". TOO_LARGE: the pages' sum exceeds 128 bits. */
enum flotilla_code flotilla_ledger_trial_balance(const struct flotilla_ledger *ledger,
                                                 const char *const *prefixes, size_t prefix_count,
                                                 uint64_t at,
                                                 const struct flotilla_trial_balance **ret_balance);

typedef bool flotilla_recorded_change_fn(void *ctx, const struct flotilla_recorded_change *change);

/* The account's opening and changes, the oldest first. */
enum flotilla_code flotilla_ledger_changes(const struct flotilla_ledger *ledger,
                                           const char *account, flotilla_recorded_change_fn *each,
                                           void *ctx);

/* The ledger can choose an amount of a transfer or of a new pending one. "up to 800" debits as much
 * as is available, and at most 800. "all" debits all that is available above the floor. These are
 * taken in the order of the legs. "rest" debits or credits what balances its currency. */
struct flotilla_leg {
    const char *account;
    const char *amount; /* negative: the account pays */
};

struct flotilla_transfer_options {
    size_t size;
    struct flotilla_bytes data; /* up to 1,024 bytes */
    /* Guards and operations on keys outside all ledgers, which commit with the transfer. */
    const struct flotilla_command *also;
    uint64_t expires_in_ms; /* of a pending transfer; default: never */
    uint64_t time_ms;       /* of an imported transfer: its date, in Unix time */
    /* If true, a transfer, posting or reversal passes floors, ceilings and freezes. That needs the
     * permission ledger-force. One forced posting may follow an expiry. */
    uint64_t forced;
    uint64_t keep_open;  /* if true, a posting is not the last, so the rest stays held */
    uint64_t may_exceed; /* if true, a posting may debit more than is held */
};

/* The legs sum to zero in each currency. The id counts for good: a repeat gets the first outcome.
 */
enum flotilla_code flotilla_ledger_transfer(const struct flotilla_ledger *ledger, const char *id,
                                            const struct flotilla_leg *legs, size_t leg_count,
                                            const struct flotilla_transfer_options *options);
/* A pending transfer, which sets its debits aside until it is posted, voided or expires. */
enum flotilla_code flotilla_ledger_authorize(const struct flotilla_ledger *ledger, const char *id,
                                             const struct flotilla_leg *legs, size_t leg_count,
                                             const struct flotilla_transfer_options *options);
/* Adds the legs, if any, to what remains of the pending transfer `of`: a negative amount holds
 * more. With `expires_in_ms`, that now expires so long from now. */
enum flotilla_code flotilla_ledger_adjust(const struct flotilla_ledger *ledger, const char *id,
                                          const char *of, const struct flotilla_leg *legs,
                                          size_t leg_count,
                                          const struct flotilla_transfer_options *options);
/* Without legs, these two post or reverse all that is left of the transfer `of`. */
enum flotilla_code flotilla_ledger_post(const struct flotilla_ledger *ledger, const char *id,
                                        const char *of, const struct flotilla_leg *legs,
                                        size_t leg_count,
                                        const struct flotilla_transfer_options *options);
enum flotilla_code flotilla_ledger_reverse(const struct flotilla_ledger *ledger, const char *id,
                                           const char *of, const struct flotilla_leg *legs,
                                           size_t leg_count,
                                           const struct flotilla_transfer_options *options);
/* OK if the pending transfer is voided or has expired, now or earlier. */
enum flotilla_code flotilla_ledger_void(const struct flotilla_ledger *ledger, const char *id);

struct flotilla_new_transfer {
    const char *id;
    const struct flotilla_leg *legs;
    size_t leg_count;
    const struct flotilla_transfer_options *options;
    enum flotilla_transfer_kind kind;
    const char *of; /* of a posting or a reversal; with the kind PENDING, of an adjustment */
};

/* What a call of its own would have returned and reported. This struct never grows. */
struct flotilla_transfer_outcome {
    enum flotilla_code code; /* OK, REFUSED, INVALID, DENIED or DAMAGED */
    enum flotilla_refusal refusal;
    const char *text;
    const struct flotilla_decline *decline;
    uint64_t version;
    bool replayed;
};

/* Any number of transfers, in no particular order. It sends up to 1,000 in a request, each with the
 * ledger's time-out. OK: each has its own outcome, at the same index. After UNKNOWN some may be
 * done; repeat the whole batch. */
enum flotilla_code flotilla_ledger_batch(const struct flotilla_ledger *ledger,
                                         const struct flotilla_new_transfer *transfers,
                                         size_t count,
                                         const struct flotilla_transfer_outcome **ret_outcomes);
/* Likewise for up to 800 past transfers with 1,600 legs in all, oldest first, between accounts that
 * are importing. None is written if an outcome is not OK, or with `dry_run`. */
enum flotilla_code flotilla_ledger_import_transfers(
    const struct flotilla_ledger *ledger, const struct flotilla_new_transfer *transfers,
    size_t count, bool dry_run, const struct flotilla_transfer_outcome **ret_outcomes);

typedef bool flotilla_transfer_fn(void *ctx, const struct flotilla_transfer *transfer);

/* MISSING: the id has no outcome so far. This does not use it up. */
enum flotilla_code flotilla_ledger_look_up(const struct flotilla_ledger *ledger, const char *id,
                                           const struct flotilla_transfer **ret_transfer);
/* The open pending transfers that name the account, in no particular order. */
enum flotilla_code flotilla_ledger_pending(const struct flotilla_ledger *ledger,
                                           const char *account, flotilla_transfer_fn *each,
                                           void *ctx);
/* Those that were open at a version within the retention, such as that of the balances. 0: now. */
enum flotilla_code flotilla_ledger_pending_at(const struct flotilla_ledger *ledger,
                                              const char *account, uint64_t at,
                                              flotilla_transfer_fn *each, void *ctx);

struct flotilla_period_options {
    size_t size;
    uint64_t after, until; /* the versions above `after`, and up to `until`; default: all */
    uint64_t with_pending; /* if true, also pending transfers and their adjustments */
};

struct flotilla_period {
    uint64_t until; /* its end, and so the `after` of the next one */
    bool exact;     /* as of a statement, but for all accounts that were read */
};

/* The transfers of a period, each once and in no particular order. Declines are left out.
 * `ret_period` may be NULL. */
enum flotilla_code flotilla_ledger_transfers(const struct flotilla_ledger *ledger,
                                             const struct flotilla_period_options *options,
                                             flotilla_transfer_fn *each, void *ctx,
                                             const struct flotilla_period **ret_period);

typedef bool flotilla_account_entry_fn(void *ctx, const struct flotilla_account_entry *entry);

struct flotilla_account_statement_options {
    size_t size;
    uint64_t after, until;   /* the versions above `after`, and up to `until`; default: all */
    uint64_t newest_first;   /* if true */
    uint64_t with_pending;   /* if true, also the entries that leave the posted amount as it is */
    uint64_t with_transfers; /* if true, each entry has its transfer's `record` */
};

struct flotilla_account_statement {
    const char *currency;
    uint32_t decimals;
    const struct flotilla_balances *closing; /* at `until`; NULL if `each` has stopped before it */
    bool exact; /* false: the account is importing, or a raw write has changed these entries */
};

/* `ret_statement` may be NULL. */
enum flotilla_code
flotilla_ledger_statement(const struct flotilla_ledger *ledger, const char *account,
                          const struct flotilla_account_statement_options *options,
                          flotilla_account_entry_fn *each, void *ctx,
                          const struct flotilla_account_statement **ret_statement);

/* ---- leases, holds and locks (docs/leases.md). A `timeout_ms` of 0 is 10 s. ----
 * To settle a write of this section that was UNKNOWN, repeat the call with its request id. */

/* The lease ends once `ttl_ms`, at least 1,000, pass without a renewal, and never sooner. */
enum flotilla_code flotilla_lease_grant(struct flotilla *db, uint64_t ttl_ms, uint32_t timeout_ms,
                                        int64_t *ret_lease);
/* Renews it once. After OK it lasts for its time to live from when this call began. */
enum flotilla_code flotilla_lease_keep_alive(struct flotilla *db, int64_t lease,
                                             uint32_t timeout_ms);
/* After OK, and after the refusal ENDED, the lease's keys are deleted. */
enum flotilla_code flotilla_lease_revoke(struct flotilla *db, int64_t lease, uint32_t timeout_ms);
enum flotilla_code flotilla_lease_time_to_live(struct flotilla *db, int64_t lease,
                                               uint32_t timeout_ms, uint64_t *ret_left_ms);
/* As flotilla_write, without inserts. The key of each put is deleted when the lease ends. */
enum flotilla_code flotilla_write_with_lease(struct flotilla *db, int64_t lease,
                                             const struct flotilla_command *command,
                                             const struct flotilla_write_options *options);

/* As flotilla_write. After `ttl_ms` the command's adds are undone, once, unless a confirmation
 * commits before that give-back does. Its other operations stay. A repetition returns the same
 * hold if that is open or confirmed. Otherwise it has the refusal ENDED, with the report's
 * `hold_state`, and still sets `ret_hold`. */
enum flotilla_code flotilla_hold_reserve(struct flotilla *db, uint64_t ttl_ms,
                                         const struct flotilla_command *command,
                                         const struct flotilla_write_options *options,
                                         int64_t *ret_hold);
/* Keeps the adds for good, atomically with `command`, which may be NULL. */
enum flotilla_code flotilla_hold_confirm(struct flotilla *db, int64_t hold,
                                         const struct flotilla_command *command,
                                         const struct flotilla_write_options *options);
/* Undoes the adds now. If one of them is refused the hold stays, and this can be called again. */
enum flotilla_code flotilla_hold_release(struct flotilla *db, int64_t hold, uint32_t timeout_ms);

/* As flotilla_hold_reserve. The operations of `steps`, which has no guards, are done only by the
 * confirmation. If one of them is refused then, the report has its key and the hold stays open. */
enum flotilla_code flotilla_hold_reserve_with_steps(struct flotilla *db, uint64_t ttl_ms,
                                                    const struct flotilla_command *command,
                                                    const struct flotilla_command *steps,
                                                    const struct flotilla_write_options *options,
                                                    int64_t *ret_hold);

/* Replaces the delta of an add to the key, and lies between 0 and that delta. */
struct flotilla_amount {
    struct flotilla_bytes key;
    int64_t delta;
};

struct flotilla_hold_part {
    const struct flotilla_amount *keep; /* one for each add of the reservation */
    size_t keep_count;
    const struct flotilla_amount *steps; /* one for each add among its steps */
    size_t step_count;
};

/* As flotilla_hold_confirm, but keeps only a part, and gives back the rest. */
enum flotilla_code flotilla_hold_confirm_part(struct flotilla *db, int64_t hold,
                                              const struct flotilla_hold_part *part,
                                              const struct flotilla_command *command,
                                              const struct flotilla_write_options *options);
/* After OK the hold lasts for at least `ttl_ms` from when this call began. */
enum flotilla_code flotilla_hold_extend(struct flotilla *db, int64_t hold, uint64_t ttl_ms,
                                        uint32_t timeout_ms);

struct flotilla_hold_info {
    enum flotilla_hold_state state;
    uint64_t left_ms; /* OPEN */
};

/* What became of a hold. An end is on record for 24 hours; the state UNKNOWN is OK too. */
enum flotilla_code flotilla_hold_get(struct flotilla *db, int64_t hold, uint32_t timeout_ms,
                                     struct flotilla_hold_info *ret_info);

struct flotilla_hold_options {
    size_t size;
    /* Steps without guards, which are atomic with that end; NULL: none. If a step of a release or a
     * lapse is refused, the amounts return without the steps: see the report's `steps_skipped`. */
    const struct flotilla_command *on_confirm, *on_release, *on_lapse;
    uint64_t give_back_ignores_bounds; /* if true, no bound keeps the amounts from returning */
};

enum flotilla_code flotilla_hold_reserve_with(struct flotilla *db, uint64_t ttl_ms,
                                              const struct flotilla_command *command,
                                              const struct flotilla_hold_options *hold_options,
                                              const struct flotilla_write_options *options,
                                              int64_t *ret_hold);
/* Confirms a part, which balances: all adds of the reservation and of `on_confirm` must be of one
 * amount, up or down. `keep_amount` is decimal text from 0 to that; NULL: all. */
enum flotilla_code flotilla_hold_confirm_amount(struct flotilla *db, int64_t hold,
                                                const char *keep_amount,
                                                const struct flotilla_command *command,
                                                const struct flotilla_write_options *options);

/* As text, a hold's id is 16 hexadecimal digits, in the shell and in every client. */
#define FLOTILLA_HOLD_ID_BYTES 17
void flotilla_hold_id_format(int64_t hold, char ret_text[FLOTILLA_HOLD_ID_BYTES]);
bool flotilla_hold_id_parse(const char *text, int64_t *ret_hold); /* false: it is anything else */

/* Waits in line until the key is absent, and puts it under the lease, which it renews meanwhile.
 * The report's version is the fencing token: guard the holder's writes by
 * flotilla_command_if_version on the key. Keep the lease alive to hold the lock, and revoke it to
 * unlock, also after UNKNOWN or INTERRUPTED. The refusal GUARD: after `wait_ms`, another still had
 * the lock or was before it in line. */
enum flotilla_code flotilla_lock(struct flotilla *db, int64_t lease, struct flotilla_bytes key,
                                 struct flotilla_bytes value, uint32_t wait_ms);

/* ---- watches ---- */

struct flotilla_watch_options {
    size_t size;
    uint32_t timeout_ms;  /* then it ends with DEADLINE; default: never */
    bool previous_values; /* events have them */
    uint64_t after;       /* what happened since this version; default: from now on */
    uint64_t ordered;     /* has no effect, since it is the default */
    uint64_t unordered;   /* if true, no key waits for another */
};

struct flotilla_event {
    struct flotilla_bytes key, value;
    uint64_t version;
    bool deleted;
    uint64_t previous_version; /* 0: the key had none */
    struct flotilla_bytes previous_value;
    bool ends_transaction;  /* of an ordered watch: no further event has this version */
    bool expired;           /* it was deleted because its deadline had passed */
    uint64_t expires_at_ms; /* that deadline, or the one of the new value; 0: none */
};

/* Borrows an event. False: the watch ends with OK. */
typedef bool flotilla_event_fn(void *ctx, const struct flotilla_event *event);

/* Every event comes once, also over lost connections: by version, then by key. If the watch is
 * `unordered`, only each key's events are in order. A watch after the report's version misses
 * nothing. It repeats the events of a transaction that had not ended, and if unordered maybe more.
 * COMPACTED: read the keys at FLOTILLA_AT_NOW, and watch after that version. Do the same when the
 * report's version is 0: a watch from now on has ended before it had learned when that was.
 * DENIED: a permission is missing, or the certificate or the login holds no more. */
enum flotilla_code flotilla_watch(struct flotilla *db, const struct flotilla_interval *interval,
                                  const struct flotilla_watch_options *options,
                                  flotilla_event_fn *each, void *ctx);

/* ---- transactions (docs/transactions.md): they live in this process until they commit ---- */

struct flotilla_txn_options {
    size_t size;
    /* Up to 64 bytes. Of the attempts under one id, one commits at most. As a key it is the anchor:
     * an id that begins with one of the transaction's keys saves a range. The default is random,
     * behind up to 40 bytes of the first key, as far as that is UTF-8 without a zero byte. */
    struct flotilla_bytes request_id;
    uint32_t timeout_ms;      /* of all; default and at most: 5 minutes */
    uint32_t step_timeout_ms; /* of each request to the cluster; default: 5 s */
    bool snapshot_isolation;  /* default: strict serializability */
    bool read_only;
    enum flotilla_priority priority;
    uint64_t at; /* read-only, as of this version; default: as of the first read */
    /* In place of the request id, as for a write. A commit without writes is recorded too. */
    struct flotilla_bytes idempotency_key;
    struct flotilla_bytes fingerprint; /* this and the next as for a write */
    uint64_t same_steps;
    uint64_t may_damage_ledgers; /* as for a write */
    /* With an idempotency key: one of the keys that it writes. The outcome is kept there, which is
     * faster. Under another scope, or none, the idempotency key is new. Not with a result. */
    struct flotilla_bytes scope;
};

/* Runs `body` in a transaction and commits, unless it returns an error. Does so again, after a
 * random pause, while another attempt may succeed and timeout_ms has not passed: never after
 * UNKNOWN. All attempts have one request id, and one commits at most. If conflicts use up the time,
 * the code is CONFLICT, with the last one's key, although the last attempt met the deadline.
 *
 * After UNKNOWN, call it again with that request id. The body may then read what the earlier run
 * wrote, and give up. So when a body that has read something returns an error of its own under an
 * id that you gave, the id's record is asked. If an earlier run has committed, the code is OK, with
 * `replayed`. If nobody can tell, it is UNKNOWN. Otherwise it is the body's.
 *
 * The same holds under an idempotency key. A body's error is not recorded there: to decline for
 * good, set a result that says so and return OK. Under `same_steps`, a body that gives up has no
 * steps to compare, so an earlier run that has committed makes the code UNKNOWN. */
enum flotilla_code flotilla_run(struct flotilla *db, const struct flotilla_txn_options *options,
                                enum flotilla_code (*body)(struct flotilla_txn *txn, void *ctx),
                                void *ctx);

/* Never NULL: bad options show at the first use. flotilla_last names request id and anchor, which
 * stay the same from then on. So call it after the first read or write: before that, the default id
 * cannot begin with the first key, and the commit takes longer. */
struct flotilla_txn *flotilla_begin(struct flotilla *db,
                                    const struct flotilla_txn_options *options);
/* When the answer is lost it asks again, for four step time-outs; then it is UNKNOWN. */
enum flotilla_code flotilla_commit(struct flotilla_txn *txn);
void flotilla_txn_free(struct flotilla_txn *txn); /* rolls back what is open; NULL is fine */

/* Reads see the transaction's writes. A get fills in the rows, up to 10,000, whose keys the caller
 * has set. Values are valid until the transaction's next get or its end. */
enum flotilla_code flotilla_txn_get(struct flotilla_txn *txn, struct flotilla_row *rows,
                                    size_t count);
/* Locks the keys until the transaction ends, and gets their newest values. It waits in line, up to
 * the transaction's deadline; CONFLICT: it gave way in a deadlock. The connection's first lock
 * starts a thread that renews them. */
enum flotilla_code flotilla_txn_get_for_update(struct flotilla_txn *txn, struct flotilla_row *rows,
                                               size_t count);
/* As flotilla_txn_get, but it causes no conflict, whatever is written to the keys. */
enum flotilla_code flotilla_txn_get_snapshot(struct flotilla_txn *txn, struct flotilla_row *rows,
                                             size_t count);
/* If `each` or the row limit ends it early, it conflicts only up to the last row that `each` got.
 */
enum flotilla_code flotilla_txn_scan(struct flotilla_txn *txn,
                                     const struct flotilla_interval *interval,
                                     flotilla_row_fn *each, void *ctx);

/* As with the option `after` of flotilla_scan. */
enum flotilla_code flotilla_txn_scan_after(struct flotilla_txn *txn,
                                           const struct flotilla_interval *interval,
                                           struct flotilla_bytes after, flotilla_row_fn *each,
                                           void *ctx);

struct flotilla_txn_scan_options {
    size_t size;
    struct flotilla_bytes after; /* it goes on behind this key, in its own direction */
    uint64_t snapshot;           /* if true, it causes no conflict */
    /* If true, it keeps writers and other locked scans out of its whole interval until the
     * transaction ends, and gets the newest values. It needs the permission to write the interval.
     * Not with `snapshot`. */
    uint64_t lock;
    uint64_t keys_only; /* if true, it leaves out the values */
};

enum flotilla_code flotilla_txn_scan_with(struct flotilla_txn *txn,
                                          const struct flotilla_interval *interval,
                                          const struct flotilla_txn_scan_options *options,
                                          flotilla_row_fn *each, void *ctx);

/* Writes are buffered. One that fails ends the transaction, so the commit tells of it, too. Inserts
 * and bounds are judged at the commit. */
enum flotilla_code flotilla_txn_put(struct flotilla_txn *txn, struct flotilla_bytes key,
                                    struct flotilla_bytes value);
enum flotilla_code flotilla_txn_insert(struct flotilla_txn *txn, struct flotilla_bytes key,
                                       struct flotilla_bytes value);
/* As flotilla_command_put_with_ttl and flotilla_command_insert_with_ttl. */
enum flotilla_code flotilla_txn_put_with_ttl(struct flotilla_txn *txn, struct flotilla_bytes key,
                                             struct flotilla_bytes value, uint64_t ttl_ms);
enum flotilla_code flotilla_txn_insert_with_ttl(struct flotilla_txn *txn, struct flotilla_bytes key,
                                                struct flotilla_bytes value, uint64_t ttl_ms);
enum flotilla_code flotilla_txn_delete(struct flotilla_txn *txn, struct flotilla_bytes key);
/* As flotilla_clear. The transaction's later reads see it. */
enum flotilla_code flotilla_txn_clear(struct flotilla_txn *txn,
                                      const struct flotilla_interval *interval, unsigned flags);
enum flotilla_code flotilla_txn_add(struct flotilla_txn *txn, struct flotilla_bytes key,
                                    int64_t delta, const struct flotilla_bounds *bounds);
enum flotilla_code flotilla_txn_max(struct flotilla_txn *txn, struct flotilla_bytes key,
                                    int64_t number);
enum flotilla_code flotilla_txn_min(struct flotilla_txn *txn, struct flotilla_bytes key,
                                    int64_t number);
/* As flotilla_command_put_with_expiry and its like. */
enum flotilla_code flotilla_txn_put_with_expiry(struct flotilla_txn *txn, struct flotilla_bytes key,
                                                struct flotilla_bytes value,
                                                const struct flotilla_expiry *expiry);
enum flotilla_code flotilla_txn_insert_with_expiry(struct flotilla_txn *txn,
                                                   struct flotilla_bytes key,
                                                   struct flotilla_bytes value,
                                                   const struct flotilla_expiry *expiry);
enum flotilla_code flotilla_txn_max_with_expiry(struct flotilla_txn *txn, struct flotilla_bytes key,
                                                int64_t number,
                                                const struct flotilla_expiry *expiry);
enum flotilla_code flotilla_txn_min_with_expiry(struct flotilla_txn *txn, struct flotilla_bytes key,
                                                int64_t number,
                                                const struct flotilla_expiry *expiry);
enum flotilla_code flotilla_txn_add_with(struct flotilla_txn *txn, struct flotilla_bytes key,
                                         const char *delta,
                                         const struct flotilla_add_options *options);
/* As flotilla_command_confirm and flotilla_command_release. Reads do not show what they write. */
enum flotilla_code flotilla_txn_confirm(struct flotilla_txn *txn, int64_t hold,
                                        const char *keep_amount);
enum flotilla_code flotilla_txn_release(struct flotilla_txn *txn, int64_t hold);
/* Up to 1,024 bytes for the commit to store under the idempotency key, in place of any before. */
enum flotilla_code flotilla_txn_set_result(struct flotilla_txn *txn, struct flotilla_bytes result);
uint64_t flotilla_txn_savepoint(const struct flotilla_txn *txn);
/* Drops the writes made since. */
enum flotilla_code flotilla_txn_roll_back_to(struct flotilla_txn *txn, uint64_t savepoint);

/* ---- tuples: keys that sort as their elements do, in the encoding of FoundationDB ---- */

enum flotilla_element_type {
    FLOTILLA_ELEMENT_NULL,
    FLOTILLA_ELEMENT_BYTES,
    FLOTILLA_ELEMENT_TEXT, /* `bytes` in UTF-8 */
    FLOTILLA_ELEMENT_OPEN, /* the elements up to the matching CLOSE are a nested tuple */
    FLOTILLA_ELEMENT_CLOSE,
    FLOTILLA_ELEMENT_INTEGER,
    /* Integers whose magnitude is `bytes`: big-endian, up to 255. Those that fit unpack as INTEGER.
     */
    FLOTILLA_ELEMENT_BIG_POSITIVE,
    FLOTILLA_ELEMENT_BIG_NEGATIVE,
    FLOTILLA_ELEMENT_FLOAT,
    FLOTILLA_ELEMENT_DOUBLE,
    FLOTILLA_ELEMENT_BOOL,
    FLOTILLA_ELEMENT_UUID, /* 16 `bytes` */
};

struct flotilla_element {
    enum flotilla_element_type type;
    struct flotilla_bytes bytes; /* a zero byte follows those that the library hands out */
    int64_t integer;
    double float64;
    float float32;
    bool boolean;
};

/* It holds copies, and belongs to no connection. */
struct flotilla_tuple {
    struct flotilla_bytes key;
    const struct flotilla_element *elements;
    size_t count;
    struct flotilla_interval prefix; /* as flotilla_tuple_span, but without the tuple's own key */
};

/* NULL: an element is not as described above, or an OPEN or CLOSE lacks its match. */
struct flotilla_tuple *flotilla_tuple_pack(const struct flotilla_element *elements, size_t count);
struct flotilla_tuple *flotilla_tuple_unpack(struct flotilla_bytes key); /* NULL: it is no tuple */
void flotilla_tuple_free(struct flotilla_tuple *tuple);                  /* NULL is fine */
/* This tuple and all that begin with its elements, as the `prefix` of the other clients. That of
 * the empty tuple has every key. It is valid as long as the tuple. */
const struct flotilla_interval *flotilla_tuple_span(const struct flotilla_tuple *tuple);

#ifdef __cplusplus
}
#endif

#endif
