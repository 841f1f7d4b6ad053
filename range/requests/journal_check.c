/* Each prefix of a key that a zero byte follows may be a counter. These *candidates* ascend, and
 * all lie before the key. So one seek from a candidate finds the next key that exists, and rules
 * out every candidate before that one, however many zero bytes there are. */
#include "range/requests/journal_check.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "storage/mvcc.h"
#include "txn/journal/entry.h"

/* The first key of an interval, deleted or not. */
struct first_key {
    struct slice compared;
    bool exists;
    size_t len, shared_len; /* the latter with `compared` */
    size_t value_len;
    bool is_number, is_entry;
};

static size_t shared_len_of(struct slice a, struct slice b) {
    size_t len = 0;
    while (len < a.len && len < b.len && a.data[len] == b.data[len])
        len++;
    return len;
}

static bool note_first(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct first_key *first = ctx;
    txn_amount number;
    first->exists = true;
    first->len = key.len;
    first->shared_len = shared_len_of(key, first->compared);
    first->value_len = newest->value.len;
    first->is_number = newest->kind != MVCC_DELETE && txn_amount_parse(newest->value, &number);
    first->is_entry = txn_journal_counter_of(key).len < key.len;
    return false;
}

/* OUTSIDE: `first` is filled in, and the check may go on. */
static enum range_journal_verdict seek(struct range_journal_check *check, struct slice start,
                                       struct slice end, struct first_key *first) {
    const struct mvcc_reader reader = {.engine = check->engine};
    if (check->steps >= TXN_COMMAND_STEPS_MAX) return RANGE_JOURNAL_TOO_MUCH_WORK;
    if (mvcc_each_newest(&reader, start, end, note_first, first) != STATUS_OK)
        return RANGE_JOURNAL_INSIDE;
    size_t bytes = start.len + end.len + first->len + first->value_len;
    check->steps += 1 + (uint32_t)(bytes / TXN_STEP_BYTES);
    return RANGE_JOURNAL_OUTSIDE;
}

/* Of the candidates that are longer than `judged`. */
static enum range_journal_verdict look_for_counter(struct range_journal_check *check,
                                                   struct slice key, struct slice judged) {
    for (struct slice counter = judged; txn_journal_next_counter(key, 0, &counter);) {
        struct first_key first = {.compared = key};
        enum range_journal_verdict verdict = seek(check, counter, key, &first);
        if (verdict != RANGE_JOURNAL_OUTSIDE || !first.exists) return verdict;
        ASSERT_CMP(first.shared_len, >=, counter.len);
        counter.len = first.shared_len;
        bool is_candidate = first.len == counter.len &&
                            counter.len <= TXN_JOURNAL_COUNTER_BYTES_MAX &&
                            txn_journal_is_cut(key, counter, 0);
        if (is_candidate && first.is_number) return RANGE_JOURNAL_INSIDE;
    }
    return RANGE_JOURNAL_OUTSIDE;
}

/* The older entries of a journal may lie on other nodes than their counter. */
static enum range_journal_verdict look_for_entries(struct range_journal_check *check,
                                                   struct slice key, struct slice judged) {
    enum range_journal_verdict verdict = RANGE_JOURNAL_OUTSIDE;
    struct arena arena = {0};
    for (struct slice counter = judged;
         verdict == RANGE_JOURNAL_OUTSIDE && txn_journal_next_counter(key, 0, &counter);) {
        if (counter.len + 1 == key.len || key.data[counter.len + 1] != TXN_JOURNAL_MARK[1])
            continue;
        arena_reset(&arena);
        const struct txn_journal_head all = txn_journal_head(&arena, counter, 0);
        struct first_key first = {0};
        verdict = seek(check, all.names, all.end, &first);
        if (first.is_entry) verdict = RANGE_JOURNAL_INSIDE;
    }
    arena_done(&arena);
    return verdict;
}

/* The candidates up to this prefix were judged with the last key. Whether one is a candidate at all
 * depends on the two bytes behind it, or on a whole name if they are the mark of a journal. */
static struct slice judged_prefix(struct slice key, struct slice last) {
    size_t shared_len = shared_len_of(key, last);
    size_t len = shared_len - min_u64(shared_len, TXN_JOURNAL_MARK_BYTES);
    for (size_t at = len; at > 0 && shared_len - at <= TXN_JOURNAL_SUFFIX_BYTES; at--)
        if (memcmp(key.data + at, TXN_JOURNAL_MARK, TXN_JOURNAL_MARK_BYTES) == 0) len = at - 1;
    return slice_make(key.data, len);
}

enum range_journal_verdict range_journal_check_key(struct range_journal_check *check,
                                                   struct slice key) {
    const struct slice judged = judged_prefix(key, check->last_outside);
    enum range_journal_verdict verdict = look_for_counter(check, key, judged);
    if (verdict == RANGE_JOURNAL_OUTSIDE) verdict = look_for_entries(check, key, judged);
    if (verdict == RANGE_JOURNAL_OUTSIDE) check->last_outside = key;
    return verdict;
}
