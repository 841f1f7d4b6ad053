/* Holds seats while a customer pays. Seats that are not bought in time go back on sale by
 * themselves, also if this program has died.
 *
 *   cc seats.c $(pkg-config --cflags --libs flotilla) -o seats
 *   [FLOTILLA_CERTS_DIR=DIRECTORY] ./seats ADDRESSES ORDER SEATS SECONDS */
#include <flotilla.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ORDER_BYTES_MAX 48

/* The same order holds its seats only once. */
static enum flotilla_code hold_seats(struct flotilla *db, const char *order, long seats,
                                     long seconds, int64_t *ret_hold) {
    const struct flotilla_bounds none_oversold = {.minimum = 0, .maximum = INT64_MAX};
    const struct flotilla_write_options options = {.size = sizeof(options),
                                                   .request_id = flotilla_text(order)};
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_add(command, flotilla_text("show/free"), -seats, &none_oversold);
    enum flotilla_code code =
        flotilla_hold_reserve(db, (uint64_t)seconds * 1000, command, &options, ret_hold);
    flotilla_command_free(command);
    return code;
}

/* The ticket exists if and only if the seats stay taken. */
static enum flotilla_code buy(struct flotilla *db, const char *order, int64_t hold) {
    char ticket[ORDER_BYTES_MAX + 16];
    (void)snprintf(ticket, sizeof(ticket), "show/ticket/%s", order); /* it fits */
    const struct flotilla_write_options options = {.size = sizeof(options),
                                                   .request_id = flotilla_text(ticket)};
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_insert(command, flotilla_text(ticket), flotilla_text("paid"));
    enum flotilla_code code = flotilla_hold_confirm(db, hold, command, &options);
    flotilla_command_free(command);
    return code;
}

static const char *sell(struct flotilla *db, const char *order, long seats, long seconds) {
    int64_t hold = 0;
    enum flotilla_code code = hold_seats(db, order, seats, seconds, &hold);
    if (flotilla_last(db)->refusal == FLOTILLA_REFUSAL_BOUND) return "sold out";
    if (flotilla_last(db)->refusal == FLOTILLA_REFUSAL_ENDED) return "too late";
    if (code != FLOTILLA_OK) return NULL;
    printf("held; press Enter within %ld s to buy\n", seconds);
    if (fflush(stdout) != 0 || getchar() != '\n') return "not bought";
    code = buy(db, order, hold);
    if (flotilla_last(db)->refusal == FLOTILLA_REFUSAL_ENDED) return "too late";
    return code == FLOTILLA_OK ? "bought" : NULL;
}

/* 0: it is no number from 1 to 999,999. */
static long parse_count(const char *text) {
    size_t digits = strspn(text, "0123456789");
    return text[digits] == 0 && digits <= 6 ? strtol(text, NULL, 10) : 0;
}

int main(int argc, char **argv) {
    if (argc != 5 || argv[2][0] == 0 || strlen(argv[2]) > ORDER_BYTES_MAX ||
        parse_count(argv[3]) == 0 || parse_count(argv[4]) == 0) {
        fprintf(stderr, "usage: seats ADDRESSES ORDER SEATS SECONDS\n");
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
    const char *outcome = sell(db, argv[2], parse_count(argv[3]), parse_count(argv[4]));
    if (outcome)
        puts(outcome);
    else
        fprintf(stderr, "%s; run it again with the same ORDER\n", flotilla_last(db)->text);
    flotilla_close(db);
    return outcome && strcmp(outcome, "bought") == 0 ? 0 : 1;
}
