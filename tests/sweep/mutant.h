/* The switches that schemata.py puts into a copy of the code. Any thread may pass one.
 *
 * The variable MUTANT of the environment names the mutant that is on. Without it none is, and each
 * that would have changed something is told once on standard output ("weak mutation": Howden,
 * 1982).
 */
#ifndef FLOTILLA_TESTS_SWEEP_MUTANT_H
#define FLOTILLA_TESTS_SWEEP_MUTANT_H

_Bool mutant_is_off(const char *id);

#define MUTANT_ON(id)                                              \
    ({                                                             \
        static _Bool off_;                                         \
        __builtin_expect(!off_, 0) && !(off_ = mutant_is_off(id)); \
    })

#define MUTANT_FORCED(id, condition, value) \
    ((!!(condition) == (value) || MUTANT_ON(id)) ? (value) : !(value))

#define MUTANT_BOUNDARY(id, left, op, right)                     \
    ({                                                           \
        __auto_type left_ = (left) + 0;                          \
        __auto_type right_ = (right) + 0;                        \
        (left_ op right_) != (left_ == right_ && MUTANT_ON(id)); \
    })

#define MUTANT_DROPPED(id, ...)          \
    do {                                 \
        if (!MUTANT_ON(id)) __VA_ARGS__; \
    } while (0)

#endif
