#include "layers/ledger/jobs/archiver.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "base/prefix.h"
#include "router/archive.h"
#include "router/pager.h"

/* A portion of an account also has the last entry of the page before. */
#define PAGE_ENTRIES (ROUTER_ARCHIVE_ENTRIES_MAX - 1)
#define WRITES_MAX 16U
#define SEARCH_ROWS_MIN 2U /* a counter, and its newest entry */
#define SEARCH_ROWS_MAX 1024U

enum step {
    DATE,      /* reads the cluster's time */
    CHOOSE,    /* takes the next page or journal, or ends the file */
    LIST,      /* a page of the ledger's accounts */
    SEARCH,    /* for the next journal under the prefix */
    TRY,       /* archives nothing, so that a missing permission or account shows before any file */
    OPEN,      /* the files */
    COPY,      /* a page of the journal, which for an account is that of `available` */
    COPY_HELD, /* the entries of `held` of the same period */
    STORE,     /* the file */
    REPLACE,   /* the file's next portion; a server does that for an account */
    REWRITE,   /* reads the portion of another journal again, and writes its opening entry */
    OVER,
};

#define TO(step) (1U << (step))

/* Every step may also be repeated, or end the run. Invariant 1: only STORE leads to the writes. */
static const unsigned transitions[OVER + 1] = {
    [DATE] = TO(CHOOSE),
    [CHOOSE] = TO(LIST) | TO(SEARCH) | TO(TRY) | TO(OPEN) | TO(COPY) | TO(STORE),
    [LIST] = TO(CHOOSE),
    [SEARCH] = TO(CHOOSE),
    [TRY] = TO(OPEN),
    [OPEN] = TO(CHOOSE),
    [COPY] = TO(COPY_HELD) | TO(CHOOSE),
    [COPY_HELD] = TO(CHOOSE),
    [STORE] = TO(REPLACE),
    [REPLACE] = TO(REWRITE) | TO(CHOOSE),
    [REWRITE] = TO(REPLACE),
};

struct portion {
    struct slice name; /* the account's id, or the counter's key */
    struct txn_journal_name last;
    uint64_t entries, marked;
    uint32_t writes; /* that have tried to replace it */
};

/* The journals that come next. */
struct listing {
    struct arena arena;
    struct slice *names;
    uint32_t count, taken;
    struct buf cursor;           /* of the list of a ledger's accounts */
    struct router_cursor search; /* under a prefix */
    bool has_ended;
};

struct file {
    struct arena arena; /* of the portions' names */
    struct portion *portions;
    size_t count, cap, replaced;
    uint64_t bytes;
};

struct ledger_archiver {
    struct ledger_archiver_config config;
    struct ledger_archiver_report report;
    enum step step;
    bool is_waiting, is_freed, has_files;
    struct arena scratch; /* of one step */
    struct ledger_request call;
    struct router_statement page;
    struct listing listing;
    struct portion portion; /* that is being copied */
    struct buf cursor;      /* of its journal's next page; empty: there is none */
    struct file file;
};

static bool has_ledger(const struct ledger_archiver *archiver) {
    return archiver->config.ledger.len > 0;
}

static void enter(struct ledger_archiver *archiver, enum step next) {
    ASSERT(next == archiver->step || (transitions[archiver->step] & TO(next)) != 0);
    archiver->step = next;
}

static void end(struct ledger_archiver *archiver, enum ledger_archiver_outcome outcome) {
    ASSERT(archiver->step != OVER);
    ASSERT(outcome != LEDGER_ARCHIVER_DONE || archiver->file.count == 0);
    archiver->report.outcome = outcome;
    archiver->step = OVER;
}

/* ---- the port ---- */

static void submit(struct ledger_archiver *archiver, struct router_request request,
                   router_done_fn *done) {
    archiver->is_waiting = true;
    archiver->config.port.submit(archiver->config.port.ctx, &request, done, archiver);
}

static void call(struct ledger_archiver *archiver, struct ledger_request request,
                 ledger_done_fn *done) {
    archiver->call = request;
    archiver->call.ledger = archiver->config.ledger;
    archiver->is_waiting = true;
    archiver->config.port.call(archiver->config.port.ctx, &archiver->call, done, archiver);
}

