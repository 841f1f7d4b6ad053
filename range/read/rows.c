/* The rows of a get or a scan that may be served now (read.c decides that). What the leader's table
 * or the engine has in memory is answered at once; any other read goes to the disk pool
 * (slow_read.c). The table is offered what the engine has shown (keep.c). */
#include "range/read/slow_read.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/expiring/expiring.h"
#include "range/read/permit.h"
#include "range/renewals/renewals.h"
#include "range/requests/requests.h"
#include "range/stats/stats.h"
#include "txn/request_query.h"

/* Of a get, in one part of a disk read. */
#define PART_KEYS 4U
/* So many reads that miss the cache cost a turn as much as all the steps of one read. Each searches
 * every level in vain, takes a snapshot, and comes back to be answered. */
#define MISSES_PER_READ 64U
/* The share of reads that miss is averaged over so many, and counted in parts of the whole. */
#define RECENT_GETS 64U
#define ALL_MISS 65536U
#define GETS_PER_PROBE 16U
#define TABLE_STEPS_PER_STEP 4U /* of the engine: they take as long */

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
    *ret_row = (struct range_row){.absent_ts = status == STATUS_OK ? version.commit_ts : 0};
    if (status == STATUS_OK && version.kind == MVCC_PUT)
        *ret_row = (struct range_row){.version = version.commit_ts,
                                      .value = version.value,
                                      .meta = mvcc_meta_resolve(version.meta, version.commit_ts)};
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* A key without any version may have had one that is swept. */
static void date_absence(struct range_row *row, uint64_t oldest_ts) {
    if (row->version == 0 && row->absent_ts == 0) row->absent_ts = oldest_ts;
}

void range_rows_count_page(struct range_replica *replica, const struct range_scan *scan,
                           const struct range_reply *page, uint64_t steps) {
    if (replica && scan->is_load) range_work_scan(replica, scan->start, page, steps);
}

static void keep_missed(struct range_replica *replica, const struct range_fill_basis *basis,
                        struct slice key, const struct range_row *row) {
    if (range_keep_row(replica, basis, key, row))
        range_neighbours_read(replica, key, row->value.len);
}

/* ---- in the disk pool ---- */

struct wanted_key {
    struct slice key;
    bool was_known, is_read;
    struct range_row row;
    struct buf value;
};

struct slow_get {
    struct range_slow_read read;
    struct txn_request_query query;
    struct wanted_key *keys;
    uint32_t key_count;
    _Atomic size_t value_bytes;
    struct range_fill_basis basis;
    uint64_t oldest_ts; /* of the range */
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
        date_absence(&key->row, get->oldest_ts);
        key->is_read = true;
        atomic_fetch_add(&get->value_bytes, key->value.len);
        atomic_fetch_add(&base->bytes, key->value.len);
    }
}

static void send_get(struct range_disk_read *base, struct range_replica *replica) {
    struct slow_get *get = CONTAINER_OF(base, struct slow_get, read.base);
    struct range_reply *reply = &get->read.reply;
    struct slice *keys = ARENA_NEW_ARRAY(&get->read.arena, struct slice, get->key_count);
    struct range_tally tally = {0};
    reply->rows = ARENA_NEW_ARRAY(&get->read.arena, struct range_row, get->key_count);
    for (uint32_t i = 0; i < get->key_count && get->keys[i].is_read; i++) {
        if (!range_tally_has_room(&tally, range_read_steps_max(base->job.worker))) break;
        keys[i] = get->keys[i].key;
        reply->rows[reply->row_count++] = get->keys[i].row;
        range_tally_add(&tally, &get->keys[i].row);
    }
    struct range_replica *served = range_worker_find(base->job.worker, base->range_id);
    if (served) range_work_get(served, keys, reply->row_count, tally.steps);
    range_rows_date(reply);
    range_renewals_show(base->job.worker, served, keys, reply);
    range_overdue_reply(base->job.worker, served, get->read.session, keys, reply);
    for (uint32_t i = 0; i < reply->row_count; i++)
        if (!get->keys[i].was_known) keep_missed(served, &get->basis, keys[i], &get->keys[i].row);
}

static void free_get(struct range_disk_read *base) {
    struct slow_get *get = CONTAINER_OF(base, struct slow_get, read.base);
    for (uint32_t i = 0; i < get->key_count; i++)
        buf_done(&get->keys[i].value);
    range_slow_read_done(&get->read);
    memory_free(get);
}

static struct wanted_key want_key(struct arena *arena, struct slice key,
                                  const struct range_row *known) {
    struct wanted_key wanted = {.key = arena_copy(arena, key)};
    if (!known) return wanted;
    wanted.was_known = wanted.is_read = true;
    wanted.row = *known;
    wanted.row.key = SLICE_EMPTY;
    wanted.row.value = arena_copy(arena, known->value);
    return wanted;
}

