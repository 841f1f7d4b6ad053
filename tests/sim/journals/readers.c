/* Readers of statements; and others that look at a journal without its counter, so that only the
 * lock's claim to the head holds them up. */
#include "base/memory.h"
#include "storage/mvcc.h"
#include "tests/sim/journals/journals.h"
#include "tests/sim/rules/rules.h"

#define THINK_US 20000U
#define AHEAD_MS_MAX 1500U

static void keep(struct journals *all, const struct journal_sight *sight) {
    MEMORY_RESERVE(all->sights, all->sight_cap, all->sight_count + 1);
    all->sights[all->sight_count++] = *sight;
}

static void end_reading(struct journal_client *reader, bool has_seen) {
    struct sim *sim = reader->all->sim;
    if (has_seen) keep(reader->all, &reader->sight);
    if (!has_seen && reader->sight.page) router_statement_done(reader->sight.page);
    reader->busy = false;
    sim_timer_start(sim, &reader->timer, sim->now_us + sim_around(sim, THINK_US));
}

static void go_on(struct journal_client *reader) {
    sim_timer_start(reader->all->sim, &reader->timer, reader->all->sim->now_us);
}

static void note_row(uint64_t *newest, struct slice key, struct slice value) {
    struct txn_journal_entry entry;
    struct slice counter;
    if (txn_journal_key_parse(key, &counter, &entry.name) &&
        txn_journal_value_decode(value, &entry) && entry.name.version > *newest)
        *newest = entry.name.version;
}

/* ---- statements ---- */

static void on_page(void *ctx, const struct router_reply *reply) {
    struct journal_client *reader = ctx;
    struct sim *sim = reader->all->sim;
    uint64_t pause_us = 0;
    if (reply->code == ROUTER_OK)
        pause_us = router_statement_take(reader->sight.page, reply, SIM_SECOND_US);
    if (reply->code != ROUTER_OK || reader->sight.page->finished)
        end_reading(reader, reply->code == ROUTER_OK);
    else
        sim_timer_start(sim, &reader->timer, sim->now_us + pause_us);
}

void journals_read_page(struct journal_client *reader, uint32_t account,
                        const struct router_statement_request *request) {
    struct router_statement *page = arena_alloc(&reader->all->arena, sizeof(*page));
    ASSERT_CMP(router_statement_init(page, request, &(struct buf){0}), ==, STATUS_OK);
    reader->sight = (struct journal_sight){
        .account = account, .how = "a statement", .page = page, .until = request->until};
    reader->busy = true;
    go_on(reader);
}

static uint64_t some_version(struct journals *all) {
    if (all->write_count == 0 || sim_chance(all->sim, 300)) return 0;
    return all->writes[prng_below(&all->sim->prng, all->write_count)]->version;
}

static void begin_statement(struct journal_client *reader, uint32_t account) {
    struct journals *all = reader->all;
    struct router_statement_request request = {.key = all->keys[account]};
    request.after = some_version(all);
    request.until = some_version(all);
    if (request.until > 0 && sim_chance(all->sim, 150)) /* the cluster may not have reached this */
        request.until = all->told[account] +
                        (prng_between(&all->sim->prng, 1, AHEAD_MS_MAX) << MVCC_TS_COUNTER_BITS);
    if (request.until > 0 && request.after > request.until) request.after = 0;
    request.newest_first = sim_chance(all->sim, 500);
    request.limit = (uint32_t)prng_between(&all->sim->prng, 1, 9);
    request.balance_only = sim_chance(all->sim, 300);
    journals_read_page(reader, account, &request);
}

/* ---- scans and gets ---- */

static void on_rows(void *ctx, const struct router_reply *reply) {
    struct journal_client *reader = ctx;
    struct router_request *scan = &reader->scan;
    for (uint32_t i = 0; reply->code == ROUTER_OK && i < reply->row_count; i++)
        note_row(&reader->sight.newest, scan->op == ROUTER_GET ? *scan->keys : reply->rows[i].key,
                 reply->rows[i].value);
    if (reply->code == ROUTER_OK && scan->op == ROUTER_SCAN && reader->sight.ts == 0)
        reader->sight.ts = reply->as_of;
    if (reply->code != ROUTER_OK || !reply->more || scan->read_mode != RANGE_READ_AT) {
        end_reading(reader, reply->code == ROUTER_OK && !reply->more);
        return;
    }
    *(scan->reverse ? &scan->end : &scan->start) = arena_copy(&reader->all->arena, reply->resume);
    scan->at = reply->as_of;
    go_on(reader);
}

