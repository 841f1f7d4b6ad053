/* Who waits for whose lock, for operators.
 *
 * A request waits here only for a moment. It is then sent back, and its router asks again after a
 * pause. A note bridges that pause, so a wait that lasts is always shown, with all of its time. A
 * note goes when its holder does, or when its request is neither here nor expected back.
 *
 * Writes that sleep at a router have one request here, which tells their number and the first one's
 * client. It stands for those that were sent back, too.
 *
 * A worker publishes its waits as bytes, which never leave the process. */
#include "range/locks/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "range/contention.h"
#include "range/inbox/inbox.h"
#include "range/protocol/client_name.h"
#include "range/protocol/fence_label.h"
#include "range/requests/requests.h"
#include "storage/mvcc.h"

/* Routers ask again much sooner. After so long the client has given up. */
#define LAPSE_US 3000000U
#define NOTES_MAX 4096U
/* Of a command. They include its request id, which tells it from others. */
#define IDENTIFYING_BYTES 256U

struct note {
    struct idmap_node by_id; /* see id_of */
    uint64_t range_id;
    uint64_t since_us, until_us;
    bool reads, claims, holds_nothing;
    uint32_t sleepers;
    struct buf waiter, client;
    struct range_item *lock; /* txn_lock_encode of the one that it met */
};

/* One wait at this tick. It borrows from its request or its note. */
struct wait {
    const struct range_replica *replica;
    const struct range_pending *pending; /* either this */
    const struct note *note;             /* or this */
    struct txn_lock lock;
    struct range_claim_holder holder; /* zeroed unless the lock is one for update */
    struct line *line;
    uint32_t unlisted; /* of the requests that it stands for */
};

/* The waits for one holder at one key. */
struct line {
    struct idmap_node by_id;
    uint32_t count;
    bool has_sleepers, is_listed;
};

struct waits {
    struct wait *items;
    size_t count, cap;
    struct idmap lines; /* in the worker's arena */
};

static struct slice bytes_of(const struct txn_id *id) {
    return slice_make(id->bytes, sizeof(id->bytes));
}

/* ---- what a request shows of itself ---- */

static uint64_t id_of_bytes(const struct range_replica *replica, struct slice bytes) {
    const struct slice head = slice_make(bytes.data, min_u64(bytes.len, IDENTIFYING_BYTES));
    return checksum64_seeded(head, range_replica_id(replica)) + bytes.len;
}

/* The same for all attempts of a request. The reads of one key count as one. */
static uint64_t id_of(const struct range_pending *pending) {
    struct txn_part part;
    if (pending->state == RANGE_PENDING_LOCKED_READ)
        return id_of_bytes(pending->replica, range_pending_awaited(pending).key);
    if (pending->state == RANGE_PENDING_AWAIT) return pending->index;
    if (pending->state != RANGE_PENDING_CLAIM && txn_command_peek_part(pending->bytes, &part))
        return id_of_bytes(pending->replica, slice_make(&part.age, sizeof(part.age)));
    return id_of_bytes(pending->replica, pending->bytes);
}

/* In the worker's arena, or borrowed from the request. */
static struct slice waiter_of(const struct range_pending *pending) {
    struct txn_part part;
    if (pending->state == RANGE_PENDING_CLAIM) return pending->bytes;
    if (pending->state != RANGE_PENDING_LOCKED_COMMAND ||
        !txn_command_peek_part(pending->bytes, &part))
        return SLICE_EMPTY;
    return arena_copy(&pending->replica->worker->arena, bytes_of(&part.id));
}

/* Borrowed. That of a command is not kept with it: see range_contention_name. */
static struct slice client_of(const struct range_pending *pending) {
    if (pending->state == RANGE_PENDING_CLAIM) {
        const struct txn_lock met = range_pending_awaited(pending);
        return range_update_locks_client(pending->replica, &met, pending->bytes);
    }
    struct range_request request;
    if (pending->state == RANGE_PENDING_LOCKED_COMMAND ||
        range_request_decode(pending->bytes, &pending->replica->worker->arena, &request) !=
            STATUS_OK)
        return SLICE_EMPTY;
    return request.client;
}

/* ---- notes ---- */

static struct note *note_of(struct idmap_node *node) {
    return node ? CONTAINER_OF(node, struct note, by_id) : NULL;
}

