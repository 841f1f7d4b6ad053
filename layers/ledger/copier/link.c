#include "layers/ledger/copier/link.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/memory.h"
#include "router/reply_text.h"
#include "txn/safeguards.h"

#define RETRY_US 50000U
#define BATCH_ROWS_DEFAULT 1000U
#define NOTE_BYTES_MAX 1024U

static router_done_fn on_reply;

struct ledger_link *ledger_link_new(const struct ledger_copier_config *config) {
    struct ledger_link *link = MEMORY_NEW(struct ledger_link);
    link->config = *config;
    if (config->batch_rows == 0) link->config.batch_rows = BATCH_ROWS_DEFAULT;
    link->pager.config = (struct router_pager_config){.port = config->port,
                                                      .ctx = link,
                                                      .timeout_us = config->timeout_us,
                                                      .retry_us = RETRY_US,
                                                      .polled = on_reply};
    return link;
}

void ledger_link_free(struct ledger_link *link) {
    buf_done(&link->error);
    buf_done(&link->trouble);
    router_pager_done(&link->pager);
    memory_free(link);
}

void ledger_link_fail(struct ledger_link *link, struct slice sentence) {
    if (link->report.error) return;
    buf_assign(&link->error, sentence);
    link->report.error = buf_text(&link->error);
    link->pager.is_stopped = true;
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
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct ledger_link *link = ctx;
    if (reply->code != ROUTER_OK) {
        take_failure(link, reply);
        return;
    }
    link->report.rows_read += reply->row_count;
    link->report.trouble = NULL;
    link->report.answers++;
}

const struct range_row *ledger_link_get(struct ledger_link *link, struct slice key) {
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = RANGE_AT_NOW,
                                       .key_count = 1,
                                       .keys = &key};
    return router_pager_poll(&link->pager, get) ? link->pager.page.rows : NULL;
}

const struct txn_outcome *ledger_link_write(struct ledger_link *link, struct txn_command command) {
    const uint64_t id[] = {link->config.entropy[0], link->config.entropy[1], link->writes};
    command.request_id = slice_make(id, sizeof(id));
    txn_command_consent(&command);
    const struct router_request write = {.op = ROUTER_WRITE, .command = &command};
    const bool is_decided = router_pager_poll(&link->pager, write);
    link->has_open_write = !is_decided && (link->pager.call || link->pager.failures > 0);
    if (!is_decided) return NULL;
    link->writes++;
    return &link->pager.outcome;
}
