/* A node: the range store of production, driven as its process would. */
#include <inttypes.h>
#include <stdio.h>

#include "base/numbers.h"
#include "layers/ledger/rows/keys.h"
#include "layers/ledger/rows/protection.h"
#include "range/deadlines.h"
#include "range/disk_room.h"
#include "range/worker/worker.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/machines/links.h"
#include "tests/sim/rules/rules.h"
#include "tests/sim/trace.h"

/* A worker sleeps at least so long between turns, so that messages gather as they do in a process
 * that has other things to do. */
#define TURN_US 30u
#define DROP_REPORT_US 100000u /* as in rpc/link/peers.c */

/* The stream between a router's process and a node's process. */
struct sim_session {
    struct range_session base;
    struct sim_node *node;
    uint32_t router; /* host */
    uint64_t node_incarnation, router_incarnation;
    uint32_t refs;
};

/* ---- what the store asks of its surroundings ---- */

static void session_send(struct range_session *base, struct slice frame) {
    struct sim_session *session = CONTAINER_OF(base, struct sim_session, base);
    struct sim_host *host = &session->node->host;
    if (!host->up || host->incarnation != session->node_incarnation) return;
    sim_rules_replies(host->sim, session->node, host->sim->hosts[session->router],
                      session->router_incarnation, frame);
    sim_send(host->sim, SIM_REPLIES, host->index, session->router, frame, NULL,
             session->router_incarnation);
}

static void session_retain(struct range_session *base) {
    CONTAINER_OF(base, struct sim_session, base)->refs++;
}

static void session_release(struct range_session *base) {
    struct sim_session *session = CONTAINER_OF(base, struct sim_session, base);
    ASSERT_CMP(session->refs, >, 0);
    if (--session->refs == 0) memory_free(session);
}

static struct sim_session *session_new(struct sim_node *node, const struct sim_host *router) {
    struct sim_session *session = MEMORY_NEW(struct sim_session);
    session->base = (struct range_session){
        .send = session_send, .retain = session_retain, .release = session_release};
    session->node = node;
    session->router = router->index;
    session->node_incarnation = node->host.incarnation;
    session->router_incarnation = router->incarnation;
    session->refs = 1;
    return session;
}

/* The stream from this incarnation of the router; a younger one takes its place. */
static struct sim_session *session_of(struct sim_node *node, const struct sim_host *router) {
    struct sim_session **slot = &node->sessions[router->number - 1];
    if (*slot && (*slot)->router_incarnation != router->incarnation) {
        session_release(&(*slot)->base);
        *slot = NULL;
    }
    if (!*slot) *slot = session_new(node, router);
    return *slot;
}

/* The store is told now and then, not of each frame. */
static void find_no_way(struct sim_node *node, uint64_t node_id) {
    if (node->host.sim->now_us < node->unreachable_us) return;
    node->unreachable_us = node->host.sim->now_us + DROP_REPORT_US;
    sim_lanes_unreachable(node, node_id);
}

static void send_to_node(void *ctx, enum sim_message_kind kind, uint64_t node_id,
                         struct slice frame) {
    struct sim_node *node = ctx;
    struct sim_node *to = sim_node_by_id(node->host.sim, node_id);
    ASSERT(to);
    if (!node->host.up) return;
    if (!sim_nodes_connected(node, to)) {
        find_no_way(node, node_id);
        return;
    }
    if (kind == SIM_RAFT) sim_rules_raft_frame(node->host.sim, &node->host, &to->host, frame);
    if (kind == SIM_RAFT)
        sim_lanes_send(node, to, frame);
    else
        sim_send(node->host.sim, kind, node->host.index, to->host.index, frame, NULL, 0);
}

static void send_raft(void *ctx, uint64_t to_node, struct slice frame) {
    send_to_node(ctx, SIM_RAFT, to_node, frame);
}

static void send_snapshot(void *ctx, uint64_t to_node, struct slice frame) {
    send_to_node(ctx, SIM_SNAPSHOT, to_node, frame);
}

struct sim_node *sim_node_by_id(struct sim *sim, uint64_t node_id) {
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (sim->nodes[i].node_id == node_id) return &sim->nodes[i];
    return NULL;
}

