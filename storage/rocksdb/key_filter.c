#include "storage/rocksdb/key_filter.h"

#include <stdatomic.h>
#include <sys/mman.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "storage/mvcc.h"

/* A key sets four bits of one word. A full layer then passes one absent key in 200. */
#define KEYS_PER_WORD 4U
#define FIRST_LAYER_WORDS_MAX (UINT64_C(1) << 18)
#define LAYER_GROWTH 4U
#define LAYERS_MAX 6U
/* How the encoded key of a journal's entry ends: this mark, a name, and the terminator. */
#define JOURNAL_MARK "\0\377j"
#define JOURNAL_SUFFIX_BYTES 25U

struct layer {
    _Atomic uint64_t *words;
    size_t word_count; /* below 2^32 */
};

struct covered {
    enum storage_family family;
    struct buf begin, end; /* empty end: no end */
};

struct storage_key_filter {
    void *mapping; /* of all layers; a page takes memory once it is written */
    size_t mapping_bytes;
    struct layer layers[LAYERS_MAX];
    uint32_t layer_count;
    pthread_mutex_t
        mutex; /* of all below and the words; the atomic ones are also read without it */
    /* Writes enter their keys into the last of these. 0 until the generation's first scan. */
    _Atomic uint32_t layers_used;
    size_t key_count; /* of that layer */
    uint64_t generation;
    uint32_t writes, earlier_writes; /* under way: begun in this generation, and before it */
    size_t span_count;
    struct covered spans[STORAGE_KEY_FILTER_SPANS_MAX]; /* in order, with gaps between them */
};

/* ---- keys ---- */

struct slice storage_key_stem(enum storage_family family, struct slice key) {
    if (family == STORAGE_DATA && key.len >= MVCC_VERSION_BYTES) key.len -= MVCC_VERSION_BYTES;
    return key;
}

bool storage_key_is_journal_entry(enum storage_family family, struct slice stem) {
    if (family != STORAGE_DATA || stem.len < JOURNAL_SUFFIX_BYTES) return false;
    const uint8_t *suffix = stem.data + stem.len - JOURNAL_SUFFIX_BYTES;
    return memcmp(suffix, JOURNAL_MARK, sizeof(JOURNAL_MARK) - 1) == 0;
}

static uint64_t hash_of(enum storage_family family, struct slice stem) {
    return checksum64(stem) + family * UINT64_C(0x9e3779b97f4a7c15);
}

void storage_key_hashes_add(struct storage_key_hashes *hashes, enum storage_family family,
                            struct slice stem) {
    if (storage_key_is_journal_entry(family, stem)) return;
    if (hashes->count == hashes->cap) {
        hashes->cap = hashes->cap > 0 ? 2 * hashes->cap : 64;
        hashes->items = memory_realloc(hashes->items, hashes->cap * sizeof(*hashes->items));
    }
    hashes->items[hashes->count++] = hash_of(family, stem);
}

static _Atomic uint64_t *word_of(const struct layer *layer, uint64_t hash) {
    return &layer->words[(hash & UINT32_MAX) * layer->word_count >> 32];
}

static uint64_t bits_of(uint64_t hash) {
    return 1ULL << (hash >> 58) | 1ULL << (hash >> 52 & 63) | 1ULL << (hash >> 46 & 63) |
           1ULL << (hash >> 40 & 63);
}

static bool may_hold(const struct storage_key_filter *filter, uint64_t hash) {
    for (uint32_t i = atomic_load(&filter->layers_used); i > 0; i--) {
        uint64_t word =
            atomic_load_explicit(word_of(&filter->layers[i - 1], hash), memory_order_relaxed);
        if ((word & bits_of(hash)) == bits_of(hash)) return true;
    }
    return false;
}

static bool is_active(const struct storage_key_filter *filter) {
    return atomic_load(&filter->layers_used) > 0;
}

static const struct layer *newest_layer(const struct storage_key_filter *filter) {
    return &filter->layers[atomic_load(&filter->layers_used) - 1];
}

static void enter(struct storage_key_filter *filter, const struct storage_key_hashes *keys) {
    const struct layer *layer = newest_layer(filter);
    for (size_t i = 0; i < keys->count; i++) {
        _Atomic uint64_t *word = word_of(layer, keys->items[i]);
        uint64_t before = atomic_load_explicit(word, memory_order_relaxed);
        uint64_t after = before | bits_of(keys->items[i]);
        atomic_store_explicit(word, after, memory_order_relaxed);
        filter->key_count += after != before;
    }
}

