/* A client makes calls of every kind, and later ones undo what earlier ones did. After each answer,
 * attempts of earlier calls arrive. They must change nothing, whether they are duplicates of what
 * was done or refused, or had never arrived before. Placement's leader crashes now and then. */
#include "tests/sim/duplicates/run.h"

#include "base/numbers.h"
#include "placement/driver.h"
#include "placement/state/policy.h"
#include "tests/sim/duplicates/calls.h"
#include "tests/sim/rules/rules.h"

#define CALLS_MAX 96U
#define TRIES_MAX 300U
#define PAUSE_US 100000U
#define TTL_MS 3600000U

struct run {
    struct sim *sim;
    uint64_t duplicates;
    uint32_t count;
    struct sim_call calls[CALLS_MAX]; /* that have their final answer */
};

/* ---- the rule ---- */

static uint64_t newest_operator(struct sim *sim) {
    const struct planner *planner = sim_calls_leader(sim)->driver->planning.planner;
    const struct plan_operator *open;
    const struct plan_ended *ended;
    uint64_t newest = 0;
    for (uint64_t cursor = 0; (open = planner_next(planner, &cursor));)
        newest = max_u64(newest, open->operator_id);
    for (uint64_t cursor = 0; (ended = planner_ended(planner, &cursor));)
        newest = max_u64(newest, ended->operator_.operator_id);
    return newest;
}

/* Of all that the calls change, and that nothing else does. */
static uint64_t digest(struct sim *sim) {
    const struct placement_state *state = &sim_calls_leader(sim)->driver->state;
    struct buf bytes = {0};
    placement_options_encode(&bytes, &state->options);
    encode_u64(&bytes, access_policy_summary(state->policy).revision);
    encode_u64(&bytes, state->history.restore_phase);
    for (uint32_t i = 0; i < state->history.hold_count; i++)
        history_hold_encode(&bytes, &state->history.holds[i]);
    for (uint32_t i = 0; i < state->node_count; i++) {
        encode_u8(&bytes, (uint8_t)state->nodes[i].state);
        encode_bytes(&bytes, slice_from_buf(&state->nodes[i].name));
    }
    if (!placement_history_restoring(&state->history)) sim_calls_read_keys(sim, &bytes);
    const uint64_t checksum = checksum64(slice_from_buf(&bytes));
    buf_done(&bytes);
    return checksum;
}

static void deliver_late(struct run *run, uint32_t number) {
    struct sim *sim = run->sim;
    struct sim_call call = run->calls[number];
    call.id.serial = prng_between(&sim->prng, 1, call.id.serial);
    const uint64_t before = digest(sim);
    const uint64_t operator_id = newest_operator(sim);
    const enum status status = sim_call_send(sim, &call, false);
    if (digest(sim) != before || newest_operator(sim) > operator_id)
        sim_broken(sim, "a late duplicate changes nothing", "call %u of kind %d is answered %s",
                   number, (int)call.kind, status_name(status));
    run->duplicates++;
}

/* ---- the client ---- */

/* As in the commands and jobs, only a request of Admin keeps its id once a member has answered. */
static enum status insist(struct sim *sim, struct sim_call *call) {
    enum status status = STATUS_UNKNOWN_OUTCOME;
    if (sim_chance(sim, 300)) sim_call_begin(sim, call); /* for an attempt that is held up */
    for (uint32_t i = 0; i < TRIES_MAX; i++) {
        if (call->kind != CALL_ADMIN || status == STATUS_UNKNOWN_OUTCOME) sim_call_begin(sim, call);
        const bool drops = call->control.op == CONTROL_DROP; /* a second one would be refused */
        status = sim_call_send(sim, call, i == 0 && !drops && sim_chance(sim, 300));
        if (!control_may_pass(status) && status != STATUS_UNKNOWN_OUTCOME) break;
        sim_run_us(sim, PAUSE_US);
    }
    return status;
}

