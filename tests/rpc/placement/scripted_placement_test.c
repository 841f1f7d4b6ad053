/* A scripted placement before the real client: it answers late, out of order, twice, or with
 * nonsense, message by message. What a node makes of that. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/log.h"
#include "flotilla/v1/placement.pb-c.h"
#include "rpc/grpc/client_internal.h"
#include "rpc/grpc/loop.h"
#include "rpc/grpc/message.h"
#include "rpc/placement/placement_client_internal.h"
#include "tests/rpc/harness/certified.h"
#include "tests/rpc/harness/fake_store.h"

#define PATIENCE_US (10u * 1000u * 1000u)
#define CALL_TIMEOUT_MS 60000U /* a heartbeat fails only when the script says so */
#define CLUSTER 77u
#define NODE 3u

static struct rpc_loop *loop;
static struct rpc_server *server;
static struct placement_client *client;
static struct range_store store;
static char address[64];
static bool registered, fenced, left;
static uint32_t addresses_told;

/* ---- what placement was asked ---- */

#define KEPT_MAX 1024u

static struct beat {
    bool complete, leaving, more;
    bool oversized, limits_merges, has_partner; /* in its first report */
    uint32_t part;
    size_t reports, gone;
    uint64_t refused; /* operator; 0: none */
} beats[KEPT_MAX];
static uint32_t beat_count;
static struct rpc_call *held_beat; /* not answered yet */
static bool hold_beats;
static uint32_t next_ms = 5; /* how soon nodes are told to come back */

static struct rpc_stream *grants; /* the client's stream for timestamps */
static uint64_t ask_ids[KEPT_MAX];
static uint32_t ask_count;

static void answer_registration(void *ctx, struct rpc_call *call, struct slice request) {
    Flotilla__V1__RegisterNodeResponse response = FLOTILLA__V1__REGISTER_NODE_RESPONSE__INIT;
    response.cluster_id = CLUSTER;
    response.node_id = NODE;
    rpc_call_reply_message(call, &response.base);
}

static void answer_beat(struct rpc_call *call, const Flotilla__V1__HeartbeatResponse *more) {
    Flotilla__V1__HeartbeatResponse response = FLOTILLA__V1__HEARTBEAT_RESPONSE__INIT;
    if (more) response = *more;
    response.next_heartbeat_ms = next_ms;
    rpc_call_reply_message(call, &response.base);
}

static Flotilla__V1__HeartbeatResponse *next_answer; /* given once; NULL: a plain one */

static void take_beat(void *ctx, struct rpc_call *call, struct slice bytes) {
    Flotilla__V1__HeartbeatRequest *request =
        flotilla__v1__heartbeat_request__unpack(NULL, bytes.len, bytes.data);
    cr_assert(request);
    if (beat_count < KEPT_MAX)
        beats[beat_count] = (struct beat){
            .complete = request->complete,
            .leaving = request->leaving,
            .more = request->more,
            .oversized = request->n_reports > 0 && request->reports[0]->oversized,
            .limits_merges = request->n_reports > 0 && request->reports[0]->merge_bytes_max > 0,
            .has_partner = request->n_reports > 0 && request->reports[0]->n_partners == 1,
            .part = request->part,
            .reports = request->n_reports,
            .gone = request->n_gone,
            .refused = request->n_refusals ? request->refusals[0]->operator_id : 0,
        };
    beat_count++;
    flotilla__v1__heartbeat_request__free_unpacked(request, NULL);
    if (hold_beats) {
        cr_assert_null(held_beat); /* one is under way at a time */
        held_beat = call;
        return;
    }
    answer_beat(call, next_answer);
    next_answer = NULL;
}

