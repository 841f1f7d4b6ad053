/* What only a node wants of placement: it registers, and then sends heartbeats and asks for
 * timestamps. A program that only asks questions links none of this. */
#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "placement/state/state.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/security/tls/tls.h"

/* A node whose place is held by another process keeps asking for so long: longer than placement
 * takes to notice that the other one is gone. */
#define EXISTS_PATIENCE_US (10u * 1000u * 1000u)

static void retry_registration(struct rpc_timer *timer);

static void node_done(struct placement_client *client) {
    rpc_timer_stop(client->loop, &client->register_timer);
    placement_heartbeats_done(client);
    placement_oracle_done(client);
    placement_distances_done(client);
    memory_free(client->advertise);
    memory_free(client->version);
    memory_free(client->name);
    memory_free(client->labels);
    buf_done(&client->role_copy);
}

enum status placement_client_new(const struct placement_client_config *config, struct buf *error,
                                 struct placement_client **ret_client) {
    enum status status = placement_client_new_for_queries(config, error, ret_client);
    if (status != STATUS_OK) return status;
    struct placement_client *client = *ret_client;
    client->node_done = node_done;
    client->register_timer.fire = retry_registration;
    placement_heartbeats_init(client);
    placement_oracle_init(client);
    return STATUS_OK;
}

/* ---- registration ---- */

struct placement_uuid placement_uuid_new(void) {
    struct placement_uuid uuid;
    uint64_t halves[2] = {prng_seed_from_system(), prng_seed_from_system()};
    _Static_assert(sizeof(halves) == sizeof(uuid.bytes), "a uuid is two random words");
    memcpy(uuid.bytes, halves, sizeof(uuid.bytes));
    return uuid;
}

struct cluster_phase placement_client_copied_phase(const struct placement_client *client) {
    struct decoder in = decoder_make(slice_from_buf(&client->role_copy));
    const struct cluster_phase phase = cluster_phase_decode(&in);
    return in.failed ? (struct cluster_phase){0} : phase;
}

struct cluster_phase placement_client_phase(const struct placement_client *client) {
    const struct cluster_phase copied = placement_client_copied_phase(client);
    return copied.number > client->phase.number ? copied : client->phase;
}

static void finish_registration(struct placement_client *client, enum status status,
                                struct slice text) {
    placement_registered_fn *done = client->registered;
    client->registered = NULL;
    done(client->registered_ctx, status, text, &client->identity);
}

static void register_later(struct placement_client *client, enum status status, struct slice text,
                           uint64_t pause_us) {
    uint64_t now_us = rpc_loop_now_us(client->loop);
    if (!client->register_logged_us ||
        now_us - client->register_logged_us >= PLACEMENT_CLIENT_LOG_PAUSE_US) {
        client->register_logged_us = now_us;
        log_warn("placement_waiting", "what=registration member=%s status=%s reason=\"%.*s\"%s",
                 rpc_client_address(client->members[client->cursor.at]), status_name(status),
                 (int)text.len, (const char *)text.data,
                 status == STATUS_EXISTS ? "" : " hint=\"is flotilla placement running there?\"");
    }
    rpc_timer_start(client->loop, &client->register_timer, now_us + pause_us);
}

/* Whether a refusal may pass by itself. */
static bool may_pass(struct placement_client *client, enum status status, uint32_t retry_after_ms) {
    if (placement_ask_elsewhere(status)) return true;
    if (status != STATUS_EXISTS || !retry_after_ms) return false;
    uint64_t now_us = rpc_loop_now_us(client->loop);
    if (!client->register_exists_us) client->register_exists_us = now_us;
    return now_us - client->register_exists_us < EXISTS_PATIENCE_US;
}

