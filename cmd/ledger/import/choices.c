#include "cmd/ledger/import/choices.h"

#include "base/codec.h"
#include "cmd/ledger/decimal.h"

#define VALUES_MAX 12U
#define VALUES_LISTED_MAX 5U /* with each of their subsets */
#define MATCHES_SHOWN_MAX 8U
#define OVERLAPS_MAX 1000U
#define SORTER_MEMORY_BYTES (4U << 20)
#define AMOUNT_WIDTH 17

/* The rows with one value are a group. Those of further values share the last. */
enum { OTHERS = VALUES_MAX, GROUPS };
#define ALL_GROUPS ((1U << GROUPS) - 1)

/* Equal rows without ids, of which the ledger has some. Their ids count those that are chosen, so
 * the ledger has the first ones of any choice. */
struct overlap {
    struct overlap *next;
    txn_amount effect; /* of each */
    uint64_t booked, rows[GROUPS];
};

struct import_choice {
    struct import_choice *next;
    struct import_clue clue;
    const char *why;
    const struct import_account *account; /* that of the first row with the clue's value */
    struct slice values[VALUES_MAX];
    size_t value_count;
    bool has_more; /* values than those */
    /* made up u8 ‖ id ‖ 0 for a booked transfer, or else group + 1 u8 ‖ movement */
    struct import_sorter *rows;
    txn_amount sums[GROUPS]; /* what the new rows add to the account, but for the overlaps */
    struct overlap *overlaps;
    size_t overlap_count;
};

void import_choices_add(struct import_job *job, struct import_clue clue, const char *why) {
    struct import_choice **end = &job->choices;
    for (; *end; end = &(*end)->next)
        if ((*end)->clue.column == clue.column) return;
    *end = arena_alloc(&job->session->arena, sizeof(**end));
    **end = (struct import_choice){.clue = clue, .why = why};
    (*end)->rows = import_sorter_new(SORTER_MEMORY_BYTES);
}

/* ---- sums ---- */

static size_t group_of(struct import_job *job, struct import_choice *choice, struct slice value) {
    for (size_t i = 0; i < choice->value_count; i++)
        if (import_is_same_value(choice->values[i], value)) return i;
    choice->has_more |= choice->value_count == VALUES_MAX;
    if (choice->has_more) return OTHERS;
    choice->values[choice->value_count] = arena_copy(&job->session->arena, value);
    return choice->value_count++;
}

/* Amounts that overflow are refused, and then no sum is shown. */
static void add(txn_amount *sum, txn_amount amount) {
    (void)__builtin_add_overflow(*sum, amount, sum);
}

static txn_amount effect_on(const struct import_job *job, const struct import_account *account,
                            const struct import_movement *movement) {
    txn_amount effect = 0;
    if (account == movement->account) add(&effect, movement->amount);
    if (account == movement->other) add(&effect, -movement->amount - movement->fee);
    if (account == job->forms.fees.account) add(&effect, movement->fee);
    return effect;
}

/* Without a movement, it says that the ledger has a transfer with that id. */
static int add_record(const struct import_job *job, struct import_choice *choice, bool is_made_up,
                      struct slice id, size_t group, const struct import_movement *movement) {
    struct buf record = {0}, row = {0}, error = {0};
    if (movement) import_movement_encode(job, movement, &row);
    encode_u8(&record, is_made_up);
    encode_bytes(&record, id);
    encode_u8(&record, movement ? (uint8_t)(group + 1) : 0);
    encode_bytes(&record, slice_from_buf(&row));
    const enum status status = import_sorter_add(choice->rows, slice_from_buf(&record), &error);
    buf_done(&record);
    buf_done(&row);
    return status == STATUS_OK ? CMD_OK : import_job_fail_take(job, &error);
}

int import_choices_take(struct import_job *job, const struct import_movement *movement) {
    int exit_code = CMD_OK;
    for (struct import_choice *each = job->choices; each && exit_code == CMD_OK;
         each = each->next) {
        const struct slice value = import_reader_field(&job->reader, each->clue.column);
        if (!each->account && slice_equal(value, each->clue.value))
            each->account = movement->account;
        exit_code = add_record(job, each, movement->is_id_made_up, movement->id,
                               group_of(job, each, value), movement);
    }
    return exit_code;
}

