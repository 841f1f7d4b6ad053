/* Whether a log entry of a range can be applied, as far as its bytes tell: asked before an entry
 * that comes from another node enters the log, and again when it is applied, by which time it may
 * have come from a disk that another process wrote. */
#include "range/worker/worker.h"

#include <inttypes.h>

#include "range/formats/entry.h"
#include "txn/command.h"

static enum status check_command(struct slice encoded, uint32_t at, uint64_t *last_ts,
                                 struct buf *why) {
    uint64_t commit_ts;
    enum status status = txn_command_walk(encoded, &commit_ts);
    if (status == STATUS_UNSUPPORTED)
        buf_printf(why, "its command %u has format version %u, which this program does not know",
                   at, encoded.data[0]);
    else if (status != STATUS_OK)
        buf_printf(why, "its command %u, of %zu bytes, is malformed", at, encoded.len);
    if (status != STATUS_OK) return status;
    if (commit_ts <= *last_ts) {
        buf_printf(why, "its command %u has timestamp %" PRIu64 ", after one of %" PRIu64, at,
                   commit_ts, *last_ts);
        return STATUS_CORRUPTION;
    }
    *last_ts = commit_ts;
    return STATUS_OK;
}

static enum status check_commands(struct slice body, struct buf *why) {
    struct range_entry commands;
    enum status status = range_entry_decode(body, &commands);
    if (status != STATUS_OK) {
        buf_printf(why, "its list of commands is malformed");
        return status;
    }
    uint64_t last_ts = 0;
    for (uint32_t i = 0; i < commands.count && status == STATUS_OK; i++)
        status = check_command(range_entry_next(&commands), i, &last_ts, why);
    return status;
}

static enum status check_normal(struct slice bytes, struct buf *why) {
    enum range_entry_kind kind = RANGE_ENTRY_COMMANDS;
    struct slice body;
    enum status status = range_entry_open(bytes, &kind, &body);
    if (status == STATUS_OK && kind == RANGE_ENTRY_COMMANDS) return check_commands(body, why);
    const struct range_entry_type *type = status == STATUS_OK ? range_entry_type(kind) : NULL;
    if (type) return type->check(body, why);
    if (status == STATUS_CORRUPTION) {
        buf_printf(why, "it is cut short");
        return status;
    }
    buf_printf(why, "it begins with format version %u and kind %u", bytes.data[0],
               bytes.len > 1 ? bytes.data[1] : 0);
    if (bytes.data[0] == RANGE_ENTRY_VERSION_WITH_CLUSTER)
        buf_printf(why, ", for cluster version %u", bytes.data[2]);
    buf_printf(why, "; this program knows no such kind or version");
    return STATUS_UNSUPPORTED;
}

static enum status check_change(const struct raft_entry *entry, struct buf *why) {
    struct raft_conf_change change;
    struct range_membership membership;
    enum status status = raft_decode_conf_change(entry, &change);
    if (status != STATUS_OK)
        buf_printf(why, "its change of replicas is malformed");
    else if (entry->kind != RAFT_ENTRY_CONF_CHANGE)
        status = STATUS_CORRUPTION, buf_printf(why, "ranges change their replicas another way");
    if (status != STATUS_OK || change.count == 0) return status;
    status = range_membership_decode(change.context, &membership);
    if (status == STATUS_UNSUPPORTED)
        buf_printf(why, "its change of replicas has format version %u; this program knows %u",
                   change.context.data[0], RANGE_MEMBERSHIP_VERSION);
    else if (status != STATUS_OK)
        buf_printf(why, "the replicas that join by its change are malformed");
    return status;
}

enum status range_entry_check(const struct raft_entry *entry, struct buf *why) {
    struct slice bytes = payload_slice(entry->payload);
    if (entry->kind != RAFT_ENTRY_NORMAL) return check_change(entry, why);
    return bytes.len == 0 ? STATUS_OK : check_normal(bytes, why); /* empty: a term begins */
}
