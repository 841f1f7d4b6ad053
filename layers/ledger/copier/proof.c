#include "layers/ledger/copier/proof.h"

#include "layers/ledger/copier/link.h"

static void on_finding(void *ctx, const struct ledger_finding *finding) {
    struct buf *out = ctx;
    if (out->len > 0) return;
    if (finding->account.len > 0) buf_printf(out, "account %.*s: ", LEDGER_SLICE(finding->account));
    if (finding->transfer.len > 0)
        buf_printf(out, "transfer %.*s: ", LEDGER_SLICE(finding->transfer));
    buf_append(out, finding->text);
}

void ledger_proof_take(struct ledger_proof *proof, const struct range_row *row) {
    if (!proof->check)
        proof->check = ledger_check_new(&(struct ledger_check_config){.ledger = proof->ledger,
                                                                      .seed = proof->seed,
                                                                      .found = on_finding,
                                                                      .ctx = &proof->finding,
                                                                      .needs_accounts = true});
    ledger_check_row(proof->check, row);
}

void ledger_proof_take_unwritten(struct ledger_proof *proof, struct slice key, struct slice value) {
    const struct range_row row = {.key = key, .value = value, .version = INT64_MAX};
    ledger_proof_take(proof, &row);
}

bool ledger_proof_end(struct ledger_proof *proof) {
    if (!proof->check) buf_assign(&proof->finding, SLICE_LITERAL("it has no accounts"));
    const bool has_ended = !proof->check || ledger_check_end_pass(proof->check);
    proof->is_unsound = !has_ended || proof->finding.len > 0;
    return has_ended || proof->finding.len > 0;
}

const char *ledger_proof_finding(struct ledger_proof *proof) {
    ASSERT(proof->is_unsound);
    return proof->finding.len > 0 ? buf_text(&proof->finding) : "a row lacks its counterpart";
}

void ledger_proof_clear(struct ledger_proof *proof) {
    ledger_check_free(proof->check);
    buf_done(&proof->finding);
    *proof = (struct ledger_proof){proof->ledger, proof->seed};
}
