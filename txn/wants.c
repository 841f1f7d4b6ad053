#include "txn/wants.h"

#include "txn/group/members.h"
#include "txn/journal/entry.h"
#include "txn/journal/journal.h"
#include "txn/load.h"
#include "txn/locks/fence.h"
#include "txn/participant/phases.h"
#include "txn/safeguards.h"
#include "txn/version_guards.h"

/* The work of preparing, in steps: a key that is looked up, and each TXN_STEP_BYTES of a value. A
 * command that takes more than the most is left to other threads. */
#define LOOKUP_STEPS 16U
#define PREPARE_STEPS_MAX 16384U
/* So many intervals of a command are read ahead, each for so many steps. */
#define INTERVALS_WANTED_MAX 16U
#define INTERVAL_WANT_STEPS_MAX 256U

/* ---- which ---- */

static bool want(const struct txn_wants *wants, enum txn_want_kind kind, struct slice key) {
    return wants->each(wants->ctx, &(struct txn_want){.kind = kind, .key = key});
}

/* As txn_evaluation_replay. */
static bool want_request_record(const struct txn_wants *wants, const struct txn_command *command) {
    struct buf *key = &wants->eval->apply->record_key;
    buf_clear(key);
    txn_request_record_key(key, command);
    if (!want(wants, TXN_WANT_RECORD, slice_from_buf(key))) return false;
    return !txn_command_inserts(command) || want(wants, TXN_WANT_NOTE, txn_command_anchor(command));
}

/* As txn_group_judge. */
static bool want_member_records(const struct txn_wants *wants) {
    struct txn_share_walk walk = txn_share_walk_make(wants->eval->command);
    while (txn_share_walk_next(&walk))
        if (txn_share_is_anchored(&walk.command) &&
            txn_span_contains(wants->eval->span, txn_command_anchor(&walk.command)) &&
            !want_request_record(wants, &walk.command))
            return false;
    return true;
}

static bool want_interval(const struct txn_wants *wants, const struct txn_guard *guard,
                          uint32_t ordinal) {
    if (ordinal >= INTERVALS_WANTED_MAX) return true;
    const struct txn_guard rest = txn_interval_to_read(wants->eval, *guard, ordinal);
    const struct txn_want wanted = {
        .kind = TXN_WANT_INTERVAL, .key = rest.key, .end = rest.end, .version = rest.version};
    return slice_compare(wanted.key, wanted.end) >= 0 || wants->each(wants->ctx, &wanted);
}

/* As txn_judge_version_guards. */
static bool want_protected(const struct txn_wants *wants, const struct txn_op *clear) {
    struct txn_want wanted = {.kind = TXN_WANT_INTERVAL, .version = MVCC_TS_MAX};
    return !txn_clear_lacks_consent(clear, &wanted.key, &wanted.end) ||
           wants->each(wants->ctx, &wanted);
}

/* A key that is known to be unchanged may be written before its command's turn. A lone command then
 * leaves its guard to a walk. A group cannot, so it needs the row, unless its turn has come. */
static bool want_guarded_key(const struct txn_wants *wants, const struct txn_guard *guard) {
    const struct txn_part *part = wants->eval->command->part;
    const bool is_later_group = wants->is_ahead && part && part->members > 0;
    const bool needs_no_row = !wants->eval->span->rules.charges_guards &&
                              (guard->kind == TXN_GUARD_ANCHOR ||
                               (!is_later_group && txn_is_known_unchanged(wants->eval, guard)));
    return needs_no_row || want(wants, TXN_WANT_NEWEST, guard->key);
}

/* As txn_journal_judge. A range that ends in the head is not searched. */
static bool want_head(const struct txn_wants *wants, struct slice counter) {
    const struct txn_evaluation *eval = wants->eval;
    struct txn_dead_spans *dead = &eval->apply->overlay.dead;
    struct txn_want wanted = {
        .kind = TXN_WANT_HEAD, .key = counter, .version = txn_command_first_ts(eval->command)};
    if (txn_journal_is_cut(eval->span->end, counter, wanted.version)) return true;
    if (dead->count > 0) {
        const struct txn_journal_head head = txn_journal_head(eval->arena, counter, wanted.version);
        wanted.end = txn_dead_spans_skip(dead, head.start, MVCC_TS_MAX);
    }
    return wants->each(wants->ctx, &wanted);
}

/* As txn_evaluation_stage. Most commands are one put, which reads nothing. */
static void want_keys(const struct txn_wants *wants) {
    const struct txn_command *command = wants->eval->command;
    if (command->guard_count == 0 && command->op_count == 1 && txn_op_is_blind_put(command->ops))
        return;
    const struct txn_span *span = wants->eval->span;
    if (!txn_command_within(command, span->start, span->end) ||
        txn_load_may_be_table(span, command))
        return;
    for (uint32_t i = 0, intervals = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        if (guard->end.len > 0 ? !want_interval(wants, guard, intervals++)
                               : !want_guarded_key(wants, guard))
            return;
    }
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        if (op->kind == TXN_OP_CLEAR && !want_protected(wants, op)) return;
        const bool is_blind =
            txn_op_is_blind_put(op) || txn_deletes_blind(command, op) || op->kind == TXN_OP_CLEAR;
        if (!is_blind && !want(wants, TXN_WANT_NEWEST, op->key)) return;
        if (op->journal && !want_head(wants, op->key)) return;
    }
}

