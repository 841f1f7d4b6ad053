#include "layers/ledger/copier/recall.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/numbers.h"

#define SCRATCH_BYTES 1024U

/* ---- facts ---- */

struct sighting {
    enum { SAW_NOTHING, SAW_TRANSFER, SAW_DECLINE, SAW_VOID, SAW_EXPIRY, SAW_CHANGE } kind;
    struct ledger_fact_name fact;
    uint64_t since;  /* the version from which books have it */
    struct slice id; /* of a record */
};

static struct sighting see(const struct ledger_claim *claim, const struct ledger_pair *pair,
                           struct slice value, uint64_t version) {
    struct sighting seen = {SAW_NOTHING};
    struct ledger_record record = {0};
    struct ledger_end end;
    struct ledger_change_record change;
    if (pair->is_foreign) return seen;
    if (pair->key.row == LEDGER_ROW_RECORD &&
        ledger_record_decode(pair->scratch, value, version, &record))
        seen = (struct sighting){record.decline.cause == LEDGER_CAUSE_NONE ? SAW_TRANSFER
                                                                           : SAW_DECLINE,
                                 .fact.version = record.version, .id = record.id};
    else if (pair->key.row == LEDGER_ROW_END && ledger_end_decode(value, version, &end) &&
             end.kind >= LEDGER_VOID)
        seen = (struct sighting){end.kind == LEDGER_VOID ? SAW_VOID : SAW_EXPIRY,
                                 .fact.version = end.version};
    else if (pair->key.row == LEDGER_ROW_CHANGE && ledger_change_decode(value, version, &change))
        seen = (struct sighting){SAW_CHANGE, .fact.version = change.version};
    else
        return seen;
    const size_t prefix_len = claim->span.start.len;
    seen.fact.key =
        checksum64_seeded(slice_make(pair->bytes.data + prefix_len, pair->bytes.len - prefix_len),
                          seen.kind == SAW_DECLINE);
    seen.since = record.imported ? version : seen.fact.version;
    return seen;
}

static bool is_same(const struct sighting *a, const struct sighting *b) {
    return a->kind == b->kind && ledger_fact_name_compare(&a->fact, &b->fact) == 0;
}

/* An expiry that is lost happens again. */
static bool counts_for_drops(const struct sighting *seen) {
    return seen->kind != SAW_NOTHING && seen->kind != SAW_EXPIRY;
}

enum ledger_fact_kind ledger_fact_kind_of(const struct ledger_claim *claim,
                                          const struct ledger_pair *pair, struct slice value,
                                          uint64_t version) {
    const struct sighting seen = see(claim, pair, value, version);
    if (!counts_for_drops(&seen)) return LEDGER_FACT_NONE;
    return seen.kind == SAW_TRANSFER ? LEDGER_FACT_TRANSFER : LEDGER_FACT_OTHER;
}

/* ---- drops ---- */

bool ledger_drop_take(struct ledger_drop *drop, const struct ledger_claim *claim,
                      const struct range_row *row) {
    struct arena scratch = {.block_bytes = SCRATCH_BYTES};
    struct ledger_pair pair = {row->key, .scratch = &scratch};
    pair.is_foreign = !ledger_key_decode(&scratch, row->key, &pair.key);
    const struct sighting seen = see(claim, &pair, row->value, row->version);
    arena_done(&scratch);
    if (!counts_for_drops(&seen)) return false;
    drop->facts++;
    if (seen.fact.version > drop->newest.version) drop->newest = seen.fact;
    return seen.kind == SAW_TRANSFER;
}

static void explain_undo(struct buf *out, const struct ledger_claim *claim, uint64_t moment) {
    if (moment == 0)
        buf_printf(out, "To undo the drop, go back to the last moment at which the books were "
                        "whole, or restore that");
    else
        buf_printf(out,
                   "To undo the drop, run `flotilla ledger go-back %.*s --to %" PRIu64
                   " --save DIRECTORY`, or a restore with --missing-only --at %" PRIu64,
                   LEDGER_SLICE(claim->ledger), moment, moment);
}

void ledger_drop_explain(struct buf *out, const struct ledger_claim *claim,
                         const struct ledger_traces *traces) {
    ASSERT_CMP(traces->drop_count, >, 0);
    explain_undo(out, claim, traces->drops[traces->drop_count - 1].moment);
    for (uint32_t i = traces->drop_count - 1; i-- > 0;) {
        if (traces->drops[i].moment > 0)
            buf_printf(out, ". Then undo an earlier drop likewise, with the moment %" PRIu64,
                       traces->drops[i].moment);
        else
            buf_printf(out, ". Then undo an earlier drop, of books that were not whole");
    }
}

