#include "layers/ledger/check/facts.h"

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/prng.h"

#define BUCKETS 65536U

__extension__ typedef unsigned __int128 hash128 __attribute__((aligned(8)));

struct bucket {
    hash128 sum;
    uint64_t facts;
    bool is_kept; /* in the second pass */
};

struct kept {
    struct bytesmap_node node; /* by the fact's bytes */
    struct list_node link;
    struct ledger_fact fact;
    txn_amount weight;
};

struct ledger_facts {
    uint64_t seeds[2];
    bool is_narrowed;
    struct buf bytes; /* of the fact at hand */
    struct arena arena;
    struct bytesmap by_bytes;
    struct list_node kept;
    struct bucket buckets[BUCKETS];
};

struct ledger_facts *ledger_facts_new(uint64_t seed) {
    struct ledger_facts *facts = MEMORY_NEW(struct ledger_facts);
    struct prng prng;
    prng_init(&prng, seed);
    facts->seeds[0] = prng_next(&prng);
    facts->seeds[1] = prng_next(&prng);
    list_init(&facts->kept);
    return facts;
}

void ledger_facts_free(struct ledger_facts *facts) {
    bytesmap_done(&facts->by_bytes);
    arena_done(&facts->arena);
    buf_done(&facts->bytes);
    memory_free(facts);
}

static void encode_fact(struct buf *out, const struct ledger_fact *fact) {
    encode_u8(out, (uint8_t)fact->row);
    encode_bytes(out, fact->account);
    encode_bytes(out, fact->transfer);
    encode_bytes(out, fact->other);
    encode_u8(out, (uint8_t)fact->kind);
    encode_u64(out, fact->version);
    txn_amount_encode(out, fact->amount);
    txn_amount_encode(out, fact->held);
}

static struct kept *keep(struct ledger_facts *facts, const struct ledger_fact *fact) {
    const struct slice bytes = slice_from_buf(&facts->bytes);
    struct bytesmap_node *node = bytesmap_get(&facts->by_bytes, bytes);
    if (node) return CONTAINER_OF(node, struct kept, node);
    struct kept *kept = arena_alloc(&facts->arena, sizeof(*kept));
    *kept = (struct kept){.fact = *fact};
    kept->fact.account = arena_copy(&facts->arena, fact->account);
    kept->fact.transfer = arena_copy(&facts->arena, fact->transfer);
    kept->fact.other = arena_copy(&facts->arena, fact->other);
    bytesmap_put(&facts->by_bytes, &kept->node, arena_copy(&facts->arena, bytes));
    list_push_back(&facts->kept, &kept->link);
    return kept;
}

void ledger_facts_add(struct ledger_facts *facts, const struct ledger_fact *fact,
                      txn_amount weight) {
    buf_clear(&facts->bytes);
    encode_fact(&facts->bytes, fact);
    const uint64_t high = checksum64_seeded(slice_from_buf(&facts->bytes), facts->seeds[0]);
    const uint64_t low = checksum64_seeded(slice_from_buf(&facts->bytes), facts->seeds[1]);
    struct bucket *bucket = &facts->buckets[high % BUCKETS];
    if (!facts->is_narrowed) {
        /* The hash is odd, so no weight but 0 makes the product 0. */
        bucket->sum += ((hash128)high << 64 | low | 1) * (hash128)weight;
        bucket->facts++;
    } else if (bucket->is_kept) {
        struct kept *kept = keep(facts, fact);
        kept->weight = ledger_wrapping_add(kept->weight, weight);
    }
}

enum ledger_facts_verdict ledger_facts_narrow(struct ledger_facts *facts, uint64_t facts_max) {
    uint64_t chosen = 0;
    facts->is_narrowed = true;
    for (struct bucket *bucket = facts->buckets; bucket < facts->buckets + BUCKETS; bucket++) {
        if (bucket->sum == 0) continue;
        if (chosen > 0 && chosen + bucket->facts > facts_max) return LEDGER_FACTS_KEEPS_SOME;
        chosen += bucket->facts;
        bucket->is_kept = true;
    }
    return chosen > 0 ? LEDGER_FACTS_KEEPS_ALL : LEDGER_FACTS_CANCEL;
}

void ledger_facts_each_unmatched(const struct ledger_facts *facts, ledger_unmatched_fn *each,
                                 void *ctx) {
    LIST_FOR_EACH (link, &facts->kept) {
        const struct kept *kept = CONTAINER_OF(link, struct kept, link);
        if (kept->weight != 0) each(ctx, &kept->fact, kept->weight);
    }
}