static void want_all(const struct txn_wants *wants) {
    const struct txn_command *command = wants->eval->command;
    if (!txn_span_contains(wants->eval->span, txn_command_anchor(command))) return;
    if (command->part && !txn_part_wants(wants)) return;
    if (txn_is_idempotent(command) && !want_request_record(wants, command)) return;
    if (command->part && command->part->members > 0 && !want_member_records(wants)) return;
    if (txn_command_raises_fence(command)) return;
    if (!command->part || command->part->phase == TXN_PREWRITE) want_keys(wants);
}

void txn_each_want(struct txn_apply *apply, const struct txn_span *span,
                   const struct txn_command *command, struct arena *arena, txn_want_fn *each,
                   void *ctx) {
    struct txn_evaluation eval = {.apply = apply, .span = span, .command = command, .arena = arena};
    apply->overlay.span = span;
    want_all(&(struct txn_wants){.eval = &eval, .each = each, .ctx = ctx, .is_ahead = true});
    apply->overlay.span = NULL;
}

/* ---- reading ---- */

struct beginning {
    uint64_t version, steps;
};

static bool pass_key(void *ctx, struct slice user_key, const struct mvcc_version *newest) {
    struct beginning *beginning = ctx;
    beginning->steps += 1 + newest->value.len / TXN_STEP_BYTES;
    return newest->commit_ts <= beginning->version && beginning->steps <= INTERVAL_WANT_STEPS_MAX;
}

