#include "txn/journal/journal.h"

#include "txn/journal/account.h"
#include "txn/journal/entry.h"

struct txn_staged_entry {
    txn_amount delta, sum;
    struct slice note;
    struct txn_staged_entry *next;
};

/* ---- accepting ---- */

static bool pass_deleted(void *ctx, struct slice key, const struct mvcc_version *newest) {
    bool *is_clear = ctx;
    *is_clear = newest->kind == MVCC_DELETE;
    return *is_clear;
}

/* A search of a head, which passes deleted keys. */
struct search {
    bool is_clear;
    struct mvcc_dead_run run;
};

static bool search_on(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct search *search = ctx;
    if (mvcc_dead_run_takes(&search->run, newest->kind == MVCC_DELETE, newest->commit_ts))
        buf_assign(&search->run.last, key);
    return pass_deleted(&search->is_clear, key, newest);
}

/* Deleted keys must not refuse an add, so they cost its command no steps. They count as work of the
 * round instead, and are remembered, since one command may search the same head many times. */
static enum status search_head(struct txn_overlay *overlay, struct txn_journal_head head,
                               bool *ret_is_clear) {
    struct search search = {.is_clear = true, .run.until_ts = MVCC_TS_MAX};
    const struct slice start = txn_dead_spans_skip(&overlay->dead, head.start, MVCC_TS_MAX);
    enum status status = STATUS_OK;
    uint32_t sorted;
    if (slice_compare(start, head.end) < 0)
        status = txn_overlay_each_newest(overlay, start, head.end, search_on, &search, &sorted);
    if (status == STATUS_OK) txn_dead_spans_note(&overlay->dead, start, &search.run);
    overlay->round_seeks += 1 + (uint32_t)(search.run.keys / MVCC_SEEK_STEPS);
    buf_done(&search.run.last);
    *ret_is_clear = search.is_clear;
    return status;
}

static struct txn_overlay_key *unknown_parent(struct txn_overlay *overlay, struct slice counter) {
    const struct slice name = txn_account_parent(counter);
    if (!bytesmap_get(&overlay->keys, name) || !txn_span_contains(overlay->span, name)) return NULL;
    struct txn_overlay_key *parent = txn_overlay_key(overlay, name);
    return parent->known ? NULL : parent;
}

enum status txn_journal_load_account(struct txn_overlay *overlay, struct txn_overlay_key *counter,
                                     uint64_t ts) {
    if (counter->known || counter->node.key.len > TXN_CACHE_KEY_BYTES_MAX) return STATUS_OK;
    const struct txn_journal_head head = txn_journal_head(&overlay->arena, counter->node.key, ts);
    ASSERT(txn_overlay_reaches_all(overlay, head.start, head.end));
    if (txn_overlay_has_written(overlay, head.start, head.end)) return STATUS_OK;
    struct txn_overlay_key *parent = unknown_parent(overlay, counter->node.key);
    struct txn_account_row of_parent = {.key = parent ? parent->node.key : SLICE_EMPTY};
    struct txn_account_row of_counter = {.key = counter->node.key};
    overlay->round_seeks++;
    enum status status =
        txn_account_read(&overlay->reader, parent ? &of_parent : NULL, &of_counter, ts);
    if (parent && of_parent.is_known) txn_overlay_take_read(overlay, parent, &of_parent.cached);
    if (of_counter.is_known) txn_overlay_take_read(overlay, counter, &of_counter.cached);
    return status;
}

enum status txn_journal_look_at_head(struct txn_overlay *overlay, struct txn_overlay_key *counter,
                                     uint64_t ts, bool *ret_is_clear) {
    *ret_is_clear = true;
    if (counter->head_is_clear) return STATUS_OK;
    const struct txn_journal_head head = txn_journal_head(&overlay->arena, counter->node.key, ts);
    enum status status = search_head(overlay, head, ret_is_clear);
    if (status == STATUS_OK && *ret_is_clear) txn_overlay_know_clear_head(overlay, counter);
    return status;
}

enum status txn_journal_read_head(const struct mvcc_reader *reader, struct slice counter,
                                  struct slice from, uint64_t ts) {
    struct arena arena = {0};
    const struct txn_journal_head head = txn_journal_head(&arena, counter, ts);
    const struct slice start = from.len > 0 ? from : head.start;
    enum status status = STATUS_OK;
    bool is_clear;
    if (slice_compare(start, head.end) < 0)
        status = mvcc_each_newest(reader, start, head.end, pass_deleted, &is_clear);
    arena_done(&arena);
    return status;
}

/* Whether the command itself writes a name that one of its entries might take. */
static bool is_overtaken(struct txn_evaluation *eval) {
    const struct txn_command *command = eval->command;
    struct txn_journal_name name;
    struct slice counter;
    for (; eval->ops_behind_heads < command->op_count; eval->ops_behind_heads++)
        if (txn_journal_key_parse(command->ops[eval->ops_behind_heads].key, &counter, &name) &&
            name.version >= txn_command_first_ts(command))
            return true;
    return false;
}