/* A transfer does not tell whether its id is made up, so it counts in both forms. */
static int take_booked(void *ctx, const struct import_transfer *transfer, uint64_t number) {
    const struct import_job *job = ctx;
    const struct slice id = transfer->content.id;
    struct slice stem = id; /* without its number among equal rows */
    int exit_code = CMD_OK;
    if (!import_job_is_there(job, number)) return CMD_OK;
    while (stem.len > 0 && stem.data[--stem.len] != '-')
        continue;
    for (struct import_choice *each = job->choices; each && exit_code == CMD_OK;
         each = each->next) {
        exit_code = add_record(job, each, false, id, 0, NULL);
        if (exit_code == CMD_OK) exit_code = add_record(job, each, true, stem, 0, NULL);
    }
    return exit_code;
}

static uint64_t chosen_rows(const struct overlap *overlap, unsigned chosen) {
    uint64_t count = 0;
    for (size_t i = 0; i < GROUPS; i++)
        if (chosen >> i & 1) count += overlap->rows[i];
    return count;
}

/* After the records of one id. */
static void end_id(struct import_job *job, struct import_choice *choice, struct overlap *equal) {
    if (chosen_rows(equal, ALL_GROUPS) > equal->booked && ++choice->overlap_count <= OVERLAPS_MAX) {
        equal->next = choice->overlaps;
        choice->overlaps = arena_alloc(&job->session->arena, sizeof(*equal));
        *choice->overlaps = *equal;
    }
    *equal = (struct overlap){0};
}

static int sum_up(struct import_job *job, struct import_choice *choice) {
    struct buf error = {0}, last_id = {0};
    struct overlap equal = {0};
    struct slice record;
    bool was_made_up = false;
    enum status status = import_sorter_rewind(choice->rows, &error);
    while (status == STATUS_OK &&
           (status = import_sorter_next(choice->rows, &error, &record)) == STATUS_OK) {
        struct decoder in = decoder_make(record);
        const bool is_made_up = decode_u8(&in);
        const struct slice id = decode_bytes(&in);
        const size_t tag = decode_u8(&in);
        if (is_made_up != was_made_up || !slice_equal(id, slice_from_buf(&last_id)))
            end_id(job, choice, &equal);
        was_made_up = is_made_up;
        buf_assign(&last_id, id);
        equal.booked += tag == 0;
        if (tag == 0) continue;
        const struct import_movement movement = import_movement_decode(job, decode_bytes(&in));
        equal.effect = effect_on(job, choice->account, &movement);
        if (equal.booked == 0)
            add(&choice->sums[tag - 1], equal.effect);
        else if (is_made_up)
            equal.rows[tag - 1]++;
    }
    end_id(job, choice, &equal);
    buf_done(&last_id);
    return status == STATUS_IO ? import_job_fail_take(job, &error) : CMD_OK;
}

/* `chosen` has a bit for each group. */
static txn_amount added_by(const struct import_choice *choice, unsigned chosen) {
    txn_amount sum = 0;
    for (size_t i = 0; i < GROUPS; i++)
        if (chosen >> i & 1) add(&sum, choice->sums[i]);
    for (const struct overlap *each = choice->overlaps; each; each = each->next) {
        const uint64_t rows = chosen_rows(each, chosen);
        if (rows > each->booked) add(&sum, each->effect * (txn_amount)(rows - each->booked));
    }
    return sum;
}

static txn_amount closing_with(const struct import_choice *choice, unsigned chosen) {
    return choice->account->posted - added_by(choice, ALL_GROUPS) + added_by(choice, chosen);
}

/* ---- the refusal ---- */

static void show(const struct import_job *job, const struct import_choice *choice,
                 txn_amount amount, const char *label, unsigned flagged) {
    struct buf number = {0}, flags = {0}, word = {0};
    for (size_t i = 0; i < choice->value_count; i++) {
        if (!(flagged >> i & 1)) continue;
        buf_assign(&word, job->reader.header[choice->clue.column]);
        buf_append_byte(&word, '=');
        buf_append(&word, choice->values[i]);
        buf_printf(&flags, " --only");
        import_append_shell_word(&flags, slice_from_buf(&word));
    }
    ledger_decimal_append(&number, amount, choice->account->terms.decimals);
    common_complain_text(job->session->command, "%*s %s%.*s", AMOUNT_WIDTH, buf_text(&number),
                         label, IMPORT_TEXT(slice_from_buf(&flags)));
    buf_done(&number);
    buf_done(&flags);
    buf_done(&word);
}

