/* Writes without a transaction. */
#include "clients/c/internal.h"
#include "clients/c/retry.h"
#include "router/reply_text.h"
#include "txn/safeguards.h"

#define SAME_PRIORITY(name)                                                                       \
    _Static_assert((int)FLOTILLA_PRIORITY_##name == TXN_PRIORITY_##name, "it is passed on as it " \
                                                                         "is")
SAME_PRIORITY(NORMAL);
SAME_PRIORITY(LOW);
SAME_PRIORITY(HIGH);

struct write {
    struct flotilla *db;
    struct txn_command command;
    const struct router_hold_ends *ends; /* NULL: none */
};

static struct router_txn_outcome outcome_of(const struct write *write,
                                            const struct router_reply *reply) {
    if (reply->code == ROUTER_UNKNOWN)
        return (struct router_txn_outcome){.state = ROUTER_TXN_UNKNOWN, .text = reply->text};
    if (reply->code != ROUTER_OK)
        return (struct router_txn_outcome){.state = router_txn_state_of_failure(reply->code),
                                           .text = reply->text,
                                           .met_standby = reply->reason == REASON_STANDBY};
    const struct txn_outcome *decided = reply->outcome;
    const struct router_once_reply told =
        reply->once ? *reply->once : (struct router_once_reply){0};
    if (decided->result == TXN_DONE)
        return (struct router_txn_outcome){.state = ROUTER_TXN_COMMITTED,
                                           .commit_ts = decided->commit_ts,
                                           .replayed = decided->replayed,
                                           .result = told.result,
                                           .steps_differed = told.steps_differed};
    struct slice key =
        told.steps_differed ? SLICE_EMPTY : library_refused_key(&write->command, decided);
    if (reply->hold_key.len > 0) key = reply->hold_key;
    return (struct router_txn_outcome){.state = ROUTER_TXN_REFUSED,
                                       .replayed = decided->replayed,
                                       .refusal = decided->result,
                                       .steps_differed = told.steps_differed,
                                       .key = key,
                                       .text = router_refusal_text(reply)};
}

static void report_numbers(struct flotilla *db, const txn_amount *amounts, size_t count) {
    struct arena *arena = library_report_arena(db);
    int64_t *numbers = ARENA_NEW_ARRAY(arena, int64_t, count + 1);
    const char **texts = ARENA_NEW_ARRAY(arena, const char *, count + 1);
    bool wide = false;
    for (size_t i = 0; i < count; i++) {
        wide |= txn_amount_is_wide(amounts[i]);
        numbers[i] = wide ? 0 : (int64_t)amounts[i];
        texts[i] = library_amount_text(arena, amounts[i]);
    }
    db->reports.last.numbers = numbers;
    db->reports.last.number_count = wide ? 0 : count;
    db->reports.last.wide_numbers = texts;
    db->reports.last.wide_number_count = count;
}

/* A hold is confirmed or released without a command of the program's. Status knows nothing of a
 * write under an idempotency key, and the holds that a write ends may move its anchor. */
static struct slice anchor_of(const struct write *write) {
    const struct txn_command *command = &write->command;
    if (command->request_id.len == 0 || write->ends) return SLICE_EMPTY;
    return command->guard_count + command->op_count > 0 ? txn_command_anchor(command) : SLICE_EMPTY;
}

static void on_written(void *ctx, const struct router_reply *reply) {
    const struct write *write = ctx;
    const struct router_txn_view view = {.outcome = outcome_of(write, reply),
                                         .request_id = write->command.request_id,
                                         .anchor = anchor_of(write)};
    if (library_report(write->db, &view) == FLOTILLA_OK)
        report_numbers(write->db, reply->outcome->numbers, reply->outcome->number_count);
    else if (view.outcome.refusal == TXN_REFUSED_BOUND)
        report_numbers(write->db, &reply->outcome->number, 1);
}

enum flotilla_code library_report_write(struct flotilla *db, const struct txn_command *command,
                                        const struct router_reply *reply) {
    on_written(&(struct write){db, *command}, reply);
    return db->reports.code;
}

static bool check(struct flotilla *db, const struct router_once *once,
                  const struct txn_command *command) {
    struct buf problem = {0};
    enum status status =
        once ? router_once_check(once, command, &problem) : txn_command_check(command, &problem);
    enum flotilla_code code = status == STATUS_TOO_LARGE ? FLOTILLA_TOO_LARGE : FLOTILLA_INVALID;
    if (status != STATUS_OK) library_report_text(db, code, slice_from_buf(&problem));
    buf_done(&problem);
    return status == STATUS_OK;
}