static void expect(struct run *run, enum status wanted, struct sim_call call) {
    struct sim *sim = run->sim;
    const enum status status = insist(sim, &call);
    sim_note(sim, "call %u of kind %d is answered %s", run->count, (int)call.kind,
             status_name(status));
    /* These depend on whom a new leader has heard so far. */
    const bool may_differ =
        call.kind == CALL_MEMBER || call.admin.what == PLACEMENT_ADMIN_OPERATOR_ADD;
    if (status != wanted && !may_differ)
        sim_broken(sim, "a repeated call gets its first outcome", "not %s", status_name(wanted));
    if (call.kind == CALL_MEMBER) sim_run_us(sim, SIM_SECOND_US); /* it has only begun */
    ASSERT_CMP(run->count, <, CALLS_MAX);
    run->calls[run->count++] = call;
    if (run->count > 1) deliver_late(run, run->count - 2);
    deliver_late(run, (uint32_t)prng_below(&sim->prng, run->count));
}

/* ---- calls to placement ---- */

static void control(struct run *run, struct control_request request) {
    expect(run, STATUS_OK, (struct sim_call){CALL_CONTROL, .control = request});
}

static void change_history(struct run *run) {
    control(run,
            (struct control_request){CONTROL_RESTORE_BEGIN, .restore_id = CONTROL_RESTORE_AWAITED});
    control(run, (struct control_request){CONTROL_RESTORE_CANCEL,
                                          .restore_id = CONTROL_RESTORE_AWAITED});
    struct history_hold hold = {SLICE_LITERAL("feed/orders"), HISTORY_HOLD_FEED, .owner = 1};
    control(run, (struct control_request){CONTROL_ACQUIRE, hold});
    control(run, (struct control_request){CONTROL_DROP, hold});
    control(run, (struct control_request){CONTROL_ACQUIRE, hold});
    hold.owner = 2;
    control(run, (struct control_request){CONTROL_ACQUIRE, hold});
    hold.generation = sim_calls_leader(run->sim)->driver->state.history.last_generation;
    control(run, (struct control_request){CONTROL_MOVE, hold});
    control(run, (struct control_request){CONTROL_RELEASE, hold});
}

static void admin(struct run *run, enum status wanted, struct placement_admin_request request) {
    expect(run, wanted, (struct sim_call){CALL_ADMIN, .admin = request});
}

static void set(struct run *run, enum placement_admin_what what, const char *key,
                const char *value) {
    admin(run, STATUS_OK,
          (struct placement_admin_request){what, SLICE_LITERAL("1"), slice_from_text(key),
                                           slice_from_text(value)});
}

static void change_options(struct run *run) {
    set(run, PLACEMENT_ADMIN_SETTING_SET, "moves", "7");
    set(run, PLACEMENT_ADMIN_SETTING_SET, "moves", "8");
    set(run, PLACEMENT_ADMIN_SCHEDULER_SET, "repair", "running");
    set(run, PLACEMENT_ADMIN_SCHEDULER_SET, "all", "paused");
    set(run, PLACEMENT_ADMIN_NODE_SET, "state", "draining");
    set(run, PLACEMENT_ADMIN_NODE_SET, "state", "up");
    set(run, PLACEMENT_ADMIN_NODE_SET, "name", "ash");
    set(run, PLACEMENT_ADMIN_NODE_SET, "name", "elm");
    struct placement_admin_request rule = {
        PLACEMENT_ADMIN_RULE_SET, .rule = {.replicas = 3, .spread_over = SLICE_LITERAL("aisle")}};
    admin(run, STATUS_INVALID, rule); /* by the leader, for want of that level */
    set(run, PLACEMENT_ADMIN_SETTING_SET, "levels", "zone,aisle");
    admin(run, STATUS_OK, rule);
    admin(run, STATUS_OK, (struct placement_admin_request){PLACEMENT_ADMIN_RULE_SET});
}

static void change_access(struct run *run) {
    static const struct access_verifier verifier = {0};
    const struct slice user = SLICE_LITERAL("ada");
    const struct slice role = SLICE_LITERAL("tellers");
    const struct access_change changes[] = {
        {ACCESS_USER_REMOVE, user}, /* is refused when it is applied */
        {ACCESS_USER_ADD, user},
        {ACCESS_ROLE_ADD, .role = role},
        {ACCESS_ROLE_GRANT, .role = role, .permissions = ACCESS_READ},
        {ACCESS_ROLE_REVOKE, .role = role, .permissions = ACCESS_READ},
        {ACCESS_USER_GRANT, user, role},
        {ACCESS_USER_REVOKE, user, role},
        {ACCESS_USER_PASSWORD, user, .verifier = slice_make(&verifier, sizeof(verifier))},
        {ACCESS_USER_PASSWORD, user},
        {ACCESS_ROLE_REMOVE, .role = role},
        {ACCESS_USER_REMOVE, user},
        {ACCESS_USER_REUSE, user},
        {ACCESS_USER_REMOVE, user},
    };
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++)
        admin(
            run, i == 0 ? STATUS_NOT_FOUND : STATUS_OK,
            (struct placement_admin_request){PLACEMENT_ADMIN_ACCESS_CHANGE, .access = changes[i]});
}

