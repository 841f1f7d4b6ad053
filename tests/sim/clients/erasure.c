/* A customer signs up under an idempotency key, and is deleted. Erasers then run under faults, and
 * are killed at any step. In half of the seeds the key's stored result has the customer's data.
 *
 * The engine in memory has no files. A node counts as *stained* from when one of its rows has the
 * customer's name or data, until a purge after which none has. */
#include "tests/sim/clients/erasure.h"

#include "base/numbers.h"
#include "leases/sweeper.h"
#include "range/eraser.h"
#include "tests/sim/etcd/tenant.h"

#define NAME "Zq7XwJv3Kp"
#define SECRET "Hd4RnLc8Vg"
#define PREFIX "customer/" NAME "/"
#define STEP_US 5000U
#define SWEEP_US 50000U
#define TRIES_MAX 100U
#define CALM_ERASURES_MAX 8U

struct run {
    struct sim *sim;
    struct sim_guest guest;
    struct lease_sweeper *sweepers[SIM_NODES_MAX];
    bool has_result;
    bool key_expires; /* until then, the idempotency key is within its window */
    bool stained[SIM_NODES_MAX];
    uint64_t deleted_ts, questions;
};

void sim_erasure_configure(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->retention_ms = prng_between(&sim->prng, 100, 600);
    config->request_window_ms = prng_between(&sim->prng, 1000, 2000);
    config->attempt_life_ms = 1000;
}

/* ---- the nodes' sweepers of idempotency keys ---- */

static uint64_t sweep(struct sim_guest *guest, uint64_t host_us) {
    struct run *run = CONTAINER_OF(guest, struct run, guest);
    struct sim *sim = run->sim;
    const struct lease_env env = tenant_env(&sim->routers[0]);
    for (uint32_t i = 0; run->key_expires && i < sim->config.nodes; i++) {
        if (!sim->nodes[i].store) continue;
        if (!run->sweepers[i]) run->sweepers[i] = lease_sweeper_new(&env);
        (void)lease_sweeper_turn(run->sweepers[i], sim->nodes[i].store,
                                 sim->config.request_window_ms); /* often enough */
    }
    return host_us + SWEEP_US;
}

static void stop_sweeping(struct sim_guest *guest) {
    struct run *run = CONTAINER_OF(guest, struct run, guest);
    for (uint32_t i = 0; i < SIM_NODES_MAX; i++) {
        lease_sweeper_free(run->sweepers[i]);
        run->sweepers[i] = NULL;
    }
}

/* ---- the customer ---- */

struct written {
    bool is_answered, has_secret;
    uint64_t commit_ts; /* 0: it is not known to be done */
};

static void on_written(void *ctx, const struct router_reply *reply) {
    struct written *written = ctx;
    written->is_answered = true;
    if (reply->code != ROUTER_OK || reply->outcome->result != TXN_DONE) return;
    written->commit_ts = reply->outcome->commit_ts;
    written->has_secret = reply->once && slice_equal(reply->once->result, SLICE_LITERAL(SECRET));
}

static struct written write_op(struct sim *sim, struct txn_op op, const struct router_once *once) {
    struct sim_router *router = &sim->routers[0];
    const struct txn_command command = {.op_count = 1, .ops = &op};
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command, .once = once};
    for (uint32_t i = 0; i < TRIES_MAX; i++, sim_run_us(sim, SWEEP_US)) {
        struct written written = {0};
        if (!router->host.up || router->host.paused) continue;
        router_set_cluster_version(router->router, CLUSTER_VERSION_NEWEST);
        router_submit_narrowed(router->router, &request, sim_host_now_us(&router->host), on_written,
                               &written);
        sim_router_settle(router);
        while (!written.is_answered)
            sim_run_us(sim, STEP_US);
        if (written.commit_ts) return written;
    }
    sim_broken(sim, "a call to a healthy cluster is answered", "a write keeps failing");
}

/* The marks of a router's first transaction may have no date, and would stay for a day. */
static void warm_up_router(struct sim *sim) {
    const uint64_t key = prng_next(&sim->prng);
    const struct txn_op op = {.kind = TXN_OP_PUT, .key = SLICE_LITERAL("customer/")};
    (void)write_op(sim, op, &(struct router_once){.key = slice_make(&key, sizeof(key))});
}

static struct written sign_up(const struct run *run) {
    warm_up_router(run->sim);
    const struct router_once once = {.key = SLICE_LITERAL("sign-up"),
                                     .result = slice_from_text(run->has_result ? SECRET : "")};
    const struct txn_op op = {
        .kind = TXN_OP_PUT, .key = SLICE_LITERAL(PREFIX "profile"), .value = SLICE_LITERAL(SECRET)};
    return write_op(run->sim, op, &once);
}

/* ---- the rule ---- */

static bool has_customer(struct slice bytes) {
    return bytes.len > 0 && (memmem(bytes.data, bytes.len, NAME, strlen(NAME)) ||
                             memmem(bytes.data, bytes.len, SECRET, strlen(SECRET)));
}

static void look_at_row(void *stained, struct slice key, struct slice value) {
    *(bool *)stained |= has_customer(key) || has_customer(value);
}

static void look_at_node(struct run *run, uint32_t index) {
    for (unsigned family = 0; family < STORAGE_FAMILY_COUNT && !run->stained[index]; family++)
        memory_engine_peek_durable(run->sim->nodes[index].host.engine, (enum storage_family)family,
                                   SLICE_EMPTY, look_at_row, &run->stained[index]);
}

static void check_gone(struct run *run) {
    for (uint32_t i = 0; i < run->sim->config.nodes; i++) {
        look_at_node(run, i);
        if (run->stained[i])
            sim_broken(run->sim, "what is called gone is on no disk", "node %u has it", i + 1);
    }
}

