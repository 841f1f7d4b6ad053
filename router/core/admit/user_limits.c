/* Which calls are admitted, what they weigh, and the rates of their users. A call whose transaction
 * has locks does not wait for its rate, since others may be waiting for those locks. */
#include <inttypes.h>

#include "base/numbers.h"
#include "base/resources/tenants.h"
#include "router/core/operations.h"
#include "router/metrics.h"

/* A user who is over its limit by more than this is told when to retry. */
#define LIMIT_WAIT_US_MAX 1000000U
/* A call that has locks is refused only when its user is over by so much. */
#define LIMIT_OVERDRAFT_US 10000000U

static bool is_of_client(const struct router_call *call) {
    if (call->service != CALL_CLIENT) return false;
    if (call->op == ROUTER_EXPORT || call->op == ROUTER_IMPORT) return true;
    bool is_data = call->op == ROUTER_GET || call->op == ROUTER_SCAN || call->op == ROUTER_WRITE;
    return is_data && (call->narrowed || call->admittance.account);
}

static bool has_locks(const struct router_call *call) {
    return call->holds_claims || (call->claim && call->claim->holds_others);
}

/* A limit must neither take a living client's locks, nor keep them from others. */
static bool keeps_or_frees_locks(const struct router_call *call) {
    return call->claim && call->claim->action != RANGE_CLAIM_ACQUIRE;
}

void router_admit_begin(struct router_call *call, const struct router_request *request) {
    struct router_admittance *own = &call->admittance;
    own->account = account_ref(request->account);
    if (!is_of_client(call) || keeps_or_frees_locks(call)) return;
    if (call->op != ROUTER_WRITE) call->holds_claims = request->claim_age > 0;
    own->stage = ADMITTANCE_NEW;
    own->bytes = call->command.len + request->import.len;
    for (uint32_t i = 0; call->op == ROUTER_GET && i < call->key_count; i++)
        own->bytes += call->keys[i].len;
    if (call->op == ROUTER_WRITE)
        own->ticket.work = admission_work(request->command->op_count, own->bytes);
    else if (call->op == ROUTER_GET)
        own->ticket.work = admission_work(call->key_count, own->bytes);
    else if (call->op == ROUTER_IMPORT)
        own->ticket.work = ADMISSION_BULK_WORK;
}

static void refuse_at_limit(struct router_call *call, const struct tenant_delay *delay) {
    struct buf text = {0};
    call->retry_after_us = (uint32_t)min_u64(delay->wait_us, UINT32_MAX);
    buf_printf(&text,
               "this user is over its limit of %" PRIu64 " %s per second at this server; retry in "
               "%" PRIu64 " ms",
               delay->limit, delay->unit, delay->wait_us / 1000 + 1);
    router_call_fail(call, ROUTER_BUSY, slice_from_buf(&text));
    buf_done(&text);
}

bool router_admit_user(struct router_part *part) {
    struct router_call *call = part->call;
    struct tenant *tenant = account_tenant(call->admittance.account);
    if (!tenant || call->admittance.stage != ADMITTANCE_NEW) return true;
    call->admittance.stage = ADMITTANCE_PAID;
    uint64_t patience_us = pace_patience_us(call->router->now_us, call->deadline.node.key);
    const struct tenant_request request = {
        .bytes = call->admittance.bytes,
        .now_us = call->router->now_us,
        .wait_us_max =
            has_locks(call) ? LIMIT_OVERDRAFT_US : min_u64(patience_us, LIMIT_WAIT_US_MAX)};
    struct tenant_delay delay = tenant_admit(tenant, &request);
    bool is_refused = delay.wait_us > request.wait_us_max;
    if (delay.wait_us == 0 || (has_locks(call) && !is_refused)) return true;
    metric_add(&metric_router_requests_limited_total, 1);
    if (is_refused)
        refuse_at_limit(call, &delay);
    else
        router_part_pause(part, delay.wait_us);
    return false;
}
