/* flotilla_lock. It waits in the server's line. */
#include "base/numbers.h"
#include "clients/c/internal.h"
#include "clients/c/lock_caller.h"

struct wait {
    struct library_lock lock;
    uint64_t until_us;
    uint64_t renew_us; /* when the next renewal is due */
};

static uint64_t left_us(const struct flotilla *db, uint64_t until_us) {
    uint64_t now_us = library_client_now_us(db->client);
    return until_us > now_us ? until_us - now_us : 0;
}

static enum flotilla_code renew_if_due(struct flotilla *db, struct wait *wait) {
    uint64_t now_us = library_client_now_us(db->client);
    if (now_us < wait->renew_us) return FLOTILLA_OK;
    enum flotilla_code code = flotilla_lease_keep_alive(db, wait->lock.lease, 0);
    if (code == FLOTILLA_OK) wait->renew_us = now_us + db->leases.answer->lease.ttl_ms * 1000 / 3;
    return code;
}

static bool is_held(const struct flotilla *db) {
    return db->reports.last.refusal == FLOTILLA_REFUSAL_GUARD;
}

static enum flotilla_code stand_in_line(struct flotilla *db, struct wait *wait,
                                        const struct txn_command *command) {
    for (;;) {
        enum flotilla_code code = renew_if_due(db, wait);
        if (code != FLOTILLA_OK) return code;
        uint64_t wait_us =
            min_u64(left_us(db, wait->until_us), max_u64(left_us(db, wait->renew_us), 1));
        enum router_code round =
            library_lock_round(&db->leases, &wait->lock, wait_us, library_timeout_us(0));
        if (round != ROUTER_OK) {
            code = library_report_text(db, library_code(round), slice_from_buf(&db->leases.text));
            library_report_ending(db, db->leases.was_ended ? REASON_ENDED : REASON_NONE);
            return code;
        }
        code = library_report_lease(db, &(struct lease_request){LEASE_WRITE, .command = command},
                                    round);
        if (!is_held(db) || wait_us == 0) return code;
    }
}

static enum flotilla_code report_doubt(struct flotilla *db) {
    struct buf text = {0};
    buf_printf(&text, "the lease may still wait for the lock or hold it, so revoke it: %s",
               db->reports.last.text);
    library_report_text(db, FLOTILLA_UNKNOWN, slice_from_buf(&text));
    buf_done(&text);
    return FLOTILLA_UNKNOWN;
}

enum flotilla_code flotilla_lock(struct flotilla *db, int64_t lease, struct flotilla_bytes key,
                                 struct flotilla_bytes value, uint32_t wait_ms) {
    /* The arguments may lie in a report, and the calls below replace that. */
    struct arena arena = {0};
    struct wait wait = {.lock = {lease, arena_copy(&arena, library_slice(key)),
                                 arena_copy(&arena, library_slice(value))},
                        .until_us = library_client_now_us(db->client) + wait_ms * UINT64_C(1000)};
    struct txn_guard absent = {.kind = TXN_GUARD_ABSENT, .key = wait.lock.key};
    struct txn_op put = {.kind = TXN_OP_PUT, .key = wait.lock.key, .value = wait.lock.value};
    const struct txn_command command = {
        .guard_count = 1, .guards = &absent, .op_count = 1, .ops = &put};
    enum flotilla_code code =
        library_check_command(db, &command) ? stand_in_line(db, &wait, &command) : db->reports.code;
    arena_done(&arena);
    bool is_final = code == FLOTILLA_OK || code == FLOTILLA_INTERRUPTED ||
                    (db->reports.last.ended && !wait.lock.in_doubt) ||
                    db->reports.last.refusal == FLOTILLA_REFUSAL_ENDED;
    return !is_final && (wait.lock.is_in_line || wait.lock.in_doubt) ? report_doubt(db) : code;
}
