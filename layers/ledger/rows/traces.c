#include "layers/ledger/rows/traces.h"

#include "base/assert.h"
#include "base/codec.h"
#include "layers/ledger/rows/imports.h"

#define HEAD_BYTES 18U
#define FACT_BYTES 16U
#define DROP_BYTES (16U + FACT_BYTES)
#define TORN_BIT (UINT64_C(1) << 63)

#define FIELD_BYTES_MAX \
    (HEAD_BYTES + LEDGER_DROPS_MAX * DROP_BYTES + LEDGER_LEFT_OUT_MAX * FACT_BYTES)
#define SPARE_BYTES 1024U /* for tags, lengths and small fields */

_Static_assert(FIELD_BYTES_MAX + LEDGER_IMPORTS_BYTES_MAX + SPARE_BYTES <= LEDGER_CATALOG_BYTES_MAX,
               "unfinished imports cannot keep a drop or a repair from leaving its trace");

int ledger_fact_name_compare(const void *left, const void *right) {
    const struct ledger_fact_name *a = left;
    const struct ledger_fact_name *b = right;
    if (a->key != b->key) return a->key < b->key ? -1 : 1;
    if (a->version != b->version) return a->version < b->version ? -1 : 1;
    return 0;
}

static void encode_fact(struct buf *out, struct ledger_fact_name fact) {
    encode_u64(out, fact.key);
    encode_u64(out, fact.version);
}

static struct ledger_fact_name decode_fact(struct decoder *in) {
    const uint64_t key = decode_u64(in);
    return (struct ledger_fact_name){key, decode_u64(in)};
}

static bool are_none(const struct ledger_traces *traces) {
    return !traces->awaits_undo && traces->horizon == 0 && traces->undone == 0 &&
           traces->drop_count == 0 && traces->left_out_count == 0;
}

struct slice ledger_traces_encode(struct arena *arena, const struct ledger_traces *traces) {
    struct buf out = {0};
    ASSERT(traces->drop_count <= LEDGER_DROPS_MAX && traces->left_out_count <= LEDGER_LEFT_OUT_MAX);
    if (are_none(traces)) return SLICE_EMPTY;
    encode_u8(&out, traces->awaits_undo);
    encode_u64(&out, traces->horizon);
    encode_u64(&out, traces->undone);
    encode_u8(&out, (uint8_t)traces->drop_count);
    for (uint32_t i = 0; i < traces->drop_count; i++) {
        encode_u64(&out, traces->drops[i].moment);
        encode_u64(&out, traces->drops[i].facts | (traces->drops[i].was_torn ? TORN_BIT : 0));
        encode_fact(&out, traces->drops[i].newest);
    }
    for (uint32_t i = 0; i < traces->left_out_count; i++)
        encode_fact(&out, traces->left_out[i]);
    const struct slice field = arena_copy(arena, slice_from_buf(&out));
    buf_done(&out);
    return field;
}

static bool decode_left_out(struct arena *arena, struct decoder *in, struct ledger_traces *traces) {
    const size_t count = decoder_left(in) / FACT_BYTES;
    if (count > LEDGER_LEFT_OUT_MAX) return false;
    struct ledger_fact_name *facts = ARENA_NEW_ARRAY(arena, struct ledger_fact_name, count + 1);
    for (size_t i = 0; i < count; i++) {
        facts[i] = decode_fact(in);
        if (i > 0 && ledger_fact_name_compare(&facts[i - 1], &facts[i]) >= 0) return false;
    }
    traces->left_out_count = (uint32_t)count;
    traces->left_out = facts;
    return decoder_finished(in);
}

bool ledger_traces_decode(struct arena *arena, struct slice field,
                          struct ledger_traces *ret_traces) {
    struct ledger_traces traces = {0};
    struct decoder in = decoder_make(field);
    if (field.len == 0) {
        *ret_traces = traces;
        return true;
    }
    const uint8_t awaits_undo = decode_u8(&in);
    traces.awaits_undo = awaits_undo == 1;
    traces.horizon = decode_u64(&in);
    traces.undone = decode_u64(&in);
    traces.drop_count = decode_u8(&in);
    if (awaits_undo > 1 || traces.drop_count > LEDGER_DROPS_MAX) return false;
    for (uint32_t i = 0; i < traces.drop_count; i++) {
        traces.drops[i].moment = decode_u64(&in);
        const uint64_t facts = decode_u64(&in);
        traces.drops[i].facts = facts & ~TORN_BIT;
        traces.drops[i].was_torn = (facts & TORN_BIT) != 0;
        traces.drops[i].newest = decode_fact(&in);
    }
    if (!decode_left_out(arena, &in, &traces) || are_none(&traces)) return false;
    *ret_traces = traces;
    return true;
}

struct ledger_traces ledger_traces_of(struct arena *arena,
                                      const struct ledger_catalog_entry *entry) {
    struct ledger_traces traces;
    if (!ledger_traces_decode(arena, ledger_catalog_field(entry, LEDGER_CATALOG_TRACES), &traces))
        return (struct ledger_traces){.horizon = entry->version};
    struct decoder in = decoder_make(ledger_catalog_field(entry, LEDGER_CATALOG_VACATED));
    const uint64_t vacated = decode_u64(&in);
    if (decoder_finished(&in)) traces.vacated = vacated;
    return traces;
}

bool ledger_traces_store(struct arena *arena, const struct ledger_traces *traces,
                         struct ledger_catalog_entry *entry) {
    struct buf vacated = {0};
    if (traces->vacated > 0) encode_u64(&vacated, traces->vacated);
    const bool fits =
        ledger_catalog_set(arena, entry, LEDGER_CATALOG_VACATED, slice_from_buf(&vacated)) &&
        ledger_catalog_set(arena, entry, LEDGER_CATALOG_TRACES,
                           ledger_traces_encode(arena, traces));
    buf_done(&vacated);
    return fits;
}

void ledger_traces_add_drop(struct ledger_traces *traces, struct ledger_drop drop) {
    if (traces->drop_count == LEDGER_DROPS_MAX) {
        traces->drop_count--;
        memmove(traces->drops, traces->drops + 1, traces->drop_count * sizeof(drop));
    }
    traces->drops[traces->drop_count++] = drop;
}
