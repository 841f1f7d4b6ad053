/* The phases of a page, through which `advance` goes:
 *
 *   COUNTER  reads the counter and the pointer to the opening entry, which fixes the snapshot
 *   PAGE     scans the page's entries, and the neighbour `beyond` them
 *   BACK     scans the other way, for the neighbour `back`; left out if nothing needs that
 *
 * 1. The phase only rises, unless the pointer proves wrong, which it does once at most. A finished
 *    statement takes no further answer.
 * 2. After COUNTER, `after` <= `until` <= `as_of`.
 * 3. A page has at most `limit` entries. A scan ends with the first neighbour that it finds.
 * 4. All pauses together last at most ROUTER_STATEMENT_WAIT_US_MAX. */
#include "router/statement.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/numbers.h"
#include "storage/mvcc.h"

/* A wait leaves so much time for the reads that follow it, or half of what there is. */
#define READS_US 500000U
#define PAUSE_US_MIN UINT64_C(1000)
#define FIRST_SCAN_ENTRIES 8U
#define SCAN_GROWTH 4U

/* ---- the request ---- */

/* A cursor is an entry's name, and a tag that ties it to its key and direction. */
#define CURSOR_BYTES (TXN_JOURNAL_NAME_BYTES + 4)

static struct slice cursor_of(struct router_statement *statement, struct txn_journal_name name) {
    const struct router_statement_request *request = &statement->request;
    uint8_t *text = arena_alloc(&statement->arena, CURSOR_BYTES + 1);
    uint16_t tag = (uint16_t)(checksum64(request->key) + request->newest_first);
    txn_journal_name_format(name, text);
    int tag_len = snprintf((char *)text + TXN_JOURNAL_NAME_BYTES, 5, "%04x", tag);
    ASSERT_CMP(tag_len, ==, 4);
    return slice_make(text, CURSOR_BYTES);
}

static bool resume(struct router_statement *statement, struct slice cursor) {
    return cursor.len == CURSOR_BYTES &&
           txn_journal_name_parse(slice_make(cursor.data, TXN_JOURNAL_NAME_BYTES),
                                  &statement->resumed) &&
           slice_equal(cursor, cursor_of(statement, statement->resumed));
}

/* Of this century, in seconds or in fractions of them. As a version it would be before or behind
 * all entries. A version that was made from a time begins or ends a millisecond. */
static bool is_unix_time(uint64_t moment) {
    const uint64_t counter_mask = (UINT64_C(1) << MVCC_TS_COUNTER_BITS) - 1;
    if (((moment + 1) & counter_mask) <= 1) return false;
    for (uint64_t per_second = 1; per_second <= 1000000000; per_second *= 1000)
        if (moment / per_second >= 946684800 && moment / per_second < 4102444800) return true;
    return false;
}