enum status txn_journal_judge(struct txn_evaluation *eval, struct txn_overlay_key *counter,
                              enum txn_result *ret_result) {
    uint64_t ts = txn_command_first_ts(eval->command);
    *ret_result = TXN_REFUSED_JOURNAL_BOUND;
    if (txn_journal_is_cut(eval->span->end, counter->node.key, ts)) return STATUS_OK;
    bool is_clear;
    enum status status = txn_journal_look_at_head(&eval->apply->overlay, counter, ts, &is_clear);
    *ret_result = is_clear && !is_overtaken(eval) ? TXN_DONE : TXN_REFUSED_JOURNAL_KEYS;
    return status;
}

/* ---- writing ---- */

void txn_journal_stage(struct txn_overlay *overlay, struct txn_overlay_key *counter,
                       txn_amount delta, txn_amount sum, struct slice note) {
    ASSERT(counter->staged && counter->known);
    struct txn_staged_entry *entry = arena_alloc(&overlay->arena, sizeof(*entry));
    *entry = (struct txn_staged_entry){.delta = delta, .sum = sum, .note = note};
    *(counter->first_entry ? &counter->last_entry->next : &counter->first_entry) = entry;
    counter->last_entry = entry;
}

struct slice txn_journal_pack(struct txn_apply *apply, const struct txn_overlay_key *counter) {
    buf_clear(&apply->entry);
    for (const struct txn_staged_entry *entry = counter->first_entry; entry; entry = entry->next) {
        txn_amount_encode(&apply->entry, entry->delta);
        txn_amount_encode(&apply->entry, entry->sum);
        encode_bytes(&apply->entry, entry->note);
    }
    return slice_from_buf(&apply->entry);
}

enum status txn_journal_unpack(struct txn_overlay *overlay, struct txn_overlay_key *counter,
                               struct slice entries) {
    struct decoder in = decoder_make(entries);
    while (decoder_left(&in) > 0) {
        txn_amount delta = txn_amount_decode(&in);
        txn_amount sum = txn_amount_decode(&in);
        txn_journal_stage(overlay, counter, delta, sum, decode_bytes(&in));
    }
    return in.failed ? STATUS_CORRUPTION : STATUS_OK;
}

/* An earlier operation of the same write may have changed the counter. */
static bool follows_newest(const struct txn_overlay_key *counter) {
    txn_amount number = 0;
    if (counter->newest.kind == MVCC_PUT && !txn_amount_parse(counter->newest.value, &number))
        return false;
    return number == counter->first_entry->sum - counter->first_entry->delta;
}

/* A deleted counter is like one that never was, as it will be once the deletion is forgotten. If
 * entries of its former life are left, the newest of them still shows the gap. */
static uint64_t previous_version(const struct txn_span *span, const struct txn_overlay_key *counter,
                                 uint64_t commit_ts) {
    if (!follows_newest(counter)) return commit_ts;
    if (counter->newest.kind == MVCC_DELETE && !span->rules.journals_follow_deletions) return 0;
    return counter->newest.commit_ts;
}

/* Only an unsafe recovery cuts a head under a lock. An entry that would then lie in another range
 * is left out, and the journal shows a gap. */
static void stage_row(struct txn_overlay *overlay, struct slice key, struct slice value) {
    if (!txn_overlay_reaches(overlay, key)) return;
    struct txn_overlay_key *row = txn_overlay_key(overlay, key);
    ASSERT(!row->staged && (!row->known || row->newest.kind == MVCC_DELETE)); /* invariant 1 */
    txn_overlay_stage(overlay, row, MVCC_PUT, arena_copy(&overlay->arena, value));
}

static void stage_rows(struct txn_apply *apply, const struct txn_overlay_key *counter,
                       uint64_t commit_ts) {
    struct txn_overlay *overlay = &apply->overlay;
    struct txn_journal_entry entry = {
        .name.version = commit_ts, .previous = previous_version(overlay->span, counter, commit_ts)};
    for (const struct txn_staged_entry *at = counter->first_entry; at; at = at->next) {
        entry.delta = at->delta;
        entry.sum = at->sum;
        entry.note = at->note;
        buf_clear(&apply->entry);
        txn_journal_value_encode(&apply->entry, &entry);
        stage_row(overlay, txn_journal_key(&overlay->arena, counter->node.key, entry.name),
                  slice_from_buf(&apply->entry));
        entry.name.position++;
        entry.previous = commit_ts;
        apply->round_steps++;
    }
}

void txn_journal_commit(struct txn_apply *apply, uint64_t commit_ts) {
    for (struct txn_overlay_key *key = apply->overlay.staged_first; key; key = key->next_staged)
        if (key->first_entry) stage_rows(apply, key, commit_ts);
    txn_overlay_commit(&apply->overlay, apply->batch, commit_ts);
}