/* ---- life ---- */

static void refuse(void *ctx, uint64_t from_node) {
    const struct sim_node *node = ctx;
    sim_broken(node->host.sim, "nodes understand each other", "node %u refuses node %" PRIu64,
               node->host.number, from_node);
}

void sim_node_start(struct sim_node *node) {
    node->sweep = (struct range_orphan_sweep){0};
    memset(node->drivers, 0, sizeof(node->drivers));
    memset(node->asks, 0, sizeof(node->asks));
    node->book = (struct sim_book){0};
    node->unreachable_us = 0;
    sim_address_take(node);
    sim_node_placement_start(node);
}

/* What is a setting of each node may differ from node to node, and from start to start. */
static void vary_settings(struct sim *sim, struct range_store_config *store_config) {
    if (!sim->config.settings_differ) return;
    store_config->election_ticks = (uint32_t)prng_between(&sim->prng, 8, 40);
    if (sim_chance(sim, 250)) store_config->lease_reads = false;
}

/* In a quarter of the runs, with another room after each start. */
static void vary_long_logs(const struct sim_node *node, uint64_t seed) {
    const struct sim_config *config = &node->host.sim->config;
    const struct range_disk_room room = {.long_logs = config->delay_min_us % 4 == 1 &&
                                                      config->log_entries_kept > 1,
                                         .log_bytes = seed % 4 * 50000};
    range_store_set_disk_room(node->store, room);
}

bool sim_window_is_set(const struct sim *sim) {
    return sim->config.request_window_ms == TXN_REQUEST_WINDOW_MS && !sim->config.tight_window;
}

void sim_node_open(struct sim_node *node) {
    const struct sim_config *config = &node->host.sim->config;
    struct range_store_config store_config = {
        .node_id = node->node_id,
        .workers = config->workers,
        .overlap_step_us = config->delay_min_us % 2 == 0 ? 0 : 20, /* as if far apart */
        .disk_threads = SIM_DISK_THREADS,
        .tick_us = SIM_TICK_US,
        .heartbeat_ticks = 5,
        .election_ticks = 15,
        .quorum_patience_ticks = RANGE_QUORUM_PATIENCE_MS * 1000 / SIM_TICK_US,
        .gather_apply_bytes = config->delay_min_us % 3 == 0 ? 0 : RANGE_GATHER_APPLY_BYTES,
        .counter_cache_bytes = config->delay_min_us % 5 < 2 ? 512 * config->workers : 0,
        .counter_loan_bytes = config->delay_min_us % 5 == 0 ? 1024 * config->workers : 0,
        .newest_rows_bytes = UINT64_C(2048) << (2 * (config->delay_min_us % 4)),
        .quiesce_ticks = config->quiesce_ticks,
        .lease_drift_ppm = SIM_LEASE_DRIFT_PPM,
        .lease_reads = config->lease_reads,
        .log_entries_kept = config->log_entries_kept,
        .tombstone_pause_us = 4000000,
        .split_bytes = config->split_bytes,
        .split_operations_per_s = config->split_operations_per_s,
        .follows_range_size = config->delay_min_us % 3 != 1,
        .weighs_load_splits = config->delay_min_us % 3 != 1,
        .retention_ms = config->retention_ms,
        .request_window_ms = sim_window_is_set(node->host.sim) ? 1 : config->request_window_ms,
        .attempt_life_ms = config->attempt_life_ms,
        .lock_bytes_max = config->lock_bytes_max,
        .log_bytes_kept = 32u << 20,
        .log_snapshot_entries = config->log_snapshot_entries,
        .log_compact_step = config->log_compact_step,
        .append_bytes_max = config->append_bytes_max,
        .catch_up_bytes = config->catch_up_bytes,
        .apply_round_commands = config->apply_round_commands,
        /* One node in three makes no tables, and must end with the same rows. */
        .load_bytes_min = node->host.number % 3 == 0 ? 0 : config->load_bytes_min,
        .log_work_min = config->log_work_min,
        .read_steps_max = config->read_steps_max,
        .effects_bytes = config->effects_bytes,
        .command_steps_max = config->command_steps_max,
        .mailbox_items_max = config->mailbox_items_max,
        .turn_nodes_bytes = config->turn_nodes_bytes,
        .turn_clients_bytes = config->turn_clients_bytes,
        .pending_max = config->pending_max,
        .position_row_max = config->position_row_max,
        .snapshot_chunk_bytes = config->snapshot_chunk_bytes,
        .snapshots_max = config->snapshots_max,
        .snapshot_bytes_per_s = 16u << 20,
        .seed = prng_next(&node->host.sim->prng),
    };
    /* Another size after each start: mostly so small that rows are retired all the time. */
    static const uint64_t shared_log_bytes[] = {0, 600, 2000, 8000, 30000};
    store_config.shared_log_bytes = config->workers * shared_log_bytes[store_config.seed % 5];
    store_config.resting_leads_min = (uint32_t)(store_config.seed % 3);
    store_config.expiring_bytes = store_config.seed % 11 < 4 ? 400 : 0;
    if (store_config.seed % 7 < 3) store_config.snapshot_bytes_per_s = 0;
    store_config.protected_prefix = &ledger_protected_prefix;
    vary_settings(node->host.sim, &store_config);
    sim_disk_threads_open(node);
    struct range_transport transport = {
        .ctx = node, .send_raft = send_raft, .send_snapshot = send_snapshot, .refuse = refuse};
    struct range_oracle oracle = sim_node_oracle(node);
    struct buf error = {0};
    enum status status = range_store_open(&store_config, node->host.engine, &transport, &oracle,
                                          &node->host.clock, &error, &node->store);
    if (status != STATUS_OK && sim_disk_failed(&node->host))
        fatal("node %u cannot open its store: %s", node->host.number, status_text(status));
    if (status != STATUS_OK)
        sim_broken(node->host.sim, "a node recovers from what it wrote", "node %u: %.*s",
                   node->host.number, (int)error.len, (const char *)error.data);
    buf_done(&error);
    range_deadlines_set_filter(node->store, ledger_deadlines_of_key);
    vary_long_logs(node, store_config.seed);
    sim_rules_watch_cache(node);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        sim_send(node->host.sim, SIM_STREAM_UP, node->host.index,
                 node->host.sim->routers[i].host.index, SLICE_EMPTY, NULL, 0);
    sim_node_schedule(node);
}