/* ---- erasers ---- */

static bool serve(struct run *run, struct sim_node *node, const struct range_maintenance *request,
                  struct buf *reply) {
    struct buf bytes = {0};
    if (!node->store || node->host.paused) return false;
    range_maintenance_encode(&bytes, request);
    const enum status status = range_store_maintain(node->store, slice_from_buf(&bytes), reply);
    buf_done(&bytes);
    if (request->kind == RANGE_MAINTAIN_ERASE_PURGE &&
        storage_erase_result(node->host.engine, request->check_id).phase == STORAGE_ERASE_DONE)
        run->stained[node->host.number - 1] = false;
    look_at_node(run, node->host.number - 1);
    sim_node_wake(node);
    return status == STATUS_OK;
}

static void ask_node(struct run *run, struct range_eraser *eraser) {
    struct sim *sim = run->sim;
    struct sim_node *node = sim_node_by_id(sim, eraser->nodes[eraser->asked].node_id);
    const uint32_t loss_per_mille = sim->hurting ? 10 : 0; /* of requests, and of replies */
    struct buf reply = {0};
    bool answered = !sim_chance(sim, loss_per_mille) && serve(run, node, &eraser->request, &reply);
    if (sim_chance(sim, loss_per_mille)) answered = false;
    range_eraser_take_reply(
        eraser, answered, answered ? slice_from_buf(&reply) : SLICE_LITERAL("silent"), sim->now_us);
    buf_done(&reply);
    run->questions++;
}

static void take_step(struct run *run, struct range_eraser *eraser) {
    struct sim *sim = run->sim;
    sim_run_us(sim, max_u64(eraser->due_us, sim->now_us + sim_around(sim, STEP_US)) - sim->now_us);
    if (eraser->step == RANGE_ERASER_NODES) {
        uint64_t ids[SIM_NODES_MAX] = {0};
        for (uint32_t i = 0; i < sim->config.nodes; i++)
            ids[i] = sim->nodes[i].node_id;
        range_eraser_take_nodes(eraser, ids, sim->config.nodes, sim->now_us);
    } else if (eraser->step == RANGE_ERASER_HOLDS) {
        range_eraser_take_holds(eraser, NULL, sim->now_us);
    } else {
        ask_node(run, eraser);
    }
}

static void note_findings(struct sim *sim, const struct range_eraser *eraser) {
    sim_note(sim, "an eraser ends at step %d: tidied=%d moved=%d", (int)eraser->step,
             eraser->tidied, eraser->moved);
    for (size_t i = 0; i < eraser->node_count; i++)
        for (unsigned what = 0; what < RANGE_ERASER_COUNTS; what++)
            if (range_eraser_count(eraser, &eraser->nodes[i], what) > 0)
                sim_note(sim, "node %zu has remains of kind %u", i + 1, what);
}

/* True: it says "gone". */
static bool erase(struct run *run) {
    struct sim *sim = run->sim;
    const struct control_reply list = {.facts.now_ts = run->deleted_ts};
    struct range_eraser_config config = {.prefix = SLICE_LITERAL(PREFIX), .ts = run->deleted_ts};
    config.timeout_us = sim_around(sim, SIM_SECOND_US);
    config.waits_for_records = run->key_expires || sim_chance(sim, 300);
    config.seed = prng_next(&sim->prng);
    struct range_eraser eraser;
    range_eraser_init(&eraser, &config, &list, sim->now_us);
    while (eraser.step != RANGE_ERASER_ENDED && !sim_chance(sim, sim->hurting ? 5 : 0))
        take_step(run, &eraser);
    note_findings(sim, &eraser);
    const bool gone = eraser.step == RANGE_ERASER_ENDED && range_eraser_is_gone(&eraser);
    range_eraser_done(&eraser);
    if (gone) check_gone(run);
    return gone;
}

static void erase_under_faults(struct run *run) {
    struct sim *sim = run->sim;
    const uint64_t end_us = sim->now_us + sim->options.hurt_us;
    sim_nemesis_start(sim);
    sim_operator_start(sim);
    sim_splitter_start(sim);
    while (sim->now_us < end_us)
        (void)erase(run); /* either answer may be right */
    sim_nemesis_heal(sim, 0);
    sim_run_until(sim, sim_operator_tidied, "every range gets the replicas that it should have");
}

uint64_t sim_erasure_run(struct sim *sim) {
    struct run run = {.sim = sim, .guest = {sweep, stop_sweeping}};
    run.has_result = sim_chance(sim, 500);
    sim_note(sim, "the sign-up stores %s result", run.has_result ? "a" : "no");
    sim->routers[0].guest = &run.guest;
    sim_orphans_start(sim);
    sim_run_until(sim, sim_rules_led, "ranges get leaders");
    sim_run_us(sim, UINT64_C(3) * SIM_SECOND_US); /* nodes hear of the cluster version */
    const struct written first = sign_up(&run);
    const struct txn_op deletion = {.kind = TXN_OP_DELETE, .key = SLICE_LITERAL(PREFIX "profile")};
    run.deleted_ts = write_op(sim, deletion, NULL).commit_ts;

    erase_under_faults(&run);
    const struct written repeat = sign_up(&run);
    if (repeat.commit_ts != first.commit_ts || repeat.has_secret != run.has_result)
        sim_broken(sim, "a repeated call gets its first outcome", "not after an erasure");
    run.key_expires = true;
    for (uint32_t i = 1; !erase(&run); i++)
        if (i == CALM_ERASURES_MAX)
            sim_broken(sim, "a healthy cluster erases what was deleted", "not in %u runs", i);
    stop_sweeping(&run.guest);
    sim->routers[0].guest = NULL;
    return run.questions;
}
