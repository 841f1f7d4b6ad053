#include "cmd/ledger/watched_history.h"

#include "clients/c/client.h"
#include "rpc/kv/watch_client.h"

struct watching {
    struct ledger_replay *replay;
    bool has_news, is_over;
    uint64_t progress;
    uint64_t compacted; /* not 0: another watch can begin there */
};

static void on_changed(void *ctx, const struct range_event *event, bool is_last) {
    struct watching *watching = ctx;
    if (event->version > watching->replay->until) return;
    watching->has_news = true;
    watching->replay->take(
        watching->replay,
        &(struct ledger_event){event->key, event->value, event->version, event->deleted});
}

static void on_progress(void *ctx, uint64_t version) {
    struct watching *watching = ctx;
    watching->has_news |= version > watching->progress;
    watching->progress = version;
    watching->is_over |= version >= watching->replay->until;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct watching *watching = ctx;
    watching->replay->has_gap |= !watching->is_over;
    if (!watching->is_over) watching->compacted = compacted;
    watching->is_over = true;
}

static void on_denied(void *ctx, struct slice why) {
    on_over(ctx, 0, why);
}

/* It is ordered, since otherwise the client would remember each key until it has caught up. */
static void watch(struct kv_session *session, struct watching *watching, uint64_t after) {
    static const struct watch_client_events events = {.changed_in_order = on_changed,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .denied = on_denied};
    const struct kv_options *options = kv_session_options(session);
    const struct router_interval span = {watching->replay->span.start, watching->replay->span.end};
    struct watch_client *client = watch_client_new(kv_loop(session), options->router, &span, 1,
                                                   after, false, &events, watching);
    do
        watching->has_news = false;
    while (
        !library_client_wait(kv_library(session), &watching->is_over, options->timeout_ms * 1000) &&
        watching->has_news);
    watch_client_free(client);
}

static enum ledger_read replay_by_watch(void *ctx, struct ledger_replay *replay,
                                        struct buf *error) {
    struct kv_session *session = ctx;
    for (uint64_t after = replay->after;;) {
        struct watching watching = {replay, .progress = after};
        watch(session, &watching, after);
        if (!watching.is_over) break;
        if (watching.compacted <= after || watching.compacted >= replay->until)
            return LEDGER_READ_END;
        after = watching.compacted;
    }
    if (kv_interrupted(session))
        buf_printf(error, "interrupted; run it again");
    else
        buf_printf(error,
                   "the cluster has not reported the ledger's history in time; run it again, "
                   "and give a large ledger a longer --timeout-ms");
    return LEDGER_READ_FAILED;
}

struct ledger_row_history ledger_watched_history(struct kv_session *session) {
    return (struct ledger_row_history){session, replay_by_watch};
}
