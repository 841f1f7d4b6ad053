#include "txn/pins.h"

#include "base/containers/list.h"
#include "base/memory.h"
#include "txn/evaluation.h"
#include "txn/journal/account.h"
#include "txn/journal/entry.h"

enum source {
    FROM_CACHE,
    FROM_OWN_WANT, /* which leaves the row in the view, and not here */
    FROM_OWN_HEAD, /* it is the counter of an account */
    FROM_CHILD,    /* it is the parent of one */
};

struct txn_pin {
    struct bytesmap_node node;
    struct txn_account_row row;
    enum source source;
    struct txn_pin *parent; /* FROM_OWN_HEAD: it is read along; may be NULL */
    uint64_t head_ts;       /* FROM_OWN_HEAD */
};

struct txn_pins {
    struct txn_cache *cache;
    uint32_t generation;
    uint64_t next_ts;
    struct arena arena;
    struct bytesmap by_key;
};

struct txn_pins *txn_pins_new(struct txn_cache *cache, uint32_t generation, uint64_t next_ts) {
    struct txn_pins *pins = MEMORY_NEW(struct txn_pins);
    *pins = (struct txn_pins){.cache = cache, .generation = generation, .next_ts = next_ts};
    arena_init(&pins->arena, TXN_KEY_BYTES_MAX);
    return pins;
}

void txn_pins_free(struct txn_pins *pins) {
    if (!pins) return;
    bytesmap_done(&pins->by_key);
    arena_done(&pins->arena);
    memory_free(pins);
}

/* ---- planning ---- */

static struct txn_pin *find(const struct txn_pins *pins, struct slice key) {
    struct bytesmap_node *node = bytesmap_get(&pins->by_key, key);
    return node ? CONTAINER_OF(node, struct txn_pin, node) : NULL;
}

static struct txn_account_row look_up(const struct txn_pins *pins, struct slice user_key) {
    const struct txn_cache_key key = {user_key, bytesmap_hash(user_key), pins->generation};
    struct txn_account_row row = {0};
    row.is_known = txn_cache_get(pins->cache, key, &row.cached);
    return row;
}

static bool plan_key(struct txn_pins *pins, struct txn_want *want, bool is_first) {
    if (find(pins, want->key)) return false;
    struct txn_account_row row = look_up(pins, want->key);
    if (row.is_known && !is_first) return false;
    row.key = arena_copy(&pins->arena, want->key);
    want->pin = arena_alloc(&pins->arena, sizeof(*want->pin));
    *want->pin = (struct txn_pin){.row = row, .source = row.is_known ? FROM_CACHE : FROM_OWN_WANT};
    bytesmap_put(&pins->by_key, &want->pin->node, row.key);
    return !row.is_known;
}

/* The want of a head follows those of its counter and of the guards. */
static bool plan_head(struct txn_pins *pins, const struct txn_span *span, struct txn_want *want) {
    struct txn_pin *counter = find(pins, want->key);
    if (!counter) return !look_up(pins, want->key).cached.head_is_clear;
    if (counter->source == FROM_OWN_HEAD || counter->row.cached.head_is_clear) return false;
    if (counter->source != FROM_OWN_WANT || want->key.len > TXN_CACHE_KEY_BYTES_MAX ||
        txn_journal_is_cut(span->end, want->key, pins->next_ts))
        return true;
    want->pin = counter;
    counter->source = FROM_OWN_HEAD;
    counter->head_ts = pins->next_ts;
    struct txn_pin *parent = find(pins, txn_account_parent(want->key));
    if (parent && parent->source == FROM_OWN_WANT) {
        parent->source = FROM_CHILD;
        counter->parent = parent;
    }
    return true;
}

bool txn_pins_plan(struct txn_pins *pins, const struct txn_span *span, struct txn_want *want,
                   bool is_first) {
    if (want->kind == TXN_WANT_NEWEST) return plan_key(pins, want, is_first);
    return want->kind != TXN_WANT_HEAD || plan_head(pins, span, want);
}

/* ---- reading ---- */

static enum status read_if_unknown(struct storage_engine *view, const struct txn_account_row *row) {
    if (!row || row->is_known) return STATUS_OK;
    return txn_want_read(view, &(struct txn_want){.kind = TXN_WANT_NEWEST, .key = row->key});
}

enum status txn_pins_read(struct storage_engine *engine, struct storage_engine *view,
                          const struct txn_want *want) {
    struct txn_pin *pin = want->pin;
    if (!pin || pin->source == FROM_OWN_WANT) return txn_want_read(view, want);
    if (want->kind == TXN_WANT_NEWEST) return STATUS_OK; /* the want of a head reads it */
    const struct mvcc_reader reader = {.engine = engine};
    struct txn_account_row *parent = pin->parent ? &pin->parent->row : NULL;
    enum status status = txn_account_read(&reader, parent, &pin->row, pin->head_ts);
    if (status == STATUS_OK) status = read_if_unknown(view, parent);
    if (status == STATUS_OK) status = read_if_unknown(view, &pin->row);
    if (status != STATUS_OK || (pin->row.is_known && pin->row.cached.head_is_clear)) return status;
    return txn_want_read(view, want);
}

void txn_pins_hand_over(const struct txn_pins *pins, struct txn_apply *apply,
                        const struct txn_span *span, const struct txn_command *command) {
    struct txn_overlay *overlay = &apply->overlay;
    ASSERT_CMP(span->generation, ==, pins->generation);
    overlay->span = span;
    overlay->command_ts = command->commit_ts;
    for (struct bytesmap_node *node = bytesmap_next(&pins->by_key, NULL); node;
         node = bytesmap_next(&pins->by_key, node)) {
        const struct txn_pin *pin = CONTAINER_OF(node, struct txn_pin, node);
        if (!pin->row.is_known) continue;
        struct txn_overlay_key *key = txn_overlay_key(overlay, node->key);
        if (key->known) continue;
        if (pin->source == FROM_CACHE)
            txn_overlay_take_hit(overlay, key, &pin->row.cached);
        else
            txn_overlay_take_read(overlay, key, &pin->row.cached);
    }
    overlay->span = NULL;
}