static bool is_within(const struct ledger_drop *drop, const struct sighting *seen) {
    return counts_for_drops(seen) && seen->fact.version <= drop->newest.version;
}

static bool is_newest(const struct ledger_drop *drop, const struct sighting *seen) {
    return counts_for_drops(seen) && ledger_fact_name_compare(&seen->fact, &drop->newest) == 0;
}

/* A repair keeps the present facts, so they count like the source's. */
static void count_dropped(struct ledger_recall *recall, const struct sighting *wanted,
                          const struct sighting *present) {
    const struct ledger_traces *traces = &recall->claim->traces;
    for (uint32_t i = 0; i < traces->drop_count; i++) {
        const struct ledger_drop *drop = &traces->drops[i];
        recall->drops[i].facts += is_within(drop, wanted) || is_within(drop, present);
        recall->drops[i].has_newest |= is_newest(drop, wanted) || is_newest(drop, present);
        recall->is_source_dropped |= is_newest(drop, wanted);
    }
}

static bool undoes(const struct ledger_recall *recall, uint32_t index) {
    return recall->drops[index].has_newest &&
           recall->drops[index].facts >= recall->claim->traces.drops[index].facts;
}

/* NULL: rule 1 holds. A drop of half-repaired books may have seen only a part of an earlier one. */
static const struct ledger_drop *find_missed_drop(const struct ledger_recall *recall) {
    const struct ledger_traces *traces = &recall->claim->traces;
    if (recall->mends_successor) return NULL;
    for (uint32_t i = traces->drop_count; i-- > 0;) {
        if (!undoes(recall, i)) return &traces->drops[i];
        if (traces->drops[i].moment > 0) break;
    }
    return NULL;
}

/* Rule 4. A copy that may not repair is no undo, but puts other books in their place. */
static bool would_forget(const struct ledger_recall *recall, const struct ledger_drop *missed) {
    if (!recall->claim->link->config.may_repair) return true;
    return !recall->restores_nothing &&
           recall->drops[missed - recall->claim->traces.drops].facts > 0;
}

bool ledger_recall_undoes_torn_drop(const struct ledger_recall *recall) {
    for (uint32_t i = 0; i < recall->claim->traces.drop_count; i++)
        if (recall->claim->traces.drops[i].was_torn && undoes(recall, i)) return true;
    return false;
}

bool ledger_recall_knows_books(const struct ledger_recall *recall) {
    for (uint32_t i = 0; i < recall->claim->traces.drop_count; i++)
        if (recall->drops[i].has_newest) return true;
    return false;
}

/* ---- what is left out ---- */

/* NULL: no repair has left it out. */
static bool *find_kept(struct ledger_recall *recall, const struct sighting *seen) {
    const struct ledger_traces *traces = &recall->claim->traces;
    if (seen->kind == SAW_NOTHING || traces->left_out_count == 0) return NULL;
    const struct ledger_fact_name *found =
        bsearch(&seen->fact, traces->left_out, traces->left_out_count, sizeof(*found),
                ledger_fact_name_compare);
    return found ? &recall->is_kept[found - traces->left_out] : NULL;
}

/* As --leave-out takes it. */
static struct slice name_of(const struct ledger_recall *recall, const struct ledger_pair *pair) {
    const struct ledger_key terms = {LEDGER_ROW_TERMS, recall->claim->ledger, pair->key.account};
    if (pair->key.row == LEDGER_ROW_CHANGE) return ledger_key_encode(pair->scratch, &terms);
    return slice_from_buf(&recall->transfer);
}

static void note_lacking(struct ledger_recall *recall, const struct ledger_pair *pair,
                         const struct sighting *wanted, const struct sighting *present) {
    const enum ledger_row row = pair->key.row;
    if (!pair->wanted || pair->is_foreign) return;
    if (wanted->kind != SAW_NOTHING && !is_same(wanted, present))
        recall->last_lacking = max_u64(recall->last_lacking, wanted->since);
    if (!pair->present &&
        (row == LEDGER_ROW_TERMS || row == LEDGER_ROW_DIRECTORY || row == LEDGER_ROW_DECISION))
        recall->last_lacking = max_u64(recall->last_lacking, pair->wanted->version);
}

uint64_t ledger_recall_earlier_moment(const struct ledger_recall *recall) {
    const bool is_safe =
        recall->first_returning != UINT64_MAX && recall->last_lacking < recall->first_returning;
    return is_safe ? recall->first_returning - 1 : 0;
}

