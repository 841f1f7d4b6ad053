/* The rules, which tests/models/renewals.pml checks:
 *
 *  N1  A renewal is noted only where a linearizable read would be served, and only if the timer's
 *      newest version is marked IN_MEMORY and has no lock.
 *  N2  A lease without a note counts as renewed when the notes began. They begin anew with each
 *      leadership, and when the range gains keys.
 *  N3  A note is kept for longer than any such lease lives.
 *
 * So once a checkpoint has replaced the mark, the answer to ASK covers all renewals that were ever
 * noted, by any leader. Nothing here ends a lease. */
#include "range/renewals/internal.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/metrics.h"
#include "range/requests/requests.h"
#include "storage/mvcc.h"
#include "txn/locks/locks.h"
#include "txn/reserved.h"

#define NOTE_LIFE_US (RANGE_RENEW_TTL_MS_MAX * UINT64_C(1000) + 2000000)
#define NOTES_MAX (1U << 20)                     /* further leases are renewed through the log */
#define DROPS_MAX (2U * RANGE_RENEW_LEASES_MAX)  /* of old notes, by one request */
#define TIMER_READ_STEPS 8U                      /* its key is long */
#define TIMESTAMP_AGE_US_MAX UINT64_C(500000)    /* then a newer one is asked for */
#define OPEN_TIMER SLICE_LITERAL("\x01\x00\x00") /* format 1, not closed, no refusal */
#define HEAD_BYTES 3U                            /* those three; the time to live follows */
#define CLOSED_OFFSET 1U

struct note {
    struct idmap_node by_id;
    struct list_node by_age;
    uint64_t renewed_us;
    /* From the timer. A time to live of 0: the timer may have changed, and must be read again. */
    uint32_t ttl_ms, owner_len;
    uint8_t owner[];
};

struct range_notes {
    struct idmap by_id;
    struct list_node by_age; /* the oldest first */
    struct buf key;          /* for range_timer_key */
};

/* ---- notes ---- */

static struct note *find(const struct range_replica *replica, int64_t id) {
    const struct range_notes *notes = replica->renewals->notes;
    struct idmap_node *node = notes ? idmap_get(&notes->by_id, (uint64_t)id) : NULL;
    return node ? CONTAINER_OF(node, struct note, by_id) : NULL;
}

static void drop(struct range_notes *notes, struct note *note) {
    idmap_remove(&notes->by_id, note->by_id.id);
    list_remove(&note->by_age);
    memory_free(note);
}

static void drop_old(struct range_notes *notes, uint64_t now_us) {
    for (uint32_t i = 0; i < DROPS_MAX && !list_empty(&notes->by_age); i++) {
        struct note *oldest = CONTAINER_OF(notes->by_age.next, struct note, by_age);
        if (oldest->renewed_us + NOTE_LIFE_US > now_us) return;
        drop(notes, oldest);
    }
}

/* Replaces the lease's note, if it has one. */
static struct note *add(struct range_replica *replica, int64_t id, uint32_t ttl_ms,
                        struct slice owner) {
    struct range_notes *notes = replica->renewals->notes;
    struct note *before = find(replica, id);
    if (before) drop(notes, before);
    struct note *note = memory_alloc(sizeof(*note) + owner.len);
    *note = (struct note){.ttl_ms = ttl_ms, .owner_len = (uint32_t)owner.len};
    if (owner.len > 0) memcpy(note->owner, owner.data, owner.len);
    list_init(&note->by_age);
    idmap_put(&notes->by_id, &note->by_id, (uint64_t)id);
    return note;
}

static uint64_t quiet_ms(const struct range_replica *replica, const struct note *note) {
    uint64_t renewed_us = note ? note->renewed_us : replica->renewals->since_us;
    return (replica->worker->now_us - min_u64(renewed_us, replica->worker->now_us)) / 1000;
}

void range_renewals_key_changed(struct range_replica *replica, struct slice key) {
    int64_t id;
    if (!replica->renewals->notes || !range_timer_id(key, &id)) return;
    struct note *note = find(replica, id);
    if (note) note->ttl_ms = 0;
}

void range_renewals_forget(struct range_replica *replica) {
    struct range_notes *notes = replica->renewals->notes;
    if (!notes) return;
    while (!list_empty(&notes->by_age))
        drop(notes, CONTAINER_OF(notes->by_age.next, struct note, by_age));
    idmap_done(&notes->by_id);
    buf_done(&notes->key);
    memory_free(notes);
    replica->renewals->notes = NULL;
}

void range_renewals_begin(struct range_replica *replica) {
    range_renewals_forget(replica);
    replica->renewals->since_us = replica->worker->now_us;
}

