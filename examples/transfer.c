/* Moves an amount from one account to another, if the first has so much.
 *
 *   [FLOTILLA_CERTS_DIR=DIRECTORY] transfer ADDRESS FROM TO AMOUNT */
#include <flotilla.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct transfer {
    const char *from, *to;
    int64_t amount;
    bool covered, bad_balance;
};

/* True only for a number as the store writes it: not for "2.5", "250,000" or one beyond 64 bits. */
static bool parse_number(struct flotilla_bytes text, int64_t *ret_number) {
    char written[24];
    *ret_number = strtoll(text.data, NULL, 10);
    snprintf(written, sizeof(written), "%" PRId64, *ret_number);
    return strlen(written) == text.len && memcmp(written, text.data, text.len) == 0;
}

/* May run several times: it has no effects but on the transaction and its result. */
static enum flotilla_code move(struct flotilla_txn *txn, void *ctx) {
    struct transfer *transfer = ctx;
    struct flotilla_row from = {.key = flotilla_text(transfer->from)};
    enum flotilla_code code = flotilla_txn_get_for_update(txn, &from, 1);
    if (code != FLOTILLA_OK) return code;
    int64_t balance = 0;
    transfer->bad_balance = from.found && !parse_number(from.value, &balance);
    if (transfer->bad_balance) return FLOTILLA_INVALID;
    transfer->covered = balance >= transfer->amount;
    if (!transfer->covered) return FLOTILLA_OK;
    char rest[24];
    snprintf(rest, sizeof(rest), "%" PRId64, balance - transfer->amount);
    code = flotilla_txn_put(txn, from.key, flotilla_text(rest));
    if (code != FLOTILLA_OK) return code;
    return flotilla_txn_add(txn, flotilla_text(transfer->to), transfer->amount, NULL);
}

int main(int argc, char **argv) {
    int64_t amount = 0;
    if (argc != 5 || !parse_number(flotilla_text(argv[4]), &amount) || amount <= 0) {
        fprintf(stderr, "usage: transfer HOST:PORT FROM TO AMOUNT\n"
                        "AMOUNT is a whole number above 0, in digits alone: 250000\n");
        return 2;
    }
    const struct flotilla_config config = {.size = sizeof(config),
                                           .addresses = argv[1],
                                           .certs_dir = getenv("FLOTILLA_CERTS_DIR"),
                                           .spread = true};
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
    else if (code == FLOTILLA_UNKNOWN)
        fprintf(stderr,
                "unknown: %s\nBefore you run it again, settle it with\n"
                "flotilla txn --request-id %s --settle\n",
                report->text, (const char *)report->request_id.data);
    else
        fprintf(stderr, "not moved: %s\n",
                transfer.bad_balance ? "the balance is not a number" : report->text);
    flotilla_close(db);
    return code == FLOTILLA_OK && transfer.covered ? 0 : 1;
}