static void take_asks(void *ctx, struct rpc_stream *stream, struct slice bytes) {
    Flotilla__V1__TimestampRequest *request =
        flotilla__v1__timestamp_request__unpack(NULL, bytes.len, bytes.data);
    cr_assert(request);
    for (size_t i = 0; i < request->n_asks && ask_count < KEPT_MAX; i++)
        if ((request->asks[i]->id & 0xff) != PLACEMENT_CLIENT_WORKERS_MAX) /* no probe */
            ask_ids[ask_count++] = request->asks[i]->id;
    flotilla__v1__timestamp_request__free_unpacked(request, NULL);
}

static void grants_closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    if (grants == stream) grants = NULL;
}

static void open_grants(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {.on_message = take_asks,
                                                    .on_close = grants_closed};
    grants = stream;
    rpc_stream_accept(stream, &events, NULL);
}

static void send_grant(uint64_t id, uint64_t first, uint32_t count) {
    Flotilla__V1__TimestampGrant grant = FLOTILLA__V1__TIMESTAMP_GRANT__INIT, *list[1] = {&grant};
    Flotilla__V1__TimestampResponse response = FLOTILLA__V1__TIMESTAMP_RESPONSE__INIT;
    grant.id = id;
    grant.first = first;
    grant.count = count;
    grant.code = count ? FLOTILLA__V1__PLACEMENT_OUTCOME__CODE__OK
                       : FLOTILLA__V1__PLACEMENT_OUTCOME__CODE__BUSY;
    response.n_grants = 1;
    response.grants = list;
    cr_assert_eq(rpc_stream_send_message(grants, &response.base), STATUS_OK);
}

/* Who is asked does not lead, says so to each ask, and where the one is that does. */
static void refuse_asks(const uint64_t *ids, uint32_t count, const char *leader) {
    Flotilla__V1__TimestampGrant refusals[KEPT_MAX], *list[KEPT_MAX];
    Flotilla__V1__TimestampResponse response = FLOTILLA__V1__TIMESTAMP_RESPONSE__INIT;
    for (uint32_t i = 0; i < count; i++) {
        refusals[i] = (Flotilla__V1__TimestampGrant)FLOTILLA__V1__TIMESTAMP_GRANT__INIT;
        refusals[i].id = ids[i];
        refusals[i].code = FLOTILLA__V1__PLACEMENT_OUTCOME__CODE__NOT_LEADER;
        list[i] = &refusals[i];
    }
    response.n_grants = count;
    response.grants = list;
    response.leader = (char *)(uintptr_t)leader; /* only read when packed */
    cr_assert_eq(rpc_stream_send_message(grants, &response.base), STATUS_OK);
}

static const struct rpc_method methods[] = {
    {RPC_METHOD("/flotilla.v1.Placement/RegisterNode", RPC_ROLE_AUTHENTICATED),
     .unary = answer_registration},
    {RPC_METHOD("/flotilla.v1.Placement/Heartbeat", RPC_ROLE_AUTHENTICATED), .unary = take_beat},
    {RPC_METHOD("/flotilla.v1.Placement/Timestamps", RPC_ROLE_AUTHENTICATED), .open = open_grants,
     .handshake = true},
};

/* ---- the node ---- */

static void on_address(void *ctx, const struct placement_node_address *node) {
    addresses_told++;
}

static void on_fenced(void *ctx, struct slice text) {
    fenced = true;
}

static void on_left(void *ctx) {
    left = true;
}

static void on_registered(void *ctx, enum status status, struct slice text,
                          const struct placement_identity *identity) {
    cr_assert_eq(status, STATUS_OK, "%.*s", (int)text.len, (const char *)text.data);
    placement_client_start_node(client, &(struct placement_client_node){.store = &store,
                                                                        .address = on_address,
                                                                        .fenced = on_fenced});
    registered = true;
}

static void turn(uint64_t us) {
    bool never = false;
    (void)rpc_loop_run_until(loop, &never, us);
}