static struct range_fill_basis basis_of(const struct range_replica *replica,
                                        const struct range_get *get) {
    if (get->record_id.len > 0 || get->from_locks) return (struct range_fill_basis){0};
    return range_keep_basis(replica, get->at);
}

/* The key's row if it needs no engine: that of an announced commit, or of the table. */
static bool find_known(const struct range_replica *replica, const struct range_get *get,
                       uint32_t index, struct range_row *ret_row) {
    const struct range_permit *permit = replica->reads->permit;
    if (get->from_locks && get->from_locks[index]) {
        *ret_row = *get->from_locks[index];
        return true;
    }
    return permit && get->record_id.len == 0 &&
           range_table_get(&permit->table, &get->keys[index], 1, get->at, ret_row);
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
    get->basis = basis_of(replica, asked);
    get->oldest_ts = range_state_oldest_ts(&replica->range_state);
    size_t known_bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct range_row row;
        const bool is_known =
            known_bytes < RANGE_REPLY_BYTES_MAX && find_known(replica, asked, i, &row);
        get->keys[i] = want_key(arena, asked->keys[i], is_known ? &row : NULL);
        known_bytes += get->keys[i].row.value.len;
    }
    range_slow_read_submit(&get->read, replica, client);
    return count;
}

struct slow_scan {
    struct range_slow_read read;
    struct range_scan scan;
    struct range_legs legs;
    struct range_count_key counted;
    struct range_fill_basis basis;
    uint64_t steps;
};

static void run_scan(struct range_disk_read *base, uint32_t part) {
    struct slow_scan *slow = CONTAINER_OF(base, struct slow_scan, read.base);
    struct range_slow_read *read = &slow->read;
    enum status status =
        range_page_read(&read->reader, &slow->scan, &slow->legs, &read->reply, &slow->steps);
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
    range_overdue_reply(base->job.worker, served, slow->read.session, NULL, &slow->read.reply);
    range_keep_page(served, &slow->basis, &slow->scan, &slow->read.reply);
}

static void free_scan(struct range_disk_read *base) {
    struct slow_scan *slow = CONTAINER_OF(base, struct slow_scan, read.base);
    range_slow_read_done(&slow->read);
    memory_free(slow);
}

