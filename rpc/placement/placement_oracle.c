/* Timestamps for a node's workers: one stream to the leading member, kept up.
 *
 * A worker's ask goes out on the worker's own thread: no detour over the loop. Asks that meet a
 * busy stream are joined by it into one message (rpc/grpc/stream.h, "merging"). A member grants the
 * asks of a stream in order, and only the grant for a worker's oldest ask is taken, so a worker's
 * timestamps grow. When the stream breaks, or the member refuses, all asks are sent again under new
 * numbers, and a grant for an old number is ignored: it was for timestamps that nobody used. */

#include "base/assert.h"
#include "base/log.h"
#include "base/mutex.h"
#include "placement/oracle/timestamps.h"
#include "rpc/placement/placement_client_internal.h"

/* A nearby member that keeps an ask for so long may be frozen: by then the others have elected.
 * Seen at the latest one look later. */
#define SILENT_US 300000u
#define LOOK_US 100000u
/* The longest pause while there are members to choose from: one of them will lead in a moment. */
#define ELECTION_PAUSE_MS 100u

/* An ask's id: number ‖ worker. */
#define WORKER_BITS 8u
#define PROBE PLACEMENT_CLIENT_WORKERS_MAX /* in the place of a worker */
_Static_assert(PROBE < 1u << WORKER_BITS, "the worker fits in the id");

static struct placement_ask *ask_at(struct placement_asks *asks, uint32_t place) {
    return &asks->items[(asks->first + place) % RANGE_ORACLE_ASKS_MAX];
}

/* The mutex is held. A stream that takes nothing is about to close, and everything is asked again
 * on the next one. */
static void send_ask(struct placement_oracle *oracle, uint32_t worker, struct placement_ask *ask) {
    if (!oracle->stream) return;
    ask->number = ++oracle->number;
    Flotilla__V1__TimestampAsk message = FLOTILLA__V1__TIMESTAMP_ASK__INIT;
    message.id = ask->number << WORKER_BITS | worker;
    message.count = ask->count;
    Flotilla__V1__TimestampAsk *asks[1] = {&message};
    Flotilla__V1__TimestampRequest request = FLOTILLA__V1__TIMESTAMP_REQUEST__INIT;
    request.n_asks = 1;
    request.asks = asks;
    if (rpc_stream_send_message(oracle->stream, &request.base))
        rpc_stream_close(oracle->stream, RPC_CANCELLED, "the stream accepts no more requests");
}

/* The mutex is held. */
static void add_ask(struct placement_oracle *oracle, uint32_t worker, uint32_t count) {
    struct placement_asks *asks = &oracle->asks[worker];
    ASSERT_CMP(asks->count, <, RANGE_ORACLE_ASKS_MAX);
    struct placement_ask *ask = ask_at(asks, asks->count++);
    *ask = (struct placement_ask){.count = count};
    send_ask(oracle, worker, ask);
}

/* Any thread. */
static void request_timestamps(void *ctx, uint32_t worker, uint32_t count) {
    struct placement_oracle *oracle = &((struct placement_client *)ctx)->oracle;
    ASSERT_CMP(worker, <, PLACEMENT_CLIENT_WORKERS_MAX);
    ASSERT_CMP(count, >, 0);
    mutex_lock(&oracle->mutex);
    /* The store asks again for what did not fit. */
    add_ask(oracle, worker,
            count < PLACEMENT_TIMESTAMPS_PER_MS ? count : PLACEMENT_TIMESTAMPS_PER_MS);
    mutex_unlock(&oracle->mutex);
}

struct range_oracle placement_client_oracle(struct placement_client *client) {
    return (struct range_oracle){.ctx = client, .request = request_timestamps};
}

/* ---- the stream: loop thread ---- */

static void ask_later(struct placement_client *client) {
    struct placement_oracle *oracle = &client->oracle;
    if (client->closing) return;
    if (placement_client_choices(client) > 1 && oracle->backoff.next_ms > ELECTION_PAUSE_MS)
        oracle->backoff.next_ms = ELECTION_PAUSE_MS;
    rpc_timer_start(client->loop, &oracle->timer,
                    rpc_loop_now_us(client->loop) + placement_backoff_us(client, &oracle->backoff));
}

/* Whether this grant is for the worker's oldest ask, which it ends if it is what was asked for. */
static bool take_ask(struct placement_oracle *oracle, uint32_t worker, uint64_t number,
                     const Flotilla__V1__TimestampGrant *grant, bool *ret_sound) {
    bool current = false;
    if (worker > PROBE) return false;
    mutex_lock(&oracle->mutex);
    struct placement_asks *asks = &oracle->asks[worker];
    const struct placement_ask *ask = ask_at(asks, 0);
    if (asks->count > 0 && ask->number == number) {
        current = true;
        *ret_sound = grant->count == ask->count && grant->first != 0 &&
                     grant->first <= UINT64_MAX - grant->count;
        if (*ret_sound) {
            asks->first = (asks->first + 1) % RANGE_ORACLE_ASKS_MAX;
            asks->count--;
        }
    }
    mutex_unlock(&oracle->mutex);
    return current;
}

