/* More work than a range can do: who is refused, and when.
 *
 * A command whose client has given up is worth nothing, and costs as much as any other: a queue
 * that is longer than its clients are patient does nothing but such work. So
 *
 *   - a command is refused at once, BUSY, when what is there already takes half of the time that it
 *     has (the rest is for what the estimate does not know);
 *   - the log is given only what it does in half an election time-out, or in two syncs: what waits
 *     for it can still be refused for certain, what is in it ends as UNKNOWN when it is late;
 *   - a command that would be late in the log is refused before it gets there;
 *   - the steps of transactions pass the commands that wait for room, and have as much room again.
 *     They keep locks in other ranges, which would expire. Their routers bound their number, and
 *     the first command that waits is not passed after three quarters of its time;
 *   - while compactions are behind, the logs are given work at a rate that halves with each tenth
 *     of storage_backlog_percent. It settles where they keep up, and writers see a slower node.
 *
 * Estimates are made from the work that was applied of late (base/pace.h), by the range and by its
 * worker: the first knows a hot range, the second that many ranges share a disk.
 *
 * A worker measures large commands apart. They spend their time on a link, where the commands of
 * other ranges overtake them (range/lanes/), so those must not be refused for them. */
#include "range/requests/internal.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "base/resources/reached.h"

/* An entry waits for the sync that is under way, and then for its own. */
#define SYNCS_IN_LOG 2U
#define LARGE_WORK (128U << 10)
/* Syncs so long, for so little work, would be no shorter if there were less. */
#define SLOW_DISK_US 40000U
#define SLOW_DISK_WORK_MAX (2U << 20)
#define BACKLOG_WORK_PER_S (UINT64_C(256) << 20) /* of a node, when a backlog begins */
#define BACKLOG_CREDIT_US 20000U                 /* a worker may be so far ahead of its rate */

static uint64_t work_of(size_t command_bytes) {
    return command_bytes + RANGE_WORK_PER_COMMAND;
}

static uint64_t if_large(uint64_t work) {
    return work >= LARGE_WORK ? work : 0;
}

static struct pace *common_pace(const struct range_worker *worker, uint64_t work) {
    return if_large(work) ? &worker->load->large_pace : &worker->load->pace;
}

bool range_overload_admits_large(const struct range_worker *worker, size_t command_bytes,
                                 uint64_t deadline_us) {
    if (!if_large(work_of(command_bytes))) return true;
    return pace_wait_us(&worker->load->large_pace, worker->now_us) <=
           pace_patience_us(worker->now_us, deadline_us);
}

enum cause { CAUSE_NONE, CAUSE_DISK, CAUSE_QUEUE };

static enum cause cause_of_waiting(const struct range_worker *worker) {
    uint64_t work = range_overload_queued_work(worker);
    if (work > SLOW_DISK_WORK_MAX) return CAUSE_QUEUE;
    return work > 0 && worker->sync_us >= SLOW_DISK_US ? CAUSE_DISK : CAUSE_NONE;
}

static uint64_t allowed_in(const struct range_load *load, uint64_t us) {
    return load->allowed_per_s * us / 1000000;
}

static void follow_backlog(struct range_worker *worker) {
    struct range_load *load = worker->load;
    uint32_t percent = storage_backlog_percent(worker->store->engine);
    uint64_t paid = allowed_in(load, worker->now_us - load->paid_us);
    uint64_t rate = (BACKLOG_WORK_PER_S >> percent / 10) / worker->store->worker_count;
    load->allowed_per_s = percent == 0 ? 0 : rate - rate * (percent % 10) / 20;
    load->owed_work = percent == 0 ? 0 : load->owed_work - min_u64(load->owed_work, paid);
    load->paid_us = worker->now_us;
}

void range_overload_publish(struct range_worker *worker) {
    follow_backlog(worker);
    atomic_store_explicit(&worker->load->cause, cause_of_waiting(worker), memory_order_relaxed);
}

bool range_overload_node_waits_for_disk(const struct range_worker *worker) {
    bool waits = false;
    for (uint32_t i = 0; i < worker->store->worker_count; i++) {
        const struct range_worker *each = worker->store->workers[i];
        int cause =
            each == worker ? (int)cause_of_waiting(worker) : atomic_load(&each->load->cause);
        if (cause == CAUSE_QUEUE) return false;
        waits |= cause == CAUSE_DISK;
    }
    return waits;
}

