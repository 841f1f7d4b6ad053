/* A reader that is linked against a released libflotilla, and uses the router in it. So it recovers
 * the transactions whose locks it meets. It reads two keys that are only written together, and
 * prints their value each time. Different values, and any answer but OK, end it with exit code 1.
 *
 *     twins PLACEMENT-ADDRESSES KEY KEY */
#include <flotilla.h>
#include <stdio.h>
#include <string.h>
#include <threads.h>

#define TIMEOUT_MS 60000U
#define PAUSE_NS 20000000

static enum flotilla_code compare(struct flotilla_txn *txn, void *ctx) {
    char *const *keys = ctx;
    struct flotilla_row rows[] = {{.key = flotilla_text(keys[0])}, {.key = flotilla_text(keys[1])}};
    enum flotilla_code code = flotilla_txn_get(txn, rows, 2);
    if (code != FLOTILLA_OK) return code;
    const char *first = rows[0].found ? rows[0].value.data : "0";
    const char *second = rows[1].found ? rows[1].value.data : "0";
    bool printed = printf("%s %s\n", first, second) > 0 && fflush(stdout) == 0;
    return printed && strcmp(first, second) == 0 ? FLOTILLA_OK : FLOTILLA_INVALID;
}

int main(int argument_count, char **arguments) {
    if (argument_count != 4) return 2;
    const struct flotilla_config config = {.size = sizeof(config), .placement = arguments[1]};
    const struct flotilla_txn_options options = {
        .size = sizeof(options), .timeout_ms = TIMEOUT_MS, .read_only = true};
    char error[FLOTILLA_ERROR_BYTES];
    struct flotilla *db = flotilla_connect(&config, error);
    while (db && flotilla_run(db, &options, compare, arguments + 2) == FLOTILLA_OK)
        (void)thrd_sleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL); /* any length will do */
    (void)fprintf(stderr, "%s\n", db ? flotilla_last(db)->text : error);
    flotilla_close(db);
    return 1;
}
