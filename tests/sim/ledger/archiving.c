#include "tests/sim/ledger/archiving.h"

#include <inttypes.h>

#include "base/containers/hashmap.h"
#include "layers/ledger/jobs/archiver.h"

#define RULE_FILES "an archived entry is in a stored file"
#define RULE_OPENING "every leg has exactly one entry, or lies under an opening entry"

#define TIMEOUT_US (UINT64_C(2) * SIM_SECOND_US)
#define STEPS_MAX 400U /* of a run that is doomed */

struct filed_entry {
    struct bytesmap_node node; /* by its key */
    txn_amount sum;
    struct filed_entry *next;
};

struct archiving {
    struct site_job job;
    struct books *books;
    struct ledger_memory *memory;
    struct bytesmap stored;
    /* ---- of the present run ---- */
    struct ledger_archiver *archiver;
    struct filed_entry *unstored;
    uint64_t unstored_count;
    uint64_t steps_left;
};

/* ---- the port. What a killed run has sent stays under way. ---- */

struct errand {
    struct books *books;
    router_done_fn *on_reply;
    ledger_done_fn *on_answer;
    void *ctx;
};

static struct errand *begin_errand(struct errand errand) {
    errand.books->open++;
    return memcpy(arena_alloc(&errand.books->arena, sizeof(errand)), &errand, sizeof(errand));
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    const struct errand *errand = ctx;
    errand->books->open--;
    errand->on_reply(errand->ctx, reply);
}

static void on_answer(void *ctx, const struct ledger_reply *reply) {
    const struct errand *errand = ctx;
    if (reply->result >= LEDGER_NOT_FOUND && reply->result != LEDGER_FAILED)
        sim_broken(errand->books->sim, "a sound ledger serves a valid call", "archiving: %.*s",
                   (int)reply->text.len, (const char *)reply->text.data);
    errand->books->open--;
    errand->on_answer(errand->ctx, reply);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const struct archiving *archiving = ctx;
    const struct router_port port = books_port(archiving->job.home->control.router);
    struct router_request dated = *request;
    dated.deadline_us = sim_deadline_us(archiving->job.home->control.router, TIMEOUT_US);
    port.submit(port.ctx, &dated, on_reply,
                begin_errand((struct errand){archiving->books, done, NULL, done_ctx}));
}

static void call(void *ctx, struct ledger_request *request, ledger_done_fn *done, void *done_ctx) {
    const struct archiving *archiving = ctx;
    const struct ledger_env env = {.memory = archiving->memory,
                                   .port = books_port(archiving->job.home->control.router)};
    if (request->op == LEDGER_ARCHIVE) {
        struct books_call again = {.books = archiving->books, .request = *request};
        again.request.ledger = SLICE_LITERAL(BOOKS_NAME);
        again.request.id = arena_copy(&archiving->books->arena, request->id);
        books_maybe_duplicate(&again);
    }
    request->deadline_us = sim_deadline_us(archiving->job.home->control.router, TIMEOUT_US);
    ledger_submit(&env, request, on_answer,
                  begin_errand((struct errand){archiving->books, NULL, done, done_ctx}));
}

static bool open_files(void *ctx, uint64_t run) {
    struct archiving *archiving = ctx;
    archiving->unstored = NULL;
    archiving->unstored_count = 0;
    return true;
}

/* An entry counts as one byte. */
static uint64_t add_entry(void *ctx, struct slice counter,
                          const struct router_statement_entry *found) {
    struct archiving *archiving = ctx;
    struct arena *arena = &archiving->books->arena;
    struct filed_entry *entry = arena_alloc(arena, sizeof(*entry));
    *entry = (struct filed_entry){.node.key = txn_journal_key(arena, counter, found->entry.name),
                                  .sum = found->entry.sum,
                                  .next = archiving->unstored};
    archiving->unstored = entry;
    return ++archiving->unstored_count;
}

static void store_file(void *ctx, ledger_archiver_stored_fn *done, void *done_ctx) {
    struct archiving *archiving = ctx;
    struct sim *sim = archiving->job.site->sim;
    const bool is_stored = !sim->hurting || sim_chance(sim, 850);
    for (struct filed_entry *entry = archiving->unstored; is_stored && entry; entry = entry->next) {
        /* A second cluster may import another entry under the name of one that was lost. */
        bytesmap_remove(&archiving->stored, entry->node.key);
        bytesmap_put(&archiving->stored, &entry->node, entry->node.key);
    }
    archiving->unstored = NULL;
    archiving->unstored_count = 0;
    done(done_ctx, is_stored);
}

/* ---- the job ---- */

static void start_run(struct site_job *job) {
    struct archiving *archiving = CONTAINER_OF(job, struct archiving, job);
    struct sim *sim = job->site->sim;
    const uint64_t told = archiving->books->told_version;
    const struct ledger_archiver_config config = {
        .port = {archiving, submit, call, open_files, add_entry, store_file},
        .ledger = SLICE_LITERAL(BOOKS_NAME),
        .until = told > 0 && sim_chance(sim, 500) ? told : RANGE_AT_NOW,
        .file_bytes = prng_between(&sim->prng, 1, 20),
        .page_entries = site_some_size(job->site, 2, 8)};
    archiving->archiver = ledger_archiver_new(&config);
    archiving->steps_left = prng_between(&sim->prng, 1, STEPS_MAX);
}