/* ---- requests ---- */

/* What a marked timer says (leases/rows.h). */
struct timer {
    uint32_t ttl_ms;
    struct slice owner;
};

/* NOTED: the lease may be renewed in memory. The owner is borrowed from the worker's scratch. */
static enum range_renewal_state read_timer(struct range_replica *replica, struct slice key,
                                           struct timer *ret_timer) {
    struct range_worker *worker = replica->worker;
    const struct txn_lock_filter filter = {.writes_only = true};
    struct txn_lock lock;
    if (txn_locks_count(worker->locks) > 0 &&
        txn_locks_find(worker->locks, key, &filter, &worker->arena, &lock))
        return RANGE_RENEWAL_LOCKED;
    const struct mvcc_reader reader = {.engine = worker->store->cached};
    struct mvcc_version version;
    enum status status = mvcc_get(&reader, key, MVCC_TS_MAX, &worker->scratch, &version);
    if (status == STATUS_BUSY) return RANGE_RENEWAL_UNCACHED;
    if (status == STATUS_NOT_FOUND) return RANGE_RENEWAL_NONE;
    if (status != STATUS_OK) range_worker_fatal(worker, "read", range_replica_id(replica), status);
    if (version.kind != MVCC_PUT || version.meta.lease != RANGE_TIMER_IN_MEMORY)
        return RANGE_RENEWAL_NONE;
    struct decoder in = decoder_make(version.value);
    bool open = slice_equal(decode_fixed(&in, OPEN_TIMER.len), OPEN_TIMER);
    uint64_t ttl_ms = decode_varint(&in);
    struct slice owner = decode_bytes(&in);
    if (in.failed || !open || ttl_ms == 0 || ttl_ms > RANGE_RENEW_TTL_MS_MAX)
        return RANGE_RENEWAL_NONE;
    *ret_timer = (struct timer){(uint32_t)ttl_ms, owner};
    return RANGE_RENEWAL_NOTED;
}

static struct range_renewal renew(struct range_replica *replica,
                                  const struct range_request *request, int64_t id,
                                  uint64_t *steps) {
    struct range_notes *notes = replica->renewals->notes;
    struct note *note = find(replica, id);
    bool is_current = note && note->ttl_ms > 0;
    struct timer timer = {0};
    if (is_current) {
        timer = (struct timer){note->ttl_ms, slice_make(note->owner, note->owner_len)};
    } else {
        *steps += TIMER_READ_STEPS;
        enum range_renewal_state state =
            read_timer(replica, range_timer_key(&notes->key, id), &timer);
        if (state != RANGE_RENEWAL_NOTED) return (struct range_renewal){state, 0};
    }
    bool permitted =
        request->renew->action == RANGE_RENEW_ANY || slice_equal(timer.owner, request->user);
    if (!permitted || (!note && notes->by_id.count >= NOTES_MAX))
        return (struct range_renewal){RANGE_RENEWAL_NONE, 0};
    if (!is_current) note = add(replica, id, timer.ttl_ms, timer.owner);
    note->renewed_us = replica->worker->now_us;
    list_remove(&note->by_age);
    list_push_back(&notes->by_age, &note->by_age);
    metric_add(&metric_range_renewals_noted_total, 1);
    return (struct range_renewal){RANGE_RENEWAL_NOTED, timer.ttl_ms};
}

static struct range_renewal tell(const struct range_replica *replica, int64_t id) {
    const struct note *note = find(replica, id);
    return (struct range_renewal){
        note ? RANGE_RENEWAL_NOTED : RANGE_RENEWAL_NONE,
        (uint32_t)min_u64(quiet_ms(replica, note), RANGE_RENEW_TTL_MS_MAX)};
}

/* The ids ascend, so the last one that fits is found from the end. 0: the first lies outside. */
static uint32_t count_within(struct range_replica *replica,
                             const struct range_renew_request *asked) {
    const struct range_descriptor *range = &replica->descriptor;
    struct buf *key = &replica->renewals->notes->key;
    if (!range_descriptor_contains(range, range_timer_key(key, asked->ids[0]))) return 0;
    uint32_t count = asked->count;
    while (!range_descriptor_contains(range, range_timer_key(key, asked->ids[count - 1])))
        count--;
    return count;
}

/* A renewal does not wait for the oracle, so that it costs little and outlasts placement. */
static uint64_t recent_ts(struct range_replica *replica) {
    struct range_worker *worker = replica->worker;
    if (worker->now_us > worker->oracle.newest_us + TIMESTAMP_AGE_US_MAX)
        worker->oracle.time_wanted = true;
    return max_u64(worker->oracle.newest_ts, replica->applied.last_commit_ts);
}

