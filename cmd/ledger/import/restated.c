/* Refuses a file that seems to be the correction of an earlier one. An account takes no entry
 * before its newest, so only the day of its first new transfer can be booked twice. A file that
 * overlaps an earlier one, or is run again, has all the account's transfers of that day. A
 * correction lacks the wrong ones. A file that overlaps none may begin later on that day. What an
 * unfinished run had set out to write was judged by that run, before it overlapped itself. */
#include "base/memory.h"
#include "cmd/ledger/import/job.h"
#include "cmd/moment.h"
#include "storage/mvcc.h"

#define DAY_MS UINT64_C(86400000)
#define DAY_BYTES 10

/* The day of an account's first new transfer. Until that is found, the day of its latest one. */
struct first_day {
    uint64_t start_ms;
    txn_amount sum;    /* of the file's transfers since then */
    uint64_t first_ms; /* of the first of those; of its day, if its row has no time */
    bool is_found, is_suspect;
    bool overlaps; /* the ledger has one of the file's earlier transfers of the account */
};

struct search {
    const struct import_job *job;
    struct first_day *days; /* by the accounts' numbers */
};

/* Statements share their counter-account, and one with balances has been checked against them. */
static bool is_beyond_doubt(const struct import_job *file, struct slice account) {
    const bool is_own = file->account && slice_equal(file->account->node.key, account);
    return file->has_closing || (is_own && file->closing_balance.len > 0) ||
           (file->counter_account && slice_equal(file->counter_account->node.key, account));
}

static int take_transfer(void *ctx, const struct import_transfer *transfer, uint64_t number) {
    struct search *search = ctx;
    const struct import_job *file = import_job_origin(search->job, transfer->line).file;
    const uint64_t start_ms = transfer->content.time_ms / DAY_MS * DAY_MS;
    const uint64_t first_ms =
        transfer->day_start_ms > 0 ? transfer->day_start_ms : transfer->content.time_ms;
    for (uint32_t i = 0; i < transfer->content.leg_count; i++) {
        const struct import_account *account = transfer->accounts[i];
        struct first_day *day = &search->days[account->number];
        if (!day->is_found && day->start_ms != start_ms)
            *day = (struct first_day){start_ms, .first_ms = first_ms, .overlaps = day->overlaps};
        day->sum += transfer->content.legs[i].amount;
        if (day->is_found) continue;
        day->is_found = !import_job_is_there(search->job, number);
        day->overlaps |= !day->is_found;
        day->is_suspect = day->is_found && account->exists &&
                          !is_beyond_doubt(file, account->node.key) &&
                          !import_is_resumed(search->job, number);
    }
    return CMD_OK;
}

static int refuse(const struct ledger_session *session, struct slice account, uint64_t day_ms) {
    common_complain_text(
        session->command,
        "account %.*s has other transfers of %.*s (UTC) already, so nothing was written. If this "
        "import corrects them, both versions would count: take the draft back with `flotilla "
        "ledger discard %.*s`, and import only the right files. If it has further transfers of "
        "that day, give --continues-day",
        IMPORT_TEXT(account), DAY_BYTES, moment_format(day_ms << MVCC_TS_COUNTER_BITS).text,
        IMPORT_TEXT(session->ledger));
    return CMD_FAILED;
}

/* The balance before that day and the file's transfers since then must give the closing balance. */
static int check_account(struct ledger_session *session, const struct import_account *account,
                         const struct first_day *day) {
    const uint64_t since_ms = day->overlaps ? day->start_ms : day->first_ms;
    const struct ledger_request request = {LEDGER_GET_ACCOUNT, .id = account->node.key,
                                           .until = (since_ms << MVCC_TS_COUNTER_BITS) - 1};
    const struct ledger_reply *reply = ledger_ask(session, request);
    if (reply->result != LEDGER_DONE) return ledger_complain(session, reply);
    if (reply->accounts->balances.available == account->posted - day->sum) return CMD_OK;
    return refuse(session, request.id, day->start_ms);
}

static bool has_existing_account(const struct import_job *job) {
    for (size_t i = 0; i < job->account_count; i++)
        if (job->accounts[i]->exists) return true;
    return false;
}

int import_check_restating(struct import_job *job) {
    if (job->new_count == 0 || !has_existing_account(job)) return CMD_OK;
    struct search search = {job, memory_zalloc(job->account_count * sizeof(struct first_day))};
    int exit_code = import_job_each_transfer(job, take_transfer, &search);
    for (size_t i = 0; i < job->account_count && exit_code == CMD_OK; i++) {
        const struct first_day *day = &search.days[job->accounts[i]->number];
        if (day->is_suspect) exit_code = check_account(job->session, job->accounts[i], day);
    }
    memory_free(search.days);
    return exit_code;
}
