#include "layers/ledger/rpc/message_limits.h"

#include "flotilla/v1/ledger.pb-c.h"
#include "layers/ledger/limits.h"
#include "rpc/limits.h"
#include "txn/limits.h"

/* Transfers with their legs, guards and operations; or a page of records or entries. */
#define ELEMENTS (LEDGER_BATCH_MAX * 32U + TXN_ATTEMPT_PARTS_MAX + RPC_MESSAGE_SLACK)
#define FIELDS (ELEMENTS * RPC_MESSAGE_PART_FIELDS)

#define V1(name) &flotilla__v1__##name##__descriptor
#define SMALL(name) V1(name), RPC_SMALL_REQUEST_BYTES_MAX, 0, RPC_MESSAGE_SLACK
#define LARGE(name) V1(name), RPC_MESSAGE_BYTES_MAX, ELEMENTS, FIELDS

/* The often used ones are in front. */
static const struct rpc_message_limits rows[] = {
    {SMALL(transfer_name)},
    {LARGE(transfer_request)},
    {LARGE(transfer_response)},
    {LARGE(transfer_batch_request)},
    {LARGE(transfer_batch_response)},
    {SMALL(open_account_request)},
    {SMALL(update_account_request)},
    {SMALL(get_account_request)},
    {SMALL(account_response)},
    {LARGE(list_accounts_request)},
    {LARGE(trial_balance_request)},
    {LARGE(trial_balance_response)},
    {SMALL(list_transfers_request)},
    {LARGE(list_transfers_response)},
    {SMALL(archive_entries_request)},
    {SMALL(list_pending_request)},
    {SMALL(list_changes_request)},
    {SMALL(redact_account_request)},
    {SMALL(account_statement_request)},
    {LARGE(import_transfers_request)},
    {LARGE(list_accounts_response)},
    {LARGE(list_pending_response)},
    {LARGE(list_changes_response)},
    {SMALL(redact_account_response)},
    {LARGE(account_statement_response)},
};

struct rpc_message_limits ledger_message_limits_of(const ProtobufCMessageDescriptor *type) {
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
        if (rows[i].type == type) return rows[i];
    return rpc_message_limits_of(type);
}

const struct rpc_message_limits *ledger_message_limits_at(size_t idx) {
    return idx < sizeof(rows) / sizeof(rows[0]) ? &rows[idx] : NULL;
}