/* Told at the first failure and then every ten seconds, until timestamps come again. */
static void complain(struct placement_client *client, const char *code, struct slice reason) {
    struct placement_oracle *oracle = &client->oracle;
    uint64_t now_us = rpc_loop_now_us(client->loop);
    if (oracle->logged_us && now_us - oracle->logged_us < PLACEMENT_CLIENT_LOG_PAUSE_US) return;
    oracle->logged_us = now_us;
    log_warn("placement_waiting", "what=timestamps member=%s code=%s reason=\"%.*s\"",
             rpc_client_address(client->members[client->oracle.cursor.at]), code, (int)reason.len,
             (const char *)reason.data);
}

static void on_refused(struct placement_client *client, struct rpc_stream *stream,
                       enum status status) {
    complain(client, status_name(status), slice_from_text(status_text(status)));
    if (status == STATUS_BUSY || placement_client_choices(client) == 1) {
        ask_later(client);
        return;
    }
    /* on_close opens the next stream, at the next member. */
    placement_client_move_on(client, &client->oracle.cursor, client->oracle.member, false);
    rpc_stream_close(stream, RPC_CANCELLED, "another member leads");
}

/* Who grants timestamps leads: calls need not find that out by waiting for a frozen member. */
static void note_return(struct placement_client *client) {
    log_info("placement_back", "what=timestamps");
    client->oracle.logged_us = 0;
    client->cursor.at = client->oracle.member;
}

static void take_grant(struct placement_client *client, const Flotilla__V1__TimestampGrant *grant,
                       struct cluster_phase phase) {
    struct placement_oracle *oracle = &client->oracle;
    uint32_t worker = (uint32_t)(grant->id & ((1U << WORKER_BITS) - 1));
    bool sound = false;
    if (!take_ask(oracle, worker, grant->id >> WORKER_BITS, grant, &sound)) return;
    if (!sound) {
        complain(client, "INVALID", SLICE_LITERAL("placement granted what was not asked for"));
        ask_later(client);
        return;
    }
    oracle->backoff = (struct placement_backoff){0};
    if (oracle->logged_us) note_return(client);
    if (worker == PROBE) return;
    const struct placement_grant taken = {.worker = worker,
                                          .count = grant->count,
                                          .first = grant->first,
                                          .phase = phase,
                                          .moved = !oracle->granted};
    oracle->granted = true;
    client->distances.timestamps += grant->count;
    oracle->deliver(oracle->deliver_ctx, &taken);
}

static void on_grants(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    struct placement_client *client = ctx;
    struct placement_oracle *oracle = &client->oracle;
    struct buf error = {0};
    ProtobufCMessage *message;
    arena_reset(&oracle->arena);
    if (rpc_message_unpack_response(&oracle->arena, &flotilla__v1__timestamp_response__descriptor,
                                    bytes, &error, &message)) {
        log_error("placement_timestamps", "error=\"%.*s\"", (int)error.len,
                  (const char *)error.data);
        buf_done(&error);
        rpc_stream_close(stream, RPC_CANCELLED, "unreadable grants");
        return;
    }
    const Flotilla__V1__TimestampResponse *response = (const void *)message;
    const Flotilla__V1__TimestampGrant *refusal = NULL;
    if (!oracle->deliver) return; /* nobody has asked */
    for (size_t i = 0; i < response->n_grants; i++) {
        const Flotilla__V1__TimestampGrant *grant = response->grants[i];
        if (!grant->count) {
            refusal = grant;
            continue;
        }
        if (!placement_client_hear_site(client, oracle->member, response->site)) {
            rpc_stream_close(stream, RPC_UNAVAILABLE, "it belongs to another copy of the cluster");
            return;
        }
        take_grant(client, grant, PLACEMENT_PHASE_OF(response));
    }
    /* Once, however many workers' asks were refused: with as many of them as members, the next one
     * to be asked would be the same for ever. */
    if (refusal)
        placement_client_hear_leader(client, &client->oracle.cursor,
                                     slice_from_text(response->leader));
    if (refusal) on_refused(client, stream, placement_status_from_code(refusal->code));
}

static void on_close(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct placement_client *client = ctx;
    struct placement_oracle *oracle = &client->oracle;
    if (oracle->stream != stream) return; /* on_outdated has replaced it */
    mutex_lock(&oracle->mutex);
    oracle->stream = NULL;
    mutex_unlock(&oracle->mutex);
    if (client->closing) return;
    complain(client, rpc_code_name(status->code), status->text);
    /* It belongs to another cluster, or is no member of placement. */
    bool stranger =
        status->code == rpc_code_from_status(STATUS_MISMATCH) || status->code == RPC_UNIMPLEMENTED;
    if (status->code == RPC_UNAVAILABLE || stranger || oracle->silent)
        placement_client_move_on(client, &client->oracle.cursor, oracle->member, true);
    oracle->silent = false;
    ask_later(client);
}