/* On a slow disk all that is in the log shares the same syncs, so only the rest is a queue. */
static uint64_t wait_us_of(const struct range_worker *worker, const struct range_load *load) {
    uint64_t wait_us = pace_wait_us(&load->pace, worker->now_us);
    if (wait_us == 0 || cause_of_waiting(worker) != CAUSE_DISK) return wait_us;
    return wait_us * load->waiting_work / load->pace.queued;
}

bool range_overload_admits(const struct range_replica *replica, uint64_t deadline_us) {
    const struct range_worker *worker = replica->worker;
    uint64_t wait_us = max_u64(wait_us_of(worker, replica->load), wait_us_of(worker, worker->load));
    return wait_us <= pace_patience_us(worker->now_us, deadline_us);
}

uint64_t range_overload_queued_work(const struct range_worker *worker) {
    return worker->load->pace.queued + worker->load->large_pace.queued;
}

bool range_overload_has_commands(const struct range_worker *worker) {
    return range_overload_queued_work(worker) > 0;
}

bool range_overload_replica_has_commands(const struct range_replica *replica) {
    return replica->load->pace.queued > 0;
}

static void enter_paces(struct range_replica *replica, uint64_t work) {
    struct range_worker *worker = replica->worker;
    pace_enter(&replica->load->pace, work, worker->now_us);
    pace_enter(common_pace(worker, work), work, worker->now_us);
    replica->load->large_work += if_large(work);
}

/* A command that is deferred counts only once it is proposed: its wait says nothing of the pace. */
void range_overload_enter(const struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    struct range_worker *worker = replica->worker;
    uint64_t work = work_of(pending->bytes.len);
    if (pending->may_defer) return;
    enter_paces(replica, work);
    replica->load->waiting_work += work;
    replica->load->large_waiting_work += if_large(work);
    worker->load->waiting_work += work - if_large(work);
}

static void stop_waiting(const struct range_pending *pending, uint64_t work) {
    ASSERT_CMP(pending->replica->load->waiting_work, >=, work);
    pending->replica->load->waiting_work -= work;
    pending->replica->load->large_waiting_work -= if_large(work);
    pending->replica->worker->load->waiting_work -= work - if_large(work);
}

void range_overload_withdraw(const struct range_pending *pending) {
    uint64_t work = work_of(pending->bytes.len);
    if (pending->may_defer) return;
    stop_waiting(pending, work);
    pace_withdraw(&pending->replica->load->pace, work);
    pace_withdraw(common_pace(pending->replica->worker, work), work);
    pending->replica->load->large_work -= if_large(work);
}

/* Steps that end locks do not pause: others wait for those. */
bool range_overload_pauses(const struct range_replica *replica) {
    const struct range_load *load = replica->worker->load;
    return load->owed_work > allowed_in(load, BACKLOG_CREDIT_US) &&
           !range_pending_of(replica->commands->waiting.next)->settles;
}

void range_overload_propose(const struct range_pending *pending) {
    struct range_load *common = pending->replica->worker->load;
    /* A large command makes the worker's other writes wait for a second at most. */
    common->owed_work =
        min_u64(common->owed_work + work_of(pending->bytes.len), common->allowed_per_s);
    if (pending->may_defer)
        enter_paces(pending->replica, work_of(pending->bytes.len));
    else
        stop_waiting(pending, work_of(pending->bytes.len));
}

static void serve(const struct range_worker *worker, struct pace *pace, uint64_t work) {
    pace_serve(pace, work, worker->now_us);
    pace_allow_for_bursts(pace, range_worker_expected_sync_us(worker));
}

void range_overload_apply(struct range_replica *replica, const struct raft_entry *entry,
                          size_t command_bytes) {
    /* What earlier leaders left behind is in nobody's account. */
    if (!replica->leads || entry->id.term != replica->lead_term) return;
    uint64_t work = work_of(command_bytes);
    serve(replica->worker, &replica->load->pace, work);
    serve(replica->worker, common_pace(replica->worker, work), work);
    replica->load->large_work -= if_large(work);
}

