/* The rows of a get or a scan that may be served now (read.c decides that). What the engine has in
 * memory is answered at once; any other read goes to the disk pool (slow_read.c). */
#include "range/read/slow_read.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/renewals/renewals.h"
#include "range/requests/requests.h"
#include "range/stats/stats.h"
#include "txn/request_query.h"

/* Of a get, in one part of a disk read. */
#define PART_KEYS 4U
/* So many reads that miss the cache cost a turn as much as all the steps of one read. Each searches
 * every level in vain, takes a snapshot, and comes back to be answered. */
#define MISSES_PER_READ 64U
/* The share of gets that miss is averaged over so many, and counted in parts of the whole. */
#define RECENT_GETS 64U
#define ALL_MISS 65536U
#define GETS_PER_PROBE 16U

/* ---- reading, on any thread ---- */

static enum status get_record(const struct mvcc_reader *reader, struct slice anchor,
                              const struct txn_request_query *query, struct buf *value,
                              struct range_row *ret_row) {
    *ret_row = (struct range_row){0};
    enum status status = txn_request_query_read(query, reader, anchor, value, &ret_row->version);
    if (status == STATUS_OK) ret_row->value = slice_from_buf(value);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* The row's value is borrowed from `value`. Without a request id, `query` only says when the key is
 * read. */
static enum status get_row(const struct mvcc_reader *reader, struct slice key,
                           const struct txn_request_query *query, struct buf *value,
                           struct range_row *ret_row) {
    if (query->request_id.len > 0) return get_record(reader, key, query, value, ret_row);
    struct mvcc_version version;
    enum status status = mvcc_get(reader, key, query->at, value, &version);
    *ret_row = (struct range_row){0};
    if (status == STATUS_OK && version.kind == MVCC_PUT)
        *ret_row = (struct range_row){.version = version.commit_ts,
                                      .value = version.value,
                                      .meta = mvcc_meta_resolve(version.meta, version.commit_ts)};
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* A get ends early when its reply is full or its steps are spent. The router asks for the rest. */
struct tally {
    uint64_t steps;
    size_t bytes;
};

static bool has_room(const struct tally *tally, uint64_t steps_max) {
    return tally->bytes < RANGE_REPLY_BYTES_MAX && tally->steps < steps_max;
}

static void count_row(struct tally *tally, const struct range_row *row) {
    tally->bytes += RANGE_ROW_BYTES + row->value.len;
    tally->steps += RANGE_GET_STEPS + row->value.len / MVCC_STEP_BYTES;
}

struct page {
    const struct range_scan *scan;
    struct arena *arena;
    struct range_reply *reply; /* `resume`: a row did not fit, the proof that there is more */
    uint32_t cap;
    size_t bytes;
};

static void grow_page(struct page *page) {
    struct range_reply *reply = page->reply;
    page->cap = page->cap ? page->cap * 2 : 32;
    struct range_row *rows = ARENA_NEW_ARRAY(page->arena, struct range_row, page->cap);
    if (reply->row_count > 0) memcpy(rows, reply->rows, reply->row_count * sizeof(*rows));
    reply->rows = rows;
}

static bool add_row(void *ctx, struct slice key, const struct mvcc_version *version) {
    struct page *page = ctx;
    const struct range_scan *scan = page->scan;
    struct range_reply *reply = page->reply;
    if (reply->count_only) {
        reply->count++;
        return true;
    }
    uint32_t count = reply->row_count;
    struct slice value = scan->keys_only ? SLICE_EMPTY : version->value;
    size_t bytes = RANGE_ROW_BYTES + key.len + value.len;
    if (count == scan->row_limit || (count > 0 && page->bytes + bytes > scan->byte_limit)) {
        reply->resume = scan->reverse ? reply->rows[count - 1].key : arena_copy(page->arena, key);
        return false;
    }
    if (count == page->cap) grow_page(page);
    reply->rows[reply->row_count++] =
        (struct range_row){.key = arena_copy(page->arena, key),
                           .value = arena_copy(page->arena, value),
                           .version = version->commit_ts,
                           .meta = mvcc_meta_resolve(version->meta, version->commit_ts)};
    page->bytes += bytes;
    return true;
}

enum status range_rows_read_page(const struct mvcc_reader *reader, const struct range_scan *scan,
                                 struct range_legs *legs, struct range_reply *reply,
                                 uint64_t *ret_steps) {
    struct arena *arena = legs->arena;
    struct page page = {.scan = scan, .arena = arena, .reply = reply};
    struct mvcc_pace pace = {
        .steps_left = scan->steps_max, .dead = range_legs_found, .dead_ctx = legs};
    enum status status = STATUS_OK;
    for (uint32_t i = 0; i < legs->count; i++) {
        status = mvcc_scan_versions(reader, legs->legs[i].start, legs->legs[i].end, scan->at,
                                    scan->reverse, add_row, &page, &pace);
        if (status != STATUS_OK || pace.resume.len > 0 || reply->resume.len > 0) break;
    }
    if (pace.resume.len > 0) reply->resume = arena_copy(arena, slice_from_buf(&pace.resume));
    if (reply->resume.len == 0 && scan->clipped)
        reply->resume = scan->reverse ? scan->start : scan->end;
    reply->more = reply->resume.len > 0;
    *ret_steps = scan->steps_max - pace.steps_left;
    buf_done(&pace.resume);
    return status;
}

void range_rows_count_page(struct range_replica *replica, const struct range_scan *scan,
                           const struct range_reply *page, uint64_t steps) {
    if (replica && scan->is_load) range_work_scan(replica, scan->start, page, steps);
}

/* ---- in the disk pool ---- */

struct wanted_key {
    struct slice key;
    bool is_read;
    struct range_row row;
    struct buf value;
};

struct slow_get {
    struct range_slow_read read;
    struct txn_request_query query;
    struct wanted_key *keys;
    uint32_t key_count;
    _Atomic size_t value_bytes;
};

/* The first key is read in any case, so that the get makes progress. */
static void run_get(struct range_disk_read *base, uint32_t part) {
    struct slow_get *get = CONTAINER_OF(base, struct slow_get, read.base);
    uint32_t first = part * PART_KEYS;
    for (uint32_t i = first; i < first + PART_KEYS && i < get->key_count; i++) {
        struct wanted_key *key = &get->keys[i];
        if (i > 0 && atomic_load(&get->value_bytes) >= RANGE_REPLY_BYTES_MAX) return;
        if (key->is_read) continue;
        enum status status =
            get_row(&get->read.reader, key->key, &get->query, &key->value, &key->row);
        range_slow_read_require(&get->read, "read", status);
        key->is_read = true;
        atomic_fetch_add(&get->value_bytes, key->value.len);
        atomic_fetch_add(&base->bytes, key->value.len);
    }
}

static void send_get(struct range_disk_read *base, struct range_replica *replica) {
    struct slow_get *get = CONTAINER_OF(base, struct slow_get, read.base);
    struct range_reply *reply = &get->read.reply;
    struct slice *keys = ARENA_NEW_ARRAY(&get->read.arena, struct slice, get->key_count);
    struct tally tally = {0};
    reply->rows = ARENA_NEW_ARRAY(&get->read.arena, struct range_row, get->key_count);
    for (uint32_t i = 0; i < get->key_count && get->keys[i].is_read; i++) {
        if (!has_room(&tally, range_read_steps_max(base->job.worker))) break;
        keys[i] = get->keys[i].key;
        reply->rows[reply->row_count++] = get->keys[i].row;
        count_row(&tally, &get->keys[i].row);
    }
    struct range_replica *served = range_worker_find(base->job.worker, base->range_id);
    if (served) range_work_get(served, keys, reply->row_count, tally.steps);
    range_renewals_show(base->job.worker, served, keys, reply);
    range_slow_read_reply(base, replica);
}

static void free_get(struct range_disk_read *base) {
    struct slow_get *get = CONTAINER_OF(base, struct slow_get, read.base);
    for (uint32_t i = 0; i < get->key_count; i++)
        buf_done(&get->keys[i].value);
    range_slow_read_done(&get->read);
    memory_free(get);
}

static const struct range_row *row_from_lock(const struct range_get *get, uint32_t index) {
    return get->from_locks ? get->from_locks[index] : NULL;
}

static struct wanted_key want_key(struct arena *arena, const struct range_get *get,
                                  uint32_t index) {
    const struct range_row *row = row_from_lock(get, index);
    struct slice key = arena_copy(arena, get->keys[index]);
    if (!row) return (struct wanted_key){.key = key};
    return (struct wanted_key){.key = key,
                               .is_read = true,
                               .row = {.version = row->version,
                                       .value = arena_copy(arena, row->value),
                                       .meta = row->meta}};
}

static struct txn_request_query query_of(const struct range_replica *replica,
                                         const struct range_get *get) {
    struct txn_request_query query = {.request_id = get->record_id, .at = get->at};
    if (query.request_id.len > 0)
        query.expired_ts =
            txn_expiry_after(replica->range_state.expiry, replica->applied.last_commit_ts).requests;
    return query;
}

/* Returns how many of the keys it will read. */
static uint32_t get_from_disk(struct range_replica *replica, struct range_client *client,
                              const struct range_reply *reply, const struct range_get *asked) {
    static const struct range_disk_read_type type = {run_get, send_get, free_get};
    if (!range_slow_read_admit(replica->worker, client, reply->call_id)) return 0;
    uint64_t fitting = (range_read_steps_max(replica->worker) - 1) / RANGE_GET_STEPS + 1;
    uint32_t count = (uint32_t)min_u64(asked->key_count, fitting);
    struct slow_get *get = MEMORY_NEW(struct slow_get);
    struct arena *arena = &get->read.arena;
    arena_init(arena, RANGE_SLOW_READ_BLOCK_BYTES);
    get->read.base.type = &type;
    get->read.base.parts = (count + PART_KEYS - 1) / PART_KEYS;
    get->read.reply = *reply;
    get->query = query_of(replica, asked);
    get->query.request_id = arena_copy(arena, asked->record_id);
    get->key_count = count;
    get->keys = ARENA_NEW_ARRAY(arena, struct wanted_key, count);
    for (uint32_t i = 0; i < count; i++)
        get->keys[i] = want_key(arena, asked, i);
    range_slow_read_submit(&get->read, replica, client);
    return count;
}

struct slow_scan {
    struct range_slow_read read;
    struct range_scan scan;
    struct range_legs legs;
    struct range_count_key counted;
    uint64_t steps;
};

static void run_scan(struct range_disk_read *base, uint32_t part) {
    struct slow_scan *slow = CONTAINER_OF(base, struct slow_scan, read.base);
    struct range_slow_read *read = &slow->read;
    enum status status =
        range_rows_read_page(&read->reader, &slow->scan, &slow->legs, &read->reply, &slow->steps);
    range_slow_read_require(read, "scan", status);
    atomic_store(&base->bytes, read->arena.used_bytes);
}

static void send_scan(struct range_disk_read *base, struct range_replica *replica) {
    struct slow_scan *slow = CONTAINER_OF(base, struct slow_scan, read.base);
    struct range_replica *served = range_worker_find(base->job.worker, base->range_id);
    range_legs_report(&slow->legs, served);
    range_rows_count_page(served, &slow->scan, &slow->read.reply, slow->steps);
    range_slow_read_note_page(base->job.worker, &slow->scan, &slow->read.reply, slow->steps);
    range_counted_note(base->job.worker, &slow->counted, &slow->scan, &slow->read.reply);
    range_renewals_show(base->job.worker, served, NULL, &slow->read.reply);
    if (range_legs_are_current(&slow->legs, served))
        range_scan_ahead_begin(served, &slow->scan, &slow->read.reply);
    range_slow_read_reply(base, replica);
}

static void free_scan(struct range_disk_read *base) {
    struct slow_scan *slow = CONTAINER_OF(base, struct slow_scan, read.base);
    range_slow_read_done(&slow->read);
    memory_free(slow);
}

static bool scan_from_disk(struct range_replica *replica, struct range_client *client,
                           const struct range_reply *reply, const struct range_scan *scan) {
    static const struct range_disk_read_type type = {run_scan, send_scan, free_scan};
    if (!range_slow_read_admit(replica->worker, client, reply->call_id)) return false;
    struct slow_scan *slow = MEMORY_NEW(struct slow_scan);
    arena_init(&slow->read.arena, RANGE_SLOW_READ_BLOCK_BYTES);
    slow->read.base.type = &type;
    slow->read.base.parts = 1;
    slow->read.reply = *reply;
    slow->read.uncached = range_slow_read_is_pass(replica->worker, scan);
    slow->scan = *scan;
    if (reply->count_only) slow->counted = range_counted_key(replica, scan);
    slow->scan.start = arena_copy(&slow->read.arena, scan->start);
    slow->scan.end = arena_copy(&slow->read.arena, scan->end);
    range_legs_plan(replica, &slow->scan, &slow->read.arena, &slow->legs);
    range_slow_read_submit(&slow->read, replica, client);
    return true;
}

/* ---- on the worker ---- */

static void charge_turn(struct range_worker *worker, uint64_t steps, enum status status) {
    uint64_t steps_max = range_read_steps_max(worker);
    if (status == STATUS_BUSY) steps += steps_max / MISSES_PER_READ;
    worker->reads->steps += min_u64(steps, steps_max);
}

/* A miss searches every level twice, which costs more than its read from the page cache. So while a
 * fifth of the gets miss, they go to a quick pool at once. A few still find out if that holds. */
static bool skips_cache(struct range_worker *worker) {
    return worker->reads->misses > ALL_MISS / 5 && ++worker->reads->gets % GETS_PER_PROBE != 0 &&
           range_disk_is_quick(worker);
}

static void note_lookup(struct range_worker_reads *reads, enum status status) {
    reads->misses -= reads->misses / RECENT_GETS;
    if (status == STATUS_BUSY) reads->misses += ALL_MISS / RECENT_GETS;
}

uint32_t range_rows_get(struct range_replica *replica, struct range_client *client,
                        struct range_reply *reply, const struct range_get *get) {
    struct range_worker *worker = replica->worker;
    struct mvcc_reader reader = {.engine = worker->store->cached};
    struct range_row *rows = ARENA_NEW_ARRAY(&worker->arena, struct range_row, get->key_count);
    uint64_t steps_max = range_read_steps_max(worker);
    const struct txn_request_query query = query_of(replica, get);
    struct tally tally = {0};
    enum status status = skips_cache(worker) ? STATUS_BUSY : STATUS_OK;
    uint32_t count = 0;
    while (status == STATUS_OK && count < get->key_count && has_room(&tally, steps_max)) {
        struct range_row *row = &rows[count];
        if (row_from_lock(get, count))
            *row = *row_from_lock(get, count);
        else
            status = get_row(&reader, get->keys[count], &query, &worker->scratch, row);
        count++;
        /* The scratch holds one value; a single one needs no copy. */
        if (get->key_count > 1) row->value = arena_copy(&worker->arena, row->value);
        count_row(&tally, row);
    }
    if (count > 0) note_lookup(worker->reads, status);
    charge_turn(worker, tally.steps, status);
    if (status == STATUS_BUSY) return get_from_disk(replica, client, reply, get);
    if (status != STATUS_OK) range_worker_fatal(worker, "read", range_replica_id(replica), status);
    range_work_get(replica, get->keys, count, tally.steps);
    reply->rows = rows;
    reply->row_count = count;
    range_renewals_show(worker, replica, get->keys, reply);
    range_client_reply(worker, client, reply);
    return count;
}

/* BUSY: the page needs the disk, or more steps than the worker may take for it. */
static enum status read_page_at_once(struct range_replica *replica, const struct range_scan *scan,
                                     struct range_reply *reply, uint64_t *ret_steps) {
    struct range_worker *worker = replica->worker;
    const struct mvcc_reader reader = {.engine = worker->store->cached};
    struct range_scan share = *scan;
    struct range_legs legs;
    if (scan->is_beside_writers) share.steps_max = RANGE_SCAN_SHARE_STEPS;
    range_legs_plan(replica, scan, &worker->arena, &legs);
    enum status status = range_rows_read_page(&reader, &share, &legs, reply, ret_steps);
    charge_turn(worker, *ret_steps, status);
    if (status == STATUS_OK || status == STATUS_BUSY) range_legs_report(&legs, replica);
    const bool is_cut_short = share.steps_max < scan->steps_max && *ret_steps == share.steps_max &&
                              reply->more && reply->row_count < scan->row_limit;
    return status == STATUS_OK && is_cut_short && range_disk_admits(worker) ? STATUS_BUSY : status;
}

bool range_rows_scan(struct range_replica *replica, struct range_client *client,
                     const struct range_reply *reply, const struct range_scan *scan) {
    struct range_worker *worker = replica->worker;
    struct range_reply filled = *reply;
    if (!reply->count_only && range_scan_ahead_serve(replica, client, reply, scan)) return true;
    struct range_count_key counted = {0};
    if (reply->count_only) counted = range_counted_key(replica, scan);
    if (range_counted_find(worker, &counted, scan, &filled)) {
        range_client_reply(worker, client, &filled);
        return true;
    }
    uint64_t steps;
    enum status status = read_page_at_once(replica, scan, &filled, &steps);
    if (status == STATUS_BUSY) return scan_from_disk(replica, client, reply, scan);
    if (status != STATUS_OK) range_worker_fatal(worker, "scan", range_replica_id(replica), status);
    range_rows_count_page(replica, scan, &filled, steps);
    range_slow_read_note_page(worker, scan, &filled, 0);
    range_counted_note(worker, &counted, scan, &filled);
    range_scan_ahead_begin(replica, scan, &filled);
    range_renewals_show(worker, replica, NULL, &filled);
    range_client_reply(worker, client, &filled);
    return true;
}
