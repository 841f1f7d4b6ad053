/* `flotilla bench increment`: read-modify-write on one pair of keys, as a program does it with
 * libflotilla. Each client is a thread. */
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/memory.h"
#include "clients/c/flotilla.h"
#include "cmd/commands.h"
#include "cmd/kv/kv.h"
#include "program/common.h"
#include "program/signals.h"

#define TIMEOUT_MS 30000u

struct increment_options {
    struct common_options common;
    char *router;
    uint64_t clients, duration_s;
};

static const struct config_option increment_option_table[] = {
    {"router", CONFIG_ADDRESSES, offsetof(struct increment_options, router), "127.0.0.1:7000", "",
     0, 0, "addresses of routers or nodes, comma-separated"},
    {"clients", CONFIG_U64, offsetof(struct increment_options, clients), "8", "", 1, 256,
     "number of concurrent transactions"},
    {"duration-s", CONFIG_U64, offsetof(struct increment_options, duration_s), "10", "s", 1, 86400,
     "how long to run the load"},
    COMMON_OPTIONS(struct increment_options),
};

static const struct config_table increment_table = {
    .command = "bench increment",
    .synopsis = "Runs interactive transactions that lock increment/0 and increment/1 for update "
                "and add one to both; split the ranges at increment/1 first. Exits with 0 only if "
                "both have grown by the number of commits.",
    .examples = "  flotilla bench increment --clients 64\n",
    TABLE_OPTIONS(increment_option_table),
};

struct client {
    const char *router;
    pthread_t thread;
    uint64_t end_us; /* no further transaction begins after it */
    uint64_t committed, attempts;
    uint64_t written[2]; /* by its last transaction */
    bool failed;
};

static enum flotilla_code increment(struct flotilla_txn *txn, void *ctx) {
    struct client *client = ctx;
    const struct flotilla_bytes keys[] = {flotilla_text("increment/0"),
                                          flotilla_text("increment/1")};
    struct flotilla_row rows[] = {{.key = keys[0]}, {.key = keys[1]}};
    enum flotilla_code code = flotilla_txn_get_for_update(txn, rows, 2);
    for (int i = 0; i < 2 && code == FLOTILLA_OK; i++)
        client->written[i] = 1 + (rows[i].found ? strtoull(rows[i].value.data, NULL, 10) : 0);
    for (int i = 0; i < 2 && code == FLOTILLA_OK; i++) {
        char text[24];
        (void)snprintf(text, sizeof(text), "%" PRIu64, client->written[i]); /* it fits */
        code = flotilla_txn_put(txn, keys[i], flotilla_text(text));
    }
    return code;
}

static void *run_client(void *ctx) {
    const struct flotilla_txn_options options = {.size = sizeof(options), .timeout_ms = TIMEOUT_MS};
    struct client *client = ctx;
    struct buf error = {0};
    struct flotilla *db = security_connect(client->router, &error);
    if (!db) {
        common_complain(increment_table.command, &error);
        buf_done(&error);
        client->failed = true;
        return NULL;
    }
    do {
        client->failed = flotilla_run(db, &options, increment, client) != FLOTILLA_OK;
        client->committed += !client->failed;
        client->attempts += flotilla_last(db)->attempts;
    } while (!client->failed && clock_monotonic_us(clock_system()) < client->end_us);
    if (client->failed)
        common_complain_text(increment_table.command, "%s", flotilla_last(db)->text);
    flotilla_close(db);
    return NULL;
}

/* Returns the sums over all clients. */
static struct client run_clients(const struct increment_options *options, uint64_t end_us) {
    struct client all = {0}, *clients = memory_alloc(options->clients * sizeof(*clients));
    uint64_t started = 0;
    for (; started < options->clients; started++) {
        struct client *client = &clients[started];
        *client = (struct client){.router = options->router, .end_us = end_us};
        if (pthread_create(&client->thread, NULL, run_client, client) == 0) continue;
        common_complain_text(increment_table.command,
                             "cannot start more threads; use fewer --clients");
        all.failed = true;
        break;
    }
    for (uint64_t i = 0; i < started; i++) {
        if (pthread_join(clients[i].thread, NULL) != 0 || clients[i].failed) all.failed = true;
        all.committed += clients[i].committed;
        all.attempts += clients[i].attempts;
    }
    memory_free(clients);
    return all;
}

/* One transaction before the load and one after it tell how far the keys have come. */
static bool measure(const struct increment_options *options) {
    struct client first = {.router = options->router}, last = first;
    run_client(&first);
    if (first.failed) return false;
    uint64_t began_us = clock_monotonic_us(clock_system());
    struct client all = run_clients(options, began_us + options->duration_s * 1000000);
    uint64_t took_us = clock_monotonic_us(clock_system()) - began_us;
    run_client(&last);
    bool verified = !all.failed && !last.failed;
    for (int i = 0; i < 2; i++)
        verified = verified && last.written[i] == first.written[i] + all.committed + 1;
    cJSON *figures = json_object();
    json_add_u64(figures, "committed", all.committed);
    json_add_u64(figures, "attempts", all.attempts);
    json_add_u64(figures, "committed_per_s", all.committed * 1000000 / (took_us + 1));
    json_add_bool(figures, "verified", verified);
    common_print_json_take(figures);
    return verified;
}

static int cmd_increment(const struct command_args *args) {
    struct increment_options options = {0};
    int load = common_load(&increment_table, args, &options, &options.common);
    if (load != COMMON_GO_ON) return load;
    signals_unblock();
    bool verified =
        kv_probe_router(increment_table.command, options.router) == CMD_OK && measure(&options);
    config_free_values(&increment_table, &options);
    return verified ? CMD_OK : CMD_FAILED;
}

const struct command command_bench_increment = {
    .name = "increment",
    .help = "lock two keys for update and increment both",
    .run = cmd_increment,
    .table = &increment_table,
};