static enum status check(struct router_statement *statement, struct buf *error) {
    const struct router_statement_request *request = &statement->request;
    if (request->key.len == 0 || request->key.len > TXN_JOURNAL_COUNTER_BYTES_MAX)
        buf_printf(error, "the key has %zu bytes; one with a journal has 1 to %u", request->key.len,
                   TXN_JOURNAL_COUNTER_BYTES_MAX);
    else if (request->limit > ROUTER_STATEMENT_ENTRIES_MAX)
        buf_printf(error, "a page of a statement has at most %u entries; go on with its cursor",
                   ROUTER_STATEMENT_ENTRIES_MAX);
    else if (is_unix_time(request->after) || is_unix_time(request->until))
        buf_printf(error, "the moment looks like a Unix time; give a date and time, or a version, "
                          "which is the milliseconds since 1970 times 2^18");
    else if (request->until > 0 && request->after > request->until)
        buf_printf(error, "the statement ends before it begins");
    else if (request->cursor.len > 0 && !resume(statement, request->cursor))
        buf_printf(error, "the cursor is not from a statement of this key in this direction");
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

enum status router_statement_init(struct router_statement *statement,
                                  const struct router_statement_request *request,
                                  struct buf *error) {
    *statement = (struct router_statement){.request = *request};
    enum status status = check(statement, error);
    if (status != STATUS_OK) return status;
    struct router_statement_request *own = &statement->request;
    own->key = arena_copy(&statement->arena, request->key);
    statement->keys[0] = own->key;
    statement->keys[1] = txn_journal_key(&statement->arena, own->key, TXN_JOURNAL_POINTER);
    own->cursor = arena_copy(&statement->arena, request->cursor);
    if (own->limit == 0) own->limit = ROUTER_STATEMENT_ENTRIES_DEFAULT;
    if (own->balance_only) own->limit = 0;
    if (own->until == RANGE_AT_NOW) own->until = 0;
    own->newest_first |= own->balance_only;
    statement->entries =
        ARENA_NEW_ARRAY(&statement->arena, struct router_statement_entry, own->limit + 1);
    return STATUS_OK;
}

void router_statement_done(struct router_statement *statement) {
    arena_done(&statement->arena);
}

/* ---- gaps ---- */

/* What an entry, or the counter's row, says about the counter before it. */
struct before {
    uint64_t version;
    bool is_number;
    txn_amount number;
    uint32_t position; /* its own, so as many entries of its version precede it */
};

static struct before before_entry(const struct txn_journal_entry *entry) {
    return (struct before){entry->previous, true, entry->sum - entry->delta, entry->name.position};
}

static struct before before_now(const struct range_row *counter) {
    struct before now = {.version = counter->version};
    now.is_number = counter->version == 0 || txn_amount_parse(counter->value, &now.number);
    return now;
}

static bool has_gap(const struct txn_journal_entry *older, struct before next) {
    if (!older) return next.version != 0 || next.number != 0;
    if (next.position > 0 && next.position != older->name.position + 1) return true;
    /* Behind an entry that was moved, the counter may have the version of the move. */
    if (older->origin == TXN_JOURNAL_ADDED && next.version != older->name.version) return true;
    return !next.is_number || next.number != older->sum;
}

static struct router_balance balance_between(const struct router_statement *statement,
                                             const struct txn_journal_entry *older,
                                             const struct txn_journal_entry *newer) {
    const struct before next = newer ? before_entry(newer) : before_now(&statement->counter);
    uint64_t at = statement->request.until;
    /* Nothing tells when a counter without a version was deleted. */
    bool held_since = next.version > 0 ? next.version <= at : at == statement->as_of;
    if (newer && newer->origin == TXN_JOURNAL_OPENING)
        return (struct router_balance){.archived = true, .at = at};
    if (!older && !newer && statement->counter.version == 0)
        return (struct router_balance){.exact = true, .missing = true, .at = at};
    if (!has_gap(older, next))
        return (struct router_balance){.sum = next.number, .exact = true, .at = at};
    if (held_since && next.is_number)
        return (struct router_balance){.sum = next.number, .gap = true, .exact = true, .at = at};
    return (struct router_balance){.sum = older ? older->sum : 0, .gap = true, .at = at};
}

/* ---- the end ---- */

static bool is_wanted(const struct router_statement *statement,
                      const struct txn_journal_entry *entry) {
    if (!entry || entry->name.version <= statement->request.after) return false;
    return entry->name.version <= statement->request.until ||
           (statement->is_overtaken && statement->request.newest_first);
}

/* In the page's order; -1 and `count` are its neighbours. */
static const struct txn_journal_entry *entry_at(const struct router_statement *statement,
                                                int64_t index) {
    if (index < 0) return statement->back;
    return index < statement->count ? &statement->entries[index].entry : statement->beyond;
}

static void finish(struct router_statement *statement) {
    ASSERT_CMP(statement->request.after, <=, statement->request.until); /* invariant 2 */
    ASSERT_CMP(statement->request.until, <=, statement->as_of);
    ASSERT_CMP(statement->count, <=, statement->request.limit); /* invariant 3 */
    bool newest_first = statement->request.newest_first;
    bool more = statement->count > 0 && is_wanted(statement, statement->beyond);
    int64_t older = newest_first ? 1 : -1;
    for (int64_t i = 0; i < statement->count; i++)
        statement->entries[i].gap =
            has_gap(entry_at(statement, i + older), before_entry(entry_at(statement, i)));
    if (statement->is_overtaken && statement->count > 0) statement->entries[0].gap = true;
    if (more)
        statement->cursor =
            cursor_of(statement, statement->entries[statement->count - 1].entry.name);
    int64_t newest = newest_first ? 0 : (int64_t)statement->count - 1;
    statement->has_closing = newest_first ? statement->request.cursor.len == 0 : !more;
    if (statement->has_closing)
        statement->closing = balance_between(statement, entry_at(statement, newest),
                                             entry_at(statement, newest - older));
    if (statement->ends_early) statement->closing.exact = false;
    statement->finished = true;
}

/* ---- the reads ---- */

static bool scans_older(const struct router_statement *statement) {
    return statement->request.newest_first == (statement->phase == STATEMENT_PAGE);
}

/* Where the journal goes on beyond the period, scans begin small and grow. So what they read in
 * vain depends on the period, and not on the history. */
static uint32_t entries_to_scan(const struct router_statement *statement) {
    const struct router_statement_request *request = &statement->request;
    const uint32_t left = request->limit - statement->count;
    const bool may_go_on =
        request->newest_first ? request->after > 0 : request->until < statement->counter.version;
    if (statement->phase != STATEMENT_PAGE) return 0;
    if (!may_go_on || request->cursor.len > 0) return left;
    return (uint32_t)min_u64(left, FIRST_SCAN_ENTRIES + SCAN_GROWTH * statement->count);
}

struct router_request router_statement_next(const struct router_statement *statement) {
    ASSERT(!statement->finished);
    if (statement->phase == STATEMENT_COUNTER)
        return (struct router_request){.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = RANGE_AT_NOW,
                                       .key_count = 2,
                                       .keys = statement->keys};
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = statement->as_of,
                                   .is_admitted = true,
                                   .start = statement->start,
                                   .end = statement->end,
                                   .reverse = !scans_older(statement),
                                   .row_limit = 1 + entries_to_scan(statement)};
}

