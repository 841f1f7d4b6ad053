#include "ledger/copier/link.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "router/reply_text.h"
#include "txn/safeguards.h"

#define RETRY_US 50000U
#define BATCH_ROWS_DEFAULT 1000U
#define NOTE_BYTES_MAX 1024U

struct ledger_link *ledger_link_new(const struct ledger_copier_config *config) {
    struct ledger_link *link = MEMORY_NEW(struct ledger_link);
    link->config = *config;
    if (config->batch_rows == 0) link->config.batch_rows = BATCH_ROWS_DEFAULT;
    return link;
}

void ledger_link_free(struct ledger_link *link) {
    if (link->state == LEDGER_LINK_ASKING) {
        link->state = LEDGER_LINK_FREED; /* the answer frees it */
        return;
    }
    buf_done(&link->error);
    buf_done(&link->trouble);
    arena_done(&link->arena);
    memory_free(link);
}

void ledger_link_fail(struct ledger_link *link, struct slice sentence) {
    if (link->report.error) return;
    buf_assign(&link->error, sentence);
    link->report.error = buf_text(&link->error);
}

void ledger_link_note(const struct ledger_link *link, const char *format, ...) {
    char text[NOTE_BYTES_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments); /* the sentences are shorter */
    va_end(arguments);
    if (link->config.note) link->config.note(link->config.ctx, text);
}

/* ---- requests ---- */

static uint64_t now_us(const struct ledger_link *link) {
    return link->config.port.now_us(link->config.port.ctx);
}

static void keep_page(struct ledger_link *link, const struct router_reply *reply) {
    struct arena *arena = &link->arena;
    arena_reset(arena);
    struct range_row *rows = ARENA_NEW_ARRAY(arena, struct range_row, reply->row_count + 1);
    for (uint32_t i = 0; i < reply->row_count; i++)
        rows[i] = (struct range_row){.key = arena_copy(arena, reply->rows[i].key),
                                     .value = arena_copy(arena, reply->rows[i].value),
                                     .version = reply->rows[i].version};
    link->page = (struct router_reply){
        .row_count = reply->row_count, .rows = rows, .more = reply->more, .as_of = reply->as_of};
    if (reply->more) link->page.resume = arena_copy(arena, reply->resume);
    link->report.rows_read += reply->row_count;
}

/* The router's advice speaks of a request id, which the operator does not know. */
static void take_failure(struct ledger_link *link, const struct router_reply *reply) {
    struct slice text = router_failure_cause(reply);
    if (reply->reason == REASON_COMPACTED)
        text = SLICE_LITERAL("reading the ledger has taken longer than the cluster retains its "
                             "history; pause the ledger, and run it again");
    link->report.is_denied = reply->code == ROUTER_DENIED;
    if (reply->code == ROUTER_DENIED || reply->code == ROUTER_INVALID) ledger_link_fail(link, text);
    buf_assign(&link->trouble, text);
    link->report.trouble = buf_text(&link->trouble);
    link->retry_us = now_us(link) + max_u64(RETRY_US, reply->retry_after_us);
    link->state = LEDGER_LINK_IDLE;
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct ledger_link *link = ctx;
    if (link->state == LEDGER_LINK_FREED) {
        ledger_link_free(link);
        return;
    }
    ASSERT(link->state == LEDGER_LINK_ASKING);
    if (reply->code != ROUTER_OK) {
        take_failure(link, reply);
        return;
    }
    if (reply->outcome)
        link->outcome = (struct txn_outcome){.result = reply->outcome->result,
                                             .commit_ts = reply->outcome->commit_ts,
                                             .index = reply->outcome->index};
    else
        keep_page(link, reply);
    link->report.trouble = NULL;
    link->report.answers++;
    link->state = LEDGER_LINK_ANSWERED;
}

static bool ask(struct ledger_link *link, struct router_request request) {
    const struct ledger_copier_config *config = &link->config;
    if (link->report.error) return false;
    if (link->state == LEDGER_LINK_IDLE && now_us(link) >= link->retry_us) {
        if (config->timeout_us > 0) request.deadline_us = now_us(link) + config->timeout_us;
        link->state = LEDGER_LINK_ASKING;
        config->port.submit(config->port.ctx, &request, on_reply, link);
    }
    if (link->state == LEDGER_LINK_IDLE) link->report.due_us = link->retry_us;
    if (link->state != LEDGER_LINK_ANSWERED) return false;
    link->state = LEDGER_LINK_IDLE;
    return true;
}

const struct range_row *ledger_link_get(struct ledger_link *link, struct slice key) {
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = RANGE_AT_NOW,
                                       .key_count = 1,
                                       .keys = &key};
    return ask(link, get) ? link->page.rows : NULL;
}

const struct txn_outcome *ledger_link_write(struct ledger_link *link, struct txn_command command) {
    const uint64_t id[] = {link->config.entropy[0], link->config.entropy[1], link->writes};
    command.request_id = slice_make(id, sizeof(id));
    if (feature_is_on(FEATURE_SAFEGUARDS, link->config.cluster_version))
        txn_command_consent(&command);
    if (!ask(link, (struct router_request){.op = ROUTER_WRITE, .command = &command})) return NULL;
    link->writes++;
    return &link->outcome;
}

/* ---- cursors ---- */

void ledger_cursor_open(struct ledger_cursor *cursor, struct ledger_span span, uint64_t at,
                        uint32_t page_rows) {
    *cursor = (struct ledger_cursor){cursor->start, cursor->end, at, page_rows};
    buf_assign(&cursor->start, span.start);
    buf_assign(&cursor->end, span.end);
}

bool ledger_cursor_peek(struct ledger_cursor *cursor, struct ledger_link *link,
                        const struct range_row **ret_row) {
    while (cursor->taken == cursor->count) {
        const struct router_request scan = {.op = ROUTER_SCAN,
                                            .read_mode = RANGE_READ_AT,
                                            .at = cursor->at,
                                            .start = slice_from_buf(&cursor->start),
                                            .end = slice_from_buf(&cursor->end),
                                            .row_limit = cursor->page_rows};
        if (slice_compare(scan.start, scan.end) >= 0) {
            *ret_row = NULL;
            return true;
        }
        if (!ask(link, scan)) return false;
        buf_assign(&cursor->start, link->page.more ? link->page.resume : scan.end);
        cursor->taken = 0;
        cursor->count = link->page.row_count;
    }
    *ret_row = &link->page.rows[cursor->taken];
    return true;
}

void ledger_cursor_skip(struct ledger_cursor *cursor, struct slice key) {
    if (slice_compare(key, slice_from_buf(&cursor->start)) > 0) buf_assign(&cursor->start, key);
}

void ledger_cursor_done(struct ledger_cursor *cursor) {
    buf_done(&cursor->start);
    buf_done(&cursor->end);
}
