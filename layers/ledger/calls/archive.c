/* Replaces the oldest entries of an account by opening entries: it reads both journals, and one
 * write cuts them at the same version. */
#include "router/archive.h"

#include "layers/ledger/calls/call.h"

static const enum ledger_row journals[] = {LEDGER_ROW_AVAILABLE, LEDGER_ROW_HELD};
#define JOURNAL_COUNT (sizeof(journals) / sizeof(*journals))

struct run {
    size_t journal; /* that is being read */
    struct router_archive_portion portion;
    struct txn_guard guards[JOURNAL_COUNT];
    struct txn_op ops[JOURNAL_COUNT * ROUTER_ARCHIVE_OPS_MAX];
    struct txn_command command;
};

static void read_journal(struct ledger_call *call, size_t journal);

static void on_replaced(struct ledger_call *call, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        ledger_call_answer(call, LEDGER_DONE);
    else
        read_journal(call, 0);
}

static void replace(struct ledger_call *call) {
    struct run *run = call->state;
    for (uint32_t i = 0; i < run->command.op_count; i++)
        run->ops[i].is_bookkeeping = true;
    call->reply.replayed = run->command.op_count == 0;
    if (call->reply.replayed)
        ledger_call_answer(call, LEDGER_DONE);
    else
        ledger_call_write(call, run->command, on_replaced);
}

static void on_page(struct ledger_call *call) {
    struct run *run = call->state;
    const enum router_archive_verdict verdict =
        router_archive_replace(&run->portion, call->page, &call->arena, &run->command);
    if (verdict == ROUTER_ARCHIVE_CHANGED)
        ledger_call_refuse(call, LEDGER_MISMATCH,
                           "account %.*s has an entry that is newer than the copy; copy its "
                           "entries again",
                           LEDGER_TEXT(call->request->id));
    else if (verdict == ROUTER_ARCHIVE_TOO_MANY)
        ledger_call_refuse(call, LEDGER_INVALID,
                           "one call archives up to %u entries; begin with an earlier moment",
                           ROUTER_ARCHIVE_ENTRIES_MAX);
    else if (run->journal + 1 < JOURNAL_COUNT)
        read_journal(call, run->journal + 1);
    else
        replace(call);
}

static void read_journal(struct ledger_call *call, size_t journal) {
    const struct ledger_request *request = call->request;
    struct run *run = call->state;
    if (journal == 0) run->command = (struct txn_command){.guards = run->guards, .ops = run->ops};
    run->journal = journal;
    run->portion =
        (struct router_archive_portion){ledger_account_key(call, journals[journal], request->id),
                                        {request->until, TXN_JOURNAL_POSITION_MAX},
                                        request->copied_at};
    const struct router_statement_request page = router_archive_read(&run->portion);
    ledger_call_read_journal(call, &page, on_page);
}

static void on_account(struct ledger_call *call, const struct router_reply *reply) {
    const struct ledger_request *request = call->request;
    struct ledger_terms terms;
    call->read_again = ledger_archive_begin;
    if (reply->rows[0].version == 0) {
        ledger_call_lacks_account(call);
        return;
    }
    if (!ledger_call_take_terms(call, &reply->rows[0], request->id, &terms)) return;
    ledger_call_tell_account(call, &terms, reply->rows[1].value);
    if (request->until == 0 || request->until > request->copied_at ||
        request->copied_at > call->as_of) {
        ledger_call_refuse(call, LEDGER_INVALID,
                           "`copied_at` must be the version at which the entries were read, and "
                           "`until` a moment up to that");
    } else {
        call->read_again = NULL;                   /* even a standby has all up to `copied_at` */
        (void)LEDGER_CALL_STATE(call, struct run); /* the steps find it in the call */
        read_journal(call, 0);
    }
}

void ledger_archive_begin(struct ledger_call *call) {
    const struct slice id = call->request->id;
    const struct slice keys[] = {ledger_account_key(call, LEDGER_ROW_TERMS, id),
                                 ledger_account_key(call, LEDGER_ROW_DIRECTORY, id)};
    ledger_call_get(call, LEDGER_NEW_SNAPSHOT, keys, 2, on_account);
}
