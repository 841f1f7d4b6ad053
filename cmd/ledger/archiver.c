#include "cmd/ledger/archiver.h"

#include "base/memory.h"
#include "clients/c/retry.h"
#include "cmd/kv/steps.h"
#include "router/archive.h"

/* A portion of an account also has the last entry of the page before. */
#define PAGE_ENTRIES (ROUTER_ARCHIVE_ENTRIES_MAX - 1)
#define WRITES_MAX 16U

struct archiver_portion {
    struct slice name; /* the counter's key, or the account's id */
    bool is_account;
    struct txn_journal_name last;
    uint64_t entries, marked;
};

/* The page must be ended in any case. */
static int read_page(struct archiver *archiver, const struct router_statement_request *request,
                     struct router_statement *page) {
    const struct ledger_session *session = archiver->session;
    struct buf error = {0};
    enum router_code code = ROUTER_INVALID;
    if (router_statement_init(page, request, &error) == STATUS_OK)
        code = library_statement(kv_library(session->kv), page, session->options->timeout_ms * 1000,
                                 &error);
    if (code != ROUTER_OK) common_complain(session->command, &error);
    buf_done(&error);
    return code == ROUTER_OK ? CMD_OK : kv_exit_code(code);
}

/* ---- replacing ---- */

static int write_opening(struct archiver *archiver, const struct router_archive_portion *portion,
                         const struct router_statement *page, bool *ret_is_done) {
    const struct ledger_session *session = archiver->session;
    struct arena arena = {0};
    struct txn_guard guard;
    struct txn_command write = {.guards = &guard,
                                .ops = ARENA_NEW_ARRAY(&arena, struct txn_op, page->count + 1)};
    uint64_t commit_ts = 0;
    int exit_code = CMD_OK;
    if (router_archive_replace(portion, page, &arena, &write) != ROUTER_ARCHIVE_READY) {
        struct buf key = {0};
        kv_append_word(&key, portion->key, false);
        common_complain_text(session->command, "%s has an entry that is newer than the copy",
                             buf_text(&key));
        buf_done(&key);
        exit_code = CMD_FAILED;
    } else if (write.op_count > 0) {
        exit_code = kv_decide(session->kv, session->command, write, &commit_ts);
    }
    *ret_is_done = write.op_count == 0 || commit_ts > 0;
    arena_done(&arena);
    return exit_code;
}

static int replace_in_journal(struct archiver *archiver, const struct archiver_portion *copied) {
    const struct router_archive_portion portion = {copied->name, copied->last, archiver->files.run};
    const struct router_statement_request request = router_archive_read(&portion);
    for (uint32_t writes = 0; writes < WRITES_MAX; writes++) {
        struct router_statement page;
        bool is_done = false;
        int exit_code = read_page(archiver, &request, &page);
        if (exit_code == CMD_OK) exit_code = write_opening(archiver, &portion, &page, &is_done);
        router_statement_done(&page);
        if (exit_code != CMD_OK || is_done) return exit_code;
    }
    common_complain_text(archiver->session->command, "other writes keep changing the old entries");
    return CMD_UNAVAILABLE;
}

static int replace_in_account(struct archiver *archiver, const struct archiver_portion *copied) {
    const struct ledger_request request = {.op = LEDGER_ARCHIVE,
                                           .id = copied->name,
                                           .until = copied->last.version,
                                           .copied_at = archiver->files.run};
    const int exit_code =
        ledger_complain(archiver->session, ledger_ask(archiver->session, request));
    return exit_code == CMD_UNKNOWN ? CMD_UNAVAILABLE : exit_code;
}

int archiver_flush(struct archiver *archiver) {
    archiver->progress.bytes += archiver->files.text.len;
    int exit_code = archive_files_store(&archiver->files);
    for (size_t i = 0; exit_code == CMD_OK && i < archiver->portion_count; i++) {
        const struct archiver_portion *portion = &archiver->portions[i];
        exit_code = portion->is_account ? replace_in_account(archiver, portion)
                                        : replace_in_journal(archiver, portion);
        if (exit_code != CMD_OK) break;
        archiver->progress.rows += portion->entries;
        archiver->marked += portion->marked;
        progress_show(&archiver->progress);
    }
    archiver->portion_count = 0;
    arena_reset(&archiver->arena);
    return exit_code;
}

