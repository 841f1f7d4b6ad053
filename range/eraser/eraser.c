/* The steps of an erasure. Most are a round over the nodes, which is repeated while the step waits.
 *
 *   step         asks each node       it goes on when
 *   NODES        -                    placement has named the nodes
 *   SURVEY       LIST                 all were asked
 *   SEARCH       SEARCH, RESULT ...   the history has expired; until then HOLDS, and SURVEY again
 *   SUMMARIES    TIDY, LIST           all workers have tidied, and no summary names the prefix
 *   LOGS         TIDY, LIST           the logs of all ranges are cut
 *   SHARED_LOGS  TIDY, LIST           all workers have retired the rows of the cut entries
 *   FILES        PURGE, RESULT ...    one node after the other has rewritten its files
 *   RECHECK      LIST                 all have answered; then NODES for another pass, or ENDED
 *
 * A step that gives up still leads to FILES, which removes as much as it can. */
#include "range/eraser/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

#define PASSES_MAX 3U
#define PAUSE_US_MIN 10000U
#define PAUSE_US_MAX 1000000U
#define EARLY_PAUSE_US_MAX 30000000U
#define TO(step) (1U << RANGE_ERASER_##step)

static const struct {
    unsigned next;                    /* the steps that may follow */
    enum range_maintenance_kind kind; /* its first question to a node; 0: it asks none */
} steps[] = {
    [RANGE_ERASER_NODES] = {TO(SURVEY)},
    [RANGE_ERASER_SURVEY] = {TO(SEARCH), RANGE_MAINTAIN_ERASE_LIST},
    [RANGE_ERASER_SEARCH] = {TO(HOLDS) | TO(SUMMARIES), RANGE_MAINTAIN_ERASE_SEARCH},
    [RANGE_ERASER_HOLDS] = {TO(SURVEY) | TO(SUMMARIES) | TO(FILES)},
    [RANGE_ERASER_SUMMARIES] = {TO(LOGS) | TO(FILES), RANGE_MAINTAIN_ERASE_TIDY},
    [RANGE_ERASER_LOGS] = {TO(SHARED_LOGS) | TO(FILES), RANGE_MAINTAIN_ERASE_TIDY},
    [RANGE_ERASER_SHARED_LOGS] = {TO(FILES), RANGE_MAINTAIN_ERASE_TIDY},
    [RANGE_ERASER_FILES] = {TO(RECHECK) | TO(ENDED), RANGE_MAINTAIN_ERASE_PURGE},
    [RANGE_ERASER_RECHECK] = {TO(NODES) | TO(ENDED), RANGE_MAINTAIN_ERASE_LIST},
    [RANGE_ERASER_ENDED] = {0},
};

static bool asks_engines(const struct range_eraser *eraser) {
    return eraser->step == RANGE_ERASER_SEARCH || eraser->step == RANGE_ERASER_FILES;
}

/* Puts the next question off, for longer each time. Every look costs the nodes a search, so there
 * are few while nothing is due. False: the wait is over. */
static bool wait_on(struct range_eraser *eraser, struct range_eraser_wait *wait, uint64_t left) {
    const uint64_t now_us = eraser->now_us;
    ASSERT_CMP(left, >, 0);
    if (wait->least == 0 || left < wait->least) {
        wait->least = left;
        wait->progress_us = max_u64(wait->progress_us, now_us);
        wait->pause_us /= 2;
    }
    if (now_us >= wait->progress_us + eraser->config.timeout_us) return false;
    const uint64_t early_us = wait->progress_us - min_u64(wait->progress_us, now_us);
    const uint64_t most_us = min_u64(max_u64(early_us / 4, PAUSE_US_MAX), EARLY_PAUSE_US_MAX);
    wait->pause_us = min_u64(max_u64(wait->pause_us + (wait->pause_us / 2), PAUSE_US_MIN), most_us);
    eraser->due_us = now_us + wait->pause_us;
    return true;
}

/* ---- from step to step ---- */

static void prepare_step(struct range_eraser *eraser) {
    /* The first four steps share the wait for the history. */
    if (eraser->step == RANGE_ERASER_NODES || eraser->step > RANGE_ERASER_HOLDS)
        eraser->wait = (struct range_eraser_wait){0};
    for (size_t i = 0; i < eraser->node_count; i++) {
        eraser->nodes[i].tidy_since_us = 0;
        if (eraser->step == RANGE_ERASER_SEARCH) eraser->nodes[i].searched = false;
    }
    if (eraser->step == RANGE_ERASER_FILES) eraser->ranges_hash = range_eraser_hash_ranges(eraser);
    if (eraser->step != RANGE_ERASER_LOGS) return;
    range_erasure_replicas_done(&eraser->uncut);
    eraser->uncut = eraser->replicas;
    eraser->replicas = (struct range_erasure_replicas){0};
}

static void begin_round(struct range_eraser *eraser, enum range_eraser_step step) {
    if (step != eraser->step) {
        ASSERT(steps[eraser->step].next & (1U << step));
        eraser->step = step;
        prepare_step(eraser);
    }
    eraser->asked = 0;
    if (steps[step].kind && !asks_engines(eraser)) range_erasure_replicas_done(&eraser->replicas);
}

