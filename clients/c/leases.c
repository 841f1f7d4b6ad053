/* Leases and holds. */
#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "clients/c/internal.h"
#include "clients/c/retry.h"

#define SAME_STATE(name) \
    _Static_assert((int)FLOTILLA_HOLD_##name == LEASE_HOLD_##name, "it is passed on as it is")
SAME_STATE(CONFIRMED);
SAME_STATE(RELEASED);
SAME_STATE(LAPSED);
SAME_STATE(OPEN);
SAME_STATE(GIVE_BACK_REFUSED);
SAME_STATE(UNKNOWN);

static enum flotilla_code report_ended(struct flotilla *db, enum lease_op op) {
    struct buf text = {0};
    if (op >= LEASE_HOLD_RESERVE)
        buf_printf(&text, "the hold %s", kv_hold_absence(db->leases.answer->state));
    else
        buf_printf(&text, "the lease has ended, or never existed");
    library_report_text(db, FLOTILLA_REFUSED, slice_from_buf(&text));
    buf_done(&text);
    db->reports.last.refusal = FLOTILLA_REFUSAL_ENDED;
    return FLOTILLA_REFUSED;
}

enum flotilla_code library_report_lease(struct flotilla *db, const struct lease_request *request,
                                        enum router_code code) {
    const struct library_lease_caller *caller = &db->leases;
    const struct txn_command none = {0};
    if (code != ROUTER_OK) {
        library_report_text(db, caller->in_doubt ? FLOTILLA_UNKNOWN : library_code(code),
                            slice_from_buf(&caller->text));
        db->reports.last.standby = caller->met_standby && db->reports.code == FLOTILLA_INVALID;
        return db->reports.code;
    }
    const struct kv_lease_answer *answer = caller->answer;
    if (answer->outcome) {
        const struct txn_command *command = request->command ? request->command : &none;
        return library_report_write(
            db, command, &(struct router_reply){.outcome = answer->outcome, .once = &answer->once});
    }
    if (answer->result == LEASE_DONE || request->op == LEASE_HOLD_GET)
        return library_report_text(db, FLOTILLA_OK, SLICE_EMPTY);
    if (answer->result == LEASE_NOT_FOUND) return report_ended(db, request->op);
    library_report_text(db, FLOTILLA_REFUSED, SLICE_LITERAL("another hold has this request id"));
    db->reports.last.refusal = FLOTILLA_REFUSAL_REQUEST_ID_REUSED;
    return FLOTILLA_REFUSED;
}

static enum flotilla_code ask(struct flotilla *db, struct lease_request request,
                              uint32_t timeout_ms) {
    const struct library_lease_call call = {request, library_timeout_us(timeout_ms)};
    enum router_code code = library_lease_call(&db->leases, &call);
    library_report_lease(db, &request, code);
    if (code != ROUTER_OK) return db->reports.code;
    const struct kv_lease_answer *answer = db->leases.answer;
    db->reports.last.hold_state = (enum flotilla_hold_state)answer->state;
    db->reports.last.steps_skipped = answer->steps_skipped;
    if (answer->refused_key.len > 0)
        db->reports.last.key =
            library_copy_terminated(library_report_arena(db), answer->refused_key);
    return db->reports.code;
}

static enum flotilla_code ask_to_write(struct flotilla *db, struct lease_request request,
                                       const struct flotilla_command *given,
                                       const struct flotilla_write_options *options) {
    struct txn_command command;
    if (!library_command_view(db, given, &command, NULL)) return db->reports.code;
    struct flotilla_write_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    if (!problem && own.priority != FLOTILLA_PRIORITY_NORMAL)
        problem = "a write with a lease or a hold takes no priority";
    if (!problem && request.op == LEASE_WRITE && own.idempotency_key.len > 0)
        problem = "a write with a lease takes no idempotency key";
    if (problem) return library_report_invalid(db, problem);
    const struct library_request_id fresh = library_request_id_new();
    struct router_once once;
    if (!library_identify_write(db, &own, fresh.text, &command, &once)) return db->reports.code;
    if (once.key.len > 0) request.once = &once;
    request.command = &command;
    if (command.guard_count + command.op_count > 0 && !library_check_command(db, &command))
        return db->reports.code;
    struct buf ops = {0};
    if (own.may_damage_ledgers) library_consent(&command, &ops);
    enum flotilla_code code = ask(db, request, own.timeout_ms);
    buf_done(&ops);
    db->reports.last.request_id =
        library_copy_terminated(library_report_arena(db), command.request_id);
    db->reports.last.anchor = flotilla_text(""); /* only a repetition settles it */
    return code;
}

/* ---- leases ---- */

enum flotilla_code flotilla_lease_grant(struct flotilla *db, uint64_t ttl_ms, uint32_t timeout_ms,
                                        int64_t *ret_lease) {
    enum flotilla_code code =
        ask(db, (struct lease_request){.op = LEASE_GRANT, .ttl_ms = ttl_ms}, timeout_ms);
    if (code == FLOTILLA_OK) *ret_lease = db->leases.answer->lease.id;
    return code;
}

enum flotilla_code flotilla_lease_keep_alive(struct flotilla *db, int64_t lease,
                                             uint32_t timeout_ms) {
    return ask(db, (struct lease_request){.op = LEASE_KEEP_ALIVE, .id = lease}, timeout_ms);
}

enum flotilla_code flotilla_lease_revoke(struct flotilla *db, int64_t lease, uint32_t timeout_ms) {
    return ask(db, (struct lease_request){.op = LEASE_REVOKE, .id = lease}, timeout_ms);
}

enum flotilla_code flotilla_lease_time_to_live(struct flotilla *db, int64_t lease,
                                               uint32_t timeout_ms, uint64_t *ret_left_ms) {
    enum flotilla_code code =
        ask(db, (struct lease_request){.op = LEASE_TIME_TO_LIVE, .id = lease}, timeout_ms);
    if (code == FLOTILLA_OK) *ret_left_ms = db->leases.answer->lease.left_ms;
    return code;
}

enum flotilla_code flotilla_write_with_lease(struct flotilla *db, int64_t lease,
                                             const struct flotilla_command *command,
                                             const struct flotilla_write_options *options) {
    return ask_to_write(db, (struct lease_request){.op = LEASE_WRITE, .id = lease}, command,
                        options);
}

/* ---- holds ---- */

enum flotilla_code flotilla_hold_reserve(struct flotilla *db, uint64_t ttl_ms,
                                         const struct flotilla_command *command,
                                         const struct flotilla_write_options *options,
                                         int64_t *ret_hold) {
    return flotilla_hold_reserve_with_steps(db, ttl_ms, command, NULL, options, ret_hold);
}

enum flotilla_code flotilla_hold_reserve_with_steps(struct flotilla *db, uint64_t ttl_ms,
                                                    const struct flotilla_command *command,
                                                    const struct flotilla_command *steps,
                                                    const struct flotilla_write_options *options,
                                                    int64_t *ret_hold) {
    const struct flotilla_hold_options later = {.size = sizeof(later), .on_confirm = steps};
    return flotilla_hold_reserve_with(db, ttl_ms, command, &later, options, ret_hold);
}

/* False: they are wrong, as reported. */
static bool view_steps(struct flotilla *db, const struct flotilla_command *command,
                       struct lease_steps *ret_steps) {
    struct txn_command view;
    if (!library_command_view(db, command, &view, NULL)) return false;
    if (view.guard_count > 0) {
        library_report_invalid(db, "steps have no guards; pass those to the confirmation");
        return false;
    }
    *ret_steps = (struct lease_steps){view.op_count, view.ops};
    return true;
}

/* The report keeps all else that it says of the first attempt. */
static enum flotilla_code report_lost_hold(struct flotilla *db) {
    struct buf text = {0};
    buf_printf(&text, "nothing is reserved: an earlier attempt has made this hold, which %s",
               kv_hold_loss(db->leases.answer->state));
    db->reports.code = FLOTILLA_REFUSED;
    db->reports.last.refusal = FLOTILLA_REFUSAL_ENDED;
    db->reports.last.text = arena_copy_text(library_report_arena(db), slice_from_buf(&text));
    buf_done(&text);
    return FLOTILLA_REFUSED;
}

enum flotilla_code flotilla_hold_reserve_with(struct flotilla *db, uint64_t ttl_ms,
                                              const struct flotilla_command *command,
                                              const struct flotilla_hold_options *hold_options,
                                              const struct flotilla_write_options *options,
                                              int64_t *ret_hold) {
    struct flotilla_hold_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), hold_options);
    if (problem) return library_report_invalid(db, problem);
    struct lease_steps on_confirm;
    struct lease_request request = {.op = LEASE_HOLD_RESERVE,
                                    .ttl_ms = ttl_ms,
                                    .give_back_ignores_bounds = own.give_back_ignores_bounds != 0};
    if (!view_steps(db, own.on_confirm, &on_confirm) ||
        !view_steps(db, own.on_release, &request.on_release) ||
        !view_steps(db, own.on_lapse, &request.on_lapse))
        return db->reports.code;
    request.step_count = on_confirm.count;
    request.steps = on_confirm.ops;
    enum flotilla_code code = ask_to_write(db, request, command, options);
    if (code != FLOTILLA_OK) return code;
    *ret_hold = db->leases.answer->lease.id;
    return kv_hold_is_lost(db->leases.answer->state) ? report_lost_hold(db) : FLOTILLA_OK;
}

