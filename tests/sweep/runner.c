/* PROGRAM SUITE TEST runs one unit test in this process. Exit code 0: it passed. */
#include "tests/sweep/criterion/criterion.h"

static struct runner_test *tests;

void runner_add(struct runner_test *test) {
    test->next = tests;
    tests = test;
}

int main(int argc, char **argv) {
    struct runner_test suite = {0}, test = {0};
    for (const struct runner_test *at = tests; at && argc == 3; at = at->next) {
        if (strcmp(at->suite, argv[1]) != 0) continue;
        if (!at->name) suite = *at;
        if (at->name && strcmp(at->name, argv[2]) == 0) test = *at;
    }
    if (!test.run) return 2;
    if (suite.init) suite.init();
    if (test.init) test.init();
    test.run();
    if (test.fini) test.fini();
    if (suite.fini) suite.fini();
    return 0;
}
