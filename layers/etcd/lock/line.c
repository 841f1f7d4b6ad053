/* Invariants:
 *  L1  The entries have every change up to `through_ts`, of the places before the cut.
 *  L2  A waiter is at an entry only if its place is before the cut and created by `through_ts`. The
 *      line then knows all keys before it, because a new key goes to the end of the queue.
 *  L3  The first of `waiters` lends the line its clock and its timer.
 *  L4  A scan is under way exactly while the line is SCANNING, and the line has no watch then. A
 *      line that is WATCHING has one.
 *  L5  A waiter gets one verdict at most. A line is freed only after its last waiter has left.
 *  L6  The entries of all lines are counted in `lines->bytes`.
 *
 *   UNREAD -> SCANNING            line_turn
 *   SCANNING -> WATCHING          follow, after the last page
 *   SCANNING, WATCHING -> UNREAD  read_again: after a failure or a compaction, or when all entries
 *                                 before the cut are gone */
#include "layers/etcd/lock/line.h"

#include "base/assert.h"
#include "base/containers/tree.h"
#include "base/memory.h"

struct entry {
    struct line_place place; /* its key is in `bytes` */
    struct tree_node in_order;
    struct bytesmap_node by_key;
    struct list_node waiters; /* calls with the same lease share a key */
    uint8_t bytes[];
};

struct line {
    struct etcd_lock_lines *lines;
    struct bytesmap_node by_start;
    struct buf start, end;
    struct router *router;
    enum { LINE_UNREAD, LINE_SCANNING, LINE_WATCHING } state;
    struct list_node waiters;  /* all of them; empty: the scan's reply frees the line */
    struct list_node unplaced; /* those without a verdict that are at no entry yet */
    struct tree order;         /* the entries from last to first, so the next is the one before */
    struct bytesmap by_key;
    struct entry *cut; /* the first that was dropped for lack of memory; NULL: none was */
    uint64_t scan_ts, through_ts;
    struct router_watch *watch;
    uint64_t due_us; /* of the next turn; UINT64_MAX: none is */
};

static struct line_waiter *waiter_of(struct list_node *link) {
    return CONTAINER_OF(link, struct line_waiter, link);
}

static struct line_waiter *first_waiter(const struct line *line) {
    ASSERT(!list_empty(&line->waiters));
    return CONTAINER_OF(line->waiters.next, struct line_waiter, in_line);
}

static uint64_t now_us(const struct line *line) {
    const struct etcd_caller *caller = first_waiter(line)->caller;
    return caller->io->now_us(caller->ctx);
}

static void wake_at(void *ctx, uint64_t at_us) {
    struct line *line = ctx;
    const struct line_waiter *first = first_waiter(line);
    line->due_us = at_us;
    /* A waiter with a verdict is about to leave, and then passes the turn on. */
    if (first->verdict == LINE_WAITING) first->caller->io->wake_at(first->caller->ctx, at_us);
}

static void decide(struct line_waiter *waiter, enum line_verdict verdict) {
    ASSERT(waiter->verdict == LINE_WAITING && verdict != LINE_WAITING); /* L5 */
    list_remove(&waiter->link);
    waiter->verdict = verdict;
    waiter->caller->io->wake_at(waiter->caller->ctx, now_us(waiter->line));
}

/* ---- entries ---- */

static struct entry *entry_of(const struct tree_node *node) {
    return node ? CONTAINER_OF(node, struct entry, in_order) : NULL;
}

static int compare_entries(const struct tree_node *a, const struct tree_node *b) {
    return line_place_compare(entry_of(b)->place, entry_of(a)->place);
}

static struct entry *first_entry(const struct line *line) {
    const struct tree_node *node = line->order.root;
    while (node && node->right)
        node = node->right;
    return entry_of(node);
}

static struct entry *last_entry(const struct line *line) {
    const struct tree_node *node = line->order.root;
    while (node && node->left)
        node = node->left;
    return entry_of(node);
}

static struct entry *find_entry(const struct line *line, struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&line->by_key, key);
    return node ? CONTAINER_OF(node, struct entry, by_key) : NULL;
}

static bool is_cut_off(const struct line *line, struct line_place place) {
    return line->cut && line_place_compare(place, line->cut->place) >= 0;
}

static size_t entry_bytes(struct line_place place) {
    return sizeof(struct entry) + place.key.len;
}

