#include "layers/backup/feed/ledger_review.h"

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "layers/ledger/rows/marker.h"
#include "layers/ledger/rows/rows.h"
#include "txn/journal/entry.h"

#define READ_TIMEOUT_US UINT64_C(10000000)
/* A feed that is far behind gets a counter's versions apart from their entries. It must not read
 * for each of those, so a batch takes further balances on trust. */
#define BALANCES_MAX 16U

/* A key as of some version. */
struct fact {
    struct bytesmap_node node; /* by the key ‖ that version */
    uint64_t version;          /* of its row; 0: it has none */
    struct slice value;
};

struct backup_review {
    const struct backup_feed_config *config;
    const struct range_event *events;
    enum backup_verdict *verdicts;
    size_t count, judged;
    uint64_t start_ts;
    uint32_t balances; /* that were in doubt */
    struct backup_review_report report;
    struct arena arena, scratch;
    struct bytesmap facts;
    struct buf name;     /* of the fact that was sought last */
    struct slice needed; /* the key that the next event waits for; empty: none */
    uint64_t now_us, retry_us;
    bool is_reading, is_freed;
};

/* ---- facts ---- */

static const struct fact *find_fact(struct backup_review *review, struct slice key, uint64_t at) {
    buf_assign(&review->name, key);
    encode_u64(&review->name, at);
    struct bytesmap_node *node = bytesmap_get(&review->facts, slice_from_buf(&review->name));
    return node ? CONTAINER_OF(node, struct fact, node) : NULL;
}

static void add_fact(struct backup_review *review, struct range_row row, uint64_t at) {
    if (find_fact(review, row.key, at)) return;
    struct fact *fact = arena_alloc(&review->arena, sizeof(*fact));
    *fact = (struct fact){.version = row.version, .value = row.value};
    bytesmap_put(&review->facts, &fact->node,
                 arena_copy(&review->arena, slice_from_buf(&review->name)));
}

static const struct range_event *next_event(const struct backup_review *review) {
    ASSERT_CMP(review->judged, <, review->count);
    return &review->events[review->judged];
}

/* Whether the next event's commit is known to have put this key too. */
static bool is_put_along(struct backup_review *review, struct slice key) {
    const struct fact *fact = find_fact(review, key, next_event(review)->version);
    return fact && fact->version == next_event(review)->version;
}

/* As of the next event. A key that has yet to be read seems absent, and voids the verdict. */
static struct fact need(struct backup_review *review, struct slice key) {
    const struct fact *fact = find_fact(review, key, next_event(review)->version);
    if (!fact && review->needed.len == 0) review->needed = key;
    return fact ? *fact : (struct fact){0};
}

static struct fact need_marker(struct backup_review *review) {
    return need(review, review->config->definition.prefix);
}

/* ---- verdicts ---- */

static bool is_of_repair(struct fact marker) {
    if (marker.version == 0) return false;
    const enum ledger_marker_kind kind = ledger_marker_decode(marker.value).kind;
    return kind == LEDGER_MARKER_REPAIR || kind == LEDGER_MARKER_GO_BACK;
}

static bool removes_entries(struct fact marker) {
    return is_of_repair(marker) || ledger_marker_decode(marker.value).kind == LEDGER_MARKER_DISCARD;
}

/* Of a row that a copy writes. A repair may come after the deletion has been forgotten. A load
 * books new transfers, even under the ids of deleted ones. */
static bool is_copied_back(const struct backup_review *review, struct fact marker) {
    if (ledger_marker_decode(marker.value).kind == LEDGER_MARKER_LOAD) return false;
    return next_event(review)->previous_version > 0 || is_of_repair(marker);
}

/* The journal's pointer stays when an archive is brought back. */
static bool was_archived(struct backup_review *review, struct slice counter,
                         struct txn_journal_name name) {
    const struct fact pointer =
        need(review, txn_journal_key(&review->scratch, counter, TXN_JOURNAL_POINTER));
    struct txn_journal_name opening;
    return txn_journal_name_parse(pointer.value, &opening) && name.version <= opening.version;
}

/* Archiving puts the pointer too. */
static bool is_removed_entry(struct backup_review *review, struct slice counter,
                             struct txn_journal_name name) {
    return name.version > 0 &&
           !is_put_along(review, txn_journal_key(&review->scratch, counter, TXN_JOURNAL_POINTER)) &&
           removes_entries(need_marker(review)) && !was_archived(review, counter, name);
}

/* An import of history puts the counter too. */
static bool is_restored_entry(struct backup_review *review, struct slice counter,
                              struct txn_journal_name name) {
    const struct range_event *event = next_event(review);
    struct txn_journal_entry entry;
    if (name.version == event->version || !txn_journal_value_decode(event->value, &entry) ||
        entry.origin == TXN_JOURNAL_OPENING)
        return false;
    const struct fact marker = need_marker(review);
    if (marker.version > 0) return is_copied_back(review, marker);
    if (is_put_along(review, counter)) return false;
    if (was_archived(review, counter, name)) return true;
    return event->previous_version > 0 && need(review, counter).version != event->version;
}

static bool is_restored_record(struct backup_review *review) {
    const struct range_event *event = next_event(review);
    struct ledger_record record;
    if (!ledger_record_decode(&review->scratch, event->value, event->version, &record) ||
        record.version == event->version)
        return false;
    const struct fact marker = need_marker(review);
    return marker.version > 0 && is_copied_back(review, marker);
}

/* A transfer changes a balance together with an entry, an import with the account's terms, and a
 * copy under its marker. */