/* Whole books have a left-out fact only if it was imported again, or an older release has brought
 * it back. It then stays. */
static void take_wanted(struct ledger_recall *recall, const struct ledger_pair *pair,
                        const struct sighting *wanted, const struct sighting *present) {
    bool *is_kept = find_kept(recall, wanted);
    if (!is_kept) {
        note_lacking(recall, pair, wanted, present);
        return;
    }
    *is_kept = true;
    if (!recall->is_continued && is_same(wanted, present)) return;
    ledger_names_add(&recall->returning, name_of(recall, pair));
    recall->first_returning = min_u64(recall->first_returning, wanted->since);
}

static void take_present(struct ledger_recall *recall, const struct ledger_pair *pair,
                         const struct sighting *present, bool is_left_out) {
    bool *is_kept = find_kept(recall, present);
    if (is_kept && !is_left_out) {
        *is_kept = true;
        if (recall->is_continued) ledger_names_add(&recall->unfinished, name_of(recall, pair));
    }
    if (is_kept || !is_left_out || present->kind == SAW_NOTHING || present->kind == SAW_DECLINE)
        return;
    if (recall->fresh_count < LEDGER_LEFT_OUT_MAX)
        recall->fresh[recall->fresh_count] = present->fact;
    recall->fresh_count++;
}

static bool overflows(const struct ledger_recall *recall) {
    uint64_t count = recall->fresh_count;
    for (uint32_t i = 0; i < recall->claim->traces.left_out_count; i++)
        count += !recall->is_kept[i];
    return count > LEDGER_LEFT_OUT_MAX;
}

/* ---- the walk ---- */

void ledger_recall_begin(struct ledger_recall *recall, const struct ledger_claim *claim,
                         bool is_continued) {
    ledger_recall_done(recall);
    *recall = (struct ledger_recall){claim, is_continued, .first_returning = UINT64_MAX};
}

void ledger_recall_take(struct ledger_recall *recall, const struct ledger_pair *pair,
                        bool is_left_out) {
    const struct ledger_claim *claim = recall->claim;
    struct sighting wanted = {SAW_NOTHING};
    struct sighting present = {SAW_NOTHING};
    if (!is_left_out && claim->traces.drop_count == 0 && claim->traces.left_out_count == 0) return;
    if (pair->wanted) wanted = see(claim, pair, pair->wanted->value, pair->wanted->version);
    if (pair->present) present = see(claim, pair, pair->present->value, pair->present->version);
    if (wanted.id.len > 0 || present.id.len > 0)
        buf_assign(&recall->transfer, wanted.id.len > 0 ? wanted.id : present.id);
    count_dropped(recall, &wanted, &present);
    take_wanted(recall, pair, &wanted, &present);
    if (!is_same(&wanted, &present)) take_present(recall, pair, &present, is_left_out);
}

void ledger_recall_end(struct ledger_recall *recall, const struct ledger_walk *walk,
                       bool restores_nothing, bool mends, bool is_sound) {
    const struct ledger_traces *traces = &recall->claim->traces;
    const uint64_t dropped_at =
        traces->drop_count > 0 ? traces->drops[traces->drop_count - 1].moment : 0;
    recall->restores_nothing = restores_nothing && !recall->is_continued;
    recall->newest_moment = walk->newest_moment;
    recall->repeats_undo = is_sound && traces->undone > 0 && walk->newest_moment == traces->undone;
    recall->is_before_horizon = traces->horizon > 0 && walk->newest_moment <= traces->horizon;
    recall->mends_successor =
        mends && !traces->awaits_undo && dropped_at > 0 && walk->newest_moment > dropped_at;
}

/* ---- the verdict ---- */

static void object_for_deletions(const struct ledger_recall *recall, struct buf *out) {
    const struct ledger_traces *traces = &recall->claim->traces;
    const struct ledger_drop *missed = find_missed_drop(recall);
    if (missed) {
        buf_printf(out, "It was dropped, and these books lack some of what it had then, so old ids "
                        "could pay again. ");
        explain_undo(out, recall->claim, missed->moment);
        if (would_forget(recall, missed))
            buf_printf(out, ". Consent only if the dropped books shall stay lost. ");
        else
            buf_printf(out, ". This moment brings nothing of them back, so consent keeps the drop "
                            "in force, and leaves the ledger paused. ");
    } else if (traces->awaits_undo && traces->drop_count == 0 && recall->restores_nothing &&
               !recall->repeats_undo) {
        buf_printf(out, "It was paused as deleted, but this moment brings nothing back, so old ids "
                        "could pay again. Choose the last moment before the deletion. ");
    }
    if (recall->claim->found.is_torn && recall->restores_nothing)
        buf_printf(out, "It was torn by an unsafe recovery, but this moment brings nothing back, "
                        "so lost ids could pay again. Restore a backup from before the loss. ");
}