/* Connections break with the process. A machine without power closes none, so the others may have
 * to find out by themselves. */
static void break_streams(struct sim_node *node, enum sim_end end) {
    struct sim *sim = node->host.sim;
    if (end != SIM_END_KILL && sim_chance(sim, 500)) return;
    for (uint32_t i = 0; i < sim->host_count; i++)
        if (i != node->host.index && sim->hosts[i]->kind != SIM_MEMBER)
            sim_send(sim, SIM_STREAM_DOWN, node->host.index, i, SLICE_EMPTY, NULL, 0);
}

void sim_node_stop(struct sim_node *node, enum sim_end end) {
    struct sim *sim = node->host.sim;
    sim_timer_stop(sim, &node->placement);
    sim_timer_stop(sim, &node->background);
    sim_disk_threads_stop(node);
    if (node->store && end != SIM_END_FAILURE) {
        for (uint32_t i = 0; i < sim->config.workers; i++)
            if (node->drivers[i].syncing && !range_store_worker(node->store, i)->detached)
                sim_disk_interrupt_sync(&node->host,
                                        range_worker_batch(range_store_worker(node->store, i)));
        range_store_free(node->store);
    }
    node->store = NULL;
    sim_lanes_stop(node);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        if (node->sessions[i]) session_release(&node->sessions[i]->base);
        node->sessions[i] = NULL;
    }
    sim_rules_process_ended(sim, node);
    break_streams(node, end);
}

