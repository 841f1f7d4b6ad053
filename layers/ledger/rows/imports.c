#include "layers/ledger/rows/imports.h"

#include <stdlib.h>

#include "base/assert.h"
#include "storage/moment_text.h"
#include "storage/mvcc.h"

#define SUM_BYTES 4U
#define DAY_BYTES 10
#define TRACE_HEAD_BYTES_MAX 48U /* all but its accounts' checksums */

_Static_assert(2 * TRACE_HEAD_BYTES_MAX + LEDGER_TRACE_ACCOUNTS_MAX * SUM_BYTES <=
                   LEDGER_IMPORTS_BYTES_MAX,
               "any one trace fits");
_Static_assert(LEDGER_IMPORTS_BYTES_MAX < LEDGER_CATALOG_BYTES_MAX, "the field fits");

/* ---- the accounts of a trace ---- */

static size_t count_of(struct slice accounts) {
    return accounts.len / SUM_BYTES;
}

static uint32_t sum_at(struct slice accounts, size_t index) {
    struct decoder in = decoder_make(slice_make(accounts.data + index * SUM_BYTES, SUM_BYTES));
    return decode_u32(&in);
}

static bool has_sum(struct slice accounts, uint32_t sum) {
    size_t low = 0;
    for (size_t high = count_of(accounts); low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (sum_at(accounts, middle) < sum)
            low = middle + 1;
        else
            high = middle;
    }
    return low < count_of(accounts) && sum_at(accounts, low) == sum;
}

static int compare_sums(const void *a, const void *b) {
    const uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;
    return (left > right) - (left < right);
}

struct slice ledger_import_trace_accounts(struct arena *arena, const struct slice *ids,
                                          size_t count) {
    uint32_t sums[LEDGER_TRACE_ACCOUNTS_MAX];
    struct buf out = {0};
    ASSERT_CMP(count, >, 0);
    if (count > LEDGER_TRACE_ACCOUNTS_MAX) return SLICE_EMPTY;
    for (size_t i = 0; i < count; i++)
        sums[i] = (uint32_t)checksum64(ids[i]);
    qsort(sums, count, sizeof(*sums), compare_sums);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || sums[i] != sums[i - 1]) encode_u32(&out, sums[i]);
    const struct slice accounts = arena_copy(arena, slice_from_buf(&out));
    buf_done(&out);
    return accounts;
}

bool ledger_import_trace_names(const struct ledger_import_trace *trace, struct slice account) {
    return trace->accounts.len == 0 || has_sum(trace->accounts, (uint32_t)checksum64(account));
}

static bool share_an_account(struct slice a, struct slice b) {
    for (size_t i = 0; i < count_of(a); i++)
        if (has_sum(b, sum_at(a, i))) return true;
    return a.len == 0 || b.len == 0;
}

void ledger_import_trace_explain(struct buf *out, const struct ledger_import_trace *trace,
                                 struct slice ledger, struct slice account) {
    buf_printf(out, "an import of the days from %.*s to %.*s is not complete", DAY_BYTES,
               moment_format(trace->first_ms << MVCC_TS_COUNTER_BITS).text, DAY_BYTES,
               moment_format(trace->last_ms << MVCC_TS_COUNTER_BITS).text);
    if (account.len > 0)
        buf_printf(out, ", so account %.*s may lack transfers", (int)account.len,
                   (const char *)account.data);
    buf_printf(out,
               ". If that command has stopped, run it again, which books only what is missing. A "
               "discard instead deletes all unsealed imports of %s, also complete ones; see what "
               "would go with `flotilla ledger discard %.*s",
               account.len > 0 ? "this account and of those connected to it" : "the ledger",
               (int)ledger.len, (const char *)ledger.data);
    if (account.len > 0) buf_append_byte(out, ' ');
    buf_append(out, account);
    buf_printf(out, " --dry-run`");
}

/* ---- the field ---- */

static bool is_sound(const struct ledger_import_trace *trace) {
    for (size_t i = 1; i < count_of(trace->accounts); i++)
        if (sum_at(trace->accounts, i - 1) >= sum_at(trace->accounts, i)) return false;
    return trace->accounts.len % SUM_BYTES == 0 &&
           count_of(trace->accounts) <= LEDGER_TRACE_ACCOUNTS_MAX && trace->count > 0 &&
           trace->first_ms <= trace->last_ms &&
           trace->last_ms <= UINT64_MAX >> MVCC_TS_COUNTER_BITS;
}

bool ledger_imports_decode(struct slice bytes, struct ledger_imports *ret_imports) {
    struct decoder in = decoder_make(bytes);
    struct ledger_imports imports = {.draft = bytes.len > 0 ? decode_varint(&in) : 1};
    while (!in.failed && decoder_left(&in) > 0) {
        if (imports.count == LEDGER_TRACES_MAX) return false;
        struct ledger_import_trace *trace = &imports.traces[imports.count++];
        trace->digest = decode_u64(&in);
        trace->first = decode_u64(&in);
        trace->count = decode_varint(&in);
        trace->first_ms = decode_varint(&in);
        trace->last_ms = decode_varint(&in);
        trace->accounts = decode_bytes(&in);
        if (!is_sound(trace)) return false;
    }
    if (in.failed || imports.draft == 0) return false;
    *ret_imports = imports;
    return true;
}

struct slice ledger_imports_encode(struct arena *arena, const struct ledger_imports *imports) {
    struct buf out = {0};
    encode_varint(&out, imports->draft);
    for (uint32_t i = 0; i < imports->count; i++) {
        const struct ledger_import_trace *trace = &imports->traces[i];
        encode_u64(&out, trace->digest);
        encode_u64(&out, trace->first);
        encode_varint(&out, trace->count);
        encode_varint(&out, trace->first_ms);
        encode_varint(&out, trace->last_ms);
        encode_bytes(&out, trace->accounts);
    }
    const struct slice bytes = arena_copy(arena, slice_from_buf(&out));
    buf_done(&out);
    return bytes;
}

bool ledger_imports_read(struct arena *arena, struct slice value, uint64_t version,
                         struct ledger_catalog_entry *ret_entry,
                         struct ledger_imports *ret_imports) {
    return ledger_catalog_decode(arena, value, version, ret_entry) &&
           ledger_imports_decode(ledger_catalog_field(ret_entry, LEDGER_CATALOG_IMPORTS),
                                 ret_imports);
}

void ledger_imports_remove(struct ledger_imports *imports, uint64_t digest) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < imports->count; i++)
        if (imports->traces[i].digest != digest) imports->traces[kept++] = imports->traces[i];
    imports->count = kept;
}

const struct ledger_import_trace *ledger_imports_naming(const struct ledger_imports *imports,
                                                        struct slice account) {
    for (uint32_t i = 0; i < imports->count; i++)
        if (ledger_import_trace_names(&imports->traces[i], account)) return &imports->traces[i];
    return NULL;
}

const struct ledger_import_trace *ledger_imports_obstacle(const struct ledger_imports *imports,
                                                          const struct ledger_import_trace *trace) {
    size_t bytes = 2 * (size_t)TRACE_HEAD_BYTES_MAX + trace->accounts.len;
    for (uint32_t i = 0; i < imports->count; i++) {
        const struct ledger_import_trace *other = &imports->traces[i];
        if (share_an_account(other->accounts, trace->accounts)) return other;
        bytes += TRACE_HEAD_BYTES_MAX + other->accounts.len;
    }
    const bool fits = imports->count < LEDGER_TRACES_MAX && bytes <= LEDGER_IMPORTS_BYTES_MAX;
    return fits ? NULL : imports->traces;
}
