/* A client of leases and holds that is linked against a released libflotilla. Until SIGINT it keeps
 * a lease alive, and buys or returns one seat at a time. Each round also repeats requests that it
 * shares with every other such client, so they are retried through routers of both releases. At the
 * end it confirms a hold that it has kept open. Any wrong answer ends it with exit code 1.
 *
 *     buyers router|placement ADDRESSES
 *
 * After each round it prints how many it has made. */
#include <flotilla.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <threads.h>
#include <time.h>

#define TIMEOUT_MS 60000U
#define PAUSE_NS 100000000
#define LEASE_MS 10000U /* the longest that is renewed in memory */
#define HOLD_MS 3600000U
#define NAME_BYTES 64U

struct buyer {
    struct flotilla *db;
    char seats[NAME_BYTES], session[NAME_BYTES];
    int64_t lease, open_hold, shared_hold, sold;
};

static volatile sig_atomic_t stopping;

static void stop(int number) {
    stopping = number;
}

static bool holds(const struct buyer *buyer, bool condition, const char *what) {
    if (!condition) (void)fprintf(stderr, "%s: %s\n", what, flotilla_last(buyer->db)->text);
    return condition;
}

static struct flotilla_write_options options_with(const char *request_id) {
    return (struct flotilla_write_options){.size = sizeof(struct flotilla_write_options),
                                           .request_id = flotilla_text(request_id),
                                           .timeout_ms = TIMEOUT_MS};
}

static bool reserve(struct buyer *buyer, const char *key, const char *request_id, int64_t *ret) {
    const struct flotilla_write_options options = options_with(request_id);
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_add(command, flotilla_text(key), 1, NULL);
    enum flotilla_code code = flotilla_hold_reserve(buyer->db, HOLD_MS, command, &options, ret);
    flotilla_command_free(command);
    return holds(buyer, code == FLOTILLA_OK, "reserving");
}

static bool confirm(struct buyer *buyer, int64_t hold, const char *request_id) {
    const struct flotilla_write_options options = options_with(request_id);
    return holds(buyer, flotilla_hold_confirm(buyer->db, hold, NULL, &options) == FLOTILLA_OK,
                 "confirming");
}

static bool has_number(struct buyer *buyer, const char *key, int64_t number) {
    const struct flotilla_read_options options = {.size = sizeof(options),
                                                  .timeout_ms = TIMEOUT_MS};
    struct flotilla_row row;
    return holds(buyer,
                 flotilla_get(buyer->db, flotilla_text(key), &options, &row) == FLOTILLA_OK &&
                     row.found && strtoll(row.value.data, NULL, 10) == number,
                 key);
}

static bool repeat_shared(struct buyer *buyer) {
    int64_t hold = 0;
    if (!reserve(buyer, "account/shared", "shared-reserve", &hold)) return false;
    if (buyer->shared_hold == 0) buyer->shared_hold = hold;
    return holds(buyer, hold == buyer->shared_hold, "the same hold") &&
           confirm(buyer, hold, "shared-confirm") && has_number(buyer, "account/shared", 1);
}

/* A release has no request id. If its answer is lost in a restart, the retry finds the hold ended,
 * and the library cannot tell by whom. Another release must then confirm the end. */
static bool release(struct buyer *buyer, int64_t hold) {
    const time_t timed_out = time(NULL) + (time_t)(TIMEOUT_MS / 1000) - 1;
    enum flotilla_code code = flotilla_hold_release(buyer->db, hold, TIMEOUT_MS);
    if (code != FLOTILLA_UNKNOWN) return holds(buyer, code == FLOTILLA_OK, "releasing");
    while (code == FLOTILLA_UNKNOWN && time(NULL) < timed_out)
        code = flotilla_hold_release(buyer->db, hold, TIMEOUT_MS);
    bool ended = flotilla_last(buyer->db)->refusal == FLOTILLA_REFUSAL_ENDED;
    return holds(buyer, code != FLOTILLA_OK && ended, "releasing");
}

static bool trade(struct buyer *buyer, bool buys) {
    int64_t hold = 0;
    buyer->sold += buys;
    return reserve(buyer, buyer->seats, "", &hold) &&
           (buys ? confirm(buyer, hold, "") : release(buyer, hold)) &&
           has_number(buyer, buyer->seats, buyer->sold + 1);
}

static bool keep_session(struct buyer *buyer) {
    uint64_t left_ms = 0;
    struct flotilla *db = buyer->db;
    return holds(buyer, flotilla_lease_keep_alive(db, buyer->lease, TIMEOUT_MS) == FLOTILLA_OK,
                 "renewing") &&
           holds(buyer,
                 flotilla_lease_time_to_live(db, buyer->lease, TIMEOUT_MS, &left_ms) ==
                         FLOTILLA_OK &&
                     left_ms > 0,
                 "the time left") &&
           has_number(buyer, buyer->session, 1);
}

static bool begin(struct buyer *buyer) {
    const struct flotilla_write_options options = options_with("");
    struct flotilla *db = buyer->db;
    struct flotilla_command *command = flotilla_command_new();
    flotilla_command_put(command, flotilla_text(buyer->session), flotilla_text("1"));
    bool good = flotilla_lease_grant(db, LEASE_MS, TIMEOUT_MS, &buyer->lease) == FLOTILLA_OK &&
                flotilla_write_with_lease(db, buyer->lease, command, &options) == FLOTILLA_OK;
    flotilla_command_free(command);
    return holds(buyer, good, "the session") && reserve(buyer, buyer->seats, "", &buyer->open_hold);
}

static bool run(struct buyer *buyer) {
    if (!begin(buyer)) return false;
    for (int64_t round = 1; !stopping; round++) {
        if (!keep_session(buyer) || !trade(buyer, round % 2) || !repeat_shared(buyer) ||
            printf("%" PRId64 "\n", round) < 0 || fflush(stdout) != 0)
            return false;
        (void)thrd_sleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL); /* a signal may end it */
    }
    return confirm(buyer, buyer->open_hold, "") && has_number(buyer, buyer->seats, buyer->sold + 1);
}

int main(int argument_count, char **arguments) {
    if (argument_count != 3 || signal(SIGINT, stop) == SIG_ERR) return 2;
    struct flotilla_config config = {.size = sizeof(config)};
    char error[FLOTILLA_ERROR_BYTES];
    if (strcmp(arguments[1], "placement") == 0)
        config.placement = arguments[2];
    else
        config.addresses = arguments[2];
    struct buyer buyer = {.db = flotilla_connect(&config, error)};
    (void)snprintf(buyer.seats, NAME_BYTES, "account/seats-%s", arguments[1]); /* it fits */
    (void)snprintf(buyer.session, NAME_BYTES, "account/session-%s", arguments[1]);
    if (!buyer.db) (void)fprintf(stderr, "%s\n", error);
    bool good = buyer.db && run(&buyer);
    flotilla_close(buyer.db);
    return good ? 0 : 1;
}