/* Turns the loop until the condition holds. */
#define WAIT(condition)                                                            \
    do {                                                                           \
        uint64_t until_us_ = rpc_loop_now_us(loop) + PATIENCE_US;                  \
        while (!(condition)) {                                                     \
            turn(1000);                                                            \
            cr_assert_lt(rpc_loop_now_us(loop), until_us_, "waited: " #condition); \
        }                                                                          \
    } while (0)

static void add_range(uint64_t range_id) {
    struct range_descriptor range = {.range_id = range_id,
                                     .epoch = {1, 1},
                                     .next_replica_id = 2,
                                     .replica_count = 1,
                                     .replicas = {{1, NODE, RANGE_VOTER}}};
    range_store_create(&store, &range, false);
}

/* A slow handshake would lead to the next member too. */
static void be_patient_with_members(void) {
    for (uint32_t i = 0; i < client->member_count; i++)
        client->members[i]->connect_timeout_ms = RPC_CONNECT_TIMEOUT_MS_MAX;
}

static void start_client(const char *members) {
    struct buf error = {0};
    const struct placement_client_config config = {.loop = suite_client_loop(loop, CERTIFIED_NODE),
                                                   .addresses = members,
                                                   .timeout_ms = CALL_TIMEOUT_MS};
    cr_assert_eq(placement_client_new(&config, &error, &client), STATUS_OK);
    be_patient_with_members();
    struct placement_identity identity = {.uuid.bytes = {1}, .starts = 1};
    placement_client_register(client,
                              &(struct placement_registration){.identity = identity,
                                                               .advertise = "127.0.0.1:7101",
                                                               .version = "test"},
                              on_registered, NULL);
    WAIT(registered && grants && beat_count > 0);
}

static void set_up(void) {
    struct buf error = {0};
    log_set_level(LOG_NONE);
    loop = suite_loop_new("placement");
    server = rpc_server_new(
        loop, &(struct rpc_server_config){.listen = "127.0.0.1:0", .identity = {CLUSTER, 0}});
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]), NULL);
    cr_assert_eq(rpc_server_start(server, &error), STATUS_OK);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", rpc_server_port(server));
    fake_store_init(&store);
    add_range(1);
    add_range(2);
    start_client(address);
}

static void tear_down(void) {
    placement_client_free(client);
    rpc_server_free(server);
    guest_loop_free();
    rpc_loop_free(loop);
    fake_store_free(&store);
}

TestSuite(rpc_scripted_placement, .init = set_up, .fini = tear_down, .timeout = 60);

static void ask(uint32_t worker, uint32_t count) {
    struct range_oracle oracle = placement_client_oracle(client);
    oracle.request(oracle.ctx, worker, count);
}

/* Protects the order of timestamps: a grant for an ask that was given up (the stream broke, the ask
 * went out again under a new number) must not be taken for the new one's: those timestamps may be
 * below what a later leader of placement has handed out since. */
Test(rpc_scripted_placement, a_grant_for_an_earlier_ask_is_ignored) {
    ask(0, 4);
    WAIT(ask_count == 1);
    rpc_stream_close(grants, RPC_UNAVAILABLE, "%s", "another member leads");
    WAIT(ask_count == 2 && grants);
    cr_assert_neq(ask_ids[0], ask_ids[1]);
    send_grant(ask_ids[0], 100, 4);
    turn(50000);
    cr_assert_eq(fake_store_answers(&store, 0), 0);
    send_grant(ask_ids[1], 200, 4);
    WAIT(fake_store_answers(&store, 0) == 1);
    cr_assert_eq(store.first[0], 200);
    send_grant(ask_ids[1], 300, 4); /* once more */
    turn(50000);
    cr_assert_eq(fake_store_answers(&store, 0), 1);
}

/* A worker uses its answers in order, so each must lie above the one before: the grant for a later
 * ask is worthless once an earlier one has to be asked again. */
