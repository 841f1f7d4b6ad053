/* Makes transfers of the movements, which come by id, and sorts them by date. */
#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "cmd/ledger/decimal.h"
#include "cmd/ledger/import/job.h"
#include "layers/ledger/calls/validate.h"

#define GROUP_ROWS_MAX 1000U

struct leg_row {
    struct import_account *account;
    txn_amount amount;
};

/* The movements with one id. */
struct group {
    struct import_job *job;
    struct import_movement first; /* its id and data lie in the buffers */
    struct buf id, data;
    uint64_t count;
    bool is_refused;
    uint64_t earliest_ms; /* at which any run may have booked a row; 0: there is no row yet */
    struct leg_row rows[GROUP_ROWS_MAX];
    struct buf text, record;
    struct buf error; /* of the sorters */
};

static enum status add_transfer(struct group *group, const struct import_transfer *transfer) {
    struct import_job *job = group->job;
    const uint64_t time_ms = transfer->content.time_ms;
    job->first_ms = job->transfer_count++ == 0 ? time_ms : min_u64(job->first_ms, time_ms);
    job->last_ms = max_u64(job->last_ms, time_ms);
    const uint64_t earliest_ms = transfer->day_start_ms > 0 ? transfer->day_start_ms : time_ms;
    if (group->earliest_ms == 0 || earliest_ms < group->earliest_ms)
        group->earliest_ms = earliest_ms;
    job->has_opening |= transfer->is_opening;
    if (transfer->line > 0) import_totals_count(job, transfer);
    import_transfer_encode(job, transfer, &group->record);
    return import_sorter_add(job->transfers, slice_from_buf(&group->record), &group->error);
}

/* ---- rows that are whole transfers ---- */

static enum status add_pair(struct group *group, const struct import_movement *movement,
                            struct slice id) {
    struct import_account *const accounts[] = {movement->account, movement->other,
                                               group->job->forms.fees.account};
    struct ledger_leg legs[] = {
        {.amount = movement->amount}, {.amount = -movement->amount - movement->fee}, {.amount = 0}};
    uint32_t fee_leg = 0; /* one of the pair may receive the fee */
    while (accounts[fee_leg] != accounts[2])
        fee_leg++;
    legs[fee_leg].amount += movement->fee;
    const struct ledger_transfer content = {.id = id,
                                            .data = movement->data,
                                            .leg_count = legs[2].amount != 0 ? 3 : 2,
                                            .legs = legs,
                                            .time_ms = movement->time_ms};
    return add_transfer(group,
                        &(struct import_transfer){movement->line, movement->has_balance,
                                                  movement->balance, content, accounts,
                                                  movement->day_start_ms, movement->is_opening});
}

static void refuse_repeated_id(struct group *group, uint64_t line) {
    import_job_refuse(group->job, line,
                      "the id '%.*s' is also that of line %" PRIu64
                      "; remove the row, or give it an id of its own",
                      IMPORT_TEXT(group->first.id), group->first.line);
}

static enum status take_pair(struct group *group, const struct import_movement *movement) {
    if (movement->is_id_made_up) {
        buf_assign(&group->text, movement->id);
        buf_printf(&group->text, "-%" PRIu64, group->count);
        return add_pair(group, movement, slice_from_buf(&group->text));
    }
    if (group->count == 1) return add_pair(group, movement, movement->id);
    refuse_repeated_id(group, movement->line);
    return STATUS_OK;
}

/* It is dated just before the first row. */
static enum status add_opening_balance(struct group *group) {
    struct import_job *job = group->job;
    struct import_movement movement = {
        .time_ms = job->first_ms - 1, .account = job->account, .other = job->counter_account};
    if (job->opening_balance.len == 0 || job->transfer_count == 0) return STATUS_OK;
    const uint8_t decimals = job->account->terms.decimals;
    if (ledger_decimal_parse(job->opening_balance, decimals, &movement.amount) !=
        LEDGER_DECIMAL_OK) {
        buf_clear(&group->text);
        ledger_decimal_append(&group->text, 123450, decimals);
        import_job_refuse(job, 0, "write it like %s", buf_text(&group->text));
    }
    if (movement.amount == 0) return STATUS_OK;
    movement.day_start_ms = group->earliest_ms - 1;
    movement.is_opening = true;
    buf_assign(&group->text, SLICE_LITERAL("opening-"));
    buf_append(&group->text, ledger_hash(&job->session->arena, job->account->node.key));
    return add_pair(group, &movement, slice_from_buf(&group->text));
}

