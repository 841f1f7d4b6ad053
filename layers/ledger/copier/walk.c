#include "layers/ledger/copier/walk.h"

#include "base/numbers.h"

#define TURN_ROWS_MAX 4096U

void ledger_walk_begin(struct ledger_walk *walk, const struct ledger_claim *claim,
                       struct router_cursor *cursor, struct ledger_overlay overlay) {
    const struct ledger_source *source = &claim->link->config.source;
    ledger_walk_done(walk);
    *walk = (struct ledger_walk){
        .claim = claim, .cursor = cursor, .overlay = overlay, .source_read = LEDGER_READ_WAIT};
    source->rewind(source->ctx, claim->ledger);
}

/* A pause stays behind at the source. */
static void admit_source_row(struct ledger_walk *walk, struct buf *error) {
    const struct ledger_copy_row *row = &walk->source_row;
    const struct ledger_claim *claim = walk->claim;
    if (!slice_has_prefix(row->key, claim->span.start) ||
        slice_compare(row->key, slice_from_buf(&walk->last_key)) <= 0) {
        buf_printf(error, "the source's rows of the ledger %.*s are out of order",
                   LEDGER_SLICE(claim->ledger));
    } else if (row->key.len > claim->span.start.len) {
        walk->rows++;
        walk->checksum = checksum64_seeded(row->key, walk->checksum + row->version);
        if (claim->link->config.task == LEDGER_TASK_LOAD)
            walk->checksum = checksum64_seeded(row->value, walk->checksum);
        walk->newest_moment = max_u64(walk->newest_moment, ledger_copy_moment(row));
        walk->source_read = LEDGER_READ_ROW;
        claim->link->report.rows_read++;
    } else if (!ledger_marker_leaves_whole(ledger_marker_decode(row->value).kind)) {
        buf_printf(error,
                   "at the source's moment, the ledger %.*s was half copied, repaired or dropped; "
                   "choose another moment",
                   LEDGER_SLICE(claim->ledger));
    }
    buf_assign(&walk->last_key, row->key);
}

static bool peek_source(struct ledger_walk *walk) {
    struct ledger_link *link = walk->claim->link;
    const struct ledger_source *source = &link->config.source;
    while (walk->source_read == LEDGER_READ_WAIT && !link->report.error) {
        struct buf error = {0};
        const enum ledger_read read = source->next(source->ctx, &error, &walk->source_row);
        if (read == LEDGER_READ_WAIT) return false;
        if (read == LEDGER_READ_END) walk->source_read = read;
        if (read == LEDGER_READ_ROW) admit_source_row(walk, &error);
        if (read == LEDGER_READ_FAILED || error.len > 0)
            ledger_link_fail(link, slice_from_buf(&error));
        buf_done(&error);
    }
    return !link->report.error;
}

/* An empty key is none. */
static struct slice lower_key(struct slice a, struct slice b) {
    return a.len > 0 && slice_compare(a, b) < 0 ? a : b;
}

static void take_wanted(struct ledger_walk *walk, struct ledger_pair *pair) {
    struct ledger_overlay *overlay = &walk->overlay;
    if (walk->source_read == LEDGER_READ_ROW && slice_equal(walk->source_row.key, pair->bytes)) {
        walk->wanted = walk->source_row;
        walk->wanted.value = ledger_copy_value(&walk->scratch, &walk->wanted, walk->claim->stamp);
        walk->source_read = LEDGER_READ_WAIT;
        pair->wanted = &walk->wanted;
    }
    for (; overlay->count > 0 && slice_equal(overlay->rows->key, pair->bytes); overlay->count--)
        pair->wanted = overlay->rows++;
}

static void decode_key(struct ledger_pair *pair) {
    struct slice counter = pair->bytes;
    pair->is_entry = txn_journal_key_parse(pair->bytes, &counter, &pair->name);
    pair->is_foreign =
        !ledger_key_decode(pair->scratch, pair->is_entry ? counter : pair->bytes, &pair->key) ||
        (pair->is_entry && pair->key.row != LEDGER_ROW_AVAILABLE &&
         pair->key.row != LEDGER_ROW_HELD);
}

enum ledger_read ledger_walk_next(struct ledger_walk *walk, struct ledger_pair *ret_pair) {
    struct ledger_link *link = walk->claim->link;
    struct ledger_pair pair = {.scratch = &walk->scratch};
    const struct range_row *present;
    if (++walk->turn_rows == TURN_ROWS_MAX) {
        walk->turn_rows = 0;
        link->report.due_us = link->config.port.now_us(link->config.port.ctx);
        return LEDGER_READ_WAIT;
    }
    if (!peek_source(walk) || !router_cursor_peek(walk->cursor, &link->pager, &present))
        return LEDGER_READ_WAIT;
    if (walk->source_read == LEDGER_READ_ROW) pair.bytes = walk->source_row.key;
    if (walk->overlay.count > 0) pair.bytes = lower_key(pair.bytes, walk->overlay.rows->key);
    if (present) pair.bytes = lower_key(pair.bytes, present->key);
    if (pair.bytes.len == 0) return LEDGER_READ_END;
    if (present && slice_equal(present->key, pair.bytes)) {
        pair.present = present;
        walk->cursor->taken++;
    }
    arena_reset(&walk->scratch);
    take_wanted(walk, &pair);
    decode_key(&pair);
    *ret_pair = pair;
    return LEDGER_READ_ROW;
}

void ledger_walk_done(struct ledger_walk *walk) {
    buf_done(&walk->last_key);
    arena_done(&walk->scratch);
}
