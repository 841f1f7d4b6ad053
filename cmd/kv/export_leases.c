#include "cmd/kv/export_leases.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "clients/c/client.h"
#include "rpc/kv/kv_client.h"

#define PROBE_US 2000000U
/* Of the refusal, as release 0.7.0 words it. */
#define UNKNOWN_FIELD "which this version does not know"

struct probe {
    bool is_answered, is_refused;
};

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct probe *probe = ctx;
    probe->is_answered = true;
    probe->is_refused =
        reply->code == ROUTER_INVALID && reply->text.len > 0 &&
        memmem(reply->text.data, reply->text.len, UNKNOWN_FIELD, strlen(UNKNOWN_FIELD));
}

/* The question is a call of its own, because an unknown field would close the session's pipe. Any
 * other failure is left to the export's scan. */
bool export_leases_are_told(struct kv_session *session, const struct span *span) {
    const struct kv_options *options = kv_session_options(session);
    const struct kv_client_config config = {.address = options->router,
                                            .unary = true,
                                            .fail_fast = true,
                                            .default_timeout_us =
                                                min_u64(options->timeout_ms * 1000, PROBE_US)};
    const struct router_request scan = {.op = ROUTER_SCAN,
                                        .read_mode = RANGE_READ_STALE,
                                        .start = slice_from_buf(&span->start),
                                        .end = slice_from_buf(&span->end),
                                        .row_limit = 1,
                                        .keys_only = true,
                                        .with_meta = true};
    struct kv_client *client = kv_client_new(kv_loop(session), &config);
    struct probe probe = {0};
    kv_client_submit(client, &scan, on_answer, &probe);
    /* After an interruption, the scan fails at once. */
    (void)library_client_wait(kv_library(session), &probe.is_answered, LIBRARY_FOR_EVER_US);
    kv_client_free(client);
    if (probe.is_refused)
        common_complain_text(
            "export", "warning: the server is too old to tell which keys have a lease or a ttl, "
                      "so they are all exported as permanent keys; upgrade the servers first");
    return !probe.is_refused;
}

void export_leases_say_left_out(uint64_t count, bool is_resumed) {
    if (count == 0 && !is_resumed) return;
    common_complain_text(
        "export",
        "keys that are left out because they are attached to a lease, as locks are: %" PRIu64
        "%s; --make-permanent exports them as permanent keys",
        count, is_resumed ? ", and any that the earlier run has met" : "");
}
