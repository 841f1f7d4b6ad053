/* Puts into words what a repair cannot keep, or was told to leave out. */
#include <inttypes.h>

#include "ledger/copier/survey.h"

#define IDS_NAMED_MAX 10U

static bool is_lost(const struct ledger_later *later) {
    return later->was_reused || ledger_movement_is_lost(&later->booking) ||
           ledger_movement_is_lost(&later->ending);
}

static bool has_something_to_leave_out(const struct ledger_later *later) {
    if (is_lost(later) || later->end.version > 0) return true;
    return later->record.id.len > 0 && !later->booking.is_in_source;
}

static void object_to_losses(const struct ledger_survey *survey, struct buf *out) {
    const struct ledger_copier_config *config = &survey->claim->link->config;
    struct buf ids = {0};
    uint64_t count = 0;
    LEDGER_EACH(node, &survey->transfers) {
        const struct ledger_later *later = CONTAINER_OF(node, struct ledger_later, node);
        if (is_lost(later) && !later->is_left_out && count++ < IDS_NAMED_MAX)
            buf_printf(&ids, "%s%.*s", count > 1 ? ", " : "", LEDGER_SLICE(later->id));
    }
    if (count > IDS_NAMED_MAX) buf_printf(&ids, " and %" PRIu64 " more", count - IDS_NAMED_MAX);
    if (count == 0 && survey->has_lost_archived && config->left_out_count == 0)
        buf_printf(&ids, "some whose entries are archived");
    if (ids.len > 0)
        buf_printf(out,
                   "the ledger %.*s has later transfers that cannot be booked again, since their "
                   "records are gone or their ids are taken: %s. Choose a moment that has them, or "
                   "consent to their loss with %s--accept-damage",
                   LEDGER_SLICE(survey->claim->ledger), buf_text(&ids),
                   config->task == LEDGER_TASK_GO_BACK ? "--leave-out ID or " : "");
    buf_done(&ids);
}

void ledger_survey_object(const struct ledger_survey *survey, bool is_continued, struct buf *out) {
    LEDGER_EACH(node, &survey->transfers) {
        const struct ledger_later *later = CONTAINER_OF(node, struct ledger_later, node);
        if (is_continued || !later->is_left_out || has_something_to_leave_out(later)) continue;
        buf_printf(out, "the ledger %.*s has no transfer %.*s after that moment; %s",
                   LEDGER_SLICE(survey->claim->ledger), LEDGER_SLICE(later->id),
                   later->booking.is_in_source
                       ? "reverse it, or choose an earlier moment"
                       : "check --leave-out, unless an earlier run has left it out already");
        return;
    }
    if (!survey->claim->link->config.accepts_damage) object_to_losses(survey, out);
}

static void tell_of_account(const struct ledger_survey *survey,
                            const struct ledger_surveyed_account *account) {
    const struct ledger_claim *claim = survey->claim;
    const struct ledger_terms terms = ledger_survey_terms(survey, account);
    const struct ledger_terms *explained = &account->explained;
    if (terms.state == 0) return;
    if (terms.state != explained->state || !ledger_bounds_equal(terms.floor, explained->floor) ||
        !ledger_bounds_equal(terms.ceiling, explained->ceiling))
        ledger_link_note(claim->link,
                         "ledger %.*s: account %.*s keeps a state or bounds that its history does "
                         "not explain; make sure that they are right",
                         LEDGER_SLICE(claim->ledger), LEDGER_SLICE(account->node.key));
    if (account->has_moved && terms.floor.is_set && account->available.sum < terms.floor.amount)
        ledger_link_note(claim->link, "ledger %.*s: account %.*s ends below its floor",
                         LEDGER_SLICE(claim->ledger), LEDGER_SLICE(account->node.key));
}

void ledger_survey_tell(const struct ledger_survey *survey) {
    const struct ledger_claim *claim = survey->claim;
    LEDGER_EACH(node, &survey->transfers) {
        const struct ledger_later *later = CONTAINER_OF(node, struct ledger_later, node);
        if (!is_lost(later) && !later->is_left_out) continue;
        const char *fate = "is left out; a repeat of its id is judged anew";
        if (later->booking.is_in_source || later->booking.is_rebooked) fate = "is pending again";
        if (later->was_reused) fate = "has its first outcome again; the second is left out";
        ledger_link_note(claim->link, "ledger %.*s: transfer %.*s %s", LEDGER_SLICE(claim->ledger),
                         LEDGER_SLICE(later->id), fate);
    }
    LEDGER_EACH(node, &survey->accounts) {
        tell_of_account(survey, CONTAINER_OF(node, struct ledger_surveyed_account, node));
    }
}
