/* Exports (range/protocol/export_message.h), and the answers of watches that export.
 *
 * A page has every row of its span in (after, until], and no such row can follow, because:
 *
 *  E1  `until` is closed. An EXPORT is fenced like a snapshot read (read_at.c), and by a majority
 *      instead of the lease, so that no clock matters. A watch stays below its closed timestamp.
 *  E2  This range's log has removed every lock of the span at or below `until`. With records, locks
 *      for reading count too: the anchor of a transaction may have no other.
 *  E3  What it needs lies at or above the safe point, and in the range's present history. Each page
 *      checks that anew.
 *
 * The worker only looks for the interval in its effects. The disk pool reads the rows, from a
 * snapshot of the turn that has checked these rules, or during a restore from the latest state. */
#include "range/read/export_page.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/locks/locks.h"
#include "range/metrics.h"
#include "range/read/slow_read.h"
#include "range/requests/requests.h"
#include "txn/expiry.h"

/* That one page fetches by; a scan of the range is cheaper than more. */
#define EFFECTS_MAX 65536U
/* Passing or copying so many effects is a step of the worker. */
#define EFFECTS_PER_STEP 32U
/* A scan delays no turn, so it may be as long as the reads of this many. */
#define SCAN_TURNS 16U

struct export_read {
    struct range_slow_read read;
    struct range_export_page page;
    struct range_effect *effects; /* none: it scans */
    uint32_t effect_count;
    uint64_t replica_id;
};

/* ---- admission ---- */

static bool is_inside(struct slice key, const struct range_request *request) {
    return slice_compare(key, request->start) >= 0 &&
           (request->end.len == 0 || slice_compare(key, request->end) < 0);
}

static bool has_sound_position(const struct range_request *request) {
    if (request->kind == RANGE_EXPORT) return range_export_within_is_sound(request->export->within);
    const struct range_watch_position *at = &request->watch->position;
    return at->until == 0 ||
           (is_inside(at->key, request) && range_export_within_is_sound(at->within));
}

const char *range_export_problem(const struct range_replica *replica,
                                 const struct range_request *request) {
    if (!is_inside(request->start, request) ||
        !range_descriptor_covers(&replica->descriptor, request->start, request->end))
        return "the span of the export is empty, or extends outside of its range";
    return has_sound_position(request) ? NULL : "the position of the export is malformed";
}

void range_export_enqueue(struct range_pending *pending,
                          const struct range_export_question *question) {
    pending->quorum = question->until > pending->replica->applied.last_commit_ts;
    pending->minds_read_locks = question->records;
    range_read_at_enqueue(pending, question->until);
}

/* ---- replies ---- */

static struct range_watch_position position_behind(const struct range_export_question *question,
                                                   const struct range_export_answer *answer) {
    if (answer->compacted > 0) return (struct range_watch_position){.after = answer->compacted};
    if (answer->next_key.len == 0) return (struct range_watch_position){.after = question->until};
    return (struct range_watch_position){.after = question->after,
                                         .until = question->until,
                                         .key = answer->next_key,
                                         .key_after = question->after,
                                         .within = answer->within};
}

/* Empty if the span can hold no key. */
static struct slice first_key(const struct range_export_page *page) {
    const struct slice lowest = SLICE_LITERAL("\0");
    return page->start.len > 0 || slice_equal(page->end, lowest) ? page->start : lowest;
}

/* Gives the reply the body that its kind has. The body is in the arena, and borrows the page. */
static void fill_reply(struct range_reply *reply, const struct range_export_page *page,
                       uint64_t compacted, bool broken, struct arena *arena) {
    struct range_export_answer *answer = arena_alloc(arena, sizeof(*answer));
    *answer = (struct range_export_answer){.compacted = compacted,
                                           .broken = broken,
                                           .next_key = slice_from_buf(&page->next_key),
                                           .within = slice_from_buf(&page->within),
                                           .rows = slice_from_buf(&page->rows)};
    reply->export = answer;
    if (broken) answer->next_key = first_key(page);
    if (reply->kind == RANGE_EXPORT) return;
    struct range_watch_answer *watch = arena_alloc(arena, sizeof(*watch));
    *watch = (struct range_watch_answer){.position = position_behind(&page->question, answer),
                                         .compacted = compacted > 0,
                                         .broken = broken,
                                         .exports = true,
                                         .rows = answer->rows};
    reply->watch = watch;
}