/* Takes the entry out of the line, for the caller to own. Its waiters become unplaced. */
static struct entry *take_entry(struct line *line, struct entry *entry) {
    for (struct list_node *link; (link = list_pop_front(&entry->waiters)) != NULL;)
        list_push_back(&line->unplaced, link);
    tree_remove(&line->order, &entry->in_order);
    bytesmap_remove(&line->by_key, entry->place.key);
    ASSERT_CMP(line->lines->bytes, >=, entry_bytes(entry->place)); /* L6 */
    line->lines->bytes -= entry_bytes(entry->place);
    return entry;
}

static void add_entry(struct line *line, struct line_place place) {
    if (is_cut_off(line, place)) return;
    struct entry *entry = memory_zalloc(entry_bytes(place));
    memcpy(entry->bytes, place.key.data, place.key.len);
    entry->place = (struct line_place){place.create_ts, slice_make(entry->bytes, place.key.len)};
    list_init(&entry->waiters);
    tree_insert(&line->order, &entry->in_order);
    bytesmap_put(&line->by_key, &entry->by_key, entry->place.key);
    line->lines->bytes += entry_bytes(place);
    while (line->lines->bytes > line->lines->bytes_max && line->by_key.count > 1) {
        memory_free(line->cut);
        line->cut = take_entry(line, last_entry(line));
    }
}

static void forget_queue(struct line *line) {
    router_watch_free(line->watch);
    line->watch = NULL;
    while (line->order.root)
        memory_free(take_entry(line, entry_of(line->order.root)));
    memory_free(line->cut);
    line->cut = NULL;
    line->through_ts = 0;
}

static void line_free(struct line *line) {
    ASSERT(list_empty(&line->waiters) && list_empty(&line->unplaced)); /* L5 */
    forget_queue(line);
    bytesmap_done(&line->by_key);
    buf_done(&line->start);
    buf_done(&line->end);
    memory_free(line);
}

/* ---- verdicts ---- */

static void read_again(struct line *line) {
    line->state = LINE_UNREAD;
    wake_at(line, now_us(line));
}

static void fail(struct line *line, enum router_code code, struct slice text) {
    LIST_FOR_EACH (link, &line->waiters) {
        struct line_waiter *waiter = CONTAINER_OF(link, struct line_waiter, in_line);
        if (waiter->verdict != LINE_WAITING) continue;
        waiter->code = code;
        buf_assign(&waiter->text, text);
        decide(waiter, LINE_FAILED);
    }
    read_again(line); /* for a call that joins before those have left */
}

static void place_waiter(struct line *line, struct line_waiter *waiter) {
    if (is_cut_off(line, waiter->place)) return;
    if (waiter->place.create_ts > line->through_ts) {
        router_watch_hurry(line->watch, waiter->place.create_ts);
        return;
    }
    struct entry *entry = find_entry(line, waiter->place.key);
    if (entry && entry->place.create_ts == waiter->place.create_ts) {
        list_remove(&waiter->link);
        list_push_back(&entry->waiters, &waiter->link);
    } else {
        decide(waiter, LINE_LOST);
    }
}

static void settle(struct line *line) {
    if (line->state != LINE_WATCHING) return;
    ASSERT(line->watch); /* L4 */
    LIST_FOR_EACH_SAFE (link, &line->unplaced)
        place_waiter(line, waiter_of(link));
    struct entry *first = first_entry(line);
    while (first && !list_empty(&first->waiters))
        decide(waiter_of(first->waiters.next), LINE_FIRST);
    if (!first && line->cut) read_again(line);
}

/* ---- following the queue ---- */

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct line *line = ctx;
    for (const struct range_event *event = events; event < events + count; event++) {
        struct entry *entry = find_entry(line, event->key);
        if (entry && !event->deleted && entry->place.create_ts == event->meta.create_ts) continue;
        if (entry) memory_free(take_entry(line, entry));
        if (!event->deleted)
            add_entry(line, (struct line_place){event->meta.create_ts, event->key});
    }
    settle(line);
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    struct line *line = ctx;
    line->through_ts = version;
    settle(line);
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    if (compacted)
        read_again(ctx);
    else
        fail(ctx, ROUTER_UNAVAILABLE, why);
}

static void on_watch_due(void *ctx, uint64_t at_us) {
    const struct line *line = ctx;
    if (line->state == LINE_WATCHING) wake_at(ctx, at_us);
}

