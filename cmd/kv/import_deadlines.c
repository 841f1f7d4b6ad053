#include "cmd/kv/import_deadlines.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/control/features.h"
#include "base/numbers.h"
#include "clients/c/flotilla.h"
#include "clients/c/retry.h"
#include "cmd/moment.h"

/* Versions may run ahead, and this machine's clock may be wrong. So a row is left out only if both
 * say so. Any other that is overdue expires as soon as it is written. */
static int read_time(struct import_deadlines *deadlines) {
    if (deadlines->cluster.version == 0) {
        const int exit_code = kv_ask_facts(deadlines->session, "import", &deadlines->cluster);
        if (exit_code != CMD_OK) return exit_code;
        deadlines->asked_us = clock_monotonic_us(clock_system());
    }
    const uint64_t since_ms = (clock_monotonic_us(clock_system()) - deadlines->asked_us) / 1000;
    deadlines->judged_ms =
        min_u64(flotilla_time_of_version(deadlines->cluster.reached_ts) + since_ms,
                clock_wall_ms(clock_system()));
    return CMD_OK;
}

/* False: the row is left out. */
static bool admit(struct import_deadlines *deadlines, struct txn_op *put) {
    if (put->deadline_ms == 0) return true;
    if (put->deadline_ms <= deadlines->judged_ms) {
        deadlines->overdue++;
        return false;
    }
    if (deadlines->makes_permanent) {
        put->deadline_ms = 0;
    } else if (!feature_is_on(FEATURE_DEADLINES, deadlines->cluster.version)) {
        deadlines->unsupported++;
        return false;
    }
    return true;
}

/* A resumed import may leave out more rows, and its write is then another request. Rows go in the
 * order of their deadlines, so their number says which they are. */
static void rename_write(struct txn_command *write, uint32_t left_out, struct arena *arena) {
    struct buf id = buf_from_slice(write->request_id);
    buf_printf(&id, "~%" PRIu32, left_out);
    if (id.len > TXN_REQUEST_ID_BYTES_MAX) {
        const struct library_request_id fresh = library_request_id_new();
        buf_assign(&id, slice_from_text(fresh.text));
    }
    write->request_id = arena_copy(arena, slice_from_buf(&id));
    buf_done(&id);
}

int import_deadlines_prepare(struct import_deadlines *deadlines, struct txn_command *write,
                             struct arena *arena) {
    if (!txn_ops_have_ttl(write->ops, write->op_count)) return CMD_OK;
    const int exit_code = read_time(deadlines);
    if (exit_code != CMD_OK) return exit_code;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < write->op_count; i++)
        if (admit(deadlines, &write->ops[i])) write->ops[kept++] = write->ops[i];
    if (kept < write->op_count) rename_write(write, write->op_count - kept, arena);
    write->op_count = kept;
    return CMD_OK;
}

void import_deadlines_say(const struct import_deadlines *deadlines, const char *name,
                          uint64_t rows) {
    if (deadlines->overdue > 0)
        common_complain_text(
            "import",
            "%s: %" PRIu64 " of %" PRIu64
            " rows are left out, because their keys have expired; the time is about %s",
            name, deadlines->overdue, rows,
            moment_format(flotilla_version_of_time(deadlines->judged_ms)).text);
    if (deadlines->unsupported > 0)
        common_complain_text(
            "import",
            "%s: %" PRIu64 " of %" PRIu64
            " rows are left out, because their keys expire, which needs cluster version %" PRIu32
            "; import them after `flotilla admin upgrade finalize`, or give --make-permanent",
            name, deadlines->unsupported, rows, feature_version(FEATURE_DEADLINES));
}