Test(rpc_scripted_placement, a_workers_asks_are_answered_in_order) {
    ask(0, 4);
    ask(0, 2);
    WAIT(ask_count == 2);
    send_grant(ask_ids[1], 100, 2);
    refuse_asks(ask_ids, 1, "");
    WAIT(ask_count == 4);
    cr_assert_eq(fake_store_answers(&store, 0), 0);
    send_grant(ask_ids[2], 200, 4);
    send_grant(ask_ids[3], 204, 2);
    WAIT(fake_store_answers(&store, 0) == 2);
    cr_assert(store.first[0] == 204 && store.count[0] == 2);
}

/* Three workers' asks are refused together by one of three members: the next member is asked, not
 * the same one again. */
Test(rpc_scripted_placement, refusals_of_one_member_lead_to_the_next) {
    char members[3 * sizeof(address)];
    (void)snprintf(members, sizeof(members), "%s,%s,%s", address, address, address);
    placement_client_free(client);
    WAIT(!grants);
    registered = false;
    start_client(members);
    uint32_t asked = client->oracle.cursor.at;
    for (uint32_t worker = 0; worker < 3; worker++)
        ask(worker, 4);
    WAIT(ask_count == 3);
    refuse_asks(ask_ids, 3, "");
    WAIT(ask_count == 6);
    cr_assert_eq(client->oracle.cursor.at, (asked + 1) % 3);
}

/* Members come and go while nodes run: one that leads is found although nobody gave its address. */
Test(rpc_scripted_placement, the_member_that_a_refusal_names_is_asked_next) {
    char other[64];
    (void)snprintf(other, sizeof(other), "[::ffff:127.0.0.1]:%u", rpc_server_port(server));
    ask(0, 4);
    WAIT(ask_count == 1);
    refuse_asks(ask_ids, 1, other);
    WAIT(client->member_count > 1);
    be_patient_with_members();
    WAIT(ask_count == 2);
    cr_assert_eq(client->member_count, 2);
    cr_assert_str_eq(rpc_client_address(client->members[client->oracle.cursor.at]), other);
    send_grant(ask_ids[1], 200, 4);
    WAIT(fake_store_answers(&store, 0) == 1);
}

static void restart_with_three_members(void) {
    char members[4 * sizeof(address)];
    (void)snprintf(members, sizeof(members), "%s,[::ffff:127.0.0.1]:%u,%s", address,
                   rpc_server_port(server), address);
    placement_client_free(client);
    WAIT(!grants);
    registered = false;
    start_client(members);
    cr_assert_eq(client->oracle.cursor.at, 0);
}

Test(rpc_scripted_placement, a_silent_member_is_left_before_any_write_asks) {
    restart_with_three_members();
    hold_beats = true;
    placement_client_beat(client);
    WAIT(client->oracle.cursor.at == 1);
    WAIT(held_beat);
    answer_beat(held_beat, NULL);
    held_beat = NULL;
    hold_beats = false;
}

/* A frozen member keeps its connections, and until the others have elected they still name it: it
 * is left for the next, and not gone back to at once. */
Test(rpc_scripted_placement, a_member_that_does_not_answer_is_left) {
    restart_with_three_members();
    ask(0, 4);
    WAIT(ask_count == 2);
    cr_assert_eq(client->oracle.cursor.at, 1);
    placement_client_hear_leader(client, &client->oracle.cursor, slice_from_text(address));
    placement_client_move_on(client, &client->oracle.cursor, 1, false);
    cr_assert_eq(client->oracle.cursor.at, 2);
}

/* No other member would be any quicker, so leaving it would leave the node without timestamps. */
Test(rpc_scripted_placement, a_member_that_is_as_slow_with_heartbeats_is_waited_for) {
    const uint64_t slow_us = 600000;
    restart_with_three_members();
    hold_beats = true;
    WAIT(held_beat);
    client->heartbeats.sent_us -= slow_us; /* waiting would make it leave the member right now */
    answer_beat(held_beat, NULL);
    held_beat = NULL;
    WAIT(held_beat); /* the next one, so the answer has arrived */
    ask(0, 4);
    WAIT(ask_count == 1);
    uint64_t asked_us = rpc_loop_now_us(loop);
    WAIT(rpc_loop_now_us(loop) >= asked_us + slow_us);
    cr_assert_eq(client->oracle.cursor.at, 0);
    send_grant(ask_ids[0], 700, 4);
    WAIT(fake_store_answers(&store, 0) == 1);
    answer_beat(held_beat, NULL);
    held_beat = NULL;
    hold_beats = false;
}

