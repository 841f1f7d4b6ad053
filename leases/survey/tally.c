#include "leases/survey/tally.h"

#include <stdlib.h>

#include "base/numbers.h"
#include "leases/rows.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

/* Within each class, urgency is a time in ms, which has fewer than 48 bits. */
#define URGENCY_WAITED_FOR (INT64_C(1) << 50)
#define URGENCY_STUCK (INT64_C(1) << 60)

static uint64_t age_ms(uint64_t version, uint64_t ts) {
    return ts > version ? (ts - version) >> MVCC_TS_COUNTER_BITS : 0;
}

static void keep_text(struct lease_survey_text *text, struct slice bytes) {
    text->len = (uint32_t)min_u64(bytes.len, sizeof(text->bytes));
    if (text->len > 0) memcpy(text->bytes, bytes.data, text->len);
}

/* Returns a zeroed item, which may displace the least urgent one. NULL: all are more urgent. */
static struct lease_survey_item *admit(struct lease_survey_list *list, int64_t urgency) {
    struct lease_survey_item *item = &list->items[0];
    if (list->count < LEASE_SURVEY_LISTED_MAX) {
        item = &list->items[list->count++];
    } else {
        for (uint32_t i = 1; i < list->count; i++)
            if (list->items[i].urgency < item->urgency) item = &list->items[i];
        if (item->urgency >= urgency) return NULL;
    }
    memset(item, 0, sizeof(*item));
    item->urgency = urgency;
    return item;
}

/* ---- timers ---- */

static int64_t left_ms(const struct lease_timer *timer, uint64_t version, uint64_t ts) {
    const int64_t age = (int64_t)age_ms(version, ts);
    return timer->closed ? -age - 1 : (int64_t)timer->ttl_ms - age;
}

static void keep_timer(struct lease_survey_item *item, const struct lease_timer *timer,
                       int64_t left) {
    item->has_timer = true;
    item->timer = (struct lease_survey_timer){timer->ttl_ms, left, timer->closed, timer->refusal};
    keep_text(&item->timer.owner, timer->owner);
}

bool lease_tally_timer(struct lease_tally *tally, const struct range_row *row, uint64_t ts,
                       struct arena *scratch) {
    struct lease_name name;
    struct slice suffix;
    struct lease_timer timer;
    if (!lease_row_parse(row->key, &name, &suffix) ||
        !lease_timer_decode(row->value, scratch, &timer))
        return false;
    const bool is_hold = name.kind == LEASE_KIND_HOLD, refused = is_hold && timer.closed;
    struct lease_survey_list *list = is_hold ? &tally->survey.holds : &tally->survey.leases;
    const int64_t left = left_ms(&timer, row->version, ts);
    list->total++;
    list->overdue += left < 0 && !refused;
    tally->survey.refused_holds += refused;
    struct lease_survey_item *item = admit(list, (refused ? URGENCY_STUCK : 0) - left);
    if (!item) return true;
    item->id = name.id;
    keep_timer(item, &timer, left);
    item->hold.add_count = timer.add_count;
    item->hold.step_count = timer.step_count;
    for (uint32_t i = 0; i < timer.add_count && i < LEASE_SURVEY_AMOUNTS_MAX; i++) {
        keep_text(&item->hold.amounts[i].key, timer.adds[i].key);
        item->hold.amounts[i].give_back = timer.adds[i].delta;
    }
    return true;
}

/* ---- locks ---- */

void lease_tally_end_line(struct lease_tally *tally) {
    if (tally->line.lock.waiters == 0) return;
    struct lease_survey_item *item =
        admit(&tally->survey.locks, URGENCY_WAITED_FOR + (int64_t)tally->line.lock.waited_ms);
    if (item) item->lock = tally->line.lock;
    tally->line_count = tally->survey.locks.count;
    tally->line.lock.waiters = 0;
}

bool lease_tally_entry(struct lease_tally *tally, const struct range_row *row, uint64_t ts) {
    struct lock_ticket ticket;
    if (!lock_entry_parse(row->key, &ticket)) return false;
    const uint8_t *line = row->key.data + row->key.len - LOCK_TICKET_BYTES - LOCK_LINE_BYTES;
    if (memcmp(line, tally->line.lock.line, LOCK_LINE_BYTES) != 0) lease_tally_end_line(tally);
    if (tally->line.lock.waiters++ == 0) {
        memcpy(tally->line.lock.line, line, LOCK_LINE_BYTES);
        tally->line.lock.waited_ms = age_ms(row->version, ts);
    }
    tally->survey.lock_waiters++;
    return true;
}

/* NULL: the key has no line among those that are listed. Lines come first, and stay there. */
static struct lease_survey_item *line_of(struct lease_tally *tally, struct slice key) {
    if (tally->line_count == 0) return NULL;
    const struct lock_waiter waiter = lock_waiter_make(&(struct lease_lock_request){.key = key});
    for (uint32_t i = 0; i < tally->line_count; i++) {
        struct lease_survey_item *item = &tally->survey.locks.items[i];
        if (memcmp(item->lock.line, waiter.line, LOCK_LINE_BYTES) == 0) return item;
    }
    return NULL;
}

/* A client that races for a lock makes a plain put, so only a line tells that its key is a lock. */
bool lease_tally_may_hold(struct lease_tally *tally, const struct range_row *attachment,
                          struct lease_tally_holder *ret_holder) {
    struct lease_name name;
    struct slice key;
    if (!lease_row_parse(attachment->key, &name, &key) || key.len == 0 || txn_key_is_reserved(key))
        return false;
    if (attachment->value.len != LOCK_WAITER_BYTES && !line_of(tally, key)) return false;
    *ret_holder = (struct lease_tally_holder){key, name.id, attachment->version};
    return true;
}

void lease_tally_holder(struct lease_tally *tally, const struct lease_tally_holder *holder,
                        uint64_t ts) {
    const uint64_t held_ms = age_ms(holder->version, ts);
    struct lease_survey_item *item = line_of(tally, holder->key);
    tally->survey.locks.total++;
    if (!item) item = admit(&tally->survey.locks, (int64_t)held_ms);
    if (!item) return;
    item->id = holder->lease;
    keep_text(&item->lock.key, holder->key);
    item->lock.token = holder->version;
    item->lock.held_ms = held_ms;
}

bool lease_tally_holders_timer(struct lease_survey_item *lock, const struct range_row *row,
                               uint64_t ts, struct arena *scratch) {
    struct lease_timer timer;
    if (row->version == 0) return true;
    if (!lease_timer_decode(row->value, scratch, &timer)) return false;
    keep_timer(lock, &timer, left_ms(&timer, row->version, ts));
    if (lock->timer.left_ms < 0) lock->urgency += URGENCY_STUCK;
    return true;
}

/* ---- the end ---- */

static int most_urgent_first(const void *left, const void *right) {
    const struct lease_survey_item *a = left, *b = right;
    if (a->urgency != b->urgency) return a->urgency < b->urgency ? 1 : -1;
    return (a->id > b->id) - (a->id < b->id);
}

void lease_tally_sort(struct lease_tally *tally) {
    struct lease_survey_list *lists[] = {&tally->survey.leases, &tally->survey.locks,
                                         &tally->survey.holds};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        qsort(lists[i]->items, lists[i]->count, sizeof(lists[i]->items[0]), most_urgent_first);
}
