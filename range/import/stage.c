/* A restore sends a table to every replica of a range, part by part. Each writes it beside the
 * turns, and answers the last part when the table is durable. Only when all have answered does the
 * restore have the table's name and hash logged. tests/models/staging.pml shows why a majority is
 * too few.
 *
 * The engine keeps the table across restarts, until the replica has read its rows back, is sealed,
 * or is removed. So whoever applies the entry has the table or its rows: a replica that joins later
 * begins with a snapshot from behind the entry, or makes the entry void by joining before it.
 *
 * A staging is idle, or its job writes one part: from range_import_stage until part_written.
 *
 * 1. A worker has at most STAGING_MAX stagings.
 * 2. A staging holds a session exactly while it has a part to answer.
 * 3. The parts are written in order, each where the last one has ended.
 * 4. A staging ends with its last part, or with the first that is not sound. */
#include "range/import/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/inbox/inbox.h"

#define STAGING_MAX 16U /* of a worker */
#define ABANDON_US 40000000U

struct staging {
    struct list_node link; /* worker->staging */
    struct storage_table name;
    uint64_t due_us; /* of the next part */
    struct range_job job;
    /* ---- the job's, while it is busy ---- */
    struct storage_ingest *ingest;
    struct range_import_rows rows; /* of all parts */
    uint64_t bytes, hash;
    bool is_sound;
    /* ---- the part that it writes ---- */
    struct buf part;
    struct range_import import;    /* the job decodes it */
    struct range_session *session; /* NULL: none waits */
    uint64_t call_id;
};

void range_import_answer(struct range_worker *worker, struct range_client *client, uint64_t call_id,
                         enum range_import_answer answer) {
    const struct range_reply reply = {
        .call_id = call_id, .code = RANGE_REPLY_OK, .kind = RANGE_IMPORT, .as_of = answer};
    range_client_reply(worker, client, &reply);
}

static void release_part(struct staging *staging) {
    if (staging->session) staging->session->release(staging->session);
    staging->session = NULL;
}

static void staging_free(struct staging *staging) {
    range_background_forget(&staging->job);
    release_part(staging);
    list_remove(&staging->link);
    storage_ingest_free(staging->ingest);
    range_import_rows_done(&staging->rows);
    buf_done(&staging->part);
    memory_free(staging);
}

/* ---- one part ---- */

static bool belongs_to(const struct range_import_table *table, const struct range_export_row *row) {
    struct slice value;
    return row->ts <= table->newest_ts && slice_compare(row->key, table->first_key) >= 0 &&
           slice_compare(row->key, table->last_key) <= 0 &&
           range_export_row_user_value(row, &value);
}

static void write_part(struct range_job *job) {
    struct staging *staging = CONTAINER_OF(job, struct staging, job);
    const struct range_import_table *table = &staging->import.table;
    struct range_import_rows *rows = &staging->rows;
    enum status status = STATUS_OK;
    bool is_decoded = range_import_stages(slice_from_buf(&staging->part), &staging->import);
    ASSERT(is_decoded);                            /* as on arrival */
    ASSERT_CMP(table->offset, ==, staging->bytes); /* invariant 3 */
    rows->in = decoder_make(staging->import.rows);
    while (status == STATUS_OK && range_import_rows_next(rows)) {
        staging->is_sound = rows->for_table && belongs_to(table, &rows->row);
        if (!staging->is_sound) return;
        staging->hash = range_import_hash(staging->hash, &rows->row);
        status = storage_ingest_add(staging->ingest, STORAGE_DATA, slice_from_buf(&rows->key),
                                    slice_from_buf(&rows->value));
    }
    staging->bytes += staging->import.rows.len;
    staging->is_sound = !rows->in.failed;
    if (status == STATUS_OK && staging->is_sound && staging->bytes >= table->bytes) {
        staging->is_sound = staging->hash == table->hash;
        if (staging->is_sound) status = storage_ingest_prepare(staging->ingest, NULL, 0);
    }
    if (status != STATUS_OK)
        range_worker_fatal(job->worker, "staging of a table", table->range_id, status);
}

static void part_written(struct range_job *job) {
    struct staging *staging = CONTAINER_OF(job, struct staging, job);
    struct range_worker *worker = job->worker;
    const struct storage_table name = staging->name;
    const struct range_replica *replica = range_worker_find(worker, name.owner);
    ASSERT(staging->session); /* invariant 2 */
    enum range_import_answer answer = RANGE_IMPORT_CHANGED;
    if (replica && staging->is_sound) answer = range_import_judge_table(replica, &staging->import);
    bool goes_on = answer == RANGE_IMPORT_DONE && staging->bytes < staging->import.table.bytes;
    struct range_client *client = range_client_get(worker, staging->session);
    range_import_answer(worker, client, staging->call_id, answer);
    range_client_put(worker, client);
    release_part(staging);
    staging->due_us = worker->now_us + ABANDON_US;
    if (!goes_on) staging_free(staging);
    if (answer != RANGE_IMPORT_DONE) storage_table_drop(worker->store->engine, name);
}

