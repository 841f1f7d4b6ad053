/* Each hold is in one of these lists, or in a job, which has one request under way:
 *
 *   unsorted   Its timer is read with many others, to find the queue of its shape.
 *   a queue    A batch reads its timer again, and gives it back.
 *   failed     A job of it has failed. In the next turn it becomes a suspect.
 *   suspects   Its rows are read by themselves, since a lock on them may have stopped the others.
 *   shelved    Its queue was doubted, and there was no room for that. It is sorted again later.
 *   withdrawn  It is reported in a turn.
 *
 * Invariants:
 * 1. An id is here once, so no batch counts a hold twice. Guards keep all other writers apart.
 * 2. A queue has one job at a time, and all jobs together are bounded.
 * 3. Whatever has failed waits for a turn, so failures never cause more requests.
 * 4. A queue whose keys may be unavailable only reads them, and so locks nothing. */
#include "leases/give_backs.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "leases/audit.h"
#include "leases/give_back_batch.h"

#define BATCH_HOLDS_MAX 256U    /* its locks fit into the row of their part */
#define BATCHED_HOLDS_MAX 1024U /* no batch begins while the others have so many */
#define BATCHES_MAX 128U
#define ORDERED_HOLDS_MAX 16384U
#define CHECKS_MAX 256U
#define PROBES_MAX 16U
#define QUEUE_BYTES_MAX (1U << 20) /* of those that are doubted, and again of the others */
#define TURN_QUEUES_MAX 512U
#define TURN_REPORTS_MAX 16384U
#define READ_US UINT64_C(1000000)
#define WRITE_US UINT64_C(3000000) /* the router rolls back after 2 s of a range's silence */
#define PAUSE_US UINT64_C(250000)  /* before a probe; up to twice as long */
#define ARENA_BLOCK_BYTES 32768U

struct hold {
    struct idmap_node by_id;
    struct list_node link;
    uint64_t version;
};

enum queue_state {
    READY,    /* in the list of that name */
    BATCHING, /* it has a job */
    DOUBTED,  /* in the list of that name: a range of its keys may be unavailable */
    PROBING,  /* doubted, with a job that reads its keys */
};

/* The holds of one shape. It lives while it has any, or a job. */
struct queue {
    struct bytesmap_node by_shape;
    struct list_node link, holds;
    enum queue_state state;
    uint32_t batch_max; /* halved by a refusal or failure, doubled by a success */
    uint32_t ordered;   /* about so many of the first holds are in the order of their ids */
    /* What its own last request has shown. Without one, the router's knowledge counts. */
    enum { UNTRIED, FAILED, ANSWERED } trial;
    uint64_t probe_us; /* not before then */
    uint8_t shape[];
};

enum job_kind { SORT, CHECK, BATCH, PROBE, JOB_KINDS };

struct job {
    struct lease_give_backs *owner;
    enum job_kind kind;
    uint64_t withdrawals; /* the owner's count when it began */
    struct queue *queue;  /* BATCH, PROBE */
    struct arena arena;
    struct list_node holds; /* while a write is under way, in the order of the batch's members */
    uint32_t first_count;   /* of holds, when it began */
    struct lease_batch batch;
    struct lease_refusal refusal; /* that its write stores; with the result DONE, it gives back */
};

struct lease_give_backs {
    struct lease_env env;
    lease_give_back_fn *report;
    void *ctx;
    struct idmap holds;
    struct list_node unsorted, failed, suspects, shelved, withdrawn;
    struct bytesmap queues;
    struct list_node ready, doubted;
    size_t queue_bytes, doubted_bytes; /* the latter are part of the former */
    uint32_t jobs[JOB_KINDS];
    uint32_t batched_holds;
    uint64_t withdrawals;
    bool sort_failed; /* since the last turn */
    bool starting;    /* start_jobs is on the stack */
    bool freed;
    struct buf shape; /* scratch */
};

static void start_jobs(struct lease_give_backs *all);

static uint64_t now_us(const struct lease_give_backs *all) {
    return all->env.now_us(all->env.ctx);
}

/* ---- holds ---- */

static struct hold *hold_of(struct list_node *link) {
    return CONTAINER_OF(link, struct hold, link);
}

static uint32_t move_some(struct list_node *to, struct list_node *from, uint32_t count_max) {
    uint32_t count = 0;
    for (; count < count_max && !list_empty(from); count++)
        list_push_back(to, list_pop_front(from));
    return count;
}