/* ---- in the disk pool ---- */

static void run(struct range_disk_read *base, uint32_t part) {
    struct export_read *export = CONTAINER_OF(base, struct export_read, read.base);
    struct range_export_page *page = &export->page;
    page->reader = export->read.reader;
    enum status status = export->effect_count > 0
                             ? range_export_page_fetch(page, export->effects, export->effect_count)
                             : range_export_page_scan(page);
    range_slow_read_require(&export->read, "read for an export", status);
    fill_reply(&export->read.reply, page, 0, false, &export->read.arena);
    metric_add(&metric_range_export_bytes_total, (int64_t)page->rows.len);
    metric_add(&metric_range_export_scans_total, export->effect_count == 0);
    atomic_store(&base->bytes, export->read.arena.used_bytes + page->rows.cap);
}

static void free_read(struct range_disk_read *base) {
    struct export_read *export = CONTAINER_OF(base, struct export_read, read.base);
    range_export_page_done(&export->page);
    range_slow_read_done(&export->read);
    memory_free(export);
}

static void copy_effects(struct export_read *export, const struct range_effects_search *search) {
    struct arena *arena = &export->read.arena;
    export->effect_count = search->count;
    export->effects = ARENA_NEW_ARRAY(arena, struct range_effect, search->count);
    for (uint32_t i = 0; i < search->count; i++) {
        struct range_effect effect = search->found[i];
        effect.key.rest = arena_copy(arena, effect.key.rest);
        effect.record_id = arena_copy(arena, effect.record_id);
        export->effects[i] = effect;
    }
}

/* ---- on the worker ---- */

/* A page that is about to be answered. */
struct plan {
    struct range_reply reply;
    struct range_export_page page;
    struct range_effects_search search;
    bool known; /* the search has found all effects */
};

/* Without a snapshot, the scan has missed the rows of a replica that was removed meanwhile. */
static void reply_if_sound(struct range_disk_read *base, struct range_replica *none) {
    struct export_read *export = CONTAINER_OF(base, struct export_read, read.base);
    const struct range_replica *replica = range_worker_find_any(base->job.worker, base->range_id);
    bool kept = replica && replica->life == RANGE_ACTIVE &&
                replica->replica_id == export->replica_id &&
                range_descriptor_covers(&replica->descriptor, export->page.start, export->page.end);
    if (export->read.unpinned && !kept)
        export->read.reply =
            (struct range_reply){.call_id = export->read.reply.call_id, .code = RANGE_REPLY_BUSY};
    range_slow_read_reply(base, none);
}

static void submit(const struct range_pending *pending, const struct plan *plan) {
    static const struct range_disk_read_type type = {run, reply_if_sound, free_read};
    struct range_replica *replica = pending->replica;
    const struct range_state *state = &replica->range_state;
    if (!range_slow_read_admit(replica->worker, pending->client, pending->call_id)) return;
    struct export_read *export = MEMORY_NEW(struct export_read);
    struct range_export_page *page = &export->page;
    struct arena *arena = &export->read.arena;
    arena_init(arena, RANGE_SLOW_READ_BLOCK_BYTES);
    export->read.base.type = &type;
    export->read.base.parts = 1;
    export->read.reply = plan->reply;
    export->replica_id = replica->replica_id;
    export->read.uncached = !plan->known;
    /* A restore reads back what is complete. RocksDB would write each table a second time that is
     * imported while a snapshot is open. */
    export->read.unpinned = !plan->known && range_store_restoring(replica->worker->store);
    *page = plan->page;
    page->start = arena_copy(arena, page->start);
    page->end = arena_copy(arena, page->end);
    page->question.within = arena_copy(arena, page->question.within);
    page->records_end = txn_expiry_after(state->expiry, state->safe_point).requests;
    page->steps_max = SCAN_TURNS * range_read_steps_max(replica->worker);
    if (plan->known) copy_effects(export, &plan->search);
    range_slow_read_submit(&export->read, replica, pending->client);
}