static struct txn_lock lock_of(const struct note *note) {
    struct txn_lock lock;
    enum status status = txn_lock_decode(range_item_bytes(note->lock), &lock);
    ASSERT(status == STATUS_OK); /* a request has waited for it */
    return lock;
}

static void forget(struct idmap *notes, struct note *note) {
    idmap_remove(notes, note->by_id.id);
    buf_done(&note->waiter);
    buf_done(&note->client);
    range_item_unref(note->lock);
    memory_free(note);
}

void range_contention_note(const struct range_pending *pending) {
    struct range_worker *worker = pending->replica->worker;
    struct idmap *notes = &worker->lock_waits->notes;
    if (pending->has_claims) return;
    const uint64_t id = id_of(pending);
    struct note *note = note_of(idmap_get(notes, id));
    if (pending->state != RANGE_PENDING_CLAIM && range_pending_near_deadline(pending)) {
        if (note) forget(notes, note); /* it will not come again */
        return;
    }
    if (!note && notes->count >= NOTES_MAX) return;
    if (!note) {
        note = MEMORY_NEW(struct note);
        note->range_id = range_replica_id(pending->replica);
        note->since_us = pending->since_us;
        note->reads = pending->state == RANGE_PENDING_LOCKED_READ;
        note->claims = pending->state == RANGE_PENDING_CLAIM;
        idmap_put(notes, &note->by_id, id);
    } else {
        range_item_unref(note->lock);
    }
    note->lock = range_item_of_call(range_item_bytes(pending->lock));
    note->until_us = worker->now_us + LAPSE_US;
    note->sleepers = pending->sleepers;
    note->holds_nothing = pending->holds_nothing;
    buf_assign(&note->waiter, waiter_of(pending));
    if (note->client.len == 0) buf_assign(&note->client, client_of(pending));
}

void range_contention_name(const struct range_pending *command, struct slice client) {
    const struct idmap *notes = &command->replica->worker->lock_waits->notes;
    struct note *note = note_of(idmap_get(notes, id_of(command)));
    if (note) buf_assign(&note->client, client);
}

void range_contention_forget_claim(const struct range_replica *replica, struct slice key,
                                   const struct txn_id *id) {
    struct idmap *notes = &replica->worker->lock_waits->notes;
    if (notes->count == 0) return;
    struct note *note = note_of(idmap_get(notes, id_of_bytes(replica, bytes_of(id))));
    if (note && slice_equal(lock_of(note).key, key)) forget(notes, note);
}

void range_contention_done(struct range_worker *worker) {
    struct idmap *notes = &worker->lock_waits->notes;
    for (struct idmap_node *node = idmap_next(notes, NULL); node;) {
        struct note *note = note_of(node);
        node = idmap_next(notes, node);
        forget(notes, note);
    }
    idmap_done(notes);
    buf_done(&worker->lock_waits->published);
}

/* ---- the waits at a tick ---- */

/* A lock for update passes from claim to claim, so the one that was met may be out of date. False:
 * nobody holds it. */
static bool follow_claims(struct wait *wait) {
    const struct slice waiter =
        wait->note ? slice_from_buf(&wait->note->waiter) : wait->pending->bytes;
    if (!range_update_locks_holder(wait->replica, &wait->lock, waiter, &wait->holder)) return false;
    wait->lock.id = wait->holder.id;
    wait->lock.anchor = wait->holder.anchor;
    return true;
}

/* A claim waits until it is its turn, and any other request for the holder that it met. */
static bool still_waits(struct wait *wait) {
    const struct range_replica *replica = wait->replica;
    const struct txn_id met = wait->lock.id;
    struct txn_lock any;
    if (wait->lock.ts > 0)
        return txn_locks_first_of(
            replica->worker->locks, slice_from_buf(&replica->descriptor.start),
            slice_from_buf(&replica->descriptor.end), &met, &replica->worker->arena, &any);
    if (!follow_claims(wait)) return false;
    if (!wait->note->claims) return txn_id_equal(&met, &wait->lock.id);
    return !slice_equal(slice_from_buf(&wait->note->waiter), bytes_of(&wait->lock.id));
}

static uint32_t sleepers_of(const struct wait *wait) {
    return wait->note ? wait->note->sleepers : wait->pending->sleepers;
}