static void follow(struct line *line) {
    static const struct router_watch_events events = {
        .changed = on_changed, .progress = on_progress, .over = on_over, .wake_at = on_watch_due};
    const struct router_interval span = {slice_from_buf(&line->start), slice_from_buf(&line->end)};
    line->watch = router_watch_new(line->router, &span, 1, line->scan_ts, false, &events, line);
    router_watch_narrow(line->watch, SLICE_EMPTY);
    router_watch_set_with_meta(line->watch);
    line->state = LINE_WATCHING;
    line->through_ts = line->scan_ts;
    wake_at(line, now_us(line));
    settle(line);
}

static void scan(struct line *line, struct slice start);

static void scanned(void *ctx, const struct router_reply *reply) {
    struct line *line = ctx;
    ASSERT(line->state == LINE_SCANNING && !line->watch); /* L4 */
    if (list_empty(&line->waiters)) {
        line_free(line);
        return;
    }
    if (reply->code != ROUTER_OK) {
        fail(line, reply->code, etcd_failure_text(reply));
        return;
    }
    if (line->scan_ts == RANGE_AT_NOW) line->scan_ts = reply->as_of;
    for (uint32_t i = 0; i < reply->row_count; i++)
        add_entry(line, (struct line_place){reply->rows[i].meta.create_ts, reply->rows[i].key});
    if (reply->more)
        scan(line, reply->resume);
    else
        follow(line);
}

static void scan(struct line *line, struct slice start) {
    ASSERT(line->state == LINE_SCANNING && !line->watch); /* L4 */
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .deadline_us = now_us(line) + LINE_REQUEST_US,
                                           .read_mode = RANGE_READ_AT,
                                           .at = line->scan_ts,
                                           .is_admitted = true,
                                           .start = start,
                                           .end = slice_from_buf(&line->end),
                                           .with_meta = true,
                                           .keys_only = true,
                                           .row_limit = LINE_PAGE_ROWS};
    router_submit_narrowed(line->router, &request, now_us(line), scanned, line);
}

void line_turn(struct line *line) {
    line->due_us = UINT64_MAX;
    if (line->state == LINE_WATCHING) {
        router_watch_turn(line->watch, now_us(line));
    } else if (line->state == LINE_UNREAD) {
        forget_queue(line);
        line->state = LINE_SCANNING;
        line->scan_ts = RANGE_AT_NOW;
        scan(line, slice_from_buf(&line->start));
    }
}

/* ---- waiters ---- */

static struct line *line_new(struct etcd_lock_lines *lines, struct router *router,
                             struct router_interval span) {
    struct line *line = MEMORY_NEW(struct line);
    *line = (struct line){.lines = lines,
                          .start = buf_from_slice(span.start),
                          .end = buf_from_slice(span.end),
                          .router = router,
                          .order.compare = compare_entries};
    list_init(&line->waiters);
    list_init(&line->unplaced);
    bytesmap_put(&lines->by_start, &line->by_start, slice_from_buf(&line->start));
    return line;
}

void line_join(struct etcd_lock_lines *lines, struct router_interval span,
               struct line_waiter *waiter) {
    struct bytesmap_node *node = bytesmap_get(&lines->by_start, span.start);
    struct line *line = node ? CONTAINER_OF(node, struct line, by_start)
                             : line_new(lines, waiter->caller->router, span);
    ASSERT(!waiter->line && line->router == waiter->caller->router);
    waiter->line = line;
    waiter->verdict = LINE_WAITING;
    list_push_back(&line->waiters, &waiter->in_line);
    list_push_back(&line->unplaced, &waiter->link);
    if (node)
        settle(line);
    else
        read_again(line);
}

const struct line_place *line_place_before(const struct line_waiter *waiter) {
    const struct entry probe = {.place = waiter->place};
    const struct entry *entry = entry_of(tree_lower_bound(&waiter->line->order, &probe.in_order));
    if (entry && line_place_compare(entry->place, waiter->place) == 0)
        entry = entry_of(tree_next(&entry->in_order));
    return entry ? &entry->place : NULL;
}

void line_leave(struct line_waiter *waiter) {
    struct line *line = waiter->line;
    bool was_first = waiter == first_waiter(line);
    waiter->line = NULL;
    list_remove(&waiter->link);
    list_remove(&waiter->in_line);
    if (!list_empty(&line->waiters)) {
        if (was_first && line->due_us != UINT64_MAX) wake_at(line, line->due_us);
        return;
    }
    struct bytesmap *by_start = &line->lines->by_start;
    bytesmap_remove(by_start, slice_from_buf(&line->start));
    if (by_start->count == 0) bytesmap_done(by_start);
    if (line->state != LINE_SCANNING) line_free(line);
}
