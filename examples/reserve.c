/* Reserves an amount of an issuer's limit, and notes for whom: both or nothing, and once, however
 * often it is run with the same ISSUER and ID.
 *
 *   cc reserve.c $(pkg-config --cflags --libs flotilla) -o reserve
 *   [FLOTILLA_CERTS_DIR=DIRECTORY] ./reserve --router|--placement ADDRESSES ISSUER ID AMOUNT */
#include <errno.h>
#include <flotilla.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LIMIT 5000000
#define NAME_BYTES_MAX 64

static enum flotilla_code reserve(struct flotilla *db, const char *issuer, const char *id,
                                  int64_t amount) {
    char exposure[256], reservation[256], number[24];
    snprintf(exposure, sizeof(exposure), "issuer/%s/exposure", issuer);
    snprintf(reservation, sizeof(reservation), "issuer/%s/reservation/%s", issuer, id);
    snprintf(number, sizeof(number), "%" PRId64, amount);

    const struct flotilla_bounds bounds = {.minimum = 0, .maximum = LIMIT};
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_add(command, flotilla_text(exposure), amount, &bounds);
    flotilla_command_insert(command, flotilla_text(reservation), flotilla_text(number));

    const struct flotilla_write_options options = {.size = sizeof(options),
                                                   .idempotency_key = flotilla_text(id),
                                                   .scope = flotilla_text(reservation),
                                                   .fingerprint = flotilla_text(number)};
    enum flotilla_code code = flotilla_write(db, command, &options);
    flotilla_command_free(command);
    return code;
}

static void tell(enum flotilla_code code, const struct flotilla_report *report) {
    if (code == FLOTILLA_OK)
        printf("reserved%s; the exposure became %" PRId64 "\n", report->replayed ? " before" : "",
               report->numbers[0]);
    else if (report->refusal == FLOTILLA_REFUSAL_BOUND)
        printf("over the limit; the exposure is %" PRId64 "\n", report->numbers[0]);
    else if (code == FLOTILLA_UNKNOWN)
        fprintf(stderr, "unknown: %s; run it again with the same ID\n", report->text);
    else if (code == FLOTILLA_REFUSED)
        fprintf(stderr, "refused: %s\n", report->text);
    else /* This says nothing about earlier runs. */
        fprintf(stderr, "not reserved by this run: %s; keep the ID for the next\n", report->text);
}

/* Digits alone, and above zero: "-5", "2.5" and "250,000" are no amounts. 0: it is none. */
static int64_t parse_amount(const char *text) {
    if (text[strspn(text, "0123456789")] != 0) return 0;
    errno = 0;
    int64_t amount = strtoll(text, NULL, 10);
    return errno == 0 ? amount : 0;
}

int main(int argc, char **argv) {
    struct flotilla_config config = {.size = sizeof(config),
                                     .certs_dir = getenv("FLOTILLA_CERTS_DIR")};
    int64_t amount = argc == 6 ? parse_amount(argv[5]) : 0;
    if (amount > 0 && strcmp(argv[1], "--router") == 0) config.addresses = argv[2];
    if (amount > 0 && strcmp(argv[1], "--placement") == 0) config.placement = argv[2];
    if (!(config.addresses || config.placement) || strlen(argv[3]) > NAME_BYTES_MAX ||
        argv[4][0] == 0 || strlen(argv[4]) > NAME_BYTES_MAX) {
        fprintf(stderr, "usage: reserve --router|--placement ADDRESSES ISSUER ID AMOUNT\n"
                        "ISSUER and ID have at most 64 bytes\n"
                        "AMOUNT is a whole number above 0, in digits alone: 250000\n");
        return 2;
    }
    char error[FLOTILLA_ERROR_BYTES];
    struct flotilla *db = flotilla_connect(&config, error);
    if (!db) {
        fprintf(stderr, "%s\n", error);
        return 2;
    }
    enum flotilla_code code = reserve(db, argv[3], argv[4], amount);
    tell(code, flotilla_last(db));
    flotilla_close(db);
    return code == FLOTILLA_OK ? 0 : 1;
}