static bool is_raw_balance(struct backup_review *review, struct ledger_key key) {
    const struct range_event *event = next_event(review);
    const struct slice entry =
        txn_journal_key(&review->scratch, event->key, (struct txn_journal_name){event->version});
    if (is_put_along(review, entry) || review->balances == BALANCES_MAX) return false;
    key.row = LEDGER_ROW_TERMS;
    const struct slice terms = ledger_key_encode(&review->scratch, &key);
    if (is_put_along(review, terms)) return false;
    const bool is_raw = need(review, entry).version == 0 && need_marker(review).version == 0 &&
                        need(review, terms).version != event->version;
    review->balances += review->needed.len == 0;
    return is_raw;
}

static enum backup_verdict judge(struct backup_review *review) {
    const struct range_event *event = next_event(review);
    struct slice counter = event->key;
    struct txn_journal_name name = {0};
    struct ledger_key key;
    const bool is_entry = txn_journal_key_parse(event->key, &counter, &name);
    if (!ledger_key_decode(&review->scratch, counter, &key)) return BACKUP_VERDICT_USUAL;
    if (!is_entry && (key.row == LEDGER_ROW_AVAILABLE || key.row == LEDGER_ROW_HELD))
        return is_raw_balance(review, key) ? BACKUP_VERDICT_RAW : BACKUP_VERDICT_USUAL;
    if (!is_entry && key.row == LEDGER_ROW_RECORD && !event->deleted)
        return is_restored_record(review) ? BACKUP_VERDICT_RESTORED : BACKUP_VERDICT_USUAL;
    if (!is_entry || key.row != LEDGER_ROW_AVAILABLE) return BACKUP_VERDICT_USUAL;
    if (event->deleted)
        return is_removed_entry(review, counter, name) ? BACKUP_VERDICT_REMOVED
                                                       : BACKUP_VERDICT_USUAL;
    return is_restored_entry(review, counter, name) ? BACKUP_VERDICT_RESTORED
                                                    : BACKUP_VERDICT_USUAL;
}

/* ---- reads ---- */

static void take_failure(struct backup_review *review, const struct router_reply *reply) {
    struct backup_review_report *report = &review->report;
    buf_assign(&report->text, reply->text);
    report->denied = reply->code == ROUTER_DENIED;
    if (report->denied || reply->code == ROUTER_INVALID)
        report->status = reply->reason == REASON_COMPACTED ? STATUS_COMPACTED : STATUS_UNSUPPORTED;
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct backup_review *review = ctx;
    review->is_reading = false;
    if (review->is_freed) {
        backup_review_free(review);
        return;
    }
    if (reply->code != ROUTER_OK) take_failure(review, reply);
    if (reply->code != ROUTER_OK || (reply->row_count == 0 && reply->more)) {
        review->retry_us = review->now_us + review->config->retry_us;
        return;
    }
    struct range_row row = {.key = review->needed};
    if (reply->row_count > 0) {
        row.version = reply->rows->version;
        row.value = arena_copy(&review->arena, reply->rows->value);
    }
    add_fact(review, row, next_event(review)->version);
    buf_clear(&review->report.text);
}

/* A scan, because the permission `backup` allows no get. The feed's hold keeps that version. */
static void read_needed(struct backup_review *review) {
    struct buf end = buf_from_slice(review->needed);
    buf_append_byte(&end, 0);
    const struct router_request scan = {.op = ROUTER_SCAN,
                                        .deadline_us = review->now_us + READ_TIMEOUT_US,
                                        .read_mode = RANGE_READ_AT,
                                        .at = next_event(review)->version,
                                        .start = review->needed,
                                        .end = slice_from_buf(&end)};
    review->is_reading = true;
    router_submit_narrowed(review->config->router, &scan, review->now_us, on_read, review);
    buf_done(&end);
}

/* ---- entry points ---- */

uint64_t backup_review_tick(struct backup_review *review, uint64_t now_us) {
    review->now_us = now_us;
    if (review->is_reading || review->report.status != STATUS_OK) return UINT64_MAX;
    if (now_us < review->retry_us) return review->retry_us;
    for (; review->judged < review->count; review->judged++) {
        arena_reset(&review->scratch);
        review->needed = SLICE_EMPTY;
        review->verdicts[review->judged] =
            next_event(review)->version > review->start_ts ? judge(review) : BACKUP_VERDICT_USUAL;
        if (review->needed.len == 0) continue;
        read_needed(review);
        return review->is_reading ? UINT64_MAX : now_us;
    }
    review->report.verdicts = review->verdicts;
    return now_us;
}

struct backup_review_report *backup_review_report(struct backup_review *review) {
    return &review->report;
}

struct backup_review *backup_review_new(const struct backup_feed_config *config,
                                        const struct backup_feed_batch *batch, uint64_t start_ts) {
    struct backup_review *review = MEMORY_NEW(struct backup_review);
    *review = (struct backup_review){
        .config = config, .events = batch->events, .count = batch->count, .start_ts = start_ts};
    review->verdicts = ARENA_NEW_ARRAY(&review->arena, enum backup_verdict, batch->count + 1);
    for (size_t i = 0; i < batch->count; i++) {
        const struct range_event *event = &batch->events[i];
        const struct range_row row = {
            .key = event->key, .value = event->value, .version = event->version};
        if (!event->deleted && event->version > start_ts) add_fact(review, row, event->version);
    }
    return review;
}

void backup_review_free(struct backup_review *review) {
    if (!review) return;
    review->is_freed = true;
    if (review->is_reading) return; /* the router answers every call */
    bytesmap_done(&review->facts);
    arena_done(&review->arena);
    arena_done(&review->scratch);
    buf_done(&review->name);
    buf_done(&review->report.text);
    memory_free(review);
}