static enum placement_verdict on_registered(void *ctx, enum status status, struct slice text,
                                            struct slice response, bool last) {
    struct placement_client *client = ctx;
    struct arena arena;
    arena_init(&arena, 4096);
    ProtobufCMessage *message = NULL;
    const Flotilla__V1__RegisterNodeResponse *answer = NULL;
    uint32_t retry_after_ms = 0;
    enum placement_verdict verdict = PLACEMENT_DONE;
    if (!status) {
        status = placement_client_read(&arena, &flotilla__v1__register_node_response__descriptor,
                                       response, &message, &text);
        answer = (const void *)message;
        if (answer && answer->outcome) retry_after_ms = answer->outcome->retry_after_ms;
    }
    if (!status) {
        ASSERT(answer);
        client->identity.cluster_id = answer->cluster_id;
        client->identity.node_id = answer->node_id;
        client->phase = PLACEMENT_PHASE_OF(answer);
        placement_oracle_start(client);
        finish_registration(client, STATUS_OK, SLICE_EMPTY);
    } else if (last && placement_client_is_misdirected(client)) {
        struct buf why = {0};
        placement_client_explain_foreign(client, 0, &why);
        buf_printf(&why, " in --placement, or start the node with an empty --data-dir");
        finish_registration(client, STATUS_MISMATCH, slice_from_buf(&why));
        buf_done(&why);
    } else if (may_pass(client, status, retry_after_ms)) {
        if (placement_ask_elsewhere(status)) verdict = PLACEMENT_NEXT;
        uint64_t pause_us = placement_backoff_us(client, &client->register_backoff);
        if (verdict == PLACEMENT_DONE || last) register_later(client, status, text, pause_us);
    } else {
        finish_registration(client, status, text);
    }
    arena_done(&arena);
    return verdict;
}

static void send_registration(struct placement_client *client) {
    Flotilla__V1__RegisterNodeRequest request = FLOTILLA__V1__REGISTER_NODE_REQUEST__INIT;
    request.cluster_id = client->identity.cluster_id;
    request.node_id = client->identity.node_id;
    request.uuid = rpc_bytes_from_slice(slice_make(client->identity.uuid.bytes, 16));
    request.incarnation = client->incarnation;
    request.predecessor = client->identity.predecessor;
    request.synced_sequence = client->identity.opened_sequence;
    request.address = client->advertise;
    struct buf version = {0};
    request.range_version = placement_program_announce(
        (struct placement_program){slice_from_text(client->version), CLUSTER_VERSION_NEWEST},
        &version);
    request.version = buf_text(&version);
    request.name = client->name;
    request.labels = client->labels;
    request.role_copy = rpc_bytes_from_slice(slice_from_buf(&client->role_copy));
    placement_client_call(client, PLACEMENT_METHOD("RegisterNode"), &request.base, on_registered,
                          NULL, client);
    buf_done(&version);
}

uint64_t placement_client_incarnation(const struct placement_client *client) {
    return client->incarnation;
}

static void retry_registration(struct rpc_timer *timer) {
    send_registration(CONTAINER_OF(timer, struct placement_client, register_timer));
}

static char *copy_text(const char *text) {
    return memory_copy_text(text ? text : "");
}

/* A node without a name goes by the one in its certificate. It does so while it still dials
 * plaintext too: that is how a node of a running cluster is bound to its first certificate. */
static const char *name_of(const struct placement_client *client,
                           const struct placement_registration *registration) {
    const struct rpc_tls *tls = rpc_loop_tls(client->loop);
    const struct certificate *own = tls ? rpc_tls_certificate(tls) : NULL;
    if (!own || (registration->name && registration->name[0])) return registration->name;
    return placement_parse_node_id(slice_from_text(own->principal.name)) ? NULL
                                                                         : own->principal.name;
}

void placement_client_register(struct placement_client *client,
                               const struct placement_registration *registration,
                               placement_registered_fn *done, void *ctx) {
    ASSERT(!client->registered && !client->advertise);
    ASSERT_CMP(registration->identity.starts, >, 0);
    client->identity = registration->identity;
    client->incarnation =
        placement_incarnation(registration->identity.starts, prng_next(&client->prng));
    client->advertise = copy_text(registration->advertise);
    client->version = copy_text(registration->version);
    client->name = copy_text(name_of(client, registration));
    client->labels = copy_text(registration->labels);
    buf_assign(&client->role_copy, registration->role_copy);
    atomic_store(&client->stored_phase, placement_client_copied_phase(client).number);
    client->registered = done;
    client->registered_ctx = ctx;
    send_registration(client);
}

void placement_client_register_again(struct placement_client *client,
                                     placement_registered_fn *done) {
    if (client->registered) return;
    client->registered = done;
    client->registered_ctx = client;
    client->register_exists_us = 0;
    send_registration(client);
}
