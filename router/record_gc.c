/* Age alone must not end the record of a commit: a lock in a range that was down for long would
 * then be rolled back. The record does not say where its locks were, so all ranges are asked, once
 * for a whole batch:
 *
 *   1. Reads gather records that have not ended, until the batch is full or the pass is over.
 *   2. A read of now gives the horizon. Younger records are dropped from the batch.
 *   3. Each range in turn shows a closed timestamp at or above the horizon, as it would to a watch.
 *      So no write of those transactions is still locked.
 *   4. Each record gets its FORGET, and expires from then on. That of a part that was released
 *      early gets it only if its anchor has the outcome: a recovery would find the part missing.
 *
 * A pass reads `lock`, which holds only what is open. Open records that were stored before cluster
 * version 5 lie in `meta`, among all that expire. So passes read that too, until one finds none.
 *
 * One request is under way at a time. Other replicas' nodes may do the same, which does no harm. */
#include "router/record_gc.h"

#include <inttypes.h>

#include "base/log.h"
#include "router/core/core.h"
#include "storage/mvcc.h"
#include "txn/participant/open_records.h"

#define BATCH_BYTES (1u << 20) /* and what one read finds */
#define CLOSING_WAIT_US 10000u /* after which an idle range closes a timestamp of now */

struct candidate {
    struct txn_open_record record;
    struct candidate *next;
};

struct router_record_gc {
    struct router *router;
    struct storage_engine *engine;
    uint64_t age_ts;
    uint64_t next_pass_us;
    struct buf lock_cursor, meta_cursor; /* both empty: between two passes */
    bool meta_wanted;                    /* the next pass reads it */
    uint64_t found;                      /* open records, ever */
    /* ---- the batch ---- */
    struct arena arena;
    struct candidate *batch;
    bool asking; /* steps 2 to 4 */
    uint64_t horizon_ts;
    struct buf unproven; /* step 3 goes on at this key */
    bool asked_again;    /* of the range that has it */
};

static void end_batch(struct router_record_gc *gc) {
    arena_reset(&gc->arena);
    buf_clear(&gc->unproven);
    gc->batch = NULL;
    gc->asking = false;
}

static void submit(struct router_record_gc *gc, struct router_request request,
                   router_done_fn *done) {
    router_submit(gc->router, &request, gc->router->now_us, done, gc);
}

static void forget_next(void *ctx, const struct router_reply *previous);

static void send_step(struct router_record_gc *gc, const struct txn_part *part,
                      router_done_fn *done) {
    const struct txn_command command = {.part = part};
    submit(gc, (struct router_request){.op = ROUTER_WRITE, .command = &command}, done);
}

static void forget_first(struct router_record_gc *gc) {
    const struct txn_open_record *record = &gc->batch->record;
    const struct txn_part part = {.phase = TXN_FORGET,
                                  .id = record->id,
                                  .anchor = record->key,
                                  .key = record->key,
                                  .early = record->anchor.len > 0};
    gc->batch = gc->batch->next;
    send_step(gc, &part, forget_next);
}

static void on_anchor_checked(void *ctx, const struct router_reply *reply) {
    struct router_record_gc *gc = ctx;
    enum txn_result result = reply->code == ROUTER_OK ? reply->outcome->result : TXN_DONE;
    if (result == TXN_COMMITTED || result == TXN_ENDED) {
        forget_first(gc);
        return;
    }
    gc->batch = gc->batch->next;
    forget_next(gc, reply);
}

static void forget_next(void *ctx, const struct router_reply *previous) {
    struct router_record_gc *gc = ctx;
    if (previous->code != ROUTER_OK || !gc->batch) {
        end_batch(gc);
        return;
    }
    const struct txn_open_record *record = &gc->batch->record;
    const struct txn_part check = {
        .phase = TXN_CHECK, .id = record->id, .anchor = record->anchor, .key = record->anchor};
    if (record->anchor.len > 0)
        send_step(gc, &check, on_anchor_checked);
    else
        forget_first(gc);
}

static void on_closed_ts(void *ctx, const struct router_reply *reply);

static void ask_closed_ts(struct router_record_gc *gc, uint64_t after) {
    const struct range_watch_question question = {.position.after = after};
    const struct router_request request = {.op = ROUTER_WATCH,
                                           .deadline_us = gc->router->now_us + CLOSING_WAIT_US +
                                                          ROUTER_WATCH_MARGIN_US,
                                           .start = slice_from_buf(&gc->unproven),
                                           .watch = &question};
    gc->asked_again = after != RANGE_WATCH_FROM_NOW;
    submit(gc, request, on_closed_ts);
}