/* In constant time. With a list's head as `next`, they go to its end. */
static void move_all_before(struct list_node *next, struct list_node *from) {
    if (list_empty(from)) return;
    from->next->prev = next->prev;
    next->prev->next = from->next;
    from->prev->next = next;
    next->prev = from->prev;
    list_init(from);
}

static void settle(struct lease_give_backs *all, struct hold *hold, enum lease_give_back_fate fate,
                   const struct lease_refusal *refusal) {
    struct lease_give_back_report report = {{(int64_t)hold->by_id.id, hold->version}, fate};
    if (fate == LEASE_GIVE_BACK_REFUSED) {
        report.refusal = refusal->result;
        report.refused_key = refusal->key;
    }
    ASSERT(idmap_remove(&all->holds, hold->by_id.id));
    list_remove(&hold->link);
    memory_free(hold);
    if (!all->freed) all->report(all->ctx, &report);
}

/* False: the hold is stale, and has been settled. */
static bool take_timer(struct job *job, struct hold *hold, const struct range_row *row,
                       struct lease_timer *ret_timer) {
    if (row->version == hold->version) {
        if (!lease_timer_decode(arena_copy(&job->arena, row->value), &job->arena, ret_timer))
            log_warn("lease_unreadable", "id=%" PRId64, (int64_t)hold->by_id.id);
        else if (!ret_timer->closed)
            return true;
    }
    settle(job->owner, hold, LEASE_GIVE_BACK_STALE, NULL);
    return false;
}

/* ---- queues ---- */

static size_t bytes_of(const struct queue *queue) {
    return sizeof(*queue) + queue->by_shape.key.len;
}

static void enter(struct lease_give_backs *all, struct queue *queue, enum queue_state state) {
    if (queue->state >= DOUBTED) all->doubted_bytes -= bytes_of(queue);
    if (state >= DOUBTED) all->doubted_bytes += bytes_of(queue);
    queue->state = state;
    list_remove(&queue->link);
    if (state == READY) list_push_back(&all->ready, &queue->link);
    if (state == DOUBTED) list_push_back(&all->doubted, &queue->link);
}

static void dissolve(struct lease_give_backs *all, struct queue *queue, struct list_node *to) {
    move_all_before(to, &queue->holds);
    enter(all, queue, BATCHING); /* which is in no list */
    all->queue_bytes -= bytes_of(queue);
    ASSERT(bytesmap_remove(&all->queues, queue->by_shape.key));
    memory_free(queue);
}

static void doubt(struct lease_give_backs *all, struct queue *queue) {
    queue->probe_us = now_us(all) + PAUSE_US + all->env.random(all->env.ctx) % PAUSE_US;
    enter(all, queue, DOUBTED);
    if (all->doubted_bytes > QUEUE_BYTES_MAX) dissolve(all, queue, &all->shelved);
}

static struct queue *queue_for(struct lease_give_backs *all, const struct lease_timer *timer) {
    buf_clear(&all->shape);
    lease_batch_encode_shape(&all->shape, timer);
    struct slice shape = slice_from_buf(&all->shape);
    struct bytesmap_node *node = bytesmap_get(&all->queues, shape);
    if (node) return CONTAINER_OF(node, struct queue, by_shape);
    struct queue *queue = memory_alloc(sizeof(*queue) + shape.len);
    *queue = (struct queue){.batch_max = BATCH_HOLDS_MAX};
    if (shape.len > 0) memcpy(queue->shape, shape.data, shape.len);
    list_init(&queue->link);
    list_init(&queue->holds);
    bytesmap_put(&all->queues, &queue->by_shape, slice_make(queue->shape, shape.len));
    all->queue_bytes += bytes_of(queue);
    enter(all, queue, READY);
    return queue;
}

static bool may_be_unavailable(const struct lease_give_backs *all, const struct queue *queue) {
    struct slice keys[LEASE_HOLD_ADDS_MAX];
    if (queue->trial != UNTRIED) return queue->trial == FAILED;
    uint32_t count = lease_batch_shape_keys(queue->by_shape.key, keys);
    for (uint32_t i = 0; i < count; i++)
        if (router_range_is_failing(all->env.router, keys[i])) return true;
    return false;
}

/* ---- jobs ---- */

static struct job *new_job(struct lease_give_backs *all, enum job_kind kind, struct list_node *from,
                           uint32_t count_max) {
    struct job *job = MEMORY_NEW(struct job);
    *job = (struct job){.owner = all, .kind = kind, .withdrawals = all->withdrawals};
    arena_init(&job->arena, ARENA_BLOCK_BYTES);
    list_init(&job->holds);
    job->first_count = move_some(&job->holds, from, count_max);
    all->jobs[kind]++;
    if (kind == BATCH) all->batched_holds += job->first_count;
    return job;
}

