#include "cmd/ledger/import/choices.h"

#include <strings.h>

#include "cmd/ledger/decimal.h"

#define VALUES_MAX 12U
#define AMOUNT_WIDTH 17

/* The rows with one value. */
struct group {
    struct slice value;
    bool is_in_doubt;
    txn_amount sum; /* what they add to the choice's account, if they are in doubt */
};

struct import_choice {
    struct import_choice *next;
    struct import_clue clue;
    const char *why;
    bool (*is_in_doubt)(enum import_topic topic, struct slice value);
    const struct import_account *account; /* that of the first row in doubt */
    struct group groups[VALUES_MAX];
    size_t group_count;
    bool has_more;       /* values than groups */
    txn_amount doubtful; /* the sum of all rows in doubt */
};

void import_choices_add(struct import_job *job, struct import_clue clue, const char *why,
                        bool (*is_in_doubt)(enum import_topic topic, struct slice value)) {
    struct import_choice **end = &job->choices;
    for (; *end; end = &(*end)->next)
        if ((*end)->clue.column == clue.column) return;
    *end = arena_alloc(&job->session->arena, sizeof(**end));
    **end = (struct import_choice){.clue = clue, .why = why, .is_in_doubt = is_in_doubt};
}

/* ---- sums ---- */

/* As for --only. */
static bool is_same_value(struct slice a, struct slice b) {
    return a.len == b.len &&
           (a.len == 0 || strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0);
}

/* NULL: there are too many. */
static struct group *group_of(struct import_job *job, struct import_choice *choice,
                              struct slice value) {
    for (size_t i = 0; i < choice->group_count; i++)
        if (is_same_value(choice->groups[i].value, value)) return &choice->groups[i];
    choice->has_more |= choice->group_count == VALUES_MAX;
    if (choice->has_more) return NULL;
    struct group *group = &choice->groups[choice->group_count++];
    group->value = arena_copy(&job->session->arena, value);
    return group;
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

void import_choices_take(struct import_job *job, const struct import_movement *movement) {
    for (struct import_choice *choice = job->choices; choice; choice = choice->next) {
        const struct slice value = import_reader_field(&job->reader, choice->clue.column);
        struct group *group = group_of(job, choice, value);
        if (!choice->is_in_doubt(job->reader.topics[choice->clue.column], value)) continue;
        if (!choice->account) choice->account = movement->account;
        const txn_amount effect = effect_on(job, choice->account, movement);
        add(&choice->doubtful, effect);
        if (!group) continue;
        group->is_in_doubt = true;
        add(&group->sum, effect);
    }
}

/* ---- the refusal ---- */

/* `left_out` has a bit for each group. */
static void show(const struct import_job *job, const struct import_choice *choice,
                 unsigned left_out) {
    txn_amount closing = choice->account->posted;
    struct buf amount = {0}, flags = {0}, word = {0};
    for (size_t i = 0; i < choice->group_count; i++) {
        if (left_out >> i & 1) {
            closing -= choice->groups[i].sum;
            continue;
        }
        buf_assign(&word, job->reader.header[choice->clue.column]);
        buf_append_byte(&word, '=');
        buf_append(&word, choice->groups[i].value);
        buf_printf(&flags, " --only");
        import_append_shell_word(&flags, slice_from_buf(&word));
    }
    ledger_decimal_append(&amount, closing, choice->account->terms.decimals);
    if (flags.len > 0)
        common_complain_text(job->session->command, "%*s with%s", AMOUNT_WIDTH, buf_text(&amount),
                             buf_text(&flags));
    buf_done(&amount);
    buf_done(&flags);
    buf_done(&word);
}

static void show_each(const struct import_job *job, const struct import_choice *choice) {
    unsigned doubted = 0;
    show(job, choice, 0);
    for (size_t i = 0; i < choice->group_count; i++) {
        if (!choice->groups[i].is_in_doubt) continue;
        show(job, choice, 1U << i);
        doubted |= 1U << i;
    }
    if (__builtin_popcount(doubted) > 1) show(job, choice, doubted);
}

static void show_extremes(const struct import_job *job, const struct import_choice *choice) {
    const struct import_account *account = choice->account;
    struct buf text = {0};
    ledger_decimal_append(&text, account->posted, account->terms.decimals);
    buf_printf(&text, " with all rows (--ignore-column), and ");
    ledger_decimal_append(&text, account->posted - choice->doubtful, account->terms.decimals);
    common_complain_text(job->session->command, "    %s without any such rows", buf_text(&text));
    buf_done(&text);
}

static void refuse(struct import_job *job, const struct import_choice *choice, bool has_balances) {
    import_job_refuse(job, choice->clue.line,
                      "'%.*s' is '%.*s', %s; say which rows count, with --only or --except%s",
                      IMPORT_TEXT(job->reader.header[choice->clue.column]),
                      IMPORT_TEXT(choice->clue.value), choice->why,
                      job->account ? ", and give the bank's balance as --closing-balance" : "");
    if (!has_balances || !choice->account) return;
    common_complain_text(job->session->command, "the closing balance of account %.*s%s would be",
                         IMPORT_TEXT(choice->account->node.key),
                         job->is_one_of_several ? ", without the other files," : "");
    if (choice->has_more)
        show_extremes(job, choice);
    else
        show_each(job, choice);
}

/* The rows that the ledger has already must not count twice. */
static int count_all_rows(struct import_job *job) {
    for (size_t i = 0; i < job->account_count; i++)
        if (job->accounts[i]->exists) return import_try_transfers(job);
    return import_count_as_new(job);
}

int import_choices_refuse(struct import_job *job, int exit_code) {
    if (exit_code == CMD_OK && job->refused == 0) exit_code = count_all_rows(job);
    if (exit_code != CMD_OK && exit_code != CMD_FAILED) return exit_code;
    const bool has_balances = exit_code == CMD_OK && job->refused == 0;
    for (const struct import_choice *choice = job->choices; choice; choice = choice->next)
        refuse(job, choice, has_balances);
    return CMD_FAILED;
}