/* Returns the steps that it took, a turn's at most; the ring's size bounds the work. Of the newest
 * versions it learns only whether there are any. */
static uint64_t search_effects(struct range_replica *replica, struct plan *plan) {
    const struct range_export_question *question = &plan->page.question;
    if (question->after == 0) return 1;
    plan->search = (struct range_effects_search){.start = plan->page.start,
                                                 .end = plan->page.end,
                                                 .after = question->after,
                                                 .until = question->until,
                                                 .most = question->newest_only ? 0 : EFFECTS_MAX,
                                                 .records = question->records,
                                                 .unsorted = true};
    plan->known = range_effects_find(replica, &replica->worker->arena, &plan->search);
    return min_u64(1 + (plan->search.passed + plan->search.count) / EFFECTS_PER_STEP,
                   range_read_steps_max(replica->worker));
}

static bool is_empty(const struct plan *plan) {
    return plan->known && plan->search.count == 0;
}

/* Frees the request. */
static void answer(struct range_pending *pending, struct plan *plan) {
    struct range_worker *worker = pending->replica->worker;
    const struct range_export_question *question = &plan->page.question;
    const struct range_state *state = &pending->replica->range_state;
    uint64_t oldest_ts = range_state_oldest_ts(state);
    bool is_state = question->newest_only && question->after == 0;
    uint64_t needed_ts = is_state ? question->until : question->after;
    bool compacted = needed_ts < oldest_ts;
    plan->reply.call_id = pending->call_id;
    if (compacted || is_empty(plan)) {
        fill_reply(&plan->reply, &plan->page, compacted ? oldest_ts : 0,
                   needed_ts < state->history_ts, &worker->arena);
        range_client_reply(worker, pending->client, &plan->reply);
    } else {
        submit(pending, plan);
    }
    range_pending_free(pending);
}

void range_export_serve(struct range_pending *pending, const struct range_request *request) {
    struct range_worker *worker = pending->replica->worker;
    const struct txn_lock_filter filter = {.writes_only = !pending->minds_read_locks,
                                           .at = request->export->until};
    struct txn_lock lock;
    if (txn_locks_first(worker->locks, request->start, request->end, &filter, &worker->arena,
                        &lock)) {
        pending->resume = range_read_again;
        range_lock_wait_read(pending, &lock);
        return;
    }
    struct plan plan = {
        .reply.kind = RANGE_EXPORT,
        .page = {.start = request->start, .end = request->end, .question = *request->export}};
    worker->reads->steps += search_effects(pending->replica, &plan);
    answer(pending, &plan);
}

bool range_export_tell(struct range_pending *pending, const struct range_request *request,
                       uint64_t closed, uint64_t *steps) {
    const struct range_watch_position *at = &request->watch->position;
    bool resumes = at->until > 0;
    range_effects_follow(pending->replica->worker);
    if (resumes ? at->until > closed : pending->seen >= closed) return false;
    struct plan plan = {.reply.kind = RANGE_WATCH,
                        .page = {.start = resumes ? at->key : request->start,
                                 .end = request->end,
                                 .question = {.after = resumes ? at->after : pending->seen,
                                              .until = resumes ? at->until : closed,
                                              .records = true,
                                              .within = resumes ? at->within : SLICE_EMPTY}}};
    *steps += search_effects(pending->replica, &plan);
    if (!resumes && is_empty(&plan)) {
        pending->seen = closed;
        return false;
    }
    answer(pending, &plan);
    return true;
}