static bool is_withdrawn(const struct job *job) {
    return job->withdrawals != job->owner->withdrawals;
}

static void release(struct lease_give_backs *all) {
    for (uint32_t kind = 0; kind < JOB_KINDS; kind++)
        if (all->jobs[kind] > 0) return;
    LIST_FOR_EACH_SAFE (link, &all->withdrawn)
        settle(all, hold_of(link), LEASE_GIVE_BACK_WITHDRAWN, NULL);
    ASSERT(all->holds.count == 0 && all->queues.count == 0);
    idmap_done(&all->holds);
    bytesmap_done(&all->queues);
    buf_done(&all->shape);
    memory_free(all);
}

/* The holds that it still has go before `next`. */
static void end_job(struct job *job, struct list_node *next) {
    struct lease_give_backs *all = job->owner;
    struct queue *queue = job->queue;
    move_all_before(is_withdrawn(job) ? &all->withdrawn : next, &job->holds);
    all->jobs[job->kind]--;
    if (job->kind == BATCH) all->batched_holds -= job->first_count;
    arena_done(&job->arena);
    memory_free(job);
    if (queue && queue->trial == FAILED && !all->freed)
        doubt(all, queue); /* even if it is empty, because its holds will come back */
    else if (queue && list_empty(&queue->holds))
        dissolve(all, queue, &all->shelved);
    else if (queue)
        enter(all, queue, READY);
    if (all->freed)
        release(all);
    else
        start_jobs(all);
}

static void read_keys(struct job *job, const struct slice *keys, uint32_t count,
                      router_done_fn *done) {
    uint64_t now = now_us(job->owner);
    const struct router_request request = {.op = ROUTER_GET,
                                           .deadline_us = now + READ_US,
                                           .is_admitted = true,
                                           .per_range = true,
                                           .key_count = count,
                                           .keys = keys};
    router_submit(job->owner->env.router, &request, now, done, job);
}

static struct slice key_of(struct arena *arena, enum lease_row row, const struct hold *hold) {
    const struct lease_name name = {LEASE_KIND_HOLD, (int64_t)hold->by_id.id};
    return lease_row_key(arena, row, name, SLICE_EMPTY);
}

/* The first rows of the reply are the timers of its holds. A check reads the other rows, too. */
static void read_timers(struct job *job, router_done_fn *done) {
    struct arena arena = {0};
    struct slice *keys = ARENA_NEW_ARRAY(&arena, struct slice, job->first_count + 2);
    uint32_t count = 0;
    LIST_FOR_EACH (link, &job->holds)
        keys[count++] = key_of(&arena, LEASE_ROW_TIMER, hold_of(link));
    if (job->kind == CHECK) {
        keys[count++] = key_of(&arena, LEASE_ROW_MARKER, hold_of(job->holds.next));
        keys[count++] = key_of(&arena, LEASE_ROW_END, hold_of(job->holds.next));
    }
    read_keys(job, keys, count, done);
    arena_done(&arena);
}

/* ---- sorting and checking ---- */

static void sorted(void *ctx, const struct router_reply *reply) {
    struct job *job = ctx;
    struct lease_give_backs *all = job->owner;
    if (reply->code != ROUTER_OK || is_withdrawn(job)) {
        all->sort_failed |= job->kind == SORT;
        end_job(job, &all->failed);
        return;
    }
    for (uint32_t i = 0; i < reply->row_count && !list_empty(&job->holds); i++) {
        struct hold *hold = hold_of(list_pop_front(&job->holds));
        struct lease_timer timer;
        if (take_timer(job, hold, &reply->rows[i], &timer))
            list_push_back(&queue_for(all, &timer)->holds, &hold->link);
    }
    end_job(job, all->unsorted.next);
}

/* ---- batches ---- */

static void written(void *ctx, const struct router_reply *reply);

static void write_batch(struct job *job, struct txn_command command, struct slice user) {
    const struct lease_env *env = &job->owner->env;
    /* With a request id, the router sees it through an election. */
    const uint64_t id[2] = {env->random(env->ctx), env->random(env->ctx)};
    uint64_t now = now_us(job->owner);
    ASSERT(!is_withdrawn(job));
    command.request_id = slice_make(id, sizeof(id));
    command.short_lived = true;
    /* No other command has this id, so nobody needs to hash the keys to tell them apart. */
    command.fingerprint = id[0] | 1;
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .user = user,
                                           .deadline_us = now + WRITE_US,
                                           .is_admitted = true,
                                           .command = &command};
    router_submit(env->router, &request, now, written, job);
}

