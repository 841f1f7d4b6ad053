#include "storage/forget.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "storage/mvcc.h"

void storage_forget_map_init(struct storage_forget_map *map) {
    *map = (struct storage_forget_map){.count = 1, .cap = 4};
    ASSERT(pthread_mutex_init(&map->mutex, NULL) == 0);
    map->pieces = memory_zalloc(map->cap * sizeof(*map->pieces));
}

void storage_forget_map_done(struct storage_forget_map *map) {
    for (size_t i = 0; i < map->count; i++)
        buf_done(&map->pieces[i].begin);
    memory_free(map->pieces);
    ASSERT(pthread_mutex_destroy(&map->mutex) == 0);
}

/* The first piece that begins at `key` or behind it. */
static size_t first_from(const struct storage_forget_map *map, struct slice key) {
    size_t low = 0, high = map->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (slice_compare(slice_from_buf(&map->pieces[middle].begin), key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The piece in which `key` lies. */
static size_t piece_of(const struct storage_forget_map *map, struct slice key) {
    size_t at = first_from(map, key);
    bool begins = at < map->count && slice_equal(slice_from_buf(&map->pieces[at].begin), key);
    return begins ? at : at - 1; /* the first one begins before every key */
}

static bool same_point(struct storage_safe_point a, struct storage_safe_point b) {
    return a.versions == b.versions && a.requests == b.requests && a.attempts == b.attempts &&
           a.marks == b.marks;
}

/* Makes `key` the beginning of a piece, and returns it. */
static size_t cut_at(struct storage_forget_map *map, struct slice key) {
    size_t at = piece_of(map, key);
    if (slice_equal(slice_from_buf(&map->pieces[at].begin), key)) return at;
    MEMORY_RESERVE(map->pieces, map->cap, map->count + 1);
    memmove(&map->pieces[at + 2], &map->pieces[at + 1],
            (map->count - at - 1) * sizeof(*map->pieces));
    map->count++;
    map->pieces[at + 1] =
        (struct storage_forget_piece){.begin = buf_from_slice(key), .point = map->pieces[at].point};
    return at + 1;
}

static void remove_pieces(struct storage_forget_map *map, size_t from, size_t to) {
    for (size_t i = from; i < to; i++)
        buf_done(&map->pieces[i].begin);
    memmove(&map->pieces[from], &map->pieces[to], (map->count - to) * sizeof(*map->pieces));
    map->count -= to - from;
}

void storage_forget_map_set(struct storage_forget_map *map, struct slice start, struct slice end,
                            struct storage_safe_point point) {
    struct buf begin = {0}, limit = {0};
    if (start.len > 0) mvcc_encode_key(&begin, start);
    if (end.len > 0) mvcc_encode_key(&limit, end);
    mutex_lock(&map->mutex);
    size_t first = cut_at(map, slice_from_buf(&begin));
    size_t last = end.len > 0 ? cut_at(map, slice_from_buf(&limit)) : map->count;
    remove_pieces(map, first + 1, last);
    map->pieces[first].point = point;
    /* Neighbours that say the same are one. */
    if (first + 1 < map->count && same_point(map->pieces[first + 1].point, point))
        remove_pieces(map, first + 1, first + 2);
    if (first > 0 && same_point(map->pieces[first - 1].point, point))
        remove_pieces(map, first, first + 1);
    mutex_unlock(&map->mutex);
    buf_done(&begin);
    buf_done(&limit);
}

/* ---- judging rows ---- */

void storage_forget_judge_init(struct storage_forget_judge *judge, struct storage_forget_map *map,
                               enum storage_family family) {
    *judge = (struct storage_forget_judge){.map = map, .family = family};
}

void storage_forget_judge_done(struct storage_forget_judge *judge) {
    buf_done(&judge->until);
    buf_done(&judge->seen);
}

/* A safe point that was true stays true, so it is looked up once for all keys of its piece. */
static void find_point(struct storage_forget_judge *judge, struct slice encoded_key) {
    struct slice until = slice_from_buf(&judge->until);
    if (judge->begun && (until.len == 0 || slice_compare(encoded_key, until) < 0)) return;
    struct storage_forget_map *map = judge->map;
    mutex_lock(&map->mutex);
    size_t at = piece_of(map, encoded_key);
    judge->point = map->pieces[at].point;
    buf_clear(&judge->until);
    if (at + 1 < map->count) buf_assign(&judge->until, slice_from_buf(&map->pieces[at + 1].begin));
    mutex_unlock(&map->mutex);
    judge->begun = true;
}

static bool drops_version(struct storage_forget_judge *judge, struct slice key,
                          struct slice value) {
    if (key.len <= MVCC_VERSION_BYTES) return false; /* damage is for readers to find */
    struct slice prefix = slice_make(key.data, key.len - MVCC_VERSION_BYTES);
    uint64_t commit_ts = mvcc_version_of(key);
    find_point(judge, prefix);
    if (commit_ts > judge->point.versions) return false;
    if (!slice_equal(prefix, slice_from_buf(&judge->seen))) {
        buf_assign(&judge->seen, prefix);
        return false; /* the newest that a reader at the safe point sees */
    }
    return commit_ts < judge->point.requests || !mvcc_row_has_note(value);
}

uint64_t storage_short_records_end(uint64_t attempts) {
    uint64_t life_ts = STORAGE_SHORT_LIFE_MS << MVCC_TS_COUNTER_BITS;
    return attempts > life_ts ? attempts - life_ts : 0;
}

static bool drops_record(struct storage_forget_judge *judge, struct slice key, struct slice value) {
    struct mvcc_record record;
    if (!mvcc_expiring_record(key, value, &record)) return false;
    find_point(judge, record.encoded_key);
    if (!record.is_mark && value.data[0] == STORAGE_RECORD_SHORT_LIVED &&
        record.commit_ts < storage_short_records_end(judge->point.attempts))
        return true;
    if (!record.is_mark) return record.commit_ts < judge->point.requests;
    return record.commit_ts < judge->point.marks || record.date_ts < judge->point.attempts;
}

bool storage_forget_judge_drops(struct storage_forget_judge *judge, struct slice key,
                                struct slice value) {
    if (judge->family == STORAGE_DATA) return drops_version(judge, key, value);
    return judge->family == STORAGE_META && drops_record(judge, key, value);
}
