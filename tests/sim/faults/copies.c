/* A copy has what the original's disks held at one moment. Its members are drivers of production,
 * which start, crash and restart at other addresses. Its nodes are identities without stores: they
 * register, also at the wrong cluster, and every address that they are told is judged.
 *
 * At first the original answers some of the copy's questions. Then it answers none, as if it had
 * been stopped, and the copy must come to serve. */
#include "tests/sim/faults/copies.h"

#include <inttypes.h>
#include <stdio.h>

#include "placement/arrival.h"
#include "placement/driver.h"
#include "tests/sim/rules/rules.h"

#define STEP_US 10000U
#define SETTLE_US (30 * SIM_SECOND_US)
#define COPY_PREFIX "copy-"
#define APART "a copy never touches its original"

static const char *const originals[] = {"10.1.0.1:7001", "10.1.0.2:7001", "10.1.0.3:7001"};
static const char *const addresses[] = {"copy-1:7001", "copy-2:7001", "copy-3:7001"};
static const char contacts[] = "copy-1:7001,copy-2:7001,copy-3:7001";

struct member_copy {
    struct copy *copy;
    uint32_t idx;
    struct storage_engine *engine;
    struct placement_driver *driver; /* NULL: it is down */
    uint64_t starts;
    bool admitted, dials[SIM_MEMBERS_MAX];
    struct buf inbox; /* (sender's id varint ‖ frame as bytes)* */
};

struct node_copy {
    struct sim *sim;
    struct placement_register_request request;
    char address[32];
    struct buf version;
    bool asks, serves;
};

struct copy {
    struct sim *sim;
    struct clock clock;
    uint64_t calm_us; /* from then on, nothing crashes and the original is silent */
    struct member_copy members[SIM_MEMBERS_MAX];
    struct node_copy nodes[SIM_NODES_MAX];
};

static uint32_t member_count(const struct sim *sim) {
    ASSERT(sim->config.members <= sizeof(addresses) / sizeof(addresses[0]));
    return sim->config.members;
}

static void check_address(struct sim *sim, struct slice address, const char *use) {
    if (!slice_has_prefix(address, SLICE_LITERAL(COPY_PREFIX)))
        sim_broken(sim, APART, "it %s %.*s", use, (int)address.len, (const char *)address.data);
}

/* ---- members ---- */

static void send_frame(void *ctx, uint64_t to_member, struct slice frame) {
    const struct member_copy *from = ctx;
    struct member_copy *to = &from->copy->members[to_member - 1];
    if (!from->admitted || !to->admitted || !(from->dials[to->idx] || to->dials[from->idx])) return;
    encode_varint(&to->inbox, from->idx + 1);
    encode_bytes(&to->inbox, frame);
}

static void start_member(struct member_copy *member) {
    struct sim *sim = member->copy->sim;
    const struct placement_transport transport = {.ctx = member, .send = send_frame};
    struct placement_config config;
    struct buf error = {0};
    placement_config_defaults(&config);
    config.member_id = member->idx + 1;
    config.member_count = 0;
    config.silence_ms = 300;
    config.seed = prng_next(&sim->prng);
    if (placement_driver_open(&config, member->engine, &transport, &member->copy->clock,
                              sim->now_us, &error, &member->driver) != STATUS_OK)
        sim_broken(sim, "placement recovers from what it wrote", "a copy: %s", buf_text(&error));
    const struct placement_newcomer newcomer = {.incarnation =
                                                    placement_incarnation(++member->starts, 0),
                                                .address = slice_from_text(addresses[member->idx]),
                                                .contacts = slice_from_text(contacts)};
    placement_driver_arrive(member->driver, &newcomer);
}

static void crash_member(struct member_copy *member) {
    placement_driver_free(member->driver);
    buf_done(&member->inbox);
    memory_engine_crash(member->engine, 0);
    *member = (struct member_copy){.copy = member->copy,
                                   .idx = member->idx,
                                   .engine = member->engine,
                                   .starts = member->starts};
}

static void dial(void *ctx, uint64_t member_id, const char *address) {
    struct member_copy *member = ctx;
    check_address(member->copy->sim, slice_from_text(address), "dials");
    member->dials[member_id - 1] = true;
}

static bool ask(struct copy *copy, const char *address, struct placement_member_list *ret_list) {
    struct sim *sim = copy->sim;
    for (uint32_t i = 0; i < member_count(sim); i++) {
        struct sim_member *original = &sim->members[i];
        if (strcmp(address, addresses[i]) == 0 && copy->members[i].driver) {
            placement_driver_members(copy->members[i].driver, sim->now_us, ret_list);
            return true;
        }
        if (strcmp(address, originals[i]) == 0 && original->host.up && !original->host.paused &&
            sim->now_us < copy->calm_us && sim_chance(sim, 400)) {
            placement_driver_members(original->driver, sim_host_now_us(&original->host), ret_list);
            return true;
        }
    }
    return false;
}

