/* The traces of unfinished imports keep their accounts, whatever is drawn. */
#include "layers/ledger/rows/imports.h"

#include <criterion/criterion.h>

#include "base/prng.h"

#define IDS (LEDGER_TRACE_ACCOUNTS_MAX + 1)

static uint32_t numbers[IDS];
static struct slice ids[IDS];

static struct ledger_import_trace trace_of(struct arena *arena, uint32_t first, uint32_t count) {
    for (uint32_t i = 0; i < IDS; i++) {
        numbers[i] = i;
        ids[i] = slice_make(&numbers[i], sizeof(*numbers));
    }
    return (struct ledger_import_trace){
        first, .count = 1, .accounts = ledger_import_trace_accounts(arena, ids + first, count)};
}

Test(ledger_imports, a_stored_trace_names_just_its_accounts) {
    struct prng prng;
    prng_init(&prng, 114);
    for (int round = 0; round < 50; round++) {
        struct arena arena = {0};
        const uint32_t first = (uint32_t)prng_below(&prng, 100);
        const uint32_t count = 1 + (uint32_t)prng_below(&prng, 100);
        const struct ledger_imports given = {7, 1, {trace_of(&arena, first, count)}};
        const struct slice bytes = ledger_imports_encode(&arena, &given);
        struct ledger_imports read;
        cr_assert(!ledger_imports_decode(slice_make(bytes.data, bytes.len - 1), &read));
        cr_assert(ledger_imports_decode(bytes, &read) && read.draft == 7);
        for (uint32_t i = 0; i < 200; i++) {
            const bool is_named = i >= first && i < first + count;
            const struct ledger_import_trace other = trace_of(&arena, i, 1);
            cr_assert((ledger_imports_naming(&read, ids[i]) != NULL) == is_named);
            cr_assert((ledger_imports_obstacle(&read, &other) != NULL) == is_named);
        }
        arena_done(&arena);
    }
}

Test(ledger_imports, traces_are_bounded) {
    struct arena arena = {0};
    struct ledger_imports imports = {1, 1, {trace_of(&arena, 0, IDS)}};
    cr_assert(ledger_imports_naming(&imports, SLICE_LITERAL("any other account")));
    for (imports.count = 0; imports.count < LEDGER_TRACES_MAX; imports.count++) {
        imports.traces[imports.count] = trace_of(&arena, imports.count, 1);
        cr_assert(!ledger_imports_obstacle(&imports, &imports.traces[imports.count]));
    }
    const struct ledger_import_trace more = trace_of(&arena, LEDGER_TRACES_MAX, 1);
    cr_assert(ledger_imports_obstacle(&imports, &more));
    arena_done(&arena);
}
