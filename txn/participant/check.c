/* CHECK and PUSH: a part is found locked, or is prevented. */
#include "txn/participant/phases.h"

enum status txn_check(struct txn_evaluation *eval) {
    struct part_record record;
    enum status status = txn_record_read(eval, &record);
    if (status != STATUS_OK) return status;
    if (record.state == PREWRITTEN) {
        txn_answer(eval, TXN_DONE, record.ts);
        eval->outcome->detail = arena_copy(eval->arena, record.detail);
        return STATUS_OK;
    }
    if (record.state == NO_RECORD) txn_record_end(eval);
    txn_answer(eval, record.state == COMMITTED ? TXN_COMMITTED : TXN_ENDED, record.ts);
    if (record.state == COMMITTED) eval->outcome->detail = arena_copy(eval->arena, record.detail);
    return STATUS_OK;
}

/* The oracle's time stands still while its clock is behind, so the sender's clock counts, too. */
enum status txn_push(struct txn_evaluation *eval) {
    const struct txn_part *part = eval->command->part;
    struct part_record record, beat;
    enum status status = txn_heartbeat_read(eval, &beat);
    if (status == STATUS_OK) status = txn_record_read(eval, &record);
    if (status != STATUS_OK) return status;
    bool renewed = beat.ts > part->alive_ts;
    uint64_t alive_ts = renewed ? beat.ts : part->alive_ts;
    uint64_t silent_ms = (eval->command->commit_ts - alive_ts) >> MVCC_TS_COUNTER_BITS;
    bool expired = silent_ms >= TXN_LOCK_TTL_MS || (part->expired && !renewed);
    if (expired || record.state == COMMITTED || record.state == ENDED) return txn_check(eval);
    txn_answer(eval, TXN_ALIVE, alive_ts);
    eval->outcome->number = (int64_t)(TXN_LOCK_TTL_MS - silent_ms);
    return STATUS_OK;
}
