/* A survey goes through the phases in their order. One read is under way at most, a pause follows
 * each, and a rest follows the survey. A phase that fails leaves its list partial. */
#include "leases/survey/survey.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "leases/call.h"
#include "leases/survey/tally.h"
#include "router/pager.h"
#include "txn/reserved.h"

#define PAGE_ROWS 256U
#define PHASE_PAGES_MAX 1000U
#define READ_TIMEOUT_US UINT64_C(2000000)
#define POLL_US UINT64_C(2000)
#define PAUSE_FACTOR 4U /* times as long as the read took */
#define PAUSE_US_MAX UINT64_C(1000000)
#define REST_US_MIN UINT64_C(1000000) /* or as long as the survey took */
#define UNREADABLE "a row has an unknown format; upgrade this node"

enum phase { IDLE, HOLDS, LEASES, ENTRIES, ATTACHMENTS, HOLDERS_TIMERS, ENDED };

/* The first bytes of the names of the rows that a phase scans (rows.h, lock/rows.h). */
static const char *const scanned_rows[] = {
    [HOLDS] = "th", [LEASES] = "tl", [ENTRIES] = "qe", [ATTACHMENTS] = "al"};

struct lease_surveyor {
    struct lease_env env;
    struct router_pager pager; /* while idle, its pause is the rest before the next survey */
    enum phase phase;
    uint32_t pages; /* of this phase */
    struct router_cursor cursor;
    struct arena scratch;

    /* The keys of the last page of attachments, which are read at the timestamp of that page. */
    struct lease_tally_holder holders[PAGE_ROWS];
    uint32_t holder_count, holders_read;
    uint64_t holders_ts;
    struct arena holder_keys;

    struct lease_tally *tally; /* NULL while idle */
    struct lease_tally *last;  /* NULL: no survey has ended */
};

static uint64_t now_us(const struct lease_surveyor *surveyor) {
    return surveyor->env.now_us(surveyor->env.ctx);
}

static void next_phase(struct lease_surveyor *surveyor) {
    ASSERT_CMP(surveyor->phase, <, ENDED);
    if (surveyor->phase == ENTRIES) lease_tally_end_line(surveyor->tally);
    surveyor->phase++;
    surveyor->pages = surveyor->holder_count = surveyor->holders_read = 0;
    if (surveyor->phase > ATTACHMENTS) return;
    const char *rows = scanned_rows[surveyor->phase];
    const char behind[] = {rows[0], (char)(rows[1] + 1)};
    router_cursor_open(
        &surveyor->cursor, txn_reserved_key(&surveyor->scratch, slice_from_text(rows)),
        txn_reserved_key(&surveyor->scratch, slice_make(behind, 2)), RANGE_AT_NOW, PAGE_ROWS);
}

static void give_up_phase(struct lease_surveyor *surveyor, const char *why) {
    struct lease_survey *survey = &surveyor->tally->survey;
    struct lease_survey_list *list = &survey->locks;
    if (surveyor->phase == HOLDS) list = &survey->holds;
    if (surveyor->phase == LEASES) list = &survey->leases;
    list->partial = true;
    (void)snprintf(survey->failure, sizeof(survey->failure), "%s", why); /* it may be cut */
    next_phase(surveyor);
}

/* ---- replies ---- */

/* False: the read has failed. The router's text is not passed on, since it may name a key. */
static bool end_read(struct lease_surveyor *surveyor, const struct router_reply *reply) {
    arena_reset(&surveyor->scratch);
    if (reply->code == ROUTER_OK) return true;
    give_up_phase(surveyor, "a range is unavailable or busy, or a row is locked; see the overview");
    return false;
}

static bool take_row(struct lease_surveyor *surveyor, const struct range_row *row, uint64_t ts) {
    if (surveyor->phase == ENTRIES) return lease_tally_entry(surveyor->tally, row, ts);
    if (surveyor->phase != ATTACHMENTS)
        return lease_tally_timer(surveyor->tally, row, ts, &surveyor->scratch);
    struct lease_tally_holder holder;
    if (!lease_tally_may_hold(surveyor->tally, row, &holder)) return true;
    holder.key = arena_copy(&surveyor->holder_keys, holder.key);
    surveyor->holders[surveyor->holder_count++] = holder;
    return true;
}

static void page_came(void *ctx, const struct router_reply *page) {
    struct lease_surveyor *surveyor = ctx;
    if (!end_read(surveyor, page)) return;
    ASSERT_CMP(page->row_count, <=, PAGE_ROWS);
    arena_reset(&surveyor->holder_keys);
    surveyor->holder_count = surveyor->holders_read = 0;
    surveyor->holders_ts = page->as_of;
    for (uint32_t i = 0; i < page->row_count; i++) {
        if (take_row(surveyor, &page->rows[i], page->as_of)) continue;
        give_up_phase(surveyor, UNREADABLE);
        return;
    }
    if (page->more && slice_equal(page->resume, slice_from_buf(&surveyor->cursor.start)))
        give_up_phase(surveyor, "a range answers too slowly, or a row is locked");
    else
        router_cursor_advance(&surveyor->cursor, page);
}