static void widen_mailbox(struct range_worker *worker) {
    struct mailbox_item *link = mailbox_drain_all(worker->mailbox);
    mailbox_free(worker->mailbox);
    worker->mailbox = mailbox_new(RANGE_MAILBOX_ITEMS_MAX,
                                  range_worker_queue_bytes(worker, RANGE_MAILBOX_BYTES_MAX));
    while (link) {
        struct mailbox_item *next = link->next;
        bool of_client = range_item_of(link)->kind == RANGE_ITEM_REQUESTS;
        enum mailbox_lane lane = of_client ? RANGE_LANE_CLIENTS : RANGE_LANE_NODES;
        enum status status = link->control ? mailbox_push_control(worker->mailbox, link)
                                           : mailbox_push(worker->mailbox, lane, link);
        ASSERT_CMP(status, ==, STATUS_OK);
        link = next;
    }
}

/* A full mailbox drops the frames of other nodes. One with a single place keeps one frame per sync,
 * which loses most beats and votes. That is a fault like any other loss, and ends with them. */
void sim_nodes_widen_mailboxes(struct sim *sim) {
    if (sim->config.mailbox_items_max == 0) return;
    sim->config.mailbox_items_max = 0;
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        for (uint32_t j = 0; sim->nodes[i].store && j < sim->config.workers; j++) {
            struct range_worker *worker = range_store_worker(sim->nodes[i].store, j);
            if (!mailbox_closed(worker->mailbox)) widen_mailbox(worker);
        }
    }
}

/* ---- work beside the turns ---- */

static bool has_failed_survey(const struct sim_node *node) {
    for (uint32_t i = 0; i < node->host.sim->config.workers; i++)
        if (range_store_worker(node->store, i)->sizes->status != STATUS_OK) return true;
    return false;
}

static void work(struct sim_host *host, void *ctx) {
    (void)ctx; /* the store knows what waits */
    struct sim_node *node = CONTAINER_OF(host, struct sim_node, host);
    (void)range_background_run_job(node->store); /* whether there was one does not matter */
    /* A node survives a corrupt block there (range/size/size.c). But this disk stays broken, and
     * the next read would stop it. */
    if (sim_disk_failed(host) && has_failed_survey(node))
        fatal("node %u: its disk failed while it measured a range", host->number);
    sim_node_schedule(node);
}

/* At one instant, a random while after it was asked for. A process that stands does nothing: its
 * next turn asks again. */
static void background_fires(struct sim *sim, struct sim_timer *timer) {
    struct sim_node *node = CONTAINER_OF(timer, struct sim_node, background);
    if (!node->store || node->host.paused) return;
    sim_trace(sim, UINT64_C(2) << 40 | node->host.index, SLICE_EMPTY);
    sim_host_run(&node->host, work, NULL);
}

static void schedule_background(struct sim_node *node) {
    struct sim *sim = node->host.sim;
    if (node->background.at.slot != 0 || !range_background_has_job(node->store)) return;
    node->background.fire = background_fires;
    sim_timer_start(sim, &node->background, sim->now_us + sim_disk_work_time(&node->host));
}

/* ---- turns ---- */

static uint64_t worker_due_us(const struct sim_node *node, uint32_t index) {
    const struct sim_driver *driver = &node->drivers[index];
    struct range_worker *worker = range_store_worker(node->store, index);
    if (driver->syncing) {
        bool interim = range_worker_takes_interim_turn(worker) && atomic_load(&worker->queued) > 0;
        uint64_t tick_us = range_worker_interim_tick_us(worker);
        if (tick_us != UINT64_MAX) tick_us = sim_host_when(&node->host, tick_us);
        return max_u64(driver->rest_until_us, interim ? 0 : min_u64(tick_us, driver->sync_done_us));
    }
    uint64_t due_us = range_worker_pending(worker)
                          ? node->host.sim->now_us
                          : sim_host_when(&node->host, range_worker_next_us(worker));
    return due_us > driver->rest_until_us ? due_us : driver->rest_until_us;
}

void sim_node_schedule(struct sim_node *node) {
    uint64_t due_us = UINT64_MAX;
    if (!node->host.up || node->host.paused || !node->store) return;
    for (uint32_t i = 0; i < node->host.sim->config.workers; i++) {
        uint64_t at_us = worker_due_us(node, i);
        if (at_us < due_us) due_us = at_us;
    }
    if (due_us < node->host.sim->now_us) due_us = node->host.sim->now_us;
    sim_timer_start(node->host.sim, &node->host.wake, due_us);
    schedule_background(node);
    sim_disk_threads_schedule(node);
}