/* ---- gathering ---- */

static void copy_page(struct archiver *archiver, struct slice counter,
                      const struct router_statement *page, struct archiver_portion *portion) {
    const uint64_t earlier = portion->entries;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct router_statement_entry *found = &page->entries[i];
        if (found->entry.origin == TXN_JOURNAL_OPENING) continue;
        archive_files_add(&archiver->files, counter, found);
        portion->entries++;
        portion->marked += found->gap || found->rewritten;
    }
    portion->marked += portion->entries > earlier && page->has_closing && page->closing.gap;
}

static struct slice key_of(const struct archiver *archiver, struct arena *arena, struct slice id,
                           enum ledger_row row) {
    const struct ledger_key key = {.row = row, .ledger = archiver->session->ledger, .account = id};
    return ledger_key_encode(arena, &key);
}

/* `held` has no entry without one of `available`, so a page holds those of a portion. If a raw
 * write has left more, the server refuses the portion. */
static int copy_held(struct archiver *archiver, uint64_t after, struct archiver_portion *portion) {
    struct arena arena = {0};
    const struct router_statement_request request = {
        .key = key_of(archiver, &arena, portion->name, LEDGER_ROW_HELD),
        .after = after,
        .until = portion->last.version,
        .limit = ROUTER_STATEMENT_ENTRIES_MAX};
    struct router_statement page;
    const int exit_code = read_page(archiver, &request, &page);
    if (exit_code == CMD_OK) copy_page(archiver, request.key, &page, portion);
    router_statement_done(&page);
    arena_done(&arena);
    return exit_code;
}

/* The server replaces whole versions, and the next page may have more of this one's last. */
static int take_page(struct archiver *archiver, struct slice counter,
                     const struct router_statement *page, struct archiver_portion *portion) {
    const uint64_t after = portion->last.version;
    portion->entries = portion->marked = 0;
    copy_page(archiver, counter, page, portion);
    if (portion->entries == 0) return CMD_OK;
    portion->last = page->entries[page->count - 1].entry.name;
    if (portion->is_account && page->cursor.len > 0) portion->last.version--;
    const int exit_code = portion->is_account ? copy_held(archiver, after, portion) : CMD_OK;
    if (exit_code != CMD_OK) return exit_code;
    MEMORY_RESERVE(archiver->portions, archiver->portion_cap, archiver->portion_count + 1);
    struct archiver_portion *kept = &archiver->portions[archiver->portion_count++];
    *kept = *portion;
    kept->name = arena_copy(&archiver->arena, portion->name);
    return archiver->files.text.len >= archiver->file_bytes ? archiver_flush(archiver) : CMD_OK;
}

static int gather(struct archiver *archiver, struct slice counter,
                  struct archiver_portion portion) {
    struct buf cursor = {0};
    int exit_code;
    do {
        const struct router_statement_request request = {.key = counter,
                                                         .until = archiver->until,
                                                         .limit = PAGE_ENTRIES,
                                                         .cursor = slice_from_buf(&cursor)};
        struct router_statement page;
        exit_code = read_page(archiver, &request, &page);
        if (exit_code == CMD_OK) exit_code = take_page(archiver, counter, &page, &portion);
        buf_assign(&cursor, page.cursor);
        router_statement_done(&page);
    } while (exit_code == CMD_OK && cursor.len > 0);
    buf_done(&cursor);
    return exit_code;
}

int archiver_add_journal(struct archiver *archiver, struct slice counter) {
    return gather(archiver, counter, (struct archiver_portion){.name = counter});
}

int archiver_add_account(struct archiver *archiver, struct slice id) {
    struct arena arena = {0};
    const int exit_code = gather(archiver, key_of(archiver, &arena, id, LEDGER_ROW_AVAILABLE),
                                 (struct archiver_portion){.name = id, .is_account = true});
    arena_done(&arena);
    return exit_code;
}

void archiver_done(struct archiver *archiver) {
    archive_files_close(&archiver->files);
    memory_free(archiver->portions);
    arena_done(&archiver->arena);
}