static uint64_t tick_run(struct site_job *job, uint64_t host_us) {
    struct archiving *archiving = CONTAINER_OF(job, struct archiving, job);
    struct books *books = archiving->books;
    while (archiving->steps_left > 0 && ledger_archiver_step(archiving->archiver))
        archiving->steps_left -= job->site->sim->hurting;
    const enum ledger_archiver_outcome outcome =
        ledger_archiver_report(archiving->archiver)->outcome;
    job->retired = books->is_stopping && (books->gives_up || outcome == LEDGER_ARCHIVER_DONE);
    job->over = job->retired || archiving->steps_left == 0 || outcome != LEDGER_ARCHIVER_RUNS;
    books->open -= job->retired;
    return UINT64_MAX;
}

static void stop_run(struct site_job *job) {
    ledger_archiver_free(CONTAINER_OF(job, struct archiving, job)->archiver);
}

void archiving_start(struct books *books, struct site *site) {
    static const struct site_job_kind kind = {"archiver", start_run, tick_run, stop_run};
    if (site->sim->options.seed % 3 != 0) return;
    if (!books->archiving) {
        books->archiving = MEMORY_NEW(struct archiving);
        books->archiving->books = books;
        books->archiving->memory = ledger_memory_new(prng_next(&site->sim->prng));
    }
    books->archiving->job = (struct site_job){&kind, .life_us = TIMEOUT_US, .pause_us = 300000};
    books->open++;
    site_add(site, &books->archiving->job);
}

void archiving_free(struct archiving *archiving) {
    if (!archiving) return;
    ledger_memory_free(archiving->memory);
    bytesmap_done(&archiving->stored);
    memory_free(archiving);
}

/* ---- the judge ---- */

struct cut {
    struct history *history;
    const struct history_row *rows;
    size_t count, explained;
    struct ledger_key key; /* of one of the account's counters */
    struct history_account *account;
};

static const struct history_row *expect_row(struct cut *cut, struct slice key, bool is_deleted) {
    size_t at = 0;
    while (at < cut->count && !slice_equal(cut->rows[at].key, key))
        at++;
    if (at == cut->count || cut->rows[at].deleted != is_deleted)
        sim_broken(cut->history->books->sim, RULE_OPENING, "at %" PRIu64 ": %s is not cut cleanly",
                   cut->rows->ts, (const char *)key.data);
    cut->explained++;
    return &cut->rows[at];
}

static void expect_stored(const struct cut *cut, struct slice key, txn_amount sum) {
    const struct books *books = cut->history->books;
    const struct bytesmap_node *node = bytesmap_get(&books->archiving->stored, key);
    if (!node || CONTAINER_OF(node, struct filed_entry, node)->sum != sum)
        sim_broken(books->sim, RULE_FILES, "at %" PRIu64 ": one of %s is not", cut->rows->ts,
                   (const char *)key.data);
}

/* Each entry that is archived replaces the one before it as the journal's opening entry. */
static void judge_journal(struct cut *cut, enum ledger_row row) {
    struct arena *arena = &cut->history->arena;
    struct slice last = SLICE_EMPTY;
    txn_amount sum = 0;
    bool has_changed = false;
    cut->key.row = row;
    const struct slice counter = ledger_key_encode(arena, &cut->key);
    for (size_t i = 0; i < cut->account->entry_count; i++) {
        const struct history_entry *due = &cut->account->entries[i];
        if (due->archived_ts == 0 || (row == LEDGER_ROW_HELD && due->entry.held_change == 0))
            continue;
        has_changed = due->archived_ts == cut->rows->ts;
        if (has_changed && last.len > 0) expect_row(cut, last, true);
        last = txn_journal_key(arena, counter, (struct txn_journal_name){due->entry.version});
        sum = row == LEDGER_ROW_HELD ? due->entry.held : due->entry.available;
        if (has_changed) expect_stored(cut, last, sum);
    }
    if (!has_changed) return;
    struct txn_journal_entry opening;
    expect_row(cut, txn_journal_key(arena, counter, TXN_JOURNAL_POINTER), false);
    if (!txn_journal_value_decode(expect_row(cut, last, false)->value, &opening) ||
        opening.origin != TXN_JOURNAL_OPENING || opening.sum != sum || opening.delta != sum)
        sim_broken(cut->history->books->sim, RULE_OPENING, "at %" PRIu64 ": %s opens wrongly",
                   cut->rows->ts, (const char *)last.data);
}

/* Only an archiver's commit ends with a journal's pointer. It begins with its newest entry. */
bool archiving_replay(struct history *history, const struct history_row *rows, size_t count) {
    struct cut cut = {history, rows, count};
    struct txn_journal_name name;
    struct slice counter;
    if (!history->books->archiving ||
        !txn_journal_key_parse(rows[count - 1].key, &counter, &name) || name.version > 0 ||
        !txn_journal_key_parse(rows->key, &counter, &name) ||
        !ledger_key_decode(&history->arena, counter, &cut.key))
        return false;
    cut.account = &history->accounts[books_account_of(history->books, cut.key.account)];
    for (size_t i = 0; i < cut.account->entry_count; i++) {
        struct history_entry *due = &cut.account->entries[i];
        if (due->archived_ts == 0 && due->entry.version <= name.version)
            due->archived_ts = rows->ts;
    }
    judge_journal(&cut, LEDGER_ROW_AVAILABLE);
    judge_journal(&cut, LEDGER_ROW_HELD);
    if (cut.explained != count)
        sim_broken(history->books->sim, RULE_OPENING, "at %" PRIu64 ": %zu of %zu rows are due",
                   rows->ts, cut.explained, count);
    return true;
}

uint64_t archiving_opening_at(const struct history_account *account, uint64_t ts) {
    for (size_t i = account->entry_count; i-- > 0;)
        if (account->entries[i].archived_ts > 0 && account->entries[i].archived_ts <= ts)
            return account->entries[i].entry.version;
    return 0;
}