uint64_t range_renewals_serve(struct range_replica *replica, struct range_client *client,
                              const struct range_request *request) {
    struct range_worker *worker = replica->worker;
    const struct range_renew_request *asked = request->renew;
    if (!replica->leads) {
        range_refuse_not_leader(replica, client, request->call_id);
        return 0;
    }
    if (!replica->renewals->notes) {
        replica->renewals->notes = MEMORY_NEW(struct range_notes);
        list_init(&replica->renewals->notes->by_age);
    }
    uint32_t count = count_within(replica, asked);
    if (count == 0) {
        range_refuse_text(worker, client, request->call_id, RANGE_REPLY_INVALID,
                          SLICE_LITERAL("the first lease's timer lies outside of the range"));
        return 0;
    }
    drop_old(replica->renewals->notes, worker->now_us);
    struct range_renewal *renewals = ARENA_NEW_ARRAY(&worker->arena, struct range_renewal, count);
    uint64_t steps = count;
    for (uint32_t i = 0; i < count; i++)
        renewals[i] = asked->action == RANGE_RENEW_ASK
                          ? tell(replica, asked->ids[i])
                          : renew(replica, request, asked->ids[i], &steps);
    const struct range_renew_reply answer = {recent_ts(replica), count, renewals};
    const struct range_reply reply = {
        .call_id = request->call_id, .code = RANGE_REPLY_OK, .kind = RANGE_RENEW, .renew = &answer};
    range_client_reply(worker, client, &reply);
    return steps;
}

/* ---- what readers see ---- */

/* A replica that cannot know must not make the lease look overdue. */
static uint64_t renewed_ts(const struct range_replica *replica, struct slice key, int64_t id,
                           uint64_t now_ts) {
    if (!replica || !replica->leads || !range_descriptor_contains(&replica->descriptor, key))
        return now_ts;
    uint64_t quiet = quiet_ms(replica, find(replica, id)) << MVCC_TS_COUNTER_BITS;
    return now_ts > quiet ? now_ts - quiet : 1;
}

static struct slice lengthened(struct arena *arena, struct slice timer, uint64_t by_ms) {
    struct decoder in = decoder_make(timer);
    struct buf out = buf_from_slice(decode_fixed(&in, HEAD_BYTES));
    encode_varint(&out, min_u64(decode_varint(&in) + by_ms, RANGE_TIMER_TTL_MS_MAX));
    buf_append(&out, decode_fixed(&in, decoder_left(&in)));
    if (!in.failed) timer = arena_copy(arena, slice_from_buf(&out));
    buf_done(&out);
    return timer;
}

static bool is_open_timer(struct slice key, struct slice value) {
    return txn_key_is_reserved(key) && txn_reserved_name(key).data[0] == 't' &&
           value.len > HEAD_BYTES && value.data[CLOSED_OFFSET] == 0;
}

/* A restore renews every timer (leases/rows.h) without writing it. Routers of all releases
 * compute the time left from a timer's version and time to live, so a reply changes one of the two.
 * An extension thus keeps the time that the restore gave, whichever router writes it. */
static void show_restored(struct range_worker *worker, const struct slice *keys,
                          struct range_reply *reply) {
    uint64_t opened_ts = range_store_opened_ts(worker->store);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct range_row *row = &reply->rows[i];
        struct slice key = keys ? keys[i] : row->key;
        if (row->version >= opened_ts || !is_open_timer(key, row->value)) continue;
        int64_t lease;
        if (!keys || range_timer_id(key, &lease)) {
            row->version = opened_ts;
        } else { /* a GET of a hold, whose version will guard a write */
            uint64_t age_ms = (opened_ts - row->version) >> MVCC_TS_COUNTER_BITS;
            row->value = lengthened(&worker->arena, row->value, age_ms + 1);
        }
    }
}

void range_renewals_show(struct range_worker *worker, const struct range_replica *replica,
                         const struct slice *keys, struct range_reply *reply) {
    if (reply->with_meta || !reply->dated) return;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct range_row *row = &reply->rows[i];
        if (row->meta.lease == RANGE_TIMER_LOGGED) continue;
        struct slice key = keys ? keys[i] : row->key;
        int64_t id;
        if (!range_timer_id(key, &id)) continue;
        uint64_t ts = renewed_ts(replica, key, id, reply->as_of);
        row->version = row->meta.lease == RANGE_TIMER_IN_MEMORY ? max_u64(row->version, ts)
                                                                : min_u64(row->version, ts);
    }
    show_restored(worker, keys, reply);
}
