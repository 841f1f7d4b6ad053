#include "layers/ledger/reports/records.h"

#include "base/numbers.h"

#define RECORD_BYTES_MAX (20U << 10)
#define PORTION_RECORDS 128U
/* As stored. A message is a few times larger, and gRPC's clients take 4 MiB by default. */
#define ANSWER_BYTES (512U << 10)
/* Short legs would pass the count of elements that rpc/grpc/message_limits.c allows a message. */
#define ANSWER_LEGS 8000U

_Static_assert(PORTION_RECORDS <= RANGE_REPLY_BYTES_MAX / RECORD_BYTES_MAX, "a portion is one get");

static void read_portion(struct ledger_call *call);

static bool is_full(const struct ledger_records *records) {
    return records->bytes >= ANSWER_BYTES || records->legs >= ANSWER_LEGS;
}

static void on_portion(struct ledger_call *call, const struct router_reply *reply) {
    struct ledger_records *records = call->records;
    for (uint32_t i = 0; i < reply->row_count && !is_full(records); i++) {
        const struct range_row *row = &reply->rows[i];
        struct ledger_history *history = NULL;
        if (row->version > 0) {
            history = arena_alloc(&call->arena, sizeof(*history));
            *history = (struct ledger_history){0};
            if (!ledger_call_take_record(call, row, records->ids[records->count], &history->record))
                return;
            records->legs += history->record.leg_count;
        }
        records->items[records->count++] = history;
        records->bytes += row->value.len;
    }
    read_portion(call);
}

static void read_portion(struct ledger_call *call) {
    const struct ledger_records *records = call->records;
    const uint32_t count = (uint32_t)min_u64(records->id_count - records->count, PORTION_RECORDS);
    struct slice keys[PORTION_RECORDS];
    if (count == 0 || is_full(records)) {
        records->then(call);
        return;
    }
    for (uint32_t i = 0; i < count; i++)
        keys[i] = ledger_transfer_key(call, LEDGER_ROW_RECORD,
                                      ledger_hash(&call->arena, records->ids[records->count + i]));
    ledger_call_get(call, records->at, keys, count, on_portion);
}

void ledger_read_records(struct ledger_call *call, uint64_t at, const struct slice *ids,
                         uint32_t count, ledger_step_fn *then) {
    call->records = arena_alloc(&call->arena, sizeof(*call->records));
    *call->records = (struct ledger_records){
        .items = ARENA_NEW_ARRAY(&call->arena, struct ledger_history *, count + 1),
        .at = at,
        .ids = ids,
        .id_count = count,
        .then = then};
    read_portion(call);
}
