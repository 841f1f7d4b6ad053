#include "clients/c/parts.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "clients/c/piece.h"

/* Ranges split as they fill, so their bounds are asked for anew after so many batches. */
#define BOUNDS_LIFE_BATCHES 256U
#define PLAN_BYTES (LIBRARY_BATCH_ROWS / 8 + 1)
_Static_assert(PLAN_BYTES <= ROUTER_ONCE_RESULT_BYTES_MAX, "a plan is a result");
_Static_assert(LIBRARY_BATCH_ROWS <= 9999, "the number of a part fits into its suffix");

/* What a batch sends next. */
enum step { STEP_PLAN, STEP_WHOLE, STEP_LEAD, STEP_REST, STEP_NONE };

struct sending {
    struct library_batch *batch;
    enum step step;
    size_t rank;     /* of its first key among the bounds */
    bool was_reused; /* the whole or the lead was refused so, and the other one is tried */
    uint8_t plan[PLAN_BYTES];
    struct router_once once;
    /* ---- by the plan that the cluster keeps ---- */
    struct txn_command *parts; /* in key order */
    uint32_t part_count, lead;
    uint32_t next_part;       /* STEP_REST: those before it were sent */
    bool has_failed;          /* STEP_REST: one of them has */
    struct router_reply last; /* STEP_REST: the answer for the batch, so far */
    struct txn_outcome outcome;
    struct arena arena;
};

/* ---- plans ---- */

/* Marks the least key in each range but the first. False: the batch lies in one range. */
static bool propose_plan(struct sending *sending, const struct library_bounds *bounds) {
    const struct txn_command *whole = sending->batch->write.command;
    const struct txn_op **least = memory_alloc((bounds->count + 1) * sizeof(*least));
    for (size_t rank = 0; rank <= bounds->count; rank++)
        least[rank] = NULL;
    for (const struct txn_op *op = whole->ops; op < whole->ops + whole->op_count; op++) {
        const size_t rank = library_bounds_rank(bounds, op->key);
        if (!least[rank] || slice_compare(op->key, least[rank]->key) < 0) least[rank] = op;
    }
    uint32_t ranges = 0;
    for (size_t rank = 0; rank <= bounds->count; rank++) {
        if (!least[rank] || ++ranges == 1) continue;
        const size_t i = (size_t)(least[rank] - whole->ops);
        sending->plan[i / 8] |= (uint8_t)(1U << i % 8);
    }
    memory_free(least);
    return ranges > 1;
}

/* Marks where a small batch would end. False: the batch is small, or will become a table. */
static bool propose_small_parts(struct sending *sending, const struct library_parts *parts) {
    const struct library_write *write = &sending->batch->write;
    const struct txn_command *whole = write->command;
    bool is_decided = parts->bounds.has_failed;
    bool is_cut = false;
    struct library_batch_size size = {0};
    for (uint32_t i = 0; i < whole->op_count; i++) {
        if (size.rows == LIBRARY_SMALL_BATCH.rows || size.bytes >= LIBRARY_SMALL_BATCH.bytes) {
            if (!is_decided &&
                library_span_takes_load(parts->questions.client, whole->ops[0].key,
                                        whole->ops[whole->op_count - 1].key, write->timeout_us))
                return false;
            is_decided = is_cut = true;
            sending->plan[i / 8] |= (uint8_t)(1U << i % 8);
            size = (struct library_batch_size){0};
        }
        size.rows++;
        size.bytes += (uint32_t)(whole->ops[i].key.len + whole->ops[i].value.len);
    }
    return is_cut;
}

static struct slice id_of_part(struct arena *arena, struct slice batch_id, uint32_t number) {
    char text[TXN_REQUEST_ID_BYTES_MAX + 1];
    const int len = snprintf(text, sizeof(text), "%.*s/%u", (int)batch_id.len,
                             (const char *)batch_id.data, number);
    ASSERT(len > 0 && (size_t)len < sizeof(text));
    return arena_copy(arena, slice_from_text(text));
}