/* Grants that fit no ask: for no worker, for one that did not ask, of another number of timestamps,
 * beyond the end of the numbers. The node lives, and asks again. */
Test(rpc_scripted_placement, grants_that_make_no_sense_are_ignored) {
    client->oracle.logged_us = 0;
    send_grant(0xffff, 1, 1);
    send_grant(1, 1, 1);
    send_grant(0, 0, 0);
    /* The last is a refusal: the client complains, pauses, and repeats all asks that it has then.
     */
    WAIT(client->oracle.logged_us > 0 && client->oracle.timer.node.slot == 0);
    ask(1, 4);
    WAIT(ask_count == 1);
    send_grant(ask_ids[0], 500, 400000);
    WAIT(ask_count == 2);
    send_grant(ask_ids[1], 0, 4);
    WAIT(ask_count == 3);
    send_grant(ask_ids[2], UINT64_MAX - 2, 4);
    WAIT(ask_count == 4);
    cr_assert_eq(fake_store_answers(&store, 1), 0);
    send_grant(ask_ids[3], 700, 4);
    WAIT(fake_store_answers(&store, 1) == 1);
    cr_assert_eq(store.first[1], 700);
}

/* A replica that went away is told of at once, and without naming all others. */
Test(rpc_scripted_placement, a_removed_replica_is_told_with_the_next_heartbeat) {
    WAIT(beat_count >= 3);
    uint32_t before = beat_count;
    cr_assert(before > 1 && !beats[before - 1].complete);
    store.range_count--;
    WAIT(beat_count >= before + 4);
    uint32_t gone = 0;
    for (uint32_t i = before; i < before + 4; i++)
        gone += beats[i].gone;
    cr_assert_eq(gone, 1);
    store.range_count++; /* fake_store_free has both */
}

/* No heartbeat grows with the number of replicas: a complete report comes in parts, one right
 * behind the other, and each replica is in one of them. */
Test(rpc_scripted_placement, many_replicas_are_reported_in_parts) {
    struct range_descriptor like = store.ranges[0];
    while (store.range_count < 600) {
        struct range_descriptor *range = &store.ranges[store.range_count++];
        *range = like;
        range->range_id = 1000 + store.range_count;
        range->start = range->end = (struct buf){0};
    }
    Flotilla__V1__HeartbeatResponse answer = FLOTILLA__V1__HEARTBEAT_RESPONSE__INIT;
    answer.want_complete = true;
    next_answer = &answer;
    WAIT(beats[beat_count - 1].complete && beats[beat_count - 1].part == 1);
    const struct beat *first = &beats[beat_count - 2], *second = &beats[beat_count - 1];
    cr_assert(first->complete && first->more && first->part == 0);
    cr_assert(second->complete && !second->more);
    cr_assert_eq(first->reports, PLACEMENT_REPORTS_PER_HEARTBEAT);
    cr_assert_eq(first->reports + second->reports, 600);
}

/* A node that leaves while a heartbeat is under way says so in another one behind it. */
Test(rpc_scripted_placement, leaving_is_told_behind_a_heartbeat_under_way) {
    hold_beats = true;
    WAIT(held_beat);
    cr_assert_not(beats[beat_count - 1].leaving);
    uint32_t before = beat_count;
    placement_client_leave(client, 5000, on_left, NULL);
    turn(50000);
    cr_assert(!left);
    struct rpc_call *first = held_beat;
    held_beat = NULL;
    hold_beats = false;
    answer_beat(first, NULL);
    WAIT(left);
    cr_assert_eq(beat_count, before + 1);
    cr_assert(beats[before].leaving);
}

