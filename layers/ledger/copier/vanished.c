#include "layers/ledger/copier/vanished.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/ledger/copier/recall.h"

static struct ledger_vanished *owner_of(struct ledger_replay *replay) {
    return CONTAINER_OF(replay, struct ledger_vanished, replay);
}

static uint64_t id_of(struct slice key) {
    return checksum64_seeded(key, 0);
}

/* NULL: it is not on the list. */
static struct ledger_listed_fact *find_fact(const struct ledger_vanished *vanished,
                                            struct slice key) {
    struct idmap_node *node = idmap_get(&vanished->facts, id_of(key));
    return node ? CONTAINER_OF(node, struct ledger_listed_fact, node) : NULL;
}

static void remove_fact(struct ledger_vanished *vanished, struct idmap_node *node) {
    memory_free(
        CONTAINER_OF(idmap_remove(&vanished->facts, node->id), struct ledger_listed_fact, node));
}

static void remove_facts_from(struct ledger_vanished *vanished, uint64_t first_id) {
    for (struct idmap_node *node = idmap_next(&vanished->facts, NULL), *next; node; node = next) {
        next = idmap_next(&vanished->facts, node);
        if (node->id >= first_id) remove_fact(vanished, node);
    }
}

static struct ledger_pair pair_of(struct ledger_vanished *vanished, struct slice key) {
    struct ledger_pair pair = {key, .scratch = &vanished->scratch};
    arena_reset(pair.scratch);
    pair.is_foreign = !ledger_key_decode(pair.scratch, key, &pair.key);
    return pair;
}

/* ---- deletions ---- */

/* Calls and archives delete only other rows. */
static bool deletes_lasting_row(const struct ledger_event *event, const struct ledger_pair *pair) {
    if (!event->is_deletion || pair->is_foreign) return false;
    const enum ledger_row row = pair->key.row;
    return row == LEDGER_ROW_TERMS || row == LEDGER_ROW_CHANGE || row == LEDGER_ROW_DIRECTORY ||
           row == LEDGER_ROW_DECISION || row == LEDGER_ROW_RECORD || row == LEDGER_ROW_END;
}

static void note_marking(struct ledger_vanished *vanished, const struct ledger_event *event) {
    const struct ledger_marker marker =
        event->is_deletion ? (struct ledger_marker){0} : ledger_marker_decode(event->value);
    MEMORY_RESERVE(vanished->markings, vanished->marking_cap, vanished->marking_count + 1);
    vanished->markings[vanished->marking_count++] =
        (struct ledger_marking){event->version,
                                .may_delete = !ledger_marker_leaves_whole(marker.kind) &&
                                              marker.kind != LEDGER_MARKER_UNKNOWN,
                                .is_copy = ledger_marker_is_of_new_copy(&marker),
                                .is_drop = marker.kind == LEDGER_MARKER_DROP};
}

static int compare_markings(const void *left, const void *right) {
    const uint64_t a = ((const struct ledger_marking *)left)->version;
    const uint64_t b = ((const struct ledger_marking *)right)->version;
    return (a > b) - (a < b);
}

static void order_markings(struct ledger_vanished *vanished) {
    struct ledger_marking *markings = vanished->markings;
    if (vanished->marking_count == 0) return;
    qsort(markings, vanished->marking_count, sizeof(*markings), compare_markings);
    for (size_t i = 1; i < vanished->marking_count; i++) {
        if (!markings[i].is_drop) continue;
        for (size_t j = i; j > 0 && markings[j - 1].is_copy; j--)
            markings[j - 1].is_given_up = true;
        markings[i].is_given_up = markings[i - 1].is_given_up;
    }
}