/* An attachment outlives a key that was deleted or written again. */
static void holders_came(void *ctx, const struct router_reply *reply) {
    struct lease_surveyor *surveyor = ctx;
    if (!end_read(surveyor, reply)) return;
    ASSERT_CMP(surveyor->holders_read + reply->row_count, <=, surveyor->holder_count);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct lease_tally_holder *holder = &surveyor->holders[surveyor->holders_read++];
        if (reply->rows[i].version == holder->version)
            lease_tally_holder(surveyor->tally, holder, surveyor->holders_ts);
    }
}

static void timers_came(void *ctx, const struct router_reply *reply) {
    struct lease_surveyor *surveyor = ctx;
    struct lease_survey_list *locks = &surveyor->tally->survey.locks;
    if (!end_read(surveyor, reply)) return;
    ASSERT_CMP(reply->row_count, <=, locks->count);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        if (lease_tally_holders_timer(&locks->items[i], &reply->rows[i], reply->as_of,
                                      &surveyor->scratch))
            continue;
        give_up_phase(surveyor, UNREADABLE);
        return;
    }
    next_phase(surveyor);
}

/* ---- reads ---- */

static void read_page(struct lease_surveyor *surveyor) {
    surveyor->pages++;
    router_pager_submit(&surveyor->pager, router_cursor_request(&surveyor->cursor), page_came);
}

static void read_holders(struct lease_surveyor *surveyor, struct arena *arena) {
    const uint32_t count = surveyor->holder_count - surveyor->holders_read;
    struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, count);
    for (uint32_t i = 0; i < count; i++)
        keys[i] = surveyor->holders[surveyor->holders_read + i].key;
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = surveyor->holders_ts,
                                       .key_count = count,
                                       .keys = keys};
    router_pager_submit(&surveyor->pager, get, holders_came);
}

/* A lock without a holder asks for lease 0, which never exists. */
static void read_timers(struct lease_surveyor *surveyor, struct arena *arena) {
    const struct lease_survey_list *locks = &surveyor->tally->survey.locks;
    if (locks->count == 0) {
        next_phase(surveyor);
        return;
    }
    struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, locks->count);
    for (uint32_t i = 0; i < locks->count; i++) {
        const struct lease_name name = {LEASE_KIND_LEASE, locks->items[i].id};
        keys[i] = lease_row_key(arena, LEASE_ROW_TIMER, name, SLICE_EMPTY);
    }
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = RANGE_AT_NOW,
                                       .key_count = locks->count,
                                       .keys = keys};
    router_pager_submit(&surveyor->pager, get, timers_came);
}

/* ---- life ---- */

static void end_survey(struct lease_surveyor *surveyor) {
    const uint64_t now = now_us(surveyor);
    lease_tally_sort(surveyor->tally);
    memory_free(surveyor->last);
    surveyor->last = surveyor->tally;
    surveyor->tally = NULL;
    surveyor->phase = IDLE;
    surveyor->pager.due_us = now + max_u64(now - surveyor->last->survey.begun_us, REST_US_MIN);
}

static void step(struct lease_surveyor *surveyor) {
    struct arena arena;
    arena_init(&arena, 0);
    if (surveyor->phase == ENDED)
        end_survey(surveyor);
    else if (surveyor->phase == HOLDERS_TIMERS)
        read_timers(surveyor, &arena);
    else if (surveyor->holders_read < surveyor->holder_count)
        read_holders(surveyor, &arena);
    else if (!router_cursor_has_more(&surveyor->cursor))
        next_phase(surveyor);
    else if (surveyor->pages == PHASE_PAGES_MAX)
        give_up_phase(surveyor, "there are too many rows to read them all");
    else
        read_page(surveyor);
    arena_done(&arena);
}

uint64_t lease_surveyor_turn(struct lease_surveyor *surveyor) {
    const struct router_pager *pager = &surveyor->pager;
    const uint64_t now = now_us(surveyor);
    if (surveyor->phase != IDLE && !pager->call && now >= pager->due_us) step(surveyor);
    if (surveyor->phase == IDLE) return UINT64_MAX;
    return pager->call ? now + POLL_US : max_u64(pager->due_us, now + 1);
}

const struct lease_survey *lease_surveyor_ask(struct lease_surveyor *surveyor) {
    if (surveyor->phase == IDLE && now_us(surveyor) >= surveyor->pager.due_us) {
        surveyor->tally = MEMORY_NEW(struct lease_tally);
        surveyor->tally->survey.begun_us = now_us(surveyor);
        next_phase(surveyor);
    }
    return surveyor->last ? &surveyor->last->survey : NULL;
}

struct lease_surveyor *lease_surveyor_new(const struct lease_env *env) {
    struct lease_surveyor *surveyor = MEMORY_NEW(struct lease_surveyor);
    surveyor->env = *env;
    surveyor->pager.config = (struct router_pager_config){.port = lease_env_port(&surveyor->env),
                                                          .ctx = surveyor,
                                                          .timeout_us = READ_TIMEOUT_US,
                                                          .pause_factor = PAUSE_FACTOR,
                                                          .pause_us_max = PAUSE_US_MAX};
    return surveyor;
}

void lease_surveyor_free(struct lease_surveyor *surveyor) {
    if (!surveyor) return;
    router_pager_done(&surveyor->pager);
    router_cursor_done(&surveyor->cursor);
    arena_done(&surveyor->scratch);
    arena_done(&surveyor->holder_keys);
    memory_free(surveyor->tally);
    memory_free(surveyor->last);
    memory_free(surveyor);
}