enum flotilla_code flotilla_hold_confirm(struct flotilla *db, int64_t hold,
                                         const struct flotilla_command *command,
                                         const struct flotilla_write_options *options) {
    return flotilla_hold_confirm_amount(db, hold, NULL, command, options);
}

enum flotilla_code flotilla_hold_confirm_amount(struct flotilla *db, int64_t hold,
                                                const char *keep_amount,
                                                const struct flotilla_command *command,
                                                const struct flotilla_write_options *options) {
    struct router_hold_end end;
    const char *problem = library_confirmation(hold, keep_amount, &end);
    if (problem) return library_report_invalid(db, problem);
    const struct lease_request request = {.op = LEASE_HOLD_CONFIRM,
                                          .id = hold,
                                          .keeps_amount = end.keeps_amount,
                                          .keep_amount = end.keep_amount};
    return ask_to_write(db, request, command, options);
}

static struct lease_amounts amounts_of(const struct flotilla_amount *from, size_t count,
                                       struct lease_amount *items) {
    for (size_t i = 0; i < count; i++)
        items[i] = (struct lease_amount){library_slice(from[i].key), from[i].delta};
    return (struct lease_amounts){(uint32_t)count, items};
}

enum flotilla_code flotilla_hold_confirm_part(struct flotilla *db, int64_t hold,
                                              const struct flotilla_hold_part *part,
                                              const struct flotilla_command *command,
                                              const struct flotilla_write_options *options) {
    struct lease_amount keep[LEASE_HOLD_ADDS_MAX];
    struct lease_amount steps[LEASE_HOLD_STEPS_MAX];
    if (!part || part->keep_count == 0 || part->keep_count > LEASE_HOLD_ADDS_MAX ||
        part->step_count > LEASE_HOLD_STEPS_MAX)
        return library_report_invalid(
            db, "a part needs one amount for each add of the hold, and a hold has 1 to 100");
    const struct lease_request request = {.op = LEASE_HOLD_CONFIRM,
                                          .id = hold,
                                          .keep = amounts_of(part->keep, part->keep_count, keep),
                                          .step_amounts =
                                              amounts_of(part->steps, part->step_count, steps)};
    return ask_to_write(db, request, command, options);
}