/* Any replica may go to any other worker, at any time. */
static void migrate_sometimes(struct sim_node *node, uint32_t index) {
    struct sim *sim = node->host.sim;
    struct range_worker *worker = range_store_worker(node->store, index);
    if (sim->config.workers == 1 || worker->ranges.count == 0 || !sim_chance(sim, 10)) return;
    const struct list_node *at = worker->all.next;
    for (uint64_t skip = prng_below(&sim->prng, worker->ranges.count); skip > 0; skip--)
        at = at->next;
    uint64_t range_id =
        range_replica_id(CONTAINER_OF((struct list_node *)at, struct range_replica, in_all));
    uint32_t to = (index + (uint32_t)prng_between(&sim->prng, 1, sim->config.workers - 1)) %
                  sim->config.workers;
    (void)range_migration_begin(worker, range_id, to); /* false: another one is under way */
}

/* Ranges of a few kilobytes multiply with the data, and the rules have a place for each. */
static void follow_settings(struct sim_node *node) {
    struct sim *sim = node->host.sim;
    struct range_store_config *config = &node->store->config;
    config->pending_max = sim->config.pending_max;
    if (sim->config.tight_window)
        node->store->settings.request_window_ms = config->request_window_ms =
            sim_programs_window_ms(sim);
    if (sim->range_count >= SIM_RANGES_ENOUGH)
        config->split_bytes = config->split_operations_per_s = 0;
    /* No run has the data to reach the sizes that placement chooses. */
    node->store->settings.range_bytes = config->split_bytes;
    node->store->cohesive_bytes = 4 * config->split_bytes;
}

static void end_sync(struct sim_node *node, struct range_worker *worker, uint64_t host_us) {
    struct sim_driver *driver = &node->drivers[worker->index];
    struct storage_batch *empty = worker->detached ? storage_batch_new(node->host.engine) : NULL;
    enum status status = sim_disk_sync(&node->host, empty ? empty : range_worker_batch(worker));
    if (empty) storage_batch_free(empty);
    if (status != STATUS_OK) /* as range_worker_run does */
        fatal("node %u: the sync of its log failed: %s", node->host.number, status_text(status));
    driver->syncing = false;
    sim_trace_sync(&node->host, driver->sync_began_us);
    range_worker_synced(worker, host_us);
}

static void worker_turn(struct sim_node *node, uint32_t index) {
    struct sim *sim = node->host.sim;
    migrate_sometimes(node, index);
    struct sim_driver *driver = &node->drivers[index];
    struct range_worker *worker = range_store_worker(node->store, index);
    uint64_t host_us = clock_monotonic_us(&node->host.clock);
    uint64_t leaving = worker->migrations->wanted;
    bool may_leave = leaving != 0 && range_worker_find(worker, leaving);
    uint64_t row_reads = sim_disk_threads_row_reads(node);
    struct sim_work before = {0};
    sim_work_of_store(&before, node->host.engine);
    follow_settings(node);
    bool interim = driver->syncing && sim->now_us < driver->sync_done_us;
    if (interim) {
        range_worker_interim_turn(worker, host_us);
    } else if (driver->syncing) {
        end_sync(node, worker, host_us);
    } else if (range_worker_turn(worker, host_us)) {
        driver->syncing = true;
        driver->sync_began_us = sim->now_us;
        driver->sync_done_us = sim->now_us + sim_disk_sync_time(&node->host);
        (void)range_worker_detach_sync(worker); /* the worker remembers it */
    }
    if (sim_disk_threads_row_reads(node) != row_reads)
        sim_broken(sim, "no worker waits for the disk", "node %u, worker %u", node->host.number,
                   index);
    struct sim_work after = {0};
    sim_work_of_store(&after, node->host.engine);
    const uint64_t busy_us = sim_work_ns(&sim->config.costs, &before, &after) / 1000;
    driver->rest_until_us = sim->now_us + TURN_US + busy_us + sim_disk_stall_time(&node->host);
    if (driver->syncing && !interim) driver->sync_done_us += busy_us;
    if (driver->syncing)
        sim_rules_before_sync(sim, node, index);
    else
        sim_rules_after_turn(sim, node, index);
    /* Its answers are on their way, and may arrive before the next turn of its new worker. */
    const struct range_replica *replica = may_leave ? sim_replica_on(node, leaving) : NULL;
    if (replica && replica->worker != worker) sim_rules_migrated(sim, node, replica);
}

