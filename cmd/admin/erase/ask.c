/* The questions of an erasure to placement and to the nodes. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "cmd/admin/erase/erase.h"

#define PAUSE_US_MIN 10000U
#define PAUSE_US_MAX 1000000U
#define EARLY_PAUSE_US_MAX 30000000U

static void pause_longer(struct erase *erase, uint64_t *pause_us, uint64_t max_us) {
    *pause_us = min_u64(max_u64(*pause_us + *pause_us / 2, PAUSE_US_MIN), max_us);
    rpc_loop_pause(erase->session.loop, *pause_us);
}

/* Every look costs the nodes a search, so there are few while nothing is due. */
bool erase_wait_on(struct erase *erase, struct erase_wait *wait, uint64_t left) {
    const uint64_t now_us = rpc_loop_now_us(erase->session.loop);
    ASSERT_CMP(left, >, 0);
    if (wait->least == 0 || left < wait->least) {
        wait->least = left;
        wait->progress_us = max_u64(wait->progress_us, now_us);
        wait->pause_us /= 2;
    }
    if (erase->refused || now_us >= wait->progress_us + erase->timeout_us) return false;
    const uint64_t early_us = wait->progress_us - min_u64(wait->progress_us, now_us);
    pause_longer(erase, &wait->pause_us,
                 min_u64(max_u64(early_us / 4, PAUSE_US_MAX), EARLY_PAUSE_US_MAX));
    return true;
}

/* ---- placement ---- */

bool erase_ask_holds(struct erase *erase) {
    struct maintenance *session = &erase->session;
    struct history_hold holds[HISTORY_HOLDS_MAX];
    struct control_reply reply;
    if (maintenance_control(session, &(struct control_request){.op = CONTROL_LIST}) != STATUS_OK)
        return false;
    if (control_reply_decode(slice_from_buf(&session->reply), holds, &reply) != STATUS_OK)
        return maintenance_fail(session, "placement's list of holds is malformed");
    buf_assign(&erase->holds_reply, slice_from_buf(&session->reply));
    return true;
}

struct control_reply erase_holds(const struct erase *erase,
                                 struct history_hold holds[HISTORY_HOLDS_MAX]) {
    struct control_reply reply;
    enum status status = control_reply_decode(slice_from_buf(&erase->holds_reply), holds, &reply);
    ASSERT(status == STATUS_OK); /* checked on arrival */
    return reply;
}

/* ---- nodes ---- */

static bool fail(struct erase_node *node, const char *why) {
    buf_clear(&node->failure);
    buf_printf(&node->failure, "node %" PRIu64 ": %s", node->node_id, why);
    return false;
}

static bool ask(struct erase *erase, struct erase_node *node, enum range_maintenance_kind kind,
                uint64_t id) {
    const struct range_maintenance request = {
        .kind = kind, .check_id = id, .start = erase->prefix, .erase_ts = erase->ts};
    if (erase->refused) return false;
    buf_clear(&node->failure);
    if (maintenance_ask_node(&erase->session, node->node_id, &request)) return true;
    buf_assign(&node->failure, slice_from_buf(&erase->session.error));
    erase->refused = erase->session.refusal == STATUS_INVALID;
    return false;
}

static int compare_replicas(const void *left, const void *right) {
    const struct range_erasure_replica *a = left, *b = right;
    if (a->descriptor.range_id != b->descriptor.range_id)
        return a->descriptor.range_id < b->descriptor.range_id ? -1 : 1;
    return (a->node_id > b->node_id) - (a->node_id < b->node_id);
}

static bool list_node(struct erase *erase, struct erase_node *node, bool tidies) {
    if (tidies && !ask(erase, node, RANGE_MAINTAIN_ERASE_TIDY, erase->ts)) return false;
    if (!ask(erase, node, RANGE_MAINTAIN_ERASE_LIST, erase->ts)) return false;
    return range_erasure_node_decode(slice_from_buf(&erase->session.reply), node->node_id,
                                     &erase->replicas, &node->facts) == STATUS_OK ||
           fail(node, "its answer is malformed");
}

size_t erase_list(struct erase *erase, bool tidies) {
    struct range_erasure_replicas *replicas = &erase->replicas;
    size_t failures = 0;
    range_erasure_replicas_done(replicas);
    for (size_t i = 0; i < erase->node_count; i++)
        failures += !list_node(erase, &erase->nodes[i], tidies);
    if (replicas->count > 0)
        qsort(replicas->items, replicas->count, sizeof(*replicas->items), compare_replicas);
    return failures;
}

const struct range_erasure_replica *erase_find(const struct range_erasure_replicas *replicas,
                                               uint64_t range_id, uint64_t node_id) {
    const struct range_erasure_replica wanted = {.node_id = node_id,
                                                 .descriptor.range_id = range_id};
    size_t low = 0, high = replicas->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (compare_replicas(&replicas->items[middle], &wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == replicas->count) return NULL;
    const struct range_erasure_replica *found = &replicas->items[low];
    const bool fits = node_id == 0 || found->node_id == node_id;
    return fits && found->descriptor.range_id == range_id ? found : NULL;
}

static const char *why_stuck(enum storage_erase_phase phase) {
    if (phase == STORAGE_ERASE_WAITING)
        return "a long read, a snapshot or a restore still uses its old files";
    return "it is busy with another erasure";
}

/* A node that is working is waited for however long it takes. One that has restarted begins anew.
 */
bool erase_ask_engine(struct erase *erase, struct erase_node *node,
                      enum range_maintenance_kind kind, struct storage_erase_result *ret_result) {
    const uint64_t id = prng_seed_from_system() | 1;
    struct storage_erase_result result = {.phase = STORAGE_ERASE_UNKNOWN};
    struct erase_wait wait = {0};
    for (;;) {
        const bool begun = result.phase != STORAGE_ERASE_UNKNOWN;
        const bool answered = ask(erase, node, begun ? RANGE_MAINTAIN_ERASE_RESULT : kind, id);
        if (answered && range_erasure_result_decode(slice_from_buf(&erase->session.reply),
                                                    &result) != STATUS_OK)
            return fail(node, "its answer is malformed");
        if (result.phase == STORAGE_ERASE_DONE) break;
        if (result.phase == STORAGE_ERASE_FAILED)
            return fail(node, "it cannot read or rewrite its files; see its log");
        if (answered && result.phase == STORAGE_ERASE_WORKING)
            wait.progress_us = rpc_loop_now_us(erase->session.loop);
        if (!erase_wait_on(erase, &wait, 1)) return answered && fail(node, why_stuck(result.phase));
    }
    *ret_result = result;
    return true;
}
