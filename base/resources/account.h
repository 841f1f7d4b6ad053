/* The clients' share of a server's memory (budget.h), and an account for each call or stream.
 *
 * Open streams are paid for first. What they leave is divided evenly among the pools, so that no
 * kind of use can starve another. Three rules keep the accounts of one pool apart:
 *
 * 1. The last quarter of a pool is for small amounts. Large ones cannot keep those out: they get
 *    half of it at most, and only by account_fits_spare.
 * 2. An account gets more only while it holds less than the room that is left. So whoever is slow
 *    stops before the pool is full.
 * 3. The accounts of one user have a stated part of each pool, and of each kind of place.
 *
 * Asking and charging are two steps, and any amount is admitted while there is room at all. So a
 * pool is exceeded by one amount for each thread at most, and the largest message always gets a
 * turn. Nothing here waits or calls back: whoever finds no room asks again later.
 *
 * A NULL account has room for everything, and charges nothing. Threads: any. */
#ifndef FLOTILLA_BASE_RESOURCES_ACCOUNT_H
#define FLOTILLA_BASE_RESOURCES_ACCOUNT_H

#include "base/slice.h"

/* An amount up to this is small. */
#define ACCOUNT_SMALL_BYTES 16384U
/* What an open stream costs, in gRPC's core above all. */
#define ACCOUNT_STREAM_BYTES 16384U
/* An account with so many bytes of events, answers or fetches gets no more, whatever the room. */
#define ACCOUNT_BACKLOG_BYTES_MAX (8U << 20)
#define ACCOUNT_TRANSACTIONS_MAX 1024U

enum account_pool {
    ACCOUNT_ANSWERS,  /* answers that their clients have not taken yet */
    ACCOUNT_EVENTS,   /* events of watches, likewise */
    ACCOUNT_FETCHES,  /* reserved for rows that are on their way from the ranges */
    ACCOUNT_REQUESTS, /* requests in progress */
    ACCOUNT_STATE,    /* what open transactions and watches keep; rule 2 does not apply */
    ACCOUNT_POOLS,
};

/* The kinds of streams. Each has places of its own. */
enum account_place {
    ACCOUNT_STREAM, /* carries short calls */
    ACCOUNT_WATCH,  /* stays open, and mostly waits */
    ACCOUNT_TRANSACTION,
    ACCOUNT_PLACES,
};

struct client_share;
struct account;

struct client_share_config {
    uint64_t bytes;
    uint32_t user_percent;     /* the part of it that one user may take, 1 to 100 */
    uint64_t answer_bytes_max; /* one answer may have so much even if `bytes` is less */
};

struct client_share_view {
    uint64_t bytes, used_bytes;
    uint64_t excess_bytes;        /* of the used ones, what one answer may have beyond the share */
    uint64_t places, used_places; /* of all kinds */
};

/* A share is counted, and each of its accounts keeps it alive. */
struct client_share *client_share_new(const struct client_share_config *config);
struct client_share *client_share_ref(struct client_share *share);
void client_share_unref(struct client_share *share); /* NULL is fine */
struct client_share_view client_share_view(const struct client_share *share);

/* `user` is copied; empty: the client is not limited as a user. An account is counted. Its last
 * reference gives back whatever it still holds. */
struct account *account_open(struct client_share *share, struct slice user);
struct account *account_ref(struct account *account);
void account_unref(struct account *account);

/* An account has at most one place. False: none is free; the limit is noted (reached.h), and a
 * sentence for the client is appended to `error`. */
bool account_take_place(struct account *account, enum account_place place, struct buf *error);
void account_leave_place(struct account *account);
/* Likewise for something that the account's stream carries, which must leave before it ends. */
bool account_take_further_place(struct account *account, enum account_place place,
                                struct buf *error);
void account_leave_further_place(struct account *account, enum account_place place);

/* Whether the account may take so many bytes more. A full pool is noted (reached.h). */
bool account_admits(const struct account *account, enum account_pool pool, size_t bytes);
/* Whether the amount fits without touching the last eighth of the pool. A client that is known not
 * to be among those who have filled the pool may take it then, instead of waiting for them. */
bool account_fits_spare(const struct account *account, enum account_pool pool, size_t bytes);
/* These two never fail. */
void account_charge(struct account *account, enum account_pool pool, size_t bytes);
void account_release(struct account *account, enum account_pool pool, size_t bytes);
/* Changes a charge to `bytes`. The caller keeps its present size in `*charged_bytes`. */
void account_recharge(struct account *account, enum account_pool pool, size_t *charged_bytes,
                      size_t bytes);

size_t account_held(const struct account *account, enum account_pool pool);
/* The room for large amounts that the pool has left, for this account's user. */
size_t account_room(const struct account *account, enum account_pool pool);
/* Whether rule 2 stops the account. */
bool account_is_behind(const struct account *account, enum account_pool pool);

#endif