static void change_leaders(struct run *run) {
    for (uint64_t node_id = 1; node_id <= 2; node_id++) {
        sim_run_us(run->sim,
                   UINT64_C(3) * SIM_SECOND_US); /* for heartbeats and the last operator */
        admin(run, STATUS_OK,
              (struct placement_admin_request){PLACEMENT_ADMIN_OPERATOR_ADD,
                                               .key = SLICE_LITERAL("lead"), .range_id = 1,
                                               .to_node = node_id});
    }
    for (uint64_t member_id = 1; member_id <= run->sim->config.members; member_id++)
        expect(run, STATUS_OK, (struct sim_call){CALL_MEMBER, .member.member_id = member_id});
}

/* ---- calls to routers ---- */

static struct txn_op put(const char *key) {
    return (struct txn_op){.kind = TXN_OP_PUT, .key = slice_from_text(key)};
}

static struct txn_op add(int64_t delta) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .key = SLICE_LITERAL("twice/stock"),
                           .delta = delta,
                           .maximum = INT64_MAX};
}

static void change_keys(struct run *run) {
    const struct sim_call write = {CALL_WRITE, .op = put("twice/key")};
    expect(run, STATUS_OK, write);
    expect(run, STATUS_OK,
           (struct sim_call){CALL_WRITE, .op = {.kind = TXN_OP_DELETE, .key = write.op.key}});
    expect(run, STATUS_OK, write);
    expect(run, STATUS_OK, (struct sim_call){CALL_SPAN});
    expect(run, STATUS_OK, write);
    expect(run, STATUS_INVALID, (struct sim_call){CALL_WRITE, .op = add(-1)});
    expect(run, STATUS_OK, (struct sim_call){CALL_WRITE, .op = add(10)});
}

static struct sim_call on_lease(enum lease_op op, int64_t id) {
    return (struct sim_call){CALL_LEASE, .lease = {.op = op, .id = id, .ttl_ms = TTL_MS},
                             .op = op == LEASE_HOLD_RESERVE ? add(-1) : put("twice/leased")};
}

static void change_leases(struct run *run) {
    static const struct {
        enum lease_op op;
        int64_t id;
    } steps[] = {{LEASE_GRANT, 1},        {LEASE_WRITE, 1},        {LEASE_KEEP_ALIVE, 1},
                 {LEASE_REVOKE, 1},       {LEASE_HOLD_RESERVE, 2}, {LEASE_HOLD_EXTEND, 2},
                 {LEASE_HOLD_RELEASE, 2}, {LEASE_HOLD_RESERVE, 3}, {LEASE_HOLD_CONFIRM, 3}};
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++)
        expect(run, STATUS_OK, on_lease(steps[i].op, steps[i].id));
    /* The server draws the id of a lock's lease, so no duplicate of the grant has that id. */
    struct sim_call grant = on_lease(LEASE_GRANT, 4);
    ASSERT(insist(run->sim, &grant) == STATUS_OK);
    expect(run, STATUS_OK, (struct sim_call){CALL_LOCK, .lease.id = 4, .op = put("twice/lock")});
    expect(run, STATUS_OK, on_lease(LEASE_REVOKE, 4));
}

uint64_t sim_duplicates_run(struct sim *sim) {
    struct run *run = MEMORY_NEW(struct run);
    run->sim = sim;
    sim_run_until(sim, sim_rules_led, "ranges get leaders");
    sim_run_us(sim, UINT64_C(3) * SIM_SECOND_US); /* nodes hear of the cluster version */
    change_history(run);
    change_options(run);
    change_access(run);
    change_leaders(run);
    change_keys(run);
    change_leases(run);
    for (uint32_t i = 0; i < run->count; i++)
        deliver_late(run, i);
    const uint64_t duplicates = run->duplicates;
    memory_free(run);
    return duplicates;
}
