/* The calls that open a ledger's accounts, and change their terms. */
#include "clients/c/ledger.h"

#include "base/numbers.h"

static enum flotilla_code change(const struct flotilla_ledger *ledger,
                                 struct ledger_request request) {
    return library_ledger_report(ledger->db,
                                 library_ledger_ask(ledger, (struct library_ledger_call){request}));
}

/* Returns what is wrong, or NULL. */
static const char *read_change(const struct flotilla_account_options *given,
                               struct flotilla_account_options *own, struct ledger_change *change) {
    const char *problem = library_copy_sized(own, sizeof(*own), given);
    if (problem) return problem;
    if (own->change_id && !own->change_id[0]) return "the change id is empty; give one, or NULL";
    change->data = library_slice(own->data);
    change->sets_floor = own->floor != NULL;
    change->sets_ceiling = own->ceiling != NULL;
    change->sets_data = own->data.data != NULL;
    if ((own->floor && !ledger_bound_parse(slice_from_text(own->floor), &change->terms.floor)) ||
        (own->ceiling &&
         !ledger_bound_parse(slice_from_text(own->ceiling), &change->terms.ceiling)))
        return "a floor or ceiling is \"none\", or an integer in the currency's smallest unit "
               "between -2^126 and 2^126";
    return NULL;
}

enum flotilla_code flotilla_ledger_open(const struct flotilla_ledger *ledger, const char *id,
                                        const char *currency,
                                        const struct flotilla_account_options *options) {
    struct flotilla_account_options own = {0};
    struct ledger_request request = {
        .op = LEDGER_OPEN_ACCOUNT, .id = library_text_slice(id), .change.terms.floor.is_set = true};
    struct ledger_terms *terms = &request.change.terms;
    const struct slice code = library_text_slice(currency);
    const char *problem = read_change(options, &own, &request.change);
    if (!problem && (own.state || own.seal || own.forced))
        problem = "only an update takes `state`, `seal` and `forced`";
    request.change_id = library_text_slice(own.change_id);
    if (problem) return library_report_invalid(ledger->db, problem);
    /* What does not fit is left invalid, for the service to refuse. */
    if (currency && ledger_currency_is_valid(code)) memcpy(terms->currency, code.data, code.len);
    terms->decimals = ledger_usual_decimals(slice_from_text(terms->currency));
    if (own.decimals) terms->decimals = (uint8_t)min_u64(*own.decimals, UINT8_MAX);
    terms->state = own.importing ? LEDGER_IMPORTING : LEDGER_OPEN;
    return change(ledger, request);
}

enum flotilla_code flotilla_ledger_update(const struct flotilla_ledger *ledger, const char *id,
                                          const struct flotilla_account_options *options) {
    struct flotilla_account_options own = {0};
    struct ledger_request request = {.op = LEDGER_UPDATE_ACCOUNT, .id = library_text_slice(id)};
    const char *problem = read_change(options, &own, &request.change);
    if (!problem && (own.decimals || own.importing))
        problem = "only the opening of an account takes `decimals` and `importing`";
    if (!problem && own.state > LEDGER_STATE_LAST) problem = "there is no such state";
    request.change_id = library_text_slice(own.change_id);
    request.change.terms.state = (enum ledger_state)own.state;
    request.change.seals = own.seal != 0;
    request.change.forced = own.forced != 0;
    return problem ? library_report_invalid(ledger->db, problem) : change(ledger, request);
}

static enum flotilla_code set_state(const struct flotilla_ledger *ledger, const char *id,
                                    enum ledger_state state) {
    return change(ledger, (struct ledger_request){.op = LEDGER_UPDATE_ACCOUNT,
                                                  .id = library_text_slice(id),
                                                  .change.terms.state = state});
}

enum flotilla_code flotilla_ledger_freeze(const struct flotilla_ledger *ledger, const char *id) {
    return set_state(ledger, id, LEDGER_FROZEN);
}

enum flotilla_code flotilla_ledger_unfreeze(const struct flotilla_ledger *ledger, const char *id) {
    return set_state(ledger, id, LEDGER_OPEN);
}

enum flotilla_code flotilla_ledger_seal(const struct flotilla_ledger *ledger, const char *id) {
    return change(ledger, (struct ledger_request){.op = LEDGER_UPDATE_ACCOUNT,
                                                  .id = library_text_slice(id),
                                                  .change.seals = true});
}

enum flotilla_code flotilla_ledger_close_account(const struct flotilla_ledger *ledger,
                                                 const char *id) {
    return set_state(ledger, id, LEDGER_CLOSED);
}