static enum range_eraser_step after_holds(struct range_eraser *eraser) {
    struct range_eraser_wait *wait = &eraser->wait;
    const uint64_t sum = range_eraser_sum_of_holds(eraser);
    if (sum != eraser->holds_sum) wait->progress_us = max_u64(wait->progress_us, eraser->now_us);
    eraser->holds_sum = sum;
    wait->progress_us =
        max_u64(wait->progress_us, eraser->began_us + (range_eraser_due_ms(eraser) * 1000));
    if (wait_on(eraser, wait, range_eraser_rows_left(eraser))) return RANGE_ERASER_SURVEY;
    /* A leader keeps its log for a node that is down, so no log is cut then. */
    for (size_t i = 0; i < eraser->node_count; i++)
        if (!eraser->nodes[i].searched) return RANGE_ERASER_FILES;
    return RANGE_ERASER_SUMMARIES;
}

static enum range_eraser_step after_tidying(struct range_eraser *eraser) {
    const enum range_eraser_step step = eraser->step;
    uint64_t left = range_eraser_end_listing(eraser);
    left += step == RANGE_ERASER_LOGS ? range_eraser_entries_left(eraser)
                                      : range_eraser_tidying_left(eraser);
    if (left > 0) return wait_on(eraser, &eraser->wait, left) ? step : RANGE_ERASER_FILES;
    if (step == RANGE_ERASER_SUMMARIES) return RANGE_ERASER_LOGS;
    if (step == RANGE_ERASER_LOGS) return RANGE_ERASER_SHARED_LOGS;
    eraser->tidied = true;
    return RANGE_ERASER_FILES;
}

static enum range_eraser_step after_files(const struct range_eraser *eraser) {
    for (size_t i = 0; i < eraser->node_count; i++)
        if (!eraser->nodes[i].purged) return RANGE_ERASER_ENDED;
    return eraser->tidied ? RANGE_ERASER_RECHECK : RANGE_ERASER_ENDED;
}

/* A replica that was added meanwhile may have come from a node that was not yet purged. */
static enum range_eraser_step after_recheck(struct range_eraser *eraser) {
    const size_t failures = range_eraser_end_listing(eraser);
    if (failures > 0 && wait_on(eraser, &eraser->wait, failures)) return RANGE_ERASER_RECHECK;
    eraser->moved = failures == 0 && range_eraser_hash_ranges(eraser) != eraser->ranges_hash;
    const bool goes_on =
        eraser->expired && eraser->passes < PASSES_MAX && range_eraser_needs_another_pass(eraser);
    return goes_on ? RANGE_ERASER_NODES : RANGE_ERASER_ENDED;
}

static enum range_eraser_step after_round(struct range_eraser *eraser) {
    switch (eraser->step) {
    case RANGE_ERASER_SURVEY:
        (void)range_eraser_end_listing(eraser); /* the search leaves out who has failed */
        return RANGE_ERASER_SEARCH;
    case RANGE_ERASER_SEARCH:
        eraser->expired = range_eraser_rows_left(eraser) == 0;
        return eraser->expired ? RANGE_ERASER_SUMMARIES : RANGE_ERASER_HOLDS;
    case RANGE_ERASER_FILES:
        return after_files(eraser);
    case RANGE_ERASER_RECHECK:
        return after_recheck(eraser);
    default:
        return after_tidying(eraser);
    }
}

/* Goes on to the first question for `nodes[asked]`, or for whoever comes after it. */
static void advance(struct range_eraser *eraser) {
    while (steps[eraser->step].kind) {
        if (eraser->asked == eraser->node_count) {
            begin_round(eraser, after_round(eraser));
        } else if (asks_engines(eraser) && eraser->nodes[eraser->asked].failure.len > 0) {
            eraser->asked++;
        } else {
            ASSERT(eraser->step <= RANGE_ERASER_SEARCH || eraser->nodes[eraser->asked].searched);
            eraser->request.kind = steps[eraser->step].kind;
            eraser->request.check_id = prng_next(&eraser->prng) | 1;
            eraser->engine_wait = (struct range_eraser_wait){0};
            return;
        }
    }
}

/* ---- the answers of a node ---- */

static void fail(struct range_eraser_node *node, const char *why) {
    if (node->failure.len == 0)
        buf_printf(&node->failure, "node %" PRIu64 ": %s", node->node_id, why);
}

/* True: there is another question for the node. */
static bool take_listing(struct range_eraser *eraser, struct range_eraser_node *node,
                         struct slice reply) {
    if (node->failure.len > 0) return false;
    if (eraser->request.kind == RANGE_MAINTAIN_ERASE_TIDY) {
        eraser->request.kind = RANGE_MAINTAIN_ERASE_LIST;
        return true;
    }
    if (range_erasure_node_decode(reply, node->node_id, &eraser->replicas, &node->facts) !=
        STATUS_OK)
        fail(node, "its answer is malformed");
    return false;
}