/* Zeroed: the ledger had no marker then. */
static struct ledger_marking marking_at(const struct ledger_vanished *vanished, uint64_t version) {
    size_t low = 0;
    for (size_t high = vanished->marking_count; low < high;) {
        const size_t middle = low + ((high - low) / 2);
        if (vanished->markings[middle].version <= version)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? vanished->markings[low - 1] : (struct ledger_marking){0};
}

/* The deletion of a span begins with the marker, so a dead command's marker does not cover it. */
static bool is_raw(const struct ledger_vanished *vanished, uint64_t deleted_at) {
    return !marking_at(vanished, deleted_at).may_delete;
}

/* ---- listing ---- */

static bool is_left_out(const struct ledger_survey *survey, const struct ledger_key *key) {
    if (key->row == LEDGER_ROW_CHANGE) {
        const struct ledger_surveyed_account *account = ledger_survey_account(survey, key->account);
        return account && account->is_left_out;
    }
    const struct ledger_later *later = ledger_survey_transfer(survey, key->hash);
    return later && later->is_left_out;
}

static void shorten_list(struct ledger_vanished *vanished) {
    const size_t count_max =
        (size_t)vanished->claim->link->config.batch_rows * LEDGER_LISTED_FACTS_PER_BATCH_ROW;
    while (vanished->facts.count > count_max) {
        vanished->last_id = vanished->first_id + ((vanished->last_id - vanished->first_id) / 2);
        remove_facts_from(vanished, vanished->last_id + 1);
    }
}

static void forget_writes(struct ledger_listed_fact *fact) {
    fact->written_at = fact->kept_until = 0;
    fact->was_done = false;
}

static void note_write(struct ledger_listed_fact *fact, enum ledger_fact_kind kind,
                       const struct ledger_event *event) {
    const bool is_done = kind == LEDGER_FACT_TRANSFER;
    if (kind == LEDGER_FACT_NONE || (fact->was_done && !is_done)) return;
    if (is_done && !fact->was_done) forget_writes(fact);
    fact->was_done = is_done;
    fact->written_at = max_u64(fact->written_at, event->version);
    fact->kept_until = max_u64(fact->kept_until, max_u64(event->version, event->kept_until));
}

static void list_event(struct ledger_replay *replay, const struct ledger_event *event) {
    struct ledger_vanished *vanished = owner_of(replay);
    const struct ledger_pair pair = pair_of(vanished, event->key);
    const uint64_t id = id_of(event->key);
    if (slice_equal(event->key, replay->span.start) && vanished->first_id == 0)
        note_marking(vanished, event);
    vanished->has_deletions |= deletes_lasting_row(event, &pair);
    if (event->is_deletion || id < vanished->first_id || id > vanished->last_id) return;
    const enum ledger_fact_kind kind =
        ledger_fact_kind_of(vanished->claim, &pair, event->value, event->version);
    if (kind == LEDGER_FACT_NONE || is_left_out(vanished->survey, &pair.key)) return;
    struct ledger_listed_fact *fact = find_fact(vanished, event->key);
    if (!fact) {
        fact = MEMORY_NEW(struct ledger_listed_fact);
        idmap_put(&vanished->facts, &fact->node, id);
    }
    note_write(fact, kind, event);
    shorten_list(vanished);
}

/* ---- striking out ---- */

/* A repeat that was declined after the deletion does not stand for the transfer. The source's
 * outcome of an id is the first, so it always stands. */
static bool is_kept(const struct ledger_claim *claim, const struct ledger_pair *pair,
                    const struct ledger_listed_fact *fact) {
    struct ledger_record record;
    if (pair->wanted && ledger_fact_kind_of(claim, pair, pair->wanted->value,
                                            pair->wanted->version) != LEDGER_FACT_NONE)
        return true;
    if (!pair->present) return false;
    if (fact->was_done && ledger_pair_record(pair, &record))
        return record.decline.cause == LEDGER_CAUSE_NONE ||
               record.decline.cause == LEDGER_CAUSE_WITHHELD;
    return ledger_fact_kind_of(claim, pair, pair->present->value, pair->present->version) !=
           LEDGER_FACT_NONE;
}

/* Calls delete no facts, so this needs no snapshot. */
static void begin_striking(struct ledger_vanished *vanished) {
    const struct ledger_claim *claim = vanished->claim;
    router_cursor_open(&vanished->cursor, claim->span.start, claim->span.end, RANGE_AT_NOW,
                       claim->link->config.batch_rows);
    ledger_walk_begin(&vanished->walk, claim, &vanished->cursor, (struct ledger_overlay){0});
    vanished->phase = LEDGER_VANISHED_STRIKE;
}

static bool strike(struct ledger_vanished *vanished) {
    struct ledger_pair pair;
    enum ledger_read read;
    while ((read = ledger_walk_next(&vanished->walk, &pair)) == LEDGER_READ_ROW) {
        struct ledger_listed_fact *fact = find_fact(vanished, pair.bytes);
        if (fact && is_kept(vanished->claim, &pair, fact)) remove_fact(vanished, &fact->node);
    }
    return read == LEDGER_READ_END;
}

/* ---- dating ---- */

/* The listing could not tell which copies were given up, since markers come in any order. */
static void begin_dating(struct ledger_vanished *vanished) {
    for (struct idmap_node *node = idmap_next(&vanished->facts, NULL); node;
         node = idmap_next(&vanished->facts, node)) {
        struct ledger_listed_fact *fact = CONTAINER_OF(node, struct ledger_listed_fact, node);
        if (marking_at(vanished, fact->written_at).is_given_up) forget_writes(fact);
    }
    vanished->phase = LEDGER_VANISHED_DATE;
}

static void date_event(struct ledger_replay *replay, const struct ledger_event *event) {
    struct ledger_vanished *vanished = owner_of(replay);
    struct ledger_listed_fact *fact = find_fact(vanished, event->key);
    if (!fact || marking_at(vanished, event->version).is_given_up) return;
    if (event->is_deletion) {
        fact->deleted_at = max_u64(fact->deleted_at, event->version);
        if (is_raw(vanished, event->version))
            fact->raw_deleted_at = max_u64(fact->raw_deleted_at, event->version);
    } else {
        const struct ledger_pair pair = pair_of(vanished, event->key);
        note_write(fact, ledger_fact_kind_of(vanished->claim, &pair, event->value, event->version),
                   event);
    }
}

/* A gap in the history, or an unsafe recovery, may hide how a row has ended. */
static bool has_known_end(const struct ledger_listed_fact *fact) {
    return fact->deleted_at > fact->written_at;
}

static void count_facts(struct ledger_vanished *vanished) {
    for (const struct idmap_node *node = idmap_next(&vanished->facts, NULL); node;
         node = idmap_next(&vanished->facts, node)) {
        const struct ledger_listed_fact *fact = CONTAINER_OF(node, struct ledger_listed_fact, node);
        if (fact->written_at == 0) continue;
        if (has_known_end(fact) && fact->raw_deleted_at < fact->written_at) continue;
        vanished->count++;
        if (fact->written_at > vanished->newest.written_at) vanished->newest = *fact;
    }
    remove_facts_from(vanished, 0);
}

/* A deletion may take many writes, and the books are whole only before the first. */
static void find_next_deletion(struct ledger_replay *replay, const struct ledger_event *event) {
    struct ledger_vanished *vanished = owner_of(replay);
    const struct ledger_pair pair = pair_of(vanished, event->key);
    if (!deletes_lasting_row(event, &pair) || !is_raw(vanished, event->version)) return;
    vanished->first_deletion = min_u64(vanished->first_deletion, event->version);
    if (event->version > vanished->newest.written_at)
        vanished->next_deletion = min_u64(vanished->next_deletion, event->version);
}

/* ---- the phases ---- */

static bool replay(struct ledger_vanished *vanished,
                   void (*take)(struct ledger_replay *, const struct ledger_event *)) {
    struct ledger_link *link = vanished->claim->link;
    const struct ledger_row_history *history = &link->config.history;
    struct buf error = {0};
    vanished->replay.take = take;
    const enum ledger_read read = history->replay(history->ctx, &vanished->replay, &error);
    link->report.lacks_history = read == LEDGER_READ_FAILED;
    if (read == LEDGER_READ_FAILED) ledger_link_fail(link, slice_from_buf(&error));
    buf_done(&error);
    return read == LEDGER_READ_END;
}

static void end_round(struct ledger_vanished *vanished) {
    count_facts(vanished);
    if (vanished->last_id == UINT64_MAX) {
        vanished->phase = vanished->count > 0 ? LEDGER_VANISHED_FIND_MOMENT : LEDGER_VANISHED_OVER;
        return;
    }
    vanished->first_id = vanished->last_id + 1;
    vanished->last_id = UINT64_MAX;
    vanished->phase = LEDGER_VANISHED_LIST;
}

static void end_listing(struct ledger_vanished *vanished) {
    order_markings(vanished);
    if (!vanished->has_deletions && !vanished->replay.has_gap)
        vanished->phase = LEDGER_VANISHED_OVER;
    else if (vanished->facts.count == 0)
        end_round(vanished);
    else
        begin_striking(vanished);
}

/* False: the phase is not over yet. */
static bool run_phase(struct ledger_vanished *vanished) {
    switch (vanished->phase) {
    case LEDGER_VANISHED_LIST:
        if (!replay(vanished, list_event)) return false;
        end_listing(vanished);
        break;
    case LEDGER_VANISHED_STRIKE:
        if (!strike(vanished)) return false;
        begin_dating(vanished);
        break;
    case LEDGER_VANISHED_DATE:
        if (vanished->facts.count > 0 && !replay(vanished, date_event)) return false;
        end_round(vanished);
        break;
    case LEDGER_VANISHED_FIND_MOMENT:
        if (!replay(vanished, find_next_deletion)) return false;
        vanished->phase = LEDGER_VANISHED_OVER;
        break;
    case LEDGER_VANISHED_OVER:
        break;
    }
    return true;
}

void ledger_vanished_begin(struct ledger_vanished *vanished, const struct ledger_claim *claim,
                           const struct ledger_survey *survey) {
    const struct ledger_copier_config *config = &claim->link->config;
    /* An export may be of any cluster, and most names that it brings are new here. */
    const bool is_new = config->task == LEDGER_TASK_IMPORT && !claim->has_entry;
    const bool has_history = config->history.replay && config->moment < claim->found_at && !is_new;
    ledger_vanished_done(vanished);
    *vanished =
        (struct ledger_vanished){.is_searched = has_history,
                                 .claim = claim,
                                 .survey = survey,
                                 .phase = has_history ? LEDGER_VANISHED_LIST : LEDGER_VANISHED_OVER,
                                 .replay = {claim->span, config->moment, claim->found_at},
                                 .last_id = UINT64_MAX,
                                 .next_deletion = UINT64_MAX,
                                 .first_deletion = UINT64_MAX};
}

bool ledger_vanished_poll(struct ledger_vanished *vanished) {
    while (vanished->phase != LEDGER_VANISHED_OVER)
        if (!run_phase(vanished)) return false;
    vanished->has_gap = vanished->replay.has_gap;
    vanished->is_searched &= !vanished->has_gap;
    return true;
}

void ledger_vanished_explain(const struct ledger_vanished *vanished, struct buf *out) {
    const struct ledger_row_history *history = &vanished->claim->link->config.history;
    const struct ledger_listed_fact *newest = &vanished->newest;
    ASSERT_CMP(vanished->count, >, 0);
    const bool is_dated = has_known_end(newest) && vanished->next_deletion != UINT64_MAX;
    const uint64_t last = is_dated ? vanished->next_deletion - 1 : newest->kept_until;
    const uint64_t reached = history->last_moment ? history->last_moment(history->ctx, last) : last;
    const bool is_reached = reached >= newest->written_at;
    buf_printf(out,
               "That moment is too early: %" PRIu64 " later %s deleted since, so old ids could pay "
               "again. Choose version %" PRIu64 ", from just before the deletion. ",
               vanished->count,
               vanished->count == 1 ? "transfer, decline, void or change of an account was"
                                    : "transfers, declines, voids or changes of accounts were",
               is_reached ? reached : last);
    if (vanished->claim->link->config.task == LEDGER_TASK_IMPORT)
        buf_printf(out, "Give that version to 'ledger go-back', in place of this import. ");
    if (!is_reached)
        buf_printf(out, "The backup does not have that version yet, so wait for it, or give the "
                        "version to 'ledger go-back'. ");
    if (vanished->first_deletion < vanished->next_deletion)
        buf_printf(out,
                   "A deletion had begun before it, so the books of that version may be damaged. "
                   "Keep the ledger paused, accept that damage, and then run the command again "
                   "with version %" PRIu64 ". ",
                   vanished->first_deletion - 1);
}

void ledger_vanished_done(struct ledger_vanished *vanished) {
    remove_facts_from(vanished, 0);
    idmap_done(&vanished->facts);
    memory_free(vanished->markings);
    router_cursor_done(&vanished->cursor);
    ledger_walk_done(&vanished->walk);
    arena_done(&vanished->scratch);
    *vanished = (struct ledger_vanished){0};
}