void sim_node_wake(struct sim_node *node) {
    if (!node->store) return; /* went on after a pause before it was registered */
    for (uint32_t i = 0; i < node->host.sim->config.workers; i++) {
        if (worker_due_us(node, i) > node->host.sim->now_us) continue;
        worker_turn(node, i);
    }
    sim_node_schedule(node);
}

/* Production reads the clock so often in a turn, at least: before it, at its begin, when the
 * mailbox is drained, at its end. It may be stopped behind each, or was so in another way. */
#define CLOCK_READS_OF_A_TURN 4u

void sim_node_go_on(struct sim_node *node) {
    struct sim_host *host = &node->host;
    if (!node->store) return;
    uint32_t index = (uint32_t)prng_below(&host->sim->prng, host->sim->config.workers);
    const struct sim_driver *driver = &node->drivers[index];
    if (driver->syncing && driver->sync_done_us > host->stopped.began_us) return;
    host->stopped.reads = (uint32_t)prng_between(&host->sim->prng, 1, CLOCK_READS_OF_A_TURN);
    host->stopped.turn = true;
    worker_turn(node, index);
    host->stopped.turn = false;
    if (host->stopped.reads > 0) sim_host_take_backlog(host); /* it read the clock less often */
    host->stopped.reads = 0;
    sim_node_schedule(node);
}

/* ---- messages ---- */

static void receive_requests(struct sim_node *node, const struct sim_message *message) {
    struct sim *sim = node->host.sim;
    const struct sim_host *router = sim->hosts[message->from];
    struct slice frame = slice_from_buf(&message->frame);
    if (router->incarnation != message->from_incarnation) return; /* its stream is gone */
    struct sim_session *session = session_of(node, router);
    sim_rules_requests(sim, node, router, frame);
    sim->rules->takes_requests = true;
    enum status status = range_store_requests(node->store, &session->base, frame);
    sim->rules->takes_requests = false;
    if (status == STATUS_BUSY)
        range_store_refuse_frame(&session->base, frame, 1000);
    else if (status != STATUS_OK)
        sim_broken(sim, "routers send frames that nodes understand", "node %u: %s",
                   node->host.number, status_name(status));
}

void sim_node_receive(struct sim_node *node, struct sim_message *message) {
    struct sim *sim = node->host.sim;
    const struct sim_host *from = sim->hosts[message->from];
    enum status status = STATUS_OK;
    if (message->kind == SIM_REGISTERED || message->kind == SIM_HEARTBEAT_ANSWER ||
        message->kind == SIM_GRANT) {
        sim_node_placement_receive(node, message);
        sim_node_schedule(node);
        return;
    }
    if (!node->store) { /* nobody listens yet */
        if (message->kind == SIM_REQUESTS)
            sim_send(sim, SIM_STREAM_DOWN, node->host.index, from->index, SLICE_EMPTY, NULL, 0);
        return;
    }
    uint64_t from_node =
        from->kind == SIM_NODE ? CONTAINER_OF(from, struct sim_node, host)->node_id : 0;
    if (message->kind == SIM_RAFT)
        status = sim_lanes_receive(node, CONTAINER_OF(from, struct sim_node, host),
                                   slice_from_buf(&message->frame));
    else if (message->kind == SIM_SNAPSHOT)
        status =
            range_store_snapshot_frame(node->store, from_node, slice_from_buf(&message->frame));
    else if (message->kind == SIM_REQUESTS)
        receive_requests(node, message);
    else if (message->kind == SIM_STREAM_DOWN)
        sim_lanes_unreachable(node, from_node);
    if (status != STATUS_OK && status != STATUS_BUSY)
        sim_broken(sim, "nodes send frames that nodes understand", "from node %u to node %u: %s",
                   from->number, node->host.number, status_name(status));
    sim_node_schedule(node);
}