/* ---- rows that are legs ---- */

static void take_leg(struct group *group, const struct import_movement *movement) {
    struct import_job *job = group->job;
    const uint64_t refused = job->refused;
    if (group->is_refused) return;
    if (job->reader.has_json_legs && movement->line != group->first.line)
        refuse_repeated_id(group, movement->line);
    else if (movement->time_ms != group->first.time_ms)
        import_job_refuse(job, movement->line,
                          "it has the id of line %" PRIu64
                          ", but another date; the legs of a transfer have one date",
                          group->first.line);
    else if (group->count > GROUP_ROWS_MAX)
        import_job_refuse(job, movement->line, "more than %u rows have its id; check --id-column",
                          GROUP_ROWS_MAX);
    else
        group->rows[group->count - 1] = (struct leg_row){movement->account, movement->amount};
    group->is_refused = job->refused > refused;
    /* The transfer has the line of its first row, and the first data, in whichever order. */
    const bool is_higher = movement->line < group->first.line;
    if (movement->data.len > 0 && (group->data.len == 0 || is_higher))
        buf_assign(&group->data, movement->data);
    if (is_higher) group->first.line = movement->line;
}

/* Files that overlap and were joined would otherwise double the amounts. */
static bool is_doubled(const struct group *group) {
    const struct leg_row *rows = group->rows;
    for (size_t i = 0; i < group->count; i++) {
        size_t equal = 0;
        for (size_t other = 0; other < group->count; other++)
            equal += rows[other].account == rows[i].account && rows[other].amount == rows[i].amount;
        if (equal == 1) return false;
    }
    return true;
}

struct legs {
    uint32_t count;
    struct ledger_leg legs[LEDGER_LEGS_MAX];
    struct import_account *accounts[LEDGER_LEGS_MAX];
    struct ledger_terms terms[LEDGER_LEGS_MAX];
};

/* An account gets one leg, with the sum of its rows. Returns NULL, or what is wrong. */
static const char *sum_rows(const struct group *group, struct legs *sums) {
    sums->count = 0;
    if (is_doubled(group)) return "each of its rows appears more than once; remove the copies";
    for (size_t i = 0; i < group->count; i++) {
        struct import_account *account = group->rows[i].account;
        uint32_t at = 0;
        while (at < sums->count && sums->accounts[at] != account)
            at++;
        if (at == LEDGER_LEGS_MAX) return "it has more than 100 accounts; split it";
        if (at == sums->count) {
            sums->legs[sums->count++] = (struct ledger_leg){account->node.key};
            sums->accounts[at] = account;
            sums->terms[at] = account->terms;
        }
        sums->legs[at].amount += group->rows[i].amount;
        if (!ledger_amount_fits(sums->legs[at].amount)) return "its amounts are too large";
    }
    return NULL;
}

static enum status end_legs(struct group *group) {
    struct legs sums;
    if (group->count == 0 || group->first.other || group->is_refused) return STATUS_OK;
    const char *wrong = sum_rows(group, &sums);
    const struct ledger_transfer content = {.id = group->first.id,
                                            .data = slice_from_buf(&group->data),
                                            .leg_count = sums.count,
                                            .legs = sums.legs,
                                            .time_ms = group->first.time_ms};
    buf_clear(&group->text);
    if (!wrong && ledger_validate_balance(sums.legs, sums.terms, sums.count, &group->text) &&
        ledger_validate_transfer(&content, true, &group->text))
        return add_transfer(group,
                            &(struct import_transfer){group->first.line, .content = content,
                                                      .accounts = sums.accounts,
                                                      .day_start_ms = group->first.day_start_ms});
    import_job_refuse(group->job, group->first.line, "transfer '%.*s': %s", IMPORT_TEXT(content.id),
                      wrong ? wrong : buf_text(&group->text));
    return STATUS_OK;
}