static struct slice user_of(const struct job *job) {
    const struct lease_timer *timer = &job->batch.members->timer;
    return lease_ending_user(&job->owner->env, timer, timer->on_lapse, &job->batch.waiver);
}

static void give_back(struct job *job) {
    write_batch(job, lease_batch_give_back(&job->batch), user_of(job));
}

static void halve(struct job *job) {
    job->queue->batch_max = (job->first_count + 1) / 2;
}

static void fail_batch(struct job *job) {
    halve(job);
    job->queue->trial = FAILED;
    end_job(job, &job->owner->failed);
}

/* Keeps the holds that would have been refused by themselves. The others go back. */
static void keep_refused(struct job *job, const struct txn_outcome *outcome, uint32_t add) {
    struct lease_batch *batch = &job->batch;
    struct list_node *next = job->queue->holds.next;
    uint32_t member = 0;
    uint32_t kept = 0;
    LIST_FOR_EACH_SAFE (link, &job->holds) {
        enum txn_result refusal = lease_batch_refusal_of(batch, member, outcome);
        if (refusal == TXN_DONE) {
            list_remove(link);
            list_insert_before(next, link);
        } else {
            job->refusal = lease_ending_refusal(&batch->members[member].timer, add, refusal);
            batch->members[kept++] = batch->members[member];
        }
        member++;
    }
    batch->count = kept;
}

/* The give-back was refused, though not for a version. */
static void give_back_with_less(struct job *job, const struct txn_outcome *outcome) {
    struct lease_batch *batch = &job->batch;
    uint32_t add = lease_batch_refused_add(batch, outcome);
    enum lease_waived waived = lease_batch_waive(batch, add, outcome->result);
    if (waived == LEASE_WAIVED_ENTRY &&
        !lease_audit_lost_entry(batch->members->hold.id, &batch->members->timer, add)) {
        fail_batch(job);
        return;
    }
    if (waived != LEASE_WAIVED_NOTHING) {
        give_back(job);
        return;
    }
    keep_refused(job, outcome, add);
    if (batch->count > 0) {
        write_batch(job, lease_batch_store_refusal(batch, job->refusal), SLICE_EMPTY);
        return;
    }
    halve(job);
    end_job(job, job->queue->holds.next);
}

static bool are_steps_denied(const struct job *job, const struct router_reply *reply) {
    const struct lease_batch *batch = &job->batch;
    for (uint32_t i = 0; !batch->waiver.steps && i < batch->count; i++)
        if (lease_ending_met_safeguards(reply, batch->members[i].timer.on_lapse)) return true;
    return reply->code == ROUTER_DENIED && user_of(job).len > 0;
}

static void written(void *ctx, const struct router_reply *reply) {
    struct job *job = ctx;
    struct queue *queue = job->queue;
    /* Steps that are denied count as refused by their first guard. */
    const struct txn_outcome denial = {.result = TXN_REFUSED_GUARD, .index = job->batch.count};
    bool denied = are_steps_denied(job, reply);
    const struct txn_outcome *outcome = denied ? &denial : reply->outcome;
    if (reply->code != ROUTER_OK && !denied) {
        fail_batch(job);
        return;
    }
    if (outcome->result == TXN_DONE) {
        enum lease_give_back_fate fate =
            job->refusal.result == TXN_DONE ? LEASE_GIVE_BACK_DONE : LEASE_GIVE_BACK_REFUSED;
        LIST_FOR_EACH_SAFE (link, &job->holds)
            settle(job->owner, hold_of(link), fate, &job->refusal);
        queue->batch_max = (uint32_t)min_u64(2 * (uint64_t)queue->batch_max, BATCH_HOLDS_MAX);
    } else if (outcome->result == TXN_REFUSED_GUARD && outcome->index < job->batch.count) {
        uint64_t id = (uint64_t)job->batch.members[outcome->index].hold.id;
        settle(job->owner, CONTAINER_OF(idmap_get(&job->owner->holds, id), struct hold, by_id),
               LEASE_GIVE_BACK_STALE, NULL);
    } else if (job->refusal.result != TXN_DONE) {
        fail_batch(job); /* it took too many steps */
        return;
    } else if (!is_withdrawn(job)) {
        give_back_with_less(job, outcome);
        return;
    }
    end_job(job, queue->holds.next);
}

