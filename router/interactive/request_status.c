/* What became of a request: a probe (txn/status_probe.h) for each of the two kinds of records that
 * it may have left. It is aborted only when both have found, or left, a refusal.
 *
 * Records lie at their anchors, and expire. So ABORTED names the anchor and the time that it speaks
 * of. */
#include "base/log.h"
#include "base/memory.h"
#include "router/interactive/interactive.h"
#include "txn/status_probe.h"

_Static_assert(TXN_REQUEST_WINDOW_MS == 24 * 3600 * 1000, "texts of this file name the window");

struct inquiry {
    struct router_port port;
    struct buf request_id, anchor;
    uint64_t deadline_us;
    bool anchor_given;
    bool inserts; /* the second probe is under way */
    router_txn_done_fn *done;
    void *ctx;
};

static void on_probed(void *ctx, const struct router_reply *reply);

static void send_probe(struct inquiry *inquiry) {
    struct txn_status_probe probe;
    txn_status_probe_init(&probe, slice_from_buf(&inquiry->request_id),
                          slice_from_buf(&inquiry->anchor), inquiry->inserts);
    const struct router_request request = {
        .op = ROUTER_WRITE, .command = &probe.command, .deadline_us = inquiry->deadline_us};
    inquiry->port.submit(inquiry->port.ctx, &request, on_probed, inquiry);
}

static void describe_aborted(const struct inquiry *inquiry, struct buf *text) {
    if (inquiry->anchor_given)
        buf_printf(text,
                   "no request with this id and the anchor %s was committed in the last 24 hours "
                   "(the request-window), and the id is used up there. This says nothing about a "
                   "request with another anchor, or of another user",
                   log_bytes(slice_from_buf(&inquiry->anchor)));
    else
        buf_printf(
            text,
            "no transaction with this id was committed in the last 24 hours (the request-window), "
            "and the id is used up for transactions. This says nothing about a Put, Delete "
            "or Write: ask with its anchor. Nor does it cover the ids of other users");
}

static void on_probed(void *ctx, const struct router_reply *reply) {
    struct inquiry *inquiry = ctx;
    struct router_txn_outcome outcome = {.state = ROUTER_TXN_UNKNOWN};
    struct buf text = {0};
    if (reply->code != ROUTER_OK) {
        buf_printf(&text, "the status query failed: ");
        buf_append(&text, reply->text);
    } else if (reply->outcome->result == TXN_DONE) {
        outcome.state = ROUTER_TXN_COMMITTED;
        outcome.commit_ts = reply->outcome->commit_ts;
    } else if (!inquiry->inserts) {
        inquiry->inserts = true;
        send_probe(inquiry);
        return;
    } else {
        outcome.state = ROUTER_TXN_ABORTED;
        outcome.key = slice_from_buf(&inquiry->anchor);
        describe_aborted(inquiry, &text);
    }
    outcome.text = slice_from_buf(&text);
    inquiry->done(inquiry->ctx, &outcome);
    buf_done(&text);
    buf_done(&inquiry->request_id);
    buf_done(&inquiry->anchor);
    memory_free(inquiry);
}

void router_txn_status(const struct router_port *port, struct slice request_id, struct slice anchor,
                       uint64_t deadline_us, router_txn_done_fn *done, void *ctx) {
    bool anchor_given = anchor.len > 0;
    if (!anchor_given) anchor = request_id;
    if (request_id.len == 0 || request_id.len > TXN_REQUEST_ID_BYTES_MAX ||
        anchor.len > TXN_KEY_BYTES_MAX) {
        const struct router_txn_outcome outcome = {
            .state = ROUTER_TXN_INVALID,
            .text = SLICE_LITERAL(
                "a status query needs a request id of 1 to 64 bytes and an anchor of 1 to 4096")};
        done(ctx, &outcome);
        return;
    }
    struct inquiry *inquiry = MEMORY_NEW(struct inquiry);
    *inquiry = (struct inquiry){.port = *port,
                                .request_id = buf_from_slice(request_id),
                                .anchor = buf_from_slice(anchor),
                                .anchor_given = anchor_given,
                                .deadline_us = deadline_us,
                                .done = done,
                                .ctx = ctx};
    send_probe(inquiry);
}
