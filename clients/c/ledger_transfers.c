/* The calls that make a ledger's transfers, alone or several at once. */
#include "clients/c/ledger.h"

#define UP_TO "up to "
/* A server takes 50,000 steps and 16 MiB in a request. No leg is larger than STEP_BYTES. Each step
 * counts as at least that, which also bounds their number. */
#define REQUEST_BYTES_MAX (8U << 20)
#define STEP_BYTES 200U

/* ---- arguments ---- */

static bool read_amount(const char *text, struct ledger_leg *leg) {
    if (!text) return false;
    if (strcmp(text, "all") == 0) leg->choice = LEDGER_CHOICE_ALL;
    if (strcmp(text, "rest") == 0) leg->choice = LEDGER_CHOICE_REST;
    if (leg->choice != LEDGER_CHOICE_FIXED) return true;
    if (strncmp(text, UP_TO, strlen(UP_TO)) != 0)
        return txn_amount_parse(slice_from_text(text), &leg->amount);
    txn_amount limit = 0;
    if (!txn_amount_parse(slice_from_text(text + strlen(UP_TO)), &limit) || limit < 0) return false;
    leg->choice = LEDGER_CHOICE_UP_TO;
    leg->amount = -limit;
    return true;
}

/* Returns what is wrong, or NULL. */
static const char *read_legs(struct arena *arena, const struct flotilla_new_transfer *from,
                             struct ledger_transfer *transfer) {
    if (from->leg_count > LEDGER_LEGS_MAX) return "a transfer has at most 100 legs";
    struct ledger_leg *legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, from->leg_count + 1);
    transfer->legs = legs;
    transfer->leg_count = (uint32_t)from->leg_count;
    for (size_t i = 0; i < from->leg_count; i++) {
        legs[i] = (struct ledger_leg){.account = library_text_slice(from->legs[i].account)};
        if (!read_amount(from->legs[i].amount, &legs[i]))
            return "a leg's amount is an integer in the currency's smallest unit, such as "
                   "\"-1050\" for a debit of 10.50, without blanks, \"+\" or leading zeros; "
                   "or it is \"all\", \"rest\", or such as \"up to 1050\"";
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
                                         .ops = also.ops,
                                         .forced = own.forced != 0,
                                         .keep_open = own.keep_open != 0,
                                         .may_exceed = own.may_exceed != 0};
    if (!problem) problem = read_legs(arena, from, transfer);
    if (problem) library_report_invalid(db, problem);
    return !problem;
}

/* NULL: one is wrong, as reported. */
static const struct ledger_transfer *read_transfers(struct flotilla *db, struct arena *arena,
                                                    const struct flotilla_new_transfer *given,
                                                    size_t count) {
    struct ledger_transfer *transfers = ARENA_NEW_ARRAY(arena, struct ledger_transfer, count + 1);
    for (size_t i = 0; i < count; i++)
        if (!read_transfer(db, arena, &given[i], &transfers[i])) return NULL;
    return transfers;
}

/* ---- one transfer ---- */

/* NULL: the reply has no record, or only its version. */
static const struct flotilla_transfer *transfer_of(struct arena *arena,
                                                   const struct ledger_reply *reply) {
    if (reply->transfer_count == 0 || reply->transfers->record.id.len == 0) return NULL;
    return library_ledger_transfer(arena, reply->transfers);
}

static void ask_and_report(const struct flotilla_ledger *ledger, struct ledger_request request) {
    const struct ledger_reply *reply =
        library_ledger_ask(ledger, (struct library_ledger_call){request});
    library_ledger_report(ledger->db, reply);
    ledger->db->reports.last.transfer = transfer_of(library_report_arena(ledger->db), reply);
}

