/* Who gets the memory of a node's caches. */
#ifndef FLOTILLA_RANGE_CACHES_H
#define FLOTILLA_RANGE_CACHES_H

#include "range/core/core.h"
#include "txn/cache_loan.h"

/* ---- cache_loan.c ---- */

struct range_cache_loan *range_cache_loan_new(struct storage_engine *engine);
/* The most that the leaders' tables may ever borrow. */
uint64_t range_cache_loan_rows_max(const struct range_cache_loan *loan);
void range_cache_loan_free(struct range_cache_loan *loan);
/* Any thread. */
void range_cache_loan_count(struct range_cache_loan *loan, struct txn_loan_use use);
void range_cache_loan_tick(struct range_worker *worker);

/* ---- row_room.c: any thread ---- */

/* `is_lent`: all of that is its own from the start. */
struct range_row_room *range_row_room_new(uint64_t most_bytes, bool is_lent);
void range_row_room_free(struct range_row_room *room);
/* Whether nothing would have to make way for a row. */
bool range_row_room_has_plenty(const struct range_row_room *room);
/* A read has missed the key. Returns whether its row is worth keeping. */
bool range_row_room_wants(struct range_row_room *room, struct slice key);
/* Whether so much more fits now. Only the second also asks for room, for the next time. */
bool range_row_room_fits(const struct range_row_room *room, uint64_t bytes);
bool range_row_room_has(struct range_row_room *room, uint64_t bytes);
void range_row_room_change(struct range_row_room *room, int64_t bytes); /* of what is used */
/* Whether the tables are to evict. */
bool range_row_room_is_short(const struct range_row_room *room);
/* For cache_loan.c, in each tick: how much it should be lent, if it may have `most_bytes`. That is
 * more only until the tables have shrunk. */
uint64_t range_row_room_plan(struct range_row_room *room, uint64_t most_bytes,
                             struct storage_engine *engine);
void range_row_room_set_lent(struct range_row_room *room, uint64_t bytes);

/* ---- passes.c: any thread ---- */

/* One page of a scan. */
struct range_pass_page {
    struct slice from; /* the bound at which it begins, in its direction */
    uint64_t at;       /* of all pages of its scan; 0: each has its own */
};

struct range_passes *range_passes_new(struct storage_engine *engine);
void range_passes_free(struct range_passes *passes);
/* Whether the page should leave no block in the engine's cache. */
bool range_passes_bypass_cache(const struct range_passes *passes, struct range_pass_page page);
/* The scan would go on from `next`. `disk_steps` is 0 for a page that the cache has answered. */
void range_passes_note(struct range_passes *passes, struct range_pass_page page, struct slice next,
                       uint64_t disk_steps);

#endif
