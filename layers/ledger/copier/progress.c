/* Replays the later steps and the later ending of a pending transfer, on top of its state in the
 * source. None of them changes its amounts, since feeds and archives have those. So one that rests
 * on a step that is lost or left out is a *misfit*, and needs consent. */
#include "layers/ledger/copier/survey.h"

static bool holds_the_same(const struct ledger_record *a, const struct ledger_record *b) {
    if (a->leg_count != b->leg_count) return false;
    for (uint32_t i = 0; i < a->leg_count; i++)
        if (ledger_movement_of(LEDGER_VOID, &a->legs[i]).held !=
            ledger_movement_of(LEDGER_VOID, &b->legs[i]).held)
            return false;
    return true;
}

static void replay_step(struct ledger_survey *survey, struct ledger_authorization *now,
                        struct ledger_later *step) {
    const struct ledger_record *record = &step->record;
    if (ledger_authorization_advance(&survey->arena, now, record)) return;
    step->booking.is_misfit = true;
    /* Even with consent to the damage, nothing may follow a last posting. */
    if (record->kind == LEDGER_POSTING && !record->keep_open && now->end.posting.len == 0)
        now->end =
            (struct ledger_end){LEDGER_POSTING, record->version, record->id, now->end.progress};
}

static void replay_ending(struct ledger_later *pending) {
    struct ledger_authorization *now = pending->now;
    const bool is_open = now->end.kind == LEDGER_PENDING;
    pending->ending.is_misfit = !is_open || !holds_the_same(&now->rest, &pending->ended->rest);
    if (!is_open) return;
    now->end.kind = pending->ended->end.kind;
    now->end.version = pending->ended->end.version;
}

struct ledger_authorization ledger_survey_first_state(struct ledger_survey *survey,
                                                      const struct ledger_later *pending) {
    struct ledger_authorization first;
    struct ledger_end end;
    if (ledger_end_decode(pending->source_end, 0, &end) &&
        ledger_authorization_of(&survey->arena, &pending->record, &end, &first))
        return first;
    const bool is_read = ledger_authorization_of(&survey->arena, &pending->record, NULL, &first);
    ASSERT(is_read);
    return first;
}

void ledger_survey_replay(struct ledger_survey *survey, struct ledger_later *pending) {
    struct ledger_later *step = pending->steps;
    pending->now = arena_alloc(&survey->arena, sizeof(*pending->now));
    *pending->now = ledger_survey_first_state(survey, pending);
    for (; step && !step->record.is_late; step = step->next_step)
        replay_step(survey, pending->now, step);
    if (pending->ending.is_rebooked) replay_ending(pending);
    for (; step; step = step->next_step)
        replay_step(survey, pending->now, step);
}