/* Newest first, the newer neighbour serves only the closing balance. */
static bool needs_back(const struct router_statement *statement) {
    return !statement->request.newest_first || statement->request.cursor.len == 0;
}

/* Begins the next phase that has anything to scan. */
static void advance(struct router_statement *statement) {
    do {
        if (statement->phase == STATEMENT_BACK ||
            (statement->phase == STATEMENT_PAGE && !needs_back(statement))) {
            finish(statement);
            return;
        }
        statement->phase = statement->phase == STATEMENT_COUNTER ? STATEMENT_PAGE : STATEMENT_BACK;
        statement->start = scans_older(statement) ? statement->edge : statement->top;
        statement->end = scans_older(statement) ? statement->bottom : statement->edge;
    } while (slice_compare(statement->start, statement->end) >= 0);
}

/* The entries up to that version lie from this key on. */
static struct slice key_of_version(struct router_statement *statement, uint64_t version) {
    return txn_journal_key(&statement->arena, statement->request.key,
                           (struct txn_journal_name){version, TXN_JOURNAL_POSITION_MAX});
}

static struct slice edge_of_page(struct router_statement *statement) {
    const struct router_statement_request *request = &statement->request;
    const struct slice newest = key_of_version(statement, request->until);
    const struct slice oldest = key_of_version(statement, request->after);
    if (request->cursor.len == 0) return request->newest_first ? newest : oldest;
    struct slice edge = txn_journal_key(&statement->arena, request->key, statement->resumed);
    edge.len += request->newest_first;
    if (slice_compare(edge, newest) < 0) return newest;
    return slice_compare(edge, oldest) > 0 ? oldest : edge;
}

/* The journal ends with its opening entry. */
static void find_bounds(struct router_statement *statement) {
    statement->top = key_of_version(statement, statement->as_of);
    statement->bottom = key_of_version(statement, 0);
    statement->edge = edge_of_page(statement);
    statement->is_overtaken = false;
    if (statement->opening.version == 0) return;
    const struct slice opening =
        txn_journal_key(&statement->arena, statement->request.key, statement->opening);
    statement->bottom = slice_make(opening.data, opening.len + 1);
    if (slice_compare(statement->edge, statement->bottom) < 0) return;
    statement->is_overtaken = statement->request.cursor.len > 0;
    statement->edge =
        statement->is_overtaken && statement->request.newest_first ? opening : statement->bottom;
}

/* How long to wait for the cluster to reach `until`; 0: it has, or would not in time. The least
 * pause doubles, so a standby that stands still is asked only a few times. Later pages do not wait
 * again. */
static uint64_t pause_for_until_us(const struct router_statement *statement, uint64_t as_of,
                                   uint64_t left_us) {
    const struct router_statement_request *request = &statement->request;
    if (request->until <= as_of || request->cursor.len > 0) return 0;
    uint64_t ahead_ms = (request->until >> MVCC_TS_COUNTER_BITS) - (as_of >> MVCC_TS_COUNTER_BITS);
    uint64_t needed_us = (ahead_ms + 1) * 1000;
    uint64_t allowed_us = min_u64(ROUTER_STATEMENT_WAIT_US_MAX - statement->waited_us,
                                  left_us - min_u64(left_us / 2, READS_US));
    if (needed_us > allowed_us) return 0;
    return min_u64(max_u64(needed_us, PAUSE_US_MIN << statement->pauses), allowed_us);
}

