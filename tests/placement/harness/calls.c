#include "tests/placement/harness/calls.h"

#include <stdio.h>

#include "base/log.h"

struct group group;
struct placement_driver *driver;

void calls_begin_unborn(void) {
    struct placement_config config;
    log_set_level(LOG_NONE);
    placement_config_defaults(&config);
    config.split_keys = "m";
    cr_assert(placement_parse_schedulers(TEXT("all"), &config.settings.paused));
    group_init(&group, 3, 1, &config);
    group.delay_us_max = 0;
    driver = group_wait_leader(&group)->driver;
}

void calls_begin(void) {
    calls_begin_unborn();
    group_give_birth(&group, 3);
}

void calls_end(void) {
    group_done(&group);
}

static void note(struct result *result, struct result reply, struct slice text) {
    cr_assert_not(result->answered, "an answer comes once");
    *result = reply;
    result->answered = true;
    if (text.len >= sizeof(result->text)) text.len = sizeof(result->text) - 1;
    if (text.len) memcpy(result->text, text.data, text.len);
}

static void registered(void *ctx, const struct placement_register_reply *reply) {
    cr_assert_eq(reply->status != STATUS_OK, reply->text.len > 0);
    note(ctx,
         (struct result){.status = reply->status,
                         .retry_after_ms = reply->retry_after_ms,
                         .cluster_id = reply->cluster_id,
                         .id = reply->node_id},
         reply->text);
}

static void joined(void *ctx, const struct placement_join_reply *reply) {
    cr_assert_eq(reply->status != STATUS_OK, reply->text.len > 0);
    note(ctx,
         (struct result){.status = reply->status,
                         .retry_after_ms = reply->retry_after_ms,
                         .cluster_id = reply->cluster_id,
                         .id = reply->member_id},
         reply->text);
}

static void administered(void *ctx, const struct placement_admin_reply *reply) {
    struct slice text = reply->status ? reply->text : reply->json;
    cr_assert_gt(text.len, 0);
    note(ctx, (struct result){.status = reply->status}, text);
}

static void stamped(void *ctx, enum status status, uint64_t first, uint32_t count) {
    note(ctx, (struct result){.status = status, .id = first}, SLICE_EMPTY);
}

void call_register(struct placement_register_request request, struct result *result) {
    *result = (struct result){0};
    placement_driver_register(driver, &request, group.now_us, registered, result);
}

void call_join(struct placement_join_request request, struct result *result) {
    *result = (struct result){0};
    if (!request.command_version) request.command_version = PLACEMENT_COMMAND_VERSION;
    placement_driver_join(driver, &request, group.now_us, joined, result);
}

void call_admin(struct placement_admin_request request, struct result *result) {
    *result = (struct result){0};
    placement_driver_admin(driver, &request, group.now_us, administered, result);
}

void call_timestamps(uint32_t count, struct result *result) {
    *result = (struct result){0};
    placement_driver_timestamps(driver, count, group.now_us, stamped, result);
}

struct placement_heartbeat_reply call_heartbeat(struct placement_heartbeat_request request) {
    struct placement_heartbeat_reply reply = {0};
    if (!request.cluster_id) request.cluster_id = driver->state.cluster_id;
    if (!request.incarnation) request.incarnation = group_node(request.node_id).incarnation;
    placement_driver_heartbeat(driver, &request, group.now_us, &reply);
    cr_assert_eq(reply.status != STATUS_OK, reply.text.len > 0);
    return reply;
}

void call_as_leader(uint64_t node_id, const struct placement_descriptor *descriptor) {
    const struct placement_replica_report report = {.range_id = descriptor->range_id,
                                                    .epoch = descriptor->epoch,
                                                    .term = 1,
                                                    .leads = true,
                                                    .descriptor = descriptor};
    cr_assert_eq(group_report(&group, node_id, &report, 1, false).status, STATUS_OK);
}

enum status settled(const struct result *result) {
    group_settle(&group);
    cr_assert(result->answered);
    return result->status;
}

void commit_command(struct placement_command command) {
    struct raft_log_id id;
    cr_assert_eq(placement_driver_propose(driver, &command, &id), STATUS_OK);
    group_settle(&group);
    cr_assert_geq(driver->applied.index, id.index);
}

void commit_node_state(uint64_t node_id, enum placement_node_state state) {
    commit_command((struct placement_command){
        .kind = PLACEMENT_NODE_SET,
        .node = {.node_id = node_id, .field = PLACEMENT_NODE_STATE, .state = state}});
}

void announce_founders(uint32_t command_version) {
    for (uint8_t id = 3; id > 0; id--) {
        struct result result;
        char address[16];
        (void)snprintf(address, sizeof(address), "member:%u", id);
        call_join((struct placement_join_request){.member_id = id,
                                                  .uuid = {{id}},
                                                  .command_version = command_version,
                                                  .address = slice_from_text(address)},
                  &result);
        cr_assert_eq(settled(&result), STATUS_OK);
        cr_assert_eq(result.id, id);
    }
}

void set_back_version(uint32_t cluster_version) {
    group_run(&group, 100000);
    for (uint32_t i = 0; i < group.count; i++) {
        struct placement_state *state = &group.members[i].driver->state;
        struct storage_engine *engine = group.members[i].engine;
        struct storage_batch *batch = storage_batch_new(engine);
        state->range_version = cluster_version;
        placement_state_replace_records(state, batch);
        cr_assert_eq(storage_write(engine, batch, STORAGE_SYNCED), STATUS_OK);
        storage_batch_free(batch);
    }
}

void fill_log(void) {
    struct payload *payload = payload_copy(letters(8192));
    while (raft_propose(driver->raft, payload, NULL) == STATUS_OK)
        cr_assert_lt(last_index(), 10000, "what is not committed has a bound");
    payload_unref(payload);
}

struct group_member *follower(uint32_t number) {
    return &group.members[(driver->config.member_id + number) % 3];
}

void transfer_lead_to(struct group_member *member) {
    struct slice text;
    cr_assert_eq(placement_driver_transfer_lead(driver, member->id, group.now_us, &text),
                 STATUS_OK);
    group_settle(&group);
    cr_assert_eq(group_wait_leader(&group), member);
    driver = member->driver;
}

uint64_t last_index(void) {
    return raft_last_id(driver->raft).index;
}
