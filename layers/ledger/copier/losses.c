/* Puts into words what a repair cannot keep, or was told to leave out. */
#include <inttypes.h>

#include "layers/ledger/copier/survey.h"

#define IDS_NAMED_MAX 10U

static bool is_lost(const struct ledger_later *later) {
    if (later->is_named && !later->booking.is_rebooked && !later->was_withheld) return true;
    return later->was_reused || ledger_movement_is_lost(&later->booking) ||
           ledger_movement_is_lost(&later->ending);
}

static bool has_something_to_leave_out(const struct ledger_later *later) {
    if (is_lost(later) || later->ended) return true;
    return later->record.id.len > 0 && !later->booking.is_in_source;
}

static bool has_lost_archived(const struct ledger_surveyed_account *account) {
    return account->archived.name.version > 0 &&
           (account->archived.sum != 0 || !account->knows_last_archived);
}

static bool has_partly_returned(const struct ledger_surveyed_account *account) {
    for (size_t i = 0; i < sizeof(account->returned) / sizeof(*account->returned); i++)
        if (account->returned[i].state == LEDGER_RETURNED_PART ||
            account->returned[i].state == LEDGER_RETURNED_BROKEN)
            return true;
    return false;
}

/* ---- before the repair ---- */

void ledger_survey_find_mistake(const struct ledger_survey *survey, bool is_continued,
                                struct buf *out) {
    LEDGER_EACH(node, &survey->accounts) {
        const struct ledger_surveyed_account *account =
            CONTAINER_OF(node, struct ledger_surveyed_account, node);
        if (!account->is_left_out || account->has_lost_change ||
            ledger_survey_terms(survey, account).state != 0)
            continue;
        buf_printf(out, "the ledger %.*s has no account %.*s; check --leave-out",
                   LEDGER_SLICE(survey->claim->ledger), LEDGER_SLICE(node->key));
        return;
    }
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
}

void ledger_names_add(struct ledger_names *names, struct slice id) {
    if (names->count++ < IDS_NAMED_MAX)
        buf_printf(&names->text, "%s%.*s", names->count > 1 ? ", " : "", LEDGER_SLICE(id));
}

void ledger_names_object_take(struct buf *out, const char *loss, struct ledger_names *names,
                              const char *advice) {
    if (names->count > IDS_NAMED_MAX)
        buf_printf(&names->text, " and %" PRIu64 " more", names->count - IDS_NAMED_MAX);
    if (names->count > 0) buf_printf(out, "%s: %s. %s. ", loss, buf_text(&names->text), advice);
    buf_done(&names->text);
    *names = (struct ledger_names){0};
}

static void object_for_accounts(const struct ledger_survey *survey, struct buf *out) {
    struct ledger_names archived = {0};
    struct ledger_names changed = {0};
    struct ledger_names returned = {0};
    struct ledger_names discarded = {0};
    LEDGER_EACH(node, &survey->accounts) {
        const struct ledger_surveyed_account *account =
            CONTAINER_OF(node, struct ledger_surveyed_account, node);
        if (has_lost_archived(account)) ledger_names_add(&archived, node->key);
        if (account->has_lost_change && !account->is_left_out)
            ledger_names_add(&changed, node->key);
        if (has_partly_returned(account)) ledger_names_add(&returned, node->key);
        if (account->is_reopened && account->source.state == LEDGER_IMPORTING)
            ledger_names_add(&discarded, node->key);
    }
    ledger_names_object_take(
        out,
        "These accounts would lose later transfers whose records are gone and whose "
        "entries are archived",
        &archived, "Choose a moment that has them");
    ledger_names_object_take(
        out, "These accounts would lose later changes, such as a freeze", &changed,
        "Choose a moment that has them, or give each account's key to --leave-out");
    ledger_names_object_take(
        out,
        "These accounts have only a part of an archive back, and would return to their "
        "opening entries",
        &returned, "Import all its files first");
    ledger_names_object_take(
        out, "These accounts were opened anew, and would get a discarded import back", &discarded,
        "Choose a moment after the discard");
}