static void take_counter(struct router_statement *statement, const struct router_reply *reply) {
    struct router_statement_request *request = &statement->request;
    struct slice value = reply->rows->value;
    value.len = min_u64(value.len, TXN_AMOUNT_TEXT_BYTES_MAX + 1); /* a longer one is no number */
    statement->counter = (struct range_row){.value = arena_copy(&statement->arena, value),
                                            .version = reply->rows->version};
    statement->as_of = reply->as_of;
    statement->ends_early = request->until > reply->as_of;
    request->until = request->until > 0 ? min_u64(request->until, reply->as_of) : reply->as_of;
    request->after = min_u64(request->after, request->until);
    if (reply->row_count < 2 ||
        !txn_journal_name_parse(reply->rows[1].value, &statement->opening) ||
        statement->opening.version > reply->as_of)
        statement->opening = (struct txn_journal_name){0};
    find_bounds(statement);
}

static bool is_opening(const struct router_statement *statement, const struct range_row *row) {
    struct txn_journal_entry entry;
    return slice_equal(row->key, slice_make(statement->bottom.data, statement->bottom.len - 1)) &&
           txn_journal_value_decode(row->value, &entry) && entry.origin == TXN_JOURNAL_OPENING;
}

/* False: the scan has passed the place that the pointer names, and no opening entry lies there.
 * Archived entries that are imported again overwrite that entry, but leave the pointer. */
static bool check_pointer(struct router_statement *statement, const struct router_reply *reply) {
    if (statement->opening.version == 0 || !slice_equal(statement->end, statement->bottom))
        return true;
    const bool is_forward = scans_older(statement);
    if (reply->row_count > 0 &&
        is_opening(statement, &reply->rows[is_forward ? reply->row_count - 1 : 0]))
        statement->has_met_opening = true;
    const bool has_passed =
        !reply->more || (!is_forward && slice_compare(reply->resume, statement->bottom) < 0);
    return statement->has_met_opening || !has_passed;
}

static void begin_without_pointer(struct router_statement *statement) {
    statement->opening = (struct txn_journal_name){0};
    statement->phase = STATEMENT_COUNTER;
    statement->count = 0;
    statement->beyond = statement->back = NULL;
    find_bounds(statement);
    advance(statement);
}

/* Keeps a row as an entry of the page or as its neighbour. A row that is no entry is passed over.
 * False: the phase has all that it needs. */
static bool take_row(struct router_statement *statement, const struct range_row *row) {
    struct txn_journal_entry entry;
    struct slice counter;
    if (!txn_journal_key_parse(row->key, &counter, &entry.name) ||
        counter.len != statement->request.key.len || !txn_journal_value_decode(row->value, &entry))
        return true;
    if (statement->phase == STATEMENT_PAGE && statement->count < statement->request.limit &&
        is_wanted(statement, &entry)) {
        entry.note = arena_copy(&statement->arena, entry.note);
        statement->entries[statement->count++] = (struct router_statement_entry){
            .entry = entry,
            .row_version = row->version,
            .rewritten = entry.origin == TXN_JOURNAL_ADDED && row->version != entry.name.version};
        return true;
    }
    struct txn_journal_entry *neighbour = arena_alloc(&statement->arena, sizeof(*neighbour));
    *neighbour = entry;
    neighbour->note = SLICE_EMPTY;
    if (statement->phase == STATEMENT_PAGE) {
        ASSERT(!statement->beyond); /* invariant 3 */
        statement->beyond = neighbour;
    } else {
        ASSERT(!statement->back);
        statement->back = neighbour;
    }
    return false;
}

/* False: the phase is over. */
static bool take_rows(struct router_statement *statement, const struct router_reply *reply) {
    for (uint32_t i = 0; i < reply->row_count; i++)
        if (!take_row(statement, &reply->rows[i])) return false;
    if (!reply->more) return false;
    const struct slice rest = arena_copy(&statement->arena, reply->resume);
    if (scans_older(statement))
        statement->start = rest;
    else
        statement->end = rest;
    return true;
}

uint64_t router_statement_take(struct router_statement *statement, const struct router_reply *reply,
                               uint64_t left_us) {
    ASSERT_CMP(reply->code, ==, ROUTER_OK);
    ASSERT(!statement->finished); /* invariant 1 */
    if (statement->phase != STATEMENT_COUNTER) {
        if (!check_pointer(statement, reply))
            begin_without_pointer(statement);
        else if (!take_rows(statement, reply))
            advance(statement);
        return 0;
    }
    uint64_t pause_us = pause_for_until_us(statement, reply->as_of, left_us);
    if (pause_us > 0) {
        statement->pauses++;
        statement->waited_us += pause_us;
        ASSERT_CMP(statement->waited_us, <=, ROUTER_STATEMENT_WAIT_US_MAX); /* invariant 4 */
        return pause_us;
    }
    take_counter(statement, reply);
    advance(statement);
    return 0;
}