/* ---- the tables of a worker ---- */

static struct staging *find(struct range_worker *worker, struct storage_table name) {
    LIST_FOR_EACH (node, &worker->staging) {
        struct staging *staging = CONTAINER_OF(node, struct staging, link);
        if (staging->name.owner == name.owner && staging->name.number == name.number)
            return staging;
    }
    return NULL;
}

static bool has_room(const struct range_worker *worker) {
    uint32_t count = 0;
    LIST_FOR_EACH (node, &worker->staging)
        count++;
    ASSERT_CMP(count, <=, STAGING_MAX); /* invariant 1 */
    return count < STAGING_MAX;
}

/* Adds an idle staging for the table. BUSY: there is no room; or as storage_ingest_keep. */
static enum status begin_table(struct range_worker *worker,
                               const struct range_import_table *table) {
    const struct storage_table name = range_import_name(table);
    struct storage_ingest *ingest = NULL;
    /* A restore that has died leaves tables unfinished. They give way when its claims have lapsed.
     */
    if (!has_room(worker))
        range_import_expire(worker, worker->now_us + ABANDON_US - RANGE_IMPORT_CLAIM_US);
    if (!has_room(worker)) return STATUS_BUSY;
    enum status status = storage_ingest_new(worker->store->engine, &ingest);
    if (status != STATUS_OK && status != STATUS_BUSY)
        range_worker_fatal(worker, "staging of a table", name.owner, status);
    if (status == STATUS_OK) status = storage_ingest_keep(ingest, name, table->is_plain);
    if (status != STATUS_OK) {
        storage_ingest_free(ingest);
        return status;
    }
    struct staging *staging = MEMORY_NEW(struct staging);
    *staging = (struct staging){.name = name, .ingest = ingest};
    list_push_back(&worker->staging, &staging->link);
    return STATUS_OK;
}

enum status range_import_stage(struct range_replica *replica, struct range_client *client,
                               const struct range_request *request,
                               const struct range_import *import) {
    struct range_worker *worker = replica->worker;
    const struct storage_table name = range_import_name(&import->table);
    enum range_import_answer answer = range_import_judge_table(replica, import);
    bool begins = answer == RANGE_IMPORT_DONE && import->table.offset == 0 && !find(worker, name);
    if (begins && begin_table(worker, &import->table) == STATUS_BUSY) return STATUS_BUSY;
    struct staging *staging = find(worker, name);
    bool is_next = staging && !staging->job.busy && staging->bytes == import->table.offset;
    if (answer == RANGE_IMPORT_DONE && !is_next) answer = RANGE_IMPORT_CHANGED;
    if (answer != RANGE_IMPORT_DONE) {
        range_import_answer(worker, client, request->call_id, answer);
        return STATUS_OK;
    }
    ASSERT(!staging->session);                        /* invariant 2 */
    ASSERT(staging->bytes == 0 || staging->is_sound); /* invariant 4 */
    buf_assign(&staging->part, request->import);
    staging->session = client->session;
    staging->session->retain(staging->session);
    staging->call_id = request->call_id;
    range_background_submit(worker, &staging->job, write_part, part_written);
    return STATUS_OK;
}

void range_import_expire(struct range_worker *worker, uint64_t now_us) {
    LIST_FOR_EACH_SAFE (node, &worker->staging) {
        struct staging *staging = CONTAINER_OF(node, struct staging, link);
        if (now_us == UINT64_MAX || (!staging->job.busy && now_us >= staging->due_us))
            staging_free(staging);
    }
}

void range_import_tidy(const struct range_replica *replica) {
    const uint64_t range_id = range_replica_id(replica);
    bool needs_none = replica->life == RANGE_TOMBSTONE || replica->range_state.safe_point > 0;
    if (!needs_none || range_id > STORAGE_TABLE_OWNER_MAX) return;
    LIST_FOR_EACH (node, &replica->worker->staging) {
        struct staging *staging = CONTAINER_OF(node, struct staging, link);
        if (staging->name.owner == range_id) staging->due_us = 0; /* the next tick gives it up */
    }
    storage_table_drop(replica->worker->store->engine,
                       (struct storage_table){.owner = (uint32_t)range_id});
}