/* One stale hold would make the write fail, and one that is locked would make it wait with a lock
 * on the counter. So the timers are read just before. */
static void reread(void *ctx, const struct router_reply *reply) {
    struct job *job = ctx;
    struct list_node *next = job->queue->holds.next;
    uint32_t row = 0;
    if (reply->code != ROUTER_OK || is_withdrawn(job)) {
        if (!is_withdrawn(job)) job->queue->trial = FAILED;
        end_job(job, &job->owner->failed);
        return;
    }
    job->batch = (struct lease_batch){
        .arena = &job->arena,
        .members = ARENA_NEW_ARRAY(&job->arena, struct lease_batch_member, job->first_count)};
    LIST_FOR_EACH_SAFE (link, &job->holds) {
        struct hold *hold = hold_of(link);
        struct lease_batch_member member = {.hold = {(int64_t)hold->by_id.id, hold->version}};
        bool was_read = row < reply->row_count;
        if (was_read && !take_timer(job, hold, &reply->rows[row++], &member.timer)) continue;
        if (was_read && lease_batch_take(&job->batch, &member)) continue;
        list_remove(link);
        list_insert_before(next, link);
        job->queue->batch_max = (uint32_t)max_u64(job->batch.count, 1);
    }
    if (job->batch.count > 0)
        give_back(job);
    else
        end_job(job, next);
}

static int compare_ids(const void *a, const void *b) {
    const struct idmap_node *left = a, *right = b;
    return (left->id > right->id) - (left->id < right->id);
}

/* The engine finds and inserts neighbouring rows much faster than scattered ones. */
static void order_first_holds(struct queue *queue) {
    struct idmap_node *ids = NULL; /* each points to the node of its hold */
    size_t count = 0, cap = 0;
    for (; count < ORDERED_HOLDS_MAX && !list_empty(&queue->holds); count++) {
        struct hold *hold = hold_of(list_pop_front(&queue->holds));
        MEMORY_RESERVE(ids, cap, count + 1);
        ids[count] = (struct idmap_node){&hold->by_id, hold->by_id.id};
    }
    if (count > 1) qsort(ids, count, sizeof(*ids), compare_ids);
    queue->ordered = (uint32_t)count;
    while (count-- > 0)
        list_push_front(&queue->holds, &CONTAINER_OF(ids[count].next, struct hold, by_id)->link);
    memory_free(ids);
}

static void start_batch(struct lease_give_backs *all, struct queue *queue) {
    ASSERT(queue->state == READY && !list_empty(&queue->holds));
    if (may_be_unavailable(all, queue)) {
        doubt(all, queue);
        return;
    }
    if (queue->ordered == 0) order_first_holds(queue);
    struct job *job =
        new_job(all, BATCH, &queue->holds, (uint32_t)min_u64(queue->batch_max, BATCH_HOLDS_MAX));
    job->queue = queue;
    queue->ordered -= (uint32_t)min_u64(queue->ordered, job->first_count);
    queue->trial = UNTRIED;
    enter(all, queue, BATCHING);
    read_timers(job, reread);
}

/* ---- probes ---- */

static void probed(void *ctx, const struct router_reply *reply) {
    struct job *job = ctx;
    job->queue->trial = reply->code == ROUTER_OK ? ANSWERED : UNTRIED;
    if (reply->code != ROUTER_OK && !list_empty(&job->queue->holds)) job->queue->trial = FAILED;
    end_job(job, &job->owner->failed);
}

static void start_probe(struct lease_give_backs *all, struct queue *queue) {
    struct slice keys[LEASE_HOLD_ADDS_MAX];
    struct job *job = new_job(all, PROBE, &queue->holds, 0);
    job->queue = queue;
    enter(all, queue, PROBING);
    read_keys(job, keys, lease_batch_shape_keys(queue->by_shape.key, keys), probed);
}

static void review_doubted(struct lease_give_backs *all) {
    uint64_t now = now_us(all);
    uint64_t count = min_u64(all->queues.count, TURN_QUEUES_MAX);
    for (uint32_t probes = all->jobs[PROBE]; count > 0 && !list_empty(&all->doubted); count--) {
        struct queue *queue = CONTAINER_OF(all->doubted.next, struct queue, link);
        if (!list_empty(&queue->holds) && !may_be_unavailable(all, queue))
            enter(all, queue, READY);
        else if (now >= queue->probe_us && probes++ < PROBES_MAX)
            start_probe(all, queue);
        else
            enter(all, queue, DOUBTED);
    }
}

