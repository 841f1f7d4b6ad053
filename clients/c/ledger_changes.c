/* The calls that change a ledger: its accounts' terms, and transfers. */
#include "clients/c/ledger.h"

#include "base/numbers.h"

static enum flotilla_code change(const struct flotilla_ledger *ledger,
                                 struct ledger_request request) {
    return library_ledger_report(ledger->db,
                                 library_ledger_ask(ledger, (struct library_ledger_call){request}));
}

/* ---- accounts ---- */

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
    if (!problem && (own.state || own.seal)) problem = "only an update takes `state` and `seal`";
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

/* ---- transfers ---- */

/* Returns what is wrong, or NULL. */
static const char *read_legs(struct arena *arena, const struct flotilla_new_transfer *from,
                             struct ledger_transfer *transfer) {
    if (from->leg_count > LEDGER_LEGS_MAX) return "a transfer has at most 100 legs";
    struct ledger_leg *legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, from->leg_count + 1);
    transfer->legs = legs;
    transfer->leg_count = (uint32_t)from->leg_count;
    for (size_t i = 0; i < from->leg_count; i++) {
        legs[i] = (struct ledger_leg){.account = library_text_slice(from->legs[i].account)};
        if (!txn_amount_parse(library_text_slice(from->legs[i].amount), &legs[i].amount))
            return "a leg's amount is an integer in the currency's smallest unit, such as "
                   "\"-1050\" for a debit of 10.50, without blanks, \"+\" or leading zeros";
    }
    return NULL;
}

/* False: it is wrong, as reported. */
static bool read_transfer(struct flotilla *db, struct arena *arena,
                          const struct flotilla_new_transfer *from,
                          struct ledger_transfer *transfer) {
    struct flotilla_transfer_options own = {0};
    struct txn_command also;
    const char *problem = library_copy_sized(&own, sizeof(own), from->options);
    if (!library_command_view(db, own.also, &also, NULL)) return false;
    *transfer = (struct ledger_transfer){.id = library_text_slice(from->id),
                                         .kind = (enum ledger_kind)from->kind,
                                         .of = library_text_slice(from->of),
                                         .data = library_slice(own.data),
                                         .timeout_ms = own.expires_in_ms,
                                         .time_ms = own.time_ms,
                                         .guard_count = also.guard_count,
                                         .op_count = also.op_count,
                                         .guards = also.guards,
                                         .ops = also.ops};
    if (!problem) problem = read_legs(arena, from, transfer);
    if (problem) library_report_invalid(db, problem);
    return !problem;
}

/* Reports the call. Its reply is returned only if it is OK. */
static const struct ledger_reply *send_transfers(const struct flotilla_ledger *ledger,
                                                 struct library_ledger_call call,
                                                 const struct flotilla_new_transfer *given,
                                                 size_t count) {
    const struct ledger_reply *reply = NULL;
    struct arena arena;
    size_t taken = 0;
    if (count > LEDGER_BATCH_MAX) {
        library_report_invalid(ledger->db,
                               "a call takes at most 1,000 transfers, and an import 800");
        return NULL;
    }
    arena_init(&arena, 0);
    struct ledger_transfer *transfers = ARENA_NEW_ARRAY(&arena, struct ledger_transfer, count + 1);
    while (taken < count && read_transfer(ledger->db, &arena, &given[taken], &transfers[taken]))
        taken++;
    call.request.transfers = transfers;
    call.request.transfer_count = (uint32_t)count;
    if (taken == count) reply = library_ledger_ask(ledger, call);
    arena_done(&arena);
    return reply && library_ledger_report(ledger->db, reply) == FLOTILLA_OK ? reply : NULL;
}

static enum flotilla_code send_one(const struct flotilla_ledger *ledger,
                                   struct flotilla_new_transfer transfer) {
    const struct library_ledger_call call = {.request.op = LEDGER_MAKE_TRANSFER};
    return send_transfers(ledger, call, &transfer, 1) ? FLOTILLA_OK : ledger->db->reports.code;
}

enum flotilla_code flotilla_ledger_transfer(const struct flotilla_ledger *ledger, const char *id,
                                            const struct flotilla_leg *legs, size_t leg_count,
                                            const struct flotilla_transfer_options *options) {
    return send_one(ledger, (struct flotilla_new_transfer){id, legs, leg_count, options,
                                                           FLOTILLA_KIND_TRANSFER});
}

enum flotilla_code flotilla_ledger_authorize(const struct flotilla_ledger *ledger, const char *id,
                                             const struct flotilla_leg *legs, size_t leg_count,
                                             const struct flotilla_transfer_options *options) {
    return send_one(ledger, (struct flotilla_new_transfer){id, legs, leg_count, options,
                                                           FLOTILLA_KIND_PENDING});
}

enum flotilla_code flotilla_ledger_post(const struct flotilla_ledger *ledger, const char *id,
                                        const char *of, const struct flotilla_leg *legs,
                                        size_t leg_count,
                                        const struct flotilla_transfer_options *options) {
    return send_one(ledger, (struct flotilla_new_transfer){id, legs, leg_count, options,
                                                           FLOTILLA_KIND_POSTING, of});
}

enum flotilla_code flotilla_ledger_reverse(const struct flotilla_ledger *ledger, const char *id,
                                           const char *of, const struct flotilla_leg *legs,
                                           size_t leg_count,
                                           const struct flotilla_transfer_options *options) {
    return send_one(ledger, (struct flotilla_new_transfer){id, legs, leg_count, options,
                                                           FLOTILLA_KIND_REVERSAL, of});
}

enum flotilla_code flotilla_ledger_void(const struct flotilla_ledger *ledger, const char *id) {
    return change(
        ledger, (struct ledger_request){.op = LEDGER_VOID_TRANSFER, .id = library_text_slice(id)});
}

static enum flotilla_code send_several(const struct flotilla_ledger *ledger,
                                       struct library_ledger_call call,
                                       const struct flotilla_new_transfer *transfers, size_t count,
                                       const struct flotilla_transfer_outcome **ret_outcomes) {
    const struct ledger_reply *reply = send_transfers(ledger, call, transfers, count);
    if (!reply) return ledger->db->reports.code;
    struct arena *arena = library_report_arena(ledger->db);
    struct flotilla_transfer_outcome *outcomes =
        ARENA_NEW_ARRAY(arena, struct flotilla_transfer_outcome, count + 1);
    for (size_t i = 0; i < count; i++)
        outcomes[i] = library_ledger_outcome(arena, &reply->outcomes[i]);
    *ret_outcomes = outcomes;
    return FLOTILLA_OK;
}

enum flotilla_code flotilla_ledger_batch(const struct flotilla_ledger *ledger,
                                         const struct flotilla_new_transfer *transfers,
                                         size_t count,
                                         const struct flotilla_transfer_outcome **ret_outcomes) {
    const struct library_ledger_call call = {.request.op = LEDGER_MAKE_TRANSFER, .is_batch = true};
    return send_several(ledger, call, transfers, count, ret_outcomes);
}

enum flotilla_code flotilla_ledger_import_transfers(
    const struct flotilla_ledger *ledger, const struct flotilla_new_transfer *transfers,
    size_t count, bool dry_run, const struct flotilla_transfer_outcome **ret_outcomes) {
    const struct library_ledger_call call = {.request = {.op = LEDGER_IMPORT, .dry_run = dry_run}};
    return send_several(ledger, call, transfers, count, ret_outcomes);
}
