#include "layers/ledger/calls/invariants.h"

#include "txn/journal/entry.h"

/* One sum serves all currencies: each amount is multiplied by an odd hash of its currency, modulo
 * 2^128. A write that balances always gives 0. An error in one currency never does, and errors in
 * several cancel only by a chance of about 2^-63. */
__extension__ typedef unsigned __int128 weighted_sum;

static bool lies_in(struct slice key, struct slice ledger) {
    const size_t name_at = sizeof(ACCESS_LEDGER_PREFIX) - 1;
    return key.len > name_at + ledger.len && key.data[name_at + ledger.len] == '/' &&
           memcmp(key.data + name_at, ledger.data, ledger.len) == 0;
}

bool ledger_write_is_confined(const struct txn_command *write, struct slice ledger) {
    for (uint32_t i = 0; i < write->op_count; i++) {
        const struct txn_op *op = &write->ops[i];
        if (op->is_bookkeeping != slice_has_prefix(op->key, SLICE_LITERAL(ACCESS_LEDGER_PREFIX)))
            return false;
        if (op->is_bookkeeping && !lies_in(op->key, ledger)) return false;
    }
    return true;
}

static bool begins_by_deciding(const struct txn_command *write) {
    if (write->op_count == 0) return false;
    if (write->ops->kind == TXN_OP_INSERT) return true;
    return write->ops->kind == TXN_OP_PUT && write->guard_count > 0 &&
           write->guards->kind == TXN_GUARD_VERSION &&
           slice_equal(write->guards->key, write->ops->key);
}

bool ledger_write_is_conditional(const struct txn_command *write) {
    if (begins_by_deciding(write)) return true;
    for (uint32_t i = 0; i < write->op_count; i++)
        if (write->ops[i].journal) return false;
    return write->guard_count > 0;
}

/* ---- the balance ---- */

static weighted_sum weigh(txn_amount amount, struct slice unit) {
    return (weighted_sum)amount * (checksum64(unit) | 1U);
}

/* The first two words of the terms: the code and the decimals. */
static struct slice currency_of(struct slice terms) {
    size_t len = 0;
    for (unsigned blanks = 0; len < terms.len && blanks < 2; len++)
        blanks += terms.data[len] == ' ';
    return slice_make(terms.data, len);
}

static struct slice terms_key_of(struct slice counter) {
    while (counter.len > 0 && counter.data[counter.len - 1] != '/')
        counter.len--;
    return counter;
}

/* Of the available and held amounts. A booking guards its accounts in the order of their adds. An
 * account without a guard counts as a currency of its own. */
static weighted_sum sum_of_adds(const struct txn_command *write) {
    weighted_sum sum = 0;
    uint32_t guard = 0;
    for (uint32_t i = 0; i < write->op_count; i++) {
        const struct txn_op *add = &write->ops[i];
        if (!add->is_bookkeeping || !add->journal) continue;
        const struct slice account = terms_key_of(add->key);
        while (guard < write->guard_count && !slice_equal(write->guards[guard].key, account))
            guard++;
        const bool is_guarded = guard < write->guard_count;
        sum += weigh(add->delta, is_guarded ? currency_of(write->guards[guard].value) : account);
    }
    return sum;
}

/* An import puts its rows in key order: an account's terms, its available amount, and then its
 * entries, newest first. These must lead to that amount. */
static bool imported_entries_balance(const struct txn_command *write) {
    weighted_sum sum = 0;
    struct slice account = SLICE_EMPTY;
    struct slice currency = SLICE_EMPTY;
    txn_amount available = 0;
    for (uint32_t i = 0; i < write->op_count; i++) {
        const struct txn_op *put = &write->ops[i];
        struct txn_journal_entry entry;
        struct slice counter;
        if (!put->is_bookkeeping || put->kind != TXN_OP_PUT ||
            !txn_journal_key_parse(put->key, &counter, &entry.name) ||
            !txn_journal_value_decode(put->value, &entry) || entry.origin == TXN_JOURNAL_OPENING)
            continue;
        if (!slice_equal(terms_key_of(counter), account)) {
            account = terms_key_of(counter);
            if (i < 2 || !slice_equal(write->ops[i - 2].key, account) ||
                !slice_equal(write->ops[i - 1].key, counter) ||
                !txn_amount_parse(write->ops[i - 1].value, &available))
                return false;
            currency = currency_of(write->ops[i - 2].value);
        }
        if (entry.sum != available) return false;
        available -= entry.delta;
        sum += weigh(entry.delta, currency);
    }
    return sum == 0;
}

bool ledger_write_balances(const struct txn_command *write) {
    return sum_of_adds(write) == 0 && imported_entries_balance(write);
}