/* Takes an answer. False: the run has ended, and the archiver may be gone. */
static bool goes_on(struct ledger_archiver *archiver, bool has_succeeded) {
    ASSERT(archiver->is_waiting);
    archiver->is_waiting = false;
    if (archiver->is_freed) {
        ledger_archiver_free(archiver);
        return false;
    }
    if (!has_succeeded) end(archiver, LEDGER_ARCHIVER_PORT_FAILED);
    return has_succeeded;
}

/* Enters a step that begins by reading this page. */
static void begin_page(struct ledger_archiver *archiver, enum step step,
                       struct router_statement_request request) {
    router_statement_done(&archiver->page);
    if (router_statement_init(&archiver->page, &request, &archiver->report.detail) == STATUS_OK)
        enter(archiver, step);
    else
        end(archiver, LEDGER_ARCHIVER_INVALID);
}

static void on_page(void *ctx, const struct router_reply *reply) {
    struct ledger_archiver *archiver = ctx;
    if (!goes_on(archiver, reply->code == ROUTER_OK)) return;
    const uint64_t pause_us = router_statement_take(&archiver->page, reply, 0);
    ASSERT_CMP(pause_us, ==, 0);
}

static bool has_read_page(struct ledger_archiver *archiver) {
    if (archiver->page.finished) return true;
    submit(archiver, router_statement_next(&archiver->page), on_page);
    return false;
}

/* ---- the beginning ---- */

static void on_dated(void *ctx, const struct router_reply *reply) {
    struct ledger_archiver *archiver = ctx;
    if (!goes_on(archiver, reply->code == ROUTER_OK)) return;
    archiver->report.run = reply->as_of;
    if (archiver->config.until == 0) archiver->config.until = 1; /* a statement takes 0 for now */
    if (archiver->config.until == RANGE_AT_NOW) archiver->config.until = reply->as_of;
    if (archiver->config.until <= reply->as_of)
        enter(archiver, CHOOSE);
    else
        end(archiver, LEDGER_ARCHIVER_NOT_REACHED);
}

static void step_date(struct ledger_archiver *archiver) {
    const struct ledger_archiver_config *config = &archiver->config;
    const struct slice readable =
        has_ledger(archiver) ? ledger_prefix(&archiver->scratch, config->ledger) : config->prefix;
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = RANGE_AT_NOW,
                                       .key_count = 1,
                                       .keys = &readable};
    submit(archiver, get, on_dated);
}

static void on_tried(void *ctx, const struct ledger_reply *reply) {
    if (goes_on(ctx, reply->result == LEDGER_DONE)) enter(ctx, OPEN);
}

static void step_try(struct ledger_archiver *archiver) {
    const struct ledger_request nothing = {
        .op = LEDGER_ARCHIVE, .id = archiver->listing.names[0], .until = 1, .copied_at = 1};
    call(archiver, nothing, on_tried);
}

static void step_open(struct ledger_archiver *archiver) {
    const struct ledger_archiver_port *port = &archiver->config.port;
    archiver->has_files = port->open_files(port->ctx, archiver->report.run);
    if (archiver->has_files)
        enter(archiver, CHOOSE);
    else
        end(archiver, LEDGER_ARCHIVER_PORT_FAILED);
}

/* ---- finding journals ---- */

static void begin_names(struct listing *listing, uint32_t most) {
    ASSERT_CMP(listing->taken, ==, listing->count);
    arena_reset(&listing->arena);
    listing->names = ARENA_NEW_ARRAY(&listing->arena, struct slice, most + 1);
    listing->count = listing->taken = 0;
}

static void add_name(struct listing *listing, struct slice name) {
    listing->names[listing->count++] = arena_copy(&listing->arena, name);
}

static void on_accounts(void *ctx, const struct ledger_reply *page) {
    struct ledger_archiver *archiver = ctx;
    if (!goes_on(archiver, page->result == LEDGER_DONE)) return;
    struct listing *listing = &archiver->listing;
    begin_names(listing, page->account_count);
    for (uint32_t i = 0; i < page->account_count; i++)
        add_name(listing, page->accounts[i].id);
    buf_assign(&listing->cursor, page->cursor);
    listing->has_ended = page->cursor.len == 0;
    enter(archiver, CHOOSE);
}

