/* Logs that share rows, against a model: through joins, cuts, replaced entries, moves to another
 * shared log, and power cuts after any write. */
#include "storage/shared_log.h"

#include <criterion/criterion.h>

#include "base/prng.h"
#include "tests/memory_engine/memory_engine.h"

enum { LOGS = 6, WORKERS = 2, STEPS = 1500, BYTES = 600 };

struct model {
    uint64_t last;
    uint64_t entries[STEPS + 1];
};

struct member {
    struct raft_log log;
    uint32_t worker;
    struct model now, durable;
    uint64_t stable; /* entries up to here are the same in both */
    uint64_t cut;
};

static struct storage_engine *engine;
static struct storage_batch *batches[WORKERS];
static struct shared_log *shared[WORKERS];
static struct member members[LOGS];
static struct prng prng;

static void open_all(void) {
    cr_assert_eq(shared_log_recover(engine), STATUS_OK);
    for (uint32_t i = 0; i < WORKERS; i++) {
        batches[i] = storage_batch_new(engine);
        shared[i] = shared_log_new(engine, (uint8_t)i, batches[i], BYTES);
    }
    for (uint32_t i = 0; i < LOGS; i++) {
        cr_assert_eq(raft_log_open(&members[i].log, engine, i), STATUS_OK);
        members[i].now = members[i].durable;
        members[i].stable = members[i].now.last;
    }
}

static void close_all(void) {
    for (uint32_t i = 0; i < LOGS; i++)
        raft_log_done(&members[i].log);
    for (uint32_t i = 0; i < WORKERS; i++) {
        shared_log_free(shared[i]);
        storage_batch_free(batches[i]);
    }
}

static void begin(uint64_t seed) {
    prng_init(&prng, seed);
    memset(members, 0, sizeof(members));
    engine = memory_engine_new();
    open_all();
}

static void end(void) {
    close_all();
    storage_close(engine);
}

static struct slice entry_at(const struct member *member, uint64_t index) {
    return slice_make(&member->now.entries[index], sizeof(uint64_t));
}

static void append(struct member *member, uint64_t index, bool shares) {
    member->now.entries[index] = prng_next(&prng);
    member->now.last = index;
    if (member->stable >= index) member->stable = index - 1;
    if (shares) {
        if (!member->log.tail.shared) shared_log_join(shared[member->worker], &member->log);
        shared_log_append(&member->log, index, entry_at(member, index));
    } else {
        cr_assert_eq(shared_log_leave(&member->log), STATUS_OK);
        raft_log_append(&member->log, batches[member->worker], index, entry_at(member, index));
    }
}

static void sync_worker(uint32_t worker) {
    shared_log_seal(shared[worker]);
    cr_assert_eq(storage_write(engine, batches[worker], STORAGE_SYNCED), STATUS_OK);
    storage_batch_clear(batches[worker]);
    cr_assert_eq(shared_log_written(shared[worker]), STATUS_OK);
    for (uint32_t i = 0; i < LOGS; i++) {
        if (members[i].worker != worker) continue;
        members[i].durable = members[i].now;
        members[i].stable = members[i].now.last;
    }
}