/* What placement wants of a range goes to the store, and what came of it back: at once, whenever
 * the next heartbeat would be due. Kinds of a later version are for later versions. */
Test(rpc_scripted_placement, orders_are_handed_on_and_their_ends_told_at_once) {
    Flotilla__V1__PlacementOrder orders[2], *list[2] = {&orders[0], &orders[1]};
    Flotilla__V1__HeartbeatResponse answer = FLOTILLA__V1__HEARTBEAT_RESPONSE__INIT;
    for (uint32_t i = 0; i < 2; i++) {
        flotilla__v1__placement_order__init(&orders[i]);
        orders[i].operator_id = 40 + i;
        orders[i].range_id = 1;
        orders[i].kind = FLOTILLA__V1__PLACEMENT_ORDER__KIND__MOVE;
        orders[i].to_node = 4;
        orders[i].from_node = 2;
    }
    orders[1].kind = (Flotilla__V1__PlacementOrder__Kind)99;
    answer.n_orders = 2;
    answer.orders = list;
    next_ms = 600000;
    next_answer = &answer;
    WAIT(store.order_count == 1);
    cr_assert(store.order.operator_id == 40 && store.order.kind == RANGE_ORDER_MOVE);
    cr_assert(store.order.to_node == 4 && store.order.from_node == 2);
    turn(150000);
    uint32_t before = beat_count;
    store.refusal.operator_id = 40;
    store.orders_ended++;
    WAIT(beat_count > before);
    cr_assert_eq(beats[before].refused, 40);
    turn(150000);
    cr_assert_eq(beat_count, before + 1);
}

/* Addresses that cannot be dialled, of nobody, and replicas that make no sense: each is left out,
 * and the node takes the rest. */
Test(rpc_scripted_placement, an_answer_of_nonsense_is_left_out) {
    Flotilla__V1__PlacementNodeAddress nodes[4], *node_list[4];
    Flotilla__V1__CreateReplica create = FLOTILLA__V1__CREATE_REPLICA__INIT, *creates[1];
    Flotilla__V1__HeartbeatResponse answer = FLOTILLA__V1__HEARTBEAT_RESPONSE__INIT;
    char *const texts[] = {"127.0.0.1:99999", "nowhere", "127.0.0.1:7102", "127.0.0.1:7103"};
    for (uint32_t i = 0; i < 4; i++) {
        flotilla__v1__placement_node_address__init(&nodes[i]);
        nodes[i].node_id = i == 3 ? 0 : i + 1;
        nodes[i].address = texts[i];
        node_list[i] = &nodes[i];
    }
    creates[0] = &create;
    answer.n_nodes = 4;
    answer.nodes = node_list;
    answer.n_creates = 1;
    answer.creates = creates;
    uint32_t creations = store.creations;
    next_answer = &answer;
    WAIT(!next_answer && addresses_told > 0);
    turn(20000);
    cr_assert_eq(addresses_told, 1);
    cr_assert_eq(store.creations, creations);
    cr_assert(!fenced);
}

Test(rpc_scripted_placement, sizes_are_reported) {
    WAIT(beat_count > 0);
    cr_assert(beats[0].oversized && beats[0].limits_merges && beats[0].has_partner);
}

/* After a heartbeat that failed nobody knows what placement has heard: the next one names all. */
Test(rpc_scripted_placement, a_failed_heartbeat_is_followed_by_a_complete_one) {
    WAIT(beat_count >= 2 && !beats[beat_count - 1].complete);
    hold_beats = true;
    WAIT(held_beat);
    uint32_t before = beat_count;
    struct rpc_call *failed = held_beat;
    held_beat = NULL;
    hold_beats = false;
    rpc_call_fail(failed, RPC_UNAVAILABLE, "%s", "another member leads");
    WAIT(beat_count > before);
    cr_assert(beats[before].complete && beats[before].reports == 2);
}
