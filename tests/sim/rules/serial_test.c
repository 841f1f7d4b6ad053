/* The checker of programs finds each anomaly. */
#include "tests/sim/rules/serial.h"

#include <criterion/criterion.h>

#define TXNS_MAX 5u

static struct serial_txn txns[TXNS_MAX];
static uint32_t count;

/* All overlap in real time. Reads find nothing, unless `saw` says otherwise. */
static struct serial_txn *ran(const char *text, uint64_t read_ts, uint64_t commit_ts) {
    struct serial_txn *txn = &txns[count++];
    struct prng prng;
    prng_init(&prng, 1);
    *txn = (struct serial_txn){.number = count,
                               .end = SERIAL_COMMITTED,
                               .ceiling_ts = 100,
                               .read_ts = read_ts,
                               .commit_ts = commit_ts};
    serial_parse(txn, text, 7, &prng);
    for (uint32_t i = 0; i < txn->step_count; i++)
        if (txn->steps[i].verb <= SERIAL_LOCK) txn->steps[i].shown = txn->steps[i].keys;
    return txn;
}

/* In its first step. */
static void saw(struct serial_txn *txn, char key, int64_t value, uint64_t version) {
    txn->steps[0].rows[key - 'a'] = (struct serial_row){version, value};
}

static void summed(struct serial_txn *txn, int64_t sum) {
    txn->steps[0].has_sum = true;
    txn->steps[0].sum = sum;
}

static void refused(struct serial_txn *txn, enum txn_result refusal) {
    txn->end = SERIAL_ABORTED;
    txn->refusal = refusal;
    txn->blamed = 1;
}

static const char *broken_rule(void) {
    const struct serial_txn *all[TXNS_MAX], *culprit;
    for (uint32_t i = 0; i < count; i++)
        all[i] = &txns[i];
    return serial_check(all, count, &culprit);
}

/* The last transaction breaks the rule, and is taken away; the others break none. */
static void expect(const char *words) {
    const char *rule = broken_rule();
    cr_assert(rule && strstr(rule, words), "%s instead of: %s", rule ? rule : "none", words);
    count--;
    cr_assert_null(broken_rule());
}

Test(serial, finds_aborted_intermediate_and_fractured_reads) {
    ran("write put:a=1", 0, 0)->end = SERIAL_ABORTED;
    ran("write put:a=2 put:a=3 put:b=3", 0, 10);
    saw(ran("read get:a", 0, 0), 'a', 1, 5);
    expect("one state");
    saw(ran("read get:a", 0, 0), 'a', 2, 10);
    expect("one state");
    saw(ran("read get:ab", 0, 0), 'a', 3, 10);
    expect("one state");
}

Test(serial, finds_a_long_fork) {
    ran("write put:a=1", 0, 10);
    ran("write put:b=1", 0, 20);
    saw(ran("serializable get:ab", 15, 0), 'a', 1, 10);
    for (uint64_t ts = 5; ts < 30; ts += 10) {
        saw(ran("serializable get:ab", ts, 0), 'b', 1, 20);
        expect("a snapshot shows");
    }
}

Test(serial, finds_write_skew_unless_it_was_asked_for) {
    ran("serializable get:ab put:a", 5, 10);
    ran("snapshot get:ac put:c", 5, 15);
    ran("serializable get:ab put:b", 5, 20);
    expect("reads and results");
    ran("snapshot lock:a put:b", 5, 20);
    expect("reads and results");
}

Test(serial, finds_phantoms) {
    ran("write insert:b", 0, 10);
    ran("serializable get:a-c put:d", 5, 20);
    expect("reads and results");
    ran("write unchanged:a-c put:d", 0, 20);
    expect("guards");
}

Test(serial, checks_a_locked_scan_and_no_snapshot_read) {
    ran("write insert:b", 0, 10);
    ran("serializable peek:a-c put:d", 5, 20);
    ran("snapshot fence:a-c put:e", 5, 30);
    expect("reads and results");
    refused(ran("serializable peek:a-c put:e", 5, 0), TXN_REFUSED_GUARD);
    expect("a true reason");
    ran("serializable peek:a-c", 15, 0);
    expect("a snapshot shows");
}

Test(serial, finds_a_conflict_that_names_another_key) {
    ran("write insert:b", 0, 10);
    for (char key = 'b'; key <= 'c'; key++) {
        struct serial_txn *txn = ran("serializable get:a-c put:d", 5, 0);
        refused(txn, TXN_REFUSED_GUARD);
        txn->written_key = 1U << (key - 'a');
    }
    expect("a true reason");
}

Test(serial, finds_reads_that_go_back_and_causal_reverse) {
    ran("write put:a", 0, 10);
    ran("read get:a", 0, 0)->floor_ts = 10;
    expect("of its own time");
    ran("serializable get:a", 5, 0)->floor_ts = 10;
    expect("real time");
    ran("write put:b", 0, 5)->floor_ts = 10;
    expect("real time");
    ran("write put:b", 0, 101);
    expect("real time");
}

Test(serial, finds_lost_and_doubled_counts_and_ids_given_twice) {
    summed(ran("write add:a=1", 0, 10), 1);
    summed(ran("write add:a=1", 0, 20), 1);
    expect("reads and results");
    saw(ran("serializable get:a", 15, 0), 'a', 2, 10);
    expect("a snapshot shows");
    ran("snapshot get:a put:a=1", 5, 20);
    expect("first committer");
}

Test(serial, finds_elements_that_are_lost_or_inserted_twice) {
    ran("write insert:b", 0, 10);
    ran("serializable get:a-l", 15, 0);
    expect("a snapshot shows");
    ran("write insert:b", 0, 20);
    expect("inserts");
}

Test(serial, finds_a_second_limit_that_is_overbooked) {
    ran("write escrow:a=2 escrow:b=2", 0, 10);
    ran("write escrow:c=2 escrow:b=2", 0, 20)->steps[1].limit = 3;
    expect("bounds");
}

Test(serial, finds_refusals_without_a_reason) {
    ran("write put:a", 0, 10);
    refused(ran("write insert:a", 0, 0), TXN_REFUSED_EXISTS);
    refused(ran("serializable get:a put:b", 5, 0), TXN_REFUSED_GUARD);
    refused(ran("write insert:b insert:a", 0, 0), TXN_REFUSED_EXISTS);
    expect("true reason");
    refused(ran("serializable get:b put:a", 5, 0), TXN_REFUSED_GUARD);
    expect("true reason");
    ran("write put:c", 0, 0)->end = SERIAL_OPEN;
    expect("settled");
}
