#include "bench/hot_issuer.h"

#include "base/assert.h"
#include "bench/digits.h"
#include "bench/issuers.h"
#include "bench/limits.h"

#define HOTTEST 0u
#define WIDE_UNIT INT64_C(1000000000000000000)

void hot_issuer_init(struct hot_issuer *workload, const struct hot_issuer_config *config) {
    ASSERT_CMP(config->amount_min, <=, config->amount_max);
    *workload = (struct hot_issuer){.config = *config};
    prng_init(&workload->prng, config->seed);
    zipf_init(&workload->zipf, config->issuers, config->zipf_exponent);
    ledger_init(&workload->ledger, config->run, config->limit);
    if (config->hottest_limit) workload->ledger.hottest_limit = config->hottest_limit;
    ASSERT(!config->counterparties || config->issuers > 1);
    workload->ledger.pairs = config->counterparties;
    workload->ledger.transfers = config->transfers;
    if (config->wide) workload->ledger.unit = WIDE_UNIT;
}

void hot_issuer_done(struct hot_issuer *workload) {
    ledger_done(&workload->ledger);
    buf_done(&workload->request_id);
    buf_done(&workload->fingerprint);
    for (uint32_t i = 0; i < 2; i++) {
        buf_done(&workload->exposure_keys[i]);
        buf_done(&workload->reservation_keys[i]);
        buf_done(&workload->amounts[i]);
        buf_done(&workload->notes[i]);
    }
}

static uint32_t parties(const struct hot_issuer *workload) {
    return workload->config.counterparties ? 2 : 1;
}

static bool next(void *ctx, struct bench_op *op) {
    struct hot_issuer *workload = ctx;
    const struct hot_issuer_config *config = &workload->config;
    struct ledger *ledger = &workload->ledger;
    if (ledger->count + parties(workload) > BENCH_LEDGER_ENTRIES_MAX) return false;
    uint32_t issuer = (uint32_t)zipf_next(&workload->zipf, &workload->prng);
    while (config->has_payee && issuer == config->payee)
        issuer = (uint32_t)zipf_next(&workload->zipf, &workload->prng);
    uint32_t amount =
        (uint32_t)prng_between(&workload->prng, config->amount_min, config->amount_max);
    op->subject = issuer;
    op->watched = issuer == HOTTEST;
    op->entry = ledger_add(ledger, issuer, amount);
    if (!config->counterparties) return true;
    uint32_t other = config->has_payee ? config->payee : issuer;
    while (other == issuer)
        other = (uint32_t)zipf_next(&workload->zipf, &workload->prng);
    (void)ledger_add(ledger, other, amount); /* the next entry */
    return true;
}

/* What is done for one of the parties. */
static void reserve(struct hot_issuer *workload, uint64_t entry, uint32_t party) {
    const struct ledger *ledger = &workload->ledger;
    uint32_t issuer = ledger->entries[entry].issuer;
    struct buf *exposure_key = &workload->exposure_keys[party];
    struct buf *reservation_key = &workload->reservation_keys[party];
    struct txn_op *ops = &workload->ops[workload->command.op_count];
    txn_amount unit = workload->config.wide ? WIDE_UNIT : 1;
    struct buf *amount = &workload->amounts[party];
    int64_t limit = issuer == HOTTEST ? ledger->hottest_limit : ledger->limit;
    buf_clear(amount);
    if (ledger_delta(ledger, entry) < 0) buf_append_byte(amount, '-');
    bench_append_decimal(amount, ledger->entries[entry].amount, 1);
    buf_clear(exposure_key);
    buf_clear(reservation_key);
    issuer_append_exposure_key(exposure_key, issuer);
    issuer_append_reservation_key(reservation_key, issuer, workload->config.run, entry);
    ops[0] = (struct txn_op){.kind = TXN_OP_ADD,
                             .key = slice_from_buf(exposure_key),
                             .escrow = workload->config.escrow,
                             .wide = workload->config.wide,
                             .journal = workload->config.journal,
                             .delta = ledger_delta(ledger, entry) * unit,
                             .minimum = ledger->transfers ? -limit * unit : 0,
                             .maximum = limit * unit};
    workload->command.op_count += workload->config.journal || workload->config.bare ? 1 : 2;
    if (workload->config.journal) {
        buf_clear(&workload->notes[party]);
        bench_append_id(&workload->notes[party], workload->config.run, entry);
        ops[0].value = slice_from_buf(&workload->notes[party]);
        return;
    }
    ops[1] = (struct txn_op){.kind = TXN_OP_INSERT,
                             .key = slice_from_buf(reservation_key),
                             .value = slice_from_buf(amount)};
}

static void request(void *ctx, const struct bench_op *op, struct router_request *ret_request) {
    struct hot_issuer *workload = ctx;
    buf_clear(&workload->request_id);
    bench_append_id(&workload->request_id, workload->config.run, op->entry);
    workload->command = (struct txn_command){.request_id = slice_from_buf(&workload->request_id),
                                             .ops = workload->ops};
    for (uint32_t party = 0; party < parties(workload); party++)
        reserve(workload, op->entry + party, party);
    ret_request->op = ROUTER_WRITE;
    ret_request->command = &workload->command;
    if (!workload->config.idempotency_keys) return;
    workload->once = (struct router_once){.key = workload->command.request_id};
    workload->command.request_id = SLICE_EMPTY;
    ret_request->once = &workload->once;
    if (!workload->config.fingerprints) return;
    buf_clear(&workload->fingerprint);
    for (uint32_t party = 0; party < parties(workload); party++) {
        buf_append(&workload->fingerprint, slice_from_buf(&workload->exposure_keys[party]));
        buf_append(&workload->fingerprint, slice_from_buf(&workload->amounts[party]));
    }
    workload->once.fingerprint = slice_from_buf(&workload->fingerprint);
}

static bool judge(void *ctx, const struct bench_op *op, const struct router_reply *reply,
                  enum bench_outcome *ret_outcome, struct buf *error) {
    if (!reply->outcome) {
        buf_printf(error, "a write was answered without an outcome");
        return false;
    }
    switch (reply->outcome->result) {
    case TXN_DONE:
        *ret_outcome = BENCH_DONE;
        return true;
    case TXN_REFUSED_BOUND:
        *ret_outcome = BENCH_REFUSED;
        return true;
    default:
        /* A reservation that exists already, or a request id that means something else: the ids are
         * fresh, so the cluster has mixed something up. */
        buf_printf(error, "a fresh reservation was refused: %s",
                   txn_result_text(reply->outcome->result));
        return false;
    }
}

static void decided(void *ctx, const struct bench_op *op, enum bench_outcome outcome) {
    static const enum ledger_state states[] = {[BENCH_DONE] = LEDGER_ACKED,
                                               [BENCH_REFUSED] = LEDGER_REFUSED,
                                               [BENCH_NOT_DONE] = LEDGER_NOT_DONE,
                                               [BENCH_UNKNOWN] = LEDGER_UNKNOWN};
    struct hot_issuer *workload = ctx;
    for (uint32_t party = 0; party < parties(workload); party++)
        ledger_decide(&workload->ledger, op->entry + party, states[outcome]);
}

struct bench_workload hot_issuer_workload(struct hot_issuer *workload) {
    return (struct bench_workload){
        .ctx = workload, .next = next, .request = request, .judge = judge, .decided = decided};
}