static bool scan_from_disk(struct range_replica *replica, struct range_client *client,
                           const struct range_reply *reply, const struct range_scan *scan,
                           bool is_uncached) {
    static const struct range_disk_read_type type = {run_scan, send_scan, free_scan};
    if (!range_slow_read_admit(replica->worker, client, reply->call_id)) return false;
    struct slow_scan *slow = MEMORY_NEW(struct slow_scan);
    arena_init(&slow->read.arena, RANGE_SLOW_READ_BLOCK_BYTES);
    slow->read.base.type = &type;
    slow->read.base.parts = 1;
    slow->read.reply = *reply;
    slow->read.uncached = is_uncached || range_slow_read_is_pass(replica->worker, scan);
    slow->scan = *scan;
    slow->basis = range_keep_basis(replica, scan->at);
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
 * fifth of the reads miss, they go to a quick pool at once, and a scan keeps no block. A few still
 * find out if that holds, and fill the cache. */
static bool skips_cache(struct range_worker *worker) {
    return worker->reads->misses > ALL_MISS / 5 && ++worker->reads->gets % GETS_PER_PROBE != 0 &&
           range_disk_is_quick(worker);
}

static void note_lookup(struct range_worker_reads *reads, enum status status) {
    reads->misses -= reads->misses / RECENT_GETS;
    if (status == STATUS_BUSY) reads->misses += ALL_MISS / RECENT_GETS;
}

/* The rows of a get, as far as the worker has come with them. */
struct found {
    struct range_row *rows;
    bool *was_known;
    uint32_t count, known_count;
    struct range_tally tally;
};

/* BUSY: a key needs the disk. */
static enum status find_at_once(struct range_replica *replica, const struct range_get *get,
                                struct found *found) {
    struct range_worker *worker = replica->worker;
    const struct mvcc_reader reader = {.engine = worker->store->cached};
    const struct txn_request_query query = query_of(replica, get);
    const uint64_t steps_max = range_read_steps_max(worker);
    enum status status = STATUS_OK;
    while (status == STATUS_OK && found->count < get->key_count &&
           range_tally_has_room(&found->tally, steps_max)) {
        const uint32_t index = found->count;
        struct range_row *row = &found->rows[index];
        found->was_known[index] = find_known(replica, get, index, row);
        if (found->was_known[index]) {
            found->known_count++;
        } else if (found->known_count == index && skips_cache(worker)) {
            return STATUS_BUSY;
        } else {
            status = get_row(&reader, get->keys[index], &query, &worker->scratch, row);
            date_absence(row, range_state_oldest_ts(&replica->range_state));
            /* The scratch holds one value; a single one needs no copy. */
            if (get->key_count > 1) row->value = arena_copy(&worker->arena, row->value);
        }
        found->count++;
        range_tally_add(&found->tally, row);
    }
    if (found->known_count < found->count) note_lookup(worker->reads, status);
    return status;
}

uint32_t range_rows_get(struct range_replica *replica, struct range_client *client,
                        struct range_reply *reply, const struct range_get *get) {
    struct range_worker *worker = replica->worker;
    struct found found = {.rows = ARENA_NEW_ARRAY(&worker->arena, struct range_row, get->key_count),
                          .was_known = ARENA_NEW_ARRAY(&worker->arena, bool, get->key_count)};
    const enum status status = find_at_once(replica, get, &found);
    charge_turn(worker, found.tally.steps, status);
    if (replica->reads->permit) range_keep_note_reads(replica->reads->permit, found.known_count);
    if (status == STATUS_BUSY) return get_from_disk(replica, client, reply, get);
    if (status != STATUS_OK) range_worker_fatal(worker, "read", range_replica_id(replica), status);
    range_work_get(replica, get->keys, found.count, found.tally.steps);
    reply->rows = found.rows;
    reply->row_count = found.count;
    range_rows_date(reply);
    range_renewals_show(worker, replica, get->keys, reply);
    range_overdue_reply(worker, replica, client->session, get->keys, reply);
    const struct range_fill_basis basis = basis_of(replica, get);
    for (uint32_t i = 0; i < found.count; i++)
        if (!found.was_known[i]) keep_missed(replica, &basis, get->keys[i], &found.rows[i]);
    return found.count;
}

/* A page from the table is quick, so it need not make room for writers. */
static bool scan_table(struct range_replica *replica, struct range_client *client,
                       const struct range_reply *reply, const struct range_scan *scan) {
    struct range_worker *worker = replica->worker;
    struct range_permit *permit = replica->reads->permit;
    if (!permit || !scan->is_of_users || reply->count_only) return false;
    struct range_reply filled = *reply;
    struct range_scan whole = *scan;
    uint64_t steps = 0;
    whole.steps_max = range_read_steps_max(worker);
    if (!range_table_scan(&permit->table, &whole, &worker->arena, &filled, &steps)) return false;
    charge_turn(worker, 1 + steps / TABLE_STEPS_PER_STEP, STATUS_OK);
    range_keep_note_reads(permit, 1);
    range_rows_count_page(replica, scan, &filled, steps);
    range_overdue_reply(worker, replica, client->session, NULL, &filled);
    return true;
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
    enum status status = range_page_read(&reader, &share, &legs, reply, ret_steps);
    charge_turn(worker, *ret_steps, status);
    note_lookup(worker->reads, status);
    if (status == STATUS_OK || status == STATUS_BUSY) range_legs_report(&legs, replica);
    const bool is_cut_short = share.steps_max < scan->steps_max && *ret_steps == share.steps_max &&
                              reply->more && reply->row_count < scan->row_limit;
    return status == STATUS_OK && is_cut_short && range_disk_admits(worker) ? STATUS_BUSY : status;
}

bool range_rows_scan(struct range_replica *replica, struct range_client *client,
                     const struct range_reply *reply, const struct range_scan *scan) {
    struct range_worker *worker = replica->worker;
    struct range_reply filled = *reply;
    if (scan_table(replica, client, reply, scan)) return true;
    if (!reply->count_only && range_scan_ahead_serve(replica, client, reply, scan)) return true;
    struct range_count_key counted = {0};
    if (reply->count_only) counted = range_counted_key(replica, scan);
    const bool may_be_overdue = reply->present_us > 0 && replica->range_state.has_deadlines;
    if (!may_be_overdue && range_counted_find(worker, &counted, scan, &filled)) {
        range_client_reply(worker, client, &filled);
        return true;
    }
    if (skips_cache(worker)) return scan_from_disk(replica, client, reply, scan, true);
    uint64_t steps;
    enum status status = read_page_at_once(replica, scan, &filled, &steps);
    if (status == STATUS_BUSY) return scan_from_disk(replica, client, reply, scan, false);
    if (status != STATUS_OK) range_worker_fatal(worker, "scan", range_replica_id(replica), status);
    range_rows_count_page(replica, scan, &filled, steps);
    range_slow_read_note_page(worker, scan, &filled, 0);
    range_counted_note(worker, &counted, scan, &filled);
    range_scan_ahead_begin(replica, scan, &filled);
    range_renewals_show(worker, replica, NULL, &filled);
    range_overdue_reply(worker, replica, client->session, NULL, &filled);
    const struct range_fill_basis basis = range_keep_basis(replica, scan->at);
    range_keep_page(replica, &basis, scan, &filled);
    return true;
}