/* From the head to the entry that a writer has heard of last; or of that entry alone. */
static void begin_look(struct journal_client *reader, uint32_t account) {
    struct journals *all = reader->all;
    const struct txn_journal_head head =
        txn_journal_head(&all->arena, all->keys[account], all->told[account]);
    struct slice *entry = arena_alloc(&all->arena, sizeof(*entry));
    *entry = slice_make(head.end.data, head.end.len - 1);
    bool gets = sim_chance(all->sim, 200);
    bool stale = sim_chance(all->sim, 300);
    reader->sight = (struct journal_sight){
        .account = account, .ts = gets ? all->told[account] : 0, .how = gets ? "a get" : "a scan"};
    reader->scan = (struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = entry};
    if (!gets)
        reader->scan =
            (struct router_request){.op = ROUTER_SCAN,
                                    .read_mode = stale ? RANGE_READ_STALE : RANGE_READ_AT,
                                    .at = stale ? 0 : RANGE_AT_NOW,
                                    .start = head.names,
                                    .end = head.end};
    if (!gets) reader->scan.reverse = sim_chance(all->sim, 500);
    if (!gets && stale) reader->sight.newest = all->told[account] - (all->told[account] > 0);
    reader->busy = true;
    go_on(reader);
}

void journals_read(struct sim *sim, struct sim_timer *timer) {
    struct journal_client *reader = CONTAINER_OF(timer, struct journal_client, timer);
    uint32_t account = (uint32_t)prng_below(&sim->prng, JOURNAL_ACCOUNTS);
    if (reader->busy && reader->sight.page)
        journals_submit(reader, router_statement_next(reader->sight.page), on_page);
    else if (reader->busy)
        journals_submit(reader, reader->scan, on_rows);
    else if (!reader->all->stopping && sim_chance(sim, 300))
        begin_statement(reader, account);
    else if (!reader->all->stopping)
        begin_look(reader, account);
}

/* ---- watches ---- */

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct journal_follower *follower = ctx;
    for (uint32_t i = 0; i < count; i++)
        note_row(&follower->newest, events[i].key, events[i].value);
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    struct journal_follower *follower = ctx;
    if (follower->progress == 0) follower->newest = version; /* it has begun there */
    follower->progress = version;
    keep(follower->all, &(struct journal_sight){.account = follower->account,
                                                .ts = version,
                                                .how = "a watch",
                                                .newest = follower->newest});
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct journal_follower *follower = ctx;
    follower->progress = 0;
    follower->due_us = 0;
    follower->is_over = true;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct journal_follower *follower = ctx;
    follower->due_us = at_us;
}

static void stop(struct sim_guest *guest) {
    struct journal_follower *follower = CONTAINER_OF(guest, struct journal_follower, guest);
    if (follower->watch) router_watch_free(follower->watch);
    follower->watch = NULL;
    follower->is_over = false;
}

static uint64_t turn(struct sim_guest *guest, uint64_t host_us) {
    static const struct router_watch_events events = {
        .changed = on_changed, .progress = on_progress, .over = on_over, .wake_at = on_wake_at};
    struct journal_follower *follower = CONTAINER_OF(guest, struct journal_follower, guest);
    if (follower->is_over) stop(guest);
    if (!follower->watch) {
        const struct txn_journal_head whole =
            txn_journal_head(&follower->all->arena, follower->all->keys[follower->account], 0);
        uint64_t after = follower->progress > 0 ? follower->progress : RANGE_WATCH_FROM_NOW;
        follower->watch = router_watch_new(follower->router->router,
                                           &(struct router_interval){whole.names, whole.end}, 1,
                                           after, false, &events, follower);
        router_watch_narrow(follower->watch, SLICE_EMPTY);
        follower->due_us = 0;
    }
    if (host_us >= follower->due_us) {
        follower->due_us = UINT64_MAX;
        router_watch_turn(follower->watch, host_us);
    }
    return follower->due_us;
}

void journals_follow(struct journal_follower *follower) {
    follower->guest = (struct sim_guest){turn, stop};
    follower->router->guest = &follower->guest;
}
