/* libflotilla as tests/clients/README.md describes a writer. */
#include <flotilla.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define PREFIX "C/"
#define COUNT flotilla_text("C-count")
#define TXN_TIMEOUT_MS 15000

static const char *name_of(enum flotilla_code code) {
    if (code == FLOTILLA_OK) return "done";
    if (code == FLOTILLA_UNKNOWN) return "Unknown";
    if (code == FLOTILLA_INVALID) return "Invalid";
    if (code == FLOTILLA_DENIED) return "Denied";
    return code == FLOTILLA_REFUSED ? "Refused" : "Unavailable";
}

static bool print_event(void *ctx, const struct flotilla_event *event) {
    const size_t skipped = sizeof(PREFIX) - 1;
    printf("event %.*s\n", (int)(event->key.len - skipped),
           (const char *)event->key.data + skipped);
    return true;
}

static void *report(void *options) {
    struct flotilla *db = flotilla_open(getenv("FLOTILLA_ROUTER"));
    const struct flotilla_interval own = {.start = flotilla_text(PREFIX), .prefix = true};
    enum flotilla_code code = flotilla_watch(db, &own, options, print_event, NULL);
    printf("watch-ended %s %s\n", name_of(code), flotilla_last(db)->text);
    flotilla_close(db);
    return NULL;
}

static enum flotilla_code steps(struct flotilla_txn *txn, void *key) {
    struct flotilla_row count = {.key = COUNT};
    enum flotilla_code code = flotilla_txn_get(txn, &count, 1);
    if (code != FLOTILLA_OK) return code;
    code = flotilla_txn_insert(txn, flotilla_text(key), flotilla_text("x"));
    if (code != FLOTILLA_OK) return code;
    return flotilla_txn_add(txn, COUNT, 1, NULL);
}

static enum flotilla_code book(struct flotilla *db, unsigned number) {
    const struct flotilla_txn_options options = {sizeof(options), .timeout_ms = TXN_TIMEOUT_MS};
    char key[32];
    (void)snprintf(key, sizeof(key), PREFIX "%u", number); /* it fits */
    if (number % 3 == 0) return flotilla_run(db, &options, steps, key);
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_insert(command, flotilla_text(key), flotilla_text("x"));
    flotilla_command_add(command, COUNT, 1, NULL);
    enum flotilla_code code = flotilla_write(db, command, NULL);
    flotilla_command_free(command);
    return code;
}

int main(int argument_count, char **arguments) {
    static struct flotilla_watch_options watching = {.size = sizeof(watching)};
    pthread_t watcher;
    if (argument_count != 2 || setvbuf(stdout, NULL, _IOLBF, 0) != 0) return 2;
    struct flotilla *db = flotilla_open(getenv("FLOTILLA_ROUTER"));
    if (!db || flotilla_put(db, COUNT, flotilla_text("0"), NULL) != FLOTILLA_OK) return 1;
    watching.after = flotilla_last(db)->version;
    if (pthread_create(&watcher, NULL, report, &watching) != 0) return 1;
    for (unsigned number = 0;; number++) {
        enum flotilla_code code = book(db, number);
        printf("%s %u %s\n", name_of(code), number, flotilla_last(db)->text);
        usleep((useconds_t)(strtod(arguments[1], NULL) * 1e6));
    }
}