enum flotilla_code flotilla_hold_release(struct flotilla *db, int64_t hold, uint32_t timeout_ms) {
    enum flotilla_code code =
        ask(db, (struct lease_request){.op = LEASE_HOLD_RELEASE, .id = hold}, timeout_ms);
    enum flotilla_hold_state state = db->reports.last.hold_state;
    if (db->reports.last.refusal != FLOTILLA_REFUSAL_ENDED || !db->leases.in_doubt ||
        state == FLOTILLA_HOLD_CONFIRMED || state == FLOTILLA_HOLD_LAPSED)
        return code;
    library_report_text(db, FLOTILLA_UNKNOWN,
                        SLICE_LITERAL("the hold has ended, perhaps by this call"));
    db->reports.last.hold_state = state;
    return FLOTILLA_UNKNOWN;
}

enum flotilla_code flotilla_hold_extend(struct flotilla *db, int64_t hold, uint64_t ttl_ms,
                                        uint32_t timeout_ms) {
    return ask(db, (struct lease_request){.op = LEASE_HOLD_EXTEND, .id = hold, .ttl_ms = ttl_ms},
               timeout_ms);
}

enum flotilla_code flotilla_hold_get(struct flotilla *db, int64_t hold, uint32_t timeout_ms,
                                     struct flotilla_hold_info *ret_info) {
    enum flotilla_code code =
        ask(db, (struct lease_request){.op = LEASE_HOLD_GET, .id = hold}, timeout_ms);
    if (code == FLOTILLA_OK)
        *ret_info = (struct flotilla_hold_info){db->reports.last.hold_state,
                                                db->leases.answer->lease.left_ms};
    return code;
}

void flotilla_hold_id_format(int64_t hold, char ret_text[FLOTILLA_HOLD_ID_BYTES]) {
    (void)snprintf(ret_text, FLOTILLA_HOLD_ID_BYTES, "%016" PRIx64, (uint64_t)hold); /* it fits */
}

bool flotilla_hold_id_parse(const char *text, int64_t *ret_hold) {
    uint64_t hold;
    if (!hex_parse_id(slice_from_text(text), &hold) || hold == 0) return false;
    *ret_hold = (int64_t)hold;
    return true;
}
