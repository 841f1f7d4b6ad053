/* A range is cohesive if a split would part most of its writes, as with payments. Those would
 * become transactions over two ranges, at twice the cost, so such a range may grow larger than
 * others (range_size_limit).
 *
 *   body := cohesive u8 (0 or 1)                                 from cluster version 9 on
 *
 * The leader holds each write against the cut of its last measure, and gives a verdict at the end
 * of a window.
 *
 * 1. The verdict is replicated state. New leaders, restarts and snapshots keep it.
 * 2. A window is a number of bytes written, in proportion to the range. Neither idle time nor a
 *    trickle of other writes changes the verdict.
 * 3. A split is not undone, so ending cohesion takes more evidence than beginning it. */
#include "range/split_merge/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/numbers.h"
#include "range/requests/requests.h"
#include "range/size/size.h"
#include "range/stats/stats.h"

/* A window has these parts of the range's bytes. */
#define BEGIN_WINDOW_DIVISOR 8U
#define END_WINDOW_DIVISOR 2U
/* A smaller range counts as this part of the range size. */
#define SMALL_DIVISOR 8U
/* A range is cohesive while a cut parts more than these parts of a window. */
#define BEGIN_PARTED_DIVISOR 2U
#define END_PARTED_DIVISOR 4U
/* A measure of less than this part of the range is outdated, and a cut that leaves less of the
 * measure on one side is not where the range would split. */
#define CRUMB_DIVISOR 16U

/* ---- the entry ---- */

static bool is_well_formed(struct slice body) {
    return body.len == 1 && body.data[0] <= 1;
}

enum status range_cohesion_check(struct slice body, struct buf *why) {
    if (is_well_formed(body)) return STATUS_OK;
    buf_printf(why, "its cohesion is malformed");
    return STATUS_CORRUPTION;
}

void range_cohesion_apply(struct range_replica *replica, const struct raft_entry *entry,
                          struct slice body) {
    if (!is_well_formed(body)) range_apply_fail(replica, entry, "its cohesion is malformed");
    replica->range_state.cohesive = body.data[0] == 1;
    replica->apply.record_changed = true;
    replica->splits->window = (struct range_cohesion_window){0};
}

/* The entry is exclusive, so that no split is proposed under the verdict that it replaces. */
static void propose(struct range_replica *replica, bool cohesive) {
    const struct range_cohesion_window *window = &replica->splits->window;
    const uint8_t body = cohesive;
    struct raft_log_id id;
    if (range_admin_propose(replica, RANGE_ENTRY_COHESION, slice_make(&body, 1), true, &id) !=
        STATUS_OK)
        return; /* the next look tries again */
    log_info("range_cohesion", "%s cohesive=%s written_bytes=%" PRIu64 " parted_bytes=%" PRIu64,
             replica->log_prefix, cohesive ? "yes" : "no", window->bytes, window->parted_bytes);
}

/* ---- the verdict ---- */

static void begin_window(struct range_replica *replica) {
    const uint64_t bytes =
        max_u64(replica->figures.approximate_bytes, replica->figures.split_bytes / SMALL_DIVISOR);
    replica->splits->window = (struct range_cohesion_window){
        .span_version = replica->descriptor.epoch.span_version,
        .wanted_bytes =
            bytes / (replica->range_state.cohesive ? END_WINDOW_DIVISOR : BEGIN_WINDOW_DIVISOR)};
}

static bool has_window(const struct range_replica *replica) {
    return replica->splits->window.span_version == replica->descriptor.epoch.span_version;
}

void range_cohesion_note(struct range_replica *replica, const struct txn_command *command,
                         size_t bytes) {
    const struct range_measure *measure = range_size_measure(replica);
    if (!measure || measure->bytes < replica->figures.approximate_bytes / CRUMB_DIVISOR) return;
    if (command->op_count == 0 || replica->figures.split_bytes == 0) return;
    const struct range_cut *cut = &measure->between_groups;
    if (!has_window(replica)) begin_window(replica);
    replica->splits->window.bytes += bytes;
    if (cut->smaller_bytes > measure->bytes / CRUMB_DIVISOR &&
        range_cut_parts(slice_from_buf(&cut->key), command))
        replica->splits->window.parted_bytes += bytes;
}

void range_cohesion_look(struct range_replica *replica) {
    const struct range_cohesion_window *window = &replica->splits->window;
    const bool was = replica->range_state.cohesive;
    if (!has_window(replica) || window->bytes <= window->wanted_bytes) return;
    const bool is =
        window->parted_bytes > window->bytes / (was ? END_PARTED_DIVISOR : BEGIN_PARTED_DIVISOR);
    if (is == was)
        begin_window(replica);
    else if (range_replica_may_propose(replica))
        propose(replica, is);
}
