/* What a member of a Raft group keeps in its engine, and finds there again. */
#include <criterion/criterion.h>

#include "raft/host/host.h"
#include "raft/message_codec.h"
#include "storage/view.h"
#include "tests/memory_engine/memory_engine.h"

#define GROUP 7u

/* An owner with next to no apply state of its own. */
struct member {
    struct storage_engine *engine;
    struct storage_batch *batch;
    struct raft_host host;
    struct raft_log_id applied, truncated;
    struct buf scratch;
};

/* Born behind entry 10 of term 1. */
static void member_init(struct member *member) {
    *member = (struct member){.applied = {1, 10}, .truncated = {1, 10}};
    member->engine = memory_engine_new();
    member->batch = storage_batch_new(member->engine);
    raft_host_init(&member->host, member->engine, GROUP, &member->applied, &member->truncated);
    raft_host_put_birth(&member->host, member->batch, &(struct raft_hard_state){1, 0, 10});
}

static void member_done(struct member *member) {
    buf_done(&member->scratch);
    storage_batch_free(member->batch);
    storage_close(member->engine);
}

static void write_batch(struct member *member) {
    cr_assert_eq(storage_write(member->engine, member->batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_clear(member->batch);
}

/* One entry at `index`, and the hard state that the core has by then. */
static void put_entry(struct member *member, uint64_t index, enum raft_entry_kind kind,
                      struct raft_hard_state hard_state) {
    struct raft_entry entry = {.id = {hard_state.term, index}, .kind = kind};
    struct raft_ready ready = {.hard_state = hard_state, .entries = &entry, .entry_count = 1};
    size_t bytes = raft_host_put_work(&member->host, member->batch, &ready, &member->scratch);
    cr_assert_gt(bytes, 0);
    write_batch(member);
}

static struct raft_hard_state read_hard_state(const struct member *member) {
    struct raft_hard_state hard_state;
    cr_assert_eq(raft_host_read_hard_state(&member->host, &hard_state), STATUS_OK);
    return hard_state;
}

static void reopen(struct member *member) {
    raft_host_init(&member->host, member->engine, GROUP, &member->applied, &member->truncated);
    cr_assert_eq(raft_log_open(&member->host.log, member->engine, GROUP), STATUS_OK);
}

/* H2: a commit index is worth a write only where a change of the configuration depends on it. */
Test(raft_host, writes_a_commit_with_what_follows_a_change) {
    struct member member;
    member_init(&member);
    (void)raft_host_start(&member.host, &(struct raft_hard_state){1, 0, 10});
    put_entry(&member, 11, RAFT_ENTRY_NORMAL, (struct raft_hard_state){2, 3, 10});
    cr_assert_eq(read_hard_state(&member).vote, 3, "a vote is written when it is given");
    put_entry(&member, 12, RAFT_ENTRY_CONF_CHANGE, (struct raft_hard_state){2, 3, 11});
    put_entry(&member, 13, RAFT_ENTRY_NORMAL, (struct raft_hard_state){2, 3, 12});
    cr_assert_eq(read_hard_state(&member).commit, 12, "the change is committed");
    put_entry(&member, 14, RAFT_ENTRY_NORMAL, (struct raft_hard_state){2, 3, 13});
    cr_assert_eq(read_hard_state(&member).commit, 12, "nothing depends on this one");
    member_done(&member);
}

/* Whether a change is among the entries that a restart finds is not known: one may be. */
Test(raft_host, expects_a_change_in_the_log_of_an_earlier_life) {
    struct member member;
    member_init(&member);
    put_entry(&member, 11, RAFT_ENTRY_CONF_CHANGE, (struct raft_hard_state){2, 3, 10});
    reopen(&member);
    struct raft_hard_state hard_state = read_hard_state(&member);
    hard_state = raft_host_start(&member.host, &hard_state);
    hard_state.commit = 11;
    put_entry(&member, 12, RAFT_ENTRY_NORMAL, hard_state);
    cr_assert_eq(read_hard_state(&member).commit, 11);
    member_done(&member);
}

/* H1, and terms that no log can have: whatever does not fit was damaged. */
Test(raft_host, notices_what_does_not_fit_together) {
    struct member member;
    member_init(&member);
    put_entry(&member, 11, RAFT_ENTRY_NORMAL, (struct raft_hard_state){2, 3, 10});
    reopen(&member);
    struct raft_hard_state good = read_hard_state(&member);
    cr_assert(raft_host_consistent(&member.host, &good));
    struct raft_hard_state commits_too_much = {2, 3, 12}, forgot_its_term = {0, 0, 10};
    cr_assert_not(raft_host_consistent(&member.host, &commits_too_much));
    cr_assert_not(raft_host_consistent(&member.host, &forgot_its_term));
    member.applied = (struct raft_log_id){2, 12};
    cr_assert_not(raft_host_consistent(&member.host, &good), "applied what is not in the log");
    member.applied = (struct raft_log_id){1, 9};
    cr_assert_not(raft_host_consistent(&member.host, &good), "entries are gone unapplied");
    member.applied = (struct raft_log_id){2, 11};
    cr_assert(raft_host_consistent(&member.host, &good));
    cr_assert_eq(raft_host_start(&member.host, &good).commit, 11, "what is applied was committed");
    member.truncated = (struct raft_log_id){2, 11};
    cr_assert_not(raft_host_consistent(&member.host, &good), "the cut was not written");
    member_done(&member);
}

/* The next append asks for the term of the entry before its first one. */
Test(raft_host, knows_the_term_of_the_last_entry_that_went) {
    struct member member;
    member_init(&member);
    struct raft_storage storage = raft_host_storage(&member.host, NULL);
    for (uint64_t index = 11; index <= 14; index++)
        put_entry(&member, index, RAFT_ENTRY_NORMAL, (struct raft_hard_state){index / 2, 3, 10});
    member.applied = (struct raft_log_id){7, 14};
    cr_assert_eq(raft_host_compact(&member.host, member.batch, 12, &member.truncated), STATUS_OK);
    write_batch(&member);
    uint64_t term = 0;
    cr_assert_eq(storage.first_index(storage.ctx), 13);
    cr_assert_eq(storage.last_index(storage.ctx), 14);
    cr_assert_eq(storage.term(storage.ctx, 12, &term), STATUS_OK);
    cr_assert_eq(term, 6);
    cr_assert_eq(storage.term(storage.ctx, 14, &term), STATUS_OK);
    cr_assert_eq(term, 7);
    cr_assert_eq(storage.term(storage.ctx, 11, &term), STATUS_COMPACTED);
    cr_assert_eq(storage.term(storage.ctx, 15, &term), STATUS_NOT_FOUND);
    reopen(&member);
    cr_assert(raft_host_consistent(&member.host, &(struct raft_hard_state){7, 3, 14}));
    member_done(&member);
}

/* At least one entry, then as many as fit. */
Test(raft_host, reads_entries_within_bytes) {
    struct member member;
    member_init(&member);
    struct raft_storage storage = raft_host_storage(&member.host, NULL);
    struct raft_entry entries[3];
    struct payload *payload = payload_copy(SLICE_LITERAL("12345678"));
    for (uint64_t at = 0; at < 3; at++)
        entries[at] = (struct raft_entry){.id = {2, 11 + at}, .payload = payload};
    struct raft_ready ready = {.hard_state = {2, 3, 10}, .entries = entries, .entry_count = 3};
    (void)raft_host_put_work(&member.host, member.batch, &ready, &member.scratch);
    write_batch(&member);
    static const struct {
        size_t bytes;
        uint32_t count;
    } cases[] = {{0, 1}, {15, 1}, {16, 2}, {23, 2}, {1000, 3}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct raft_entry read[3];
        uint32_t count = 0;
        cr_assert_eq(storage.entries(storage.ctx, 11, 13, cases[i].bytes, read, &count), STATUS_OK);
        cr_assert_eq(count, cases[i].count, "%zu bytes", cases[i].bytes);
        for (uint32_t at = 0; at < count; at++) {
            cr_assert_eq(read[at].id.index, 11 + at);
            cr_assert(slice_equal(payload_slice(read[at].payload), payload_slice(payload)));
            payload_unref(read[at].payload);
        }
    }
    payload_unref(payload);
    member_done(&member);
}

Test(raft_host, writes_a_term_or_a_vote_that_changes_alone) {
    const struct raft_hard_state states[] = {{1, 0, 10}, {2, 0, 10}, {2, 3, 10}, {3, 3, 10}};
    struct member member;
    struct raft_hard_state read;
    member_init(&member);
    cr_assert_eq(raft_host_read_hard_state(&member.host, &read), STATUS_NOT_FOUND);
    for (size_t i = 0; i < 4; i++) {
        const struct raft_ready ready = {.hard_state = states[i]};
        if (i > 0) (void)raft_host_put_work(&member.host, member.batch, &ready, &member.scratch);
        write_batch(&member);
        reopen(&member);
        read = read_hard_state(&member);
        cr_assert(read.term == states[i].term && read.vote == states[i].vote, "state %zu", i);
        (void)raft_host_start(&member.host, &read);
        (void)raft_host_put_work(&member.host, member.batch, &ready, &member.scratch);
        cr_assert_eq(storage_batch_count(member.batch), 0, "it is there already");
    }
    member_done(&member);
}

Test(raft_host, starts_with_a_commit_that_is_not_applied_yet) {
    const struct raft_hard_state state = {2, 0, 11};
    struct member member;
    member_init(&member);
    put_entry(&member, 11, RAFT_ENTRY_CONF_CHANGE, state);
    reopen(&member);
    cr_assert_eq(raft_host_start(&member.host, &state).commit, 11);
    member_done(&member);
}

Test(raft_host, reads_and_compacts_no_damaged_entry) {
    struct member member;
    struct raft_entry entries[3];
    uint32_t count;
    member_init(&member);
    put_entry(&member, 11, RAFT_ENTRY_NORMAL, (struct raft_hard_state){1, 0, 10});
    raft_log_append(&member.host.log, member.batch, 12, SLICE_LITERAL("damaged"));
    put_entry(&member, 13, RAFT_ENTRY_NORMAL, (struct raft_hard_state){1, 0, 10});
    const struct raft_storage log = raft_host_storage(&member.host, NULL);
    cr_assert_eq(log.entries(log.ctx, 11, 13, SIZE_MAX, entries, &count), STATUS_CORRUPTION);
    cr_assert_eq(log.entries(log.ctx, 10, 11, SIZE_MAX, entries, &count), STATUS_COMPACTED);
    cr_assert_eq(raft_host_compact(&member.host, member.batch, 12, &member.truncated),
                 STATUS_CORRUPTION);
    cr_assert_eq(storage_batch_count(member.batch), 0);
    member_done(&member);
}

/* A run that another thread has read answers the core, though the engine has cached nothing. */
Test(raft_host, answers_from_a_run_until_the_next_work) {
    struct member member;
    struct raft_entry read[3];
    uint32_t count = 0;
    uint64_t term = 0;
    member_init(&member);
    struct raft_storage storage = raft_host_storage(&member.host, NULL);
    for (uint64_t index = 11; index <= 14; index++)
        put_entry(&member, index, RAFT_ENTRY_NORMAL, (struct raft_hard_state){index, 3, 10});
    memory_engine_set_cache(member.engine, 1000, 0);
    struct storage_engine *cached = storage_cache_only_new(member.engine);
    struct raft_host_run run = raft_host_run_make(&member.host, 13, 14, 1000);
    cr_assert_eq(raft_host_run_probe(&member.host, &run, cached), STATUS_BUSY);
    cr_assert_eq(raft_host_run_read(&run, &member.host.log), STATUS_OK);
    raft_host_take_run(&member.host, &run);

    uint64_t disk_reads = memory_engine_disk_reads(member.engine, STORAGE_RAFT);
    run = raft_host_run_make(&member.host, 13, 14, 1000);
    cr_assert_eq(raft_host_run_probe(&member.host, &run, cached), STATUS_OK);
    cr_assert_eq(storage.term(storage.ctx, 12, &term), STATUS_OK);
    cr_assert_eq(storage.entries(storage.ctx, 13, 14, 1000, read, &count), STATUS_OK);
    cr_assert(term == 12 && count == 2 && read[1].id.index == 14 && read[1].id.term == 14);
    cr_assert_eq(memory_engine_disk_reads(member.engine, STORAGE_RAFT), disk_reads);
    payload_unref(read[0].payload);
    payload_unref(read[1].payload);

    put_entry(&member, 14, RAFT_ENTRY_NORMAL, (struct raft_hard_state){15, 3, 10});
    cr_assert_eq(raft_host_run_probe(&member.host, &run, cached), STATUS_BUSY, "14 was replaced");
    storage_close(cached);
    member_done(&member);
}
