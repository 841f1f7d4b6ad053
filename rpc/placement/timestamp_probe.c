#include "rpc/placement/timestamp_probe.h"

#include <unistd.h>

#include "base/clock.h"
#include "placement/oracle/timestamps.h"
#include "rpc/placement/placement_client_internal.h"

#define PATIENCE_US 10000000u /* beyond the duration */

struct run {
    struct rpc_timestamp_probe *probe;
    struct buf *error;
    struct arena arena;
    uint64_t began_us, asked_us;
    uint64_t next_ts; /* no grant may begin below */
    bool ended;
};

static void ask(struct run *run, struct rpc_stream *stream) {
    Flotilla__V1__TimestampAsk one = FLOTILLA__V1__TIMESTAMP_ASK__INIT, *asks[] = {&one};
    Flotilla__V1__TimestampRequest request = FLOTILLA__V1__TIMESTAMP_REQUEST__INIT;
    one.count = run->probe->batch;
    request.n_asks = 1;
    request.asks = asks;
    run->asked_us = clock_monotonic_us(clock_system());
    if (rpc_stream_send_message(stream, &request.base))
        rpc_stream_close(stream, RPC_CANCELLED, "the stream accepts no more requests");
}

static bool take_grant(struct run *run, struct slice bytes) {
    ProtobufCMessage *message;
    arena_reset(&run->arena);
    if (rpc_message_unpack_response(&run->arena, &flotilla__v1__timestamp_response__descriptor,
                                    bytes, run->error, &message))
        return false;
    const Flotilla__V1__TimestampResponse *response = (const void *)message;
    if (response->n_grants != 1 || response->grants[0]->count != run->probe->batch) {
        buf_printf(run->error,
                   "a request was refused; `flotilla admin members list` shows the leader");
        return false;
    }
    if (response->grants[0]->first < run->next_ts) {
        buf_printf(run->error, "a timestamp went backwards");
        return false;
    }
    run->next_ts = response->grants[0]->first + run->probe->batch;
    return true;
}

/* It takes half of each millisecond's timestamps at most. More than all of them would move the
 * cluster's time ahead, and request records would expire early. Nothing else runs on this loop. */
static void keep_pace(const struct rpc_timestamp_probe *probe) {
    uint64_t due_us = probe->timestamps * 1000 / (PLACEMENT_TIMESTAMPS_PER_MS / 2);
    if (due_us > probe->elapsed_us + 1000) (void)usleep(1000); /* the next grant checks again */
}

static void on_grant(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct run *run = ctx;
    struct rpc_timestamp_probe *probe = run->probe;
    uint64_t now_us = clock_monotonic_us(clock_system());
    if (run->ended || !take_grant(run, bytes)) {
        run->ended = true;
        return;
    }
    if (run->began_us) {
        histogram_record(&probe->latency_us, now_us - run->asked_us);
        probe->timestamps += probe->batch;
    } else {
        run->began_us = now_us;
    }
    probe->elapsed_us = now_us - run->began_us;
    run->ended = probe->elapsed_us >= probe->duration_us;
    if (run->ended) return;
    keep_pace(probe);
    ask(run, stream);
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct run *run = ctx;
    if (!run->ended)
        buf_printf(run->error, "placement at %s does not answer: %.*s", run->probe->address,
                   (int)status->text.len, (const char *)status->text.data);
    run->ended = true;
}

enum status rpc_timestamp_probe_run(struct rpc_loop *loop, struct rpc_timestamp_probe *probe,
                                    struct buf *error) {
    static const struct rpc_stream_events events = {.on_message = on_grant, .on_close = on_close};
    const struct rpc_identity identity = {.cluster_id = probe->cluster_id};
    const struct rpc_open_options options = {.stream = {.merge = true}, .identity = &identity};
    struct run run = {.probe = probe, .error = error};
    struct rpc_client *client = rpc_client_new(loop, probe->address);
    histogram_init(&probe->latency_us);
    probe->timestamps = probe->elapsed_us = 0;
    ask(&run, rpc_client_open(client, PLACEMENT_METHOD("Timestamps"), &options, &events, &run));
    /* After a time-out, on_close says so. */
    (void)rpc_loop_run_until(loop, &run.ended, probe->duration_us + PATIENCE_US);
    rpc_client_free(client);
    arena_done(&run.arena);
    return probe->elapsed_us >= probe->duration_us ? STATUS_OK : STATUS_UNAVAILABLE;
}