void range_overload_answer(const struct range_pending *pending) {
    struct range_replica *replica = pending->replica;
    uint64_t us = replica->worker->now_us - pending->since_us;
    replica->load->log_us += us / 8;
    replica->load->log_us -= replica->load->log_us / 8;
}

void range_overload_forget(struct range_replica *replica) {
    ASSERT_CMP(replica->load->waiting_work, ==, 0);
    uint64_t large = replica->load->large_work;
    pace_withdraw(&replica->worker->load->pace, replica->load->pace.queued - large);
    pace_withdraw(&replica->worker->load->large_pace, large);
    replica->load->large_work = 0;
    pace_clear(&replica->load->pace);
}

void range_overload_move(struct range_replica *replica, struct range_worker *to) {
    struct range_worker *from = replica->worker;
    uint64_t large = replica->load->large_work;
    uint64_t queued = replica->load->pace.queued - large;
    uint64_t waiting = replica->load->waiting_work - replica->load->large_waiting_work;
    pace_withdraw(&from->load->large_pace, large);
    if (large > 0) pace_enter(&to->load->large_pace, large, to->now_us);
    pace_withdraw(&from->load->pace, queued);
    from->load->waiting_work -= waiting;
    if (queued > 0) pace_enter(&to->load->pace, queued, to->now_us);
    to->load->waiting_work += waiting;
}

/* ---- the log ---- */

static uint64_t in_log(const struct pace *pace, uint64_t waiting_work) {
    return pace->queued - waiting_work;
}

/* Without a rate the minimum is all that it gets: the first second must not be its longest. */
static uint64_t room_of(const struct range_worker *worker, const struct range_load *load,
                        bool for_step) {
    const struct range_store_config *config = &worker->store->config;
    bool measured = load->pace.rate_per_s > 0;
    uint64_t log_us =
        (uint64_t)config->election_ticks * config->tick_us / RANGE_LOG_ELECTIONS_DIVISOR;
    log_us = max_u64(log_us, SYNCS_IN_LOG * range_worker_expected_sync_us(worker));
    uint64_t most = range_limit(config->log_work_min,
                                measured ? RANGE_LOG_WORK_MIN : RANGE_LOG_WORK_UNMEASURED);
    uint64_t there = in_log(&load->pace, load->waiting_work);
    if (load == worker->load) most *= RANGE_WORKER_LOG_WORK_FACTOR;
    if (measured) most = max_u64(most, pace_work_in(&load->pace, log_us));
    if (load->allowed_per_s > 0) most = min_u64(most, allowed_in(load, log_us));
    if (for_step) most *= 2;
    return there < most ? most - there : 0;
}

uint64_t range_overload_log_room(const struct range_replica *replica, bool for_step) {
    const struct range_worker *worker = replica->worker;
    uint64_t own = room_of(worker, replica->load, for_step);
    uint64_t common = room_of(worker, worker->load, for_step);
    /* A range that has nothing in its log is always let in, or a busy neighbour would shut it out.
     */
    if (in_log(&replica->load->pace, replica->load->waiting_work) == 0 && common == 0) common = 1;
    return own < common ? own : common;
}

uint64_t range_overload_work(const struct range_pending *pending) {
    return work_of(pending->bytes.len);
}

bool range_overload_late(const struct range_pending *pending) {
    const struct range_replica *replica = pending->replica;
    /* How long it takes of late is true as long as something is there to measure it. */
    if (in_log(&replica->load->pace, replica->load->waiting_work) == 0) return false;
    return replica->worker->now_us + replica->load->log_us >= pending->deadline.key;
}

/* ---- refusing ---- */

void range_overload_refuse(struct range_replica *replica, struct range_client *client,
                           uint64_t call_id) {
    limit_reached(LIMIT_RANGE_REQUESTS);
    range_refuse_busy(
        replica->worker, client, call_id,
        pace_refuse(&replica->load->pace, replica->worker->now_us, &replica->worker->prng));
}

void range_overload_refuse_pending(struct range_pending *pending) {
    range_overload_refuse(pending->replica, pending->client, pending->call_id);
    range_pending_free(pending);
}
