/* As much of Criterion as the tests of the core use, for runner.c. Criterion takes far longer to
 * start than most tests take to run, and a sweep starts a test some hundred thousand times.
 */
#ifndef FLOTILLA_TESTS_SWEEP_CRITERION_CRITERION_H
#define FLOTILLA_TESTS_SWEEP_CRITERION_CRITERION_H

#include <math.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct runner_test {
    const char *suite, *name; /* no name: what all tests of the suite share */
    void (*run)(void), (*init)(void), (*fini)(void);
    int timeout, exit_code, signal; /* not heeded: a test that must die is left out of a sweep */
    struct runner_test *next;
};

void runner_add(struct runner_test *test);

#define RUNNER_ADD(function, ...)                             \
    __attribute__((constructor)) static void function(void) { \
        static struct runner_test test_ = {__VA_ARGS__};      \
        runner_add(&test_);                                   \
    }
#define TestSuite(suite, ...) RUNNER_ADD(add_##suite, #suite, __VA_ARGS__)
#define Test(suite, name, ...)                                                         \
    static void run_##suite##_##name(void);                                            \
    RUNNER_ADD(add_##suite##_##name, #suite, #name, run_##suite##_##name, __VA_ARGS__) \
    static void run_##suite##_##name(void)

#define cr_assert(holds, ...) ((holds) ? (void)0 : _Exit(1))
#define cr_assert_eq(a, b, ...) cr_assert((a) == (b))
#define cr_assert_neq(a, b, ...) cr_assert((a) != (b))
#define cr_assert_lt(a, b, ...) cr_assert((a) < (b))
#define cr_assert_leq(a, b, ...) cr_assert((a) <= (b))
#define cr_assert_gt(a, b, ...) cr_assert((a) > (b))
#define cr_assert_geq(a, b, ...) cr_assert((a) >= (b))
#define cr_assert_not(a, ...) cr_assert(!(a))
#define cr_assert_null(a, ...) cr_assert(!(a))
#define cr_assert_not_null(a, ...) cr_assert(a)
#define cr_assert_str_eq(a, b, ...) cr_assert(strcmp(a, b) == 0)
#define cr_assert_str_neq(a, b, ...) cr_assert(strcmp(a, b) != 0)
#define cr_assert_str_empty(a, ...) cr_assert(!*(a))
#define cr_assert_float_eq(a, b, error, ...) cr_assert(fabs((a) - (b)) <= (error))
#define cr_assert_arr_eq(a, b, size, ...) cr_assert(memcmp(a, b, size) == 0)
#define cr_assert_fail(...) _Exit(1)
#define cr_expect cr_assert
#define cr_expect_eq cr_assert_eq
#define cr_expect_neq cr_assert_neq
#define cr_expect_lt cr_assert_lt
#define cr_expect_leq cr_assert_leq
#define cr_expect_gt cr_assert_gt
#define cr_expect_geq cr_assert_geq
#define cr_expect_not cr_assert_not
#define cr_expect_null cr_assert_null
#define cr_expect_not_null cr_assert_not_null
#define cr_expect_str_eq cr_assert_str_eq
#define cr_expect_arr_eq cr_assert_arr_eq
#define cr_expect_fail cr_assert_fail
#define cr_skip_test(...) _Exit(0)
#define cr_log_info(...) ((void)0)

#endif