/* Any bytes give parts that have each operation once. Some of the parts may be empty. */
static void follow_plan(struct sending *sending, struct slice plan) {
    const struct txn_command *whole = sending->batch->write.command;
    struct library_bounds cuts = {0};
    for (uint32_t i = 0; i < min_u64(whole->op_count, 8 * plan.len); i++)
        if (plan.data[i / 8] & 1U << i % 8) library_bounds_add(&cuts, whole->ops[i].key);
    sending->part_count = (uint32_t)cuts.count + 1;
    sending->lead = (uint32_t)library_bounds_rank(&cuts, whole->ops[0].key);
    sending->parts = ARENA_NEW_ARRAY(&sending->arena, struct txn_command, sending->part_count);
    uint32_t sizes[LIBRARY_BATCH_ROWS + 1] = {0};
    for (uint32_t i = 0; i < whole->op_count; i++)
        sizes[library_bounds_rank(&cuts, whole->ops[i].key)]++;
    struct txn_op *ops = ARENA_NEW_ARRAY(&sending->arena, struct txn_op, whole->op_count);
    for (uint32_t i = 0; i < sending->part_count; ops += sizes[i++]) {
        sending->parts[i] = (struct txn_command){.request_id = whole->request_id, .ops = ops};
        if (i != sending->lead && sizes[i] > 0)
            sending->parts[i].request_id = id_of_part(&sending->arena, whole->request_id, i);
    }
    for (uint32_t i = 0; i < whole->op_count; i++) {
        struct txn_command *part = &sending->parts[library_bounds_rank(&cuts, whole->ops[i].key)];
        part->ops[part->op_count++] = whole->ops[i];
    }
    library_bounds_done(&cuts);
}

/* ---- answers ---- */

static bool is_decided_as(const struct router_reply *reply, enum txn_result result) {
    return reply->code == ROUTER_OK && reply->outcome->result == result;
}

static void finish(struct sending *sending, const struct router_reply *reply) {
    const struct library_write *write = &sending->batch->write;
    sending->step = STEP_NONE;
    write->done(write->ctx, reply);
}

/* Without a plan the whole batch is tried, unless that was refused already. */
static void on_plan(void *ctx, const struct router_reply *reply) {
    struct sending *sending = ctx;
    if (is_decided_as(reply, TXN_DONE)) {
        follow_plan(sending, reply->once ? reply->once->result : sending->once.result);
        sending->step = STEP_LEAD;
    } else if (sending->was_reused) {
        finish(sending, reply);
    } else {
        sending->step = STEP_WHOLE;
    }
}

static void on_whole(void *ctx, const struct router_reply *reply) {
    struct sending *sending = ctx;
    if (!is_decided_as(reply, TXN_REFUSED_REQUEST_ID_REUSED) || sending->was_reused ||
        !sending->batch->may_be_cut) {
        finish(sending, reply);
        return;
    }
    sending->was_reused = true;
    sending->step = STEP_PLAN;
}

/* Keeps the first failure, or else an unknown outcome, which matters more. */
static void note(struct sending *sending, const struct router_reply *reply) {
    if (sending->has_failed && reply->code != ROUTER_UNKNOWN) return;
    sending->has_failed = !is_decided_as(reply, TXN_DONE);
    sending->last = (struct router_reply){.code = reply->code, .reason = reply->reason};
    if (reply->code == ROUTER_OK) {
        sending->outcome = (struct txn_outcome){.result = reply->outcome->result};
        sending->last.outcome = &sending->outcome;
    } else {
        sending->last.text = arena_copy(&sending->arena, reply->text);
    }
}

static void on_lead(void *ctx, const struct router_reply *reply) {
    struct sending *sending = ctx;
    if (is_decided_as(reply, TXN_DONE)) {
        sending->batch->has_done_part = true;
        note(sending, reply);
        sending->step = STEP_REST;
    } else if (is_decided_as(reply, TXN_REFUSED_REQUEST_ID_REUSED) && !sending->was_reused) {
        sending->was_reused = true;
        sending->step = STEP_WHOLE;
    } else {
        finish(sending, reply);
    }
}

static void on_rest(void *ctx, const struct router_reply *reply) {
    note(ctx, reply);
}

/* ---- sending ---- */

struct round {
    struct library_write writes[LIBRARY_WRITES_MAX];
    uint32_t count;
    uint32_t rows, rows_max; /* Parts are added while it has fewer. */
};

static bool has_room(const struct round *round) {
    return round->count < LIBRARY_WRITES_MAX && round->rows < round->rows_max;
}

static struct library_write *add_write(struct round *round, struct sending *sending,
                                       const struct txn_command *command, router_done_fn *done) {
    struct library_write *write = &round->writes[round->count++];
    round->rows += command->op_count;
    *write = (struct library_write){.command = command,
                                    .timeout_us = sending->batch->write.timeout_us,
                                    .done = done,
                                    .ctx = sending};
    return write;
}