enum status txn_want_read(struct storage_engine *engine, const struct txn_want *want) {
    struct mvcc_reader reader = {.engine = engine};
    if (want->kind == TXN_WANT_HEAD)
        return txn_journal_read_head(&reader, want->key, want->end, want->version);
    struct beginning beginning = {.version = want->version};
    struct mvcc_version version;
    struct buf value = {0};
    size_t row_bytes;
    enum status status;
    if (want->kind == TXN_WANT_INTERVAL)
        status = mvcc_each_newest(&reader, want->key, want->end, pass_key, &beginning);
    else if (want->kind == TXN_WANT_NEWEST || want->kind == TXN_WANT_NOTE)
        status = mvcc_get(&reader, want->key, MVCC_TS_MAX, &value, &version);
    else
        status =
            storage_get(engine, NULL, want->kind == TXN_WANT_LOCK ? STORAGE_LOCK : STORAGE_META,
                        want->key, &value);
    if (status == STATUS_OK && want->kind == TXN_WANT_NOTE)
        status = mvcc_oldest_note(&reader, want->key, &value, &row_bytes);
    buf_done(&value);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- preparing ---- */

/* A key or a head that is left until all wants are known, since one seek may serve several. */
struct deferred {
    struct txn_overlay_key *key;
    struct deferred *next;
};

struct deferred_list {
    struct deferred *first, *last;
};

struct preparation {
    struct txn_overlay *overlay;
    uint32_t seeks_before;
    uint64_t steps; /* beside the overlay's own seeks */
    enum status status;
    struct txn_overlay_key *keys[TXN_OVERLAY_KEYS_AT_ONCE]; /* to be looked up in the cache */
    size_t key_count;
    struct arena *arena;
    struct deferred_list misses, heads;
};

static enum status load_key(struct preparation *preparation, struct txn_overlay_key *key) {
    if (key->known) return STATUS_OK;
    enum status status = txn_overlay_load(preparation->overlay, key);
    if (status == STATUS_OK) preparation->steps += key->newest.value.len / TXN_STEP_BYTES;
    return status;
}

static bool is_too_much(const struct preparation *preparation) {
    uint64_t seeks = preparation->overlay->round_seeks - preparation->seeks_before;
    return seeks * LOOKUP_STEPS + preparation->steps > PREPARE_STEPS_MAX;
}

static void defer(struct arena *arena, struct deferred_list *list, struct txn_overlay_key *key) {
    struct deferred *added = arena_alloc(arena, sizeof(*added));
    *added = (struct deferred){.key = key};
    *(list->last ? &list->last->next : &list->first) = added;
    list->last = added;
}

static void look_up_keys(struct preparation *preparation) {
    txn_overlay_prefetch(preparation->overlay, preparation->keys, preparation->key_count);
    for (size_t i = 0; i < preparation->key_count; i++)
        if (!txn_overlay_load_cached(preparation->overlay, preparation->keys[i]))
            defer(preparation->arena, &preparation->misses, preparation->keys[i]);
    preparation->key_count = 0;
}

static void prepare_key(struct preparation *preparation, const struct txn_want *want) {
    struct txn_overlay_key *key = txn_overlay_key(preparation->overlay, want->key);
    if (!key->known) preparation->keys[preparation->key_count++] = key;
    if (preparation->key_count == TXN_OVERLAY_KEYS_AT_ONCE) look_up_keys(preparation);
}

static enum status prepare_note(struct preparation *preparation, const struct txn_want *want) {
    struct txn_overlay *overlay = preparation->overlay;
    struct txn_overlay_key *key = txn_overlay_key(overlay, want->key);
    enum status status = load_key(preparation, key);
    if (status != STATUS_OK || key->newest.commit_ts == 0) return status;
    size_t row_bytes = 0;
    status = mvcc_oldest_note(&overlay->reader, want->key, &overlay->scratch, &row_bytes);
    preparation->steps += row_bytes / TXN_STEP_BYTES;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static void prepare_head(struct preparation *preparation, const struct txn_want *want) {
    struct txn_overlay_key *counter = txn_overlay_key(preparation->overlay, want->key);
    if (!counter->head_is_clear) defer(preparation->arena, &preparation->heads, counter);
}

static enum status load_head(struct preparation *preparation, struct txn_overlay_key *counter,
                             uint64_t ts) {
    bool is_clear;
    enum status status = txn_journal_load_account(preparation->overlay, counter, ts);
    if (status == STATUS_OK) status = load_key(preparation, counter);
    if (status != STATUS_OK) return status;
    return txn_journal_look_at_head(preparation->overlay, counter, ts, &is_clear);
}

static enum status load_deferred(struct preparation *preparation, uint64_t ts) {
    look_up_keys(preparation);
    for (const struct deferred *at = preparation->heads.first; at; at = at->next) {
        enum status status = load_head(preparation, at->key, ts);
        if (status != STATUS_OK) return status;
        if (is_too_much(preparation)) return STATUS_BUSY;
    }
    for (const struct deferred *at = preparation->misses.first; at; at = at->next) {
        enum status status = load_key(preparation, at->key);
        if (status != STATUS_OK) return status;
        if (is_too_much(preparation)) return STATUS_BUSY;
    }
    return STATUS_OK;
}

static enum status prepare_row(struct preparation *preparation, const struct txn_want *want) {
    struct slice row = SLICE_EMPTY;
    enum status status;
    if (want->kind == TXN_WANT_RECORD)
        status = txn_overlay_read_record(preparation->overlay, want->key, &row);
    else if (want->kind == TXN_WANT_PART)
        status = txn_overlay_read_part(preparation->overlay, want->key, &row);
    else
        status = txn_overlay_read_lock(preparation->overlay, want->key, &row);
    preparation->steps += row.len / TXN_STEP_BYTES;
    return status;
}

static bool prepare_want(void *ctx, const struct txn_want *want) {
    struct preparation *preparation = ctx;
    if (want->kind == TXN_WANT_NEWEST)
        prepare_key(preparation, want);
    else if (want->kind == TXN_WANT_NOTE)
        preparation->status = prepare_note(preparation, want);
    else if (want->kind == TXN_WANT_HEAD)
        prepare_head(preparation, want);
    else if (want->kind != TXN_WANT_INTERVAL) /* its walk never waits for the disk */
        preparation->status = prepare_row(preparation, want);
    if (preparation->status == STATUS_OK && is_too_much(preparation))
        preparation->status = STATUS_BUSY;
    return preparation->status == STATUS_OK;
}

enum status txn_apply_prepare(struct txn_apply *apply, struct storage_engine *view,
                              const struct txn_span *span, const struct txn_command *command,
                              struct arena *arena) {
    struct txn_overlay *overlay = &apply->overlay;
    struct storage_engine *engine = overlay->reader.engine;
    struct preparation preparation = {
        .overlay = overlay, .seeks_before = overlay->round_seeks, .arena = arena};
    struct txn_evaluation eval = {.apply = apply, .span = span, .command = command, .arena = arena};
    overlay->reader.engine = view;
    overlay->span = span;
    overlay->command_ts = command->commit_ts;
    want_all(&(struct txn_wants){.eval = &eval, .each = prepare_want, .ctx = &preparation});
    if (preparation.status == STATUS_OK)
        preparation.status = load_deferred(&preparation, txn_command_first_ts(command));
    overlay->span = NULL;
    overlay->reader.engine = engine;
    /* The evaluation may refuse before it comes to these rows, and the round has read them. */
    overlay->round_seeks += (uint32_t)(preparation.steps / LOOKUP_STEPS);
    return preparation.status;
}

void txn_apply_read_from(struct txn_apply *apply, struct storage_engine *engine) {
    apply->overlay.reader.engine = engine;
}