static void run_round(struct member_copy *member) {
    struct sim *sim = member->copy->sim;
    struct placement_member_list list;
    struct buf why = {0};
    bool met_original = false;
    for (const char *address; (address = placement_driver_next_to_ask(member->driver)) != NULL;) {
        if (!ask(member->copy, address, &list)) continue;
        placement_driver_take_list(member->driver, address, &list);
        if (!member->admitted && strcmp(address, originals[member->idx]) == 0) met_original = true;
    }
    enum status status = placement_driver_judge_arrival(member->driver, dial, member, &why);
    bool refused = status == STATUS_MISMATCH;
    if (met_original && !refused)
        sim_broken(sim, "a copy is refused while its original answers", "member %u",
                   member->idx + 1);
    if (refused && sim->now_us >= member->copy->calm_us)
        sim_broken(sim, "a cluster comes back at other addresses", "%s", buf_text(&why));
    member->admitted = status == STATUS_OK;
    if (refused) crash_member(member);
    buf_done(&why);
}

static struct placement_driver *leader_of(struct copy *copy) {
    for (uint32_t i = 0; i < member_count(copy->sim); i++) {
        struct placement_driver *driver = copy->members[i].driver;
        if (driver && placement_driver_is_current(driver, copy->sim->now_us)) return driver;
    }
    return NULL;
}

static bool is_recorded(struct placement_driver *driver, uint32_t idx, const char *address) {
    const struct placement_member *record = placement_member_of(&driver->state.members, idx + 1);
    return record && strcmp(record->address, address) == 0;
}

/* The announcement is repeated until the record shows it. */
static void announced(void *ctx, const struct placement_join_reply *reply) {}

static void announce(struct placement_driver *leader, uint32_t idx, const char *address) {
    const struct placement_join_request request = {.member_id = idx + 1,
                                                   .uuid = {{(uint8_t)(idx + 1)}},
                                                   .command_version = PLACEMENT_COMMAND_VERSION,
                                                   .address = slice_from_text(address)};
    if (!is_recorded(leader, idx, address))
        placement_driver_join(leader, &request, leader->now_us, announced, NULL);
}

static void follow_book(struct member_copy *member) {
    struct placement_member_list list;
    placement_driver_members(member->driver, member->copy->sim->now_us, &list);
    for (uint32_t i = 0; i < list.count; i++) {
        if (list.members[i].address.len == 0) continue;
        check_address(member->copy->sim, list.members[i].address, "lists a member at");
        member->dials[list.members[i].member_id - 1] = true;
    }
}

static void step_member(struct member_copy *member) {
    ASSERT(member->copy);
    struct sim *sim = member->copy->sim;
    if (!member->driver) {
        if (sim_chance(sim, 100)) start_member(member);
        return;
    }
    for (struct decoder in = decoder_make(slice_from_buf(&member->inbox)); decoder_left(&in) > 0;) {
        uint64_t from = decode_varint(&in);
        if (placement_driver_message(member->driver, from, decode_bytes(&in), sim->now_us))
            sim_broken(sim, "members understand each other", "copy of member %u", member->idx + 1);
    }
    buf_clear(&member->inbox);
    placement_driver_run(member->driver, sim->now_us);
    placement_driver_check(member->driver);
    follow_book(member);
    struct placement_driver *leader = leader_of(member->copy);
    if (leader && member->admitted && sim_chance(sim, 100))
        announce(leader, member->idx, addresses[member->idx]);
    if (sim->now_us < member->copy->calm_us && sim_chance(sim, 20))
        crash_member(member);
    else if (sim_chance(sim, member->admitted ? 10 : 200))
        run_round(member);
}

/* ---- nodes ---- */

/* It has run for long, so neither its count of starts nor its sequence gives it away. */
static void restart_node(struct node_copy *node) {
    struct placement_register_request *request = &node->request;
    if (node->serves) request->predecessor = request->incarnation;
    request->incarnation += placement_incarnation(1000, 1);
    request->synced_sequence += UINT32_MAX;
    node->serves = false;
}

static void registered(void *ctx, const struct placement_register_reply *reply) {
    struct node_copy *node = ctx;
    if (reply->status != STATUS_OK && !reply->retry_after_ms)
        sim_broken(node->sim, "a cluster comes back at other addresses", "%.*s",
                   (int)reply->text.len, (const char *)reply->text.data);
    node->asks = false;
    node->serves = reply->status == STATUS_OK && sim_chance(node->sim, 700);
    if (!node->serves) restart_node(node);
}

static void registered_at_original(void *ctx, const struct placement_register_reply *reply) {
    if (reply->status == STATUS_OK)
        sim_broken(ctx, APART, "the original takes the copy's node %" PRIu64, reply->node_id);
}

static void step_node(struct copy *copy, struct node_copy *node) {
    struct sim *sim = copy->sim;
    struct placement_driver *leader = leader_of(copy);
    struct sim_member *original = sim_rules_placement_leader(sim);
    if (node->asks || !sim_chance(sim, 50)) return;
    if (!node->serves && leader) {
        node->asks = true;
        placement_driver_register(leader, &node->request, sim->now_us, registered, node);
    } else if (node->serves && original && !original->host.paused) {
        /* Even with the address of its original, whose being alive is then no obstacle. */
        struct node_copy stray = *node;
        restart_node(&stray);
        sim_address_text(sim->nodes[node - copy->nodes].address, stray.address,
                         sizeof(stray.address));
        stray.request.address = slice_from_text(stray.address);
        placement_driver_register(original->driver, &stray.request,
                                  sim_host_now_us(&original->host), registered_at_original, sim);
    }
}