/* ---- the whole ---- */

static bool start_job(struct lease_give_backs *all) {
    bool may_sort = all->queue_bytes - all->doubted_bytes < QUEUE_BYTES_MAX;
    if (!list_empty(&all->ready) && all->jobs[BATCH] < BATCHES_MAX &&
        all->batched_holds < BATCHED_HOLDS_MAX)
        start_batch(all, CONTAINER_OF(all->ready.next, struct queue, link));
    else if (may_sort && !list_empty(&all->suspects) && all->jobs[CHECK] < CHECKS_MAX)
        read_timers(new_job(all, CHECK, &all->suspects, 1), sorted);
    else if (may_sort && !list_empty(&all->unsorted) && all->jobs[SORT] == 0 && !all->sort_failed)
        read_timers(new_job(all, SORT, &all->unsorted, BATCH_HOLDS_MAX), sorted);
    else
        return false;
    return true;
}

/* A request may be answered at once, and so may any other. */
static void start_jobs(struct lease_give_backs *all) {
    if (all->starting) return;
    all->starting = true;
    for (uint32_t steps = 0; steps < TURN_QUEUES_MAX && start_job(all);)
        steps++;
    all->starting = false;
}

void lease_give_backs_turn(struct lease_give_backs *give_backs) {
    for (uint32_t i = 0; i < TURN_REPORTS_MAX && !list_empty(&give_backs->withdrawn); i++)
        settle(give_backs, hold_of(give_backs->withdrawn.next), LEASE_GIVE_BACK_WITHDRAWN, NULL);
    give_backs->sort_failed = false;
    move_all_before(&give_backs->suspects, &give_backs->failed);
    if (give_backs->doubted_bytes == 0)
        move_all_before(&give_backs->unsorted, &give_backs->shelved);
    else if (list_empty(&give_backs->unsorted))
        move_some(&give_backs->unsorted, &give_backs->shelved, BATCH_HOLDS_MAX);
    review_doubted(give_backs);
    start_jobs(give_backs);
}

bool lease_give_backs_add(struct lease_give_backs *give_backs, struct lease_lapsed_hold hold) {
    ASSERT_CMP(hold.version, >, 0);
    if (idmap_get(&give_backs->holds, (uint64_t)hold.id)) return false;
    struct hold *kept = MEMORY_NEW(struct hold);
    kept->version = hold.version;
    idmap_put(&give_backs->holds, &kept->by_id, (uint64_t)hold.id);
    list_push_back(&give_backs->unsorted, &kept->link);
    return true;
}

void lease_give_backs_withdraw(struct lease_give_backs *give_backs) {
    struct list_node *withdrawn = &give_backs->withdrawn;
    give_backs->withdrawals++;
    move_all_before(withdrawn, &give_backs->unsorted);
    move_all_before(withdrawn, &give_backs->failed);
    move_all_before(withdrawn, &give_backs->suspects);
    move_all_before(withdrawn, &give_backs->shelved);
    LIST_FOR_EACH_SAFE (link, &give_backs->ready)
        dissolve(give_backs, CONTAINER_OF(link, struct queue, link), withdrawn);
    LIST_FOR_EACH_SAFE (link, &give_backs->doubted)
        dissolve(give_backs, CONTAINER_OF(link, struct queue, link), withdrawn);
    for (struct bytesmap_node *node = NULL; (node = bytesmap_next(&give_backs->queues, node));)
        move_all_before(withdrawn, &CONTAINER_OF(node, struct queue, by_shape)->holds);
}

size_t lease_give_backs_count(const struct lease_give_backs *give_backs) {
    return give_backs->holds.count;
}

struct lease_give_backs *lease_give_backs_new(const struct lease_env *env,
                                              lease_give_back_fn *report, void *ctx) {
    struct lease_give_backs *all = MEMORY_NEW(struct lease_give_backs);
    *all = (struct lease_give_backs){.env = *env, .report = report, .ctx = ctx};
    struct list_node *lists[] = {&all->unsorted,  &all->failed, &all->suspects, &all->shelved,
                                 &all->withdrawn, &all->ready,  &all->doubted};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        list_init(lists[i]);
    return all;
}

void lease_give_backs_free(struct lease_give_backs *give_backs) {
    if (!give_backs) return;
    lease_give_backs_withdraw(give_backs);
    give_backs->freed = true;
    release(give_backs);
}
