/* FINISH and FORGET: the anchor's range keeps the outcome, until nobody can ask for it. */
#include "txn/attempt.h"
#include "txn/group/members.h"
#include "txn/participant/phases.h"

/* What the retries of the request shall hear. */
static enum status take_outcome(struct txn_evaluation *eval) {
    struct decoder in = decoder_make(eval->command->part->outcome);
    return txn_outcome_decode(&in, eval->arena, eval->outcome);
}

/* A refusal is told only once it is kept: an earlier attempt that is late must not be done after
 * that. While one has locked the anchor, its outcome is the request's. */
static enum status keep_refusal(struct txn_evaluation *eval, bool *ret_kept) {
    bool replayed = false;
    *ret_kept = false;
    enum status status = txn_evaluation_replay(eval, &replayed);
    if (status != STATUS_OK || replayed) return status;
    if (txn_evaluation_meet_attempt(eval)) return STATUS_OK;
    *ret_kept = true;
    status = take_outcome(eval);
    /* Only the coordinator tells of a refusal, and it adds the ANCHOR guard of an attempt. */
    if (status == STATUS_OK) txn_evaluation_remember(eval, txn_marks_record_plain(eval->command));
    return status;
}

static enum status roll_back(struct txn_evaluation *eval, enum part_state state) {
    const struct txn_command *command = eval->command;
    enum status status = STATUS_OK;
    if (state == PREWRITTEN || command->part->budgeted) status = txn_remove_locks(eval, 0);
    if (status == STATUS_OK && state != ENDED) txn_record_end(eval);
    bool kept = true;
    if (status == STATUS_OK && command->part->outcome.len > 0 && command->request_id.len > 0)
        status = keep_refusal(eval, &kept);
    if (status == STATUS_OK && kept) txn_answer(eval, TXN_ENDED, 0);
    return status;
}

/* The record of an insert becomes the note of the anchor's first version, as in one range. It
 * bears that version's timestamp, by which the engine judges a note. */
static enum status want_note(struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct txn_overlay *overlay = &eval->apply->overlay;
    if (!eval->command->marks_plain || !part->inserts) return STATUS_OK;
    eval->noted_ts = part->commit_ts;
    return txn_overlay_load(overlay, txn_overlay_key(overlay, part->anchor));
}

/* A router that recovers a transaction does not know whether it is an attempt. Its prewrite did. */
static enum status commit_request(struct txn_evaluation *eval, struct slice prewritten_bytes) {
    const struct txn_part *part = eval->command->part;
    struct txn_prewritten prewritten;
    bool replayed = false;
    enum status status = txn_prewritten_decode(prewritten_bytes, eval->arena, &prewritten);
    /* Before the locks go: an anchor without versions has no note to be searched for. */
    if (status == STATUS_OK) status = txn_evaluation_replay(eval, &replayed);
    if (status == STATUS_OK && !replayed) status = take_outcome(eval);
    if (status == STATUS_OK && !replayed) status = want_note(eval);
    if (status == STATUS_OK) status = txn_remove_locks(eval, part->commit_ts);
    if (status == STATUS_OK && !replayed) txn_evaluation_remember(eval, prewritten.plain);
    return status;
}

/* A group commits only with a decision on each member. */
static bool take_decision(struct txn_evaluation *eval, const struct part_record *record) {
    const struct txn_part *part = eval->command->part;
    struct txn_prewritten prewritten;
    txn_group_take_decision(eval, part->decision, part->commit_ts);
    return txn_prewritten_decode(record->detail, eval->arena, &prewritten) == STATUS_OK &&
           prewritten.members == eval->decision.members;
}

static enum status commit(struct txn_evaluation *eval, const struct part_record *record) {
    const struct txn_part *part = eval->command->part;
    if (!take_decision(eval, record)) {
        txn_answer(eval, TXN_REFUSED_WRONG_RANGE, 0);
        return STATUS_OK;
    }
    enum status status = eval->command->request_id.len > 0 && part->outcome.len > 0
                             ? commit_request(eval, record->detail)
                             : txn_remove_locks(eval, part->commit_ts);
    if (status != STATUS_OK) return status;
    txn_record_write(eval, COMMITTED, part->commit_ts, part->decision);
    txn_answer(eval, TXN_COMMITTED, part->commit_ts);
    return STATUS_OK;
}

static enum status decide(struct txn_evaluation *eval) {
    struct part_record record;
    enum status status = txn_record_read(eval, &record);
    if (status != STATUS_OK) return status;
    if (record.state == COMMITTED) {
        txn_answer(eval, TXN_COMMITTED, record.ts);
        eval->outcome->detail = record.detail;
        txn_group_take_decision(eval, record.detail, record.ts);
        /* The answer says that the span is free of them; a merge may have brought some since. */
        return txn_remove_locks(eval, record.ts);
    }
    bool commits = eval->command->part->commit_ts > 0;
    if (commits && record.state == PREWRITTEN) return commit(eval, &record);
    if (!commits) return roll_back(eval, record.state);
    if (record.state == NO_RECORD) txn_record_end(eval);
    txn_answer(eval, TXN_ENDED, 0); /* somebody was quicker, and found a part missing */
    return STATUS_OK;
}

enum status txn_finish(struct txn_evaluation *eval) {
    enum status status = decide(eval);
    enum txn_result result = eval->outcome->result;
    if (status == STATUS_OK && (result == TXN_COMMITTED || result == TXN_ENDED))
        txn_answer_span(eval);
    return status;
}

/* After a merge, the release of one part takes the locks of another one along. */
static bool is_released(const struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct txn_lock lock;
    return part->budgeted && !txn_span_locks_first_of(eval, eval->span->start, eval->arena, &lock);
}

enum status txn_forget(struct txn_evaluation *eval) {
    struct part_record record;
    enum status status = txn_record_read(eval, &record);
    if (status != STATUS_OK) return status;
    if (record.state == COMMITTED) txn_record_end(eval);
    bool may_be_checked = record.released_early && !eval->command->part->early;
    if (record.state == PREWRITTEN && !may_be_checked && is_released(eval)) txn_record_end(eval);
    txn_answer(eval, TXN_DONE, 0);
    return STATUS_OK;
}
