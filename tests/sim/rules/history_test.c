/* The checker of list-append histories finds each anomaly, and calls it by its name. */
#include "bench/history.h"

#include <criterion/criterion.h>

/* Words: "x+1" appends 1 to x, "x=12" reads [1, 2]. "!": aborted; "?": unknown. All transactions
 * overlap, but one with ">" and those behind it begin when the earlier ones have ended. */
static void add(struct bench_history *history, const char *text, uint64_t *now_us) {
    struct bench_list_op ops[8];
    uint64_t elements[32], *next = elements;
    struct bench_txn txn = {.ops = ops};
    for (const char *at = text; *at; at++) {
        if (*at == '!') txn.end = BENCH_TXN_ABORTED;
        if (*at == '?') txn.end = BENCH_TXN_UNKNOWN;
        if (*at == '>') *now_us += 10;
        if (*at != '+' && *at != '=') continue;
        struct bench_list_op *op = &ops[txn.op_count++];
        *op = (struct bench_list_op){.list = (uint64_t)at[-1], .elements = next};
        if (*at == '+') op->appended = (uint64_t)(*++at - '0');
        for (; at[1] >= '1' && at[1] <= '9'; op->count++)
            *next++ = (uint64_t)(*++at - '0');
    }
    txn.begun_us = *now_us;
    txn.ended_us = *now_us + 5;
    bench_history_add(history, &txn);
}

static void expect(enum bench_anomaly wanted, const char *const *txns) {
    struct bench_history history = {0};
    struct buf report = {0};
    uint64_t now_us = 0;
    for (size_t i = 0; txns[i]; i++)
        add(&history, txns[i], &now_us);
    enum bench_anomaly anomaly = bench_history_check(&history, &report);
    cr_expect_eq(anomaly, wanted, "%s ...: %d instead of %d", txns[0], anomaly, wanted);
    cr_expect_eq(report.len > 0, wanted != BENCH_ANOMALY_NONE);
    buf_done(&report);
    bench_history_done(&history);
}

#define EXPECT(anomaly, ...) expect(BENCH_ANOMALY_##anomaly, (const char *[]){__VA_ARGS__, NULL})

Test(history, accepts_what_is_strictly_serializable) {
    EXPECT(NONE, "x= x+1 x=1 x+2", "> x=12 y+3", "y=", "! x+4", "> x=12 y=3");
    EXPECT(NONE, "x=1", "x+1", "x=");
    EXPECT(NONE, "? x+1", "> x=");
    EXPECT(NONE, "? x+1", "> x=", "> x=1");
}

Test(history, finds_reads_that_no_order_explains) {
    EXPECT(GARBAGE, "x=1");
    EXPECT(GARBAGE, "y+1", "x=1");
    EXPECT(GARBAGE, "x+1", "x=11");
    EXPECT(INTERNAL, "x+1 x=");
    EXPECT(INTERNAL, "x=1 x+1");
    EXPECT(ORDER, "x+1", "x+2", "x=12", "x=2");
    EXPECT(ORDER, "x+1 x+2", "x=2");
    EXPECT(G1A, "! x+1", "x=1");
    EXPECT(G1B, "x+1 x+2", "x=1");
}

Test(history, finds_cycles) {
    EXPECT(G0, "x+1 y+2", "x+3 y+4", "x=13 y=42");
    EXPECT(G1C, "x+1 y=2", "y+2 x=1");
    EXPECT(G_SINGLE, "x+1 y+2", "x= y=2", "x=1"); /* read skew */
    EXPECT(G_SINGLE, "x= x+1", "x= x+2", "x=2");  /* lost update */
    EXPECT(G_SINGLE, "? x+1 y+2", "x=1 y=");      /* half of a transaction */
    EXPECT(G2, "x= y+1", "y= x+2");               /* write skew */
    EXPECT(G2, "x+1", "y+2", "x=1 y=", "x= y=2"); /* long fork */
    EXPECT(REAL_TIME, "x+1", "> y+2", "> x=");    /* stale read, or lost write */
    EXPECT(REAL_TIME, "x+1", "> x+2", "x=21");    /* causal reverse */
    EXPECT(REAL_TIME, "x=1", "> ? x+1");          /* a read of the future */
}
