#include "txn/compare.h"

bool txn_compare_is_known(const struct txn_guard *guard) {
    return guard->target >= TXN_COMPARE_VALUE && guard->target <= TXN_COMPARE_MOD &&
           guard->relation >= TXN_EQUAL && guard->relation <= TXN_GREATER;
}

static int64_t number_of(const struct mvcc_version *present, enum txn_compare_target target) {
    struct mvcc_meta meta = mvcc_meta_resolve(present->meta, present->commit_ts);
    if (target == TXN_COMPARE_LEASE) return meta.lease;
    if (target == TXN_COMPARE_COUNT) return (int64_t)meta.count;
    return (int64_t)(target == TXN_COMPARE_CREATE ? meta.create_ts : present->commit_ts);
}

static bool satisfies(int order, enum txn_relation relation) {
    if (relation == TXN_LESS) return order < 0;
    if (relation == TXN_GREATER) return order > 0;
    return (order == 0) == (relation == TXN_EQUAL);
}

bool txn_compare_holds(const struct txn_guard *guard, const struct mvcc_version *present) {
    if (guard->target == TXN_COMPARE_VALUE)
        return present && satisfies(slice_compare(present->value, guard->value), guard->relation);
    int64_t number = present ? number_of(present, guard->target) : 0;
    return satisfies((number > guard->number) - (number < guard->number), guard->relation);
}
