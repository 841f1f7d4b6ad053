#include "tests/sim/backup/model.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/mvcc.h"
#include "txn/journal/entry.h"

#define NUMBER_BYTES 24u
#define TTL_SLACK_MS (UINT64_C(24) * 3600 * 1000)

struct commit {
    const struct txn_command *command;
    const struct ledger_answer *answer;
};

static struct model_version *find(const struct model *model, struct slice key, uint64_t ts) {
    for (uint32_t i = model->count; i-- > 0;)
        if (model->versions[i].ts <= ts && slice_equal(model->versions[i].key, key))
            return &model->versions[i];
    return NULL;
}

const struct model_version *model_at(const struct model *model, struct slice key, uint64_t ts) {
    return find(model, key, ts);
}

static bool exists(const struct model *model, struct slice key) {
    const struct model_version *newest = find(model, key, UINT64_MAX);
    return newest && !newest->deleted;
}

/* Accounts are only added to, so their values come from number_text and end with a zero byte. */
static int64_t balance_of(const struct model *model, struct slice account) {
    const struct model_version *newest = find(model, account, UINT64_MAX);
    return newest ? strtoll((const char *)newest->value.data, NULL, 10) : 0;
}

static struct slice number_text(struct model *model, int64_t number) {
    char *text = arena_alloc(&model->arena, NUMBER_BYTES);
    (void)snprintf(text, NUMBER_BYTES, "%" PRId64, number); /* any number fits */
    return slice_from_text(text);
}

/* Of two operations of one request on one key, only the last leaves a version. */
static void write_version(struct model *model, struct model_version version) {
    struct model_version *newest = find(model, version.key, UINT64_MAX);
    if (newest) newest->next_ts = version.ts;
    if (!newest || newest->ts < version.ts) newest = &model->versions[model->count++];
    *newest = version;
    newest->next_ts = UINT64_MAX;
}

/* Before the counter's version. A request has at most two adds. */
static void write_entry(struct model *model, const struct txn_op *add, uint64_t ts, int64_t sum) {
    const struct model_version *newest = find(model, add->key, UINT64_MAX);
    const struct txn_journal_entry entry = {.name = {ts, newest && newest->ts == ts},
                                            .delta = add->delta,
                                            .sum = sum,
                                            .previous = newest ? newest->ts : 0};
    struct buf value = {0};
    txn_journal_value_encode(&value, &entry);
    write_version(
        model, (struct model_version){.key = txn_journal_key(&model->arena, add->key, entry.name),
                                      .value = arena_copy(&model->arena, slice_from_buf(&value)),
                                      .ts = ts});
    buf_done(&value);
}

/* It at most doubles the versions. */
static void clear(struct model *model, const struct txn_op *op, uint64_t ts) {
    for (size_t i = 0, count = model->count; i < count; i++) {
        const struct slice key = model->versions[i].key;
        if (txn_op_writes(op, key) && exists(model, key))
            write_version(model, (struct model_version){.key = key, .ts = ts, .deleted = true});
    }
}

static bool guard_holds(const struct model *model, const struct txn_command *command) {
    if (command->guard_count == 0 || command->guards[0].kind == TXN_GUARD_ANCHOR) return true;
    return exists(model, command->guards[0].key) == (command->guards[0].kind == TXN_GUARD_EXISTS);
}

/* False: it should have been refused, or told other sums. */
static bool run(struct model *model, const struct commit *commit) {
    uint32_t sums = 0;
    if (!guard_holds(model, commit->command)) return false;
    for (uint32_t i = 0; i < commit->command->op_count; i++) {
        const struct txn_op *op = &commit->command->ops[i];
        struct model_version version = {.key = op->key,
                                        .value = op->value,
                                        .ts = commit->answer->commit_ts,
                                        .deleted = op->kind == TXN_OP_DELETE,
                                        .deadline_ms = op->deadline_ms};
        if (op->ttl_ms > 0) {
            version.deadline_ms = (version.ts >> MVCC_TS_COUNTER_BITS) + op->ttl_ms;
            version.slack_ms = TTL_SLACK_MS;
        }
        if (op->kind == TXN_OP_CLEAR) {
            clear(model, op, version.ts);
            continue;
        }
        if (op->kind == TXN_OP_INSERT && exists(model, op->key)) return false;
        if (op->kind == TXN_OP_DELETE && !exists(model, op->key)) continue;
        if (op->kind == TXN_OP_ADD) {
            int64_t sum = balance_of(model, op->key) + op->delta;
            if (sum < op->minimum || sum > op->maximum) return false;
            if (!op->escrow && commit->answer->sums[sums++] != sum) return false;
            version.value = number_text(model, sum);
            if (op->journal) write_entry(model, op, version.ts, sum);
        }
        write_version(model, version);
    }
    return sums == commit->answer->sum_count;
}

static int compare_commits(const void *a, const void *b) {
    const struct commit *left = a, *right = b;
    return (left->answer->commit_ts > right->answer->commit_ts) -
           (left->answer->commit_ts < right->answer->commit_ts);
}

void model_init(struct model *model, const struct ledger *ledger, const char *rule) {
    struct commit commits[LEDGER_REQUESTS_MAX];
    size_t count = 0;
    ASSERT(ledger_is_idle(ledger));
    for (uint32_t i = 0; i < ledger->count; i++) {
        const struct ledger_request *request = ledger->requests[i];
        const struct ledger_answer *answer = ledger->repeating ? &request->again : &request->first;
        if (answer->result == TXN_DONE)
            commits[count++] = (struct commit){&request->command, answer};
    }
    qsort(commits, count, sizeof(commits[0]), compare_commits);
    *model = (struct model){0};
    model->versions =
        arena_alloc(&model->arena, (count * 4 * LEDGER_OPS_MAX + 1) * sizeof(*model->versions));
    for (size_t i = 0; i < count; i++) {
        struct slice id = commits[i].command->request_id;
        if (!run(model, &commits[i]))
            sim_broken(ledger->sim, rule, "nothing explains the answer to %.*s at %" PRIu64,
                       (int)id.len, (const char *)id.data, commits[i].answer->commit_ts);
    }
}

void model_done(struct model *model) {
    arena_done(&model->arena);
}

enum model_presence model_record_at(const struct ledger_request *request, uint64_t ts) {
    const struct ledger_answer *answer = &request->first;
    if (answer->result == TXN_DONE) return answer->commit_ts <= ts ? MODEL_PRESENT : MODEL_ABSENT;
    if (answer->told_ts <= ts) return MODEL_PRESENT;
    return answer->asked_ts >= ts ? MODEL_ABSENT : MODEL_EITHER;
}