/* ---- all movements ---- */

static enum status take_movement(struct group *group, const struct import_movement *movement) {
    if (group->count == 0 || movement->is_id_made_up != group->first.is_id_made_up ||
        !slice_equal(movement->id, group->first.id)) {
        if (end_legs(group) != STATUS_OK) return STATUS_IO;
        buf_assign(&group->id, movement->id);
        buf_clear(&group->data);
        group->first = *movement;
        group->first.id = slice_from_buf(&group->id);
        group->first.data = SLICE_EMPTY;
        group->count = 0;
        group->is_refused = false;
    }
    group->count++;
    if (movement->other) return take_pair(group, movement);
    take_leg(group, movement);
    return STATUS_OK;
}

int import_make_transfers(struct import_job *job) {
    struct group *group = MEMORY_NEW(struct group);
    struct slice record;
    int exit_code = CMD_OK;
    group->job = job;
    enum status status = import_sorter_rewind(job->movements, &group->error);
    while (status == STATUS_OK && (exit_code = import_job_check_signals(job)) == CMD_OK &&
           (status = import_sorter_next(job->movements, &group->error, &record)) == STATUS_OK) {
        const struct import_movement movement = import_movement_decode(job, record);
        status = take_movement(group, &movement);
    }
    if (status == STATUS_NOT_FOUND) status = end_legs(group);
    if (status == STATUS_OK) status = add_opening_balance(group);
    if (status != STATUS_OK) exit_code = import_job_fail_take(job, &group->error);
    import_sorter_free(job->movements);
    job->movements = NULL;
    buf_done(&group->id);
    buf_done(&group->data);
    buf_done(&group->text);
    buf_done(&group->record);
    memory_free(group);
    return exit_code;
}

/* ---- the balances of a statement ---- */

static void refuse_balance(struct import_job *job, const struct import_transfer *transfer,
                           txn_amount expected) {
    struct buf text = {0};
    ledger_decimal_append(&text, expected, job->account->terms.decimals);
    buf_printf(&text, " after the older rows; ");
    if (job->forms.doubts_unmarked)
        buf_printf(&text, "give --unmarked debit if only credits are marked. Otherwise, ");
    if (job->forms.unbooked_fees.len > 0)
        buf_printf(&text, "book the fees with --fee-column '%.*s' --fee-account ACCOUNT",
                   IMPORT_TEXT(job->forms.unbooked_fees));
    else if (job->forms.fees.account)
        buf_printf(&text, "a row may be missing. Give --fee-included if the amounts are net of "
                          "their fees, and only then");
    else
        buf_printf(&text,
                   "a row may be missing. If not, give --order for the rows of one day, --negate "
                   "or --negate-balances for reversed signs, or --only if some rows do not count");
    import_job_refuse(job, transfer->line, "its balance would be %s", buf_text(&text));
    buf_done(&text);
}

/* False: it is refused. */
static bool follow_balance(struct import_job *job, const struct import_transfer *transfer) {
    if (job->has_closing)
        job->closing += transfer->content.legs[0].amount;
    else
        job->closing = transfer->balance;
    job->has_closing |= transfer->has_balance;
    if (transfer->has_balance ? transfer->balance == job->closing
                              : ledger_amount_fits(job->closing))
        return true;
    refuse_balance(job, transfer, job->closing);
    return false;
}

int import_check_balances(struct import_job *job) {
    struct buf error = {0};
    struct slice record;
    if (job->refused > 0 || !import_columns_have(&job->reader.columns, IMPORT_BALANCE))
        return CMD_OK;
    enum status status = import_sorter_rewind(job->transfers, &error);
    for (bool fits = true; fits && status == STATUS_OK;) {
        status = import_sorter_next(job->transfers, &error, &record);
        if (status != STATUS_OK) break;
        struct import_transfer *transfer = import_transfer_decode(job, record);
        fits = follow_balance(job, transfer);
        memory_free(transfer);
    }
    return status == STATUS_IO ? import_job_fail_take(job, &error) : CMD_OK;
}