/* ---- the whole copy ---- */

struct copier {
    struct storage_batch *batch;
    enum storage_family family;
};

static void copy_row(void *ctx, struct slice key, struct slice value) {
    const struct copier *copier = ctx;
    storage_batch_put(copier->batch, copier->family, key, value);
}

static struct storage_engine *copy_disk(struct storage_engine *original) {
    struct storage_engine *engine = memory_engine_new();
    struct copier copier = {.batch = storage_batch_new(engine)};
    for (; copier.family < STORAGE_FAMILY_COUNT; copier.family++)
        memory_engine_peek_durable(original, copier.family, SLICE_EMPTY, copy_row, &copier);
    enum status status = storage_write(engine, copier.batch, STORAGE_SYNCED);
    ASSERT(status == STATUS_OK);
    storage_batch_free(copier.batch);
    return engine;
}

static void copy_node(struct node_copy *node, const struct sim_node *original) {
    const struct placement_program program = {SLICE_LITERAL("copied"), CLUSTER_VERSION_NEWEST};
    (void)snprintf(node->address, sizeof(node->address), COPY_PREFIX "%u:7101",
                   original->host.number);
    node->sim = original->host.sim;
    node->request = (struct placement_register_request){
        .cluster_id = original->cluster_id,
        .node_id = original->node_id,
        .uuid = original->uuid,
        .predecessor = original->accepted,
        .address = slice_from_text(node->address),
        .range_version = placement_program_announce(program, &node->version)};
    node->request.version = slice_from_buf(&node->version);
    restart_node(node);
}

/* Judges what a router would be told. True: all of the copy serves. */
static bool check_map(struct copy *copy) {
    struct sim *sim = copy->sim;
    struct placement_driver *leader = leader_of(copy);
    struct placement_range_map map;
    if (!leader ||
        placement_driver_ranges(leader, sim->now_us, &(struct placement_ranges_query){0}, &map))
        return false;
    for (uint32_t i = 0; i < map.node_count; i++)
        check_address(sim, map.nodes[i].address, "sends routers to");
    for (uint32_t i = 0; i < member_count(sim); i++)
        if (!copy->members[i].driver || !is_recorded(copy->members[i].driver, i, addresses[i]))
            return false;
    return map.node_count == sim->config.nodes;
}

static uint64_t read_wall(void *ctx) {
    return sim_wall_ms(ctx);
}

static void run_copy(struct sim *sim) {
    struct copy copy = {.sim = sim,
                        .clock = {.ctx = sim, .wall_ms = read_wall},
                        .calm_us = sim->now_us + prng_below(&sim->prng, 3 * SIM_SECOND_US)};
    sim_note(sim, "all directories are copied");
    for (uint32_t i = 0; i < member_count(sim); i++)
        copy.members[i] = (struct member_copy){
            .copy = &copy, .idx = i, .engine = copy_disk(sim->members[i].host.engine)};
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        copy_node(&copy.nodes[i], &sim->nodes[i]);
    while (!check_map(&copy) || sim->now_us < copy.calm_us) {
        if (sim->now_us > copy.calm_us + SETTLE_US)
            sim_broken(sim, "a cluster comes back at other addresses", "it does not serve");
        sim_run_us(sim, STEP_US);
        for (uint32_t i = 0; i < member_count(sim); i++)
            step_member(&copy.members[i]);
        for (uint32_t i = 0; i < sim->config.nodes; i++)
            step_node(&copy, &copy.nodes[i]);
    }
    for (uint32_t i = 0; i < member_count(sim); i++) {
        crash_member(&copy.members[i]);
        storage_close(copy.members[i].engine);
    }
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        buf_done(&copy.nodes[i].version);
}

/* Has the original's members announce themselves. True: every disk has that, and the birth. */
static bool original_is_formed(struct sim *sim) {
    struct sim_member *leader = sim_rules_placement_leader(sim);
    bool formed = leader != NULL;
    for (uint32_t i = 0; leader && i < member_count(sim); i++) {
        struct storage_engine *disk = copy_disk(sim->members[i].host.engine);
        struct placement_state state;
        announce(leader->driver, i, originals[i]);
        placement_state_init(&state);
        formed = formed && placement_state_load(&state, disk) == STATUS_OK && state.born &&
                 state.members.count == member_count(sim);
        placement_state_done(&state);
        storage_close(disk);
    }
    return formed;
}

void sim_copies_run(struct sim *sim) {
    sim_run_until(sim, original_is_formed, "the members of placement get their records");
    sim_nemesis_start(sim);
    for (uint64_t end_us = sim->now_us + sim->options.hurt_us; sim->now_us < end_us;)
        run_copy(sim);
}
