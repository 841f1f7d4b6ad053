#include "layers/ledger/rows/totals.h"

static int compare(const struct ledger_total *a, const struct ledger_total *b) {
    const int by_currency = slice_compare(a->currency, b->currency);
    if (by_currency != 0) return by_currency;
    if (a->decimals != b->decimals) return a->decimals - b->decimals;
    return slice_compare(a->prefix, b->prefix);
}

/* The first total that is not before `wanted`. */
static uint32_t place_of(const struct ledger_totals *totals, const struct ledger_total *wanted) {
    uint32_t low = 0, high = totals->count;
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        if (compare(&totals->items[middle], wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void insert(struct arena *arena, struct ledger_totals *totals, uint32_t place,
                   struct ledger_total total) {
    if (totals->count == totals->capacity) {
        const struct ledger_total *old = totals->items;
        totals->capacity = 2 * totals->capacity + 1;
        totals->items = ARENA_NEW_ARRAY(arena, struct ledger_total, totals->capacity);
        for (uint32_t i = 0; i < totals->count; i++)
            totals->items[i] = old[i];
    }
    for (uint32_t i = totals->count++; i > place; i--)
        totals->items[i] = totals->items[i - 1];
    total.currency = arena_copy(arena, total.currency);
    total.prefix = arena_copy(arena, total.prefix);
    totals->items[place] = total;
}

static bool add(struct ledger_total *total, const struct ledger_total *added) {
    struct ledger_total sum = *total;
    sum.accounts += added->accounts;
    if (__builtin_add_overflow(total->debits, added->debits, &sum.debits) ||
        __builtin_add_overflow(total->credits, added->credits, &sum.credits) ||
        __builtin_add_overflow(total->held, added->held, &sum.held))
        return false;
    *total = sum;
    return true;
}

bool ledger_totals_add(struct arena *arena, struct ledger_totals *totals,
                       const struct ledger_total *added, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        const uint32_t place = place_of(totals, &added[i]);
        if (place == totals->count || compare(&totals->items[place], &added[i]) != 0)
            insert(arena, totals, place, added[i]);
        else if (!add(&totals->items[place], &added[i]))
            return false;
    }
    return true;
}