static void show_subsets(const struct import_job *job, const struct import_choice *choice) {
    for (unsigned chosen = 1; chosen < 1U << choice->value_count; chosen++)
        show(job, choice, closing_with(choice, chosen), "with", chosen);
}

static void show_sums(const struct import_job *job, const struct import_choice *choice) {
    show(job, choice, closing_with(choice, 0), "without any new row, plus", 0);
    for (size_t i = 0; i < choice->value_count; i++)
        show(job, choice, added_by(choice, 1U << i), "for", 1U << i);
    if (choice->has_more) show(job, choice, added_by(choice, 1U << OTHERS), "for all the rest", 0);
    if (choice->overlaps)
        common_complain_text(job->session->command,
                             "some rows equal booked ones, so these sums may not add up; check "
                             "your choice with --dry-run");
}

static void show_matches(const struct import_job *job, const struct import_choice *choice) {
    const char *command = job->session->command;
    const struct slice column = job->reader.header[choice->clue.column];
    txn_amount stated;
    unsigned count = 0;
    if (ledger_decimal_parse(job->closing_balance, choice->account->terms.decimals, &stated) !=
        LEDGER_DECIMAL_OK) {
        common_complain_text(command, "--closing-balance is not written like these amounts");
        return;
    }
    if (choice->has_more) {
        common_complain_text(command, "'%.*s' has too many values to try for --closing-balance",
                             IMPORT_TEXT(column));
        return;
    }
    for (unsigned chosen = 1; chosen < 1U << choice->value_count; chosen++) {
        if (closing_with(choice, chosen) != stated) continue;
        if (count++ == 0) common_complain_text(command, "--closing-balance is met by");
        if (count <= MATCHES_SHOWN_MAX) show(job, choice, stated, "with", chosen);
    }
    if (count > MATCHES_SHOWN_MAX)
        common_complain_text(command, "and by %u more choices", count - MATCHES_SHOWN_MAX);
    if (count == 0)
        common_complain_text(command,
                             "no choice by '%.*s' alone meets --closing-balance; check the signs, "
                             "the fees and --opening-balance too",
                             IMPORT_TEXT(column));
}

static void refuse(struct import_job *job, const struct import_choice *choice, bool has_balances) {
    import_job_refuse(
        job, choice->clue.line, "'%.*s' is '%.*s', %s; say which rows count, with --only%s",
        IMPORT_TEXT(job->reader.header[choice->clue.column]), IMPORT_TEXT(choice->clue.value),
        choice->why, job->account ? ", and give the bank's balance as --closing-balance" : "");
    if (!has_balances || !choice->account || choice->overlap_count > OVERLAPS_MAX) return;
    common_complain_text(job->session->command, "the closing balance of account %.*s%s would be",
                         IMPORT_TEXT(choice->account->node.key),
                         job->is_one_of_several ? ", without the other files," : "");
    if (choice->value_count <= VALUES_LISTED_MAX)
        show_subsets(job, choice);
    else
        show_sums(job, choice);
    if (job->closing_balance.len > 0) show_matches(job, choice);
}

/* The rows that the ledger has already stay booked, whatever the choice. */
static int count_new_rows(struct import_job *job) {
    bool has_accounts = false;
    for (size_t i = 0; i < job->account_count; i++)
        has_accounts |= job->accounts[i]->exists;
    int exit_code = has_accounts ? import_try_transfers(job) : import_count_as_new(job);
    if (exit_code == CMD_OK) exit_code = import_job_each_transfer(job, take_booked, job);
    for (struct import_choice *each = job->choices; each && exit_code == CMD_OK; each = each->next)
        if (each->account) exit_code = sum_up(job, each);
    return exit_code;
}

int import_choices_refuse(struct import_job *job, int exit_code) {
    if (exit_code == CMD_OK && job->refused == 0) exit_code = count_new_rows(job);
    if (exit_code == CMD_OK || exit_code == CMD_FAILED) {
        const bool has_balances = exit_code == CMD_OK && job->refused == 0;
        for (const struct import_choice *choice = job->choices; choice; choice = choice->next)
            refuse(job, choice, has_balances);
        exit_code = CMD_FAILED;
    }
    for (struct import_choice *choice = job->choices; choice; choice = choice->next)
        import_sorter_free(choice->rows);
    job->choices = NULL;
    return exit_code;
}