static void take_outcome(const struct range_eraser *eraser, struct range_eraser_node *node,
                         const struct storage_erase_result *result) {
    if (result->phase == STORAGE_ERASE_NO_ROOM) {
        node->lacks_room = true;
        fail(node, "its disk has too little space above the reserve to rewrite its files");
    } else if (result->phase == STORAGE_ERASE_FAILED) {
        fail(node, "it cannot read or rewrite its files; see its log");
    } else if (eraser->step == RANGE_ERASER_FILES) {
        range_eraser_take_purge(node, result);
    } else {
        node->found = *result;
        node->searched = true;
    }
}

/* Likewise. A node that is working is waited for however long it takes. One that has restarted
 * begins anew. After a lost answer it is only asked for the result, so that it works once. */
static bool take_progress(struct range_eraser *eraser, struct range_eraser_node *node,
                          struct slice reply) {
    struct storage_erase_result result;
    eraser->request.kind = RANGE_MAINTAIN_ERASE_RESULT;
    if (node->failure.len > 0) return wait_on(eraser, &eraser->engine_wait, 1);
    if (range_erasure_result_decode(reply, &result) != STATUS_OK) {
        fail(node, "its answer is malformed");
        return false;
    }
    if (result.phase >= STORAGE_ERASE_DONE) {
        take_outcome(eraser, node, &result);
        return false;
    }
    if (result.phase == STORAGE_ERASE_UNKNOWN) eraser->request.kind = steps[eraser->step].kind;
    if (result.phase == STORAGE_ERASE_WORKING) eraser->engine_wait.progress_us = eraser->now_us;
    if (wait_on(eraser, &eraser->engine_wait, 1)) return true;
    fail(node, result.phase == STORAGE_ERASE_WAITING
                   ? "a long read, a snapshot or a restore still uses its old files"
                   : "it is busy with another erasure");
    return false;
}

void range_eraser_take_reply(struct range_eraser *eraser, bool answered, struct slice reply,
                             uint64_t now_us) {
    ASSERT(steps[eraser->step].kind && (answered || reply.len > 0));
    struct range_eraser_node *node = &eraser->nodes[eraser->asked];
    eraser->now_us = now_us;
    buf_assign(&node->failure, answered ? SLICE_EMPTY : reply);
    const bool asks_again = asks_engines(eraser) ? take_progress(eraser, node, reply)
                                                 : take_listing(eraser, node, reply);
    if (asks_again) return;
    eraser->asked++;
    /* That node may still be at work, and the other replicas of its ranges need their disks. */
    if (eraser->step == RANGE_ERASER_FILES && !node->purged && !node->lacks_room)
        eraser->asked = eraser->node_count;
    advance(eraser);
}

/* ---- the answers of placement ---- */

static void drop_nodes(struct range_eraser *eraser) {
    for (size_t i = 0; i < eraser->node_count; i++)
        buf_done(&eraser->nodes[i].failure);
    memory_free(eraser->nodes);
}

void range_eraser_take_nodes(struct range_eraser *eraser, const uint64_t *node_ids, size_t count,
                             uint64_t now_us) {
    ASSERT(eraser->step == RANGE_ERASER_NODES && count > 0);
    drop_nodes(eraser);
    eraser->node_count = count;
    eraser->nodes = memory_zalloc(count * sizeof(*eraser->nodes));
    for (size_t i = 0; i < count; i++)
        eraser->nodes[i].node_id = node_ids[i];
    eraser->now_us = now_us;
    eraser->passes++;
    eraser->tidied = eraser->moved = false;
    begin_round(eraser, RANGE_ERASER_SURVEY);
    advance(eraser);
}

void range_eraser_take_holds(struct range_eraser *eraser, const struct control_reply *list,
                             uint64_t now_us) {
    ASSERT_CMP(eraser->step, ==, RANGE_ERASER_HOLDS);
    eraser->now_us = now_us;
    if (list) {
        buf_clear(&eraser->holds_reply);
        control_reply_encode(&eraser->holds_reply, list);
    }
    begin_round(eraser, after_holds(eraser));
    advance(eraser);
}

/* ---- life ---- */

void range_eraser_init(struct range_eraser *eraser, const struct range_eraser_config *config,
                       const struct control_reply *list, uint64_t now_us) {
    ASSERT(config->prefix.len > 0 && config->ts <= list->facts.now_ts);
    *eraser = (struct range_eraser){.config = *config,
                                    .request = {.start = config->prefix, .erase_ts = config->ts},
                                    .began_us = now_us,
                                    .began_ts = list->facts.now_ts};
    prng_init(&eraser->prng, config->seed);
    control_reply_encode(&eraser->holds_reply, list);
}

void range_eraser_done(struct range_eraser *eraser) {
    drop_nodes(eraser);
    range_erasure_replicas_done(&eraser->replicas);
    range_erasure_replicas_done(&eraser->uncut);
    buf_done(&eraser->holds_reply);
}