void ledger_survey_object(const struct ledger_survey *survey, struct buf *out) {
    struct ledger_names lost = {0};
    struct ledger_names misfits = {0};
    if (survey->has_other_history)
        buf_printf(
            out,
            "It has another history than the source: each has transfers that the other lacks. If "
            "it was deleted and has begun anew, old ids can pay again until this repair joins the "
            "two. Only if it is a different ledger, choose another name with --into. ");
    LEDGER_EACH(node, &survey->transfers) {
        const struct ledger_later *later = CONTAINER_OF(node, struct ledger_later, node);
        if (is_lost(later) && !later->is_left_out) ledger_names_add(&lost, later->id);
        if (later->booking.is_misfit || later->ending.is_misfit)
            ledger_names_add(&misfits, later->id);
    }
    ledger_names_object_take(
        out,
        "These later transfers would be lost, since their records are gone or their ids are taken",
        &lost, "Choose a moment that has them, or give each to --leave-out");
    ledger_names_object_take(
        out,
        "These later postings and adjustments, or the voids or expiries of these pending "
        "transfers, do not fit what would be held before them",
        &misfits, "Keep the transfers that they rest on, or give each to --leave-out");
    object_for_accounts(survey, out);
}

/* ---- as it begins ---- */

static void tell(const struct ledger_survey *survey, const char *noun, struct slice id,
                 const char *fate) {
    ledger_link_note(survey->claim->link, "ledger %.*s: %s %.*s %s",
                     LEDGER_SLICE(survey->claim->ledger), noun, LEDGER_SLICE(id), fate);
}

static void tell_of_account(const struct ledger_survey *survey,
                            const struct ledger_surveyed_account *account) {
    const struct slice id = account->node.key;
    const struct ledger_terms terms = ledger_survey_terms(survey, account);
    const struct ledger_terms *explained = &account->explained;
    if (account->has_lost_change)
        tell(survey, "account", id,
             account->is_left_out ? "loses later changes; a repeat of their ids is declined"
                                  : "loses later changes; a repeat of their ids is judged anew");
    if (has_lost_archived(account))
        tell(survey, "account", id, "loses later transfers, which only its archive names");
    if (has_partly_returned(account)) tell(survey, "account", id, "returns to its opening entry");
    if (terms.state == 0) return;
    if (terms.state != explained->state || !ledger_bounds_equal(terms.floor, explained->floor) ||
        !ledger_bounds_equal(terms.ceiling, explained->ceiling))
        tell(survey, "account", id,
             "keeps a state or bounds that its history does not explain; make sure that they are "
             "right");
    if (account->has_moved && terms.floor.is_set && account->available.sum < terms.floor.amount)
        tell(survey, "account", id, "ends below its floor");
}

/* NULL: there is nothing to tell. */
static const char *fate_of_transfer(const struct ledger_later *later) {
    if (later->was_reused) return "has its first outcome again; the second is left out";
    if (!is_lost(later) && !later->is_left_out) return NULL;
    if (!has_something_to_leave_out(later))
        return "has nothing to leave out; check the id, unless an earlier run has left it out";
    if (later->booking.is_in_source || later->booking.is_rebooked)
        return "is pending again; a repeat of its void would end it";
    if (later->is_withheld) return "is left out; a repeat of its id is declined";
    return "is left out; a repeat of its id is judged anew";
}

void ledger_survey_tell(const struct ledger_survey *survey) {
    LEDGER_EACH(node, &survey->transfers) {
        const struct ledger_later *later = CONTAINER_OF(node, struct ledger_later, node);
        const char *fate = fate_of_transfer(later);
        if (fate) tell(survey, "transfer", later->id, fate);
        if (later->was_doubled)
            tell(
                survey, "transfer", later->id,
                "was booked twice, and now counts once; the second booking's `also` is not undone");
    }
    LEDGER_EACH(node, &survey->accounts) {
        tell_of_account(survey, CONTAINER_OF(node, struct ledger_surveyed_account, node));
    }
}
