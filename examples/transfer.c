/* Moves an amount from one account to another, if the first has so much.
 *
 *   [FLOTILLA_CERTS_DIR=DIRECTORY] transfer ADDRESS FROM TO AMOUNT */
#include <flotilla.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct transfer {
    const char *from, *to;
    int64_t amount;
    bool covered;
};

/* May run several times: it has no effects but on the transaction and its result. */
static enum flotilla_code move(struct flotilla_txn *txn, void *ctx) {
    struct transfer *transfer = ctx;
    struct flotilla_row from = {.key = flotilla_text(transfer->from)};
    enum flotilla_code code = flotilla_txn_get_for_update(txn, &from, 1);
    if (code != FLOTILLA_OK) return code;
    int64_t balance = from.found ? strtoll(from.value.data, NULL, 10) : 0;
    transfer->covered = balance >= transfer->amount;
    if (!transfer->covered) return FLOTILLA_OK;
    char rest[24];
    snprintf(rest, sizeof(rest), "%" PRId64, balance - transfer->amount);
    code = flotilla_txn_put(txn, from.key, flotilla_text(rest));
    if (code != FLOTILLA_OK) return code;
    return flotilla_txn_add(txn, flotilla_text(transfer->to), transfer->amount, NULL);
}

int main(int argc, char **argv) {
    int64_t amount = argc == 5 ? strtoll(argv[4], NULL, 10) : 0;
    if (amount <= 0) {
        fprintf(stderr, "usage: transfer HOST:PORT FROM TO AMOUNT\n");
        return 2;
    }
    const struct flotilla_config config = {
        .size = sizeof(config), .addresses = argv[1], .certs_dir = getenv("FLOTILLA_CERTS_DIR")};
    char error[FLOTILLA_ERROR_BYTES];
    struct flotilla *db = flotilla_connect(&config, error);
    if (!db) {
        fprintf(stderr, "%s\n", error);
        return 2;
    }
    struct transfer transfer = {.from = argv[2], .to = argv[3], .amount = amount};
    const struct flotilla_txn_options options = {.size = sizeof(options), .timeout_ms = 60000};
    enum flotilla_code code = flotilla_run(db, &options, move, &transfer);
    const struct flotilla_report *report = flotilla_last(db);
    if (code == FLOTILLA_OK)
        printf("%s, attempts: %u\n", transfer.covered ? "moved" : "not covered", report->attempts);
    else
        fprintf(stderr, "%s: %s\n", code == FLOTILLA_UNKNOWN ? "unknown" : "not moved",
                report->text);
    flotilla_close(db);
    return code == FLOTILLA_OK && transfer.covered ? 0 : 1;
}
