/* Most accounts of a ledger have the same terms. So a table keeps each ledger's usual terms, found
 * by a majority vote (Boyer and Moore, 1991), and another keeps the exceptions. A newcomer takes
 * the slot that its hash names. */
#include "layers/ledger/calls/memory.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "storage/mvcc.h"

#define LEDGER_SLOTS 1024U
/* For the accounts whose terms differ from their ledger's usual ones. */
#define EXCEPTION_SLOTS 8192U
#define VOTES_MAX 16U
/* A wrong guess costs a write in vain, and a right one saves a read. */
#define CREDIT_MAX 64U
#define WRONG_GUESS_COST 8U
#define TIME_FRESH_US UINT64_C(10000000)

struct usual {
    uint64_t hash; /* of the ledger's name */
    struct ledger_terms terms;
    uint32_t votes, credit;
};

struct exception {
    uint64_t hash; /* of the ledger's name and the account's id */
    struct ledger_terms terms;
};

struct tables {
    struct usual usual[LEDGER_SLOTS];
    struct exception exceptions[EXCEPTION_SLOTS];
    uint64_t entries[LEDGER_SLOTS]; /* hashes of names that are in the catalog */
};

struct ledger_memory {
    struct prng prng;
    uint64_t issued_ts, asked_us;
    struct tables *tables; /* NULL until terms or an entry are noted */
};

struct ledger_memory *ledger_memory_new(uint64_t seed) {
    struct ledger_memory *memory = MEMORY_NEW(struct ledger_memory);
    prng_init(&memory->prng, seed);
    return memory;
}

void ledger_memory_free(struct ledger_memory *memory) {
    if (!memory) return;
    memory_free(memory->tables);
    memory_free(memory);
}

struct slice ledger_memory_draw_id(struct ledger_memory *memory, struct arena *arena) {
    uint64_t words[LEDGER_REQUEST_ID_BYTES / sizeof(uint64_t)];
    words[0] = prng_next(&memory->prng);
    words[1] = prng_next(&memory->prng);
    return arena_copy(arena, slice_make(words, sizeof(words)));
}

/* ---- the oracle's time ---- */

void ledger_memory_note_time(struct ledger_memory *memory, uint64_t ts, uint64_t asked_us) {
    if (ts <= memory->issued_ts) return;
    memory->issued_ts = ts;
    memory->asked_us = asked_us;
}

uint64_t ledger_memory_issued_ts(const struct ledger_memory *memory) {
    return memory->issued_ts;
}

uint64_t ledger_memory_now_ms(const struct ledger_memory *memory, uint64_t now_us) {
    const uint64_t since_us = now_us - memory->asked_us;
    if (memory->issued_ts == 0 || since_us > TIME_FRESH_US) return 0;
    return (memory->issued_ts >> MVCC_TS_COUNTER_BITS) + since_us / 1000 + 1;
}

/* ---- catalog entries ---- */

void ledger_memory_note_entry(struct ledger_memory *memory, struct slice ledger) {
    if (!memory->tables) memory->tables = MEMORY_NEW(struct tables);
    const uint64_t hash = checksum64(ledger);
    memory->tables->entries[hash % LEDGER_SLOTS] = hash;
}

bool ledger_memory_has_entry(const struct ledger_memory *memory, struct slice ledger) {
    const uint64_t hash = checksum64(ledger);
    return memory->tables && memory->tables->entries[hash % LEDGER_SLOTS] == hash;
}

/* ---- terms ---- */

bool ledger_memory_guess(const struct ledger_memory *memory, struct slice ledger,
                         struct slice account, struct ledger_terms *ret_terms) {
    if (!memory->tables) return false;
    const uint64_t ledger_hash = checksum64(ledger);
    const uint64_t hash = checksum64_seeded(account, ledger_hash);
    const struct usual *usual = &memory->tables->usual[ledger_hash % LEDGER_SLOTS];
    const struct exception *exception = &memory->tables->exceptions[hash % EXCEPTION_SLOTS];
    if (usual->hash != ledger_hash || usual->credit == 0) return false;
    *ret_terms = exception->hash == hash ? exception->terms : usual->terms;
    return true;
}

uint64_t ledger_memory_usual_copy(const struct ledger_memory *memory, struct slice ledger) {
    if (!memory->tables) return 0;
    const uint64_t hash = checksum64(ledger);
    const struct usual *usual = &memory->tables->usual[hash % LEDGER_SLOTS];
    return usual->hash == hash ? usual->terms.copy : 0;
}

void ledger_memory_forget(struct ledger_memory *memory, struct slice ledger) {
    if (!memory->tables) return;
    const uint64_t hash = checksum64(ledger);
    struct usual *usual = &memory->tables->usual[hash % LEDGER_SLOTS];
    if (usual->hash == hash) *usual = (struct usual){0};
}

void ledger_memory_note_terms(struct ledger_memory *memory, struct slice ledger,
                              struct slice account, const struct ledger_terms *terms) {
    if (!memory->tables) memory->tables = MEMORY_NEW(struct tables);
    const uint64_t ledger_hash = checksum64(ledger);
    const uint64_t hash = checksum64_seeded(account, ledger_hash);
    struct usual *usual = &memory->tables->usual[ledger_hash % LEDGER_SLOTS];
    struct exception *exception = &memory->tables->exceptions[hash % EXCEPTION_SLOTS];
    if (usual->hash != ledger_hash) *usual = (struct usual){.hash = ledger_hash, .terms = *terms};
    const bool is_known = exception->hash == hash;
    const bool is_usual = ledger_terms_equal(terms, &usual->terms);
    if (is_known ? ledger_terms_equal(terms, &exception->terms) : is_usual)
        usual->credit = (uint32_t)min_u64(usual->credit + 1, CREDIT_MAX);
    else
        usual->credit -= (uint32_t)min_u64(usual->credit, WRONG_GUESS_COST);
    /* A known exception does not vote, or one hot account would outvote all others. */
    if (is_known || !is_usual) *exception = (struct exception){hash, *terms};
    if (is_known) return;
    if (is_usual)
        usual->votes = (uint32_t)min_u64(usual->votes + 1, VOTES_MAX);
    else if (usual->votes > 0)
        usual->votes--;
    else
        usual->terms = *terms;
}