/* ---- spans ---- */

static bool ends_before(struct slice end, struct slice key) {
    return end.len > 0 && slice_compare(end, key) < 0;
}

/* The index of the first span that does not end before the key. */
static size_t find(const struct storage_key_filter *filter, enum storage_family family,
                   struct slice key) {
    size_t low = 0, high = filter->span_count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct covered *span = &filter->spans[middle];
        if (span->family < family ||
            (span->family == family && ends_before(slice_from_buf(&span->end), key)))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* A span that ends among the keys with this stem does not cover it. */
static bool covers(const struct storage_key_filter *filter, enum storage_family family,
                   struct slice stem) {
    size_t at = find(filter, family, stem);
    if (at == filter->span_count) return false;
    const struct covered *span = &filter->spans[at];
    return span->family == family && slice_compare(slice_from_buf(&span->begin), stem) <= 0 &&
           !slice_has_prefix(slice_from_buf(&span->end), stem);
}

static void covered_done(struct covered *span) {
    buf_done(&span->begin);
    buf_done(&span->end);
}

/* It becomes one with the spans that it touches. */
static void add_span(struct storage_key_filter *filter, struct storage_span span) {
    size_t first = find(filter, span.family, span.begin), behind = first;
    for (; behind < filter->span_count && filter->spans[behind].family == span.family; behind++) {
        struct slice begin = slice_from_buf(&filter->spans[behind].begin);
        struct slice end = slice_from_buf(&filter->spans[behind].end);
        if (ends_before(span.end, begin)) break;
        if (slice_compare(begin, span.begin) < 0) span.begin = begin;
        if (end.len == 0 || ends_before(span.end, end)) span.end = end;
    }
    struct covered joined = {span.family, buf_from_slice(span.begin), buf_from_slice(span.end)};
    for (size_t i = first; i < behind; i++)
        covered_done(&filter->spans[i]);
    memmove(&filter->spans[first + 1], &filter->spans[behind],
            (filter->span_count - behind) * sizeof(joined));
    filter->spans[first] = joined;
    filter->span_count = filter->span_count + 1 - (behind - first);
}

/* Makes room for more. The spans that begin their family stay, since sweeps have made them. */
static void drop_scattered_spans(struct storage_key_filter *filter) {
    size_t kept = 0;
    for (size_t i = 0; i < filter->span_count; i++) {
        if (filter->spans[i].begin.len == 0)
            filter->spans[kept++] = filter->spans[i];
        else
            covered_done(&filter->spans[i]);
    }
    filter->span_count = kept;
}

/* ---- generations ---- */

static void end_generation(struct storage_key_filter *filter) {
    while (filter->span_count > 0)
        covered_done(&filter->spans[--filter->span_count]);
    atomic_store(&filter->layers_used, 0);
    filter->earlier_writes += filter->writes;
    filter->writes = 0;
    filter->key_count = 0;
    filter->generation++;
}

static void grow_if_full(struct storage_key_filter *filter) {
    if (filter->key_count < newest_layer(filter)->word_count * KEYS_PER_WORD) return;
    filter->key_count = 0;
    if (atomic_load(&filter->layers_used) < filter->layer_count)
        atomic_fetch_add(&filter->layers_used, 1);
    else
        end_generation(filter);
}

static void activate(struct storage_key_filter *filter) {
    end_generation(filter); /* its writes have entered nothing */
    /* Zeroes the words. Should it fail, the old bits only make the filter answer less often. */
    (void)madvise(filter->mapping, filter->mapping_bytes, MADV_DONTNEED);
    atomic_store(&filter->layers_used, 1);
}

/* A layer takes all that is left where the next could not be larger. */
static void make_layers(struct storage_key_filter *filter, size_t words_left) {
    _Atomic uint64_t *words = filter->mapping;
    size_t count = max_u64(1, min_u64(words_left / LAYER_GROWTH, FIRST_LAYER_WORDS_MAX));
    for (; words_left > 0 && filter->layer_count < LAYERS_MAX; count *= LAYER_GROWTH) {
        if (words_left < 2 * count) count = words_left;
        filter->layers[filter->layer_count++] = (struct layer){words, count};
        words += count;
        words_left -= count;
    }
}

struct storage_key_filter *storage_key_filter_new(size_t bytes_max) {
    ASSERT_CMP(bytes_max, >=, sizeof(uint64_t));
    struct storage_key_filter *filter = MEMORY_NEW(struct storage_key_filter);
    filter->mapping_bytes = bytes_max;
    filter->mapping = mmap(NULL, bytes_max, PROT_READ | PROT_WRITE,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (filter->mapping == MAP_FAILED) fatal("reason=out_of_memory requested_bytes=%zu", bytes_max);
    make_layers(filter, bytes_max / sizeof(uint64_t));
    ASSERT(pthread_mutex_init(&filter->mutex, NULL) == 0);
    return filter;
}

void storage_key_filter_free(struct storage_key_filter *filter) {
    end_generation(filter);
    ASSERT(pthread_mutex_destroy(&filter->mutex) == 0);
    ASSERT(munmap(filter->mapping, filter->mapping_bytes) == 0);
    memory_free(filter);
}

bool storage_key_filter_excludes(struct storage_key_filter *filter, enum storage_family family,
                                 struct slice stem) {
    if (!is_active(filter) || storage_key_is_journal_entry(family, stem)) return false;
    uint64_t hash = hash_of(family, stem);
    /* RocksDB knows the answer too, so a reader never waits here. */
    if (may_hold(filter, hash) || pthread_mutex_trylock(&filter->mutex) != 0) return false;
    bool absent = covers(filter, family, stem) && !may_hold(filter, hash);
    mutex_unlock(&filter->mutex);
    return absent;
}

bool storage_key_filter_first_gap(struct storage_key_filter *filter, enum storage_family family,
                                  struct buf *ret_key) {
    mutex_lock(&filter->mutex);
    size_t at = find(filter, family, SLICE_EMPTY);
    const struct covered *span = &filter->spans[at];
    bool begun = at < filter->span_count && span->family == family && span->begin.len == 0;
    buf_assign(ret_key, begun ? slice_from_buf(&span->end) : SLICE_EMPTY);
    mutex_unlock(&filter->mutex);
    return !begun || ret_key->len > 0;
}

uint64_t storage_key_filter_begin_write(struct storage_key_filter *filter,
                                        const struct storage_key_hashes *keys) {
    mutex_lock(&filter->mutex);
    uint64_t generation = filter->generation;
    filter->writes++;
    if (!keys) end_generation(filter);
    if (keys && is_active(filter)) {
        enter(filter, keys);
        grow_if_full(filter);
    }
    mutex_unlock(&filter->mutex);
    return generation;
}

void storage_key_filter_end_write(struct storage_key_filter *filter, uint64_t generation) {
    mutex_lock(&filter->mutex);
    uint32_t *count = generation == filter->generation ? &filter->writes : &filter->earlier_writes;
    ASSERT_CMP(*count, >, 0);
    --*count;
    mutex_unlock(&filter->mutex);
}

uint64_t storage_key_filter_begin_scan(struct storage_key_filter *filter) {
    mutex_lock(&filter->mutex);
    if (!is_active(filter)) activate(filter);
    uint64_t generation = filter->earlier_writes == 0 ? filter->generation : 0;
    mutex_unlock(&filter->mutex);
    return generation;
}

void storage_key_filter_cover(struct storage_key_filter *filter, uint64_t generation,
                              const struct storage_span *span,
                              const struct storage_key_hashes *keys) {
    ASSERT_CMP(generation, >, 0);
    ASSERT_CMP(span->begin.len, <=, STORAGE_KEY_FILTER_BOUND_BYTES_MAX);
    ASSERT_CMP(span->end.len, <=, STORAGE_KEY_FILTER_BOUND_BYTES_MAX);
    ASSERT(!ends_before(span->end, span->begin));
    mutex_lock(&filter->mutex);
    if (generation == filter->generation) {
        enter(filter, keys);
        if (filter->span_count == STORAGE_KEY_FILTER_SPANS_MAX) drop_scattered_spans(filter);
        add_span(filter, *span);
        grow_if_full(filter);
    }
    mutex_unlock(&filter->mutex);
}