static void step_list(struct ledger_archiver *archiver) {
    const struct ledger_request list = {
        .op = LEDGER_LIST_ACCOUNTS,
        .limit = (uint32_t)min_u64(archiver->config.page_entries, LEDGER_PAGE_MAX),
        .cursor = arena_copy(&archiver->scratch, slice_from_buf(&archiver->listing.cursor))};
    call(archiver, list, on_accounts);
}

/* Returns the prefix of the page's first journal or ledger, behind which the search goes on. So it
 * reads hardly any entries. Empty: the page has neither. */
static struct slice take_keys(struct ledger_archiver *archiver, const struct router_reply *page) {
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct slice key = page->rows[i].key;
        struct txn_journal_name name;
        struct slice part;
        if (ledger_of_key(key, &part)) {
            archiver->report.has_skipped_ledger = true;
            return ledger_prefix(&archiver->scratch, part);
        }
        if (!txn_journal_key_parse(key, &part, &name)) continue;
        add_name(&archiver->listing, part);
        return slice_make(key.data, part.len + TXN_JOURNAL_MARK_BYTES);
    }
    return SLICE_EMPTY;
}

static void on_keys(void *ctx, const struct router_reply *page) {
    struct ledger_archiver *archiver = ctx;
    if (!goes_on(archiver, page->code == ROUTER_OK)) return;
    struct listing *listing = &archiver->listing;
    struct router_cursor *search = &listing->search;
    begin_names(listing, 1);
    const struct slice passed = take_keys(archiver, page);
    if (passed.len > 0)
        search->has_last_page = !buf_assign_prefix_end(&search->start, passed);
    else
        router_cursor_advance(search, page);
    listing->has_ended = !router_cursor_has_more(search);
    if (listing->count > 0)
        search->page_rows = SEARCH_ROWS_MIN;
    else if (search->page_rows < SEARCH_ROWS_MAX)
        search->page_rows *= 2;
    enter(archiver, CHOOSE);
}

static void step_search(struct ledger_archiver *archiver) {
    struct router_request scan = router_cursor_request(&archiver->listing.search);
    scan.keys_only = true;
    submit(archiver, scan, on_keys);
}

/* ---- copying ---- */

static struct slice counter_of(struct ledger_archiver *archiver, enum ledger_row row) {
    const struct ledger_key key = {
        .row = row, .ledger = archiver->config.ledger, .account = archiver->portion.name};
    return has_ledger(archiver) ? ledger_key_encode(&archiver->scratch, &key) : key.account;
}

static void begin_copy(struct ledger_archiver *archiver) {
    struct listing *listing = &archiver->listing;
    if (archiver->cursor.len == 0)
        archiver->portion = (struct portion){.name = listing->names[listing->taken++]};
    archiver->portion.entries = archiver->portion.marked = 0;
    begin_page(archiver, COPY,
               (struct router_statement_request){.key = counter_of(archiver, LEDGER_ROW_AVAILABLE),
                                                 .until = archiver->config.until,
                                                 .limit = archiver->config.page_entries,
                                                 .cursor = slice_from_buf(&archiver->cursor)});
}

static void step_choose(struct ledger_archiver *archiver) {
    const struct listing *listing = &archiver->listing;
    const bool has_page = archiver->cursor.len > 0 || listing->taken < listing->count;
    const bool has_all = !has_page && listing->has_ended;
    const bool is_full = archiver->file.bytes >= archiver->config.file_bytes;
    if (archiver->file.count > 0 && (is_full || has_all))
        enter(archiver, STORE);
    else if (has_all)
        end(archiver, archiver->has_files ? LEDGER_ARCHIVER_DONE : LEDGER_ARCHIVER_NOT_FOUND);
    else if (!has_page)
        enter(archiver, has_ledger(archiver) ? LIST : SEARCH);
    else if (!archiver->has_files)
        enter(archiver, has_ledger(archiver) ? TRY : OPEN);
    else
        begin_copy(archiver);
}