static void ask_all(struct placement_client *client) {
    struct placement_oracle *oracle = &client->oracle;
    mutex_lock(&oracle->mutex);
    for (uint32_t worker = 0; worker <= PROBE; worker++) {
        for (uint32_t i = 0; i < oracle->asks[worker].count; i++)
            send_ask(oracle, worker, ask_at(&oracle->asks[worker], i));
    }
    mutex_unlock(&oracle->mutex);
}

static void open_stream(struct placement_client *client);

static void on_outdated(void *ctx, struct rpc_stream *stream) {
    struct placement_client *client = ctx;
    if (client->oracle.stream != stream || client->oracle.silent) return;
    rpc_stream_close(stream, RPC_CANCELLED, "there is a newer certificate");
    open_stream(client);
    ask_all(client);
}

static void open_stream(struct placement_client *client) {
    static const struct rpc_stream_events events = {
        .on_message = on_grants, .on_outdated = on_outdated, .on_close = on_close};
    struct placement_oracle *oracle = &client->oracle;
    const struct rpc_identity identity = {.cluster_id = client->identity.cluster_id,
                                          .node_id = client->identity.node_id,
                                          .incarnation = client->incarnation};
    const struct rpc_open_options options = {
        .stream = {.merge = true, .queue_bytes_max = 1024 * 1024},
        .identity = &identity,
    };
    struct rpc_stream *stream =
        rpc_client_open(client->members[client->oracle.cursor.at], PLACEMENT_METHOD("Timestamps"),
                        &options, &events, client);
    oracle->member = client->oracle.cursor.at;
    oracle->granted = false;
    mutex_lock(&oracle->mutex);
    oracle->stream = stream;
    mutex_unlock(&oracle->mutex);
}

static void fire(struct rpc_timer *timer) {
    struct placement_client *client = CONTAINER_OF(timer, struct placement_client, oracle.timer);
    if (!client->oracle.stream) open_stream(client);
    ask_all(client);
}

/* ---- a member that takes asks and does not answer ---- */

/* An ask of the last look or earlier is still there; else the next look compares with this one. */
static bool has_old_ask(struct placement_oracle *oracle, uint64_t now_us) {
    uint64_t oldest = UINT64_MAX;
    mutex_lock(&oracle->mutex);
    for (uint32_t worker = 0; worker <= PROBE; worker++) {
        const struct placement_ask *ask = ask_at(&oracle->asks[worker], 0);
        if (oracle->asks[worker].count > 0 && ask->number < oldest) oldest = ask->number;
    }
    bool old = oracle->stream && oldest <= oracle->seen_number;
    if (!old) {
        oracle->seen_number = oracle->number;
        oracle->seen_us = now_us;
    }
    mutex_unlock(&oracle->mutex);
    return old;
}

/* A timestamp that nobody uses. A node that has begun to lead reports at once, and the cut that
 * made it lead may have taken placement's leader too. A heartbeat without an answer lets it find
 * that out before the first write comes. */
static void probe(struct placement_client *client) {
    struct placement_oracle *oracle = &client->oracle;
    mutex_lock(&oracle->mutex);
    if (placement_client_choices(client) > 1 && oracle->asks[PROBE].count == 0)
        add_ask(oracle, PROBE, 1);
    mutex_unlock(&oracle->mutex);
}

/* Leaving a member drops the grants that are on their way, so those cannot show that it is only far
 * away. Heartbeats are more patient, and do show it. */
static uint64_t patience_us(const struct placement_client *client) {
    return SILENT_US + 2 * client->heartbeats.took_us;
}

/* A stream to a frozen process stays open until its keepalive fails: seconds. */
static void look(struct rpc_timer *timer) {
    struct placement_client *client = CONTAINER_OF(timer, struct placement_client, oracle.look);
    struct placement_oracle *oracle = &client->oracle;
    uint64_t now_us = rpc_loop_now_us(client->loop);
    if (client->heartbeats.in_flight) probe(client);
    if (has_old_ask(oracle, now_us) && placement_client_choices(client) > 1 && !oracle->silent &&
        now_us - oracle->seen_us >= patience_us(client)) {
        oracle->silent = true;
        rpc_stream_close(oracle->stream, RPC_CANCELLED, "the member does not answer");
    }
    rpc_timer_start(client->loop, timer, now_us + LOOK_US);
}

void placement_oracle_init(struct placement_client *client) {
    pthread_mutex_init(&client->oracle.mutex, NULL);
    client->oracle.timer.fire = fire;
    client->oracle.look.fire = look;
}

void placement_oracle_start(struct placement_client *client) {
    if (client->oracle.started) return;
    client->oracle.started = true;
    client->oracle.cursor = client->cursor;
    open_stream(client);
    ask_all(client);
    look(&client->oracle.look);
}

void placement_oracle_deliver_to(struct placement_client *client, placement_grant_fn *deliver,
                                 void *ctx) {
    client->oracle.deliver = deliver;
    client->oracle.deliver_ctx = ctx;
}

void placement_oracle_done(struct placement_client *client) {
    rpc_timer_stop(client->loop, &client->oracle.timer);
    rpc_timer_stop(client->loop, &client->oracle.look);
    pthread_mutex_destroy(&client->oracle.mutex);
    arena_done(&client->oracle.arena);
}