void ledger_recall_object(struct ledger_recall *recall, struct buf *out) {
    struct buf advice = {0};
    object_for_deletions(recall, out);
    const uint64_t earlier = ledger_recall_earlier_moment(recall);
    buf_printf(&advice, "Choose a moment after that repair");
    if (earlier > 0)
        buf_printf(&advice, ", or version %" PRIu64 ", which is before them", earlier);
    else
        buf_printf(&advice, ". If there is none, consent, and then reverse them at once");
    ledger_names_object_take(out,
                             "An earlier repair has left out these transfers, voids or changes of "
                             "accounts, and they would come back",
                             &recall->returning, buf_text(&advice));
    buf_done(&advice);
    ledger_names_object_take(
        out, "The repair that has stopped was leaving out these, and they would come back",
        &recall->unfinished, "Give each to --leave-out again");
    if (recall->is_before_horizon)
        buf_printf(out,
                   "Repairs up to version %" PRIu64 " have left out more than it can list, and "
                   "some of that may come back. Choose a moment after those repairs. ",
                   recall->claim->traces.horizon);
    if (overflows(recall))
        buf_printf(out,
                   "It can list only %u transfers and changes that repairs have left out. Keep "
                   "these, and reverse them afterwards. If you consent instead, so must every "
                   "later repair from a moment before this one. ",
                   LEDGER_LEFT_OUT_MAX);
}

static void list_left_out(const struct ledger_recall *recall, struct arena *arena,
                          struct ledger_traces *traces) {
    const struct ledger_traces *found = &recall->claim->traces;
    struct ledger_fact_name *facts = ARENA_NEW_ARRAY(
        arena, struct ledger_fact_name, found->left_out_count + recall->fresh_count + 1);
    uint32_t count = 0;
    for (uint32_t i = 0; i < found->left_out_count; i++)
        if (!recall->is_kept[i]) facts[count++] = found->left_out[i];
    for (uint32_t i = 0; i < recall->fresh_count; i++)
        facts[count++] = recall->fresh[i];
    qsort(facts, count, sizeof(*facts), ledger_fact_name_compare);
    traces->left_out = facts;
    traces->left_out_count = count;
}

void ledger_recall_conclude(const struct ledger_recall *recall, struct arena *arena,
                            struct ledger_traces *ret_committed, struct ledger_traces *ret_opened) {
    const struct ledger_claim *claim = recall->claim;
    struct ledger_traces traces = claim->traces;
    if (overflows(recall)) {
        /* No row of the unrepaired books is newer than the fence. */
        traces.horizon = max_u64(claim->stamp, claim->flushed_at);
        traces.left_out_count = 0;
    } else {
        list_left_out(recall, arena, &traces);
    }
    *ret_committed = traces;
    traces.drop_count = 0;
    const struct ledger_drop *missed = find_missed_drop(recall);
    for (uint32_t i = 0; i < claim->traces.drop_count; i++) {
        const struct ledger_drop *drop = &claim->traces.drops[i];
        if (undoes(recall, i) || (drop == missed && would_forget(recall, drop))) continue;
        traces.drops[traces.drop_count++] = *drop;
    }
    const bool is_undo = traces.awaits_undo || traces.drop_count < claim->traces.drop_count;
    if (is_undo && !recall->restores_nothing) traces.undone = recall->newest_moment;
    traces.awaits_undo = traces.drop_count > 0 && !recall->mends_successor;
    traces.vacated = 0;
    *ret_opened = traces;
}

void ledger_recall_tell_of_drop(const struct ledger_claim *claim,
                                const struct ledger_traces *traces) {
    struct buf advice = {0};
    if (traces->drop_count == 0) return;
    ledger_drop_explain(&advice, claim, traces);
    ledger_link_note(claim->link, "the ledger %.*s was dropped, and has forgotten its old ids. %s",
                     LEDGER_SLICE(claim->ledger), buf_text(&advice));
    buf_done(&advice);
}

void ledger_recall_done(struct ledger_recall *recall) {
    buf_done(&recall->returning.text);
    buf_done(&recall->unfinished.text);
    buf_done(&recall->transfer);
}
