/* A client that is linked against a released libflotilla. It moves one unit at a time between two
 * accounts in different ranges, by turns in an interactive transaction and in one write, until
 * SIGINT. Any answer but OK, and any wrong balance, ends it with exit code 1.
 *
 *     transfers router|placement ADDRESSES COUNTER-KEY
 *
 * After each transfer it prints how many it has made. */
#include <flotilla.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <threads.h>

#define DEBITED "account/debited"
#define CREDITED "zone/credited"
#define TIMEOUT_MS 60000u
#define PAUSE_NS 100000000

static volatile sig_atomic_t stopping;

static void stop(int number) {
    stopping = number;
}

static int64_t number_of(const struct flotilla_row *row) {
    return row->found ? strtoll(row->value.data, NULL, 10) : 0;
}

static enum flotilla_code put_number(struct flotilla_txn *txn, const char *key, int64_t number) {
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRId64, number); /* it fits */
    return flotilla_txn_put(txn, flotilla_text(key), flotilla_text(text));
}

static enum flotilla_code transfer_in_transaction(struct flotilla_txn *txn, void *counter) {
    struct flotilla_row rows[] = {{.key = flotilla_text(DEBITED)},
                                  {.key = flotilla_text(CREDITED)}};
    enum flotilla_code code = flotilla_txn_get_for_update(txn, rows, 2);
    if (code != FLOTILLA_OK) return code;
    int64_t debited = number_of(&rows[0]), credited = number_of(&rows[1]);
    code = put_number(txn, DEBITED, debited - 1);
    if (code == FLOTILLA_OK) code = put_number(txn, CREDITED, credited + 1);
    if (code == FLOTILLA_OK) code = flotilla_txn_add(txn, flotilla_text(counter), 1, NULL);
    return code;
}

static enum flotilla_code transfer_in_write(struct flotilla *db, const char *counter) {
    const struct flotilla_write_options options = {.size = sizeof(options),
                                                   .timeout_ms = TIMEOUT_MS};
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_add(command, flotilla_text(DEBITED), -1, NULL);
    flotilla_command_add(command, flotilla_text(CREDITED), 1, NULL);
    flotilla_command_add(command, flotilla_text(counter), 1, NULL);
    enum flotilla_code code = flotilla_write(db, command, &options);
    flotilla_command_free(command);
    return code;
}

struct audit {
    const char *counter;
    int64_t balance, count;
};

static enum flotilla_code read_audit(struct flotilla_txn *txn, void *ctx) {
    struct audit *audit = ctx;
    struct flotilla_row rows[] = {{.key = flotilla_text(DEBITED)},
                                  {.key = flotilla_text(CREDITED)},
                                  {.key = flotilla_text(audit->counter)}};
    enum flotilla_code code = flotilla_txn_get(txn, rows, 3);
    if (code != FLOTILLA_OK) return code;
    audit->balance = number_of(&rows[0]) + number_of(&rows[1]);
    audit->count = number_of(&rows[2]);
    return FLOTILLA_OK;
}

/* Makes transfer number `count`, and reads the books. False: the reason was printed. */
static bool transfer(struct flotilla *db, char *counter, int64_t count) {
    struct flotilla_txn_options options = {.size = sizeof(options), .timeout_ms = TIMEOUT_MS};
    struct audit audit = {.counter = counter};
    enum flotilla_code code = count % 2
                                  ? flotilla_run(db, &options, transfer_in_transaction, counter)
                                  : transfer_in_write(db, counter);
    options.read_only = true;
    if (code == FLOTILLA_OK) code = flotilla_run(db, &options, read_audit, &audit);
    if (code == FLOTILLA_OK && audit.balance == 0 && audit.count == count) return true;
    (void)fprintf(stderr,
                  "transfer %" PRId64 ": code %d, balance %" PRId64 ", counted %" PRId64 ": %s\n",
                  count, (int)code, audit.balance, audit.count, flotilla_last(db)->text);
    return false;
}

int main(int argument_count, char **arguments) {
    if (argument_count != 4 || signal(SIGINT, stop) == SIG_ERR) return 2;
    struct flotilla_config config = {.size = sizeof(config)};
    char error[FLOTILLA_ERROR_BYTES];
    if (strcmp(arguments[1], "placement") == 0)
        config.placement = arguments[2];
    else
        config.addresses = arguments[2];
    struct flotilla *db = flotilla_connect(&config, error);
    bool good = db != NULL;
    if (!good) (void)fprintf(stderr, "%s\n", error);
    for (int64_t count = 1; good && !stopping; count++) {
        good = transfer(db, arguments[3], count) && printf("%" PRId64 "\n", count) > 0 &&
               fflush(stdout) == 0;
        (void)thrd_sleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL); /* a signal may end it */
    }
    flotilla_close(db);
    return good ? 0 : 1;
}