static enum flotilla_code send_one(const struct flotilla_ledger *ledger,
                                   struct flotilla_new_transfer transfer) {
    struct ledger_request request = {.op = LEDGER_MAKE_TRANSFER, .transfer_count = 1};
    struct arena arena;
    arena_init(&arena, 0);
    request.transfers = read_transfers(ledger->db, &arena, &transfer, 1);
    if (request.transfers) ask_and_report(ledger, request);
    arena_done(&arena);
    return ledger->db->reports.code;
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

enum flotilla_code flotilla_ledger_adjust(const struct flotilla_ledger *ledger, const char *id,
                                          const char *of, const struct flotilla_leg *legs,
                                          size_t leg_count,
                                          const struct flotilla_transfer_options *options) {
    if (!of || !of[0]) /* the server would make a new pending transfer */
        return library_report_invalid(ledger->db,
                                      "an adjustment needs the id of its pending transfer");
    return send_one(ledger, (struct flotilla_new_transfer){id, legs, leg_count, options,
                                                           FLOTILLA_KIND_PENDING, of});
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
    ask_and_report(
        ledger, (struct ledger_request){.op = LEDGER_VOID_TRANSFER, .id = library_text_slice(id)});
    return ledger->db->reports.code;
}

/* ---- batches and imports ---- */

static size_t bytes_of(const struct ledger_transfer *transfer) {
    size_t bytes =
        ((size_t)transfer->leg_count + transfer->guard_count + transfer->op_count) * STEP_BYTES;
    for (uint32_t i = 0; i < transfer->guard_count; i++)
        bytes += transfer->guards[i].key.len + transfer->guards[i].value.len;
    for (uint32_t i = 0; i < transfer->op_count; i++)
        bytes += transfer->ops[i].key.len + transfer->ops[i].value.len;
    return bytes;
}

/* How many of the transfers go into a batch's next request. */
static uint32_t count_next(const struct ledger_transfer *transfers, size_t left) {
    uint32_t count = 0;
    for (size_t bytes = 0; count < left && count < LEDGER_BATCH_MAX; count++) {
        bytes += bytes_of(&transfers[count]);
        if (count > 0 && bytes > REQUEST_BYTES_MAX) break;
    }
    return count;
}

/* A cluster can become a standby in the middle of a batch. */
static bool met_standby(const struct ledger_reply *reply) {
    return reply->failure.reason == REASON_STANDBY;
}

static void report_failure(struct flotilla *db, const struct ledger_reply *reply,
                           bool may_be_done) {
    if (!may_be_done) {
        library_ledger_report(db, reply);
        return;
    }
    library_report_text(db, FLOTILLA_UNKNOWN, reply->text);
    db->reports.last.standby = met_standby(reply);
}

/* It reports OK first, since the outcomes of all requests gather in that report's arena. Arguments
 * that lie in the report before it stay valid until a further one is made. */
static void send_in_parts(const struct flotilla_ledger *ledger, struct library_ledger_call call,
                          size_t count, const struct flotilla_transfer_outcome **ret_outcomes) {
    struct flotilla *db = ledger->db;
    struct ledger_request *part = &call.request;
    library_report_text(db, FLOTILLA_OK, SLICE_EMPTY);
    struct arena *arena = library_report_arena(db);
    struct flotilla_transfer_outcome *outcomes =
        ARENA_NEW_ARRAY(arena, struct flotilla_transfer_outcome, count + 1);
    const struct flotilla_transfer **chosen =
        ARENA_NEW_ARRAY(arena, const struct flotilla_transfer *, count + 1);
    size_t done = 0;
    do {
        part->transfer_count =
            call.is_batch ? count_next(part->transfers, count - done) : (uint32_t)count;
        const struct ledger_reply *reply = library_ledger_ask(ledger, call);
        if (reply->result != LEDGER_DONE) {
            report_failure(db, reply, done > 0 || (call.is_batch && met_standby(reply)));
            return;
        }
        for (uint32_t i = 0; i < part->transfer_count; i++, done++) {
            const struct ledger_reply *outcome = &reply->outcomes[i];
            outcomes[done] = library_ledger_outcome(arena, outcome);
            chosen[done] = outcome->result == LEDGER_DONE ? transfer_of(arena, outcome) : NULL;
        }
        part->transfers += part->transfer_count;
    } while (done < count);
    db->reports.last.transfers = chosen;
    *ret_outcomes = outcomes;
}

static enum flotilla_code send_several(const struct flotilla_ledger *ledger,
                                       struct library_ledger_call call,
                                       const struct flotilla_new_transfer *transfers, size_t count,
                                       const struct flotilla_transfer_outcome **ret_outcomes) {
    struct arena arena;
    arena_init(&arena, 0);
    call.request.transfers = read_transfers(ledger->db, &arena, transfers, count);
    if (call.request.transfers) send_in_parts(ledger, call, count, ret_outcomes);
    arena_done(&arena);
    return ledger->db->reports.code;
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
    if (count > LEDGER_IMPORT_TRANSFERS_MAX)
        return library_report_invalid(ledger->db, "an import takes at most 800 transfers");
    return send_several(ledger, call, transfers, count, ret_outcomes);
}