static void add_rest(struct round *round, struct sending *sending) {
    if (sending->has_failed || sending->next_part == sending->part_count) {
        finish(sending, &sending->last);
        return;
    }
    while (sending->next_part < sending->part_count && has_room(round)) {
        const uint32_t i = sending->next_part++;
        if (i != sending->lead && sending->parts[i].op_count > 0)
            add_write(round, sending, &sending->parts[i], on_rest);
    }
}

static void add_step(struct round *round, struct sending *sending) {
    static const struct txn_command nothing = {0};
    const struct txn_command *whole = sending->batch->write.command;
    switch (sending->step) {
    case STEP_PLAN:
        sending->once = (struct router_once){
            .key = whole->request_id, .result = slice_make(sending->plan, whole->op_count / 8 + 1)};
        add_write(round, sending, &nothing, on_plan)->once = &sending->once;
        break;
    case STEP_WHOLE:
        add_write(round, sending, whole, on_whole);
        break;
    case STEP_LEAD:
        add_write(round, sending, &sending->parts[sending->lead], on_lead);
        break;
    case STEP_REST:
        add_rest(round, sending);
        break;
    case STEP_NONE:
        break;
    }
}

static void learn_bounds(struct library_parts *parts, const struct library_batch *batches,
                         uint32_t count) {
    if (parts->batch_count >= BOUNDS_LIFE_BATCHES) {
        library_bounds_done(&parts->bounds);
        parts->batch_count = 0;
    }
    parts->batch_count += count;
    struct slice least = SLICE_EMPTY, greatest = SLICE_EMPTY;
    for (const struct library_batch *batch = batches; batch < batches + count; batch++) {
        for (uint32_t i = 0; batch->may_be_cut && i < batch->write.command->op_count; i++) {
            const struct slice key = batch->write.command->ops[i].key;
            if (least.len == 0 || slice_compare(key, least) < 0) least = key;
            if (slice_compare(key, greatest) > 0) greatest = key;
        }
    }
    if (least.len > 0)
        library_bounds_learn(&parts->bounds, &parts->questions, least, greatest,
                             batches->write.timeout_us);
}

static bool sends_load(const struct sending *sending) {
    return sending->step == STEP_WHOLE &&
           sending->batch->write.command->op_count > LIBRARY_SMALL_BATCH.rows;
}

/* A range makes one table at a time, and its other writers wait behind all that it has. */
static bool waits_for_load(const struct sending *first, const struct sending *sending) {
    for (const struct sending *other = first; other < sending; other++)
        if (sends_load(other) && sends_load(sending) && other->rank == sending->rank) return true;
    return false;
}

void library_parts_write(struct library_parts *parts, struct library_batch *batches,
                         uint32_t count) {
    struct sending all[LIBRARY_WRITES_MAX];
    ASSERT_CMP(count, <=, LIBRARY_WRITES_MAX);
    learn_bounds(parts, batches, count);
    for (uint32_t i = 0; i < count; i++) {
        ASSERT_CMP(batches[i].write.command->op_count, <=, LIBRARY_BATCH_ROWS);
        all[i] = (struct sending){.batch = &batches[i], .step = STEP_WHOLE};
        all[i].rank = library_bounds_rank(&parts->bounds, batches[i].write.command->ops->key);
        if (!batches[i].may_be_cut) continue;
        const bool crosses_ranges = propose_plan(&all[i], &parts->bounds);
        if (propose_small_parts(&all[i], parts) || crosses_ranges) all[i].step = STEP_PLAN;
    }
    for (bool is_over = false; !is_over;) {
        struct round round = {0};
        is_over = true;
        for (uint32_t i = 0; i < count; i++) {
            round.rows_max = round.rows + LIBRARY_SMALL_BATCH.rows; /* so all ranges get work */
            if (round.count < LIBRARY_WRITES_MAX && !waits_for_load(all, &all[i]))
                add_step(&round, &all[i]);
            is_over = is_over && all[i].step == STEP_NONE;
        }
        if (round.count > 0) library_write_all(parts->questions.client, round.writes, round.count);
    }
    for (uint32_t i = 0; i < count; i++)
        arena_done(&all[i].arena);
}

void library_parts_done(struct library_parts *parts) {
    library_bounds_done(&parts->bounds);
    library_question_caller_done(&parts->questions);
}