static void cut(struct member *member, uint64_t index) {
    struct storage_batch *batch = storage_batch_new(engine);
    member->cut = raft_log_compact(&member->log, batch, index, UINT32_MAX);
    cr_assert_eq(storage_write(engine, batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_free(batch);
}

struct reading {
    const struct member *member;
    uint64_t next;
};

static bool compare_entry(void *ctx, uint64_t index, struct slice entry) {
    struct reading *reading = ctx;
    if (index != reading->next || !slice_equal(entry, entry_at(reading->member, index)))
        return false;
    reading->next++;
    return true;
}

static bool is_as_modelled(const struct member *member) {
    const struct raft_log *log = &member->log;
    struct reading reading = {member, log->first_index};
    enum status status = raft_log_read(log, reading.next, member->stable, compare_entry, &reading);
    return status == STATUS_OK && reading.next == member->stable + 1 &&
           log->last_index == member->now.last && log->first_index <= member->cut + 1;
}

static void step(struct member *member) {
    uint64_t choice = prng_below(&prng, 100);
    if (choice < 65) {
        append(member, member->now.last + 1, true);
    } else if (choice < 70) {
        append(member, prng_between(&prng, member->cut + 1, member->now.last + 1), false);
    } else if (choice < 82) {
        cut(member, prng_between(&prng, member->cut, member->stable));
    } else if (choice < 83) {
        shared_log_retire_all(shared[member->worker]);
    } else if (choice < 95) {
        sync_worker(member->worker);
    } else if (choice < 99 && member->stable == member->now.last) {
        cr_assert_eq(shared_log_leave(&member->log), STATUS_OK);
        member->worker = (member->worker + 1) % WORKERS;
    } else if (choice == 99) {
        close_all();
        memory_engine_crash(engine, prng_below(&prng, memory_engine_unsynced_writes(engine) + 1));
        open_all();
    }
}

Test(shared_log, logs_keep_exactly_what_was_synced) {
    for (unsigned seed = 1; seed <= 100; seed++) {
        begin(seed);
        for (unsigned i = 0; i < STEPS; i++) {
            step(&members[prng_below(&prng, LOGS)]);
            for (unsigned j = 0; j < LOGS; j++)
                if (!is_as_modelled(&members[j])) cr_assert_fail("seed %u, step %u", seed, i);
        }
        end();
    }
}

static size_t bytes_between(const char *first, const char *last) {
    struct storage_iterator *rows = storage_iterator_new(
        engine, NULL, STORAGE_RAFT, slice_from_text(first), slice_from_text(last));
    size_t bytes = 0;
    for (storage_iterator_seek_first(rows); storage_iterator_valid(rows);
         storage_iterator_next(rows))
        bytes += storage_iterator_value(rows).len;
    storage_iterator_free(rows);
    return bytes;
}

static void run_turns(uint32_t turns, bool cuts) {
    for (uint32_t turn = 0; turn < turns; turn++) {
        for (struct member *member = members; member < members + LOGS; member++) {
            if (cuts && shared_log_wants_cut(&member->log)) cut(member, member->stable);
            append(member, member->now.last + 1, true);
        }
        sync_worker(0);
        cr_assert_leq(bytes_between("j", "k"), BYTES + BYTES / 2);
    }
}

Test(shared_log, only_entries_that_are_not_cut_in_time_get_rows) {
    begin(1);
    run_turns(100, true);
    cr_assert_eq(members[0].log.tail.join_index, 0, "it has never left");
    cr_assert_eq(bytes_between("l", "m"), 0);
    run_turns(100, false);
    cr_assert_gt(bytes_between("l", "m"), 0);
    close_all();
    open_all();
    cr_assert_eq(bytes_between("j", "k") + bytes_between("p", "q"), 0);
    end();
}

/* An erasure leaves no row with entries that were cut, however little is written after it. */
Test(shared_log, all_rows_can_be_retired) {
    begin(1);
    run_turns(3, false);
    cr_assert_gt(bytes_between("j", "k"), 0);
    shared_log_retire_all(shared[0]);
    while (shared_log_is_retiring(shared[0]))
        sync_worker(0);
    cr_assert_eq(bytes_between("j", "k"), 0);
    for (unsigned i = 0; i < LOGS; i++)
        cr_assert(is_as_modelled(&members[i]));
    end();
}

Test(shared_log, a_missing_row_is_noticed) {
    static const uint8_t first_row[10] = {'j'};
    begin(1);
    run_turns(2, false);
    storage_batch_delete(batches[0], STORAGE_RAFT, slice_make(first_row, sizeof(first_row)));
    sync_worker(0);
    cr_assert_eq(shared_log_recover(engine), STATUS_CORRUPTION);
    end();
}