static void on_closed_ts(void *ctx, const struct router_reply *reply) {
    struct router_record_gc *gc = ctx;
    bool answered = reply->code == ROUTER_OK && !reply->watch->compacted;
    bool closed = answered && reply->watch->position.after >= gc->horizon_ts;
    if (closed && reply->resume.len == 0) {
        log_info("router_record_gc", "horizon_ts=%" PRIu64, gc->horizon_ts);
        forget_next(gc, reply);
    } else if (closed) {
        buf_assign(&gc->unproven, reply->resume);
        ask_closed_ts(gc, RANGE_WATCH_FROM_NOW);
    } else if (answered && !gc->asked_again) {
        ask_closed_ts(gc, reply->watch->position.after); /* it may be just idle */
    } else {
        end_batch(gc);
    }
}

static void on_now(void *ctx, const struct router_reply *reply) {
    struct router_record_gc *gc = ctx;
    bool known = reply->code == ROUTER_OK && reply->as_of > gc->age_ts;
    gc->horizon_ts = known ? reply->as_of - gc->age_ts : 0;
    for (struct candidate **link = &gc->batch; *link;) {
        if ((*link)->record.ts < gc->horizon_ts)
            link = &(*link)->next;
        else
            *link = (*link)->next;
    }
    if (gc->batch)
        ask_closed_ts(gc, RANGE_WATCH_FROM_NOW);
    else
        end_batch(gc);
}

static void gather(void *ctx, const struct txn_open_record *record) {
    struct router_record_gc *gc = ctx;
    gc->found++;
    if (record->undecided) return;
    struct candidate *candidate = arena_alloc(&gc->arena, sizeof(*candidate));
    *candidate = (struct candidate){.record = *record, .next = gc->batch};
    candidate->record.key = arena_copy(&gc->arena, record->key);
    candidate->record.anchor = arena_copy(&gc->arena, record->anchor);
    gc->batch = candidate;
}

static bool is_in_pass(const struct router_record_gc *gc) {
    return gc->lock_cursor.len > 0 || gc->meta_cursor.len > 0;
}

static void scan(struct router_record_gc *gc, enum storage_family family, struct buf *cursor) {
    enum status status =
        txn_open_records_scan(gc->engine, family, cursor, ROUTER_RECORD_GC_ROWS, gather, gc);
    if (status != STATUS_OK)
        fatal("the scan of transaction records failed: %s (%s); the process stops because nothing "
              "may be assumed about the disk any more",
              status_text(status), status_name(status));
}

bool router_record_gc_due(const struct router_record_gc *gc, uint64_t now_us) {
    return !gc->asking && now_us >= gc->next_pass_us;
}

void router_record_gc_read(struct router_record_gc *gc) {
    ASSERT(!gc->asking);
    bool begins = !is_in_pass(gc);
    bool reads_meta = begins ? gc->meta_wanted : gc->meta_cursor.len > 0;
    if (begins || gc->lock_cursor.len > 0) scan(gc, STORAGE_LOCK, &gc->lock_cursor);
    if (begins) gc->meta_wanted = false;
    uint64_t found = gc->found;
    if (reads_meta) scan(gc, STORAGE_META, &gc->meta_cursor);
    if (gc->found > found) gc->meta_wanted = true;
}

void router_record_gc_go_on(struct router_record_gc *gc, uint64_t now_us) {
    if (!is_in_pass(gc)) gc->next_pass_us = now_us + ROUTER_RECORD_GC_PAUSE_US;
    if (!gc->batch || (is_in_pass(gc) && gc->arena.used_bytes < BATCH_BYTES)) return;
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = RANGE_AT_NOW,
                                           .key_count = 1,
                                           .keys = &gc->batch->record.key};
    gc->asking = true;
    router_submit(gc->router, &request, now_us, on_now, gc);
}

bool router_record_gc_busy(const struct router_record_gc *gc) {
    return gc->asking || is_in_pass(gc);
}

struct router_record_gc *router_record_gc_new(struct router *router, struct storage_engine *engine,
                                              uint64_t age_ms) {
    struct router_record_gc *gc = MEMORY_NEW(struct router_record_gc);
    gc->router = router;
    gc->engine = engine;
    gc->meta_wanted = true;
    gc->age_ts = age_ms << MVCC_TS_COUNTER_BITS;
    arena_init(&gc->arena, 0);
    return gc;
}

void router_record_gc_free(struct router_record_gc *gc) {
    if (!gc) return;
    ASSERT(!gc->asking);
    arena_done(&gc->arena);
    buf_done(&gc->lock_cursor);
    buf_done(&gc->meta_cursor);
    buf_done(&gc->unproven);
    memory_free(gc);
}
