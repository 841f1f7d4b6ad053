/* Warns of a file that seems to be the correction of an earlier one. An account takes no entry
 * before its newest, so only the day of its first new transfer can be booked twice. A file that
 * overlaps an earlier one, or is run again, has all the account's transfers of that day. A
 * correction lacks the wrong ones. */
#include "base/memory.h"
#include "cmd/ledger/import/job.h"
#include "cmd/moment.h"
#include "storage/mvcc.h"

#define DAY_MS UINT64_C(86400000)
#define DAY_BYTES 10
#define SUSPECTS_MAX 200U /* each costs a call */

/* The day of an account's first new transfer. Until that is found, the day of its latest one. */
struct first_day {
    uint64_t start_ms;
    txn_amount sum; /* of the file's transfers since then */
    bool is_found;
};

struct search {
    const struct import_job *job;
    struct first_day *days;                              /* by the accounts' numbers */
    const struct import_account *suspects[SUSPECTS_MAX]; /* those with the oldest new transfers */
    size_t count;
};

/* Statements share their counter-account, and one with balances has been checked against them. */
static bool is_beyond_doubt(const struct import_job *file, struct slice account) {
    return file->has_closing ||
           (file->counter_account && slice_equal(file->counter_account->node.key, account));
}

static int take_transfer(void *ctx, const struct import_transfer *transfer, uint64_t number) {
    struct search *search = ctx;
    const struct import_job *file = import_job_origin(search->job, transfer->line).file;
    const uint64_t start_ms = transfer->content.time_ms / DAY_MS * DAY_MS;
    for (uint32_t i = 0; i < transfer->content.leg_count; i++) {
        const struct import_account *account = transfer->accounts[i];
        struct first_day *day = &search->days[account->number];
        if (!day->is_found && day->start_ms != start_ms) *day = (struct first_day){start_ms};
        day->sum += transfer->content.legs[i].amount;
        if (day->is_found || import_job_is_there(search->job, number)) continue;
        day->is_found = true;
        if (account->exists && search->count < SUSPECTS_MAX &&
            !is_beyond_doubt(file, account->node.key))
            search->suspects[search->count++] = account;
    }
    return CMD_OK;
}

static void warn(const struct ledger_session *session, struct slice account, uint64_t day_version) {
    common_complain_text(
        session->command,
        "warning: account %.*s has other transfers of %.*s (UTC) already, and this import adds to "
        "them. If it is meant to replace them, take the draft back with `flotilla ledger discard "
        "%.*s`, and import only the right files. After a seal, reverse the wrong transfers instead",
        IMPORT_TEXT(account), DAY_BYTES, moment_format(day_version).text,
        IMPORT_TEXT(session->ledger));
}

/* The balance before that day and the file's transfers since then must give the closing balance. */
static int warn_of_first(const struct search *search) {
    struct ledger_session *session = search->job->session;
    for (size_t i = 0; i < search->count; i++) {
        const struct import_account *account = search->suspects[i];
        const struct first_day *day = &search->days[account->number];
        const struct ledger_request request = {LEDGER_GET_ACCOUNT, .id = account->node.key,
                                               .until = day->start_ms << MVCC_TS_COUNTER_BITS};
        const struct ledger_reply *reply = ledger_ask(session, request);
        if (reply->result != LEDGER_DONE) return ledger_complain(session, reply);
        if (reply->accounts->balances.available == account->posted - day->sum) continue;
        warn(session, request.id, request.until);
        break;
    }
    return CMD_OK;
}

static bool has_existing_account(const struct import_job *job) {
    for (size_t i = 0; i < job->account_count; i++)
        if (job->accounts[i]->exists) return true;
    return false;
}

int import_warn_of_restating(struct import_job *job) {
    if (job->new_count == 0 || !has_existing_account(job)) return CMD_OK;
    struct search search = {job, memory_zalloc(job->account_count * sizeof(struct first_day))};
    int exit_code = import_job_each_transfer(job, take_transfer, &search);
    if (exit_code == CMD_OK) exit_code = warn_of_first(&search);
    memory_free(search.days);
    return exit_code;
}
