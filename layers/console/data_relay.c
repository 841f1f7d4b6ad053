#include "layers/console/data_relay.h"

#include "base/assert.h"
#include "base/memory.h"
#include "placement/report/inspect.h"

#define QUERIES_MAX 16U
/* Most of the work is gRPC's, and cannot be timed here. These are several times what it takes. */
#define QUERY_COST_US 1000U
#define BYTES_PER_US 25U

/* ---- admission ---- */

struct admitted {
    struct console_data_relay *data;
    struct console_asker asker;
};

static void pass_on(void *ctx, const struct rpc_status *status, struct slice json) {
    struct admitted *admitted = ctx;
    struct console_data_relay *data = admitted->data;
    ASSERT_CMP(data->count, >, 0);
    data->count--;
    console_budget_spend(&data->budget, clock_monotonic_us(clock_system()),
                         QUERY_COST_US + json.len / BYTES_PER_US);
    admitted->asker.done(admitted->asker.ctx, status, json);
    memory_free(admitted);
}

static enum rpc_code check(const struct console_data_relay *data,
                           const struct rpc_console_query *query, struct buf *why) {
    if (query->in_plaintext && !data->in_plaintext) {
        buf_printf(why, "without TLS, the console shows no data, since anybody could read it; use "
                        "TLS, or start every member of placement with `--insecure-console-data`");
        return RPC_PERMISSION_DENIED;
    }
    if (data->count < QUERIES_MAX &&
        console_budget_allows(&data->budget, clock_monotonic_us(clock_system())))
        return RPC_OK;
    buf_printf(why, "the views of data have used up their share of placement's time; ask less "
                    "often, or use a client");
    return RPC_RESOURCE_EXHAUSTED;
}

bool console_data_admit(struct console_data_relay *data, const struct console_collector *collector,
                        const struct rpc_console_query *query, struct console_asker *asker) {
    struct buf why = {0};
    const enum rpc_code code = check(data, query, &why);
    if (code != RPC_OK) {
        asker->done(asker->ctx, &(struct rpc_status){code, slice_from_buf(&why)}, SLICE_EMPTY);
        buf_done(&why);
        return false;
    }
    struct admitted *admitted = MEMORY_NEW(struct admitted);
    *admitted = (struct admitted){data, *asker};
    *asker = (struct console_asker){pass_on, admitted};
    data->count++;
    return true;
}

/* ---- asking a node ---- */

struct question {
    struct console_data_relay *data;
    struct console_asker asker;
    const struct placement_driver *driver;
    uint64_t node_id;
    struct buf json; /* the origin, and then the whole answer */
};

/* Any other node would answer the same. */
static bool is_final(enum rpc_code code) {
    return code == RPC_OK || code == RPC_INVALID_ARGUMENT || code == RPC_PERMISSION_DENIED ||
           code == RPC_FAILED_PRECONDITION || code == RPC_RESOURCE_EXHAUSTED;
}

static void fail(struct question *question, const struct rpc_status *cause) {
    struct buf text = {0};
    console_relay_note(&question->data->relay,
                       &(struct console_relayed){.node_id = question->node_id, .status = *cause});
    buf_printf(&text, "node ");
    placement_inspect_node_word(question->driver, question->node_id, &text);
    buf_printf(&text, " could not read the data: ");
    buf_append(&text, cause->text);
    question->asker.done(question->asker.ctx,
                         &(struct rpc_status){RPC_ABORTED, slice_from_buf(&text)}, SLICE_EMPTY);
    buf_done(&text);
}

static void node_answered(void *ctx, const struct rpc_status *status, struct slice json) {
    struct question *question = ctx;
    struct buf *whole = &question->json;
    if (!is_final(status->code)) {
        fail(question, status);
    } else if (status->code != RPC_OK) {
        question->asker.done(question->asker.ctx, status, SLICE_EMPTY);
    } else if (!slice_has_prefix(json, SLICE_LITERAL("{\""))) {
        fail(question,
             &(struct rpc_status){RPC_INTERNAL, SLICE_LITERAL("its answer is not a valid view")});
    } else {
        whole->data[whole->len - 1] = ','; /* This joins the two objects. */
        buf_append(whole, slice_make(json.data + 1, json.len - 1));
        question->asker.done(question->asker.ctx, status, slice_from_buf(whole));
    }
    buf_done(whole);
    memory_free(question);
}

void console_data_ask_take(struct console_data_relay *data,
                           const struct console_collector *collector,
                           const struct rpc_console_query *query, cJSON *origin,
                           struct console_asker asker) {
    ASSERT(origin->child);
    if (!console_relay_choose(&data->relay, collector)) {
        const struct slice why = SLICE_LITERAL("no node answers placement; see the overview");
        cJSON_Delete(origin);
        asker.done(asker.ctx, &(struct rpc_status){RPC_ABORTED, why}, SLICE_EMPTY);
        return;
    }
    struct rpc_console_query onward = *query;
    onward.forwarded = true;
    struct question *question = MEMORY_NEW(struct question);
    *question = (struct question){
        .data = data, .asker = asker, .driver = collector->driver, .node_id = data->relay.node_id};
    json_print_take(&question->json, origin);
    rpc_console_ask_data(data->relay.client, &onward, CONSOLE_DATA_TIMEOUT_US, node_answered,
                         question);
}