static void add(struct waits *waits, struct wait wait) {
    const uint64_t id = checksum64_seeded(wait.lock.key, checksum64(bytes_of(&wait.lock.id)));
    struct idmap_node *node = idmap_get(&waits->lines, id);
    if (node) {
        wait.line = CONTAINER_OF(node, struct line, by_id);
    } else {
        wait.line = arena_alloc(&wait.replica->worker->arena, sizeof(*wait.line));
        *wait.line = (struct line){0};
        idmap_put(&waits->lines, &wait.line->by_id, id);
    }
    wait.line->has_sleepers |= sleepers_of(&wait) > 0;
    MEMORY_RESERVE(waits->items, waits->cap, waits->count + 1);
    waits->items[waits->count++] = wait;
}

static struct note *find_note(const struct range_pending *pending) {
    const struct idmap *notes = &pending->replica->worker->lock_waits->notes;
    return notes->count > 0 ? note_of(idmap_get(notes, id_of(pending))) : NULL;
}

/* A request that is back keeps its note for this tick, or until it is sent back again. */
static void renew_notes(struct range_worker *worker, const struct list_node *all) {
    LIST_FOR_EACH (node, all) {
        LIST_FOR_EACH (link, &CONTAINER_OF(node, struct range_waiters, in_worker)->requests) {
            struct note *note = find_note(range_pending_of(link));
            if (note) note->until_us = worker->now_us;
        }
    }
}

static void add_notes(struct waits *waits, struct range_worker *worker) {
    struct idmap *notes = &worker->lock_waits->notes;
    if (notes->count == 0) return;
    renew_notes(worker, &worker->lock_waits->behind_locks);
    renew_notes(worker, &worker->lock_waits->behind_claims);
    for (struct idmap_node *node = idmap_next(notes, NULL); node;) {
        struct note *note = note_of(node);
        struct wait wait = {.replica = range_worker_find(worker, note->range_id),
                            .note = note,
                            .lock = lock_of(note)};
        node = idmap_next(notes, node);
        if (wait.replica && wait.replica->leads && worker->now_us <= note->until_us &&
            still_waits(&wait))
            add(waits, wait);
        else
            forget(notes, note);
    }
}

static void add_requests(struct waits *waits, const struct list_node *all, bool behind_claims) {
    LIST_FOR_EACH (node, all) {
        LIST_FOR_EACH (link, &CONTAINER_OF(node, struct range_waiters, in_worker)->requests) {
            const struct range_pending *pending = range_pending_of(link);
            if (pending->has_claims || find_note(pending)) continue;
            struct wait wait = {.replica = pending->replica,
                                .pending = pending,
                                .lock = range_pending_awaited(pending)};
            if (!behind_claims || follow_claims(&wait)) add(waits, wait);
        }
    }
}

/* ---- publishing ---- */

static uint32_t count_requests(const struct wait *wait) {
    const struct note *note = wait->note;
    if (sleepers_of(wait) > 0) return sleepers_of(wait);
    bool is_absent_write =
        note && !note->reads && !note->claims && note->until_us > wait->replica->worker->now_us;
    /* All writes behind a locked interval sleep in one queue, which may ask at another key. */
    struct range_fence_label label;
    const bool sleeps = wait->line->has_sleepers || range_fence_label_of(&wait->lock, &label);
    return is_absent_write && sleeps ? 0 : 1;
}

/* The claim of sleeping writes counts as a transaction only if others may wait for it. */
static struct slice shown_waiter(const struct wait *wait) {
    const struct note *note = wait->note;
    if (sleepers_of(wait) > 0 && (note ? note->holds_nothing : wait->pending->holds_nothing))
        return SLICE_EMPTY;
    return note ? slice_from_buf(&note->waiter) : waiter_of(wait->pending);
}

static struct slice shown_client(const struct wait *wait) {
    if (wait->unlisted < sleepers_of(wait)) return SLICE_EMPTY;
    return wait->note ? slice_from_buf(&wait->note->client) : client_of(wait->pending);
}

static uint64_t age_us_of(const struct wait *wait) {
    const uint64_t now_ms = range_locks_oracle_ms(wait->replica->worker);
    return (now_ms - min_u64(wait->lock.ts >> MVCC_TS_COUNTER_BITS, now_ms)) * 1000;
}