static void copy_page(struct ledger_archiver *archiver, enum ledger_row row) {
    const struct ledger_archiver_port *port = &archiver->config.port;
    const struct router_statement *page = &archiver->page;
    const struct slice counter = counter_of(archiver, row);
    struct portion *portion = &archiver->portion;
    const uint64_t earlier = portion->entries;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct router_statement_entry *found = &page->entries[i];
        if (found->entry.origin == TXN_JOURNAL_OPENING) continue;
        archiver->file.bytes = port->add_entry(port->ctx, counter, found);
        portion->entries++;
        portion->marked += found->gap || found->rewritten;
    }
    portion->marked += portion->entries > earlier && page->has_closing && page->closing.gap;
}

static void keep_portion(struct ledger_archiver *archiver) {
    struct file *file = &archiver->file;
    ASSERT_CMP(archiver->portion.last.version, <=, archiver->report.run);
    MEMORY_RESERVE(file->portions, file->cap, file->count + 1);
    file->portions[file->count] = archiver->portion;
    file->portions[file->count++].name = arena_copy(&file->arena, archiver->portion.name);
    enter(archiver, CHOOSE);
}

static void step_copy(struct ledger_archiver *archiver) {
    const struct router_statement *page = &archiver->page;
    struct portion *portion = &archiver->portion;
    const uint64_t after = portion->last.version;
    if (!has_read_page(archiver)) return;
    buf_assign(&archiver->cursor, page->cursor);
    copy_page(archiver, LEDGER_ROW_AVAILABLE);
    if (portion->entries == 0) {
        enter(archiver, CHOOSE);
        return;
    }
    portion->last = page->entries[page->count - 1].entry.name;
    if (!has_ledger(archiver)) {
        keep_portion(archiver);
        return;
    }
    /* The server replaces whole versions, and the next page may have more of this one's last. */
    if (page->cursor.len > 0) portion->last.version--;
    begin_page(archiver, COPY_HELD,
               (struct router_statement_request){.key = counter_of(archiver, LEDGER_ROW_HELD),
                                                 .after = after,
                                                 .until = portion->last.version,
                                                 .limit = ROUTER_STATEMENT_ENTRIES_MAX});
}

/* `held` has no entry without one of `available`, so a page holds those of a portion. If a raw
 * write has left more, the server refuses the portion. */
static void step_copy_held(struct ledger_archiver *archiver) {
    if (!has_read_page(archiver)) return;
    copy_page(archiver, LEDGER_ROW_HELD);
    keep_portion(archiver);
}

static void on_stored(void *ctx, bool is_stored) {
    if (goes_on(ctx, is_stored)) enter(ctx, REPLACE);
}

static void step_store(struct ledger_archiver *archiver) {
    ASSERT(archiver->file.count > 0 && archiver->file.replaced == 0);
    archiver->is_waiting = true;
    archiver->config.port.store_file(archiver->config.port.ctx, on_stored, archiver);
}

/* ---- replacing ---- */

static struct router_archive_portion next_portion(const struct ledger_archiver *archiver) {
    ASSERT_CMP(archiver->file.replaced, <, archiver->file.count);
    const struct portion *portion = &archiver->file.portions[archiver->file.replaced];
    return (struct router_archive_portion){portion->name, portion->last, archiver->report.run};
}

static void count_replaced(struct ledger_archiver *archiver) {
    const struct portion *portion = &archiver->file.portions[archiver->file.replaced++];
    archiver->report.entries += portion->entries;
    archiver->report.marked += portion->marked;
    enter(archiver, REPLACE);
}

static void on_replaced(void *ctx, const struct ledger_reply *reply) {
    if (goes_on(ctx, reply->result == LEDGER_DONE)) count_replaced(ctx);
}