bool library_check_command(struct flotilla *db, const struct txn_command *command) {
    return check(db, NULL, command);
}

bool library_identify_write(struct flotilla *db, const struct flotilla_write_options *options,
                            const char *fresh, struct txn_command *command,
                            struct router_once *ret_once) {
    *ret_once = (struct router_once){.key = library_slice(options->idempotency_key),
                                     .result = library_slice(options->result),
                                     .fingerprint = library_slice(options->fingerprint),
                                     .same_steps = options->same_steps != 0,
                                     .scope = library_slice(options->scope)};
    command->request_id = library_slice(options->request_id);
    if (library_once_is_given(ret_once)) return check(db, ret_once, command);
    if (command->request_id.len == 0) command->request_id = slice_from_text(fresh);
    return true;
}

void library_consent(struct txn_command *command, struct buf *ops) {
    buf_assign(ops, slice_make(command->ops, command->op_count * sizeof(*command->ops)));
    command->ops = (void *)ops->data;
    txn_command_consent(command);
}

static enum flotilla_code decide(struct flotilla *db, struct txn_command command,
                                 const struct router_hold_ends *ends,
                                 const struct flotilla_write_options *options) {
    struct flotilla_write_options own = {0};
    const char *problem = library_copy_sized(&own, sizeof(own), options);
    if (!problem && (unsigned)own.priority > FLOTILLA_PRIORITY_HIGH)
        problem = "the priority must be low, normal or high";
    if (problem) return library_report_invalid(db, problem);
    const struct library_request_id fresh = library_request_id_new();
    struct router_once once;
    if (!library_identify_write(db, &own, fresh.text, &command, &once)) return db->reports.code;
    struct buf ops = {0};
    if (own.may_damage_ledgers) library_consent(&command, &ops);
    struct write write = {.db = db, .command = command, .ends = ends};
    const struct library_write attempts = {.command = &write.command,
                                           .once = once.key.len > 0 ? &once : NULL,
                                           .hold_ends = ends,
                                           .priority = (enum txn_priority)own.priority,
                                           .timeout_us = library_timeout_us(own.timeout_ms),
                                           .done = on_written,
                                           .ctx = &write};
    bool only_ends = ends && command.guard_count + command.op_count == 0;
    if (attempts.once || only_ends || library_check_command(db, &command))
        library_write(db->client, &attempts);
    buf_done(&ops);
    return db->reports.code;
}

enum flotilla_code flotilla_write(struct flotilla *db, const struct flotilla_command *command,
                                  const struct flotilla_write_options *options) {
    struct txn_command view;
    const struct router_hold_ends *ends = NULL;
    if (!library_command_view(db, command, &view, &ends)) return db->reports.code;
    return decide(db, view, ends, options);
}

enum flotilla_code flotilla_put(struct flotilla *db, struct flotilla_bytes key,
                                struct flotilla_bytes value,
                                const struct flotilla_write_options *options) {
    return flotilla_put_with_expiry(db, key, value, NULL, options);
}

enum flotilla_code flotilla_put_with_expiry(struct flotilla *db, struct flotilla_bytes key,
                                            struct flotilla_bytes value,
                                            const struct flotilla_expiry *expiry,
                                            const struct flotilla_write_options *options) {
    const struct txn_op put = {
        .kind = TXN_OP_PUT, .key = library_slice(key), .value = library_slice(value)};
    struct txn_op op = library_op_with_expiry(put, expiry);
    return decide(db, (struct txn_command){.op_count = 1, .ops = &op}, NULL, options);
}

enum flotilla_code flotilla_clear(struct flotilla *db, const struct flotilla_interval *interval,
                                  unsigned flags, const struct flotilla_write_options *options) {
    struct buf end = {0};
    struct txn_op op = library_clear_op(interval, flags, &end);
    const enum flotilla_code code =
        decide(db, (struct txn_command){.op_count = 1, .ops = &op}, NULL, options);
    buf_done(&end);
    return code;
}

enum flotilla_code flotilla_delete(struct flotilla *db, struct flotilla_bytes key,
                                   const struct flotilla_write_options *options) {
    struct txn_op op = {.kind = TXN_OP_DELETE, .key = library_slice(key)};
    return decide(db, (struct txn_command){.op_count = 1, .ops = &op}, NULL, options);
}
