#include "layers/ledger/rpc/paused_report.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "flotilla/v1/node.pb-c.h"
#include "layers/ledger/rows/marker.h"
#include "rpc/grpc/message.h"
#include "storage/mvcc.h"

#define STATUS_METHOD "/flotilla.v1.Node/Status"

struct search {
    struct rpc_loop *loop;
    uint64_t deadline_us;
    struct arena arena; /* of the answers */
    Flotilla__V1__PausedLedger *found;
    size_t count, cap;
    uint32_t waiting;
    bool has_ended;
    bool lacks_node; /* one does not answer, or does not serve */
    bool is_cut_short;
};

struct asked {
    struct search *search;
    struct rpc_client *client;
};

static void ask(struct asked *asked, struct slice from);

static void on_page(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct asked *asked = ctx;
    struct search *search = asked->search;
    struct rpc_status seen = *status;
    const Flotilla__V1__StatusResponse *response = rpc_response_unpack(
        &seen, &search->arena, &flotilla__v1__status_response__descriptor, bytes);
    const Flotilla__V1__PausedLedgers *page = response ? response->paused_ledgers : NULL;
    for (size_t i = 0; page && i < page->n_ledgers; i++) {
        MEMORY_RESERVE(search->found, search->cap, search->count + 1);
        search->found[search->count++] = *page->ledgers[i];
    }
    search->lacks_node |= !page;
    if (page && page->next.len > 0)
        ask(asked, slice_make(page->next.data, page->next.len));
    else
        search->is_cut_short |= !response || (page && page->more);
    search->has_ended = --search->waiting == 0;
}

static void ask(struct asked *asked, struct slice from) {
    struct search *search = asked->search;
    const uint64_t now_us = rpc_loop_now_us(search->loop);
    Flotilla__V1__StatusRequest request = FLOTILLA__V1__STATUS_REQUEST__INIT;
    if (now_us >= search->deadline_us) {
        search->is_cut_short = true;
        return;
    }
    const struct rpc_call_options options = {.timeout_us = search->deadline_us - now_us};
    request.brief = true;
    request.paused_ledgers_from = rpc_bytes_from_slice(from);
    search->waiting++;
    rpc_client_call_message(asked->client, STATUS_METHOD, &request.base, &options, on_page, asked);
}

static int compare_names(const void *a, const void *b) {
    return strcmp(((const Flotilla__V1__PausedLedger *)a)->name,
                  ((const Flotilla__V1__PausedLedger *)b)->name);
}

static bool is_abandoned(const Flotilla__V1__PausedLedger *paused, uint64_t now_ts) {
    const struct ledger_marker marker = ledger_marker_decode(slice_from_text(paused->marker));
    return ledger_marker_is_abandoned(&marker, paused->version, now_ts);
}

static void tell_abandoned(const struct ledger_question *question, const char *name,
                           const char *advice) {
    struct buf what = {0};
    buf_printf(&what, "%s%s takes no payments, and the command that has paused it has stopped",
               name ? "the ledger " : "a ledger", name ? name : "");
    question->abandoned(question->ctx, buf_text(&what),
                        name ? advice : "run `flotilla admin status` as a user who may read it");
    buf_done(&what);
}

static void add_ledger(const struct ledger_question *question,
                       const Flotilla__V1__PausedLedger *paused, uint64_t now_ts, cJSON *list,
                       struct buf *lines) {
    const struct ledger_marker marker = ledger_marker_decode(slice_from_text(paused->marker));
    const bool is_named = ledger_name_is_valid(slice_from_text(paused->name));
    cJSON *object = json_add_object(list, NULL);
    struct buf advice = {0};
    if (is_named)
        ledger_marker_explain(&advice, slice_from_text(paused->name), &marker);
    else
        buf_printf(&advice, "a ledger that you may not read is paused");
    json_add_text(object, "name", is_named ? paused->name : NULL);
    json_add_text(object, "cause", ledger_marker_name(marker.kind));
    json_add_u64(object, "version", paused->version);
    json_add_text(object, "advice", buf_text(&advice));
    json_add_bool(object, "abandoned", is_abandoned(paused, now_ts));
    if (is_abandoned(paused, now_ts))
        tell_abandoned(question, is_named ? paused->name : NULL, buf_text(&advice));
    else
        buf_printf(lines, "PAUSED: %s\n", buf_text(&advice));
    buf_done(&advice);
}

/* The time at which the search began, so that a slow search lets no marker seem old. */
static uint64_t start_ts(const struct ledger_question *question, const struct search *search) {
    const uint64_t start_us = search->deadline_us - question->timeout_us;
    for (size_t i = 0; i < search->count; i++) {
        if (!is_abandoned(&search->found[i], UINT64_MAX)) continue;
        const uint64_t now_ts = question->now_ts(question->ctx);
        const uint64_t passed_ms = (rpc_loop_now_us(search->loop) - start_us) / 1000;
        return now_ts - min_u64(now_ts, passed_ms << MVCC_TS_COUNTER_BITS);
    }
    return 0;
}

void ledger_report_paused(const struct ledger_question *question, cJSON *status,
                          struct buf *lines) {
    struct search search = {question->loop, rpc_loop_now_us(question->loop) + question->timeout_us};
    struct asked *nodes = ARENA_NEW_ARRAY(&search.arena, struct asked, question->node_count + 1);
    cJSON *list = json_add_array(status, "paused_ledgers");
    for (uint32_t i = 0; i < question->node_count; i++) {
        nodes[i] = (struct asked){&search, question->nodes[i]};
        search.lacks_node |= !nodes[i].client;
        if (nodes[i].client) ask(&nodes[i], SLICE_LITERAL(ACCESS_LEDGER_PREFIX));
    }
    if (search.waiting > 0) rpc_loop_wait(search.loop, &search.has_ended);
    const uint64_t now_ts = start_ts(question, &search);
    if (search.found) qsort(search.found, search.count, sizeof(*search.found), compare_names);
    for (size_t i = 0; search.found && i < search.count; i++) {
        const Flotilla__V1__PausedLedger *paused = &search.found[i];
        /* Two nodes tell of it if its range's leader has just changed. */
        if (i == 0 || !paused->name[0] || compare_names(paused - 1, paused) != 0)
            add_ledger(question, paused, now_ts, list, lines);
    }
    json_add_bool(status, "paused_ledgers_complete", !search.lacks_node && !search.is_cut_short);
    if (search.is_cut_short)
        buf_printf(lines,
                   "not all ledgers were searched for pauses; that needs every node to answer "
                   "within --timeout-ms, and the permission read on @ledger:\n");
    memory_free(search.found);
    arena_done(&search.arena);
}