static void step_replace(struct ledger_archiver *archiver) {
    struct file *file = &archiver->file;
    if (file->replaced == file->count) {
        file->count = file->replaced = file->bytes = 0;
        arena_reset(&file->arena);
        enter(archiver, CHOOSE);
        return;
    }
    const struct router_archive_portion portion = next_portion(archiver);
    const struct ledger_request request = {.op = LEDGER_ARCHIVE,
                                           .id = portion.key,
                                           .until = portion.last.version,
                                           .copied_at = portion.copied_at};
    if (has_ledger(archiver))
        call(archiver, request, on_replaced);
    else if (file->portions[file->replaced].writes++ < WRITES_MAX)
        begin_page(archiver, REWRITE, router_archive_read(&portion));
    else
        end(archiver, LEDGER_ARCHIVER_OVERTAKEN);
}

static void on_rewritten(void *ctx, const struct router_reply *reply) {
    if (!goes_on(ctx, reply->code == ROUTER_OK)) return;
    if (reply->outcome->result == TXN_DONE)
        count_replaced(ctx);
    else
        enter(ctx, REPLACE);
}

static void step_rewrite(struct ledger_archiver *archiver) {
    if (!has_read_page(archiver)) return;
    const struct router_archive_portion portion = next_portion(archiver);
    struct arena *arena = &archiver->scratch;
    struct slice ledger;
    struct txn_guard guard;
    struct txn_command write = {
        .guards = &guard, .ops = ARENA_NEW_ARRAY(arena, struct txn_op, archiver->page.count + 1)};
    ASSERT(!ledger_of_key(portion.key, &ledger)); /* invariant 3 */
    if (router_archive_replace(&portion, &archiver->page, arena, &write) != ROUTER_ARCHIVE_READY) {
        buf_assign(&archiver->report.detail, portion.key);
        end(archiver, LEDGER_ARCHIVER_CHANGED);
    } else if (write.op_count == 0) {
        count_replaced(archiver);
    } else {
        submit(archiver, (struct router_request){ROUTER_WRITE, .command = &write}, on_rewritten);
    }
}

/* ---- entry points ---- */

bool ledger_archiver_step(struct ledger_archiver *archiver) {
    static void (*const steps[OVER])(struct ledger_archiver *) = {
        [DATE] = step_date,      [CHOOSE] = step_choose,
        [LIST] = step_list,      [SEARCH] = step_search,
        [TRY] = step_try,        [OPEN] = step_open,
        [COPY] = step_copy,      [COPY_HELD] = step_copy_held,
        [STORE] = step_store,    [REPLACE] = step_replace,
        [REWRITE] = step_rewrite};
    if (archiver->is_waiting || archiver->step == OVER) return false;
    arena_reset(&archiver->scratch);
    steps[archiver->step](archiver);
    return true;
}

const struct ledger_archiver_report *
ledger_archiver_report(const struct ledger_archiver *archiver) {
    return &archiver->report;
}

struct ledger_archiver *ledger_archiver_new(const struct ledger_archiver_config *config) {
    struct ledger_archiver *archiver = MEMORY_NEW(struct ledger_archiver);
    struct listing *listing = &archiver->listing;
    ASSERT(config->page_entries <= PAGE_ENTRIES);
    archiver->config = *config;
    if (config->page_entries == 0) archiver->config.page_entries = PAGE_ENTRIES;
    if (!has_ledger(archiver)) {
        router_cursor_open(&listing->search, config->prefix, SLICE_EMPTY, RANGE_AT_NOW,
                           SEARCH_ROWS_MIN);
        prefix_assign_end(&listing->search.end, config->prefix, config->is_of_tuple);
    } else if (config->account.len > 0) {
        begin_names(listing, 1);
        add_name(listing, config->account);
        listing->has_ended = true;
    }
    return archiver;
}

void ledger_archiver_free(struct ledger_archiver *archiver) {
    archiver->is_freed = true;
    if (archiver->is_waiting) return;
    router_statement_done(&archiver->page);
    arena_done(&archiver->scratch);
    arena_done(&archiver->listing.arena);
    arena_done(&archiver->file.arena);
    buf_done(&archiver->listing.cursor);
    router_cursor_done(&archiver->listing.search);
    buf_done(&archiver->cursor);
    buf_done(&archiver->report.detail);
    memory_free(archiver->file.portions);
    memory_free(archiver);
}
