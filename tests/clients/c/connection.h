/* A suite's connection to the cluster of calls.c. */
#ifndef FLOTILLA_TESTS_CLIENTS_C_CONNECTION_H
#define FLOTILLA_TESTS_CLIENTS_C_CONNECTION_H

#include <criterion/criterion.h>
#include <flotilla.h>
#include <stdlib.h>

#define T flotilla_text
#define EXPECT(call, code) cr_assert_eq(call, code, "%s", flotilla_last(db)->text)
#define OK(call) EXPECT(call, FLOTILLA_OK)

static struct flotilla *db;

static void set_up(void) {
    const struct flotilla_config config = {.size = sizeof(config),
                                           .addresses = getenv("LIBRARY_ROUTER"),
                                           .placement = getenv("LIBRARY_PLACEMENT"),
                                           .certs_dir = getenv("FLOTILLA_CERTS_DIR")};
    char error[FLOTILLA_ERROR_BYTES];
    db = flotilla_connect(&config, error);
    cr_assert(db, "%s", error);
}

static void tear_down(void) {
    flotilla_close(db);
}

#endif