/* A locked interval is shown as a lock for update of the transaction that has asked for it. */
static void encode_holder(struct buf *out, const struct wait *wait) {
    struct range_fence_label label = {.start = wait->lock.anchor,
                                      .client = wait->holder.client,
                                      .holder = bytes_of(&wait->lock.id)};
    const bool is_interval = range_fence_label_of(&wait->lock, &label);
    encode_bytes(out, label.holder);
    encode_bytes(out, label.start);
    encode_bytes(out, label.client);
    encode_u8(out, is_interval || wait->holder.is_interval);
    encode_u8(out, is_interval || wait->holder.is_transaction);
    encode_u8(out, wait->holder.waits);
    encode_varint(out, is_interval ? age_us_of(wait) : wait->holder.held_us);
}

static void encode_wait(struct buf *out, const struct wait *wait) {
    const struct range_pending *pending = wait->pending;
    const struct note *note = wait->note;
    const uint64_t now_us = wait->replica->worker->now_us;
    const uint64_t since_us = note ? note->since_us : pending->since_us;
    encode_varint(out, range_replica_id(wait->replica));
    encode_varint(out, now_us - min_u64(since_us, now_us));
    encode_u8(out, note ? note->reads : pending->state == RANGE_PENDING_LOCKED_READ);
    encode_bytes(out, shown_waiter(wait));
    encode_bytes(out, shown_client(wait));
    encode_bytes(out, wait->lock.key);
    encode_holder(out, wait);
    encode_varint(out, wait->line->count);
}

static struct range_contention decode_wait(struct decoder *in) {
    struct range_contention wait = {.range_id = decode_varint(in)};
    wait.waited_us = decode_varint(in);
    wait.reads = decode_u8(in);
    wait.waiter = decode_bytes(in);
    wait.waiter_client = range_client_name_decode(decode_bytes(in));
    wait.key = decode_bytes(in);
    wait.holder = decode_bytes(in);
    wait.anchor = decode_bytes(in);
    wait.holder_client = range_client_name_decode(decode_bytes(in));
    wait.in_interval = decode_u8(in);
    wait.for_update = decode_u8(in);
    wait.holder_waits = decode_u8(in);
    wait.held_us = decode_varint(in);
    wait.key_waiters = (uint32_t)decode_varint(in);
    ASSERT(!in->failed); /* it was encoded here */
    return wait;
}

/* One wait of each line comes first, so that a long line hides no other holder. */
static void encode_waits(struct buf *out, const struct waits *waits) {
    uint32_t count = 0;
    for (size_t i = 0; i < waits->count; i++) {
        struct wait *wait = &waits->items[i];
        wait->unlisted = count_requests(wait);
        wait->line->count += wait->unlisted;
    }
    for (int round = 0; round < 2; round++) {
        for (size_t i = 0; i < waits->count; i++) {
            struct wait *wait = &waits->items[i];
            while (wait->unlisted > 0 && count < RANGE_CONTENTION_WAITS_MAX &&
                   (round > 0 || !wait->line->is_listed)) {
                encode_wait(out, wait);
                wait->line->is_listed = true;
                wait->unlisted--;
                count++;
            }
        }
    }
}

void range_contention_publish(struct range_worker *worker) {
    struct range_worker_lock_waits *own = worker->lock_waits;
    struct waits waits = {0};
    struct buf encoded = {0};
    if (range_pending_lock_wait_count(worker) == 0 && own->notes.count == 0 &&
        own->published.len == 0)
        return;
    arena_reset(&worker->arena);
    add_notes(&waits, worker); /* first, since these are the waits that last */
    add_requests(&waits, &own->behind_locks, false);
    add_requests(&waits, &own->behind_claims, true);
    encode_waits(&encoded, &waits);
    idmap_done(&waits.lines);
    memory_free(waits.items);
    mutex_lock(&worker->published_lock);
    buf_done(&own->published);
    own->published = encoded;
    mutex_unlock(&worker->published_lock);
}

void range_store_contention(struct range_store *store, range_contention_fn *each, void *ctx) {
    struct buf waits = {0};
    for (uint32_t i = 0; i < store->worker_count; i++) {
        struct range_worker *worker = store->workers[i];
        mutex_lock(&worker->published_lock);
        buf_append(&waits, slice_from_buf(&worker->lock_waits->published));
        mutex_unlock(&worker->published_lock);
    }
    struct decoder in = decoder_make(slice_from_buf(&waits));
    while (decoder_left(&in) > 0) {
        const struct range_contention wait = decode_wait(&in);
        each(ctx, &wait);
    }
    buf_done(&waits);
}
